//! Sorts this archive's studies of a patient into those that are registered and those that await it.

use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::Identifier;

use super::History;
use crate::features::persons::Person;
use crate::{Caller, Result};

/// The studies with one patient ID that a caller may see.
#[derive(Default)]
pub(super) struct FiledStudies {
    /// The UIDs of those that are not in the ledger yet.
    pub awaited: Vec<String>,
    /// The number of the others, without those that were fetched.
    pub registered: usize,
}

pub(super) type Filed = BTreeMap<Identifier, FiledStudies>;

impl History {
    /// For the person's identifiers, and those that this node's crosswalk pairs with them.
    pub(super) fn filed(&self, caller: &Caller, person: &Person) -> Result<Filed> {
        let mut linked: BTreeSet<Identifier> = person.identifiers.iter().cloned().collect();
        for identifier in &person.identifiers {
            linked.extend(self.identities.supported_pairs(identifier)?);
        }
        let mut filed = Filed::new();
        for identifier in linked {
            let studies = self.filed_under(caller, &identifier)?;
            filed.insert(identifier, studies);
        }
        Ok(filed)
    }

    pub(super) fn filed_under(&self, caller: &Caller, patient: &Identifier) -> Result<FiledStudies> {
        let mut filed = FiledStudies::default();
        for study in self.identities.studies_of(patient)? {
            if !caller.may_see(&study.site) {
                continue;
            }
            if self.registrations.is_awaited(&study.description.study)? {
                filed.awaited.push(study.description.study);
            } else if study.fetched_from.is_none() {
                filed.registered += 1;
            }
        }
        Ok(filed)
    }
}
