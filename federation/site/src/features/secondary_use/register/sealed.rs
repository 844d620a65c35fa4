//! Counts studies, assessments and recognition steps from their sealed statistics.

use tessera_consensus::wire::v1::{CommandBody, Leaf, sealed_name};
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::machine::{self, recognition};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, ErasurePublic, StudyPublic, StudySealed, Tag};
use tessera_federation::wire::v2::{self, AssessmentPublic, PromptStep, StepPublic, TwoPartBody};

use super::fold::Fold;
use super::{Checkpoint, months};
use crate::features::indicators::{open_statistics, open_study_statistics};
use crate::features::marks::{Mark, STATISTICS_MARKS};
use crate::features::measures::Measure;
use crate::{DAY_MS, Result};

/// A missing sealed body is awaited until its entry is this old.
const BODY_WAIT_MS: u64 = DAY_MS;
/// However old the entry is, the follower gets this long to find the body. It searches only once it has caught up.
const SEARCH_MS: u64 = 3_600_000;

/// The measures that depend on a command's statistics.
fn measures_of(body: &CommandBody) -> &'static [Measure] {
    match body.kind {
        v1::STUDY => &[Measure::Registered],
        v2::ASSESSMENT => &[Measure::QualityChecked, Measure::QualityFailed],
        v2::RECOGNITION_STEP => match StepPublic::from_bytes(&body.public).map(|it| it.step) {
            Ok(PromptStep::Prompted) => &[Measure::Prompts],
            Ok(PromptStep::Decided(_)) => &[Measure::Decisions],
            _ => &[],
        },
        _ => &[],
    }
}

