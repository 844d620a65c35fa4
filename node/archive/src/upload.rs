//! Decides under which patient an uploaded DICOM file is stored, and stores it.
//!
//! A file from another institution's disc may have a patient ID that belongs to somebody else here. A study that is declared
//! as outside therefore gets an issuer of its own, until a registrar moves it to its patient. Any other new study is refused
//! if it contradicts what this archive has under its patient ID.

use std::io::{self, BufWriter, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use tessera_base::internal::spawn_blocking;
use tessera_consensus::SiteId;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::correction::{Correction, CorrectionError, correct};
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{Part10, Part10Error};
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::annotations;
use tessera_site::catalogue::{self, CatalogueError, Description, Disposition, LocalPatient, outside, summary};
use tessera_site::features::audit::{Action, Concerning, PendingChange};
use tessera_site::message;
use tessera_storage::engine::EngineError;
use tessera_storage::pixels::{LargeWriter, StoreError};

use crate::access::{Access, AccessError};
use crate::correction::PackWriter;
use crate::ingest::{Filed, IngestError, Origin};
use crate::{Archive, ArchiveError};

/// Studies of one patient ID that a new one is compared with.
const COMPARED_STUDIES_MAX: usize = 64;
const WRITE_BYTES: usize = 1 << 20;

/// What a request states about all of its files.
pub struct Upload {
    pub site: SiteId,
    /// The only study that may be stored.
    pub study: Option<String>,
    pub is_outside: bool,
}

/// Why a file was not stored.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    #[error("{}", message!("{_0}; send DICOM files (PS3.10)"))]
    NotDicom(#[from] Part10Error),
    #[error("a DICOMDIR is not stored; send the files that it lists")]
    Directory,
    #[error("{}", message!("transfer syntax {_0} is not supported; convert the file"))]
    Syntax(Uid),
    #[error("the object belongs to another study than the one in the address")]
    OtherStudy,
    #[error("the study belongs to another site of this node; upload it with an account of that site")]
    OtherSite,
    #[error("{}", message!(
        "this archive has a patient with the same ID and another {_0}; if the images come from another institution, \
         upload them as outside images (origin=outside)"
    ))]
    OtherPatient(String),
    #[error("the study is another member's and was exported from this node; open it from the patient's history")]
    Shared,
    #[error(transparent)]
    Rewrite(CorrectionError),
    #[error(transparent)]
    Ingest(#[from] IngestError),
    #[error("{}", message!("the upload was interrupted: {_0}; send it again"))]
    Interrupted(String),
}

impl From<CatalogueError> for UploadError {
    fn from(error: CatalogueError) -> Self {
        Self::Ingest(ArchiveError::from(error).into())
    }
}

impl From<io::Error> for UploadError {
    fn from(error: io::Error) -> Self {
        match error.downcast::<StoreError>() {
            Ok(error) => Self::Ingest(error.into()),
            Err(error) => Self::Interrupted(error.to_string()),
        }
    }
}

impl From<CorrectionError> for UploadError {
    fn from(error: CorrectionError) -> Self {
        match error {
            CorrectionError::Read(error) | CorrectionError::Write(error) => error.into(),
            error => Self::Rewrite(error),
        }
    }
}

/// A file whose beginning has been read.
pub struct Identified {
    pub description: Description,
    facts: ObjectFacts,
    syntax: Uid,
    beginning: Bytes,
}

/// A file that has been read to its end and is not stored yet.
pub enum Received {
    Small(Uid, Bytes),
    Large(Uid, Box<LargeWriter>),
    /// An outside object that was uploaded before. Its record of the rewrite has a time, so the bytes would differ.
    Repeated,
}

