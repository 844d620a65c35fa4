//! The core's operators suspend a member and resume it, remove one for good, let a new one in, or begin the next version of
//! the protocol.
//!
//! While it is suspended nobody takes its commands, questions and connections. It goes on by itself, and is a member like the
//! others at the end: what it took meanwhile must be in the ledger then, and its people served. Not here: what a change of
//! the membership does, which is the shipped program's part ([`tessera_consensus::kernel::membership`]).

use tessera_consensus::checkpoint::threshold;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{Standing, gates};

use super::changing::PATIENCE_MS;
use super::{Act, Repair, World, now_ms};
use crate::journal::Promise;
use crate::network::Host;
use crate::next::{NEXT, PREVIOUS};
use crate::oracle::NodeEnd;

/// How often it is looked whether a member that is to be resumed is suspended yet.
const LOOK_MS: u64 = 200;
/// How often the operators look whether enough programs know the next protocol, and who replaces one whether there is room.
const PROGRAMS_LOOK_MS: u64 = 2_000;

impl World {
    /// `false`: it is a core node, or outside already.
    fn puts_out(&self, host: Host, standing: Standing) -> bool {
        let node = self.founding.identity(host).node;
        !self.plan.size.is_core(host) && self.people.truth.puts_out(host, node, standing)
    }

    /// As many of the core's operators as must approve that.
    fn approve(&self, change: Change) {
        self.approve_by(self.core.iter().copied().take(threshold(self.core.len())).collect(), change);
    }

    fn approve_by(&self, approvers: Vec<Host>, change: Change) {
        // Nobody else's change has this number.
        let id = u128::from(self.network.next_number()).to_be_bytes();
        self.people.approve(Proposed::new(id, change), approvers);
    }

    /// From then on others connect to it.
    pub(super) fn admit(&self, host: Host, name: &'static str) {
        if !self.founding.newcomers.contains(&host) {
            return self.journal.event("fault left out", &[]);
        }
        self.journal.event(name, &[]);
        self.journal.tell(&format!("the core's operators admit {host}"));
        let mut approvers = self.core[..threshold(self.core.len())].to_vec();
        // The node that represents its site so far must approve too.
        approvers.extend(self.witness.iter().filter_map(|it| it.site_move).map(|it| it.from));
        self.approve_by(approvers, Change::Admit(Box::new(self.founding.identity(host).join.clone())));
    }

    /// For good. It goes on talking.
    pub(super) fn expel(&self, host: Host, name: &'static str) {
        if !self.puts_out(host, Standing::Removed) {
            return self.journal.event("fault left out", &[]);
        }
        self.journal.event(name, &[]);
        self.oracle.expels(host);
        self.journal.tell(&format!("the core's operators remove {host} from the federation"));
        self.approve(Change::Remove(self.founding.identity(host).node));
    }

    /// Until the fault ends. `None`: it hits nobody.
    pub(super) fn suspend(&self, host: Host, lasts_ms: u64) -> Option<Repair> {
        if !self.puts_out(host, Standing::Suspended) {
            return None;
        }
        self.journal.tell(&format!("the core's operators suspend {host}"));
        self.approve(Change::Suspend(self.founding.identity(host).node));
        Some(Repair::Resume { host, until_ms: now_ms() + lasts_ms + PATIENCE_MS })
    }

    /// Not before it is suspended: the ledger would reject that.
    pub(super) fn resume(&mut self, host: Host, until_ms: u64) {
        if self.people.truth.is_suspended(host) {
            self.journal.tell(&format!("the core's operators resume {host}"));
            return self.approve(Change::Resume(self.founding.identity(host).node));
        }
        if now_ms() >= until_ms {
            return self.journal.breach(Promise::Liveness, format!("{host} is not suspended, though all approved"));
        }
        self.agenda.put_in(LOOK_MS, Act::End(Repair::Resume { host, until_ms }));
    }

    /// They propose each version only when enough programs know it, as the command says.
    pub(super) fn begin_protocol(&mut self, until_ms: u64) {
        let version = (self.agreed_protocol.unwrap_or(PREVIOUS) + 1).min(NEXT);
        let change = Change::Protocol(version);
        let asked = self.nodes[&self.leader()].running().map(|running| change.obstacle(running.replica.view()));
        if let Some(Ok(None)) = asked {
            self.journal.event("protocol agreed on", &[]);
            self.agreed_protocol = Some(version);
            self.journal.tell(&format!("the core's operators begin version {version} of the protocol"));
            if version < NEXT {
                self.agenda
                    .put_in(PROGRAMS_LOOK_MS, Act::End(Repair::NewProtocol { until_ms: now_ms() + PATIENCE_MS }));
            }
            // The core may be changing: by the ledger it takes one more, or one less.
            return self.approve_by(self.all_of_core(), change);
        }
        self.journal.event("protocol not known to enough", &[]);
        if now_ms() >= until_ms {
            return self.journal.breach(Promise::Liveness, "programs were replaced, and too few say so".into());
        }
        self.agenda.put_in(PROGRAMS_LOOK_MS, Act::End(Repair::NewProtocol { until_ms }));
    }

    /// What the operators have agreed on is so in the end.
    pub(super) fn protocol_has_begun(&self, end: &NodeEnd) {
        let active = gates::protocol(end.replica.view());
        if self.agreed_protocol.is_some() && !matches!(active, Ok(NEXT)) {
            self.journal.breach(Promise::Liveness, format!("version {NEXT} was agreed on, and {active:?} is active"));
        }
    }

    /// It gets the newest program, and is started with it; who has no power is started with that.
    pub(super) async fn upgrade(&mut self, host: Host) {
        if self.nodes[&host].is_full() {
            return self.agenda.put_in(PROGRAMS_LOOK_MS, Act::End(Repair::Upgrade(host)));
        }
        self.journal.tell(&format!("{host} gets the newest program: {}", self.sizes()));
        self.node(host).upgrade();
        if self.nodes[&host].running().is_some() {
            self.restart(host).await;
        }
    }
}
