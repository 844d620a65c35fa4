//! Upgrades a running federation of a release node by node, and activates the newer protocols.
//! `make test-upgrade` runs it with each release in `TESSERA_BIN` and the current program as the argument.

mod cases;
mod partner;

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use tessera_tests::{
    A, ALLIANCE, B, C, Client, D, Federation, REGULATOR, WORK_DEADLINE, assert_same_data_sets, ct_study, entries_of,
    objects, run, wait_until, warns,
};

use crate::cases::Case;

/// Two chest CTs of today that the release stores at hospital A, and their patient.
const CHEST_CTS: [&str; 2] = ["2.25.901", "2.25.902"];
const CT_PATIENT: &str = "hospital:SITEA/900";
/// Proposes a key that only protocol 4 knows.
const ASSIGNMENT_PRIORS: [&str; 4] = ["policy", "set", "--assignment-priors", "true"];

/// Stores a compressible study of a new patient at `holder`, which `requester` then fetches with a consent, byte for
/// byte.
fn exchange(federation: &Federation, number: u32, holder: usize, requester: usize) -> (String, String) {
    let (issuer, id) = (federation.nodes[holder].seat.issuer, number.to_string());
    let [sent, received] = ["sent", "received"].map(|name| federation.scratch.folder(&format!("{name}-{number}")));
    let samples = ct_study(&sent, number, &[1, 5], [issuer, &id], &[]);
    federation.nodes[holder].send(&samples);
    federation.settle();
    let patient = format!("hospital:{issuer}/{number}");
    federation.allow(holder, requester, &patient);
    let (study, to) = (samples[0].study.clone(), received.display().to_string());
    federation.nodes[requester]
        .run(&["fetch", &study, "--id", &patient, "--purpose", "treatment", "--user", "li", "--to", &to])
        .success();
    assert_same_data_sets(&received, &samples);
    (study, patient)
}

/// Hospital D then sends stored blocks to older nodes, while the others code theirs for each transfer.
fn upgrade_hospital(federation: &mut Federation, node: usize, current: &Path) {
    if node == D {
        federation.nodes[node].replace_section("compression", "mode = 'on-arrival'");
    }
    federation.nodes[node].replace_program(current);
}

fn assert_same_state(federation: &Federation) {
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[A]["state_digest"]), "{states:#?}");
}

/// YYYYMMDD in China.
fn today() -> String {
    let mut date = Command::new("date");
    date.env("TZ", "CST-8").arg("+%Y%m%d");
    run(date).success().stdout.trim().to_owned()
}

/// Has the release store the chest CTs, and write a contract for quality-review between hospitals A and B.
fn store_cts_and_agree_on_review(federation: &Federation, date: &str) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let images = CHEST_CTS.map(|study| {
        json!({
            "SOPClassUID": "1.2.840.10008.5.1.4.1.1.2", "Modality": "CT", "StudyInstanceUID": study, "StudyDate": date,
            "StudyDescription": "胸部CT平扫", "PatientID": "900", "IssuerOfPatientID": "SITEA",
        })
    });
    a.send(&objects(&federation.scratch.folder("chest"), &images).into_iter().map(|it| it.file).collect::<Vec<_>>());
    let contract = ["contract", "propose", "--with", b.seat.name, "--purpose", "quality-review", "--hours", "24"];
    let proposed = a.run(&contract).success().stdout;
    federation.settle();
    b.run(&["contract", "agree", proposed.split(' ').next().expect("an ID")]).success();
    federation.settle();
}

fn assert_stored_cts_are_recognisable(federation: &Federation) {
    wait_until("the stored CTs to be mapped, checked and published", WORK_DEADLINE, || {
        let check = federation.nodes[B].ask(&["recognition", "check", "--id", CT_PATIENT, "--item", "CT-CHEST"]);
        (check["prompt"]["candidates"].as_array()?.len() == CHEST_CTS.len()).then_some(())
    });
}

fn assert_contract_opens_nothing(reviewer: &Client, studies: &[&str]) {
    for study in studies {
        let request = json!({"study": study, "patient": CT_PATIENT, "purpose": "quality-review"});
        let reply = reviewer.post("/api/v1/fetches", &request);
        assert_eq!(reply.status, 403, "{study}: {}", reply.text);
        assert_ne!(reviewer.get(&format!("/dicom-web/studies/{study}/metadata")).status, 200, "{study}");
    }
}

