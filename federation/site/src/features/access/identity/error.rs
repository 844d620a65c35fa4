//! Why an identity operation or a crosswalk row is refused.

use strum::{IntoStaticStr, VariantNames};
use tessera_policy::{Defect, Identifier, IdentifierKind};

use super::decisions::TEXT_CHARS_MAX;
use crate::SiteError;
use crate::ledger::ForeignRecord;

fn command_forms(identifiers: &[Identifier]) -> String {
    identifiers.iter().map(Identifier::reveal_command_form).collect::<Vec<_>>().join(", ")
}

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "identity.", serialize_all = "snake_case")]
pub enum IdentityError {
    #[error("the {kind} number is mistyped: {defect}. Compare it with the patient's document")]
    Mistyped { kind: IdentifierKind, defect: Defect },
    #[error("this {kind} number cannot identify a patient: {defect}. Enter the number on the patient's document")]
    NotIdentifying { kind: IdentifierKind, defect: Defect },
    #[error("this patient ID exists under several issuers; specify one of {}", command_forms(.0))]
    AmbiguousPatientId(Vec<Identifier>),

    #[error("invalid identifier: {0}")]
    RowDefective(Defect),
    /// One such number in eleven has a right check digit by chance, and so have a few real ones.
    #[error("the number ends in 000, as after Excel's rounding, but its check digit is right")]
    RowMaybeRounded,
    #[error("this patient also has a different {0} identifier; neither is linked until one is removed")]
    RowDisputed(IdentifierKind),
    #[error("this row is not in the crosswalk")]
    RowNotFound,
    #[error("cannot store the row: {0}")]
    RowNotStored(Box<SiteError>),
    #[error("the row was removed, but its link was not: {0}")]
    LinkNotRemoved(ForeignRecord),
    #[error("the merged patients have different {0} identifiers; remove the wrong one from the crosswalk first")]
    MergeDisputed(IdentifierKind),
    #[error("the retired patient ID is already merged into another patient; undo that merge first")]
    AlreadyMerged,
    #[error("an operator has undone the merge of these patients; if they are one person, run `tessera merge allow`")]
    MergeUndone,
    #[error("no such merge was found; name the retired patient ID, as `tessera merge list` shows it")]
    NotMerged,
    #[error("the merge is still being undone; retry when the core is reachable")]
    UndoPending,

    #[error("another hospital on this node uses this patient ID, so only the node's operator can change it")]
    OtherSite,
    #[error("this archive has no study {0}; only the hospital that holds a study can change it")]
    StudyNotFound(String),
    #[error("invalid {0}: it must have at most {TEXT_CHARS_MAX} characters and no backslash")]
    InvalidText(&'static str),
    #[error("invalid sex {0:?}: enter M, F or O")]
    InvalidSex(String),
    #[error("invalid birth date {0:?}: enter it as YYYY-MM-DD")]
    InvalidBirthDate(String),
    #[error("nothing to correct")]
    NothingToCorrect,
    #[error("cannot move the study to this patient ID: {0}")]
    InvalidMoveTarget(Defect),
    #[error("the study already has this patient ID")]
    SamePatientId,
    #[error("the study's name, sex or birth date contradict those of {0}")]
    MoveContradicts(String),
    #[error("no resend of study {0} awaits review")]
    NoResend(String),
    #[error("name the studies that are of one person")]
    NoStudies,
    #[error("study {0} is not filed under the same patient as the first")]
    OtherPatient(String),
    #[error("these studies do not contradict each other; name all studies of the conflict that are of one person")]
    NoConflict,
    #[error("the patient must be given by a patient ID of this hospital")]
    LocalIdRequired,
    #[error("this number is valid")]
    NothingToConfirm,
    #[error("this number cannot be confirmed: {0}")]
    NotConfirmable(Defect),
    #[error("the number is confirmed, but not linked: {0}")]
    ConfirmedNotLinked(Box<SiteError>),
}
