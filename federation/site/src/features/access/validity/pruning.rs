//! Keeps the ledger entries that the checks of working copies need, on a replica that prunes.
//!
//! A copy is looked up again only when pruning passes an entry that it needs, or the end of the ledger at its last lookup.

use std::collections::BTreeMap;

use tessera_consensus::{LedgerIndex, LedgerSize};
use tessera_federation::internal::entries_read;

use super::Validity;
use crate::catalogue::copies::{self, CopyId};
use crate::ledger::PrunedEntries;
use crate::{Result, lock};

/// Any pruning has passed this entry.
const AT_ONCE: LedgerIndex = LedgerIndex(0);

#[derive(Default)]
pub(crate) struct PruningSchedule {
    /// How far the ledger was pruned in the last round.
    pruned: LedgerSize,
    /// Each copy, with the first entry whose pruning may concern it. `None` until the copies are listed.
    due_at: Option<BTreeMap<CopyId, LedgerIndex>>,
}

impl PruningSchedule {
    /// An earlier place stays, because the copy's keys may have changed during its lookup.
    fn add(&mut self, copy: CopyId, at: LedgerIndex) {
        if let Some(due_at) = &mut self.due_at {
            let earliest = due_at.entry(copy).or_insert(at);
            *earliest = at.min(*earliest);
        }
    }

    /// Has a copy looked up in the next round.
    pub(super) fn make_due(&mut self, copy: &CopyId) {
        self.add(copy.clone(), AT_ONCE);
    }

    fn take_due(&mut self) -> Vec<CopyId> {
        let pruned = self.pruned;
        let Some(due_at) = &mut self.due_at else { return Vec::new() };
        due_at.extract_if(.., |_, at| pruned.contains(*at)).map(|(copy, _)| copy).collect()
    }
}

impl Validity {
    /// Downloads the pruned entries that the copies' checks need. Returns whether all are here now.
    pub(crate) async fn restore_pruned_entries(&self, entries: &PrunedEntries) -> Result<bool> {
        let pruned = self.ledger.replica().kept().entries;
        let last = std::mem::replace(&mut lock(&self.pruning).pruned, pruned);
        if pruned < last || pruned == LedgerSize(0) {
            // Entries that are downloaded again may be pruned a second time, and then any copy may lose some.
            lock(&self.pruning).due_at = None;
            return Ok(pruned == LedgerSize(0));
        }
        let restored = self.restore_due(entries, pruned).await;
        if restored.is_err() {
            lock(&self.pruning).due_at = None;
        }
        restored
    }

    async fn restore_due(&self, entries: &PrunedEntries, pruned: LedgerSize) -> Result<bool> {
        self.list_copies_once()?;
        let due = lock(&self.pruning).take_due();
        let mut is_complete = true;
        for copy in due {
            // It was evicted, or becomes due again when its keys are stored.
            if !self.has_keys(&copy)? {
                continue;
            }
            let Ok(keys) = self.keys_of(&copy) else {
                lock(&self.pruning).add(copy, LedgerIndex(pruned.0));
                continue;
            };
            // Read first, so that the lookup sees every entry before it.
            let end = LedgerIndex(self.ledger.replica().size().0);
            let due_at = if entries.restore_for(&keys).await? {
                let needed = entries_read(self.ledger.replica(), &keys)?;
                needed.into_iter().find(|index| !pruned.contains(*index)).map_or(end, |index| index.min(end))
            } else {
                is_complete = false;
                AT_ONCE
            };
            lock(&self.pruning).add(copy, due_at);
        }
        Ok(is_complete)
    }

    /// The previous run may have pruned entries that any copy needs.
    fn list_copies_once(&self) -> Result<()> {
        let mut schedule = lock(&self.pruning);
        if schedule.due_at.is_none() {
            let all = copies::all(self.catalogue.view())?;
            schedule.due_at = Some(all.into_iter().map(|copy| (copy.id, AT_ONCE)).collect());
        }
        Ok(())
    }
}
