//! Consultations: townships request them, and experts of a county and a province accept, decline, stay silent, report,
//! audit and raise critical findings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::channel::oneshot;
use openraft::AsyncRuntime;
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use tessera_clinical::consultation::{Duty, Service, Urgency};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::RetrievalId;
use tessera_federation::retrieve::{Failure, Intent};
use tessera_federation::{ConsultationId, policy_site};
use tessera_policy::{Purpose, Role, UserAssertion, UserId};
use tessera_site::features::consultation::wire::{Agreement, EntryId, Text};
use tessera_site::features::consultation::{
    Assignment, AssignmentState, Case, Consultations, NewCase, NewMaterial, Step, Submission,
};
use tessera_site::features::contracts::{ContractError, ProposeContract};
use tessera_site::features::governance::DocumentError;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::{Caller, Result, SiteError};

use super::consultation_checks::{CRITICAL_MS, MINUTE_MS, answer_ms, report_ms};
use super::readings::Readings;
use super::witness::local_id;
use super::workload::studies_after;
use super::{Request, Services, patient_of};
use crate::clock::true_time;
use crate::founding::YEAR;
use crate::images::Examination;
use crate::plan::{Ladder, stream};
use crate::runtime::NodeRuntime;

/// The experts' user names, which are the same in the county and the province.
pub(super) const EXPERTS: [&str; 3] = ["expert-1", "expert-2", "expert-3"];
/// Works beside the experts, and is on no roster.
pub(super) const COLLEAGUE: &str = "radiologist-4";
const ROSTER_HEADER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties,capacity\n";
const CONTRACT_DAYS: u32 = 90;
/// How soon people look again, and how soon they react to a change.
const PAUSE_MS: std::ops::Range<u64> = 300..1_000;
/// An expert declines a reading whose images have not come for this long.
const IMAGES_WAIT_MS: u64 = 45_000;
/// By how much those who miss a deadline miss it.
const LATE_BY_MS: u64 = 10 * MINUTE_MS;

/// What an expert does with one assignment. Times count from the offer.
struct Manner {
    answers_after_ms: u64,
    declines: bool,
    reports_after_ms: u64,
    finds_critical: bool,
}

/// What the people of one process remember.
#[derive(Default)]
struct Memory {
    has_accounts: bool,
    has_signed: bool,
    has_roster: bool,
    /// The cases that need no further look, unless they become active again.
    retired: BTreeSet<ConsultationId>,
    /// Since when an expert has been waiting for images.
    waiting: BTreeMap<EntryId, UnixMillis>,
}

pub(super) fn assertion(site: &SiteId, user: &str) -> UserAssertion {
    UserAssertion::new(policy_site(site), UserId::parse(user).expect("a user"), Role::Radiologist, None)
}

pub(super) fn roster(titles: [&str; 3], hospital: &str) -> String {
    let row = |(user, title)| format!("{user},Sample {user},{title},{hospital},permanent,permanent,chest,4\n");
    std::iter::once(ROSTER_HEADER.to_owned()).chain(EXPERTS.into_iter().zip(titles).map(row)).collect()
}

impl Services {
    pub(super) fn consultations(&self) -> &Consultations {
        &self.site.exchange.consultations
    }

    pub(super) fn user(&self, name: &str) -> Caller {
        Caller { user: name.into(), site: self.reading_site(), ..self.radiologist() }
    }

    /// Runs until the process ends, because other hospitals may work for longer than this one.
    pub(super) async fn run_consultations(self: Arc<Self>, mut rng: ChaCha8Rng) {
        let ladder = self.world.plan.ladder.as_ref().filter(|it| it.hosts().any(|host| host == self.host));
        let (Some(ladder), mut memory) = (ladder, Memory::default()) else { return };
        loop {
            let changed = self.consultations().book.on_change();
            self.prepare(ladder, &mut memory).await.unwrap_or_else(|error| self.judge(&error));
            self.request_cases(ladder, &mut rng).await.unwrap_or_else(|error| self.judge(&error));
            if ladder.is_hosted && ladder.townships.contains(&self.host) {
                self.host_studies(ladder).await.unwrap_or_else(|error| self.judge(&error));
            }
            if ladder.is_hosted && self.host == ladder.county {
                self.take_from_pool(&mut rng).await.unwrap_or_else(|error| self.judge(&error));
            }
            if self.books_slots(ladder) {
                self.work_on_bookings(ladder).await.unwrap_or_else(|error| self.judge(&error));
            } else if ladder.referrals > 0 {
                self.work_on_referrals(ladder).await.unwrap_or_else(|error| self.judge(&error));
            }
            self.watch_transfers().await;
            self.check_pins().unwrap_or_else(|error| self.judge(&error));
            for id in self.cases_to_look_at(&memory) {
                let is_over = match ladder.townships.contains(&self.host) {
                    true if ladder.is_shared(self.host) => self.work_on_both_sides(id, &mut memory, &mut rng).await,
                    true => self.follow_case(id).await,
                    false => self.work_on_case(id, &mut memory, &mut rng).await,
                };
                match is_over.inspect_err(|error| self.judge(error)) {
                    Ok(true) => memory.retired.insert(id),
                    _ => memory.retired.remove(&id),
                };
            }
            let pause = Duration::from_millis(rng.random_range(PAUSE_MS));
            if NodeRuntime::timeout(self.paced(pause), changed).await.is_ok() {
                NodeRuntime::sleep(pause).await;
            }
        }
    }

