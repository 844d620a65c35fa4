//! The entries of a case's log, and the messages that carry them. Both are postcard, on the wire and on disk: append
//! variants only. They hold personal data, so there is no `Debug`.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use strum::{EnumString, IntoStaticStr};
use tessera_clinical::consultation::hosting::Mode;
use tessera_clinical::consultation::routing::{Merits, Obstacle};
use tessera_clinical::consultation::{Duty, Service, Title, Urgency};
use tessera_consensus::wire::DecodeError;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::MESSAGE_BYTES_MAX;
use tessera_policy::Uid;

pub use super::log::annotations::{Annotation, Return, SigningDisplay};
pub use crate::features::work_items::{Digest, Source, Study};

/// Random. An assignment and a critical finding have the ID of the entry that made them.
pub type EntryId = u64;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub site: SiteId,
    pub user: String,
    pub name: String,
    pub title: Option<Title>,
}

impl Person {
    pub fn is(&self, site: &SiteId, user: &str) -> bool {
        self.site == *site && self.user.to_lowercase() == user.trim().to_lowercase()
    }
}

/// As the study's images name them, with the best known sex and birth date.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patient {
    pub name: String,
    pub sex: String,
    pub birth_date: String,
    pub id: String,
    pub issuer: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub name: String,
    pub bytes: u32,
    pub hash: Digest,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Material {
    pub text: String,
    pub priors: Vec<Study>,
    pub attachments: Vec<Attachment>,
}

/// How the patient agreed to the consultation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case", ascii_case_insensitive)]
pub enum Agreement {
    /// Under a hosting contract, by the notice at registration.
    Notice,
    Verbal,
    SignedForm,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Keeps the ledger's hashes of the entries from being guessed.
    pub salt: [u8; 16],
    pub requester: Person,
    /// YYYYMM in the federation's time zone.
    pub month: u32,
    pub service: Service,
    pub urgency: Urgency,
    pub specialty: String,
    pub patient: Patient,
    pub study: Study,
    pub question: String,
    /// Its text is the history.
    pub material: Material,
    pub agreement: Agreement,
    pub department: String,
    pub phone: String,
    /// By seat.
    pub named: Vec<(SiteId, String)>,
    /// The number of seats. Seat 0 writes the report, and the others advise.
    pub panel: u8,
    pub accepts_associate: bool,
    pub hosting: Option<(SiteId, Mode)>,
    pub due: UnixMillis,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub seat: u8,
    pub duty: Duty,
    /// The expert's report is final.
    pub signs: bool,
    pub expert: Person,
    pub answer_by: UnixMillis,
    pub due: UnixMillis,
    pub fee_fen: u64,
    pub merits: Merits,
    pub excluded: Vec<(Obstacle, u32)>,
}

/// Why a seat has no expert.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vacancy {
    pub seat: u8,
    pub duty: Duty,
    pub excluded: Vec<(Obstacle, u32)>,
    /// The access rules' reasons.
    pub refusal: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    Unanswered,
    Late,
    Unreachable,
    AccessEnded,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Text {
    pub findings: String,
    pub impression: String,
    pub advice: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub assignment: EntryId,
    pub text: Text,
    /// Of a correction.
    pub reason: String,
    /// The content of the study that was read.
    pub read: Option<Digest>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyImage {
    pub study: Uid,
    pub series: Uid,
    pub instance: Uid,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StudyChange {
    /// The images are the same, and have a new reference.
    Renamed,
    ImagesAdded,
    Corrected,
    Withdrawn,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    Requested(Box<Request>),
    /// With the new deadline of the readings that waited for it.
    Supplemented(Material, UnixMillis),
    Assigned(Box<Offer>),
    Unassigned(Vacancy),
    Accepted(EntryId),
    /// With an obstacle if the expert's node declined.
    Declined {
        assignment: EntryId,
        obstacle: Option<Obstacle>,
        reason: String,
    },
    MaterialRequested {
        assignment: EntryId,
        text: String,
    },
    /// An assignment has missed a deadline. It stays open until another expert is found.
    Escalated(EntryId, Ending),
    Ended(EntryId, Ending),
    Overdue,
    Reported(Box<Report>),
    /// The requester has seen this version of the report.
    Received(u32),
    Reopened {
        reason: String,
        due: UnixMillis,
    },
    Cancelled {
        reason: String,
    },
    Note {
        text: String,
        key_image: Option<KeyImage>,
    },
    StudyChanged {
        change: StudyChange,
        study: Box<Study>,
        patient: Patient,
    },
    Critical {
        code: String,
        name: String,
        text: String,
        due: UnixMillis,
    },
    CriticalEscalated(EntryId),
    Acknowledged {
        finding: EntryId,
        note: String,
    },
    Phoned {
        finding: EntryId,
        to: String,
        at: UnixMillis,
        note: String,
    },
    /// Stands for an entry that a former participant does not need.
    Withheld,
    /// Needs protocol 3.
    Meeting(super::meetings::wire::MeetingEvent),
    /// Needs protocol 4.
    Priors(super::priors::PriorEvent),
    /// Needs protocol 4. Until then, the case's writer logs it as a text.
    Annotated(Annotation),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub id: EntryId,
    /// When it was done.
    pub at: UnixMillis,
    /// When the owner appended it.
    pub logged: UnixMillis,
    /// `None` for a node's own step.
    pub by: Option<Person>,
    pub event: Event,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// From the owner: the log from a position on.
    Entries {
        from: u32,
        entries: Vec<Entry>,
    },
    /// To the owner: an expert's step.
    Step(Box<Entry>),
    /// To the owner: the log is known only up to this position, as after a restore from backup.
    Resend(u32),
    /// To the owner.
    WantAttachment(Digest),
    AttachmentPart {
        hash: Digest,
        part: u32,
        bytes: ByteBuf,
    },
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseMessage {
    pub case: ConsultationId,
    pub body: Body,
}

impl Format for CaseMessage {
    const WHAT: &'static str = "consultation message";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}
