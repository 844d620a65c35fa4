//! Queries one PACS at a limited rate, and turns its matches into catalogue records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tessera_clinical::Day;
use tessera_policy::Uid;

use super::window::{Row, parse_time};
use super::{Answer, End, HarvestError, Harvests, Match, Method, PacsClient, PacsError, Query, Window};
use crate::catalogue::declared::Listing;
use crate::catalogue::{Description, STUDY_OBJECTS_MAX, SeriesRecord};
use crate::ports::Runtime;

/// A longer answer is cancelled, and its window split.
const STUDIES_MAX: usize = 1_000;
const SERIES_MAX: usize = 2_000;
/// How the Image Comments of a copy that another hospital shared begin.
const SHARING_MARK: &str = "GX ";

pub fn row(listing: &Listing) -> Row {
    let Description { study, study_date, study_time, patient_id, accession, .. } = listing.description.clone();
    Row { study, date: Day::parse(&study_date), time: parse_time(&study_time), keys: [patient_id, accession] }
}

/// An unreadable match gives a listing without a UID, because it still counts towards the cap.
fn listing(found: Option<Match>) -> Listing {
    let Some(Match { description, mut modalities, study_series: series_count, study_objects: objects, .. }) = found
    else {
        return Listing::default();
    };
    let (sop_class, sop_instance, series) = Default::default();
    let description = Description { sop_class, sop_instance, series, frames: 0, ..description };
    modalities.sort();
    let stated = tessera_consensus::wire::encode(&(&description, &modalities, series_count, objects));
    let fingerprint = blake3::hash(&stated).as_bytes().first_chunk().copied().unwrap_or_default();
    Listing { description, modalities, series_count, objects, series: Vec::new(), fingerprint }
}

pub struct Session {
    pub client: Box<dyn PacsClient>,
    pub device: String,
    runtime: Arc<dyn Runtime>,
    interval: Duration,
    /// Ends when the next query may be sent.
    pause: Option<BoxFuture<'static, ()>>,
    /// Whether each series of the last study has the sharing mark, if the PACS described it by one of its images.
    marks: BTreeMap<String, bool>,
    pub queries: u64,
    /// Matches that could not be read, or had no Study Instance UID.
    pub unreadable: u64,
}

impl Harvests {
    /// A session that sends one query in each `interval`.
    pub(super) fn session(&self, device: &str, site: &str, interval: Duration) -> Result<Session, PacsError> {
        let client = self.pacs.client(device, &self.config.site_or_default(site).issuer)?;
        let (device, runtime) = (device.to_owned(), self.runtime.clone());
        Ok(Session {
            client,
            device,
            runtime,
            interval,
            pause: None,
            marks: BTreeMap::new(),
            queries: 0,
            unreadable: 0,
        })
    }
}

impl Session {
    /// C-MOVE comes first, because it keeps each object's transfer syntax.
    pub fn methods(&self) -> Vec<Method> {
        if self.client.can_move() { vec![Method::Move, Method::Get] } else { vec![Method::Get] }
    }

    /// Fails unless the PACS answers a query that no limit can concern.
    pub async fn check(&mut self) -> Result<(), PacsError> {
        self.exchange(Query::Probe, 1).await.map(drop)
    }

    /// The studies of a window, without their series.
    pub async fn studies(&mut self, window: &Window) -> Result<(Vec<Listing>, End), HarvestError> {
        let (matches, end) = self.find(Query::Studies(window), STUDIES_MAX).await?;
        Ok((matches.into_iter().map(listing).collect(), end))
    }

    /// A study without its series, once for each patient that it is filed under. `None` if the answer does not tell.
    pub async fn study(&mut self, uid: &str) -> Result<Option<Vec<Listing>>, HarvestError> {
        let (matches, end) = self.find(Query::Study(uid), STUDIES_MAX).await?;
        let is_absent = matches.is_empty() && end == End::Success;
        let listed = Vec::from_iter(matches.into_iter().map(listing).filter(|it| it.description.study == uid));
        Ok((is_absent || !listed.is_empty()).then_some(listed))
    }

