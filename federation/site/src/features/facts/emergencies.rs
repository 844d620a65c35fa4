//! The break-glass cases of this node's sites, as requester and as holder. They are never deleted.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, BreakGlassReviewPublic, Emergency, OfferedStudy};
use tessera_federation::{BreakGlassId, machine};
use tessera_policy::{BreakGlassReasonError, Identifier, ReasonCode, UserAssertion};
use tessera_storage::engine::Batch;

use crate::clock::Clock;
use crate::ledger::Ledger;
use crate::store::moving::{self, Regrouped, Sided, Unfinished, moves};
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Cursor, Ordered, Page, Paging, Store, side_name, tables};
use crate::{Caller, DAY_MS, Result, SiteConfig, lock, message};

/// How long a case opens images.
const LIFETIME_MS: u64 = DAY_MS;
const REVIEW_WITHIN_MS: u64 = 3 * DAY_MS;
pub(crate) const NOTE_CHARS_MAX: usize = 500;

/// A case, and whether this is the holder's record of a case between two sites of this node.
type Side = (BreakGlassId, bool);

static NEWEST: Ordered<Case> = Ordered { name: "newest", terms: |_| vec![Vec::new()], position: |it| !it.opened.0 };

tables! {
    /// Break-glass case and side: the case, until it is reviewed.
    UNREVIEWED_CASES: Table<Side, Case> {
        number: Prefix::UnreviewedCases, scope: Node, key: By(|it| side_name(it.0.as_bytes(), it.1)), format: Frozen,
        indexes: [], owner: Patient, restore: Backup, correction: Kept, deletion: When("it is reviewed"),
    }
    /// Break-glass case and side: the case with its review.
    REVIEWED_CASES: Table<Side, Case> {
        number: Prefix::ReviewedCases, scope: Node, key: By(|it| side_name(it.0.as_bytes(), it.1)), format: Frozen,
        indexes: [NEWEST], owner: Patient, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
}

moves! {
    find [UNREVIEWED_CASES, REVIEWED_CASES] |packer, _: &Unfinished| {
        packer.take_sides(&UNREVIEWED_CASES)?;
        packer.take_sides(&REVIEWED_CASES)?;
    }
    find [UNREVIEWED_CASES, REVIEWED_CASES] |packer, _: &Regrouped| {
        packer.regroup(&UNREVIEWED_CASES)?;
        packer.regroup(&REVIEWED_CASES)?;
    }
    adopt UNREVIEWED_CASES |to| {
        to.put_side(&UNREVIEWED_CASES)?;
    }
    adopt REVIEWED_CASES |to| {
        to.put_side(&REVIEWED_CASES)?;
    }
}

impl Sided for Case {
    type Id = BreakGlassId;

    fn side(&self) -> moving::Side<'_, BreakGlassId> {
        moving::Side { id: self.id(), site: self.own_site(), asked_by: self.is_incoming.then_some(&self.requester) }
    }
}

