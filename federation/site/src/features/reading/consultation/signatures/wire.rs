//! Signatures as entries of their signer. They therefore reach the sites that have the report, and return with the log
//! after a restore.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_pki::Signature;

use super::super::wire::{Annotation, Digest, Entry, Event};

/// In Base64, this still fits an entry.
pub(crate) const ENVELOPE_BYTES_MAX: usize = 64 * 1024;

/// The order of fields is part of the wire format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    pub version: u32,
    /// Selects among the statements that the report may have; it proves nothing.
    pub statement: Digest,
    container: Vec<u8>,
    revocation_lists: Vec<Vec<u8>>,
    timestamp: Option<Vec<u8>>,
}

/// Says that the signer's next entry, a report, is going to get a certificate signature.
pub(super) fn announcement(tag: &str) -> Event {
    Event::Annotated(Annotation::SignatureAnnounced { tag: tag.into() })
}

pub(super) fn announced_tag(entry: &Entry) -> Option<String> {
    let Annotation::SignatureAnnounced { tag } = &*entry.annotation()? else { return None };
    Some(tag.clone())
}

/// Says that the signer's node refused the signature that it obtained. That signature is not sent: without a
/// revocation list that is too large for an entry, it would pass.
pub(super) fn refusal(version: u32, fault: &str) -> Event {
    Event::Annotated(Annotation::SignatureRefused { version, fault: fault.into() })
}

/// The version and the fault's code.
pub(super) fn refused(entry: &Entry) -> Option<(u32, String)> {
    let Annotation::SignatureRefused { version, fault } = &*entry.annotation()? else { return None };
    Some((*version, fault.clone()))
}

impl Entry {
    /// Whether it carries, announces or refuses a certificate signature.
    pub fn is_signature(&self) -> bool {
        use Annotation::{SignatureAnnounced, SignatureRefused, Signed};
        matches!(self.annotation().as_deref(), Some(SignatureAnnounced { .. } | SignatureRefused { .. } | Signed(_)))
    }
}

impl Envelope {
    pub(crate) fn of(entry: &Entry) -> Option<Self> {
        let Annotation::Signed(envelope) = &*entry.annotation()? else { return None };
        Some((**envelope).clone())
    }

    /// Leaves out the largest revocation lists until it fits. `None` if it never does.
    pub(crate) fn event(version: u32, statement: Digest, signature: Signature) -> Option<Event> {
        let Signature { container, mut revocation_lists, timestamp } = signature;
        revocation_lists.sort_by_key(Vec::len);
        let mut this = Self { version, statement, container, revocation_lists, timestamp };
        while encode(&this).len() > ENVELOPE_BYTES_MAX {
            this.revocation_lists.pop()?;
        }
        Some(Event::Annotated(Annotation::Signed(Box::new(this))))
    }

    pub(crate) fn signature(self) -> Signature {
        Signature { container: self.container, revocation_lists: self.revocation_lists, timestamp: self.timestamp }
    }
}
