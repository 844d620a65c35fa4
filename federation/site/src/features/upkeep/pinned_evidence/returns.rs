//! Fetches dropped evidence back from its holder. A download resumes at its first missing object.

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::wire::v1::{ManifestObject, ObjectContent};
use tessera_storage::engine::Batch;

use super::PinnedEvidence;
use super::reader::Setback;
use super::wire::{Answer, Hashes, Occasion, PIECE_BYTES, USER_CHARS_MAX, Wanted};
use crate::catalogue::copies::CopyId;
use crate::catalogue::deidentified::CopyKey;
use crate::catalogue::evidence;
use crate::features::audit::Action;
use crate::features::consultation::pins::{BY_PARTIES, ENTRUSTED_EVIDENCE, Entrusted, Lane, Reading, Stage};
use crate::features::consultation::{Case, ConsultationError};
use crate::ports::Direction;
use crate::retry::ROUND_PAUSE;
use crate::{Caller, Result, message};

impl PinnedEvidence {
    /// Whether a case is disputed or under a legal hold here.
    pub fn may_reclaim(&self, case: &Case) -> Result<bool> {
        Ok(case.entries().any(|it| it.is_dispute())
            || (!self.cases.store.may_lack_restrictions() && self.retention.may_hold(case)?))
    }

    /// Has the images that the caller's site has dropped fetched back. They then stay.
    pub async fn reclaim(&self, caller: &Caller, id: &str) -> Result<()> {
        let (cases, case, mut batch) = (&self.cases, self.cases.find(caller, id)?, Batch::new());
        if !self.may_reclaim(&case)? {
            let why = "record a dispute in this case, or place a legal hold on it, to get its images back";
            return Err(ConsultationError::Invalid { field: "case", why: why.into() }.into());
        }
        let detail = message!("evidence copies of consultation {}", case.id());
        cases.audit.stage(&mut batch, caller, Action::Fetch, &case.subject(), detail)?;
        cases.book.reclaim_evidence(&case, (&caller.site, &caller.user), batch)?;
        cases.audit.durable(cases.store.submit(Batch::new())?).await
    }

    /// Has all that a holder keeps fetched back, before it leaves the federation. Returns how many versions of studies
    /// are not back yet.
    pub async fn reclaim_from(&self, caller: &Caller, holder: &SiteId) -> Result<u64> {
        self.cases.ledger.require_site(holder)?;
        let (this, caller, holder) = (self.clone(), caller.clone(), holder.clone());
        let count = self.runtime.offload(move || this.queue_returns(&caller, &holder)).await?;
        self.cases.store.sync().await.map(|()| count)
    }

    fn queue_returns(&self, caller: &Caller, holder: &SiteId) -> Result<u64> {
        let (cases, mut count) = (&self.cases, 0);
        let sites = cases.config.site_ids();
        let parties = sites.iter().filter(|it| caller.may_see(it.as_str())).map(|it| encode(&(it, holder))).collect();
        for found in ENTRUSTED_EVIDENCE.ordered(&cases.store, &BY_PARTIES, parties, None)? {
            let reading = found?.1.reading;
            let (_updating, copy) = (cases.book.lock(), reading.copy());
            let Some(it) = ENTRUSTED_EVIDENCE.get(&cases.store, &copy)? else { continue };
            // A restore can bring back a record from before the drop, without the bytes.
            let is_whole =
                !it.is_away() && self.present(&reading.study, &copy)?.len() == self.manifest(&reading)?.objects.len();
            count += u64::from(!is_whole);
            let stage = match it.stage {
                Stage::Returning(_) => continue,
                _ if is_whole => Stage::Kept,
                _ => Stage::Returning(caller.user.clone()),
            };
            ENTRUSTED_EVIDENCE.write(&cases.store, &copy, &it.at(stage, self.now()))?;
            cases.book.pins.triggers[Lane::Returns as usize].fire();
        }
        Ok(count)
    }

    /// The hashes of the objects whose bytes are here.
    pub(super) fn present(&self, study: &str, copy: &CopyId) -> Result<Hashes> {
        let mut hashes = Hashes::new();
        for it in evidence::objects(self.cases.catalogue.view(), study, copy)? {
            hashes.extend((!self.images.is_lost(&it)?).then_some(it.hash));
        }
        Ok(hashes)
    }

    pub(super) async fn fetch_back(&self, it: &Entrusted, user: &str) -> Result<(), Setback> {
        let (reading, manifest) = (&it.reading, self.manifest(&it.reading)?);
        let present = self.present(&reading.study, &reading.copy())?;
        if present.len() == manifest.objects.len() {
            return Ok(self.replace(it, &it.at(Stage::Kept, self.now()))?);
        }
        // A restored holder pins it again. One that lacks some objects still serves the others.
        match self.obtain_pin(it, Occasion::Relying).await {
            Ok(_) | Err(Setback::NotServed) => {}
            Err(setback) => return Err(setback),
        }
        let mut is_whole = true;
        let name = String::from_iter(user.chars().filter(|it| !it.is_control()).take(USER_CHARS_MAX));
        for listed in &manifest.objects {
            is_whole &= self.download(reading, &name, listed, &present).await?;
        }
        if !is_whole {
            return Err(Setback::NotServed);
        }
        let (case, mut batch) = (self.cases.book.get(&reading.case)?.ok_or(Setback::Postponed)?, Batch::new());
        let caller = Caller { user: name, ..Caller::anonymous(reading.reader.clone()) };
        let detail = message!("pinned evidence {} of consultation {}", reading.study, reading.case);
        self.cases.audit.stage(&mut batch, &caller, Action::Fetch, &case.subject(), detail)?;
        self.cases.audit.durable(self.cases.store.submit(batch)?).await?;
        Ok(self.replace(it, &it.at(Stage::Kept, self.now()))?)
    }

    /// Returns whether the object is here now.
    async fn download(
        &self,
        reading: &Reading,
        user: &str,
        listed: &ManifestObject,
        present: &Hashes,
    ) -> Result<bool, Setback> {
        let ObjectContent::Verified { bytes: size, hash, .. } = &listed.content else { return Ok(false) };
        if present.contains(hash.as_bytes()) {
            return Ok(true);
        }
        let (of, mut hasher) = (CopyKey::new(&reading.study, &reading.reader), blake3::Hasher::new());
        let mut incoming = self.pixels()?.receive_evidence(&of, &reading.copy(), listed)?;
        for offset in (0..*size).step_by(PIECE_BYTES as usize) {
            while !self.transfers.take_spare(Direction::Download, PIECE_BYTES.min(size - offset) as usize) {
                self.runtime.sleep(ROUND_PAUSE).await;
            }
            let wanted = Wanted::Piece { user: user.to_owned(), instance: listed.sop_instance.clone(), offset };
            let Answer::Piece(bytes) = self.ask(reading, wanted).await? else { return Ok(false) };
            hasher.update(&bytes);
            incoming = self.runtime.offload(move || incoming.write(&bytes).map(|()| incoming)).await?;
        }
        if hasher.finalize() != *hash.as_bytes() {
            return Ok(false);
        }
        self.runtime.offload(move || incoming.finish()).await?;
        Ok(true)
    }
}
