//! The messages of peer review. The order of variants is the wire order: append only.

use std::fmt;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::UserId;

use crate::ids::AssignmentId;
use crate::retrieve::wire::v1::StudyRef;
use crate::wire::{DecodeError, Format};

pub const REVIEW_TEXT_CHARS_MAX: usize = 2_000;
const LABEL_CHARS_MAX: usize = 200;

/// One study for one reviewer. It does not name the patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignmentTerms {
    pub id: AssignmentId,
    pub study: StudyRef,
    pub study_date: String,
    pub modality: String,
    pub reviewer_site: SiteId,
    pub reviewer: UserId,
    pub assigned: UnixMillis,
    pub expires: UnixMillis,
    /// The draw's seed, its first and last day, and how many studies it chose from.
    pub seed: String,
    pub from: String,
    pub until: String,
    pub population: u64,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// 0 to 3, for 甲 to 丁.
    pub grade: u8,
    /// Empty if there is nothing to rectify.
    pub problem: String,
    pub at: UnixMillis,
    /// Set exactly if there is a problem.
    pub due: Option<UnixMillis>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rectified {
    pub action: String,
    pub by: String,
    pub at: UnixMillis,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReviewMessage {
    /// From the holder, like `Cancelled` and `Rectified`.
    Assigned(Box<AssignmentTerms>),
    Cancelled(AssignmentId),
    /// The reviewer's site has no such quality reviewer.
    Declined(AssignmentId),
    Found(AssignmentId, Finding),
    Rectified(AssignmentId, Rectified),
}

impl ReviewMessage {
    pub fn assignment(&self) -> AssignmentId {
        match self {
            Self::Assigned(terms) => terms.id,
            Self::Cancelled(id) | Self::Declined(id) | Self::Found(id, _) | Self::Rectified(id, _) => *id,
        }
    }
}

impl fmt::Debug for ReviewMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReviewMessage({}, …)", self.assignment())
    }
}

impl Format for ReviewMessage {
    const WHAT: &'static str = "review message";
    const BYTES_MAX: usize = 16 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        let fits = |text: &String, max| text.chars().count() <= max;
        let is_valid = match self {
            Self::Assigned(it) => [&it.study_date, &it.modality, &it.seed, &it.from, &it.until]
                .into_iter()
                .all(|text| fits(text, LABEL_CHARS_MAX)),
            Self::Cancelled(_) | Self::Declined(_) => true,
            Self::Found(_, it) => {
                it.grade <= 3 && fits(&it.problem, REVIEW_TEXT_CHARS_MAX) && it.problem.is_empty() == it.due.is_none()
            }
            Self::Rectified(_, it) => fits(&it.action, REVIEW_TEXT_CHARS_MAX) && fits(&it.by, LABEL_CHARS_MAX),
        };
        if is_valid { Ok(()) } else { Self::invalid("a text is too long, or the finding is inconsistent") }
    }
}
