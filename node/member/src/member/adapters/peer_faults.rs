//! The log of members that sent what no honest node sends. The data was rejected and had no effect, but the member's
//! operator may not know of the problem. Lateness, lost connections and refusals are not faults.
//!
//! It holds one entry for each member, and allows one log line a minute for each.

use std::collections::BTreeMap;
use std::fmt::Display;

use tessera_base::warnings::FAULT_SHOWN_MS;
use tessera_consensus::NodeId;
use tessera_site::text::Message;

const LOG_INTERVAL_MS: u64 = 60_000;
/// A description may quote the member's own text.
const DESCRIPTION_CHARS_MAX: usize = 400;

#[derive(Debug, Default)]
pub struct PeerFaults(BTreeMap<NodeId, PeerFault>);

#[derive(Clone, Debug, Default)]
pub struct PeerFault {
    pub times: u64,
    pub last_ms: u64,
    /// The newest fault.
    pub what: Message,
    logged_ms: u64,
}

impl PeerFaults {
    /// Records a fault. Returns the member's entry if a log line is due.
    pub fn record(&mut self, peer: NodeId, what: impl Display, now_ms: u64) -> Option<PeerFault> {
        let fault = self.0.entry(peer).or_default();
        fault.times += 1;
        fault.last_ms = now_ms;
        fault.what = Message::of(&what);
        if let Some((end, _)) = fault.what.as_str().char_indices().nth(DESCRIPTION_CHARS_MAX) {
            fault.what = Message::from(&fault.what.as_str()[..end]);
        }
        let is_due = fault.times == 1 || now_ms.saturating_sub(fault.logged_ms) >= LOG_INTERVAL_MS;
        is_due.then(|| {
            fault.logged_ms = now_ms;
            fault.clone()
        })
    }

    pub fn recent(&self, now_ms: u64) -> Vec<(NodeId, PeerFault)> {
        let recent = self.0.iter().filter(|(_, fault)| now_ms.saturating_sub(fault.last_ms) < FAULT_SHOWN_MS);
        recent.map(|(peer, fault)| (*peer, fault.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u8) -> NodeId {
        NodeId::new(tessera_consensus::Hash::blake3(&[&[number]]))
    }

    #[test]
    fn one_line_a_minute_for_each_member_and_the_newest_is_shown() {
        let mut faults = PeerFaults::default();
        let mut record = |peer, what: &str, now_ms| faults.record(node(peer), what, now_ms).map(|fault| fault.times);
        let logged: Vec<u64> =
            (0..240).filter_map(|step| record(1, &format!("lie {step}"), 1_000_000 + step * 500)).collect();
        assert_eq!(logged, [1, 121], "two minutes give two lines");
        assert_eq!(record(2, "garbage", 1_000_000), Some(1), "each member has its own limit");
        let shown: Vec<_> =
            faults.recent(1_200_000).into_iter().map(|(peer, it)| (peer, it.times, it.what.to_string())).collect();
        let mut expected = vec![(node(1), 240, "lie 239".to_owned()), (node(2), 1, "garbage".to_owned())];
        expected.sort();
        assert_eq!(shown, expected);
        assert!(faults.recent(1_200_000 + FAULT_SHOWN_MS).is_empty());
    }
}
