//! Policies, encounters, sensitive studies and break-glass in the console, with and without the core.
//!
//! `tests/js/console_access.mjs` has the walks. This test prepares the federation, and changes it between them.
//! `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, C, D, Federation, REGULATOR, Role, Seat, objects, run, tests_folder, warns};

/// The holder C and the requester D are outside the core, so that they keep running when it stops.
const SEATS: [Seat; 6] = [
    ALLIANCE[A],
    ALLIANCE[B],
    Seat::new("hospital-c", "SITEC", Role::Member),
    ALLIANCE[D],
    ALLIANCE[REGULATOR],
    Seat::new("hospital-e", "SITEE", Role::Core),
];
const E: usize = 5;

const ACCOUNTS: [(usize, &str, &str); 11] = [
    (A, "admin-a", "administrator"),
    (A, "doctor-a", "physician"),
    (B, "admin-b", "administrator"),
    (C, "desk-c", "registrar"),
    (C, "privacy-c", "privacy-officer"),
    (D, "doctor", "physician"),
    (D, "colleague", "physician"),
    (D, "second.doctor", "radiologist"),
    (D, "desk-d", "registrar"),
    (D, "admin-d", "administrator"),
    (REGULATOR, "regulator", "regulator"),
];

/// Resident ID, name, sex and birth date. Hospital D has never seen the stranger.
const PATIENT: [&str; 4] = ["110105196203140020", "WANG^FANG=王^芳", "F", "19620314"];
const STRANGER: [&str; 4] = ["110105198001010032", "LI^QIANG=李^强", "M", "19800101"];

/// Node, patient, and the study's UID, date, modality, body part and description.
const STUDIES: [(usize, [&str; 4], [&str; 5]); 6] = [
    (C, PATIENT, ["2.25.101", "20250312", "CT", "CHEST", "胸部CT平扫"]),
    (C, PATIENT, ["2.25.102", "20240820", "MR", "HEAD", "头颅MR平扫"]),
    (C, PATIENT, ["2.25.103", "20230505", "US", "PELVIS", "妇科超声"]),
    (C, PATIENT, ["2.25.104", "20221109", "DX", "KNEE", "膝关节正侧位"]),
    (D, PATIENT, ["2.25.105", "20251102", "CR", "CHEST", "胸部正位"]),
    (C, STRANGER, ["2.25.201", "20250718", "CT", "HEAD", "头颅CT平扫"]),
];

fn store_studies(federation: &Federation) {
    for (index, [resident, name, sex, born], [study, date, modality, part, description]) in STUDIES {
        let (node, local_id) = (&federation.nodes[index], format!("P{born}"));
        let issuer = node.seat.issuer;
        let attributes = json!({
            "StudyInstanceUID": study, "StudyDate": date, "Modality": modality, "BodyPartExamined": part,
            "StudyDescription": description, "IssuerOfPatientID": issuer, "PatientID": local_id, "PatientName": name,
            "PatientSex": sex, "PatientBirthDate": born,
        });
        let crosswalk = federation.scratch.file("crosswalk.csv", format!("{issuer},{local_id},resident,{resident}\n"));
        node.run(&["crosswalk", &crosswalk.display().to_string()]).success();
        node.send(&[&objects(&federation.scratch.folder("images"), &[attributes])[0].file]);
    }
}

/// Writes what the walks need to know, and returns the file.
fn create_accounts(federation: &Federation) -> PathBuf {
    let account = |(index, name, role): (usize, &str, &str)| {
        let node = &federation.nodes[index];
        let full_name = if name == "doctor" { "李明" } else { "" };
        let printed = node.run(&["user", "add", name, "--role", role, "--display-name", full_name]).success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        json!({"name": name, "url": node.url("/"), "password": password})
    };
    let accounts: Vec<Value> = ACCOUNTS.into_iter().map(account).collect();
    let setup = json!({"accounts": accounts, "patient": PATIENT[0], "stranger": STRANGER[0]});
    federation.scratch.file("setup.json", setup.to_string())
}

fn refuse_all_self_declared_looks(federation: &Federation) {
    let settings = federation.scratch.file("privacy.toml", "strict_privacy = true\nself_declared_budget = 0\n");
    let propose = ["policy", "propose", "privacy-settings", &settings.display().to_string()];
    let proposed = federation.nodes[A].run(&propose).success().stdout;
    federation.settle();
    let id = proposed.split_whitespace().last().expect("an ID");
    federation.nodes[B].run(&["policy", "approve", id]).success().says("version 1 is in force");
    federation.settle();
}

#[test]
fn the_console_governs_access_and_breaks_the_glass_without_the_core() {
    let mut federation = Federation::found(&SEATS, &[]);
    store_studies(&federation);
    federation.settle();
    let setup = create_accounts(&federation);
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
    let walk = |name: &str| {
        let mut node = Command::new("node");
        node.arg(tests_folder().join("js/console_access.mjs")).arg(&setup).arg(&shots).arg(name);
        run(node).success();
    };

    for name in ["policies", "classification", "encounter", "restricted", "optOut", "desk"] {
        walk(name);
        federation.settle();
    }

    federation.nodes[A].kill();
    federation.nodes[B].kill();
    federation.nodes[D].await_status("the loss of the quorum", |status| warns(status, "nothing was certified"));
    walk("withoutQuorum");
    federation.nodes[E].kill();
    walk("withoutCore");

    for index in [A, B, E] {
        federation.nodes[index].start();
    }
    federation.settle();
    for name in ["oversight", "lookupRule"] {
        walk(name);
    }
    refuse_all_self_declared_looks(&federation);
    walk("lookBudget");
}