impl Archive {
    /// `beginning` must hold the file's identifying attributes.
    pub fn identify_upload(&self, upload: &Upload, beginning: &Bytes) -> Result<Identified, UploadError> {
        let file = Part10::locate(beginning)?;
        if file.is_directory() {
            return Err(UploadError::Directory);
        }
        let (syntax, beginning) = (file.transfer_syntax, beginning.slice(file.data_set_offset as usize..));
        if !TransferSyntax::is_storable(&syntax) {
            return Err(UploadError::Syntax(syntax));
        }
        let facts = ObjectFacts::of(&beginning, &TransferSyntax::of(&syntax), &CharsetPolicy::Detect);
        let facts = facts.map_err(IngestError::from)?;
        let description = self.describe_at(upload.site.as_str(), &facts)?;
        Ok(Identified { description, facts, syntax, beginning })
    }

    /// Checks the file's study and patient, and reads its `rest`, if it has any. Blocks for the disk and the client.
    pub fn receive_upload(
        &self,
        upload: &Upload,
        file: &Identified,
        rest: Option<&mut dyn Read>,
    ) -> Result<Received, UploadError> {
        let (view, description) = (self.catalogue.view(), &file.description);
        if upload.study.as_ref().is_some_and(|study| *study != description.study) {
            return Err(UploadError::OtherStudy);
        }
        let issuer = outside_issuer(&description.study);
        // A study that is here already keeps its patient, whatever the upload says of its origin.
        let is_outside = match catalogue::study(view, &description.study)? {
            None if annotations::is_annotation(view, description)? && !outside::is_returned(view, description)? => {
                false
            }
            Some(study) if study.site != upload.site.as_str() => {
                let is_annotation = annotations::is_for_copy(view, &study, upload.site.as_str(), description)?
                    && annotations::is_annotation(view, description)?;
                return if is_annotation { self.spool(file, rest, None) } else { Err(UploadError::OtherSite) };
            }
            // Ingest would drop the object as one that has come back.
            Some(_) if outside::is_returned(view, description)? => return Err(UploadError::Shared),
            None if self.is_outside_study(&description.study)? => return Err(UploadError::Shared),
            Some(study) => study.patient.issuer == LocalPatient::of(&issuer, "").issuer,
            None if upload.is_outside => true,
            None => self.check_patient(description).map(|()| false)?,
        };
        if !is_outside {
            return self.spool(file, rest, None);
        }
        if catalogue::object(view, &description.sop_instance)?
            .is_some_and(|known| is_repeat(&known.description, description))
        {
            return Ok(Received::Repeated);
        }
        let now = time::OffsetDateTime::now_utc();
        let time = now.format(time::macros::format_description!("[year][month][day][hour][minute][second]+0000"));
        let correction = Correction {
            issuer: Some(issuer),
            time: time.unwrap_or_default(),
            institution: description
                .institution
                .chars()
                .filter(|c| c.is_alphanumeric() || *c == ' ')
                .take(64)
                .collect(),
            ..Correction::default()
        };
        self.spool(file, rest, Some(&correction))
    }

    fn check_patient(&self, new: &Description) -> Result<(), UploadError> {
        let (view, patient, stated) = (self.catalogue.view(), catalogue::patient_of(new), summary::demographics(new));
        if tessera_policy::Issuer::parse(&patient.issuer)
            .is_ok_and(|issuer| tessera_policy::Identifier::hospital(issuer, &patient.patient_id).is_err())
        {
            // A placeholder is nobody's ID.
            return Ok(());
        }
        for uid in catalogue::studies_of(view, &patient, COMPARED_STUDIES_MAX)? {
            let Some(known) = catalogue::study(view, &uid)? else { continue };
            if let Some(field) = stated.conflicts(&summary::demographics(&known.description)).first() {
                return Err(UploadError::OtherPatient(field.to_string()));
            }
        }
        Ok(())
    }

