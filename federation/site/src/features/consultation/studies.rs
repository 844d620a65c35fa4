//! Watches this node's studies: a change is recalled from the cases that have the study, and under a hosting contract a
//! new study becomes a request.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::Day;
use tessera_clinical::consultation::hosting::{self, Hosting};
use tessera_clinical::facts::is_report;
use tessera_federation::ConsultationId;
use tessera_policy::Uid;
use tessera_storage::engine::Batch;

use super::wire::{Event, Patient, Person, Source, Study, StudyChange};
use super::writer::Change;
use super::{Case, Consultations, NewCase};
use crate::catalogue::{self, Phase, StudyRecord, declared};
use crate::features::policy::PolicyDocument;
use crate::retry::{ROUND_PAUSE, Round, retry_on_error};
use crate::store::Prefix;
use crate::{DAY_MS, Result};

/// A change is passed on once no object has arrived for this long.
const SETTLE_MS: u64 = 2_000;
const RETRY_MS: u64 = 30_000;
const PAGE: usize = 256;
/// An older study is taken to be part of an archive that is being imported, and is not sent for hosted reading.
const HOSTED_DAYS_MAX: i32 = 7;
const HOSTED_QUESTION: &str = "托管阅片";
const TEXT_CHARS_MAX: usize = 200;
/// Objects of these modalities are not read as images.
const NOT_IMAGES: [&str; 4] = ["SR", "DOC", "KO", "PR"];

