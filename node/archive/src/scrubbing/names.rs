//! Names the studies that damage has affected. That scans the catalogue, so it is repeated only when the damage changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use tessera_base::locked;
use tessera_site::catalogue::{self, ObjectRecord, cache, copies};
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::pixels::{Damage, DamagedPack, ObjectHash, Place};

use super::unreadable::Unreadable;
use crate::Archive;

/// Damaged places that are compared to notice a change.
const PLACES_MAX: usize = 10_000;
const STUDIES_MAX: usize = 1000;
/// What `tessera status` shows.
const SHOWN_MAX: usize = 20;

#[derive(Clone, Debug, Serialize)]
pub struct DamagedStudy {
    /// Its Study Instance UID.
    pub study: String,
    /// Set for a working copy.
    pub holder: Option<String>,
    /// How many of its objects cannot be read.
    pub objects: u64,
    /// The SOP Instance UID of one of them.
    pub instance: String,
}

#[derive(Default)]
pub(super) struct Findings {
    places: Vec<Place>,
    packs: Vec<DamagedPack>,
    /// Each with one of its damaged places.
    studies: Vec<(DamagedStudy, Damage)>,
    /// The packs that hold objects of those studies.
    named: BTreeSet<u64>,
    /// By the UIDs of the node's own studies.
    pub(super) unreadable: BTreeMap<String, Unreadable>,
}

impl Archive {
    pub fn damaged_studies(&self) -> Vec<DamagedStudy> {
        locked(&self.condition().findings).studies.iter().take(STUDIES_MAX).map(|(it, _)| it.clone()).collect()
    }

    /// Looks for missing packs, and brings the list of damaged studies up to date. Blocks for the disk.
    pub fn find_damaged_studies(&self) -> anyhow::Result<()> {
        self.pixels.census()?;
        self.update_findings()
    }

    pub(super) fn update_findings(&self) -> anyhow::Result<()> {
        let _one_at_a_time = locked(&self.condition().naming);
        let places: Vec<Place> = self.disk_damage()?.iter().map(|it| it.place).collect();
        let known = locked(&self.condition().findings).clone();
        let has_moved =
            |it: &DamagedPack| it.lost.values().any(|hash| self.pixels.is_placed_in(hash, it.pack) != Ok(true));
        if places == known.places && !known.packs.iter().any(has_moved) {
            return Ok(());
        }
        let found = Findings { places, ..self.name(self.pixels.survey_except(0, &self.pixels.lacking_packs()?)?)? };
        for (DamagedStudy { study, instance, .. }, damage) in found.studies.iter().take(SHOWN_MAX) {
            if known.studies.iter().all(|(it, _)| it.study != *study) {
                tracing::error!(study, instance, %damage, "an object is damaged on this node's disk");
            }
        }
        let damaged = BTreeSet::from_iter(found.studies.iter().map(|(it, _)| it.study.clone()));
        *locked(&self.condition().findings) = found.into();
        for (repaired, _) in known.studies.iter().filter(|(it, _)| !damaged.contains(&it.study)) {
            self.catalogue().readmit(&repaired.study, |it| self.has_bytes_of(it))?;
        }
        Ok(())
    }

    /// What a restore lacks is no fault of the disk: [`crate::missing`] reports it.
    fn disk_damage(&self) -> anyhow::Result<Vec<Damage>> {
        let (lacking, mut damages) = (self.pixels.lacking_packs()?, self.pixels.damages(PLACES_MAX)?);
        damages.retain(|it| !lacking.contains(&it.place.pack()));
        Ok(damages)
    }

    fn has_bytes_of(&self, object: &ObjectRecord) -> bool {
        self.pixels.contains(&ObjectHash::blake3(object.hash)) == Ok(true)
    }

