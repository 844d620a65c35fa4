//! Records what a patient declares at the desk without a code: a signed form, or an opt-out.

use tessera_consensus::{Hash, SiteId};
use tessera_federation::history::FoundConsent;
use tessera_federation::wire::v1::EvidenceProof;
use tessera_federation::{history, policy_site};
use tessera_policy::{
    ConsentDecision, ConsentId, ConsentTerms, Grantee, Identifier, Purpose, PurposeScope, StudyScope,
};

use super::act::{Act, audited};
use super::grant::Awaited;
use super::terms::validity_start;
use super::{ConsentError, Consents, GrantScope, Submitted};
use crate::features::audit::Action;
use crate::patient_keys::{Caching, Priority};
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result, SiteError, message};

pub(super) const FORM_CHARS_MAX: usize = 100;

tables! {
    /// Denial: the size of the ledger when it was last declared again.
    pub(super) REPEATED_DENIALS: Table<ConsentId, u64> {
        number: Prefix::RepeatedDenials, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Kept, deletion: Never("undoing a merge needs it"),
    }
}

moves! {
    find [REPEATED_DENIALS] |packer, found: &FoundConsent| {
        packer.copy(&REPEATED_DENIALS, &found.details.consent)?;
    }
}

#[derive(Clone, Debug)]
pub struct OptedOut {
    pub denial: Submitted,
    /// The same denial under the patient's other numbers. Each is lifted on its own.
    pub others: Vec<ConsentId>,
    /// This site knows only a hospital's patient ID, under which other holders do not look.
    pub is_local: bool,
}

pub(super) fn form_number(typed: &str) -> Result<&str> {
    let form = typed.trim();
    let is_valid = (1..=FORM_CHARS_MAX).contains(&form.chars().count()) && !form.chars().any(char::is_control);
    if is_valid { Ok(form) } else { Err(ConsentError::InvalidForm.into()) }
}

impl Consents {
    /// Records a grant that rests on a form which this site keeps under the number `form`. The record has its hash.
    pub async fn record_form(
        &self,
        caller: &Caller,
        patient: &str,
        scope: GrantScope,
        form: &str,
    ) -> Result<Submitted> {
        let (site, identifier) = (self.config.site_of(caller)?, self.input.for_consent(caller, patient).await?);
        let form = form_number(form)?;
        if scope.to_site == *site && scope.purpose != Purpose::Research {
            return Err(ConsentError::OwnSite(scope.to_site).into());
        }
        self.ledger.require_site(&scope.to_site)?;
        let terms = scope.terms(scope.end(validity_start(&self.clock)?)?)?;
        let hash = Hash::blake3(&[b"tessera/v1/consent-form\0", site.as_str().as_bytes(), b"\0", form.as_bytes()]);
        let suffix = message!(" to {} for {}, signed form {form}", scope.to_site, scope.purpose);
        let act = self.act(caller, Action::ConsentGranted, Some(patient), suffix);
        let consent =
            self.recorder.record(Some(&act), site, identifier, terms, |_, _| EvidenceProof::Form(hash)).await?;
        self.await_certified(consent, Awaited::Consent).await
    }

    /// Records a denial of all studies and purposes, for one site or for all. It lasts until the patient lifts it.
    /// Repeating the request returns the same denials.
    pub async fn opt_out(&self, caller: &Caller, patient: &str, against: Option<SiteId>) -> Result<OptedOut> {
        let (site, typed) = (self.config.site_of(caller)?, self.input.for_consent(caller, patient).await?);
        against.iter().try_for_each(|against| self.ledger.require_site(against))?;
        let suffix = message!(" against {}", against.as_ref().map_or("all sites", SiteId::as_str));
        let act = self.act(caller, Action::OptedOut, Some(patient), suffix);
        let grantee = against.map_or(Grantee::AllTreatingSites, |against| Grantee::Site(policy_site(&against)));
        let terms = ConsentTerms::new(ConsentDecision::Deny, grantee, StudyScope::All, PurposeScope::Any, None)?;
        // A holder reads consents only under the numbers that it knows, and never under this site's patient IDs.
        let mut numbers = self.input.person_wide(&typed)?;
        let is_local = numbers.is_empty();
        let first = if is_local { typed } else { numbers.remove(0) };
        let (denial, mut others) = (self.deny_once(Some(&act), site, first, &terms).await?, Vec::new());
        for number in numbers {
            others.push(self.deny_once(None, site, number, &terms).await?);
        }
        // The times of the last one in the ledger hold for all. One that waited for its key can be out of order.
        let mut submitted = self.await_certified(others.last().copied().unwrap_or(denial), Awaited::Consent).await?;
        for consent in std::iter::once(denial).chain(others.clone()) {
            if !submitted.is_certified {
                break;
            }
            let next = self.await_certified(consent, Awaited::Consent).await?;
            if !next.is_certified || next.index > submitted.index {
                submitted = next;
            }
        }
        if let Some(index) = submitted.index {
            submitted.times = self.deadlines.times(&submitted.consent, index).await?;
        }
        Ok(OptedOut { denial: Submitted { consent: denial, ..submitted }, others, is_local })
    }

    async fn deny_once(
        &self,
        act: Option<&Act<'_>>,
        site: &SiteId,
        under: Identifier,
        terms: &ConsentTerms,
    ) -> Result<ConsentId> {
        let _granting = self.granting.lock().await;
        if let Some(denial) = self.earlier_opt_out(site, &under, terms).await? {
            // After a wrong merge, it may be a second person who asks.
            let mut batch = audited(act, &denial)?;
            REPEATED_DENIALS.put(&self.store, &mut batch, &denial, &self.ledger.replica().size().0);
            self.audit.durable(self.store.submit(batch)?).await?;
            return Ok(denial);
        }
        let denial = self.recorder.record(act, site, under, terms.clone(), |_, _| EvidenceProof::Attestation).await?;
        self.changes.local_permission_change();
        Ok(denial)
    }

    pub(super) async fn earlier_opt_out(
        &self,
        site: &SiteId,
        under: &Identifier,
        terms: &ConsentTerms,
    ) -> Result<Option<ConsentId>> {
        let keys = match self.keys.for_reading_as(under, Caching::Store, Priority::Urgent).await {
            // This site has cached the keys that it wrote under.
            Err(SiteError::Keys(error)) if error.is_temporary() => self.keys.all_cached(under)?,
            keys => keys?,
        };
        // In this order, because a consent stops being pending once the ledger has it.
        let pending = self.records.pending_denials_under([under])?;
        let found = history::look_up(self.ledger.replica(), &keys)?.consents;
        let in_force = found.into_iter().filter(|found| found.revoked.is_none()).map(|found| found.details);
        for details in in_force.chain(pending).filter(|details| details.author == *site && details.terms == *terms) {
            if !self.records.is_revoked_here(&details.consent)? {
                return Ok(Some(details.consent));
            }
        }
        Ok(None)
    }
}
