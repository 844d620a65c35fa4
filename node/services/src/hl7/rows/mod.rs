//! JSON intake. Each row becomes the HL7 message that leads from its record's last state to the stated one, so it has
//! the same checks and effects, and a report waits for its study in the same way.

mod former;
mod messages;
mod platform;
pub(super) mod refused;
pub mod soap;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_api::insurance::InsuranceImageSearch;
use tessera_api::intake::{IntakeOutcome, IntakeResult};
use tessera_api::{Error, Kind, Result};
use tessera_base::time::now_ms;
use tessera_hl7::{Condition, Fault, Profile, Zone};
use tessera_site::catalogue::StudyRecord;
use tessera_site::features::identity::PatientRecord;
use tessera_site::features::orders::{AccessionCache, ReportSubject};
use tessera_site::{Caller, message};

pub use self::messages::Row;
use self::messages::{Stage, Writer, missing, stated, stated_number, stated_time};
use self::refused::{Attempt, Entry, Posted};
use super::intake::{self, Arrival, MESSAGE_BYTES_MAX, Outcome, digest};
use super::receipts::Digest;
use super::{Gateway, Sender};

const UNFITTING_STUDY: &str = "this patient has a study with the number, but its date or item does not fit; if it is \
    meant, send its date in examined, or study_uid";
const MAY_HAVE_MOVED: &str = "this number is still in force under another patient ID; if the record has moved, send it \
    as ended or withdrawn under that ID";
const UNAVAILABLE: &str = "intake.unavailable";
/// Advice that does not apply to a row.
const HL7_REMEDY: &str = ", or set resident_id_field or resident_id_type";

/// The last applied state of a record. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(super) struct Version {
    /// A [`position`]. Release 0.4 stored only its first part.
    changed: String,
    stage: Stage,
}

/// Names the row's field instead of the message's.
fn error_of(fault: &Fault) -> Error {
    let field = match fault.location.as_str() {
        _ if fault.condition == Condition::Internal => {
            let text = "cannot store the row now; send it again later";
            return Error::new(Kind::Unavailable, UNAVAILABLE, text).for_operator(&fault.text);
        }
        "PID" | "PID-3" => "patient.id",
        "PV1" | "PV1-19" => "visit_id",
        "PV1-7" | "ORC-12" => "clinician",
        "ORC-2" => "order_id",
        "OBR-18" => "accession",
        "ZDS-1" => "study_uid",
        _ => return Error::refused(&fault.text),
    };
    Error::invalid(field, &fault.text)
}

fn key_of(sender: &Sender, parts: &[&str]) -> Digest {
    let source = [sender.caller.site.as_str(), sender.config.application.as_str()];
    digest(source.into_iter().chain(sender.numbering()).chain(parts.iter().copied()).map(|it| it.trim().as_bytes()))
}

/// Whether a record's like is in force under another patient ID. Its entry among the versions is `Final` with that key.
/// It is not closed, because a merge of two IDs and a reused number look the same as a move.
fn may_have_moved(gateway: &Gateway, sender: &Sender, row: &impl Row, key: Digest) -> Result<bool> {
    let Some(([number, time, doctor], is_in_force)) = row.likeness() else { return Ok(false) };
    let like = key_of(sender, &["like", row.key()[0], number, time, doctor]);
    let last = gateway.row_versions.get(&like)?.map_or(Stage::Other, |it| it.stage);
    let is_own = last == Stage::Final(key);
    if is_own != is_in_force {
        let stage = if is_in_force { Stage::Final(key) } else { Stage::Other };
        gateway.row_versions.put(&sender.caller.site, &like, &Version { changed: String::new(), stage })?;
    }
    Ok(is_in_force && !is_own && last != Stage::Other)
}

/// Sorts a record's states by their time, and those of one time by their arrival.
fn position(changed: &str, arrived_ms: u64) -> String {
    format!("{changed}{arrived_ms:020}")
}

fn profile_of(gateway: &Gateway, sender: &Sender) -> Result<Profile> {
    let mut profile = sender.profile.clone();
    profile.local_zone = Some(Zone::from_hours(gateway.site.orders.utc_offset_hours()?));
    Ok(profile)
}

