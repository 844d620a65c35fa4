//! Keeps this node from asking a core node again right after it reported the lookup budget as used up.

use std::collections::BTreeMap;

use tessera_consensus::{NodeId, UnixMillis};

use super::KeyError;

const COOLDOWN_MS_MIN: u64 = 1_000;
/// The budget also grows with each registered study, so asking again before midnight can succeed.
const COOLDOWN_MS_MAX: u64 = 300_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cooldown {
    allowed: u64,
    resets_at: UnixMillis,
    /// Monotonic.
    until_ms: u64,
}

impl Cooldown {
    pub fn error(self, now_ms: u64) -> KeyError {
        let Self { allowed, resets_at, until_ms } = self;
        KeyError::BudgetExhausted { allowed, resets_at, retry_in_ms: Some(until_ms.saturating_sub(now_ms)) }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Cooldowns(BTreeMap<NodeId, Cooldown>);

impl Cooldowns {
    pub fn active(&self, node: &NodeId, now_ms: u64) -> Option<Cooldown> {
        self.0.get(node).copied().filter(|cooldown| now_ms < cooldown.until_ms)
    }

    /// The length is capped, whatever reset time the core node claims.
    pub fn start(&mut self, node: NodeId, now_ms: u64, allowed: u64, resets_at: UnixMillis, in_ms: u64) -> Cooldown {
        let until_ms = now_ms.saturating_add(in_ms.clamp(COOLDOWN_MS_MIN, COOLDOWN_MS_MAX));
        let cooldown = Cooldown { allowed, resets_at, until_ms };
        self.0.insert(node, cooldown);
        cooldown
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;
    use crate::DAY_MS;

    #[test]
    fn a_cooldown_ends_at_the_reset_or_after_the_maximum() {
        let node = |byte: u8| NodeId::new(Hash::blake3(&[&[byte]]));
        let (now_ms, midnight) = (5_000, UnixMillis(20_000 * DAY_MS));
        for (resets_in_ms, until_ms) in [
            (7_000, now_ms + 7_000),
            (DAY_MS / 2, now_ms + COOLDOWN_MS_MAX),
            (0, now_ms + 1_000),
            (u64::MAX, now_ms + COOLDOWN_MS_MAX),
        ] {
            let mut cooldowns = Cooldowns::default();
            assert_eq!(cooldowns.active(&node(1), now_ms), None);
            let cooldown = cooldowns.start(node(1), now_ms, 2_000, midnight, resets_in_ms);
            assert_eq!(cooldowns.active(&node(1), until_ms - 1), Some(cooldown));
            assert_eq!(cooldowns.active(&node(1), until_ms), None);
            assert_eq!(cooldowns.active(&node(2), now_ms), None, "each node has its own");
        }
    }
}
