//! The requester's side of a lease: asks the holder before a look, and applies its answer.
//!
//! Leases are kept in memory, because losing one only costs a question. A refusal is stored.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::SiteReply;
use tessera_policy::{Purpose, Uid};

use super::reports::{LookReports, Report};
use super::wire::{Answer, LOOK, Look, LookKind, Looker, wire_name};
use crate::catalogue::copies::{Authorisation, CopyId, CopyRecord};
use crate::delivery::{Blocks, Outcome};
use crate::features::disclosure::WorkingCopies;
use crate::features::messages::Messages;
use crate::features::provenance::Cause;
use crate::features::staff_names::introduce;
use crate::features::validity::Viewer;
use crate::retry::retry_on_error;
use crate::{Caller, DAY_MS, Result, SiteError, lock, message};

/// How long a holder's decision serves one user.
pub const LEASE_MS: u64 = 10 * 60_000;
/// How long a look waits for the holder.
const LOOK_WAIT: Duration = Duration::from_secs(3);
/// How long the report of an earlier look does.
const REPORT_WAIT: Duration = Duration::from_secs(15);
/// For how long no look waits for a holder that gave no decision. Each failed report starts it again.
const PAUSE_MS: u64 = 60_000;
/// A restored holder learns of its lost disclosures again, so a report that it rejects is repeated for this long.
const REJECTED_KEPT_MS: u64 = 30 * DAY_MS;
const REJECTED_PAUSE: Duration = Duration::from_secs(600);
/// Copies with leases in memory, and leases of one copy. Beyond these, they are cleared.
const COPIES_MAX: usize = 5_000;
const OF_COPY_MAX: usize = 500;

/// A look at a working copy that the local checks have allowed.
pub struct Opening<'a> {
    pub viewer: Viewer<'a>,
    pub copy: &'a CopyRecord,
    /// Without one, an authorisation for any purpose serves.
    pub purpose: Option<Purpose>,
    pub kind: LookKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opened {
    Yes,
    /// The local checks now close the copy to the viewer, and say why.
    No,
}

/// The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct LeaseKey {
    pub copy: CopyId,
    /// The site that the copy was disclosed to.
    pub site: SiteId,
    looker: Looker,
    purpose: Purpose,
}

/// Its times are monotonic, apart from `confirmed_on`.
#[derive(Default)]
struct LeaseState {
    /// The disclosure whose own decision has been counted.
    counted: Option<DisclosureId>,
    /// Until when the last decision serves.
    confirmed_until: UnixMillis,
    /// The date and time of that decision.
    confirmed_on: UnixMillis,
    /// Until when the holder is not asked again after it gave no decision.
    paused_until: UnixMillis,
    /// Until when a further look of each kind counts as the one that the holder has heard of, or will.
    reported_until: BTreeMap<LookKind, UnixMillis>,
    /// The last look went on without a decision.
    is_unconfirmed: bool,
}

impl LeaseState {
    fn confirm(&mut self, until: UnixMillis, on: UnixMillis) {
        self.confirmed_until = self.confirmed_until.max(until);
        self.confirmed_on = self.confirmed_on.max(on);
        self.is_unconfirmed = false;
    }

    fn is_reported(&self, kind: LookKind, now: UnixMillis) -> bool {
        self.reported_until.get(&kind).is_some_and(|until| now < *until)
    }

    fn note_reported(&mut self, kind: LookKind, until: UnixMillis) {
        let known = self.reported_until.entry(kind).or_default();
        *known = until.max(*known);
    }
}

#[derive(Default)]
struct Lease {
    /// A viewer sends dozens of requests at once, and only one of them asks.
    turn: futures::lock::Mutex<()>,
    state: Mutex<LeaseState>,
}

/// One authorisation that opens a copy to a viewer.
struct Candidate {
    key: LeaseKey,
    lease: Arc<Lease>,
    look: Look,
    fetched_at: UnixMillis,
}

enum Reply {
    Answered(Answer),
    /// The holder does not know the disclosure.
    Rejected,
    OldRelease,
    Unreachable,
}

