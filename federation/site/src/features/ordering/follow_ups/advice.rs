//! Derives a study's follow-ups from its current reports. Everything here may block.

use tessera_clinical::Day;
use tessera_clinical::facts::is_report;
use tessera_clinical::follow_up::{ADVICE_MAX, Advice, DAYS_MAX, advice};
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_policy::{Identifier, VisibilityClass};
use tessera_storage::engine::Batch;

use super::record::{Check, FOLLOW_UPS, of_study};
use super::steps::mobile_number;
use super::{FollowUp, FollowUps, Reminder};
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, StudyRecord};
use crate::features::orders::{DELETION_DAYS_MAX, note_for_referrer};
use crate::features::reports::{Standing, standings};
use crate::{Result, lock};

/// A report without text on a study from longer before tracking began is backlog.
const BACKLOG_DAYS: i32 = 30;
/// So many of the newest studies are searched for the reports of the day on which tracking begins.
const REVISITED_MAX: usize = 100_000;

fn id_of(patient: &Identifier, advice: &Advice) -> String {
    blake3::hash(&encode(&(patient, advice.window, &advice.named))).to_hex().as_str()[..16].to_owned()
}

/// Whether the advice had run out before the day on which tracking began.
pub(crate) fn is_backlog(advice: &Advice, examined: Day, since: Day) -> bool {
    let undated_days = if *advice == Advice::default() { BACKLOG_DAYS } else { DAYS_MAX };
    advice.window.map_or(examined.plus(undated_days), |window| window.until) < since
}

/// Each advice's ID. An earlier release may have read the same sentence otherwise: its follow-up then keeps its ID, and
/// with it what doctors have done.
fn ids_of(all: &[Advice], blank: &FollowUp, stored: &[FollowUp]) -> Vec<String> {
    let mut ids = Vec::from_iter(all.iter().map(|advice| id_of(&blank.patient, advice)));
    for (index, advice) in all.iter().enumerate() {
        let is_same_sentence = |old: &&FollowUp| {
            let has_same_study = old.patient == blank.patient && old.examined == blank.examined;
            let has_same_quote =
                !old.quote.is_empty() && old.quote.split('；').next() == advice.quote.split('；').next();
            has_same_study && has_same_quote && (advice.window.is_none() || advice.window == old.window)
        };
        let is_stored = stored.iter().any(|old| old.id == ids[index]);
        let earlier = stored.iter().filter(|old| !ids.contains(&old.id)).find(is_same_sentence);
        if let Some(old) = earlier.filter(|_| !is_stored) {
            ids[index] = old.id.clone();
        }
    }
    ids
}

impl FollowUps {
    /// Has the worker read what the site has received today.
    pub(super) fn revisit_today(&self, site: &SiteId) -> Result<()> {
        let (today, settings) = (self.assessor.standards.today()?, self.assessor.standards.settings()?);
        let (view, from) = (self.catalogue.view(), today.plus(-DAYS_MAX).compact());
        for (_, uid) in catalogue::studies_by_date(view, &from, &today.compact(), REVISITED_MAX)? {
            let study = catalogue::study(view, &uid)?.filter(|it| it.site == site.as_str());
            if study.is_some_and(|it| settings.value.day_at(it.last_received_ms) >= today) {
                self.catalogue.feed.add(&Change::Study(uid));
            }
        }
        Ok(())
    }

