//! The site as a whole: its services, and the workers that run in the background.

mod access_wiring;
mod clinical_wiring;
mod consultation_wiring;
mod duties;
mod expiries;
mod false_time_wiring;
mod feed_wiring;
mod film_wiring;
mod groups;
mod handover_wiring;
pub(crate) mod inbox;
pub(crate) mod look_wiring;
mod media_wiring;
mod restriction_wiring;
mod tally_wiring;
mod time_confirmation;
mod usage;
mod wiring;

use std::sync::Arc;

use tessera_consensus::NodeId;
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Role;
use tessera_federation::blind::SealingKey;
use tessera_federation::outbox::Outbox;
use tessera_federation::wire::v1::DomainGenesis;
use tessera_federation::wire::v2::{SiteReply, SiteRequest};
use tessera_policy::Rules;

pub use access_wiring::{AccessServices, DisclosureServices};
pub use clinical_wiring::{ExchangeServices, QualityServices, RecognitionServices};
pub use feed_wiring::FeedServices;
pub use usage::Usage;
pub use wiring::{Base, ConsentServices, IdentityServices, LookupServices, RegistrationServices, UserServices};

use crate::catalogue::{Catalogue, LocalPatient};
use crate::clock::{Clock, SharedClock};
use crate::features::activity::Activity;
use crate::features::algorithms::Algorithms;
use crate::features::assessment::Assessor;
use crate::features::audit::Audit;
use crate::features::committee::Committee;
use crate::features::consoles::Consoles;
use crate::features::consultation::CaseBook;
use crate::features::consultation::PRIORITIES;
use crate::features::consultation::meetings::wire::{GUEST, NAMESAKES};
use crate::features::consultation::priors::Priors;
use crate::features::consultation::referrals::Referrals;
use crate::features::consultation::referrals::appointments::Appointments;
use crate::features::consultation::referrals::appointments::wire::FREE_SLOTS;
use crate::features::contracts::Contracts;
use crate::features::deidentified::Copies;
use crate::features::deidentified::wire::COPY_QUESTION;
use crate::features::device_figures::DeviceFigures;
use crate::features::disclosure::{OLDER_STUDIES, Receipts, WorkingCopies};
use crate::features::examinations::Examinations;
use crate::features::history::{History, LookupLog};
use crate::features::identity::{Links, Reconciler};
use crate::features::launch::Launches;
use crate::features::leases::{LOOK, LOOKS_REPORTED, Leases, Renewals};
use crate::features::liveness::CONTACTS;
use crate::features::looks::{CODE_CHECK, answer_code_check};
use crate::features::messages::Messages;
use crate::features::monthly_report::MonthlyReports;
use crate::features::orders::{Orders, Repeats};
use crate::features::overview::Overviews;
use crate::features::peer_review::PeerReview;
use crate::features::peer_review::REVIEWERS;
use crate::features::pinned_evidence::PinnedEvidence;
use crate::features::pinned_evidence::wire::EVIDENCE;
use crate::features::recalls::Recalls;
use crate::features::recognition::Alerts;
use crate::features::reconciliation::Reconciliation;
use crate::features::reconciliation::wire::POINT;
use crate::features::register::Register;
use crate::features::registration::{Registrar, Registrations};
use crate::features::reports::Reports;
use crate::features::research::Research;
use crate::features::research::wire::RESEARCH;
use crate::features::results::Results;
use crate::features::retention::Retention;
use crate::features::screening::Screening;
use crate::features::sensitivity::Sensitivity;
use crate::features::staff_names::{STAFF_NAMES, StaffNames};
use crate::features::statistics::Statistics;
use crate::features::strict_privacy::StrictPrivacy;
use crate::features::tallies::Tallies;
use crate::features::teaching::Teaching;
use crate::features::teaching::wire::TEACHING;
use crate::features::transfers::Queue;
use crate::patient_keys::KeyDealer;
use crate::ports::{Images, Peers, Runtime, Transfers};
use crate::store::Store;
use crate::submission::{OutcomeHandler, Submitter};
use crate::supervisor::Supervisor;
use crate::{Result, SiteConfig};

