//! The site's image and transfer ports. Pixels are generated when needed ([`crate::images`]), so only their catalogue
//! records are stored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use futures::channel::oneshot;
use futures::future::BoxFuture;
use tessera_clinical::facts::ImageFacts;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::{RetrievalId, StudyRef};
use tessera_federation::retrieve::{Failure, Intent, Summary};
use tessera_federation::wire::v1::Manifest;
use tessera_policy::{Purpose, Uid};
use tessera_site::catalogue::copies::{self, CopyId};
use tessera_site::catalogue::corrections::Corrected;
use tessera_site::catalogue::{self, Catalogue, CatalogueError, Description, ObjectRecord, Receipt, StudyRecord};
use tessera_site::features::deidentified::port::CopyImages;
use tessera_site::ledger::Changes;
use tessera_site::ports::{ImageError, Images, StudyCorrection, Transfer, Transfers};
use tessera_storage::engine::Batch;

use super::witness::local_id;
use super::{DAY_MS, Mailbox, Request, pins};
use crate::clock::MachineClock;
use crate::images::Examination;
use crate::runtime::lock;

const CT_IMAGE: &str = "1.2.840.10008.5.1.4.1.1.2";
const EXPLICIT_LITTLE_ENDIAN: &str = "1.2.840.10008.1.2.1";
/// The day on which every run begins.
pub(super) const STUDY_DATE: &str = "20250615";
/// It maps to one item of the starter catalogue.
pub(super) const DESCRIPTION: &str = "胸部CT平扫";
const BLANK_EVERY: u32 = 8;

/// Whether a study's images are blank, so that it fails the quality check.
pub(super) const fn is_blank(study: u32) -> bool {
    study % BLANK_EVERY == BLANK_EVERY - 3
}

/// The catalogue record of one generated object.
pub(crate) fn object_record(
    study: Examination,
    object: u32,
    patient: u16,
    site: &SiteId,
    at: UnixMillis,
) -> ObjectRecord {
    let (uid, local, bytes) = (study.study_uid(), local_id(patient), study.object(object));
    let description = Description {
        sop_class: CT_IMAGE.into(),
        sop_instance: format!("{uid}.1.{}", object + 1),
        series: format!("{uid}.1"),
        study: uid.to_string(),
        issuer: local.issuer().to_string(),
        patient_id: local.reveal().to_owned(),
        patient_name: "Sample^Generated".into(),
        study_date: STUDY_DATE.into(),
        study_description: DESCRIPTION.into(),
        series_description: if is_blank(study.number) { "blank" } else { "" }.into(),
        modality: "CT".into(),
        ..Description::default()
    };
    let receipt = Receipt {
        version: 1,
        calling_ae: "SIMULATED".into(),
        called_ae: String::new(),
        address: String::new(),
        received_ms: at.0,
        sop_class: CT_IMAGE.into(),
        sop_instance: description.sop_instance.clone(),
        transfer_syntax: EXPLICIT_LITTLE_ENDIAN.into(),
        site: site.to_string(),
        known_sender: true,
        character_set: None,
        fetched_from: None,
    };
    ObjectRecord {
        description,
        receipt,
        hash: *blake3::hash(&bytes).as_bytes(),
        size: bytes.len() as u64,
        is_damaged: false,
    }
}

fn delete_copy(catalogue: &Catalogue, copy: &copies::CopyRecord) -> Result<(), CatalogueError> {
    let mut batch = Batch::new();
    copies::delete(catalogue.view(), copy, &mut batch)?;
    Ok(catalogue.submit(batch).map(drop)?)
}

/// Lists a downloaded study in its working copy.
pub(crate) fn store_copy(
    catalogue: &Catalogue,
    manifest: &Manifest,
    study: Examination,
    patient: u16,
    now: UnixMillis,
) -> Result<(), CatalogueError> {
    let id = CopyId { holder: manifest.site.clone(), record: manifest.record, revision: manifest.revision };
    if let Some(outdated) = copies::copy(catalogue.view(), &id)?
        && copies::manifest(catalogue.view(), &id)?.as_ref() != Some(manifest)
    {
        delete_copy(catalogue, &outdated)?;
    }
    catalogue.begin_copy(&id, manifest, now.0, now.0 + DAY_MS)?;
    let mut objects = 0..manifest.objects.len() as u32;
    objects.try_for_each(|object| catalogue.add_to_copy(&id, &object_record(study, object, patient, &id.holder, now)))
}

