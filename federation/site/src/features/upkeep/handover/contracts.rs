//! Finds the sites that consulted each other on one node, and have had no contract since a move parted them.

use std::collections::BTreeSet;

use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::machine::contracts::contracts_naming;
use tessera_policy::Purpose;

use super::Handover;
use crate::features::consultation::consulting_pairs;
use crate::finding::Finding;
use crate::{Result, message};

impl Handover {
    pub(super) fn missing_contracts(&self) -> Result<Vec<Finding>> {
        let mut has_moves = self.catalogue.has_moved_sites();
        for site in &self.config.sites {
            has_moves |= self.ledger.last_move(&site.id)?.is_some();
        }
        let (pairs, mut all) = (if has_moves { consulting_pairs(&self.store)? } else { BTreeSet::new() }, Vec::new());
        for (own, other) in pairs.iter().filter(|(own, other)| self.config.is_own(own) && !self.config.is_own(other)) {
            if self.were_parted([own, other])? && !self.have_agreed(own, other)? {
                let with = format!("--with {own} --with {other}");
                let text = message!(
                    "{own} and {other} no longer share a node, so their cases and hosted reading wait for a contract: \
                     run `tessera contract propose {with} --purpose consultation --hours 72` here, then \
                     `tessera contract agree` at the other node"
                );
                all.push(Finding::error("handover.needs_contract", text).at(own));
            }
        }
        Ok(all)
    }

    fn were_parted(&self, sites: [&SiteId; 2]) -> Result<bool> {
        let mut were_parted = false;
        for site in sites {
            if self.ledger.is_closed(site)? {
                return Ok(false);
            }
            if let Some((_, moved)) = self.ledger.last_move(site)? {
                were_parted |= self.ledger.shared_node_at(sites, LedgerIndex(moved.index.0.saturating_sub(1)))?;
            }
        }
        Ok(were_parted)
    }

    /// A contract or proposal that was ended counts, because that was their decision.
    fn have_agreed(&self, own: &SiteId, other: &SiteId) -> Result<bool> {
        let mut all = contracts_naming(self.ledger.state(), std::slice::from_ref(own))?;
        all.retain(|it| it.terms.parties.contains(other) && it.terms.covers(Purpose::Consultation));
        Ok(all.iter().any(|it| it.ended.is_some() || it.holds_since().is_some()))
    }
}