fn short(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

pub(super) fn patient_of(study: &StudyRecord) -> Patient {
    let (it, id, issuer) = (&study.description, short(&study.patient.patient_id), short(&study.patient.issuer));
    Patient { name: short(&it.patient_name), sex: short(&it.sex), birth_date: short(&it.birth_date), id, issuer }
}

impl Consultations {
    /// One of this node's studies, as a case lists it.
    pub(super) fn describe(&self, study: &StudyRecord) -> Result<Study> {
        let (it, registrations) = (&study.description, &self.holder.registrations);
        let objects = catalogue::objects_of(self.catalogue.view(), &it.study, None)?.into_iter();
        let images = objects.filter(|it| {
            !is_report(&it.description.sop_class) && !NOT_IMAGES.contains(&it.description.modality.as_str())
        });
        let hashes = BTreeSet::from_iter(images.map(|it| it.hash));
        let content = *blake3::hash(Vec::from_iter(hashes.iter().copied()).as_flattened()).as_bytes();
        Ok(Study {
            uid: Uid::parse(&it.study)?,
            holder: study.site.parse()?,
            date: short(&it.study_date),
            description: short(&it.study_description),
            accession: short(&it.accession),
            modalities: study
                .modalities
                .iter()
                .filter(|it| !NOT_IMAGES.contains(&it.as_str()))
                .map(|it| it.chars().take(16).collect())
                .collect(),
            objects: hashes.len() as u32,
            source: match registrations.is_retracted(&it.study)? {
                true => Source::Withdrawn,
                false => Source::Owner { reference: registrations.reference_to(study)?, content },
            },
        })
    }

    /// A study's cases, each with the patient whose study it was then.
    fn watchers(&self, uid: &str) -> Result<Vec<(ConsultationId, catalogue::LocalPatient)>> {
        Ok(self.store.get(Prefix::StudyConsultations, uid.as_bytes())?.unwrap_or_default())
    }

    /// The study of one of this node's cases, unless it was withdrawn or has moved to another patient.
    pub fn study_of(&self, case: &Case) -> Result<Option<StudyRecord>> {
        let (main, uid) = (case.state.study(), case.state.study().uid.as_str());
        let patient = self.watchers(uid)?.into_iter().find_map(|(id, patient)| (id == case.id()).then_some(patient));
        let study = catalogue::study(self.catalogue.view(), uid)?;
        Ok(study.filter(|it| main.source != Source::Withdrawn && Some(&it.patient) == patient.as_ref()))
    }

    pub(super) fn cases_of(&self, uid: &str) -> Result<Vec<Arc<Case>>> {
        self.watchers(uid)?.iter().filter_map(|(id, _)| self.book.get(id).transpose()).collect()
    }

    /// Has the case told of its own studies' changes, including one that came since they were described.
    pub(super) fn watch(&self, change: &mut Change, studies: &[Study]) -> Result<()> {
        for uid in studies.iter().filter(|it| it.reference().is_some()).map(|it| it.uid.as_str()) {
            let (study, mut watchers) = (catalogue::study(self.catalogue.view(), uid)?, self.watchers(uid)?);
            watchers.extend(study.map(|study| (change.record.id, study.patient)));
            self.store.put(&mut change.batch, Prefix::StudyConsultations, uid.as_bytes(), &watchers);
            catalogue::mark_changed(&mut change.batch, uid);
        }
        Ok(())
    }

    pub(crate) async fn run_studies(self: Arc<Self>) -> Result<()> {
        loop {
            let (changed, this) = (self.catalogue.on_study_changed(), self.clone());
            match self.runtime.offload(move || this.look_at_studies()).await? {
                Some(pause_ms) => drop(self.runtime.timeout(Duration::from_millis(pause_ms), changed).await),
                None => changed.await,
            }
            self.runtime.sleep(ROUND_PAUSE).await;
        }
    }

    /// Goes through the changed studies, and returns how long until one needs another look.
    pub(crate) fn look_at_studies(&self) -> Result<Option<u64>> {
        let (mut pause_ms, mut after) = (None::<u64>, String::new());
        while let page = catalogue::unwatched_after(self.catalogue.view(), &after, PAGE)?
            && let Some(last) = page.last()
        {
            after.clone_from(last);
            for uid in &page {
                let looked = self.look_at(uid).map(|ms| pause_ms = pause_ms.into_iter().chain(ms).min());
                if retry_on_error(looked, "a changed study's consultations")? == Round::Retry {
                    pause_ms = pause_ms.into_iter().chain([RETRY_MS]).min();
                }
            }
        }
        Ok(pause_ms)
    }

    fn look_at(&self, uid: &str) -> Result<Option<u64>> {
        let study = catalogue::study(self.catalogue.view(), uid)?.filter(|it| it.fetched_from.is_none());
        let (watchers, is_withdrawn) = (self.watchers(uid)?, self.holder.registrations.is_retracted(uid)?);
        let receiving = study.as_ref().filter(|it| matches!(it.phase, Phase::Receiving { .. }));
        let idle_ms = receiving.and_then(|it| self.clock.wall().0.checked_sub(it.last_received_ms));
        let remaining = |wait_ms: u64| idle_ms.filter(|idle_ms| *idle_ms < wait_ms).map(|idle_ms| wait_ms - idle_ms);
        if !watchers.is_empty() && remaining(SETTLE_MS).is_some() {
            return Ok(remaining(SETTLE_MS));
        }
        for (id, patient) in &watchers {
            self.recall(id, uid, study.as_ref().filter(|it| it.patient == *patient))?;
        }
        // A study that has moved to another patient is requested again.
        let unrequested =
            study.as_ref().filter(|it| !is_withdrawn && watchers.iter().all(|(_, patient)| *patient != it.patient));
        if let Some((study, entry)) = unrequested.zip(unrequested.map(|it| self.hosting_for(it)).transpose()?.flatten())
        {
            // A study that cannot be registered, as in a partition, stays open. So its own quiet period counts.
            if let remaining @ Some(_) = remaining(self.config.quiet_period_ms) {
                return Ok(remaining);
            }
            self.request_hosted(study, entry)?;
        }
        let (_updating, _writing, mut batch) = (self.book.lock(), self.catalogue.lock(), Batch::new());
        let is_unchanged = catalogue::study(self.catalogue.view(), uid)?.filter(|it| it.fetched_from.is_none())
            == study
            && (self.watchers(uid)?.len(), self.holder.registrations.is_retracted(uid)?)
                == (watchers.len(), is_withdrawn);
        if !is_unchanged {
            return Ok(Some(0));
        }
        catalogue::clear_unwatched(&mut batch, uid);
        self.store.submit(batch).map(|_| None)
    }

    /// Tells a case what has become of a study. It is `None` if it is gone, or has moved to another patient.
    fn recall(&self, id: &ConsultationId, uid: &str, study: Option<&StudyRecord>) -> Result<()> {
        let (now, _updating) = (study.map(|it| self.describe(it)).transpose()?, self.book.lock());
        let Some(case) = self.book.get(id)? else { return Ok(()) };
        let Some(at) = case.state.studies.iter().position(|it| it.uid.as_str() == uid) else { return Ok(()) };
        let then = &case.state.studies[at];
        let Some(reference) = then.reference() else { return Ok(()) };
        let now = now.unwrap_or_else(|| Study { source: Source::Withdrawn, ..then.clone() });
        let patient = study.filter(|_| at == 0).map_or_else(|| case.state.patient.clone(), patient_of);
        let change = match now.content() {
            None => StudyChange::Withdrawn,
            content if content == then.content() && patient == case.state.patient => {
                // A closed case is not fetched, and is looked at again when it is reopened.
                if !case.state.is_open || self.holder.can_serve(reference)? {
                    return Ok(());
                }
                StudyChange::Renamed
            }
            Some(_) if now.objects > then.objects && patient == case.state.patient => StudyChange::ImagesAdded,
            Some(_) => StudyChange::Corrected,
        };
        let mut edit = Change::of(&case);
        self.writer.append(&mut edit, None, Event::StudyChanged { change, study: Box::new(now), patient })?;
        if at == 0 && change == StudyChange::Withdrawn && case.state.is_open {
            self.writer.append(&mut edit, None, Event::Cancelled { reason: String::new() })?;
        }
        self.writer.commit(edit).map(drop)
    }

    /// The hosting entry that a study falls under, if it is recent and was under one when it arrived.
    fn hosting_for(&self, study: &StudyRecord) -> Result<Option<hosting::Entry>> {
        let (site, modalities) = (study.site.parse()?, Vec::from_iter(study.modalities.iter().cloned()));
        let hosting = self.standards.hosting(&site)?;
        let Some(entry) = hosting.value.entry_for(&modalities) else { return Ok(None) };
        // A study that is only in the hospital's PACS is read there.
        let harvested = declared::entry(self.catalogue.view(), &study.description.study)?;
        if harvested.is_some_and(|it| matches!(it.state, declared::State::Declared | declared::State::Retrieved)) {
            return Ok(None);
        }
        let versions = self.standards.documents.versions(&PolicyDocument::Hosting.subject(&site))?;
        let was_hosted = match versions.iter().find(|it| it.time.0 <= study.first_received_ms) {
            Some(then) if then.number() == hosting.version => true,
            Some(then) => Hosting::parse(&self.standards.documents.text(then)?)
                .is_ok_and(|it| it.entry_for(&modalities).is_some()),
            None => false,
        };
        let is_new =
            was_hosted && self.clock.now().0.saturating_sub(study.first_received_ms) < HOSTED_DAYS_MAX as u64 * DAY_MS;
        let today = self.standards.today()?;
        let is_recent = Day::parse(&study.description.study_date).is_none_or(|day| today.since(day) <= HOSTED_DAYS_MAX);
        Ok((is_new && is_recent).then(|| entry.clone()))
    }

    fn request_hosted(&self, study: &StudyRecord, entry: hosting::Entry) -> Result<()> {
        let objects = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        if objects.iter().any(|it| is_report(&it.description.sop_class)) {
            return Ok(());
        }
        let name = self.accounts.display_name(&entry.responsible)?.filter(|it| !it.is_empty());
        let (site, user) = (study.site.parse()?, entry.responsible);
        let requester = Person { site, name: name.unwrap_or_else(|| user.clone()), user, title: None };
        let mut request =
            self.request_for(study, requester, &NewCase { question: HOSTED_QUESTION.into(), ..NewCase::default() })?;
        request.hosting = Some((entry.provider.parse()?, entry.mode));
        self.open(request, &[]).map(drop)
    }
}