pub(super) struct SimulatedArchive {
    catalogue: Arc<Catalogue>,
    mailbox: Arc<Mailbox>,
    clock: MachineClock,
    access_changes: AtomicU64,
    /// The last fetch of each study for a consultation, and those that were repeated.
    case_fetches: Mutex<BTreeMap<Uid, Intent>>,
    repeated: Mutex<BTreeSet<RetrievalId>>,
}

impl SimulatedArchive {
    pub fn new(catalogue: Arc<Catalogue>, mailbox: Arc<Mailbox>, clock: MachineClock) -> Self {
        let (access_changes, case_fetches, repeated) = Default::default();
        Self { catalogue, mailbox, clock, access_changes, case_fetches, repeated }
    }

    /// The last fetch of a study for a consultation, and the other studies that were fetched from its holder.
    pub fn case_fetch(&self, study: &Uid) -> Option<(Intent, Vec<StudyRef>)> {
        let fetches = lock(&self.case_fetches);
        let last = fetches.get(study)?;
        let others = fetches.values().filter(|it| it.holder == last.holder && it.id != last.id);
        Some((last.clone(), others.map(|it| it.study.clone()).collect()))
    }

    pub fn is_first_repeat(&self, fetch: RetrievalId) -> bool {
        lock(&self.repeated).insert(fetch)
    }

    fn replace(&self, study: &StudyRecord, correction: &StudyCorrection) -> Result<Corrected, CatalogueError> {
        let originals = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        let mut corrected = originals.clone();
        for ObjectRecord { description, .. } in &mut corrected {
            let attributes = correction.attributes.clone();
            description.issuer.clone_from(&correction.patient.issuer);
            description.patient_id.clone_from(&correction.patient.patient_id);
            description.patient_name = attributes.name.unwrap_or_default();
            description.sex = attributes.sex.unwrap_or_default();
            description.birth_date = attributes.birth_date.unwrap_or_default();
        }
        self.catalogue.replace_objects(&originals, &corrected, &correction.justification, self.clock.wall().0)?;
        Ok(Corrected { objects: corrected.len() as u64, ..Corrected::default() })
    }

    fn evict(&self, now: UnixMillis) -> Result<Vec<CopyId>, CatalogueError> {
        let mut evicted = Vec::new();
        for copy in copies::all(self.catalogue.view())?.into_iter().filter(|copy| copy.is_expired(now.0)) {
            if let Some(_idle) = self.catalogue.try_lock_study(&copy.study.description.study) {
                delete_copy(&self.catalogue, &copy)?;
                evicted.push(copy.id);
            }
        }
        Ok(evicted)
    }
}

impl Images for SimulatedArchive {
    fn correct(
        &self,
        study: &StudyRecord,
        correction: &StudyCorrection,
        _: &dyn Fn(u64),
    ) -> Result<Corrected, ImageError> {
        self.replace(study, correction).map_err(|error| ImageError(error.to_string()))
    }

    fn inspect(&self, object: &ObjectRecord, _: bool) -> Result<Option<ImageFacts>, ImageError> {
        let it = &object.description;
        Ok(Some(ImageFacts::sample(&it.modality, &it.study_description, &it.series_description)))
    }

    fn copies(&self) -> Option<Box<dyn CopyImages>> {
        Some(Box::new(pins::GeneratedBytes))
    }

    fn evidence_overlap_ms(&self) -> u64 {
        pins::OVERLAP_MS
    }

    fn evict_expired_copies(&self, now: UnixMillis) -> Result<Vec<CopyId>, ImageError> {
        self.evict(now).map_err(|error| ImageError(error.to_string()))
    }
}

impl Transfers for SimulatedArchive {
    fn fetch(&self, transfer: Transfer) -> BoxFuture<'_, Result<Summary, Failure>> {
        let (intent, (done, result)) = ((transfer.next_intent)(), oneshot::channel());
        if intent.purpose == Purpose::Consultation {
            lock(&self.case_fetches).insert(intent.study.study_uid.clone(), intent.clone());
        }
        self.mailbox.post(Request::Transfer { intent: Box::new(intent), done });
        Box::pin(async move { result.await.unwrap_or(Err(Failure::Cancelled)) })
    }

    /// The driver tells its sessions of new certificates by itself.
    fn access_changed(&self, changes: Changes) {
        if self.access_changes.swap(changes.access, Ordering::Relaxed) != changes.access {
            self.mailbox.post(Request::AccessChanged);
        }
    }
}