    async fn work_on_both_sides(&self, id: ConsultationId, memory: &mut Memory, rng: &mut ChaCha8Rng) -> Result<bool> {
        let was_requested = self.witness.casebook().cases.requested.get(&id) == Some(&self.host);
        let is_own = self.observe_own_cases(id)? || was_requested;
        let is_read = self.work_on_case(id, memory, rng).await;
        let is_followed = !is_own || self.follow_case(id).await?;
        Ok(is_read? && is_followed)
    }

    fn cases_to_look_at(&self, memory: &Memory) -> BTreeSet<ConsultationId> {
        let (active, casebook) = (self.consultations().book.active(), self.witness.casebook());
        let requested = casebook.cases.requested.iter().filter(|(_, owner)| **owner == self.host).map(|(id, _)| id);
        let offered = casebook.cases.sent.keys().filter(|(to, _)| *to == self.host).map(|(_, id)| id);
        let known = requested.chain(offered).filter(|id| !memory.retired.contains(id));
        known.copied().chain(active.iter().map(|it| it.id())).collect()
    }

    /// Creates the experts' accounts, proposes their roster, and signs the contract.
    async fn prepare(&self, ladder: &Ladder, memory: &mut Memory) -> Result<()> {
        if !memory.has_accounts && [ladder.county, ladder.province].contains(&self.host) {
            for user in EXPERTS {
                self.sign_in_at(self.reading_site(), user, Role::Radiologist).await?;
            }
            memory.has_accounts = true;
        }
        if !self.is_at_work() || !self.site.base.ledger.has_protocol_2()? {
            return Ok(());
        }
        if !memory.has_roster && memory.has_accounts {
            let text = match self.host == ladder.county {
                true => roster(["resident", "associate-chief", "associate-chief"], "county,2A"),
                false => roster(["chief"; 3], "province,3A"),
            };
            match self.propose(PolicyDocument::ExpertRoster, text).await {
                Ok(()) | Err(SiteError::Document(DocumentError::Pending | DocumentError::Unchanged)) => {}
                Err(error) => return Err(error),
            }
            memory.has_roster = true;
        }
        if !memory.has_signed && (!self.witness.pins_evidence || self.site.base.ledger.has_protocol_4()?) {
            memory.has_signed = self.sign_for_consultations(ladder).await?;
        }
        Ok(())
    }

