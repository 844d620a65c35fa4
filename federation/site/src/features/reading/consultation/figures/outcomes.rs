//! The figures of reading quality, and the statement of fees by case.
//!
//! A correction, a withdrawal or a new rating changes what a case counts for. Each case's share is therefore stored, and
//! is replaced in the totals in the same write as the case. A hospital's own readings count too.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::consultation::Duty;
use tessera_clinical::consultation::report::{is_positive, is_same_impression};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::{CaseFigures, Counts, Group};
use crate::features::consultation::wire::Person;
use crate::features::consultation::{Case, CaseState, CaseWriter, ReportStatus, count_step};
use crate::features::laboratory::Verdict;
use crate::store::{Ordered, tables};
use crate::{Caller, Result};

static BY_MONTH: Ordered<Share> = Ordered {
    name: "month",
    terms: |(_, rows)| Vec::from_iter(rows.keys().next().map(|it| encode(&it.group.month))),
    position: |_| 0,
};

tables! {
    /// Case: its share of the figures of reading quality.
    CASE_OUTCOMES: Table<ConsultationId, Share> {
        number: Prefix::CaseOutcomes, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen,
        indexes: [BY_MONTH], owner: Case, restore: Recovered, correction: Impersonal,
        deletion: With(|id: &ConsultationId| [id]),
    }
    /// That the figures of reading quality include the cases of earlier releases.
    EARLIER_CASES_COUNTED: Table<(), Share> {
        number: Prefix::CaseOutcomes, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Month, sites, service, reader and modality: the figures of reading quality.
    OUTCOME_TOTALS: Table<OutcomeGroup, (OutcomeGroup, Outcomes)> {
        number: Prefix::OutcomeTotals, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal,
        deletion: Never("the figures keep counting deleted cases"),
    }
}

/// The order of fields is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OutcomeGroup {
    /// It always has a provider and an expert.
    pub group: Group,
    pub expert_name: String,
    pub modality: String,
}

/// The order of fields is part of the disk and wire formats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    pub reports: u64,
    pub positive: u64,
    pub audited: u64,
    pub audit_agreed: u64,
    pub pathology: u64,
    pub pathology_agreed: u64,
    pub pathology_partly: u64,
    pub ratings: u64,
    pub stars: u64,
    pub disputed: u64,
    pub waived_fen: u64,
}

pub type OutcomeTable = BTreeMap<OutcomeGroup, Outcomes>;
type Share = (ConsultationId, OutcomeTable);

/// One reading for another hospital. It names no patient.
pub struct Charge {
    pub number: String,
    pub key: OutcomeGroup,
    pub requested_by: String,
    pub duty: Duty,
    pub at: UnixMillis,
    pub fee_fen: u64,
    pub waived_fen: u64,
    pub waived_by: String,
}

impl Outcomes {
    pub(crate) fn combine(&mut self, other: &Self, with: fn(u64, u64) -> u64) {
        *self = Self {
            reports: with(self.reports, other.reports),
            positive: with(self.positive, other.positive),
            audited: with(self.audited, other.audited),
            audit_agreed: with(self.audit_agreed, other.audit_agreed),
            pathology: with(self.pathology, other.pathology),
            pathology_agreed: with(self.pathology_agreed, other.pathology_agreed),
            pathology_partly: with(self.pathology_partly, other.pathology_partly),
            ratings: with(self.ratings, other.ratings),
            stars: with(self.stars, other.stars),
            disputed: with(self.disputed, other.disputed),
            waived_fen: with(self.waived_fen, other.waived_fen),
        };
    }
}

impl OutcomeGroup {
    fn of(state: &CaseState, expert: &Person) -> Self {
        let group = Group {
            month: state.request.month,
            requester: state.owner().clone(),
            provider: Some(expert.site.clone()),
            service: state.request.service,
            expert: Some(expert.user.clone()),
        };
        Self { group, expert_name: expert.name.clone(), modality: state.request.study.modalities.join("+") }
    }

