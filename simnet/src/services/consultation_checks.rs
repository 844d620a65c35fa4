//! What must hold of consultations: no case is lost, a reading has at most one valid assignee, none is silently late, and
//! nobody has access outside an assignment. They are judged by [`super::readings`].

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::consultation::Urgency;
use tessera_consensus::{Hash, UnixMillis};
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, CaseStep, CaseStepPublic};
use tessera_federation::{ConsultationId, machine};
use tessera_policy::Purpose;
use tessera_site::Result;
use tessera_site::catalogue::copies;
use tessera_site::features::consultation::wire::{Ending, Entry, EntryId, Event};
use tessera_site::features::consultation::{Case, List, NoticeKind};

use super::Services;
use super::consultations::{COLLEAGUE, EXPERTS, assertion};
use super::readings::{Readings, SentLog};
use super::restores::EXISTS;
use crate::clock::true_time;
use crate::images::Examination;
use crate::journal::Promise;
use crate::mutation::Mutation;
use crate::network::Host;
use crate::plan::{Fault, Ladder};

pub(super) const MINUTE_MS: u64 = 60_000;
pub(super) const CRITICAL_MS: u64 = 10 * MINUTE_MS;
/// How long after a deadline, or after a restart, a node may take to announce it. It covers a freeze or a full disk.
const GRACE_MS: u64 = MINUTE_MS;

/// The default time for the report, in the services that the workload requests.
pub(super) const fn report_ms(urgency: Urgency) -> u64 {
    match urgency {
        Urgency::Emergency => 30 * MINUTE_MS,
        Urgency::Urgent => 120 * MINUTE_MS,
        Urgency::Routine => 240 * MINUTE_MS,
    }
}

/// The default time for answering an offer.
pub(super) const fn answer_ms(urgency: Urgency) -> u64 {
    match urgency {
        Urgency::Emergency => 5 * MINUTE_MS,
        Urgency::Urgent => 15 * MINUTE_MS,
        Urgency::Routine => 60 * MINUTE_MS,
    }
}

pub(super) fn text_of(entry: &Entry) -> Option<&String> {
    match &entry.event {
        Event::Reported(report) => Some(&report.text.impression),
        Event::Critical { text, .. } => Some(text),
        _ => None,
    }
}

/// Each deadline that an owner's log has open: when it passes, and the event that must then be announced.
fn deadlines(case: &Case, readings: &Readings) -> Vec<(UnixMillis, Event, &'static str)> {
    let (urgency, mut all) = (case.state.request.urgency, Vec::new());
    let due = case.state.requested.plus_ms(report_ms(urgency));
    all.extend((!readings.is_closed).then_some((due, Event::Overdue, "the report")));
    let half_time = case.state.requested.plus_ms(report_ms(urgency) / 2);
    // A reservation lapses without an escalation.
    all.extend(readings.open().filter(|it| it.is_accepted || !it.is_from_pool).map(|it| match it.is_accepted {
        _ if it.offer.expert.is_pool() => {
            (half_time.max(it.at.plus_ms(answer_ms(urgency))), Event::Escalated(it.id, Ending::Unanswered), "a taker")
        }
        false => (it.at.plus_ms(answer_ms(urgency)), Event::Escalated(it.id, Ending::Unanswered), "an answer"),
        true => (due.max(it.at.plus_ms(report_ms(urgency) / 2)), Event::Escalated(it.id, Ending::Late), "a reading"),
    }));
    let is_told =
        |id| case.entries().any(|it| matches!(it.event, Event::Acknowledged { finding, .. } if finding == id));
    let untold = case.entries().filter(|it| matches!(it.event, Event::Critical { .. }) && !is_told(it.id));
    all.extend(untold.map(|it| (it.at.plus_ms(CRITICAL_MS), Event::CriticalEscalated(it.id), "a critical finding")));
    // A step that arrives late, as after a partition, cannot be escalated any sooner.
    let last = case.entries().last().map_or(due, |it| it.logged);
    all.into_iter().map(|(at, event, what)| (at.max(last), event, what)).collect()
}

impl Services {
    /// A removed member's messages are refused.
    fn is_excused(&self, host: Host) -> bool {
        self.world.truth.is_expelled(host)
    }

    fn owner_of(&self, case: &Case) -> Host {
        if case.state.request.is_outline() {
            let owner = self.world.founding.identities.iter().find(|it| it.site == *case.state.owner());
            return owner.expect("a founded site").host;
        }
        Examination::of_uid(&case.state.study().uid).expect("a generated study").host
    }

    /// Plays the hospital's webhook.
    fn take_notices(&self) -> Result<()> {
        let notices = &self.consultations().writer.notices;
        for notice in notices.all()? {
            self.witness.casebook().cases.announced.insert((self.host, notice.entry));
            match notice.kind {
                NoticeKind::Unassigned => self.note("no expert eligible"),
                NoticeKind::Escalated => self.note("reading escalated"),
                NoticeKind::Overdue => self.note("consultation overdue"),
                NoticeKind::CriticalEscalated => self.note("critical finding escalated"),
                _ => {}
            }
            notices.remove(&notice)?;
        }
        Ok(())
    }

