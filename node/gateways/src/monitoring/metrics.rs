//! Collects the metrics. A label holds a word of this program or a node's name, never anything from a patient, a user
//! or a request.

use std::collections::BTreeMap;

use tessera_api::status::{LookupBudgetShown, StatusDone};
use tessera_base::exposition::Exposition;
use tessera_member::Member;
use tessera_member::backup::schedule::{self, BackupState};
use tessera_services::Node;
use tessera_storage::rocks::EngineOptions;

use super::{Traffic, health};

/// Blocks for the disk.
pub fn collect(node: &Node, traffic: &Traffic, started_ms: u64, is_stopping: bool) -> anyhow::Result<String> {
    let member = &*node.member;
    let ((status, warnings), mut out) = (node.status_and_warning_counts()?, Exposition::default());
    out.family("gauge", "node_info", "The node's name, its role and the program's version.");
    let info = [("name", status.name.as_str()), ("role", status.role.into()), ("version", env!("CARGO_PKG_VERSION"))];
    out.sample("node_info", &info, 1);
    out.gauge("start_time_seconds", "When the node started, in Unix time.", started_ms / 1000);
    let checks = health::checks(member, is_stopping).map(|check| (check.name, u8::from(check.passes)));
    out.by("check", "ready", "Whether a readiness check passes.", checks);
    out.by("kind", "warnings", "Warnings that the status shows.", warnings);
    findings(&mut out, &status);
    let panics = member.site.supervisor.panics().iter().map(|panics| panics.count).sum::<u64>();
    out.counter("worker_crashes_total", "Crashes of background tasks.", panics);
    federation(&mut out, &status);
    if let Some(budget) = &status.lookup_budget {
        lookup_budget(&mut out, budget);
    }
    archive(&mut out, &status);
    disks(&mut out, member);
    backups(&mut out, member);
    tessera_member::off_site::write_metrics(&status.off_site, &mut out);
    tessera_member::standby::write_metrics(&status.standbys, &mut out);
    member.voters.write(member, &mut out)?;
    node.audit_export.write(member, &mut out)?;
    traffic.write(&mut out);
    node.http_capacity.write_metrics(&mut out);
    tessera_services::transfers::write_metrics(&node.site.transfer_queue, &mut out);
    node.hl7.write_metrics(member.site.orders.open_count(), &mut out);
    Ok(out.0)
}

fn findings(out: &mut Exposition, status: &StatusDone) {
    // One series always exists, so that a healthy node differs from one that is not scraped.
    let mut counts = BTreeMap::from([(("check.failed", "error"), 0_usize)]);
    for finding in &status.findings {
        *counts.entry((finding.code.as_str(), finding.severity.into())).or_default() += 1;
    }
    out.family("gauge", "findings", "Findings of the node's checks.");
    for ((code, level), count) in counts {
        out.sample("findings", &[("code", code), ("level", level)], count);
    }
}

fn federation(out: &mut Exposition, status: &StatusDone) {
    out.gauge("ledger_entries", "Entries in this node's replica.", status.ledger_size);
    out.gauge("ledger_certified_entries", "Entries that the core has certified.", status.certified_size);
    let age = status.freshness_ms.map_or_else(|| "+Inf".to_owned(), |ms| (ms as f64 / 1e3).to_string());
    out.gauge("ledger_freshness_seconds", "Age of the newest certified state; +Inf if it is unknown.", age);
    out.gauge("outbox_commands", "Commands that await certification.", status.outbox_pending);
    let others = || status.peers.iter().filter(|peer| peer.name != status.name);
    out.gauge("peers", "Other active nodes of the federation.", others().count());
    out.gauge("peers_connected", "Other nodes with an open connection.", others().filter(|it| it.connected).count());
}

