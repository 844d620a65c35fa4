//! Findings that span features: duties without a usable account, overdue critical findings, and renumbered patients.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::SiteId;
use tessera_policy::Role;

use super::Site;
use crate::features::accounts::Account;
use crate::finding::Finding;
use crate::{Caller, Result, message};

/// Nobody else can administer, or approve research, exports and deletions.
const OFFICES: [Role; 3] = [Role::Administrator, Role::SecurityOfficer, Role::LegalOfficer];
const NAMED_MAX: usize = 10;

pub(super) fn listed(names: &BTreeSet<&str>) -> Option<String> {
    let more = (names.len() > NAMED_MAX).then_some("…");
    (!names.is_empty()).then(|| Vec::from_iter(names.iter().copied().take(NAMED_MAX).chain(more)).join(", "))
}

/// A site that never had such an account leaves the office to the node's operator.
fn vacant_office(accounts: &[Account], site: &SiteId, role: Role, was_given_up: bool) -> Option<Finding> {
    let holders = || accounts.iter().filter(|it| it.principal.site == *site && it.principal.roles.contains(&role));
    let says = match (listed(&holders().map(|it| it.principal.name.as_str()).collect()), role) {
        _ if holders().any(|it| !it.is_disabled) => return None,
        (Some(names), Role::Administrator) => message!("every administrator of {site} is disabled ({names})"),
        (Some(names), Role::SecurityOfficer) => message!("every security officer of {site} is disabled ({names})"),
        (Some(names), _) => {
            message!("every privacy officer of {site} is disabled ({names}), so approvals and reviews wait")
        }
        (None, _) if !was_given_up => return None,
        (None, Role::Administrator) => message!("{site} no longer has an administrator"),
        (None, Role::SecurityOfficer) => message!("{site} no longer has a security officer"),
        (None, _) => message!("{site} no longer has a privacy officer, so approvals and reviews wait"),
    };
    let remedy = "give that role to a successor, on the Users page or with `tessera user set`";
    Some(Finding::warning("duty.office", says).remedy(remedy).at(site))
}

impl Site {
    /// What a new HIS's patient IDs have left to do. It may block.
    pub fn renumbering_findings(&self) -> Result<Vec<Finding>> {
        let mut all = self.identity.review.reused_patient_ids(self.quality.standards.today()?)?;
        let now_ms = self.base.ports.runtime.monotonic().0;
        all.extend(self.consent.records.unmatched_denials(&self.identity.identities, now_ms)?);
        Ok(all)
    }

    /// The duties at the caller's sites whose account is missing, is disabled or lacks the role.
    pub fn vacant_duties(&self, caller: &Caller) -> Result<Vec<Finding>> {
        let (accounts, standards) = (self.users.accounts.list(caller)?, &self.quality.standards);
        let mut all = Vec::new();
        for site in self.base.config.site_ids().iter().filter(|site| caller.may_see(site.as_str())) {
            for role in OFFICES {
                all.extend(vacant_office(&accounts, site, role, self.users.accounts.was_given_up(site, role)?));
            }
            let (roster, hosting) = (standards.roster(site)?, standards.hosting(site)?);
            if let Some(names) = self.non_doctors(site, roster.value.experts().iter().map(|it| it.user.as_str()))? {
                let says = message!(
                    "experts on the roster of {site} lack an enabled doctor's account and get no cases ({names})"
                );
                let remedy = "give them one on the Users page, or replace them and their shifts on the Experts page";
                all.push(Finding::warning("duty.roster", says).remedy(remedy).at(site));
            }
            // Without any account, a requester is only a name.
            let responsible = hosting.value.entries.iter().filter(|_| self.users.accounts.exist());
            if let Some(names) = self.non_doctors(site, responsible.map(|it| it.responsible.as_str()))? {
                let says = message!(
                    "the doctor responsible for hosted reading at {site} lacks an enabled doctor's account ({names})"
                );
                let remedy = "name another on the Set-up page, because reports and critical findings are addressed to that doctor";
                all.push(Finding::warning("duty.hosting", says).remedy(remedy).at(site));
            }
        }
        Ok(all)
    }

    fn non_doctors<'a>(&self, site: &SiteId, users: impl Iterator<Item = &'a str>) -> Result<Option<String>> {
        let mut names = BTreeSet::new();
        for user in users {
            if self.exchange.consultations.experts.reading_role(site, user)?.is_none() {
                names.insert(user);
            }
        }
        Ok(listed(&names))
    }

    /// Counts by requesting site. The site that raised them and the one that runs the node see the count too.
    pub fn overdue_critical_findings(&self, caller: &Caller) -> Vec<Finding> {
        let (config, now, mut counts) = (&self.base.config, self.base.clock.now(), BTreeMap::<SiteId, usize>::new());
        let is_host = caller.site == config.default_site().id;
        let answers_for = |site: &SiteId| config.is_own(site) && (is_host || caller.may_see(site.as_str()));
        for case in self.exchange.consultations.book.in_progress() {
            for it in case.state.critical.iter().filter(|it| it.told.is_none() && now >= it.due) {
                if answers_for(case.state.owner()) || answers_for(&it.by.site) {
                    *counts.entry(case.state.owner().clone()).or_default() += 1;
                }
            }
        }
        for site in config.sites.iter().map(|it| &it.id).filter(|it| answers_for(it)) {
            match self.exchange.consultations.findings.overdue_at(site) {
                Ok(0) => {}
                Ok(count) => *counts.entry(site.clone()).or_default() += count,
                Err(error) => tracing::warn!(%error, "failed to count the overdue critical findings"),
            }
        }
        let finding = |(site, count): (SiteId, usize)| {
            let says = message!("{count} critical findings for {} are overdue", self.base.ledger.site_name(&site));
            Finding::warning("consultation.critical_overdue", says).remedy("telephone its doctor on duty now").at(&site)
        };
        counts.into_iter().map(finding).collect()
    }
}
