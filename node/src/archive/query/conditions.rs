//! The validated conditions of a search.
//!
//! A name that is not a DICOM attribute is rejected, because ignoring it would answer a different question. An
//! attribute that the catalogue lacks is ignored, as the standard requires, and reported in a warning.

use std::collections::BTreeSet;

use tessera_site::catalogue::{Description, StudyRecord};

use super::attributes::{
    self, Attribute, ISSUER_OF_PATIENT_ID, Level, MODALITIES_IN_STUDY, MODALITY, PATIENT_ID, TagNumber,
};
use super::matching::{DateRange, Rule, list};
use super::{QueryError, Warning};

/// The most results on one page.
const RESULTS_MAX: usize = 1000;
/// The largest offset in a search across studies, where skipped results are read too.
pub(super) const OFFSET_MAX: usize = 20_000;
/// The most open studies in a query for priors.
pub(super) const OPEN_STUDIES_MAX: usize = 16;

#[derive(Debug, Clone)]
pub struct Condition {
    pub tag: TagNumber,
    pub rule: Rule,
}

/// A search. The default matches everything and asks for the first page.
#[derive(Clone)]
pub struct Query {
    conditions: Vec<Condition>,
    limit: usize,
    pub offset: usize,
    /// The names of ignored conditions, for a warning.
    pub unmatched: Vec<String>,
    /// The names of requested attributes that the results lack, for a warning.
    pub not_catalogued: Vec<String>,
    /// The studies that are open in the viewer. Empty in a standard search.
    priors_of: BTreeSet<String>,
    /// The conditions as they were given, for the audit trail.
    pub(super) terms: Vec<String>,
}

impl Default for Query {
    fn default() -> Self {
        Self {
            conditions: Vec::new(),
            limit: RESULTS_MAX,
            offset: 0,
            unmatched: Vec::new(),
            not_catalogued: Vec::new(),
            priors_of: BTreeSet::new(),
            terms: Vec::new(),
        }
    }
}

impl Query {
    /// Adds a condition on the attribute with this keyword or hexadecimal tag. With `fuzzy`, a person name matches on
    /// any part.
    pub fn add_condition(&mut self, name: &str, value: &str, fuzzy: bool) -> Result<(), QueryError> {
        // The catalogue has no attributes from inside sequences.
        if name.contains('.') && name.split('.').all(|part| attributes::tag_of(part).is_some()) {
            self.unmatched.push(name.to_owned());
            return Ok(());
        }
        let tag = attributes::tag_of(name).ok_or_else(|| QueryError::UnknownAttribute(name.to_owned()))?;
        // An empty value matches everything (PS3.4 C.2.2.2.3).
        if value.trim().is_empty() || value == "*" {
            return Ok(());
        }
        self.terms.push(format!("{name}={value}"));
        if tag == MODALITIES_IN_STUDY {
            self.conditions.push(Condition { tag, rule: Rule::OneOf(list(value)) });
            return Ok(());
        }
        let Some(known) = attributes::attribute(tag) else {
            self.unmatched.push(name.to_owned());
            return Ok(());
        };
        let rule = attributes::rule(tag, known.vr, value.trim(), fuzzy);
        let rule = rule.map_err(|problem| QueryError::InvalidValue { attribute: name.to_owned(), problem })?;
        self.conditions.push(Condition { tag, rule });
        Ok(())
    }

    /// Restricts the search to one study or series.
    pub fn restrict_to(&mut self, tag: TagNumber, uid: &str) {
        self.conditions.push(Condition { tag, rule: Rule::OneOf([uid.to_owned()].into()) });
    }

    /// Sets the page size, which is capped at [`RESULTS_MAX`].
    pub fn set_limit(&mut self, limit: usize) {
        self.limit = limit.min(RESULTS_MAX);
    }

    /// Asks for these open studies and their priors, instead of all studies.
    pub fn set_priors_of(&mut self, open_studies: BTreeSet<String>) -> Result<(), QueryError> {
        if !(1..=OPEN_STUDIES_MAX).contains(&open_studies.len()) {
            return Err(QueryError::OpenStudyCount);
        }
        self.terms.extend(open_studies.iter().map(|uid| format!("priors of {uid}")));
        self.priors_of = open_studies;
        Ok(())
    }

    pub fn asks_for_priors(&self) -> bool {
        !self.priors_of.is_empty()
    }