fn assert_assignment_opens_one_study(federation: &Federation, reviewer: &Client, date: &str) {
    let draw =
        ["peer-review", "draw", "--from", date, "--until", date, "--count", "1", "--reviewer", "wang@hospital-b"];
    let assignment = federation.nodes[A].ask(&draw)["assignments"][0].clone();
    let [id, study] = ["id", "study_uid"].map(|field| assignment[field].as_str().expect("an assignment"));
    let assignments = "/api/v1/peer-review/assignments";
    wait_until("the assignment to arrive", WORK_DEADLINE, || reviewer.get(assignments).json().get(0).map(drop));
    let fetched = reviewer.post(&format!("{assignments}/{id}/fetches"), &json!({}));
    assert_eq!(fetched.status, 204, "{}", fetched.text);
    assert_eq!(reviewer.get(&format!("/dicom-web/studies/{study}/metadata")).status, 200);
    assert_contract_opens_nothing(reviewer, &CHEST_CTS.into_iter().filter(|it| *it != study).collect::<Vec<_>>());
}

fn main() {
    let current = PathBuf::from(std::env::args_os().nth(1).expect("the path of the current program"));
    let federation = Federation::found(&ALLIANCE, &[]);
    match federation.nodes[A].ask(&["members"])["known_protocol"].as_u64() {
        Some(1) => from_8905e2b(federation, &current),
        Some(2) => from_35aa1ad(federation, &current),
        Some(3) => {
            from_fc1cb8f1(federation, &current);
            partner::restore_from_old_partner(&current);
        }
        Some(4) => {
            from_dcb9a69c(federation, &current);
            partner::restore_from_old_partner(&current);
        }
        _ => panic!("TESSERA_BIN must be release 8905e2b, 35aa1ad, fc1cb8f1 or dcb9a69c"),
    }
}

fn from_8905e2b(mut federation: Federation, current: &Path) {
    let (study, patient) = exchange(&federation, 1, A, B);
    let date = today();
    store_cts_and_agree_on_review(&federation, &date);
    for (number, node) in (0..).zip([A, D, B, C]) {
        if node == C {
            assert_old_core_node_blocks(&federation, "2");
        }
        federation.nodes[node].replace_section("transfers", "compression = 'always'");
        upgrade_hospital(&mut federation, node, current);
        let other = if node == C { A } else { C };
        exchange(&federation, 10 + number, node, other);
        exchange(&federation, 20 + number, other, node);
        assert_same_state(&federation);
        println!("{} is upgraded, and exchanges images with {}", ALLIANCE[node].name, ALLIANCE[other].name);
    }
    assert_eq!(federation.nodes[A].ask(&["members"])["protocol"], 1, "nothing activates by itself");
    let reviewer = Client::new_user(&federation.nodes[B], "wang", &["--role", "quality-reviewer"]);
    assert_contract_opens_nothing(&reviewer, &CHEST_CTS);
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
    federation.nodes[REGULATOR].replace_program(current);
    federation.settle();
    federation.nodes[C].run(&["policy", "approve", proposed.split_whitespace().last().expect("an ID")]).success();
    federation.settle();
    assert_eq!(fetch().status, 204);
    assert_same_state(&federation);
    assert_eq!(entries_of(&federation.settle()[REGULATOR], "disclosure basis"), 1);
    println!("protocol 2 is active, and an encounter opens a study that release 8905e2b registered");

    assert_stored_cts_are_recognisable(&federation);
    assert_contract_opens_nothing(&reviewer, &CHEST_CTS);
    assert_assignment_opens_one_study(&federation, &reviewer, &date);
    println!("the release's studies are recognisable, and its quality-review contract opens only an assigned one");
    activate_protocol_3(&federation, &study);
    activate_protocol_4(&federation);
    assert_same_state(&federation);
}

/// A restriction from before the activation reaches the ledger after it.
fn activate_protocol_3(federation: &Federation, study_at_a: &str) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    a.run(&["sensitive", "set", study_at_a, "--mark", "hiv", "--reason", "test"]).success();
    assert_eq!(a.ask(&["members"])["protocol"], 2, "nothing activates by itself");
    a.run(&["protocol", "3"]).success().says("1 more of the core");
    assert_eq!(entries_of(&federation.settle()[B], "journal entry"), 0);
    b.run(&["protocol", "3"]).success().says("done");
    b.await_status("the journal", |status| entries_of(status, "journal entry") > 0);
    println!("protocol 3 is active, and the ledger holds the restriction journal");
}

