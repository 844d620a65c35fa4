//! Applies a hospital platform's SOAP call, and answers it in Chinese and English.

use std::sync::Arc;

use tessera_api::intake::{IntakeOutcome, PatientRow};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{now_ms, rfc3339};
use tessera_hl7::Fault;
use tessera_hl7::v3::internal::{Dialect, OpenedCall};
use tessera_hl7::v3::{BYTES_MAX, Call, Record};
use tessera_site::Caller;
use tessera_site::store::in_this_request;
use tessera_site::text::Message;

use super::platform::{Document, Merge, Request, Visit, age_of, patient, with_age};
use super::refused::{self, Attempt, Entry, Posted, conclude};
use super::{apply, key_of, notes_of, posting_sender, trial_message};
use crate::hl7::intake::digest;
use crate::hl7::kept::State;
use crate::hl7::merges::RETRIED_BYTES_MAX;
use crate::hl7::receipts::Digest;
use crate::hl7::{Gateway, Sender};

/// What is kept of an oversized call.
const HEAD_BYTES: usize = 64 << 10;
/// The kind of a call whose action cannot be read.
const UNREADABLE: &str = "SOAP";
const MERGE_ACTION: &str = "PatientInfoMerge";
const UNSUPPORTED: &str = "this action is not supported; stop sending it to this node";

/// A call whose envelope could be read.
pub(super) struct Handled {
    call: Call,
    /// What to tell the sender.
    pub(super) notes: Result<Vec<String>>,
    applied_merge: Option<MergeCall>,
}

struct MergeCall {
    created: String,
    patient_ids: Vec<String>,
}

/// Both languages, because nothing in a call says who will read the platform's log.
fn bilingual(text: &Message) -> String {
    let chinese = text.chinese();
    if chinese == text.as_str() { chinese } else { format!("{chinese} ({})", text.as_str()) }
}

pub(super) fn bilingual_note(note: &str) -> String {
    let whole = Message::from(note);
    bilingual(&if whole.is_coded() { whole } else { Message::from_stored(note) })
}

/// What the caller is told about an error.
pub fn explain(error: &Error) -> String {
    let coded = Some(error.coded(&error.message)).filter(Message::is_coded);
    let text = bilingual(&coded.unwrap_or_else(|| Message::from_stored(&error.message)));
    match error.field {
        Some(field) => format!("{field}: {text}"),
        None => text,
    }
}

fn error_of(fault: Fault) -> Error {
    Error::refused(Message::join([fault.location, fault.text].into_iter().filter(|it| !it.is_empty()), ": "))
}

async fn open(sender: &Sender, body: &[u8], content_type: &str) -> Result<OpenedCall> {
    let dialect = sender.dialect.clone();
    let body = body.to_vec();
    let content_type = content_type.to_owned();
    spawn_blocking(move || dialect.open(&body, &content_type)).await?.map_err(error_of)
}

/// Returns the outcome, and what to tell the sender.
async fn apply_record(
    gateway: &Gateway,
    sender: &Sender,
    record: Record,
    changed: String,
    attempt: Attempt<'_>,
) -> Result<(IntakeOutcome, Vec<String>)> {
    let is_document = matches!(record, Record::Document(_));
    let age = age_of(&record);
    let result = match record {
        Record::Patient(person) => {
            apply(gateway, sender, &with_age(PatientRow { changed, patient: patient(person) }, age), attempt).await
        }
        Record::Merge(survivor, retired) => {
            apply(gateway, sender, &with_age(Merge::new(survivor, retired, changed), age), attempt).await
        }
        Record::Visit(visit) => apply(gateway, sender, &with_age(Visit::new(*visit, changed), age), attempt).await,
        Record::Request(form) => apply(gateway, sender, &with_age(Request::new(*form, changed), age), attempt).await,
        Record::Document(report) => {
            apply(gateway, sender, &with_age(Document::new(*report, changed), age), attempt).await
        }
        Record::Ignored(why) => return Ok((IntakeOutcome::Applied, vec![format!("the message was not used: {why}")])),
        _ => Err(Error::refused(UNSUPPORTED)),
    }?;
    // It may be a new signature under an old time, which must not be lost unnoticed.
    if is_document && result.outcome == IntakeOutcome::Outdated {
        let text = "this report has a later version or withdrawal; if the document stands, give it a new time";
        return Err(Error::invalid("effectiveTime", text));
    }
    Ok((result.outcome, notes_of(result)))
}

