//! What is wrong with a message, in the terms of the ERR segment.

/// Error conditions of HL7 table 0357.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Accepted = 0,
    SegmentSequence = 100,
    FieldMissing = 101,
    DataType = 102,
    TableValue = 103,
    UnsupportedType = 200,
    UnsupportedEvent = 201,
    UnsupportedProcessing = 202,
    UnsupportedVersion = 203,
    UnknownKey = 204,
    DuplicateKey = 205,
    Internal = 207,
}

impl Condition {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Accepted => "Message accepted",
            Self::SegmentSequence => "Segment sequence error",
            Self::FieldMissing => "Required field missing",
            Self::DataType => "Data type error",
            Self::TableValue => "Table value not found",
            Self::UnsupportedType => "Unsupported message type",
            Self::UnsupportedEvent => "Unsupported event code",
            Self::UnsupportedProcessing => "Unsupported processing id",
            Self::UnsupportedVersion => "Unsupported version id",
            Self::UnknownKey => "Unknown key identifier",
            Self::DuplicateKey => "Duplicate key identifier",
            Self::Internal => "Application internal error",
        }
    }

    pub(crate) fn is_unsupported(self) -> bool {
        (200..=203).contains(&(self as u16))
    }
}

/// An error, or a warning if its condition is [`Condition::Accepted`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{text}", if location.is_empty() { String::new() } else { format!("{location}: ") })]
pub struct Fault {
    pub condition: Condition,
    /// Such as `PID-3`, `PID` or nothing.
    pub location: String,
    /// The cause and its remedy.
    pub text: String,
}

impl Fault {
    pub fn new(condition: Condition, location: impl ToString, text: impl ToString) -> Self {
        Self { condition, location: location.to_string(), text: text.to_string() }
    }

    pub fn warning(location: impl ToString, text: impl ToString) -> Self {
        Self::new(Condition::Accepted, location, text)
    }

    pub(crate) fn missing_segment(name: &str) -> Self {
        Self::new(Condition::SegmentSequence, name, "this segment is required; add it")
    }
}
