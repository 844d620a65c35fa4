//! Finds what has stopped at this node's sites because the directory lacks a group or a site.

use std::collections::BTreeSet;

use tessera_clinical::directory::group_label;
use tessera_federation::machine::contracts::contracts_of;

use super::Site;
use crate::finding::Finding;
use crate::{Result, message};

const NAMED_MAX: usize = 10;

impl Site {
    /// A document that cannot be loaded is left to its own finding. It may block.
    pub fn group_findings(&self) -> Result<Vec<Finding>> {
        let (base, standards, directory) = (&self.base, &self.quality.standards, self.base.ledger.directory()?);
        let (mut named, mut findings) = (BTreeSet::<String>::new(), Vec::new());
        if let Ok(catalogue) = standards.catalogue() {
            named.extend(catalogue.value.items().iter().flat_map(|it| it.groups.clone()));
        }
        for site in &base.config.site_ids() {
            named.extend(standards.preferred_groups(site)?);
            if let Ok(policy) = base.policy.in_force(site) {
                named.extend(policy.missing_groups.iter().cloned());
                if policy.has_group_rules()
                    && directory.get(site).is_none()
                    && base.ledger.hospitals()?.iter().any(|it| it.id == *site)
                {
                    let name = base.ledger.site_name(site);
                    let text = message!(
                        "the directory omits {name}, so the rules for groups restrict its sharing; add its row"
                    );
                    findings.push(Finding::error("groups.unlisted", text).at(site));
                }
            }
            let contracts = contracts_of(base.ledger.state(), site)?;
            if contracts.iter().any(|it| base.clock.now() <= it.terms.not_after && !directory.binds(&it.terms, site)) {
                let name = base.ledger.site_name(site);
                let text = message!(
                    "a contract has stopped for {name}, which is no longer in its group; correct the directory, or \
                     replace the contract"
                );
                findings.push(Finding::warning("groups.contract", text).at(site));
            }
        }
        let listed = if named.is_empty() { BTreeSet::new() } else { directory.groups() };
        let names = Vec::from_iter(named.difference(&listed).take(NAMED_MAX).map(|it| group_label(it))).join(", ");
        if !names.is_empty() {
            let text = message!(
                "the directory lacks {names}, so what rests on those groups has stopped; list them again, or take \
                 them out of the rules, the access settings, the catalogue and the hosting"
            );
            findings.push(Finding::error("groups.missing", text));
        }
        Ok(findings)
    }
}
