//! Signatures as notes of their signer, which release 0.2 stores and passes on. They therefore reach the sites that have
//! the report, and return with the log after a restore. Each ends with a line break, as no user's note can.

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{decode, encode};
use tessera_pki::Signature;

use super::super::wire::{Digest, Entry, Event};

const ANNOUNCEMENT: &str = "【证书签名】报告的证书签名将随后送达。";
const REFUSAL: &str = "【证书签名】未通过验证，报告版本及原因：";
const FAULT_BYTES_MAX: usize = 32;
const HEADING: &str = "【证书签名】以下为签名数据，系统升级后自动验证：\n";
/// In Base64, this still fits an entry.
const ENVELOPE_BYTES_MAX: usize = 64 * 1024;

/// The order of fields is part of the wire format.
#[derive(Serialize, Deserialize)]
pub(super) struct Envelope {
    pub version: u32,
    /// Selects among the statements that the report may have; it proves nothing.
    pub statement: Digest,
    container: Vec<u8>,
    revocation_lists: Vec<Vec<u8>>,
    timestamp: Option<Vec<u8>>,
}

/// Says that the signer's next entry, a report, is going to get a certificate signature.
pub(super) fn announcement(tag: &str) -> Event {
    Event::Note { text: format!("{ANNOUNCEMENT}{tag}\n"), key_image: None }
}

pub(super) fn announced_tag(entry: &Entry) -> Option<&str> {
    payload(entry, ANNOUNCEMENT)
}

/// Says that the signer's node refused the signature that it obtained. That signature is not sent: without a
/// revocation list that is too large for an entry, it would pass.
pub(super) fn refusal(version: u32, fault: &str) -> Event {
    Event::Note { text: format!("{REFUSAL}{version} {fault}\n"), key_image: None }
}

/// The version and the fault's code.
pub(super) fn refused(entry: &Entry) -> Option<(u32, &str)> {
    let (version, fault) = payload(entry, REFUSAL)?.split_once(' ').filter(|it| it.1.len() <= FAULT_BYTES_MAX)?;
    Some((version.parse().ok()?, fault))
}

fn payload<'a>(entry: &'a Entry, heading: &str) -> Option<&'a str> {
    let Event::Note { text, key_image: None } = &entry.event else { return None };
    text.strip_prefix(heading)?.strip_suffix('\n')
}

impl Entry {
    /// Whether it carries, announces or refuses a certificate signature.
    pub fn is_signature(&self) -> bool {
        [HEADING, ANNOUNCEMENT, REFUSAL].into_iter().any(|heading| payload(self, heading).is_some())
    }
}

impl Envelope {
    pub fn of(entry: &Entry) -> Option<Self> {
        decode("signature", &BASE64.decode(payload(entry, HEADING)?.as_bytes()).ok()?, ENVELOPE_BYTES_MAX).ok()
    }

    /// Leaves out the largest revocation lists until it fits. `None` if it never does.
    pub fn event(version: u32, statement: Digest, signature: Signature) -> Option<Event> {
        let Signature { container, mut revocation_lists, timestamp } = signature;
        revocation_lists.sort_by_key(Vec::len);
        let mut this = Self { version, statement, container, revocation_lists, timestamp };
        while encode(&this).len() > ENVELOPE_BYTES_MAX {
            this.revocation_lists.pop()?;
        }
        Some(Event::Note { text: format!("{HEADING}{}\n", BASE64.encode(&encode(&this))), key_image: None })
    }

    pub fn signature(self) -> Signature {
        Signature { container: self.container, revocation_lists: self.revocation_lists, timestamp: self.timestamp }
    }
}
