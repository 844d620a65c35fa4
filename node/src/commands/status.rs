//! `tessera status`, in the language of the locale.

use std::collections::BTreeSet;
use std::time::Duration;

use tessera_api::checks::HealthSeverity;
use tessera_api::status::{RelayState, VolumeShown};
use tessera_base::say::say;
use tessera_site::message;
use tessera_site::text::Message;

use super::{allowance, call, harvest, json, off_site};
use crate::cli;
use crate::locale::{column, localised, localised_error};

/// The socket of a suspended process still accepts connections.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

async fn within<T>(limit: Duration, answer: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::time::timeout(limit, answer).await.map_err(|_| {
        anyhow::Error::msg(message!(
            "the node did not answer within {} s: its process may be suspended or overloaded. Check its log and \
             restart it",
            limit.as_secs()
        ))
    })?
}

fn row(label: &str, text: impl Into<Message>) {
    say!("{} {}", column(label, 11), localised(&text.into()));
}

/// One line, because a regulator has a row for every site and month.
fn volume_summary(volumes: &[VolumeShown]) -> Option<Message> {
    let months = volumes.iter().map(|it| it.month.as_str());
    let (first, last) = (months.clone().min()?, months.max()?);
    let sites = BTreeSet::from_iter(volumes.iter().map(|it| &it.site)).len();
    let sum = |count: fn(&VolumeShown) -> u64| volumes.iter().map(count).fold(0, u64::saturating_add);
    let (studies, objects, megabytes) =
        (sum(|it| it.examinations), sum(|it| it.objects), sum(|it| it.bytes) as f64 / 1e6);
    Some(message!(
        "{} studies, {} objects, {:.1} MB at {} sites, {} to {}; see `tessera oversight show`",
        studies,
        objects,
        megabytes,
        sites,
        first,
        last
    ))
}

pub async fn run(options: cli::Status) -> anyhow::Result<()> {
    if super::standby::folder(&options.dir).is_standby() {
        return super::standby::status(&options.dir, options.json).await.map_err(localised_error);
    }
    let answer = call(&options.dir, tessera_api::status::status());
    let status = within(ANSWER_TIMEOUT, answer).await.map_err(localised_error)?;
    if options.json {
        return json(&status);
    }
    say!("{}", localised(&message!("{} ({}) for {}", status.name, status.role, status.sites.join(", "))));
    row("federation", format!("{} {}", status.federation, status.federation_id));
    row("ledger", message!("{} entries, {} certified", status.ledger_size, status.certified_size));
    if status.kept_from > 0 {
        row(
            "kept",
            message!("entries from {} on; older entries are fetched from other nodes on demand", status.kept_from),
        );
    }
    row("as of", status.certified_at.as_deref().unwrap_or("not certified yet"));
    row("freshness", status.freshness_ms.map_or("unknown".into(), |ms| message!("{:.1} s", ms as f64 / 1e3)));
    row("state", status.state_digest.as_str());
    row(
        "archive",
        message!("{} studies, {} objects, {:.1} MB", status.studies, status.objects, status.bytes as f64 / 1e6),
    );
    status.compression.iter().flat_map(super::compression::summary).for_each(|line| row("compression", line));
    row("copies", message!("{} working copies from other sites", status.copies));
    row(
        "in progress",
        message!("{} studies being received, {} commands pending", status.receiving, status.outbox_pending),
    );
    for (queue, oldest) in status.queues.iter().filter_map(|it| Some((it, it.oldest.as_ref()?))) {
        row(
            "delivery",
            message!("{} items wait in the queue {}, the oldest since {}", queue.waiting, queue.name, oldest),
        );
        queue.coded_last_error.iter().for_each(|error| row("last error", error));
    }
    // A node of an earlier release does not know this call.
    if let Ok(restorable) = within(ANSWER_TIMEOUT, call(&options.dir, tessera_api::internal::restorable())).await {
        row("restorable", restorable.summary);
    }
    status.off_site.iter().for_each(|it| row("copy", off_site::summary(it)));
    status.standbys.iter().for_each(|it| row("standby", super::standby::summary(it)));
    status.harvests.iter().for_each(|it| row("harvest", harvest::summary(it)));
    status.backlog.iter().flat_map(|it| &it.lines).for_each(|line| row("backlog", line.clone()));
    status.lookup_budget.iter().for_each(|budget| row("budget", allowance::budget_text(budget)));
    status.index_keys.iter().for_each(|keys| row("index keys", keys.coded_summary()));
    // A node of an earlier release does not know this call.
    let former = within(ANSWER_TIMEOUT, call(&options.dir, tessera_api::restrictions::carried_restrictions())).await;
    former.unwrap_or_default().carried.into_iter().for_each(|line| row("carried over", line));
    for peer in &status.peers {
        let state = if peer.connected { "connected" } else { "not connected" };
        let sites: Vec<String> =
            peer.sites.iter().zip(&peer.site_ids).map(|(name, id)| format!("{name} ({id})")).collect();
        let (role, state) = (column(peer.role.into(), 9), column(state, 14));
        row("node", format!("{:<20} {role} {state} {}", peer.name, sites.join(", ")));
    }
    for relay in &status.relays {
        let state = match relay.state {
            RelayState::Held => "active: other nodes reach this node through it",
            RelayState::Spare => "standby: used if another relay fails",
            RelayState::Failed => relay.why.as_str(),
        };
        row("relay", message!("{:<20} {state}", Message::verbatim(&relay.name)));
    }
    if let Some(carried) = &status.carried {
        row("relaying", message!("{} connections for {} members", carried.circuits, carried.members));
    }
    volume_summary(&status.volumes).into_iter().for_each(|summary| row("volume", summary));
    for (at, warning) in status.warning_messages().into_iter().enumerate() {
        let is_error = status.findings.get(at).is_some_and(|it| it.severity == HealthSeverity::Error);
        row(if is_error { "FAIL" } else { "attention" }, warning);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_are_summed_over_sites_and_months() {
        let volumes = [("2026-02", "a"), ("2026-02", "b"), ("2025-12", "a")].map(|(month, site)| VolumeShown {
            month: month.into(),
            site: site.into(),
            examinations: 2,
            objects: 10,
            bytes: 500_000,
            ..VolumeShown::default()
        });
        let summary = volume_summary(&volumes).expect("a summary");
        assert!(summary.as_str().starts_with("6 studies, 30 objects, 1.5 MB at 2 sites, 2025-12 to 2026-02;"));
        assert!(summary.chinese().contains("2 家医院共 6 项检查"));
        assert!(volume_summary(&[]).is_none());
    }

    #[tokio::test]
    async fn a_node_that_never_answers_is_an_error() {
        let directory = tempfile::tempdir().expect("a directory");
        let socket = directory.path().join("node.sock");
        let _listener = tokio::net::UnixListener::bind(&socket).expect("a socket");
        let answer = tessera_api::client::call(&socket, tessera_api::status::status(), |_| {});
        let error = within(Duration::from_millis(50), answer).await.expect_err("a timeout");
        assert!(tessera_base::say::coded(&error).chinese().contains("没有响应"), "{error}");
    }
}
