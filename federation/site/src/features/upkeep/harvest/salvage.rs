//! Gets what an imperfect PACS can send of a study, and marks the study if that is not all.
//!
//! Many archives give up a retrieval at the first file that they cannot read, so the rest is asked for one by one.

use std::collections::BTreeSet;
use std::time::Duration;

use super::session::Session;
use super::{HarvestError, Harvests, PacsError};
use crate::catalogue::declared::{self, Job, Lane, Listing, Shortfall};
use crate::catalogue::moves::is_document;
use crate::catalogue::{self, Retirement, cache};

/// A series is given up after this many objects in a row that the PACS does not send.
const FAILURES_MAX: usize = 16;
/// Objects that follow the response to a C-MOVE are awaited until none has come for this long.
const LATE_MAX: Duration = Duration::from_secs(10);
const LATE_PAUSE: Duration = Duration::from_millis(250);

impl HarvestError {
    /// If the PACS began a retrieval and did not complete it, the objects that it was to send, or 0 if unknown.
    pub(super) fn expected_objects(&self) -> Option<usize> {
        match self {
            Self::Incomplete { expected, .. } | Self::Pacs(PacsError::NotSent { expected, .. }) => Some(*expected),
            Self::Pacs(PacsError::Interrupted(_)) => Some(0),
            _ => None,
        }
    }
}

impl Harvests {
    /// Retrieves what is not here of a study. Fails if the PACS is unavailable, or sends no image at all.
    pub(super) async fn obtain(&self, pacs: &mut Session, listing: &Listing) -> Result<(), HarvestError> {
        let (view, uid) = (self.catalogue.view(), &listing.description.study);
        let mut outcome = self.retrieve(pacs, listing, false).await;
        if outcome.is_err() && self.release_refiled(pacs, listing).await.unwrap_or(false) {
            outcome = self.retrieve(pacs, listing, false).await;
        }
        if outcome.is_ok() && listing.objects_stated() == 0 {
            let (lacking, held) = (self.lacking(pacs, listing).await?.len(), self.objects_present(listing)?);
            if lacking > 0 {
                outcome = Err(HarvestError::Incomplete { held, expected: held + lacking });
            }
        }
        let shortfall = match outcome {
            Ok(()) => None,
            Err(error) => self.salvage(pacs, listing, error).await?,
        };
        self.catalogue.set_shortfall(uid, shortfall)?;
        if shortfall.is_some() {
            self.catalogue.retire_objects(uid, &cache::evicted(view, uid)?, Retirement::Trimmed, self.now_ms())?;
            if !declared::is_scheduled(view, uid)? {
                self.catalogue.schedule(uid, Lane::Live, Job { looked_ms: self.now_ms(), ..Job::default() })?;
            }
        }
        Ok(self.catalogue.refresh_stale_studies()?)
    }

    /// The series and SOP Instance UIDs of the objects that the PACS lists and whose bytes are not here.
    async fn lacking(&self, pacs: &mut Session, listing: &Listing) -> Result<Vec<(String, String)>, HarvestError> {
        let (view, uid, mut lacking) = (self.catalogue.view(), &listing.description.study, Vec::new());
        let evicted = cache::evicted(view, uid)?;
        let excluded = BTreeSet::from_iter(declared::excluded(view, uid)?.map(|it| it.description.sop_instance));
        for series in &listing.series {
            for sop in pacs.images(uid, &series.description.series).await? {
                let is_known = catalogue::object(view, &sop)?.is_some_and(|it| it.description.study == *uid)
                    || excluded.contains(&sop);
                if !is_known || evicted.binary_search(&sop).is_ok() {
                    lacking.push((series.description.series.clone(), sop));
                }
            }
        }
        Ok(lacking)
    }

