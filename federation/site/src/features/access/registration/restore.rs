//! Reconciles the archive with the ledger after a restore from backup or a change of federation.
//!
//! A registration is marked as pending when its command is queued, and the mark goes when its certified entry is seen.
//! An entry of this node without a mark was written after the backup was made. It stays in the ledger, and is reported
//! so that the operator resends the images or finds a newer backup.

use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::ids::HashAlgorithm;
use tessera_consensus::wire::encode;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{FederationId, Hash, Lane, LedgerIndex, LedgerSize, Sequence, Stream, UnixMillis, kernel};
use tessera_federation::history::FoundStudy;
use tessera_federation::machine;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{STUDY, StudyDetails, StudyPublic, Tag};
use tessera_storage::engine::Batch;

use super::Registrations;
use crate::catalogue::{self, Catalogue};
use crate::ledger::Ledger;
use crate::store::{Store, tables};
use crate::{Result, lock};

const REOPENED_PER_WRITE: usize = 1_000;
/// The scan's position is saved at least once in this many entries.
const SAVE_INTERVAL_ENTRIES: u64 = 1_000;

tables! {
    /// Tag: a registration by this node that is in the ledger and not in the archive.
    MISSING_REGISTRATIONS: Table<Tag, Missing> {
        number: Prefix::MissingRegistrations, scope: Federation, key: By(|tag| tag.to_key().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Recovered, correction: Impersonal,
        deletion: When("the study has been sent again"),
    }
    /// How far the ledger was scanned for missing registrations.
    OWN_ENTRY_SCAN: Table<(), u64> {
        number: Prefix::OwnEntryScan, scope: Federation, key: Fixed(b"size"), format: Frozen, indexes: [], owner: Node,
        restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The bundle before which a ledger snapshot still lacks this node's entries.
    OWN_ENTRY_BACKFILL: Table<(), u64> {
        number: Prefix::OwnEntryScan, scope: Federation, key: Fixed(b"looks back"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("they are downloaded"),
    }
    /// The federation in which the archive's studies were last registered.
    FEDERATION: Table<(), Vec<u8>> {
        number: Prefix::Federation, scope: Node, key: Fixed(b"registered in"), format: Frozen, indexes: [], owner: Node,
        restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// A registration by this node whose study is missing or incomplete in the archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Missing {
    index: LedgerIndex,
    registered_ms: u64,
    /// The objects that it had, once that is known.
    objects: Option<u32>,
}

/// The studies that a restore has lost, and when the first and the last of them were registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingStudies {
    pub count: usize,
    /// Always false: `count` is exact.
    pub is_capped: bool,
    pub first: UnixMillis,
    pub last: UnixMillis,
}

impl MissingStudies {
    /// False while this node's old entries are still being downloaded, since the scan waits for them.
    pub(crate) fn can_be_found(store: &Store) -> Result<bool> {
        Ok(!OWN_ENTRY_BACKFILL.contains(store, &())?)
    }

    pub(crate) fn find(store: &Store, ledger: &Ledger) -> Result<Option<Self>> {
        let is_erased = |it: &Missing| matches!(kernel::erasure::erased_by(ledger.state(), it.index), Ok(Some(_)));
        let missing = MISSING_REGISTRATIONS.select(store, |it| !is_erased(it))?;
        let times = || missing.iter().map(|missing| UnixMillis(missing.registered_ms));
        let count = missing.len();
        Ok(times().min().zip(times().max()).map(|(first, last)| Self { count, is_capped: false, first, last }))
    }
}

/// Changes when a registration is found to be missing, and when its study is sent again.
pub(crate) fn missing_digest(store: &Store) -> Result<blake3::Hash> {
    Ok(blake3::hash(&encode(&MISSING_REGISTRATIONS.all(store)?)))
}

#[derive(Default)]
pub(crate) struct ScanState {
    /// `None` until the first scan of this process.
    scanned: Option<LedgerSize>,
    /// This node's streams when they last changed. All of their entries lie below `own_below`, so the entries of other
    /// nodes after that need not be read.
    streams: Vec<(Stream, Sequence)>,
    own_below: LedgerSize,
}

pub struct RestoreCheck {
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) state: Mutex<ScanState>,
}

impl RestoreCheck {
    pub fn missing_studies(&self) -> Result<Option<MissingStudies>> {
        MissingStudies::find(&self.store, &self.ledger)
    }

    /// Whether the ledger was ever scanned for this node's entries.
    pub fn has_scanned(&self) -> Result<bool> {
        OWN_ENTRY_SCAN.contains(&self.store, &())
    }

    /// A ledger snapshot may lack old entries. This node's own are then downloaded, newest first, before the scan
    /// starts. Returns the bundle before which they are still missing.
    pub fn backfill_before(&self) -> Result<Option<u64>> {
        OWN_ENTRY_BACKFILL.get(&self.store, &())
    }

    pub fn set_backfill_before(&self, bundle: Option<u64>) -> Result<()> {
        match bundle {
            Some(bundle) => OWN_ENTRY_BACKFILL.write(&self.store, &(), &bundle).map(drop),
            None => OWN_ENTRY_BACKFILL.remove(&self.store, &()).map(drop),
        }
    }

    pub(super) fn mark_found(&self, batch: &mut Batch, tag: &Tag) {
        MISSING_REGISTRATIONS.delete(&self.store, batch, tag);
    }

    /// A new revision replaces `previous`. If that one was missing and had more objects, the new one counts as missing.
    pub(super) fn carry_over(
        &self,
        batch: &mut Batch,
        previous: &FoundStudy,
        new: &StudyDetails,
        tag: Tag,
    ) -> Result<()> {
        let missing = MISSING_REGISTRATIONS.get(&self.store, &previous.place.tag)?;
        let Some(missing) = missing else { return Ok(()) };
        self.mark_found(batch, &previous.place.tag);
        let count = |details: &StudyDetails| details.shown.as_ref().map_or(0, |shown| shown.objects);
        let objects = missing.objects.unwrap_or_else(|| count(&previous.details));
        let uid = new.shown.as_ref().map_or("", |shown| shown.study_uid.as_str());
        if count(new) + (catalogue::replaced::withheld(&**self.store.engine(), uid)?.len() as u32) < objects {
            let missing = Missing { objects: Some(objects), ..missing };
            MISSING_REGISTRATIONS.put(&self.store, batch, &tag, &missing);
        }
        Ok(())
    }

    /// Scans the newly certified entries for this node's registrations.
    pub(crate) fn scan(&self) -> Result<()> {
        let (replica, mut state) = (self.ledger.replica(), lock(&self.state));
        let mut from = match state.scanned {
            Some(size) => size,
            None if self.backfill_before()?.is_some() => return Ok(()),
            None => LedgerSize(OWN_ENTRY_SCAN.get(&self.store, &())?.unwrap_or(0)),
        };
        let until = replica.certified_size().min(replica.size());
        let streams = self.own_streams()?;
        if streams != state.streams {
            (state.streams, state.own_below) = (streams, replica.size());
        }
        while from < until {
            // Pruning never removes a node's own entries.
            let leaves = if from < state.own_below { replica.leaves_here(from, until)? } else { Vec::new() };
            let mut batch = Batch::new();
            for (index, leaf) in &leaves {
                self.scan_entry(*index, leaf, &mut batch)?;
            }
            let next = leaves.last().map_or(until, |(last, _)| LedgerSize(last.0 + 1));
            // The position goes with the removed marks, or a second scan would take those entries for missing.
            if !batch.is_empty() || from.0 / SAVE_INTERVAL_ENTRIES < next.0 / SAVE_INTERVAL_ENTRIES {
                OWN_ENTRY_SCAN.put(&self.store, &mut batch, &(), &next.0);
                self.store.submit(batch)?;
            }
            (from, state.scanned) = (next, Some(next));
        }
        Ok(())
    }

    /// The streams of this node's newest incarnation with their next sequence numbers.
    fn own_streams(&self) -> Result<Vec<(Stream, Sequence)>> {
        let (state, node) = (self.ledger.state(), self.ledger.node());
        let Some(incarnation) = kernel::incarnation(state, &node)? else { return Ok(Vec::new()) };
        let streams = Lane::ALL.into_iter().map(|lane| Stream { node, incarnation, lane });
        streams.map(|stream| Ok((stream, kernel::next_sequence(state, &stream)?))).collect()
    }

    fn scan_entry(&self, index: LedgerIndex, leaf: &Leaf, batch: &mut Batch) -> Result<()> {
        let body = &leaf.command.body;
        if body.kind != STUDY || body.stream.node != self.ledger.node() {
            return Ok(());
        }
        let Ok(public) = StudyPublic::from_bytes(&body.public) else { return Ok(()) };
        // A rejected or repeated command does not own its tag.
        let record = machine::tag(self.ledger.state(), &public.tag)?.filter(|record| record.index == index);
        let Some(record) = record else { return Ok(()) };
        if self.registrations.is_pending(&public.tag)? {
            self.registrations.delete_pending(batch, &public.tag);
            return Ok(());
        }
        tracing::info!(index = index.0, "the ledger has a registration by this node that is missing locally");
        if let Some(superseded) = &public.supersedes {
            self.mark_found(batch, superseded);
        }
        if record.ended.is_none() && record.withdrawn.is_none() {
            let missing = Missing { index, registered_ms: leaf.time.0, objects: None };
            MISSING_REGISTRATIONS.put(&self.store, batch, &public.tag, &missing);
        }
        Ok(())
    }
}

/// The federation in which the node last ran.
pub(crate) fn last_federation(store: &Store) -> Result<Option<FederationId>> {
    let bytes = FEDERATION.get(store, &())?.and_then(|it| it.try_into().ok());
    Ok(bytes.map(|it| FederationId::new(Hash::from_parts(HashAlgorithm::Blake3, it))))
}

pub(crate) fn set_last_federation(store: &Store, federation: FederationId) -> Result<()> {
    FEDERATION.write(store, &(), &federation.hash().as_bytes().to_vec()).map(drop)
}

/// Reopens all studies, so that they are registered in the present federation. An error of `proceed` ends the pass.
pub(crate) fn reopen_all(catalogue: &Catalogue, proceed: impl Fn() -> Result<()>) -> Result<()> {
    let (mut after, mut count) = (String::new(), 0);
    while let studies = catalogue::studies_after(catalogue.view(), &after, REOPENED_PER_WRITE)?
        && let Some(last) = studies.last()
    {
        proceed()?;
        // Ingest gets the lock during the first read, and may change a study.
        let (_writing, mut batch) = (catalogue.lock(), Batch::new());
        let present = catalogue::studies_after(catalogue.view(), &after, REOPENED_PER_WRITE)?;
        after.clone_from(&present.last().unwrap_or(last).description.study);
        for mut study in present.into_iter().filter(|study| study.fetched_from.is_none()) {
            catalogue::reopen(&mut study, &mut batch);
            count += 1;
        }
        catalogue.submit(batch)?;
    }
    if count > 0 {
        tracing::info!(studies = count, "joined another federation; the archive's studies will be registered there");
    }
    Ok(())
}
