//! Lets the alerts go on after a restart where they stopped, without checking every acceptance again.
//!
//! Each cause of a check survives a crash. Ledger entries are read again from the checkpoint. Whatever changes the
//! images' support for a row enters the feed in its own batch, so a full disk takes both or neither. The feed keeps its
//! entries until they are in [`DUE_CHECKS`], where a decision puts itself. An edit of the crosswalk is only counted:
//! if one was not handled, all acceptances are checked, as they are whenever the checkpoint is void. A round on a full
//! disk voids it, because the feed then keeps the changes that have no batch only in memory.

use serde::{Deserialize, Serialize};
use tessera_consensus::{Epoch, LedgerSize, kernel};
use tessera_federation::RecognitionId;
use tessera_storage::engine::Batch;

use super::{ACCEPTED_RECORDS, Alerts, PROMPTS, UNSALTED};
use crate::catalogue::feed::Follower;
use crate::store::{Sweep, SweepMark, tables};
use crate::{Result, lock};

/// The ledger entries after which the checkpoint is written although nothing else has changed.
const UNSAVED_ENTRIES_MAX: u64 = 256;

tables! {
    /// Prompt: that its decision is to be checked for alerts.
    pub(crate) DUE_CHECKS: Table<RecognitionId, RecognitionId> {
        number: 966, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it has been checked"),
    }
}

/// What has been checked. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Checkpoint {
    read: LedgerSize,
    sweeps: [Sweep; 2],
    /// The count of crosswalk edits; `None` if one may be unhandled.
    edits: Option<u64>,
}

impl Checkpoint {
    fn is_close_to(&self, other: &Self) -> bool {
        self.sweeps == other.sweeps
            && self.edits == other.edits
            && self.read.0.abs_diff(other.read.0) < UNSAVED_ENTRIES_MAX
    }
}

#[derive(Default)]
pub(super) struct Resumption {
    /// The count of crosswalk edits when the node started, if the feed has kept every change since.
    edits_at_start: Option<u64>,
    /// `None` until the first round.
    mark: Option<SweepMark>,
    saved: Option<Checkpoint>,
}

impl Alerts {
    /// Has the feed keep the changes until the first round. Call it before any worker runs.
    pub(crate) fn join_feed(&self) -> Result<()> {
        if !PROMPTS.is_empty(&self.store)? {
            self.feed().join(Follower::Alerts);
            let edits = self.crosswalk_edits()?;
            lock(&self.progress).resumption.edits_at_start = Some(edits);
        }
        Ok(())
    }

    /// It may block.
    pub(super) fn crosswalk_edits(&self) -> Result<u64> {
        self.changes.validity.identities.rows.announced_edits()
    }

    /// The epoch that the last recovery of the core began. A recovery may have voided entries and retractions.
    fn last_recovery(&self) -> Result<Epoch> {
        let mut epoch = Epoch(0);
        let mut recovered = Epoch(0);
        while let Some(end) = kernel::epochs::end(self.ledger.state(), epoch)? {
            epoch = end.next;
            if !end.is_handover {
                recovered = epoch;
            }
        }
        Ok(recovered)
    }

    /// Takes up the checkpoint in the first round. Without one, no entry counts as read, so that the sweeps begin.
    pub(super) fn resume(&self) -> Result<()> {
        if lock(&self.progress).resumption.mark.is_some() {
            return Ok(());
        }
        for prompt in DUE_CHECKS.scan(&self.store) {
            self.make_prompt_due(prompt?)?;
        }
        for found in ACCEPTED_RECORDS.ordered(&self.store, &UNSALTED, vec![Vec::new()], None)? {
            self.make_due(found?.1.tag);
        }
        let issuers = self.changes.validity.identities.issuers.typed_fingerprint();
        let mark = SweepMark::new(&self.store, "alerts", &(issuers, self.last_recovery()?));
        let stored = mark.get::<Checkpoint>(&self.store)?;
        let ledger_size = self.ledger.replica().size();

        let mut progress = lock(&self.progress);
        if let Some(checkpoint) = stored
            && checkpoint.edits.is_some()
            && checkpoint.edits == progress.resumption.edits_at_start
            && checkpoint.read <= ledger_size
        {
            progress.read = Some(checkpoint.read);
            progress.sweeps = checkpoint.sweeps.clone();
            progress.resumption.saved = Some(checkpoint);
        }
        progress.resumption.mark = Some(mark);
        Ok(())
    }

    /// Has the next start check everything, unless a checkpoint is written first. A deletion needs no room.
    pub(super) fn void_checkpoint_if_disk_is_full(&self) -> Result<()> {
        if self.store.engine().check_room().is_ok() {
            return Ok(());
        }
        let mut progress = lock(&self.progress);
        progress.resumption.saved = None;
        if let Some(mark) = &progress.resumption.mark
            && mark.get::<Checkpoint>(&self.store)?.is_some()
        {
            let mut batch = Batch::new();
            mark.delete(&self.store, &mut batch);
            self.store.submit(batch)?;
        }
        Ok(())
    }

    /// Records that everything due has been checked, unless more has become due meanwhile.
    pub(super) fn save_progress(&self, edits: Option<u64>) -> Result<()> {
        // A decision becomes due and is stored under this lock.
        let _updating = self.book.lock();
        let mut progress = lock(&self.progress);
        if !progress.due.is_empty() || !progress.decided.is_empty() {
            return Ok(());
        }
        let Some(read) = progress.read else { return Ok(()) };
        let Some(mark) = progress.resumption.mark.clone() else { return Ok(()) };
        let mut batch = Batch::new();
        for prompt in DUE_CHECKS.scan(&self.store) {
            let prompt = prompt?;
            // The next start queues a retraction again if the ledger has rejected it.
            if !self.book.is_retracting(&prompt)? {
                DUE_CHECKS.delete(&self.store, &mut batch, &prompt);
            }
        }
        let checkpoint = Checkpoint { read, sweeps: progress.sweeps.clone(), edits };
        let is_saved = progress.resumption.saved.as_ref().is_some_and(|saved| saved.is_close_to(&checkpoint));
        // One batch, because a check that failed is left to the sweep that this checkpoint records.
        if !is_saved {
            mark.put(&self.store, &mut batch, &checkpoint);
        }
        if batch.is_empty() {
            return Ok(());
        }
        match self.store.submit(batch) {
            Ok(_) if is_saved => {}
            Ok(_) => progress.resumption.saved = Some(checkpoint),
            // The due checks stay, so that a restart repeats them.
            Err(error) if error.is_disk_full() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
