//! Searches this site's own studies and its working copies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tessera_clinical::facts::is_report;
use tessera_site::catalogue::copies::{self, CopyId, CopyRecord, CopyState};
use tessera_site::catalogue::{self, ObjectRecord, SeriesRecord, StudyRecord};
use tessera_site::features::audit::Concerning;
use tessera_site::internal::{has_withdrawn_finding, without_withdrawn_findings};
use tessera_storage::engine::View;

use super::attributes::{
    ISSUER_OF_PATIENT_ID, Level, PATIENT_ID, SERIES_INSTANCE_UID, SOP_INSTANCE_UID, STUDY_INSTANCE_UID, TagNumber,
};
use super::cancellation::{self, Cancellation};
use super::candidates::{Candidate, Candidates};
use super::listing::Listing;
use super::paging::Page;
use super::{
    Found, InStudy, InstanceMatch, LocalStudy, Matches, PatientMatch, Query, QueryError, StudyMatch, Warning, patients,
};
use crate::access::{Access, StudyAccess, Unsynced};

/// A study, with its copy's ID if it is a working copy.
#[derive(Clone)]
pub(super) struct Hit {
    pub study: StudyRecord,
    pub copy: Option<CopyId>,
}

impl Hit {
    /// Marks the description, which other viewers show too. It stays within the 64 characters of an LO.
    pub fn deleted(mut study: StudyRecord) -> Self {
        let text = &mut study.description.study_description;
        *text = format!("[PACS已删除 DELETED] {text}").chars().take(64).collect();
        Self::own(study)
    }

    fn own(study: StudyRecord) -> Self {
        Self { study, copy: None }
    }

    pub fn copy(copy: CopyRecord) -> Self {
        Self { study: copy.study, copy: Some(copy.id) }
    }

    fn concerning(&self) -> Concerning {
        match &self.copy {
            Some(copy) => Concerning::Copy(copy.clone(), self.study.description.study.clone()),
            None => Concerning::filed(&self.study),
        }
    }

    /// The study that a proof opens.
    pub fn opened(view: &dyn View, proof: &StudyAccess) -> Result<Option<Self>, QueryError> {
        if let Some(copy) = proof.deidentified() {
            return Ok(copy.study.clone().map(Self::own));
        }
        match proof.copy() {
            Some(copy) => Ok(Some(Self::copy(copy.clone()))),
            None => Ok(catalogue::study(view, proof.study_uid())?.map(Self::own)),
        }
    }
}

fn all_series(access: &Access, study: &StudyRecord, copy: Option<&CopyId>) -> Result<Vec<SeriesRecord>, QueryError> {
    match copy {
        None => Ok(access.own_series(&study.description.study)?),
        Some(copy) => Ok(access.copy_series(&study.description.study, copy)?),
    }
}

pub(super) fn has_report(access: &Access, study: &StudyRecord, copy: Option<&CopyId>) -> Result<bool, QueryError> {
    let (view, mut documents) = (access.view(), Vec::new());
    for SeriesRecord { description: it, .. } in all_series(access, study, copy)? {
        match copy {
            // A PACS lists no SOP class for a series.
            None if it.sop_class.is_empty() && matches!(&*it.modality, "SR" | "DOC") => return Ok(true),
            _ if !is_report(&it.sop_class) => {}
            None => documents.extend(catalogue::objects_of(view, &it.study, Some(&it.series))?),
            Some(copy) => documents.extend(copies::objects(view, copy, Some(&it.series))?),
        }
    }
    Ok(access.archive().with_current_reports(documents).iter().any(|it| is_report(&it.description.sop_class)))
}

/// Turns a matching study into the results at a search's level.
type Expand<T> = fn(&Search, Hit, &Cancellation) -> Result<Vec<T>, QueryError>;

enum Progress {
    /// Covers the study that the proof opens, or else own studies and the copies that may be shown.
    New(Option<StudyAccess>),
    Reading(Candidates),
    Done,
}