#[derive(Clone)]
pub struct Ports {
    pub runtime: Arc<dyn Runtime>,
    pub peers: Arc<dyn Peers>,
    pub images: Arc<dyn Images>,
    pub transfers: Arc<dyn Transfers>,
}

/// What a site is made from. The store and the outbox must use the catalogue's engine.
pub struct SiteSetup {
    pub config: SiteConfig,
    pub node: NodeId,
    pub role: Role,
    pub sealing: Arc<SealingKey>,
    pub domain: DomainGenesis,
    /// The built-in federation rule base, parsed.
    pub rules: Arc<Rules>,
    /// The operator's own rules, which must allow a request as well.
    pub local_rules: Option<Arc<Rules>>,
    pub replica: Arc<Replica>,
    pub catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
    pub outbox: Arc<Outbox>,
    pub clock: SharedClock,
    pub ports: Ports,
    /// Told every outcome after the site's own services.
    pub outcome_handler: Option<Arc<dyn OutcomeHandler>>,
}

/// Gateways call the services directly. No service holds the site.
pub struct Site {
    pub base: Base,
    pub identity: IdentityServices,
    pub registration: RegistrationServices,
    pub lookups: LookupServices,
    pub consent: ConsentServices,
    pub disclosure: DisclosureServices,
    pub users: UserServices,
    pub launches: Launches,
    pub priors: Arc<Priors>,
    pub access: AccessServices,
    pub quality: QualityServices,
    pub recognition: RecognitionServices,
    pub exchange: ExchangeServices,
    pub feeds: FeedServices,
    pub orders: Arc<Orders>,
    pub examinations: Arc<Examinations>,
    pub reports: Arc<Reports>,
    pub retention: Arc<Retention>,
    pub transfer_queue: Arc<Queue>,
    pub activity: Arc<Activity>,
    pub history: Arc<History>,
    pub contracts: Arc<Contracts>,
    pub statistics: Arc<Statistics>,
    pub tallies: Arc<Tallies>,
    pub register: Arc<Register>,
    pub overviews: Arc<Overviews>,
    pub monthly_reports: Arc<MonthlyReports>,
    pub submitter: Arc<Submitter>,
    pub supervisor: Arc<Supervisor>,
}

fn history(
    base: &Base,
    identity: &IdentityServices,
    lookups: &LookupServices,
    registrations: Arc<Registrations>,
    disclosure: &DisclosureServices,
    recognition: &RecognitionServices,
) -> Arc<History> {
    let Base { config, catalogue, ledger, clock, ports, .. } = base;
    Arc::new(History {
        completeness: base.completeness.clone(),
        classifier: base.classifier.clone(),
        encounters: base.encounters.clone(),
        policy: base.policy.clone(),
        config: config.clone(),
        persons: lookups.persons.clone(),
        input: identity.input.clone(),
        identities: identity.identities.clone(),
        registrations,
        copies: disclosure.copies.clone(),
        prompts: recognition.book.clone(),
        catalogue: catalogue.clone(),
        ledger: ledger.clone(),
        clock: clock.clone(),
        runtime: ports.runtime.clone(),
    })
}

fn contracts(Base { config, commands, ledger, clock, ports, .. }: &Base, audit: Arc<Audit>) -> Arc<Contracts> {
    Arc::new(Contracts {
        audit,
        config: config.clone(),
        commands: commands.clone(),
        ledger: ledger.clone(),
        clock: clock.clone(),
        runtime: ports.runtime.clone(),
    })
}

/// Tells the audit trail whose studies the other sites' cases show.
fn note_foreign_cases(audit: &Audit, cases: &CaseBook) -> Result<()> {
    cases.for_each(|case| {
        let (state, since) = (&case.state, case.entries().next().map_or(0, |it| it.at.0));
        let patient = LocalPatient::of(&state.patient.issuer, &state.patient.id);
        let mut foreign = state.studies.iter().filter(|_| !case.is_own());
        foreign.try_for_each(|it| audit.note_patient(it.uid.as_str(), since, state.owner().as_str(), &patient))
    })
}

impl Site {
    /// Constructs the services. Call [`Self::ledger_advanced`] once, and then [`Self::start`].
    pub fn open(setup: SiteSetup) -> Result<Self> {
        setup.store.build_indexes()?;
        setup.catalogue.upgrade_undecided().or_else(|error| if error.is_disk_full() { Ok(()) } else { Err(error) })?;
        Self::open_with_moves(setup)
    }

