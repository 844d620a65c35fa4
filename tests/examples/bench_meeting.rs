//! `make bench-meeting`: how long followers take to show the presenter's slice.
//!
//! The case's owner is 100 ms of round trip away from both other nodes. Each browser reaches its own node without delay.

use std::process::Command;

use tessera_tests::{
    Federation, MEETING_SEATS, Network, Node, Process, START_DEADLINE, Scratch, hold_meeting, tests_folder,
};

const ROUND_TRIP_MS: u32 = 100;

/// Makes a node's web port reachable from outside its network namespace.
fn forward(node: &Node, scratch: &Scratch) -> [Process; 2] {
    let (port, socket) = (node.http.to_string(), format!("{}/{}.sock", scratch.path().display(), node.seat.name));
    let command = |from: &str, to: &str| {
        let mut command = Command::new("node");
        command.arg(tests_folder().join("js/forward.mjs")).args([from, to]);
        command
    };
    [("inside", node.beside(command(&socket, &port))), ("outside", command(&port, &socket))].map(|(side, command)| {
        let mut process = Process::start(&format!("{}-{side}", node.seat.name), scratch.path(), command);
        process.wait_for_log("listening", START_DEADLINE);
        process
    })
}

fn main() {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 3);
    network.distant(0, ROUND_TRIP_MS / 2);
    let nodes = (0..3).map(|at| Node::init_at(Some(network.place(at)), &scratch, MEETING_SEATS[at])).collect();
    let federation = Federation::of(scratch, nodes, &[]);
    let _forwarders = Vec::from_iter(federation.nodes.iter().map(|node| forward(node, &federation.scratch)));
    print!("{ROUND_TRIP_MS} ms round trip\n{}", hold_meeting(&federation, "delay"));
}
