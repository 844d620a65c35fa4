//! Brings a consent into the ledger, and a revocation after it if the patient revokes it while it is pending.
//!
//! The consent is stored until the ledger accepts it. After a tag conflict it is queued again in the next slot; any other
//! rejection is kept for the caller to see.

use std::sync::Arc;

use tessera_consensus::kernel::Rejection;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::blind::{Binding, IdentifierKey, Part};
use tessera_federation::history::{self, NextFree, PlaceError};
use tessera_federation::machine::{self, rejections};
use tessera_federation::outbox::{Draft, Settled};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ConsentDetails, ConsentPublic, EvidenceProof, RevocationPublic};
use tessera_policy::{ConsentId, ConsentTerms, Identifier};
use tessera_storage::engine::{Batch, Ticket};

use super::act::{Act, audited};
use super::records::{CONSENTS, PendingConsent, PendingState};
use super::terms::is_denial;
use super::{ConsentRecords, Deadlines};
use crate::clock::Clock;
use crate::features::audit::Audit;
use crate::features::former::CARRIED_DENIALS;
use crate::ledger::Ledger;
use crate::patient_keys::{PatientKeys, Priority};
use crate::ports::Runtime;
use crate::retry::{Round, Trigger, retry_on_error, run_rounds};
use crate::store::Store;
use crate::submission::{CommandContext, Commands, OutcomeHandler, SlotAllocator};
use crate::{Result, SiteError};

pub struct Recorder {
    pub(crate) audit: Arc<Audit>,
    pub(crate) records: Arc<ConsentRecords>,
    pub(crate) deadlines: Arc<Deadlines>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) retry: Trigger,
}

pub(crate) fn revocation_draft(consent: ConsentId) -> Draft {
    let public = RevocationPublic { version: v1::VERSION, consent }.to_bytes();
    CommandContext::Consent { consent, is_revocation: true }.draft(Lane::Urgent, v1::REVOCATION, public, None)
}

/// A denial does not wait behind registrations.
fn lane_of(pending: &PendingConsent) -> Lane {
    if is_denial(&pending.details.terms) { Lane::Urgent } else { Lane::Bulk }
}

fn priority_of(details: &ConsentDetails) -> Priority {
    if is_denial(&details.terms) { Priority::Urgent } else { Priority::Live }
}

fn next_slot(
    allocator: &SlotAllocator<'_>,
    key: &IdentifierKey,
    pending: &PendingConsent,
) -> Result<NextFree, PlaceError> {
    allocator.next_free(key, &pending.details.author, v1::CONSENT, lane_of(pending))
}

impl Recorder {
    /// Queues a consent under a new ID, durably. `prove` supplies the evidence for that ID.
    pub(crate) async fn record(
        &self,
        act: Option<&Act<'_>>,
        author: &SiteId,
        identifier: Identifier,
        terms: ConsentTerms,
        prove: impl FnOnce(&ConsentId, &ConsentTerms) -> EvidenceProof,
    ) -> Result<ConsentId> {
        self.ledger.require_own_site(author)?;
        let consent = ConsentId::from_bytes(self.runtime.random());
        let (proof, author, recorded_at) = (prove(&consent, &terms), author.clone(), self.clock.now());
        let details = ConsentDetails {
            version: v1::VERSION,
            consent,
            terms,
            author,
            evidence: proof.class(),
            proof,
            recorded_at,
        };
        details.validate()?;
        super::note_consent(&self.store, &identifier, &details.terms)?;
        let key = self.keys.for_writing_as(&identifier, priority_of(&details)).await;
        let pending = PendingConsent { identifier, details, state: PendingState::Queued, is_revoked: false };
        let batch = audited(act, &consent)?;
        let ticket = match key {
            Ok(key) => {
                let allocator = self.commands.allocator();
                self.enqueue(batch, &allocator, &key, &pending, next_slot(&allocator, &key, &pending)?)?
            }
            Err(SiteError::Keys(error)) if error.is_temporary() && is_denial(&pending.details.terms) => {
                self.defer(batch, pending)?
            }
            Err(error) => return Err(error),
        };
        self.audit.durable(ticket).await?;
        Ok(consent)
    }

