//! Revokes a consent, at whichever site the patient asks.
//!
//! The revocation takes effect at this site first, durably, and then goes to the ledger. Only the site that recorded a
//! consent can revoke it there. Any other site records a denial with the same terms, which overrides grants at every
//! holder and needs no evidence: a wrong refusal costs a question, and a wrong disclosure cannot be undone.

use tessera_consensus::Lane;
use tessera_consensus::wire::v1::Leaf;
use tessera_federation::machine::{self, ConsentRecord};
use tessera_federation::outbox::Draft;
use tessera_federation::policy_site;
use tessera_federation::wire::v1::EvidenceProof;
use tessera_policy::{ConsentId, ConsentTerms, Grantee};
use tessera_storage::engine::{Batch, Ticket};

use super::act::{Act, audited};
use super::grant::Awaited;
use super::recorder::revocation_draft;
use super::terms::{denial_of, is_denial};
use super::{AccessAfterLifting, ConsentError, Consents, Submitted};
use crate::features::audit::{Action, Occasion};
use crate::features::persons::Person;
use crate::{Caller, InputError, Result, SiteError};

#[derive(Debug)]
pub struct RevokeConsent {
    pub consent: ConsentId,
    /// An identifier as it was typed. It is needed if another site recorded the consent.
    pub patient: Option<String>,
}

/// In every case the consent authorises nothing at this site any more. `author` names the hospitals that can revoke it.
#[derive(Debug)]
pub enum Revoked {
    Grant(Submitted),
    /// A denial was lifted. What access there is now may be unknown.
    Denial {
        revocation: Submitted,
        access: Result<AccessAfterLifting>,
    },
    /// Another site recorded the grant, so this site has denied the same terms.
    ByDenial {
        denial: Submitted,
        author: String,
    },
    /// Another site recorded the grant, and other hospitals may still act on it.
    OnlyHere {
        why: NoDenial,
        author: String,
    },
}

/// Why no denial was recorded.
#[derive(Debug)]
pub enum NoDenial {
    PatientNotGiven,
    LookupFailed(SiteError),
    NotThisPatients,
    NotRecorded(SiteError),
}

impl Consents {
    pub async fn revoke(&self, caller: &Caller, request: RevokeConsent) -> Result<Revoked> {
        self.config.site_of(caller)?;
        self.refuse_moved_denial(&request.consent)?;
        self.refuse_siblings_consent(caller, &request).await?;
        let consent = request.consent;
        let act = self.act(caller, Action::ConsentRevoked, request.patient.as_deref(), "".into());
        match machine::consent(self.ledger.state(), &consent)? {
            Some(known) if known.revoked.is_some() => act.finish(&consent).await,
            Some(known) if self.ledger.may_change(&known.node)? => {
                // After a recovery of the core, an uncertified consent could follow its own revocation.
                let follows = !self.ledger.is_certified(known.index) && self.revoke_pending(&act, &consent).await?;
                if !follows {
                    self.revoke_here(Some(&act), &consent, vec![revocation_draft(consent)]).await?;
                }
            }
            Some(known) => {
                // Another site's denial stays in force, so the trail must not say that it was revoked.
                let is_grant = !self.was_urgent(&known).unwrap_or(false);
                self.revoke_here(is_grant.then_some(&act), &consent, Vec::new()).await?;
                let revoked = self.deny_instead(caller, &request, &known).await?;
                act.finish(&consent).await;
                return Ok(revoked);
            }
            None if self.revoke_pending(&act, &consent).await? => {}
            None => return Err(ConsentError::NotFound(consent).into()),
        }
        self.await_revocation(caller, &request).await
    }

    pub(super) async fn await_revocation(&self, caller: &Caller, request: &RevokeConsent) -> Result<Revoked> {
        let consent = request.consent;
        // Checked first, because a denial that never reaches the ledger is forgotten during the wait.
        let was_denial = self.looks_like_denial(&consent).await?;
        let mut revocation = self.await_certified(consent, Awaited::Revocation).await?;
        if !was_denial {
            return Ok(Revoked::Grant(revocation));
        }
        // A holder that never hears of it goes on refusing, so lifting a denial has no deadline.
        revocation.times.deadline = None;
        let access = match revocation.is_certified {
            true => self.access_after_lifting(caller, request).await,
            false => Err(ConsentError::NotCertified.into()),
        };
        Ok(Revoked::Denial { revocation, access })
    }

    /// The ledger lets a node revoke what any of its sites recorded, but a signed-in user acts for one site only.
    async fn refuse_siblings_consent(&self, caller: &Caller, request: &RevokeConsent) -> Result<()> {
        if !self.config.hides_sites_from(caller) {
            return Ok(());
        }
        let entries = self.list(caller, request.patient.as_deref().ok_or(ConsentError::PatientRequired)?).await?;
        let entry = entries.into_iter().find(|entry| entry.details.consent == request.consent);
        let details = entry.ok_or(ConsentError::NotFound(request.consent))?.details;
        // The patient can withdraw a grant at its holder and at its grantee, whichever of them recorded it.
        let is_party = !is_denial(&details.terms)
            && (*details.terms.grantee() == Grantee::Site(policy_site(&caller.site))
                || matches!(&details.proof, EvidenceProof::Code { site, .. } if *site == caller.site));
        let is_custodian = self.ledger.acting_site(&details.author)? == caller.site;
        match details.author {
            author if self.config.are_siblings(&author, &caller.site) && !is_party && !is_custodian => {
                Err(InputError::ForeignCaller(author).into())
            }
            _ => Ok(()),
        }
    }

