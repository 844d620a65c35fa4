//! Stores fetched objects in a working copy. Large objects stay in the pixel store's partial area until they are
//! complete, so an interrupted fetch resumes there.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use anyhow::{Context, ensure};
use tessera_clinical::facts::is_report;
use tessera_consensus::wire::encode;
use tessera_federation::DisclosureId;
use tessera_federation::net::ObjectSink;
use tessera_federation::retrieve::groups::{GroupHash, GroupSet};
use tessera_federation::retrieve::wire::v1::Reading;
use tessera_federation::retrieve::{Have, ObjectPlace};
use tessera_federation::wire::v1::{Manifest, ManifestObject};
use tessera_site::catalogue::copies::{self, CopyId};
use tessera_site::ports::{OnProgress, Progress, Stage};
use tessera_storage::pixels::{ObjectHash, Partial, group_count};

use crate::archive::Archive;
use crate::member::locked;

pub struct CopySink {
    archive: Arc<Archive>,
    copy: CopyId,
    is_reports_only: bool,
    on_progress: OnProgress,
    /// Set once the holder has offered it and it matches the ledger.
    manifest: Mutex<Option<Arc<Manifest>>>,
    /// The holder's character set overrides.
    readings: Mutex<Vec<Reading>>,
    partials: Mutex<BTreeMap<ObjectHash, Arc<Partial>>>,
    progress: Mutex<Progress>,
    /// Single-group objects that are not stored yet; at most one transfer window of them.
    whole: Mutex<BTreeMap<u32, Vec<u8>>>,
}

impl CopySink {
    pub fn new(archive: Arc<Archive>, copy: CopyId, is_reports_only: bool, on_progress: OnProgress) -> Self {
        let progress = Progress::at(Stage::Fetching);
        let (manifest, readings) = (Mutex::default(), Mutex::default());
        let (partials, whole) = (Mutex::default(), Mutex::default());
        Self {
            archive,
            copy,
            is_reports_only,
            on_progress,
            manifest,
            readings,
            partials,
            progress: Mutex::new(progress),
            whole,
        }
    }

    /// The holder's setting for the device that an object came from.
    fn character_set(&self, place: &ObjectPlace) -> Option<String> {
        let readings = locked(&self.readings);
        let reading = readings.iter().find(|reading| reading.covers(place.object));
        reading.map(|reading| reading.character_set.clone())
    }

    fn partial(&self, place: &ObjectPlace) -> Result<Arc<Partial>, String> {
        let known = locked(&self.partials).get(&object_hash(place)).cloned();
        known.ok_or_else(|| "received a chunk group for an object that was not started".into())
    }

    fn step(&self, change: impl FnOnce(&mut Progress)) {
        let mut progress = locked(&self.progress);
        change(&mut progress);
        (self.on_progress)(progress.clone());
    }

    fn manifest(&self) -> anyhow::Result<Arc<Manifest>> {
        locked(&self.manifest).clone().context("received an object before the offer")
    }

    fn offer(&self, manifest: &Manifest) -> anyhow::Result<()> {
        let (record, revision) = (self.copy.record, self.copy.revision);
        ensure!(
            (manifest.record, manifest.revision) == (record, revision),
            "the manifest's record or revision does not match the ledger; notify the holder's operator"
        );
        self.archive.begin_copy(&self.copy, manifest)?;
        *locked(&self.manifest) = Some(Arc::new(manifest.clone()));
        Ok(())
    }

    /// Whether an object is stored already. If so, it is added to the copy.
    fn is_here(&self, place: &ObjectPlace) -> anyhow::Result<bool> {
        let archive = &self.archive;
        if !archive.pixels().contains(&object_hash(place))? {
            return Ok(false);
        }
        let manifest = self.manifest()?;
        let listed = listed(&manifest, place)?;
        let (series, sop) = (listed.series_uid.as_str(), listed.sop_instance.as_str());
        let known = copies::object(&**archive.engine(), &self.copy, series, sop)?;
        if known.is_none_or(|known| known.hash != *place.hash.as_bytes()) {
            let set = self.character_set(place);
            archive.copy_stored(&self.copy, manifest.study_uid.as_str(), listed, set.as_deref(), None)?;
        }
        Ok(true)
    }

