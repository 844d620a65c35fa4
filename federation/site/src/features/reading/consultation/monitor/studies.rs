//! Watches this node's studies: a change is recalled from the cases that have the study, and under a hosting contract a
//! new study becomes a request.

use std::sync::Arc;
use std::time::Duration;

use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::Monitor;
use crate::Result;
use crate::catalogue::copies::Closed;
use crate::catalogue::{self, Phase, StudyRecord, declared};
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::result_queue::Restatement;
use crate::features::consultation::wire::{Event, Source, StudyChange};
use crate::features::consultation::{CaseState, Filing, report_uids};
use crate::retry::{ROUND_PAUSE, Round, retry_on_error};

/// A change is passed on once no object has arrived for this long.
const SETTLE_MS: u64 = 2_000;
const RETRY_MS: u64 = 30_000;
const PAGE: usize = 256;
/// A study that arrives this long after another of its day is no ordinary arrival.
const LATE_MS: u64 = 7 * crate::DAY_MS;
/// If the PACS has lost half of this many studies of one day, it has purged that day.
const PURGE_SAMPLE: usize = 16;
const STUDIES_A_DAY_MAX: usize = 20_000;

/// Whether a case spares a study another request. It does not if the study is only its prior, or was withdrawn from it
/// before a report was signed.
fn covers(case: &CaseState, uid: &str) -> bool {
    let main = case.study();
    main.uid.as_str() == uid && (main.source != Source::Withdrawn || case.signed().is_some())
}

