//! The identifiers that this site knows to be one person's, without a lookup in the ledger.

use std::collections::BTreeMap;

use tessera_policy::Identifier;

use super::{Identities, PatientInput};
use crate::Result;
use crate::catalogue::StudyRecord;

impl PatientInput {
    /// A typed identifier, what it stands for, and what the crosswalk pairs with those.
    pub fn aliases(&self, typed: &Identifier) -> Result<Vec<Identifier>> {
        let mut all = self.meanings(typed)?;
        if !all.contains(typed) {
            all.push(typed.clone());
        }
        for identifier in all.clone() {
            all.extend(self.identities.supported_pairs(&identifier)?);
        }
        all.sort();
        all.dedup();
        Ok(all)
    }

    /// The same as the ledger names them, those that other sites know first.
    pub(crate) fn shared_identifiers(&self, typed: &Identifier) -> Result<Vec<Identifier>> {
        let mut all = self.meanings(typed)?;
        for local in all.clone().iter().filter(|it| !it.kind().is_person_wide()) {
            all.extend(self.identities.supported_pairs(local)?);
        }
        all.sort_by_key(|identifier| !identifier.kind().is_person_wide());
        all.dedup();
        Ok(all)
    }

    /// The person's resident ID, passport and similar numbers, beginning with the given one if it is such a number.
    pub(crate) fn person_wide(&self, given: &Identifier) -> Result<Vec<Identifier>> {
        let mut numbers = Vec::from_iter(Some(given.clone()).filter(|it| it.kind().is_person_wide()));
        for local in self.aliases(given)?.iter().filter(|it| !it.kind().is_person_wide()) {
            for number in self.identities.supported_pairs(local)? {
                if number.kind().is_person_wide() && !numbers.contains(&number) {
                    numbers.push(number);
                }
            }
        }
        Ok(numbers)
    }
}

impl Identities {
    /// The studies that would belong under one of these identifiers, if their patient had no second number of its kind.
    pub(crate) fn disputed_under(&self, identifiers: &[Identifier]) -> Result<Vec<StudyRecord>> {
        let mut studies = BTreeMap::new();
        for number in identifiers {
            let crosswalk = self.rows.crosswalk_around(number)?;
            for local in crosswalk.locals_of(number).filter(|local| !crosswalk.states(local, number)) {
                let found = self.studies_of(local)?.into_iter().filter(|it| !self.belongs_to(it, identifiers));
                studies.extend(found.map(|study| (study.description.study.clone(), study)));
            }
        }
        Ok(studies.into_values().collect())
    }

    /// This archive's studies that belong under one of these identifiers, by UID.
    pub(crate) fn studies_under(&self, identifiers: &[Identifier]) -> Result<Vec<StudyRecord>> {
        let mut locals = identifiers.to_vec();
        for identifier in identifiers.iter().filter(|it| it.kind().is_person_wide()) {
            locals.extend(self.supported_pairs(identifier)?);
        }
        locals.sort();
        locals.dedup();
        let mut studies = BTreeMap::new();
        for local in &locals {
            let is_theirs = |study: &StudyRecord| study.fetched_from.is_none() && self.belongs_to(study, identifiers);
            let found = self.studies_of(local)?.into_iter().filter(is_theirs);
            studies.extend(found.map(|study| (study.description.study.clone(), study)));
        }
        Ok(studies.into_values().collect())
    }
}
