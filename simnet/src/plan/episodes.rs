//! Faults that a swarm draws together with the work that they put to the test. Drawn apart, the two rarely meet.

use rand::Rng;
use rand::seq::IndexedRandom;

use super::written::asks_again;
use super::{Fault, Plan, Timed, Who, stream};
use crate::network::Host;
use crate::script::{Action, Person, Step};
use crate::truth::Door;

/// The longest freshness limit that a plan of a minute outlasts.
const OUTLASTED_MS: u64 = 15_000;

impl Plan {
    pub(super) fn with_episodes(mut self, minutes: u64) -> Self {
        self.add_stale_holder(minutes);
        self.add_wrong_merge(minutes);
        self.faults.sort_by_key(|timed| timed.at_ms);
        self
    }

    /// The hospitals that keep their records, their membership and their lookup budget.
    fn lasting_hosts(&self) -> Vec<Host> {
        let is_hit = |host: Host, timed: &Timed| match timed.fault {
            Fault::OldCopy { who } | Fault::OldCoreCopy { who } | Fault::Removed { who } | Fault::Flood { who } => {
                who == Who::Host(host)
            }
            _ => false,
        };
        self.size.hosts().filter(|host| !self.faults.iter().any(|timed| is_hit(*host, timed))).collect()
    }

    fn cut_off(&mut self, side: &[Host], at_ms: u64, lasts_ms: u64) {
        let side = side.iter().copied().map(Who::Host).collect();
        self.faults.push(Timed { at_ms, lasts_ms, fault: Fault::Partition { side } });
    }

    /// A holder is cut off beyond its freshness limit, together with a hospital that has a consent and keeps asking.
    fn add_stale_holder(&mut self, minutes: u64) {
        let (mut rng, mut members) = (stream(self.seed, "plan: a stale holder"), self.lasting_hosts());
        members.retain(|host| !self.size.is_core(*host));
        let Some([holder, requester]) = members.choose_multiple_array(&mut rng) else { return };
        if self.freshness_limit_ms > OUTLASTED_MS * minutes {
            return;
        }
        let at_ms = rng.random_range(15_000..30_000) * minutes;
        let lasts_ms = self.freshness_limit_ms + rng.random_range(20_000..30_000);
        self.cut_off(&[holder, requester], at_ms, lasts_ms);
        let door = Door { patient: self.size.patient_of(holder, 0), holder, requester };
        self.journeys.extend(asks_again(door, at_ms + self.freshness_limit_ms..at_ms + lasts_ms));
    }

    /// A holder merges two people, each lets another hospital fetch, and the merge is undone, mostly in a partition.
    fn add_wrong_merge(&mut self, minutes: u64) {
        let mut rng = stream(self.seed, "plan: a wrong merge");
        let Some(hosts) = self.lasting_hosts().choose_multiple_array(&mut rng) else { return };
        if rng.random() {
            return;
        }
        let begins_ms = rng.random_range(0..15_000 + (minutes - 1) * 60_000);
        let undo_ms = rng.random_range(18_000..35_000);
        self.script.steps = wrong_merge(hosts, rng.random(), undo_ms);
        self.script.steps.iter_mut().for_each(|step| step.at_ms += begins_ms);
        let ([holder, one, other], at_ms) = (hosts, begins_ms + undo_ms - rng.random_range(0..3_000));
        let lasts_ms = rng.random_range(5_000..15_000);
        match rng.random_range(0..5) {
            0 => self.cut_off(&[holder], at_ms, lasts_ms),
            1 => self.cut_off(&[holder, one], at_ms, lasts_ms),
            2 => self.cut_off(&[one, other], at_ms, lasts_ms),
            3 => {
                let fault = Fault::Bridge { between: [holder, one].map(Who::Host) };
                self.faults.push(Timed { at_ms, lasts_ms, fault });
            }
            _ => {}
        }
    }
}

/// X is merged into Y. Y agrees to the second hospital at the desk, and X to the third by phone.
pub(super) fn wrong_merge([holder, of_y, of_x]: [Host; 3], x_has_document: bool, undo_ms: u64) -> Vec<Step> {
    let (x, y) = (Person(0), Person(1));
    let step = |at_ms, host, person, action| Step { at_ms, when: None, host, person, action, to: None };
    let by_phone = |at_ms| Step { to: Some(of_x), ..step(at_ms, holder, x, Action::GrantByPhone) };
    let mut steps = Vec::from_iter(x_has_document.then(|| step(2_000, holder, x, Action::LoadRow)));
    steps.extend([
        step(2_000, holder, y, Action::LoadRow),
        step(2_000, of_y, y, Action::LoadRow),
        step(2_000, holder, x, Action::Examine { study: 0 }),
        step(2_000, holder, y, Action::Examine { study: 0 }),
        step(5_000, holder, x, Action::Film { of: x, study: 0 }),
        Step { to: Some(of_y), ..step(5_000, holder, y, Action::Grant) },
        step(7_000, holder, x, Action::Merge { into: y }),
        step(8_000, holder, x, Action::Examine { study: 1 }),
        step(8_000, holder, y, Action::Film { of: x, study: 0 }),
        step(8_000, holder, x, Action::Film { of: y, study: 0 }),
        step(8_000, holder, x, Action::Credential),
        by_phone(8_000),
        step(undo_ms, holder, x, Action::UndoMerge),
        by_phone(undo_ms),
        step(undo_ms, holder, x, Action::Examine { study: 2 }),
        step(undo_ms, holder, y, Action::Examine { study: 1 }),
    ]);
    for at_ms in [13_000, undo_ms - 200, undo_ms + 3_000, undo_ms + 16_000] {
        steps.extend([of_y, of_x].map(|host| step(at_ms, host, y, Action::Fetch)));
    }
    steps
}
