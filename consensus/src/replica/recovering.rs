//! What a recovery does to the replica of a core node: what was never certified is taken back, and the new epoch begun.
//!
//! A core node applies what Raft commits before the core certifies it. So it keeps, for each batch, the old values of the
//! keys that it changed ([`UNDO`]), until a certificate covers them. Followers apply only what is certified and keep none.
//! Each batch is taken back in one write; from the first one until the new epoch has begun, the ledger is marked as one that
//! nobody may use, so a crash in between leaves work to be done again and nothing else.

use serde::{Deserialize, Serialize};
use serde_bytes::Bytes;
use tessera_storage::engine::{Batch, EngineError, Table, View};

use super::arriving::META_HISTORY;
use super::{
    Applied, Certainty, Inner, LEDGER, LedgerEntry, META, META_CERTIFICATE, META_DIVERGED, META_POSITION, Replica,
    ReplicaError, STREAMS, bodies, lock, place,
};
use crate::checkpoint::{Certificate, Checkpoint};
use crate::ids::{Epoch, LedgerIndex, LedgerSize, UnixMillis};
use crate::kernel::Outcome;
use crate::kernel::epochs::{self, End};
use crate::kernel::{erasure, gates, rewinds};
use crate::recovery::{Decided, Decision, EpochEnd, EpochProof, Recovery, RecoveryError, unexpected_rewind};
use crate::state::{Change, STATE};
use crate::wire::v1::Leaf;
use crate::wire::{DecodeError, decode, encode};

/// What keys held before a batch that is not certified yet, by the ledger's size before it.
pub const UNDO: Table = "undo";
/// One batch's old values.
const UNDO_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Entries that are applied in one write; with the largest bodies they still fit into one.
const PIECE: usize = 128;

#[derive(Serialize, Deserialize)]
struct Was {
    #[serde(with = "serde_bytes")]
    key: Vec<u8>,
    #[serde(with = "serde_bytes")]
    value: Option<Vec<u8>>,
}

/// Why a replica does not begin the new epoch.
#[derive(Debug, Clone, thiserror::Error)]
pub enum BeginError {
    #[error("the recovery decision is not valid for this ledger: {0}")]
    Recovery(#[from] RecoveryError),
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error(
        "the entries included in the recovery decision are not the certified ones: create the decision again on \
         another core node"
    )]
    OtherEntries,
    #[error("this node started epoch {0} with a different decision: compare the decision ID with the other operators")]
    Other(u32),
    #[error(
        "this node has {have} certified entries, but the recovery decision continues from {base}, so the later \
         entries are void. Remove the ledger directory; the node will then resynchronise"
    )]
    Void { have: u64, base: u64 },
    #[error(
        "this node's ledger has {have} entries, but the recovery decision only includes entries from {from}: the node \
         was too far behind when the new epoch began"
    )]
    Behind { have: u64, from: u64 },
    #[error(
        "this node's entries or state up to {size} differ from what was certified. Keep a copy of the ledger \
         directory for investigation and remove the directory; the node will then resynchronise as a member"
    )]
    Differs { size: u64 },
}

impl From<DecodeError> for BeginError {
    fn from(error: DecodeError) -> Self {
        Self::Replica(error.into())
    }
}

/// What a batch that starts at `size` needs to be taken back.
pub(super) fn keep_undo(size: LedgerSize, changes: &[Change], batch: &mut Batch) {
    // Written as a [`Was`] is, without copies.
    let was = changes.iter().map(|change| (Bytes::new(&change.key), change.old.as_deref().map(Bytes::new)));
    batch.put(UNDO, size.0.to_be_bytes(), encode(&was.collect::<Vec<_>>()));
}

/// Shows the keys that batches below `size` brought into the state, as far as those can still be taken back.
pub(super) fn uncertified_below(
    view: &dyn View,
    size: LedgerSize,
    mut show: impl FnMut(&[u8]),
) -> Result<(), ReplicaError> {
    let mut from = Vec::new();
    while let Some((key, undo)) = view.scan(UNDO, &from, Some(&size.0.to_be_bytes()), 1)?.pop() {
        let undo: Vec<Was> = decode("undo record", &undo, UNDO_BYTES_MAX)?;
        undo.iter().filter(|was| was.value.is_none()).for_each(|was| show(&was.key));
        from = [key.as_slice(), &[0]].concat();
    }
    Ok(())
}

/// Entries below `size` are certified and stay. The records below `dropped` are gone already, and are left out
/// because RocksDB needs quadratic time and memory to flush nested range deletions.
pub(super) fn drop_undo(dropped: LedgerSize, size: LedgerSize, batch: &mut Batch) {
    batch.delete_range(UNDO, dropped.0.min(size.0).to_be_bytes(), size.0.to_be_bytes());
}

