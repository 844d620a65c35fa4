//! Integration tests of the ledger, in one binary so that they share compiled generics and one link.

mod arriving;
mod audit;
mod erasure;
mod handover;
mod ledger;
mod membership;
mod raft_grpc;
mod raft_simulated;
mod recovery;
mod roles;
mod spreading;
mod takeover;
mod tiles;
mod witness;
mod world;