impl Fold<'_> {
    pub fn awaits_body(&mut self, index: LedgerIndex, leaf: &Leaf, newest: Checkpoint) -> Result<bool> {
        if measures_of(&leaf.command.body).is_empty()
            || self.body(index)?.is_some()
            || self.ledger.replica().moment().is_erased(index, leaf)?
        {
            return Ok(false);
        }
        let current = (self.now.since(newest.time) < SEARCH_MS).then_some(newest);
        self.book.search = self.book.search.filter(|it| it.size.contains(index) && it.time <= newest.time).or(current);
        Ok(newest.time.0.abs_diff(leaf.time.0) < BODY_WAIT_MS
            || self.book.search.is_none_or(|it| newest.time.since(it.time) < SEARCH_MS))
    }

    pub fn record(&mut self, index: LedgerIndex, leaf: &Leaf) -> Result<()> {
        let public = &leaf.command.body.public;
        match leaf.command.body.kind {
            v1::STUDY => {
                if let Some(older) = StudyPublic::from_bytes(public)?.supersedes {
                    self.end(index, leaf, &older)?;
                } else if let Some((month, site)) = self.authors_cell(index, leaf) {
                    self.count(leaf, (month, &site), Measure::RecordsWritten, 1)?;
                }
            }
            v1::AMENDMENT => self.end(index, leaf, &AmendmentPublic::from_bytes(public)?.of)?,
            v1::ERASURE => self.end(index, leaf, &ErasurePublic::from_bytes(public)?.tag)?,
            v2::ASSESSMENT => {
                let AssessmentPublic { of, number, .. } = AssessmentPublic::from_bytes(public)?;
                self.take_back(leaf, recognition::assessment(self.ledger.state(), &of, number - 1)?)?;
            }
            _ => {}
        }
        self.count_mark(leaf, (index, leaf), 1)
    }

    /// Only the first entry that ends a record removes it. The record takes no assessment after that.
    fn end(&mut self, index: LedgerIndex, leaf: &Leaf, tag: &Tag) -> Result<()> {
        let Some(record) = machine::tag(self.ledger.state(), tag)? else { return Ok(()) };
        if record.ended.into_iter().chain(record.withdrawn).min() == Some(index) {
            self.take_back(leaf, Some(record.index))?;
            self.take_back(leaf, recognition::newest_assessment(self.ledger.state(), tag)?.map(|it| it.1))?;
        }
        Ok(())
    }

    fn take_back(&mut self, cause: &Leaf, index: Option<LedgerIndex>) -> Result<()> {
        let Some(index) = index else { return Ok(()) };
        self.leaf(index)?.map_or(Ok(()), |leaf| self.count_mark(cause, (index, &leaf), -1))
    }

    /// Adds or subtracts an entry's statistics. Those that name another node's site count as unreadable.
    fn count_mark(&mut self, cause: &Leaf, (index, leaf): (LedgerIndex, &Leaf), by: i64) -> Result<()> {
        let (body, measures) = (&leaf.command.body, measures_of(&leaf.command.body));
        if measures.is_empty() || self.is_too_early(leaf) {
            return Ok(());
        }
        match self.mark(index, body, by > 0)? {
            Mark::Read { month, site, counts } if self.represented(&body.stream.node, &site, index)? => {
                let mut counts = counts.iter().filter(|_| months::is_open(month, leaf.time));
                counts.try_for_each(|(measure, _)| self.count(cause, (month, &site), measure, by))
            }
            mark => {
                let Some((month, site)) = self.authors_cell(index, leaf) else { return Ok(()) };
                self.change(cause, (month, &site), |cell| {
                    let missed = if mark == Mark::Unaddressed { &mut cell.unaddressed } else { &mut cell.unreadable };
                    measures.iter().for_each(|it| missed.add(*it, by));
                })
            }
        }
    }

    /// The entry's month, and its author's first site.
    fn authors_cell(&self, index: LedgerIndex, leaf: &Leaf) -> Option<(u32, SiteId)> {
        let author = self.book.head.period.nodes.get(&leaf.command.body.stream.node)?;
        Some((self.book.head.month_of(index, leaf.time), author.sites.first()?.clone()))
    }

    /// A recomputation prefers the sealed body. Otherwise the stored mark is used, so that exactly what was added is
    /// subtracted.
    fn mark(&mut self, index: LedgerIndex, body: &CommandBody, is_added: bool) -> Result<Mark> {
        let Some(key) = body.sealed.map(|name| (body.public.to_vec(), name)) else { return Ok(Mark::Unreadable) };
        let is_recomputing = self.book.only.is_some();
        if is_recomputing && let Some(mark) = self.open(index, body)? {
            return Ok(mark);
        }
        if let Some(mark) = STATISTICS_MARKS.get(self.store, &key)? {
            self.marks_used += u64::from(is_added);
            return Ok(mark);
        }
        if is_recomputing || !self.ledger.is_observer() {
            return Ok(Mark::Unreadable);
        }
        let mark = self.open(index, body)?.unwrap_or(Mark::Unreadable);
        // A step is never erased or subtracted. Other marks are written now: the body may be gone by the next save.
        if body.kind != v2::RECOGNITION_STEP {
            STATISTICS_MARKS.write(self.store, &key, &mark)?;
        }
        Ok(mark)
    }

    fn body(&self, index: LedgerIndex) -> Result<Option<Vec<u8>>> {
        Ok(self.ledger.replica().bodies(&[index], usize::MAX)?.pop().map(|it| it.sealed))
    }

    /// `None` if the body that the entry names is not here.
    fn open(&self, index: LedgerIndex, body: &CommandBody) -> Result<Option<Mark>> {
        let Some(sealed) = self.body(index)?.filter(|it| body.sealed == Some(sealed_name(it))) else { return Ok(None) };
        let opened = match body.kind {
            v1::STUDY => open_study_statistics(self.sealing, &StudyPublic::from_bytes(&body.public)?.tag, &sealed)
                .map(|it| Mark::study(it.month, &it.site)),
            v2::ASSESSMENT => open_statistics(self.sealing, body, &sealed).map(|it| Mark::assessment(&it)),
            _ => {
                let StepPublic { site, step, .. } = StepPublic::from_bytes(&body.public)?;
                open_statistics(self.sealing, body, &sealed).map(|it| Mark::step(&site, step, &it))
            }
        };
        Ok(Some(opened.unwrap_or_else(|| {
            let parts = match body.kind {
                v1::STUDY => StudySealed::from_bytes(&sealed).map(|it| it.for_regulators),
                _ => TwoPartBody::from_bytes(&sealed).map(|it| it.for_regulators),
            };
            let own = self.sealing.public();
            let is_for_others = parts.is_ok_and(|parts| parts.iter().all(|it| it.recipient != own));
            if is_for_others { Mark::Unaddressed } else { Mark::Unreadable }
        })))
    }
}