    fn concerns(&self, is_party: impl Fn(&SiteId) -> bool) -> bool {
        is_party(&self.group.requester) || self.group.provider.as_ref().is_some_and(is_party)
    }
}

impl Case {
    /// From the same steps as the settlement, so that the two agree.
    fn charges(&self) -> Vec<Charge> {
        let (state, mut charges) = (&self.state, Vec::new());
        CaseState::of(self.record.log.iter(), |position, entry, effect| {
            let Some((step, Some(expert))) = effect else { return };
            let mut counts = Counts::default();
            count_step(&mut counts, step);
            if counts.readings == 0 || expert.site == *state.owner() {
                return;
            }
            let report = state.reports.iter().find(|it| it.id == entry.id);
            let waiver = self.waiver(position, &expert).filter(|it| it.0 > 0);
            charges.push(Charge {
                number: self.number(),
                key: OutcomeGroup::of(state, &expert),
                requested_by: state.request.requester.name.clone(),
                duty: report
                    .and_then(|it| state.assignment(it.report.assignment))
                    .map_or(Duty::Write, |it| it.offer.duty),
                at: entry.at,
                fee_fen: counts.fee_fen,
                waived_fen: waiver.map_or(0, |it| counts.fee_fen.saturating_mul(u64::from(it.0)) / 100),
                waived_by: waiver.map(|it| it.1.name.clone()).unwrap_or_default(),
            });
        });
        charges
    }

    /// It has a row for every charge, by which the statement finds the case.
    fn outcomes(&self) -> OutcomeTable {
        let (state, mut table) = (&self.state, OutcomeTable::new());
        for charge in self.charges() {
            let row = table.entry(charge.key).or_default();
            row.waived_fen = row.waived_fen.saturating_add(charge.waived_fen);
        }
        if let Some(signed) = state.signed().filter(|it| !it.is_withdrawn) {
            let row = table.entry(OutcomeGroup::of(state, &signed.author)).or_default();
            (row.reports, row.positive) = (1, u64::from(is_positive(&signed.report.text.impression)));
        }
        let first = |status: ReportStatus| state.reports.iter().find(|it| it.status == status);
        if let (Some(written), Some(signed)) = (first(ReportStatus::Preliminary), first(ReportStatus::Final))
            && written.position < signed.position
        {
            let agrees = is_same_impression(&written.report.text.impression, &signed.report.text.impression);
            let row = table.entry(OutcomeGroup::of(state, &written.author)).or_default();
            (row.audited, row.audit_agreed) = (1, u64::from(agrees));
        }
        if let Some((signer, stars)) = self.rating() {
            let row = table.entry(OutcomeGroup::of(state, signer)).or_default();
            (row.ratings, row.stars) = (1, u64::from(stars));
        }
        if let Some(position) = self.entries().position(|it| it.is_dispute())
            && let Some(signer) =
                state.reports.iter().rev().filter(|it| it.position < position).find_map(|it| it.signer.as_ref())
        {
            table.entry(OutcomeGroup::of(state, signer)).or_default().disputed = 1;
        }
        table
    }
}

impl CaseWriter {
    /// Replaces a case's share of the totals. Hold the book's lock.
    pub(crate) fn count_outcomes(&self, batch: &mut Batch, case: &Case) -> Result<()> {
        let (id, mut new) = (case.id(), case.outcomes());
        new.retain(|key, _| key.concerns(|site| self.config.is_own(site)));
        let old = CASE_OUTCOMES.get(&self.store, &id)?.map(|it| it.1).unwrap_or_default();
        if old == new {
            return Ok(());
        }
        for key in old.keys().filter(|key| !new.contains_key(*key)).chain(new.keys()) {
            let stored = OUTCOME_TOTALS.get(&self.store, key)?;
            let mut total = stored.map(|it| it.1).unwrap_or_default();
            total.combine(&old.get(key).copied().unwrap_or_default(), u64::saturating_sub);
            total.combine(&new.get(key).copied().unwrap_or_default(), u64::saturating_add);
            OUTCOME_TOTALS.put(&self.store, batch, key, &(key.clone(), total));
        }
        CASE_OUTCOMES.put(&self.store, batch, &id, &(id, new));
        Ok(())
    }
}