    /// Makes the consent void at this site, even if the outbox has no room for `drafts`.
    pub(super) async fn revoke_here(
        &self,
        act: Option<&Act<'_>>,
        consent: &ConsentId,
        drafts: Vec<Draft>,
    ) -> Result<()> {
        self.revoke_with(audited(act, consent)?, consent, drafts).await
    }

    /// The same in one write with `batch`.
    pub(super) async fn revoke_with(&self, mut batch: Batch, consent: &ConsentId, drafts: Vec<Draft>) -> Result<()> {
        self.records.put_revoked(&mut batch, consent, None)?;
        match self.commands.enqueue(drafts, batch.clone()) {
            Err(full) if full.is_outbox_full() => self.enforce(self.store.submit(batch)?).await.and(Err(full)),
            queued => self.enforce(queued?).await,
        }
    }

    /// Returns `false` if the consent is not pending.
    pub(super) async fn revoke_pending(&self, act: &Act<'_>, consent: &ConsentId) -> Result<bool> {
        let Some(ticket) = self.recorder.revoke_pending(Some(act), consent)? else { return Ok(false) };
        self.enforce(ticket).await.map(|()| true)
    }

    /// Has running transfers decided again, and waits until the local revocation is durable.
    pub(super) async fn enforce(&self, ticket: Ticket) -> Result<()> {
        self.changes.local_permission_change();
        self.audit.durable(ticket).await
    }

    async fn deny_instead(&self, caller: &Caller, request: &RevokeConsent, known: &ConsentRecord) -> Result<Revoked> {
        let consent = request.consent;
        let names: Vec<String> = self.ledger.sites_of(&known.node)?.into_iter().map(|site| site.legal_name).collect();
        let author = names.join(", ");
        let only_here = |why| Ok(Revoked::OnlyHere { why, author: author.clone() });
        let foreign_denial = || -> Result<Revoked> {
            let foreign = || ConsentError::ForeignDenial { denial: consent, author: author.clone() }.into();
            Err(self.custody(caller, &consent)?.map_or_else(foreign, SiteError::from))
        };
        let patient = match &request.patient {
            Some(patient) => self.input.parse(patient)?,
            None if self.looks_like_denial(&consent).await? => return foreign_denial(),
            None => return only_here(NoDenial::PatientNotGiven),
        };
        let person = match self.persons.look_up(caller, &patient, Occasion::Revocation).await {
            Ok(person) => person,
            Err(error) => return only_here(NoDenial::LookupFailed(error)),
        };
        let found = person.found.consents.iter().find(|found| found.details.consent == consent);
        let Some((found, under)) = found.zip(person.consents_under.get(&consent)) else {
            return only_here(NoDenial::NotThisPatients);
        };
        if is_denial(&found.details.terms) {
            return foreign_denial();
        }
        let terms = denial_of(&found.details.terms)?;
        let denial = match self.own_denial(&person, &terms) {
            Some(denial) => Ok(denial),
            None => {
                self.recorder.record(None, &caller.site, under.clone(), terms, |_, _| EvidenceProof::Attestation).await
            }
        };
        let mut denial = match denial {
            Ok(denial) => self.await_certified(denial, Awaited::Consent).await?,
            Err(error) => return only_here(NoDenial::NotRecorded(error)),
        };
        if let Some(index) = denial.index {
            denial.times = self.deadlines.times(&denial.consent, index).await?;
        }
        Ok(Revoked::ByDenial { denial, author })
    }

    /// This node's denial with these terms, if one is in force, so that a repeated request gets the same answer.
    fn own_denial(&self, person: &Person, terms: &ConsentTerms) -> Option<ConsentId> {
        let in_force = person.found.consents.iter().filter(|found| found.revoked.is_none());
        let mut own = in_force.map(|found| &found.details).filter(|details| self.config.is_own(&details.author));
        own.find(|details| details.terms == *terms).map(|details| details.consent)
    }

    /// Whether a consent was submitted as a denial. Its terms are sealed, but only denials use the urgent lane. This
    /// selects the answer's form and decides no access, because the author chooses the lane.
    async fn looks_like_denial(&self, consent: &ConsentId) -> Result<bool> {
        if let Some(pending) = self.records.pending(consent)? {
            return Ok(is_denial(&pending.details.terms));
        }
        let Some(record) = machine::consent(self.ledger.state(), consent)? else { return Ok(false) };
        self.pruned.restore(vec![record.index]).await?;
        self.was_urgent(&record)
    }

    /// False also while its entry is pruned here.
    fn was_urgent(&self, record: &ConsentRecord) -> Result<bool> {
        let Some(entry) = self.ledger.replica().kept_entry(record.index)? else { return Ok(false) };
        Ok(Leaf::from_bytes(&entry.leaf)?.command.body.stream.lane == Lane::Urgent)
    }
}
