//! The running new node's steps: it checks a folder, stores its images, stages its records, and signs the receipt.

use std::io::Cursor;

use serde_bytes::ByteBuf;
use tessera_consensus::SiteId;
use tessera_consensus::keys::SigningKey;
use tessera_consensus::wire::encode;
use tessera_federation::blind::SealingKey;
use tessera_federation::blind::envelope::{Envelope, open_sealed};

use super::folder::{self, Item, Joined, KEY_CONTEXT, MANIFEST, Manifest, RECEIPT, Receipt, Sealed};
use super::walk::normalised;
use super::{Contents, Digest, Folder, Handover, Pixels, STAGED_PAGES, refused};
use crate::catalogue::handover::Object;
use crate::catalogue::quarantine::Justification;
use crate::store::moving::{ARRIVALS, Arrival, ArrivalStage, LeftOut};
use crate::{Caller, Result, message};

#[derive(Debug)]
#[non_exhaustive]
pub struct Imported {
    pub site: SiteId,
    pub contents: Contents,
    /// The receipt is written. Otherwise the node must restart, and the import be repeated.
    pub is_complete: bool,
    /// The user names that this node has already. Those accounts are left out.
    pub taken_accounts: Vec<String>,
    /// The UIDs of the studies that another site of this node has too. Their differing images are quarantined.
    pub taken_studies: Vec<String>,
}

impl Handover {
    /// The keys are this node's command key and sealing key. What the node has written must be durable.
    pub fn import(
        &self,
        (caller, signing, sealing): (&Caller, &SigningKey, &SealingKey),
        (folder, pixels): (&dyn Folder, &dyn Pixels),
    ) -> Result<Imported> {
        let (manifest, signer) = folder::read_signed::<Manifest>(&self.ledger, folder, MANIFEST)?;
        let (site, fence, contents) = (&manifest.site, manifest.fence, manifest.contents);
        if self.ledger.moved_here(site)?.map(|(from, at)| (from, at.0)) != Some((signer, fence))
            || self.ledger.replica().size().0 < manifest.ledger_size
        {
            return Err(refused(message!(
                "the folder is not for a move of {site} to this node: check `tessera site list`, \
                 and this node's connection"
            )));
        }
        let (is_complete, taken_accounts, taken_studies) = Default::default();
        let mut imported = Imported { site: site.clone(), contents, is_complete, taken_accounts, taken_studies };
        let arrival = ARRIVALS.get(&self.store, site)?.filter(|it| it.fence == fence);
        if let Some(Arrival { stage: ArrivalStage::Imported(pages), left_out, .. }) = arrival {
            let receipt = Receipt { site: site.clone(), fence, pages, left_out };
            folder::write_signed((&self.ledger, signing), folder, RECEIPT, &receipt)?;
            return Ok(Imported { is_complete: true, ..imported });
        }
        self.require_released(site)?;
        self.check_issuers(&manifest)?;
        let key = open_sealed(sealing, Envelope::KeyShare, KEY_CONTEXT, &manifest.key).ok();
        let key = key.as_ref().and_then(|it| it.first_chunk()).ok_or_else(|| folder::damaged(MANIFEST))?;
        let folder = Sealed::new(self, folder, key);
        manifest.pages.iter().try_for_each(|page| self.check_page(&folder, page, &mut imported))?;
        manifest.pages.iter().try_for_each(|page| self.stage_page(&folder, pixels, (site.clone(), *page)))?;
        let stage = ArrivalStage::Staged(manifest.pages.clone(), blake3::hash(&encode(&manifest.pages)).into());
        let mut batch = self.audited(caller, message!("imported the site {site}"))?;
        ARRIVALS.put(&self.store, &mut batch, site, &Arrival { fence, stage, left_out: manifest.left_out });
        self.store.submit(batch).map(|_| imported)
    }

