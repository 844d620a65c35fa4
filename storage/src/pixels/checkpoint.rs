//! Records which packs a start must scan, so that it need not look at the others.
//!
//! A pack is *finished* when it no longer grows and the catalogue has settled all of its records. The checkpoint is
//! submitted after the rows that finish a pack, and it counts every later pack as unfinished. So it is true of the index
//! that holds it, however old that is.
//!
//! Table [`OBJECTS`]: `'F'` -> little-endian numbers of 8 bytes: the fields of [`Checkpoint`], in their order.

use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};

use crate::engine::{Batch, EngineError, View};
use crate::pixels::core::Core;
use crate::pixels::index::OBJECTS;
use crate::pixels::survey::Space;
use crate::pixels::watch::Stamp;

const KEY: &[u8] = b"F";
/// With more unfinished packs there is no checkpoint, and the next start looks at every pack.
const UNFINISHED_MAX: usize = 1024;

/// A restore changes it, and so does a copy of the directory. The packs may then be those of another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The inode of the directory of packs.
    pub(crate) directory: u64,
    /// See [`crate::pixels::restored::Bounds`].
    pub(crate) reserved: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    pub(crate) origin: Origin,
    /// Stored as zero if somebody else has changed the directories.
    pub(crate) stamp: Option<Stamp>,
    /// The highest pack number that was taken.
    pub(crate) highest: u64,
    pub(crate) growing: u64,
    /// Shown after a start, until a census has ended.
    pub(crate) space: Space,
    pub(crate) unfinished: BTreeSet<u64>,
}

impl Checkpoint {
    pub(crate) fn read(view: &dyn View) -> Result<Option<Self>, EngineError> {
        Ok(view.get(OBJECTS, KEY)?.as_deref().and_then(Self::decode))
    }

    pub(crate) fn delete(batch: &mut Batch) {
        batch.delete(OBJECTS, KEY);
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut numbers = bytes.as_chunks::<8>().0.iter().copied().map(u64::from_le_bytes);
        Some(Self {
            origin: Origin { directory: numbers.next()?, reserved: numbers.next()? },
            stamp: Some(numbers.next()?).filter(|stamp| *stamp != 0),
            highest: numbers.next()?,
            growing: numbers.next()?,
            space: Space {
                local_bytes: numbers.next()?,
                local_packs: numbers.next()?,
                evicted_bytes: numbers.next()?,
                evicted_packs: numbers.next()?,
            },
            unfinished: numbers.collect(),
        })
    }

    fn put(&self, batch: &mut Batch) {
        if self.unfinished.len() > UNFINISHED_MAX {
            Self::delete(batch);
            return;
        }
        let Self { origin, stamp, highest, growing, space, unfinished } = self;
        let mut numbers = vec![origin.directory, origin.reserved, stamp.unwrap_or(0), *highest, *growing];
        numbers.extend([space.local_bytes, space.local_packs, space.evicted_bytes, space.evicted_packs]);
        numbers.extend(unfinished);
        batch.put(OBJECTS, KEY, Vec::from_iter(numbers.into_iter().flat_map(u64::to_le_bytes)));
    }
}

#[derive(Default)]
pub(crate) struct Checkpoints {
    /// `None` until the start's scan has ended. No checkpoint is written before.
    pub(crate) origin: Option<Origin>,
    /// Packs that may hold records which only the next start can hand over.
    pub(crate) unscanned: BTreeSet<u64>,
    written: Option<Checkpoint>,
}

impl Core {
    pub(crate) fn checkpoints(&self) -> MutexGuard<'_, Checkpoints> {
        self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the checkpoint if it has changed. If that fails, the older one is still true, and the next call retries.
    pub(crate) fn keep_checkpoint(&self) {
        // Watermarks that have left the settlement are submitted before this is released.
        let _turn = self.changing_index();
        let mut checkpoints = self.checkpoints();
        let Some(origin) = checkpoints.origin else { return };
        let checkpoint = self.checkpoint(origin, &checkpoints.unscanned);
        if checkpoints.written.as_ref() == Some(&checkpoint) {
            return;
        }
        let mut batch = Batch::new();
        checkpoint.put(&mut batch);
        if self.engine.submit(batch).is_ok() {
            checkpoints.written = Some(checkpoint);
        }
    }

    /// Reads the states in the order in which a pack passes through them, so that none slips between two looks.
    fn checkpoint(&self, origin: Origin, unscanned: &BTreeSet<u64>) -> Checkpoint {
        let stamp = self.packs.watch.stamp();
        let highest = self.highest_pack();
        let mut unfinished = self.packs_in_the_making();
        let growing = self.growing().pack;
        unfinished.insert(growing);
        unfinished.extend(self.settlement().packs().take(UNFINISHED_MAX + 1));
        unfinished.extend(unscanned.iter().take(UNFINISHED_MAX + 1));
        let space = *self.space.lock().unwrap_or_else(PoisonError::into_inner);
        Checkpoint { origin, stamp, highest, growing, space, unfinished }
    }
}
