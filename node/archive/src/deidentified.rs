//! Writes and reads the bytes of de-identified copies, and of evidence that returns from its holder.
//!
//! Their receipts are those of copies, so crash recovery deletes an unlisted one and never files it as an own object.

use std::sync::Arc;

use tessera_base::workers;
use tessera_clinical::deidentification::Mask;
use tessera_consensus::wire::encode;
use tessera_dicom::dataset::DataSetError;
use tessera_dicom::deidentify::{DeidentifyError, Findings, Options, Recipe, deidentify_with};
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{EXPLICIT_LITTLE, TransferSyntax};
use tessera_federation::wire::v1::ManifestObject;
use tessera_site::catalogue::copies::CopyId;
use tessera_site::catalogue::deidentified::{self, CopyKey};
use tessera_site::catalogue::{ObjectRecord, Receipt, evidence};
use tessera_site::features::deidentified::port::{CopyImages, Incoming, Job, Outcome};
use tessera_site::ports::ImageError;
use tessera_storage::engine::Batch;
use tessera_storage::pixels::ObjectHash;

use crate::Archive;
use crate::correction::PackWriter;
use crate::ingest::charset_policy;

/// Images that are de-identified at once. Each waits until it is durable, and they share the disk's syncs.
const THREADS: usize = 8;
/// Larger images are done one by one, which bounds the memory.
const SLICE_BYTES_MAX: u64 = 3 << 20;
const SLICE_PIXELS_MAX: u32 = 1 << 20;

pub struct CopyStore(pub Arc<Archive>);

struct NewObject {
    archive: Arc<Archive>,
    copy: CopyKey,
    /// The evidence copy to list it in, unless it is de-identified.
    evidence_copy: Option<CopyId>,
    receipt: Receipt,
    writer: PackWriter,
}

fn failed(error: impl std::fmt::Display) -> ImageError {
    ImageError(format!("{error:#}"))
}

fn is_slice(object: &ObjectRecord) -> bool {
    let it = &object.description;
    let pixels = it.rows.saturating_mul(it.columns).saturating_mul(it.frames.max(1));
    let is_deflated = Uid::parse(&object.receipt.transfer_syntax).is_ok_and(|it| TransferSyntax::of(&it).is_deflated());
    object.size <= SLICE_BYTES_MAX && pixels <= SLICE_PIXELS_MAX && !is_deflated
}

impl NewObject {
    fn begin(archive: &Arc<Archive>, copy: &CopyKey) -> anyhow::Result<Self> {
        let site = copy.site.as_str().to_owned();
        let receipt =
            Receipt { fetched_from: Some(site.clone()), site, ..archive.receipt_here(&Uid::parse(EXPLICIT_LITTLE)?) };
        let writer = PackWriter(archive.pixels.begin_large(&encode(&receipt))?);
        Ok(Self { archive: archive.clone(), copy: copy.clone(), evidence_copy: None, receipt, writer })
    }

    fn store(self) -> anyhow::Result<()> {
        let Self { archive, copy, evidence_copy, receipt, writer } = self;
        let nothing_is_deleted = archive.keeping.blocking_read();
        let written = writer.0.finish()?;
        let listed = archive.describe_again(&written.hash, receipt).and_then(|object| {
            let it = &object.description;
            let is_valid = Uid::parse(&it.series).is_ok() && Uid::parse(&it.sop_instance).is_ok();
            anyhow::ensure!(is_valid && it.study == copy.uid, "the copy does not read back");
            let mut batch = Batch::new();
            match &evidence_copy {
                Some(id) => evidence::put(&mut batch, id, &object),
                None => deidentified::put(&mut batch, &copy, &object),
            }
            Ok(archive.submit(batch)?)
        });
        drop(nothing_is_deleted);
        if listed.is_err() {
            archive.forget_refused(None, &written.hash)?;
        }
        archive.pixels.settled(written.id);
        listed
    }
}

