//! Checks a message's header, and reads it as the event that its type names.

use crate::laboratory::{self, Observation};
use crate::message::Group;
use crate::{Charset, Condition, Fault, Merge, Message, Order, Patient, Profile, Report, Visit, adt, order, report};

/// The numbers and results that are wrong if they are cut.
const WHOLE_FIELDS: [(&str, &[usize]); 7] = [
    ("PID", &[2, 3]),
    ("MRG", &[1, 4]),
    ("PV1", &[19]),
    ("ORC", &[2, 3]),
    ("OBR", &[2, 3, 4, 18]),
    ("IPC", &[1]),
    ("OBX", &[5]),
];

#[derive(Clone, PartialEq, Eq)]
pub enum Event {
    Patient(Patient, Option<Visit>),
    Merges(Vec<Merge>),
    Orders(Patient, Vec<Order>),
    Reports(Patient, Vec<Report>),
    /// Laboratory and pathology results.
    Results(Patient, Vec<Observation>),
    /// A valid message that does not concern an image archive, and why.
    Ignored(&'static str),
}

pub struct Reading {
    pub event: Event,
    pub warnings: Vec<Fault>,
}

/// Refuses a message of which a part is missing or cannot be decoded.
fn require_whole(message: &Message, body: &Group<'_>) -> Result<(), Fault> {
    // Senders that miscount their separators put a later field into MSH-14.
    let pointer = body.field("MSH", 14).code();
    let is_pointer =
        !["", "0", "AL", "NE", "ER", "SU", "CHN"].contains(&pointer.as_str()) && Charset::named(&pointer).is_none();
    let is_continued = !body.field("DSC", 1).value().is_empty();
    if is_continued || (is_pointer && message.header.kind == "ORU") {
        let text = "this is a fragment of a message; send the whole message in one frame";
        return Err(Fault::new(Condition::SegmentSequence, if is_continued { "DSC-1" } else { "MSH-14" }, text));
    }
    if message.switches_charset() {
        return Err(Fault::new(Condition::TableValue, "MSH-18", "unsupported character set; send UTF-8 or GBK"));
    }
    for (name, positions) in WHOLE_FIELDS {
        if let Some(at) = positions.iter().find(|at| body.all(name).any(|it| it.field(**at).is_truncated())) {
            let text = "the value is marked as truncated; send all of it";
            return Err(Fault::new(Condition::DataType, format!("{name}-{at}"), text));
        }
    }
    Ok(())
}

/// Reads a null like an empty field.
pub fn read(message: &Message, profile: &Profile) -> Result<Reading, Fault> {
    read_body(message, message.body(), profile)
}

/// Like [`read`], but a value that the message removes from a patient, a visit or an order is [`crate::REMOVED`]. Among
/// the documents of a patient update, that stands for the resident ID number, or after `passport:` for the passport.
pub fn read_update(message: &Message, profile: &Profile) -> Result<Reading, Fault> {
    read_body(message, update_body(message), profile)
}

/// Like [`read_update`], as if the message stated no age.
pub fn read_without_age(message: &Message, profile: &Profile) -> Result<Reading, Fault> {
    let mut body = update_body(message);
    body.segments.retain(|segment| !crate::newborn::is_age(*segment));
    read_body(message, body, profile)
}

fn update_body(message: &Message) -> Group<'_> {
    let mut body = message.body();
    // A result only names its patient.
    body.marks_nulls = message.header.kind != "ORU";
    body
}

fn read_body(message: &Message, body: Group<'_>, profile: &Profile) -> Result<Reading, Fault> {
    let (header, mut warnings) = (&message.header, Vec::new());
    let is_receipt = header.kind == "ACK" && matches!(body.field("MSA", 1).code().as_str(), "AA" | "CA");
    let starts_link = body.segments.len() == 1 && matches!(body.field("MSH", 13).value().as_str(), "0" | "-1");
    if is_receipt || starts_link {
        return Ok(Reading { event: Event::Ignored("it only acknowledges a message or starts the link"), warnings });
    }
    if header.control_id.is_empty() {
        return Err(Fault::new(Condition::FieldMissing, "MSH-10", "send a message control ID"));
    }
    if matches!(header.processing.as_str(), "T" | "D") {
        let text = "training and debugging messages are not applied; send P";
        return Err(Fault::new(Condition::UnsupportedProcessing, "MSH-11", text));
    }
    if !header.version.is_empty() && !header.version.trim_start_matches(['v', 'V']).starts_with('2') {
        return Err(Fault::new(Condition::UnsupportedVersion, "MSH-12", "send HL7 version 2"));
    }
    require_whole(message, &body)?;
    // Version 2.1 names the event only in EVN.
    let event = if header.event.is_empty() { body.field("EVN", 1).code() } else { header.event.clone() };
    let event = match (header.kind.as_str(), event.as_str()) {
        ("ADT", event) => adt::read(&body, event, profile, &mut warnings)?,
        ("ORM" | "OMG" | "OMI", _) => order::read(&body, profile, &mut warnings)?,
        ("ORU", "R01" | "") if laboratory::applies(&body, profile) => laboratory::read(&body, profile, &mut warnings)?,
        ("ORU", "R01" | "") => report::read(&body, profile, &mut warnings)?,
        _ => {
            let text = "unsupported message type; send only ADT, ORM, OMG, OMI and ORU R01";
            return Err(Fault::new(Condition::UnsupportedType, "MSH-9", text));
        }
    };
    Ok(Reading { event, warnings })
}
