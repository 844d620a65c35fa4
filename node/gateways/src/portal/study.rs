//! What a film opens: its study's summary, rendered frames, final reports and marked DICOM files.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use serde::Serialize;
use tessera_archive::Archive;
use tessera_archive::access::{Access, RequestContext, StudyAccess};
use tessera_archive::internal::{objects_to_read, withheld_among};
use tessera_archive::reports::StoredReport;
use tessera_base::time::rfc3339;
use tessera_dicom::charset::display_name;
use tessera_dicom::correction::{Correction, age_at};
use tessera_dicom::render::Legend;
use tessera_dicom::report::{self, Content};
use tessera_services::media::Export;
use tessera_services::reporting::transcript;
use tessera_site::catalogue::{ObjectRecord, StudyRecord};
use tessera_site::features::film::{FilmError, Visit};

use super::{Portal, PortalError, Result};
use crate::http::{
    Example, HttpError, Object, Picture, Sink, StreamError, gzip_quickly, write_media_zip, write_stored_zip,
};

#[derive(Serialize)]
pub struct Summary {
    hospital: String,
    patient_name: String,
    sex: String,
    age: String,
    study_date: String,
    description: String,
    accession: String,
    modalities: BTreeSet<String>,
    film_expires: String,
    series: Vec<Series>,
    reports: Vec<Report>,
    report_withdrawn: bool,
    incomplete: bool,
    edition: usize,
    download_bytes: u64,
    videos: Vec<Video>,
    full_viewer: bool,
    sends_codes: bool,
}

#[derive(Serialize)]
struct Video {
    series: String,
    uid: String,
    description: String,
}

#[derive(Serialize)]
pub struct Series {
    pub uid: String,
    pub number: String,
    pub modality: String,
    pub description: String,
    instances: Vec<Instance>,
    examples: Vec<Example>,
}

#[derive(Serialize)]
struct Instance {
    uid: String,
    frames: u32,
    rows: u32,
    columns: u32,
}

#[derive(Serialize)]
struct Report {
    uid: String,
    title: String,
    author: String,
    time: String,
    format: &'static str,
    text: Option<String>,
}

fn videos_of(objects: &[ObjectRecord]) -> Vec<Video> {
    let is_video = |record: &&ObjectRecord| Object::new((*record).clone()).is_ok_and(|it| it.syntax.is_video());
    let videos = objects.iter().filter(is_video).map(|record| record.description.clone());
    videos.map(|it| Video { series: it.series, uid: it.sop_instance, description: it.series_description }).collect()
}

pub fn series_of(objects: &[ObjectRecord]) -> Vec<Series> {
    let is_image = |record: &&ObjectRecord| Object::new((*record).clone()).is_ok_and(|it| it.is_still_image());
    let mut images: Vec<_> = objects.iter().filter(is_image).map(|record| &record.description).collect();
    let number = |text: &str| text.parse().unwrap_or(i64::MAX);
    images.sort_by_cached_key(|it| (number(&it.series_number), it.series.clone(), number(&it.instance_number)));
    let series = images.chunk_by(|one, other| one.series == other.series).map(|images| Series {
        uid: images[0].series.clone(),
        number: images[0].series_number.clone(),
        modality: images[0].modality.clone(),
        description: images[0].series_description.clone(),
        instances: Vec::from_iter(images.iter().map(|it| Instance {
            uid: it.sop_instance.clone(),
            frames: it.frames.max(1),
            rows: it.rows,
            columns: it.columns,
        })),
        examples: Vec::new(),
    });
    series.collect()
}

fn report_shown((uid, document): StoredReport) -> Option<Report> {
    let report::Document { title, author, time, content } = document.ok()?;
    let (format, text) = match content {
        Content::Text(text) => ("text", Some(text)),
        Content::Pdf(_) => ("pdf", None),
    };
    Some(Report { uid, title, author, time, format, text })
}

