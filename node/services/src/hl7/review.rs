//! The operator's calls, for the command line and the API: kept messages, and orders.

use std::sync::Arc;

use tessera_api::hl7::{Hl7Message, Hl7Retry, ImagingOrder, MessageState};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_hl7::Message;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::orders;
use tessera_site::{Caller, message};

use super::intake::{self, Outcome};
use super::kept::{Kept, KeptId, State, split_cause};
use super::{Gateway, Sender};

/// A longer segment, such as one with a PDF file, is shortened for display.
const LINE_CHARS_MAX: usize = 20_000;

impl From<&Kept> for Hl7Message {
    fn from(it: &Kept) -> Self {
        let (cause, condition) = split_cause(&it.cause).unzip();
        Self {
            id: hex::encode(it.id),
            state: match it.state {
                State::Rejected => MessageState::Rejected,
                State::Disputed => MessageState::Disputed,
                State::Waiting => MessageState::Waiting,
            },
            received: rfc3339(it.received_ms),
            address: it.address.to_string(),
            application: it.application.clone(),
            kind: it.kind.clone(),
            control_id: it.control_id.clone(),
            cause: cause.unwrap_or(&it.cause).to_owned(),
            condition,
            bytes: it.bytes,
            text: None,
        }
    }
}

fn order_shown(it: &orders::Order) -> ImagingOrder {
    let details = it.details.clone();
    ImagingOrder {
        site: it.site.to_string(),
        state: it.state.into(),
        patient: it.patient.reveal_command_form(),
        patient_name: details.patient.name,
        placer_number: details.placer_number,
        accession: details.accession,
        study_uid: it.study_uid.clone(),
        procedure: if details.procedure_text.is_empty() { details.procedure_code } else { details.procedure_text },
        modality: details.modality,
        scheduled: details.scheduled_date + &details.scheduled_time,
        clinician: details.clinician,
        step: it.step.into(),
        prefetched: it.prefetched.clone(),
        expires: rfc3339(it.expires.0),
    }
}

fn not_kept() -> Error {
    Error::new(
        Kind::NotFound,
        "hl7.not_found",
        "no such HL7 message is kept; it may have been applied, discarded or expired",
    )
}

/// Everybody whom PID-3 names. It is read from the text, because a kept message may not parse.
async fn patients(gateway: &Gateway, kept: &Kept) -> Result<Concerning> {
    const NAMED_MAX: usize = 8;
    let message = gateway.kept.message(&kept.id)?.unwrap_or_default();
    let sender = gateway.sender(kept.address, &message);
    let site = sender.map_or(&gateway.site.base.config.default_site().id, |it| &it.caller.site);
    let (issuer, charset) = (sender.map_or("", |it| &it.issuer), sender.and_then(|it| it.config.charset()));
    let text = spawn_blocking(move || Message::display(&message, charset)).await?;
    let fields = text.lines().filter_map(|line| line.strip_prefix("PID|")?.split('|').nth(2));
    let ids = fields.flat_map(|it| it.split('~')).filter_map(|it| it.split('^').next()).take(NAMED_MAX);
    let locals = ids.filter_map(|id| gateway.site.identity.input.local_patient(site, issuer, id).ok());
    let named = Vec::from_iter(locals.map(|it| Concerning::Local(site.clone(), it)));
    Ok(if named.is_empty() { Concerning::Nobody } else { Concerning::Each(named) })
}

/// A message belongs to its sender's site. An unknown sender's may be any site's, so only the operator sees it.
fn may_see(gateway: &Gateway, caller: &Caller, kept: &Kept) -> bool {
    if !gateway.site.base.config.hides_sites_from(caller) {
        return true;
    }
    let is_callers = |it: &Sender| it.caller.site == caller.site;
    gateway.senders.iter().any(|it| is_callers(it) && it.config.is_at(kept.address))
        && gateway
            .kept
            .message(&kept.id)
            .ok()
            .flatten()
            .is_some_and(|it| gateway.sender(kept.address, &it).is_some_and(is_callers))
}

/// Finds a message, and records what is about to be done with it.
async fn open(gateway: &Gateway, caller: &Caller, id: &str, action: Action, verb: &str) -> Result<Arc<Kept>> {
    let id: Option<KeptId> = hex::decode(id.trim()).ok().and_then(|bytes| bytes.try_into().ok());
    let kept =
        id.and_then(|id| gateway.kept.get(&id)).filter(|it| may_see(gateway, caller, it)).ok_or_else(not_kept)?;
    let detail = message!("{verb} HL7 message {} ({} {})", hex::encode(kept.id), kept.kind, kept.control_id);
    gateway.site.users.audit.log_access(caller, action, patients(gateway, &kept).await?, detail).await?;
    Ok(kept)
}

/// In the order of their arrival.
pub async fn list(gateway: &Gateway, caller: &Caller) -> Result<Vec<Hl7Message>> {
    gateway.site.users.audit.record_access(caller, Action::Search, Concerning::Nobody, "HL7 messages".into()).await?;
    Ok(gateway.kept.all().iter().filter(|it| may_see(gateway, caller, it)).map(|it| it.as_ref().into()).collect())
}

pub async fn show(gateway: &Gateway, caller: &Caller, id: &str) -> Result<Hl7Message> {
    let kept = open(gateway, caller, id, Action::Search, "read").await?;
    let message = gateway.kept.message(&kept.id)?.ok_or_else(not_kept)?;
    let charset = gateway.sender(kept.address, &message).and_then(|it| it.config.charset());
    let shorten = |line: &str| match line.char_indices().nth(LINE_CHARS_MAX) {
        Some((at, _)) => format!("{}… ({} more bytes)\n", &line[..at], line.len() - at),
        None => format!("{line}\n"),
    };
    let text = spawn_blocking(move || Message::display(&message, charset).lines().map(shorten).collect());
    Ok(Hl7Message { text: Some(text.await?), ..kept.as_ref().into() })
}

pub async fn retry(gateway: &Gateway, caller: &Caller, id: &str) -> Result<Hl7Retry> {
    let kept = open(gateway, caller, id, Action::QuarantineDecided, "retried").await?;
    let received = intake::retry(gateway, &kept).await?.ok_or_else(not_kept)?;
    Ok(Hl7Retry {
        accepted: received.outcome != Outcome::Rejected,
        remarks: received.faults.iter().map(ToString::to_string).collect(),
        kept: gateway.kept.get(&kept.id).map(|it| it.as_ref().into()),
    })
}

pub async fn discard(gateway: &Gateway, caller: &Caller, id: &str) -> Result<()> {
    gateway.kept.remove(&open(gateway, caller, id, Action::QuarantineDecided, "discarded").await?.id)?;
    Ok(gateway.site.base.store.sync().await?)
}

/// Newest first.
pub async fn orders(gateway: &Gateway, caller: &Caller) -> Result<Vec<ImagingOrder>> {
    Ok(gateway.site.orders.list(caller).await?.iter().map(|it| order_shown(it)).collect())
}
