//! What this node is and does, for the command line and the page.
//! Figures come from counters that are kept with every change, so asking costs nothing; only what lost its place and is
//! to be written again is looked through.
//! Not here: anything of a patient.

use std::collections::BTreeMap;

use tessera_consensus::kernel;
use tessera_consensus::wire::v1::Role;
use tessera_federation::machine;
use tessera_federation::wire::v2;
use tessera_site::catalogue::{self, Totals, copies};

use super::core::CoreHandle;
use super::{Member, locked, rfc3339};
use crate::adapters::monotonic;
use crate::archive::ingest::now_ms;
use crate::archive::{aside, flags, missed};
use crate::control::wire::{PeerShown, StatusDone};
use crate::monitoring::warnings::Warnings;

/// Studies in reception that are counted.
const RECEIVING_MAX: usize = 100_000;
/// An idle core certifies every few seconds; after so long without it, something is wrong.
pub const CERTIFICATE_LATE_MS: u64 = 15_000;

impl Member {
    pub fn status(&self) -> anyhow::Result<StatusDone> {
        Ok(self.status_and_warning_counts()?.0)
    }

    pub fn status_and_warning_counts(&self) -> anyhow::Result<(StatusDone, BTreeMap<&'static str, usize>)> {
        let engine = &**self.archive.engine();
        let totals = catalogue::totals(engine)?;
        let progress = self.ledger().progress();
        // In this order, because a study is closed in the write that queues its command: both are never zero too early.
        let receiving = catalogue::receiving(engine, RECEIVING_MAX)?.len() as u64;
        // A registration's outcome queues its study for assessment, which then queues a command.
        let is_assessed = || catalogue::changed_after(engine, "", 1).map(|studies| studies.is_empty());
        let (before, commands) = (is_assessed()?, self.site.pending_commands()?);
        let is_due = receiving == 0 && !(before && is_assessed()?) && !self.ledger().is_observer();
        let outbox_pending = commands.max(u64::from(is_due && self.ledger().has_protocol_2()?));
        let certified_at = self.ledger().certified_at().map(|time| rfc3339(time.0));
        let freshness_ms = self.site.base.clock.freshness_ms();
        let warnings = self.warnings(&totals, progress.caught_up, freshness_ms, outbox_pending)?;
        let status = StatusDone {
            name: self.config.name.clone(),
            node: self.node.to_string(),
            role: format!("{:?}", self.present_role()?).to_lowercase(),
            sites: self.config.site.iter().map(|site| site.legal_name.clone()).collect(),
            federation: self.replica.genesis().name.clone(),
            federation_id: self.replica.federation().to_string(),
            ledger_size: self.replica.size().0,
            certified_size: progress.certified_size,
            kept_from: self.replica.kept().entries.0,
            certified_at,
            freshness_ms,
            state_digest: self.replica.checkpoint()?.digest.to_string(),
            leader: self.core().and_then(|core| core.leader()),
            outbox_pending,
            studies: totals.studies,
            objects: totals.objects,
            bytes: totals.bytes,
            receiving,
            quarantined: totals.quarantined + totals.variants,
            copies: copies::complete(engine)?,
            peers: self.peers_shown()?,
            relays: self.relays_shown()?,
            carried: self.carried_shown(),
            lookup_budget: self.operations.lookup_budget()?,
            harvests: self.harvests.list()?,
            entries: self.entries_by_kind()?,
            warnings: warnings.sentences,
            volumes: self.operations.volumes(),
        };
        Ok((status, warnings.counts))
    }