impl Portal {
    /// Audits the access, and has the study's images retrieved if they are elsewhere.
    pub async fn open(&self, visit: &Visit) -> Result<(Arc<Access>, StudyAccess)> {
        let study = self.service.study(visit)?;
        let uid = study.description.study.clone();
        if self.access.archive().reserve_images(&study)? {
            self.workload.retrieve(self.access.archive(), study, &visit.link.id).await?;
            // The images may show that the study is sensitive.
            self.service.recheck(visit)?;
        }
        let (access, holder) = (self.access.for_caller(&visit.caller()), Some(visit.link.site.to_string()));
        let proof = access.open(&uid, &RequestContext { holder, ..RequestContext::default() }).await?;
        if proof.copy().is_some() {
            return Err(FilmError::NotFound.into());
        }
        Ok((access, proof))
    }

    /// Audits the access, and runs `work` on the study's objects, or on one of them. The result is dropped if the
    /// session has ended meanwhile.
    pub async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        visit: &Visit,
        instance: Option<String>,
        work: impl FnOnce(&Self, &Archive, Vec<ObjectRecord>) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (access, proof) = self.open(visit).await?;
        let (portal, visit) = (self.clone(), visit.clone());
        let read = move || {
            let done = work(&portal, access.archive(), objects_to_read(&access, &proof, instance.as_deref())?)?;
            portal.service.recheck(&visit)?;
            Ok(done)
        };
        self.workload.run(read).await
    }

    pub async fn summary(self: &Arc<Self>, visit: &Visit) -> Result<Summary> {
        let (film, edition) = (visit.clone(), self.service.edition(&visit.link)?);
        let summarise = move |portal: &Self, archive: &Archive, objects| {
            let (StudyRecord { description: study, modalities, .. }, objects) =
                (portal.service.study(&film)?, archive.with_current_reports(objects));
            let patient = portal.service.particulars(&film)?;
            // The report opens even while the images cannot be read.
            let mut examples = portal.images.examples(&objects).unwrap_or_default();
            let mut series = series_of(&objects);
            for one in &mut series {
                one.examples = examples.remove(&one.uid).unwrap_or_default();
            }
            Ok(Summary {
                hospital: portal.service.hospital(&film),
                patient_name: display_name(&study.patient_name),
                age: age_at(&patient.birth_date, &study.study_date).unwrap_or(patient.stated_age),
                sex: patient.sex,
                study_date: study.study_date,
                description: study.study_description,
                accession: study.accession,
                modalities,
                film_expires: rfc3339(film.link.expires_ms),
                report_withdrawn: archive.has_withdrawn_report(&portal.service.study(&film)?)?,
                incomplete: archive.is_incomplete(&portal.service.study(&film)?)?,
                edition,
                series,
                videos: videos_of(&objects),
                full_viewer: film.is_expert() && portal.viewer.is_installed(),
                sends_codes: portal.service.sends_texts(),
                download_bytes: objects.iter().map(|object| object.size).sum(),
                reports: archive.read_reports(objects).into_iter().filter_map(report_shown).collect(),
            })
        };
        self.read(visit, None, summarise).await
    }

    /// `number` is counted from 1.
    pub async fn frame(
        self: &Arc<Self>,
        visit: &Visit,
        instance: String,
        number: usize,
        picture: Picture,
    ) -> Result<(Vec<u8>, Legend)> {
        let render = move |portal: &Self, archive: &Archive, mut objects: Vec<ObjectRecord>| {
            let object = Object::new(objects.pop().ok_or(FilmError::NotFound)?)?;
            let image = picture.encode(archive, &portal.workload.frame_tables, &object, number)?;
            let image = image.ok_or(FilmError::NotFound)?;
            // The copy returns the decoding budget, which clinicians share, before a slow phone reads the image.
            Ok((image.as_ref().to_vec(), image.legend.clone()))
        };
        self.read(visit, Some(instance), render).await
    }

    /// A frame's samples, in gzip. They can have many megabytes, so they are sent like a download.
    pub async fn samples(self: &Arc<Self>, visit: &Visit, instance: String, number: usize) -> Result<Body> {
        let turn = self.workload.originals.turn().await?;
        let (samples, _) = self.frame(visit, instance, number, Picture::Samples).await?;
        let packed = self.workload.run(move || gzip_quickly(&samples).map_err(PortalError::internal)).await?;
        // Pieces are copied, so that a stalled client does not hold the whole frame after its turn.
        let write = move |sink: &mut Sink| sink.copy(&mut packed.as_slice());
        Ok(self.workload.originals.body(turn, self.judge(visit), write).await?)
    }

    /// Asked before each chunk of a download.
    pub fn judge(self: &Arc<Self>, visit: &Visit) -> impl Fn() -> std::result::Result<(), StreamError> + use<> {
        let (portal, visit) = (self.clone(), visit.clone());
        move || match portal.service.recheck(&visit) {
            Ok(()) => Ok(()),
            Err(error) => Err(HttpError::Refused(format!("portal: {error}")).into()),
        }
    }

    fn as_pdf(&self, visit: &Visit, document: report::Document) -> Result<Vec<u8>> {
        let text = match document.content {
            Content::Pdf(file) => return Ok(file),
            Content::Text(text) => text,
        };
        self.workload.admit_costly(visit.sharing_id())?;
        let study = self.service.study(visit)?.description;
        let facts = [
            ("姓名", display_name(&study.patient_name)),
            ("患者号", study.patient_id),
            ("检查项目", study.study_description),
            ("检查日期", study.study_date),
            ("报告医师", document.author),
            ("报告时间", document.time),
        ];
        transcript(&self.service.hospital(visit), &document.title, &facts, &text).map_err(PortalError::internal)
    }

    pub async fn report_pdf(self: &Arc<Self>, visit: &Visit, uid: String) -> Result<Body> {
        let (turn, share) = self.workload.download_turn(&self.workload.documents, &visit.link.id).await?;
        let film = visit.clone();
        let find = move |portal: &Self, archive: &Archive, objects| {
            let mut objects = archive.with_current_reports(objects);
            objects.retain(|object| object.description.sop_instance == uid);
            match archive.read_reports(objects).pop() {
                Some((_, Ok(document))) => portal.as_pdf(&film, document),
                _ => Err(FilmError::NotFound.into()),
            }
        };
        let file = self.read(visit, None, find).await?;
        let write = move |sink: &mut Sink| {
            let _share = share;
            sink.send(file)
        };
        Ok(self.workload.documents.body(turn, self.judge(visit), write).await?)
    }

    /// A ZIP archive. Each DICOM file has the sharing mark, with the ID of the film or the expert link.
    pub async fn download(self: &Arc<Self>, visit: &Visit, is_signed: bool) -> Result<Body> {
        let files = |_: &Self, archive: &Archive, objects: Vec<ObjectRecord>| -> Result<(Vec<ObjectRecord>, bool)> {
            let needs_pages = !withheld_among(archive, &objects)?.is_empty();
            Ok((archive.with_current_reports(objects), needs_pages))
        };
        let (objects, needs_pages) = self.read(visit, None, files).await?;
        let (turn, share) = self.workload.download_turn(&self.workload.archives, &visit.link.id).await?;
        let now = self.service.record_download(visit, objects.len()).await?;
        let time = format!("{}+0000", rfc3339(now.0).replace(|it: char| !it.is_ascii_digit(), ""));
        let mark = Correction {
            time,
            institution: self.service.hospital(visit),
            sharing_id: Some(visit.sharing_id().to_owned()),
            ..Correction::default()
        };
        // Only the pages of signed media can carry a report's warning.
        if !is_signed && !needs_pages {
            let archive = self.access.archive().clone();
            let write = move |sink: &mut Sink| {
                let _share = share;
                write_stored_zip(&archive, objects, &mark, sink)
            };
            return Ok(self.workload.archives.body(turn, self.judge(visit), write).await?);
        }
        let (media, study, site) = (self.media.clone(), self.service.study(visit)?, visit.link.site.clone());
        let is_incomplete = self.access.archive().is_incomplete(&study)?;
        let export = Export { site, study: study.description, holder: None, is_incomplete, objects, mark: Some(mark) };
        let write = move |sink: &mut Sink| {
            let _share = share;
            write_media_zip(&media, &export, sink)
        };
        Ok(self.workload.archives.body(turn, self.judge(visit), write).await?)
    }
}
