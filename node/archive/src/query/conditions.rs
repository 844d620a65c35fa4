//! The validated conditions of a search.
//!
//! A name that is not a DICOM attribute is rejected, because ignoring it would answer a different question. An
//! attribute that the catalogue lacks is ignored, as the standard requires, and reported in a warning.

use std::collections::BTreeSet;

use tessera_site::catalogue::{Description, StudyRecord};
use tessera_site::message;
use tessera_site::text::{Message, wording};

use super::attributes::{
    self, Attribute, ISSUER_OF_PATIENT_ID, Level, MODALITIES_IN_STUDY, MODALITY, PATIENT_ID, SERIES_DATE, SERIES_TIME,
    STUDY_DATE, STUDY_TIME, TagNumber,
};
use super::matching::{DateRange, Rule, date_and_time_match};
use super::{QueryError, Warning};

/// The most results on one page.
const RESULTS_MAX: usize = 1000;
/// The most open studies in a query for priors.
pub(super) const OPEN_STUDIES_MAX: usize = 16;

#[derive(Clone)]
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
    /// Matches a range of times on each day, as C-FIND does unless combined matching was negotiated.
    pub separate_date_and_time: bool,
    /// Omits the existence-only and hidden studies of a patient's history, even if the user has opened them.
    pub omits_concealed: bool,
    /// The identifier whose history is looked up, if the caller has resolved the patient ID and issuer itself.
    pub history_of: Option<String>,
    /// Lets a program look up the history for this clinician of an open encounter; if empty, for the only one.
    pub for_clinician: Option<String>,
    /// Selects only studies that have a report.
    pub only_with_reports: bool,
    /// The names of ignored conditions, for a warning.
    pub unmatched: Vec<String>,
    /// The names of requested attributes that the results lack, for a warning.
    pub not_catalogued: Vec<String>,
    /// The names of ignored options, for a warning.
    pub unsupported: Vec<String>,
    /// The studies that are open in the viewer. Empty in a standard search.
    priors_of: BTreeSet<String>,
    /// The conditions as they were given, for the audit trail.
    pub(super) terms: Vec<Message>,
}

impl Default for Query {
    fn default() -> Self {
        Self {
            conditions: Vec::new(),
            limit: RESULTS_MAX,
            offset: 0,
            separate_date_and_time: false,
            omits_concealed: false,
            history_of: None,
            for_clinician: None,
            only_with_reports: false,
            unmatched: Vec::new(),
            not_catalogued: Vec::new(),
            unsupported: Vec::new(),
            priors_of: BTreeSet::new(),
            terms: Vec::new(),
        }
    }
}

/// A condition on the attribute with this keyword or tag, for the audit trail.
pub fn audit_term(name: &str, value: &str) -> Message {
    let keyword = attributes::tag_of(name).map_or_else(|| name.to_owned(), attributes::keyword);
    message!("{}={}", wording(&keyword), value.trim_end())
}

impl Query {
    /// Adds a condition on the attribute with this keyword or hexadecimal tag. With `fuzzy`, a person name matches on
    /// any part.
    pub fn add_condition(&mut self, name: &str, value: &str, fuzzy: bool) -> Result<(), QueryError> {
        // The catalogue has no attributes from inside sequences.
        if name.contains('.') && name.split('.').all(|part| attributes::tag_of(part).is_some()) {
            self.ignore(name, value);
            return Ok(());
        }
        let tag = attributes::tag_of(name).ok_or_else(|| QueryError::UnknownAttribute(name.to_owned()))?;
        self.add(tag, name, value, fuzzy)
    }

    /// Adds a condition as C-FIND states it.
    pub fn add_tag(&mut self, tag: TagNumber, value: &str) -> Result<(), QueryError> {
        self.add(tag, &attributes::keyword(tag), value, false)
    }

