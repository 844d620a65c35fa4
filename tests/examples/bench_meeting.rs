//! `make bench-meeting`: how long followers take to show the presenter's slice.
//!
//! The case's owner is 100 ms of round trip away from both other nodes. Each browser reaches its own node without delay.

use tessera_tests::{Federation, MEETING_SEATS, Network, Node, Scratch, forward_web_port, hold_meeting};

const ROUND_TRIP_MS: u32 = 100;

fn main() {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 3);
    network.distant(0, ROUND_TRIP_MS / 2);
    let nodes = (0..3).map(|at| Node::init_at(Some(network.place(at)), &scratch, MEETING_SEATS[at])).collect();
    let federation = Federation::of(scratch, nodes, &[]);
    let _forwarders = Vec::from_iter(federation.nodes.iter().map(|node| forward_web_port(node, &federation.scratch)));
    print!("{ROUND_TRIP_MS} ms round trip\n{}", hold_meeting(&federation, "delay"));
}
