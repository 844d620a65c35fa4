//! Hands the studies of one PACS over to its successor.
//!
//! A study follows its PACS's corrections, so a faulty migration would trim it or give it another patient. It therefore
//! changes its PACS only if the new one has all of it under the same patient. Otherwise this node keeps its images.

use std::time::Duration;

use tessera_storage::engine::Batch;

use super::reconcile::series_id;
use super::session::Session;
use super::{HarvestError, Harvests, Query};
use crate::catalogue::declared::{self, Entry, Listing, Presence, State};
use crate::catalogue::{self, CatalogueError, StudyRecord, cache, patient_of, summary};
use crate::features::audit::Action;
use crate::features::pacs::Settings;
use crate::text::Message;
use crate::{Caller, lock, message};

/// Listed studies that one call looks at.
const PAGE: usize = 256;

/// What is done with a study that differs in the new PACS, and whose images are not all here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnDifference {
    List,
    /// It is retrieved from the old PACS and kept.
    Retrieve,
    /// It follows the new PACS, unless that names another patient.
    Accept,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Difference {
    Absent,
    Partial,
    OtherPatient,
    OtherDetails,
    Unanswered,
}

impl Difference {
    fn text(self) -> Message {
        Message::from(match self {
            Self::Absent => "the new PACS does not have it",
            Self::Partial => "the new PACS lacks some of its images",
            Self::OtherPatient => "the new PACS has another patient ID for it",
            Self::OtherDetails => "the new PACS has another name, sex, birth date or issuer for it",
            Self::Unanswered => "the new PACS refused the query for it",
        })
    }
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct Replaced {
    /// Studies that now follow the new PACS.
    pub switched: u64,
    /// Studies that differ there, and whose images this node keeps.
    pub kept: u64,
    /// The UIDs of those that still need the old PACS, and why.
    pub left: Vec<(String, Message)>,
    /// The UIDs of those that the new PACS has, but that were withdrawn when the old one deleted them.
    pub withdrawn: Vec<String>,
    /// Where the next call continues.
    pub next: Option<String>,
}

impl Harvests {
    /// Hands over the next studies of `old` whose UIDs sort after `after`. It can be repeated.
    pub async fn replace(
        &self,
        caller: &Caller,
        [old, new]: [&str; 2],
        choice: OnDifference,
        after: &str,
    ) -> Result<Replaced, HarvestError> {
        let view = self.catalogue.view();
        let harvested = |device: &str| -> Result<Settings, HarvestError> {
            let settings = Settings::read(view, device.trim())?.filter(|it| caller.may_see(&it.site));
            settings.ok_or_else(|| HarvestError::NotHarvested(device.to_owned()))
        };
        let (old, new) = (harvested(old)?, harvested(new)?);
        if old.device == new.device || old.site != new.site || self.is_cloud(&old.device) || self.is_cloud(&new.device)
        {
            return Err(HarvestError::invalid("device", "name two different PACS of one site"));
        }
        if after.is_empty() {
            let detail = message!("replacing the PACS {} by {}", old.device, new.device);
            self.catalogue.submit(self.audit.batch(caller, Action::DeviceChanged, &detail)?)?;
        }
        let mut pacs = self.session(&new.device, &new.site, Duration::from_secs(1) / new.queries_per_second.max(1))?;
        let uids = declared::listed_after(view, after, PAGE)?;
        let mut done = Replaced { next: uids.get(PAGE - 1).cloned(), ..Replaced::default() };
        for uid in &uids {
            if let Some((study, entry)) = self.indexed_from(&old.device, uid)?.filter(|it| it.0.site == old.site) {
                self.hand_over(caller, &mut pacs, (&study, &entry), choice, &mut done).await?;
            }
        }
        pacs.client.release().await;
        self.audit.sync().await?;
        self.store.sync().await?;
        Ok(done)
    }

    pub(super) fn indexed_from(&self, device: &str, uid: &str) -> Result<Option<(StudyRecord, Entry)>, CatalogueError> {
        let view = self.catalogue.view();
        match declared::entry(view, uid)?.filter(|it| it.device == device && State::INDEXED.contains(&it.state)) {
            Some(entry) => Ok(catalogue::study(view, uid)?.map(|study| (study, entry))),
            None => Ok(None),
        }
    }

    async fn hand_over(
        &self,
        caller: &Caller,
        new: &mut Session,
        (study, entry): (&StudyRecord, &Entry),
        choice: OnDifference,
        done: &mut Replaced,
    ) -> Result<(), HarvestError> {
        let (uid, difference) = (&study.description.study, self.difference(new, study, entry).await?);
        let is_withdrawn = declared::is_deleted(self.catalogue.view(), uid)?;
        let accepts = choice == OnDifference::Accept;
        let batch = match difference {
            None if !is_withdrawn => Batch::new(),
            _ if is_withdrawn && (difference.is_some() || !accepts) => {
                done.withdrawn.extend(difference.is_none().then(|| uid.clone()));
                return Ok(());
            }
            Some(_) if self.keep(study, choice).await? => {
                done.kept += 1;
                return Ok(());
            }
            Some(it) if !accepts || matches!(it, Difference::OtherPatient | Difference::Unanswered) => {
                let (why, about) = (it.text(), &study.description);
                let [date, number, id] = [&about.study_date, &about.accession, &about.patient_id]
                    .map(|it| if it.is_empty() { "-" } else { it.as_str() });
                let text = message!("{why} (study date {date}, accession number {number}, patient ID {id})");
                done.left.push((uid.clone(), text));
                return Ok(());
            }
            _ => self.audited(Some(caller), uid, "revised: it follows the new PACS despite a difference")?,
        };
        let _reconciling = self.lock_study(uid).await;
        // First, so that it leaves the absences of the old PACS.
        self.set_present(uid).await?;
        self.catalogue.follow_pacs(batch, uid, &new.device)?;
        done.switched += 1;
        Ok(())
    }