/// The HL7 message that a pasted call would become. `None` if it would be ignored.
pub(in crate::hl7) async fn trial(gateway: &Gateway, sender: &Sender, text: String) -> Result<Option<String>> {
    // Pasted text is already decoded, whatever it declares.
    let dialect = Dialect { charset: Some(tessera_hl7::Charset::Utf8), ..sender.dialect.clone() };
    let opened = spawn_blocking(move || dialect.open(text.as_bytes(), "")).await?.map_err(error_of)?;
    let (record, changed) = opened.record.map_err(error_of)?;
    let age = age_of(&record);
    let message = match record {
        Record::Patient(person) => {
            trial_message(gateway, sender, &with_age(PatientRow { changed, patient: patient(person) }, age))
        }
        Record::Merge(survivor, retired) => {
            trial_message(gateway, sender, &with_age(Merge::new(survivor, retired, changed), age))
        }
        Record::Visit(visit) => trial_message(gateway, sender, &with_age(Visit::new(*visit, changed), age)),
        Record::Request(form) => trial_message(gateway, sender, &with_age(Request::new(*form, changed), age)),
        Record::Document(report) => trial_message(gateway, sender, &with_age(Document::new(*report, changed), age)),
        Record::Ignored(_) => return Ok(None),
        _ => Err(Error::refused(UNSUPPORTED)),
    };
    message.map(Some)
}

/// Of a call whose message cannot be read. It leaves out the SOAP headers, which differ each time.
fn identity_of_bytes(sender: &Sender, call: &[u8]) -> Digest {
    let start = call.windows(4).position(|word| word == b"Body").unwrap_or(0);
    digest([key_of(sender, &["call"]).as_slice(), &call[start..]])
}

/// Whatever this reports is durable. An error is to be sent as a SOAP fault.
async fn receive_one(
    gateway: &Gateway,
    sender: &Sender,
    body: &[u8],
    content_type: &str,
    attempt: Attempt<'_>,
) -> Result<Handled> {
    let is_cut = body.len() > BYTES_MAX || matches!(attempt, Attempt::Retry(kept) if kept.is_cut);
    let body = if is_cut { body.get(..HEAD_BYTES).unwrap_or(body) } else { body };
    let posted = Posted::Soap { content_type, body };
    let opened = if is_cut {
        Err(Error::new(Kind::TooLarge, "request.invalid_body", "the call exceeds 4 MiB or was interrupted"))
    } else {
        open(sender, body, content_type).await
    };
    let OpenedCall { call, action, message_id, content, patient_ids, record } = match opened {
        Ok(opened) => opened,
        Err(error) => {
            let identity = identity_of_bytes(sender, body);
            let entry = Entry { identity, posted, kind: UNREADABLE, control_id: "", is_cut };
            conclude(gateway, sender, attempt, Some(entry), Err(&error)).await?;
            return Err(error);
        }
    };
    let merge = match &record {
        Ok((Record::Merge(..), created)) => Some(MergeCall { created: created.clone(), patient_ids }),
        _ => None,
    };
    let result = match record {
        Ok((record, changed)) => apply_record(gateway, sender, record, changed, attempt).await,
        Err(fault) => Err(error_of(fault)),
    };
    let identity = match content {
        Some(content) => key_of(sender, &["call", action.as_str(), content.as_str()]),
        None => identity_of_bytes(sender, body),
    };
    let entry = Entry { identity, posted, kind: &action, control_id: &message_id, is_cut };
    let outcome = result.as_ref().map(|(outcome, _)| *outcome);
    conclude(gateway, sender, attempt, Some(entry), outcome).await?;
    let applied_merge = merge.filter(|_| result.is_ok());
    Ok(Handled { call, notes: result.map(|(_, notes)| notes), applied_merge })
}

