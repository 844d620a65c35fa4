//! Begins, fills and completes a working copy. Each step takes the writer lock; the caller holds the study's lock.

use std::collections::BTreeSet;

use tessera_federation::wire::v1::Manifest;
use tessera_policy::Purpose;
use tessera_storage::engine::{Batch, Ticket};

use super::copies::{self, Authorisation, CopyId, CopyRecord, CopyState, REFUSED_MS};
use super::records::insert_bounded;
use super::{Catalogue, CatalogueError, ObjectRecord, Phase, StudyRecord, patient_of};

/// Whether a copy's authorisation is that of another site of this node, which a step must leave alone.
type IsSiblings<'a> = &'a dyn Fn(&CopyId, &Authorisation) -> bool;

impl Catalogue {
    /// Records a new copy, or postpones the eviction of a known one so that its fetch can resume. The ticket must be
    /// durable before the first object is stored. A known copy keeps its manifest, so evict it first if that differs.
    pub fn begin_copy(
        &self,
        id: &CopyId,
        manifest: &Manifest,
        now_ms: u64,
        evict_at_ms: u64,
    ) -> Result<Ticket, CatalogueError> {
        let _writing = self.lock();
        let mut batch = Batch::new();
        match copies::copy(self.view(), id)? {
            Some(copy) => copies::put(&mut batch, &CopyRecord { evict_at_ms, ..copy }),
            None => copies::begin(&mut batch, id, manifest, now_ms, evict_at_ms),
        }
        Ok(self.submit(batch)?)
    }

    /// Lists an object in a copy. The caller has stored it and checked it against the manifest.
    pub fn add_to_copy(&self, id: &CopyId, object: &ObjectRecord) -> Result<(), CatalogueError> {
        let _writing = self.lock();
        copies::copy(self.view(), id)?.ok_or(CatalogueError::CopyEvicted)?;
        let mut batch = Batch::new();
        copies::put_object(&mut batch, id, object);
        super::annotations::note_copy(self.view(), id, &object.description, &mut batch)?;
        self.submit(batch)?;
        Ok(())
    }

    /// Lets a copy be previewed under `authorisation` while it is incomplete.
    pub fn authorise_copy(&self, id: &CopyId, authorisation: Authorisation) -> Result<CopyRecord, CatalogueError> {
        self.authorise_copy_beside(Batch::new(), id, authorisation, &|_, _| false)
    }

    pub(crate) fn authorise_copy_beside(
        &self,
        mut batch: Batch,
        id: &CopyId,
        authorisation: Authorisation,
        is_siblings: IsSiblings<'_>,
    ) -> Result<CopyRecord, CatalogueError> {
        let _writing = self.lock();
        let mut copy = copies::copy(self.view(), id)?.ok_or(CatalogueError::CopyEvicted)?;
        let manifest = copies::manifest(self.view(), id)?.ok_or(CatalogueError::CopyEvicted)?;
        let series = BTreeSet::from_iter(manifest.objects.iter().map(|it| it.series_uid.as_str()));
        // The manifest bounds both counts.
        (copy.study.objects, copy.study.series) = (manifest.objects.len() as u32, series.len() as u32);
        copy.authorisations.retain(|known| known.purpose != authorisation.purpose || is_siblings(id, known));
        copy.authorisations.push(authorisation);
        copies::put(&mut batch, &copy);
        Ok(self.submit(batch).map(|_| copy)?)
    }

    /// Ends an incomplete copy's authorisation for a purpose, because the holder has refused the rest.
    pub fn close_incomplete_copy(&self, id: &CopyId, purpose: Purpose) -> Result<(), CatalogueError> {
        self.close_incomplete_copy_beside(id, purpose, &|_, _| false)
    }

    pub(crate) fn close_incomplete_copy_beside(
        &self,
        id: &CopyId,
        purpose: Purpose,
        is_siblings: IsSiblings<'_>,
    ) -> Result<(), CatalogueError> {
        let _writing = self.lock();
        let Some(mut copy) = copies::copy(self.view(), id)?.filter(|it| it.state == CopyState::Partial) else {
            return Ok(());
        };
        let own = copy.authorisations.iter_mut().filter(|it| it.purpose == purpose && !is_siblings(id, it));
        own.for_each(|it| it.expires_ms = REFUSED_MS);
        self.put_copy(&copy)
    }

    fn put_copy(&self, copy: &CopyRecord) -> Result<(), CatalogueError> {
        let mut batch = Batch::new();
        copies::put(&mut batch, copy);
        self.submit(batch)?;
        Ok(())
    }

    /// Marks a copy as complete, so that it is shown under `authorisation`, and expires the earlier revisions that have an
    /// object which it lacks. The others may be on somebody's screen.
    pub fn complete_copy(&self, id: &CopyId, authorisation: Authorisation) -> Result<CopyRecord, CatalogueError> {
        self.complete_copy_beside(Batch::new(), id, authorisation, &|_, _| false)
    }

    pub(crate) fn complete_copy_beside(
        &self,
        mut batch: Batch,
        id: &CopyId,
        authorisation: Authorisation,
        is_siblings: IsSiblings<'_>,
    ) -> Result<CopyRecord, CatalogueError> {
        let _writing = self.lock();
        let view = self.view();
        let mut copy = copies::copy(view, id)?.ok_or(CatalogueError::CopyEvicted)?;
        let (listed, hashes) =
            copies::manifest(view, id)?.map(|it| (it.objects.len(), copies::hashes(&it))).unwrap_or_default();
        let objects = copies::objects(view, id, None)?;
        if objects.len() != listed {
            return Err(CatalogueError::CopyIncomplete { present: objects.len(), listed });
        }
        summarise(&mut copy.study, id.revision, &objects);
        copy.state = CopyState::Complete;
        copy.authorisations.retain(|known| known.purpose != authorisation.purpose || is_siblings(id, known));
        copy.authorisations.push(authorisation);
        copies::put(&mut batch, &copy);
        for mut other in copies::of_study(view, &copy.study.description.study)? {
            let is_contained = |it: Manifest| copies::hashes(&it).is_subset(&hashes);
            if other.id.precedes(id) && !copies::manifest(view, &other.id)?.is_some_and(is_contained) {
                other.authorisations.retain(|known| is_siblings(&other.id, known));
                other.evict_at_ms = 0;
                copies::put(&mut batch, &other);
            }
        }
        self.submit(batch)?;
        Ok(copy)
    }
}

/// Derives a copy's study record from its objects, which are ordered by series.
pub(super) fn summarise(study: &mut StudyRecord, revision: u32, objects: &[ObjectRecord]) {
    if let Some(first) = objects.first() {
        study.description = first.description.clone();
        study.patient = patient_of(&first.description);
    }
    study.phase = Phase::Complete { revision };
    // The manifest bounds both counts.
    study.objects = objects.len() as u32;
    study.series = objects.chunk_by(|a, b| a.description.series == b.description.series).count() as u32;
    study.bytes = objects.iter().map(|object| object.size).sum();
    for object in objects {
        insert_bounded(&mut study.modalities, &object.description.modality);
        insert_bounded(&mut study.body_parts, &object.description.body_part);
        study.last_received_ms = study.last_received_ms.max(object.receipt.received_ms);
    }
}
