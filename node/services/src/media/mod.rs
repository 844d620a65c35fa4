//! Writes a study as signed media in the layout of IHE Portable Data for Imaging, or as film sheets.
//!
//! The hospital signs a [`Statement`], which has the hash of the list of all other files' hashes.

mod pages;
mod pictures;
mod sheets;
pub mod verify;

use std::io::{self, Write};
use std::sync::Arc;

use ring::digest::{Context, SHA256, digest};
use serde::{Deserialize, Serialize};
use tessera_archive::Archive;
use tessera_archive::reports::subject_from;
use tessera_base::time::rfc3339;
use tessera_consensus::SiteId;
use tessera_dicom::charset::{CharacterSets, display_name};
use tessera_dicom::correction::Correction;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::media::{Directory, needs_redeclaring};
use tessera_dicom::part10::file_head;
use tessera_dicom::pixels::PixelError;
use tessera_dicom::report::Subject;
use tessera_dicom::syntax::{EXPLICIT_LITTLE, TransferSyntax};
use tessera_dicom::transcode::{Target, can_transcode};
use tessera_site::Site;
use tessera_site::catalogue::renditions::derived_uid;
use tessera_site::catalogue::{Description, ObjectRecord};
use tessera_site::features::media::MediaSigner;
use tessera_site::internal::without_withdrawn_findings;
use tessera_site::ledger::Ledger;

const FORMAT: &str = "tessera-media-1";
const HASHES: &str = "TESSERA/SHA256.TXT";
const STATEMENT: &str = "TESSERA/SIGNED.TXT";
const SIGNATURE: &str = "TESSERA/SIGNED.SIG";

/// What the hospital signs, as JSON.
#[derive(Serialize, Deserialize)]
pub struct Statement {
    pub format: String,
    pub hospital: String,
    pub key: String,
    pub issued: String,
    pub patient_name: String,
    pub study_uid: String,
    pub study_date: String,
    pub description: String,
    /// The hospital that holds the study, if it is another.
    pub copy_of: Option<String>,
    /// The holder's PACS did not send all images.
    pub incomplete: bool,
    pub ticket: String,
    /// The portal's page that checks it.
    pub url: Option<String>,
    pub hashes_sha256: String,
}

/// Takes the files one after another.
pub trait Medium {
    /// `bytes` is an estimate.
    fn begin(&mut self, path: &str, bytes: u64) -> io::Result<&mut dyn Write>;
}

/// A study that a caller may export.
pub struct Export {
    pub site: SiteId,
    pub study: Description,
    /// Of a working copy.
    pub holder: Option<SiteId>,
    pub is_incomplete: bool,
    /// A report whose critical finding was withdrawn is written only as text under its warning.
    pub objects: Vec<ObjectRecord>,
    pub mark: Option<Correction>,
}

pub struct Media {
    pub signer: MediaSigner,
    archive: Arc<Archive>,
    ledger: Arc<Ledger>,
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

/// Hashes what is written through it.
pub struct Hashing<W>(pub W, pub Context);

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).inspect(|written| self.1.update(&bytes[..*written]))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// A medium, and the hashes of its files as `sha256sum` lists them.
struct Files<'a> {
    medium: &'a mut dyn Medium,
    hashes: String,
}

impl Files<'_> {
    fn stream(
        &mut self,
        path: &str,
        bytes: u64,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut out = Hashing(self.medium.begin(path, bytes)?, Context::new(&SHA256));
        write(&mut out)?;
        self.hashes += &format!("{}  {path}\n", hex::encode(out.1.finish()));
        Ok(())
    }

    fn add(&mut self, path: &str, bytes: &[u8]) -> io::Result<()> {
        self.stream(path, bytes.len() as u64, |out| out.write_all(bytes))
    }
}

impl Export {
    /// The patient and the study as the written files have them.
    fn subject(&self) -> Subject {
        let (own, mark) = (subject_from(self.study.clone()), self.mark.clone().unwrap_or_default());
        Subject {
            patient_id: mark.patient_id.unwrap_or(own.patient_id),
            patient_name: mark.name.unwrap_or(own.patient_name),
            birth_date: mark.birth_date.unwrap_or(own.birth_date),
            sex: mark.sex.unwrap_or(own.sex),
            ..own
        }
    }

    /// The objects that are written as DICOM files.
    fn dicom_objects(&self, archive: &Archive) -> io::Result<Vec<ObjectRecord>> {
        without_withdrawn_findings(archive.catalogue().view(), self.objects.clone()).map_err(io::Error::other)
    }
}

/// In the order of their numbers.
fn series_of(objects: &[ObjectRecord]) -> Vec<Vec<&ObjectRecord>> {
    let number = |text: &str| text.parse().unwrap_or(i64::MAX);
    let mut all = Vec::from_iter(objects);
    all.sort_by_cached_key(|object| (object.description.series.clone(), number(&object.description.instance_number)));
    let mut series =
        Vec::from_iter(all.chunk_by(|a, b| a.description.series == b.description.series).map(<[_]>::to_vec));
    series.sort_by_key(|objects| number(&objects[0].description.series_number));
    series
}

fn syntax_of(object: &ObjectRecord) -> io::Result<Uid> {
    Uid::parse(&object.receipt.transfer_syntax).map_err(io::Error::other)
}