    pub(super) fn update_study(&self, uid: &str) -> Result<()> {
        let has_any = !of_study(&self.store, uid)?.is_empty();
        let was_tracked = has_any || !self.former_of(uid)?.is_empty();
        let Some(study) = catalogue::study(self.catalogue.view(), uid)?.filter(|it| it.fetched_from.is_none()) else {
            return self.erase(uid);
        };
        let (since, today) = (self.settings(&study.site.parse()?)?.since, self.assessor.standards.today()?);
        if since.is_none() && !was_tracked {
            return Ok(());
        }
        // A PACS that deletes an older study makes room, and takes no advice back.
        let is_routine = has_any && today.since(self.day_of(&study)?) > DELETION_DAYS_MAX;
        if self.assessor.registrations.has_erasure_decision(uid)? {
            return self.erase(uid);
        }
        if !is_routine && self.is_withdrawn(&study)? {
            return self.remove_all(uid);
        }
        let (settings, images) = (self.assessor.standards.settings()?, &self.assessor.images);
        let mut reports = catalogue::objects_of(self.catalogue.view(), uid, None)?;
        reports.retain(|it| is_report(&it.description.sop_class));
        let newest = reports.iter().map(|it| settings.value.day_at(it.receipt.received_ms)).max();
        if !was_tracked && newest < since.min(Some(today)) {
            return Ok(());
        }
        let mut texts = Vec::new();
        for (report, standing) in standings(&reports, |it| images.report_facts(it))? {
            match standing {
                Standing::Current => texts.push(images.report_wording(report)?),
                // A damaged report takes no advice back either.
                Standing::Unreadable if has_any && self.has_same_patient(&study)? => return Ok(()),
                Standing::Unreadable => texts.push(None),
                _ => {}
            }
        }
        self.track(&study, &texts)
    }

    fn has_same_patient(&self, study: &StudyRecord) -> Result<bool> {
        let patient = self.assessor.identities.resolve(study)?.local;
        Ok(of_study(&self.store, &study.description.study)?.iter().all(|it| it.patient == patient))
    }

    /// Concealing a study also withdraws its record.
    pub(super) fn is_withdrawn(&self, study: &StudyRecord) -> Result<bool> {
        let (uid, registrations) = (&study.description.study, &self.assessor.registrations);
        Ok(registrations.has_erasure_decision(uid)?
            || (registrations.is_retracted(uid)?
                && self.assessor.classifier.visibility(study)? == VisibilityClass::Open))
    }

    pub(super) fn is_sensitive(&self, study: &StudyRecord) -> Result<bool> {
        Ok(!self.assessor.classifier.classify(study)?.class.is_ordinary())
    }

    /// The study whose report has the advice. `None` after a move or an erasure that the worker has yet to see.
    pub(super) fn source_of(&self, it: &FollowUp) -> Result<Option<StudyRecord>> {
        let Some(study) = catalogue::study(self.catalogue.view(), &it.study)? else { return Ok(None) };
        let stands = self.assessor.identities.resolve(&study)?.local == it.patient
            && study.site == it.site.as_str()
            && !self.assessor.registrations.has_erasure_decision(&it.study)?;
        if !stands {
            self.catalogue.feed.remind(Follower::FollowUps, [Change::Study(it.study.clone())]);
        }
        Ok(stands.then_some(study))
    }

    fn day_of(&self, study: &StudyRecord) -> Result<Day> {
        let received = self.assessor.standards.settings()?.value.day_at(study.first_received_ms);
        Ok(Day::parse(&study.description.study_date).unwrap_or(received))
    }

    fn erase(&self, uid: &str) -> Result<()> {
        self.remove_all(uid)?;
        self.forget_former(uid)
    }

    fn remove_all(&self, uid: &str) -> Result<()> {
        let _changing = lock(&self.changing);
        of_study(&self.store, uid)?.into_iter().try_for_each(|it| self.remove(it))
    }

    fn remove(&self, mut it: FollowUp) -> Result<()> {
        let mut batch = Batch::new();
        self.exempt(&mut batch, &mut it, None)?;
        self.keep_if_moved(&mut batch, &it)?;
        note_for_referrer(&self.store, &mut batch, &it.study)?;
        FOLLOW_UPS.delete(&self.store, &mut batch, &it.key());
        self.messages.submit(batch).map(drop)
    }