    fn open_services(setup: SiteSetup) -> Result<Self> {
        crate::features::joining::leave_former(&setup.catalogue, &setup.store, setup.replica.federation())?;
        let base = Base::open(&setup)?;
        let Base { catalogue, store, ledger, commands, ports, .. } = &base;
        let registrations =
            Arc::new(Registrations { store: store.clone(), catalogue: catalogue.clone(), ledger: ledger.clone() });
        let identity = IdentityServices::open(&base, &registrations)?;
        let lookups = LookupServices::new(&base, &identity, &registrations);
        let audit = access_wiring::audit(&base, &identity, &lookups);
        let registration = RegistrationServices::new(&base, &identity, &registrations, &audit);
        let consent = ConsentServices::new(&base, &identity, &lookups, &audit);
        let disclosure = DisclosureServices::new(&base, &identity, &registrations, &lookups, &consent);
        let users = UserServices::open(&base, &disclosure)?;
        let access = AccessServices::new(&base, &identity, &disclosure, &users);
        let quality = QualityServices::new(&base, &registrations, &users);
        let recognition = RecognitionServices::new(&base, (&identity, &lookups), &disclosure, &users, &quality);
        recognition.alerts.join_feed()?;
        let activity =
            Arc::new(Activity::open(store.clone(), ledger.clone(), setup.sealing.clone(), ports.runtime.clone())?);
        let history = history(&base, &identity, &lookups, registrations, &disclosure, &recognition);
        let feeds = FeedServices::open(&base, &identity, &access, &recognition, &history, &consent.consents)?;
        let examinations =
            Examinations::open(&recognition.checks, &feeds.follow_up.orders, &quality.assessor, &users.accounts)?;
        let exchange = ExchangeServices::open(&base, &disclosure, &users, &quality, &feeds.follow_up.orders)?;
        users.audit.upgrade_views(|| note_foreign_cases(&users.audit, &exchange.consultations.book))?;
        users.audit.recover();
        users.audit.fetchers.add_missing_ids(catalogue.view())?;
        let transfer_queue = Queue::open(&base, &lookups, &users, &access, &exchange, &feeds)?;
        let tallies = tally_wiring::tallies(&base, &registration, &quality, &exchange, &examinations);
        let register = Register::open(&base, &setup.sealing, &tallies)?;
        let overviews = Overviews::new(ledger.clone(), register.clone());
        let monthly_reports = MonthlyReports::new(&base, &users.audit, &register, &overviews);
        let contracts = contracts(&base, audit);
        let statistics =
            Arc::new(Statistics::open(store.clone(), ledger.clone(), setup.sealing, ports.runtime.clone())?);
        let mut handlers: Vec<Arc<dyn OutcomeHandler>> = vec![
            registration.registrar.clone(),
            identity.links.clone(),
            consent.recorder.clone(),
            quality.assessor.clone(),
            base.dealer.clone(),
        ];
        handlers.extend(setup.outcome_handler);
        let (peers, runtime) = (ports.peers.clone(), ports.runtime.clone());
        let submitter = Arc::new(Submitter::new(commands.clone(), ledger.clone(), peers, runtime, handlers));
        Ok(Self {
            supervisor: Supervisor::new(ports.runtime.clone()),
            launches: Launches::new(&users.tokens, &access.encounters, &recognition.book, catalogue),
            priors: Priors::new(&exchange.consultations, &history, &quality.assessor),
            retention: Retention::new(&exchange.consultations.cases, &exchange.referrals, &feeds.follow_up.orders),
            reports: Reports::new(&users.audit, &base.changes, &base.ports.images),
            base,
            identity,
            registration,
            lookups,
            consent,
            disclosure,
            users,
            access,
            quality,
            recognition,
            exchange,
            orders: feeds.follow_up.orders.clone(),
            examinations,
            transfer_queue,
            feeds,
            activity,
            history,
            contracts,
            statistics,
            tallies,
            register,
            overviews,
            monthly_reports,
            submitter,
        })
    }