type Contents = (Vec<SeriesRecord>, Vec<ObjectRecord>);

pub(super) struct Search {
    access: Arc<Access>,
    query: Query,
    level: Level,
    progress: Progress,
    /// All series or objects of the incomplete or de-identified copy that is searched.
    incomplete: Option<Contents>,
    /// `None` within a study, whose opening was audited.
    listing: Option<Arc<Listing>>,
}

impl Search {
    pub fn new(access: &Arc<Access>, query: Query, level: Level, within: Option<StudyAccess>) -> Self {
        let listing = within.is_none().then(|| Listing::new(access));
        Self { access: access.clone(), listing, query, level, progress: Progress::New(within), incomplete: None }
    }

    /// A search of all studies, which returns nothing until its audit `record` is durable.
    pub fn recorded(access: &Arc<Access>, query: Query, level: Level, record: Unsynced) -> Self {
        let search = Self::new(access, query, level, None);
        if let Some(listing) = &search.listing {
            listing.follow(record);
        }
        search
    }

    pub fn within_incomplete(self, incomplete: Option<Contents>) -> Self {
        Self { incomplete, ..self }
    }

    /// Collects the page that the query asks for.
    pub async fn page<T: Send + 'static>(mut self, expand: Expand<T>) -> Result<Found<T>, QueryError> {
        let listing = self.listing.clone();
        let collect = move |cancellation: &Cancellation| {
            let (mut page, mut matches, mut in_pacs) = (Page::of(&self.query), Vec::new(), 0);
            let all_match = self.level == Level::Study && self.query.has_only_dates() && !self.access.is_restricted();
            while !page.has_more() {
                // Own studies before the page need not be read if they are certain to match.
                let mut skip = |it: &Candidate| all_match && it.is_own && page.skips_next() && !page.admit();
                let Some(hit) = self.next(cancellation, &mut skip)? else { break };
                in_pacs += usize::from(self.level == Level::Instance && hit.copy.is_none() && hit.study.is_declared());
                matches.extend(self.results(hit, expand, cancellation, || page.admit())?);
            }
            let mut warnings = self.query.warnings(self.level);
            warnings.extend(self.access.moving_sites().map(Warning::HistoryIncomplete));
            warnings.extend((in_pacs > 0).then_some(Warning::InPacs(in_pacs)).into_iter().chain(page.warning()));
            Ok(Found { matches, warnings })
        };
        let found = cancellation::run(collect).await?;
        if let Some(listing) = listing {
            listing.flush().await?;
        }
        Ok(found)
    }

    /// The admitted results of a study. If there are any, the study is noted for the audit trail.
    fn results<T>(
        &self,
        hit: Hit,
        expand: Expand<T>,
        cancellation: &Cancellation,
        mut admit: impl FnMut() -> bool,
    ) -> Result<Vec<T>, QueryError> {
        let (about, mut results) = (hit.concerning(), expand(self, hit, cancellation)?);
        results.retain(|_| admit());
        if let Some(listing) = self.listing.as_ref().filter(|_| !results.is_empty()) {
            listing.add(about);
        }
        Ok(results)
    }

    pub fn stream<T: Send + 'static>(mut self, expand: Expand<T>) -> Matches<T> {
        let listing = self.listing.clone();
        let mut warnings = self.query.warnings(self.level);
        warnings.extend(self.access.moving_sites().map(Warning::HistoryIncomplete));
        let in_pacs = Arc::<AtomicBool>::default();
        let flag = in_pacs.clone();
        Matches::new(warnings, move |cancellation| {
            let Some(hit) = self.next(cancellation, &mut |_| false)? else { return Ok(None) };
            if self.level == Level::Instance && hit.copy.is_none() && hit.study.is_declared() {
                flag.store(true, Ordering::SeqCst);
            }
            self.results(hit, expand, cancellation, || true).map(Some)
        })
        .flagged_by(in_pacs)
        .audited(listing)
    }

    /// Returns the next matching study, newest first.
    fn next(
        &mut self,
        cancellation: &Cancellation,
        skip: &mut dyn FnMut(&Candidate) -> bool,
    ) -> Result<Option<Hit>, QueryError> {
        loop {
            let candidate = match &mut self.progress {
                Progress::New(Some(proof)) => {
                    let hit = Hit::opened(self.access.view(), proof)?;
                    self.progress = Progress::Done;
                    return Ok(hit.filter(|hit| self.query.matches_study(&hit.study)));
                }
                Progress::New(None) => {
                    self.progress = Progress::Reading(Candidates::new(self.access.view(), &self.query, self.level)?);
                    continue;
                }
                Progress::Reading(candidates) => candidates.next(self.access.archive(), cancellation)?,
                Progress::Done => None,
            };
            let Some(candidate) = candidate else { return Ok(None) };
            if !catalogue::declared::is_deleted(self.access.view(), &candidate.uid)? && skip(&candidate) {
                continue;
            }
            // Copies of one study may differ in their dates, and it is listed only under one.
            let hit = self.shown(&candidate.uid)?.filter(|hit| hit.study.description.study_date == candidate.date);
            if let Some(hit) = hit
                && (!self.query.only_with_reports || has_report(&self.access, &hit.study, hit.copy.as_ref())?)
            {
                return Ok(Some(hit));
            }
        }
    }

    /// What matches under a UID: the own study if there is one, or else the most recently fetched open copy.
    fn shown(&self, uid: &str) -> Result<Option<Hit>, QueryError> {
        let Self { access, query, .. } = self;
        if let Some(own) = access.own_study(uid)? {
            // A study that was deleted in the PACS may be another patient's, so only its UID finds it.
            if catalogue::declared::is_deleted(access.view(), uid)? {
                let is_found = query.listed_values(STUDY_INSTANCE_UID).is_some() && query.matches_study(&own);
                return Ok(is_found.then(|| Hit::deleted(own)));
            }
            return Ok(query.matches_study(&own).then(|| Hit::own(own)));
        }
        // A patient ID without an issuer is local: at another site it is another person's.
        if query.exact(PATIENT_ID).is_some() && query.exact(ISSUER_OF_PATIENT_ID).is_none() {
            return Ok(None);
        }
        let is_shown = |copy: &CopyRecord| {
            copy.state == CopyState::Complete && query.matches_study(&copy.study) && access.is_open(copy)
        };
        Ok(copies::newest_first(copies::of_study(access.view(), uid)?).into_iter().find(is_shown).map(Hit::copy))
    }
}

