//! Assessments of studies, and the steps of recognition prompts.
//!
//! Their details are sealed under a [`StudyKey`](crate::blind::StudyKey), so whoever can read the study's record can
//! read them, and nobody can once that record is erased.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::{SiteId, UnixMillis};

use super::check_version;
use crate::ids::RecognitionId;
use crate::wire::v1::{HpkeSealed, REGULATORS_MAX, Sealed, Tag};
use crate::wire::{DecodeError, Format};

/// Assessments of one revision.
pub const ASSESSMENTS_MAX: u32 = 256;
pub const DEVICE_CHARS_MAX: usize = 80;
const ITEMS_MAX: usize = 8;
const CODE_BYTES_MAX: usize = 64;
/// A million yuan.
pub const PRICE_FEN_MAX: u64 = 100_000_000;

fn are_codes<'a>(mut codes: impl Iterator<Item = &'a String>) -> bool {
    codes.all(|code| code.len() <= CODE_BYTES_MAX)
}

fn is_month(month: u32) -> bool {
    (1000..=9999).contains(&(month / 100)) && (1..=12).contains(&(month % 100))
}

fn is_quality(result: Option<u8>, grade: Option<u8>) -> bool {
    result.is_none_or(|it| it <= 2) && grade.is_none_or(|it| it <= 3)
}

/// The sealed body of both kinds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TwoPartBody {
    pub version: u8,
    /// The details, under the study's key.
    pub for_readers: Option<Sealed>,
    /// The statistics, once for each regulator.
    #[serde(deserialize_with = "at_most::<_, _, REGULATORS_MAX>")]
    pub for_regulators: Vec<HpkeSealed>,
}

impl Format for TwoPartBody {
    const WHAT: &'static str = "two-part body";
    const BYTES_MAX: usize = 32 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        self.for_regulators.iter().try_for_each(HpkeSealed::validate)?;
        self.for_readers.iter().try_for_each(Sealed::validate)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssessmentPublic {
    pub version: u8,
    /// The study record.
    pub of: Tag,
    /// From 1. Each replaces the one before.
    pub number: u32,
}

impl Format for AssessmentPublic {
    const WHAT: &'static str = "assessment";
    const BYTES_MAX: usize = 128;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        if (1..=ASSESSMENTS_MAX).contains(&self.number) { Ok(()) } else { Self::invalid("the number must be 1 to 256") }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssessmentDetails {
    pub version: u8,
    /// Catalogue codes; none if the study is not mapped.
    #[serde(deserialize_with = "at_most::<_, _, ITEMS_MAX>")]
    pub items: Vec<String>,
    /// 0 to 2, for pass, warning and failure.
    pub result: Option<u8>,
    /// 0 to 3, for 甲 to 丁.
    pub grade: Option<u8>,
    pub has_report: bool,
}

impl Format for AssessmentDetails {
    const WHAT: &'static str = "assessment details";
    const BYTES_MAX: usize = 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        let is_valid = are_codes(self.items.iter()) && is_quality(self.result, self.grade);
        if is_valid { Ok(()) } else { Self::invalid("an item, the result or the grade is invalid") }
    }
}

/// Nothing in it names a patient or a member of staff.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssessmentStatistics {
    pub version: u8,
    pub site: SiteId,
    /// YYYYMM of the study.
    pub month: u32,
    pub modality: String,
    pub device: String,
    pub result: Option<u8>,
    pub grade: Option<u8>,
}

impl Format for AssessmentStatistics {
    const WHAT: &'static str = "assessment statistics";
    const BYTES_MAX: usize = 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        let fits = are_codes([&self.modality].into_iter()) && self.device.chars().count() <= DEVICE_CHARS_MAX;
        let is_valid = fits && is_month(self.month) && is_quality(self.result, self.grade);
        if is_valid { Ok(()) } else { Self::invalid("a value is out of range") }
    }
}

/// The order of variants is the wire order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PromptStep {
    Prompted,
    Viewed,
    /// With [`StudyKey::subject`](crate::blind::StudyKey::subject) of the study that was accepted or repeated.
    Decided([u8; 16]),
}

impl PromptStep {
    pub const fn number(self) -> u8 {
        match self {
            Self::Prompted => 0,
            Self::Viewed => 1,
            Self::Decided(_) => 2,
        }
    }
}

/// The ledger takes each step of a prompt once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepPublic {
    pub version: u8,
    pub prompt: RecognitionId,
    /// The ordering site.
    pub site: SiteId,
    pub step: PromptStep,
}

impl Format for StepPublic {
    const WHAT: &'static str = "recognition step";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecisionDetails {
    pub version: u8,
    pub at: UnixMillis,
    /// The code of the ordered item.
    pub item: String,
    /// The code of the reason for repeating; `None` for an acceptance.
    pub reason: Option<String>,
}

impl Format for DecisionDetails {
    const WHAT: &'static str = "decision details";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        if are_codes(self.reason.iter().chain([&self.item])) { Ok(()) } else { Self::invalid("a code is too long") }
    }
}

/// The order of variants is the wire order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DecisionStatistics {
    Accepted { price_fen: u64 },
    Repeated { reason: String, is_exempt: bool },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepStatistics {
    pub version: u8,
    /// YYYYMM of the prompt.
    pub month: u32,
    pub modality: String,
    pub decision: Option<DecisionStatistics>,
}

impl Format for StepStatistics {
    const WHAT: &'static str = "step statistics";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        let fits = match &self.decision {
            Some(DecisionStatistics::Accepted { price_fen }) => *price_fen <= PRICE_FEN_MAX,
            Some(DecisionStatistics::Repeated { reason, .. }) => reason.len() <= CODE_BYTES_MAX,
            None => true,
        };
        let is_valid = fits && is_month(self.month) && self.modality.len() <= CODE_BYTES_MAX;
        if is_valid { Ok(()) } else { Self::invalid("a value is out of range") }
    }
}
