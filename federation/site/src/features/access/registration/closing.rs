//! Closes the revisions that get no ledger record.
//!
//! A round decides on the study as it read it, without the catalogue's lock. Whoever changes the study meanwhile reopens
//! it, and closing would drop that request. So every close checks under the lock that its grounds still hold. If they do
//! not, the study stays open and the next round decides again.

use tessera_policy::{Resolution, VisibilityClass};
use tessera_storage::engine::Batch;

use super::Registrar;
use crate::Result;
use crate::catalogue::{self, StudyRecord};

impl Registrar {
    /// Closes a revision in one write with `batch`, unless the study, its patient or its visibility has changed.
    pub(super) fn close_unregistered(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
        batch: Batch,
    ) -> Result<()> {
        self.close_unless(study, batch, || self.has_changed(study, resolution, visibility))
    }

    pub(super) fn close_hidden(&self, study: &StudyRecord, resolution: &Resolution) -> Result<()> {
        let mut batch = Batch::new();
        self.classifier.put_published(&mut batch, &study.description.study, VisibilityClass::Hidden);
        self.close_unregistered(study, resolution, VisibilityClass::Hidden, batch)
    }

    pub(super) async fn close_withdrawn(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
    ) -> Result<()> {
        let uid = &study.description.study;
        let was_erased = self.registrations.has_erasure_decision(uid)?;
        self.erase_lost_records(study, resolution).await?;
        tracing::warn!("an erased or withdrawn study has changed; it is not registered again");
        let mut batch = Batch::new();
        self.classifier.put_published(&mut batch, uid, visibility);
        self.close_unless(study, batch, || {
            Ok(self.has_changed(study, resolution, visibility)?
                || self.registrations.has_erasure_decision(uid)? != was_erased
                || !self.registrations.is_withdrawn(uid)?)
        })
    }

    /// Closes a study that is another node's to register, whatever its patient and visibility.
    pub(super) fn close_foreign(&self, study: &StudyRecord, batch: Batch) -> Result<()> {
        self.close_unless(study, batch, || {
            Ok(catalogue::study(self.catalogue.view(), &study.description.study)?.as_ref() != Some(study))
        })
    }

    fn close_unless(
        &self,
        study: &StudyRecord,
        mut batch: Batch,
        has_changed: impl FnOnce() -> Result<bool>,
    ) -> Result<()> {
        let _writing = self.catalogue.lock();
        if has_changed()? {
            return Ok(());
        }
        catalogue::close(&mut study.clone(), &mut batch);
        self.store.submit(batch).map(drop)
    }
}