pub(super) fn patients(search: &Search, hit: Hit, waiting: &Cancellation) -> Result<Vec<PatientMatch>, QueryError> {
    if hit.copy.is_some() {
        return Ok(Vec::new());
    }
    Ok(Vec::from_iter(patients::patient_of(&search.access, &search.query, hit.study, waiting)?))
}

pub(super) fn studies(search: &Search, hit: Hit, _: &Cancellation) -> Result<Vec<StudyMatch>, QueryError> {
    Ok(vec![StudyMatch::Local(LocalStudy::new(&search.access, hit.study))])
}

pub(super) fn only_value(query: &Query, tag: TagNumber) -> Option<&str> {
    query.listed_values(tag).filter(|uids| uids.len() == 1).and_then(BTreeSet::first).map(String::as_str)
}

/// Sorts by a series or instance number, with missing and invalid ones last.
fn number_key(text: &str) -> i64 {
    text.parse().unwrap_or(i64::MAX)
}

fn listed_series(search: &Search, hit: &Hit) -> Result<Vec<SeriesRecord>, QueryError> {
    match &search.incomplete {
        Some((series, _)) => Ok(series.clone()),
        None => all_series(&search.access, &hit.study, hit.copy.as_ref()),
    }
}

pub(super) fn series(search: &Search, hit: Hit, _: &Cancellation) -> Result<Vec<SeriesRecord>, QueryError> {
    let holder = hit.copy.as_ref().map(|copy| copy.holder.as_str());
    let mut all = Vec::new();
    for series in listed_series(search, &hit)? {
        // A filed report has a series of its own.
        if !has_withdrawn_finding(search.access.view(), &series.description, holder)? {
            all.push(series);
        }
    }
    all.retain(|series| search.query.matches(&series.description, Level::Series));
    all.sort_by_key(|series| number_key(&series.description.series_number));
    Ok(all)
}

