//! Reads and writes reports: structured reports (PS3.3 A.35) and encapsulated PDF (PS3.3 A.45.1).

mod bitmap;
mod codes;
pub(crate) mod picture;
mod reader;
mod signed;
mod standing;
#[cfg(test)]
mod tests;
mod tree;
pub mod typeset;
pub(crate) mod writer;

pub use codes::{affirmed_values, coded_values};
pub use picture::{PictureError, Pictures};
pub use reader::{read, read_findings};
pub use signed::{Signed, write_signed, write_signed_pdf};
pub use standing::{Appraisal, Standing, appraise, standing};
pub use writer::{write, write_replacing};

use crate::walk::WalkError;

pub const BASIC_TEXT_SR: &str = "1.2.840.10008.5.1.4.1.1.88.11";
pub const ENCAPSULATED_PDF: &str = "1.2.840.10008.5.1.4.1.1.104.1";

/// The longest text that is written. A longer one is cut when it is read, and says so.
pub const TEXT_BYTES_MAX: usize = 1 << 20;
pub const PDF_BYTES_MAX: usize = 64 << 20;
/// A title is a code meaning (LO) and an author is a person name (PN).
pub const NAME_CHARACTERS_MAX: usize = 64;

#[derive(Clone, PartialEq, Eq)]
pub enum Content {
    Text(String),
    Pdf(Vec<u8>),
}

/// A report. It holds personal data, so there is no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Document {
    pub title: String,
    pub author: String,
    /// `YYYY-MM-DD HH:MM`, only the date if the time of day is unknown, or empty.
    pub time: String,
    pub content: Content,
}

impl Content {
    /// The SOP class of the object that [`write()`] makes of it.
    pub fn sop_class(&self) -> &'static str {
        match self {
            Self::Text(_) => BASIC_TEXT_SR,
            Self::Pdf(_) => ENCAPSULATED_PDF,
        }
    }
}

/// The patient and study that a report belongs to, with values as DICOM has them.
#[derive(Clone, Default)]
pub struct Subject {
    pub study_uid: String,
    pub patient_id: String,
    pub issuer: String,
    pub patient_name: String,
    pub sex: String,
    pub birth_date: String,
    pub study_date: String,
    pub study_time: String,
    pub study_id: String,
    pub accession: String,
    pub study_description: String,
    pub referring_physician: String,
    pub institution: String,
}

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("the report is malformed: {0}")]
    Malformed(#[from] WalkError),
    #[error("the object is neither a structured report nor an encapsulated PDF")]
    NotAReport,
    #[error("the document is not a PDF file; export it as PDF or attach its text")]
    NotAPdf,
    #[error("the report is empty")]
    Empty,
    #[error("the report's {part} is larger than {} MiB; attach a smaller one", bytes_max >> 20)]
    TooLarge { part: &'static str, bytes_max: usize },
    #[error("the {field} has more than {characters_max} characters; shorten it")]
    TooLong { field: &'static str, characters_max: usize },
    #[error("the {field} contains a backslash or a control character; remove it")]
    InvalidCharacter { field: &'static str },
    #[error("the text contains control characters; attach plain text or a PDF file")]
    NotPlainText,
    #[error("the report's time must have the form YYYY-MM-DD HH:MM")]
    InvalidTime,
    #[error("the report's {field} is not a valid UID")]
    InvalidUid { field: &'static str },
}
