//! What the registrar holds back and repairs after a restore from backup.

use tessera_federation::machine;
use tessera_storage::engine::Batch;

use super::Registrar;
use crate::Result;
use crate::catalogue;

impl Registrar {
    /// Forgets a registration that this node replaced after the backup. Otherwise its study would count as withdrawn.
    pub(super) fn forget_if_replaced(&self, uid: &str) -> Result<()> {
        if self.store.restored().is_some()
            && let Some(known) = self.registrations.get(uid)?
            && self.is_replaced(known.record)?
            && machine::tag(self.ledger.state(), &known.tag)?.is_some_and(|record| record.withdrawn.is_some())
            && !self.registrations.has_erasure_decision(uid)?
            && self.registrations.withdrawals(uid)?.pending.is_none()
        {
            self.forget_registration(&known, self.registrations.withdrawals(uid)?, Batch::new())?;
        }
        Ok(())
    }

    /// Whether a new record would name the patient from whom the study was moved.
    pub(super) fn would_misfile(&self, uid: &str) -> Result<bool> {
        Ok(catalogue::replay::lost_correction(self.catalogue.view(), uid)?.is_some()
            && self.registrations.get(uid)?.is_none())
    }
}
