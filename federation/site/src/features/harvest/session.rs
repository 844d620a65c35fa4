//! Queries one PACS in the study root, at a limited rate, and turns its matches into catalogue records.

use std::time::Duration;

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use tessera_archive::{Archive, describe};
use tessera_clinical::Day;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::dataset::MatchFacts;
use tessera_dicom::dimse::identifier::{self, TextEncoding, text_element};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{IMPLICIT_LITTLE, TransferSyntax};
use tessera_site::catalogue::declared::Listing;
use tessera_site::catalogue::{Description, SeriesRecord};
use tokio::time::Instant;

use super::HarvestError;
use super::plan::End;
use super::window::{ACCESSION, PATIENT_ID, Row, Window, parse_time};
use crate::dimse::scu::{Finder, Found, Peer, ScuError};

/// A longer answer is cancelled, and its window split.
const STUDIES_MAX: usize = 1_000;
const SERIES_MAX: usize = 2_000;
/// How the Image Comments of a copy that another hospital shared begin.
const SHARING_MARK: &str = "GX ";
/// A UID that no study has.
const NO_STUDY: &str = "2.25.0";

const STUDY_KEYS: [Tag; 15] = [
    tags::STUDY_INSTANCE_UID,
    tags::STUDY_DATE,
    tags::STUDY_TIME,
    tags::ACCESSION_NUMBER,
    tags::STUDY_ID,
    tags::STUDY_DESCRIPTION,
    tags::REFERRING_PHYSICIAN_NAME,
    tags::PATIENT_NAME,
    tags::PATIENT_ID,
    tags::ISSUER_OF_PATIENT_ID,
    tags::PATIENT_BIRTH_DATE,
    tags::PATIENT_SEX,
    tags::MODALITIES_IN_STUDY,
    tags::NUMBER_OF_STUDY_RELATED_SERIES,
    tags::NUMBER_OF_STUDY_RELATED_INSTANCES,
];
const SERIES_KEYS: [Tag; 6] = [
    tags::SERIES_INSTANCE_UID,
    tags::MODALITY,
    tags::SERIES_NUMBER,
    tags::SERIES_DESCRIPTION,
    tags::BODY_PART_EXAMINED,
    tags::NUMBER_OF_SERIES_RELATED_INSTANCES,
];

/// Encodes an identifier that asks for `returned` and matches `values`.
pub fn identifier(level: &str, returned: &[Tag], values: &[(Tag, &str)]) -> Result<Vec<u8>, HarvestError> {
    let mut data = InMemDicomObject::from_element_iter(returned.iter().map(|tag| text_element(*tag, "")));
    for (tag, value) in values.iter().chain(&[(tags::QUERY_RETRIEVE_LEVEL, level)]) {
        data.put(text_element(*tag, value));
    }
    let syntax = Uid::parse(IMPLICIT_LITTLE).map_err(HarvestError::internal)?;
    identifier::encode(&data, &syntax, TextEncoding::Utf8).map_err(HarvestError::internal)
}

pub fn row(listing: &Listing) -> Row {
    let Description { study, study_date, study_time, patient_id, accession, .. } = listing.description.clone();
    Row { study, date: Day::parse(&study_date), time: parse_time(&study_time), keys: [patient_id, accession] }
}

pub struct Pacs {
    pub peer: Peer,
    finder: Option<Finder>,
    charset: CharsetPolicy,
    /// For patient IDs that have none.
    issuer: String,
    interval: Duration,
    next_query: Instant,
    pub queries: u64,
    /// Matches that could not be read, or had no Study Instance UID.
    pub unreadable: u64,
}

impl Pacs {
    /// Connects at the first query, and then sends one in each `interval`.
    pub fn new(archive: &Archive, title: &str, site: &str, interval: Duration) -> Result<Self, HarvestError> {
        let (peer, device) = (crate::devices::peer(archive.devices(), title)?, archive.devices().named(title));
        let setting = device.and_then(|device| device.character_set.clone());
        let charset = archive.charset_policy_of(title, &peer.host, setting)?;
        let (issuer, next_query) = (archive.issuer_of(site).to_owned(), Instant::now());
        Ok(Self { peer, finder: None, charset, issuer, interval, next_query, queries: 0, unreadable: 0 })
    }

    pub async fn release(&mut self) {
        if let Some(finder) = self.finder.take() {
            finder.release().await;
        }
    }

    /// Fails unless the PACS answers a query that no limit can concern.
    pub async fn check(&mut self) -> Result<(), HarvestError> {
        match self.exchange(&identifier("STUDY", &[], &[(tags::STUDY_INSTANCE_UID, NO_STUDY)])?, 1).await? {
            (_, End::Refused, status) => Err(ScuError::Failed { title: self.peer.called.clone(), status }.into()),
            _ => Ok(()),
        }
    }

    /// The studies of a window, without their series.
    pub async fn studies(&mut self, window: &Window) -> Result<(Vec<Listing>, End), HarvestError> {
        let values = [
            (tags::STUDY_DATE, &*window.date_range()),
            (tags::STUDY_TIME, &*window.time_range()),
            (tags::PATIENT_ID, &*window.keys[PATIENT_ID].text()),
            (tags::ACCESSION_NUMBER, &*window.keys[ACCESSION].text()),
        ];
        let (matches, end) = self.find(&identifier("STUDY", &STUDY_KEYS, &values)?, STUDIES_MAX).await?;
        Ok((matches.iter().map(|found| self.listing(found.as_ref())).collect(), end))
    }

