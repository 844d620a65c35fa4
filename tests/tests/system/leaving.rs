//! A hospital leaves the federation.

use tessera_tests::{A, ALLIANCE, B, Federation, Role, Seat, entries_of, small_objects};

#[test]
fn a_removed_hospitals_study_is_unavailable_and_its_custodian_lifts_its_opt_out() {
    let federation = Federation::found(&[ALLIANCE[A], Seat { role: Role::Member, ..ALLIANCE[B] }], &[]);
    let (core, leaver) = (&federation.nodes[A], &federation.nodes[B]);
    let sample = small_objects(&federation.scratch.folder("images"), 1, 1, 1, "SITEB").remove(0);
    let patient = format!("hospital:SITEB/{}", sample.patient_id);
    leaver.send(&[&sample.file]);
    core.await_status("the study is registered", |status| entries_of(status, "study") == 1);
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