impl Monitor {
    pub(crate) async fn run_studies(self: Arc<Self>) -> Result<()> {
        loop {
            let (changed, this) = (self.catalogue.on_study_changed(), self.clone());
            match self.runtime.offload(move || this.look_at_studies()).await? {
                Some(pause_ms) => drop(self.runtime.timeout(Duration::from_millis(pause_ms), changed).await),
                None => changed.await,
            }
            self.runtime.pace(ROUND_PAUSE).await;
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
        study.iter().try_for_each(|it| self.findings.follow(it))?;
        let (watchers, is_withdrawn) = (self.book.watchers(uid)?, self.holder.registrations.is_retracted(uid)?);
        let receiving = study.as_ref().filter(|it| matches!(it.phase, Phase::Receiving { .. }));
        let idle_ms = receiving.and_then(|it| self.clock.wall().0.checked_sub(it.last_received_ms));
        let remaining = |wait_ms: u64| idle_ms.filter(|idle_ms| *idle_ms < wait_ms).map(|idle_ms| wait_ms - idle_ms);
        if !watchers.is_empty() && remaining(SETTLE_MS).is_some() {
            return Ok(remaining(SETTLE_MS));
        }
        let watched = study.as_ref().filter(|_| !watchers.is_empty());
        let is_sensitive = self.is_sensitive(watched)?;
        for (id, patient) in &watchers {
            if let Some((case, study)) = self.cases.revalidate(id)?.zip(study.as_ref()) {
                let is_deleted = declared::is_deleted(self.catalogue.view(), uid)?;
                self.writer.results.follow_move(&case, patient, study, is_deleted, self.clock.now())?;
                let is_refiled = is_deleted && self.seems_refiled(study)?;
                let news =
                    [is_refiled.then_some(Restatement::LateDeletion), is_sensitive.then_some(Restatement::Restriction)];
                for why in news.into_iter().flatten() {
                    self.writer.results.restate(&case, uid, why, self.clock.now())?;
                }
            }
            study
                .iter()
                .filter(|it| it.patient == *patient)
                .try_for_each(|it| self.pass_on(id, it).and(self.file_again(id)))?;
        }
        // A study that has moved to another patient is requested again.
        let mut unrequested = study.as_ref().filter(|_| !is_withdrawn);
        for (id, patient) in &watchers {
            let is_covered = self.book.get(id)?.is_none_or(|case| covers(&case.state, uid));
            unrequested = unrequested.filter(|study| !is_covered || study.patient != *patient);
        }
        if let Some(study) = unrequested
            && self.requests.awaits_hosting(study)?
        {
            return Ok(Some(RETRY_MS));
        }
        if let Some((study, entry)) =
            unrequested.zip(unrequested.map(|it| self.requests.hosting_for(it)).transpose()?.flatten())
        {
            // A study that cannot be registered, as in a partition, stays open. So its own quiet period counts.
            if let remaining @ Some(_) = remaining(self.config.quiet_period_ms) {
                return Ok(remaining);
            }
            if self.messages.may_return(tessera_consensus::UnixMillis(0)) {
                return Ok(Some(SETTLE_MS));
            }
            self.requests.request_hosted(study, entry)?;
        } else {
            self.requests.forget_held(uid)?;
            unrequested.into_iter().try_for_each(|it| self.requests.note_unsent(it))?;
        }
        let (_updating, _writing, mut batch) = (self.book.lock(), self.catalogue.lock(), Batch::new());
        let is_unchanged = catalogue::study(self.catalogue.view(), uid)?.filter(|it| it.fetched_from.is_none())
            == study
            && (self.book.watchers(uid)?.len(), self.holder.registrations.is_retracted(uid)?)
                == (watchers.len(), is_withdrawn);
        if !is_unchanged || self.is_sensitive(watched)? != is_sensitive {
            return Ok(Some(0));
        }
        catalogue::clear_unwatched(&mut batch, uid);
        self.store.submit(batch).map(|_| None)
    }

    /// Whether a deleted study's like has appeared late under another patient, which a purge never causes.
    fn seems_refiled(&self, study: &StudyRecord) -> Result<bool> {
        let (view, old, mut absent) = (self.catalogue.view(), &study.description, 0);
        let of_day = |limit| catalogue::studies_by_date(view, &old.study_date, &old.study_date, limit);
        for (_, uid) in of_day(PURGE_SAMPLE)? {
            absent += usize::from(declared::presence(view, &uid)? != declared::Presence::Present);
        }
        if absent >= PURGE_SAMPLE / 2 {
            return Ok(false);
        }
        let is_like = |it: StudyRecord| {
            let new = &it.description;
            it.site == study.site
                && it.patient != study.patient
                && it.first_received_ms > study.first_received_ms.saturating_add(LATE_MS)
                && !it.modalities.is_disjoint(&study.modalities)
                && new.study_time == old.study_time
                && (!old.study_time.is_empty() || new.study_description == old.study_description)
        };
        for (_, uid) in of_day(STUDIES_A_DAY_MAX)? {
            if catalogue::study(view, &uid)?.is_some_and(is_like) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_sensitive(&self, study: Option<&StudyRecord>) -> Result<bool> {
        study.map_or(Ok(false), |it| self.holder.is_confidential(it))
    }

    /// Tells a case of a new version of one of its studies.
    fn pass_on(&self, id: &ConsultationId, study: &StudyRecord) -> Result<()> {
        let (now, _updating) = (self.cases.describe(study)?, self.book.lock());
        let Some(case) = self.book.get(id)? else { return Ok(()) };
        let Some(at) = case.state.studies.iter().position(|it| it.uid == now.uid) else { return Ok(()) };
        let then = &case.state.studies[at];
        let Some(reference) = now.reference().and(then.reference()) else { return Ok(()) };
        let patient = if at == 0 {
            self.cases.describe_patient(study, Some(&case.state.patient))?
        } else {
            case.state.patient.clone()
        };
        let lost = case.state.earlier_versions.loss(&self.holder.validity, then)?;
        let change = match () {
            () if patient != case.state.patient || lost == Some(Closed::ReportWithdrawn) => StudyChange::Corrected,
            // A prior has come from the PACS, which is no news to its reader.
            () if at > 0 && then.objects == 0 && now.objects > 0 => StudyChange::Renamed,
            () if now.objects > then.objects && lost.is_none() => StudyChange::ImagesAdded,
            () if now.content() != then.content() || now.is_incomplete() != then.is_incomplete() => {
                StudyChange::Corrected
            }
            // A closed case is not fetched, and is looked at again when it is reopened.
            () if !case.state.is_open || self.holder.can_serve(reference)? => return Ok(()),
            () if lost.is_some() => StudyChange::Corrected,
            () => StudyChange::Renamed,
        };
        let mut edit = Change::of(&case);
        self.writer.append(&mut edit, None, Event::StudyChanged { change, study: Box::new(now), patient })?;
        self.writer.commit(edit).map(drop)
    }

    /// Has the signed reports filed that came back before their study did.
    fn file_again(&self, id: &ConsultationId) -> Result<()> {
        let Some(case) = self.book.get(id)?.filter(|_| self.store.restored().is_some()) else { return Ok(()) };
        for version in
            case.state.reports.iter().filter(|it| it.signer.is_some() && !it.is_withdrawn).filter_map(|it| it.version)
        {
            if catalogue::object(self.catalogue.view(), &report_uids(*id, version).1)?.is_none() {
                let mut batch = Batch::new();
                self.writer.filings.put(&mut batch, &Filing { case: *id, version });
                self.messages.submit(batch)?;
            }
        }
        Ok(())
    }
}
