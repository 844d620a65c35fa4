//! Applies certified entries to a book, in order.
//!
//! The replicated state is ahead of the entry, by years in a recomputation. The fold therefore reads from it only what
//! never changes, and compares every index that it finds there with the entry's.

use tessera_consensus::kernel::{self, KIND_KNOWS, KIND_MEMBERSHIP, KIND_NOTHING, KIND_RECOVERY, Outcome};
use tessera_consensus::wire::v1::{Kind, Leaf};
use tessera_consensus::{LedgerIndex, LedgerSize, SiteId, UnixMillis};
use tessera_federation::blind::SealingKey;
use tessera_federation::wire::{v1, v2};

use super::book::{Book, StoredCell};
use super::members::{HighestPrice, Zone};
use super::{Checkpoint, LastTally, months};
use crate::features::break_glass::UNSERVED;
use crate::features::measures::Measure;
use crate::features::tallies::Tally;
use crate::ledger::{Ledger, Versions};
use crate::store::Store;
use crate::{Result, SiteConfig};

/// The kinds that concern other sites than their author's.
const SHARED: [Kind; 6] =
    [KIND_MEMBERSHIP, KIND_RECOVERY, v2::DOCUMENT, v2::DOCUMENT_VOTE, v2::CONSULTATION_STEP, v1::BREAK_GLASS];

pub(super) struct Fold<'a> {
    pub config: &'a SiteConfig,
    pub store: &'a Store,
    pub ledger: &'a Ledger,
    pub sealing: &'a SealingKey,
    pub zones: &'a Versions<Zone>,
    pub prices: &'a Versions<HighestPrice>,
    pub book: &'a mut Book,
    /// Decides only how long a body is awaited.
    pub now: UnixMillis,
    pub marks_used: u64,
}

