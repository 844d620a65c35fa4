//! Leaves out the documents that a message shows to be a parent's, by the mother's identifier or the patient's age.

use tessera_policy::Identifier;
use tessera_policy::internal::{Age, is_placeholder_number};

use crate::message::{Group, Segment};
use crate::values::timestamp;
use crate::{Condition, Fault, FieldPath, Message, Patient, Profile, observation};

/// LOINC's code for an observation of the patient's age.
pub const AGE_CODE: &str = "30525-0";
const REPORTED_AGE_CODE: &str = "21612-7";
/// The field of PID with the mother's identifiers.
const MOTHER: usize = 21;
/// Of an age that is quoted.
const QUOTED_CHARS_MAX: usize = 16;

/// The warning that a document was left out.
pub fn parents_document() -> Fault {
    let text = "the number may be the mother's, by the patient's age or PID-21, so it was not linked; send the \
        child's own number, or correct an adult's age";
    Fault::warning("PID", text)
}

/// The age that a message states for its patient, and how it is written there.
pub fn stated_age(message: &Message) -> Option<(Age, String)> {
    written_age(&message.body())
}

pub(crate) fn is_age(segment: Segment<'_>) -> bool {
    segment.name() == "OBX" && [AGE_CODE, REPORTED_AGE_CODE].contains(&segment.field(3).value().as_str())
}

fn written_age(group: &Group<'_>) -> Option<(Age, String)> {
    let stated = group.all("OBX").find(|segment| is_age(*segment))?;
    let mut written = observation::value(stated);
    let unit = observation::unit(stated);
    let age = Age::with_unit(&written, &unit)?;
    if Age::read(&written) != Some(age) {
        written.push_str(&unit);
    }
    let quoted = written.trim().chars().filter(|letter| !letter.is_control()).take(QUOTED_CHARS_MAX).collect();
    Some((age, quoted))
}

/// Empty if the sender is known to use the field for the patient's own numbers.
fn mothers_numbers(group: &Group<'_>, profile: &Profile) -> Vec<String> {
    let is_mothers_field = |path: &FieldPath| path.segment == "PID" && path.field == MOTHER;
    if profile.patient_id.iter().chain(&profile.resident_id).any(is_mothers_field) {
        return Vec::new();
    }
    let numbers = group.field("PID", MOTHER).repetitions().map(|number| number.value());
    numbers.filter(|number| !is_placeholder_number(number)).collect()
}

/// Refuses a patient under the mother's patient ID, whose orders and visits would open her history.
pub(crate) fn separate_from_parent(
    patient: &mut Patient,
    group: &Group<'_>,
    profile: &Profile,
    warnings: &mut Vec<Fault>,
) -> Result<(), Fault> {
    // A result links no document.
    if group.field("MSH", 9).code().starts_with("ORU") {
        return Ok(());
    }
    let mothers = mothers_numbers(group, profile);
    if mothers.contains(&patient.id) {
        let text = "the patient ID is also the mother's; give the child its own";
        return Err(Fault::new(Condition::DuplicateKey, "PID-21", text));
    }
    let age = written_age(group).map(|(age, _)| age);
    let year = timestamp(&group.field("MSH", 7).value()).and_then(|time| time[..4].parse().ok());
    let is_parents = |written: &str| {
        let Ok(document) = Identifier::parse(written) else { return false };
        let is_same = |number: &String| {
            Identifier::new(document.kind(), document.issuer().clone(), number).is_ok_and(|other| other == document)
        };
        mothers.iter().any(is_same) || age.is_some_and(|age| age.suggests_parent(&document, year))
    };
    let count = patient.documents.len();
    patient.documents.retain(|document| !is_parents(document));
    if patient.documents.len() < count {
        warnings.push(parents_document());
    }
    Ok(())
}
