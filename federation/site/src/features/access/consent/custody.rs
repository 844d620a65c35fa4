//! The consents of a hospital that has moved or left. A custodian revokes the latter's on the patient's signed form.

use tessera_consensus::SiteId;
use tessera_consensus::kernel::{self, Standing};
use tessera_federation::{history, machine};
use tessera_policy::ConsentId;

use super::act::audited;
use super::desk::form_number;
use super::recorder::revocation_draft;
use super::terms::is_denial;
use super::{ConsentError, Consents, RevokeConsent, Revoked};
use crate::features::audit::Action;
use crate::store::journal::wire::Kind;
use crate::{Caller, InputError, Result, message};

impl Consents {
    /// The ledger does not know a denial's site, and so would let the old node lift it until it is assigned.
    pub(super) fn refuse_moved_denial(&self, consent: &ConsentId) -> Result<()> {
        let has_moves =
            kernel::node(self.ledger.state(), &self.ledger.node())?.is_some_and(|it| !it.succession.moves.is_empty());
        let Some(under) = self.records.recorded_under(consent)?.filter(|_| has_moves) else { return Ok(()) };
        let pending = self.records.pending(consent)?.map(|it| it.details);
        let found = history::consents(self.ledger.replica(), &self.keys.all_cached(&under)?)?.consents;
        let mut all = found.into_iter().map(|it| it.details).chain(pending);
        let denial = all.find(|it| it.consent == *consent && is_denial(&it.terms));
        denial.map_or(Ok(()), |it| self.ledger.require_own_site(&it.author))
    }

    /// The removed node that recorded a consent, unless an active one can revoke it.
    fn departed_owner(&self, consent: &ConsentId) -> Result<Option<kernel::NodeRecord>> {
        let state = self.ledger.state();
        let Some(known) = machine::consent(state, consent)? else { return Ok(None) };
        let Some(owner) = kernel::node(state, &known.node)?.filter(|it| it.standing == Standing::Removed) else {
            return Ok(None);
        };
        for node in kernel::nodes(state)?.iter().filter(|it| it.is_active()) {
            if machine::may_change(state, node, &known.node)? {
                return Ok(None);
            }
        }
        Ok(Some(owner))
    }

    /// The site whose staff can revoke a consent of `author`. `None` if that has left and has no custodian.
    pub fn revoking_site(&self, consent: &ConsentId, author: &SiteId) -> Result<Option<SiteId>> {
        match self.departed_owner(consent)?.map_or_else(|| Some(author.clone()), |it| it.succession.custodian) {
            Some(site) if !self.ledger.has_departed(&site)? => self.ledger.acting_site(&site).map(Some),
            _ => Ok(None),
        }
    }

    /// What the caller lacks to revoke a consent of a removed node. `None` for any other consent, and if the hospital
    /// has returned with a node that can revoke it.
    pub fn custody(&self, caller: &Caller, consent: &ConsentId) -> Result<Option<InputError>> {
        let Some(owner) = self.departed_owner(consent)? else { return Ok(None) };
        let custodian = match owner.succession.custodian {
            Some(site) if !self.ledger.has_departed(&site)? => site,
            _ => return Ok(Some(InputError::NoCustodian(owner.join.join.name))),
        };
        let acting = self.ledger.acting_site(&custodian)?;
        Ok(Some(match caller.may_see(acting.as_str()) && !self.ledger.omits_own_site(&custodian)? {
            true => InputError::FormRequired,
            false => InputError::InCustody(self.ledger.site_name(&acting)),
        }))
    }

    /// Revokes a consent on the form that this site keeps under the number `form`, which the audit trail records.
    /// A consent that is in nobody's custody needs no form, and is revoked as usual.
    pub async fn revoke_on_form(&self, caller: &Caller, request: RevokeConsent, form: &str) -> Result<Revoked> {
        self.config.site_of(caller)?;
        let (consent, form) = (request.consent, form_number(form)?);
        match self.custody(caller, &consent)? {
            Some(InputError::FormRequired) => {}
            Some(refusal) => return Err(refusal.into()),
            None => return self.revoke(caller, request).await,
        }
        // The form must be that of the patient whose consent it is.
        let patient = request.patient.as_deref().ok_or(ConsentError::PatientRequired)?;
        if self.list(caller, patient).await?.iter().all(|it| it.details.consent != consent) {
            return Err(ConsentError::NoSuchDenial.into());
        }
        let act =
            self.act(caller, Action::ConsentRevoked, Some(patient), message!(" as custodian, signed form {form}"));
        if machine::consent(self.ledger.state(), &consent)?.is_some_and(|it| it.revoked.is_none()) {
            let mut batch = audited(Some(&act), &consent)?;
            self.store.restrict(&mut batch, Kind::CustodyRevocation, consent.as_bytes(), &consent);
            self.revoke_with(batch, &consent, vec![revocation_draft(consent)]).await?;
        }
        act.finish(&consent).await;
        self.await_revocation(caller, &request).await
    }
}