    /// One study, without its series. `None` if the PACS does not have it.
    pub async fn study(&mut self, uid: &str) -> Result<Option<Listing>, HarvestError> {
        let query = identifier("STUDY", &STUDY_KEYS, &[(tags::STUDY_INSTANCE_UID, uid)])?;
        let (matches, end) = self.find(&query, STUDIES_MAX).await?;
        match matches.iter().map(|found| self.listing(found.as_ref())).find(|it| it.description.study == uid) {
            None if end == End::Refused => Err(HarvestError::QueryRefused(self.peer.called.to_string())),
            found => Ok(found),
        }
    }

    /// Adds a study's series to its listing, ordered by UID. Returns `false` if the PACS lists none.
    pub async fn add_series(&mut self, listing: &mut Listing) -> Result<bool, HarvestError> {
        let study = &listing.description;
        let query = identifier("SERIES", &SERIES_KEYS, &[(tags::STUDY_INSTANCE_UID, &study.study)])?;
        let (matches, end) = self.find(&query, SERIES_MAX).await?;
        let series = matches.iter().flatten().map(|found| {
            let Description { series, modality, body_part, series_number, series_description, .. } =
                describe::from_facts(&found.object, &self.issuer);
            let description =
                Description { series, modality, body_part, series_number, series_description, ..study.clone() };
            SeriesRecord { description, objects: found.series_instances }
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
        let values = [
            (tags::STUDY_INSTANCE_UID, &*series.description.study),
            (tags::SERIES_INSTANCE_UID, &*series.description.series),
            (tags::IMAGE_COMMENTS, &*format!("{SHARING_MARK}*")),
        ];
        let (matches, _) = self.find(&identifier("IMAGE", &[tags::SOP_INSTANCE_UID], &values)?, 1).await?;
        Ok(matches.iter().flatten().any(|found| found.image_comments.starts_with(SHARING_MARK)))
    }

    /// An unreadable match gives a listing without a UID, because it still counts towards the cap.
    fn listing(&self, found: Option<&MatchFacts>) -> Listing {
        let Some(found) = found else { return Listing::default() };
        let (sop_class, sop_instance, series) = Default::default();
        let description = describe::from_facts(&found.object, &self.issuer);
        let description = Description { sop_class, sop_instance, series, frames: 0, ..description };
        let (mut modalities, series_count, objects) =
            (found.modalities_in_study.clone(), found.study_series, found.study_instances);
        modalities.sort();
        let stated = tessera_consensus::wire::encode(&(&description, &modalities, series_count, objects));
        let fingerprint = blake3::hash(&stated).as_bytes().first_chunk().copied().unwrap_or_default();
        Listing { description, modalities, series_count, objects, series: Vec::new(), fingerprint }
    }

    /// A query that breaks the association twice counts as refused, so that it cannot hold up a harvest for good.
    async fn find(&mut self, query: &[u8], limit: usize) -> Result<(Vec<Option<MatchFacts>>, End), HarvestError> {
        let mut answer = self.exchange(query, limit).await;
        if matches!(answer, Err(ScuError::Interrupted { .. })) {
            self.check().await?;
            answer = self.exchange(query, limit).await;
        }
        let (matches, end) = match answer {
            Ok((matches, end, _)) => (matches, end),
            Err(ScuError::Interrupted { .. }) => (Vec::new(), End::Refused),
            Err(error) => return Err(error.into()),
        };
        if end == End::Refused {
            self.check().await?;
        }
        self.unreadable += matches.iter().filter(|found| found.is_none()).count() as u64;
        Ok((matches, end))
    }

    async fn exchange(&mut self, query: &[u8], limit: usize) -> Result<(Vec<Option<MatchFacts>>, End, u16), ScuError> {
        tokio::time::sleep_until(self.next_query).await;
        (self.next_query, self.queries) = (Instant::now() + self.interval, self.queries + 1);
        let mut finder = match self.finder.take() {
            Some(finder) => finder,
            None => Finder::open(&self.peer).await?,
        };
        finder.start(query).await?;
        let syntax = Uid::parse(IMPLICIT_LITTLE).ok().map(|uid| TransferSyntax::of(&uid));
        let mut matches = Vec::new();
        while matches.len() < limit {
            match finder.next().await? {
                Found::Match(bytes) => {
                    matches.push(syntax.as_ref().and_then(|it| MatchFacts::of(&bytes, it, &self.charset).ok()));
                }
                Found::Done(status) => {
                    self.finder = Some(finder);
                    let end = match () {
                        () if status.is_success() => End::Success,
                        () if status.is_failure() => End::Refused,
                        () => End::Truncated,
                    };
                    return Ok((matches, end, status.code));
                }
            }
        }
        // Some archives abort instead of cancelling; the next query then connects again.
        self.finder = finder.cancel().await.is_ok().then_some(finder);
        Ok((matches, End::Truncated, 0))
    }
}
