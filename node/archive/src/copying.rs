//! What the archive does for working copies: takes their objects in, completes them, gives them up.
//!
//! Bytes lie in the packs by their hash, whoever brought them. So giving up a copy forgets only bytes that nothing else
//! here is made of: no own object, no variant, nothing put aside or not filed yet, no other copy. The check and the
//! forgetting are one step, during which nothing is taken in ([`Archive::keeping`]): what a device is told is stored
//! stays stored (P1).
//!
//! A crash: what the packs hand over with the receipt of a copy goes to the copy whose manifest lists it, never to the
//! own studies; what no copy lists is forgotten.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc;

use anyhow::Context;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_consensus::wire::encode;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::dataset::DataSetError;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::source::{in_file, in_memory};
use tessera_dicom::syntax::{DEFLATED, EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, TransferSyntax};
use tessera_federation::wire::v1::{Manifest, ManifestObject, ObjectContent};
use tessera_site::catalogue::copies::{self, CopyId, CopyState, ManifestMismatch};
use tessera_site::catalogue::{self, CatalogueError, Description, ObjectRecord, Receipt};
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{ObjectHash, ReceiptId, StoreError};

use crate::ingest::charset_policy;
use crate::{Archive, describe, missed};

/// Objects that are given up in one step; ingest waits meanwhile.
const FORGOTTEN_AT_ONCE: usize = 64;
const HOUR_MS: u64 = 3_600_000;

impl Archive {
    /// When what is fetched at a time ends.
    pub fn working_copy_until(&self, now_ms: u64) -> u64 {
        now_ms.saturating_add(u64::from(self.config.policy.working_copy_hours) * HOUR_MS)
    }

    /// Durably records a copy before its first object arrives, or resumes a known one. The caller holds the study's
    /// lock. Blocks for the disk.
    pub fn begin_copy(&self, id: &CopyId, manifest: &Manifest) -> anyhow::Result<()> {
        let known = copies::manifest(self.catalogue.view(), id)?;
        if known.as_ref().is_some_and(|known| known != manifest) {
            self.evict_copy(id)?;
        }
        let now = now_ms();
        let ticket = self.catalogue.begin_copy(id, manifest, now, self.working_copy_until(now))?;
        Ok(self.wait_durable(ticket)?)
    }

    /// Takes in an object of a copy that came whole. Bytes that are not what the manifest says are not kept.
    /// `character_set`: the holder's setting for the device, by which the text is read as at the holder.
    pub fn copy_whole(
        &self,
        id: &CopyId,
        study: &str,
        listed: &ManifestObject,
        character_set: Option<&str>,
        bytes: &[u8],
    ) -> anyhow::Result<()> {
        let syntax = syntax_of(listed)?;
        let facts = ObjectFacts::read(in_memory(bytes, &syntax), &syntax, &charset_policy(character_set))?;
        let description = describe::from_facts(&facts, "");
        copies::check_against_manifest(study, listed, &description)?;
        let receipt = self.copy_receipt(id, listed, character_set)?;
        let done = self.pixels.store_and_wait(bytes, &encode(&receipt))?;
        anyhow::ensure!(
            Some(*done.hash.digest()) == hash_of(listed),
            "the stored object's hash differs from the verified hash"
        );
        let (hash, size) = (*done.hash.digest(), done.object_bytes);
        self.catalogue.add_to_copy(id, &ObjectRecord { description, receipt, hash, size, is_damaged: false })?;
        self.pixels.settled(done.id);
        Ok(())
    }

    /// Takes in an object of a copy whose bytes are in the packs. `receipt`: of the record that brought them now; bytes
    /// that are refused are not kept then.
    pub fn copy_stored(
        &self,
        id: &CopyId,
        study: &str,
        listed: &ManifestObject,
        character_set: Option<&str>,
        receipt: Option<ReceiptId>,
    ) -> anyhow::Result<()> {
        let hash = ObjectHash::blake3(hash_of(listed).context("the manifest lists the object without a hash")?);
        let taken = self.list_stored(id, study, listed, &hash, character_set);
        if let Some(receipt) = receipt {
            if taken.is_err()
                && let Err(error) = self.forget_refused(Some(id), &hash)
            {
                // They go with the copy then.
                tracing::warn!(why = format!("{error:#}"), "failed to delete a rejected object");
            }
            self.pixels.settled(receipt);
        }
        taken
    }

    fn list_stored(
        &self,
        id: &CopyId,
        study: &str,
        listed: &ManifestObject,
        hash: &ObjectHash,
        character_set: Option<&str>,
    ) -> anyhow::Result<()> {
        let (description, size) = self.read_description(hash, &syntax_of(listed)?, &charset_policy(character_set))?;
        copies::check_against_manifest(study, listed, &description)?;
        let receipt = self.copy_receipt(id, listed, character_set)?;
        let object = ObjectRecord { description, receipt, hash: *hash.digest(), size, is_damaged: false };
        Ok(self.catalogue.add_to_copy(id, &object)?)
    }