fn lookup_budget(out: &mut Exposition, budget: &LookupBudgetShown) {
    let pools = [("live", &budget.live), ("backfill", &budget.backfill), ("reserve", &budget.reserve)];
    let (used, allowed) = (pools.map(|(name, pool)| (name, pool.used)), pools.map(|(name, pool)| (name, pool.allowed)));
    out.by("pool", "lookup_budget_used_keys", "Identifier keys used today.", used);
    out.by("pool", "lookup_budget_allowed_keys", "Identifier keys allowed today.", allowed);
    out.counter("lookup_budget_refusals_total", "Key requests of live work that the budget refused.", budget.refusals);
}

fn archive(out: &mut Exposition, status: &StatusDone) {
    out.gauge("archive_studies", "Studies in the archive.", status.studies);
    out.gauge("archive_objects", "DICOM objects in the archive.", status.objects);
    out.gauge("archive_bytes", "Size of the archive's objects.", status.bytes);
    out.gauge("archive_receiving_studies", "Studies that are arriving or await registration.", status.receiving);
    out.gauge("archive_quarantined_objects", "Objects in quarantine.", status.quarantined);
    out.gauge("archive_working_copies", "Working copies of other sites' studies.", status.copies);
    status.compression.iter().for_each(|it| tessera_member::backup::compression::write_metrics(it, out));
}

fn storage(out: &mut Exposition, member: &Member) {
    let (archive, keys) = (&member.archive, tessera_member::backup::keys::warning(&member.home, &member.secrets.site));
    out.flag("key_file_failing", "Whether a key file is missing or has changed.", keys.is_some());
    out.gauge(
        "archive_damaged_studies",
        "Studies with unreadable images, up to 1000.",
        archive.damaged_studies().len() as u64,
    );
    out.flag(
        "archive_scrub_late",
        "Whether the damage check will miss its deadline.",
        archive.scrub_warning().is_some(),
    );
    out.gauge(
        "tiers_evicted_bytes",
        "Size of the packs that are only in continuous copies.",
        archive.pixels().space().evicted_bytes,
    );
    tessera_member::images::write_metrics(archive, out);
    out.gauge("tiers_cache_bytes", "Size of the cache of evicted images.", archive.cold().cached_bytes());
    out.flag("tiers_failing", "Whether evicting or reading back images fails.", !archive.cold().warnings().is_empty());
}

fn backups(out: &mut Exposition, member: &Member) {
    storage(out, member);
    let BackupState { last_success, failure, .. } = schedule::state(&member.home);
    if member.config.backup.is_some() || last_success.is_some() {
        let help = "When the last successful backup began, in Unix time; 0 if there was none.";
        out.gauge("backup_last_success_timestamp_seconds", help, last_success.unwrap_or(0));
        out.flag("backup_failing", "Whether the last backup failed.", failure.is_some());
    }
}

fn disks(out: &mut Exposition, member: &Member) {
    let (home, reserve) = (&member.home, EngineOptions::default().reserve_bytes);
    let volumes = [
        ("images", home.pixels(), member.config.archive.free_bytes_min.max(reserve)),
        ("database", home.database(), reserve),
        ("ledger", home.ledger(member.replica.federation()), reserve),
    ];
    let measured: Vec<(&str, [u64; 3])> = volumes
        .into_iter()
        .filter_map(|(volume, path, reserve)| {
            let disk = rustix::fs::statvfs(&path).ok()?;
            let [size, free] = [disk.f_blocks, disk.f_bavail].map(|blocks| blocks.saturating_mul(disk.f_frsize));
            Some((volume, [size, free, reserve]))
        })
        .collect();
    let families = [
        ("disk_size_bytes", "Size of the file system."),
        ("disk_free_bytes", "Free space of the file system."),
        ("disk_reserve_bytes", "The free space below which the node stops writing there."),
    ];
    for (index, (name, help)) in families.into_iter().enumerate() {
        out.by("volume", name, help, measured.iter().map(|(volume, values)| (volume, values[index])));
    }
}
