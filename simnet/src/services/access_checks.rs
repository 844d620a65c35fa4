//! What must hold when a holder allows a radiologist's request, judged from the ledger's text and the run's truth.

use tessera_consensus::LedgerSize;
use tessera_federation::machine::documents;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_site::Result;
use tessera_site::features::policy::PolicyDocument;

use super::Services;
use super::access::NO_RADIOLOGISTS;
use crate::journal::Promise;
use crate::truth::Door;

impl Services {
    /// The text of a document that is in force in a ledger of this size; empty for the default.
    fn text_in(&self, document: PolicyDocument, size: LedgerSize) -> Result<String> {
        let (state, subject) = (self.site.base.ledger.state(), document.subject(&self.caller().site));
        for number in (1..=documents::newest(state, &subject)?).rev() {
            if let Some(version) = documents::version(state, &subject, number)?.filter(|it| size.contains(it.index)) {
                return Ok(String::from_utf8_lossy(&version.text(state)?.unwrap_or_default()).into_owned());
            }
        }
        Ok(String::new())
    }

    /// Why a ledger of this size does not allow the request; `None` if it does.
    fn objection(&self, request: &RetrievalRequest, door: Door, size: LedgerSize) -> Result<Option<&'static str>> {
        let truth = &self.world.truth;
        if self.text_in(PolicyDocument::SiteRules, size)?.contains(NO_RADIOLOGISTS) {
            return Ok(Some("the site's rules forbid it"));
        }
        if request.break_glass.is_some() {
            let id = request.basis.encounter.as_ref().and_then(|named| named.rsplit(':').next()?.parse().ok());
            let case = id.map(|id| self.site.base.cases.get(&id)).transpose()?.flatten();
            return Ok(case.filter(|case| case.is_incoming).is_none().then_some("it has no record of the case"));
        }
        Ok(match () {
            () if !truth.is_closed_in(door, size) => None,
            () if request.basis.encounter.is_none() => Some("there is neither consent nor an encounter"),
            () if !self.text_in(PolicyDocument::AccessSettings, size)?.contains("encounter_access = true") => {
                Some("the federation has not approved encounter access")
            }
            () if truth.is_withdrawn_in(door, size) => Some("the patient has withdrawn consent"),
            () => None,
        })
    }

    /// A decision takes a while, and may rest on any certified size from `since` on.
    pub fn check_allowed(&self, request: &RetrievalRequest, door: Door, since: LedgerSize) -> Result<()> {
        let (ledger, mut objections) = (&self.site.base.ledger, Vec::new());
        for size in since.0..=ledger.replica().certified_size().0 {
            objections.push(self.objection(request, door, LedgerSize(size))?);
        }
        if let Some(why) = objections.into_iter().collect::<Option<Vec<_>>>().and_then(|mut all| all.pop()) {
            self.breach(
                Promise::HolderDecides,
                format!("opens patient {} to {}, though {why}", door.patient, door.requester),
            );
        }
        let is_stale = self.site.base.clock.freshness_ms().is_none_or(|age| age > ledger.domain().freshness_limit_ms);
        let event = match (request.break_glass.is_some(), is_stale) {
            (true, true) => "break-glass at a holder that is cut off",
            (true, false) => "opened by break-glass",
            (false, _) if self.world.truth.is_closed_in(door, since) => "opened by an encounter",
            (false, _) => "opened in an encounter, with consent",
        };
        self.world.journal.event(event, &[&self.host.bytes()]);
        Ok(())
    }

    /// At the end of a run, the policy that a site applies is the ledger's newest.
    pub(super) fn check_policy(&self) -> Result<()> {
        let (base, site) = (&self.site.base, self.caller().site);
        for (document, used) in PolicyDocument::all().zip(&base.policy.in_force(&site)?.versions) {
            if used.version != documents::newest(base.ledger.state(), &document.subject(&site))? {
                self.breach(
                    Promise::Liveness,
                    format!("still applies version {} of {}", used.version, document.name()),
                );
            }
        }
        Ok(())
    }
}