    pub(crate) fn results(&self) -> Arc<Results> {
        Arc::new(Results {
            queue: self.base.results.clone(),
            findings: self.exchange.consultations.findings.clone(),
            cases: self.exchange.consultations.cases.clone(),
            standards: self.quality.standards.clone(),
            clock: self.base.clock.clone(),
            orders: self.orders.clone(),
            alerts: self.recognition.alerts.clone(),
        })
    }

    pub(crate) fn repeats(&self) -> Arc<Repeats> {
        let (book, assessor) = (self.recognition.book.clone(), self.quality.assessor.clone());
        Arc::new(Repeats { orders: self.orders.clone(), book, assessor })
    }

    /// Starts the workers. The process must end when [`Supervisor::failure`] returns.
    pub fn start(&self) {
        let supervisor = &self.supervisor;
        // Revocations depend on these two, so the node must not go on disclosing without them.
        supervisor.spawn_critical("outbox", self.submitter.clone().run());
        supervisor.spawn_critical("consent retry", self.consent.recorder.clone().run_retries());
        supervisor.spawn("continuous copy", &self.base.store, crate::store::Store::watch_copy);
        supervisor.spawn("restriction journal", &self.restrictions(), crate::features::restrictions::Restrictions::run);
        supervisor.spawn("clock", &self.base.clock, Clock::save_periodically);
        supervisor.spawn("false time", &self.false_time(), |it| it.run());
        supervisor.spawn("liveness", &self.base.completeness.liveness, |it| it.run());
        supervisor.spawn("transfer queue", &self.transfer_queue, Queue::run);
        supervisor.spawn("oversight register", &self.register, Register::run);
        if self.base.ledger.is_observer() {
            supervisor.spawn("statistics", &self.statistics, Statistics::run);
            supervisor.spawn("activity", &self.activity, Activity::run);
        } else {
            supervisor.spawn("registrar", &self.registration.registrar, Registrar::run);
            supervisor.spawn("opt-out extension", &self.consent.consents, |it| it.run_extension());
            supervisor.spawn("key sharing", &self.base.dealer, KeyDealer::run);
            supervisor.spawn("sensitivity scan", &self.access.sensitivity, Sensitivity::run_scan);
            supervisor.spawn("assessor", &self.quality.assessor, Assessor::run);
            supervisor.spawn("repeated examination", &self.repeats(), Repeats::run);
            supervisor.spawn("examination count", &self.examinations, Examinations::run);
            supervisor.spawn("follow-up", &self.exchange.follow_ups, |it| it.run());
            supervisor.spawn("recognition alert", &self.recognition.alerts, Alerts::run);
            supervisor.spawn("identity check", &self.identity.reconciler, Reconciler::follow_patients);
            supervisor.spawn("identity doubt", &self.identity.reconciler, Reconciler::watch_doubts);
            supervisor.spawn("retention", &self.retention, Retention::run);
            supervisor.spawn("dispute hold", &self.retention, Retention::run_disputes);
            supervisor.spawn("research", &self.exchange.research, Research::run);
            supervisor.spawn("quality report", &self.exchange.committee, Committee::run);
            supervisor.spawn("referral", &self.exchange.referrals, Referrals::run);
            supervisor.spawn("booking", &self.appointments(), Appointments::run);
            supervisor.spawn("de-identification", &self.exchange.copies, Copies::run);
            supervisor.spawn("recall", &self.exchange.recalls, Recalls::run);
            supervisor.spawn("look report", &self.exchange.inbox.leases, Leases::run);
            supervisor.spawn("privacy statement", &look_wiring::strict_privacy(self), StrictPrivacy::run);
            supervisor.spawn("teaching", &self.exchange.teaching, Teaching::run);
            supervisor.spawn("message delivery", &self.exchange.messages, Messages::run);
            if !self.base.results.destinations().is_empty() {
                supervisor.spawn("result delivery", &self.results(), Results::run);
                supervisor.spawn("result pruning", &self.results(), Results::run_pruning);
            }
            let consultations = &self.exchange.consultations;
            consultations.queue.get_or_init(|| Arc::<Queue>::downgrade(&self.transfer_queue));
            supervisor.spawn("reconciliation", &self.exchange.inbox.reconciliation, Reconciliation::run);
            supervisor.spawn("consultation delivery", &consultations.exchange, |it| it.run_deliveries());
            supervisor.spawn("consultation deadline", &consultations.routing, |it| it.run_deadlines());
            supervisor.spawn("critical finding", &consultations.findings, |it| it.run());
            supervisor.spawn("consultation routing", &consultations.routing, |it| it.run_routing());
            supervisor.spawn("tally", &self.tallies, Tallies::run);
            supervisor.spawn("consultation access", &consultations.monitor, |it| it.run_access());
            supervisor.spawn("peer review access", &self.exchange.peer_review, PeerReview::run_access);
            supervisor.spawn("consultation prefetch", &consultations.images, |it| it.run_prefetch());
            supervisor.spawn("consultation priors", &self.priors, Priors::run);
            supervisor.spawn("consultation study watch", &consultations.monitor, |it| it.run_studies());
            supervisor.spawn("report index", &consultations.report_data(), |it| it.index_earlier());
            supervisor.spawn("pinned evidence", &self.pinned_evidence(), PinnedEvidence::run);
        }
        supervisor.spawn("merge undo", &self.feeds.merges, crate::features::identity::Merges::run);
        supervisor.spawn("link retry", &self.identity.links, Links::run_retries);
        supervisor.spawn("identity scan", &self.identity.reconciler, Reconciler::run_scan);
        supervisor.spawn("resend hold", &self.identity.reconciler, Reconciler::watch_holds);
        supervisor.spawn("audit index", &self.users.audit, crate::features::audit::Audit::run_indexing);
        supervisor.spawn("lookup anchor", &self.lookups.log, LookupLog::run_anchoring);
        supervisor.spawn("receipt", &self.disclosure.receipts, Receipts::run);
        supervisor.spawn("working copy eviction", &self.disclosure.copies, WorkingCopies::run_eviction);
    }

