//! The viewer inside the console, and uploads and downloads.

use std::process::Command;

use serde_json::json;
use tessera_tests::{Client, Scratch, ct_study, python, run, tests_folder};

use crate::web_services::started;

#[test]
fn the_viewer_stays_loaded_until_a_study_closes_or_the_session_ends() {
    let scratch = Scratch::new();
    let (node, images) = (started(&scratch), scratch.folder("ct"));
    ct_study(&images, 1, &[1; 3], [node.seat.issuer, "VIEW1"], &[]);
    python("make_comparison.py", &[images.display().to_string().as_str(), node.seat.issuer]).success();
    node.run(&["import", "--wait", &images.display().to_string()]).success();
    let [radiologist, clinician] = [("doctor", "radiologist"), ("clinician", "physician")].map(|(name, role)| {
        let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
        added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned()
    });
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_viewer.mjs")).arg(node.url("/console/")).arg(radiologist);
    command.arg(format!("hospital:{}/VIEW1", node.seat.issuer)).arg(shots).arg(clinician);
    run(command).success();
}

#[test]
fn both_viewers_measure_lengths_and_values_as_pydicom_does() {
    let scratch = Scratch::new();
    let (node, images) = (started(&scratch), scratch.folder("images").display().to_string());
    let expected = python("calibrated.py", &[images.as_str(), node.seat.issuer]).success().stdout;
    node.run(&["import", "--wait", &images]).success();
    let added = node.run(&["user", "add", "doctor", "--role", "physician"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/measurements.mjs")).args([&node.url("/console/"), password]);
    command.arg(format!("hospital:{}/MEASURE1", node.seat.issuer)).arg(shots).arg(expected);
    run(command).success();
}

#[test]
fn the_console_uploads_and_downloads_and_the_viewer_plays_a_video() {
    let scratch = Scratch::new();
    let node = started(&scratch);
    python("web_samples.py", &[scratch.path()]).success();
    let added = node.run(&["user", "add", "technologist", "--role", "technologist"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_upload.mjs")).args([&node.url("/console/"), password]);
    command.arg(scratch.path()).arg(shots);
    run(command).success();

    let mut forged = Client::anonymous(&node).signed_in("technologist", password);
    forged.options.truncate(2);
    assert_eq!(forged.post("/dicom-web/studies", &json!({})).code(), "auth.csrf");
    let auditor = Client::new_user(&node, "auditor", &["--role", "privacy-officer"]);
    let trail = auditor.post("/api/v1/audit/search?limit=500", &json!({"user": "technologist"})).json();
    for (action, study) in [("import", "2.25.1"), ("import", "2.25.2"), ("export", "2.25.2")] {
        let mut records = trail["items"].as_array().expect("records").iter();
        assert!(records.any(|it| it["action"] == action && it["study"] == study), "{action} of {study}: {trail:#}");
    }
}
