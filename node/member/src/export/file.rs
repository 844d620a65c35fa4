//! Writes one object as a DICOM file, which gets its name only once it is verified and durable.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

use anyhow::ensure;
use tessera_archive::Archive;
use tessera_base::time::{now_ms, rfc3339};
use tessera_dicom::correction::Correction;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_site::catalogue::{Description, ObjectRecord, patient_of};
use tessera_site::features::image_export::ExportedObject;
use tessera_site::message;

use super::layout::DRAFT_EXTENSION;

const BUFFER_BYTES: usize = 256 << 10;

pub(super) enum Outcome {
    /// With the file's length.
    Written(u64),
    /// An earlier run wrote it.
    Kept(u64),
    Unreadable(anyhow::Error),
}

/// Keeps its own error, which ends the export, apart from those of the object.
struct Output {
    file: BufWriter<File>,
    hasher: blake3::Hasher,
    failure: Option<io::Error>,
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.hasher.update(bytes);
        self.file.write_all(bytes).map(|()| bytes.len()).map_err(|error| self.failure.insert(error).kind().into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Creates a private file and its folders.
pub(super) fn create(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), |folder| DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
    File::options().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// The error is the destination's.
pub(super) fn write(
    archive: &Archive,
    study: &Description,
    object: &ExportedObject,
    path: &Path,
) -> io::Result<Outcome> {
    let ObjectRecord { description, receipt, size, .. } = &object.record;
    let head = match Uid::parse(&receipt.transfer_syntax) {
        Ok(syntax) => file_head(&description.sop_class, &description.sop_instance, &syntax, None),
        Err(error) => return Ok(Outcome::Unreadable(error.into())),
    };
    if let Ok(found) = path.metadata()
        && (object.needs_correction || found.len() == head.len() as u64 + size)
    {
        return Ok(Outcome::Kept(found.len()));
    }
    let mut draft = path.as_os_str().to_owned();
    draft.push(DRAFT_EXTENSION);
    let write = || {
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, create(draft.as_ref())?);
        file.write_all(&head)?;
        let mut out = Output { file, hasher: blake3::Hasher::new(), failure: None };
        if let Err(error) = copy(archive, study, object, &mut out) {
            return out.failure.map_or(Ok(Outcome::Unreadable(error)), Err);
        }
        out.file.into_inner()?.sync_all()?;
        fs::rename(&draft, path).map(|()| Outcome::Written(head.len() as u64 + out.hasher.count()))
    };
    let outcome: io::Result<Outcome> = write();
    if !matches!(outcome, Ok(Outcome::Written(_))) {
        drop(fs::remove_file(&draft));
    }
    outcome
}

fn copy(archive: &Archive, study: &Description, object: &ExportedObject, out: &mut Output) -> anyhow::Result<()> {
    let correction = object.needs_correction.then(|| Correction {
        patient_id: Some(study.patient_id.clone()),
        issuer: Some(study.issuer.clone()),
        name: Some(study.patient_name.clone()),
        sex: Some(study.sex.clone()),
        birth_date: Some(study.birth_date.clone()),
        is_move: patient_of(study) != patient_of(&object.record.description),
        time: format!("{}+0000", rfc3339(now_ms()).replace(|c: char| !c.is_ascii_digit(), "")),
        institution: study.institution.clone(),
        sharing_id: None,
    });
    archive.write_data_set(&object.record, None, correction.as_ref(), out)?;
    let is_intact = correction.is_some() || out.hasher.finalize() == object.record.hash;
    ensure!(is_intact, message!("it is damaged or missing in its pack"));
    Ok(())
}
