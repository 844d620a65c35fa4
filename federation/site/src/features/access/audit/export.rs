//! Reads the audit trail in order for an external repository, and keeps the position of that export.

use std::sync::Arc;

use tessera_consensus::UnixMillis;

use super::{Audit, AuditRecord};
use crate::Result;
use crate::store::tables;

tables! {
    /// The first audit record that has not been exported.
    AUDIT_EXPORT: Table<(), u64> {
        number: Prefix::AuditExport, scope: Node, key: Fixed(b"next"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Audit {
    /// The number of records, which is also the number of the next one.
    pub fn count(&self) -> Result<u64> {
        Ok(self.log.head()?.count)
    }

    /// The first record that has not been exported.
    pub fn export_cursor(&self) -> Result<u64> {
        Ok(AUDIT_EXPORT.get(&self.store, &())?.unwrap_or(0))
    }

    pub async fn set_export_cursor(&self, next: u64) -> Result<()> {
        self.store.durable(AUDIT_EXPORT.write(&self.store, &(), &next)?).await
    }

    /// At most `limit` records of all sites, from `first` on. They are durable, so no crash can reuse their numbers.
    pub async fn durable_records(self: &Arc<Self>, first: u64, limit: usize) -> Result<Vec<AuditRecord>> {
        let (this, count) = (self.clone(), self.count()?);
        if first >= count {
            return Ok(Vec::new());
        }
        // A full disk takes no new records either, and those before it must still get out.
        self.store.sync().await.or_else(|error| if error.is_disk_full() { Ok(()) } else { Err(error) })?;
        self.runtime.offload(move || (first..count).take(limit).map(|number| this.read(number)).collect()).await
    }

    fn read(&self, number: u64) -> Result<AuditRecord> {
        let stored = self.log.record(number)?;
        let (time, event) = (UnixMillis(stored.time_ms), stored.event(&self.config.default_site().id));
        Ok(AuditRecord { number, time, user: stored.user, patient: stored.identifiers, event })
    }
}
