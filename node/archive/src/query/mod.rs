//! Searches for studies, series and instances, independently of the protocol that asks.
//!
//! A gateway builds a [`Query`] and asks for one page ([`studies`], [`series`], [`instances`]) or for a stream of all
//! matches ([`all_patients`] and its like). Whatever may be shown is decided by [`Access`]. Results are complete and
//! sorted newest first, and a [`Warning`] reports what was ignored or unavailable. Dropping a search cancels it.

pub mod attributes;
mod cancellation;
mod candidates;
mod conditions;
mod error;
mod index;
mod listing;
mod matches;
pub mod matching;
mod names;
pub mod overview;
mod paging;
mod patient_studies;
mod patients;
mod results;
mod search;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tessera_site::catalogue::SeriesRecord;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::message;
use tessera_site::text::{Message, wording};

use self::attributes::{Level, PATIENT_ID, SERIES_INSTANCE_UID, SOP_INSTANCE_UID, STUDY_INSTANCE_UID};
use self::listing::unrecorded;
use self::patient_studies::QueriedPatient;
use self::search::{Hit, Search};
use crate::access::{Access, AccessError, RequestContext, StudyAccess, Unsynced};

pub use conditions::{Query, audit_term};
pub use error::QueryError;
pub use index::{StudyIndex, build_index};
pub use matches::Matches;
pub use patients::{PatientMatch, patient_counts};
pub use results::{Coverage, Found, InStudy, InstanceMatch, LocalStudy, RemoteStudy, StudyMatch, Warning};

/// Finds studies. A query for priors lists those; one with an exact patient ID and issuer covers all sites; any other
/// covers this site's studies and its open working copies.
pub async fn studies(
    access: &Arc<Access>,
    query: Query,
    context: &RequestContext,
) -> Result<(Found<StudyMatch>, Coverage), QueryError> {
    let record = begin_record(access, &query, "studies").await?;
    let named = query.listed_values(STUDY_INSTANCE_UID).unwrap_or(query.priors_of()).iter().cloned().collect();
    if let Some(mut studies) = access.deidentified_studies(named).await? {
        record.await.map_err(unrecorded)?;
        studies.retain(|study| query.matches_study(study));
        let mut warnings = query.warnings(Level::Study);
        let page = paging::page(studies, &query, &mut warnings).into_iter();
        let matches = page.map(|study| StudyMatch::Local(LocalStudy::new(access, study))).collect();
        return Ok((Found { matches, warnings }, Coverage::Local));
    }
    if query.asks_for_priors() {
        record.await.map_err(unrecorded)?;
        return Ok((priors(access, &query, context).await?, Coverage::Local));
    }
    if let Some(patient) = QueriedPatient::of(&query) {
        record.await.map_err(unrecorded)?;
        return patient_studies::page(access, query, patient, &context.user).await;
    }
    Ok((Search::recorded(access, query, Level::Study, record).page(search::studies).await?, Coverage::Local))
}

/// Returns the study that a proof opens.
pub async fn study(access: &Arc<Access>, proof: &StudyAccess) -> Result<LocalStudy, QueryError> {
    let (access, proof) = (access.clone(), proof.clone());
    let read = move |_: &cancellation::Cancellation| {
        let hit = Hit::opened(access.view(), &proof)?.ok_or(AccessError::ObjectNotFound)?;
        let hit = if access.is_deleted_in_pacs(&proof)? { Hit::deleted(hit.study) } else { hit };
        Ok(LocalStudy::new(&access, hit.study))
    };
    cancellation::run(read).await
}

