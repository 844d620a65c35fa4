//! Checks that an undone merge leaves no access to the wrong person.
//!
//! The correcting site has no time for that. Another has [`BOUND`] from when it has the holder's recall or the
//! correction's entries. A copy is wrong if the person in its images never agreed to the hospital that has it.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::AsyncRuntime;
use tessera_federation::history::History;
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{SiteRequest, Topic};
use tessera_policy::{Purpose, Role};
use tessera_site::catalogue::copies::{self, CopyRecord};
use tessera_site::features::disclosure::Holding;
use tessera_site::features::recalls::Recall;
use tessera_site::features::validity::{Derived, Ground};
use tessera_site::{Caller, Result, SiteError};
use tessera_storage::engine::Batch;

use super::Services;
use super::steps::sleep_until;
use super::witness::{local_id, presented_id};
use crate::images::Examination;
use crate::journal::Promise;
use crate::mutation::Mutation;
use crate::network::Host;
use crate::runtime::NodeRuntime;
use crate::script::{Person, WrongMerge};

const BOUND: Duration = Duration::from_secs(2);
const LOOK: Duration = Duration::from_millis(250);

/// For how long this process has known of a correction at most. Time in which it is frozen does not count.
#[derive(Default)]
struct Known {
    by_ledger: Duration,
    by_recall: BTreeMap<Examination, Duration>,
}

pub(super) fn recalled_study(request: &SiteRequest) -> Option<Examination> {
    let SiteRequest::Deliver(message) = request else { return None };
    let recall = (message.topic == Topic::RECALL).then(|| Recall::from_bytes(&message.body))?;
    Examination::of_uid(&recall.expect("the site's own message").study.study_uid)
}

fn has_only_studies_of(found: &History, person: Person) -> bool {
    let mut studies =
        found.current().into_iter().filter_map(|it| Examination::of_uid(&it.details.shown.as_ref()?.study_uid));
    studies.all(|study| Person::in_study(study.number) == Some(person))
}

impl Services {
    fn is_undone(&self, merge: WrongMerge) -> bool {
        self.witness.progress().undone.contains(&merge.retired)
    }

    /// Has the holder decide a request for a scripted study. Only a merge in force excuses another person's consent.
    pub async fn rule_on_person(&self, request: &RetrievalRequest, person: Person, requester: Host) -> Result<Ruling> {
        let is_excused =
            self.script().merges().any(|it| [it.retired, it.survivor].contains(&person) && !self.is_undone(it));
        let is_current = || {
            let known = self.site.registration.registrations.get(request.study.study_uid.as_str());
            known.map(|known| known.is_some_and(|it| it.record == request.study.record))
        };
        let was_current = is_current()?;
        self.witness.progress().deciding.insert(self.host);
        let ruling = self.site.disclosure.holder.rule(request).await;
        self.witness.progress().deciding.remove(&self.host);
        let is_allowed = matches!(ruling, Ok(Ruling::Allow(_)));
        match is_current()? {
            false if is_allowed => {
                self.breach(Promise::HolderDecides, "discloses a record that it has replaced".into())
            }
            false if was_current => self.note("record replaced during a decision"),
            _ => {}
        }
        match (is_allowed, is_excused || self.script().agrees(person, requester)) {
            (true, false) => self.wrong_person(format!("discloses person {} to {requester}", person.0)),
            (false, false) => self.note("wrong person refused by the holder"),
            (_, true) => {}
        }
        ruling
    }

    fn wrong_person(&self, what: String) {
        self.breach(Promise::RightPerson, what);
    }

    /// Films, credentials and histories, as soon as the undo has returned.
    pub(super) async fn check_correcting_site(&self, merge: WrongMerge) -> Result<()> {
        for handout in [merge.retired, merge.survivor].map(|person| self.handouts(person)).concat() {
            let (bearer, patient) = (handout.bearer, handout.bearer.patient());
            let visit = match self.open_handout(&handout).await {
                Err(SiteError::Film(_)) => None,
                opened => Some(opened?),
            };
            match (visit, handout.shows) {
                (Some(_), Some(shown)) if shown == bearer => self.note("own film kept"),
                (None, Some(shown)) if shown == bearer => {}
                (Some(_), Some(shown)) => {
                    self.wrong_person(format!("shows person {} a film of person {}", bearer.0, shown.0))
                }
                (None, Some(_)) => self.note("wrong film closed"),
                (Some(visit), None) if ![local_id(patient), presented_id(patient)].contains(visit.patient()?) => {
                    self.wrong_person(format!("lets person {} consent for somebody else", bearer.0));
                }
                (_, None) => self.note("credential ended or returned"),
            }
        }
        self.check_histories(merge).await;
        Ok(())
    }

    async fn check_histories(&self, merge: WrongMerge) {
        for person in [merge.retired, merge.survivor] {
            let listed = self.listed_for(person).await.inspect_err(|error| self.judge(error)).unwrap_or_default();
            if let Some(study) = listed.iter().find(|it| Person::in_study(it.number) != Some(person)) {
                self.wrong_person(format!("lists {study:?} for person {}", person.0));
            }
        }
    }

