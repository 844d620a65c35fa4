//! A hospital whose node keeps no old entries of the ledger: it finds a patient's old examinations all the same, by fetching what it
//! gave up, and has everything again when it is asked to.
//!
//! Real processes. What proves what came is in `consensus/tests/integration/roles.rs`.

use serde_json::Value;
use tessera_tests::{A, D, Federation, Node, small_objects};

/// The first ones are looked up when so many others have come behind them.
const EARLY: u32 = 6;
const LATER: u32 = 620;
const NEWEST: u64 = 256;

fn kept_from(status: &Value) -> u64 {
    status["kept_from"].as_u64().expect("a number")
}

fn begins_anew(node: &mut Node, replica: &str) {
    node.kill();
    node.configure(&[("replica", replica), ("newest_entries", &NEWEST.to_string())]);
    node.start();
}

pub fn a_light_node_finds_what_it_gave_up_and_becomes_an_archive_again(federation: &mut Federation) {
    begins_anew(&mut federation.nodes[D], "\"light\"");
    let folder = |name: &str| federation.scratch.path().join(name);
    let early = small_objects(&folder("early"), 1, EARLY, 1, "SITEA");
    federation.nodes[A].send(&[folder("early")]);
    federation.settle();
    small_objects(&folder("later"), 2, LATER, 1, "SITEA");
    federation.nodes[A].send(&[folder("later")]);
    let states = federation.settle();
    let digests: Vec<&Value> = states.iter().map(|status| &status["state_digest"]).collect();
    assert!(digests.iter().all(|digest| *digest == digests[0]), "{digests:?}");
    federation.nodes[D].await_status("it gives old entries up", |status| kept_from(status) >= NEWEST);
    assert_eq!(kept_from(&states[A]), 0, "a core hospital keeps everything");

    for sample in &early {
        let found = federation.nodes[D].ask(&["history", "--id", &format!("hospital:SITEA/{}", sample.patient_id)]);
        assert_eq!(found["studies"][0]["study_uid"], sample.study.as_str(), "{found:#}");
        assert_eq!(found["missing"], Value::Array(Vec::new()));
    }
    begins_anew(&mut federation.nodes[D], "\"archive\"");
    federation.nodes[D].await_status("it has everything again", |status| kept_from(status) == 0);
    let exported = folder("whole-ledger").display().to_string();
    federation.nodes[D].run(&["export", &exported]).success();
}
