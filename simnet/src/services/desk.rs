//! Carries out people's errands with the site's operations. An errand that fails gets no answer, and is repeated.

use std::sync::Arc;

use futures::channel::oneshot;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP};
use tessera_consensus::wire::v1::Kind;
use tessera_federation::confirmation::PatientCode;
use tessera_federation::wire::v1::ContractPublic;
use tessera_policy::{ConsentId, Purpose};
use tessera_site::features::consent::{ConsentError, GrantConsent, GrantScope, IssueCode, RevokeConsent, Revoked};
use tessera_site::features::contracts::{Contract, ContractError, ProposeContract};
use tessera_site::{Result, SiteError};

use super::witness::presented_id;
use super::{Promised, Services};
use crate::clock::true_time;
use crate::hospital::{Done, Errand, Slip};
use crate::network::Host;

/// How long grants and contracts last: longer than any run.
const DAYS: u32 = 365;

impl Services {
    pub fn errand(self: &Arc<Self>, errand: Errand, answer: oneshot::Sender<Done>) {
        self.spawn(|this| async move {
            let done = this.carry_out(&errand).await.unwrap_or_else(|error| {
                this.judge(&error);
                None
            });
            if let Some(done) = done.or_else(|| this.give_up(&errand)) {
                // The person may have left.
                let _ = answer.send(done);
            }
        });
    }

    pub async fn carry_out(&self, errand: &Errand) -> Result<Option<Done>> {
        match errand {
            Errand::HandOut { patient, to, .. } => self.issue_code(*patient, *to).await.map(Some),
            Errand::Grant { patient, to, slip, .. } => self.grant(*patient, *to, slip.as_ref()).await.map(Some),
            Errand::TakeBack { patient, consent, to } => self.revoke(*patient, *consent, *to).await,
            Errand::Sign(terms) => Ok(self.sign(terms).await?.then_some(Done::Signed)),
            Errand::Approve(change) => self.submit_durably(KIND_MEMBERSHIP, change.to_bytes()).await,
            Errand::Say(version) => self.submit_durably(KIND_KNOWS, Knows::new(*version).to_bytes()).await,
        }
    }

    /// An answer for an errand that can never succeed, because a hospital that it needs was removed.
    fn give_up(&self, errand: &Errand) -> Option<Done> {
        let is_removed = |host: Host| self.world.truth.is_expelled(host);
        let (concerned, done) = match errand {
            Errand::HandOut { patient, to, .. } => {
                let (code, until) = (PatientCode::from_bytes([0; 10]), true_time());
                (vec![*to], Done::Slip(Slip { patient: *patient, holder: self.host, to: *to, code, until }))
            }
            Errand::Grant { to, slip, .. } => {
                (slip.iter().map(|slip| slip.holder).chain([*to]).collect(), Done::Signed)
            }
            Errand::TakeBack { to, .. } => (vec![*to], Done::TakenBack(None)),
            Errand::Sign(terms) => (self.parties(terms), Done::Signed),
            Errand::Approve(_) | Errand::Say(_) => return None,
        };
        concerned.into_iter().chain([self.host]).any(is_removed).then_some(done)
    }

    pub(super) fn scope(&self, to: Host) -> GrantScope {
        GrantScope {
            to_site: self.world.founding.identity(to).site.clone(),
            purpose: Purpose::Treatment,
            study: None,
            days: DAYS,
        }
    }

    async fn issue_code(&self, patient: u16, to: Host) -> Result<Done> {
        let request = IssueCode { patient: presented_id(patient).reveal_command_form(), scope: self.scope(to) };
        let issued = self.site.consent.codes.issue(&self.caller(), request).await?;
        let slip = Slip { patient, holder: self.host, to, code: issued.code, until: issued.until };
        self.witness.issued(&slip);
        Ok(Done::Slip(slip))
    }

    async fn grant(&self, patient: u16, to: Host, slip: Option<&Slip>) -> Result<Done> {
        let code =
            slip.map(|slip| format!("{}/{}", self.world.founding.identity(slip.holder).site, slip.code.reveal()));
        let request =
            GrantConsent { patient: presented_id(patient).reveal_command_form(), scope: self.scope(to), code };
        let consent = self.site.consent.consents.grant(&self.caller(), request).await?.consent;
        self.witness.promise(self.host, Promised::Consent(consent));
        Ok(Done::Recorded(consent))
    }

    /// The consent was recorded at `author`.
    async fn revoke(&self, patient: u16, consent: ConsentId, author: Host) -> Result<Option<Done>> {
        let request = RevokeConsent { consent, patient: Some(presented_id(patient).reveal_command_form()) };
        let denial = match self.site.consent.consents.revoke(&self.caller(), request).await {
            // A restore may have lost the consent.
            Err(SiteError::Consent(ConsentError::NotFound(_))) if self.world.truth.has_forgotten(author) => {
                return Ok(Some(Done::TakenBack(None)));
            }
            Err(error) => return Err(error),
            Ok(Revoked::OnlyHere { .. }) => {
                self.world.truth.taken_back(consent, self.host);
                return Ok(None);
            }
            Ok(Revoked::ByDenial { denial, .. }) => Some(denial.consent),
            Ok(Revoked::Grant(_) | Revoked::Denial { .. }) => None,
        };
        self.world.truth.taken_back(consent, self.host);
        self.witness.promise(self.host, denial.map_or(Promised::Revocation(consent), Promised::Consent));
        Ok(Some(Done::TakenBack(denial)))
    }

    fn parties(&self, terms: &ContractPublic) -> Vec<Host> {
        let hosts = self.world.plan.size.hosts();
        hosts.filter(|host| terms.parties.contains(&self.world.founding.identity(*host).site)).collect()
    }

    /// The first party proposes a contract with these terms, and the others agree once they see it. Returns whether this
    /// hospital's part is done.
    async fn sign(&self, wanted: &ContractPublic) -> Result<bool> {
        let (contracts, caller) = (&self.site.contracts, self.caller());
        let is_it = |Contract { terms, .. }: &Contract| {
            terms.parties == wanted.parties && terms.freshness_limit_ms == wanted.freshness_limit_ms
        };
        let proposer = self.witness.proposer(wanted.contract, self.host);
        let signed = match contracts.list(&caller)?.into_iter().find(is_it) {
            Some(proposed) => {
                // From the first agreement on, the contract may come into force without anybody being told.
                self.world.truth.agreed_on(self.parties(wanted), wanted.freshness_limit_ms);
                contracts.agree(&caller, proposed.terms.contract).await
            }
            None if proposer == self.host => {
                let (with, offline_ms) = (wanted.parties.clone(), wanted.freshness_limit_ms);
                contracts
                    .propose(
                        &caller,
                        ProposeContract { with, purposes: vec![Purpose::Treatment], offline_ms, days: DAYS },
                    )
                    .await
            }
            None => return Ok(self.world.truth.has_forgotten(proposer)),
        };
        match signed {
            Ok(_) | Err(SiteError::Contract(ContractError::Pending)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    async fn submit_durably(&self, kind: Kind, public: Vec<u8>) -> Result<Option<Done>> {
        self.site.base.store.durable(self.submit_once(kind, public)?).await.map(|()| Some(Done::Signed))
    }
}
