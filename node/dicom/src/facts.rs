//! The facts of an object as types. `dataset` fills them from bytes.
//!
//! What names or identifies a person does not show in `Debug`. Text is UTF-8, decoded by the object's verdict on
//! its character set, padding taken off; what the sender left out is empty.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::charset::{CharsetVerdict, Observation};
use super::identifiers::ReceivedUid;

/// A calendar date as DICOM writes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DicomDate {
    year: u16,
    month: u8,
    day: u8,
}

impl DicomDate {
    /// Parses `YYYYMMDD`, or year, month and day with any separators (`2024-05-06`, `2024/5/6`, `2024年5月6日`). A time
    /// of day after the date is ignored. Dates with the year last are refused, because day and month could be swapped.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim_matches(['\0', ' ']);
        let date = text.split([' ', 'T']).next().filter(|date| date.starts_with(|c: char| c.is_ascii_digit()))?;
        let numbers: Vec<&str> = date.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
        let (year, month, day) = match numbers[..] {
            [digits] if digits == date && matches!(digits.len(), 8 | 14) => {
                (&digits[..4], &digits[4..6], &digits[6..8])
            }
            [year, month, day] if year.len() == 4 && month.len() <= 2 && day.len() <= 2 => (year, month, day),
            _ => return None,
        };
        let date = Self { year: year.parse().ok()?, month: month.parse().ok()?, day: day.parse().ok()? };
        ((1..=12).contains(&date.month) && (1..=31).contains(&date.day)).then_some(date)
    }
}

impl fmt::Display for DicomDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}{:02}{:02}", self.year, self.month, self.day)
    }
}

/// A person name: the bytes as sent, and its groups as text.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PersonName {
    pub raw: Vec<u8>,
    pub alphabetic: String,
    pub ideographic: String,
    pub phonetic: String,
}

impl PersonName {
    /// All groups, as in a PN value.
    pub fn full(&self) -> String {
        let joined = [self.alphabetic.as_str(), &self.ideographic, &self.phonetic].join("=");
        joined.trim_end_matches('=').to_owned()
    }
}

impl fmt::Debug for PersonName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PersonName(redacted)")
    }
}

/// Whose examination, as the sender says.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PatientFacts {
    pub id: String,
    pub issuer: String,
    pub name: PersonName,
    pub sex: String,
    pub birth_date: Option<DicomDate>,
    pub age: String,
}

impl fmt::Debug for PatientFacts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PatientFacts(redacted)")
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StudyFacts {
    pub id: String,
    pub date: Option<DicomDate>,
    pub time: String,
    pub accession_number: String,
    pub description: String,
    pub referring_physician: PersonName,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SeriesFacts {
    pub modality: String,
    pub number: Option<i32>,
    pub description: String,
    pub body_part: String,
    pub laterality: String,
    pub protocol: String,
    pub institution: String,
    pub station: String,
    pub manufacturer: String,
    pub model: String,
    pub device_serial_number: String,
    pub date: Option<DicomDate>,
    pub time: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct InstanceFacts {
    pub number: Option<i32>,
    pub acquisition_date: Option<DicomDate>,
    pub acquisition_time: String,
    pub image_type: String,
    pub frames: u32,
    pub rows: Option<u16>,
    pub columns: Option<u16>,
    pub samples_per_pixel: Option<u16>,
    pub bits_allocated: Option<u16>,
    pub bits_stored: Option<u16>,
    pub pixel_representation: Option<u16>,
    pub photometric_interpretation: String,
    pub content_label: String,
}

/// Where the pixels are. Offsets are in bytes from the start of the (inflated) data set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PixelFacts {
    pub group: u16,
    pub element: u16,
    pub offset: u64,
    /// Bytes of the value; `None` when encapsulated.
    pub length: Option<u32>,
    /// Fragments without the offset table; 0 when native.
    pub fragments: u32,
}

/// What is wrong behind the UIDs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Damage {
    /// The walk ended in an error; the text says where.
    Broken { reason: String, truncated: bool },
    /// Sequences are nested deeper than the walker follows them.
    TooDeep,
    /// Native pixel data holds fewer bytes than rows, columns and frames ask for.
    ShortPixels { expected_bytes: u64, found_bytes: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectFacts {
    pub sop_class: ReceivedUid,
    pub sop_instance: ReceivedUid,
    pub study_instance: ReceivedUid,
    pub series_instance: ReceivedUid,
    pub patient: PatientFacts,
    pub study: StudyFacts,
    pub series: SeriesFacts,
    pub instance: InstanceFacts,
    pub pixels: Option<PixelFacts>,
    pub charset: CharsetVerdict,
    /// What the text proves about the sender's character set.
    pub charset_observation: Option<Observation>,
    pub damage: Option<Damage>,
}
