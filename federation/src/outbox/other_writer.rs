//! Notices ledger entries that bear this node's signature but did not come from this outbox.

use tessera_consensus::replica::Replica;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{FederationId, Incarnation, Lane, kernel};
use tessera_storage::engine::{Batch, Engine};

use super::{OUTBOX, Outbox, OutboxError, Places, State, prefix, slot};

/// When the ledger showed that another copy of this node has written to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum OtherWriter {
    /// Before this process's first entry: usually, the directory was rolled back.
    Earlier,
    /// After it: a clone is running.
    Concurrent,
}

/// An incarnation, and the place of its number 0 in each lane.
type Bases = (Incarnation, [u64; 2]);

/// An opening's [`Watch::previous`], and the incarnation that it began. The outbox has used nothing between them.
type Opening = ((Incarnation, [u64; 2]), Incarnation);

/// Of more openings without an entry, the second oldest is forgotten. The oldest follows the last known entry.
const OPENINGS_MAX: usize = 64;

pub(super) struct Watch {
    /// The incarnation on the disk at opening, and how many numbers of each lane it can have used.
    previous: (Incarnation, [u64; 2]),
    /// The openings that the ledger has not vouched for. They are stored, because a run may end before it catches up.
    unchecked: Vec<Opening>,
    is_open: bool,
    has_written: bool,
    found: Option<OtherWriter>,
}

fn bases_key(federation: FederationId) -> Vec<u8> {
    prefix(federation, b'b')
}

fn openings_key(federation: FederationId) -> Vec<u8> {
    prefix(federation, b'o')
}

pub(super) fn put_bases(batch: &mut Batch, federation: FederationId, bases: Bases) {
    if bases.1 != [0; 2] {
        batch.put(OUTBOX, bases_key(federation), encode(&bases));
    }
}

impl Watch {
    pub fn open(engine: &dyn Engine, federation: FederationId, places: &Places) -> Result<Self, OutboxError> {
        let stored = engine.get(OUTBOX, &bases_key(federation))?;
        let stored: Option<Bases> = stored.map(|bytes| decode("outbox bases", &bytes, 64)).transpose()?;
        // Earlier releases store none. Zero can only hide a rollback, never invent one.
        let [urgent, bulk] = stored.filter(|it| it.0 == places.incarnation).map_or([0; 2], |it| it.1);
        let used = [places.urgent.next.saturating_sub(urgent), places.bulk.next.saturating_sub(bulk)];
        let stored = engine.get(OUTBOX, &openings_key(federation))?;
        let stored: Option<Vec<Opening>> =
            stored.map(|bytes| decode("outbox openings", &bytes, bytes.len())).transpose()?;
        let unchecked = stored.unwrap_or_default();
        Ok(Self { previous: (places.incarnation, used), unchecked, is_open: false, has_written: false, found: None })
    }

    /// Stores this opening with its first incarnation.
    pub fn note_opening(&mut self, batch: &mut Batch, federation: FederationId, opened: Incarnation) {
        if std::mem::replace(&mut self.is_open, true) {
            return;
        }
        if self.unchecked.len() >= OPENINGS_MAX {
            self.unchecked.remove(1);
        }
        self.unchecked.push((self.previous, opened));
        batch.put(OUTBOX, openings_key(federation), encode(&self.unchecked));
    }
}

impl Outbox {
    /// What [`Self::settle`] has noticed since the outbox was opened.
    pub fn other_writer(&self) -> Option<OtherWriter> {
        self.state().watch.found
    }

    /// `is_overtaken`: the ledger is ahead of the present incarnation.
    pub(super) fn watch(&self, state: &mut State, replica: &Replica, is_overtaken: bool) -> Result<(), OutboxError> {
        let watch = &mut state.watch;
        if watch.has_written {
            watch.found = watch.found.max(is_overtaken.then_some(OtherWriter::Concurrent));
            return Ok(());
        }
        let newest = kernel::incarnation(replica.view(), &self.node)?.unwrap_or_default();
        watch.has_written = newest == state.places.incarnation && !is_overtaken;
        let mut is_foreign = !watch.has_written && newest > watch.previous.0;
        for &((previous, used), opened) in &watch.unchecked {
            // An urgent command of this run may reach the replica together with the forgotten entries.
            is_foreign |=
                newest > previous && kernel::has_incarnation_between(replica.view(), &self.node, previous, opened)?;
            for lane in Lane::ALL.into_iter().filter(|_| previous != Incarnation(0)) {
                is_foreign |= kernel::next_sequence(replica.view(), &self.stream(previous, lane))?.0 > used[slot(lane)];
            }
        }
        if (is_foreign || watch.has_written) && !watch.unchecked.is_empty() {
            let mut batch = Batch::new();
            batch.delete(OUTBOX, openings_key(self.federation));
            self.engine.submit(batch)?;
            watch.unchecked.clear();
        }
        // A new outbox counts too: the directory may be a copy from before the node's first start in this federation.
        if is_foreign {
            watch.found = Some(OtherWriter::Earlier);
        }
        Ok(())
    }
}
