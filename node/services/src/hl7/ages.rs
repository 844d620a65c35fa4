//! Says whose age a message states, and for which day. Rows and SOAP calls become messages, so this covers them too.

use tessera_clinical::Day;
use tessera_hl7::internal::{parents_document, read_without_age, stated_age};
use tessera_hl7::{Condition, Event, Fault, Message, Patient, Profile, Reading, ReportStatus};
use tessera_policy::internal::{Age, is_placeholder_time};
use tessera_site::internal::AgeOutcome;
use tessera_site::message;

/// The age in a message.
pub struct MessageAge {
    pub age: Age,
    written: String,
    /// The message as it reads without the age, if a document was left out of it.
    reading_without: Option<Reading>,
}

impl MessageAge {
    pub fn read(message: &Message, profile: &Profile, reading: &Reading) -> Option<Self> {
        let (age, written) = stated_age(message)?;
        let lacks_document = reading.warnings.contains(&parents_document());
        let reading_without = if lacks_document { read_without_age(message, profile).ok() } else { None };
        Some(Self { age, written, reading_without })
    }

    /// The reading to apply, or the refusal. That quotes the age, which tells a child's message from its mother's.
    pub fn decide(self, outcome: AgeOutcome, reading: Reading) -> Result<Reading, Fault> {
        let age = self.written;
        let text = match outcome {
            AgeOutcome::Accepted => return Ok(reading),
            AgeOutcome::Overruled => return Ok(self.reading_without.unwrap_or(reading)),
            AgeOutcome::UnderParent => message!(
                "the stated age is {age}, and a newborn cannot share a patient ID with an adult; send the message \
                 again under the child's own, or remove the adult's number from the crosswalk; if the patient is the \
                 adult, confirm the real name and retry"
            ),
            AgeOutcome::OfMovedChild => message!(
                "the stated age is {age}, and the child's study was moved to another patient ID; send the message \
                 again under the child's own, or correct the age"
            ),
        };
        Err(Fault::new(Condition::DataType, "PID", text))
    }
}

/// The patient, and the earliest day that the message names. A withdrawal has neither, so that no age can hold it up.
pub(super) fn subject<'a>(event: &'a Event, sent: &str) -> Option<(&'a Patient, Option<Day>)> {
    let mut times = vec![sent];
    let patient = match event {
        Event::Patient(patient, _) => patient,
        Event::Orders(patient, orders) => {
            times.extend(orders.iter().map(|order| order.scheduled.as_str()));
            patient
        }
        Event::Reports(patient, reports) if !reports.iter().all(|report| is_void(report.status)) => {
            times.extend(reports.iter().map(|report| report.observed.as_str()));
            patient
        }
        Event::Results(patient, results) if !results.iter().all(|result| is_void(result.status)) => {
            times.extend(results.iter().map(|result| result.observed.as_str()));
            patient
        }
        _ => return None,
    };
    let days =
        times.into_iter().filter(|time| !is_placeholder_time(time)).filter_map(|time| Day::parse(time.get(..8)?));
    Some((patient, days.min()))
}

fn is_void(status: ReportStatus) -> bool {
    matches!(status, ReportStatus::Withdrawn | ReportStatus::Cancelled)
}

#[cfg(test)]
mod tests {
    use tessera_site::features::identity::IdentityError;

    use super::*;
    use crate::hl7::translate::fault_of;

    fn decided(age: &str, outcome: AgeOutcome) -> Result<Reading, Fault> {
        let text = format!(
            "MSH|^~\\&|HIS||||20260105090000||ADT^A08|1|P|2.5.1\rPID|||P1^^^^MR~000000198001010021^^^^NNCHN\r\
             OBX|1|NM|30525-0||{age}\r"
        );
        let message = Message::parse(text.as_bytes(), None).expect("a message");
        let profile = Profile::default();
        let reading = tessera_hl7::read_update(&message, &profile).expect("an update");
        MessageAge::read(&message, &profile, &reading).expect("an age").decide(outcome, reading)
    }

    #[test]
    fn an_overruled_age_leaves_no_document_out() {
        for (outcome, is_linked) in [(AgeOutcome::Accepted, false), (AgeOutcome::Overruled, true)] {
            let reading = decided("0", outcome).expect("a reading");
            assert_eq!(reading.warnings.contains(&parents_document()), !is_linked, "{outcome:?}");
            let Event::Patient(patient, _) = reading.event else { panic!("not a patient") };
            assert_eq!(patient.documents.len(), usize::from(is_linked), "{outcome:?}");
        }
    }

    #[test]
    fn a_refusal_quotes_the_age_and_advises_only_what_can_help() {
        for (age, outcome, quoted, may_confirm) in
            [("0", AgeOutcome::UnderParent, "0", true), ("3|d", AgeOutcome::OfMovedChild, "3d", false)]
        {
            let Err(fault) = decided(age, outcome) else { panic!("not refused") };
            assert_eq!(fault.condition, Condition::DataType);
            assert!(fault.text.starts_with(&format!("the stated age is {quoted},")), "{fault}");
            assert_eq!(fault.text.contains("confirm the real name"), may_confirm, "{fault}");
        }
    }

    #[test]
    fn a_newborns_refusal_has_the_released_condition() {
        assert_eq!(fault_of(IdentityError::NewbornUnderParent.into()).condition, Condition::DataType);
    }

    #[test]
    fn a_reports_age_is_that_at_its_examination() {
        for (observed, status, expected) in [
            ("20250604090000", "P", Some("20250604")),
            ("", "P", Some("20260105")),
            ("19000101000000", "P", Some("20260105")),
            ("20250604090000", "X", None),
        ] {
            let text = format!(
                "MSH|^~\\&|RIS||||20260105090000||ORU^R01|1|P|2.5.1\rPID|||P1^^^^MR\rOBX||NM|30525-0||3|d|||||F\r\
                 OBR||R1|||||{observed}|||||||||||||||||RAD|{status}\r"
            );
            let message = Message::parse(text.as_bytes(), None).expect("a message");
            assert!(stated_age(&message).is_some_and(|(age, _)| age.years() == 0));
            let event = tessera_hl7::read_update(&message, &Profile::default()).expect("a report").event;
            let day = subject(&event, "20260105090000").and_then(|(_, day)| day);
            assert_eq!(day.map(Day::compact).as_deref(), expected, "{observed} {status}");
        }
    }
}