/// After a merge, retries the refused ones about its patients that the sender made later, in their order.
async fn retry_merges(gateway: &Gateway, sender: &Sender, applied: MergeCall) -> Result<()> {
    let mut later = Vec::new();
    for kept in gateway.kept.all() {
        let is_candidate = kept.state == State::Rejected
            && kept.bytes <= RETRIED_BYTES_MAX
            && kept.kind.eq_ignore_ascii_case(MERGE_ACTION)
            && refused::sender_for(gateway, &kept).is_ok_and(|own| std::ptr::eq(own, sender));
        if !is_candidate {
            continue;
        }
        let Some(message) = gateway.kept.message(&kept.id)? else { continue };
        let Some(Posted::Soap { content_type, body }) = Posted::of(&kept, &message) else { continue };
        let Ok(OpenedCall { record: Ok((_, created)), patient_ids, .. }) = sender.dialect.open(body, content_type)
        else {
            continue;
        };
        if created >= applied.created {
            later.push((MergeCall { created, patient_ids }, kept, message));
        }
    }
    later.sort_by_key(|(merge, ..)| merge.created.clone());
    let mut patient_ids = applied.patient_ids;
    for (merge, kept, message) in later {
        let is_related = merge.patient_ids.iter().any(|id| patient_ids.contains(id));
        if is_related && let Some(Posted::Soap { content_type, body }) = Posted::of(&kept, &message) {
            let handled = receive_one(gateway, sender, body, content_type, Attempt::Retry(&kept)).await?;
            if handled.notes.is_ok() {
                patient_ids.extend(merge.patient_ids);
            }
        }
    }
    Ok(())
}

pub(super) async fn receive(
    gateway: &Gateway,
    sender: &Sender,
    body: &[u8],
    content_type: &str,
    attempt: Attempt<'_>,
) -> Result<Handled> {
    let mut handled = receive_one(gateway, sender, body, content_type, attempt).await?;
    if let Some(merge) = handled.applied_merge.take()
        && let Err(error) = retry_merges(gateway, sender, merge).await
    {
        tracing::warn!(code = error.code, "failed to retry the rejected merges; see `tessera hl7 list`");
    }
    Ok(handled)
}

/// The content type and the envelope of the acknowledgement. An error is to be sent as a SOAP fault.
pub async fn answer(
    gateway: Arc<Gateway>,
    caller: Caller,
    body: Vec<u8>,
    content_type: String,
) -> Result<(&'static str, String)> {
    let offset_ms = i64::from(gateway.site.orders.utc_offset_hours()?) * 3_600_000;
    // It runs to its end even if the client disconnects.
    let receiving = tokio::spawn(in_this_request(async move {
        let sender = posting_sender(&gateway, &caller)?;
        receive(&gateway, sender, &body, &content_type, Attempt::Arrival).await
    }));
    let Handled { call, notes, .. } = receiving.await??;
    let (is_accepted, text) = match notes {
        Ok(notes) => (true, Vec::from_iter(notes.iter().map(|note| bilingual_note(note))).join("；")),
        Err(error) if matches!(error.kind, Kind::Refused | Kind::TooLarge) => (false, explain(&error)),
        Err(error) => return Err(error),
    };
    let time = rfc3339(now_ms().saturating_add_signed(offset_ms)).replace(|it: char| !it.is_ascii_digit(), "");
    let id = hex::encode(rand::random::<[u8; 16]>());
    Ok((call.binding().content_type(), call.answer(is_accepted, &text, &id, &time)))
}