impl Media {
    pub fn new(site: &Site, archive: Arc<Archive>, site_key: &[u8; 32]) -> Arc<Self> {
        Arc::new(Self { signer: site.media_signer(site_key), archive, ledger: site.base.ledger.clone() })
    }

    /// Without the hash.
    fn statement(&self, export: &Export) -> io::Result<Statement> {
        let Export { site, study, holder, objects, .. } = export;
        let issued = self.signer.issue(site, holder.is_none().then_some(study), objects);
        let (ticket, issued_ms) = issued.map_err(|error| io::Error::other(error.to_string()))?;
        let portal = self.archive.config().portal.as_ref().and_then(|it| it.url().ok());
        Ok(Statement {
            format: FORMAT.to_owned(),
            hospital: self.ledger.site_name(site),
            key: self.signer.public_key(site),
            issued: rfc3339(issued_ms),
            patient_name: display_name(&study.patient_name),
            study_uid: study.study.clone(),
            study_date: study.study_date.clone(),
            description: study.study_description.clone(),
            copy_of: holder.as_ref().map(|it| self.ledger.site_name(it)),
            incomplete: export.is_incomplete,
            url: portal.map(|url| format!("{url}verify#{ticket}")),
            ticket,
            hashes_sha256: String::new(),
        })
    }

    /// Blocks for the disk and the medium. The signature comes last, so a broken export has none.
    pub fn write(&self, export: &Export, medium: &mut dyn Medium) -> io::Result<()> {
        let (mut statement, mut files) = (self.statement(export)?, Files { medium, hashes: String::new() });
        let mut directory = Directory::new(&export.subject());
        let objects = export.dicom_objects(&self.archive)?;
        for (folder, series) in (1_u32..).zip(series_of(&objects)) {
            let first = &series[0].description;
            directory.add_series(&first.series, &first.modality, &first.series_number);
            for (number, object) in (1_u32..).zip(series) {
                self.add_object(
                    export,
                    object,
                    &format!("DICOM/S{folder:07}/I{number:07}"),
                    &mut files,
                    &mut directory,
                )?;
            }
        }
        files.add("DICOMDIR", &directory.into_file(&derived_uid(&[files.hashes.as_bytes()])))?;
        pages::write(&self.archive, export, &statement, &mut files)?;
        let hashes = std::mem::take(&mut files.hashes);
        statement.hashes_sha256 = sha256(hashes.as_bytes());
        let signed = serde_json::to_vec_pretty(&statement)?;
        files.add(HASHES, hashes.as_bytes())?;
        files.add(STATEMENT, &signed)?;
        files.add(SIGNATURE, self.signer.sign(&export.site, &signed).as_bytes())
    }

    /// Writes an object's file and lists it.
    fn add_object(
        &self,
        export: &Export,
        object: &ObjectRecord,
        path: &str,
        files: &mut Files<'_>,
        directory: &mut Directory,
    ) -> io::Result<()> {
        let (stored, it) = (syntax_of(object)?, &object.description);
        let (syntax, source) = (TransferSyntax::of(&stored), || self.archive.source(object, &stored));
        let facts = match self.archive.stored_facts(object, &syntax) {
            Err(error) if !error.is_of_the_bytes() => return Err(io::Error::other(error)),
            facts => facts.ok(),
        };
        // The mark brings a true declaration with it.
        let undeclared = match facts.as_ref().filter(|_| export.mark.is_none()) {
            Some(facts) if needs_redeclaring(source(), &syntax, facts).map_err(io::Error::other)? => {
                Some(facts.charset.used())
            }
            _ => None,
        };
        let written = self.write_object(export, object, undeclared, path, files)?;
        let uids = [it.sop_class.as_str(), it.sop_instance.as_str(), written.as_str()];
        directory.add_object(path, uids, &it.instance_number, source(), &syntax, facts.as_ref());
        Ok(())
    }

    /// Returns the file's transfer syntax. A video, and whatever else cannot be decoded, stays as it is stored.
    fn write_object(
        &self,
        export: &Export,
        object: &ObjectRecord,
        undeclared: Option<&CharacterSets>,
        path: &str,
        files: &mut Files<'_>,
    ) -> io::Result<Uid> {
        let (stored, it) = (object.receipt.transfer_syntax.as_str(), &object.description);
        let is_converted = stored != EXPLICIT_LITTLE
            && can_transcode(stored)
            && !matches!(
                self.archive.transcoded(object, Target::ExplicitLittle),
                Err(PixelError::Unsupported(_) | PixelError::Malformed(_))
            );
        let syntax = Uid::parse(if is_converted { EXPLICIT_LITTLE } else { stored }).map_err(io::Error::other)?;
        let decoded = [it.rows, it.columns, it.frames.max(1)].map(u64::from).into_iter().fold(2, u64::saturating_mul);
        files.stream(path, if is_converted { decoded.max(object.size) } else { object.size }, |out| {
            out.write_all(&file_head(&it.sop_class, &it.sop_instance, &syntax, None))?;
            let target = is_converted.then_some(Target::ExplicitLittle);
            match undeclared {
                Some(charset) => self.archive.write_redeclared(object, target, charset, out),
                None => self.archive.write_data_set(object, target, export.mark.as_ref(), out),
            }
        })?;
        Ok(syntax)
    }
}