    /// Makes a denial count here without its key. The retry worker queues it once the core answers.
    pub(super) fn defer(&self, batch: Batch, pending: PendingConsent) -> Result<Ticket> {
        let ticket =
            self.store.submit(self.added_to(batch, &PendingConsent { state: PendingState::Conflicted, ..pending }))?;
        self.retry.fire();
        Ok(ticket)
    }

    fn added_to(&self, mut batch: Batch, pending: &PendingConsent) -> Batch {
        CONSENTS.put(&self.store, &mut batch, &pending.details.consent, &pending.identifier);
        self.records.put_pending(&mut batch, pending);
        self.journal(&mut batch, pending);
        batch
    }

    fn enqueue(
        &self,
        batch: Batch,
        allocator: &SlotAllocator<'_>,
        key: &IdentifierKey,
        pending: &PendingConsent,
        slot: NextFree,
    ) -> Result<Ticket> {
        let (details, mut rng) = (&pending.details, self.runtime.rng());
        let consent = details.consent;
        let presence = slot.presence.map(|tag| history::presence(key, v1::CONSENT, &details.author, tag, &mut rng));
        let public = ConsentPublic { version: v1::VERSION, consent, tag: slot.tag, presence }.to_bytes();
        let sealed = key.seal_format(Binding::tag(v1::CONSENT, Part::Details, &slot.tag), details, &mut rng).to_bytes();
        let batch = self.added_to(batch, pending);
        let context = CommandContext::Consent { consent, is_revocation: false };
        allocator.enqueue(context.draft(lane_of(pending), v1::CONSENT, public, Some(sealed)), batch)
    }

    /// Revokes a pending consent here, and has its revocation follow it into the ledger. `None` if it is not pending.
    pub(crate) fn revoke_pending(&self, act: Option<&Act<'_>>, consent: &ConsentId) -> Result<Option<Ticket>> {
        let _updating = self.records.lock();
        let Some(pending) = self.records.pending(consent)? else { return Ok(None) };
        let mut batch = audited(act, consent)?;
        self.records.put_pending(&mut batch, &PendingConsent { is_revoked: true, ..pending });
        self.records.put_revoked(&mut batch, consent, None)?;
        let ticket = self.store.submit(batch)?;
        self.retry.fire();
        Ok(Some(ticket))
    }

    pub(super) fn on_consent_outcome(&self, consent: ConsentId, outcome: Result<(), Rejection>) -> Result<()> {
        let _updating = self.records.lock();
        // After a crash, an outcome may be reported a second time.
        let Some(pending) = self.records.pending(&consent)? else { return Ok(()) };
        let mut batch = Batch::new();
        let state = match outcome {
            Ok(()) => {
                self.records.delete_pending(&mut batch, &consent);
                let revocation = pending.is_revoked.then(|| revocation_draft(consent));
                return self.commands.enqueue(revocation.into_iter().collect(), batch).map(drop);
            }
            Err(rejections::TAG_TAKEN | rejections::PRESENCE_TAKEN) => PendingState::Conflicted,
            Err(Rejection(number)) => PendingState::Rejected(number),
        };
        self.records.put_pending(&mut batch, &PendingConsent { state, ..pending });
        self.store.submit(batch)?;
        self.retry.fire();
        Ok(())
    }

    fn on_revocation_outcome(&self, consent: ConsentId, outcome: Result<(), Rejection>) -> Result<()> {
        let index = machine::consent(self.ledger.state(), &consent)?.and_then(|record| record.revoked);
        match (outcome, index) {
            // This stores the deadline with the archive, where it survives the loss of the ledger.
            (Ok(()) | Err(rejections::ENDED_BEFORE), Some(index)) => self.deadlines.fix(&consent, index).map(drop),
            (Ok(()), None) => Err(SiteError::inconsistent("an accepted revocation is missing from the ledger state")),
            (Err(rejection), _) => {
                let mut batch = Batch::new();
                self.records.put_revoked(&mut batch, &consent, Some(rejection))?;
                self.store.submit(batch).map(drop)
            }
        }
    }