/// The order of variants is part of the disk format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The holder was not reached.
    None,
    Refused(Vec<ReasonCode>),
    Offered {
        studies: Vec<OfferedStudy>,
        withheld: u32,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Review {
    pub by: String,
    pub time: UnixMillis,
    pub is_justified: bool,
    pub note: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Case {
    pub emergency: Emergency,
    /// This node is the holder.
    pub is_incoming: bool,
    pub requester: SiteId,
    pub holder: SiteId,
    pub user: UserAssertion,
    pub patient: Vec<Identifier>,
    pub opened: UnixMillis,
    /// At the holder: the requester's unreviewed cases before this one.
    pub unreviewed_before: u32,
    pub answer: Answer,
    pub review: Option<Review>,
}

impl Case {
    pub const fn id(&self) -> BreakGlassId {
        self.emergency.case
    }

    /// This node's party to the case.
    pub const fn own_site(&self) -> &SiteId {
        if self.is_incoming { &self.holder } else { &self.requester }
    }

    pub fn expires(&self) -> UnixMillis {
        self.opened.plus_ms(LIFETIME_MS)
    }

    pub fn review_due(&self) -> UnixMillis {
        self.opened.plus_ms(REVIEW_WITHIN_MS)
    }

    pub fn is_overdue(&self, now: UnixMillis) -> bool {
        self.review.is_none() && now > self.review_due()
    }

    pub(crate) fn is_opened_by(&self, caller: &Caller) -> bool {
        !self.is_incoming && self.requester == caller.site && self.user.user().as_str() == caller.user
    }

    /// What the ledger records of one party's review.
    pub(crate) fn verdict(&self, is_by_holder: bool, is_justified: bool) -> BreakGlassReviewPublic {
        BreakGlassReviewPublic {
            version: v2::VERSION,
            break_glass: self.id(),
            requester: self.requester.clone(),
            holder: self.holder.clone(),
            opened: self.opened,
            is_by_holder,
            is_justified,
        }
    }

    pub fn offered(&self) -> &[OfferedStudy] {
        match &self.answer {
            Answer::Offered { studies, .. } => studies,
            Answer::None | Answer::Refused(_) => &[],
        }
    }
}

/// One record of each case. Of both parties' it is the requester's, which is reviewed first.
pub fn distinct_emergencies(records: Vec<Case>) -> Vec<Case> {
    let mut cases = BTreeMap::new();
    for record in records {
        if !record.is_incoming || !cases.contains_key(&record.id()) {
            cases.insert(record.id(), record);
        }
    }
    cases.into_values().collect()
}

pub struct Cases {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) store: Arc<Store>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) updating: Mutex<()>,
}

impl Cases {
    pub(crate) fn new(config: Arc<SiteConfig>, store: Arc<Store>, clock: Arc<Clock>, ledger: Arc<Ledger>) -> Self {
        Self { config, store, clock, ledger, updating: Mutex::default() }
    }

    /// Held from reading a case or the budget until the change is submitted.
    pub(crate) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    /// Between two sites of this node, it is the requester's record.
    pub fn get(&self, id: &BreakGlassId) -> Result<Option<Case>> {
        self.named(&(*id, false))
    }

    /// What is stored where the holder keeps a case of this requester.
    pub(crate) fn at_holder(&self, id: &BreakGlassId, requester: &SiteId) -> Result<Option<Case>> {
        self.named(&(*id, self.config.is_own(requester)))
    }

    /// The record of each party at this node.
    pub(crate) fn sides(&self, id: &BreakGlassId) -> Result<Vec<Case>> {
        Ok(self.get(id)?.into_iter().chain(self.named(&(*id, true))?).collect())
    }

    fn name_of(&self, case: &Case) -> Side {
        (case.id(), case.is_incoming && self.config.is_own(&case.requester))
    }

    fn named(&self, name: &Side) -> Result<Option<Case>> {
        match UNREVIEWED_CASES.get(&self.store, name)? {
            Some(case) => Ok(Some(case)),
            None => REVIEWED_CASES.get(&self.store, name),
        }
    }

    /// A case opens images until it expires or a review finds it unjustified. A verdict that cannot be read ends it too.
    pub fn is_active(&self, case: &Case) -> bool {
        let now = self.clock.wall().max(self.clock.lower_bound());
        now < case.expires()
            && case.review.as_ref().is_none_or(|review| review.is_justified)
            && matches!(self.is_rejected_by_holder(case), Ok(false))
    }

    /// Like a revocation, the holder's verdict counts as soon as this node knows of it.
    fn is_rejected_by_holder(&self, case: &Case) -> Result<bool> {
        let here = self.at_holder(&case.id(), &case.requester)?.filter(|it| it.is_incoming);
        if let Some(review) = here.and_then(|it| it.review) {
            return Ok(!review.is_justified);
        }
        // The ledger takes one review from each party, so this finds either verdict.
        let (ledger, public) = (&self.ledger, case.verdict(true, false).to_bytes());
        let found = machine::applied_at(ledger.state(), &ledger.node(), v2::BREAK_GLASS_REVIEW, &public)?;
        let Some(index) = found else { return Ok(false) };
        Ok(!BreakGlassReviewPublic::from_bytes(&ledger.leaf(index)?.command.body.public)?.is_justified)
    }

