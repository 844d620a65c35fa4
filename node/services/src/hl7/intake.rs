//! Takes one message from its bytes to a durable result: applied, recognised as a repeat, or kept.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_hl7::{Charset, Condition, Fault, Flagged, Header, Message, Profile, Reading, Zone};
use tessera_site::internal::{AgeOutcome, StatedAge, judge_age};

use super::ages::MessageAge;
use super::kept::{Kept, KeptId, State};
use super::merges;
use super::receipts::Digest;
use super::translate::{Applied, Translation, fault_of};
use super::{Gateway, Sender, ages, waiting};

pub const MESSAGE_BYTES_MAX: usize = 16 << 20;
pub const FORMER_NUMBERING: &str =
    "it has the former HIS's patient IDs; give its sender the former issuer, or discard it";
pub const UNLISTED_APPLICATION: &str = "this application is not listed for this address; add it under [[hl7.sender]]";

pub struct Arrival {
    pub address: IpAddr,
    pub message: Arc<Vec<u8>>,
    /// The message was oversized, and this is its start.
    pub is_cut: bool,
    /// The kept message that this is. It is applied even if it was before.
    pub retried: Option<KeptId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Accepted,
    Repeated,
    Rejected,
}

pub struct Received {
    pub outcome: Outcome,
    pub header: Header,
    /// The error, or the warnings.
    pub faults: Vec<Fault>,
    pub has_original_acks: bool,
}

pub struct Parsed {
    pub header: Header,
    pub content: Digest,
    pub reading: Result<Reading, Fault>,
    pub flagged: Vec<Vec<Flagged>>,
    pub age: Option<MessageAge>,
}

pub fn digest<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Digest {
    let mut hasher = blake3::Hasher::new_derive_key("tessera 2026-12 HL7 message");
    parts.into_iter().for_each(|part| _ = hasher.update(&(part.len() as u64).to_be_bytes()).update(part));
    hasher.finalize().into()
}

pub(super) fn receipt(sender: &Sender, content: &Digest) -> Digest {
    digest([sender.caller.site.as_str().as_bytes(), content].into_iter().chain(sender.numbering().map(str::as_bytes)))
}

pub fn parse(bytes: &[u8], charset: Option<Charset>, profile: &Profile) -> Parsed {
    match Message::parse(bytes, charset) {
        Ok(message) => {
            let reading = tessera_hl7::read_update(&message, profile).and_then(super::reports::prepared);
            let age = reading.as_ref().ok().and_then(|reading| MessageAge::read(&message, profile, reading));
            let content = digest(message.identity().map(str::as_bytes));
            let flagged = tessera_hl7::flagged(&message);
            let header = Header { time: message.sent(profile), ..message.header };
            Parsed { header, content, reading, flagged, age }
        }
        Err(fault) => Parsed {
            header: Header::peek(bytes, charset),
            content: digest([bytes]),
            reading: Err(fault),
            flagged: Vec::new(),
            age: None,
        },
    }
}

fn internal(text: impl ToString) -> Fault {
    Fault::new(Condition::Internal, "", text)
}

/// A message that is being handled.
struct Intake<'a> {
    gateway: &'a Gateway,
    arrival: &'a Arrival,
    header: &'a Header,
    id: KeptId,
}

impl Intake<'_> {
    fn keep(&self, state: State, cause: String, applied: Option<&Applied>) -> Result<(), Fault> {
        let (Arrival { address, message, is_cut, .. }, header, now) = (self.arrival, self.header, now_ms());
        let kept = Kept {
            id: self.id,
            state,
            address: *address,
            application: header.application.clone(),
            kind: format!("{}^{}", header.kind, header.event).trim_end_matches('^').to_owned(),
            control_id: header.control_id.clone(),
            cause,
            received_ms: now,
            since_ms: now,
            bytes: message.len() as u64,
            is_cut: *is_cut,
            subjects: applied.map(|it| it.waiting.clone()).unwrap_or_default(),
        };
        match self.gateway.kept.put(kept, message).map_err(fault_of)? {
            true => Ok(()),
            false => Err(internal("too many reports wait for their images; send this one again after its images")),
        }
    }

    async fn apply(
        &self,
        sender: &Sender,
        content: &Digest,
        reading: Result<Reading, Fault>,
        flagged: &[Vec<Flagged>],
        age: Option<MessageAge>,
    ) -> Result<(Outcome, Vec<Fault>), Fault> {
        let gateway = self.gateway;
        let receipt = receipt(sender, content);
        if self.arrival.retried.is_none() && gateway.receipts.contains(&receipt).map_err(fault_of)? {
            return Ok((Outcome::Repeated, Vec::new()));
        }
        // A merge or a report would miss the studies that are at the site's other node.
        gateway.site.base.store.require_unmoved(sender.caller.site.as_str()).map_err(internal)?;
        gateway.site.handover().require_arrived(&sender.caller.site).map_err(internal)?;
        let received_ms = gateway.kept.get(&self.id).map_or_else(now_ms, |it| it.received_ms);
        if self.arrival.retried.is_some() && gateway.predates_numbering(sender, received_ms).map_err(fault_of)? {
            return Err(Fault::new(Condition::DataType, "PID-3", FORMER_NUMBERING));
        }
        let reading = reading?;
        let was_accepted = gateway.kept.get(&self.id).is_some_and(|it| it.state != State::Rejected);
        let translation = Translation::new(gateway, sender, self.header, received_ms);
        let mut age_outcome = Ok(AgeOutcome::Accepted);
        if let Some(age) = &age
            && let Some((patient, day)) = ages::subject(&reading.event, &self.header.time)
        {
            let stated = StatedAge { age: age.age, day, message: *content };
            age_outcome = judge_age(&gateway.site, &sender.caller, &translation.record(patient), stated).await;
        }
        // A critical finding cannot wait until the patient's identity is decided.
        if !was_accepted && !sender.config.critical_flags.is_empty() {
            super::critical::raise(gateway, sender, &translation, &reading.event, flagged).await.map_err(fault_of)?;
        }
        let reading = match age {
            Some(age) => age.decide(age_outcome.map_err(fault_of)?, reading)?,
            None => reading,
        };
        let applied = Translation::apply(self.gateway, sender, self.header, reading, received_ms).await?;
        match applied.dispute.as_ref().filter(|_| applied.waiting.is_empty()) {
            Some(cause) => self.keep(State::Disputed, cause.clone(), Some(&applied))?,
            None if applied.waiting.is_empty() => gateway.kept.remove(&self.id).map_err(fault_of)?,
            None => {
                let earlier = gateway.kept.get(&self.id).map(|kept| kept.cause.clone()).unwrap_or_default();
                self.keep(State::Waiting, waiting::cause(&applied, &earlier).to_owned(), Some(&applied))?;
            }
        }
        gateway.receipts.add(&sender.caller.site, &receipt).map_err(fault_of)?;
        Ok((Outcome::Accepted, applied.warnings))
    }

    /// Keeps the message if the disk allows. A report that was acknowledged goes on waiting through a passing failure.
    fn reject(&self, fault: Fault) -> (Outcome, Vec<Fault>) {
        // A row is kept as it was posted. Its HL7 message, retried from here, could undo a later one.
        if self.arrival.address.is_unspecified() && self.arrival.retried.is_none() {
            return (Outcome::Rejected, vec![fault]);
        }
        let is_waiting = self.gateway.kept.get(&self.id).is_some_and(|it| it.state == State::Waiting);
        let is_passing = fault.condition == Condition::Internal;
        let is_kept =
            (is_waiting && is_passing) || self.keep(State::Rejected, super::kept::cause_of(&fault), None).is_ok();
        let (id, address) = (hex::encode(self.id), self.arrival.address);
        tracing::warn!(id, %address, condition = ?fault.condition, is_kept, "rejected an HL7 message; see `tessera hl7 list`");
        (Outcome::Rejected, vec![fault])
    }
}

