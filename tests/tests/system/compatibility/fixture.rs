//! Writes the stored federation of release 8905e2b, with the released program.

use std::path::PathBuf;

use serde_json::{Value, json};
use tessera_tests::{A, B, Federation, Node, Role, Seat, objects};

use super::release::{Fixture, Release, now_s};
use super::{interface, observation};

pub static RELEASE: Release = Release {
    commit: "8905e2b",
    seats: &[
        Seat::new("hospital-a", "SITEA", Role::Core),
        Seat::new("hospital-b", "SITEB", Role::Core),
        Seat::new("hospital-c", "SITEC", Role::Core),
        Seat::new("regulator", "REGULATOR", Role::Observer),
    ],
    first_port: 19_400,
};

pub const EVERY_KEY: &str = include_str!("../../../compat/every-key.toml");

/// Has studies at hospitals A and B, a consent in force, a working copy at B, and a registration in A's outbox.
pub const LINKED: &str = "resident:000000198001010021";
/// The consent was revoked where it was recorded.
pub const REVOKED: &str = "passport:CHN/E00000002";
/// The consent was withdrawn at another site, which recorded a denial.
pub const DENIED: &str = "hospital:SITEA/A3";
pub const ERASED: &str = "hospital:SITEA/A4";
/// Holds a consent code that was not redeemed.
pub const WITH_CODE: &str = "hospital:SITEA/A5";

/// Has a wrong check digit, and a denial.
pub const MISTYPED: &str = "resident:000000198001010060";

/// From the third on, the rows are faults that the release accepted; see `wrong_links`.
const CROSSWALK_A: &str = "SITEA,A1,resident,000000198001010021,测试^一,F,19800101\nSITEA,A2,passport,CHN/E00000002\n\
    SITEA,A8,resident,无\nSITEA,A9,resident,无\nSITEA,A10,household,000000198001010048\n\
    SITEA,A11,resident,000000198001010060\n";
const CROSSWALK_B: &str = "SITEB,B1,resident,000000198001010021\n";

/// One object of study `2.25.<study>` of a generated woman born on 1 January 1980.
pub fn image(study: u32, issuer: &str, patient_id: &str, name: &str) -> Value {
    json!({
        "StudyInstanceUID": format!("2.25.{study}"), "IssuerOfPatientID": issuer, "PatientID": patient_id,
        "PatientName": format!("测试^{name}"), "PatientSex": "F", "PatientBirthDate": "19800101",
        "StudyDescription": "胸部平扫", "AccessionNumber": format!("ACC{study}"), "StudyDate": format!("2025060{}", study % 9 + 1),
    })
}

pub fn send(federation: &Federation, node: usize, images: &[Value]) {
    let files: Vec<PathBuf> =
        objects(&federation.scratch.folder("sent"), images).into_iter().map(|sample| sample.file).collect();
    federation.nodes[node].send(&files);
}

fn with(mut image: Value, keyword: &str, value: impl Into<Value>) -> Value {
    image[keyword] = value.into();
    image
}

/// Writes the archive and the answers, with the program that `TESSERA_BIN` names.
pub fn write() {
    let mut federation = RELEASE.found();
    store_studies(&federation);
    let mut inputs = record_decisions(&federation);
    stop_with_pending_outbox(&mut federation);
    inputs["stopped_at_s"] = now_s().into();

    RELEASE.pack(&federation, &["export"]);
    let stored = observation::resume(&mut federation, &inputs);
    drop(federation);

    let fixture = Fixture { release: &RELEASE, inputs, answers: Value::Null };
    let restored = observation::restore(&mut fixture.unpack());
    let (commands, configuration) =
        (interface::commands(interface::COMMANDS.split(", ")), interface::configuration(EVERY_KEY));
    let answers = json!({"stored": stored, "restored": restored, "commands": commands, "configuration": configuration});
    let text = serde_json::to_string_pretty(&json!({"inputs": fixture.inputs, "answers": answers})).expect("JSON");
    std::fs::write(RELEASE.path("answers.json"), text + "\n").expect("written");
}