impl Replica {
    /// Takes back what was not certified, and begins the epoch that the operators decided on. `extra` is written together
    /// with its first entry. May be called again after a crash; once it has begun, nothing happens.
    pub fn begin_epoch(
        &self,
        decision: &Decision,
        extra: impl FnOnce(&Leaf) -> Batch,
    ) -> Result<Checkpoint, BeginError> {
        let Some(decided) = self.decided(&decision.recovery)? else { return Ok(self.checkpoint()?) };
        if !decision.has_entries_of(decided.base.checkpoint()) {
            return Err(BeginError::OtherEntries);
        }
        let mut inner = lock(&self.inner);
        let begun = self.begin(&mut inner, decision, &decided, extra);
        if begun.is_err() {
            inner.diverged = self.engine.get(META, META_DIVERGED).map_err(ReplicaError::from)?.is_some();
        }
        begun
    }

    /// What a recovery decides for this ledger; `None`: it has begun here already.
    pub fn decided(&self, recovery: &Recovery) -> Result<Option<Decided>, BeginError> {
        let present = self.core()?.epoch();
        let ends = recovery.ends().unwrap_or(present);
        let certified = self.certificate().map(|certificate| certificate.checkpoint().epoch);
        if let Some(end) = epochs::end(self.view(), ends).map_err(ReplicaError::from)? {
            let first = self.entry(end.entry)?.ok_or(ReplicaError::Corrupt { what: "epochs" })?;
            if recovery.to_bytes() == Leaf::from_bytes(&first.leaf)?.command.body.public {
                return Ok(None);
            }
            // One that certified nothing is given up for a later one.
            if certified != Some(ends) {
                return Err(BeginError::Other(present.0));
            }
        }
        let core = if ends > present { self.core()? } else { self.core_of(ends)? };
        let decided = recovery.verify(&core, self.federation)?;
        if decided.next.epoch() <= present {
            return Err(BeginError::Other(present.0));
        }
        Ok(Some(decided))
    }

    /// Whether the certified protocol version lets a recovery set the time back.
    pub fn may_rewind(&self) -> Result<bool, ReplicaError> {
        let (key, mut from) = (gates::protocol_key(), self.certified_size().0.to_be_bytes().to_vec());
        while let Some((size, undo)) = self.engine.scan(UNDO, &from, None, 1)?.pop() {
            let undo: Vec<Was> = decode("undo record", &undo, UNDO_BYTES_MAX)?;
            if let Some(was) = undo.into_iter().find(|was| was.key[..] == key[..]) {
                return Ok(gates::protocol_in(was.value) >= rewinds::PROTOCOL);
            }
            from = [size.as_slice(), &[0]].concat();
        }
        Ok(gates::protocol(self.view())? >= rewinds::PROTOCOL)
    }

    /// The entries before `end` that are dated after `right`, as far as they are kept here and follow any earlier rewind.
    pub fn dated_after(&self, right: UnixMillis, end: LedgerIndex) -> Result<std::ops::Range<u64>, ReplicaError> {
        let earlier = rewinds::all(self.view())?.into_iter().rfind(|it| it.entry < end).map_or(0, |it| it.entry.0);
        let (mut low, mut high) = (earlier.max(self.kept().entries.0).min(end.0), end.0);
        while low < high {
            let middle = low.midpoint(high);
            match self.kept_entry(LedgerIndex(middle))? {
                Some(entry) if Leaf::from_bytes(&entry.leaf)?.time > right => high = middle,
                _ => low = middle + 1,
            }
        }
        Ok(low..end.0)
    }

    /// The time of the newest certificate. If its epoch was rewound, this is at most the right time.
    pub fn certified_time(&self) -> Result<Option<UnixMillis>, EngineError> {
        let Some((epoch, _, time)) = lock(&self.inner).certificate.as_ref().map(Certificate::rank) else {
            return Ok(None);
        };
        Ok(Some(
            rewinds::all(self.view())?.iter().filter(|it| epoch < it.epoch).fold(time, |time, it| time.min(it.right)),
        ))
    }

    /// Whether there is something that [`Self::take_back_uncertified`] would take back.
    pub fn has_uncertified(&self) -> Result<bool, EngineError> {
        Ok(!self.engine.scan(UNDO, &[], None, 1)?.is_empty())
    }

    /// Takes back all that was never certified, so that the ledger can be followed from there; `false` when there is nothing
    /// of that kind, and what is wrong here remains.
    pub fn take_back_uncertified(&self) -> Result<bool, ReplicaError> {
        if !self.has_uncertified()? {
            return Ok(false);
        }
        let mut inner = lock(&self.inner);
        while let Some((size, undo)) = self.newest_undo()? {
            self.take_back(&mut inner, size, undo)?;
        }
        let mut usable = Batch::new();
        usable.delete(META, META_DIVERGED);
        self.engine.submit(usable)?;
        (inner.has_undo, inner.diverged) = (false, false);
        Ok(true)
    }

