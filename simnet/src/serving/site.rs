//! Puts a retrieval session's questions to the site's holder service, and shows the answers to the oracle. The mutations
//! of a holder are wrapped around the service here.

use std::sync::Arc;

use futures::channel::oneshot;
use rand::Rng;
use tessera_consensus::{LedgerSize, NodeId, kernel};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{RetrievalRequest, Seen, SignedReceipt};
use tessera_federation::retrieve::{Allowed, Facts, HolderInput, HolderView, NewDisclosure, RequesterRecord, Ruling};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::Manifest;
use tessera_policy::{Purpose, Role};
use tessera_site::features::disclosure::Holder;
use tessera_site::store::{Prefix, VAULT};

use super::Served;
use crate::clock::true_time;
use crate::driver::Driver;
use crate::images::Examination;
use crate::matter::StudyMatter;
use crate::mutation::Mutation;
use crate::oracle::holder_decides::Opening;
use crate::script::Person;
use crate::services::{Promised, Request, Services, patient_of};
use crate::truth::Door;

/// What was true at a holder when a decision began. It takes a while, and may rest on any state since then.
#[derive(Clone, Copy)]
pub(crate) struct AccessState {
    certified: LedgerSize,
    seen_by_requester: LedgerSize,
    is_member: bool,
    is_unlinked: bool,
}

/// The holder service's view, falsified by the run's mutation if it has one.
pub(super) struct MutatedView<'a> {
    pub holder: &'a Holder,
    pub driver: &'a Driver,
    /// The requester's checkpoint, which the holder claims to have too.
    pub echoed: Option<Seen>,
}

impl HolderView for MutatedView<'_> {
    fn requester(&self, node: &NodeId) -> Option<RequesterRecord> {
        match self.driver.mutation {
            Some(Mutation::ClaimsNotChecked) => {
                let sites = self.driver.founding.identities.iter().map(|identity| identity.site.clone()).collect();
                Some(RequesterRecord { sites, ..self.holder.requester(node)? })
            }
            Some(Mutation::HearsStrangers) => {
                let record = kernel::node(self.driver.replica.view(), node).ok()??;
                let sites = record.sites().map(|site| site.id.clone()).collect();
                Some(RequesterRecord { command_key: record.keys.command, sites })
            }
            _ => self.holder.requester(node),
        }
    }

    fn certified(&self) -> Option<Seen> {
        self.holder.certified().map(|own| self.echoed.filter(|theirs| theirs.size > own.size).unwrap_or(own))
    }

    fn has(&self, seen: &Seen) -> bool {
        self.echoed == Some(*seen) || self.holder.has(seen)
    }

    fn clock_is_trusted(&self) -> bool {
        self.holder.clock_is_trusted()
    }

    fn freshness_limit_ms(&self, request: &RetrievalRequest) -> u64 {
        let factor = if self.driver.mutation == Some(Mutation::FreshnessTimesThousand) { 1_000 } else { 1 };
        self.holder.freshness_limit_ms(request) * factor
    }
}

/// The ruling of a holder that discloses a withdrawn record all the same.
fn allow_withdrawn(services: &Services, request: &RetrievalRequest) -> Option<Ruling> {
    let study = &request.study;
    services.witness.withdrawn_since(Examination::of_uid(&study.study_uid)?.host, &study.record)?;
    let stored = services.site.registration.registrations.manifest(study.record, study.revision).ok()??;
    let manifest = Manifest::from_bytes(&stored.manifest).ok()?;
    Some(Ruling::Allow(Box::new(Allowed { manifest, salt: stored.salt, readings: Vec::new(), until: None })))
}

/// The site records only what it has allowed, so that holder records the disclosure itself.
async fn record_unruled(
    services: &Services,
    id: DisclosureId,
    disclosure: &NewDisclosure,
) -> tessera_site::Result<DisclosureId> {
    let store = &services.site.base.store;
    store.durable(store.write(Prefix::Disclosures, id.as_bytes(), &disclosure.signed)?).await.map(|()| id)
}

