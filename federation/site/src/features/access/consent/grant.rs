//! Records a grant, and waits for a consent or its revocation to be certified.

use std::time::Duration;

use futures::future;
use tessera_consensus::kernel::Rejection;
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::confirmation::PatientCode;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{history, machine};
use tessera_policy::{ConsentId, ConsentTerms, Identifier};

use super::records::PendingState;
use super::terms::validity_start;
use super::{CodeError, ConsentError, Consents, GrantScope, RevocationTimes, code_text};
use crate::features::audit::Action;
use crate::patient_keys::Caching;
use crate::{Caller, InputError, Result, message};

/// How long an operation waits for certification before it answers that the command is pending.
const CERTIFICATION_WAIT: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub struct GrantConsent {
    /// An identifier as it was typed.
    pub patient: String,
    pub scope: GrantScope,
    /// The holder's code as it was typed. Without one, the grant counts only for the recording site's own images.
    pub code: Option<String>,
}

/// How far a consent or its revocation has come. It is durable at this site in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Submitted {
    pub consent: ConsentId,
    /// `None` while it is not in the ledger.
    pub index: Option<LedgerIndex>,
    pub is_certified: bool,
    /// Set for revocations and denials.
    pub times: RevocationTimes,
}

/// Which entry about a consent is awaited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Awaited {
    Consent,
    Revocation,
}

impl Consents {
    /// Records a grant in the name of the caller's site. Repeating the request with the same code returns the same
    /// consent, so a caller who lost the answer learns the ID to revoke it by.
    pub async fn grant(&self, caller: &Caller, request: GrantConsent) -> Result<Submitted> {
        let GrantConsent { patient, scope, code } = request;
        let (site, identifier) = (self.config.site_of(caller)?, self.input.for_consent(caller, &patient).await?);
        let end = scope.end(validity_start(&self.clock)?)?;
        self.ledger.require_site(&scope.to_site)?;
        // Only the holder verifies a code, and it trusts its own grants without one. A made-up code would therefore let
        // a user who may not attest consents open this site's images to another.
        if code.is_some() && !caller.may_see(scope.to_site.as_str()) {
            return Err(InputError::ForeignCaller(scope.to_site).into());
        }
        let terms = scope.terms(end)?;
        let suffix = message!(" to {} for {}", scope.to_site, scope.purpose);
        let act = self.act(caller, Action::ConsentGranted, Some(&patient), suffix);
        let consent = match code {
            None => {
                self.recorder.record(Some(&act), site, identifier, terms, |_, _| EvidenceProof::Attestation).await?
            }
            Some(text) => {
                let (issuer, code) = self.parse_code(&text)?;
                // A grant opens its author's studies too, which a sibling's code must not.
                let site = if self.config.is_own(&issuer) && scope.to_site != *site { &issuer } else { site };
                let _granting = self.granting.lock().await;
                let prove = |consent: &ConsentId, terms: &ConsentTerms| code.confirm(&issuer, consent, terms);
                match self.recorded_before(&identifier, &terms, &issuer, &code).await? {
                    Some(consent) => consent,
                    None => self.recorder.record(Some(&act), site, identifier, terms, prove).await?,
                }
            }
        };
        act.finish(&consent).await;
        self.await_certified(consent, Awaited::Consent).await
    }

    pub(crate) fn parse_code(&self, text: &str) -> Result<(SiteId, PatientCode)> {
        let (site, code) = code_text::parse(text).map_err(ConsentError::InvalidCode)?;
        match self.ledger.knows_site(&site)? {
            true => Ok((site, code)),
            false => Err(ConsentError::InvalidCode(CodeError::UnknownSite(site)).into()),
        }
    }

    /// This node's consent with the same terms and code, pending or in the ledger. A grant with other terms is recorded
    /// as a new one: a mistake that the code did not confirm has not used it up.
    async fn recorded_before(
        &self,
        identifier: &Identifier,
        terms: &ConsentTerms,
        issuer: &SiteId,
        code: &PatientCode,
    ) -> Result<Option<ConsentId>> {
        let keys = self.keys.for_reading(identifier, Caching::Store).await?;
        // In this order, because a consent stops being pending once the ledger has it.
        let mut pending = self.records.all_pending()?;
        pending.retain(|it| it.identifier == *identifier && !matches!(it.state, PendingState::Rejected(_)));
        let found = history::look_up(self.ledger.replica(), &keys)?.consents;
        let in_ledger = found.iter().map(|found| (&found.details, found.revoked.is_some()));
        let is_same = |before: &ConsentDetails| {
            before.terms.grantee() == terms.grantee()
                && before.terms.purposes() == terms.purposes()
                && before.terms.studies() == terms.studies()
                // The same number of days, requested later, ends later.
                && before.terms.not_after() <= terms.not_after()
                && code.confirms(issuer, &before.consent, &before.terms, &before.proof)
                && self.config.is_own(&before.author)
        };
        let mut all = in_ledger.chain(pending.iter().map(|pending| (&pending.details, pending.is_revoked)));
        let Some((before, is_revoked)) = all.find(|(details, _)| is_same(details)) else { return Ok(None) };
        if is_revoked || self.records.is_revoked_here(&before.consent)? {
            return Err(ConsentError::CodeRevoked(before.consent).into());
        }
        Ok(Some(before.consent))
    }

    /// Waits a while for certification, and says how far the command has come. A rejection is an error.
    pub(crate) async fn await_certified(&self, consent: ConsentId, awaited: Awaited) -> Result<Submitted> {
        if awaited == Awaited::Revocation {
            let revocation = machine::consent(self.ledger.state(), &consent)?.and_then(|known| known.revoked);
            self.pruned.restore(revocation.into_iter().collect()).await?;
        }
        let certified = async {
            loop {
                let changed = future::select(self.ledger.on_growth(), self.commands.on_outcomes());
                if self.entry_of(&consent, awaited)?.is_some_and(|index| self.ledger.is_certified(index)) {
                    return Result::<()>::Ok(());
                }
                changed.await;
            }
        };
        self.runtime.timeout(CERTIFICATION_WAIT, certified).await.transpose()?;
        let index = self.entry_of(&consent, awaited)?;
        let is_certified = index.is_some_and(|index| self.ledger.is_certified(index));
        let times = match index.filter(|_| awaited == Awaited::Revocation) {
            Some(index) => self.deadlines.times(&consent, index).await?,
            None => RevocationTimes::default(),
        };
        Ok(Submitted { consent, index, is_certified, times })
    }

    /// The awaited entry's index; `None` while it is pending.
    fn entry_of(&self, consent: &ConsentId, awaited: Awaited) -> Result<Option<LedgerIndex>> {
        let record = machine::consent(self.ledger.state(), consent)?;
        let index = record.and_then(|it| if awaited == Awaited::Revocation { it.revoked } else { Some(it.index) });
        let rejection = match (index, awaited) {
            (Some(_), _) => None,
            (None, Awaited::Revocation) => self.records.revocation_rejected(consent)?,
            (None, Awaited::Consent) => self.records.pending(consent)?.and_then(|pending| match pending.state {
                PendingState::Rejected(number) => Some(Rejection(number)),
                PendingState::Queued | PendingState::Conflicted => None,
            }),
        };
        rejection.map_or(Ok(index), |rejection| Err(ConsentError::Rejected(rejection).into()))
    }
}
