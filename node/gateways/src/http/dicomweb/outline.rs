//! Lists a study's series, and a series' frames in order, for the light viewer. It is not part of DICOMweb.
//!
//! A study's outline reads at most two headers of a series of slices, so that the first image does not wait for the order of all.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Extension, Path};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::json;
use tessera_archive::access::{Listed, StudyAccess};
use tessera_clinical::facts::is_report;
use tessera_dicom::charset::display_name;
use tessera_dicom::correction::age_at;
use tessera_dicom::internal::{Attributes, FrameAttributes};
use tessera_dicom::render::{Placement, Plane};
use tessera_dicom::source::in_memory;
use tessera_federation::wire::v1::ManifestObject;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::identity::Particulars;

use super::cache::{self, Cache};
use super::object::Object;
use super::{Pairs, Target, open_preview};
use crate::http::error::HttpError;
use crate::http::stream::{Sink, StreamError};
use crate::http::{Service, Shared};

/// Enough for some 15,000 slices.
pub type Placements = Cache<Arc<Header>, { 24 << 20 }>;
const SERIES_FRAMES_MAX: usize = 100_000;
/// Each image of these modalities may show another side or view, and so is described, up to a limit.
const RADIOGRAPHS: [&str; 4] = ["CR", "DX", "DR", "MG"];
const EXAMPLES_MAX: usize = 16;

#[derive(Default)]
pub struct Header {
    placement: Placement,
    attributes: Attributes,
}

/// A frame by which a viewer judges its series before that is listed.
#[derive(Serialize)]
pub struct Example {
    uid: String,
    frame: usize,
    attributes: FrameAttributes,
}

/// What an object is, if it is no still image.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Report,
    Video,
    Annotation,
    Other,
}

impl Kind {
    /// `None` if the class may be an image's.
    fn of_class(class: &str) -> Option<Self> {
        let parts = Vec::from_iter(class.strip_prefix("1.2.840.10008.5.1.4.1.1.")?.split('.'));
        match parts[..] {
            _ if is_report(class) => Some(Self::Report),
            // Presentation states, segmentations, measurements, key object notes and structure sets.
            ["11", ..] | ["66", _] | ["88", "34" | "59"] | ["481", "3"] => Some(Self::Annotation),
            // Waveforms, raw data and other documents.
            ["9" | "66" | "88" | "104", ..] => Some(Self::Other),
            _ => None,
        }
    }

    fn of(object: &Object) -> Option<Self> {
        let otherwise = if object.syntax.is_video() { Self::Video } else { Self::Other };
        Self::of_class(&object.record.description.sop_class).or((!object.is_still_image()).then_some(otherwise))
    }
}

fn may_be_image(class: &str) -> bool {
    Kind::of_class(class).is_none()
}

struct Image {
    object: Object,
    /// A data set that is read in place of an object that has not arrived.
    stand_in: Option<Vec<u8>>,
}

impl Image {
    fn frames(&self) -> usize {
        self.object.record.description.frames.max(1) as usize
    }

    /// A damaged image is listed without a place, and fails when it is shown. Blocks for the disk.
    fn header(&self, service: &Service) -> Result<Arc<Header>, HttpError> {
        let (object, key) = (&self.object, cache::key(&self.object.record, ""));
        if let Some(header) = service.placements.get(&key) {
            return Ok(header);
        }
        let source = match &self.stand_in {
            Some(bytes) => in_memory(bytes, &object.syntax),
            None => object.source(service),
        };
        let header = match Attributes::read(source, &object.syntax, self.frames()).map_err(HttpError::from) {
            Ok((placement, attributes)) => Arc::new(Header { placement, attributes }),
            Err(outage @ HttpError::Incomplete(_)) => return Err(outage),
            Err(_) => return Ok(Arc::default()),
        };
        // Only a whole object has been checked against the hash in the key.
        if self.stand_in.is_none() {
            let bytes = size_of_val(&header.placement.planes[..]) + header.attributes.memory_bytes();
            service.placements.put(key, header.clone(), bytes);
        }
        Ok(header)
    }

    /// Its middle frame.
    fn example(&self, header: &Header) -> Example {
        let frame = self.frames() / 2 + 1;
        let uid = self.object.record.description.sop_instance.clone();
        Example { uid, frame, attributes: header.attributes.of_frame(frame) }
    }
}

