//! The Store Instances Response Module (PS3.18 annex I), and the status that goes with it.
//!
//! A warning or failure also has its explanation, in Text Value (0040,A160).

use std::collections::BTreeSet;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use tessera_archive::ArchiveError;
use tessera_archive::ingest::{Filed, IngestError};
use tessera_archive::messages::{TOO_DEEP, quarantine_sentence};
use tessera_archive::upload::UploadError;
use tessera_site::catalogue::{Description, Disposition};
use tessera_site::message;
use tessera_site::text::{Coded, Message};

use super::xml;
use crate::http::error::HttpError;

const PROCESSING_FAILURE: u16 = 0x0110;
/// Stored, but in quarantine.
const QUARANTINED: u16 = 0xB007;

pub struct Reference {
    pub sop_class: String,
    pub sop_instance: String,
    pub study: String,
    series: String,
}

impl From<Description> for Reference {
    fn from(Description { sop_class, sop_instance, study, series, .. }: Description) -> Self {
        Self { sop_class, sop_instance, study, series }
    }
}

/// What became of one file.
pub struct Outcome {
    /// `None` if its UIDs could not be read.
    pub reference: Option<Reference>,
    pub result: Result<Filed, UploadError>,
}

/// What an explanation's Text Value holds.
#[derive(Clone, Copy, Default)]
pub enum Wording {
    #[default]
    English,
    /// The message as JSON, with its code and parameters.
    Coded,
}

impl Wording {
    fn text_value(self, message: &Message) -> Value {
        match self {
            Self::English => attribute("UT", message.as_str()),
            Self::Coded => attribute("UT", json!(message).to_string()),
        }
    }

    fn failure(self, reason: u16, message: &Message) -> Value {
        json!({"00081197": attribute("US", reason), "0040A160": self.text_value(message)})
    }
}

#[derive(Default)]
pub struct Report {
    root: String,
    wording: Wording,
    /// The items of the three sequences, as JSON text, which takes a tenth of the memory.
    referenced: Vec<String>,
    failed: Vec<String>,
    other_failures: Vec<String>,
    has_warnings: bool,
    studies: BTreeSet<String>,
}

fn attribute(vr: &str, value: impl Into<Value>) -> Value {
    json!({"vr": vr, "Value": [value.into()]})
}

fn failure_reason(error: &UploadError) -> u16 {
    match error {
        UploadError::Directory => 0x0122,
        UploadError::OtherSite => 0x0124,
        UploadError::Syntax(_) => 0xC122,
        UploadError::OtherStudy => 0xC409,
        UploadError::OtherPatient(_) => 0xC40A,
        UploadError::Shared => 0xC40B,
        UploadError::Ingest(error) if error.is_for_want_of_room() => 0xA700,
        UploadError::NotDicom(_) | UploadError::Rewrite(_) | UploadError::Ingest(IngestError::NotUnderstood(_)) => {
            0xC000
        }
        UploadError::Ingest(_) | UploadError::Interrupted(_) => PROCESSING_FAILURE,
    }
}

fn warning(filed: &Filed) -> Option<Message> {
    let why = match filed.disposition {
        Disposition::New | Disposition::Known => return None,
        Disposition::Variant => "its SOP Instance UID already exists with different content",
        Disposition::Quarantined(_) if filed.is_too_deep => TOO_DEEP,
        Disposition::Quarantined(reason) => quarantine_sentence(reason),
    };
    Some(message!("kept in quarantine for an administrator: {why}"))
}

impl Report {
    pub fn new(root: String, wording: Wording) -> Self {
        Self { root, wording, ..Self::default() }
    }

    pub fn add(&mut self, Outcome { reference, result }: Outcome) {
        let wording = self.wording;
        let explain = |error: &UploadError| {
            let reason = failure_reason(error);
            if reason != PROCESSING_FAILURE {
                return wording.failure(reason, &message_of(error));
            }
            // The text may name files.
            tracing::error!(%error, "failed to store an upload");
            wording.failure(reason, &"cannot store the object; see the node's log".into())
        };
        let Some(Reference { sop_class, sop_instance, study, series }) = reference else {
            return self.other_failures.extend(result.err().map(|error| explain(&error).to_string()));
        };
        let (list, mut item) = match result.as_ref().map(warning) {
            Err(error) => (&mut self.failed, explain(error)),
            Ok(Some(text)) => {
                self.has_warnings = true;
                (
                    &mut self.referenced,
                    json!({"00081196": attribute("US", QUARANTINED), "0040A160": wording.text_value(&text)}),
                )
            }
            Ok(None) => {
                let url = format!("{}/studies/{study}/series/{series}/instances/{sop_instance}", self.root);
                (&mut self.referenced, json!({"00081190": attribute("UR", url)}))
            }
        };
        (item["00081150"], item["00081155"]) = (attribute("UI", sop_class), attribute("UI", sop_instance));
        item.sort_all_objects();
        list.push(item.to_string());
        self.studies.extend(result.is_ok().then_some(study));
    }

    /// The studies of which something was kept.
    pub fn studies(&self) -> Vec<String> {
        self.studies.iter().cloned().collect()
    }

    /// `received` says whether the request was read to its end.
    pub fn respond(mut self, received: Result<(), HttpError>, as_xml: bool) -> Result<Response, HttpError> {
        match received {
            Err(error) if self.referenced.is_empty() => return Err(error),
            Err(error) => {
                self.other_failures.push(self.wording.failure(PROCESSING_FAILURE, &Message::of(&error)).to_string());
            }
            Ok(()) => {}
        }
        let status = match self.referenced.is_empty() {
            true => StatusCode::CONFLICT,
            false if self.has_warnings || self.failed.len() + self.other_failures.len() > 0 => StatusCode::ACCEPTED,
            false => StatusCode::OK,
        };
        let url = match self.studies.first().filter(|_| self.studies.len() == 1) {
            Some(study) => attribute("UR", format!("{}/studies/{study}", self.root)),
            None => json!({"vr": "UR"}),
        };
        let mut sequences =
            vec![("00081198", self.failed), ("00081199", self.referenced), ("0008119A", self.other_failures)];
        sequences.retain(|(_, items)| !items.is_empty());
        if as_xml {
            let body = xml::document(&json!({"00081190": url}), &sequences);
            return Ok((status, [(header::CONTENT_TYPE, "application/dicom+xml")], body).into_response());
        }
        let mut body = format!("{{\"00081190\":{url}");
        for (tag, items) in sequences {
            body += &format!(",\"{tag}\":{{\"vr\":\"SQ\",\"Value\":[{}]}}", items.join(","));
        }
        Ok((status, [(header::CONTENT_TYPE, "application/dicom+json")], body + "}").into_response())
    }
}

fn message_of(error: &UploadError) -> Message {
    match error {
        UploadError::Ingest(IngestError::Archive(ArchiveError::Store(cause))) => cause.coded(),
        UploadError::Ingest(IngestError::Archive(ArchiveError::Engine(cause))) => cause.coded(),
        _ => Message::of(error),
    }
}
