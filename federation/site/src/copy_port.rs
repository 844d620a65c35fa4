//! What de-identified copies and pinned evidence need from the pixel store. Every method may block.

use tessera_clinical::copy_options::{Findings, Options};
use tessera_clinical::deidentification::{KnownValues, Mask};
use tessera_federation::wire::v1::ManifestObject;

use crate::catalogue::ObjectRecord;
use crate::catalogue::copies::CopyId;
use crate::catalogue::deidentified::CopyKey;
use crate::ports::ImageError;

/// One holder's secret for one set.
#[derive(Clone)]
pub struct Secret(pub [u8; 32]);

impl Secret {
    pub(crate) fn number(&self, parts: &[&str]) -> u128 {
        let hash = blake3::keyed_hash(&self.0, parts.join("\0").as_bytes());
        hash.as_bytes().first_chunk().map_or(0, |it| u128::from_be_bytes(*it))
    }

    /// The UID that replaces an original one: a UUID of version 8 (PS3.5 B.2).
    pub fn uid(&self, original: &str) -> String {
        let random = self.number(&["uid", original]) & !((0xF << 76) | (0x3 << 62));
        format!("2.25.{}", random | (0x8 << 76) | (0x2 << 62))
    }
}

/// How one study is de-identified.
pub struct Job {
    pub copy: CopyKey,
    pub secret: Secret,
    pub pseudonym: String,
    pub shift_days: i32,
    pub known: KnownValues,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Stored { is_capture: bool },
    Unsupported,
    IdentifierFound,
}

/// An object that is arriving. Dropped, it leaves nothing.
pub trait Incoming: Send {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ImageError>;
    /// Stores and lists the object, unless it names another study than the copy.
    fn finish(self: Box<Self>) -> Result<(), ImageError>;
}

/// It lists what it stores with [`crate::catalogue::deidentified::put`].
pub trait CopyImages: Send + Sync {
    fn deidentify(&self, original: &ObjectRecord, job: &Job, masks: &[Mask]) -> Result<Outcome, ImageError>;
    fn read(&self, object: &ObjectRecord, offset: u64, bytes: u64) -> Result<Vec<u8>, ImageError>;
    fn receive(&self, copy: &CopyKey) -> Result<Box<dyn Incoming>, ImageError>;

    /// Like [`Self::deidentify`], with a project's options. The findings are empty unless the image was stored.
    fn deidentify_with(
        &self,
        original: &ObjectRecord,
        job: &Job,
        masks: &[Mask],
        _options: &Options,
    ) -> Result<(Outcome, Findings), ImageError> {
        let (outcome, mut findings) = (self.deidentify(original, job, masks)?, Findings::default());
        findings.is_capture = matches!(outcome, Outcome::Stored { is_capture: true });
        Ok((outcome, findings))
    }

    /// Does that for each of `originals`, and answers in their order. A store may work on several at once.
    fn deidentify_all(
        &self,
        originals: &[&ObjectRecord],
        job: &Job,
        masks: &[Mask],
        options: &Options,
    ) -> Result<Vec<(Outcome, Findings)>, ImageError> {
        originals.iter().map(|it| self.deidentify_with(it, job, masks, options)).collect()
    }

    /// Receives an object of a site's evidence copy, which it lists with [`crate::catalogue::evidence::put`].
    fn receive_evidence(
        &self,
        _of: &CopyKey,
        _copy: &CopyId,
        _listed: &ManifestObject,
    ) -> Result<Box<dyn Incoming>, ImageError> {
        Err(ImageError("this store takes no evidence back".into()))
    }
}