impl Incoming for NewObject {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ImageError> {
        self.writer.0.write(bytes).map_err(failed)
    }

    fn finish(self: Box<Self>) -> Result<(), ImageError> {
        self.store().map_err(failed)
    }
}

impl CopyImages for CopyStore {
    fn deidentify(&self, original: &ObjectRecord, job: &Job, masks: &[Mask]) -> Result<Outcome, ImageError> {
        self.deidentify_with(original, job, masks, &Options::default()).map(|it| it.0)
    }

    fn deidentify_with(
        &self,
        original: &ObjectRecord,
        job: &Job,
        masks: &[Mask],
        options: &Options,
    ) -> Result<(Outcome, Findings), ImageError> {
        let syntax = Uid::parse(&original.receipt.transfer_syntax).map_err(failed)?;
        let policy = charset_policy(original.receipt.character_set.as_deref());
        let facts = match ObjectFacts::read(self.0.source(original, &syntax), &TransferSyntax::of(&syntax), &policy) {
            Ok(facts) => facts,
            Err(DataSetError::Unreadable(error)) => return Err(failed(error)),
            Err(_) => return Ok((Outcome::Unsupported, Findings::default())),
        };
        let new_uid = |uid: &str| job.secret.uid(uid);
        let recipe = Recipe {
            new_uid: &new_uid,
            pseudonym: &job.pseudonym,
            shift_days: job.shift_days,
            known: &job.known,
            masks,
        };
        let (mut new, charset) = (NewObject::begin(&self.0, &job.copy).map_err(failed)?, facts.charset.used());
        let out = &mut new.writer;
        match deidentify_with(&|| Ok(self.0.source(original, &syntax)), &syntax, charset, &recipe, options, out) {
            Ok(found) => {
                new.store().map(|()| (Outcome::Stored { is_capture: found.is_capture }, found)).map_err(failed)
            }
            Err(DeidentifyError::Unsupported) => Ok((Outcome::Unsupported, Findings::default())),
            Err(DeidentifyError::IdentifierFound) => Ok((Outcome::IdentifierFound, Findings::default())),
            Err(DeidentifyError::Io(error)) => Err(failed(error)),
        }
    }

    fn deidentify_all(
        &self,
        originals: &[&ObjectRecord],
        job: &Job,
        masks: &[Mask],
        options: &Options,
    ) -> Result<Vec<(Outcome, Findings)>, ImageError> {
        let threads = if originals.iter().copied().all(is_slice) { THREADS.min(originals.len()) } else { 1 };
        let mut results = vec![(Outcome::Unsupported, Findings::default()); originals.len()];
        let done = workers::for_each_on(threads, originals.iter().zip(&mut results), |(original, result), _| {
            *result = self.deidentify_with(original, job, masks, options)?;
            Ok(())
        });
        done.map(|()| results).map_err(|error| error.downcast::<ImageError>().unwrap_or_else(failed))
    }

    fn read(&self, object: &ObjectRecord, offset: u64, bytes: u64) -> Result<Vec<u8>, ImageError> {
        self.0.pixels.read_range(&ObjectHash::blake3(object.hash), offset, bytes).map_err(failed)
    }

    fn receive(&self, copy: &CopyKey) -> Result<Box<dyn Incoming>, ImageError> {
        Ok(Box::new(NewObject::begin(&self.0, copy).map_err(failed)?))
    }

    fn receive_evidence(
        &self,
        of: &CopyKey,
        copy: &CopyId,
        listed: &ManifestObject,
    ) -> Result<Box<dyn Incoming>, ImageError> {
        let receipt = Receipt { site: of.site.to_string(), ..self.0.copy_receipt(copy, listed, None).map_err(failed)? };
        let writer = PackWriter(self.0.pixels.begin_large(&encode(&receipt)).map_err(failed)?);
        let (archive, evidence_copy) = (self.0.clone(), Some(copy.clone()));
        Ok(Box::new(NewObject { archive, copy: of.clone(), evidence_copy, receipt, writer }))
    }
}
