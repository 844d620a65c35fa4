//! Narrows a list of cases.

use tessera_clinical::consultation::{Duty, Urgency};

use crate::features::consultation::Case;

/// An empty field matches every case.
#[derive(Clone, Default)]
pub struct CaseFilter {
    /// Part of the patient's name or ID, or of the accession number. Or the case number.
    pub patient: String,
    /// The requesting site's ID.
    pub site: String,
    pub modality: String,
    pub specialty: String,
    pub urgency: Option<Urgency>,
    pub duty: Option<Duty>,
}

/// Without case, blanks and the separators of a DICOM name.
pub(crate) fn folded(text: &str) -> String {
    text.chars().filter(|c| *c != '^' && !c.is_whitespace()).flat_map(char::to_lowercase).collect()
}

/// The month and the hyphens are optional. A shorter part would match other patients' cases by chance.
fn has_number(case: &Case, typed: &str) -> bool {
    let (number, typed) = (folded(&case.number()), typed.replace('-', ""));
    number.replace('-', "") == typed || number.split_once('-').is_some_and(|it| it.1.replace('-', "") == typed)
}

impl CaseFilter {
    pub(crate) fn matches(&self, case: &Case) -> bool {
        let (state, study, patient) = (&case.state, case.state.study(), folded(&self.patient));
        let names = [&state.patient.name, &state.patient.id, &study.accession];
        let is_modality = |it: &String| {
            it.eq_ignore_ascii_case(&self.modality) || (it == "CR" && self.modality.eq_ignore_ascii_case("DX"))
        };
        let lead = state.assignments.iter().rfind(|it| it.offer.seat == 0);
        (self.site.is_empty() || self.site == state.owner().as_str())
            && (self.modality.is_empty() || study.modalities.iter().any(is_modality))
            && (self.specialty.is_empty() || self.specialty == state.request.specialty)
            && self.urgency.is_none_or(|it| it == state.request.urgency)
            && self.duty.is_none_or(|duty| lead.is_some_and(|it| it.offer.duty == duty))
            && (patient.is_empty()
                || names.iter().any(|it| folded(it).contains(&patient))
                || has_number(case, &patient))
    }
}
