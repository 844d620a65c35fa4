//! The manual's example algorithm, from a study's arrival to a doctor's acceptance.

use std::process::Command;

use serde_json::json;
use tessera_tests::{
    Client, Node, Phantom, Process, Scratch, WORK_DEADLINE, dcmtk, free_port, python, python_program, run,
    tests_folder, wait_until,
};

use crate::web_services::started;

fn example(name: &str, scratch: &Scratch, port: &str, node: &Node) -> Process {
    let mut command = Command::new(python_program());
    command.arg(tests_folder().join("../docs/examples/lungs.py"));
    command.args(["127.0.0.1", port, "127.0.0.1", &node.dicom.to_string()]);
    Process::start(name, scratch.path(), command)
}

fn add_user(node: &Node, name: &str, role: &str) -> String {
    let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
    added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned()
}

/// Registers the algorithm, and returns a client with its token.
fn register(node: &Node, admin: &Client, port: &str) -> Client {
    let token = node.run(&["token", "add", "lungs"]).success().stdout;
    let device = json!({"title": "LUNGS", "address": format!("127.0.0.1:{port}"), "allow": ["store"]});
    admin.post("/api/v1/devices", &device).json();
    let settings = json!({
        "name": "Lungs", "version": "1.0", "task": "diagnosis", "mode": "visible", "device": "LUNGS", "token": "lungs",
        "modality": "CT", "alert_codes": ["36118008"],
    });
    let saved = admin.post("/api/v1/algorithms", &settings);
    assert_eq!(saved.status, 204, "{}", saved.text);
    Client::anonymous(node).with_header(&format!("Authorization: Bearer {}", token.trim()))
}

#[test]
fn the_example_gets_a_study_once_across_kills_and_its_overlay_awaits_a_doctor() {
    let (scratch, port) = (Scratch::new(), free_port().to_string());
    let mut node = started(&scratch);
    let mut killed = example("lungs-1", &scratch, &port, &node);
    let phantom = Phantom::generate(scratch.path(), &[node.seat.issuer], &["--patients", "1", "--slices", "8"]);
    python("algorithm_samples.py", &[scratch.path().join("phantom/SITEA").as_path(), scratch.path()]).success();
    let study = phantom.examinations(node.seat.issuer).remove(0);
    let passwords = [add_user(&node, "doctor", "radiologist"), add_user(&node, "admin", "administrator")];
    let token = register(&node, &Client::anonymous(&node).signed_in("admin", &passwords[1]), &port);

    wait_until("the example listens", WORK_DEADLINE, || {
        dcmtk("echoscu", &["127.0.0.1", &port]).code.filter(|it| *it == 0)
    });
    killed.signal("STOP");
    // An import is too quick for the study to fall quiet halfway.
    node.run(&["import", "--wait", &scratch.path().join("phantom/SITEA").display().to_string()]).success();
    killed.kill();
    node.process().wait_for_log("failed to send a study to an algorithm", WORK_DEADLINE);
    node.kill();
    let algorithm = example("lungs-2", &scratch, &port, &node);
    node.start();
    let doctor = Client::anonymous(&node).signed_in("doctor", &passwords[0]);
    let await_results = |count: usize| {
        let listed = || doctor.get("/api/v1/algorithm-results").json()[0]["results"].as_array().map(Vec::len);
        wait_until("the results are listed", WORK_DEADLINE, || listed().filter(|it| *it == count));
    };
    await_results(1);

    assert_eq!(token.get("/dicom-web/studies").code(), "auth.forbidden");
    assert_eq!(token.post("/cds-services/recognition-order-sign", &json!({})).status, 403);
    let stow = |name: &str| {
        let mut client = Client::anonymous(&node).with_header("Content-Type: application/dicom");
        client.options.extend_from_slice(&token.options);
        client.options.extend(["--data-binary".to_owned(), format!("@{}", scratch.path().join(name).display())]);
        client.send("POST", "/dicom-web/studies", None).status
    };
    let files = ["finding.dcm", "map.dcm", "unreferenced.dcm", "pair-1.dcm", "pair-2.dcm", "stranger.dcm"];
    assert_eq!(files.map(|it| stow(it) == 200), [true, true, true, true, true, false]);
    node.run(&["quarantine"]).success().says("names another patient than its study");
    await_results(6);

    let path = format!("/dicom-web/studies/{}/instances", study.study);
    let instances = |client: &Client| client.get(&path).json().as_array().map_or(0, Vec::len);
    let page = format!("Referer: {}{}", node.url("/viewer?algorithmJob=1&StudyInstanceUIDs="), study.study);
    let nurse = Client::new_user(&node, "nurse", &["--role", "nurse"]).with_header(&page);
    assert_eq!([instances(&doctor), instances(&nurse)], [8, 8]);
    assert_eq!(node.status().expect("a status")["objects"], 8);

    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command
        .arg(tests_folder().join("js/console_algorithms.mjs"))
        .arg(node.url("/console/"))
        .args(&passwords)
        .arg(shots);
    run(command).success();
    wait_until("the accepted results are in the study", WORK_DEADLINE, || (instances(&nurse) == 14).then_some(()));
    assert_eq!(algorithm.log().matches("segmenting 8 images").count(), 1, "{}", algorithm.log());
}