    /// The envelope of a copy's bytes in the packs: that they are a copy, and how the holder reads their text.
    pub fn copy_receipt(
        &self,
        id: &CopyId,
        listed: &ManifestObject,
        character_set: Option<&str>,
    ) -> anyhow::Result<Receipt> {
        let ObjectContent::Verified { transfer_syntax, .. } = &listed.content else {
            anyhow::bail!("the manifest lists the object without a hash");
        };
        let mut receipt = self.receipt_here(&Uid::parse(transfer_syntax.as_str())?);
        receipt.sop_class = listed.sop_class.as_str().to_owned();
        receipt.sop_instance = listed.sop_instance.as_str().to_owned();
        receipt.fetched_from = Some(id.holder.as_str().to_owned());
        receipt.character_set = character_set.map(str::to_owned);
        Ok(receipt)
    }

    fn read_description(
        &self,
        hash: &ObjectHash,
        syntax: &TransferSyntax,
        policy: &CharsetPolicy,
    ) -> anyhow::Result<(Description, u64)> {
        let reader = self.pixels.reader(hash)?;
        let size = reader.object_bytes();
        let facts = ObjectFacts::read(in_file(reader, size, syntax), syntax, policy)?;
        Ok((describe::from_facts(&facts, ""), size))
    }

    /// Evicts the expired copies, except those that are being fetched, and returns their IDs. Blocks for the disk.
    pub fn evict_expired_copies(&self, now_ms: u64) -> anyhow::Result<Vec<CopyId>> {
        let mut evicted = Vec::new();
        for copy in copies::all(self.catalogue.view())?.into_iter().filter(|copy| copy.is_expired(now_ms)) {
            let Some(_guard) = self.catalogue.try_lock_study(&copy.study.description.study) else { continue };
            // It may have been fetched again before the lock was taken.
            if copies::copy(self.catalogue.view(), &copy.id)?.is_some_and(|copy| copy.is_expired(now_ms)) {
                self.evict_copy(&copy.id)?;
                evicted.push(copy.id);
            }
        }
        Ok(evicted)
    }

    /// Removes a copy from the catalogue, and deletes those of its bytes that nothing else uses.
    /// The caller holds the study's lock.
    fn evict_copy(&self, id: &CopyId) -> anyhow::Result<()> {
        let Some(mut copy) = copies::copy(self.catalogue.view(), id)? else { return Ok(()) };
        // Hide it first. A crash then leaves a partial copy, which is evicted later.
        (copy.state, copy.evict_at_ms) = (CopyState::Partial, 0);
        copy.authorisations.clear();
        let mut batch = Batch::new();
        copies::put(&mut batch, &copy);
        self.catalogue.submit(batch)?;
        let objects = copies::objects(self.catalogue.view(), id, None)?;
        let listed: BTreeSet<[u8; 32]> = objects.iter().map(|object| object.hash).collect();
        let objects: Vec<_> = objects.into_iter().map(|object| (vec![object.description], object.hash)).collect();
        for some in objects.chunks(FORGOTTEN_AT_ONCE) {
            self.forget_unneeded(Some(id), some)?;
        }
        if let Some(manifest) = copies::manifest(self.catalogue.view(), id)? {
            for hash in copies::hashes(&manifest).into_iter().map(ObjectHash::blake3) {
                // One that another fetch has open stays.
                drop(self.pixels.abandon_partial(&hash));
                // What came and was not as listed. Bytes that can't be read can't be judged, and stay.
                if !listed.contains(hash.digest())
                    && self.pixels.contains(&hash)?
                    && let Err(error) = self.forget_refused(Some(id), &hash)
                {
                    tracing::warn!(why = format!("{error:#}"), "failed to delete a rejected object");
                }
            }
        }
        let _writing = self.catalogue.lock();
        let mut batch = Batch::new();
        copies::delete(self.catalogue.view(), &copy, &mut batch)?;
        self.catalogue.submit(batch)?;
        Ok(())
    }

    /// Forgets bytes that are not what a manifest or an association says, unless something here is made of them.
    pub(super) fn forget_refused(&self, evicted: Option<&CopyId>, hash: &ObjectHash) -> anyhow::Result<()> {
        self.forget_unneeded(evicted, &[(self.readings(hash)?, *hash.digest())])
    }