impl CaseFigures {
    /// Counts the cases that an earlier release left, once.
    fn count_earlier_cases(&self) -> Result<()> {
        if EARLIER_CASES_COUNTED.contains(&self.store, &())? {
            return Ok(());
        }
        self.book.for_each(|seen| {
            let (_updating, mut batch) = (self.book.lock(), Batch::new());
            if let Some(case) = self.book.get(&seen.id())? {
                self.writer.count_outcomes(&mut batch, &case)?;
            }
            if batch.is_empty() { Ok(()) } else { self.store.submit(batch).map(drop) }
        })?;
        let done: Share = (ConsultationId::from_bytes([0; 16]), OutcomeTable::new());
        EARLIER_CASES_COUNTED.write(&self.store, &(), &done).map(drop)
    }

    fn totals(&self, caller: &Caller) -> Result<OutcomeTable> {
        let is_callers = |key: &OutcomeGroup| key.concerns(|site| caller.may_see(site.as_str()));
        let rows = OUTCOME_TOTALS.select(&self.store, |row| row.1 != Outcomes::default() && is_callers(&row.0))?;
        Ok(OutcomeTable::from_iter(rows))
    }

    /// The waived fees in fen, for the groups of [`Self::figures`]. It may block.
    pub fn waived(&self, caller: &Caller) -> Result<BTreeMap<Group, u64>> {
        let mut waived = BTreeMap::<Group, u64>::new();
        for (key, it) in self.totals(caller)? {
            let sum = waived.entry(key.group).or_default();
            *sum = sum.saturating_add(it.waived_fen);
        }
        Ok(waived)
    }

    /// The figures of what the caller's site requested or read. Only the requester has the pathology. It may block.
    pub fn outcomes(&self, caller: &Caller) -> Result<OutcomeTable> {
        self.count_earlier_cases()?;
        let mut table = self.totals(caller)?;
        for (uid, review) in self.laboratory.valid_reviews(caller)? {
            let mut reviewed = Vec::<(UnixMillis, OutcomeGroup)>::new();
            for case in self.book.with_study(&uid)? {
                let state = &case.state;
                if state.study().uid.as_str() == uid && self.cases.reported_study(&case)?.is_some() {
                    let earlier = state.reports.iter().filter(|it| it.at <= review.at);
                    reviewed
                        .extend(earlier.filter_map(|it| Some((it.at, OutcomeGroup::of(state, it.signer.as_ref()?)))));
                }
            }
            let Some((_, key)) = reviewed.into_iter().max_by_key(|it| it.0) else { continue };
            let row = table.entry(key).or_default();
            row.pathology += 1;
            row.pathology_agreed += u64::from(review.verdict == Verdict::Agrees);
            row.pathology_partly += u64::from(review.verdict == Verdict::PartlyAgrees);
        }
        Ok(table)
    }

    /// What the caller's site owes or is owed for the requests of a month (YYYYMM), oldest first. It blocks.
    pub fn statement(&self, caller: &Caller, month: u32) -> Result<Vec<Charge>> {
        self.count_earlier_cases()?;
        let is_listed = |key: &OutcomeGroup| {
            key.group.month == month && key.concerns(|site| self.config.is_own(site) && caller.may_see(site.as_str()))
        };
        let mut charges = Vec::new();
        for found in CASE_OUTCOMES.ordered(&self.store, &BY_MONTH, vec![encode(&month)], None)? {
            let (_, (id, share)) = found?;
            if share.keys().any(is_listed)
                && let Some(case) = self.book.get(&id)?
            {
                charges.extend(case.charges().into_iter().filter(|it| is_listed(&it.key)));
            }
        }
        charges.sort_by_key(|it| it.at);
        Ok(charges)
    }
}