pub struct Leases {
    pub(crate) reports: LookReports,
    copies: Arc<WorkingCopies>,
    messages: Arc<Messages>,
    leases: Mutex<BTreeMap<CopyId, BTreeMap<LeaseKey, Arc<Lease>>>>,
    /// Until when no look waits for each holder, by the monotonic clock.
    outages: Mutex<BTreeMap<SiteId, UnixMillis>>,
}

fn looker_of(viewer: Viewer<'_>) -> Result<Looker> {
    Ok(match viewer {
        Viewer::User(caller) if caller.is_confined => {
            Looker::SignedIn { user: caller.assertion()?.user().clone(), role: caller.role, title: caller.title }
        }
        Viewer::User(caller) => Looker::Unverified { name: wire_name(&caller.user) },
        Viewer::Device(device) => Looker::Device { name: wire_name(&device.user) },
        Viewer::Node => return Err(SiteError::inconsistent("a look at a working copy has no viewer")),
    })
}

impl Leases {
    pub(crate) fn new(copies: &Arc<WorkingCopies>, messages: &Arc<Messages>, reports: LookReports) -> Arc<Self> {
        Arc::new(Self {
            reports,
            copies: copies.clone(),
            messages: messages.clone(),
            leases: Mutex::default(),
            outages: Mutex::default(),
        })
    }

    fn now(&self) -> UnixMillis {
        self.copies.runtime.monotonic()
    }

    /// Call it before anything of a working copy is shown. An error must refuse the look.
    pub async fn open(self: &Arc<Self>, opening: &Opening<'_>) -> Result<Opened> {
        // A refusal closes one authorisation, and another may still open the copy.
        for _ in &opening.copy.authorisations {
            let Some(candidate) = self.best_candidate(opening).await? else { break };
            let _turn = candidate.lease.turn.lock().await;
            if self.must_ask(&candidate) {
                // The request that had the turn before may have been refused.
                let present = self.best_candidate(opening).await?;
                if present.is_none_or(|present| present.key != candidate.key) || self.renew(&candidate).await? {
                    continue;
                }
            }
            self.account_for(&candidate)?;
            return Ok(Opened::Yes);
        }
        Ok(Opened::No)
    }

    /// Since when the holder has not confirmed the caller's access, if their last look went on without its decision.
    pub fn unconfirmed_since(&self, caller: &Caller, copy: &CopyId) -> Option<UnixMillis> {
        let looker = looker_of(Viewer::User(caller)).ok()?;
        let is_callers = |key: &LeaseKey| match (&key.looker, &looker) {
            (Looker::Unverified { .. }, Looker::Unverified { .. }) => true,
            _ => key.looker == looker && key.site == caller.site,
        };
        let leases = lock(&self.leases);
        let states = leases.get(copy)?.iter().filter(|(key, _)| is_callers(key));
        let states = states.map(|(_, lease)| lock(&lease.state));
        let latest = states.max_by_key(|state| state.reported_until.values().max().copied())?;
        latest.is_unconfirmed.then_some(latest.confirmed_on)
    }

    /// Prefers an authorisation that needs no question, so that an emergency never waits.
    async fn best_candidate(self: &Arc<Self>, opening: &Opening<'_>) -> Result<Option<Candidate>> {
        let this = self.clone();
        let copy = opening.copy.clone();
        let Opening { purpose, kind, .. } = *opening;
        let (Viewer::User(caller) | Viewer::Device(caller)) = opening.viewer else { return Ok(None) };
        let caller = caller.clone();
        let is_device = matches!(opening.viewer, Viewer::Device(_));
        let find = move || {
            let viewer = if is_device { Viewer::Device(&caller) } else { Viewer::User(&caller) };
            let opening = Opening { viewer, copy: &copy, purpose, kind };
            let mut candidates = Vec::new();
            for authorisation in this.copies.opening_authorisations(viewer, &copy, purpose) {
                candidates.push(this.candidate(&opening, &authorisation)?);
            }
            Ok(candidates.into_iter().min_by_key(|candidate| this.lacks_decision(candidate)))
        };
        self.copies.runtime.offload(find).await
    }

