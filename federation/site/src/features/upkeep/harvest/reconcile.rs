//! Applies a PACS's corrections to one study: another patient, other attributes, and fewer series or images.

use std::collections::BTreeSet;

use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::session::Session;
use super::{HarvestError, Harvests, PacsError, Query};
use crate::catalogue::declared::{self, Entry, Listing, Presence, Sighting, State, is_correction, labels};
use crate::catalogue::quarantine::Justification;
use crate::catalogue::retired::Retirement;
use crate::catalogue::{
    self, Description, ObjectRecord, STUDY_OBJECTS_MAX, StudyGuard, StudyRecord, cache, patient_of, summary,
};
use crate::features::audit::{Action, Concerning};
use crate::features::pacs::Settings;
use crate::ports::{Attributes, StudyCorrection};
use crate::text::Message;
use crate::{Caller, SiteError, message};

pub(super) fn series_id(uid: &str) -> [u8; 8] {
    blake3::hash(uid.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

fn sops<'a>(objects: impl IntoIterator<Item = &'a ObjectRecord>) -> Vec<String> {
    objects.into_iter().map(|it| it.description.sop_instance.clone()).collect()
}

impl Harvests {
    /// A study and its entry, unless its PACS was removed or is another site's.
    pub(super) fn followed(&self, uid: &str) -> Result<Option<(StudyRecord, Entry)>, HarvestError> {
        let view = self.catalogue.view();
        let Some((study, entry)) = catalogue::study(view, uid)?.zip(declared::entry(view, uid)?) else {
            return Ok(None);
        };
        let is_own = match entry.state {
            _ if self.is_cloud(&entry.device) => self.follows_cloud(&study, &entry)?,
            State::Held => Settings::read(view, &entry.device)?.is_some_and(|it| it.site == study.site),
            state => State::INDEXED.contains(&state),
        };
        Ok((is_own && self.pacs.is_registered(&entry.device)).then_some((study, entry)))
    }

    /// Held from a query until its answer is applied, so that an older answer never undoes a newer one.
    pub(super) async fn lock_study(&self, uid: &str) -> StudyGuard {
        self.catalogue.join_study(uid, "\0PACS").await
    }

    /// Like [`Self::reconcile`], but what concerns only this study gives `None` and does not interrupt the pass.
    pub(super) async fn reconcile_in_pass(
        &self,
        pacs: &mut Session,
        uid: &str,
    ) -> Result<Option<Listing>, HarvestError> {
        match self.reconcile(pacs, uid).await {
            Err(error @ (HarvestError::Pacs(_) | HarvestError::Engine(_)))
                if !matches!(error, HarvestError::Pacs(PacsError::NotSent { .. })) =>
            {
                Err(error)
            }
            Err(HarvestError::NotInPacs | HarvestError::Disputed) => Ok(None),
            Err(error) => Ok(self.report(uid, ("confirm", "with"), Err(error)).ok()),
            Ok(listing) => Ok(Some(listing)),
        }
    }

    /// Asks for a catalogued study, applies what has changed apart from new objects, and returns its listing.
    pub(super) async fn reconcile(&self, pacs: &mut Session, uid: &str) -> Result<Listing, HarvestError> {
        let (_reconciling, view) = (self.lock_study(uid).await, self.catalogue.view());
        let mut listed = pacs.study(uid).await?.ok_or_else(|| pacs.refused())?;
        self.assign_listed(pacs, uid, &mut listed).await?;
        let (study, entry) = (self.study(uid)?, declared::entry(view, uid)?);
        let is_shared = listed.iter().any(|it| patient_of(&it.description) != patient_of(&listed[0].description));
        let Some(mut listing) = self.select(&pacs.device, &study, entry.as_ref(), listed, is_shared).await? else {
            self.unconfirm(uid)?;
            if entry.is_some() && declared::presence(view, uid)? == Presence::Present {
                self.catalogue.set_presence(uid, Presence::Missing, self.now_ms())?;
            }
            return Err(HarvestError::NotInPacs);
        };
        let last = declared::sighting(view, uid)?.unwrap_or_default();
        let is_same = summary::is_same_patient(view, &study, &listing.description)?;
        if listing.objects < last.objects || (!is_same && study.bytes == 0) {
            self.unconfirm(uid)?;
        }
        let is_evicted = cache::is_evicted(view, uid)?;
        if !study.is_declared() && is_same && !is_evicted {
            self.rename(pacs, &study, entry.as_ref(), &last, &listing).await?;
        }
        if !pacs.add_series(&mut listing).await? {
            listing.series.clear();
        }
        if study.bytes > 0 || !study.is_declared() {
            self.trim(pacs, entry.as_ref().is_none_or(|it| it.state == State::Held), &last, &listing).await?;
        }
        // Only now, because it retrieves the images, and those that were deleted would count as lost.
        if !study.is_declared() && is_same && is_evicted {
            self.rename(pacs, &study, entry.as_ref(), &last, &listing).await?;
        }
        let is_usable = !listing.series.is_empty() && (listing.objects_stated() as usize) < STUDY_OBJECTS_MAX;
        if !study.is_declared() {
            self.relabel(&last, &listing.description).await?;
        } else if is_usable && (is_same || !is_shared) {
            self.catalogue.declare(&pacs.device, &study.site, &listing, self.now_ms())?;
        } else if !is_same && study.bytes == 0 {
            return Err(pacs.refused());
        }
        self.note_age(pacs, &listing.description)?;
        self.note(&listing)?;
        self.set_present(uid).await?;
        if is_shared {
            // They include the other patient's, which must not count towards completeness.
            listing.series.clear();
        }
        Ok(listing)
    }

    pub(super) fn study(&self, uid: &str) -> Result<StudyRecord, HarvestError> {
        catalogue::study(self.catalogue.view(), uid)?.ok_or(HarvestError::NotInPacs)
    }

    /// The listing that describes the study. Fails, and pauses the study, if one names a patient that needs a decision.
    async fn select(
        &self,
        device: &str,
        study: &StudyRecord,
        entry: Option<&Entry>,
        listed: Vec<Listing>,
        is_shared: bool,
    ) -> Result<Option<Listing>, HarvestError> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        let (mut own, mut others) = (Vec::new(), Vec::new());
        for listing in listed {
            if summary::is_same_patient(view, study, &listing.description)? { &mut own } else { &mut others }
                .push(listing);
        }
        // With nothing of it here, a study simply follows the PACS to its one patient.
        let follows = study.is_declared() && study.bytes == 0 && !is_shared;
        // An operator has moved the study away from the patient whom the PACS has named all along.
        let is_corrected = summary::is_corrected(view, uid)?;
        let overruled = entry.filter(|it| it.state != State::Held || is_corrected).map(|it| &it.patient);
        let claimed = others.iter().map(|it| it.description.clone());
        if self.catalogue.set_claim(
            uid,
            device,
            claimed.filter(|it| !follows && Some(&patient_of(it)) != overruled).collect(),
        )? {
            self.set_present(uid).await?;
            return Err(HarvestError::Disputed);
        }
        Ok(own.into_iter().chain(others).next())
    }

    pub(super) async fn set_present(&self, uid: &str) -> Result<(), HarvestError> {
        let batch = match declared::is_deleted(self.catalogue.view(), uid)? {
            true => self.audited(None, uid, "restored: the PACS has it again")?,
            false => Batch::new(),
        };
        match self.catalogue.set_presence_with(batch, uid, Presence::Present, self.now_ms())? {
            Presence::Deleted => self.announce(None, uid).await,
            _ => Ok(()),
        }
    }

    /// Keeps disclosures from relying on an earlier confirmation, because the PACS is known to differ.
    fn unconfirm(&self, uid: &str) -> Result<(), HarvestError> {
        Ok(self.catalogue.update_sighting(uid, |it| it.confirmed_ms = 0)?)
    }

    /// Keeps a study that is listed with an infant's age out of an adult's history.
    pub(super) fn note_age(&self, pacs: &mut Session, listed: &Description) -> Result<(), HarvestError> {
        if pacs.take_infant(listed) && self.catalogue.mark_listed_infant(listed)? {
            self.changes.local_change();
            self.catalogue.touch(&listed.study);
        }
        Ok(())
    }

    /// Records that the catalogue agrees with a listing.
    pub(super) fn note(&self, listing: &Listing) -> Result<(), HarvestError> {
        let uid = &listing.description.study;
        let stated = (self.study(uid)?.bytes > 0).then(|| listing.description.clone());
        Ok(self.catalogue.update_sighting(uid, |it| {
            (it.confirmed_ms, it.objects, it.stated) = (self.now_ms(), listing.objects, stated);
            // Series stay on record, because this answer may be capped.
            it.series.extend(listing.series.iter().map(|it| (series_id(&it.description.series), it.objects)));
        })?)
    }

    /// A batch with the audit record of a change, which is the PACS's unless an operator makes it.
    pub(super) fn audited(
        &self,
        by: Option<&Caller>,
        uid: &str,
        what: impl Into<Message>,
    ) -> Result<Batch, HarvestError> {
        let site = catalogue::study(self.catalogue.view(), uid)?.map(|it| it.site).unwrap_or_default();
        let pacs = Caller::operator(self.config.site_or_default(&site).id.clone(), "PACS", Role::Service);
        let about = Concerning::Study(uid.to_owned());
        Ok(self.audit.batch_about(by.unwrap_or(&pacs), Action::PacsCorrection, &about, what)?)
    }

    /// Makes a change count for running transfers and for the ledger, and waits until it is durable.
    pub(super) async fn announce(&self, by: Option<&Caller>, uid: &str) -> Result<(), HarvestError> {
        self.changes.local_change();
        if by.is_none() {
            self.catalogue.register_at_once(uid)?;
        }
        Ok(self.audit.sync().await?)
    }

    /// Corrects the objects for each patient attribute that the PACS has changed since its last statement.
    async fn rename(
        &self,
        pacs: &mut Session,
        study: &StudyRecord,
        entry: Option<&Entry>,
        last: &Sighting,
        listing: &Listing,
    ) -> Result<(), HarvestError> {
        let (here, now) = (&study.description, &listing.description);
        // Without a statement on record, uncorrected objects that were indexed from the PACS stand for it.
        let is_outdated = entry.is_some_and(|it| it.state != State::Held)
            && !summary::is_corrected(self.catalogue.view(), &here.study)?
            && !summary::demographics(here).disagreements(&summary::demographics(now)).is_empty();
        let Some(before) = last.stated.as_ref().or(is_outdated.then_some(here)) else { return Ok(()) };
        let fields = |it: &Description| [it.patient_name.clone(), it.sex.clone(), it.birth_date.clone()];
        let mut new = fields(here);
        for ((new, before), now) in new.iter_mut().zip(fields(before)).zip(fields(now)) {
            if now != before && is_correction(&now, new) {
                *new = now;
            }
        }
        if new == fields(here) {
            return Ok(());
        }
        self.unconfirm(&here.study)?;
        if self.catalogue.reserve_images(study, self.now_ms())? {
            let obtained = self.obtain(pacs, listing).await;
            self.catalogue.end_retrieval(&here.study, self.now_ms())?;
            obtained?;
        }
        let [name, sex, birth_date] = new.map(Some);
        let correction = StudyCorrection {
            patient: study.patient.clone(),
            attributes: Attributes { name, sex, birth_date },
            is_move: false,
            institution: self.config.site_or_default(&study.site).legal_name.clone(),
            justification: Justification::new(&pacs.device, "PACS 已更正 (corrected in the PACS)")
                .map_err(SiteError::from)?,
        };
        let batch = self.audited(None, &here.study, "revised: the PACS has corrected the patient's data")?;
        let (catalogue, images, record) = (self.catalogue.clone(), self.images.clone(), study.clone());
        let correct = move || {
            let (uid, why) = (&record.description.study, &correction.justification);
            catalogue.attaching(batch, uid, why, || images.correct(&record, &correction, &|_| {}))
        };
        self.runtime.offload(correct).await.map_err(SiteError::from)?;
        self.announce(None, &here.study).await
    }

    async fn relabel(&self, last: &Sighting, now: &Description) -> Result<(), HarvestError> {
        if last.is_relabelled || last.stated.as_ref().is_some_and(|before| labels(before) != labels(now)) {
            self.catalogue.update_sighting(&now.study, |it| it.is_relabelled = true)?;
            let batch = self.audited(None, &now.study, "revised: the PACS has corrected the study's data")?;
            if self.catalogue.relabel(batch, now)? {
                return self.announce(None, &now.study).await;
            }
        }
        Ok(())
    }

    /// Retires the objects that the PACS had and no longer has. Those that only this node received stay.
    async fn trim(
        &self,
        pacs: &mut Session,
        is_held: bool,
        last: &Sighting,
        listing: &Listing,
    ) -> Result<(), HarvestError> {
        let (view, study) = (self.catalogue.view(), &*listing.description.study);
        if listing.series.is_empty() {
            let is_unchanged = last.series.is_empty() || (1..=listing.objects).contains(&last.objects);
            return if is_unchanged && listing.objects >= last.objects { Ok(()) } else { Err(pacs.refused()) };
        }
        let (objects, mut gone) = (catalogue::objects_of(view, study, None)?, Vec::new());
        for held in objects.chunk_by(|a, b| a.description.series == b.description.series) {
            let series = &*held[0].description.series;
            let before = last.series.get(&series_id(series)).map(|count| *count as usize);
            let now = listing.series.iter().find(|it| it.description.series == series).map(|it| it.objects as usize);
            let has_shrunk = before.is_some_and(|before| now.is_none_or(|now| (1..before).contains(&now)));
            let had_all = has_shrunk || (!is_held && before.is_some_and(|it| it == 0 || it >= held.len()));
            let had = sops(held.iter().filter(|it| had_all || it.receipt.calling_ae == pacs.device));
            if had.is_empty() {
                continue;
            }
            if has_shrunk {
                self.unconfirm(study)?;
            }
            match now {
                Some(count) => gone.extend(images_gone(pacs, (study, series), had, count, has_shrunk).await?),
                None if is_series_gone(pacs, listing, series).await? => gone.extend(had),
                None => {}
            }
        }
        let leaving = BTreeSet::from_iter(&gone);
        let stays = |it: &ObjectRecord| !declared::is_attached(it) && !leaving.contains(&it.description.sop_instance);
        let record = self.study(study)?;
        if gone.is_empty() && !objects.is_empty() {
            return Ok(());
        }
        self.unconfirm(study)?;
        if !record.is_declared() && !objects.iter().any(stays) {
            // Everything was replaced, and a study cannot be empty.
            drop(self.retrieve(pacs, listing, true).await);
            self.catalogue.end_retrieval(study, self.now_ms())?;
            if !catalogue::objects_of(view, study, None)?.iter().any(stays) {
                return Err(HarvestError::Incomplete { held: 0, expected: listing.objects_stated().max(1) as usize });
            }
        }
        let batch =
            self.audited(None, study, message!("revised: the PACS no longer has {} of its objects", gone.len()))?;
        self.catalogue.retire_objects_with(batch, study, &gone, (Retirement::Trimmed, self.now_ms()))?;
        self.unsettle(&pacs.device, &record.site, listing)?;
        self.announce(None, study).await
    }

    /// Makes the next pass look at a study again, although the PACS lists it as before.
    pub(super) fn unsettle(&self, device: &str, site: &str, listing: &Listing) -> Result<(), HarvestError> {
        let unsettled = Listing { fingerprint: [0; 16], ..listing.clone() };
        Ok(self.catalogue.declare(device, site, &unsettled, self.now_ms()).map(drop)?)
    }

    /// Frees the SOP Instance UIDs of objects that the PACS has refiled into this study from another, which would
    /// otherwise be quarantined. Returns whether there were any.
    pub(super) async fn release_refiled(&self, pacs: &mut Session, listing: &Listing) -> Result<bool, HarvestError> {
        let (view, study, mut taken) = (self.catalogue.view(), &*listing.description.study, Vec::new());
        for series in &listing.series {
            for sop in pacs.images(study, &series.description.series).await? {
                taken.extend(catalogue::object(view, &sop)?.filter(|it| it.description.study != study));
            }
        }
        for owner in BTreeSet::from_iter(taken.iter().map(|it| &it.description.study)) {
            drop(self.catalogue.confirmations().request(owner).await);
            if declared::is_deleted(view, owner)? {
                self.catalogue.retire_objects(owner, &sops(&taken), Retirement::Trimmed, self.now_ms())?;
            }
        }
        Ok(!taken.is_empty())
    }
}