    pub(super) fn priors_of(&self) -> &BTreeSet<String> {
        &self.priors_of
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn conditions(&self) -> &[Condition] {
        &self.conditions
    }

    /// Checks the offset of a search across studies.
    pub fn check_offset(&self) -> Result<(), QueryError> {
        if self.offset > OFFSET_MAX { Err(QueryError::OffsetTooLarge) } else { Ok(()) }
    }

    fn rule(&self, tag: TagNumber) -> Option<&Rule> {
        self.conditions.iter().find(|condition| condition.tag == tag).map(|condition| &condition.rule)
    }

    /// The value of a condition without wildcards.
    pub fn exact(&self, tag: TagNumber) -> Option<&str> {
        self.rule(tag).and_then(Rule::exact)
    }

    /// The values of a condition that lists all that it accepts.
    pub(super) fn listed_values(&self, tag: TagNumber) -> Option<&BTreeSet<String>> {
        match self.rule(tag) {
            Some(Rule::OneOf(values)) => Some(values),
            _ => None,
        }
    }

    pub(super) fn dates(&self) -> Option<&DateRange> {
        match self.rule(attributes::STUDY_DATE) {
            Some(Rule::Dates(range)) => Some(range),
            _ => None,
        }
    }

    pub(super) fn matches_study(&self, study: &StudyRecord) -> bool {
        self.matches(&study.description, Level::Study) && self.matches_modalities(study.modalities.iter())
    }

    /// Whether the conditions on attributes of exactly this level hold.
    pub(super) fn matches(&self, description: &Description, level: Level) -> bool {
        self.conditions_at(level).all(|(condition, attribute)| condition.rule.matches(&attribute.text(description)))
    }

    /// Like [`Self::matches`], for a study that is already known to be the patient's, perhaps under another ID.
    pub(super) fn matches_except_patient(&self, description: &Description, level: Level) -> bool {
        self.conditions_at(level)
            .filter(|(condition, _)| !matches!(condition.tag, PATIENT_ID | ISSUER_OF_PATIENT_ID))
            .all(|(condition, attribute)| condition.rule.matches(&attribute.text(description)))
    }

    /// Whether a study with these modalities matches. The series attribute Modality counts too, because users enter it.
    pub(super) fn matches_modalities<'a>(&self, modalities: impl Iterator<Item = &'a String> + Clone) -> bool {
        let rules = [MODALITIES_IN_STUDY, MODALITY].into_iter().filter_map(|tag| self.rule(tag));
        rules.into_iter().all(|rule| modalities.clone().any(|modality| rule.matches(modality)))
    }

    pub(super) fn conditions_at(&self, level: Level) -> impl Iterator<Item = (&Condition, &'static Attribute)> {
        let conditions = self.conditions.iter().filter_map(|it| Some((it, attributes::attribute(it.tag)?)));
        conditions.filter(move |(_, attribute)| attribute.level == level)
    }

    /// Reports what a search at `level` ignores, which includes the conditions on lower levels.
    pub(super) fn warnings(&self, level: Level) -> Vec<Warning> {
        let below = self.conditions.iter().filter_map(|condition| attributes::attribute(condition.tag));
        let below = below.filter(|attribute| attribute.level > level && attribute.tag != MODALITY);
        let unmatched: Vec<String> =
            self.unmatched.iter().cloned().chain(below.map(|attribute| format!("{:08X}", attribute.tag))).collect();
        let mut warnings = Vec::new();
        if !unmatched.is_empty() {
            warnings.push(Warning::Unmatched(unmatched));
        }
        if !self.not_catalogued.is_empty() {
            warnings.push(Warning::NotCatalogued(self.not_catalogued.clone()));
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_applies_only_at_its_own_level() {
        let mut query = Query::default();
        for (name, value) in [("Modality", "CT"), ("PatientID", "H-1")] {
            query.add_condition(name, value, false).expect("a condition");
        }
        let d = Description { patient_id: "H-1".into(), modality: "MR".into(), ..Default::default() };
        assert!(query.matches(&d, Level::Study) && !query.matches(&d, Level::Series));
        let other = Description { patient_id: "H-2".into(), ..Default::default() };
        assert!(!query.matches(&other, Level::Study) && query.matches_except_patient(&other, Level::Study));
    }
}
