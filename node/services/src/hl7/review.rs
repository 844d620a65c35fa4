//! The operator's calls, for the command line and the API: kept messages, and orders.

use std::sync::Arc;

use tessera_api::hl7::{Hl7Message, Hl7Retry, ImagingOrder, MessageState};
use tessera_api::internal::KeptMessageView;
use tessera_api::paging::{Page, Window};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_hl7::v3::internal::Dialect;
use tessera_hl7::{Charset, Message};
use tessera_policy::internal::is_placeholder_number;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::orders;
use tessera_site::{Caller, message};

use super::intake::{self, Outcome};
use super::kept::{Arrival, Kept, KeptId, Start, State, split_cause};
use super::rows::refused::{self, Posted};
use super::{Gateway, Sender};

/// A longer segment, such as one with a PDF file, is shortened for display.
const LINE_CHARS_MAX: usize = 20_000;
/// The patients of one audit record.
const NAMED_MAX: usize = 8;
/// Of one field, in all its segments, that are searched for identifiers.
const REPETITIONS_MAX: usize = 100;
const RESIDENT_ID_CHARS: usize = 18;
/// Of an identifier in the list.
const SHOWN_CHARS_MAX: usize = 64;
/// The segments and fields of a message's order and accession numbers.
const ORDER_FIELDS: [(&str, usize); 6] = [("ORC", 2), ("ORC", 3), ("OBR", 2), ("OBR", 3), ("OBR", 18), ("IPC", 1)];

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

fn sender_of<'a>(gateway: &'a Gateway, kept: &Kept, message: &[u8]) -> Option<&'a Sender> {
    if kept.is_from_token() { gateway.token_sender(&kept.application) } else { gateway.sender(kept.address, message) }
}

/// A kept message, and the settings with which its sender's messages are read.
struct Stored {
    kept: Arc<Kept>,
    message: Vec<u8>,
    charset: Option<Charset>,
    dialect: Dialect,
}

impl Stored {
    fn new(kept: &Arc<Kept>, message: Vec<u8>, sender: Option<&Sender>) -> Self {
        let charset = sender.and_then(|sender| sender.config.charset());
        let dialect = sender.map(|sender| sender.dialect.clone()).unwrap_or_default();
        Self { kept: kept.clone(), message, charset, dialect }
    }

    fn text(&self) -> String {
        match Posted::of(&self.kept, &self.message) {
            Some(posted) => posted.display(&self.dialect),
            None => Message::display(&self.message, self.charset),
        }
    }

    fn identifiers(&self) -> Identifiers {
        match Posted::of(&self.kept, &self.message) {
            Some(posted) => Identifiers::new(posted.patient_ids(&self.dialect), posted.order_numbers(&self.dialect)),
            None => Identifiers::of_text(&self.text()),
        }
    }
}

/// Whom and what a message is about, as it states them.
#[derive(Default)]
struct Identifiers {
    patient_ids: Vec<String>,
    order_numbers: Vec<String>,
}

/// The first few that are not placeholders, each once.
fn distinct(stated: Vec<String>) -> Vec<String> {
    let mut all = Vec::new();
    for value in stated {
        let value: String = value.trim().chars().filter(|letter| !letter.is_control()).take(SHOWN_CHARS_MAX).collect();
        if all.len() < NAMED_MAX && !is_placeholder_number(&value) && !all.contains(&value) {
            all.push(value);
        }
    }
    all
}

/// PID-3 also carries the resident ID number, which a list must not spread, unless it is the only ID.
fn without_resident_ids(mut ids: Vec<String>) -> Vec<String> {
    let is_resident_id = |id: &String| {
        id.len() == RESIDENT_ID_CHARS && id.bytes().take(RESIDENT_ID_CHARS - 1).all(|digit| digit.is_ascii_digit())
    };
    if !ids.iter().all(is_resident_id) {
        ids.retain(|id| !is_resident_id(id));
    }
    ids
}

