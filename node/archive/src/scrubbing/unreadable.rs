//! Lists and writes off the node's own images that damage has taken.
//!
//! Their studies keep their ledger records meanwhile, because most damage is repaired and a healed image is no new
//! revision. Only an operator's write-off marks a study as incomplete for other hospitals.

use std::collections::BTreeSet;

use tessera_api::images::IncompleteStudy;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::catalogue::{self, CatalogueError, ObjectRecord};
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{Damage, DamageKind, ObjectHash, StoreError};

use crate::Archive;
use crate::missing::{Audited, describe};

/// What damage has taken of one study, including its replaced and quarantined objects.
#[derive(Clone, Default)]
pub(super) struct Unreadable {
    hashes: BTreeSet<[u8; 32]>,
    packs: BTreeSet<u64>,
}

impl Unreadable {
    /// Damage to a record's other parts leaves the image's bytes, which must not be given up.
    pub(super) fn is_caused_by(damage: &Damage) -> bool {
        matches!(damage.what, DamageKind::Header | DamageKind::Body | DamageKind::CutShort | DamageKind::PackShortened)
    }

    pub(super) fn add(&mut self, object: &ObjectRecord, damage: &Damage) {
        self.hashes.insert(object.hash);
        self.packs.insert(damage.place.pack());
    }

    fn among(&self, objects: &[ObjectRecord]) -> Vec<ObjectRecord> {
        objects.iter().filter(|object| self.hashes.contains(&object.hash)).cloned().collect()
    }
}

impl Archive {
    fn unreadable(&self, uid: &str) -> Option<Unreadable> {
        locked(&self.condition().findings).unreadable.get(uid).cloned()
    }

    /// The UIDs of the studies that have something to write off.
    pub(crate) fn unreadable_uids(&self) -> Vec<String> {
        locked(&self.condition().findings).unreadable.keys().cloned().collect()
    }

    /// The study's entry in the list of those to send again, if damage has taken some of its current objects.
    pub(crate) fn describe_unreadable(&self, uid: &str) -> Result<Option<IncompleteStudy>, CatalogueError> {
        let Some(unreadable) = self.unreadable(uid) else { return Ok(None) };
        let objects = catalogue::objects_of(self.catalogue.view(), uid, None)?;
        Ok(describe(None, &unreadable.among(&objects), objects.len()))
    }

    /// Gives up those objects of these studies that still cannot be read. Blocks for the disk.
    pub(crate) fn write_off_unreadable(&self, uids: &[String], audited: &Audited<'_>) -> anyhow::Result<()> {
        if uids.is_empty() {
            return Ok(());
        }
        // A disk may have been mounted again, or a file put back, since the damage was noted.
        let packs = BTreeSet::from_iter(uids.iter().filter_map(|uid| self.unreadable(uid)).flat_map(|lost| lost.packs));
        for pack in packs {
            self.pixels.verify_pack(pack)?;
        }
        let nothing_arrives = self.keeping.blocking_write();
        self.update_findings()?;
        for uid in uids {
            if let Some(unreadable) = self.unreadable(uid) {
                self.write_off_study(uid, &unreadable, audited)?;
            }
        }
        drop(nothing_arrives);
        self.update_findings()
    }

    fn write_off_study(&self, uid: &str, unreadable: &Unreadable, audited: &Audited<'_>) -> anyhow::Result<()> {
        let current = unreadable.among(&catalogue::objects_of(self.catalogue.view(), uid, None)?);
        let instances = Vec::from_iter(current.into_iter().map(|object| object.description.sop_instance));
        self.catalogue.write_off(audited(Some(uid), unreadable.hashes.len())?, uid, &instances, now_ms())?;
        // The tombstones end the warning, so the study's mark must outlast a crash first.
        self.wait_durable(self.catalogue.submit(Batch::new())?)?;
        for hash in &unreadable.hashes {
            match self.pixels.forget_and_wait(&ObjectHash::blake3(*hash), &[]) {
                Ok(tombstone) => self.pixels.settled(tombstone.id),
                Err(StoreError::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}
