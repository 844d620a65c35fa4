//! Pads a tally and seals it to a regulator.
//!
//! A tally changes no replicated state, so it is the payload of a no-op command, which every protocol accepts.

use rand::CryptoRng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::keys::PublicKey;
use tessera_consensus::wire::v1::CommandBody;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{Lane, NodeId};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{SealingKey, open_sealed, seal_to};
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::HpkeSealed;

use crate::submission::CommandContext;

/// What fits into one sealed body.
pub(crate) const PADDED_BYTES_MAX: usize = 16_000;

/// Begins the command's payload, and names its format.
pub(crate) struct Label(pub &'static [u8]);

/// A 16-bit length, the content, and zeros up to `bytes`.
pub(crate) fn pad(content: &impl Serialize, bytes: usize) -> Vec<u8> {
    let encoded = encode(content);
    let mut padded = (encoded.len() as u16).to_be_bytes().to_vec();
    padded.extend(encoded);
    padded.resize(bytes.max(padded.len()), 0);
    padded
}

pub(crate) fn unpad<T: Serialize + DeserializeOwned>(padded: &[u8]) -> Option<T> {
    let (length, rest) = padded.split_first_chunk::<2>()?;
    decode("tally", rest.get(..usize::from(u16::from_be_bytes(*length)))?, PADDED_BYTES_MAX).ok()
}

impl Label {
    fn binding(&self, author: &NodeId) -> Vec<u8> {
        [self.0, encode(author).as_slice()].concat()
    }

    /// `None` if the regulator's key is unusable.
    pub fn seal(
        &self,
        author: &NodeId,
        regulator: &PublicKey,
        padded: &[u8],
        rng: &mut dyn CryptoRng,
    ) -> Option<Draft> {
        let sealed = seal_to(regulator, Envelope::Statistics, &self.binding(author), padded, rng).ok()?;
        let payload = [self.0, sealed.to_bytes().as_slice()].concat();
        Some(CommandContext::None.draft(Lane::Bulk, KIND_NOTHING, payload, None))
    }

    /// The content that a command seals to this key, if it has this format.
    pub fn open<T: Serialize + DeserializeOwned>(&self, sealing: &SealingKey, body: &CommandBody) -> Option<T> {
        let payload = body.public.strip_prefix(self.0).filter(|_| body.kind == KIND_NOTHING)?;
        let sealed = HpkeSealed::from_bytes(payload).ok()?;
        unpad(&open_sealed(sealing, Envelope::Statistics, &self.binding(&body.stream.node), &sealed).ok()?)
    }
}
