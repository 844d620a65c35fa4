//! The file with which a partner lets an empty machine connect as the node that it replaces.
//!
//! Members admit only the transport keys that the ledger knows. The owner deposits its key with the partner, sealed
//! under the key of its recovery sheet. So neither the sheet nor the approval opens anything alone.

use std::io::Read;
use std::path::Path;

use anyhow::Context;
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use tessera_consensus::keys::PublicKey;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{FederationId, NodeId};

const HEADING: &str = "tessera-approval-1:";
const FILE_BYTES_MAX: u64 = 16 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) struct Approval {
    pub federation: FederationId,
    pub owner: NodeId,
    pub partner: NodeId,
    pub partner_name: String,
    pub sealed_identity: Vec<u8>,
    /// Each active node's transport key and addresses, because any of them may be the partner's relay.
    pub members: Vec<(NodeId, PublicKey, Vec<String>)>,
}

/// The object that holds the secret of this transport key.
pub(crate) fn identity_name(transport: &PublicKey) -> String {
    format!("identity/{}", hex::encode(transport.as_bytes()))
}

impl Approval {
    pub fn to_text(&self) -> String {
        let body = encode(self);
        format!("{HEADING}\n{}\n", BASE64.encode(&[&blake3::hash(&body).as_bytes()[..], &body].concat()))
    }

    /// Ignores the byte order mark and line breaks that editors and mail add.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let mut text = Vec::new();
        let read = std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut text));
        read.with_context(|| format!("cannot read the approval {}", path.display()))?;
        text.retain(u8::is_ascii_graphic);
        Self::parse(&text).with_context(|| {
            format!("{} is not an approval, or is damaged: ask the partner for a new one", path.display())
        })
    }

    fn parse(text: &[u8]) -> Option<Self> {
        let bytes = BASE64.decode(text.strip_prefix(HEADING.as_bytes())?).ok()?;
        let (_, body) = bytes.split_first_chunk::<32>().filter(|(hash, body)| blake3::hash(body) == **hash)?;
        decode("approval", body, body.len()).ok()
    }
}
