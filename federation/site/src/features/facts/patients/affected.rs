//! Finds the patient whom a change concerns, so that a worker checks only that patient's records.

use std::collections::BTreeSet;

use tessera_policy::Identifier;

use super::Identities;
use crate::Result;
use crate::catalogue::feed::Change;
use crate::catalogue::{self, removal, summary};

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

    /// The identifiers of the patients whom a moved study's originals name. The study may have been all that bore out
    /// their rows. It may block.
    pub(crate) fn former_patients(&self, uid: &str) -> Result<Vec<Identifier>> {
        let view = self.catalogue.view();
        let Some(study) = catalogue::study(view, uid)? else { return Ok(Vec::new()) };
        if !summary::is_corrected(view, uid)? && !study.is_declared() {
            return Ok(Vec::new());
        }
        let mut named = BTreeSet::new();
        for (_, original) in removal::other_versions(view, uid)? {
            let patient = catalogue::patient_of(&original.description);
            let issuer = self.issuers.of_study(&study.site, &patient.issuer);
            named.extend(Identifier::hospital(issuer, &patient.patient_id).ok());
        }
        let mut identifiers = Vec::new();
        for patient in named {
            identifiers.extend(self.joined_by_rows(patient)?);
        }
        Ok(identifiers)
    }
}
