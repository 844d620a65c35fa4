//! Chooses the packs that a start scans.
//!
//! | The index has | Looked at, beside the unfinished and the damaged packs |
//! | --- | --- |
//! | a checkpoint, and the directories are as it says | nothing |
//! | a checkpoint, and the directories have changed | every pack's name and rows |
//! | no checkpoint of this [`Origin`] | also every pack's length |
//!
//! The [`census`](crate::pixels::census) looks at the rest afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;

use crate::engine::{Batch, EngineError, View};
use crate::pixels::checkpoint::{Checkpoint, Origin};
use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::record::PackKind;
use crate::pixels::watch::Stamp;
use crate::pixels::{damages, index, restored};

/// The search for packs that are newer than the checkpoint ends after so many unused numbers. It matters only where the
/// file system's times are too coarse to show that they were added.
const PROBED_NUMBERS: u64 = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    /// Opens every pack, so that the report is complete.
    AllPacks,
    Unfinished,
}

#[derive(Default)]
pub(crate) struct Scope {
    /// The packs with a file, ascending.
    pub(crate) present: Vec<u64>,
    /// The packs with only a stub, ascending.
    pub(crate) evicted: Vec<u64>,
    /// The packs in the index, with the least that each must hold.
    pub(crate) known: BTreeMap<u64, u64>,
    /// No pack before this one is the newest appended pack.
    pub(crate) newest_from: u64,
}

/// The packs that are damaged, were so, or are being moved. Each start looks at them again.
pub(crate) fn troubled_packs(view: &dyn View) -> Result<BTreeSet<u64>, StoreError> {
    let mut packs = index::packs_with_unread_bytes(view)?;
    packs.extend(damages::noted_packs(view)?);
    packs.extend(restored::marked(view, restored::LACKING)?);
    packs.extend(restored::marked(view, restored::COMPACTING)?);
    Ok(packs)
}

impl Scope {
    /// Also takes the numbers of the packs that it leaves out. `stamp` is that of the directories before the start.
    pub(crate) fn choose(core: &Core, depth: Depth, origin: Origin, stamp: Option<Stamp>) -> Result<Self, StoreError> {
        let stored = Checkpoint::read(core.engine.as_ref())?;
        let is_stored = stored.is_some();
        let checkpoint = stored.filter(|checkpoint| depth == Depth::Unfinished && checkpoint.origin == origin);
        if let Some(checkpoint) = &checkpoint {
            *core.space.lock().unwrap_or_else(PoisonError::into_inner) = checkpoint.space;
            // A pack that took one of these numbers again would count as finished.
            core.skip_pack(checkpoint.highest);
            if stamp.is_some() && checkpoint.stamp == stamp {
                return Self::of_checkpoint(core, checkpoint);
            }
        }
        if is_stored {
            discard_checkpoint(core)?;
        }
        let mut scope = Self::of_all_packs(core)?;
        match (depth, &checkpoint) {
            (Depth::AllPacks, _) => {}
            (Depth::Unfinished, Some(checkpoint)) => scope.leave_out_by_checkpoint(core, checkpoint)?,
            (Depth::Unfinished, None) => scope.leave_out_by_length(core)?,
        }
        Ok(scope)
    }

    fn of_checkpoint(core: &Core, checkpoint: &Checkpoint) -> Result<Self, StoreError> {
        let view = core.engine.as_ref();
        let mut packs = troubled_packs(view)?;
        packs.extend(&checkpoint.unfinished);
        let mut highest = checkpoint.highest.max(index::highest_pack(view)?);
        let mut pack = checkpoint.highest + 1;
        while pack <= highest + PROBED_NUMBERS {
            if pack <= highest || core.packs.exists(pack) {
                packs.insert(pack);
                highest = highest.max(pack);
            }
            pack += 1;
        }
        core.skip_pack(highest);
        let mut scope = Self { newest_from: checkpoint.growing, ..Self::default() };
        for pack in packs {
            let expected = index::expected_bytes(view, pack)?;
            if expected > 0 {
                scope.known.insert(pack, expected);
            }
            if core.packs.has_file(pack) {
                scope.present.push(pack);
            } else if core.packs.exists(pack) {
                scope.evicted.push(pack);
            }
        }
        Ok(scope)
    }

    fn of_all_packs(core: &Core) -> Result<Self, StoreError> {
        let present = core.packs.list()?;
        let evicted = core.packs.list_evicted()?;
        let known = index::expected_packs(core.engine.as_ref())?;
        for highest in [present.last(), evicted.last(), known.keys().next_back()].into_iter().flatten() {
            core.skip_pack(*highest);
        }
        Ok(Self { present, evicted, known, newest_from: 0 })
    }

    fn leave_out_by_checkpoint(&mut self, core: &Core, checkpoint: &Checkpoint) -> Result<(), StoreError> {
        let troubled = troubled_packs(core.engine.as_ref())?;
        self.newest_from = checkpoint.growing;
        for packs in [&mut self.present, &mut self.evicted] {
            packs.retain(|pack| {
                let is_open = *pack > checkpoint.highest || checkpoint.unfinished.contains(pack);
                is_open || troubled.contains(pack) || self.known.remove(pack).is_none()
            });
        }
        Ok(())
    }

    /// Keeps everything from the newest appended pack on, which only the packs' headers can tell.
    fn leave_out_by_length(&mut self, core: &Core) -> Result<(), StoreError> {
        let view = core.engine.as_ref();
        let troubled = troubled_packs(view)?;
        let watermarks = index::offsets(view, b"w")?;
        for &pack in self.present.iter().rev() {
            if core.packs.readable(pack)?.is_some() && matches!(core.pack_kind(pack)?, None | Some(PackKind::Appended))
            {
                self.newest_from = pack;
                break;
            }
        }
        self.present.retain(|pack| {
            let Some(&expected) = self.known.get(pack) else { return true };
            let is_finished = *pack < self.newest_from
                && !troubled.contains(pack)
                && watermarks.get(pack) == Some(&expected)
                && core.packs.file_bytes(*pack) == Ok(expected);
            if is_finished {
                self.known.remove(pack);
            }
            !is_finished
        });
        Ok(())
    }
}

/// If the scan is interrupted, the checkpoint would pass off a half-scanned pack as finished.
fn discard_checkpoint(core: &Core) -> Result<(), EngineError> {
    let mut batch = Batch::new();
    Checkpoint::delete(&mut batch);
    match core.engine.submit(batch) {
        // A full disk must not prevent the start. It refuses the scan's watermarks too.
        Ok(_) | Err(EngineError::DiskFull { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}