    fn begin(
        &self,
        inner: &mut Inner,
        decision: &Decision,
        decided: &Decided,
        extra: impl FnOnce(&Leaf) -> Batch,
    ) -> Result<Checkpoint, BeginError> {
        let base = *decided.base.checkpoint();
        if inner.checkpoint(self.federation, base.epoch) != base {
            // Where a batch ended at or before the certificate; from the last thing that was certified here if the state there
            // is not the certified one either.
            let (have, behind) = (inner.frontier.size(), LedgerSize(base.size.0 + 1).0.to_be_bytes());
            let nearest = match have > base.size {
                true => self.engine.scan_back(UNDO, &[], Some(&behind), 1).map_err(ReplicaError::from)?.pop(),
                false => None,
            };
            let first = self.engine.scan(UNDO, &[], None, 1).map_err(ReplicaError::from)?.pop();
            let place = |record: Option<(Vec<u8>, Vec<u8>)>| record.map_or(Ok(have), |(key, _)| undo_size(&key));
            let (nearest, first) = (place(nearest)?, place(first)?);
            if nearest > base.size {
                return Err(BeginError::Void { have: have.0, base: base.size.0 });
            }
            let same = self.go_on_from(inner, nearest, decision, &base)?
                || (first < nearest && self.go_on_from(inner, first, decision, &base)?);
            if !same {
                return Err(BeginError::Differs { size: base.size.0 });
            }
        }
        if decision.recovery.rewinds() && gates::protocol(self.view()).map_err(ReplicaError::from)? < rewinds::PROTOCOL
        {
            return Err(unexpected_rewind().into());
        }
        inner.diverged = false;
        let leaf = decision.recovery.leaf(self.federation, decided);
        let mut extra = extra(&leaf);
        extra.delete(META, META_DIVERGED);
        uncertified_below(&*self.engine, base.size, |key| {
            erasure::entry_of(key).into_iter().for_each(|index| bodies::forget_body(&mut extra, index));
        })?;
        // The first entry itself stays one that can be taken back, until the new core has certified it.
        drop_undo(LedgerSize(0), base.size, &mut extra);
        extra.put(META, META_CERTIFICATE, decided.base.note());
        let first = LedgerEntry { leaf: leaf.to_bytes(), sealed: None };
        let applied = self.append_entries(inner, &[first], extra)?;
        assert!(matches!(applied.outcomes[..], [(_, Outcome::Applied)]), "it was verified as the machine does");
        (inner.has_undo, inner.certificate) = (true, Some(decided.base.clone()));
        Ok(inner.checkpoint(self.federation, applied.end.epoch))
    }

    /// Sets the ledger back to `from` and applies what was certified behind it. Whether it leads to `base`.
    fn go_on_from(
        &self,
        inner: &mut Inner,
        from: LedgerSize,
        decision: &Decision,
        base: &Checkpoint,
    ) -> Result<bool, BeginError> {
        let entries = self.certified_entries(inner.frontier.size(), from, decision, base)?;
        let mut unusable = Batch::new();
        unusable.put(META, META_DIVERGED, Vec::new());
        self.engine.submit(unusable).map_err(ReplicaError::from)?;
        inner.diverged = false;
        while inner.frontier.size() > from {
            let (size, undo) = self.newest_undo()?.ok_or(ReplicaError::Corrupt { what: "undo records" })?;
            self.take_back(inner, size, undo)?;
        }
        for some in entries.chunks(PIECE) {
            self.append_entries(inner, some, Batch::new())?;
        }
        Ok(inner.checkpoint(self.federation, base.epoch) == *base)
    }

    /// Of what lies here from `from` on as much as the decision does not bring along.
    fn certified_entries(
        &self,
        have: LedgerSize,
        from: LedgerSize,
        decision: &Decision,
        base: &Checkpoint,
    ) -> Result<Vec<LedgerEntry>, BeginError> {
        let brought = LedgerSize(base.size.0.saturating_sub(decision.entries.len() as u64));
        if have < brought {
            return Err(BeginError::Behind { have: have.0, from: brought.0 });
        }
        let own = (from.0..brought.0)
            .map(|index| Ok(self.entry(LedgerIndex(index))?.ok_or(ReplicaError::Corrupt { what: "ledger" })?));
        let known = from.0.saturating_sub(brought.0) as usize;
        own.chain(decision.entries.iter().skip(known).cloned().map(Ok)).collect()
    }