/// Finds series in the study that `within` opens, or in all studies that may be shown.
pub async fn series(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Found<SeriesRecord>, QueryError> {
    below_study(access, query, Level::Series, within).await?.page(search::series).await
}

/// Finds instances in the study that `within` opens, or in all studies that may be shown.
pub async fn instances(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Found<InstanceMatch>, QueryError> {
    below_study(access, query, Level::Instance, within).await?.page(search::instances).await
}

/// Streams the patients of this site's own matching studies.
pub async fn all_patients(access: &Arc<Access>, query: Query) -> Result<Matches<PatientMatch>, QueryError> {
    let record = begin_record(access, &query, "patients").await?;
    Ok(Search::recorded(access, query, Level::Study, record).stream(search::patients))
}

/// Streams all matching studies. With `history_user`, a query with an exact patient ID and issuer covers all sites, in
/// that user's name.
pub async fn all_studies(
    access: &Arc<Access>,
    query: Query,
    history_user: Option<&str>,
) -> Result<Matches<StudyMatch>, QueryError> {
    let record = begin_record(access, &query, "studies").await?;
    match QueriedPatient::of(&query).zip(history_user) {
        Some((patient, user)) => {
            record.await.map_err(unrecorded)?;
            patient_studies::stream(access, query, patient, user).await
        }
        None => Ok(Search::recorded(access, query, Level::Study, record).stream(search::studies)),
    }
}

/// Like [`series`], without paging.
pub async fn all_series(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Matches<SeriesRecord>, QueryError> {
    Ok(below_study(access, query, Level::Series, within).await?.stream(search::series))
}

/// Like [`instances`], without paging.
pub async fn all_instances(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Matches<InstanceMatch>, QueryError> {
    Ok(below_study(access, query, Level::Instance, within).await?.stream(search::instances))
}

/// Like [`all_series`], each with its study.
pub async fn series_in_studies(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Matches<InStudy<SeriesRecord>>, QueryError> {
    Ok(below_study(access, query, Level::Series, within).await?.stream(search::series_in_study))
}

/// Like [`all_instances`], each with its study.
pub async fn instances_in_studies(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Matches<InStudy<InstanceMatch>>, QueryError> {
    Ok(below_study(access, query, Level::Instance, within).await?.stream(search::instances_in_study))
}

/// The patient that a query names by an exact ID and issuer, as commands and a [`RequestContext`] take it.
pub fn patient_identifier(query: &Query) -> Option<String> {
    QueriedPatient::of(query).map(|patient| patient.command_form())
}

/// Opening a study was audited already, so only a search across studies is.
async fn below_study(
    access: &Arc<Access>,
    query: Query,
    level: Level,
    within: Option<StudyAccess>,
) -> Result<Search, QueryError> {
    if within.is_none() {
        let record = begin_record(access, &query, if level == Level::Series { "series" } else { "instances" }).await?;
        return Ok(Search::recorded(access, query, level, record));
    }
    if let Some(proof) = within.clone().filter(|proof| proof.deidentified().is_some()) {
        let reader = access.clone();
        let objects =
            cancellation::run(move |_: &cancellation::Cancellation| Ok(reader.objects(&proof, None, None)?)).await?;
        let series = objects.chunk_by(|a, b| a.description.series == b.description.series);
        let series = series.map(|it| SeriesRecord { description: it[0].description.clone(), objects: it.len() as u32 });
        return Ok(Search::new(access, query, level, within).within_incomplete(Some((series.collect(), objects))));
    }
    let Some(proof) = within.clone().filter(|proof| proof.incomplete().is_some()) else {
        return Ok(Search::new(access, query, level, within));
    };
    let (proof, mut objects) = (access.outline(proof).await?, Vec::new());
    if level == Level::Instance {
        let [series, instance] = [SERIES_INSTANCE_UID, SOP_INSTANCE_UID].map(|tag| search::only_value(&query, tag));
        let listed = access.list_incomplete(&proof, series, instance).await?;
        objects.extend(listed.into_iter().flatten().map(|it| it.record));
    }
    let incomplete = proof.outline().map(|series| (series.to_vec(), objects));
    Ok(Search::new(access, query, level, Some(proof)).within_incomplete(incomplete))
}

/// Writes the audit record of a search, and returns the wait for the disk.
async fn begin_record(access: &Access, query: &Query, level: &str) -> Result<Unsynced, QueryError> {
    let patient = patient_identifier(query).or(query.exact(PATIENT_ID).map(str::to_owned));
    let detail = match &query.terms[..] {
        [] => level.into(),
        terms => message!("{} {}", wording(level), Message::join(terms, "; ")),
    };
    let about = patient.map_or(Concerning::Nobody, Concerning::Patient);
    access.recorder("").log_ahead(Action::Search, about, detail).await.map_err(unrecorded)
}

async fn priors(
    access: &Arc<Access>,
    query: &Query,
    context: &RequestContext,
) -> Result<Found<StudyMatch>, QueryError> {
    let (mut studies, gaps) = access.with_priors(query.priors_of(), context).await?;
    studies.retain(|study| query.matches_study(study));
    let mut warnings = query.warnings(Level::Study);
    warnings.extend(access.moving_sites().map(Warning::HistoryIncomplete));
    warnings.extend(gaps.into_iter().map(Warning::Priors));
    let page = paging::page(studies, query, &mut warnings);
    listing::record(access, page.iter().map(|it| Concerning::uid(&it.description.study)).collect()).await?;
    let matches = page.into_iter().map(|study| StudyMatch::Local(LocalStudy::new(access, study)));
    Ok(Found { matches: matches.collect(), warnings })
}