/// The HL7 message that a row would become. It changes nothing.
fn trial_message(gateway: &Gateway, sender: &Sender, row: &impl Row) -> Result<String> {
    let profile = profile_of(gateway, sender)?;
    let mut writer = Writer::new(&profile, now_ms());
    let last = gateway.row_versions.get(&key_of(sender, &row.key()))?;
    let (kind, _) = row.write(&mut writer, last.map_or(Stage::Other, |version| version.stage))?;
    Ok(writer.finish(&sender.config.application, row.changed(), kind, "1"))
}

async fn apply(gateway: &Gateway, sender: &Sender, row: &impl Row, attempt: Attempt<'_>) -> Result<IntakeResult> {
    let profile = profile_of(gateway, sender)?;
    let mut writer = Writer::new(&profile, now_ms());
    let changed = writer.sortable_time(row.changed())?;
    let key = key_of(sender, &row.key());
    let receipt = digest([key.as_slice(), row.content().map_err(Error::internal)?.as_slice()]);

    let (_row_turn, versions) = (gateway.row_turn.lock().await, &gateway.row_versions);
    let last = versions.get(&key)?;
    if gateway.receipts.contains(&receipt)? {
        return Ok(IntakeResult { outcome: IntakeOutcome::Repeated, warnings: Vec::new() });
    }
    let last = match last {
        Some(version) => Some(version),
        None => former::version(gateway, sender, row).await?,
    };
    // A new arrival is the last one, even if the clock was set back.
    let (arrived_ms, compared_ms) = match attempt {
        Attempt::Arrival => (now_ms(), u64::MAX),
        Attempt::Retry(kept) => (kept.received_ms, kept.received_ms),
    };
    if last.as_ref().is_some_and(|version| version.changed > position(&changed, compared_ms)) {
        return Ok(IntakeResult { outcome: IntakeOutcome::Outdated, warnings: Vec::new() });
    }
    let (kind, stage) = row.write(&mut writer, last.map_or(Stage::Other, |it| it.stage))?;
    let message = writer.finish(&sender.config.application, row.changed(), kind, &hex::encode(&receipt[..10]));
    if message.len() > MESSAGE_BYTES_MAX {
        let text = message!("the row exceeds {} MiB; send a smaller file", MESSAGE_BYTES_MAX >> 20);
        return Err(Error::new(Kind::TooLarge, "request.invalid_body", text));
    }
    let message = Arc::new(message.into_bytes());
    let arrival = Arrival { address: sender.config.address, message, is_cut: false, retried: None };
    let received = intake::receive(gateway, &arrival).await;
    if let (Outcome::Rejected, Some(fault)) = (received.outcome, received.faults.first()) {
        return Err(error_of(fault));
    }
    versions.put(&sender.caller.site, &key, &Version { changed: position(&changed, arrived_ms), stage })?;
    gateway.receipts.add(&sender.caller.site, &receipt)?;
    let mut warnings = Vec::from_iter(received.faults.iter().map(|it| it.text.replace(HL7_REMEDY, "")));
    warnings.extend(row.warning().map(str::to_owned));
    warnings.extend(may_have_moved(gateway, sender, row, key)?.then(|| MAY_HAVE_MOVED.to_owned()));
    Ok(IntakeResult { outcome: IntakeOutcome::Applied, warnings })
}

/// What became of a row, and its warnings.
fn notes_of(result: IntakeResult) -> Vec<String> {
    let outcome = match result.outcome {
        IntakeOutcome::Applied => "the message was applied",
        IntakeOutcome::Repeated => "the message was applied before",
        IntakeOutcome::Outdated => "a later message about this record was applied, so nothing changed",
    };
    [outcome.to_owned()].into_iter().chain(result.warnings).collect()
}

/// Whether a later state of a row's record is listed as refused.
fn has_later_refusal(gateway: &Gateway, sender: &Sender, row: &impl Row, key: &Digest) -> Result<bool> {
    let Some(kept) = gateway.kept.get(&refused::id_of(key)) else { return Ok(false) };
    let message = gateway.kept.message(&kept.id)?.unwrap_or_default();
    let Some(listed) = Posted::of(&kept, &message).and_then(Posted::row_head) else { return Ok(false) };
    let profile = profile_of(gateway, sender)?;
    let writer = Writer::new(&profile, now_ms());
    Ok(match (writer.sortable_time(&listed.changed), writer.sortable_time(row.changed())) {
        (Ok(listed), Ok(own)) => listed > own,
        _ => false,
    })
}