    /// Lets an arrived site work without its earlier data, which can still be imported later.
    pub fn open_without_data(&self, caller: &Caller, site: &SiteId, reason: &str) -> Result<()> {
        let reason = Justification::new(&caller.user, reason)?.reason;
        let (Some((_, fence)), true) = (self.ledger.moved_here(site)?, self.store.is_arriving(&self.ledger, site)?)
        else {
            return Err(refused(message!("the site {site} is not waiting for its data at this node")));
        };
        self.require_released(site)?;
        let mut batch = self.audited(caller, message!("opened the site {site} without its data: {reason}"))?;
        let arrival = Arrival { fence: fence.0, stage: ArrivalStage::Opened, left_out: LeftOut::default() };
        ARRIVALS.put(&self.store, &mut batch, site, &arrival);
        self.store.submit(batch).map(|_| self.catalogue.wake_registrar())
    }

    /// Patient IDs must mean the same on both nodes, or studies would part from their patients and their opt-outs.
    fn check_issuers(&self, Manifest { site, issuer, former, issuers, .. }: &Manifest) -> Result<()> {
        if !self.config.is_own(site) || normalised(&self.config.site_or_default(site.as_str()).issuer) != *issuer {
            return Err(refused(message!(
                "tessera.toml needs a [[site]] with the id {site} and the issuer {issuer}: set it, and restart the node"
            )));
        }
        if self.former_issuers(site)? != *former {
            return Err(refused(message!(
                "copy the old node's [[former_issuer]] tables for {site}, and restart the node"
            )));
        }
        match issuers.iter().find(|(issuer, is_unscoped)| self.is_unscoped(site, issuer) != **is_unscoped) {
            Some((issuer, true)) => Err(refused(message!(
                "the old node shares the issuer {issuer}: add it to dicom.shared_issuers, and restart the node"
            ))),
            Some((issuer, false)) => Err(refused(message!(
                "the issuer {issuer} means other patients at this node: remove it from tessera.toml, \
                 or use another node"
            ))),
            None => Ok(()),
        }
    }

    fn check_page(&self, folder: &Sealed<'_>, page: &Digest, imported: &mut Imported) -> Result<()> {
        for item in folder::items_of(&folder.read(&folder::file_name(page, 0))?)? {
            match item {
                Item::Record(it) if it.is_present(&self.store)? && it.table == "ACCOUNTS" => {
                    imported.taken_accounts.push(String::from_utf8_lossy(&it.name).into_owned());
                }
                Item::Study(it) if self.catalogue.is_taken(&it.record.description.study, &it.record.site)? => {
                    imported.taken_studies.push(it.record.description.study);
                }
                Item::Objects(group) => {
                    let missing = folder.chunks(&group).into_iter().find(|(name, size)| !folder.has(name, *size));
                    missing.map_or(Ok(()), |(name, _)| Err(folder::damaged(&name)))?;
                }
                Item::Record(_) | Item::Study(_) => {}
            }
        }
        Ok(())
    }

    fn stage_page(&self, folder: &Sealed<'_>, pixels: &dyn Pixels, key: (SiteId, Digest)) -> Result<()> {
        if STAGED_PAGES.contains(&self.store, &key)? {
            return Ok(());
        }
        let mut items = folder::items_of(&folder.read(&folder::file_name(&key.1, 0))?)?;
        for item in &mut items {
            if let Item::Objects(group) = item {
                *group = self.store_group(folder, pixels, group)?;
            }
        }
        STAGED_PAGES.write(&self.store, &key.clone(), &(key, ByteBuf::from(encode(&items)))).map(drop)
    }

    /// Returns the objects that are left for the next start.
    fn store_group(&self, folder: &Sealed<'_>, pixels: &dyn Pixels, group: &[Object]) -> Result<Vec<Object>> {
        let stored = Vec::from_iter(group.iter().filter(|it| it.has_bytes).map(|it| &it.record));
        let mut chunks = folder.chunks(group).into_iter().map(|(name, _)| folder.read(&name).map(Cursor::new));
        // Read ahead, so that a share which hangs does not hold the store's lock.
        let chunks = chunks.next().into_iter().chain(chunks);
        let (mut bytes, mut left) = (Joined::new(chunks), Vec::new());
        let filed = pixels.store(&stored, &mut bytes, &mut || {
            for object in group {
                left.extend((!self.catalogue.adopt_object(object)?).then(|| object.clone()));
            }
            Ok(())
        });
        filed.map(|()| left).map_err(|error| bytes.failure.unwrap_or(error))
    }
}
