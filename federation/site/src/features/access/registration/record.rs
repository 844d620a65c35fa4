//! Builds the parts of a study's ledger record from its catalogue entries.

use rand::CryptoRng;
use tessera_consensus::ids::HashAlgorithm;
use tessera_consensus::keys::PublicKey;
use tessera_consensus::{Hash, SiteId, UnixMillis};
use tessera_federation::RecordId;
use tessera_federation::blind::envelope::{Envelope, seal_to};
use tessera_federation::blind::{Binding, Part};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{
    self, HpkeSealed, Manifest, ManifestObject, ObjectContent, ObjectStatus, StudyDetails, StudyShown, StudyStatistics,
    Tag,
};
use tessera_policy::{BodyRegion, Modality, ReleaseState, StudyDate, Uid, VisibilityClass};

use crate::Result;
use crate::catalogue::{ObjectRecord, StudyRecord};

/// The months, as YYYYMM, that statistics accept.
const MONTHS: std::ops::RangeInclusive<u32> = 189_501..=299_912;
const UNKNOWN_MONTH: u32 = 197_001;
const MODALITIES_MAX: usize = 16;
const DEVICE_CHARS_MAX: usize = 64;

pub(super) fn manifest(
    study: &StudyRecord,
    objects: &[ObjectRecord],
    site: &SiteId,
    record: RecordId,
    revision: u32,
) -> Result<Manifest> {
    let listed = |object: &ObjectRecord| {
        Ok(ManifestObject {
            series_uid: Uid::parse(&object.description.series)?,
            sop_class: Uid::parse(&object.description.sop_class)?,
            sop_instance: Uid::parse(&object.description.sop_instance)?,
            content: ObjectContent::Verified {
                transfer_syntax: Uid::parse(&object.receipt.transfer_syntax)?,
                bytes: object.size,
                hash: Hash::from_parts(HashAlgorithm::Blake3, object.hash),
            },
        })
    };
    if study.is_declared() {
        return declared_manifest(study, site, record, revision);
    }
    let manifest = Manifest {
        version: v1::VERSION,
        site: site.clone(),
        study_uid: Uid::parse(&study.description.study)?,
        record,
        revision,
        created: UnixMillis(study.last_received_ms),
        objects: objects.iter().map(listed).collect::<Result<_>>()?,
    };
    let manifest = manifest.sorted();
    manifest.validate()?;
    Ok(manifest)
}

/// The manifest of a study in a PACS. It is never sent, so its one entry stands for all objects, which spares the PACS a
/// listing of every instance.
fn declared_manifest(study: &StudyRecord, site: &SiteId, record: RecordId, revision: u32) -> Result<Manifest> {
    let uid = Uid::parse(&study.description.study)?;
    let (series_uid, sop_class, sop_instance) = (uid.clone(), uid.clone(), uid.clone());
    let objects = vec![ManifestObject { series_uid, sop_class, sop_instance, content: ObjectContent::Declared }];
    let created = UnixMillis(study.first_received_ms);
    Ok(Manifest { version: v1::VERSION, site: site.clone(), study_uid: uid, record, revision, created, objects })
}

/// The series and objects that a record states.
fn counts(study: &StudyRecord, manifest: &Manifest) -> (u32, u32) {
    match manifest.status() {
        ObjectStatus::Declared => (study.series, study.objects),
        ObjectStatus::Verified => (manifest.series() as u32, manifest.objects.len() as u32),
    }
}

/// Whether a declared study's record shows what the PACS states now, which its manifest does not commit to.
pub(super) fn shows_declared(details: &StudyDetails, study: &StudyRecord) -> bool {
    let now = shown(study, study.series, study.objects, ObjectStatus::Declared).ok();
    details.shown.clone().is_none_or(|shown| Some(StudyShown { state: ReleaseState::Released, ..shown }) == now)
}

/// What an open record says of a study.
pub(crate) fn shown(study: &StudyRecord, series: u32, objects: u32, status: ObjectStatus) -> Result<StudyShown> {
    Ok(StudyShown {
        study_uid: Uid::parse(&study.description.study)?,
        study_date: StudyDate::parse(&study.description.study_date).ok(),
        modalities: modalities(study),
        body_region: BodyRegion::from_dicom(study.body_parts.first().map_or("", String::as_str)),
        item: None,
        state: ReleaseState::Released,
        series,
        objects,
        status,
    })
}

/// The part that everybody with the patient's key can read.
pub(super) fn details(
    study: &StudyRecord,
    manifest: &Manifest,
    salt: [u8; 16],
    unlinked: bool,
    visibility: VisibilityClass,
) -> Result<StudyDetails> {
    let (series, objects) = counts(study, manifest);
    let shown = shown(study, series, objects, manifest.status())?;
    let details = StudyDetails {
        version: v1::VERSION,
        record: manifest.record,
        revision: manifest.revision,
        site: manifest.site.clone(),
        visibility,
        unlinked,
        manifest: manifest.commitment(&salt),
        salt,
        shown: (visibility == VisibilityClass::Open).then_some(shown),
    };
    details.validate()?;
    Ok(details)
}

/// The statistics, sealed to each regulator. One whose key is invalid misses them, and registration goes on.
pub(super) fn statistics(
    study: &StudyRecord,
    manifest: &Manifest,
    tag: &Tag,
    regulators: &[PublicKey],
    rng: &mut dyn CryptoRng,
) -> Result<Vec<HpkeSealed>> {
    let device = format!("{} {}", study.description.manufacturer, study.description.device_model);
    let device: String = device.trim().chars().filter(char::is_ascii).take(DEVICE_CHARS_MAX).collect();
    let statistics = StudyStatistics {
        version: v1::VERSION,
        site: manifest.site.clone(),
        month: month_of(&study.description.study_date),
        modalities: modalities(study),
        objects: counts(study, manifest).1,
        bytes: manifest.bytes(),
        grade: None,
        device: (!device.is_empty()).then_some(device),
        marks: Vec::new(),
    };
    statistics.validate()?;
    let binding = Binding::tag(v1::STUDY, Part::Statistics, tag).bytes();
    let seal = |regulator| {
        seal_to(regulator, Envelope::Statistics, &binding, &statistics.to_bytes(), rng)
            .inspect_err(|error| tracing::warn!(%error, "cannot encrypt statistics for a regulator"))
            .ok()
    };
    Ok(regulators.iter().filter_map(seal).take(v1::REGULATORS_MAX).collect())
}

/// The month of a study date as YYYYMM. Devices write year 1 when they know no date.
pub(super) fn month_of(study_date: &str) -> u32 {
    let month = study_date.get(..6).and_then(|month| month.parse().ok());
    month.filter(|month| MONTHS.contains(month)).unwrap_or(UNKNOWN_MONTH)
}

pub(crate) fn modalities(study: &StudyRecord) -> Vec<Modality> {
    let mut modalities: Vec<Modality> = study.modalities.iter().filter_map(|text| Modality::parse(text).ok()).collect();
    modalities.sort();
    modalities.dedup();
    modalities.truncate(MODALITIES_MAX);
    modalities
}
