//! Replays the denials and revocations that a restore has lost before they reached the ledger.

use tessera_federation::machine;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{ConsentId, Identifier};
use tessera_storage::engine::Batch;

use super::Recorder;
use super::recorder::revocation_draft;
use super::records::{CONSENTS, PendingConsent, PendingState};
use super::terms::is_denial;
use crate::store::journal::wire::Kind;
use crate::{Result, lock};

impl Recorder {
    pub(super) fn journal(&self, batch: &mut Batch, PendingConsent { identifier, details, .. }: &PendingConsent) {
        if is_denial(&details.terms) {
            self.store.restrict(batch, Kind::Denial, details.consent.as_bytes(), &(identifier, details));
            lock(&self.records.denied).add(identifier);
        }
    }

    pub(crate) fn seed_journal(&self) -> Result<()> {
        self.store.write_each(self.records.all_pending()?, |batch, pending| {
            self.journal(batch, &pending);
            Ok(())
        })
    }

    /// Makes a denial count here until it is known whether the ledger has it.
    pub(crate) fn replay_denial(&self, denial: (Identifier, ConsentDetails)) -> Result<()> {
        self.restore_denial(denial, PendingState::Queued)
    }

    /// Hands a denial that the ledger lacks to the retry worker.
    pub(crate) fn resubmit_denial(&self, denial: (Identifier, ConsentDetails)) -> Result<()> {
        self.restore_denial(denial, PendingState::Conflicted).map(|()| self.retry.fire())
    }

    fn restore_denial(&self, (identifier, details): (Identifier, ConsentDetails), state: PendingState) -> Result<()> {
        let (_updating, mut batch, consent) = (self.records.lock(), Batch::new(), details.consent);
        CONSENTS.put(&self.store, &mut batch, &consent, &identifier);
        lock(&self.records.denied).add(&identifier);
        if machine::consent(self.ledger.state(), &consent)?.is_some() || self.records.was_ever_lifted(&consent)? {
            self.records.delete_pending(&mut batch, &consent);
        } else {
            self.records.put_pending(&mut batch, &PendingConsent { identifier, details, state, is_revoked: false });
        }
        self.store.submit(batch).map(drop)
    }

    /// The ledger checks that this site is still the custodian.
    pub(crate) fn resubmit_as_custodian(&self, consent: ConsentId) -> Result<()> {
        if machine::consent(self.ledger.state(), &consent)?.is_some_and(|it| it.revoked.is_none()) {
            self.commands.enqueue(vec![revocation_draft(consent)], Batch::new())?;
        }
        Ok(())
    }

    pub(crate) fn resubmit_revocation(&self, consent: ConsentId) -> Result<()> {
        match machine::consent(self.ledger.state(), &consent)? {
            Some(known) if known.revoked.is_some() || !self.ledger.may_change(&known.node)? => Ok(()),
            Some(known) if self.ledger.is_certified(known.index) || self.records.pending(&consent)?.is_none() => {
                self.commands.enqueue(vec![revocation_draft(consent)], Batch::new()).map(drop)
            }
            _ => self.revoke_pending(None, &consent).map(drop),
        }
    }
}
