//! Reads a change log in order, and tells its end from a gap and from an outage.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tessera_base::home::Home;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::changes::ReplayError;
use tessera_storage::rocks::{EngineOptions, RocksEngine};

use crate::backup::download::Download;
use crate::backup::manifest::{Mark, Position};
use crate::off_site::log::{self, End, Reader, Segment};

/// A period whose changes the node had shipped, but which cannot be replayed. Times are by that node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    pub from_ms: u64,
    /// The newest time that the copy shows. The node may have run for longer.
    pub until_ms: u64,
}

impl Gap {
    pub fn message(&self) -> Message {
        message!(
            "the change log has a gap: the records from {} until at least {} cannot be restored from this copy",
            beijing(self.from_ms),
            beijing(self.until_ms)
        )
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// As far as segments follow each other, without asking why they end.
    Available,
    Whole,
    /// As far as the log had come when the snapshot was written.
    Snapshot,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    pub position: Position,
    pub is_closed: bool,
    pub gap: Option<Gap>,
}

impl Cursor {
    pub fn after(position: Position) -> Self {
        Self { position, is_closed: false, gap: None }
    }

    pub fn at(segment: &Segment) -> Self {
        Self { is_closed: segment.is_closed, ..Self::after(segment.position) }
    }

    pub fn until_ms(&self, mark: &Mark) -> u64 {
        self.position.until_ms.max(mark.base_ms)
    }

    /// Passes each further segment to `take`, which returns whether it fits. An outage is an error.
    pub fn read(
        &mut self,
        download: &Download,
        mark: &Mark,
        extent: Extent,
        mut take: impl FnMut(&Segment) -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let mut reader = Reader::after(self.position);
        while extent != Extent::Snapshot || self.position.number < mark.end.number {
            let until_ms = match download.request(|it| reader.next(it))? {
                Some(segment) if take(&segment)? => {
                    *self = Self::at(&segment);
                    continue;
                }
                Some(segment) => segment.position.until_ms.max(mark.end.until_ms),
                None if extent == Extent::Available => return Ok(()),
                None => match download.request(|it| log::end_of(it, self.position, mark))? {
                    End::More => continue,
                    End::Reached => break,
                    End::Gap { until_ms, .. } => until_ms,
                    End::Superseded { .. } => mark.end.until_ms,
                },
            };
            let from_ms = self.until_ms(mark);
            (self.is_closed, self.gap) = (false, Some(Gap { from_ms, until_ms: until_ms.max(from_ms) }));
            return Ok(());
        }
        Ok(())
    }
}

/// The databases, opened so that nothing but the log writes to them.
pub(super) struct Engines {
    pub archive: RocksEngine,
    pub ledger: RocksEngine,
}

impl Engines {
    pub fn open(root: &Path, mark: &Mark) -> anyhow::Result<Self> {
        Ok(Self {
            archive: RocksEngine::open_large(&Home::new(root).database(), &[], EngineOptions::default())?,
            ledger: RocksEngine::open(&root.join(&mark.ledger), &[], EngineOptions::default())?,
        })
    }

    /// Returns whether the segment follows what the databases have.
    pub fn apply(&self, segment: &Segment) -> anyhow::Result<bool> {
        match segment.apply(&self.archive, &self.ledger) {
            Ok(()) => Ok(true),
            Err(ReplayError::Gap { .. } | ReplayError::Malformed) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    pub fn sync(&self) -> anyhow::Result<()> {
        self.ledger.sync()?;
        Ok(self.archive.sync()?)
    }
}
