//! Why an identity operation or a crosswalk row is refused.

use strum::{IntoStaticStr, VariantNames};
use tessera_policy::{Defect, Identifier, IdentifierKind};

use crate::ledger::ForeignRecord;
use crate::text::Coded;
use crate::{SiteError, message};

/// DICOM's limit for a patient ID and for each group of a name (PS3.5 table 6.2-1).
pub(crate) const TEXT_CHARS_MAX: usize = 64;

fn command_forms(identifiers: &[Identifier]) -> String {
    identifiers.iter().map(Identifier::reveal_command_form).collect::<Vec<_>>().join(", ")
}

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "identity.", serialize_all = "snake_case")]
pub enum IdentityError {
    #[error("{}", message!(
        "the {kind} number is mistyped: {}. Compare it with the patient's document", defect.coded()
    ))]
    Mistyped { kind: IdentifierKind, defect: Defect },
    #[error("{}", message!(
        "this {kind} number cannot identify a patient: {}. Enter the number on the patient's document", defect.coded()
    ))]
    NotIdentifying { kind: IdentifierKind, defect: Defect },
    #[error("{}", message!("this patient ID exists under several issuers; specify one of {}", command_forms(.0)))]
    AmbiguousPatientId(Vec<Identifier>),

    #[error("{}", message!("invalid identifier: {}", _0.coded()))]
    RowDefective(Defect),
    /// One such number in eleven has a right check digit by chance, and so have a few real ones.
    #[error("the number ends in 000, as after Excel's rounding, but its check digit is right")]
    RowMaybeRounded,
    #[error("{}", message!(
        "this patient also has a different {_0} identifier; neither is linked until one is removed"
    ))]
    RowDisputed(IdentifierKind),
    #[error("this row is not in the crosswalk")]
    RowNotFound,
    #[error("{}", message!("cannot store the row: {_0}"))]
    RowNotStored(Box<SiteError>),
    #[error("{}", message!("the row was removed, but its link was not: {_0}"))]
    LinkNotRemoved(ForeignRecord),
    #[error("{}", message!(
        "the merged patients have different {_0} identifiers; remove the wrong one from the crosswalk first"
    ))]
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
    #[error("{}", message!("this archive has no study {_0}; only the hospital that holds a study can change it"))]
    StudyNotFound(String),
    #[error("{}", message!("invalid {_0}: it must have at most {TEXT_CHARS_MAX} characters and no backslash"))]
    InvalidText(&'static str),
    #[error("{}", message!("invalid sex {_0:?}: enter M, F or O"))]
    InvalidSex(String),
    #[error("{}", message!("invalid birth date {_0:?}: enter it as YYYY-MM-DD"))]
    InvalidBirthDate(String),
    #[error("nothing to correct")]
    NothingToCorrect,
    #[error("{}", message!("cannot move the study to this patient ID: {}", _0.coded()))]
    InvalidMoveTarget(Defect),
    #[error("the study already has this patient ID")]
    SamePatientId,
    #[error("{}", message!("the study's name, sex or birth date contradict those of {_0}"))]
    MoveContradicts(String),
    #[error("{}", message!("no resend of study {_0} awaits review"))]
    NoResend(String),
    #[error("name the studies that are of one person")]
    NoStudies,
    #[error("{}", message!("study {_0} is not filed under the same patient as the first"))]
    OtherPatient(String),
    #[error("these studies do not contradict each other; name all studies of the conflict that are of one person")]
    NoConflict,
    #[error("the patient must be given by a patient ID of this hospital")]
    LocalIdRequired,
    #[error("this number is valid")]
    NothingToConfirm,
    #[error("{}", message!("this number cannot be confirmed: {}", _0.coded()))]
    NotConfirmable(Defect),
    #[error("{}", message!("the number is confirmed, but not linked: {_0}"))]
    ConfirmedNotLinked(Box<SiteError>),
    #[error("the patient is a newborn, and the number may be the mother's; give the child's own name and number")]
    RowOfNewborn,
    #[error(
        "a newborn cannot share a patient ID with an adult; give the child its own, or remove the adult's number from \
         the crosswalk; if the patient is the adult, confirm the real name and retry"
    )]
    NewbornUnderParent,
    #[error("only a name that reads as a newborn's, on an adult's document, needs confirming")]
    NoNameToConfirm,
    #[error("a name or birth date on record shows that the document is another person's")]
    NotHolder,
}
