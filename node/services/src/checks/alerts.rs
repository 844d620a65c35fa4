//! Tells the webhook when a finding appears, worsens or clears.
//!
//! It compares the findings with what the receiver has acknowledged, so an outage leaves no backlog. That state is in a
//! file of its own, because a full or failing database must be reported too. A message may name a study or a user, so
//! none is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::json;
use tessera_api::checks::{HealthFinding, HealthSeverity};
use tessera_base::config::Config;
use tessera_base::home::replace;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{monotonic, now_ms, rfc3339};

use super::report::CHECK_FAILED;
use crate::webhook::Webhook;

const FILE: &str = "alerts.json";
/// A finding must be gone for so many delays.
const CLEARING_DELAYS: u64 = 5;

/// A code and a site.
type Key = (String, Option<String>);
/// The highest severity among a key's findings, and their number.
type Level = (HealthSeverity, usize);

pub fn webhook(config: &Config, directory: &Path) -> anyhow::Result<Option<Webhook>> {
    let Some(section) = &config.alerts else { return Ok(None) };
    let secret = ("[alerts] webhook_secret_file", section.webhook_secret_file.as_deref());
    let authorities = ("[alerts] webhook_ca_file", section.webhook_ca_file.as_deref());
    Webhook::at(section.url()?, directory, secret, authorities).map(Some)
}

#[derive(Clone, Copy)]
struct Change {
    event: &'static str,
    level: Level,
    /// Monotonic.
    since_ms: u64,
    /// The same at each retry.
    id: u64,
}

#[derive(Default)]
struct Tracker {
    delay_ms: u64,
    told: BTreeMap<Key, Level>,
    pending: BTreeMap<Key, Change>,
}

impl Tracker {
    /// The changes that have lasted long enough.
    fn due(&mut self, findings: &[HealthFinding], now_ms: u64) -> Vec<(Key, Change)> {
        let mut present = BTreeMap::<Key, Level>::new();
        for it in findings {
            let level = present.entry((it.code.clone(), it.site.clone())).or_insert((it.severity, 0));
            *level = (level.0.max(it.severity), level.1 + 1);
        }
        // A finding may be absent only because its check failed.
        let is_complete = findings.iter().all(|it| it.code != CHECK_FAILED);
        let (before, mut due) = (std::mem::take(&mut self.pending), Vec::new());
        for key in BTreeSet::from_iter(present.keys().chain(self.told.keys())) {
            let (event, level, delays) = match (self.told.get(key), present.get(key)) {
                (None, Some(now)) => ("appeared", *now, 1),
                (Some(told), Some(now)) if now > told => ("worsened", *now, 1),
                (Some(told), None) if is_complete => ("cleared", (told.0, 0), CLEARING_DELAYS),
                _ => continue,
            };
            let same = before.get(key).filter(|it| it.event == event);
            let id = same.filter(|it| it.level == level).map_or_else(rand::random, |it| it.id);
            let change = Change { event, level, since_ms: same.map_or(now_ms, |it| it.since_ms), id };
            self.pending.insert(key.clone(), change);
            if now_ms.saturating_sub(change.since_ms) >= delays * self.delay_ms {
                due.push((key.clone(), change));
            }
        }
        due
    }

    fn acknowledge(&mut self, key: Key, level: Level) {
        self.pending.remove(&key);
        self.told.insert(key, level);
        self.told.retain(|_, (_, count)| *count > 0);
    }
}

pub struct Alerts {
    webhook: Webhook,
    node: String,
    file: PathBuf,
    tracker: Tracker,
}

impl Alerts {
    pub fn open(webhook: Webhook, config: &Config, directory: &Path) -> Self {
        let file = directory.join(FILE);
        let told: Option<Vec<(Key, Level)>> = std::fs::read(&file).ok().and_then(|it| serde_json::from_slice(&it).ok());
        let delay_ms = config.alerts.as_ref().map_or(0, |it| u64::from(it.delay_seconds) * 1000);
        let tracker = Tracker { delay_ms, told: told.into_iter().flatten().collect(), ..Tracker::default() };
        Self { webhook, node: config.name.clone(), file, tracker }
    }

    /// Posts what is due, up to the first failure.
    pub async fn post_changes(&mut self, findings: &[HealthFinding]) -> anyhow::Result<()> {
        for (key, Change { event, level, id, .. }) in self.tracker.due(findings, monotonic().0) {
            let data = json!({"node": self.node, "code": key.0, "site": key.1, "severity": level.0, "count": level.1});
            let body = json!({"type": format!("finding.{event}"), "timestamp": rfc3339(now_ms()), "data": data});
            self.webhook.post(&format!("{event}-{id:016x}"), &body).await?;
            self.tracker.acknowledge(key, level);
            let (file, told) = (self.file.clone(), serde_json::to_vec(&Vec::from_iter(&self.tracker.told))?);
            if let Err(error) = spawn_blocking(move || replace(&file, &told, 0o600)).await? {
                tracing::warn!(%error, "failed to record an alert; a restart will repeat it");
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tessera_site::finding::Finding;

    use super::*;

    #[test]
    fn only_lasting_changes_are_posted_and_each_once() {
        let finding = |state| match state {
            'w' => Some(Finding::warning("disk", "")),
            'e' => Some(Finding::error("disk", "")),
            '?' => Some(Finding::error(CHECK_FAILED, "")),
            _ => None,
        };
        // One state for each delay.
        for (states, expected) in [
            ("w.w.w.w.", ""),
            ("www..w....ww", "appeared"),
            ("wweewwee......", "appeared worsened cleared"),
            ("ww......ww", "appeared cleared appeared"),
            ("ww????????", "appeared"),
        ] {
            let (mut tracker, mut events) = (Tracker { delay_ms: 1, ..Tracker::default() }, Vec::new());
            for (now_ms, state) in (0..).zip(states.chars()) {
                for (key, change) in tracker.due(finding(state).map(HealthFinding::from).as_slice(), now_ms) {
                    events.extend((key.0 == "disk").then_some(change.event));
                    tracker.acknowledge(key, change.level);
                }
            }
            assert_eq!(events.join(" "), expected, "{states}");
        }
    }
}