    /// What needs a person's attention, in sentences that say what goes on and what waits.
    fn warnings(
        &self,
        totals: &Totals,
        caught_up: bool,
        age_ms: Option<u64>,
        outbox_pending: u64,
    ) -> anyhow::Result<Warnings> {
        let (mut warnings, operations, engine) = (Warnings::default(), &self.operations, &**self.archive.engine());
        warnings.add("clock", operations.clock_warnings());
        warnings.add("membership", self.standing_sentence()?);
        warnings.add("accounts", crate::accounts_marker::warning(self));
        let aside = totals.variants + totals.quarantined;
        let quarantined =
            format!("{aside} objects are quarantined: list, release or discard them with `tessera quarantine`");
        warnings.add("quarantine", (aside > 0).then_some(quarantined));
        let full = self.archive.pixels().check_room().err();
        warnings.add(
            "disk",
            full.map(|it| format!("{it}; the reserve is set by [archive] free_bytes_min. Reads continue")),
        );
        warnings.add("damage", self.archive.damage_sentences()?);
        warnings.add("core", self.seat_warning()?);
        warnings.add("core", self.monitoring.voters.warnings(self)?);
        warnings.add("records", operations.statistics_warning());
        warnings.add("quarantine", aside::warnings(engine, &self.config.dicom)?);
        warnings.add("registration", operations.rejection_warning()?);
        warnings.add("identity", operations.identity_warning()?);
        warnings.add("access", operations.access_warnings()?);
        warnings.add("recognition", operations.recognition_warnings()?);
        warnings.add("consultation", operations.consultation_warnings());
        warnings.add("harvest", self.harvests.warnings()?);
        warnings.add("transfer", operations.queue.warning());
        warnings.add("portal", self.portal.links.warning());
        warnings.add("hl7", self.hl7.warnings());
        warnings.add("damage", missed::warnings(engine)?);
        warnings.add("character_set", flags::warnings(engine, &self.archive.devices().all(), now_ms())?);
        warnings.add("ledger", self.ledger_warning(caught_up, age_ms, outbox_pending));
        warnings.add("registration", operations.submission_warnings());
        warnings.add("lookup_budget", operations.lookup_budget_warnings()?);
        warnings.add("relay", self.relays_sentence()?);
        warnings.add("address", self.address_warning()?);
        warnings.add("divergence", self.divergence.get().cloned());
        warnings.add("divergence", self.disagreement.get(self.replica.certified_size().0, monotonic().0));
        warnings.add("peer_fault", self.network.fault_warnings());
        warnings.add("peer_fault", self.conviction_sentences()?);
        warnings.add("restore", operations.restore_warning()?);
        warnings.add("records", operations.unreadable_warning()?);
        warnings.add("backup", crate::backup::schedule::warning(&self.home));
        warnings.add("worker", operations.worker_warnings());
        warnings.add("audit_export", self.monitoring.audit_export.warning(self)?);
        Ok(warnings)
    }

    fn seat_warning(&self) -> anyhow::Result<Option<String>> {
        if let Some(why) = self.seat_lost() {
            return Ok(Some(format!("this core node is no longer a voter ({why}): it neither votes nor signs")));
        }
        let (core, settled) = (self.replica.core()?, *self.settled.borrow());
        let is_left_out = core.member(&self.node).is_some() && settled.epoch == core.epoch() && !settled.votes;
        Ok(is_left_out.then(|| {
            "the other core nodes moved on without this node: it follows the ledger until it has caught up. If this \
             persists, run `tessera promote` here to make it a voter again"
                .into()
        }))
    }

    /// Until when this node applies no new entries, if it has stopped.
    pub fn ledger_pause(&self) -> Option<String> {
        let raft_waits = self.core().as_ref().and_then(CoreHandle::waits_for_room);
        let raft_waits = raft_waits.map(|why| format!("until disk space is freed: {why}"));
        raft_waits.or_else(|| self.ledger_waits.get(monotonic().0))
    }

    fn ledger_warning(&self, caught_up: bool, age_ms: Option<u64>, outbox_pending: u64) -> Option<String> {
        if let Some(why) = self.ledger_pause() {
            Some(format!("ledger updates are paused {why}. Reads continue"))
        } else if let Some((here, all)) = *locked(&self.arriving) {
            Some(format!(
                "downloading a ledger snapshot from other members ({here} of {all} entries): registration is paused; \
                 ingest continues"
            ))
        } else if !caught_up {
            Some("not caught up with the federation yet: registration is paused; ingest and reads continue".into())
        } else {
            let age_s = age_ms.filter(|age_ms| *age_ms > CERTIFICATE_LATE_MS)? / 1000;
            Some(format!(
                "nothing was certified for {age_s} s: the core is unreachable or has no quorum, so registration is \
                 paused ({outbox_pending} commands in the outbox will be submitted when it is back); ingest and reads \
                 continue"
            ))
        }
    }

    fn present_role(&self) -> anyhow::Result<Role> {
        Ok(kernel::node(self.replica.view(), &self.node)?.map_or(self.role, |record| record.role))
    }

    fn peers_shown(&self) -> anyhow::Result<Vec<PeerShown>> {
        let connected = self.peers().map(|peers| peers.connected()).unwrap_or_default();
        let nodes = kernel::nodes(self.replica.view())?;
        let shown = nodes.into_iter().filter(|node| node.is_active()).map(|node| {
            let id = node.join.node_id();
            Ok(PeerShown {
                node: id.short(),
                name: node.join.join.name.clone(),
                sites: node.join.join.sites.iter().map(|site| site.legal_name.clone()).collect(),
                site_ids: node.join.join.sites.iter().map(|site| site.id.to_string()).collect(),
                addresses: self.peer_addresses(&node)?,
                role: format!("{:?}", node.role).to_lowercase(),
                connected: id == self.node || connected.contains(&id),
            })
        });
        shown.collect()
    }

    fn entries_by_kind(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let counts = machine::counts(self.replica.view())?;
        Ok(counts
            .into_iter()
            .map(|(kind, count)| (v2::kind_name(kind).unwrap_or("kernel").to_owned(), count))
            .collect())
    }
}
