//! Takes hospital A, with its archive, into another federation.

use std::sync::Arc;

use tessera_consensus::replica::Replica;
use tessera_federation::machine::Machine;

use super::{A, B, Credentials, FOUNDERS, Host, Node, World, founding};
use crate::ports::Runtime;

impl World {
    /// All other nodes are new, and the site `hospital-b` has the legal name `name_of_b`. Returns A's former ledger,
    /// which A has not read yet.
    pub fn move_a(&mut self, name_of_b: &str) -> Replica {
        let (old, mut rng) = (self[A].host.crashed(), self[A].host.runtime.rng());
        let mut founders = FOUNDERS.map(|(name, role)| Credentials::generate(name, role, &[name], &mut rng));
        founders[A] = old.credentials.clone();
        founders[B].rename(name_of_b, &mut rng);
        let genesis = founding::genesis(&founders, true, &mut rng);
        let mut hosts =
            founders.map(|it| Host::new(it, genesis.clone(), self.executor.runtime(), self.network.clone()));
        hosts[A].disk = old.disk;
        self.nodes = hosts.into_iter().map(Node::open).collect();
        self.commit();
        Replica::open_former(Arc::new(old.ledger_disk), genesis, Arc::new(Machine))
            .expect("readable")
            .expect("a ledger")
    }

    /// The same, and A carries its restrictions over.
    pub fn join_another(&mut self) -> [Replica; 1] {
        let former = [self.move_a("HOSPITAL-B")];
        self[A].joining().carry_over(&former).expect("a working disk");
        former
    }
}
