//! Says whose age a message states, and for which day. Rows and SOAP calls become messages, so this covers them too.

use tessera_clinical::Day;
use tessera_hl7::{Event, Patient, ReportStatus};
use tessera_policy::internal::is_placeholder_time;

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
    use tessera_hl7::{Message, Profile};

    use super::*;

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
            assert!(tessera_hl7::internal::stated_age(&message).is_some_and(|age| age.years() == 0));
            let event = tessera_hl7::read_update(&message, &Profile::default()).expect("a report").event;
            let day = subject(&event, "20260105090000").and_then(|(_, day)| day);
            assert_eq!(day.map(Day::compact).as_deref(), expected, "{observed} {status}");
        }
    }
}