/// The first component of each repetition of these fields.
fn values_in(text: &str, fields: &[(&str, usize)]) -> Vec<String> {
    let mut values = Vec::new();
    for (segment, position) in fields {
        let stated = text.lines().filter_map(|line| line.strip_prefix(*segment)?.split('|').nth(*position));
        let repetitions = stated.flat_map(|field| field.split('~')).take(REPETITIONS_MAX);
        values.extend(repetitions.filter_map(|value| value.split('^').next()).map(str::to_owned));
    }
    values
}

impl Identifiers {
    fn new(patient_ids: Vec<String>, order_numbers: Vec<String>) -> Self {
        Self { patient_ids: distinct(patient_ids), order_numbers: distinct(order_numbers) }
    }

    /// From the text of an HL7 v2 message, because a kept one may not parse.
    fn of_text(text: &str) -> Self {
        Self::new(values_in(text, &[("PID", 3)]), values_in(text, &ORDER_FIELDS))
    }

    fn of_reports(subjects: &[orders::ReportSubject]) -> Self {
        let mut patient_ids = Vec::new();
        let mut order_numbers = Vec::new();
        for subject in subjects {
            patient_ids.push(subject.patient.patient_id.clone());
            order_numbers.extend(subject.order_numbers.iter().rev().cloned());
            order_numbers.push(subject.accession.clone());
        }
        Self::new(patient_ids, order_numbers)
    }
}

/// A message's identifiers, and the patients whom they name for the audit trail.
async fn identify(gateway: &Gateway, kept: &Arc<Kept>) -> Result<(Identifiers, Vec<Concerning>)> {
    let input = &gateway.site.identity.input;
    // Thousands of reports may wait, so their files are not read.
    if let Some(first) = kept.subjects.first() {
        let local = input.local_patient(&first.site, &first.patient.issuer, &first.patient.patient_id);
        let named = local.ok().map(|patient| Concerning::Local(first.site.clone(), patient));
        return Ok((Identifiers::of_reports(&kept.subjects), Vec::from_iter(named)));
    }
    let message = gateway.kept.message(&kept.id)?.unwrap_or_default();
    let sender = sender_of(gateway, kept, &message);
    let site = sender.map_or(&gateway.site.base.config.default_site().id, |it| &it.caller.site);
    let issuer = sender.map_or("", |it| &it.issuer);
    let stored = Stored::new(kept, message, sender);
    let identifiers = spawn_blocking(move || stored.identifiers()).await?;
    let locals = identifiers.patient_ids.iter().filter_map(|id| input.local_patient(site, issuer, id).ok());
    let named = Vec::from_iter(locals.map(|patient| Concerning::Local(site.clone(), patient)));
    Ok((identifiers, named))
}

/// Everybody whom a message names.
async fn patients(gateway: &Gateway, kept: &Arc<Kept>) -> Result<Concerning> {
    let (_, named) = identify(gateway, kept).await?;
    Ok(if named.is_empty() { Concerning::Nobody } else { Concerning::Each(named) })
}

