//! Upgrades a running federation of release 8905e2b node by node, and activates protocol 2. `make test-upgrade` runs
//! it with that release in `TESSERA_BIN` and the current program as the argument.

use std::path::PathBuf;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, B, C, Client, D, Federation, REGULATOR, entries_of, objects, warns};

/// Stores a study of a new patient at `holder`, which `requester` then fetches with a consent.
fn exchange(federation: &Federation, number: usize, holder: usize, requester: usize) -> (String, String) {
    let (study, issuer) = (format!("2.25.{number}"), federation.nodes[holder].seat.issuer);
    let object = json!({"StudyInstanceUID": study, "PatientID": number.to_string(), "IssuerOfPatientID": issuer});
    federation.nodes[holder].send(&[&objects(&federation.scratch.folder(&study), &[object])[0].file]);
    federation.settle();
    let patient = format!("hospital:{issuer}/{number}");
    federation.allow(holder, requester, &patient);
    federation.nodes[requester]
        .run(&["fetch", &study, "--id", &patient, "--purpose", "treatment", "--user", "li"])
        .success();
    (study, patient)
}

fn assert_same_state(federation: &Federation) {
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[A]["state_digest"]), "{states:#?}");
}

fn main() {
    let current = PathBuf::from(std::env::args_os().nth(1).expect("the path of the current program"));
    let mut federation = Federation::found(&ALLIANCE, &[]);
    assert_eq!(federation.nodes[A].ask(&["members"])["known_protocol"], 1, "TESSERA_BIN must be release 8905e2b");
    let (study, patient) = exchange(&federation, 1, A, B);
    for (number, node) in [A, D, B, C].into_iter().enumerate() {
        if node == C {
            federation.nodes[A].run(&["protocol", "2"]).exits_with(1).says("yet: hospital-c");
        }
        federation.nodes[node].replace_program(&current);
        let other = if node == C { A } else { C };
        exchange(&federation, 10 + number, node, other);
        exchange(&federation, 20 + number, other, node);
        assert_same_state(&federation);
        println!("{} is upgraded, and exchanges images with {}", ALLIANCE[node].name, ALLIANCE[other].name);
    }
    assert_eq!(federation.nodes[A].ask(&["members"])["protocol"], 1, "nothing activates by itself");
    federation.nodes[A].run(&["policy", "set", "--encounter-access", "true"]).exits_with(1).says("protocol 2");
    federation.nodes[A].run(&["protocol", "2"]).success();
    federation.settle();
    federation.nodes[B].run(&["protocol", "2"]).success().says("done");

    let doctor = Client::new_user(&federation.nodes[D], "li", &["--role", "physician"]);
    doctor.post("/api/v1/encounters", &json!({"patient": patient, "notice_given": true})).json();
    let fetch = || doctor.post("/api/v1/fetches", &json!({"study": study, "patient": patient, "purpose": "treatment"}));
    assert_eq!(fetch().status, 403, "the federation has not approved encounter access");
    let proposed = federation.nodes[B].run(&["policy", "set", "--encounter-access", "true"]).success().stdout;
    federation.nodes[REGULATOR]
        .await_status("the old regulator to stop", |status| warns(status, "replace it with a newer one"));
    federation.nodes[REGULATOR].replace_program(&current);
    federation.settle();
    federation.nodes[C].run(&["policy", "approve", proposed.split_whitespace().last().expect("an ID")]).success();
    federation.settle();
    assert_eq!(fetch().status, 204);
    assert_same_state(&federation);
    assert_eq!(entries_of(&federation.settle()[REGULATOR], "disclosure basis"), 1);
    println!("protocol 2 is active, and an encounter opens a study that release 8905e2b registered");
}
