//! The recall message. It is postcard, on the wire and on disk: append variants only.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::DecodeError;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::StudyRef;
use tessera_federation::wire::Format;
use tessera_policy::{Role, Title, UserId};

use crate::catalogue::copies::Closed;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Cause {
    Moved,
    Withdrawn,
    InDoubt,
    Unlinked,
    Revised,
    ReportWithdrawn,
    /// A mark, a hiding, an erasure or a rule change. They look alike, so that a mark does not betray itself.
    Restricted,
    /// In an emergency the holder's PACS could not confirm the study. It is only a warning, and closes nothing.
    Unconfirmed,
    ReportCorrected,
}

/// What the rules know of a user besides the name.
pub type Position = (Role, Option<Title>);

/// By what a doctor knows a study. It says nothing that the disclosure did not.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    pub patient_name: String,
    pub study_date: String,
    /// The modality and the description.
    pub examination: String,
    /// Only the user who asked may learn of it.
    pub is_private: bool,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recall {
    pub disclosure: DisclosureId,
    pub study: StudyRef,
    pub user: UserId,
    pub cause: Cause,
    pub label: Label,
    /// If there are any, the copy closes only to these: the holder's own rule file, which no other site has, refuses them.
    pub only_for: Vec<Position>,
}

impl Label {
    /// Leaves only the date, as after an erasure.
    pub(crate) fn redact(&mut self) {
        self.patient_name.clear();
        self.examination.clear();
    }
}

impl Format for Recall {
    const WHAT: &'static str = "recall";
    const BYTES_MAX: usize = 4 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

impl From<Cause> for Closed {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Moved => Self::Moved,
            Cause::Withdrawn => Self::Withdrawn,
            Cause::InDoubt | Cause::Unconfirmed => Self::InDoubt,
            Cause::Unlinked => Self::Unlinked,
            Cause::Revised => Self::Revised,
            Cause::ReportWithdrawn => Self::ReportWithdrawn,
            Cause::ReportCorrected => Self::ReportCorrected,
            Cause::Restricted => Self::Restricted,
        }
    }
}

impl From<Closed> for Cause {
    fn from(closed: Closed) -> Self {
        let told = [
            Self::Moved,
            Self::Withdrawn,
            Self::InDoubt,
            Self::Unlinked,
            Self::Revised,
            Self::ReportWithdrawn,
            Self::ReportCorrected,
        ];
        told.into_iter().find(|cause| Closed::from(*cause) == closed).unwrap_or(Self::Restricted)
    }
}