/// Whatever this reports is durable.
pub async fn receive(gateway: &Gateway, arrival: &Arrival) -> Received {
    let (received, merged) = receive_one(gateway, arrival).await;
    if received.outcome != Outcome::Rejected
        && !merged.is_empty()
        && let Err(error) = merges::retry_after(gateway, arrival, &received.header, merged).await
    {
        tracing::warn!(code = error.code(), "failed to retry the rejected merges; see `tessera hl7 list`");
    }
    received
}

/// Also returns the patient IDs in the message's merges.
pub(super) async fn receive_one(gateway: &Gateway, arrival: &Arrival) -> (Received, Vec<String>) {
    let sender = gateway.sender(arrival.address, &arrival.message);
    let (charset, mut profile) = sender.map(|it| (it.config.charset(), it.profile.clone())).unwrap_or_default();
    profile.local_zone = gateway.site.orders.utc_offset_hours().ok().map(Zone::from_hours);
    let message = arrival.message.clone();
    let Parsed { header, content, reading, flagged, age } =
        spawn_blocking(move || parse(&message, charset, &profile)).await.unwrap_or_else(|_| {
            let reading = Err(internal("the message could not be read; tell the node's operator"));
            Parsed {
                header: Header::default(),
                content: digest([arrival.message.as_slice()]),
                reading,
                flagged: Vec::new(),
                age: None,
            }
        });
    let merged = merges::patient_ids(&reading);
    let key = digest([arrival.address.to_string().as_bytes(), &content]);
    let id = arrival.retried.unwrap_or(std::array::from_fn(|at| key[at]));
    let intake = Intake { gateway, arrival, header: &header, id };
    let result = match (sender, reading) {
        _ if arrival.is_cut => {
            let text = format!("the message exceeds {} MiB; send a smaller file", MESSAGE_BYTES_MAX >> 20);
            Err(Fault::new(Condition::DataType, "", text))
        }
        (None, Err(unreadable)) if header == Header::default() => Err(unreadable),
        (None, _) => Err(Fault::new(Condition::Internal, "MSH-3", UNLISTED_APPLICATION)),
        (Some(sender), reading) => {
            let _turn = sender.turn.lock().await;
            if arrival.retried.is_none() {
                sender.last_message_ms.store(now_ms(), Ordering::Relaxed);
            }
            intake.apply(sender, &content, reading, &flagged, age).await
        }
    };
    let (mut outcome, mut faults) = result.unwrap_or_else(|fault| intake.reject(fault));
    // A repeat waits too: its original may not be durable yet.
    if let Err(error) = gateway.site.base.store.sync().await {
        (outcome, faults) = (Outcome::Rejected, vec![fault_of(error)]);
    }
    (Received { outcome, header, faults, has_original_acks: sender.is_some_and(|it| it.config.original_acks) }, merged)
}

/// Handles a kept message again, under the present configuration. `None` if it is no longer kept.
pub async fn retry(gateway: &Gateway, kept: &Kept) -> tessera_site::Result<Option<Received>> {
    let Some(message) = gateway.kept.message(&kept.id)? else { return Ok(None) };
    let arrival =
        Arrival { address: kept.address, message: Arc::new(message), is_cut: kept.is_cut, retried: Some(kept.id) };
    Ok(Some(receive(gateway, &arrival).await))
}