    /// Checks one of this hospital's cases as it stands, and returns it.
    pub(super) fn check_own_case(&self, id: ConsultationId) -> Result<Option<Arc<Case>>> {
        let service = self.consultations();
        let Some(case) = service.book.get(&id)? else {
            if self.survives([self.host], id.as_bytes(), EXISTS) {
                self.breach(Promise::NoCaseLost, format!("lost consultation {id} after acknowledging it"));
            }
            return Ok(None);
        };
        let readings = Readings::of(case.entries());
        if !readings.is_closed && service.pressing(&self.doctor(), List::Requested).iter().all(|it| it.id() != id) {
            self.breach(Promise::NoCaseLost, format!("does not list the open consultation {id}"));
        }
        self.check_assignees(&case, &readings);
        self.check_deadlines(&case, &readings).map(|()| Some(case))
    }

    fn check_assignees(&self, case: &Case, readings: &Readings) {
        let breach = |what| self.breach(Promise::OneAssignee, format!("consultation {} {what}", case.id()));
        if readings.has_overlap {
            breach("was assigned while it had an assignee, or after it was closed");
        }
        let shown = case.state.assignments.iter().filter(|it| it.is_open()).map(|it| it.id);
        if !shown.eq(readings.open().map(|it| it.id)) {
            breach("shows other assignees than its log has");
        }
        if !case.state.reports.iter().filter(|it| it.signer.is_some()).map(|it| it.id).eq(readings.signed) {
            breach("shows another signed report than its assignee's");
        }
    }

    fn check_deadlines(&self, case: &Case, readings: &Readings) -> Result<()> {
        // An entry that is dated by a clock that is ahead has its deadline later.
        let has_wrong_dates = self.world.plan.faults.iter().any(|it| matches!(it.fault, Fault::ClockJump { .. }));
        self.take_notices()?;
        for (due, event, what) in deadlines(case, readings).into_iter().filter(|_| !has_wrong_dates) {
            let is_announced = |it: &Entry| self.witness.casebook().cases.announced.contains(&(self.host, it.id));
            if true_time().since(due.max(self.started)) > GRACE_MS
                && !case.entries().any(|it| it.event == event && is_announced(it))
            {
                let what = format!("{what} in consultation {} is late, and nobody was told", case.id());
                self.breach(Promise::NoneSilentlyLate, what);
            }
        }
        Ok(())
    }

    /// An expert's hospital that has confirmed the end of an assignment does not offer the reading any more.
    pub(super) fn check_worklists(&self, case: &Case, sent: &SentLog, readings: &Readings) {
        if sent.is_diverged || self.is_excused(self.host) || self.is_excused(self.owner_of(case)) {
            return;
        }
        self.check_writers(case);
        let is_valid = |id: EntryId| readings.all.iter().any(|it| it.id == id && !sent.is_known(it.ended));
        for user in EXPERTS {
            if case.assignment_to(&self.user(user)).is_some_and(|it| it.is_open() && !is_valid(it.id)) {
                let what = format!("{user} still holds a reading of consultation {} that has ended", case.id());
                self.breach(Promise::OneAssignee, what);
            }
        }
    }

    /// The working copies of a case's study open only for users whose assignment lasts, as far as this hospital was told.
    pub(super) fn check_viewers(&self, case: &Case) -> Result<()> {
        let (uid, site, mut assigned) = (&case.state.study().uid, self.reading_site(), BTreeSet::new());
        if self.is_excused(self.host) || self.is_excused(self.owner_of(case)) {
            return Ok(());
        }
        for (_, sent) in self.witness.casebook().cases.sent.iter().filter(|((to, _), _)| *to == self.host) {
            if matches!(sent.entries.first(), Some(Entry { event: Event::Requested(it), .. }) if it.study.uid == *uid) {
                if sent.is_diverged {
                    return Ok(());
                }
                let lasting = Readings::of(&sent.entries).all.into_iter().filter(|it| !sent.is_known(it.closed));
                assigned.extend(lasting.map(|it| it.offer.expert).filter(|it| it.site == site).map(|it| it.user));
            }
        }
        for copy in copies::of_study(self.site.base.catalogue.view(), uid.as_str())? {
            for user in EXPERTS.into_iter().chain([COLLEAGUE]).filter(|user| !assigned.contains(*user)) {
                let copies = &self.site.disclosure.copies;
                if copies.why_closed_to(&self.user(user), &copy, Some(Purpose::Consultation))?.is_none() {
                    self.breach(
                        Promise::AccessByAssignment,
                        format!("shows study {uid} to {user}, who is not assigned"),
                    );
                }
            }
        }
        Ok(())
    }

    /// The case that a request names, if this hospital has it.
    fn named_case(&self, request: &RetrievalRequest) -> Result<Option<Arc<Case>>> {
        let id = request.basis.encounter.as_ref().and_then(|named| named.rsplit(':').next()?.parse().ok());
        Ok(id.map(|id| self.consultations().book.get(&id)).transpose()?.flatten())
    }