#[derive(Default, Serialize)]
struct Series {
    uid: String,
    number: String,
    modality: String,
    description: String,
    body_part: String,
    orientation: Option<[f64; 6]>,
    window: Option<[f64; 2]>,
    images: usize,
    missing: usize,
    is_scout: bool,
    cover: Option<String>,
    others: Vec<Other>,
    examples: Vec<Example>,
    /// In the order of their instance numbers.
    #[serde(skip)]
    described: Vec<Image>,
    /// Images whose headers have not arrived.
    #[serde(skip)]
    unlisted: usize,
}

#[derive(Serialize)]
struct Other {
    uid: String,
    kind: Kind,
}

#[derive(Serialize)]
struct Frames {
    order: &'static str,
    /// Those that all frames have in common.
    attributes: FrameAttributes,
    frames: Vec<Frame>,
    unlisted: usize,
}

#[derive(Serialize)]
struct Frame {
    uid: String,
    frame: usize,
    position: Option<[f64; 3]>,
    normal: Option<[f64; 3]>,
    attributes: FrameAttributes,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    missing: bool,
}

fn ordinal(number: &str) -> i64 {
    number.trim().parse().unwrap_or(i64::MAX)
}

impl Series {
    fn all(mut described: Vec<Listed>, awaited: &[ManifestObject]) -> Result<Vec<Self>, HttpError> {
        let mut all = BTreeMap::<String, Self>::new();
        described.sort_by_cached_key(|it| {
            (ordinal(&it.record.description.instance_number), it.record.description.sop_instance.clone())
        });
        for Listed { record, header } in described {
            let object = Object::new(record)?;
            let it = &object.record.description;
            let series = all.entry(it.series.clone()).or_insert_with(|| Self {
                number: it.series_number.clone(),
                modality: it.modality.clone(),
                description: it.series_description.clone(),
                body_part: it.body_part.clone(),
                ..Self::default()
            });
            series.missing += usize::from(header.is_some());
            match Kind::of(&object) {
                Some(kind) => series.others.push(Other { uid: it.sop_instance.clone(), kind }),
                None => series.described.push(Image { object, stand_in: header.map(|it| it.data_set()) }),
            }
        }
        for object in awaited {
            let (series, uid) =
                (all.entry(object.series_uid.to_string()).or_default(), object.sop_instance.to_string());
            series.missing += 1;
            match Kind::of_class(object.sop_class.as_str()) {
                Some(kind) => series.others.push(Other { uid, kind }),
                None => series.unlisted += 1,
            }
        }
        let mut all = Vec::from_iter(all.into_iter().map(|(uid, series)| Self {
            uid,
            images: series.unlisted + series.described.iter().map(Image::frames).sum::<usize>(),
            cover: series.described.first().map(|it| it.object.record.description.sop_instance.clone()),
            ..series
        }));
        all.sort_by_key(|it| ordinal(&it.number));
        Ok(all)
    }

    /// Takes the facts from the middle image, since a reformatted series often begins with one localizer, and the
    /// slices at the ends have windows for little but skin.
    fn read_headers(&mut self, service: &Service) -> Result<(), HttpError> {
        let Some(middle) = self.described.get(self.described.len() / 2) else { return Ok(()) };
        let header = middle.header(service)?;
        self.is_scout = header.placement.is_localizer && self.described[0].header(service)?.placement.is_localizer;
        self.orientation = header.placement.orientation;
        self.window = header.placement.window;
        if !RADIOGRAPHS.contains(&self.modality.as_str()) {
            self.examples.push(middle.example(&header));
            return Ok(());
        }
        for image in self.described.iter().take(EXAMPLES_MAX) {
            self.examples.push(image.example(&*image.header(service)?));
        }
        Ok(())
    }

