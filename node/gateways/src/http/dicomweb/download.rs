//! A study, series or instance as one ZIP archive of DICOM files (PS3.18 section 8.6.1.3), streamed.
//!
//! The files of another hospital's study carry the sharing mark.

use std::cell::Cell;
use std::io::{self, BufWriter, Write};

use axum::http::header;
use axum::response::{IntoResponse, Response};
use ring::digest;
use tessera_archive::Archive;
use tessera_archive::access::StudyAccess;
use tessera_dicom::correction::Correction;
use tessera_services::media::{Export, Hashing, Media, Medium};
use tessera_site::catalogue::ObjectRecord;
use tokio::sync::OwnedSemaphorePermit;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::object::Object;
use super::retrieve::{Outgoing, negotiate};
use crate::http::error::HttpError;
use crate::http::negotiation::Range;
use crate::http::stream::{Sink, StreamError};
use crate::http::{Service, Shared, blocking};

pub const ZIP: &str = "application/zip";
const BUFFER_BYTES: usize = 256 << 10;
/// A larger file may pass 4 GiB when it is marked, and then needs ZIP64.
const SMALL_FILE_BYTES_MAX: u64 = 1 << 30;

pub async fn respond(
    service: &Shared,
    turn: OwnedSemaphorePermit,
    proof: StudyAccess,
    records: Vec<ObjectRecord>,
    ranges: &[Range],
) -> Result<Response, HttpError> {
    let (access, study, ranges) = (service.access.clone(), proof.clone(), ranges.to_vec());
    let (mark, (_, files)) =
        blocking(move || Ok((access.sharing_mark(&study, &records)?, negotiate(&ranges, records, ZIP, true)?))).await?;
    let has_image = files.iter().any(|it| it.object.record.description.rows > 0);
    // A UID has only digits and dots.
    let disposition = format!("attachment; filename=\"{}.zip\"", proof.study_uid());
    let write =
        move |service: &Service, _: &_, sink: &mut Sink| write_zip(&service.archive, &files, mark.as_ref(), sink);
    let body = service.stream_content(turn, proof, has_image, write).await?;
    Ok(([(header::CONTENT_TYPE, ZIP), (header::CONTENT_DISPOSITION, disposition.as_str())], body).into_response())
}

/// Writes marked objects in their stored transfer syntaxes.
pub fn write_stored_zip(
    archive: &Archive,
    records: Vec<ObjectRecord>,
    mark: &Correction,
    sink: &mut Sink,
) -> Result<(), StreamError> {
    let files =
        records.into_iter().map(|record| Ok(Outgoing { object: Object::new(record)?, target: None, jpeg_ls: None }));
    write_zip(archive, &files.collect::<Result<Vec<_>, HttpError>>()?, Some(mark), sink)
}

/// Writes a study as signed media.
pub fn write_media_zip(media: &Media, export: &Export, sink: &mut Sink) -> Result<(), StreamError> {
    let has_failed = Cell::new(false);
    let mut zip = Zipped(ZipWriter::new_stream(BufWriter::with_capacity(BUFFER_BYTES, Output(sink, &has_failed))));
    media.write(export, &mut zip).inspect_err(|_| has_failed.set(true))?;
    Ok(zip.0.finish().map_err(zip_error)?.flush()?)
}

struct Zipped<W: Write + io::Seek>(ZipWriter<W>);

impl<W: Write + io::Seek> Medium for Zipped<W> {
    fn begin(&mut self, path: &str, bytes: u64) -> io::Result<&mut dyn Write> {
        start(&mut self.0, path.to_owned(), bytes > SMALL_FILE_BYTES_MAX).map_err(io::Error::other)?;
        Ok(&mut self.0)
    }
}

/// Writes documents, folders of unmarked objects in their stored transfer syntaxes, and the `SHA256SUMS` of them all.
pub fn write_checked_zip(
    archive: &Archive,
    documents: &[(String, Vec<u8>)],
    folders: &[(String, Vec<ObjectRecord>)],
    sink: &mut Sink,
) -> Result<(), StreamError> {
    let has_failed = Cell::new(false);
    let mut zip = ZipWriter::new_stream(BufWriter::with_capacity(BUFFER_BYTES, Output(sink, &has_failed)));
    add_checked(archive, documents, folders, &mut zip).inspect_err(|_| has_failed.set(true))?;
    Ok(zip.finish().map_err(zip_error)?.flush()?)
}

fn add_checked(
    archive: &Archive,
    documents: &[(String, Vec<u8>)],
    folders: &[(String, Vec<ObjectRecord>)],
    zip: &mut ZipWriter<impl Write + io::Seek>,
) -> Result<(), StreamError> {
    let mut sums = Vec::<u8>::new();
    for (name, bytes) in documents {
        start(zip, name.clone(), false)?;
        zip.write_all(bytes)?;
        writeln!(sums, "{}  {name}", hex::encode(digest::digest(&digest::SHA256, bytes)))?;
    }
    for (folder, records) in folders {
        for (number, record) in (1_u32..).zip(records) {
            let name = format!("{folder}/{number:05}.dcm");
            start(zip, name.clone(), record.size > SMALL_FILE_BYTES_MAX)?;
            let mut out = Hashing(&mut *zip, digest::Context::new(&digest::SHA256));
            out.write_all(&Outgoing { object: Object::new(record.clone())?, target: None, jpeg_ls: None }.head()?)?;
            archive.write_data_set(record, None, None, &mut out)?;
            writeln!(sums, "{}  {name}", hex::encode(out.1.finish()))?;
        }
    }
    start(zip, "SHA256SUMS".into(), false)?;
    Ok(zip.write_all(&sums)?)
}

fn write_zip(
    archive: &Archive,
    files: &[Outgoing],
    mark: Option<&Correction>,
    sink: &mut Sink,
) -> Result<(), StreamError> {
    let has_failed = Cell::new(false);
    let mut zip = ZipWriter::new_stream(BufWriter::with_capacity(BUFFER_BYTES, Output(sink, &has_failed)));
    let written = files.iter().try_for_each(|file| add(archive, file, mark, &mut zip));
    written.inspect_err(|_| has_failed.set(true))?;
    Ok(zip.finish().map_err(zip_error)?.flush()?)
}

fn add(
    archive: &Archive,
    file: &Outgoing,
    mark: Option<&Correction>,
    zip: &mut ZipWriter<impl Write + io::Seek>,
) -> Result<(), StreamError> {
    let record = &file.object.record;
    let is_large = record.size > SMALL_FILE_BYTES_MAX || file.target.is_some();
    let name = format!("{}/{}.dcm", record.description.series, record.description.sop_instance);
    start(zip, name, is_large)?;
    zip.write_all(&file.head()?)?;
    Ok(archive.write_data_set(record, file.target, mark, zip)?)
}

fn start(zip: &mut ZipWriter<impl Write + io::Seek>, name: String, is_large: bool) -> Result<(), StreamError> {
    // Always deflated, because some readers cannot find the end of a stored entry whose size follows it.
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
    zip.start_file(name, options.compression_level(Some(1)).large_file(is_large)).map_err(zip_error)
}

fn zip_error(error: zip::result::ZipError) -> StreamError {
    match error {
        zip::result::ZipError::Io(error) => error.into(),
        error => HttpError::Internal(error.to_string()).into(),
    }
}

/// Discards everything after a failure. A dropped `ZipWriter` writes its directory, and the archive would look complete.
struct Output<'a>(&'a mut Sink, &'a Cell<bool>);

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.1.get() {
            self.0.send(bytes.to_vec()).inspect_err(|_| self.1.set(true)).map_err(io::Error::other)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