impl Fold<'_> {
    /// Returns whether it counted anything. A regulator waits for missing entries, and a hospital skips them.
    pub fn count_page(&mut self, until: Checkpoint) -> Result<bool> {
        let (from, is_observer) = (self.book.head.size, self.ledger.is_observer());
        if from >= until.size {
            return Ok(false);
        }
        let leaves = self.ledger.replica().leaves_here(from, until.size)?;
        if leaves.is_empty() && !is_observer {
            self.skip_to(LedgerIndex(until.size.0), until.time)?;
        }
        for (index, leaf) in leaves {
            let follows_gap = index.0 != self.book.head.size.0;
            if is_observer && (follows_gap || self.awaits_body(index, &leaf, until)?) {
                break;
            }
            if follows_gap {
                self.skip_to(index, leaf.time)?;
            }
            self.apply(index, &leaf)?;
            if self.book.is_save_due() {
                self.book.save()?;
            }
        }
        Ok(self.book.head.size > from)
    }

    /// The checkpoint at which the book stands: the newest, or its prefix before an entry whose body is awaited.
    pub fn reached(&mut self, newest: Checkpoint) -> Result<Option<Checkpoint>> {
        let size = self.book.head.size;
        if size >= newest.size {
            return Ok((size == newest.size).then_some(newest));
        }
        let index = LedgerIndex(size.0);
        match self.leaf(index)? {
            Some(next) if self.ledger.is_observer() && self.awaits_body(index, &next, newest)? => {
                let root = self.ledger.replica().frontier_at(size)?.root();
                Ok(Some(Checkpoint::new(size, root, next.time.min(newest.time))))
            }
            _ => Ok(None),
        }
    }

    pub fn apply(&mut self, index: LedgerIndex, leaf: &Leaf) -> Result<()> {
        let body = &leaf.command.body;
        self.book.advance_to(self.book.head.month_of(index, leaf.time), false);
        self.book.head.size = LedgerSize(index.0 + 1);
        self.note_entry(leaf);
        let is_unserved = body.kind == KIND_NOTHING && body.public.starts_with(UNSERVED);
        let is_relevant =
            self.book.head.period.nodes.contains_key(&body.stream.node) || SHARED.contains(&body.kind) || is_unserved;
        if !is_relevant || kernel::outcome(self.ledger.state(), index)? != Outcome::Applied {
            return Ok(());
        }
        if is_unserved || [v2::RECOGNITION_STEP, v2::CONSULTATION_STEP, v1::BREAK_GLASS].contains(&body.kind) {
            self.book.head.dated.insert(self.book.head.month);
        }
        match body.kind {
            KIND_MEMBERSHIP => self.membership(index, leaf),
            KIND_RECOVERY => self.follow_rewind(index, leaf).and_then(|()| self.follow_core()),
            KIND_KNOWS => self.known_protocol(leaf),
            KIND_NOTHING if is_unserved => self.unserved_emergency(index, leaf),
            KIND_NOTHING if self.ledger.is_observer() => self.tally(index, leaf),
            v2::DOCUMENT | v2::DOCUMENT_VOTE => self.document(leaf),
            _ if self.is_too_early(leaf) => Ok(()),
            v1::STUDY | v1::AMENDMENT | v1::ERASURE | v2::ASSESSMENT | v2::RECOGNITION_STEP => self.record(index, leaf),
            v2::CONSULTATION_STEP => self.case_step(index, leaf),
            v1::BREAK_GLASS => self.emergency(index, leaf),
            v2::BREAK_GLASS_REVIEW => self.emergency_review(index, leaf),
            _ => Ok(()),
        }
    }

    /// After a false time, the right month runs again and nobody was last heard in the future.
    fn follow_rewind(&mut self, index: LedgerIndex, leaf: &Leaf) -> Result<()> {
        if kernel::rewinds::all(self.ledger.state())?.iter().all(|it| it.entry != index) {
            return Ok(());
        }
        self.book.head.checked = leaf.time;
        for node in self.book.head.period.nodes.values_mut() {
            node.last_entry = node.last_entry.min(Some(leaf.time));
            node.left = node.left.min(Some(leaf.time));
            node.missed_sign.take_if(|at| *at > leaf.time);
            node.last_tally.take_if(|it| it.at > leaf.time);
        }
        let head = &mut self.book.head;
        let month = head.month_of(index, leaf.time);
        let later = head.dated.split_off(&(month + 1));
        head.period.has_gap |= !later.is_empty();
        head.falsely_dated.extend(later);
        self.book.return_to(month)
    }

    /// Whether an entry precedes all months of a recomputation. No entry changes a later month.
    pub fn is_too_early(&self, leaf: &Leaf) -> bool {
        self.book.only.as_ref().is_some_and(|it| it.first().is_none_or(|first| months::newest(leaf.time) < *first))
    }

    /// Changes a cell, if the entry may.
    pub fn change(
        &mut self,
        leaf: &Leaf,
        (month, site): (u32, &SiteId),
        change: impl FnOnce(&mut StoredCell),
    ) -> Result<()> {
        if months::is_open(month, leaf.time) { self.book.change(month, site, change) } else { Ok(()) }
    }

    pub fn count(&mut self, leaf: &Leaf, cell: (u32, &SiteId), measure: Measure, by: i64) -> Result<()> {
        let index = LedgerIndex(self.book.head.size.0 - 1);
        self.change(leaf, cell, |it| it.count(index, measure, by))
    }

    /// An earlier entry, unless it was pruned.
    pub fn leaf(&self, index: LedgerIndex) -> Result<Option<Leaf>> {
        Ok(self.ledger.replica().kept_entry(index)?.map(|it| Leaf::from_bytes(&it.leaf)).transpose()?)
    }

    fn tally(&mut self, index: LedgerIndex, leaf: &Leaf) -> Result<()> {
        let Some(tally) = Tally::open(self.ledger, self.sealing, index, leaf)? else { return Ok(()) };
        let (author, made) = (leaf.command.body.stream.node, tally.made);
        if let Some(node) = self.book.head.period.nodes.get_mut(&author) {
            let (lag_ms, pending) = (made.since(tally.certified_at), tally.unregistered);
            node.last_tally = Some(LastTally { at: leaf.time, made, lag_ms, pending });
        }
        for row in &tally.rows {
            if self.represented(&author, &row.site, index)? || (!row.has_examinations() && self.knows(&row.site)) {
                self.change(leaf, (row.month, &row.site), |cell| {
                    cell.stated.merge(author, row);
                    if row.has_examinations() {
                        cell.note_statement(made, LedgerSize(tally.certified_size));
                    }
                })?;
            }
        }
        Ok(())
    }
}
