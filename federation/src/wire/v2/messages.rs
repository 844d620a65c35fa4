//! Requests from one site to another that bypass the ledger. The transport authenticates and encrypts them. The order
//! of variants is the wire order: append only.

use std::fmt;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::{LedgerSize, SiteId};
use tessera_policy::{BreakGlassReason, Confirmation, Identifier, Modality, Purpose, UserAssertion};

use crate::ids::{BreakGlassId, MessageId};
use crate::retrieve::wire::v1::{REFUSAL_REASONS_MAX, RefusalCode, StudyRef};
use crate::wire::{DecodeError, Format};

/// Identifiers by which one lookup names its patient.
pub const LOOKUP_IDENTIFIERS_MAX: usize = 4;
/// Studies in one reply.
pub const OFFERED_MAX: usize = 100;
pub const OFFERED_TEXT_CHARS_MAX: usize = 200;
const MODALITIES_MAX: usize = 16;
/// The revision of an offered manifest that no ledger record commits to.
pub const UNREGISTERED: u32 = u32::MAX;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRequest {
    Lookup(DirectLookup),
    Deliver(Message),
}

pub const MESSAGE_BYTES_MAX: usize = 256 * 1024;

/// Which service a message is for, and so the format of its body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Topic(pub u16);

impl Topic {
    /// A [`super::ReviewMessage`].
    pub const PEER_REVIEW: Self = Self(1);
    /// The logs of consultations.
    pub const CONSULTATION: Self = Self(2);
    /// Their attachments, which must not hold up the logs.
    pub const ATTACHMENT: Self = Self(3);
    /// A holder's recall of a disclosure. Release 0.2 refuses it as malformed.
    pub const RECALL: Self = Self(4);
    /// A restored site's request for what it has lost. Release 0.2 refuses it as malformed.
    pub const RESTORED: Self = Self(5);
    /// The answers to that request.
    pub const RETURNED: Self = Self(6);
}

/// A message that its sender repeats until the recipient has stored it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub id: MessageId,
    pub from: SiteId,
    pub to: SiteId,
    pub topic: Topic,
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Message({} from {} to {}, …)", self.id, self.from, self.to)
    }
}

/// Asks a holder for a patient's studies: in an emergency for all, otherwise for those the ledger does not describe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectLookup {
    pub holder: SiteId,
    pub user: UserAssertion,
    pub purpose: Purpose,
    #[serde(deserialize_with = "at_most::<_, _, LOOKUP_IDENTIFIERS_MAX>")]
    pub patient: Vec<Identifier>,
    /// The requester's certified size. The holder waits a moment to reach it.
    pub seen: LedgerSize,
    /// The user has an open encounter. It opens nothing here, but a rule may require one besides consent.
    pub has_encounter: bool,
    pub emergency: Option<Emergency>,
}

/// The notice of a break-glass case to the holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergency {
    pub case: BreakGlassId,
    pub reason: BreakGlassReason,
    pub confirmation: Confirmation,
}

/// A study that a holder describes. `study` is what a retrieval then asks for.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferedStudy {
    pub study: StudyRef,
    pub patient_name: String,
    pub sex: String,
    pub birth_date: String,
    pub study_date: String,
    pub description: String,
    #[serde(deserialize_with = "at_most::<_, _, MODALITIES_MAX>")]
    pub modalities: Vec<Modality>,
    pub objects: u32,
}

impl fmt::Debug for OfferedStudy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OfferedStudy({}, …)", self.study.record)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteReply {
    Studies {
        #[serde(deserialize_with = "at_most::<_, _, OFFERED_MAX>")]
        studies: Vec<OfferedStudy>,
        /// In an emergency: further studies, which the requester should telephone about.
        withheld: u32,
    },
    Refused {
        code: RefusalCode,
        /// Numbers of [`tessera_policy::ReasonCode`]s.
        #[serde(deserialize_with = "at_most::<_, _, REFUSAL_REASONS_MAX>")]
        reasons: Vec<u16>,
    },
    /// The message's effect is durable at the recipient.
    Delivered,
    /// The answer to a message whose topic is a question. Only a node that knows the topic gets one.
    Answered(serde_bytes::ByteBuf),
}

impl Format for SiteRequest {
    const WHAT: &'static str = "site request";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX + 8 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        match self {
            Self::Lookup(lookup) if lookup.patient.is_empty() => Self::invalid("a lookup must name a patient"),
            Self::Deliver(it) if it.body.len() > MESSAGE_BYTES_MAX => Self::invalid("a message has at most 256 KiB"),
            _ => Ok(()),
        }
    }
}

impl Format for SiteReply {
    const WHAT: &'static str = "site reply";
    const BYTES_MAX: usize = 512 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        let Self::Studies { studies, .. } = self else { return Ok(()) };
        let mut texts =
            studies.iter().flat_map(|it| [&it.patient_name, &it.sex, &it.birth_date, &it.study_date, &it.description]);
        match texts.any(|text| text.chars().count() > OFFERED_TEXT_CHARS_MAX) {
            true => Self::invalid("a study's attribute has more than 200 characters"),
            false => Ok(()),
        }
    }
}
