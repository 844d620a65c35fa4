//! What was closed after a backup stays closed when the backup is restored.

use std::fs;

use serde_json::json;
use tessera_tests::{Client, files_with, objects, warns};

use super::{Hospital, OTHER, STUDY, image};

#[test]
fn marks_and_revocations_survive_a_restore_and_films_wait_for_its_confirmation() {
    let mut hospital = Hospital::open();
    let images = objects(&hospital.scratch.folder("images"), &[image(STUDY, json!({})), image(OTHER, json!({}))]);
    hospital.node.send(&[&images[0].file, &images[1].file]);
    let [marked, revoked, kept] = [STUDY, OTHER, OTHER].map(|study| hospital.issue(study));
    let [backup, away, old] =
        ["backup", "away", "old"].map(|it| hospital.scratch.path().join(it).display().to_string());
    let node = &hospital.node;
    let token = node.run(&["token", "add", "his"]).success().stdout;
    let token = token.split_whitespace().find(|it| it.starts_with("tessera_")).expect("a token");
    let program = Client::anonymous(node).with_header(&format!("Authorization: Bearer {token}"));
    node.run(&["ae", "add", "OLD_CT", "--address", &format!("127.0.0.1:{}", node.dicom)]).success();
    node.run(&["backup", "--to", &backup]).success();

    node.run(&["sensitive", "set", STUDY, "--visibility", "open", "--mark", "hiv", "--reason", "asked"]).success();
    hospital.change(&revoked, "revoke");
    node.run(&["token", "revoke", "his"]).success();
    node.run(&["user", "set", "desk", "--disable"]).success();
    fs::rename(&backup, &away).expect("unmounted");
    assert_eq!(node.ask(&["restrictions", "status"])["has_copy"], true);
    node.run(&["ae", "remove", "OLD_CT"]).success();
    assert!(warns(&node.status().expect("running"), "neither in the ledger nor in"));
    assert!(files_with(&node.directory.join("restrictions"), STUDY.as_bytes()).is_empty());

    let Hospital { node, portal, .. } = &mut hospital;
    node.kill();
    fs::rename(&node.directory, &old).expect("moved away");
    node.run(&["restore", "--from", &away]).success().says("tessera restrictions status");
    node.start();
    assert!(warns(&node.status().expect("running"), "tessera restrictions confirm"));
    assert!(portal.try_link("session", &kept).text.contains("suspended"));
    assert_eq!(program.get("/dicom-web/studies").code(), "account.invalid_token");
    node.run(&["user", "list"]).success().says("disabled");
    let doctor = Client::new_user(node, "li", &["--role", "physician"]);
    assert_eq!(doctor.get(&format!("/dicom-web/studies/{OTHER}/metadata")).status, 200);

    node.run(&["ae", "list"]).success().says("OLD_CT");
    node.run(&["restrictions", "import", "--from", &backup]).exits_with(1).says("has no folder");
    node.run(&["restrictions", "import", "--from", &old]).success().says("may be missing");
    let admin = Client::new_user(node, "admin", &["--role", "administrator"]);
    let confirmed = admin.post("/api/v1/restrictions/confirm", &json!({"reason": "read the old directory"}));
    assert_eq!(confirmed.json()["awaits_confirmation"], false);
    assert!(admin.post("/api/v1/audit/search", &json!({})).text.contains("restore_confirmed"));
    assert!(!node.run(&["ae", "list"]).success().stdout.contains("OLD_CT"));
    portal.open("session", &kept);
    portal.assert_unknown("session", &marked);
    portal.assert_unknown("session", &revoked);
}
