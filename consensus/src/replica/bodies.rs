//! Sealed bodies on the disk: they lie beside the log, so that they can go while every proof stays whole.
//!
//! A body goes when its erasure is certified, and not when that is applied: a recovery may take the entry back, but nobody brings
//! the body again. One whose term is over goes as soon as the certified time says so. Invariants:
//! 1. Of each entry that names a body, that is here, or of no use any more ([`erasure::is_gone`]), or its name stands in [`LACKING`]: whoever gave the entry had
//!    none, which may be a lie or not. Lacking bodies are asked for later ([`crate::follow`]), and others erase them in
//!    the meantime.
//! 2. No body comes back: what is kept late is first compared with what is erased.
//!
//! Raft's log has the bodies of its newest entries too. They go when it is shortened.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, EngineError, Table, View, prefix_end};

use super::recovering::uncertified_below;
use super::{Inner, LEDGER, META, Moment, Replica, ReplicaError, SEALED, STREAMS, lock, place};
use crate::ids::{LedgerIndex, LedgerSize, UnixMillis};
use crate::kernel::erasure::{self, GONE, Term};
use crate::kernel::rewinds;
use crate::state::Change;
use crate::wire::v1::{Leaf, SealedName, sealed_name};
use crate::wire::{decode, encode};

/// Names of sealed bodies that are not here, though nothing says that they are erased; with the time when their term ends.
pub const LACKING: Table = "lacking";
/// Where the search for bodies whose term is over goes on.
const META_TERMS: &[u8] = b"terms";
/// Entries that are looked at for that with one certificate; one comes every few seconds at least.
const TERMS_AT_ONCE: usize = 1024;
/// Keys of the state that are read at a time.
const PAGE: usize = 1024;
/// A node may have seen a certificate this much later than those that the operators' statements name.
const UNSTATED_MS: u64 = 60_000;

/// An entry, and its sealed body if that came with it.
pub(super) fn write_leaf(
    batch: &mut Batch,
    index: LedgerIndex,
    bytes: &[u8],
    (leaf, sealed): (&Leaf, Option<&[u8]>),
    term: Option<Term>,
) {
    let body = &leaf.command.body;
    batch.put(LEDGER, index.0.to_be_bytes(), bytes);
    match (body.sealed, sealed) {
        (Some(_), Some(sealed)) => drop(batch.put(SEALED, index.0.to_be_bytes(), sealed)),
        (Some(name), None) => {
            let ends = term.and_then(|term| term.ends(leaf));
            batch.put(LACKING, index.0.to_be_bytes(), encode(&(name, ends)));
        }
        (None, _) => {}
    }
    batch.put(STREAMS, place(body, index), Vec::new());
}

pub(super) fn forget_body(batch: &mut Batch, index: LedgerIndex) {
    batch.delete(SEALED, index.0.to_be_bytes());
    batch.delete(LACKING, index.0.to_be_bytes());
}

/// Whose bodies are of no use any more by these changes of the state.
pub(super) fn erased_by(changes: &[Change]) -> impl Iterator<Item = LedgerIndex> {
    changes.iter().filter(|change| change.new.is_some()).filter_map(|change| erasure::entry_of(&change.key))
}

/// Bodies that are still to go.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pending {
    /// Whether some entry that can be taken back may erase one.
    pub may_erase: bool,
    /// When the next one's term may end.
    pub term_ends: UnixMillis,
}

/// An entry's sealed body without the entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedBody {
    pub index: LedgerIndex,
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

pub(super) fn index_of(key: &[u8]) -> Result<LedgerIndex, ReplicaError> {
    let bytes = key.try_into().map_err(|_| ReplicaError::Corrupt { what: "ledger" })?;
    Ok(LedgerIndex(u64::from_be_bytes(bytes)))
}

/// A row of [`LACKING`].
fn lacks(row: &[u8]) -> Result<(SealedName, Option<UnixMillis>), ReplicaError> {
    Ok(decode("missing-body record", row, 64)?)
}

/// Whether an entry's sealed body is erased, by an entry or by its age.
pub(super) fn is_erased(
    view: &dyn View,
    term: Option<Term>,
    now: UnixMillis,
    entry: (LedgerIndex, &Leaf),
) -> Result<bool, EngineError> {
    let (index, leaf) = entry;
    Ok(is_over(view, index, term.and_then(|term| term.ends(leaf)), now)? || erasure::is_gone(view, index)?)
}

/// Whether a body's term has ended, or a false time has erased the body as if it had. Such a body must not count as
/// merely missing, which would block its patient's other records for good.
fn is_over(
    view: &dyn View,
    index: LedgerIndex,
    ends: Option<UnixMillis>,
    now: UnixMillis,
) -> Result<bool, EngineError> {
    let Some(ends) = ends else { return Ok(false) };
    let has_reached = |it: &rewinds::Rewind| index < it.entry && ends <= it.highest.plus_ms(UNSTATED_MS);
    Ok(ends <= now
        || (rewinds::all(view)?.iter().any(has_reached) && view.get(SEALED, &index.0.to_be_bytes())?.is_none()))
}

impl Moment {
    /// Whether this entry's sealed body is erased.
    pub fn is_erased(&self, index: LedgerIndex, leaf: &Leaf) -> Result<bool, EngineError> {
        is_erased(self.view(), self.term, self.now, (index, leaf))
    }
}

