//! Cuts a core node's power at each step of generating and resharing the index key, which is too brief to meet by time.

use tessera_federation::machine::index_keys;
use tessera_federation::wire::v3::{KEY_CONFIRMATION, KEY_DEALING};

use super::{Act, World, now_ms};
use crate::founding::YEAR;
use crate::network::Host;

const LOOK_MS: u64 = 2;
const DOWN_MS: u64 = 200;
const STEPS: [&str; 4] = [
    "crash while dealing a new key",
    "crash while confirming a new key",
    "crash while resharing",
    "crash while confirming a resharing",
];

impl World {
    /// Whether a node has queued its command for one of the [`STEPS`].
    fn is_at_key_step(&self, host: Host, step: usize) -> bool {
        let Some(running) = self.nodes[&host].running() else { return false };
        let has_key = index_keys::sharing(running.replica.view(), YEAR).is_ok_and(|it| it.is_some());
        let is_in_round = if step < 2 { self.changes == 0 } else { has_key && self.changes > 0 };
        is_in_round && self.pending(host).contains(&[KEY_DEALING, KEY_CONFIRMATION][step % 2])
    }

    pub(super) fn crash_at_key_step(&mut self, mut step: usize) {
        if let Some(victim) = self.all_of_core().into_iter().find(|host| self.is_at_key_step(*host, step)) {
            self.cut_power(victim, DOWN_MS, STEPS[step]);
            step += 1;
        }
        if step < STEPS.len() && now_ms() < self.plan.works_until_ms() {
            self.agenda.put_in(LOOK_MS, Act::CrashAtKeyStep(step));
        }
    }
}