    /// The county proposes one contract for all. Returns whether this hospital's part is done.
    async fn sign_for_consultations(&self, ladder: &Ladder) -> Result<bool> {
        let (contracts, caller) = (&self.site.contracts, self.caller());
        let proposed = contracts.list(&caller)?.into_iter().find(|it| it.terms.covers(Purpose::Consultation));
        let signed = match (proposed, self.host == ladder.county) {
            (Some(_), true) => return Ok(true),
            (None, false) => return Ok(false),
            (Some(proposed), false) => contracts.agree(&caller, proposed.terms.contract).await,
            (None, true) => {
                let others = ladder.hosts().filter(|host| *host != self.host);
                let others = others.map(|host| self.world.founding.identity(host).site.clone());
                let with = others.chain([self.reading_site()]).collect();
                let (purposes, offline_ms) = (vec![Purpose::Consultation], ladder.stale_ms);
                let terms = ProposeContract { with, purposes, offline_ms, days: CONTRACT_DAYS };
                match self.witness.pins_evidence {
                    true => contracts.propose_with_pinned_evidence(&caller, terms).await,
                    false => contracts.propose(&caller, terms).await,
                }
            }
        };
        match signed {
            Ok(_) | Err(SiteError::Contract(ContractError::Pending)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// A township's doctor requests a reading of the next study that has none.
    async fn request_cases(&self, ladder: &Ladder, rng: &mut ChaCha8Rng) -> Result<()> {
        let (service, doctor) = (self.consultations(), self.doctor());
        let mut studies = studies_after(self.steps_done()?).map(|(study, _)| study).take(ladder.cases as usize);
        let study = studies.find(|study| !self.witness.casebook().cases.asked.contains(&(self.host, *study)));
        let Some(study) = study.filter(|_| ladder.townships.contains(&self.host)) else { return Ok(()) };
        let roster = PolicyDocument::ExpertRoster.subject(self.world.founding.identity(ladder.county).reading_site());
        if self.site.base.documents.newest(&roster)? == 0 || service.partners(&doctor.site)?.is_empty() {
            return Ok(());
        }
        let new = NewCase {
            study: self.study(study).study_uid().to_string(),
            service: Some(if rng.random() { Service::Emergency } else { Service::Hosted }),
            urgency: Some(if rng.random() { Urgency::Urgent } else { Urgency::Routine }),
            question: "generated question".into(),
            material: NewMaterial { text: "generated history".into(), ..NewMaterial::default() },
            agreement: Some(Agreement::Verbal),
            panel: if rng.random_ratio(1, 6) { 2 } else { 1 },
            ..NewCase::default()
        };
        match service.request(&doctor, new).await {
            Ok(case) => {
                self.note("consultation requested");
                self.hold(case.id().as_bytes(), super::restores::EXISTS);
                self.witness.casebook().cases.requested.insert(case.id(), self.host);
            }
            // It was requested before a crash, or the study was erased.
            Err(SiteError::Consultation(_)) => self.note("consultation refused"),
            Err(error) => return Err(error),
        }
        self.witness.casebook().cases.asked.insert((self.host, study));
        Ok(())
    }

    async fn step(&self, caller: &Caller, case: &Case, step: Step, event: &'static str) -> Result<()> {
        self.consultations().act(caller, &case.id().to_string(), step).await.map(|_| self.note(event))
    }

    /// Whether somebody still puts a step off. Nobody does once the hospital's workload is done, so that the run ends.
    fn puts_off(&self, since: UnixMillis, for_ms: u64) -> bool {
        self.is_at_work() && true_time().since(since) < for_ms
    }

    /// The doctor acknowledges findings, reads the report, or gives up on a case that nobody takes. Returns whether the
    /// case is over.
    async fn follow_case(&self, id: ConsultationId) -> Result<bool> {
        let Some(case) = self.check_own_case(id)? else { return Ok(true) };
        let (doctor, state) = (self.doctor(), &case.state);
        for finding in state.critical.iter().filter(|it| it.told.is_none()) {
            if finding.id.is_multiple_of(3) || !self.puts_off(finding.at, CRITICAL_MS + LATE_BY_MS) {
                let step = Step::Acknowledge { finding: finding.id, note: String::new() };
                self.step(&doctor, &case, step, "critical finding acknowledged").await?;
            }
        }
        if state.vacancies.contains_key(&0) && true_time() > state.due.plus_ms(LATE_BY_MS) {
            self.step(&doctor, &case, Step::Cancel { reason: "no expert".into() }, "consultation cancelled").await?;
        } else if self.consultations().steps_open_to(&doctor, &case).contains(&"seen") {
            self.step(&doctor, &case, Step::Seen, "consultation news seen").await?;
            if state.received == 0 && state.signed().is_some() {
                self.note_report(&case)?;
            }
        }
        Ok(!state.is_open)
    }

    fn note_report(&self, case: &Case) -> Result<()> {
        self.note("signed report received");
        if !self.is_cut_off() {
            return Ok(());
        }
        self.note("report received while cut off");
        let study = Examination::of_uid(&case.state.study().uid).expect("a generated study");
        if self.site.base.keys.cached(&local_id(patient_of(self.world.plan.size, study)), YEAR)?.is_none() {
            self.note("new patient read while cut off");
        }
        let late_ms = self.world.plan.ladder.as_ref().map_or(0, |it| it.stale_ms / 3 * 2);
        if self.site.base.ledger.certified_at().is_some_and(|at| true_time().since(at) > late_ms) {
            self.note("report received late in the contract's limit");
        }
        Ok(())
    }

    fn manner(&self, case: &Case, assignment: EntryId) -> Manner {
        let mut rng = stream(self.world.plan.seed, &format!("expert of assignment {assignment}"));
        let (urgency, kind) = (case.state.request.urgency, rng.random_range(0..8));
        let reading_ms = rng.random_range(0..=self.world.plan.pause_ms_max.min(report_ms(urgency) / 3));
        Manner {
            answers_after_ms: if kind == 0 { answer_ms(urgency) + LATE_BY_MS } else { 0 },
            declines: kind == 1,
            reports_after_ms: if kind == 2 { report_ms(urgency) + LATE_BY_MS } else { reading_ms },
            finds_critical: rng.random_ratio(1, 4),
        }
    }

    /// Each expert takes a step in a case. Returns whether the case is over for this hospital.
    async fn work_on_case(&self, id: ConsultationId, memory: &mut Memory, rng: &mut ChaCha8Rng) -> Result<bool> {
        let sent = self.witness.casebook().cases.sent.get(&(self.host, id)).cloned().unwrap_or_default();
        let (service, readings) = (self.consultations(), Readings::of(&sent.entries));
        let Some(case) = service.book.get(&id)? else { return Ok(sent.delivered > 0) };
        self.check_worklists(&case, &sent, &readings);
        self.check_viewers(&case)?;
        for expert in EXPERTS.map(|user| self.user(user)) {
            let (Some(own), steps) = (case.assignment_to(&expert), service.steps_open_to(&expert, &case)) else {
                continue;
            };
            if own.is_open() {
                self.read(&expert, &case, own, memory).await?;
            } else if own.state == AssignmentState::Late && steps.contains(&"report") {
                self.report(&expert, &case, "report after reassignment").await?;
            } else if steps.contains(&"seen") {
                self.step(&expert, &case, Step::Seen, "consultation news seen").await?;
            }
        }
        let mut own = readings.all.iter().filter(|it| it.offer.expert.site == self.reading_site());
        let is_over = own.all(|it| sent.is_known(it.closed));
        self.trespass(&case, is_over, rng).await;
        Ok(is_over)
    }

    async fn read(&self, expert: &Caller, case: &Case, own: &Assignment, memory: &mut Memory) -> Result<()> {
        let (service, manner, study) = (self.consultations(), self.manner(case, own.id), case.state.study());
        let decline = |reason: &str| Step::Decline { reason: reason.into() };
        match own.state {
            _ if self.puts_off(own.at, manner.answers_after_ms) => return Ok(()),
            _ if manner.declines => return self.step(expert, case, decline("busy"), "reading declined").await,
            AssignmentState::Offered => return self.step(expert, case, Step::Accept, "reading accepted").await,
            _ if case.state.request.is_outline() || self.puts_off(own.at, manner.reports_after_ms) => return Ok(()),
            _ => {}
        }
        if !service.is_here(expert, study)? {
            if true_time().since(*memory.waiting.entry(own.id).or_insert_with(true_time)) > IMAGES_WAIT_MS {
                return self.step(expert, case, decline("no images"), "reading declined without images").await;
            }
            service.fetch(expert, &case.id().to_string(), study.uid.as_str(), Arc::new(drop)).await?;
        }
        if manner.finds_critical && case.state.critical.is_empty() {
            let text = format!("critical finding of {} at {}", expert.user, true_time().0);
            let step = Step::Critical { code: String::new(), text: text.clone() };
            self.write_in_case(case.id(), &text, self.step(expert, case, step, "critical finding raised")).await?;
        }
        let event = match own.offer.duty {
            Duty::Write => "report written",
            Duty::Audit => "report audited",
            Duty::Advise => "opinion given",
        };
        self.report(expert, case, event).await
    }

    async fn report(&self, expert: &Caller, case: &Case, event: &'static str) -> Result<()> {
        let impression = format!("impression of {} at {}", expert.user, true_time().0);
        let text = Text { findings: "generated findings".into(), impression: impression.clone(), ..Text::default() };
        let submission = Submission { text, reason: String::new(), is_confirmed: true };
        let id = case.id().to_string();
        self.write_in_case(case.id(), &impression, self.consultations().submit(expert, &id, submission)).await?;
        self.note(event);
        Ok(())
    }

    /// Repeats a case's fetch without this node's own checks: for a colleague, for another study, or after the assignment.
    /// The holder's answer is judged where it is given.
    async fn trespass(&self, case: &Case, is_over: bool, rng: &mut ChaCha8Rng) {
        let Some((mut intent, others)) = self.archive.case_fetch(&case.state.study().uid) else { return };
        match (is_over, others.choose(rng)) {
            (true, _) => {}
            _ if !self.archive.is_first_repeat(intent.id) => return,
            (_, Some(other)) if rng.random() => intent.study = other.clone(),
            _ => intent.user = assertion(&intent.site, COLLEAGUE),
        }
        let (intent, (done, result)) =
            (Intent { id: RetrievalId::from_bytes(rng.random()), ..intent }, oneshot::channel());
        self.mailbox.post(Request::Transfer { intent: Box::new(intent), done });
        if let Ok(Err(Failure::Refused(_))) = result.await {
            self.note(if is_over { "refused after the assignment" } else { "refused outside the assignment" });
        }
    }
}
