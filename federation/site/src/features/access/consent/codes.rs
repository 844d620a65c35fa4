//! The one-time codes that this site issues to its patients.
//!
//! A code confirms once, and only the terms that the patient was told when it was issued. Several codes can be valid at a
//! time, under any of the patient's identifiers. A redemption is durable before any decision rests on it.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::lock::Mutex;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::confirmation::{Candidate, HandedOut, PatientCode};
use tessera_federation::history::FoundConsent;
use tessera_federation::wire::v1::EvidenceProof;
use tessera_policy::{ConsentId, Identifier};
use tessera_storage::engine::{Batch, Ticket};

use super::terms::validity_start;
use super::{ConsentError, GrantScope};
use crate::clock::Clock;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::patients::PatientInput;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Caller, DAY_MS, Result, SiteConfig, message};

/// Unexpired codes of one patient. It bounds the work of a decision.
pub(super) const CODES_MAX: usize = 64;

tables! {
    /// Identifier: the consent codes issued to the patient.
    pub(crate) CODES: Table<Identifier, Vec<HandedOut>> {
        number: Prefix::Codes, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Follows,
        deletion: When("it has expired and the patient gets another code"),
    }
}

moves! {
    find [CODES] |packer, patient: &Identifier| {
        packer.take_items(&CODES, patient, |it, site| Ok(it.site() == site))?;
    }
    adopt CODES |to| {
        to.unite(&CODES, HandedOut::fingerprint)?;
    }
}

#[derive(Debug)]
pub struct IssueCode {
    /// An identifier as it was typed.
    pub patient: String,
    pub scope: GrantScope,
}

#[derive(Debug)]
pub struct IssuedCode {
    /// The site that can verify the code.
    pub site: SiteId,
    pub code: PatientCode,
    /// Days within which it must be redeemed.
    pub valid_days: u32,
    /// The latest end of a grant that it confirms.
    pub until: UnixMillis,
}

impl IssuedCode {
    /// The code as the patient receives it, and as [`GrantConsent`](super::GrantConsent) takes it.
    pub fn reveal(&self) -> String {
        format!("{}/{}", self.site, self.code.reveal())
    }
}

pub struct Codes {
    pub(crate) audit: Arc<Audit>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// Held while codes change. It keeps the ticket of the newest redemption, which every decision waits for.
    pub(crate) last_redemption: Mutex<Option<Ticket>>,
}

impl Codes {
    /// Issues a code for a patient of the caller's site.
    pub async fn issue(&self, caller: &Caller, request: IssueCode) -> Result<IssuedCode> {
        let (mut batch, about) = (Batch::new(), Concerning::Patient(request.patient.clone()));
        let detail = message!("to {} for {}", request.scope.to_site, request.scope.purpose);
        self.audit.stage(&mut batch, caller, Action::ConsentCodeIssued, &about, &detail)?;
        self.issue_in(batch, caller, request).await
    }

    /// The same in one write with `batch`, and without an audit record of its own.
    pub(crate) async fn issue_in(&self, mut batch: Batch, caller: &Caller, request: IssueCode) -> Result<IssuedCode> {
        let IssueCode { patient, scope } = request;
        let identifier = self.input.for_consent(caller, &patient).await?;
        let valid_days = self.config.consent_code_days;
        let redeem_by = validity_start(&self.clock)?.plus_ms(u64::from(valid_days) * DAY_MS);
        // A code that is redeemed on its last day still gives all the days that the patient agreed to.
        let until = scope.end(redeem_by)?;
        self.ledger.require_site(&scope.to_site)?;
        self.config.site_of(caller)?;
        if scope.to_site == caller.site {
            return Err(ConsentError::OwnSite(scope.to_site).into());
        }
        super::note_consent(&self.store, &identifier, &scope.terms(until)?)?;
        let code = PatientCode::from_bytes(self.runtime.random());
        let ticket = {
            let _changing = self.last_redemption.lock().await;
            // By the lower bound, so that a wrong clock deletes no valid code.
            let (mut codes, now) = (self.issued_to(&identifier)?, self.clock.lower_bound());
            codes.retain(|code| !code.is_over(now));
            if codes.len() >= CODES_MAX {
                return Err(ConsentError::TooManyCodes.into());
            }
            codes.push(HandedOut::new(&code, caller.site.clone(), scope.terms(until)?, redeem_by));
            CODES.put(&self.store, &mut batch, &identifier, &codes);
            self.store.submit(batch)?
        };
        self.audit.durable(ticket).await?;
        Ok(IssuedCode { site: caller.site.clone(), code, valid_days, until })
    }

