//! Corrections reach the pages that are already open. `tests/js/console_corrections.mjs` has the walks.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{A, B, Node, objects, run, tessera_program, tests_folder};

use crate::send_to_pacs::{PATIENT, link};

const STUDY: &str = "2.25.46";

pub(super) fn account(node: &Node, name: &str, roles: &str) -> Value {
    let added = node.run(&["user", "add", name, "--role", roles]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    json!({"url": node.url("/console/"), "name": name, "password": password})
}

#[test]
fn a_correction_covers_open_viewers_reports_and_films() {
    let federation = super::cloud_film::hospitals();
    let (holder, scratch) = (&federation.nodes[A], &federation.scratch);
    link(holder, scratch, "A-100");
    let image = |study: &str, name: &str, sex: &str| {
        let attributes = json!({
            "StudyInstanceUID": study, "IssuerOfPatientID": "SITEA", "PatientID": "A-100", "PatientName": name,
            "PatientSex": sex, "PatientBirthDate": "19500101", "Modality": "CR", "StudyDescription": "胸部正位",
        });
        objects(&scratch.folder(study), &[attributes]).remove(0).file.display().to_string()
    };
    holder.run(&["import", &image(STUDY, "张试一", "M")]).success();
    let report = scratch.file("report.txt", "右肺上叶结节").display().to_string();
    let report = holder.ask(&["report", "attach", "--study", STUDY, &report, "--author", "测试医师"]);
    federation.settle();
    federation.allow(A, B, PATIENT);
    federation.settle();
    let film = holder.ask(&["film", "issue", STUDY]);
    let setup = json!({
        "program": tessera_program(), "directory": holder.directory, "study": STUDY, "patient": PATIENT,
        "report": report["sop_instance_uid"], "misfiled": image("2.25.47", "李试二", "F"),
        "film": {"url": film["url"], "code": film["code"]}, "requester": federation.nodes[B].directory,
        "nurse": account(holder, "zhou", "nurse,registrar,privacy-officer"),
        "doctor": account(&federation.nodes[B], "li.wei", "physician"),
    });
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_corrections.mjs")).arg(setup.to_string()).arg(shots);
    run(command).success();
}