/// A node with one study that awaits an algorithm, and the device FORWARDER.
fn awaiting_results(scratch: &Scratch) -> Node {
    let port = free_port().to_string();
    let mut node = started(scratch);
    let path = |name: &str| scratch.path().join(name).display().to_string();
    Phantom::generate(scratch.path(), &[node.seat.issuer], &["--patients", "1", "--slices", "8"]);
    python("algorithm_samples.py", &[path("phantom/SITEA"), path("")]).success();
    register(&node, &Client::new_user(&node, "admin", &["--role", "administrator"]), &port);
    node.run(&["ae", "add", "FORWARDER", "--address", "127.0.0.1", "--allow", "store"]).success();
    node.run(&["import", "--wait", &path("phantom/SITEA")]).success();
    node.process().wait_for_log("failed to send a study to an algorithm", WORK_DEADLINE);
    node
}

#[test]
fn the_unpaged_list_of_results_says_that_it_is_cut() {
    let scratch = Scratch::new();
    let node = awaiting_results(&scratch);
    let (port, folder) = (node.dicom.to_string(), scratch.path().join("many").display().to_string());
    dcmtk("storescu", &["-aet", "FORWARDER", "-aec", "TESSERA", "+sd", "127.0.0.1", &port, &folder]).success();
    let doctor = Client::new_user(&node, "doctor", &["--role", "radiologist"]);
    let paged = || doctor.get("/api/v1/algorithm-results/pages?limit=500").json()["items"].as_array().map(Vec::len);
    wait_until("every series is held", WORK_DEADLINE, || paged().filter(|it| *it == 101));
    let listed = doctor.get("/api/v1/algorithm-results").json();
    let marks = Vec::from_iter(listed.as_array().expect("a list").iter().map(|it| it["truncated"] == true));
    assert_eq!(marks, [vec![false; 99], vec![true]].concat());
}

#[test]
fn large_pictures_from_a_pacs_stay_out_of_their_study_across_a_rebuild() {
    let scratch = Scratch::new();
    let mut node = awaiting_results(&scratch);
    let path = |name: &str| scratch.path().join(name).display().to_string();
    for name in ["titled.dcm", "unmarked.dcm"] {
        dcmtk("storescu", &["-aet", "FORWARDER", "-aec", "TESSERA", "127.0.0.1", &node.dicom.to_string(), &path(name)])
            .success();
    }
    assert_eq!(node.status().expect("a status")["objects"], 8);

    node.kill();
    std::fs::remove_dir_all(node.directory.join("archive/db")).expect("removed");
    node.run(&["rebuild-archive"]).success();
    node.start();
    assert_eq!(node.status().expect("a status")["objects"], 8);
    node.run(&["quarantine"]).success().says("has no open job");
    let doctor = Client::new_user(&node, "doctor", &["--role", "radiologist"]);
    let listed = || Some(doctor.get("/api/v1/algorithm-results").json()[0].clone());
    let held = wait_until("it is held", WORK_DEADLINE, || listed().filter(|it| it["state"] == "undecided"));
    assert_eq!((&held["uncertain"], &held["results"][0]["description"]), (&json!(true), &json!("Capture")));
}
