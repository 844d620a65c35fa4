//! Keeps the refused SOAP calls and JSON rows among the HL7 messages for review, and retries them.
//!
//! They are kept as they came, because a corrected setting changes how they are read. A retry takes the path of an
//! arrival, so it neither applies a message twice nor undoes a later one.

use std::sync::atomic::Ordering;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use tessera_api::intake::{IntakeOutcome, IntakePatient, OrderRow, PatientRow, ReportRow, VisitRow};
use tessera_api::internal::WithAge;
use tessera_api::{Error, Result};
use tessera_base::time::now_ms;
use tessera_hl7::v3::internal::Dialect;
use tessera_hl7::{Charset, Message};

use super::{Row, UNAVAILABLE, notes_of, receive, soap};
use crate::hl7::intake::{FORMER_NUMBERING, Outcome, UNLISTED_APPLICATION};
use crate::hl7::kept::{Kept, KeptId, State};
use crate::hl7::receipts::Digest;
use crate::hl7::{Gateway, Sender};

/// The first line of a kept message names its format. Both are part of the disk format.
const SOAP_TAG: &str = "SOAP ";
const JSON_TAG: &str = "JSON";
/// Of a kind, a number or a content type.
const LABEL_CHARS_MAX: usize = 200;

#[derive(Clone, Copy)]
pub enum Attempt<'a> {
    Arrival,
    Retry(&'a Kept),
}

/// What a sender with a token has posted.
#[derive(Clone, Copy)]
pub enum Posted<'a> {
    Soap { content_type: &'a str, body: &'a [u8] },
    Json(&'a [u8]),
}

/// What every JSON row has.
#[derive(Deserialize)]
pub struct RowHead {
    pub changed: String,
    patient: IntakePatient,
    order_id: Option<String>,
    accession: Option<String>,
}

fn label(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(LABEL_CHARS_MAX).collect()
}

impl<'a> Posted<'a> {
    /// `None` for an HL7 v2 message. Only the node writes what is kept without an address, so nobody can forge the tag.
    pub fn of(kept: &Kept, message: &'a [u8]) -> Option<Self> {
        if !kept.is_from_token() {
            return None;
        }
        let end = message.iter().position(|byte| *byte == b'\n')?;
        let body = &message[end + 1..];
        match std::str::from_utf8(&message[..end]).ok()? {
            JSON_TAG => Some(Self::Json(body)),
            tag => tag.strip_prefix(SOAP_TAG).map(|content_type| Self::Soap { content_type, body }),
        }
    }

    fn to_bytes(self) -> Vec<u8> {
        match self {
            Self::Soap { content_type, body } => {
                [format!("{SOAP_TAG}{}\n", label(content_type)).as_bytes(), body].concat()
            }
            Self::Json(body) => [format!("{JSON_TAG}\n").as_bytes(), body].concat(),
        }
    }

    pub fn row_head(self) -> Option<RowHead> {
        match self {
            Self::Soap { .. } => None,
            Self::Json(body) => serde_json::from_slice(body).ok(),
        }
    }

    /// Those that can be read. If the sender's settings find none, which may be the cause, the standard's are used.
    pub fn patient_ids(self, dialect: &Dialect) -> Vec<String> {
        match self {
            Self::Soap { content_type, body } => {
                let standard = Dialect { charset: dialect.charset, ..Dialect::default() };
                let mut readings = [dialect, &standard].into_iter().filter_map(|way| way.open(body, content_type).ok());
                readings
                    .find(|opened| !opened.patient_ids.is_empty())
                    .map(|opened| opened.patient_ids)
                    .unwrap_or_default()
            }
            Self::Json(_) => self.row_head().map(|head| head.patient.id).into_iter().collect(),
        }
    }

    /// The order and accession numbers that can be read.
    pub fn order_numbers(self, dialect: &Dialect) -> Vec<String> {
        match self {
            Self::Soap { content_type, body } => dialect.order_numbers(body, content_type),
            Self::Json(_) => {
                self.row_head().into_iter().flat_map(|head| [head.order_id, head.accession]).flatten().collect()
            }
        }
    }

    pub fn display(self, dialect: &Dialect) -> String {
        match self {
            Self::Soap { content_type, body } => dialect.display(body, content_type),
            Self::Json(body) => {
                let row = serde_json::from_slice::<serde_json::Value>(body).unwrap_or_default();
                Message::display(format!("{row:#}").as_bytes(), Some(Charset::Utf8))
            }
        }
    }
}

/// A message's place in the list.
pub struct Entry<'a> {
    /// A message with the same identity takes the entry over if it is refused, and removes it if it is applied.
    pub identity: Digest,
    pub posted: Posted<'a>,
    pub kind: &'a str,
    pub control_id: &'a str,
    pub is_cut: bool,
}

