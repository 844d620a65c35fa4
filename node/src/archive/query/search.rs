//! Searches this site's own studies and its working copies.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use tessera_site::catalogue::copies::{self, CopyId, CopyRecord};
use tessera_site::catalogue::{self, SeriesRecord, StudyRecord};
use tessera_storage::engine::View;

use super::attributes::{Level, SERIES_INSTANCE_UID, SOP_INSTANCE_UID};
use super::cancellation::Cancellation;
use super::candidates::{self, CANDIDATES_MAX, Candidate};
use super::paging::Page;
use super::{Found, InstanceMatch, LocalStudy, Query, QueryError, StudyMatch, Warning};
use crate::archive::access::{Access, StudyAccess};

/// The studies that a search covers.
#[derive(Clone, Copy)]
enum Scope<'a> {
    Own,
    /// One copy, which has passed the access checks.
    Copy(&'a CopyRecord),
    /// Own studies, and the copies that may be shown.
    All(&'a Access),
}

/// A study that matches, with its copy's ID if it is a working copy.
struct Hit {
    study: StudyRecord,
    copy: Option<CopyId>,
}

struct Search<'a> {
    view: &'a dyn View,
    query: &'a Query,
    level: Level,
    scope: Scope<'a>,
    cancellation: &'a Cancellation,
}

impl<'a> Search<'a> {
    fn new(
        access: &'a Access,
        query: &'a Query,
        level: Level,
        within: Option<&'a StudyAccess>,
        cancellation: &'a Cancellation,
    ) -> Self {
        let scope = within.map_or(Scope::All(access), |proof| proof.copy().map_or(Scope::Own, Scope::Copy));
        Self { view: access.view(), query, level, scope, cancellation }
    }