/// Whether the counts leave no room for an unlisted series, or the PACS finds a listed series by its UID but not this one.
async fn is_series_gone(pacs: &mut Session, listing: &Listing, series: &str) -> Result<bool, HarvestError> {
    let (study, control) = (&listing.description.study, &listing.series[0].description.series);
    let stated = listing.series.iter().map(|it| u64::from(it.objects)).sum::<u64>();
    // The study's UID stands in for a series UID that the PACS has left out.
    let are_named = listing.series.iter().all(|it| it.description.series != *study);
    if are_named
        && listing.series_count as usize == listing.series.len()
        && (1..=stated).contains(&listing.objects.into())
    {
        return Ok(true);
    }
    Ok(!pacs.has(Query::OneSeries { study, series }).await?
        && pacs.has(Query::OneSeries { study, series: control }).await?)
}

/// Those of `had` that have left a series. Unless `count` shows the list to be complete, each is asked for by its UID.
async fn images_gone(
    pacs: &mut Session,
    (study, series): (&str, &str),
    mut had: Vec<String>,
    count: usize,
    has_shrunk: bool,
) -> Result<Vec<String>, HarvestError> {
    let listed = pacs.images(study, series).await?;
    let Some(control) = listed.first() else { return if has_shrunk { Err(pacs.refused()) } else { Ok(Vec::new()) } };
    let is_smaller = has_shrunk || (1..had.len()).contains(&count);
    had.retain(|sop| !listed.contains(sop));
    if had.is_empty() || listed.len() == count {
        return Ok(had);
    }
    let mut gone = Vec::new();
    for sop in had {
        if !pacs.has(Query::Instances { study, series, sop: &sop }).await? {
            gone.push(sop);
        } else if !is_smaller && count > 0 {
            // The list is merely capped.
            break;
        }
    }
    match gone.is_empty() || pacs.has(Query::Instances { study, series, sop: control }).await? {
        true => Ok(gone),
        false if is_smaller => Err(pacs.refused()),
        false => Ok(Vec::new()),
    }
}
