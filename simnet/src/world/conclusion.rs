//! The end of a run: whether all work is done, and the final checks.

use std::collections::BTreeSet;

use openraft::async_runtime::watch::WatchReceiver;
use tessera_consensus::LedgerIndex;

use super::World;
use crate::journal::Promise;
use crate::matter::begun;
use crate::node::Node;
use crate::oracle::NodeEnd;
use crate::origin::entry_counts;

impl World {
    /// All matters took effect, all ledgers are equally long and certified to their ends by the present core.
    pub(super) fn is_quiet(&self) -> bool {
        if self.people.on_their_way() > 0 {
            return false;
        }
        let mut sizes = BTreeSet::new();
        for node in self.members() {
            let Some(running) = node.running() else { return false };
            sizes.insert(running.replica.size());
            let certified = running.replica.certificate().map(|certificate| *certificate.checkpoint());
            let is_certified = certified.is_some_and(|certified| {
                // By the core that signs now, which may be a new one.
                certified.size == running.replica.size() && Some(certified.epoch) == node.signs_in()
            });
            // Sealed bodies that did not come with their entries. What followers have in common has them all.
            let lacks = || !running.replica.lacking(LedgerIndex(0), 1).is_ok_and(|lacking| lacking.is_empty());
            if sizes.len() > 1 || !is_certified || running.outbox.waiting() > 0 || running.core.is_some() && lacks() {
                return false;
            }
        }
        // Last, for it reads much.
        self.members().all(|node| self.unfinished(node).is_none())
    }

    pub(super) fn conclude(&mut self) {
        self.nodes.values().for_each(Node::report_panics);
        if !self.is_quiet() {
            let what = format!(
                "after {} s all is not done: {}, {} people are on their way; {}",
                self.plan.patience_ms / 1000,
                self.sizes(),
                self.people.on_their_way(),
                self.members().filter_map(|node| self.unfinished(node)).collect::<Vec<_>>().join("; ")
            );
            self.journal.breach(Promise::Liveness, what);
        }
        let ends: Vec<NodeEnd> = self
            .members()
            .filter_map(|node| {
                let running = node.running()?;
                if running.core.as_ref().is_some_and(|core| core.raft().metrics().borrow_watched().purged.is_some()) {
                    self.journal.event("Raft log shortened", &[&node.host.bytes()]);
                }
                let (replica, waiting) = (running.replica.clone(), running.outbox.waiting());
                let is_in_common = !self.plan.size.is_core(node.host);
                Some(NodeEnd { host: node.host, replica, is_in_common, waiting, matters: node.matters() })
            })
            .collect();
        match &self.witness {
            Some(witness) => self.oracle.conclude_ledgers(&self.founding, &ends, &witness.all_keys()),
            None => self.oracle.conclude(&self.founding, &ends),
        }
        if !self.journal.has_breaches() {
            self.check_sites();
        }
        self.protocol_has_begun(&ends[0]);
        self.people.truth.convicted(ends[0].replica.view(), &self.founding);
        if !self.journal.has_breaches() {
            let applied = entry_counts(ends[0].replica.view());
            self.journal.tell(&format!("all is certified everywhere: {}; {applied}", self.sizes()));
        }
    }

    /// What a running node has left to do; `None` when it is idle.
    fn unfinished(&self, node: &Node) -> Option<String> {
        if let Some(services) = node.services() {
            return services.unfinished().unwrap_or_else(|error| Some(format!("{}: {error}", node.host)));
        }
        let matters = node.matters();
        let is_done =
            begun(&matters) >= self.plan.commands && matters.values().all(|matter| self.oracle.is_over(matter));
        (!is_done).then(|| format!("{} has work items left", node.host))
    }

    fn check_sites(&self) {
        for (host, services) in self.members().filter_map(|node| Some((node.host, node.services()?))) {
            if let Err(error) = services.conclude() {
                self.journal.breach(Promise::NothingLost, format!("{host} cannot be checked: {error}"));
            }
        }
    }
}
