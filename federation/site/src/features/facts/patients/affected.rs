//! Finds the patient whom a change concerns, so that a worker checks only that patient's records.

use tessera_policy::Identifier;

use super::Identities;
use crate::Result;
use crate::catalogue::{self, feed::Change};

/// A patient's term in an index. It omits the kind and the issuer, which can be typed in several ways, so it may also
/// lead to other patients' records. It is part of the disk format.
pub(crate) fn patient_term(identifier: &Identifier) -> Vec<u8> {
    identifier.unified().reveal().into()
}

impl Identities {
    /// The changed patient's identifiers, whether or not the images bear out their rows. It may block.
    pub(crate) fn affected_by(&self, change: &Change) -> Result<Vec<Identifier>> {
        let patient = match change {
            Change::Patient(identifier) => identifier.clone(),
            Change::Study(uid) => match catalogue::study(self.catalogue.view(), uid)?.map(|it| self.resolve(&it)) {
                Some(Ok(resolution)) => resolution.local,
                Some(Err(error)) if error.is_disk_failure() => return Err(error),
                // A study that cannot be resolved is nobody's.
                _ => return Ok(Vec::new()),
            },
            Change::Assessed(_) | Change::Prompt(_) | Change::Tied(_) => return Ok(Vec::new()),
        };
        self.joined_by_rows(patient).map(Vec::from_iter)
    }
}
