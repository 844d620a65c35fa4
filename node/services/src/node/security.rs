//! Checks the node against the level-3 security profile, and passes on decisions about bulk exports.

use tessera_api::off_site::OffSiteStatus;
use tessera_api::security::{
    BulkExport, BulkExportDecision, ControlFinding, FlaggedUse, FlaggedUseApi, SecurityApi, SecurityControl,
    SecurityControls,
};
use tessera_api::{Error, Result};
use tessera_base::config::Config;
use tessera_base::time::rfc3339;
use tessera_policy::Uid;
use tessera_site::Caller;
use tessera_site::features::accounts::{self, ExportDecision, Work};

use super::{Context, Node};

const IDLE_MINUTES_MAX: u32 = 30;

fn met_if(control: SecurityControl, is_met: bool) -> ControlFinding {
    ControlFinding { control, is_met, names: Vec::new() }
}

fn unmet_by(control: SecurityControl, names: Vec<String>) -> ControlFinding {
    ControlFinding { control, is_met: names.is_empty(), names }
}

fn is_working(copy: &OffSiteStatus) -> bool {
    copy.copied_at.is_some()
        && !copy.is_behind
        && copy.failure.is_none()
        && copy.damaged_chunks + copy.missing_packs == 0
}

/// The controls as far as the configuration decides them. A running node also checks that its copies work.
pub fn configured_controls(config: &Config) -> Vec<ControlFinding> {
    let is_http_plain = config.http.listen.is_some() && config.http.tls_key.is_none();
    let is_portal_plain =
        config.portal.as_ref().is_some_and(|it| it.tls_key.is_none() && !it.listen.ip().is_loopback());
    let plain = [is_http_plain.then_some("[http]"), is_portal_plain.then_some("[portal]")];
    let is_prompt = config.people.idle_timeout_minutes.is_none_or(|minutes| minutes <= IDLE_MINUTES_MAX);
    vec![
        met_if(SecurityControl::Profile, config.is_level_3()),
        unmet_by(SecurityControl::Https, plain.into_iter().flatten().map(str::to_owned).collect()),
        met_if(SecurityControl::IdleTimeout, is_prompt),
        met_if(SecurityControl::KnownSenders, !config.dicom.accept_unknown_senders),
        met_if(SecurityControl::AuditCopy, config.audit_export.is_some()),
        met_if(SecurityControl::OffSite, !config.off_site.is_empty()),
    ]
}

fn shown(export: accounts::BulkExport, caller: &Caller) -> BulkExport {
    BulkExport {
        may_decide: export.may_be_decided_by(caller),
        id: export.id,
        user: export.user,
        kind: export.kind.into(),
        of_user: export.of_user,
        requested: rfc3339(export.requested.0),
        state: export.state.into(),
        until: rfc3339(export.until.0),
        studies: export.studies,
        decided_by: export.decided_by,
        reason: export.reason,
    }
}

impl Node {
    pub(super) fn controls(&self, caller: &Caller) -> tessera_site::Result<Vec<ControlFinding>> {
        let (site, config) = (&self.site, &self.config);
        let (gaps, mut items) = (site.users.tokens.account_gaps(caller)?, configured_controls(config));
        for item in items.iter_mut().filter(|it| it.is_met) {
            match item.control {
                SecurityControl::AuditCopy => item.is_met = self.audit_export.is_working(),
                SecurityControl::OffSite => {
                    let copies = tessera_member::off_site::status(&self.member).into_iter();
                    *item = unmet_by(item.control, copies.filter(|it| !is_working(it)).map(|it| it.name).collect());
                }
                _ => {}
            }
        }
        items.extend([
            unmet_by(SecurityControl::SecondFactor, gaps.without_authenticator),
            unmet_by(SecurityControl::Administrators, gaps.understaffed),
            unmet_by(SecurityControl::SeparateDuties, gaps.with_several_duties),
            unmet_by(SecurityControl::Tokens, gaps.powerful_tokens),
            met_if(SecurityControl::AuditDigest, config.is_level_3() && site.base.ledger.has_protocol_3()?),
        ]);
        Ok(items)
    }
}

impl SecurityApi for Context {
    fn security_controls(&self) -> Result<SecurityControls> {
        Ok(SecurityControls { items: self.node.controls(&self.caller)? })
    }

    fn list_bulk_exports(&self) -> Result<Vec<BulkExport>> {
        let exports = self.site().users.accounts.bulk_exports(&self.caller)?;
        Ok(exports.into_iter().map(|it| shown(it, &self.caller)).collect())
    }

    async fn decide_bulk_export(&self, id: String, body: BulkExportDecision) -> Result<BulkExport> {
        let BulkExportDecision { approve: is_approved, reason, studies, days } = body;
        let decision = ExportDecision { is_approved, reason, studies, days };
        Ok(shown(self.site().users.accounts.decide_export(&self.caller, &id, decision).await?, &self.caller))
    }

    async fn announce_export(&self, study: String) -> Result<()> {
        Uid::parse(&study).map_err(|error| Error::invalid("study", error))?;
        Ok(self.site().users.accounts.admit_study_export(&self.caller, &study).await?)
    }
}

impl FlaggedUseApi for Context {
    fn list_flagged_uses(&self) -> Result<Vec<FlaggedUse>> {
        let row = |it: accounts::FlaggedUse| {
            let mut row = FlaggedUse::default();
            [row.has_ingested, row.has_viewed, row.has_used_break_glass] =
                [Work::Ingest, Work::Viewing, Work::Emergency].map(|work| it.work.contains(&work));
            (row.first, row.last) = (rfc3339(it.first.0), rfc3339(it.last.0));
            (row.user, row.is_revoked) = (it.user, it.is_revoked);
            row
        };
        Ok(self.site().users.accounts.flagged_uses(&self.caller)?.into_iter().map(row).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_and_current_copy_meets_the_control() {
        let good = || OffSiteStatus { copied_at: Some(1), ..OffSiteStatus::default() };
        assert!(is_working(&good()));
        for copy in [
            OffSiteStatus::default(),
            OffSiteStatus { is_behind: true, ..good() },
            OffSiteStatus { failure: Some(String::new()), ..good() },
            OffSiteStatus { missing_packs: 1, ..good() },
        ] {
            assert!(!is_working(&copy), "{copy:?}");
        }
    }
}
