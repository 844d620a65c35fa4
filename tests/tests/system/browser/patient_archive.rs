//! A patient's archive on a phone, and an invited expert's viewer. `tests/js/patient_archive.mjs` has the walk.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, free_port, objects, python, run, tests_folder};

use super::cloud_film::hospitals_with;
use crate::send_to_pacs::link;

#[test]
fn a_patient_compares_and_asks_for_a_reading_and_an_invited_expert_measures() {
    let sms_port = free_port();
    let federation = hospitals_with(&format!("[consultation]\nsms_url = \"http://127.0.0.1:{sms_port}/\"\n"));
    let (node, scratch) = (&federation.nodes[A], &federation.scratch);
    link(node, scratch, "A-100");
    let images = scratch.folder("images");
    for script in ["make_film.py", "make_clips.py"] {
        python(script, &[&images]).success();
    }
    objects(&images, &[json!({"StudyInstanceUID": "2.25.39", "PatientID": "A-200", "PatientName": "李试二"})]);
    node.run(&["import", &images.display().to_string()]).success();
    let report = scratch.file("report.txt", "右肺上叶见一结节。").display().to_string();
    node.run(&["report", "attach", "--study", "2.25.37", &report, "--title", "CT 诊断报告", "--author", "测试医师"])
        .success();
    federation.settle();
    let added = node.run(&["user", "add", "wang", "--role", "registrar", "--role", "physician"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let staff = json!({"url": node.url("/console/"), "name": "wang", "password": password});
    let setup = json!({"staff": staff, "smsPort": sms_port});
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/patient_archive.mjs")).arg(setup.to_string()).arg(shots);
    run(command).success();
}