    /// Adds a received object to the copy, durably.
    fn store(&self, place: &ObjectPlace) -> anyhow::Result<()> {
        let archive = &self.archive;
        let manifest = self.manifest()?;
        let (listed, study) = (listed(&manifest, place)?, manifest.study_uid.as_str());
        let set = self.character_set(place);
        let whole = locked(&self.whole).remove(&place.object);
        if let Some(bytes) = whole {
            return archive.copy_whole(&self.copy, study, listed, set.as_deref(), &bytes);
        }
        let known = locked(&self.partials).remove(&object_hash(place));
        let receipt = match known.and_then(Arc::into_inner) {
            Some(partial) => {
                let receipt = archive.copy_receipt(&self.copy, listed, set.as_deref())?;
                Some(partial.finish(&encode(&receipt))?.id)
            }
            None => None,
        };
        archive.copy_stored(&self.copy, study, listed, set.as_deref(), receipt)
    }
}

fn listed<'a>(manifest: &'a Manifest, place: &ObjectPlace) -> anyhow::Result<&'a ManifestObject> {
    manifest.objects.get(place.object as usize).context("received an object that is not in the manifest")
}

fn object_hash(place: &ObjectPlace) -> ObjectHash {
    ObjectHash::blake3(*place.hash.as_bytes())
}

impl ObjectSink for CopySink {
    fn wanted_classes(&self) -> fn(&str) -> bool {
        if self.is_reports_only { is_report } else { |_| true }
    }

    fn offered(&self, _: DisclosureId, manifest: &Manifest, readings: Vec<Reading>) -> Result<(), String> {
        *locked(&self.readings) = readings;
        self.offer(manifest).map_err(|error| format!("{error:#}"))?;
        let (objects, bytes) = (manifest.objects.len() as u64, manifest.bytes());
        self.step(|progress| (progress.objects_total, progress.bytes_total) = (objects, bytes));
        Ok(())
    }

    fn inspect(&self, places: &[ObjectPlace]) -> Result<Vec<Have>, String> {
        let pixels = self.archive.pixels();
        let mut have = Vec::with_capacity(places.len());
        for place in places {
            if self.is_here(place).map_err(|error| format!("{error:#}"))? {
                self.step(|progress| progress.objects_done += 1);
                have.push(Have::All);
                continue;
            }
            let count = group_count(place.size);
            let arrived = pixels.partial_groups(&object_hash(place)).filter(|groups| groups.len() as u64 == count);
            have.push(arrived.map_or(Have::Nothing, |groups| {
                Have::Groups(GroupSet::from_fn(groups.len() as u32, |group| groups[group as usize]))
            }));
        }
        Ok(have)
    }

    fn begin(&self, place: &ObjectPlace, hashes: &[GroupHash]) -> Result<(), String> {
        // An object of one group arrives complete, so there is nothing to resume.
        let hash = object_hash(place);
        // An earlier attempt of this fetch may have it open already.
        if hashes.len() > 1 && !locked(&self.partials).contains_key(&hash) {
            let pixels = self.archive.pixels();
            let partial = pixels.partial(&hash, place.size, hashes).map_err(|error| error.to_string())?;
            locked(&self.partials).insert(hash, Arc::new(partial));
        }
        Ok(())
    }

    fn write_group(&self, place: &ObjectPlace, group: u32, bytes: Vec<u8>) -> Result<(), String> {
        let length = bytes.len() as u64;
        if group_count(place.size) == 1 {
            locked(&self.whole).insert(place.object, bytes);
        } else {
            self.partial(place)?.write_group(group.into(), &bytes).map_err(|error| error.to_string())?;
        }
        self.step(|progress| progress.bytes_done += length);
        Ok(())
    }

    fn keep(&self, place: &ObjectPlace) -> Result<(), String> {
        self.store(place).map_err(|error| format!("{error:#}"))?;
        self.step(|progress| progress.objects_done += 1);
        Ok(())
    }
}
