//! Warns before a loss of core nodes or of their backups would lose the index.

use tessera_api::index_keys::{KeyHolder, KeySharing};
use tessera_api::membership::NodeRole;
use tessera_api::status::StatusDone;
use tessera_site::message;

use super::{Check, Verdict, found};

const CHECK: &str = "index keys";

/// `is_new`: missing backups are named, but are no finding yet.
pub fn checks(status: &StatusDone, is_new: bool) -> Vec<Check> {
    let Some(keys) = &status.index_keys else { return Vec::new() };
    let advice = if keys.is_approved { "" } else { ". A core of three or more can run `tessera protect-index`" };
    let mut checks = vec![found(CHECK, Verdict::Good, message!("{}{advice}", keys.coded_summary()))];
    if !keys.pending_years.is_empty() {
        let years: Vec<String> = keys.pending_years.iter().map(u16::to_string).collect();
        let says = message!(
            "the keys of {} are being generated or reshared: keep all present and former core nodes running",
            years.join(", ")
        );
        checks.push(found(CHECK, Verdict::Attention, says));
    }
    // Only core nodes stay connected to each other, and only their operators can act.
    if status.role == NodeRole::Core {
        let is_up = |name: &str| name == status.name || status.peers.iter().any(|it| it.name == name && it.connected);
        let excused = |check: Check| if is_new { Check { verdict: Verdict::Good, ..check } } else { check };
        checks.extend(keys.sharings.iter().flat_map(|sharing| [seats(sharing, &is_up), excused(backups(sharing))]));
    }
    checks
}

fn seats(KeySharing { needed, holders }: &KeySharing, is_up: &dyn Fn(&str) -> bool) -> Check {
    let up = holders.iter().filter(|holder| is_up(&holder.name)).count();
    let says = message!("{up} of {} share holders are connected, and a new patient needs {needed}", holders.len());
    if up > *needed {
        return found(CHECK, Verdict::Good, says);
    }
    let says = message!(
        "{says}. If fewer than {needed} survive, the index is lost for good: start or restore the others, or promote \
         another node"
    );
    found(CHECK, if up < *needed { Verdict::Wrong } else { Verdict::Attention }, says)
}

fn backups(KeySharing { needed, holders }: &KeySharing) -> Check {
    let (saved, unsaved): (Vec<&KeyHolder>, Vec<&KeyHolder>) = holders.iter().partition(|holder| holder.has_backup);
    if unsaved.is_empty() {
        return found(CHECK, Verdict::Good, "every share holder reports a recent backup");
    }
    let names: Vec<&str> = unsaved.iter().map(|holder| holder.name.as_str()).collect();
    let says = message!(
        "no recent backup at {}. The index survives the loss of the core's disks only with {needed} backups, and has \
         {}: run `tessera backup` there",
        names.join(", "),
        saved.len()
    );
    found(CHECK, if saved.len() > *needed { Verdict::Good } else { Verdict::Attention }, says)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_warns_when_no_seat_or_backup_is_spare() {
        for (well, of_seats, of_backups) in [
            ("abcd", Verdict::Good, Verdict::Good),
            ("abc", Verdict::Good, Verdict::Good),
            ("ab", Verdict::Attention, Verdict::Attention),
            ("a", Verdict::Wrong, Verdict::Attention),
        ] {
            let holders =
                ["a", "b", "c", "d"].map(|name| KeyHolder { name: name.into(), has_backup: well.contains(name) });
            let sharing = KeySharing { needed: 2, holders: holders.to_vec() };
            assert_eq!(seats(&sharing, &|name: &str| well.contains(name)).verdict, of_seats, "{well}");
            assert_eq!(backups(&sharing).verdict, of_backups, "{well}");
        }
    }
}
