//! Stores the dose that a quality check found. It belongs to the study's images and names no patient.

use tessera_clinical::dose::Dose;
use tessera_clinical::facts::ImageFacts;
use tessera_storage::engine::Batch;

use super::Assessor;
use crate::Result;
use crate::store::{OwnStudy, tables};

tables! {
    /// Study UID: the dose that its objects state.
    DOSES: Table<str, Vec<Dose>> {
        number: Prefix::Doses, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

impl Assessor {
    /// In the order of series numbers.
    pub fn doses(&self, study: &str) -> Result<Vec<Dose>> {
        Ok(DOSES.get(&self.store, study)?.unwrap_or_default())
    }

    /// Replaces the study's doses with those of the objects that were checked.
    pub(super) fn put_doses(&self, batch: &mut Batch, study: &str, checked: &[ImageFacts]) -> Result<()> {
        let mut doses: Vec<Dose> = Vec::new();
        checked.iter().flat_map(|it| &it.doses).for_each(|dose| dose.merge_into(&mut doses));
        doses.sort_by_key(|it| it.series_number);
        if doses != self.doses(study)? {
            DOSES.put(&self.store, batch, study, &doses);
        }
        Ok(())
    }
}
