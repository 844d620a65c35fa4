//! Finds the patient whom a change concerns, so that a worker checks only that patient's records.

use std::collections::BTreeSet;

use tessera_policy::Identifier;

use super::Identities;
use crate::Result;
use crate::catalogue::feed::Change;
use crate::catalogue::{self, LocalPatient};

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
            Change::Left(patient) => return self.joined_to(patient),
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

    /// The identifiers whose rows a study can bear out or contradict, even if it belongs under an identifier of its
    /// own. It may block.
    pub(crate) fn tested_by(&self, uid: &str) -> Result<Vec<Identifier>> {
        let study = catalogue::study(self.catalogue.view(), uid)?;
        match study.and_then(|study| self.stated_patient_id(&study)) {
            Some(stated) => self.joined_by_rows(stated).map(Vec::from_iter),
            None => Ok(Vec::new()),
        }
    }

    /// What a patient ID in images means at each of this node's sites, and all that rows join to that.
    fn joined_to(&self, patient: &LocalPatient) -> Result<Vec<Identifier>> {
        let mut identifiers = BTreeSet::new();
        for issuer in self.issuers.at_any_site(&patient.issuer) {
            if let Ok(local) = Identifier::hospital(issuer, &patient.patient_id) {
                identifiers.extend(self.joined_by_rows(local)?);
            }
        }
        Ok(Vec::from_iter(identifiers))
    }
}