    /// Dates back the cases of a false time, so that they have expired and their review falls due. Returns their number.
    pub(crate) fn end_falsely_dated(&self) -> Result<usize> {
        let (_updating, mut batch) = (self.lock(), Batch::new());
        let is_false = |case: &Case| self.clock.is_future(case.opened);
        let ended =
            [UNREVIEWED_CASES.select(&self.store, is_false)?, REVIEWED_CASES.select(&self.store, is_false)?].concat();
        let opened = UnixMillis(self.clock.lower_bound().0.saturating_sub(LIFETIME_MS));
        ended.iter().for_each(|case| self.put(&mut batch, &Case { opened, ..case.clone() }));
        self.store.submit(batch).map(|_| ended.len())
    }

    /// Each party's record, so a case between two sites of this node can appear twice.
    pub fn unreviewed(&self) -> Result<Vec<Case>> {
        UNREVIEWED_CASES.all(&self.store)
    }

    pub(crate) fn page(&self, caller: &crate::Caller, with_reviewed: bool, paging: Paging) -> Result<Page<Case>> {
        let mut visible = self.unreviewed()?;
        visible.retain(|case| caller.may_see(case.own_site().as_str()));
        let waiting = distinct_emergencies(visible)
            .into_iter()
            .map(|case| (Cursor::of(case.opened.0, &(case.id(), case.is_incoming)), case));
        let reviewed =
            with_reviewed.then(|| REVIEWED_CASES.ordered(&self.store, &NEWEST, vec![Vec::new()], paging.after));
        let all = Cursor::sorted(waiting).chain(reviewed.transpose()?.into_iter().flatten());
        paging.take(all.filter(|found| found.as_ref().map_or(true, |it| caller.may_see(it.1.own_site().as_str()))))
    }

    /// Newest first.
    pub(crate) fn reviewed(&self) -> Result<impl Iterator<Item = Result<Case>>> {
        Ok(REVIEWED_CASES.ordered(&self.store, &NEWEST, vec![Vec::new()], None)?.map(|found| Ok(found?.1)))
    }

    pub(crate) fn put(&self, batch: &mut Batch, case: &Case) {
        let name = self.name_of(case);
        if case.review.is_none() {
            return UNREVIEWED_CASES.put(&self.store, batch, &name, case);
        }
        UNREVIEWED_CASES.delete(&self.store, batch, &name);
        REVIEWED_CASES.put(&self.store, batch, &name, case);
    }

    /// Wakes the reviewers' consoles, once a new or reviewed case is submitted.
    pub(crate) fn announce(&self, case: &Case) {
        self.store.wakeups.announce(Audience::Site(case.own_site()), &[Topic::Reviews]);
    }

    /// Stores the holder's newest answer durably.
    pub(crate) async fn set_answer(&self, of: &Case, answer: Answer) -> Result<Case> {
        let (case, ticket) = {
            let (_updating, mut batch) = (self.lock(), Batch::new());
            let case = Case { answer, ..self.named(&self.name_of(of))?.ok_or(BreakGlassError::NotFound)? };
            self.put(&mut batch, &case);
            (case, self.store.submit(batch)?)
        };
        self.store.durable(ticket).await.map(|()| case)
    }
}

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "break_glass.", serialize_all = "snake_case")]
pub enum BreakGlassError {
    #[error("only a physician or radiologist who has signed in can use break-glass access")]
    NotAClinician,
    #[error(transparent)]
    InvalidReason(BreakGlassReasonError),
    #[error("you have not set up an authenticator; ask a colleague to confirm instead")]
    NoAuthenticator,
    #[error("the second person's user name or password is wrong")]
    WrongSecondPerson,
    #[error("the second person has an authenticator: enter its current code")]
    SecondPersonCode,
    #[error("the second person must be another clinician of this site")]
    InvalidSecondPerson,
    #[error("no such break-glass case")]
    NotFound,
    #[error("the break-glass case has ended; open a new one if the emergency continues")]
    Ended,
    #[error("the holder did not offer this study in this case")]
    StudyNotOffered,
    #[error("you cannot review a case that you opened or confirmed")]
    OwnCase,
    #[error("{}", message!("{_0} has already reviewed the case"))]
    AlreadyReviewed(String),
    #[error("the note has at most {} characters, and is required for an unjustified case", NOTE_CHARS_MAX)]
    InvalidNote,
}