    /// The UIDs of a series's objects, as far as the PACS lists them. The study's UID stands in for a missing one.
    pub async fn images(&mut self, study: &str, series: &str) -> Result<BTreeSet<String>, HarvestError> {
        let (matches, _) = self.find(Query::Instances { study, series, sop: "" }, STUDY_OBJECTS_MAX).await?;
        Ok(matches
            .into_iter()
            .flatten()
            .map(|it| it.description.sop_instance)
            .filter(|it| !it.is_empty() && it != study)
            .collect())
    }

    /// Whether a query has a match. Fails if the answer does not tell.
    pub async fn has(&mut self, query: Query<'_>) -> Result<bool, HarvestError> {
        match self.find(query, 2).await? {
            (matches, end) if matches.is_empty() && end != End::Success => Err(self.refused()),
            (matches, _) => Ok(!matches.is_empty()),
        }
    }

    pub fn refused(&self) -> HarvestError {
        HarvestError::QueryRefused(self.device.clone())
    }

    /// Adds a study's series to its listing, ordered by UID. Returns `false` if the PACS lists none.
    pub async fn add_series(&mut self, listing: &mut Listing) -> Result<bool, HarvestError> {
        let study = &listing.description;
        let (matches, end) = self.find(Query::Series(&study.study), SERIES_MAX).await?;
        let described = matches.iter().flatten().filter(|it| !it.description.instance_number.is_empty());
        self.marks =
            described.map(|it| (it.description.series.clone(), it.image_comments.starts_with(SHARING_MARK))).collect();
        let series = matches.into_iter().flatten().map(|found| {
            let Description { series, modality, body_part, series_number, series_description, .. } = found.description;
            let description =
                Description { series, modality, body_part, series_number, series_description, ..study.clone() };
            SeriesRecord { description, objects: found.series_objects }
        });
        let mut series: Vec<_> = series.filter(|it| Uid::parse(&it.description.series).is_ok()).collect();
        series.sort_by(|a, b| a.description.series.cmp(&b.description.series));
        series.dedup_by(|a, b| a.description.series == b.description.series);
        listing.series = series;
        Ok(end != End::Refused && !listing.series.is_empty())
    }

    /// Whether a study's first image series is a copy that another hospital shared, as far as the PACS tells.
    pub async fn has_sharing_mark(&mut self, listing: &Listing) -> Result<bool, HarvestError> {
        let is_images = |it: &&SeriesRecord| !matches!(&*it.description.modality, "SR" | "DOC" | "KO" | "PR");
        let Some(series) = listing.series.iter().find(is_images).or(listing.series.first()) else { return Ok(false) };
        let Description { study, series, .. } = &series.description;
        let known = self.marks.get(series).copied();
        if known.is_some() || !self.client.may_list_comments() {
            return Ok(known == Some(true));
        }
        let (matches, _) = self.find(Query::Images { study, series, prefix: SHARING_MARK }, 1).await?;
        Ok(matches.iter().flatten().any(|found| found.image_comments.starts_with(SHARING_MARK)))
    }

    /// A query that breaks the association twice counts as refused, so that it cannot hold up a harvest for good.
    async fn find(&mut self, query: Query<'_>, limit: usize) -> Result<Answer, PacsError> {
        let mut answer = self.exchange(query, limit).await;
        if matches!(answer, Err(PacsError::Interrupted(_))) {
            self.check().await?;
            answer = self.exchange(query, limit).await;
        }
        let (matches, end) = match answer {
            Err(PacsError::Interrupted(_)) => (Vec::new(), End::Refused),
            answer => answer?,
        };
        if end == End::Refused {
            self.check().await?;
        }
        self.unreadable += matches.iter().filter(|found| found.is_none()).count() as u64;
        Ok((matches, end))
    }

    async fn exchange(&mut self, query: Query<'_>, limit: usize) -> Result<Answer, PacsError> {
        if let Some(pause) = self.pause.take() {
            pause.await;
        }
        self.pause = (!self.interval.is_zero()).then(|| self.runtime.sleep(self.interval));
        self.queries += 1;
        self.client.find(query, limit).await
    }
}
