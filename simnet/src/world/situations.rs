//! Counts the rare states in which faults have exposed bugs, so that a regression scenario can require its own.

use openraft::Instant;
use openraft::async_runtime::watch::WatchReceiver;
use tessera_consensus::kernel::{self, KIND_EVIDENCE, KIND_KEYS};
use tessera_consensus::wire::v1::Kind;

use super::{Repair, World};
use crate::network::Host;
use crate::node::SimCore;
use crate::plan::Fault;

impl World {
    pub(super) fn note_if(&self, is_met: bool, situation: &'static str) {
        if is_met {
            self.journal.event(situation, &[]);
        }
    }

    fn core_of(&self, host: Host) -> Option<&SimCore> {
        self.nodes[&host].running()?.core.as_ref()
    }

    pub(super) fn pending(&self, host: Host) -> Vec<Kind> {
        let untold = self.nodes[&host].running().and_then(|it| it.outbox.untold(usize::MAX).ok());
        untold.into_iter().flatten().map(|(_, kind, _)| kind).collect()
    }

    /// Whether the others have committed entries that wait for this node's log.
    pub(super) fn is_log_behind(&self, host: Host) -> bool {
        let applied = |host| self.core_of(host)?.raft().metrics().borrow_watched().last_applied;
        self.core.iter().any(|other| applied(*other) > applied(host))
    }

    fn has_lease_expired(&self) -> bool {
        let acked = self.core_of(self.leader()).and_then(|core| core.raft().as_leader().ok()?.last_quorum_acked());
        acked.is_some_and(|at| at.elapsed().as_millis() > u128::from(self.plan.timing.election_ms_max))
    }

    pub(super) fn note_fault(&self, fault: &Fault) {
        match *fault {
            Fault::ClockJump { who, by_ms } if by_ms > 0 && self.find(who) == self.leader() => {
                let is_one_down = self.core.iter().any(|host| self.core_of(*host).is_none());
                self.note_if(is_one_down, "leader's clock jumps while a core node is down");
            }
            Fault::DamagedLedger { who } => {
                self.note_if(!self.pending(self.find(who)).is_empty(), "ledger damaged with commands pending");
            }
            _ => {}
        }
    }

    pub(super) fn note_repair(&self, repair: &Repair) {
        match repair {
            Repair::Heal(_, _, hosts) => {
                self.note_if(self.has_lease_expired(), "cut heals after the leader's lease");
                self.note_if(hosts.iter().any(|host| self.nodes[host].is_misled()), "cut of a misled core node heals");
            }
            Repair::SetClock(host, by_ms) if *by_ms < 0 => {
                self.note_if(!self.pending(*host).is_empty(), "clock set back with commands pending");
            }
            Repair::Thaw(host, _) => {
                let leads = |host| self.core_of(host).is_some_and(|core| core.leader() == Some(core.seat()));
                let is_replaced = leads(*host) && self.core.iter().any(|other| other != host && leads(*other));
                self.note_if(is_replaced, "replaced leader resumes");
            }
            _ => {}
        }
    }

    pub(super) fn note_start(&self, host: Host) {
        if self.nodes[&host].lives() == 1 {
            return;
        }
        // A hospital's command key in the ledger of a node.
        let key = |of: Host, at: Host| {
            let state = self.nodes[&at].running()?.replica.view();
            Some(kernel::node(state, &self.founding.identity(of).node).ok()??.keys.command)
        };
        let leader = self.leader();
        let is_behind = || self.plan.size.hosts().any(|of| key(of, leader).is_some_and(|it| Some(it) != key(of, host)));
        self.note_if(self.core_of(host).is_some() && is_behind(), "core node starts behind a change of keys");
        for kind in self.pending(host) {
            self.note_if(kind == KIND_EVIDENCE, "start with evidence pending");
            self.note_if(
                kind == KIND_KEYS && self.nodes[&host].key_changes() > 1,
                "start with a change of keys pending, after several",
            );
        }
    }
}