/// Applies a JSON row or lists it as refused, durably. A row is its record's whole state, so a record has one entry.
async fn receive(gateway: &Gateway, sender: &Sender, row: &impl Row, attempt: Attempt<'_>) -> Result<IntakeResult> {
    let result = apply(gateway, sender, row, attempt).await;
    let body = serde_json::to_vec(row).map_err(Error::internal)?;
    let [kind, _, control_id] = row.key();
    let identity = key_of(sender, &row.key());
    let entry = match attempt {
        Attempt::Arrival if has_later_refusal(gateway, sender, row, &identity)? => None,
        _ => Some(Entry { identity, posted: Posted::Json(&body), kind, control_id, is_cut: false }),
    };
    let outcome = result.as_ref().map(|applied| applied.outcome);
    refused::conclude(gateway, sender, attempt, entry, outcome).await?;
    result
}

/// The sender of a message. Its token alone decides that, whatever the message says.
fn posting_sender<'a>(gateway: &'a Gateway, caller: &Caller) -> Result<&'a Sender> {
    sender_of(gateway, caller).inspect_err(|_| gateway.traffic.refuse_token(&caller.user))
}

fn sender_of<'a>(gateway: &'a Gateway, caller: &Caller) -> Result<&'a Sender> {
    let listed = gateway.senders.iter().find(|it| it.caller.site == caller.site && it.config.is_token(&caller.user));
    let text = "this token is not a sender; name it as token under [[hl7.sender]], and restart the node";
    listed.ok_or_else(|| Error::new(Kind::Forbidden, "intake.not_a_sender", text))
}

/// The study with a sender's numbers, and whether another item of its order lacks one. It reads the disk.
pub(crate) fn find_study(
    gateway: &Gateway,
    caller: &Caller,
    search: &InsuranceImageSearch,
) -> Result<Option<(StudyRecord, bool)>> {
    let (sender, patient) = (sender_of(gateway, caller)?, &search.patient);
    [&search.order_id, &search.accession, &search.study_uid]
        .into_iter()
        .find_map(stated_number)
        .ok_or_else(|| missing("accession"))?;
    let profile = profile_of(gateway, sender)?;
    let observed = stated_time(&search.examined).map(|it| Writer::new(&profile, now_ms()).local_time("examined", it));
    let text = |value: &Option<String>| stated(value).unwrap_or_default().to_owned();
    let number = |value: &Option<String>| stated_number(value).unwrap_or_default().to_owned();
    let subject = ReportSubject {
        site: sender.caller.site.clone(),
        patient: PatientRecord {
            issuer: sender.issuer.clone(),
            patient_id: patient.id.trim().to_owned(),
            name: text(&patient.name),
            sex: text(&patient.sex),
            birth_date: text(&patient.birth_date),
        },
        study_uid: number(&search.study_uid),
        accession: number(&search.accession),
        order_numbers: [String::new(), number(&search.order_id)],
        procedure: String::new(),
        observed: observed.transpose()?.unwrap_or_default(),
    };
    let (orders, mut cache) = (&gateway.site.orders, AccessionCache::default());
    if let Some(study) = gateway.study_for(&subject, &mut cache)? {
        return Ok(Some((study, false)));
    }
    let study = orders.study_of_any_item(&subject, |item| gateway.study_for(item, &mut cache))?;
    if study.is_none() && orders.has_numbered_study(&subject)? {
        return Err(Error::new(Kind::NotFound, "intake.study_not_found", UNFITTING_STUDY));
    }
    Ok(study.map(|it| (it, true)))
}

/// Applies a row from a sender's token. It runs to its end even if the client disconnects.
pub async fn submit(gateway: Arc<Gateway>, caller: Caller, row: impl Row) -> Result<IntakeResult> {
    let applying = tokio::spawn(tessera_site::store::in_this_request(async move {
        let sender = posting_sender(&gateway, &caller)?;
        receive(&gateway, sender, &row, Attempt::Arrival).await
    }));
    applying.await?
}