    /// Makes an own study's follow-ups those of its current reports' texts. A PDF has none.
    #[doc(hidden)]
    pub fn track(&self, study: &StudyRecord, texts: &[Option<String>]) -> Result<()> {
        let (uid, examined) = (&study.description.study, self.day_of(study)?);
        let all = match Vec::from_iter(texts.iter().flatten().map(String::as_str)) {
            readable if readable.is_empty() && !texts.is_empty() => vec![Advice::default()],
            readable => advice(&readable.join("\n"), examined),
        };
        if all.is_empty() {
            return self.remove_all(uid);
        }
        let (blank, standards) = (self.blank(study)?, &self.assessor.standards);
        let since = self.settings(&blank.site)?.since.min(Some(standards.today()?));
        let (catalogue, own) = (standards.catalogue()?, self.assessor.get(uid)?.map(|it| it.summary().items));
        let _changing = lock(&self.changing);
        let stored = of_study(&self.store, uid)?;
        let ids = ids_of(&all, &blank, &[stored.clone(), self.former_of(uid)?].concat());
        let (mut kept, gone): (Vec<_>, Vec<_>) =
            stored.into_iter().partition(|old| old.site == blank.site && ids.contains(&old.id));
        gone.into_iter().try_for_each(|it| self.remove(it))?;
        for (advice, id) in all.into_iter().zip(ids) {
            let window = advice.window;
            let old = kept.iter().find(|it| it.id == id).cloned();
            let is_backlog = since.is_some_and(|since| is_backlog(&advice, examined, since));
            let free = (0..ADVICE_MAX).find(|slot| !is_backlog && kept.iter().all(|it| it.slot != *slot));
            let mut batch = Batch::new();
            let mut new = match (&old, free) {
                (Some(old), _) => old.clone(),
                (None, Some(slot)) => self.resume_former(&mut batch, FollowUp { slot, id, window, ..blank.clone() })?,
                (None, None) => continue,
            };
            // The present patient's order may have come after the move.
            if new.doctor.is_empty() {
                new.doctor.clone_from(&blank.doctor);
            }
            let items = advice.items(&catalogue.value, own.as_deref().unwrap_or_default());
            let has_other_items = !new.has_chosen_items && new.items != items;
            if has_other_items {
                new.items = items;
            }
            if old.is_none() || has_other_items {
                self.schedule(&mut new)?;
            }
            (new.quote, new.examined) = (advice.quote, examined);
            if old.as_ref() != Some(&new) {
                self.save(batch, &new)?;
            }
            kept.push(new);
        }
        Ok(())
    }

    /// What all of a study's follow-ups begin with. The order names the doctor and the patient's number.
    fn blank(&self, study: &StudyRecord) -> Result<FollowUp> {
        let (patient, mut ids) = (self.assessor.identities.resolve(study)?, Vec::new());
        for linked in &patient.linked {
            ids.extend(self.orders.input.aliases(linked)?);
        }
        ids.push(patient.local.clone());
        let order = self.orders.fulfilled_by(study, &ids)?.into_iter().find(|it| it.site.as_str() == study.site);
        let doctor = order.as_ref().map(|it| it.details.clinician.trim().to_lowercase()).unwrap_or_default();
        // A number under a merged ID may turn out to be another person's.
        let own = order.filter(|it| it.patient == patient.local);
        let contacts = own.map(|it| self.orders.contacts_of(&it)).transpose()?.flatten();
        let site: SiteId = study.site.parse()?;
        Ok(FollowUp {
            study: study.description.study.clone(),
            slot: 0,
            id: String::new(),
            doctor: if self.accounts.is_doctor_at(&site, &doctor)? { doctor } else { String::new() },
            site,
            patient: patient.local,
            examined: self.day_of(study)?,
            quote: String::new(),
            window: None,
            items: Vec::new(),
            has_chosen_items: false,
            phone: contacts.and_then(|it| mobile_number(&it.patient_phone)).unwrap_or_default(),
            reminder: Reminder::Waiting,
            ended: None,
            is_acknowledged: false,
            exempted: None,
            check: Check::default(),
        })
    }
}
