//! Signatures as notes of their signer, which release 0.2 stores and passes on. They therefore reach the sites that have
//! the report, and return with the log after a restore. Each ends with a line break, as no user's note can.

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{decode, encode};
use tessera_pki::Signature;

use super::super::wire::{Digest, Entry, Event};

const ANNOUNCEMENT: &str = "【证书签名】报告的证书签名将随后送达。\n";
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
pub(super) fn announcement() -> Event {
    Event::Note { text: ANNOUNCEMENT.into(), key_image: None }
}

fn payload(entry: &Entry) -> Option<&str> {
    let Event::Note { text, key_image: None } = &entry.event else { return None };
    text.strip_prefix(HEADING)?.strip_suffix('\n')
}

impl Entry {
    /// Whether it carries or announces a certificate signature.
    pub fn is_signature(&self) -> bool {
        payload(self).is_some() || matches!(&self.event, Event::Note { text, .. } if text == ANNOUNCEMENT)
    }
}

impl Envelope {
    pub fn of(entry: &Entry) -> Option<Self> {
        decode("signature", &BASE64.decode(payload(entry)?.as_bytes()).ok()?, ENVELOPE_BYTES_MAX).ok()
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
