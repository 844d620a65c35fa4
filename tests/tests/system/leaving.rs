//! A hospital leaves the federation.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, Client, Federation, Node, Role, Seat, small_objects};

use crate::recognition::studies::{PATIENT, await_value, chest, store, text};

pub fn a_removed_hospitals_study_is_unavailable_and_its_custodian_lifts_its_opt_out(federation: &Federation) {
    let (core, leaver) = (&federation.nodes[A], &federation.nodes[B]);
    let sample = small_objects(&federation.scratch.folder("leaver"), 2, 1, 1, "SITEB").remove(0);
    let patient = format!("hospital:SITEB/{}", sample.patient_id);
    leaver.send(&[&sample.file]);
    await_value("the study to be registered", || core.history(&patient).len().into(), |count| *count == 1);
    leaver.run(&["consent", "opt-out", "--id", &patient]).success();
    federation.settle();
    core.run(&["remove", leaver.seat.name]).success();
    assert_eq!(core.history(&patient)[0]["unavailable"], true);

    let listed = || core.ask(&["consent", "list", "--id", &patient])[0].clone();
    let denial = listed()["consent"].as_str().expect("a denial").to_owned();
    core.run(&["consent", "revoke", &denial]).exits_with(1).says("tessera site custodian");
    core.run(&["site", "custodian", leaver.seat.name, "--custodian", core.seat.name]).success();
    let site = &core.ask(&["site", "list"])["sites"][1];
    assert!(site["standing"] == "departed" && site["custodian"] == core.seat.name, "{site}");
    core.run(&["consent", "revoke", &denial]).exits_with(1).says("signed form");
    core.run(&["consent", "revoke", &denial, "--id", &patient, "--form", "F-17"]).success();
    assert_eq!(listed()["state_code"], "revoked");
}

#[test]
fn gateways_mark_a_removed_hospitals_study_until_it_returns_with_its_opt_out() {
    let mut federation = Federation::found(&[ALLIANCE[A], Seat { role: Role::Member, ..ALLIANCE[B] }], &[]);
    store(&federation, B, &[chest("2.25.1")]);
    store(&federation, A, &[chest("2.25.2")]);
    federation.nodes[B].run(&["consent", "opt-out", "--id", PATIENT]).success();
    federation.settle();
    let marks = |node: &Node| {
        let get = |path| serde_json::from_str::<Value>(&Client::anonymous(node).get(path).text).expect("JSON");
        let fhir = &get("/fhir/ImagingStudy?patient.identifier=urn:tessera:issuer:SITEA%7CP1&_id=2.25.1")["entry"][0]["resource"];
        let web = get("/dicom-web/studies?PatientID=P1&IssuerOfPatientID=SITEA&StudyInstanceUID=2.25.1");
        json!([fhir["status"], fhir["endpoint"].is_array(), web[0]["00080056"]["Value"][0] == "UNAVAILABLE"])
    };
    federation.nodes[A].run(&["remove", ALLIANCE[B].name]).success();
    assert_eq!(marks(&federation.nodes[A]), json!(["registered", false, true]));

    let [invitation, ticket] =
        ["back.invitation", "back.ticket"].map(|it| federation.scratch.path().join(it).display().to_string());
    federation.nodes[A].run(&["invite", "--out", &invitation]).success();
    federation.nodes[B].kill();
    federation.nodes[B].run(&["join", &invitation, "--anew", "--ticket", &ticket]).success();
    federation.nodes[A].run(&["approve", &ticket]).success();
    federation.nodes[B].start();
    federation.settle();
    assert_eq!(marks(&federation.nodes[A]), json!(["available", true, false]));
    let returned = &federation.nodes[B];
    assert_eq!(returned.ask(&["restrictions", "carried"]), json!({"carried": [], "warnings": []}));
    let denial = &returned.ask(&["consent", "list", "--id", PATIENT])[0];
    assert_eq!(denial["state_code"], "denial");
    returned.run(&["consent", "revoke", text(&denial["consent"])]).success();
    returned.run(&["restrictions", "prepare-leaving"]).success().says("can be read");
}