    pub fn appointments(&self) -> Arc<Appointments> {
        Arc::new(Appointments { referrals: self.exchange.referrals.clone(), reception: self.feeds.reception.clone() })
    }

    pub fn pinned_evidence(&self) -> Arc<PinnedEvidence> {
        let Ports { images, transfers, runtime, .. } = self.base.ports.clone();
        let (cases, retention) = (self.exchange.consultations.cases.clone(), self.retention.clone());
        Arc::new(PinnedEvidence { cases, retention, images, transfers, runtime })
    }

    pub fn device_figures(&self) -> DeviceFigures {
        DeviceFigures { assessor: self.quality.assessor.clone(), cases: self.base.consultations.clone() }
    }

    pub fn consoles(&self) -> Consoles {
        Consoles { worklists: self.exchange.consultations.worklists.clone() }
    }

    pub fn screening(&self) -> Screening {
        let (laboratory, referrals) = (self.exchange.consultations.laboratory.clone(), self.exchange.referrals.clone());
        Screening { orders: laboratory.orders.clone(), laboratory, referrals, store: self.base.store.clone() }
    }

    /// The node runs this service with its own port.
    pub fn algorithms(&self) -> Arc<Algorithms> {
        Algorithms::new(&self.exchange.consultations.triage, &self.users.audit, &self.base)
    }

