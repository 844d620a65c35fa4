//! Recalls the research deliveries that a restore of their holder has lost.
//!
//! The holder no longer knows their grounds, so it would miss a withdrawal. Each delivery is journalled as a record that
//! is not stored: the record appears only when a replay finds that the database lacks the delivery.

use tessera_storage::engine::Batch;

use super::{Cause, Copies, DeidentifiedCopy, State};
use crate::store::Prefix;
use crate::{Result, lock};

impl Copies {
    /// The journal is never erased, so the entry does not describe the study.
    pub(super) fn journal_delivery(&self, batch: &mut Batch, copy: &DeidentifiedCopy) {
        let (state, since) = (State::Closed(Cause::Restored), self.holder.clock.now());
        let lost = DeidentifiedCopy { state, since, study: None, ..copy.clone() };
        self.store.journal_as(batch, Prefix::LostDeliveries, &copy.key.bytes(), &lost);
    }

    /// A copy that the backup had, or that was made again, keeps its state.
    pub(crate) fn recall_lost(&self) -> Result<()> {
        let _updating = lock(&self.updating);
        for lost in self.store.all::<DeidentifiedCopy>(Prefix::LostDeliveries, usize::MAX)? {
            let (mut copy, mut batch) = (self.get(&lost.key)?.unwrap_or(lost), Batch::new());
            copy.recall = Some((self.holder.clock.now(), Cause::Restored));
            self.store.delete(&mut batch, Prefix::LostDeliveries, &copy.key.bytes());
            self.save(&copy, None, batch)?;
        }
        Ok(())
    }
}
