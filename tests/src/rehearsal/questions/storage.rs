//! The county's stored images (docs/operate/storage.md) and their export (docs/operate/leaving.md).

use std::path::{Path, PathBuf};

use super::Question;
use super::contents::{pixels_of, sentences};
use crate::files_below;
use crate::rehearsal::driver::{Driver, Host};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Exam, Study, Truth};
use crate::rehearsal::wire::dicom;
use crate::rehearsal::{count, text};

const PDF: &str = "a PDF";

fn county_studies<'t>(driver: &Driver, truth: &'t Truth) -> Vec<&'t Study> {
    truth.studies().filter(|it| driver.host_of(it.exam.site) == Host::County).collect()
}

/// The saving has only a minimum, half of the pixels, because reports and working copies add to it.
pub fn compression(driver: &Driver, truth: &Truth) -> Question {
    let minimum = (county_studies(driver, truth).len() * dicom::FRAME_BYTES / 2) as u64;
    let mode = if truth.has_copy { "on-arrival" } else { "later" };
    let expected = format!("{mode}, saves {minimum} bytes, and 0 await an agreement");
    Question::new(Kind::Storage, "compression at the county".into(), [expected], move |driver| {
        let status = &driver.status(Host::County)?["compression"];
        let saved = count(&status["original_bytes"]).saturating_sub(count(&status["stored_bytes"])).min(minimum);
        let (mode, existing) = (text(&status["mode"]), &status["existing_bytes"]);
        Ok(vec![format!("{mode}, saves {saved} bytes, and {existing} await an agreement")])
    })
}

/// One fact for each DICOM file below `root`.
pub fn export(driver: &Driver, truth: &Truth, root: PathBuf) -> Question {
    let mut expected = Vec::new();
    for study in county_studies(driver, truth) {
        let exam = study.exam;
        expected.push(fact(exam, "images", &pixels_of(exam.number)));
        for format in study.report_formats() {
            let content = if format == "pdf" { PDF.to_owned() } else { exam.report().concat() };
            expected.push(fact(exam, "images", &content));
        }
    }
    for (exam, why) in &truth.set_apart {
        expected.push(fact(*exam, &format!("set-apart/{why}"), &pixels_of(exam.number)));
    }
    Question::new(Kind::Storage, "the county's export".into(), expected, move |_| {
        let files = files_below(&root).into_iter().filter(|file| file.extension().is_some_and(|it| it == "dcm"));
        files.map(|file| describe(&root, &file).ok_or(format!("cannot read {}", file.display()))).collect()
    })
}

fn fact(exam: Exam, folder: &str, content: &str) -> String {
    let date = exam.date();
    let path = format!("{}/{folder}/{}/{}/{}", exam.site, &date[..4], &date[4..], exam.uid());
    format!("{path}: {content} for {}", exam.patient_id())
}

fn describe(root: &Path, file: &Path) -> Option<String> {
    let (path, bytes) = (file.parent()?.strip_prefix(root).ok()?, std::fs::read(file).ok()?);
    let frame = &bytes[bytes.len().saturating_sub(dicom::FRAME_BYTES)..];
    let content = match dicom::examination_in(frame) {
        Some(examination) => pixels_of(examination),
        None if memchr::memmem::find(&bytes, b"%PDF-").is_some() => PDF.to_owned(),
        None => sentences(&String::from_utf8_lossy(&bytes)).concat(),
    };
    Some(format!("{}: {content} for {}", path.display(), dicom::patient_id(&bytes)?))
}