fn store_studies(federation: &Federation) {
    for (node, rows) in [(A, CROSSWALK_A), (B, CROSSWALK_B)] {
        let file = federation.scratch.file("crosswalk.csv", rows);
        federation.nodes[node].run(&["crosswalk", &file.display().to_string()]).success();
    }
    let first = image(101, "SITEA", "A1", "一");
    let at_a = [
        first.clone(),
        with(first.clone(), "InstanceNumber", 2),
        // Two variants, which are quarantined.
        with(first.clone(), "StudyDescription", "variant to keep"),
        with(first, "StudyDescription", "variant to discard"),
        image(103, "SITEA", "A2", "二"),
        image(104, "SITEA", "A3", "三"),
        image(105, "SITEA", "A4", "四"),
        image(106, "SITEA", "A5", "五"),
        image(108, "SITEA", "A8", "八"),
        image(109, "SITEA", "A9", "九"),
        image(110, "DCM4CHEE", "1047", "甲"),
        image(112, "SITEA", "A10", "十"),
        image(114, "SITEA", "A11", "十一"),
    ];
    send(federation, A, &at_a);
    send(federation, B, &[image(102, "SITEB", "B1", "一"), image(111, "DCM4CHEE", "1047", "乙")]);
    federation.settle();
}

fn record_decisions(federation: &Federation) -> Value {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let consent_of = |id: &str| {
        federation.allow(A, B, id);
        federation.settle();
        b.ask(&["consent", "list", "--id", id])[0]["consent"].as_str().expect("an ID").to_owned()
    };
    let in_force = consent_of(LINKED);
    b.run(&["fetch", "2.25.101", "--id", LINKED, "--user", "test-physician"]).success();
    b.run(&["consent", "revoke", &consent_of(REVOKED)]).success();
    a.run(&["consent", "revoke", &consent_of(DENIED), "--id", DENIED]).success();
    consent_of("hospital:SITEA/A8");
    for id in ["hospital:DCM4CHEE/1047", MISTYPED] {
        a.run(&["consent", "revoke", &consent_of(id), "--id", id]).success();
    }
    consent_of("household:000000198001010048");
    b.run(&["fetch", "2.25.109", "--id", "resident:无", "--user", "test-physician"]).success();
    let code = a.run(&["consent", "code", "--id", WITH_CODE, "--to-site", "hospital-b"]).success().stdout;
    a.run(&["erase", "2.25.105", "--reason", "registered by mistake", "--user", "test-operator"]).success();

    let proposed = a.run(&["contract", "propose", "--with", "hospital-b", "--hours", "72"]).success().stdout;
    federation.settle();
    b.run(&["contract", "agree", proposed.split(' ').next().expect("an ID")]).success();
    a.run(&["quota", "hospital-b", "2"]).success();

    let quarantined = a.ask(&["quarantine"]);
    let item = quarantined["items"][0]["item"].as_str().expect("an item");
    a.run(&["quarantine", "discard", item, "--reason", "test image", "--user", "test-operator"]).success();
    a.run(&["history", "--id", ERASED, "--user", "test-physician"]).success();
    federation.settle();
    a.run(&["export", "--witnesses", &federation.scratch.path().join("export").display().to_string()]).success();
    json!({"consent": in_force, "code": code.lines().next(), "item": quarantined["items"][1]["item"]})
}

fn stop_with_pending_outbox(federation: &mut Federation) {
    let stop = |node: &mut Node| assert!(node.process().end().success(), "{} stops cleanly", node.seat.name);
    federation.nodes[B..].iter_mut().for_each(stop);
    send(federation, A, &[image(107, "SITEA", "A1", "一")]);
    let is_pending = |status: &Value| status["receiving"] == 0 && status["outbox_pending"].as_u64() > Some(0);
    federation.nodes[A].await_status("a registration in the outbox", is_pending);
    stop(&mut federation.nodes[A]);
}
