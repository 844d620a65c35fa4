//! Certifies a false time, and returns from it.

use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::merkle::Frontier;
use tessera_consensus::recovery::{self, Decision, Knowledge, Recovery, SignedStatement};
use tessera_storage::engine::Batch;

use super::{A, B, C, FOUNDERS, SECOND_MS, World, ok};

impl World {
    /// Sets every clock ahead, and commits by that time.
    pub fn commit_ahead(&self, ahead_ms: u64) {
        self.nodes.iter().for_each(|node| node.host.runtime.set_wall_error(ahead_ms.cast_signed()));
        self.executor.advance(SECOND_MS);
        let time = self.now().plus_ms(ahead_ms);
        self.apply_dated(time);
        let certificate = self.certificate(time);
        self.nodes.iter().for_each(|node| node.take_certificate(certificate.clone()));
        self.nodes.iter().for_each(|node| node.run_workers_once());
    }

    pub fn statement(&self, at: usize, rewinds: bool) -> SignedStatement {
        let (node, certified) = (&self[at], self[at].replica().certificate().unwrap());
        let signer = Identity {
            node: node.id(),
            federation: node.replica().federation(),
            name: FOUNDERS[at].0.parse().unwrap(),
            checkpoint_key: node.host.credentials.checkpoint.clone(),
        };
        let (present, guard) = (certified.checkpoint().epoch, SigningGuard::new());
        let knowledge = Knowledge { certified: &certified, present, guard: &guard, before: None };
        let next = [A, B, C].map(|it| self[it].id()).into();
        let (signed, _) = recovery::end_epoch(&signer, knowledge, next, self.now(), "test".into()).unwrap();
        if rewinds { recovery::rewind(&signer, signed) } else { signed }
    }

    pub fn rewind_decision(&self) -> Decision {
        Decision::new(Recovery::new([A, B].map(|at| self.statement(at, true)).into()), Frontier::new(), Vec::new())
    }

    /// Corrects the clocks and begins the new epoch, which has certified nothing yet.
    pub fn rewind(&self) {
        let decision = self.rewind_decision();
        for node in &self.nodes {
            node.host.runtime.set_wall_error(0);
            node.replica().begin_epoch(&decision, |_| Batch::new()).unwrap();
            node.ledger_advanced();
        }
    }

    /// Begins a new epoch without changing the time.
    pub fn recover_core(&self) {
        let recovery = Recovery::new([A, B].map(|at| self.statement(at, false)).into());
        let decision = Decision::new(recovery, Frontier::new(), Vec::new());
        for node in &self.nodes {
            node.replica().begin_epoch(&decision, |_| Batch::new()).unwrap();
            node.ledger_advanced();
        }
    }

    pub fn repair_false_time(&self) {
        self.commit();
        self.nodes.iter().for_each(|node| ok(node.false_time().repair_if_due()));
    }
}