/// A message belongs to its sender's site. An unknown sender's may be any site's, so only the operator sees it.
fn may_see(gateway: &Gateway, caller: &Caller, kept: &Kept) -> bool {
    if !gateway.site.base.config.hides_sites_from(caller) {
        return true;
    }
    let is_callers = |it: &Sender| it.caller.site == caller.site;
    if kept.is_from_token() {
        return gateway.token_sender(&kept.application).is_some_and(is_callers);
    }
    gateway.senders.iter().any(|it| is_callers(it) && it.config.is_at(kept.address))
        && gateway
            .kept
            .message(&kept.id)
            .ok()
            .flatten()
            .is_some_and(|it| sender_of(gateway, kept, &it).is_some_and(is_callers))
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

/// A page of the same with each message's identifiers, so the audit trail names the page's patients.
pub async fn page_with_patients(gateway: &Gateway, caller: &Caller, window: &Window) -> Result<Page<KeptMessageView>> {
    let parse = |cursor: &str| Start::from_cursor(cursor).ok_or_else(|| Error::invalid("cursor", "invalid cursor"));
    let start = window.cursor.as_deref().map_or(Ok(Start::FIRST), parse)?;
    let audit = &gateway.site.users.audit;
    audit.record_access(caller, Action::Search, Concerning::Nobody, "HL7 messages".into()).await?;
    let page = gateway.kept.page(start, window.limit, |kept| may_see(gateway, caller, kept));
    let mut items = Vec::new();
    let mut shown = Vec::new();
    for kept in page.messages {
        // One unreadable message must not hide the others. Opening it shows the error.
        let (Identifiers { patient_ids, order_numbers }, named) = identify(gateway, &kept).await.unwrap_or_default();
        let patient_ids = without_resident_ids(patient_ids);
        shown.extend(named);
        items.push(KeptMessageView { message: kept.as_ref().into(), patient_ids, order_numbers });
    }
    audit.record_listed(caller, "HL7 messages", shown).await?;
    Ok(Page { items, next: page.next.map(Arrival::to_cursor), truncated: false })
}

pub async fn show(gateway: &Gateway, caller: &Caller, id: &str) -> Result<Hl7Message> {
    let kept = open(gateway, caller, id, Action::Search, "read").await?;
    let message = gateway.kept.message(&kept.id)?.ok_or_else(not_kept)?;
    let sender = sender_of(gateway, &kept, &message);
    let stored = Stored::new(&kept, message, sender);
    let shorten = |line: &str| match line.char_indices().nth(LINE_CHARS_MAX) {
        Some((at, _)) => format!("{}… ({} more bytes)\n", &line[..at], line.len() - at),
        None => format!("{line}\n"),
    };
    let text = spawn_blocking(move || stored.text().lines().map(shorten).collect());
    Ok(Hl7Message { text: Some(text.await?), ..kept.as_ref().into() })
}

pub async fn retry(gateway: &Gateway, caller: &Caller, id: &str) -> Result<Hl7Retry> {
    let kept = open(gateway, caller, id, Action::QuarantineDecided, "retried").await?;
    let message = gateway.kept.message(&kept.id)?.ok_or_else(not_kept)?;
    let (accepted, remarks) = match Posted::of(&kept, &message) {
        Some(posted) => match refused::retry(gateway, &kept, posted).await {
            Ok(notes) => (true, notes),
            Err(error) => (false, vec![refused::cause_of(&error)]),
        },
        None => {
            let received = intake::retry(gateway, &kept).await?.ok_or_else(not_kept)?;
            (received.outcome != Outcome::Rejected, received.faults.iter().map(ToString::to_string).collect())
        }
    };
    Ok(Hl7Retry { accepted, remarks, kept: gateway.kept.get(&kept.id).map(|it| it.as_ref().into()) })
}

pub async fn discard(gateway: &Gateway, caller: &Caller, id: &str) -> Result<()> {
    gateway.kept.remove(&open(gateway, caller, id, Action::QuarantineDecided, "discarded").await?.id)?;
    Ok(gateway.site.base.store.sync().await?)
}

/// Newest first.
pub async fn orders(gateway: &Gateway, caller: &Caller) -> Result<Vec<ImagingOrder>> {
    Ok(gateway.site.orders.list(caller).await?.iter().map(|it| order_shown(it)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_shows_a_resident_id_number_only_as_the_sole_patient_id() {
        for (field, expected) in [
            ("P1^^^^MR~000000198001010021^^^^NNCHN", "P1"),
            ("00000019800101002X~P1", "P1"),
            ("000000198001010021^^^^MR", "000000198001010021"),
        ] {
            let read = Identifiers::of_text(&format!("PID|||{field}"));
            assert_eq!(without_resident_ids(read.patient_ids), [expected], "{field}");
        }
    }

    #[test]
    fn a_message_that_does_not_parse_still_names_its_patient_and_order() {
        for (text, expected) in [
            ("PID|||P1^^^^MR\nORC|NW|R1\nOBR||R1|F1^RIS", ["P1", "R1 F1"]),
            ("PID|||P1~P2\nORC|NW|-", ["P1 P2", ""]),
            ("PID|||||CESHI", ["", ""]),
        ] {
            let read = Identifiers::of_text(text);
            assert_eq!([read.patient_ids.join(" "), read.order_numbers.join(" ")], expected, "{text}");
        }
    }
}