    /// What these bytes are, by each way in which a data set may be written: whoever else sent them may have named
    /// another transfer syntax. None, when they are no data set at all.
    fn readings(&self, hash: &ObjectHash) -> anyhow::Result<Vec<Description>> {
        let mut readings = Vec::new();
        for syntax in [IMPLICIT_LITTLE, EXPLICIT_LITTLE, EXPLICIT_BIG, DEFLATED] {
            match self.read_description(hash, &TransferSyntax::of(&Uid::parse(syntax)?), &CharsetPolicy::Detect) {
                Ok((description, _)) => readings.push(description),
                Err(error) if is_no_data_set(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(readings)
    }

    /// Forgets bytes unless something else here is made of them. What an object is, is said by its own bytes.
    pub(super) fn forget_unneeded(
        &self,
        evicted: Option<&CopyId>,
        objects: &[(Vec<Description>, [u8; 32])],
    ) -> anyhow::Result<()> {
        let _nothing_arrives = self.keeping.blocking_write();
        let _writing = self.catalogue.lock();
        let view = self.catalogue.view();
        let hashes: BTreeSet<[u8; 32]> = objects.iter().map(|(_, hash)| *hash).collect();
        let mut kept = catalogue::quarantined_hashes(view, &hashes)?;
        kept.extend(missed::waiting(view, &hashes)?);
        let mut copied: BTreeMap<&str, BTreeSet<[u8; 32]>> = BTreeMap::new();
        let (sender, receiver) = mpsc::channel();
        let mut emptied = Vec::new();
        for (readings, hash) in objects {
            let mut needed = kept.contains(hash);
            for d in readings {
                if !copied.contains_key(d.study.as_str()) {
                    copied.insert(&d.study, self.copied(evicted, &d.study)?);
                }
                let in_copy = copied.get(d.study.as_str()).is_some_and(|copied| copied.contains(hash));
                let is_own = catalogue::is_own(view, &d.sop_instance, hash)?;
                needed = needed || in_copy || (is_own && !catalogue::cache::is_object_evicted(view, d, hash)?);
            }
            if needed {
                continue;
            }
            let sender = sender.clone();
            let done = Box::new(move |result| drop(sender.send(result)));
            let hash = ObjectHash::blake3(*hash);
            emptied.extend(self.pixels.own_pack(&hash)?);
            match self.pixels.forget(&hash, &[], done) {
                Ok(()) | Err(StoreError::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        drop(sender);
        // Until the tombstones are durable nothing arrives, so that no receipt is older than one of them.
        receiver.into_iter().try_for_each(|forgotten| forgotten.map(|receipt| self.pixels.settled(receipt.id)))?;
        locked(&self.emptied).extend(emptied);
        self.deletions.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
        Ok(())
    }

    /// The hashes that a study's evidence copies, and its working copies other than `but`, need.
    fn copied(&self, but: Option<&CopyId>, study: &str) -> Result<BTreeSet<[u8; 32]>, CatalogueError> {
        let mut all = catalogue::evidence::hashes(self.catalogue.view(), study)?;
        all.extend(catalogue::deidentified::hashes(self.catalogue.view(), study)?);
        for copy in copies::of_study(self.catalogue.view(), study)?.into_iter().filter(|copy| but != Some(&copy.id)) {
            all.extend(copies::manifest(self.catalogue.view(), &copy.id)?.iter().flat_map(copies::hashes));
        }
        Ok(all)
    }

    /// Files bytes that a crash kept from their copy, or forgets them when no copy lists them as what they are.
    pub(super) fn file_missed_copy(&self, hash: &ObjectHash, character_set: Option<&str>) -> anyhow::Result<()> {
        for description in self.readings(hash)? {
            for copy in copies::of_study(self.catalogue.view(), &description.study)? {
                let Some(manifest) = copies::manifest(self.catalogue.view(), &copy.id)? else { continue };
                let all = manifest.objects.iter().filter(|listed| hash_of(listed) == Some(*hash.digest()));
                for listed in all {
                    match self.list_stored(&copy.id, &description.study, listed, hash, character_set) {
                        Err(error) if error.is::<ManifestMismatch>() || is_no_data_set(&error) => {}
                        taken => return taken,
                    }
                }
            }
        }
        self.forget_refused(None, hash)
    }
}

fn is_no_data_set(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(DataSetError::is_of_the_bytes)
}

fn syntax_of(listed: &ManifestObject) -> anyhow::Result<TransferSyntax> {
    match &listed.content {
        ObjectContent::Verified { transfer_syntax, .. } => {
            Ok(TransferSyntax::of(&Uid::parse(transfer_syntax.as_str())?))
        }
        ObjectContent::Declared => anyhow::bail!("the manifest lists the object without a hash"),
    }
}

fn hash_of(listed: &ManifestObject) -> Option<[u8; 32]> {
    match &listed.content {
        ObjectContent::Verified { hash, .. } => Some(*hash.as_bytes()),
        ObjectContent::Declared => None,
    }
}