impl Replica {
    /// Bodies that lack here, the first ones from an entry on, with their names.
    pub fn lacking(&self, from: LedgerIndex, most: usize) -> Result<Vec<(LedgerIndex, SealedName)>, ReplicaError> {
        let now = lock(&self.inner).certified_time();
        let (mut lacking, mut from) = (Vec::new(), from.0.to_be_bytes().to_vec());
        loop {
            let rows = self.engine.scan(LACKING, &from, None, PAGE)?;
            for (key, value) in &rows {
                let (index, (name, ends)) = (index_of(key)?, lacks(value)?);
                if !is_over(self.view(), index, ends, now)? && !erasure::is_gone(self.view(), index)? {
                    lacking.push((index, name));
                }
                if lacking.len() >= most {
                    return Ok(lacking);
                }
            }
            match rows.last() {
                Some((last, _)) if rows.len() == PAGE => from = [last.as_slice(), &[0]].concat(),
                _ => return Ok(lacking),
            }
        }
    }

    /// Those of these bodies that are here, nearly so many bytes of them.
    pub fn bodies(&self, of: &[LedgerIndex], bytes_max: usize) -> Result<Vec<SealedBody>, ReplicaError> {
        let (mut bodies, mut bytes) = (Vec::new(), 0);
        for index in of {
            if bytes >= bytes_max {
                break;
            }
            if let Some(sealed) = self.engine.get(SEALED, &index.0.to_be_bytes())? {
                bytes += sealed.len();
                bodies.push(SealedBody { index: *index, sealed });
            }
        }
        Ok(bodies)
    }

    /// Keeps bodies that lacked. What is erased meanwhile, or is another's, is left out.
    pub fn keep_bodies(&self, bodies: &[SealedBody]) -> Result<(), ReplicaError> {
        let _writer = lock(&self.inner);
        let mut batch = Batch::new();
        for SealedBody { index, sealed } in bodies {
            let Some(row) = self.engine.get(LACKING, &index.0.to_be_bytes())? else { continue };
            if sealed_name(sealed) == lacks(&row)?.0 && !erasure::is_gone(self.view(), *index)? {
                batch.delete(LACKING, index.0.to_be_bytes());
                batch.put(SEALED, index.0.to_be_bytes(), sealed.clone());
            }
        }
        if !batch.is_empty() {
            self.engine.submit(batch)?;
        }
        Ok(())
    }

    /// Entries from here on came late: the search for terms that are over passes them once more.
    pub(super) fn look_for_terms_from(&self, from: LedgerIndex, batch: &mut Batch) -> Result<(), EngineError> {
        let from = from.0.to_be_bytes();
        if self.engine.get(META, META_TERMS)?.is_some_and(|next| next[..] > from[..]) {
            batch.put(META, META_TERMS, from);
        }
        Ok(())
    }

    /// What a certificate of this size and time makes of bodies: the erasures that it covers are for good, and more terms are over.
    /// What is to be known of it when the disk has taken the batch.
    pub(super) fn erase_certified(
        &self,
        inner: &Inner,
        (size, now): (LedgerSize, UnixMillis),
        batch: &mut Batch,
    ) -> Result<Pending, ReplicaError> {
        let mut pending = inner.pending;
        if pending.may_erase {
            uncertified_below(&*self.engine, size, |key| {
                erasure::entry_of(key).into_iter().for_each(|index| forget_body(batch, index));
            })?;
            pending.may_erase = size < inner.frontier.size();
        }
        let Some(term) = self.term.filter(|_| pending.term_ends <= now) else { return Ok(pending) };
        let from = self.engine.get(META, META_TERMS)?.unwrap_or_default();
        let rows = self.engine.scan(LEDGER, &from, Some(&size.0.to_be_bytes()), TERMS_AT_ONCE)?;
        if rows.len() < TERMS_AT_ONCE {
            // Whatever comes behind them is younger than this certificate.
            pending.term_ends = now.plus_ms(term.kept_ms);
        }
        let mut next = None;
        for (key, leaf) in rows {
            let (index, leaf) = (index_of(&key)?, Leaf::from_bytes(&leaf)?);
            match term.ends(&leaf) {
                // Those behind it are younger.
                Some(ends) if ends > now => {
                    pending.term_ends = ends;
                    break;
                }
                Some(_) => forget_body(batch, index),
                None => {}
            }
            next = Some(index.0 + 1);
        }
        if let Some(next) = next {
            batch.put(META, META_TERMS, next.to_be_bytes());
        }
        Ok(pending)
    }

    /// Of a certified state that arrived whole: what it says is erased.
    pub(super) fn erase_by_state(&self, table: Table) -> Result<(), ReplicaError> {
        for family in GONE {
            let (mut from, end) = (family.to_vec(), prefix_end(&family));
            loop {
                let (rows, mut batch) = (self.engine.scan(table, &from, end.as_deref(), PAGE)?, Batch::new());
                let Some((last, _)) = rows.last() else { break };
                from = [last.as_slice(), &[0]].concat();
                rows.iter().filter_map(|(key, _)| erasure::entry_of(key)).for_each(|index| {
                    forget_body(&mut batch, index);
                });
                self.engine.submit(batch)?;
            }
        }
        Ok(())
    }
}