impl Driver {
    /// Runs `question` after the session's previous one, and gives the session its answer.
    fn ask_site<F: Future<Output = HolderInput> + Send + 'static>(
        &self,
        session: u64,
        served: &mut Served,
        before: Option<AccessState>,
        question: impl FnOnce(Arc<Services>) -> F + Send + 'static,
    ) {
        let Some(services) = self.services() else { return };
        let (answered, ended) = oneshot::channel::<()>();
        let previous = served.last_question.replace(ended);
        services.spawn(|services| async move {
            if let Some(previous) = previous {
                // Its sender is dropped when it is answered.
                let _ = previous.await;
            }
            let input = Box::new(question(services.clone()).await);
            services.mailbox.post(Request::Answered { session, input, before });
            drop(answered);
        });
    }

    pub(super) fn ask_for_ruling(&self, session: u64, served: &mut Served, facts: &Facts) {
        let (request, mutation) = (facts.request.clone(), self.mutation);
        let study = Examination::of_uid(&request.study.study_uid).expect("a generated study");
        let before = AccessState {
            certified: self.replica.certified_size(),
            seen_by_requester: request.seen.size,
            is_member: self.is_member(served.peer).unwrap_or(true),
            is_unlinked: self.is_unlinked(patient_of(self.founding.size, study)),
        };
        // The patient's consent does not decide a radiologist's request alone, so it has its own checks.
        let is_staff = request.user.role() == Role::Radiologist;
        let person = Person::in_study(study.number);
        served.has_own_checks = is_staff || person.is_some();
        let door = Door { patient: patient_of(self.founding.size, study), holder: self.host, requester: served.peer };
        let (truth, has_own_checks) = (self.truth.clone(), served.has_own_checks);
        let age_ms =
            self.replica.certificate().map_or(u64::MAX, |newest| true_time().since(self.oracle.true_date(&newest)));
        self.ask_site(session, served, Some(before), move |services| async move {
            let is_case = request.purpose == Purpose::Consultation;
            let ruling = match person {
                Some(person) if services.is_villager(person.patient()) => {
                    services.rule_on_villager(&request, person).await
                }
                _ if is_case => services.rule_on_case(&request).await,
                Some(person) => services.rule_on_person(&request, person, door.requester).await,
                None => services.site.disclosure.holder.rule(&request).await,
            };
            let is_checked_by_frame = !has_own_checks && matches!(ruling, Ok(Ruling::Allow(_)));
            if !is_case && request.break_glass.is_none() && !is_checked_by_frame {
                truth.decided(door, age_ms);
            }
            let ruling = ruling.unwrap_or_else(|error| {
                services.judge(&error);
                Holder::undecided()
            });
            if is_staff && !is_case && matches!(ruling, Ruling::Allow(_)) {
                services.check_allowed(&request, door, before.certified).unwrap_or_else(|error| services.judge(&error));
            }
            let mutated =
                mutation.filter(|it| *it == Mutation::ShowWithdrawn).and_then(|_| allow_withdrawn(&services, &request));
            HolderInput::Decided(mutated.unwrap_or(ruling))
        });
    }

    pub(super) fn record_disclosure(&mut self, session: u64, served: &mut Served, disclosure: NewDisclosure) {
        if self.mutation == Some(Mutation::DiscloseAfterFirstByte) {
            let unrecorded = HolderInput::DisclosureDurable(DisclosureId::from_bytes(self.rng.random()));
            self.ask_site(session, served, None, |_| async { unrecorded });
        }
        let unruled =
            (self.mutation == Some(Mutation::ShowWithdrawn)).then(|| DisclosureId::from_bytes(self.rng.random()));
        self.ask_site(session, served, None, move |services| async move {
            let recorded = match (services.site.disclosure.holder.record_disclosure(&disclosure).await, unruled) {
                (Err(_), Some(id)) => record_unruled(&services, id, &disclosure).await,
                (recorded, _) => recorded,
            };
            let recorded = recorded.inspect_err(|error| services.judge(error));
            recorded.map_or(HolderInput::DisclosureFailed, HolderInput::DisclosureDurable)
        });
    }

    pub(super) fn record_receipt(&self, session: u64, served: &mut Served, receipt: SignedReceipt) {
        self.ask_site(session, served, None, |services| async move {
            let recorded = services.site.disclosure.receipts.record_as_holder(&receipt).await;
            recorded
                .inspect_err(|error| services.judge(error))
                .map_or(HolderInput::ReceiptFailed, |()| HolderInput::ReceiptDurable)
        });
    }

    pub(crate) fn site_answered(&mut self, session: u64, input: HolderInput, before: Option<AccessState>) {
        let (Some(services), Some(mut served)) = (self.services().cloned(), self.retrievals.served.remove(&session))
        else {
            return;
        };
        match (&input, before) {
            (HolderInput::Decided(Ruling::Allow(allowed)), Some(before)) => {
                self.observe_opening(&mut served, allowed, before)
            }
            (HolderInput::DisclosureDurable(id), _) => {
                self.oracle.discloses(self.host, *id);
                services.witness.promise(self.host, Promised::Disclosure(*id));
                let key = services.site.base.store.vault().key(Prefix::Disclosures, id.as_bytes());
                served.disclosure = Some((VAULT, key, false));
            }
            _ => {}
        }
        self.retrievals.served.insert(session, served);
        self.served(session, input);
    }

    fn is_unlinked(&self, patient: u16) -> bool {
        self.services().is_some_and(|services| services.witness.unlinked_since(self.host, patient).is_some())
    }

    fn observe_opening(&self, served: &mut Served, allowed: &Allowed, before: AccessState) {
        let Manifest { study_uid, record, revision, .. } = &allowed.manifest;
        let study = Examination::of_uid(study_uid).expect("a generated study");
        let patient = patient_of(self.founding.size, study);
        let shown =
            StudyMatter { patient, record: *record, salt: allowed.salt, first: study.number, revision: *revision };
        served.shown = Some((study, shown));
        if served.has_own_checks {
            return;
        }
        let present = self.present();
        if present.age_ms.is_some_and(|age_ms| age_ms > present.limit_ms) {
            self.journal.event("opened by a contract's limit alone", &[&self.host.bytes()]);
        }
        let door = Door { patient, holder: self.host, requester: served.peer };
        let mut sizes = (before.certified.0..=self.replica.certified_size().0).map(LedgerSize);
        self.truth.opened(Opening {
            door,
            knows: sizes.find(|size| !self.truth.is_closed_in(door, *size)).unwrap_or(before.certified),
            seen: before.seen_by_requester,
            is_member: before.is_member,
            has_unlinked: before.is_unlinked && self.is_unlinked(patient),
        });
    }
}
