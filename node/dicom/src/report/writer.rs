//! Writes a report as a Basic Text SR or an Encapsulated PDF object.

use dicom_core::header::VR;
use dicom_dictionary_std::tags;
use tessera_clinical::layout::with_bars;

use super::reader::is_pdf;
use super::{Content, Document, NAME_CHARACTERS_MAX, PDF_BYTES_MAX, ReportError, Subject, TEXT_BYTES_MAX};
use crate::element_writer::{Characters, Elements};
use crate::facts::DicomDate;
use crate::identifiers::Uid;
use crate::values;

/// Copied values are not shortened to their VR's limit, since they must equal the images'. This bounds them.
pub(super) const COPIED_CHARACTERS_MAX: usize = 1024;
/// Viewers sort series by number, and a report belongs after the images.
const SERIES_NUMBER: i64 = 9001;
pub(super) const DEFAULT_TITLE: &str = "Diagnostic Imaging Report";

/// Returns a data set in Explicit VR Little Endian and UTF-8, without file meta information.
///
/// Line breaks are read back as `\n` and tabs as bars or spaces, and trailing spaces are lost. A text report must state
/// a time, so the study's stands in for an empty one.
pub fn write(
    subject: &Subject,
    series_uid: &str,
    sop_instance_uid: &str,
    document: &Document,
) -> Result<Vec<u8>, ReportError> {
    write_replacing(subject, series_uid, sop_instance_uid, document, &[])
}

/// Like [`write()`], for a correction of the reports with these series, SOP class and SOP instance UIDs.
pub fn write_replacing(
    subject: &Subject,
    series_uid: &str,
    sop_instance_uid: &str,
    document: &Document,
    replaced: &[[&str; 3]],
) -> Result<Vec<u8>, ReportError> {
    let mut out = series(subject, series_uid, sop_instance_uid)?;
    super::signed::predecessors(&mut out, &subject.study_uid, replaced)?;
    let title = Some(checked_name("title", &document.title)?).filter(|it| !it.is_empty()).unwrap_or(DEFAULT_TITLE);
    let author = checked_name("author", &document.author)?;
    let (date, time) = match document.content {
        Content::Pdf(_) if document.time.is_empty() => Default::default(),
        Content::Text(_) if document.time.is_empty() => {
            (subject.study_date.clone(), values::time(&subject.study_time).unwrap_or_else(|| "000000".into()))
        }
        _ => date_and_time(&document.time).ok_or(ReportError::InvalidTime)?,
    };
    out.text(tags::SOP_CLASS_UID, document.content.sop_class())
        .text(tags::SERIES_DESCRIPTION, title)
        // Release 0.2 wrote neither a model name nor a correction's predecessors.
        .text(tags::MANUFACTURER_MODEL_NAME, "Tessera")
        .text(tags::CONTENT_DATE, date)
        .text(tags::CONTENT_TIME, time);
    match &document.content {
        Content::Text(text) => structured_report(&mut out, title, author, &subject.institution, text)?,
        Content::Pdf(pdf) => encapsulated_pdf(&mut out, title, author, pdf)?,
    }
    Ok(out.write(true))
}

/// The patient, the study and a series of one instance.
pub(crate) fn series(subject: &Subject, series_uid: &str, sop_instance_uid: &str) -> Result<Elements, ReportError> {
    for (field, uid) in [("series UID", series_uid), ("instance UID", sop_instance_uid)] {
        Uid::parse(uid).map_err(|_| ReportError::InvalidUid { field })?;
    }
    let mut out = patient_and_study(subject)?;
    out.text(tags::SOP_INSTANCE_UID, sop_instance_uid)
        .text(tags::SERIES_INSTANCE_UID, series_uid)
        .integer(tags::SERIES_NUMBER, SERIES_NUMBER)
        .integer(tags::INSTANCE_NUMBER, 1)
        .text(tags::MANUFACTURER, "Tessera");
    Ok(out)
}

fn checked_name<'a>(field: &'static str, text: &'a str) -> Result<&'a str, ReportError> {
    let text = text.trim();
    if text.chars().count() > NAME_CHARACTERS_MAX {
        return Err(ReportError::TooLong { field, characters_max: NAME_CHARACTERS_MAX });
    }
    if text.contains(|it: char| it == '\\' || it.is_control()) {
        return Err(ReportError::InvalidCharacter { field });
    }
    Ok(text)
}

/// Converts `YYYY-MM-DD HH:MM` to DA and TM values. A date alone gets zeros, which are read as an unknown time.
pub(super) fn date_and_time(text: &str) -> Option<(String, String)> {
    let shape = text.replace(|it: char| it.is_ascii_digit(), "0");
    if shape == "0000-00-00" {
        return date_and_time(&format!("{text} 00:00"));
    }
    if shape != "0000-00-00 00:00" {
        return None;
    }
    let (date, hour, minute) = (text[..10].replace('-', ""), &text[11..13], &text[14..]);
    (DicomDate::parse(&date).is_some() && hour < "24" && minute < "60").then(|| (date, format!("{hour}{minute}00")))
}