    fn candidate(&self, opening: &Opening<'_>, authorisation: &Authorisation) -> Result<Candidate> {
        let copy = opening.copy;
        let fetcher = self.copies.origins.fetchers.fetcher_of(&copy.id, authorisation)?;
        let look = Look {
            disclosure: authorisation.disclosure,
            study: Uid::parse(&copy.study.description.study)?,
            looker: looker_of(opening.viewer)?,
            kind: opening.kind,
            basis: self.copies.lease_basis(opening.viewer, &copy.id, &fetcher, authorisation)?,
            delay_s: None,
        };
        let purpose = authorisation.purpose;
        let key = LeaseKey { copy: copy.id.clone(), site: fetcher.site, looker: look.looker.clone(), purpose };
        let lease = self.lease(&key);
        self.count_fetch(&lease, opening.viewer, authorisation)?;
        Ok(Candidate { key, lease, look, fetched_at: UnixMillis(authorisation.fetched_ms) })
    }

    fn lease(&self, key: &LeaseKey) -> Arc<Lease> {
        let mut leases = lock(&self.leases);
        if leases.len() > COPIES_MAX {
            leases.clear();
        }
        let of_copy = leases.entry(key.copy.clone()).or_default();
        if of_copy.len() > OF_COPY_MAX {
            of_copy.clear();
        }
        of_copy.entry(key.clone()).or_default().clone()
    }

    /// The holder has decided and audited a fetch, so it starts its user's lease.
    fn count_fetch(&self, lease: &Lease, viewer: Viewer<'_>, authorisation: &Authorisation) -> Result<()> {
        if lock(&lease.state).counted == Some(authorisation.disclosure) {
            return Ok(());
        }
        let decided_on = match viewer {
            Viewer::User(caller) => self.copies.decided_for(caller, authorisation)?,
            Viewer::Device(_) | Viewer::Node => None,
        };
        let mut state = lock(&lease.state);
        state.counted = Some(authorisation.disclosure);
        let clock = &self.copies.clock;
        if let Some(decided_on) = decided_on
            && let Some(left_ms) = LEASE_MS.checked_sub(clock.wall().max(clock.lower_bound()).since(decided_on))
        {
            let until = self.now().plus_ms(left_ms);
            state.confirm(until, decided_on);
            state.note_reported(LookKind::View, until);
            state.note_reported(LookKind::Report, until);
        }
        Ok(())
    }

    fn lacks_decision(&self, candidate: &Candidate) -> bool {
        candidate.look.basis.is_some() && self.now() >= lock(&candidate.lease.state).confirmed_until
    }

    fn must_ask(&self, candidate: &Candidate) -> bool {
        let outage_until = lock(&self.outages).get(&candidate.key.copy.holder).copied().unwrap_or_default();
        let paused_until = lock(&candidate.lease.state).paused_until.max(outage_until);
        self.lacks_decision(candidate) && self.now() >= paused_until
    }

    /// Asks the holder, and returns whether it has refused.
    async fn renew(&self, Candidate { key, lease, look, .. }: &Candidate) -> Result<bool> {
        match self.ask(key, look, LOOK_WAIT).await? {
            Reply::Answered(Answer::Refused { .. }) => return Ok(true),
            Reply::Answered(_) => lock(&lease.state).note_reported(look.kind, self.now().plus_ms(LEASE_MS)),
            Reply::Rejected | Reply::OldRelease | Reply::Unreachable => {}
        }
        Ok(false)
    }

