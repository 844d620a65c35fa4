//! Replays the removals of crosswalk rows and the undos that a restore has lost.

use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::{MERGES, Merges, UNDONE_MERGES};
use crate::Result;
use crate::features::patients::{CROSSWALK, Unlinked};
use crate::retry::Round;

/// A patient ID, another identifier, and the fields of the rows that pair them.
type PairRows = (Identifier, Identifier, Vec<Vec<String>>);

impl Merges {
    /// Replaces the rows about a pair of identifiers.
    pub(crate) fn replay_rows(&self, pair: &[u8], (local, _, statements): PairRows) -> Result<()> {
        let mut edit = self.identities.rows.edit();
        let stored = CROSSWALK.get(&self.store, pair)?.unwrap_or_default();
        let (before, after) = (self.parsed(&stored)?, self.parsed(&statements)?);
        edit.replace(&before, &after);
        edit.submit()?;
        self.crosswalk.reconciler.check_patient(&local)
    }

    /// Removes a removed row's link from the ledger, even if the backup does not know of that link.
    pub(crate) async fn resubmit_unlink(&self, (local, other, statements): PairRows) -> Result<Round> {
        let links = &self.crosswalk.links;
        let is_due = statements.is_empty()
            && self.identities.were_separated(&local, &other)?
            && !links.is_backed(&local, &other)?
            && !links.is_being_removed(&local, &other)?;
        Ok(if is_due && links.unlink(&local, &other).await? == Unlinked::NotYet { Round::Retry } else { Round::Done })
    }

    /// Has the worker repeat an undo's steps, because the orders, encounters and codes are those of the backup.
    pub(crate) fn replay_undo(&self, name: &[u8]) -> Result<()> {
        let Some(mut merge) = UNDONE_MERGES.get(&self.store, name)? else { return Ok(()) };
        if let Some(undo) = &mut merge.undo {
            (undo.is_sorted, undo.are_consents_done, undo.report.is_pending) = (false, false, true);
        }
        let mut batch = Batch::new();
        MERGES.delete(&self.store, &mut batch, name);
        UNDONE_MERGES.put(&self.store, &mut batch, name, &merge);
        self.store.submit(batch).map(|_| self.retry.fire())
    }
}
