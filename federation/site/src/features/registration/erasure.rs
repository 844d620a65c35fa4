//! Erases all of a study's revisions and amendments from the ledger, at every hospital. That there was a record, and
//! who erased it, remains. This hospital's own images are not touched.
//!
//! The study is disclosed to nobody from the moment of the decision, whether or not the core is reachable. Working
//! copies elsewhere close when the entry reaches their site.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::Lane;
use tessera_federation::blind::IdentifierKey;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ErasurePublic, Tag};
use tessera_federation::{RecordId, history, machine};
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

use super::registrations::ErasureDecision;
use super::{RegistrationError, Registrations};
use crate::clock::Clock;
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::{Caching, PatientKeys};
use crate::store::{Prefix, Store};
use crate::submission::{CommandContext, Commands};
use crate::{Caller, Result};

pub(super) const TEXT_CHARS_MAX: usize = 1_000;
/// The only reason code that the ledger defines.
const BY_OPERATOR: u16 = 1;

#[derive(Debug)]
pub struct EraseStudy {
    /// Study Instance UID.
    pub study: String,
    pub reason: String,
}

pub struct Erasure {
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
}

pub(super) fn erasure_draft(tag: Tag, lane: Lane) -> Draft {
    let public = ErasurePublic { version: v1::VERSION, tag, reason: BY_OPERATOR }.to_bytes();
    CommandContext::None.draft(lane, v1::ERASURE, public, None)
}

impl Erasure {
    /// Queues the erasure in the caller's name, and returns the number of records. After an error the study stays
    /// undisclosed, and the request can be repeated.
    pub async fn erase(&self, caller: &Caller, request: EraseStudy) -> Result<u64> {
        let EraseStudy { study, reason } = request;
        if reason.trim().is_empty() {
            return Err(RegistrationError::ReasonRequired.into());
        }
        if [&reason, &caller.user].iter().any(|text| text.chars().count() > TEXT_CHARS_MAX) {
            return Err(RegistrationError::TextTooLong.into());
        }
        let known = self.registrations.get(&study)?.ok_or_else(|| RegistrationError::NotRegistered(study.clone()))?;
        let decision = ErasureDecision { by: caller.user.clone(), reason, at: self.clock.now() };
        let ticket = {
            let (_writing, mut batch) = (self.registrations.catalogue.lock(), Batch::new());
            self.store.put(&mut batch, Prefix::Erasures, study.as_bytes(), &decision);
            crate::catalogue::mark_changed(&mut batch, &study);
            self.store.submit(batch)?
        };
        self.store.durable(ticket).await?;
        self.changes.local_change();
        let mut records = self.registrations.withdrawals(&study)?.earlier;
        records.push((known.identifier, known.record));
        let mut keys = Vec::new();
        for identifier in records.iter().map(|(identifier, _)| identifier).collect::<BTreeSet<_>>() {
            keys.extend(self.keys.for_reading(identifier, Caching::Store).await?);
        }
        let (count, ticket) = self.enqueue(&study, &records, &keys)?;
        self.store.durable(ticket).await?;
        Ok(count)
    }

    fn enqueue(
        &self,
        study: &str,
        records: &[(Identifier, RecordId)],
        keys: &[IdentifierKey],
    ) -> Result<(u64, Ticket)> {
        // This keeps the registrar from queueing another revision meanwhile.
        let _allocator = self.commands.allocator();
        let known = self.registrations.get(study)?.ok_or_else(|| RegistrationError::NotRegistered(study.to_owned()))?;
        // A replica that is being downloaded again may lack the study's records.
        let is_behind = !self.ledger.progress().caught_up && machine::tag(self.ledger.state(), &known.tag)?.is_none();
        // A recovery of the core could discard a pending withdrawal, and its erasure would overtake it.
        let is_being_withdrawn = self
            .registrations
            .withdrawals(study)?
            .pending
            .is_some_and(|tag| self.commands.is_reserved(Lane::Bulk, &tag));
        if is_behind || is_being_withdrawn || self.registrations.is_pending(&known.tag)? {
            return Err(RegistrationError::StillPending.into());
        }
        let (found, mut tags) = (history::look_up(self.ledger.replica(), keys)?, Vec::new());
        for (_, record) in records {
            let of_record = found.records_of(&known.site, *record);
            tags.extend(of_record.map_err(|problem| RegistrationError::RecordsUnreadable(problem.cause.clone()))?);
        }
        if tags.is_empty() {
            return Err(RegistrationError::AlreadyErased.into());
        }
        for tag in &tags {
            if let Some(foreign) = self.ledger.foreign(tag)? {
                return Err(RegistrationError::ForeignRecord(foreign).into());
            }
        }
        let draft = |tag: &Tag| erasure_draft(*tag, Lane::Urgent);
        Ok((tags.len() as u64, self.commands.enqueue(tags.iter().map(draft).collect(), Batch::new())?))
    }
}
