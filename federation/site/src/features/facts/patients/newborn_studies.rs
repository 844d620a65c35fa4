//! Finds the studies that may be a newborn's, and the numbers that its patient ID has from a parent.

use std::collections::BTreeSet;

use tessera_policy::internal::Age;
use tessera_policy::{Identifier, Resolution, StudyDate, UnlinkedReason};

use super::conflicts::Group;
use super::{Identities, Row, may_be_borrowed};
use crate::Result;
use crate::catalogue::{Description, StudyRecord, infants, summary};

impl Identities {
    /// Whether a study is unlinked, and its name, birth date or any age suggests a child under a parent's number.
    pub(crate) fn may_be_newborns(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        if !may_be_borrowed(resolution) {
            return Ok(false);
        }
        // The study may have left this patient ID, which has the rows and the stated ages.
        let patient_id = self.stated_patient_id(study).unwrap_or_else(|| resolution.local.clone());
        Ok(resolution.stopped.contains(&UnlinkedReason::Newborn)
            || self.may_be_stated_childs(&patient_id, &study.description)?
            || self.is_infant_under_parent(&patient_id, &study.description)?)
    }

    /// Whether a study's age or birth date is an infant's, and a row has a resident ID number that is a parent's.
    fn is_infant_under_parent(&self, local: &Identifier, study: &Description) -> Result<bool> {
        let Ok(year) = StudyDate::parse(&study.study_date).map(StudyDate::year) else { return Ok(false) };
        let is_infant = infants::is_marked(self.catalogue.view(), &study.study)?
            || summary::demographics(study).birth_date().is_some_and(|born| born.reveal().year() + 1 >= year);
        let is_parents = |number: &Identifier| {
            number.resident_facts().is_some() && Age::from_years(0).suggests_parent(number, Some(year))
        };
        Ok(is_infant && self.numbers_in_rows(local)?.iter().any(is_parents))
    }

    /// Takes the studies that may be a newborn's out of a group, with what only they state.
    pub(crate) fn without_newborns(&self, mut group: Group) -> Result<Group> {
        for (study, stated) in std::mem::take(&mut group.studies) {
            if self.may_be_newborns(&study, &self.resolve(&study)?)? {
                group.statements.retain(|statement| !stated.contains(statement));
            } else {
                group.studies.push((study, stated));
            }
        }
        for (_, stated) in &group.studies {
            group.statements.extend(stated.iter().cloned());
        }
        Ok(group)
    }

    /// The studies that may enter an adult's history when a patient ID is confirmed as hers, the oldest first. They
    /// include those of the patient IDs that are merged with it.
    pub(crate) fn studies_to_release(&self, local: &Identifier) -> Result<Vec<StudyRecord>> {
        let mut patient_ids = BTreeSet::new();
        for patient_id in self.patient_ids_of(local)? {
            patient_ids.extend(self.in_rows_with(&patient_id)?);
            patient_ids.insert(patient_id);
        }
        let mut studies = Vec::new();
        for patient_id in &patient_ids {
            for study in self.studies_of(patient_id)? {
                let resolution = self.resolve(&study)?;
                let has_document = resolution.linked.iter().any(|other| other.kind().is_person_wide());
                if !has_document || resolution.stopped.contains(&UnlinkedReason::Newborn) {
                    studies.push(study);
                }
            }
        }
        studies.sort_by(|one, other| one.description.study_date.cmp(&other.description.study_date));
        Ok(studies)
    }

    /// The numbers in a patient ID's rows that may be a parent's, if the ID may be the child's own: it is not merged,
    /// and each of its studies may be a newborn's.
    pub(crate) fn borrowed_numbers(&self, local: &Identifier) -> Result<BTreeSet<Identifier>> {
        let studies = self.studies_of(local)?;
        if studies.is_empty() || self.rows.mentioning(local)?.iter().any(Row::is_merge) {
            return Ok(BTreeSet::new());
        }
        let mut latest_year = None;
        for study in &studies {
            if !self.may_be_newborns(study, &self.resolve(study)?)? {
                return Ok(BTreeSet::new());
            }
            let year = StudyDate::parse(&study.description.study_date).ok().map(StudyDate::year);
            latest_year = latest_year.max(year);
        }
        let mut numbers = self.numbers_in_rows(local)?;
        numbers.retain(|number| Age::from_years(0).suggests_parent(number, latest_year));
        Ok(numbers)
    }

    /// The resident ID numbers, passports and similar numbers in a patient ID's rows.
    pub(crate) fn numbers_in_rows(&self, local: &Identifier) -> Result<BTreeSet<Identifier>> {
        let rows = self.rows.of(local)?;
        let numbers = rows.iter().map(|row| row.parsed.identifier().unified());
        Ok(numbers.filter(|number| number.kind().is_person_wide()).collect())
    }

    /// The patient IDs of the same issuer, other than `local`, that are linked to a number.
    pub(crate) fn other_patient_ids(&self, local: &Identifier, number: &Identifier) -> Result<Vec<Identifier>> {
        let linked = self.supported_pairs(number)?;
        Ok(linked.filter(|other| other != local && other.issuer() == local.issuer()).collect())
    }
}
