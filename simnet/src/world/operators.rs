//! A core that is divided for good, and what its operators do about it: a new epoch, decided and begun as the manual says.
//!
//! They act when nothing else is wrong and has not been for a while, so that every node has heard of the newest certificate.
//! One of them may not take part: the new core goes on without that node, which goes on talking until its operator gives in.

use std::time::Duration;

use openraft::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use tessera_consensus::LedgerSize;
use tessera_consensus::recovery::{Decided, Decision, Recovery};

use super::{Act, Repair, World, now_ms};
use crate::clock::true_time;
use crate::journal::Promise;
use crate::network::Host;
use crate::plan::Fault;

/// So long must nothing be wrong: longer than a node goes without asking others for the newest certificate.
const WELL_MS: u64 = 20_000;
/// How often they look whether that is so.
const LOOK_MS: u64 = 2_000;
/// Between the end of the processes and the new epoch: no message is on its way any more.
const STOPPED: Duration = Duration::from_secs(10);
/// How long the operator of the node that was left out waits.
const STUBBORN_MS: u64 = 15_000;
/// Entries ahead of everybody at which software errs, so that nobody is beyond it already.
const AHEAD: u64 = 2;

type Failed = Box<dyn std::error::Error>;

impl World {
    /// Divides the core for good; `None`: it is too small, or divided already.
    pub(super) fn divide(&mut self, fault: &Fault) -> Option<Repair> {
        let core = self.all_of_core();
        if core.len() < 4 || self.oracle.is_divided() {
            return None;
        }
        let sizes = self.nodes.values().filter_map(|node| Some(node.running()?.replica.size().0));
        let from = LedgerSize(sizes.max().unwrap_or_default() + AHEAD);
        let (half, without) = match fault {
            Fault::FaultySoftware => {
                let erring = core[..core.len() / 2].to_vec();
                erring.iter().for_each(|host| self.nodes[host].err(Some(from)));
                (erring, None)
            }
            _ => {
                let leader = self.leader();
                let others = core.iter().copied().filter(|host| *host != leader);
                let others: Vec<Host> = others.take(core.len() / 2).collect();
                self.nodes[&leader].speak_with_two_tongues(others.clone());
                (others, Some(leader))
            }
        };
        self.oracle.divides();
        let half: Vec<String> = half.iter().map(Host::to_string).collect();
        self.journal.tell(&match without {
            Some(leader) => format!("{leader}, which leads, sends {} other entries than the rest", half.join(" and ")),
            None => format!("the software of {} errs from entry {} on", half.join(" and "), from.0),
        });
        Some(Repair::BeginAnew { well_since_ms: None, without })
    }

    /// Whether everybody runs and nothing is about to end.
    fn is_well(&self) -> bool {
        // New keys wait for the new epoch themselves.
        let waits = |act: &Act| matches!(act, Act::Begin(_) | Act::End(Repair::Renew { .. }));
        self.agenda.acts.values().all(waits) && self.nodes.values().all(|node| node.running().is_some())
    }

    /// Core nodes that found their own ledger to be another than the certified one have ended; they are started again.
    async fn start_misled(&mut self) {
        for host in self.all_of_core() {
            if self.nodes[&host].is_misled() && !self.nodes[&host].is_full() {
                self.journal.tell(&format!("{host} gives up its seat and goes on as a member"));
                match self.node(host).give_up_seat() {
                    Ok(()) => self.boot(host).await,
                    Err(error) => self.journal.breach(Promise::Liveness, format!("{host} does not go on: {error}")),
                }
            }
        }
    }

    pub(super) async fn begin_anew(&mut self, well_since_ms: Option<u64>, without: Option<Host>) {
        self.start_misled().await;
        let well_since_ms = self.is_well().then(|| well_since_ms.unwrap_or(now_ms()));
        if well_since_ms.is_none_or(|since| now_ms() < since + WELL_MS) {
            return self.agenda.put_in(LOOK_MS, Act::End(Repair::BeginAnew { well_since_ms, without }));
        }
        if let Err(error) = self.decide(without, false).await {
            self.journal.breach(Promise::Liveness, format!("the core does not begin a new epoch: {error}"));
        }
    }

    pub(super) async fn decide(&mut self, without: Option<Host>, rewinds: bool) -> Result<(), Failed> {
        let core: Vec<Host> = self.all_of_core().into_iter().filter(|host| Some(*host) != without).collect();
        core.iter().for_each(|host| self.node(*host).stop());
        SimRuntime::sleep(STOPPED).await;
        let next: Vec<_> = core.iter().map(|host| self.founding.identity(*host).node).collect();
        let mut statements = Vec::new();
        for host in &core {
            self.node(*host).err(None);
            let statement = self.node(*host).state(next.clone(), true_time())?;
            statements.push(if rewinds { self.node(*host).rewind(statement)? } else { statement });
        }
        let (decision, size) = self.put_together(&core, Recovery::new(statements))?;
        self.journal.event("new epoch", &[&size.0.to_be_bytes()]);
        self.journal.tell(&format!("the core's operators begin a new epoch behind {} certified entries", size.0));
        self.oracle.begins_anew();
        for host in core {
            self.take_decision(host, &decision).await;
        }
        if let Some(stubborn) = without {
            self.people.truth.forges(stubborn);
            self.nodes[&stubborn].forge(true);
            self.agenda.put_in(STUBBORN_MS, Act::End(Repair::TakeDecision(stubborn, Box::new(decision))));
        }
        Ok(())
    }

    /// At the first node that has all that is certified.
    fn put_together(&mut self, core: &[Host], recovery: Recovery) -> Result<(Decision, LedgerSize), Failed> {
        for host in core {
            let replica = self.node(*host).ledger_at_rest()?;
            let Decided { base, .. } = recovery.verify(&replica.core()?, replica.federation())?;
            let size = base.checkpoint().size;
            if replica.size() >= size && replica.root_at(size)? == base.checkpoint().root {
                let known = recovery.statements().map(|statement| statement.certified.checkpoint().size).min();
                let from = known.unwrap_or(size);
                let entries = replica.entries(from, size, usize::MAX)?;
                return Ok((Decision::new(recovery, replica.frontier_at(from)?, entries), size));
            }
        }
        Err("nobody has what was certified".into())
    }

    /// Whether the decision on a new epoch has yet to reach this core node.
    pub(super) fn is_left_out(&self, host: Host) -> bool {
        let is_its = |act: &Act| matches!(act, Act::End(Repair::TakeDecision(of, _)) if *of == host);
        self.agenda.acts.values().any(is_its)
    }

    /// A core node begins the epoch, and is started.
    pub(super) async fn take_decision(&mut self, host: Host, decision: &Decision) {
        if self.nodes[&host].is_full() {
            let later = Repair::TakeDecision(host, Box::new(decision.clone()));
            return self.agenda.put_in(LOOK_MS, Act::End(later));
        }
        let node = self.node(host);
        node.forge(false);
        node.speak_with_two_tongues(Vec::new());
        node.stop();
        match node.begin_epoch(decision) {
            Ok(()) => self.boot(host).await,
            Err(error) => {
                self.journal.breach(Promise::Liveness, format!("{host} does not begin the new epoch: {error}"));
            }
        }
    }
}