    fn name(&self, packs: Vec<DamagedPack>) -> anyhow::Result<Findings> {
        let mut lost = BTreeMap::new();
        for (pack, flaw) in packs.iter().flat_map(|pack| pack.flaws.iter().map(move |flaw| (pack, flaw))) {
            let hashes = pack.lost.range(flaw.range.clone()).map(|(_, hash)| hash).chain(&flaw.damage.hash);
            lost.extend(hashes.map(|hash| (*hash.digest(), &flaw.damage)));
        }
        let (view, mut studies, mut named) = (&**self.engine(), BTreeMap::new(), BTreeSet::new());
        let mut add = |object: &ObjectRecord, holder: Option<String>| {
            let Some(&damage) = lost.get(&object.hash) else { return };
            let (study, instance) = (object.description.study.clone(), object.description.sop_instance.clone());
            let entry = studies.entry((holder.clone(), study.clone()));
            entry.or_insert((DamagedStudy { study, holder, objects: 0, instance }, damage.clone())).0.objects += 1;
            named.insert(damage.place.pack());
        };
        let mut unreadable: BTreeMap<String, Unreadable> = BTreeMap::new();
        if !lost.is_empty() {
            catalogue::objects_of_hashes(view, &lost.keys().copied().collect(), |object| {
                let is_evicted = cache::is_object_evicted(view, &object.description, &object.hash).unwrap_or(false);
                if is_evicted && !self.has_bytes_of(object) {
                    return;
                }
                add(object, None);
                if let Some(damage) = lost.get(&object.hash).filter(|damage| Unreadable::is_caused_by(damage)) {
                    unreadable.entry(object.description.study.clone()).or_default().add(object, damage);
                }
                if let Err(error) = self.catalogue().refetch(object) {
                    tracing::warn!(%error, "failed to schedule a damaged object's retrieval from the PACS");
                }
            })?;
            for copy in copies::all(view)? {
                copies::objects(view, &copy.id, None)?.iter().for_each(|it| add(it, Some(copy.id.holder.to_string())));
            }
        }
        Ok(Findings { places: Vec::new(), packs, studies: studies.into_values().collect(), named, unreadable })
    }

    /// The warnings about damaged images.
    pub(super) fn image_damage(&self) -> anyhow::Result<Vec<Message>> {
        let (mut places, findings) = (self.disk_damage()?, locked(&self.condition().findings).clone());
        if places.is_empty() {
            return Ok(Vec::new());
        }
        places.retain(|it| !findings.named.contains(&it.place.pack()));
        places.dedup_by_key(|it| it.place.pack());
        let studies = findings.studies.iter().map(|(study, damage)| (Message::of(study), damage));
        let others = places.iter().map(|it| match findings.packs.iter().any(|known| known.pack == it.place.pack()) {
            true => (Message::from("data that belongs to no catalogued study"), it),
            false => (Message::from("images whose studies are being identified"), it),
        });
        let sentence = |(what, damage): (Message, &Damage)| {
            let place = message!("pack {} at byte {}: {}", damage.place.pack(), damage.place.offset(), damage.what);
            let damage = damage.hash.map_or_else(|| place.clone(), |hash| message!("{place} (object {hash})"));
            message!(
                "this node's disk is damaged: cannot read {what} ({damage}); it is neither shown nor sent. Run \
                 `tessera repair`, or resend it from its device or PACS, or import its file"
            )
        };
        let mut sentences: Vec<Message> = studies.chain(others).take(SHOWN_MAX + 1).map(sentence).collect();
        if let Some(last) = sentences.get_mut(SHOWN_MAX) {
            *last = "this node's disk has more damage than is listed here; `tessera repair` lists what it cannot heal"
                .into();
        }
        Ok(sentences)
    }
}

impl std::fmt::Display for DamagedStudy {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.objects {
            1 => message!("object {} of study {}", self.instance, self.study).fmt(out)?,
            objects => message!("{objects} objects of study {}", self.study).fmt(out)?,
        }
        self.holder.iter().try_for_each(|holder| message!(" (working copy from {holder})").fmt(out))
    }
}
