//! Taking a consent back, wherever the patient says so, and from when on every holder refuses.
//!
//! The patient's word counts here first: before anything is sent, it is durable that the consent opens nothing at
//! this site. Then it goes to the ledger. Only a node of the site that recorded a consent can revoke it there; at any
//! other site the same is reached by a *denial* with the same terms under the same number. A denial outranks grants
//! at every holder that finds it and needs no evidence: what is refused wrongly costs a question, what is sent wrongly
//! stays known. The denial is this site's, so this site can take it back when the patient wants it.
//!
//! Not here: when it takes effect (`revocation_times`), and what a denial blocks (`denials`).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use anyhow::{bail, ensure};
use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::{self, Rejection};
use tessera_consensus::{Lane, LedgerIndex};
use tessera_federation::machine::rejections;
use tessera_federation::machine::{self, ConsentRecord};
use tessera_federation::outbox::{Draft, OutboxError};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, RevocationPublic};
use tessera_policy::{ConsentDecision, ConsentId, ConsentTerms};
use tessera_storage::engine::{Batch, Ticket};

use super::Member;
use super::history::Person;
use super::lookups::{Asked, Occasion};
use super::registrar::matter_of_consent;
use super::vault::{Shelf, VaultError};
use crate::control::wire::{ConsentDone, ConsentRevokeCall};

/// The patient took this consent back here.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct RevokedHere {
    /// Why the ledger rejected the revocation.
    rejected: Option<u16>,
    /// Entries of the ledger, as far as it was here when the patient first said so.
    size: u64,
}

impl Member {
    pub async fn revoke(self: &Arc<Self>, call: ConsentRevokeCall) -> anyhow::Result<ConsentDone> {
        let consent: ConsentId =
            call.consent.parse().map_err(|_| anyhow::anyhow!("invalid consent ID {}", call.consent))?;
        match machine::consent(self.replica.view(), &consent)? {
            Some(known) if known.revoked.is_some() => {}
            Some(known) if self.may_change(&known.node)? => {
                // After a recovery of the core what is not certified may come again behind its revocation.
                let follows = !self.is_certified(known.index) && self.revoke_when_taken(consent).await?;
                if !follows {
                    self.refuse_here(consent, vec![Self::revocation_draft(consent)]).await?;
                }
            }
            Some(known) => return self.deny_instead(consent, &known, &call).await,
            None => {
                let follows = self.revoke_when_taken(consent).await?;
                ensure!(follows, "consent {consent} was not found in the ledger or on this node");
            }
        }
        // Asked first: a denial that never reaches the ledger is forgotten while the answer is awaited.
        let is_denial = self.looks_like_denial(&consent).await?;
        let done = self.await_consent(consent, true).await?;
        Ok(if is_denial { self.lifted(consent, &call, done).await } else { done })
    }

    pub fn revocation_draft(consent: ConsentId) -> Draft {
        Draft {
            lane: Lane::Urgent,
            kind: v1::REVOCATION,
            public: RevocationPublic { version: v1::VERSION, consent }.to_bytes(),
            sealed: None,
            matter: matter_of_consent(consent, true),
        }
    }

    /// From here on the consent opens nothing at this site, whatever becomes of `drafts`; running transfers are
    /// decided again.
    async fn refuse_here(&self, consent: ConsentId, drafts: Vec<Draft>) -> anyhow::Result<()> {
        let mut batch = Batch::new();
        self.put_revoked(&mut batch, &consent, None)?;
        match self.outbox.enqueue(drafts, batch.clone()) {
            // It opens nothing here all the same.
            Err(full @ OutboxError::Full { .. }) => {
                self.refused(self.outbox.enqueue(Vec::new(), batch)?).await?;
                Err(full.into())
            }
            enqueued => self.refused(enqueued?).await,
        }
    }

    async fn refused(&self, ticket: Ticket) -> anyhow::Result<()> {
        self.refuses_more();
        self.wake_sender();
        self.durable(ticket).await
    }

    /// The grant is still on its way: its revocation follows it as soon as the ledger has it. `false`: it is not.
    pub(super) async fn revoke_when_taken(&self, consent: ConsentId) -> anyhow::Result<bool> {
        let ticket = {
            let _writing = self.archive.catalogue().lock();
            let Some(mut sent) = self.sent_consent(&consent)? else { return Ok(false) };
            sent.revoke = true;
            let mut batch = Batch::new();
            self.vault.put(&mut batch, Shelf::ConsentsSent, consent.as_bytes(), &sent);
            self.put_revoked(&mut batch, &consent, None)?;
            self.archive.engine().submit(batch)?
        };
        // Not before: a round that began earlier would pass it over.
        self.consents_again.store(true, Ordering::Relaxed);
        self.refused(ticket).await?;
        Ok(true)
    }