pub(super) fn instances(search: &Search, hit: Hit, _: &Cancellation) -> Result<Vec<InstanceMatch>, QueryError> {
    let (view, query) = (search.access.view(), &search.query);
    let (study, series) = (&hit.study.description.study, only_value(query, SERIES_INSTANCE_UID));
    let mut all = match (&search.incomplete, &hit.copy, query.listed_values(SOP_INSTANCE_UID)) {
        (Some((_, objects)), ..) => objects.clone(),
        (None, Some(copy), _) => search.access.copy_objects(study, copy, series, None)?,
        (None, None, None) => catalogue::objects_of(view, study, series)?,
        (None, None, Some(uids)) => {
            let found: Result<Vec<_>, _> = uids.iter().map(|uid| catalogue::object(view, uid)).collect();
            found?.into_iter().flatten().filter(|object| object.description.study == *study).collect()
        }
    };
    if hit.copy.is_none() {
        all.extend(search.access.results(study)?);
    }
    let mut all = without_withdrawn_findings(view, all)?;
    all.retain(|object| {
        query.matches(&object.description, Level::Series) && query.matches(&object.description, Level::Instance)
    });
    all.sort_by_key(|object| (object.description.series.clone(), number_key(&object.description.instance_number)));
    let matches = all.into_iter().map(|object| InstanceMatch {
        description: object.description,
        transfer_syntax: object.receipt.transfer_syntax,
    });
    Ok(matches.collect())
}

/// The record of an incomplete copy covers only what has arrived, so its outline is counted.
fn whole_study(search: &Search, hit: Hit) -> Arc<LocalStudy> {
    let mut study = LocalStudy::new(&search.access, hit.study);
    if let Some((series, _)) = &search.incomplete {
        study.series = series.len() as u32;
        study.objects = series.iter().map(|it| it.objects).fold(0, u32::saturating_add);
        study.modalities.extend(series.iter().map(|it| it.description.modality.clone()).filter(|it| !it.is_empty()));
    }
    Arc::new(study)
}

pub(super) fn series_in_study(
    search: &Search,
    hit: Hit,
    waiting: &Cancellation,
) -> Result<Vec<InStudy<SeriesRecord>>, QueryError> {
    let (all, study) = (series(search, hit.clone(), waiting)?, whole_study(search, hit));
    Ok(all.into_iter().map(|found| InStudy { series_objects: found.objects, found, study: study.clone() }).collect())
}

pub(super) fn instances_in_study(
    search: &Search,
    hit: Hit,
    waiting: &Cancellation,
) -> Result<Vec<InStudy<InstanceMatch>>, QueryError> {
    let all = instances(search, hit.clone(), waiting)?;
    if all.is_empty() {
        return Ok(Vec::new());
    }
    let counts =
        BTreeMap::from_iter(listed_series(search, &hit)?.into_iter().map(|it| (it.description.series, it.objects)));
    let study = whole_study(search, hit);
    let placed = |found: InstanceMatch| {
        let series_objects = counts.get(&found.description.series).copied().unwrap_or_default();
        InStudy { found, study: study.clone(), series_objects }
    };
    Ok(all.into_iter().map(placed).collect())
}