    /// The holder's ruling on a fetch for a consultation. It takes a while, and may rest on any state since it began.
    pub async fn rule_on_case(&self, request: &RetrievalRequest) -> Result<Ruling> {
        let (holder, base) = (&self.site.disclosure.holder, &self.site.base);
        let before = self.named_case(request)?.map_or(0, |case| case.entries().count());
        let is_referred = self.is_referred(request)?;
        let mut ruling = holder.rule(request).await?;
        for user in EXPERTS.into_iter().filter(|_| self.world.plan.mutation == Some(Mutation::OpensToColleagues)) {
            if !matches!(ruling, Ruling::Allow(_)) {
                let user = assertion(&request.requester_site, user);
                ruling = holder.rule(&RetrievalRequest { user, ..request.clone() }).await?;
            }
        }
        if !matches!(ruling, Ruling::Allow(_)) {
            return Ok(ruling);
        }
        let (uid, user) = (&request.study.study_uid, request.user.user().as_str());
        let case = self.named_case(request)?.filter(|case| case.state.request.study.uid == *uid);
        let readings = case.map(|case| Readings::of(case.entries())).unwrap_or_default();
        let mut own = readings.all.iter().filter(|it| it.offer.expert.is(&request.requester_site, user));
        if !is_referred && !own.any(|it| it.closed.is_none_or(|position| position >= before)) {
            let what = format!("opens study {uid} to {user} of {}, who is not assigned", request.requester_site);
            self.breach(Promise::AccessByAssignment, what);
        }
        let agreed_ms = self.world.plan.ladder.as_ref().map_or(0, |it| it.stale_ms);
        let limit_ms = agreed_ms.max(self.world.plan.freshness_limit_ms) + GRACE_MS;
        if base.ledger.certified_at().is_some_and(|at| true_time().since(at) > limit_ms) {
            self.breach(
                Promise::HolderDecides,
                format!("opens study {uid} on older knowledge than the contract allows"),
            );
        }
        self.note("opened by an assignment");
        Ok(ruling)
    }

    /// How many of this hospital's cases are open, unless they show that nobody is eligible.
    pub(super) fn unreported(&self) -> usize {
        if self.world.plan.ladder.iter().flat_map(Ladder::hosts).any(|host| self.is_excused(host)) {
            return 0;
        }
        let cases = self.consultations().book.active();
        cases.iter().filter(|it| it.is_own() && it.state.is_open && !it.state.vacancies.contains_key(&0)).count()
            + self.open_referrals()
    }

    /// At the end, the owner has each acknowledged case with all that its experts wrote, and the ledger has its steps.
    pub(super) fn check_consultations(&self) -> Result<()> {
        self.check_pins()?;
        let requested = self.witness.casebook().cases.requested.clone();
        for (id, _) in requested.into_iter().filter(|(_, owner)| *owner == self.host) {
            if !self.survives([self.host], id.as_bytes(), EXISTS)
                && self.survives(self.world.plan.size.hosts(), id.as_bytes(), EXISTS)
            {
                self.hold(id.as_bytes(), EXISTS);
            }
            let Some(case) = self.check_own_case(id)? else { continue };
            self.check_filed(&case)?;
            let mut automatic = case.entries().filter(|it| it.by.is_none() && !it.is_opt_out_warning());
            if automatic.any(|it| matches!(it.event, Event::Note { .. } | Event::Annotated(_))) {
                self.note("consultation outlasts a restore");
            }
            let written = self.witness.casebook().cases.written.get(&id).cloned().unwrap_or_default();
            for (author, text) in
                written.iter().filter(|(author, text)| self.survives([self.host, *author], id.as_bytes(), text))
            {
                let count = case.entries().filter(|it| text_of(it) == Some(text)).count();
                if count != 1 {
                    self.breach(Promise::NoCaseLost, format!("consultation {id} has {author}'s {text} {count} times"));
                }
            }
            let readings = Readings::of(case.entries());
            let request = case.entries().take(1).map(|it| it.id);
            for entry in request.chain(readings.all.iter().map(|it| it.id)).chain(readings.signed) {
                if !self.is_in_ledger(id, entry)? {
                    self.breach(Promise::NoCaseLost, format!("the ledger lacks entry {entry} of consultation {id}"));
                }
            }
        }
        Ok(())
    }

    fn is_in_ledger(&self, case: ConsultationId, entry: EntryId) -> Result<bool> {
        // Only the case, the entry and the requester identify a step.
        let step = CaseStepPublic {
            version: v2::VERSION,
            case,
            entry,
            requester: self.caller().site,
            provider: None,
            service: 0,
            month: 202_506,
            at: UnixMillis(0),
            step: CaseStep::Cancelled,
            document: Hash::blake3(&[]),
        };
        let ledger = &self.site.base.ledger;
        Ok(machine::applied_at(ledger.state(), &ledger.node(), v2::CONSULTATION_STEP, &step.to_bytes())?.is_some())
    }
}