    /// Sees to it that the holder hears of a look that goes on.
    fn account_for(&self, candidate: &Candidate) -> Result<()> {
        let is_unconfirmed = self.lacks_decision(candidate);
        let mut state = lock(&candidate.lease.state);
        state.is_unconfirmed = is_unconfirmed;
        state.confirmed_on = state.confirmed_on.max(candidate.fetched_at);
        if state.is_reported(candidate.look.kind, self.now()) {
            return Ok(());
        }
        match self.reports.put(&candidate.key, candidate.look.clone()) {
            Ok(()) => state.note_reported(candidate.look.kind, self.now().plus_ms(LEASE_MS)),
            // Care goes on with the images that are here. The next request tries again.
            Err(error) if error.is_disk_full() => self.reports.note_unwritten(),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Puts a look to the holder, and applies the answer.
    async fn ask(&self, key: &LeaseKey, look: &Look, wait: Duration) -> Result<Reply> {
        let holder = &key.copy.holder;
        if let Looker::SignedIn { user, .. } = &key.looker {
            introduce(&self.copies.store, holder, user.as_str());
        }
        let asked_at = self.now();
        let asked_on = self.copies.clock.now();
        let question = self.messages.reply_to((key.site.clone(), holder.clone(), LOOK), look.to_bytes());
        let reply = match self.copies.runtime.timeout(wait, question).await.flatten() {
            Some(SiteReply::Answered(bytes)) => Answer::from_bytes(&bytes).map_or(Reply::Unreachable, Reply::Answered),
            Some(SiteReply::Refused { code: RefusalCode::DENIED, .. }) => Reply::Rejected,
            Some(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) => Reply::OldRelease,
            _ => Reply::Unreachable,
        };
        let pause_until = self.now().plus_ms(PAUSE_MS);
        match reply {
            Reply::OldRelease | Reply::Unreachable => lock(&self.outages).insert(holder.clone(), pause_until),
            Reply::Answered(_) | Reply::Rejected => lock(&self.outages).remove(holder),
        };
        let lease = self.lease(key);
        let is_report_withdrawn =
            matches!(reply, Reply::Answered(Answer::Refused { cause: Cause::ReportWithdrawn, .. }));
        match &reply {
            // An emergency heeds only this refusal, after which a fetch opens the copy again with a warning.
            _ if look.basis.is_none() && !is_report_withdrawn => {}
            Reply::Answered(Answer::Allowed) => lock(&lease.state).confirm(asked_at.plus_ms(LEASE_MS), asked_on),
            Reply::Answered(Answer::Refused { cause, only_for }) => {
                lock(&lease.state).confirmed_until = UnixMillis::default();
                self.copies.close_refused(&key.copy, look.disclosure, *cause, only_for)?;
            }
            Reply::Answered(Answer::Undecided) | Reply::Rejected => lock(&lease.state).paused_until = pause_until,
            Reply::OldRelease | Reply::Unreachable => {}
        }
        Ok(reply)
    }

    /// Reports the waiting looks. These attempts, and no user, find out when an outage has ended.
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        retry_on_error(self.reports.note_first_start(), "the start of reporting looks")?;
        self.reports.queue.run(|report| self.report(report)).await
    }

    /// Tries every waiting report once.
    #[cfg(test)]
    pub(crate) async fn report_waiting(&self) -> Result<bool> {
        self.reports.queue.round(|_| true, |report| self.report(report)).await
    }

    async fn report(&self, report: Arc<Report>) -> Result<Outcome> {
        let holder = &report.lease.copy.holder;
        let delay_ms = self.copies.clock.now().since(report.at);
        let look = Look { delay_s: Some(delay_ms / 1_000), ..report.look.clone() };
        let reply = self.ask(&report.lease, &look, REPORT_WAIT).await?;
        let is_hopeless = delay_ms >= REJECTED_KEPT_MS
            && (matches!(reply, Reply::Rejected) || self.copies.ledger.is_departure_certified(holder)?);
        Ok(match reply {
            Reply::Answered(_) => Outcome::Done,
            _ if is_hopeless => self.reports.note_lost(holder).map(|()| Outcome::Done)?,
            Reply::Rejected => Outcome::postponed(Blocks::Key, REJECTED_PAUSE),
            Reply::OldRelease => Outcome::postponed(Blocks::Destination, Duration::from_millis(PAUSE_MS / 2)),
            Reply::Unreachable => Outcome::failed(Blocks::Destination, message!("the site {holder} does not answer")),
        })
    }
}