    fn frames(&self, service: &Service) -> Result<Frames, HttpError> {
        if self.images > SERIES_FRAMES_MAX {
            let text = format!("the series has more than {SERIES_FRAMES_MAX} frames; retrieve its instances");
            return Err(HttpError::Unprocessable(text));
        }
        let headers: Vec<Arc<Header>> =
            self.described.iter().map(|image| image.header(service)).collect::<Result<_, _>>()?;
        let mut numbered: Vec<(&Image, usize, Option<Plane>, &Attributes)> = Vec::new();
        for (image, header) in self.described.iter().zip(&headers) {
            let plane = |at: usize| header.placement.planes.get(at).copied().flatten();
            numbered.extend((0..image.frames()).map(|at| (image, at + 1, plane(at), &header.attributes)));
        }
        let common = in_common(numbered.iter().map(|(_, frame, _, attributes)| attributes.of_frame(*frame)));
        let planes: Option<Vec<Plane>> = numbered.iter().map(|it| it.2).collect();
        let (order, indexes) = match planes.and_then(|it| Plane::anatomical_order(&it)) {
            Some(indexes) => ("position", indexes),
            None => ("number", Vec::from_iter(0..numbered.len())),
        };
        let frames = indexes.into_iter().map(|at| numbered[at]).map(|(image, frame, plane, attributes)| Frame {
            uid: image.object.record.description.sop_instance.clone(),
            frame,
            position: plane.map(|it| it.position),
            normal: plane.map(|it| it.normal),
            attributes: attributes.of_frame(frame).into_iter().filter(|(key, _)| !common.contains_key(key)).collect(),
            missing: image.stand_in.is_some(),
        });
        let frames = frames.collect();
        Ok(Frames { order, attributes: common, frames, unlisted: self.unlisted })
    }
}

fn in_common(frames: impl Iterator<Item = FrameAttributes>) -> FrameAttributes {
    let common = frames.reduce(|mut common, frame| {
        common.retain(|keyword, value| frame.get(keyword) == Some(&*value));
        common
    });
    common.unwrap_or_default()
}

/// The examples of each series of stored objects, by its UID. Blocks for the disk.
pub(in crate::http) fn examples(
    service: &Service,
    objects: &[ObjectRecord],
) -> Result<BTreeMap<String, Vec<Example>>, HttpError> {
    let described = objects.iter().map(|record| Listed { record: record.clone(), header: None });
    let mut examples = BTreeMap::new();
    for mut series in Series::all(described.collect(), &[])? {
        series.read_headers(service)?;
        examples.insert(series.uid, series.examples);
    }
    Ok(examples)
}

pub async fn study(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let proof = open_preview(&service, &target, &headers, &pairs).await?;
    let arrival = service.access.arrival_of(proof.clone()).await?;
    let available = service.access.list_available(&proof, None, may_be_image).await?;
    let outline = move |service: &Service, proof: &StudyAccess| -> Result<_, HttpError> {
        let (hospital, own) = service.access.holder_of(proof)?;
        let first = available.described.iter().map(|it| &it.record.description).min_by_key(|it| it.rows == 0).cloned();
        let patient = own.as_ref().map(|it| service.access.particulars(it));
        let study = own.map(|it| it.description).or(first).unwrap_or_default();
        let patient = patient.unwrap_or_else(|| Particulars::in_images(&study));
        let mut all = Series::all(available.described, &available.awaited)?;
        for series in &mut all {
            series.read_headers(service)?;
        }
        Ok(json!({
            "patient_name": display_name(&study.patient_name),
            "patient_id": study.patient_id,
            "sex": patient.sex,
            "age": age_at(&patient.birth_date, &study.study_date).unwrap_or(patient.stated_age),
            "study_date": study.study_date,
            "study_time": study.study_time,
            "description": study.study_description,
            "accession": study.accession,
            "hospital": hospital,
            "arrival": arrival,
            "series": all,
        }))
    };
    respond(&service, proof, outline).await
}

pub async fn series(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let proof = open_preview(&service, &target, &headers, &pairs).await?;
    let available = service.access.list_available(&proof, target.series, may_be_image).await?;
    let frames = move |service: &Service, _: &StudyAccess| {
        Series::all(available.described, &available.awaited)?.pop().unwrap_or_default().frames(service)
    };
    respond(&service, proof, frames).await
}

/// Builds the answer on a blocking thread, and sends it if the proof still holds.
async fn respond<T: Serialize + 'static>(
    service: &Shared,
    proof: StudyAccess,
    build: impl FnOnce(&Service, &StudyAccess) -> Result<T, HttpError> + Send + 'static,
) -> Result<Response, HttpError> {
    let write = move |service: &Service, proof: &StudyAccess, sink: &mut Sink| -> Result<(), StreamError> {
        sink.send(serde_json::to_vec(&build(service, proof)?).map_err(|it| HttpError::Internal(it.to_string()))?)
    };
    let body = service.stream(service.streams.turn().await?, proof, write).await?;
    Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
}