fn patient_and_study(subject: &Subject) -> Result<Elements, ReportError> {
    if subject.study_uid.is_empty() {
        return Err(ReportError::InvalidUid { field: "study UID" });
    }
    let copied = [
        (tags::STUDY_INSTANCE_UID, "study UID", &subject.study_uid),
        (tags::PATIENT_ID, "patient ID", &subject.patient_id),
        (tags::ISSUER_OF_PATIENT_ID, "issuer", &subject.issuer),
        (tags::PATIENT_NAME, "patient's name", &subject.patient_name),
        (tags::PATIENT_SEX, "patient's sex", &subject.sex),
        (tags::PATIENT_BIRTH_DATE, "birth date", &subject.birth_date),
        (tags::STUDY_DATE, "study date", &subject.study_date),
        (tags::STUDY_TIME, "study time", &subject.study_time),
        (tags::STUDY_ID, "study ID", &subject.study_id),
        (tags::ACCESSION_NUMBER, "accession number", &subject.accession),
        (tags::STUDY_DESCRIPTION, "study description", &subject.study_description),
        (tags::REFERRING_PHYSICIAN_NAME, "referring physician", &subject.referring_physician),
        (tags::INSTITUTION_NAME, "institution", &subject.institution),
    ];
    let mut out = Elements::new(Characters::Utf8);
    out.text(tags::SPECIFIC_CHARACTER_SET, Characters::Utf8.declaration());
    for (tag, field, value) in copied {
        if value.chars().count() > COPIED_CHARACTERS_MAX {
            return Err(ReportError::TooLong { field, characters_max: COPIED_CHARACTERS_MAX });
        }
        out.text(tag, value);
    }
    Ok(out)
}

pub(crate) fn concept_name(item: &mut Elements, value: &str, scheme: &str, meaning: &str) {
    item.item(tags::CONCEPT_NAME_CODE_SEQUENCE, |code| {
        code.text(tags::CODE_VALUE, value)
            .text(tags::CODING_SCHEME_DESIGNATOR, scheme)
            .text(tags::CODE_MEANING, meaning);
    });
}

fn structured_report(
    out: &mut Elements,
    title: &str,
    author: &str,
    institution: &str,
    text: &str,
) -> Result<(), ReportError> {
    if text.trim().is_empty() {
        return Err(ReportError::Empty);
    }
    if text.contains(|it: char| it.is_control() && !matches!(it, '\n' | '\r' | '\t' | '\x0C')) {
        return Err(ReportError::NotPlainText);
    }
    // A text value must not have tabs (PS3.3 C.17.3).
    let text = if text.len() <= TEXT_BYTES_MAX && text.contains('\t') { &with_bars(text) } else { text };
    if text.len() > TEXT_BYTES_MAX {
        return Err(ReportError::TooLarge { part: "text", bytes_max: TEXT_BYTES_MAX });
    }
    let text = text.replace("\r\n", "\n").replace(['\r', '\x0C'], "\n").replace('\n', "\r\n");
    concept_name(out, "18748-4", "LN", title);
    out.text(tags::MODALITY, "SR")
        .no_items(tags::REFERENCED_PERFORMED_PROCEDURE_STEP_SEQUENCE)
        .no_items(tags::PERFORMED_PROCEDURE_CODE_SEQUENCE)
        .text(tags::COMPLETION_FLAG, "COMPLETE")
        .text(tags::VERIFICATION_FLAG, "UNVERIFIED")
        .text(tags::VALUE_TYPE, "CONTAINER")
        .text(tags::CONTINUITY_OF_CONTENT, "SEPARATE")
        .item(tags::CONTENT_SEQUENCE, |item| {
            item.text(tags::RELATIONSHIP_TYPE, "CONTAINS").text(tags::VALUE_TYPE, "TEXT").text(tags::TEXT_VALUE, text);
            concept_name(item, "121071", "DCM", "Finding");
        });
    if !author.is_empty() {
        out.item(tags::AUTHOR_OBSERVER_SEQUENCE, |observer| {
            observer
                .text(tags::OBSERVER_TYPE, "PSN")
                .text(tags::PERSON_NAME, author)
                .no_items(tags::PERSON_IDENTIFICATION_CODE_SEQUENCE)
                .text(tags::INSTITUTION_NAME, institution)
                .no_items(tags::INSTITUTION_CODE_SEQUENCE);
        });
    }
    Ok(())
}

pub(crate) fn encapsulated_pdf(out: &mut Elements, title: &str, author: &str, pdf: &[u8]) -> Result<(), ReportError> {
    if pdf.len() > PDF_BYTES_MAX {
        return Err(ReportError::TooLarge { part: "PDF file", bytes_max: PDF_BYTES_MAX });
    }
    if !is_pdf(pdf) {
        return Err(ReportError::NotAPdf);
    }
    concept_name(out, "18748-4", "LN", DEFAULT_TITLE);
    out.text(tags::MODALITY, "DOC")
        .text(tags::CONVERSION_TYPE, "WSD")
        .empty(tags::ACQUISITION_DATE_TIME)
        .text(tags::BURNED_IN_ANNOTATION, "YES")
        .text(tags::NAME_OF_PHYSICIANS_READING_STUDY, author)
        .text(tags::DOCUMENT_TITLE, title)
        .text(tags::MIME_TYPE_OF_ENCAPSULATED_DOCUMENT, "application/pdf")
        .long(tags::ENCAPSULATED_DOCUMENT_LENGTH, pdf.len() as u32)
        .put(tags::ENCAPSULATED_DOCUMENT, VR::OB, pdf.to_vec());
    Ok(())
}
