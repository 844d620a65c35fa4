//! What the registrar holds back and repairs after a restore from backup.

use tessera_consensus::UnixMillis;
use tessera_federation::machine;
use tessera_storage::engine::Batch;

use super::Registrar;
use crate::catalogue::{self, StudyRecord};
use crate::store::journal::wire::Kind;
use crate::{DAY_MS, Result};

/// Devices state their local time, which is China Standard Time.
const UTC_OFFSET_S: u64 = 8 * 3_600;

/// A time as DICOM's Study Date and Study Time.
fn as_stated(at: UnixMillis) -> (String, String) {
    let it = time::OffsetDateTime::from_unix_timestamp((at.seconds() + UTC_OFFSET_S) as i64);
    let it = it.unwrap_or(time::OffsetDateTime::UNIX_EPOCH);
    let date = format!("{:04}{:02}{:02}", it.year(), u8::from(it.month()), it.day());
    (date, format!("{:02}{:02}{:02}", it.hour(), it.minute(), it.second()))
}

impl Registrar {
    /// Whether a missing restriction could name the study. None names one that was examined after the restore.
    pub(super) fn is_held_back(&self, study: &StudyRecord) -> bool {
        let Some(restore) = self.store.restored() else { return false };
        let examined = (study.description.study_date.clone(), study.description.study_time.clone());
        let since = as_stated(restore.at)..as_stated(self.clock.wall().plus_ms(DAY_MS));
        let is_new = study.first_received_ms >= restore.at.0 && since.contains(&examined);
        restore.awaits_ledger || (restore.is_waiting && !is_new)
    }

    /// Whether only an operator can end the study's wait.
    pub(super) fn awaits_confirmation(&self, uid: &str) -> Result<bool> {
        Ok(self.store.restored().is_some_and(|it| it.is_waiting && !it.awaits_ledger)
            && catalogue::study(self.catalogue.view(), uid)?.is_some_and(|study| self.is_held_back(&study)))
    }

    /// Forgets a registration that this node replaced after the backup. Otherwise its study would count as withdrawn.
    pub(super) fn forget_if_replaced(&self, uid: &str) -> Result<()> {
        if self.store.restored().is_some()
            && let Some(known) = self.registrations.get(uid)?
            && self.store.restriction::<String>(Kind::ReplacedRecord, known.record.as_bytes())?.is_some()
            && machine::tag(self.ledger.state(), &known.tag)?.is_some_and(|record| record.withdrawn.is_some())
            && !self.registrations.has_erasure_decision(uid)?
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
