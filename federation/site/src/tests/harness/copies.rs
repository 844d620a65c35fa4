//! De-identified copies without pixels: an object's bytes are its encoded description.

use std::sync::Arc;

use tessera_clinical::copy_options::{Findings, Options};
use tessera_clinical::deidentification::Mask;
use tessera_consensus::wire::{decode, encode};
use tessera_federation::wire::v1::ManifestObject;
use tessera_storage::engine::Batch;

use super::ports::NoImages;
use super::{World, image, object, ok};
use crate::catalogue::copies::CopyId;
use crate::catalogue::{Catalogue, Description, ObjectRecord, deidentified, evidence};
use crate::features::deidentified::port::{CopyImages, Incoming, Job, Outcome};
use crate::features::deidentified::{CopyKey, Usage};
use crate::lock;
use crate::ports::ImageError;

struct Arriving(Arc<Catalogue>, CopyKey, Vec<u8>);

impl Incoming for Arriving {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ImageError> {
        self.2.extend(bytes);
        Ok(())
    }

    fn finish(self: Box<Self>) -> Result<(), ImageError> {
        let (Self(catalogue, copy, bytes), mut batch) = (*self, Batch::new());
        let record = object(copy.site.as_str(), decode("description", &bytes, 4096).expect("a description"), 1);
        let record = ObjectRecord { hash: blake3::hash(&bytes).into(), size: bytes.len() as u64, ..record };
        deidentified::put(&mut batch, &copy, &record);
        catalogue.submit(batch).map(drop).map_err(|it| ImageError(it.to_string()))
    }
}

/// Evidence, which arrives in one piece.
struct Returning(Arc<Catalogue>, CopyId, ObjectRecord);

impl Incoming for Returning {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ImageError> {
        self.2.hash = blake3::hash(bytes).into();
        Ok(())
    }

    fn finish(self: Box<Self>) -> Result<(), ImageError> {
        let mut batch = Batch::new();
        evidence::put(&mut batch, &self.1, &self.2);
        self.0.submit(batch).map(drop).map_err(|it| ImageError(it.to_string()))
    }
}

/// The modality `OT` is a capture, and a copy's series description counts its masks. Its accession number is its shift.
impl CopyImages for NoImages {
    fn deidentify(&self, original: &ObjectRecord, job: &Job, masks: &[Mask]) -> Result<Outcome, ImageError> {
        let it = &original.description;
        let new = Description {
            study: job.secret.uid(&it.study),
            series: job.secret.uid(&it.series),
            sop_instance: job.secret.uid(&it.sop_instance),
            patient_id: job.pseudonym.clone(),
            accession: job.shift_days.to_string(),
            modality: it.modality.clone(),
            series_description: masks.len().to_string(),
            ..Description::default()
        };
        Box::new(Arriving(self.0.clone(), job.copy.clone(), encode(&new))).finish()?;
        Ok(Outcome::Stored { is_capture: it.modality == "OT" })
    }

    /// The original's series description says what its pixels show. Every image has one text that needs approval.
    fn deidentify_with(
        &self,
        original: &ObjectRecord,
        job: &Job,
        masks: &[Mask],
        options: &Options,
    ) -> Result<(Outcome, Findings), ImageError> {
        let (outcome, mut found) = (self.deidentify(original, job, masks)?, Findings::default());
        found.is_capture = matches!(outcome, Outcome::Stored { is_capture: true });
        found.texts.insert(1, "坏死".into());
        found.removed_values = u32::from(!options.approved_texts.contains(&1));
        match original.description.series_description.as_str() {
            "split screen" => found.appearance.layout.push(2),
            "text" => found.appearance.text.insert(40, 64, 0),
            other => {
                let position = other.strip_prefix("at ").and_then(|it| it.parse::<f64>().ok());
                (found.appearance.slices, found.appearance.extent) =
                    (u64::from(position.is_some()), position.zip(position));
            }
        }
        Ok((outcome, found))
    }

    fn read(&self, object: &ObjectRecord, _: u64, _: u64) -> Result<Vec<u8>, ImageError> {
        if lock(&self.1).contains(&object.hash) {
            return Ok(b"damaged".to_vec());
        }
        // An original's bytes are its UID, and a corrected object's are the hash before.
        let uid = object.description.sop_instance.clone().into_bytes();
        let mut versions = std::iter::successors(Some(uid), |it| Some(blake3::hash(it).as_bytes().to_vec())).take(4);
        Ok(versions.find(|it| blake3::hash(it) == object.hash).unwrap_or_else(|| encode(&object.description)))
    }

    fn receive_evidence(
        &self,
        of: &CopyKey,
        copy: &CopyId,
        listed: &ManifestObject,
    ) -> Result<Box<dyn Incoming>, ImageError> {
        let description = Description { sop_instance: listed.sop_instance.as_str().into(), ..image(&of.uid, 1) };
        Ok(Box::new(Returning(self.0.clone(), copy.clone(), object(of.site.as_str(), description, 1))))
    }

    fn receive(&self, copy: &CopyKey) -> Result<Box<dyn Incoming>, ImageError> {
        Ok(Box::new(Arriving(self.0.clone(), copy.clone(), Vec::new())))
    }
}

impl World {
    /// Every node checks and makes its copies and delivers its messages. Then every node downloads.
    pub fn run_copies(&self) {
        for exchange in self.nodes.iter().map(|it| &it.exchange) {
            ok(exchange.copies.check_all());
            ok(exchange.copies.make_pending());
            for queued in exchange.messages.queued().expect("a working disk") {
                ok(exchange.messages.deliver(&queued));
            }
        }
        for node in &self.nodes {
            ok(node.exchange.copies.fetch_pending(Usage::Research));
            ok(node.exchange.copies.fetch_pending(Usage::Teaching));
        }
    }
}
