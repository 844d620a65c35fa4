//! What this node is and does, for the command line and the page.
//! Figures come from counters that are kept with every change, so asking costs nothing; only what lost its place and is
//! to be written again is looked through.
//! Not here: anything of a patient.

use tessera_consensus::kernel;
use tessera_consensus::wire::v1::Role;
use tessera_federation::machine;
use tessera_federation::wire::v2;
use tessera_site::catalogue::{self, Totals, copies};

use super::core::CoreHandle;
use super::{Member, locked, rfc3339};
use crate::archive::ingest::now_ms;
use crate::archive::{aside, flags, missed};
use crate::control::wire::{PeerShown, StatusDone};

/// Studies in reception that are counted.
const RECEIVING_MAX: usize = 100_000;
/// An idle core certifies every few seconds; after so long without it, something is wrong.
const CERTIFICATE_LATE_MS: u64 = 15_000;

impl Member {
    pub fn status(&self) -> anyhow::Result<StatusDone> {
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
        Ok(StatusDone {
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
            entries: self.entries_by_kind()?,
            warnings: self.warnings(&totals, progress.caught_up, freshness_ms, outbox_pending)?,
            volumes: self.operations.volumes(),
        })
    }

    /// What needs a person's attention, in sentences that say what goes on and what waits.
    fn warnings(
        &self,
        totals: &Totals,
        caught_up: bool,
        age_ms: Option<u64>,
        outbox_pending: u64,
    ) -> anyhow::Result<Vec<String>> {
        let mut warnings = self.operations.clock_warnings();
        warnings.extend(self.standing_sentence()?);
        warnings.extend(crate::accounts_marker::warning(self));
        let aside = totals.variants + totals.quarantined;
        if aside > 0 {
            warnings.push(format!(
                "{aside} objects are quarantined: list, release or discard them with `tessera quarantine`"
            ));
        }
        if let Err(error) = self.archive.pixels().check_room() {
            warnings.push(format!("{error}; the reserve is set by [archive] free_bytes_min. Reads continue"));
        }
        warnings.extend(self.archive.damage_sentences()?);
        if let Some(why) = self.seat_lost() {
            warnings.push(format!("this core node is no longer a voter ({why}): it neither votes nor signs"));
        }
        let core = self.replica.core()?;
        let settled = *self.settled.borrow();
        let is_left_out = core.member(&self.node).is_some() && settled.epoch == core.epoch() && !settled.votes;
        if is_left_out && self.seat_lost().is_none() {
            warnings.push(
                "the other core nodes moved on without this node: it follows the ledger until it has caught up. If \
                 this persists, run `tessera promote` here to make it a voter again"
                    .into(),
            );
        }
        warnings.extend(self.operations.statistics_warning());
        warnings.extend(aside::warnings(&**self.archive.engine(), &self.config.dicom)?);
        warnings.extend(self.operations.rejection_warning()?);
        warnings.extend(self.operations.identity_warning()?);
        warnings.extend(self.operations.access_warnings()?);
        warnings.extend(self.operations.recognition_warnings()?);
        warnings.extend(self.operations.consultation_warnings());
        warnings.extend(missed::warnings(&**self.archive.engine())?);
        warnings.extend(flags::warnings(&**self.archive.engine(), &self.config.dicom, now_ms())?);
        let raft_waits = self.core().as_ref().and_then(CoreHandle::waits_for_room);
        let raft_waits = raft_waits.map(|why| format!("until disk space is freed: {why}"));
        if let Some(why) = raft_waits.or_else(|| locked(&self.ledger_waits).clone()) {
            warnings.push(format!("ledger updates are paused {why}. Reads continue"));
        } else if let Some((here, all)) = *locked(&self.arriving) {
            warnings.push(format!(
                "downloading a ledger snapshot from other members ({here} of {all} entries): registration is paused; \
                 ingest continues"
            ));
        } else if !caught_up {
            warnings.push(
                "not caught up with the federation yet: registration is paused; ingest and reads continue".into(),
            );
        } else if let Some(age_ms) = age_ms.filter(|age_ms| *age_ms > CERTIFICATE_LATE_MS) {
            warnings.push(format!(
                "nothing was certified for {} s: the core is unreachable or has no quorum, so registration is paused \
                 ({outbox_pending} commands in the outbox will be submitted when it is back); ingest and reads \
                 continue",
                age_ms / 1000
            ));
        }
        warnings.extend(self.operations.submission_warnings());
        warnings.extend(self.relays_sentence()?);
        warnings.extend(self.divergence.get().cloned());
        warnings.extend(self.network.fault_warnings());
        warnings.extend(self.conviction_sentences()?);
        warnings.extend(self.operations.restore_warning()?);
        warnings.extend(self.operations.unreadable_warning()?);
        warnings.extend(self.operations.worker_warnings());
        Ok(warnings)
    }

    fn present_role(&self) -> anyhow::Result<Role> {
        Ok(kernel::node(self.replica.view(), &self.node)?.map_or(self.role, |record| record.role))
    }

    fn peers_shown(&self) -> anyhow::Result<Vec<PeerShown>> {
        let connected = self.peers().map(|peers| peers.connected()).unwrap_or_default();
        let nodes = kernel::nodes(self.replica.view())?;
        let shown = nodes.into_iter().filter(|node| node.is_active()).map(|node| {
            let id = node.join.node_id();
            PeerShown {
                node: id.short(),
                name: node.join.join.name.clone(),
                sites: node.join.join.sites.iter().map(|site| site.legal_name.clone()).collect(),
                site_ids: node.join.join.sites.iter().map(|site| site.id.to_string()).collect(),
                addresses: node.join.join.peer_addresses.clone(),
                role: format!("{:?}", node.role).to_lowercase(),
                connected: id == self.node || connected.contains(&id),
            }
        });
        Ok(shown.collect())
    }

    fn entries_by_kind(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let counts = machine::counts(self.replica.view())?;
        Ok(counts
            .into_iter()
            .map(|(kind, count)| (v2::kind_name(kind).unwrap_or("kernel").to_owned(), count))
            .collect())
    }
}