    /// Adds a condition that must hold, or must fail, besides any earlier one on the same attribute.
    pub fn require(&mut self, tag: TagNumber, value: &str, holds: bool) -> Result<(), QueryError> {
        let mut alone = Self::default();
        alone.add_tag(tag, value)?;
        for Condition { tag, rule } in alone.conditions {
            self.conditions.push(Condition { tag, rule: if holds { rule } else { Rule::Not(Box::new(rule)) } });
        }
        self.terms.extend(alone.terms.into_iter().map(|term| if holds { term } else { message!("excluding {term}") }));
        self.unmatched.extend(alone.unmatched);
        Ok(())
    }

    fn add(&mut self, tag: TagNumber, name: &str, value: &str, fuzzy: bool) -> Result<(), QueryError> {
        let Some(known) = attributes::attribute(if tag == MODALITIES_IN_STUDY { MODALITY } else { tag }) else {
            self.ignore(name, value);
            return Ok(());
        };
        let rule = attributes::rule(tag, known.vr, value, fuzzy);
        let rule = rule.map_err(|problem| QueryError::InvalidValue { attribute: name.to_owned(), problem })?;
        let Some(rule) = rule else { return Ok(()) };
        self.terms.push(audit_term(name, value));
        match (self.conditions.iter_mut().find(|earlier| earlier.tag == tag), rule) {
            // Some clients send a list as one parameter for each value.
            (Some(Condition { rule: Rule::OneOf(values), .. }), Rule::OneOf(more)) => values.extend(more),
            (_, rule) => self.conditions.push(Condition { tag, rule }),
        }
        Ok(())
    }

    fn ignore(&mut self, name: &str, value: &str) {
        if !matches!(value.trim(), "" | "*") {
            self.terms.push(audit_term(name, value));
            self.unmatched.push(name.to_owned());
        }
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
        self.terms.extend(open_studies.iter().map(|uid| message!("priors of {uid}")));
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
        match self.rule(STUDY_DATE) {
            Some(Rule::Dates(range)) => Some(range),
            _ => None,
        }
    }

    pub(super) fn matches_study(&self, study: &StudyRecord) -> bool {
        self.matches(&study.description, Level::Study) && self.matches_modalities(study.modalities.iter())
    }

    /// Whether the conditions on attributes of exactly this level hold.
    pub(super) fn matches(&self, description: &Description, level: Level) -> bool {
        self.matches_except(description, level, &[])
    }

    /// Like [`Self::matches`], for a study that is already known to be the patient's, perhaps under another ID.
    pub(super) fn matches_except_patient(&self, description: &Description, level: Level) -> bool {
        self.matches_except(description, level, &[PATIENT_ID, ISSUER_OF_PATIENT_ID])
    }

    fn matches_except(&self, description: &Description, level: Level, ignored: &[TagNumber]) -> bool {
        let mut conditions = self.conditions_at(level).filter(|(condition, _)| !ignored.contains(&condition.tag));
        conditions.all(|(Condition { tag, rule }, attribute)| {
            let value = attribute.text(description);
            match *tag {
                _ if self.separate_date_and_time => rule.matches(&value),
                STUDY_TIME => date_and_time_match(self.rule(STUDY_DATE), Some(rule), &description.study_date, &value),
                SERIES_TIME => {
                    date_and_time_match(self.rule(SERIES_DATE), Some(rule), &description.series_date, &value)
                }
                _ => rule.matches(&value),
            }
        })
    }

    /// Whether every study within [`Self::dates`] matches.
    pub(super) fn has_only_dates(&self) -> bool {
        !self.only_with_reports
            && matches!(self.conditions[..], [] | [Condition { tag: STUDY_DATE, rule: Rule::Dates(_) }])
    }

    /// Whether a study with these modalities matches. The series attribute Modality counts too, because users enter it.
    pub(super) fn matches_modalities<'a>(&self, modalities: impl Iterator<Item = &'a String> + Clone) -> bool {
        let mut conditions = self.conditions.iter().filter(|it| matches!(it.tag, MODALITIES_IN_STUDY | MODALITY));
        conditions.all(|condition| match &condition.rule {
            Rule::Not(rule) => !modalities.clone().any(|modality| rule.matches(modality)),
            rule => modalities.clone().any(|modality| rule.matches(modality)),
        })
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
        if !self.unsupported.is_empty() {
            warnings.push(Warning::Unsupported(self.unsupported.clone()));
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
