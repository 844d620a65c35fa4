//! What this node is and does, for the command line and the page.
//! Figures come from counters that are kept with every change, so asking costs nothing; only what lost its place and is
//! to be written again is looked through.
//! Not here: anything of a patient.

use std::collections::BTreeMap;

use tessera_api::status::{StatusApi, StatusDone};
use tessera_base::time::rfc3339;
use tessera_site::catalogue::{self, copies};
use tessera_site::finding::Finding;
use tessera_site::text::English;
use tessera_site::{Caller, message};

use super::{Context, Node};
use crate::checks::Report;

impl StatusApi for Context {
    fn status(&self) -> tessera_api::Result<StatusDone> {
        Ok(self.node.status_for(&self.caller)?)
    }
}

impl Node {
    /// The status without the harvests and studies of sites that the caller must not see.
    pub(super) fn status_for(&self, caller: &Caller) -> anyhow::Result<StatusDone> {
        Ok(self.status_and_report(caller, false)?.0)
    }

    pub(super) fn may_show(&self, caller: &Caller, finding: &Finding) -> bool {
        let base = &self.site.base;
        let is_siblings_study = |word: &str| {
            let study = catalogue::study(base.catalogue.view(), word.trim_matches('.'));
            study.is_ok_and(|it| it.is_some_and(|it| !caller.may_see(&it.site)))
        };
        let words = finding.message.as_str().split(|c: char| !c.is_ascii_digit() && c != '.');
        !base.config.hides_sites_from(caller)
            || (finding.site.as_ref().is_none_or(|site| caller.may_see(site.as_str()))
                && !words.filter(|word| word.contains('.')).any(is_siblings_study))
    }

    pub fn status(&self) -> anyhow::Result<StatusDone> {
        Ok(self.status_and_warning_counts()?.0)
    }

    pub fn status_and_warning_counts(&self) -> anyhow::Result<(StatusDone, BTreeMap<&'static str, usize>)> {
        let (status, report) = self.status_and_report(&self.operations.caller(), false)?;
        Ok((status, report.counts_by_kind()))
    }

    pub(super) fn status_and_report(
        &self,
        caller: &Caller,
        names_accounts: bool,
    ) -> anyhow::Result<(StatusDone, Report)> {
        let mut status = self.status_figures()?;
        let (config, mut on_whole_node) = (&self.site.base.config, 0);
        if config.hides_sites_from(caller) {
            // The site that runs the node must not take it for healthy.
            if caller.site == config.default_site().id {
                on_whole_node = self.health_report(&self.operations.caller(), &status, false).findings.len();
            }
            status.queues.clear();
            status.harvests.retain(|it| caller.may_see(&it.site));
        }
        let mut report = self.health_report(caller, &status, names_accounts);
        let hidden = on_whole_node.saturating_sub(report.findings.len());
        let says = message!("{hidden} more findings may concern other sites of this node; `tessera doctor` shows them");
        report.warn("other_sites", || Ok((hidden > 0).then_some(says)));
        status.findings = report.findings.iter().map(|(_, it)| it.clone().into()).collect();
        status.coded_warnings = status.findings.iter().map(|it| it.text.clone()).collect();
        status.warnings = status.coded_warnings.clone().english();
        Ok((status, report))
    }

    fn status_figures(&self) -> anyhow::Result<StatusDone> {
        let engine = &**self.archive.engine();
        let totals = catalogue::totals(engine)?;
        let progress = self.member.ledger().progress();
        // In this order, because a study is closed in the write that queues its command: both are never zero too early.
        let receiving = self.site.base.catalogue.open_studies()?;
        // A registration's outcome queues its study for assessment, which then queues a command.
        let is_assessed = || catalogue::changed_after(engine, "", 1).map(|studies| studies.is_empty());
        let (before, commands) = (is_assessed()?, self.site.pending_commands()?);
        let is_due = receiving == 0 && !(before && is_assessed()?) && !self.member.ledger().is_observer();
        let outbox_pending = commands.max(u64::from(is_due && self.member.ledger().has_protocol_2()?));
        let certified_at = self.member.ledger().certified_at().map(|time| rfc3339(time.0));
        let freshness_ms = self.site.base.clock.freshness_ms();
        Ok(StatusDone {
            name: self.config.name.clone(),
            node: self.member.node.to_string(),
            role: self.member.present_role()?.into(),
            sites: self
                .config
                .site
                .iter()
                .filter(|site| self.site.base.config.is_own(&site.id))
                .map(|site| self.site.base.ledger.name_or(&site.id, &site.legal_name))
                .collect(),
            federation: self.member.replica.genesis().name.clone(),
            federation_id: self.member.replica.federation().to_string(),
            ledger_size: self.member.replica.size().0,
            certified_size: progress.certified_size,
            kept_from: self.member.replica.kept().entries.0,
            certified_at,
            freshness_ms,
            state_digest: self.member.replica.checkpoint()?.digest.to_string(),
            leader: self.member.core().and_then(|core| core.leader()),
            outbox_pending,
            studies: totals.studies,
            objects: totals.objects,
            bytes: totals.bytes,
            receiving,
            quarantined: totals.quarantined + totals.variants,
            copies: copies::complete(engine)?,
            compression: tessera_member::internal::compression_if_counted(&self.member)?,
            off_site: tessera_member::off_site::status(&self.member),
            standbys: self.standbys.list(),
            peers: self.member.peers_shown()?,
            relays: self.member.relays_shown()?,
            carried: self.member.carried_shown(),
            lookup_budget: self.operations.lookup_budget()?,
            index_keys: tessera_member::index_keys::status(&self.member)?,
            backlog: self.operations.backlog_progress()?,
            harvests: self.harvests.list()?,
            queues: self.operations.delivery_queues()?,
            entries: self.member.entries_by_kind()?,
            volumes: self.operations.volumes(),
            ..StatusDone::default()
        })
    }
}
