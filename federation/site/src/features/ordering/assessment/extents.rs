//! Stores how much of the body a study covers, so that it can be judged again when the study is mapped to other items.

use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::quality::Extents;
use tessera_storage::engine::Batch;

use super::{Assessment, Assessor};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::store::{OwnStudy, tables};

/// Younger children need shorter scans.
const CHILD_UNDER_YEARS: u32 = 6;

tables! {
    /// Study UID: the lengths that its slices cover.
    pub(crate) EXTENTS: Table<str, Extents> {
        number: 290, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

impl Assessor {
    /// `measured` is set if the images have just been read. A check by an earlier release has no extent, and stands.
    pub(super) fn judge_extent(
        &self,
        batch: &mut Batch,
        study: &StudyRecord,
        years: Option<u32>,
        measured: Option<Extents>,
        catalogue: &Catalogue,
        assessment: &mut Assessment,
    ) -> Result<()> {
        let described = &study.description;
        let stored = EXTENTS.get(&self.store, &described.study)?.unwrap_or_default();
        if let Some(changed) = measured.as_ref().filter(|it| **it != stored) {
            EXTENTS.put(&self.store, batch, &described.study, changed);
        }
        let items = Vec::from_iter(assessment.summary().items.iter().filter_map(|code| catalogue.item(code)));
        let is_child = years.map(|it| it < CHILD_UNDER_YEARS);
        if let Some(checked) = &mut assessment.inspection.checked {
            measured.unwrap_or(stored).judge_by_age(&mut checked.report, &items, is_child);
        }
        Ok(())
    }
}
