//! Times a patient's first lookup with whole and with shared index keys, side by side: `make bench-keys`.

use std::time::Instant;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, D, Federation, Network, Node, Scratch, call_socket};

const ROUND_TRIP_MS: u32 = 40;
const WARM_UP: usize = 10;
const LOOKUPS: usize = 200;

/// Three core nodes and a member. The asker is far from all the others.
fn found(index_keys: &str, asker: usize) -> (Federation, Network) {
    let scratch = Scratch::new();
    let mut network = Network::new(&scratch, 4);
    let nodes = (A..=D).map(|at| Node::init_at(Some(network.place(at)), &scratch, ALLIANCE[at])).collect();
    let federation = Federation::of(scratch, nodes, &["--index-keys", index_keys]);
    network.distant(asker, ROUND_TRIP_MS / 2);
    federation.settle();
    (federation, network)
}

fn lookup_ms(node: &Node, patient: usize) -> f64 {
    let (request, began) = (json!({"id": format!("hospital:{}/P7{patient:05}", node.seat.issuer)}), Instant::now());
    call_socket(&node.directory, "/history", &request).expect("a history");
    began.elapsed().as_secs_f64() * 1e3
}

fn main() {
    println!("first lookup, {ROUND_TRIP_MS} ms round trip, median of {LOOKUPS} patients (target: at most 1.5 times)");
    for (name, asker) in [("member", D), ("core node", A)] {
        let (both, mut times) = (["whole", "shared"].map(|keys| found(keys, asker)), [Vec::new(), Vec::new()]);
        for patient in 0..WARM_UP + LOOKUPS {
            for ((federation, _), times) in both.iter().zip(&mut times) {
                times.push(lookup_ms(&federation.nodes[asker], patient));
            }
        }
        let [whole, shared] = times.map(|mut times: Vec<f64>| {
            times[WARM_UP..].sort_by(f64::total_cmp);
            times[WARM_UP + LOOKUPS / 2]
        });
        println!("{name:<10} whole keys {whole:>6.1} ms, shared keys {shared:>6.1} ms, {:.2} times", shared / whole);
    }
}
