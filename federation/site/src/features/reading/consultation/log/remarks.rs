//! What the owner's node says in a case's log about the patient's identity and about withdrawn reports.

use strum::IntoStaticStr;

use super::notes;
use crate::features::consultation::wire::{Annotation, Entry, Event};

/// Whether the study to report on is known to be the patient's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Identity {
    Undoubted,
    /// No other site may read it.
    InDoubt,
    /// It is still under review, but a clinician has confirmed the patient. It is read without priors.
    Confirmed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Remark<'a> {
    Doubt,
    /// By this clinician.
    Confirmed(&'a str),
    Resolved,
    /// The study is another patient's, who is not named.
    Moved,
    /// This version.
    ReportWithdrawn(u32),
    /// A restore lost the versions up to this one, so the next report has a higher number.
    VersionsLost(u32),
}

impl<'a> Remark<'a> {
    pub fn of(entry: &'a Entry) -> Option<Self> {
        Some(match *entry.annotation()? {
            Annotation::IdentityInDoubt => Self::Doubt,
            Annotation::PatientConfirmed { .. } => Self::Confirmed(notes::confirming_clinician(&entry.event)?),
            Annotation::IdentityResolved => Self::Resolved,
            Annotation::StudyMoved => Self::Moved,
            Annotation::ReportWithdrawn(version) => Self::ReportWithdrawn(version),
            Annotation::VersionsLost(version) => Self::VersionsLost(version),
            _ => return None,
        })
    }

    pub(crate) fn event(self) -> Event {
        Event::Annotated(match self {
            Self::Doubt => Annotation::IdentityInDoubt,
            Self::Confirmed(by) => Annotation::PatientConfirmed { by: by.into() },
            Self::Resolved => Annotation::IdentityResolved,
            Self::Moved => Annotation::StudyMoved,
            Self::ReportWithdrawn(version) => Annotation::ReportWithdrawn(version),
            Self::VersionsLost(version) => Annotation::VersionsLost(version),
        })
    }
}
