//! Recalls the deliveries that a restore of their holder has lost.
//!
//! The holder no longer knows whom to tell of a withdrawal. Each delivery is therefore journalled as a record that is not
//! stored: the record appears only when a replay finds that the database lacks the delivery.

use tessera_consensus::SiteId;
use tessera_storage::engine::Batch;

use super::{Cause, Copies, CopyKey, DeidentifiedCopy, State, Usage};
use crate::store::Prefix;
use crate::{Result, lock};

impl Copies {
    /// The journal is never erased, so the entry does not describe the study.
    pub(super) fn journal_delivery(&self, batch: &mut Batch, copy: &DeidentifiedCopy, to: &SiteId) {
        let (state, since) = (State::Closed(Cause::Restored), self.holder.clock.now());
        let lost = DeidentifiedCopy { state, since, study: None, ..copy.clone() };
        self.store.journal_as(batch, Prefix::LostDeliveries, &CopyKey::new(&copy.key.uid, to).bytes(), &(lost, to));
    }

    /// At the holder, a copy that the backup had, or that was made again, keeps its state.
    pub(crate) fn recall_lost(&self) -> Result<()> {
        let _updating = lock(&self.updating);
        for (lost, to) in self.store.all::<(DeidentifiedCopy, SiteId)>(Prefix::LostDeliveries, usize::MAX)? {
            let (mut copy, mut batch) = (self.get(&lost.key)?.unwrap_or(lost), Batch::new());
            self.store.delete(&mut batch, Prefix::LostDeliveries, &CopyKey::new(&copy.key.uid, &to).bytes());
            let mut origin = self.origin(&copy.key)?;
            match (copy.set.usage, &mut origin) {
                // A recall would delete the learners' reports of a case that still exists.
                (Usage::Teaching, Some(origin)) => _ = origin.recipients.insert(to),
                (Usage::Teaching, None) => self.tell(&mut batch, &copy, to, Cause::Ended)?,
                (Usage::Research, _) => {
                    copy.recall = Some((self.holder.clock.now(), Cause::Restored));
                    self.tell(&mut batch, &copy, to, Cause::Restored)?;
                }
            }
            self.save(&copy, origin.as_ref(), batch)?;
        }
        Ok(())
    }
}