    /// Runs until the correction's entries have been here for the bound. If they never come, the run does not end.
    pub(super) async fn watch_merge(&self, merge: WrongMerge) {
        if self.script().steps_of(self.host).next().is_none() {
            return;
        }
        sleep_until(merge.at_ms).await;
        let mut known = Known::default();
        while known.by_ledger < BOUND {
            NodeRuntime::sleep(LOOK).await;
            self.look_at_copies(merge, &mut known).unwrap_or_else(|error| self.judge(&error));
        }
        self.check_histories(merge).await;
    }

    /// Whether no link joins the two, and each has only their own records.
    fn are_apart(&self, merge: WrongMerge) -> Result<bool> {
        let (one, other) = (self.records_of(merge.retired)?, self.records_of(merge.survivor)?);
        let is_joined =
            one.links.iter().any(|link| link.ended.is_none() && other.links.iter().any(|it| it.tags == link.tags));
        Ok(!is_joined && has_only_studies_of(&one, merge.retired) && has_only_studies_of(&other, merge.survivor))
    }

    /// The correction is complete when the two are apart in its site's replica, and that site has nothing pending.
    fn has_correction(&self, merge: WrongMerge) -> Result<bool> {
        let ledger = &self.site.base.ledger;
        let may_be_complete = self.host == merge.host && self.is_undone(merge) && ledger.progress().caught_up;
        if may_be_complete && self.site.pending_commands()? == 0 && self.are_apart(merge)? {
            self.witness.progress().corrected_at.entry(merge.retired).or_insert(ledger.replica().certified_size());
        }
        let size = self.witness.progress().corrected_at.get(&merge.retired).copied();
        Ok(size.is_some_and(|size| ledger.replica().certified_size() >= size))
    }

    fn look_at_copies(&self, merge: WrongMerge, known: &mut Known) -> Result<()> {
        if self.has_correction(merge)? {
            known.by_ledger += LOOK;
        }
        for (study, copy) in self.wrong_copies(merge)? {
            if self.world.plan.mutation == Some(Mutation::IgnoresCorrections) {
                self.drop_identity_grounds(&copy)?;
            }
            let by_recall = known.by_recall.entry(study).or_default();
            if self.is_undone(merge) && self.witness.progress().recalled.contains(&(self.host, study)) {
                *by_recall += LOOK;
            }
            let longest = known.by_ledger.max(*by_recall);
            match self.shown_to(&copy)? {
                Some(viewer) if longest >= BOUND => self.wrong_person(format!("still shows {study:?} to {viewer}")),
                Some(_) if self.is_undone(merge) && self.is_cut_off() => self.note("wrong copy open while cut off"),
                Some(_) => self.note("wrong copy open"),
                None if longest < BOUND => {}
                None if known.by_ledger.is_zero() => self.note("wrong copy closed by a recall"),
                None if by_recall.is_zero() => self.note("wrong copy closed by the ledger"),
                None => {}
            }
        }
        Ok(())
    }

    fn drop_identity_grounds(&self, copy: &CopyRecord) -> Result<()> {
        let (validity, mut batch) = (&self.site.disclosure.validity, Batch::new());
        let name = [&copy.id.bytes(), Purpose::Treatment.as_str().as_bytes()].concat();
        if let Some(mut grounds) = validity.stored(Derived::WorkingCopy, &name)? {
            grounds.retain(|it| !matches!(it, Ground::Link(_) | Ground::Row(..) | Ground::Number { .. }));
            validity.put(&mut batch, Derived::WorkingCopy, &name, &grounds);
        }
        self.site.base.store.submit(batch).map(drop)
    }

    fn wrong_copies(&self, merge: WrongMerge) -> Result<Vec<(Examination, CopyRecord)>> {
        let is_wrong =
            |it: Person| [merge.retired, merge.survivor].contains(&it) && !self.script().agrees(it, self.host);
        let mut wrong = Vec::new();
        for number in self.script().studies(merge.host).filter(|it| Person::in_study(*it).is_some_and(is_wrong)) {
            let study = Examination { host: merge.host, number };
            let held = copies::of_study(self.site.base.catalogue.view(), study.study_uid().as_str())?;
            wrong.extend(held.into_iter().map(|copy| (study, copy)));
        }
        Ok(wrong)
    }

    fn shown_to(&self, copy: &CopyRecord) -> Result<Option<&'static str>> {
        let service = &self.site.disclosure.copies;
        let device = Caller { user: "AE PACS".into(), role: Role::Service, ..self.radiologist() };
        let holding = service.holding(&self.site.identity.input, &device, &copy.study.description.study)?;
        if matches!(holding, Holding::Copy(_)) || matches!(service.why_closed_to_device(&device, copy), Ok(None)) {
            self.note("wrong copy open to a device");
            return Ok(Some("a device"));
        }
        Ok(matches!(service.why_preview_closed_to(&self.caller(), copy, None), Ok(None)).then_some("a physician"))
    }

    /// At the end of a run, nothing has opened a wrong copy again.
    pub(super) fn check_copies_closed(&self, merge: WrongMerge) -> Result<()> {
        self.look_at_copies(merge, &mut Known { by_ledger: BOUND, ..Known::default() })
    }
}
