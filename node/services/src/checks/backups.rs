//! Says what could be restored, and warns when the node has gone too long without a backup or a continuous copy.

use tessera_base::config::Config;
use tessera_base::home::{Home, replace};
use tessera_base::time::now_ms;
use tessera_member::backup::schedule;
use tessera_member::internal::{Restorable, restorable};
use tessera_member::off_site;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

use super::{Check, Report, Verdict, found};

pub(super) const SAME_DISK: &str = "backup.same_disk";
const DAY_MS: u64 = 86_400_000;
/// For a new node's first backup, and between two backups.
const GRACE_MS: u64 = 3 * DAY_MS;
/// Holds the time of the node's first start, in Unix milliseconds.
const FIRST_START: &str = "first-start";

/// `None` for a time that a wrong clock has put in the future, which must not silence the warning.
fn age_ms(at_ms: u64, now_ms: u64) -> Option<u64> {
    (at_ms <= now_ms + DAY_MS).then(|| now_ms.saturating_sub(at_ms))
}

fn node_age_ms(home: &Home) -> Option<u64> {
    age_ms(std::fs::read_to_string(home.root().join(FIRST_START)).ok()?.trim().parse().ok()?, now_ms())
}

pub fn record_first_start(home: &Home) -> anyhow::Result<()> {
    if node_age_ms(home).is_none() {
        replace(&home.root().join(FIRST_START), now_ms().to_string().as_bytes(), 0o600)?;
    }
    Ok(())
}

pub fn is_new(home: &Home) -> bool {
    node_age_ms(home).is_none_or(|age_ms| age_ms <= GRACE_MS)
}

pub fn findings(config: &Config, home: &Home) -> Vec<Finding> {
    // A scheduled backup must work even beside an off-site copy, which has warnings of its own.
    let copies = config.off_site.iter().filter(|_| config.backup.is_none());
    let backup = schedule::state(home).last_success.map(|seconds| seconds.saturating_mul(1000));
    let times = Vec::from_iter(copies.filter_map(|it| off_site::copied_ms(home, it)).chain(backup));
    let interval_ms = config.backup.as_ref().map_or(0, |it| u64::from(it.every_minutes) * 60_000);
    judge(&times, interval_ms, is_new(home), now_ms()).into_iter().collect()
}

pub fn summary(restorable: Option<&Restorable>) -> Message {
    restorable
        .map_or_else(|| message!("nothing could be restored yet: no backup or copy is complete"), Restorable::line)
}

/// A source that is away or old has a finding of its own, so only the choice of disks is judged here.
pub(super) fn check_restorable(all: &mut Report, config: &Config, home: &Home) {
    let best = restorable(home, config);
    let summary = summary(best.as_ref());
    match best {
        Some(best) if !best.is_other_device => {
            let remedy =
                "a failure of that disk would lose everything; put the backups or a continuous copy on another";
            all.findings.push(("restorable", Finding::warning(SAME_DISK, summary).remedy(remedy)));
        }
        Some(best) if best.is_reachable => all.add([found("restorable", Verdict::Good, summary)]),
        _ => all.add([found("unprotected", Verdict::Good, summary)]),
    }
}

/// It is no finding, because the copy may have been declined, and an upgrade must not fail a health check.
pub(super) fn advice(config: &Config) -> Option<Check> {
    let says = "without a continuous copy, a dead server loses everything since the last backup; `tessera off-site \
                setup` adds one, which needs as much space again";
    (config.backup.is_some() && config.off_site.is_empty()).then(|| found("configuration", Verdict::Good, says))
}

fn judge(times: &[u64], interval_ms: u64, is_new: bool, now_ms: u64) -> Option<Finding> {
    let finding = match times.iter().filter_map(|at| age_ms(*at, now_ms)).min() {
        None if !is_new => {
            Finding::warning("backup.never", "this node has no backup, so a disk failure would lose its data")
        }
        Some(age_ms) if age_ms > GRACE_MS.max(2 * interval_ms) => {
            Finding::warning("backup.overdue", message!("the newest backup is {} days old", age_ms / DAY_MS))
        }
        _ => return None,
    };
    Some(finding.remedy("schedule backups on the Set-up page or under [backup], and run `tessera backup` now"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_backup_or_a_new_node_is_in_order() {
        // The days of the backups, the interval in days, and whether the node is new. It is day 100.
        for (days, interval, is_new, expected) in [
            (&[][..], 0, true, None),
            (&[], 1, false, Some("backup.never")),
            (&[55, 97], 1, false, None),
            (&[55], 1, true, Some("backup.overdue")),
            (&[90], 7, false, None),
            (&[55, 465], 1, false, Some("backup.overdue")),
        ] {
            let times = Vec::from_iter(days.iter().map(|day: &u64| day * DAY_MS));
            assert_eq!(judge(&times, interval * DAY_MS, is_new, 100 * DAY_MS).map(|it| it.code), expected, "{days:?}");
        }
    }
}