/// Only hospital C still runs the release, which lacks the `next` protocol.
fn assert_old_core_node_blocks(federation: &Federation, next: &str) {
    let a = &federation.nodes[A];
    a.run(&["protocol", next]).exits_with(1).says("yet: hospital-c");
    a.run(&["protocol", "4"]).exits_with(1);
    a.run(&ASSIGNMENT_PRIORS).exits_with(1).says("protocol");
}

/// It does not wait for the regulator, whose program may be too old to follow.
fn activate_protocol_4(federation: &Federation) {
    let (a, b, d) = (&federation.nodes[A], &federation.nodes[B], &federation.nodes[D]);
    federation.settle();
    assert_eq!(a.ask(&["members"])["protocol"], 3, "nothing activates by itself");
    a.run(&["protocol", "4"]).success().says("1 more of the core");
    federation.settle();
    b.run(&ASSIGNMENT_PRIORS).exits_with(1).says("protocol 4");
    b.run(&["protocol", "4"]).success().says("done");

    let proposed = b.run(&ASSIGNMENT_PRIORS).success().stdout;
    let id = proposed.split_whitespace().last().expect("an ID");
    a.await_status("the proposal", |_| a.ask(&["policy", "list"]).to_string().contains(id));
    let is_on = || d.run(&["policy", "show", "access-settings"]).success().stdout.contains("assignment_priors = true");
    assert!(!is_on(), "the activation alone opens nothing");
    a.run(&["policy", "approve", id]).success();
    d.await_status("the approved setting", |_| is_on());
    println!("protocol 4 is active, and the core has approved its new access setting");
}

fn from_35aa1ad(mut federation: Federation, current: &Path) {
    upgrade_hospitals(&mut federation, current, Some("3"), |_| {});
    activate_protocol_3(&federation, CHEST_CTS[0]);
    upgrade_stopped_regulator(&mut federation, current);
    protect_index(&federation);
    activate_protocol_4(&federation);
    exchange(&federation, 30, A, D);
    assert_same_state(&federation);
}

/// The release shares the index keys, so old and new core nodes evaluate each new patient's key together.
fn from_fc1cb8f1(mut federation: Federation, current: &Path) {
    let mut cases = None;
    upgrade_hospitals(&mut federation, current, Some("4"), |mixed| {
        cases = Some(Case::across_releases(mixed, &today()))
    });
    activate_protocol_4(&federation);
    upgrade_stopped_regulator(&mut federation, current);
    exchange(&federation, 30, A, D);
    assert_stored_cts_are_recognisable(&federation);
    for case in cases.expect("the cases") {
        case.assert_survived(&federation);
    }
    assert_same_state(&federation);
}

/// Both programs have protocol 4, so nothing is activated, and the old regulator follows to the end.
fn from_dcb9a69c(mut federation: Federation, current: &Path) {
    let mut cases = None;
    upgrade_hospitals(&mut federation, current, None, |mixed| cases = Some(Case::across_releases(mixed, &today())));
    federation.nodes[REGULATOR].replace_program(current);
    let members = federation.nodes[A].ask(&["members"]);
    assert_eq!([&members["protocol"], &members["known_protocol"]], [4, 4]);
    exchange(&federation, 30, A, D);
    assert_stored_cts_are_recognisable(&federation);
    for case in cases.expect("the cases") {
        case.assert_survived(&federation);
    }
    assert_same_state(&federation);
    println!("every node is upgraded, and protocol 4 stays active");
}

