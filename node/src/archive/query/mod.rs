//! Searches for studies, series and instances, independently of the protocol that asks.
//!
//! A gateway builds a [`Query`], calls [`studies`], [`series`] or [`instances`], and encodes the results. Whatever may
//! be shown is decided by [`Access`]. Results are sorted newest first, every search is bounded, and a [`Warning`]
//! reports each bound that was reached. Dropping a search's future cancels it.

pub mod attributes;
mod cancellation;
mod candidates;
mod conditions;
mod error;
pub mod matching;
pub mod overview;
mod paging;
mod patient_studies;
mod results;
mod search;

use std::sync::Arc;

use tessera_site::catalogue::SeriesRecord;
use tessera_site::features::audit::{Action, Concerning};

use self::attributes::{Level, PATIENT_ID, STUDY_INSTANCE_UID};
use self::patient_studies::QueriedPatient;
use super::access::{Access, RequestContext, StudyAccess};

pub use conditions::Query;
pub use error::QueryError;
pub use results::{Coverage, Found, InstanceMatch, LocalStudy, RemoteStudy, StudyMatch, Warning};

/// Finds studies. A query for priors lists those; one with an exact patient ID and issuer covers all sites; any other
/// covers this site's studies and its open working copies.
pub async fn studies(
    access: &Arc<Access>,
    query: Query,
    context: &RequestContext,
) -> Result<(Found<StudyMatch>, Coverage), QueryError> {
    query.check_offset()?;
    record_search(access, &query, "studies").await?;
    if query.asks_for_priors() {
        return Ok((priors(access, &query, context).await?, Coverage::Local));
    }
    if let Some(patient) = QueriedPatient::of(&query) {
        return patient_studies::search(access, query, patient, &context.user).await;
    }
    let access = access.clone();
    Ok((cancellation::run(move |cancellation| search::studies(&access, &query, cancellation)).await?, Coverage::Local))
}

/// Finds series in the study that `within` opens, or in all studies that may be shown.
pub async fn series(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Found<SeriesRecord>, QueryError> {
    if within.is_none() {
        record_search(access, &query, "series").await?;
    }
    let (access, query) = (access.clone(), scoped(query, within.as_ref())?);
    cancellation::run(move |cancellation| search::series(&access, &query, within.as_ref(), cancellation)).await
}

/// Finds instances in the study that `within` opens, or in all studies that may be shown.
pub async fn instances(
    access: &Arc<Access>,
    query: Query,
    within: Option<StudyAccess>,
) -> Result<Found<InstanceMatch>, QueryError> {
    if within.is_none() {
        record_search(access, &query, "instances").await?;
    }
    let (access, query) = (access.clone(), scoped(query, within.as_ref())?);
    cancellation::run(move |cancellation| search::instances(&access, &query, within.as_ref(), cancellation)).await
}

async fn record_search(access: &Access, query: &Query, level: &str) -> Result<(), QueryError> {
    let patient = QueriedPatient::of(query).map(|it| it.command_form()).or(query.exact(PATIENT_ID).map(str::to_owned));
    let detail = format!("{level} {}", query.terms.join("; ")).trim_end().to_owned();
    Ok(access.record(Action::Search, patient.map_or(Concerning::Nobody, Concerning::Patient), detail).await?)
}

fn scoped(mut query: Query, within: Option<&StudyAccess>) -> Result<Query, QueryError> {
    match within {
        Some(proof) => query.restrict_to(STUDY_INSTANCE_UID, proof.study_uid()),
        None => query.check_offset()?,
    }
    Ok(query)
}

async fn priors(
    access: &Arc<Access>,
    query: &Query,
    context: &RequestContext,
) -> Result<Found<StudyMatch>, QueryError> {
    let (mut studies, gaps) = access.with_priors(query.priors_of(), context).await?;
    studies.retain(|study| query.matches_study(study));
    let mut warnings = query.warnings(Level::Study);
    warnings.extend(gaps.into_iter().map(Warning::Priors));
    let page = paging::page(studies, query, &mut warnings);
    let matches = page.into_iter().map(|study| StudyMatch::Local(LocalStudy::new(access.archive(), study)));
    Ok(Found { matches: matches.collect(), warnings })
}
