//! Legal holds and deletion on a real node: command line, console, disk space and a restore.

use std::process::Command;

use serde_json::json;
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Role, Seat, WORK_DEADLINE, dcmtk, files_below, large_object, objects,
    run, tessera_program, tests_folder, wait_until,
};

use crate::recognition::studies::{list, text};

/// So large that the object has a pack of its own.
const FRAMES: u32 = 20;

/// A frame has 2 MiB, and its 12-bit noise does not compress below 1.5 MiB.
fn has_large_pack(node: &Node) -> bool {
    files_below(&node.directory).iter().any(|it| it.metadata().is_ok_and(|it| it.len() > u64::from(FRAMES) << 20))
}

pub fn approve(node: &Node, plan: &str, user: &str, password: &str) -> tessera_tests::Outcome {
    let mut command = Command::new("sh");
    command.args(["-c", r#"printf '%s\n' "$0" | "$@""#, password]).arg(tessera_program());
    command.args(["retention", "approve", plan, "--user", user, "--dir"]).arg(&node.directory);
    run(command)
}

fn await_deletion(node: &Node) {
    node.await_status("one study", |it| it["studies"] == 1 && it["objects"] == 1);
    wait_until("free space", WORK_DEADLINE, || (!has_large_pack(node)).then_some(()));
}

#[test]
fn two_people_delete_what_no_hold_keeps_and_a_restore_undoes_neither() {
    let seats = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)];
    let mut federation = Federation::found(&seats, &[]);
    federation.nodes[B].kill();
    federation.nodes[B].configure(&[("compaction_interval_ms", "200")]);
    federation.nodes[B].start();
    let (node, scratch) = (&federation.nodes[B], &federation.scratch);
    let large = large_object(&scratch.path().join("large.dcm"), 1, FRAMES, "P41", "SITEB").file.display().to_string();
    dcmtk("dcmodify", &["-nb", "-i", "StudyDate=19950607", "-i", "PatientBirthDate=19500203", &large]).success();
    node.send(&[large]);
    for version in ["current", "variant"] {
        let image = json!({"StudyInstanceUID": "2.25.2", "PatientID": "P42", "StudyDate": "19950607", "ImageComments": version});
        node.send(&[&objects(&scratch.folder(version), &[image])[0].file]);
    }
    let [root, officer] = [("root", "administrator"), ("officer", "privacy-officer")].map(|(name, role)| {
        let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
        added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned()
    });
    federation.settle();
    let backup = scratch.path().join("backup").display().to_string();
    node.run(&["backup", "--to", &backup]).success();

    node.run(&["retention", "hold", "--id", "P42", "--reason", "医疗纠纷"]).success().says("with 1 studies");
    node.run(&["retention", "hold", "--study", "2.25.9", "--reason", "x"]).exits_with(1).says("no such study");
    let admin = Client::anonymous(node).signed_in("root", &root);
    let items = [admin.get("/api/v1/quarantine").json()["items"][0]["item"].clone()];
    let discard = json!({"items": items, "release": false, "reason": "重复"});
    assert_eq!(admin.post("/api/v1/quarantine/decisions", &discard).code(), "retention.held");
    let plan = node.ask(&["retention", "preview", "--reason", "保存期满"]);
    assert_eq!([&plan["items"], &plan["held"]], [1, 1]);
    let id = text(&plan["id"]);
    node.run(&["retention", "show", id]).success().says("P41").says("19950607");
    approve(node, id, "root", &officer).exits_with(1);
    approve(node, id, "root", &root).success().says("1 of 2");
    assert_eq!(
        admin.send("POST", &format!("/api/v1/deletion-plans/{id}/approval"), None).code(),
        "retention.same_person"
    );
    assert!(has_large_pack(node));
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut walk = Command::new("node");
    walk.arg(tests_folder().join("js/console_retention.mjs")).arg(node.url("/console/")).arg(shots).arg(officer);
    run(walk).success();
    await_deletion(node);
    federation.settle();
    let found = |id: &str| federation.nodes[A].history(&format!("hospital:SITEB/{id}")).len();
    assert_eq!(["P41", "P42"].map(found), [0, 1]);
    assert_eq!(list(&Client::new_user(node, "li", &["--role", "physician"]).get("/dicom-web/studies").json()).len(), 1);

    let node = &mut federation.nodes[B];
    node.kill();
    std::fs::remove_dir_all(&node.directory).expect("removed");
    node.run(&["restore", "--from", &backup]).success();
    assert!(has_large_pack(node));
    node.start();
    node.run(&["retention", "preview", "--reason", "x"]).exits_with(1).says("until the restore is confirmed");
    node.run(&["restrictions", "confirm", "--reason", "nothing is missing"]).success();
    await_deletion(node);
    assert_eq!(Vec::from_iter(list(&node.ask(&["retention", "holds"])).iter().map(|it| &it["target"])), ["P42"]);
    federation.settle();
    assert!(federation.nodes[A].history("hospital:SITEB/P41").is_empty());
}
