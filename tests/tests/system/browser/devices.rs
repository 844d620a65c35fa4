//! The console's device list and "Send to PACS". `tests/js/console_devices.mjs` has the walks.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, B, objects, run, tests_folder};

use crate::send_to_pacs::{PATIENT, STUDY, hospitals, link};

#[test]
fn the_console_registers_a_pacs_and_sends_a_study_to_it() {
    let (federation, pacs) = hospitals();
    let (node, scratch) = (&federation.nodes[B], &federation.scratch);
    let old = [1, 2].map(|it| json!({"StudyInstanceUID": format!("2.25.90{it}"), "PatientID": format!("P{it}"), "StudyDate": format!("202{it}0101")}));
    pacs.load(&objects(&scratch.folder("old"), &old));
    link(node, scratch, "B-7");
    federation.allow(A, B, PATIENT);
    federation.settle();
    let added = node.run(&["user", "add", "li.wei", "--role", "physician,administrator"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_devices.mjs"));
    command.args([&node.url("/console/"), password, &pacs.address(), &pacs.url("")]).arg(shots);
    run(command).success();
    assert_eq!(pacs.tags(STUDY)[0]["PatientID"], "B-7");
}