/// Calls `while_mixed` when hospital A is upgraded and B is not. `next_protocol` is the first that the release lacks.
fn upgrade_hospitals(
    federation: &mut Federation,
    current: &Path,
    next_protocol: Option<&str>,
    mut while_mixed: impl FnMut(&Federation),
) {
    let (study, patient) = exchange(federation, 1, A, B);
    let date = today();
    store_cts_and_agree_on_review(federation, &date);
    let mut look = None;
    for (number, node) in (0..).zip([A, D, B, C]) {
        if node == C
            && let Some(next_protocol) = next_protocol
        {
            assert_old_core_node_blocks(federation, next_protocol);
        }
        upgrade_hospital(federation, node, current);
        let other = if node == C { A } else { C };
        let (sent, _) = exchange(federation, 10 + number, node, other);
        let (received, _) = exchange(federation, 20 + number, other, node);
        match node {
            A => {
                look = Some(open_copies_without_leases(federation, &sent, &received));
                correct_what_an_old_node_fetched(federation, &study, &patient, &date);
            }
            D => while_mixed(federation),
            B => await_recall(federation, &study),
            _ => look.as_ref().expect("hospital A is upgraded first").await_confirmation(),
        }
        assert_same_state(federation);
        println!("{} is upgraded, and exchanges images with {}", ALLIANCE[node].name, ALLIANCE[other].name);
    }
}

fn upgrade_stopped_regulator(federation: &mut Federation, current: &Path) {
    federation.nodes[REGULATOR].await_status("the old regulator to stop", |status| warns(status, "upgrade it"));
    federation.nodes[REGULATOR].replace_program(current);
}

fn protect_index(federation: &Federation) {
    let (a, d) = (&federation.nodes[A], &federation.nodes[D]);
    d.run(&["status"]).success().says("all years are exposed");
    a.run(&["protect-index"]).success().says("1 more of the core");
    assert_eq!(entries_of(&federation.settle()[D], "key dealing"), 0);
    federation.nodes[B].run(&["protect-index"]).success().says("done");
    d.await_status("three confirmed shares", |status| status["index_keys"]["sharings"][0]["holders"][2].is_object());
    d.run(&["status"]).success().says("protected from");
    assert!(d.history(CT_PATIENT).iter().any(|study| study["study_uid"] == CHEST_CTS[1]));
    println!("the core has generated next year's index key, and the release's records are still found");
}

/// Hospital A is upgraded, and B is not. Release 0.2 refuses recalls.
fn correct_what_an_old_node_fetched(federation: &Federation, study: &str, patient: &str, date: &str) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    assert_eq!(b.history(patient)[0]["copy_here"], true);
    a.run(&["identity", "move", study, "--patient-id", "777", "--reason", "wrong patient"]).success();
    federation.settle();
    assert!(b.history(patient).is_empty());
    let reviewer = Client::new_user(b, "wang", &["--role", "quality-reviewer"]);
    assert_assignment_opens_one_study(federation, &reviewer, date);
    println!("the old node no longer lists a corrected study, and still receives other messages");
}

/// A user of hospital A who has opened a copy of an old holder's study.
struct UnconfirmedLook {
    user: Client,
    study: String,
}

impl UnconfirmedLook {
    fn is_confirmed(&self) -> bool {
        let arrival = self.user.get(&format!("/dicom-web/studies/{}/arrival", self.study)).json();
        assert_eq!(arrival["state"], "complete");
        !arrival["unconfirmed_since"].is_string()
    }

    fn await_confirmation(&self) {
        wait_until("the upgraded holder to answer the report of the look", WORK_DEADLINE, || {
            self.is_confirmed().then_some(())
        });
        println!("the upgraded holder has heard of the look, and confirms it");
    }
}

/// Hospital A is upgraded, and C is not. At each, somebody other than the fetcher opens the other's study.
fn open_copies_without_leases(federation: &Federation, at_c: &str, at_a: &str) -> UnconfirmedLook {
    let user = Client::new_user(&federation.nodes[A], "colleague", &["--role", "physician"]);
    for (client, study) in [(&Client::anonymous(&federation.nodes[C]), at_c), (&user, at_a)] {
        let opened = client.get(&format!("/dicom-web/studies/{study}/metadata"));
        assert_eq!(opened.status, 200, "{}", opened.text);
    }
    let look = UnconfirmedLook { user, study: at_a.to_owned() };
    assert!(!look.is_confirmed());
    println!("copies open without a lease, and the upgraded node says so");
    look
}

fn await_recall(federation: &Federation, study: &str) {
    wait_until("the recall at the upgraded node", WORK_DEADLINE, || {
        let recalls = federation.nodes[B].ask(&["recognition", "recalls"]);
        recalls.as_array()?.iter().find(|recall| recall["study_uid"] == study).map(drop)
    });
    println!("the recall has arrived");
}