pub fn id_of(identity: &Digest) -> KeptId {
    std::array::from_fn(|at| identity[at])
}

/// A refusal as the list shows it.
pub fn cause_of(error: &Error) -> String {
    match error.field {
        Some(field) => format!("{field}: {}", error.message),
        None if error.code == UNAVAILABLE => error.to_string(),
        None => error.message.clone(),
    }
}

fn count(gateway: &Gateway, sender: &Sender, result: Result<IntakeOutcome, &Error>) {
    let outcome = match result {
        Ok(IntakeOutcome::Applied) => Outcome::Accepted,
        Ok(IntakeOutcome::Repeated | IntakeOutcome::Outdated) => Outcome::Repeated,
        Err(_) => Outcome::Rejected,
    };
    gateway.traffic.messages[outcome as usize].fetch_add(1, Ordering::Relaxed);
    sender.last_message_ms.store(now_ms(), Ordering::Relaxed);
}

fn keep(gateway: &Gateway, sender: &Sender, id: KeptId, entry: &Entry<'_>, error: &Error) {
    let message = entry.posted.to_bytes();
    let now = now_ms();
    let kept = Kept {
        id,
        state: State::Rejected,
        address: sender.config.address,
        application: sender.config.application.clone(),
        kind: label(entry.kind),
        control_id: label(entry.control_id),
        cause: cause_of(error),
        received_ms: now,
        since_ms: now,
        bytes: message.len() as u64,
        is_cut: entry.is_cut,
        subjects: Vec::new(),
    };
    // The sender is told of the refusal even if the disk is full.
    let is_kept = gateway.kept.put(kept, &message).is_ok();
    let id = hex::encode(id);
    tracing::warn!(id, code = error.code, is_kept, "rejected a SOAP call or JSON row; see `tessera hl7 list`");
}

/// Counts a message, lists it or takes it off the list, and makes the result durable. Without an `entry`, the list
/// stays as it is.
pub async fn conclude(
    gateway: &Gateway,
    sender: &Sender,
    attempt: Attempt<'_>,
    entry: Option<Entry<'_>>,
    result: Result<IntakeOutcome, &Error>,
) -> Result<()> {
    if matches!(attempt, Attempt::Arrival) {
        count(gateway, sender, result);
    }
    if let Some(entry) = entry {
        let id = match attempt {
            Attempt::Arrival => id_of(&entry.identity),
            Attempt::Retry(kept) => kept.id,
        };
        match (result, attempt) {
            (Err(error), _) => keep(gateway, sender, id, &entry, error),
            // A replay of an old message says nothing about a later one with its identity.
            (Ok(IntakeOutcome::Repeated | IntakeOutcome::Outdated), Attempt::Arrival) => {}
            (Ok(_), _) => gateway.kept.remove(&id)?,
        }
    }
    Ok(gateway.site.base.store.sync().await?)
}

/// The sender under whose present settings a kept message may be applied.
pub fn sender_for<'a>(gateway: &'a Gateway, kept: &Kept) -> Result<&'a Sender> {
    let sender = gateway.token_sender(&kept.application).ok_or_else(|| Error::refused(UNLISTED_APPLICATION))?;
    if gateway.predates_numbering(sender, kept.received_ms)? {
        return Err(Error::refused(FORMER_NUMBERING));
    }
    Ok(sender)
}

async fn retry_row<R: Row + DeserializeOwned>(
    gateway: &Gateway,
    sender: &Sender,
    kept: &Kept,
    body: &[u8],
) -> Result<Vec<String>> {
    let row: R = serde_json::from_slice(body).map_err(Error::internal)?;
    let result = receive(gateway, sender, &row, Attempt::Retry(kept)).await?;
    Ok(notes_of(result))
}

/// Handles a kept message again, and returns what became of it.
pub async fn retry(gateway: &Gateway, kept: &Kept, posted: Posted<'_>) -> Result<Vec<String>> {
    let sender = sender_for(gateway, kept)?;
    match (posted, kept.kind.as_str()) {
        (Posted::Soap { content_type, body }, _) => {
            soap::receive(gateway, sender, body, content_type, Attempt::Retry(kept)).await?.notes
        }
        (Posted::Json(body), "patient") => retry_row::<WithAge<PatientRow>>(gateway, sender, kept, body).await,
        (Posted::Json(body), "visit") => retry_row::<WithAge<VisitRow>>(gateway, sender, kept, body).await,
        (Posted::Json(body), "order") => retry_row::<WithAge<OrderRow>>(gateway, sender, kept, body).await,
        (Posted::Json(body), _) => retry_row::<WithAge<ReportRow>>(gateway, sender, kept, body).await,
    }
}