    /// Collects the requested page of the results that `expand` yields for each matching study.
    fn collect<T>(&self, expand: impl Fn(Hit) -> Result<Vec<T>, QueryError>) -> Result<Found<T>, QueryError> {
        let (mut page, mut matches) = (Page::of(self.query), Vec::new());
        // Below study level the page counts series or instances, so it does not bound the number of studies.
        // Nor does it if some candidates are another site's.
        let is_bounded =
            self.level == Level::Study && !matches!(self.scope, Scope::All(access) if access.is_restricted());
        let wanted = if is_bounded { page.results_needed() } else { CANDIDATES_MAX };
        let truncated = self.each_study(wanted, |hit| {
            matches.extend(expand(hit)?.into_iter().filter(|_| page.admit()));
            Ok(if page.has_more() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        let warnings = self.query.warnings(self.level).into_iter().chain(page.warning()).chain(truncated).collect();
        Ok(Found { matches, warnings })
    }

    /// Calls `visit` once for each matching study, newest first, until it breaks. Returns a warning if the candidates
    /// ran out at their bound.
    fn each_study(
        &self,
        wanted: usize,
        mut visit: impl FnMut(Hit) -> Result<ControlFlow<()>, QueryError>,
    ) -> Result<Option<Warning>, QueryError> {
        let (mut candidates, truncated) = match self.scope {
            Scope::Copy(copy) => (vec![Candidate::copy(copy.clone())], None),
            Scope::Own | Scope::All(_) => candidates::own_studies(self.view, self.query, self.level, wanted)?,
        };
        if let Scope::All(_) = self.scope {
            candidates.extend(candidates::matching_copies(self.view, self.query)?);
        }
        candidates.sort_by(|a, b| b.sort_key().cmp(&a.sort_key()));
        let mut shown_copies = BTreeSet::new();
        for candidate in candidates {
            self.cancellation.check_waiting()?;
            let hit = match candidate.copy {
                None => {
                    let may_show =
                        |study: &StudyRecord| !matches!(self.scope, Scope::All(access) if !access.may_see(study));
                    catalogue::study(self.view, &candidate.uid)?.filter(may_show).map(|study| Hit { study, copy: None })
                }
                Some(copy) => {
                    let may_show = match self.scope {
                        Scope::All(access) => !shown_copies.contains(&candidate.uid) && access.is_open(&copy),
                        Scope::Own | Scope::Copy(_) => true,
                    };
                    may_show.then_some(Hit { study: copy.study, copy: Some(copy.id) })
                }
            };
            let Some(hit) = hit.filter(|hit| self.query.matches_study(&hit.study)) else { continue };
            if hit.copy.is_some() {
                shown_copies.insert(candidate.uid);
            }
            if visit(hit)?.is_break() {
                return Ok(None);
            }
        }
        Ok(truncated)
    }
}

pub(super) fn studies(
    access: &Access,
    query: &Query,
    cancellation: &Cancellation,
) -> Result<Found<StudyMatch>, QueryError> {
    let search = Search::new(access, query, Level::Study, None, cancellation);
    search.collect(|hit| Ok(vec![StudyMatch::Local(LocalStudy::new(access.archive(), hit.study))]))
}

pub(super) fn series(
    access: &Access,
    query: &Query,
    within: Option<&StudyAccess>,
    cancellation: &Cancellation,
) -> Result<Found<SeriesRecord>, QueryError> {
    Search::new(access, query, Level::Series, within, cancellation).collect(|hit| series_of(access.view(), query, &hit))
}

pub(super) fn instances(
    access: &Access,
    query: &Query,
    within: Option<&StudyAccess>,
    cancellation: &Cancellation,
) -> Result<Found<InstanceMatch>, QueryError> {
    Search::new(access, query, Level::Instance, within, cancellation)
        .collect(|hit| instances_of(access.view(), query, &hit))
}

/// Sorts by a series or instance number, with missing and invalid ones last.
fn number_key(text: &str) -> i64 {
    text.parse().unwrap_or(i64::MAX)
}

fn series_of(view: &dyn View, query: &Query, hit: &Hit) -> Result<Vec<SeriesRecord>, QueryError> {
    let mut all = match &hit.copy {
        None => catalogue::series_of(view, &hit.study.description.study)?,
        Some(copy) => copies::series(view, copy)?,
    };
    all.retain(|series| query.matches(&series.description, Level::Series));
    all.sort_by_key(|series| number_key(&series.description.series_number));
    Ok(all)
}

fn instances_of(view: &dyn View, query: &Query, hit: &Hit) -> Result<Vec<InstanceMatch>, QueryError> {
    let series = query.listed_values(SERIES_INSTANCE_UID).filter(|uids| uids.len() == 1).and_then(BTreeSet::first);
    let (study, series) = (&hit.study.description.study, series.map(String::as_str));
    let mut all = match (&hit.copy, query.listed_values(SOP_INSTANCE_UID)) {
        (Some(copy), _) => copies::objects(view, copy, series)?,
        (None, None) => catalogue::objects_of(view, study, series)?,
        (None, Some(uids)) => {
            let found: Result<Vec<_>, _> = uids.iter().map(|uid| catalogue::object(view, uid)).collect();
            found?.into_iter().flatten().filter(|object| object.description.study == *study).collect()
        }
    };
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

#[cfg(test)]
mod tests {
    use tessera_storage::MemoryEngine;
    use tessera_storage::engine::{Batch, Engine};

    use super::*;

    #[test]
    fn a_search_ends_when_its_client_leaves() {
        let engine = MemoryEngine::open(&[catalogue::CATALOGUE]).expect("an engine");
        let mut batch = Batch::new();
        batch.put(catalogue::CATALOGUE, b"d20260101\x001.2", []);
        engine.submit(batch).expect("submitted");
        let query = Query::default();
        let waiting = std::sync::Arc::new(());
        let cancellation = Cancellation(std::sync::Arc::downgrade(&waiting));
        let search = Search {
            view: &engine,
            query: &query,
            level: Level::Study,
            scope: Scope::Own,
            cancellation: &cancellation,
        };
        let look = || search.each_study(1, |_| Ok(ControlFlow::Continue(())));
        assert_eq!(look().expect("it still waits"), None);
        drop(waiting);
        assert!(matches!(look(), Err(QueryError::Cancelled)));
    }
}
