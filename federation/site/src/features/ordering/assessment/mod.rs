//! Assessments: which catalogue items a study is, how good its images are, and whether it has a report.
//!
//! - [`Standards`] loads the catalogue, the accreditation list, the settings and the quality rules in force
//! - [`Assessor`] checks and maps this node's studies as they arrive, and publishes the result in the ledger
//! - [`Mappings`] stores the sites' own mappings and the review list
//! - [`QualityReview`] has the operations of technologists and reviewers
//! - [`Published`] reads any site's assessments from the replica

mod assessor;
mod doses;
mod extents;
mod harvested;
mod mappings;
mod origin_evidence;
pub(crate) mod origin_review;
mod origins;
mod published;
mod publishing;
mod record;
mod remapping;
mod review;
mod scanners;
mod sharing;
mod standards;
mod worker;

use strum::{IntoStaticStr, VariantNames};

use crate::message;

pub use assessor::Assessor;
#[cfg(test)]
pub(crate) use extents::EXTENTS;
pub use mappings::{LocalMapping, Mappings, ReviewList, Unmapped};
#[cfg(test)]
pub(crate) use origins::forget_origin;
pub(crate) use origins::{is_origin_decision, is_outside};
pub use published::Published;
pub use record::{Assessment, Checked, GivenGrade, Inspection};
pub use review::{MappingChange, MappingTarget, QualityReview, Reviewed};
pub use standards::{Standards, Versioned};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "assessment.", serialize_all = "snake_case")]
pub enum AssessmentError {
    #[error("{}", message!("this node cannot load the {document} in force: {why}"))]
    Unloadable { document: &'static str, why: String },
    #[error("this hospital holds no study with this UID")]
    StudyNotFound,
    #[error("the study is still changing; try again when its images have arrived")]
    StillChanging,
    #[error(
        "the note has at most {} characters, and is required for 丁, for overriding a technical failure and for \
         changing a grade",
        review::NOTE_CHARS_MAX
    )]
    InvalidNote,
    #[error("the study has been graded {} times, which is the limit", review::GRADES_MAX)]
    TooManyGrades,
    #[error("{}", message!("{_0} is not the code or name of one catalogue item"))]
    UnknownItem(String),
    #[error("a mapping needs a text of 1 to {} characters, and at most 8 items", mappings::TEXT_CHARS_MAX)]
    InvalidMapping,
    #[error("choose mappings from the current list of those that can be shared")]
    NotShareable,
}