    /// Returns whether the study no longer needs its PACS.
    async fn keep(&self, study: &StudyRecord, choice: OnDifference) -> Result<bool, HarvestError> {
        let uid = &study.description.study;
        if choice == OnDifference::Retrieve
            && self.catalogue.reserve_images(study, self.now_ms())?
            && self.catalogue.pins().request(uid).await.is_err()
        {
            return Ok(false);
        }
        let _reconciling = self.lock_study(uid).await;
        let is_kept = self.catalogue.keep_images(uid)?;
        if is_kept && !declared::is_deleted(self.catalogue.view(), uid)? {
            self.catalogue.set_presence(uid, Presence::Kept, self.now_ms())?;
        }
        Ok(is_kept)
    }

    /// How a study in another PACS falls short of the catalogue's.
    pub(super) async fn difference(
        &self,
        new: &mut Session,
        study: &StudyRecord,
        entry: &Entry,
    ) -> Result<Option<Difference>, HarvestError> {
        let Some(mut listed) = new.study(&study.description.study).await? else {
            return Ok(Some(Difference::Unanswered));
        };
        let is_known = |it: &Listing| [&study.patient, &entry.patient].contains(&&patient_of(&it.description));
        for it in &listed {
            if !is_known(it) && !summary::is_same_patient(self.catalogue.view(), study, &it.description)? {
                return Ok(Some(Difference::OtherPatient));
            }
        }
        let Some(mut listing) = listed.pop() else { return Ok(Some(Difference::Absent)) };
        let [here, there] = [&study.description, &listing.description].map(summary::demographics);
        if !is_known(&listing) || !here.disagreements(&there).is_empty() {
            return Ok(Some(Difference::OtherDetails));
        }
        new.add_series(&mut listing).await?;
        match self.has_all(new, study, &listing).await {
            Err(HarvestError::QueryRefused(_)) => Ok(Some(Difference::Unanswered)),
            has_all => Ok((!has_all?).then_some(Difference::Partial)),
        }
    }

    /// Compares a declared study by its counts, and the objects that the old PACS is known to have had by their UIDs.
    async fn has_all(&self, new: &mut Session, record: &StudyRecord, listing: &Listing) -> Result<bool, HarvestError> {
        let (view, study) = (self.catalogue.view(), &*record.description.study);
        let seen = declared::sighting(view, study)?.unwrap_or_default();
        for own in catalogue::series_of(view, study)? {
            let series = &*own.description.series;
            let (objects, mut sops) = (catalogue::objects_of(view, study, Some(series))?, Vec::new());
            for it in &objects {
                if seen.series.contains_key(&series_id(series)) || cache::is_evictable(view, it)? {
                    sops.push(it.description.sop_instance.clone());
                }
            }
            if sops.is_empty() && !objects.is_empty() {
                continue;
            }
            let Some(theirs) = listing.series.iter().find(|it| it.description.series == series) else {
                return Ok(false);
            };
            if sops.is_empty() && theirs.objects >= own.objects {
                continue;
            }
            let images = new.images(study, series).await?;
            if record.is_declared() && images.len().max(theirs.objects as usize) < own.objects as usize {
                return Ok(false);
            }
            // The list may be capped.
            sops.retain(|it| !images.contains(it));
            for sop in &sops {
                if !new.has(Query::Instances { study, series, sop }).await? {
                    return Ok(false);
                }
            }
        }
        Ok(!(1..seen.objects).contains(&listing.objects))
    }

    /// Whether the device is no longer registered. If it is registered again, [`Self::is_needed`] starts over.
    pub fn is_removed(&self, device: &str) -> bool {
        let is_registered = self.pacs.is_registered(device);
        if is_registered {
            lock(&self.searched).remove(device);
        }
        !is_registered
    }

    /// Whether a study would become unreadable without this PACS. Blocks, at worst for one pass over the listed studies.
    pub fn is_needed(&self, device: &str) -> Result<bool, CatalogueError> {
        let (view, is_removed) = (self.catalogue.view(), self.is_removed(device));
        let counts = declared::counts(view, device)?;
        if counts.of(State::Declared) + counts.of(State::Retrieved) == 0 {
            return Ok(false);
        }
        // No study comes to need a removed PACS, so its search continues where it ended.
        let mut after = lock(&self.searched).get(device).cloned().unwrap_or_default();
        let is_needed = 'search: loop {
            let page = declared::listed_after(view, &after, PAGE)?;
            if page.is_empty() {
                break false;
            }
            for uid in page {
                if let Some((study, entry)) = self.indexed_from(device, &uid)?
                    && (cache::is_in_pacs(view, &study)? || (!is_removed && entry.state == State::Retrieved))
                    && !declared::is_deleted(view, &uid)?
                {
                    break 'search true;
                }
                after = uid;
            }
        };
        if is_removed {
            lock(&self.searched).insert(device.to_owned(), after);
        }
        Ok(is_needed)
    }
}