    /// Another site recorded it: refuse here, and write this site's denial.
    async fn deny_instead(
        self: &Arc<Self>,
        consent: ConsentId,
        known: &ConsentRecord,
        call: &ConsentRevokeCall,
    ) -> anyhow::Result<ConsentDone> {
        self.refuse_here(consent, Vec::new()).await?;
        let author = self.author(known)?;
        let undone = |why: String| ConsentDone {
            consent: consent.to_string(),
            undone: vec![
                why,
                format!("other hospitals may still act on the consent: have it revoked at {author} as well"),
            ],
            ..ConsentDone::default()
        };
        let is_a_denial = format!(
            "cannot revoke {consent} here: it is a denial, and it stays in force. Only {author}, which recorded it, can \
             lift it: the patient must ask there"
        );
        let Some(id) = &call.id else {
            ensure!(!self.looks_like_denial(&consent).await?, is_a_denial);
            return Ok(undone(format!(
                "nothing was written to the ledger: only {author}, which recorded the consent, can revoke it. Specify \
                 the patient (--id) to record a denial that every hospital enforces"
            )));
        };
        let asked = Asked { occasion: Occasion::Revocation, user: &call.user };
        let person = match self.person(&self.parse_patient(id)?, asked).await {
            Ok(person) => person,
            Err(error) => return Ok(undone(format!("nothing was written to the ledger: {error:#}"))),
        };
        let found = person.found.consents.iter().find(|found| found.details.consent == consent);
        let Some((found, identifier)) = found.zip(person.consents_under.get(&consent)) else {
            return Ok(undone("nothing was written to the ledger: this patient has no such consent".into()));
        };
        ensure!(found.details.terms.decision() == ConsentDecision::Grant, is_a_denial);
        let terms = denial(&found.details.terms)?;
        let denial = match self.own_denial(&person, &terms) {
            Some(denial) => denial,
            None => match self.record_consent(identifier.clone(), terms, None).await {
                Ok(denial) => denial,
                Err(error) => {
                    return Ok(undone(format!(
                        "the denial was not recorded: {error:#}. Only this hospital refuses access from now on: run \
                         the command again"
                    )));
                }
            },
        };
        let mut done = self.await_consent(denial, false).await?;
        if let Some(index) = done.ledger_index {
            (done.recorded_at, done.effective_at_latest) = self.bounds(&denial, LedgerIndex(index))?;
        }
        done.denial = Some(std::mem::replace(&mut done.consent, consent.to_string()));
        done.undone = vec![format!(
            "the consent itself stays in the ledger, because only {author} can revoke it; the denial overrides it"
        )];
        Ok(done)
    }

    /// This site's denial of the same, if it is in force: who asks twice gets the first answer.
    fn own_denial(&self, person: &Person, denial: &ConsentTerms) -> Option<ConsentId> {
        let same = person.found.consents.iter().find(|found| {
            let own = self.config.site.iter().any(|own| own.id == found.details.author);
            own && found.revoked.is_none() && found.details.terms == *denial
        });
        same.map(|found| found.details.consent)
    }

    /// The names of those who recorded a consent.
    fn author(&self, known: &ConsentRecord) -> anyhow::Result<String> {
        let author = kernel::node(self.replica.view(), &known.node)?;
        let sites = author.map(|author| author.join.join.sites).unwrap_or_default();
        Ok(sites.into_iter().map(|site| site.legal_name).collect::<Vec<_>>().join(", "))
    }

    pub fn is_revoked_here(&self, consent: &ConsentId) -> anyhow::Result<bool> {
        Ok(self.revoked_record(consent)?.is_some())
    }

    pub fn rejected_revocation(&self, consent: &ConsentId) -> anyhow::Result<Option<u16>> {
        Ok(self.revoked_record(consent)?.and_then(|record| record.rejected))
    }

    /// Entries that the ledger had here when the consent was first taken back at this site; `None`: it was not. What
    /// was decided on a longer ledger was decided without that consent, for it opens nothing any more.
    pub fn revoked_here_at(&self, consent: &ConsentId) -> anyhow::Result<Option<u64>> {
        Ok(self.revoked_record(consent)?.map(|record| record.size))
    }

    /// That there is a record is the patient's word, readable or not. One that can't be read (it is damaged, or of a
    /// version that kept no size) counts as made when this process began, so that it closes what was fetched before.
    fn revoked_record(&self, consent: &ConsentId) -> anyhow::Result<Option<RevokedHere>> {
        match self.vault.get(&**self.archive.engine(), Shelf::RevokedHere, consent.as_bytes()) {
            Err(VaultError::Damaged) => Ok(Some(RevokedHere { rejected: None, size: self.opened_size.0 })),
            read => Ok(read?),
        }
    }

    /// Saying it again moves nothing: what was fetched in between rests on another consent.
    fn put_revoked(&self, batch: &mut Batch, consent: &ConsentId, rejected: Option<u16>) -> anyhow::Result<()> {
        let known = self.revoked_record(consent)?;
        let size = known.map_or_else(|| self.replica.size().0, |known| known.size);
        self.vault.put(batch, Shelf::RevokedHere, consent.as_bytes(), &RevokedHere { rejected, size });
        Ok(())
    }

    /// The ledger has settled a revocation of this node.
    pub fn revocation_settled(&self, consent: ConsentId, outcome: Result<(), Rejection>) -> anyhow::Result<()> {
        let index = machine::consent(self.replica.view(), &consent)?.and_then(|record| record.revoked);
        match (outcome, index) {
            // Stores the deadline with the archive, where it survives the loss of the ledger.
            (Ok(()) | Err(rejections::ENDED_BEFORE), Some(index)) => self.bounds(&consent, index).map(drop),
            (Ok(()), None) => bail!("an accepted revocation is missing from the ledger state"),
            (Err(rejection), _) => {
                let mut batch = Batch::new();
                self.put_revoked(&mut batch, &consent, Some(rejection.0))?;
                Ok(self.archive.submit(batch)?)
            }
        }
    }
}

/// The denial of exactly what was granted.
fn denial(granted: &ConsentTerms) -> anyhow::Result<ConsentTerms> {
    let (grantee, studies, purposes) = (granted.grantee(), granted.studies(), granted.purposes());
    let (grantee, studies, purposes) = (grantee.clone(), studies.clone(), purposes.clone());
    Ok(ConsentTerms::new(ConsentDecision::Deny, grantee, studies, purposes, granted.not_after())?)
}
