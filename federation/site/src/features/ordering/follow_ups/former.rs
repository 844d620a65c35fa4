//! Keeps the follow-ups that a study had before it moved to another patient, in case it is moved back.
//!
//! They cannot be derived again: the order that named the doctor expires after a week, and doctors have changed them.

use tessera_clinical::follow_up::ADVICE_MAX;
use tessera_storage::engine::Batch;

use super::{FollowUp, FollowUps};
use crate::store::{OwnStudy, tables};
use crate::{Result, catalogue, lock};

/// Enough for four patients. The oldest go first.
const FORMER_MAX: usize = 4 * ADVICE_MAX as usize;

tables! {
    /// Study UID: its follow-ups for the patients from whom it was moved, which are on no list.
    pub(crate) FORMER_FOLLOW_UPS: Table<str, Vec<FollowUp>> {
        number: 752, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Follows, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

impl FollowUps {
    pub(super) fn former_of(&self, uid: &str) -> Result<Vec<FollowUp>> {
        Ok(FORMER_FOLLOW_UPS.get(&self.store, uid)?.unwrap_or_default())
    }

    /// Keeps a follow-up that is being removed, if its study is now another patient's. Hold `changing`.
    pub(super) fn keep_if_moved(&self, batch: &mut Batch, follow_up: &FollowUp) -> Result<()> {
        let uid = follow_up.study.as_str();
        let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { return Ok(()) };
        if self.assessor.identities.resolve(&study)?.local == follow_up.patient {
            return Ok(());
        }
        let mut all = self.former_of(uid)?;
        all.retain(|former| former.id != follow_up.id);
        if all.len() >= FORMER_MAX {
            all.remove(0);
        }
        all.push(follow_up.clone());
        FORMER_FOLLOW_UPS.put(&self.store, batch, uid, &all);
        Ok(())
    }

    /// Returns the former follow-up that `new` repeats, or else `new`. Hold `changing`, and save it with `batch`.
    pub(super) fn resume_former(&self, batch: &mut Batch, new: FollowUp) -> Result<FollowUp> {
        let mut all = self.former_of(&new.study)?;
        let position = all.iter().position(|former| former.id == new.id && former.site == new.site);
        let Some(position) = position else { return Ok(new) };
        let mut resumed = all.remove(position);
        FORMER_FOLLOW_UPS.set(&self.store, batch, new.study.as_str(), (!all.is_empty()).then_some(&all));
        resumed.slot = new.slot;
        // A doctor who has left meanwhile would keep it off the colleagues' lists.
        if !self.accounts.is_doctor_at(&resumed.site, &resumed.doctor)? {
            resumed.doctor = new.doctor;
        }
        Ok(resumed)
    }

    pub(super) fn forget_former(&self, uid: &str) -> Result<()> {
        let _changing = lock(&self.changing);
        if FORMER_FOLLOW_UPS.contains(&self.store, uid)? {
            FORMER_FOLLOW_UPS.remove(&self.store, uid)?;
        }
        Ok(())
    }
}
