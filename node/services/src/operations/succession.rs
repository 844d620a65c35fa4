//! Lists the sites' standings, and revokes a consent for a hospital that has left.

use tessera_api::Result;
use tessera_api::consent::ConsentDone;
use tessera_api::patients::SiteName;
use tessera_api::succession::{FormRevocation, SiteRow, SiteStandings, SiteState, SuccessionApi};
use tessera_consensus::kernel;
use tessera_policy::ConsentId;
use tessera_site::features::consent::RevokeConsent;
use tessera_site::ledger::{Ledger, SiteStanding};

use super::{Operations, parse_field};

fn standings(ledger: &Ledger) -> tessera_site::Result<SiteStandings> {
    let mut all = SiteStandings::default();
    for node in kernel::nodes(ledger.state())? {
        for site in node.sites() {
            let (standing, custodian) = match SiteStanding::at(&node, &site.id) {
                SiteStanding::Departed { .. } if !ledger.has_departed(&site.id)? => continue,
                SiteStanding::Departed { custodian } => (SiteState::Departed, custodian),
                SiteStanding::Retired { custodian } => (SiteState::Retired, Some(custodian)),
                SiteStanding::Suspended => (SiteState::Suspended, None),
                _ => (SiteState::Active, None),
            };
            let mut row = SiteRow::default();
            (row.site, row.name) = (site.id.to_string(), ledger.name_or(&site.id, &site.legal_name));
            (row.node, row.standing) = (node.join.join.name.clone(), standing);
            row.custodian = custodian.map(String::from);
            row.moved_from = ledger.last_move(&site.id)?.map(|(from, _)| ledger.node_name(&from));
            all.sites.push(row);
        }
    }
    all.sites.sort_by(|one, other| one.site.cmp(&other.site));
    Ok(all)
}

impl SuccessionApi for Operations {
    fn site_standings(&self) -> Result<SiteStandings> {
        self.answer(standings(&self.site.base.ledger))
    }

    fn inactive_sites(&self) -> Result<Vec<SiteName>> {
        let (own, mut rows) = (self.caller().site, self.site_standings()?.sites);
        rows.retain(|it| it.standing != SiteState::Active);
        let named =
            |it: SiteRow| SiteName { is_own: it.site == own.as_str(), id: it.site, name: it.name, telephone: None };
        Ok(rows.into_iter().map(named).collect())
    }

    async fn revoke_on_form(&self, id: String, body: FormRevocation) -> Result<ConsentDone> {
        let consent = parse_field::<ConsentId>("id", &id)?;
        let request = RevokeConsent { consent, patient: Some(self.patient(&body.patient)) };
        let revoked = self.site.consent.consents.revoke_on_form(&self.caller(), request, &body.form).await;
        Ok(self.revocation_shown(consent, self.answer(revoked)?))
    }
}
