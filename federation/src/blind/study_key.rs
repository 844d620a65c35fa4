//! The key of what refers to one revision of a study. It derives from the salt in the study's record, so it needs no
//! request to the core, and erasing the record destroys it.

use rand::CryptoRng;
use tessera_consensus::wire::v1::Kind;
use zeroize::Zeroizing;

use super::{Binding, IdentifierKey, OpenError};
use crate::wire::Format;
use crate::wire::v1::{OprfSuite, Sealed};

pub struct StudyKey {
    key: IdentifierKey,
    subject: [u8; 16],
}

impl StudyKey {
    pub fn new(salt: &[u8; 16]) -> Self {
        let (mut secret, mut subject) = (Zeroizing::new([0; 64]), [0; 16]);
        let mut output = blake3::Hasher::new_derive_key("tessera v2 study key").update(salt).finalize_xof();
        output.fill(&mut *secret);
        output.fill(&mut subject);
        Self { key: IdentifierKey::new(OprfSuite::Ristretto255Sha512, 0, secret), subject }
    }

    /// Names the revision in public, without linking to its record.
    pub const fn subject(&self) -> [u8; 16] {
        self.subject
    }

    /// The associated data of a body: its command's kind and public part.
    pub fn binding(kind: Kind, public: &[u8]) -> [u8; 16] {
        let mut id = [0; 16];
        let mut hasher = blake3::Hasher::new_derive_key("tessera v2 body binding");
        hasher.update(&kind.0.to_be_bytes()).update(public).finalize_xof().fill(&mut id);
        id
    }

    pub fn seal(&self, kind: Kind, public: &[u8], details: &impl Format, rng: &mut dyn CryptoRng) -> Sealed {
        self.key.seal_format(Binding::id(kind, &Self::binding(kind, public)), details, rng)
    }

    pub fn open<T: Format>(&self, kind: Kind, public: &[u8], sealed: &Sealed) -> Result<T, OpenError> {
        self.key.open_format(Binding::id(kind, &Self::binding(kind, public)), sealed)
    }
}