    fn spool(
        &self,
        file: &Identified,
        rest: Option<&mut dyn Read>,
        correction: Option<&Correction>,
    ) -> Result<Received, UploadError> {
        let (uid, syntax, is_small) = (file.syntax.clone(), TransferSyntax::of(&file.syntax), rest.is_none());
        if is_small && correction.is_none() {
            return Ok(Received::Small(uid, file.beginning.clone()));
        }
        let mut nothing = io::empty();
        let mut source = Read::chain(&file.beginning[..], rest.map_or(&mut nothing as &mut dyn Read, |rest| rest));
        let mut write = |out: &mut dyn Write| -> Result<(), UploadError> {
            match correction {
                Some(correction) => correct(&mut source, &syntax, file.facts.charset.used(), correction, out)?,
                None => drop(io::copy(&mut source, out)?),
            }
            Ok(out.flush()?)
        };
        if is_small && !syntax.is_deflated() {
            let mut bytes = Vec::with_capacity(file.beginning.len() + 4096);
            return write(&mut bytes).map(|()| Received::Small(uid, bytes.into()));
        }
        let mut writer = PackWriter(self.pixels.begin_large(&[]).map_err(IngestError::from)?);
        write(&mut BufWriter::with_capacity(WRITE_BYTES, &mut writer))?;
        Ok(Received::Large(uid, Box::new(writer.0)))
    }

    /// Returns when the object is durable.
    pub async fn store_upload(self: Arc<Self>, site: SiteId, received: Received) -> Result<Filed, UploadError> {
        self.store_upload_by(site, String::new(), received).await
    }

    /// The same for a user, who may be an algorithm's token.
    pub async fn store_upload_by(
        self: Arc<Self>,
        site: SiteId,
        user: String,
        received: Received,
    ) -> Result<Filed, UploadError> {
        let is_result = catalogue::algorithms::may_send_results(self.catalogue.view(), &site, &user)?;
        let origin = if is_result { Origin::Algorithm { site, user } } else { Origin::Upload { site } };
        match received {
            Received::Small(syntax, data_set) => Ok(self.take(origin, syntax, None, data_set).await?),
            Received::Large(syntax, writer) => {
                let finishing = spawn_blocking(move || self.finish_large(origin, &syntax, None, *writer));
                Ok(finishing.await.map_err(|error| UploadError::Interrupted(error.to_string()))??)
            }
            Received::Repeated => {
                Ok(Filed { disposition: Disposition::Known, is_damaged: false, is_too_deep: false, bytes: 0 })
            }
        }
    }
}

impl Upload {
    fn audit_detail(&self) -> &'static str {
        if self.is_outside { "STOW-RS, outside images" } else { "STOW-RS" }
    }
}

impl Access {
    /// A gateway calls this before it stores a study's first object, and cancels it after [`Self::record_upload`].
    pub async fn begin_upload(&self, upload: &Upload, study: String) -> Result<Option<PendingChange>, UploadError> {
        let begun = self.recorder("").begin_import(Concerning::Study(study), upload.audit_detail().into()).await;
        begun.map_err(|error| match error.is_disk_full() {
            true => CatalogueError::from(EngineError::DiskFull { detail: error.to_string() }).into(),
            false => UploadError::Interrupted(error.to_string()),
        })
    }

    /// A gateway calls this for each study that it has stored objects of, before it answers.
    pub async fn record_upload(&self, upload: &Upload, study: String) -> Result<(), AccessError> {
        self.record(Action::Import, Concerning::Study(study), upload.audit_detail().into()).await
    }
}

/// Whether an object was stored before, with all of its catalogued attributes. Only the issuer was rewritten.
fn is_repeat(known: &Description, new: &Description) -> bool {
    let (issuer, character_set_note) = (known.issuer.clone(), known.character_set_note.clone());
    *known == Description { issuer, character_set_note, ..new.clone() }
}

/// Two discs' patients can share an ID too, so each study has its own.
fn outside_issuer(study: &str) -> String {
    format!("OUTSIDE-{}", hex::encode_upper(&blake3::hash(study.as_bytes()).as_bytes()[..6]))
}