    /// Whether a PACS without counts lists objects that the catalogue does not have.
    pub(super) async fn lists_more(&self, pacs: &mut Session, listing: &Listing) -> Result<bool, HarvestError> {
        let lacking = self.lacking(pacs, listing).await?;
        let evicted = cache::evicted(self.catalogue.view(), &listing.description.study)?;
        Ok(lacking.iter().any(|(_, sop)| evicted.binary_search(sop).is_err()))
    }

    async fn salvage(
        &self,
        pacs: &mut Session,
        listing: &Listing,
        error: HarvestError,
    ) -> Result<Option<Shortfall>, HarvestError> {
        let (view, uid) = (self.catalogue.view(), &listing.description.study);
        let Some(announced) = error.expected_objects() else { return Err(error) };
        let (before, lacking) = (self.objects_present(listing)?, self.lacking(pacs, listing).await?);
        pacs.client.release().await;
        let sent = retrieve_each(pacs, uid, &lacking).await?;
        if sent > 0 && pacs.client.can_move() {
            self.await_objects(listing, before + sent).await?;
        }
        self.check_patient(uid)?;
        let (held, evicted) = (self.objects_present(listing)?, cache::evicted(view, uid)?.len());
        let images = catalogue::objects_of(view, uid, None)?.iter().filter(|it| !is_document(it)).count();
        let stated = announced.max(listing.objects_stated() as usize);
        let expected = stated.max(before + lacking.len()).max(held + evicted);
        if stated > 0 && held >= expected && self.is_complete(listing)? {
            return Ok(None);
        }
        // A broken connection says nothing about the files, unless they were asked for again.
        let is_untried = lacking.is_empty() && matches!(error, HarvestError::Pacs(PacsError::Interrupted(_)));
        if images <= evicted || is_untried {
            return Err(error);
        }
        tracing::warn!(%error, held, expected, "the PACS did not send all of a study, which is marked incomplete");
        Ok(Some(Shortfall { held: held as u32, expected: expected.max(held + 1) as u32 }))
    }

    /// Waits until a study has `expected` objects here, or no more arrive.
    pub(super) async fn await_objects(&self, listing: &Listing, expected: usize) -> Result<(), HarvestError> {
        let (mut held, mut idle) = (self.objects_present(listing)?, Duration::ZERO);
        while held < expected && idle < LATE_MAX && self.check_patient(&listing.description.study).is_ok() {
            self.runtime.sleep(LATE_PAUSE).await;
            let before = std::mem::replace(&mut held, self.objects_present(listing)?);
            idle = if held > before { Duration::ZERO } else { idle + LATE_PAUSE };
        }
        Ok(())
    }
}

/// Asks for objects one by one, and returns how many the PACS says it has sent.
async fn retrieve_each(pacs: &mut Session, study: &str, objects: &[(String, String)]) -> Result<usize, PacsError> {
    let (mut sent, mut failures, mut last_series) = (0, 0, "");
    for (series, sop) in objects {
        if std::mem::replace(&mut last_series, series.as_str()) != series.as_str() {
            failures = 0;
        }
        if failures < FAILURES_MAX {
            let is_sent = retrieve_one(pacs, [study, series.as_str(), sop.as_str()]).await?;
            (sent, failures) = if is_sent { (sent + 1, 0) } else { (sent, failures + 1) };
        }
    }
    Ok(sent)
}

/// Whether the PACS sent an object. Fails if it could not be asked by any method.
async fn retrieve_one(pacs: &mut Session, uids: [&str; 3]) -> Result<bool, PacsError> {
    let (mut was_asked, mut first_error) = (false, None);
    for method in pacs.methods() {
        match pacs.client.retrieve_object(method, uids).await {
            Ok(()) => return Ok(true),
            Err(PacsError::NotSent { .. } | PacsError::Interrupted(_)) => was_asked = true,
            Err(error) if matches!(first_error, None | Some(PacsError::Unsupported(_))) => first_error = Some(error),
            Err(_) => {}
        }
    }
    first_error.filter(|_| !was_asked).map_or(Ok(false), Err)
}