    /// Deletes the unused codes that a false time has dated, and returns their number.
    pub(crate) async fn end_falsely_dated(self: &Arc<Self>) -> Result<usize> {
        let (_changing, this) = (self.last_redemption.lock().await, self.clone());
        let valid_ms = u64::from(self.config.consent_code_days) * DAY_MS;
        let delete = move || {
            let issued = |code: &HandedOut| UnixMillis(code.use_until().0.saturating_sub(valid_ms));
            let mut count = 0;
            let done = CODES.rewrite(&this.store, |codes| {
                let before = codes.len();
                codes.retain(|code| code.spent().is_some() || !this.clock.is_future(issued(code)));
                count += before - codes.len();
                codes.len() < before
            });
            done.map(|()| count)
        };
        self.runtime.offload(delete).await
    }

    pub(crate) fn issued_to(&self, identifier: &Identifier) -> Result<Vec<HandedOut>> {
        Ok(CODES.get(&self.store, identifier)?.unwrap_or_default())
    }

    /// Those of `found` that a code issued here under one of `identifiers` confirms. Their codes are redeemed durably.
    pub(crate) async fn redeem(
        &self,
        identifiers: &[Identifier],
        found: &[FoundConsent],
    ) -> Result<BTreeSet<ConsentId>> {
        let mut last_redemption = self.last_redemption.lock().await;
        let (confirmed, redemptions) = self.match_codes(identifiers, found)?;
        if !redemptions.is_empty() {
            *last_redemption = Some(self.store.submit(redemptions)?);
        }
        // The ticket outlives this call if it is cancelled, so that the next decision waits for it instead.
        if let Some(ticket) = *last_redemption {
            self.store.durable(ticket).await?;
            *last_redemption = None;
        }
        Ok(confirmed)
    }

    /// What [`Self::redeem`] would return, without redeeming anything.
    pub(crate) fn would_confirm(
        &self,
        identifiers: &[Identifier],
        found: &[FoundConsent],
    ) -> Result<BTreeSet<ConsentId>> {
        Ok(self.match_codes(identifiers, found)?.0)
    }

    fn match_codes(&self, identifiers: &[Identifier], found: &[FoundConsent]) -> Result<(BTreeSet<ConsentId>, Batch)> {
        let mut candidates = Vec::new();
        for FoundConsent { place, details, .. } in found {
            if matches!(details.proof, EvidenceProof::Code { .. }) && self.ledger.is_certified(place.index) {
                candidates.push(Candidate { index: place.index, at: self.ledger.leaf(place.index)?.time, details });
            }
        }
        let redeemed = |codes: &[HandedOut]| codes.iter().filter(|code| code.spent().is_some()).count();
        let (mut confirmed, mut redemptions) = (BTreeSet::new(), Batch::new());
        for identifier in identifiers {
            let mut codes = self.issued_to(identifier)?;
            let before = redeemed(&codes);
            confirmed.extend(codes.iter_mut().filter_map(|code| code.confirmed(&candidates)));
            if redeemed(&codes) != before {
                CODES.put(&self.store, &mut redemptions, identifier, &codes);
            }
        }
        Ok((confirmed, redemptions))
    }
}