    pub(crate) async fn run_retries(self: Arc<Self>) -> Result<()> {
        run_rounds(&*self.runtime, &self.ledger, &self.retry, || self.retry_round()).await
    }

    pub(crate) async fn retry_round(&self) -> Result<Round> {
        let (mut round, mut carried) = (Round::Done, Vec::new());
        for PendingConsent { identifier, details, state, is_revoked } in self.records.all_pending()? {
            let consent = details.consent;
            if CARRIED_DENIALS.contains(&self.store, &consent)? {
                carried.push(PendingConsent { identifier, details, state, is_revoked });
                continue;
            }
            let result = match state {
                PendingState::Conflicted if is_revoked => self.abandon(&consent),
                PendingState::Conflicted => {
                    let key = self.keys.for_writing_as(&identifier, priority_of(&details)).await;
                    key.and_then(|key| self.requeue(&consent, &key))
                }
                // The outbox was full when the consent's outcome was reported.
                PendingState::Queued if is_revoked && self.is_certified(&consent)? => {
                    self.on_consent_outcome(consent, Ok(()))
                }
                PendingState::Queued | PendingState::Rejected(_) => Ok(()),
            };
            round = round.and(retry_on_error(result, "a consent")?);
        }
        Ok(round.and(Box::pin(self.write_carried(carried)).await?))
    }

    /// An uncertified consent could follow its own revocation after a recovery of the core.
    fn is_certified(&self, consent: &ConsentId) -> Result<bool> {
        Ok(machine::consent(self.ledger.state(), consent)?.is_some_and(|known| self.ledger.is_certified(known.index)))
    }

    /// Drops a consent that was revoked before the ledger had it.
    fn abandon(&self, consent: &ConsentId) -> Result<()> {
        let (_updating, mut batch) = (self.records.lock(), Batch::new());
        self.records.delete_pending(&mut batch, consent);
        self.store.submit(batch).map(drop)
    }

    /// Queues a conflicted consent again. It is read again here, because the patient may have revoked it while the key
    /// was awaited or the chain was walked; the next round then abandons it.
    pub(crate) fn requeue(&self, consent: &ConsentId, key: &IdentifierKey) -> Result<()> {
        let is_due = |pending: &PendingConsent| pending.state == PendingState::Conflicted && !pending.is_revoked;
        let allocator = self.commands.allocator();
        let Some(pending) = self.records.pending(consent)?.filter(is_due) else { return Ok(()) };
        let slot = next_slot(&allocator, key, &pending);
        let _updating = self.records.lock();
        let Some(pending) = self.records.pending(consent)?.filter(is_due) else { return Ok(()) };
        if let Err(PlaceError::ChainFull { .. }) = slot {
            let (state, mut batch) = (PendingState::Rejected(rejections::NO_PLACE_LEFT.0), Batch::new());
            self.records.put_pending(&mut batch, &PendingConsent { state, ..pending });
            return self.store.submit(batch).map(drop);
        }
        let pending = PendingConsent { state: PendingState::Queued, ..pending };
        self.enqueue(Batch::new(), &allocator, key, &pending, slot?).map(drop)
    }
}

impl OutcomeHandler for Recorder {
    fn on_outcome(&self, context: &CommandContext, settled: &Settled) -> Result<()> {
        let CommandContext::Consent { consent, is_revocation } = *context else { return Ok(()) };
        if is_revocation {
            return self.on_revocation_outcome(consent, settled.outcome);
        }
        match self.on_consent_outcome(consent, settled.outcome) {
            // The consent stays pending, and the retry worker queues its revocation.
            Err(error) if error.is_outbox_full() => {
                self.retry.fire();
                Ok(())
            }
            result => result,
        }
    }
}
