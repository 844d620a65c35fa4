//! Questions about pinned evidence, and their answers. They are postcard: append variants only.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::SiteId;
use tessera_consensus::keys::Signature;
use tessera_consensus::wire::{DecodeError, encode};
use tessera_federation::ContractId;
use tessera_federation::outbox::EVIDENCE_PIN_CONTEXT;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{MESSAGE_BYTES_MAX, Topic};
use tessera_policy::Uid;

use crate::features::consultation::pins::{PINNED_OBJECTS_MAX, Promise, Reading};

pub(crate) const EVIDENCE: Topic = Topic(25);
pub(super) const PIECE_BYTES: u64 = 192 << 10;
pub(super) const USER_CHARS_MAX: usize = 128;

pub(super) type Hashes = BTreeSet<[u8; 32]>;

#[derive(Serialize, Deserialize)]
pub(crate) enum Question {
    /// From a reader to its holder.
    About(Box<Reading>, Wanted),
    /// To a reader, before a node is removed: whether it relies on this holder.
    Reliance(SiteId),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Wanted {
    /// Only a site to which the version was disclosed knows its hashes.
    Pin {
        contract: ContractId,
        hashes: Hashes,
        occasion: Occasion,
    },
    Piece {
        user: String,
        instance: Uid,
        offset: u64,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Occasion {
    Reported,
    /// The reader is about to drop the images.
    Dropping,
    /// It has dropped them.
    Relying,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Answer {
    Pinned(Box<Promise>, Signature),
    Piece(ByteBuf),
    /// Ask again at once.
    Busy,
    Later,
    /// The holder lacks the images, or has not agreed to keep them.
    Refused,
    Relies(bool),
}

pub(super) fn content_of(hashes: &Hashes) -> [u8; 32] {
    blake3::hash(Vec::from_iter(hashes.iter().copied()).as_flattened()).into()
}

pub(super) fn signed_bytes(promise: &Promise) -> Vec<u8> {
    [EVIDENCE_PIN_CONTEXT, &encode(promise)].concat()
}

impl Format for Question {
    const WHAT: &'static str = "question about evidence";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        let Self::About(_, wanted) = self else { return Ok(()) };
        let is_valid = match wanted {
            Wanted::Pin { hashes, .. } => (1..=PINNED_OBJECTS_MAX).contains(&hashes.len()),
            Wanted::Piece { user, .. } => user.chars().count() <= USER_CHARS_MAX && !user.contains(char::is_control),
        };
        if is_valid { Ok(()) } else { Self::invalid("its objects or its user are out of bounds") }
    }
}

impl Format for Answer {
    const WHAT: &'static str = "answer about evidence";
    const BYTES_MAX: usize = MESSAGE_BYTES_MAX;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}
