//! Governed documents. Their text travels in public parts and becomes replicated state, so a node that joins from a
//! snapshot or prunes its ledger still has it.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::wire::v1::PUBLIC_BYTES_MAX;
use tessera_consensus::{Hash, NodeId, SiteId};

use super::{VERSION, check_version};
use crate::wire::{DecodeError, Format};

pub const PART_BYTES_MAX: usize = 30 * 1024;
const PARTS_MAX: u8 = 16;
pub const DOCUMENT_BYTES_MAX: usize = PARTS_MAX as usize * PART_BYTES_MAX;
pub const NOTE_BYTES_MAX: usize = 1024;
/// Bounds the documents that a site can publish without approval.
const TYPES_MAX: u8 = 32;

/// Whose document it is, and who approves it. The order of variants is the wire order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Scope {
    /// Any member proposes it, and the core approves it.
    Federation,
    /// The site publishes it alone.
    Site(SiteId),
    /// The site proposes it, and the core approves it.
    SiteApproved(SiteId),
}

/// Names a document across its versions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Subject {
    /// What the text means, from 1 to 32. The machine does not interpret it.
    pub document_type: u8,
    pub scope: Scope,
}

/// Describes one proposed version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentHeader {
    pub subject: Subject,
    /// The newest version when it was written; 0 if there was none.
    pub replaces: u32,
    pub parts: u8,
    /// BLAKE3 of the whole text.
    pub text: Hash,
    pub note: String,
    /// Random, so that a withdrawn text can be proposed again.
    pub nonce: [u8; 16],
}

impl DocumentHeader {
    /// The proposal's ID. An approval names it, and so covers the text, the subject and the version replaced.
    pub fn id(&self, proposer: &NodeId) -> Hash {
        Hash::blake3(&[b"tessera/v2/document\0", &encode(proposer), &encode(self)])
    }
}

/// The parts of a document are submitted in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentPart {
    pub version: u8,
    pub header: DocumentHeader,
    /// From 0.
    pub part: u8,
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

impl DocumentPart {
    /// Divides a text of 1 to [`DOCUMENT_BYTES_MAX`] bytes into parts.
    pub fn split(
        subject: Subject,
        replaces: u32,
        text: &[u8],
        note: String,
        nonce: [u8; 16],
    ) -> Result<Vec<Self>, DecodeError> {
        if !(1..=DOCUMENT_BYTES_MAX).contains(&text.len()) {
            Self::invalid("a document must have 1 byte to 480 KiB")?;
        }
        let parts = text.len().div_ceil(PART_BYTES_MAX) as u8;
        let header = DocumentHeader { subject, replaces, parts, text: Hash::blake3(&[text]), note, nonce };
        let part = |(part, bytes): (u8, &[u8])| {
            let part = Self { version: VERSION, header: header.clone(), part, bytes: bytes.to_vec() };
            part.validate().map(|()| part)
        };
        (0..).zip(text.chunks(PART_BYTES_MAX)).map(part).collect()
    }
}

impl Format for DocumentPart {
    const WHAT: &'static str = "document part";
    const BYTES_MAX: usize = PUBLIC_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)?;
        let header = &self.header;
        if !(1..=TYPES_MAX).contains(&header.subject.document_type) {
            return Self::invalid("the document type must be 1 to 32");
        }
        if header.parts > PARTS_MAX || self.part >= header.parts || !(1..=PART_BYTES_MAX).contains(&self.bytes.len()) {
            return Self::invalid("a document has at most 16 parts of 1 byte to 30 KiB");
        }
        if header.note.len() > NOTE_BYTES_MAX { Self::invalid("the note has more than 1024 bytes") } else { Ok(()) }
    }
}

/// A core node approves a proposal, or its proposer withdraws it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentVote {
    pub version: u8,
    pub proposer: NodeId,
    pub proposal: Hash,
    pub approves: bool,
}

impl Format for DocumentVote {
    const WHAT: &'static str = "document vote";
    const BYTES_MAX: usize = 128;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}
