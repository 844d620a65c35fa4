//! Times how soon an algorithm gets a complete study: `make bench-algorithms`. DCMTK's `storescp` stands in for it.

use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::json;
use tessera_tests::{
    A, ALLIANCE, Node, Process, Scratch, WORK_DEADLINE, call_socket, ct_study, files_below, free_port, let_pass,
};

const QUIET_MS: u32 = 2000;
const STUDIES: usize = 7;
const SLICES: usize = 100;

fn main() {
    let (scratch, port) = (Scratch::new(), free_port().to_string());
    let (mut node, received) = (Node::init(&scratch, ALLIANCE[A]), scratch.folder("received"));
    let mut receiver = Command::new("storescp");
    receiver.env("TCP_NODELAY", "1").args(["+B", "-od"]).arg(&received).arg(&port);
    let _receiver = Process::start("storescp", scratch.path(), receiver);
    node.configure(&[("quiet_period_ms", QUIET_MS.to_string().as_str())]);
    node.start();
    let device = json!({"title": "AI", "address": format!("127.0.0.1:{port}")});
    let settings =
        json!({"name": "AI", "version": "1", "task": "diagnosis", "mode": "shadow", "device": "AI", "modality": "CT"});
    for (path, body) in [("/ae/add", device), ("/algorithms/save", settings)] {
        call_socket(&node.directory, path, &json!(["bench", body])).expect("registered");
    }
    let mut times = [Vec::<f64>::new(), Vec::new()];
    for study in 0..STUDIES {
        let folder = scratch.folder(&format!("study-{study}"));
        ct_study(&folder, study as u32 + 1, &[1; SLICES], [node.seat.issuer, &format!("AI{study}")], &[]);
        node.send(&[folder]);
        let sent = Instant::now();
        for (count, times) in [1, SLICES].into_iter().zip(&mut times) {
            while files_below(&received).len() < study * SLICES + count {
                assert!(sent.elapsed() < WORK_DEADLINE, "the study was not delivered");
                let_pass(Duration::from_millis(10));
            }
            times.push(sent.elapsed().as_secs_f64() * 1e3 - f64::from(QUIET_MS));
        }
    }
    println!("{STUDIES} studies of {SLICES} slices, from the end of the quiet period (target: 1,000 ms)");
    for (name, mut times) in ["first image", "last image"].into_iter().zip(times) {
        times.sort_by(f64::total_cmp);
        println!("{name:<12} median {:>6.0} ms, slowest {:>6.0} ms", times[STUDIES / 2], times[STUDIES - 1]);
    }
}