    /// What a follower needs to go on from `ends` to the next epoch; `None` while that has not certified that it began.
    pub fn proof_of_end(&self, ends: Epoch) -> Result<Option<EpochEnd>, ReplicaError> {
        let Some(end) = epochs::end(self.view(), ends)? else { return Ok(None) };
        if end.is_handover {
            return Ok(self.handover(&end)?.map(|last| EpochEnd::Handover { note: last.note().to_owned() }));
        }
        let certificate = match epochs::end(self.view(), end.next)? {
            Some(later) => self.last_certificate(&later)?,
            None => self.certificate().filter(|certificate| certificate.checkpoint().epoch == end.next),
        };
        let covers = |certificate: &Certificate| certificate.checkpoint().size.contains(end.entry);
        let Some(certificate) = certificate.filter(covers) else { return Ok(None) };
        let leaf = self.entry(end.entry)?.ok_or(ReplicaError::Corrupt { what: "epochs" })?.leaf;
        let proof = self.inclusion_proof(end.entry, certificate.checkpoint().size)?;
        Ok(Some(EpochEnd::Recovery(EpochProof { leaf, note: certificate.note().to_owned(), proof })))
    }

    /// Of an epoch that is over.
    fn last_certificate(&self, end: &End) -> Result<Option<Certificate>, ReplicaError> {
        if end.is_handover {
            return self.handover(end);
        }
        let core = self.core_of(end.before.epoch)?;
        Ok(Some(self.recovery_at(end.entry)?.verify(&core, self.federation)?.base))
    }

    fn recovery_at(&self, entry: LedgerIndex) -> Result<Recovery, ReplicaError> {
        let corrupt = ReplicaError::Corrupt { what: "epochs" };
        let leaf = Leaf::from_bytes(&self.entry(entry)?.ok_or(corrupt.clone())?.leaf)?;
        Ok(Recovery::of_leaf(&leaf).ok_or(corrupt)??)
    }

    fn newest_undo(&self) -> Result<Option<(LedgerSize, Vec<Was>)>, ReplicaError> {
        let newest = self.engine.scan_back(UNDO, &[], None, 1)?.pop();
        newest.map(|(key, value)| Ok((undo_size(&key)?, decode("undo record", &value, UNDO_BYTES_MAX)?))).transpose()
    }

    /// Sets the ledger back by one batch.
    fn take_back(&self, inner: &mut Inner, from: LedgerSize, undo: Vec<Was>) -> Result<(), ReplicaError> {
        let mut batch = Batch::new();
        for index in from.0..inner.frontier.size().0 {
            let Some(entry) = self.entry(LedgerIndex(index))? else { continue };
            let body = Leaf::from_bytes(&entry.leaf)?.command.body;
            batch.delete(STREAMS, place(&body, LedgerIndex(index)));
            batch.delete(LEDGER, index.to_be_bytes());
            bodies::forget_body(&mut batch, LedgerIndex(index));
        }
        let changes = undo.into_iter().map(|Was { key, value: new }| {
            let old = self.engine.get(STATE, &key)?;
            Ok(Change { key, old, new })
        });
        let changes = changes.collect::<Result<Vec<_>, ReplicaError>>()?;
        let frontier = self.frontier_at(from)?;
        batch.put(META, META_POSITION, encode(&frontier));
        batch.delete(META, META_HISTORY);
        batch.delete(UNDO, from.0.to_be_bytes());
        inner.submit(&*self.engine, &changes, batch)?;
        inner.frontier = frontier;
        self.forget_nodes(inner);
        Ok(())
    }

    fn append_entries(
        &self,
        inner: &mut Inner,
        entries: &[LedgerEntry],
        extra: Batch,
    ) -> Result<Applied, ReplicaError> {
        let leaves = entries.iter().map(|entry| Leaf::from_bytes(&entry.leaf)).collect::<Result<Vec<_>, _>>()?;
        let parts = entries.iter().zip(&leaves).map(|(e, leaf)| (e.leaf.clone(), leaf, e.sealed.as_deref()));
        self.append_to(inner, parts, extra, Certainty::Committed)
    }
}

fn undo_size(key: &[u8]) -> Result<LedgerSize, ReplicaError> {
    let bytes = key.try_into().map_err(|_| ReplicaError::Corrupt { what: "undo records" })?;
    Ok(LedgerSize(u64::from_be_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undo_records_are_not_deleted_twice() {
        let (mut batch, mut expected) = (Batch::new(), Batch::new());
        drop_undo(LedgerSize(5), LedgerSize(9), &mut batch);
        expected.delete_range(UNDO, 5_u64.to_be_bytes(), 9_u64.to_be_bytes());
        assert_eq!(batch, expected);
    }
}
