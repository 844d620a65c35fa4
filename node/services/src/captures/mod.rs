//! Stores pictures, videos and PDF files as DICOM objects. The site decides whose they are.

mod folder;

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use tessera_api::captures::StoredCapture;
use tessera_api::{Error, Kind, Result};
use tessera_archive::Archive;
use tessera_archive::reports::subject_from;
use tessera_archive::upload::{Received, Upload, UploadError};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{now_ms, rfc3339};
use tessera_clinical::capture::CaptureKind;
use tessera_dicom::wrap::{Capture, Instance, WrapError};
use tessera_site::catalogue::renditions::derived_uid;
use tessera_site::catalogue::{self, Disposition, retired};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::orders::NewCapture;
use tessera_site::{Caller, Site};
use tokio::sync::Mutex;

pub use self::folder::Waiting;

/// The rest of a larger object is written to the disk in pieces.
const BEGINNING_BYTES: usize = 4 << 20;

pub struct Captures {
    site: Arc<Site>,
    archive: Arc<Archive>,
    /// Held while a file is stored, so that a repeat finds it and instance numbers differ.
    storing: Mutex<()>,
    /// By a waiting file's ID: the ID of its instructions, and why they failed.
    refusals: Mutex<BTreeMap<String, (String, String)>>,
}

pub fn refusal(error: WrapError) -> Error {
    match error {
        WrapError::TooLarge => Error::new(Kind::TooLarge, "request.failed", error),
        WrapError::Decoder(_) => Error::new(Kind::Unavailable, "request.failed", error),
        error => Error::invalid("file", error),
    }
}

fn upload_failure(error: UploadError) -> Error {
    match error {
        UploadError::Ingest(it) if it.is_for_want_of_room() => Error::new(Kind::Unavailable, "storage.disk_full", it),
        UploadError::Ingest(it) => Error::internal(it),
        error => Error::refused(error),
    }
}

/// What would be stored of a file, and its media type. Blocks for the decoder.
pub fn preview(file: Vec<u8>, kind: CaptureKind) -> Result<(&'static str, Vec<u8>)> {
    Capture::read(file, kind).and_then(Capture::into_preview).map_err(refusal)
}

impl Captures {
    pub fn new(site: Arc<Site>, archive: Arc<Archive>) -> Arc<Self> {
        Arc::new(Self { site, archive, storing: Mutex::default(), refusals: Mutex::default() })
    }

    /// Returns when the object is durable.
    pub async fn store(self: &Arc<Self>, caller: &Caller, new: NewCapture, file: Vec<u8>) -> Result<StoredCapture> {
        let _storing = self.storing.lock().await;
        let (this, user, kind) = (self.clone(), caller.clone(), new.kind);
        let (stored, received) = spawn_blocking(move || this.wrap(&user, &new, file)).await??;
        if !stored.is_new {
            return Ok(stored);
        }
        let action = if kind == CaptureKind::Report { Action::ReportAttached } else { Action::Import };
        let (about, sop) = (Concerning::Study(stored.study_uid.clone()), &stored.sop_instance_uid);
        let pending = self.site.users.audit.begin(caller, action, about, sop.into()).await?;
        let filed = self.archive.clone().store_upload(caller.site.clone(), received).await.map_err(upload_failure);
        let filed = crate::operations::settle(pending, filed, |_| vec![sop.into()]).await?;
        match filed.disposition {
            Disposition::New | Disposition::Known => Ok(stored),
            _ => Err(Error::refused("the file was held for review; see the quarantine list")),
        }
    }

    /// The UIDs derive from the study, its patient and the file, so a repeat adds nothing. Blocks.
    fn wrap(&self, caller: &Caller, new: &NewCapture, file: Vec<u8>) -> Result<(StoredCapture, Received)> {
        let mut study = self.site.orders.place_capture(caller, new)?.map_err(Error::refused)?;
        let hash = blake3::hash(&file);
        let capture = Capture::read(file, new.kind).map_err(refusal)?;
        let group = derived_uid(&[study.study.as_bytes(), new.kind.title().as_bytes()]);
        let uid = derived_uid(&[group.as_bytes(), study.patient_id.as_bytes(), hash.as_bytes().as_slice()]);
        let view = self.archive.catalogue().view();
        if retired::is_barred(view, &study.study, &uid)? {
            return Err(Error::refused("this file was withdrawn from the study; send a corrected one"));
        }
        let is_new = catalogue::object(view, &uid)?.is_none();
        let stored = StoredCapture { study_uid: study.study.clone(), sop_instance_uid: uid.clone(), is_new };
        if !is_new {
            return Ok((stored, Received::Repeated));
        }
        let series_uid = if capture.is_picture() { group } else { derived_uid(&[uid.as_bytes()]) };
        // Each video and document has its own series, but users tell the files of a kind apart by their numbers.
        let mut filed = Vec::<catalogue::ObjectRecord>::new();
        for it in catalogue::series_of(view, &study.study)?.into_iter().map(|it| it.description) {
            if it.series_description == new.kind.title() {
                filed.extend(catalogue::objects_of(view, &study.study, Some(&it.series))?);
            }
        }
        let numbers = filed.iter().filter_map(|it| it.description.instance_number.parse::<i32>().ok());
        let number = i64::from(numbers.max().unwrap_or(0)) + 1;
        let offset_ms = i64::from(self.site.orders.utc_offset_hours()?) * 3_600_000;
        let now = rfc3339(now_ms().saturating_add_signed(offset_ms)).replace(|it: char| !it.is_ascii_digit(), "");
        let instance = Instance { series_uid, uid, number, date: now[..8].to_owned(), time: now[8..14].to_owned() };
        if catalogue::study(view, &study.study)?.is_none() {
            study.institution = self.site.base.ledger.site_name(&caller.site);
            if study.study_date == instance.date {
                study.study_time.clone_from(&instance.time);
            }
        }
        let file = Bytes::from(capture.into_file(&subject_from(study), &instance).map_err(refusal)?);
        Ok((stored, self.receive(caller, &file).map_err(upload_failure)?))
    }

    fn receive(&self, caller: &Caller, file: &Bytes) -> Result<Received, UploadError> {
        let upload = Upload { site: caller.site.clone(), study: None, is_outside: false };
        let split = file.len().min(BEGINNING_BYTES);
        let identified = self.archive.identify_upload(&upload, &file.slice(..split))?;
        let mut rest: &[u8] = &file[split..];
        self.archive.receive_upload(&upload, &identified, (split < file.len()).then_some(&mut rest as &mut dyn Read))
    }
}