    /// Answers a request from the node that the transport has authenticated.
    pub async fn answer(&self, from: NodeId, request: SiteRequest) -> SiteReply {
        match request {
            SiteRequest::Lookup(lookup) => self.access.offers.answer(from, &lookup).await,
            SiteRequest::Deliver(it) if it.topic == OLDER_STUDIES => {
                Box::pin(self.access.offers.answer_older(from, &it.body)).await
            }
            SiteRequest::Deliver(it) if it.topic == RESEARCH => {
                self.exchange.inbox.answer(from, &it, Box::pin(self.exchange.research.answer(&it))).await
            }
            SiteRequest::Deliver(it) if it.topic == TEACHING => {
                self.exchange.inbox.answer(from, &it, Box::pin(self.exchange.teaching.answer(&it))).await
            }
            SiteRequest::Deliver(it) if it.topic == COPY_QUESTION => {
                self.exchange.inbox.answer(from, &it, Box::pin(self.exchange.copies.answer(&it))).await
            }
            SiteRequest::Deliver(it) if it.topic == EVIDENCE => {
                self.exchange.inbox.answer(from, &it, Box::pin(self.pinned_evidence().answer(&it))).await
            }
            SiteRequest::Deliver(it) if it.topic == FREE_SLOTS => {
                self.exchange.inbox.answer(from, &it, Box::pin(self.appointments().answer(&it))).await
            }
            SiteRequest::Deliver(it) if it.topic == PRIORITIES => {
                self.exchange
                    .inbox
                    .answer(from, &it, async { self.exchange.consultations.triage.take_priorities(&it) })
                    .await
            }
            SiteRequest::Deliver(it) if it.topic == GUEST => {
                self.exchange
                    .inbox
                    .answer(from, &it, async { self.exchange.consultations.meetings.answer_about_guest(&it) })
                    .await
            }
            SiteRequest::Deliver(it) if it.topic == NAMESAKES => {
                let answer = async { self.exchange.consultations.meetings.answer_about_namesakes(&it) };
                self.exchange.inbox.answer(from, &it, answer).await
            }
            SiteRequest::Deliver(it) if it.topic == REVIEWERS => {
                let answer = async { self.exchange.peer_review.answer_about_reviewers(&it) };
                self.exchange.inbox.answer(from, &it, answer).await
            }
            SiteRequest::Deliver(it) if it.topic == STAFF_NAMES => {
                self.exchange.inbox.answer(from, &it, async { self.staff_names().answer(&it) }).await
            }
            SiteRequest::Deliver(question) if question.topic == LOOK => {
                let renewals =
                    Renewals { holder: self.disclosure.holder.clone(), recalls: self.exchange.recalls.clone() };
                self.exchange.inbox.answer_if_known(from, &question, Box::pin(renewals.answer(&question))).await
            }
            SiteRequest::Deliver(question) if question.topic == LOOKS_REPORTED => {
                let inbox = &self.exchange.inbox;
                inbox.answer(from, &question, async { inbox.leases.reports.answer(&question) }).await
            }
            SiteRequest::Deliver(question) if question.topic == CODE_CHECK => {
                let answer = async { answer_code_check(&self.consent.codes, &question) };
                self.exchange.inbox.answer(from, &question, answer).await
            }
            SiteRequest::Deliver(question) if question.topic == POINT => {
                let inbox = &self.exchange.inbox;
                inbox.answer(from, &question, inbox.reconciliation.take_point(from, &question)).await
            }
            SiteRequest::Deliver(it) if it.topic == CONTACTS => self.base.completeness.liveness.answer(),
            SiteRequest::Deliver(message) => {
                let reply = self.exchange.inbox.receive(from, &message).await;
                self.supervisor.idleness.count_message();
                reply
            }
        }
    }

    pub fn staff_names(&self) -> StaffNames {
        StaffNames {
            accounts: self.users.accounts.clone(),
            messages: self.exchange.messages.clone(),
            config: self.base.config.clone(),
            store: self.base.store.clone(),
            ledger: self.base.ledger.clone(),
            clock: self.base.clock.clone(),
            runtime: self.base.ports.runtime.clone(),
        }
    }

    /// The process calls this whenever the replica has applied entries or stored a certificate.
    pub fn ledger_advanced(&self) {
        let Base { ledger, clock, changes, .. } = &self.base;
        let has_fresh_certificate = clock.follow_rewinds(ledger.replica()).is_some_and(|certificate| {
            self.consent.deadlines.observe_certificate(&certificate);
            clock.observe_certificate(certificate.time())
        });
        // First, so that whoever is woken by the progress sees the new count.
        changes.ledger_advanced();
        ledger.announce(has_fresh_certificate);
    }

    /// Commands that are not certified yet: those in the outbox, and those that wait to be queued again.
    pub fn pending_commands(&self) -> Result<u64> {
        let retries =
            || Result::<u64>::Ok(self.identity.links.queued_retries()? + self.consent.records.queued_retries()?);
        // A retry is stored before its command leaves the outbox and until the next one is there. Reading the retries
        // before and after the outbox therefore never misses a command.
        let (before, queued) = (retries()?, self.base.commands.outbox().waiting());
        Ok(queued + before.max(retries()?))
    }
}
