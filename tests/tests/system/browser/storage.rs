//! The console's page on storage and backups. `tests/js/console_storage.mjs` has the walks.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, flip, large_object, largest, run, tests_folder, warns};

#[test]
fn an_administrator_backs_up_drills_sees_damage_and_confirms_a_restore() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("compression", "mode = 'off'");
    node.start();
    let image = large_object(&scratch.path().join("large.dcm"), 1, 1, "A-100", "SITEA");
    node.run(&["import", "--wait", &image.file.display().to_string()]).success();
    let account = super::corrections::account(&node, "admin", "administrator");
    let client = Client::anonymous(&node).signed_in("admin", account["password"].as_str().expect("a password"));
    let start = |job| client.post("/api/v1/storage/jobs", &job).code();
    assert_eq!(start(json!({"kind": "backup"})), "backup.not_configured");
    assert_eq!(start(json!({"kind": "backup", "to": scratch.path()})), "request.invalid_body");

    node.kill();
    node.replace_section("compression", "");
    let [backups, remote] = ["backups", "remote"].map(|it| scratch.folder(it).display().to_string());
    let file = node.directory.join("tessera.toml");
    let sections = format!("\n[backup]\nto = '{backups}'\n[[off_site]]\nname = 'nas'\ndirectory = '{remote}'\n");
    std::fs::write(&file, std::fs::read_to_string(&file).expect("the configuration") + &sections).expect("written");
    // The disk was empty two days ago.
    let then = std::time::UNIX_EPOCH.elapsed().expect("a clock").as_millis() - 2 * 86_400_000;
    std::fs::write(node.directory.join("disk-use.json"), format!("[[{then},0]]")).expect("written");
    node.start();
    let setup = json!({"account": account, "study": image.study, "backups": backups}).to_string();
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let walk = |name: &str| {
        let mut command = Command::new("node");
        command.arg(tests_folder().join("js/console_storage.mjs")).arg(&setup).arg(&shots).arg(name);
        run(command).success();
    };
    walk("backUpAndDrill");

    node.kill();
    std::fs::remove_dir_all(&node.directory).expect("removed");
    node.run(&["restore", "--from", &backups, "--only"]).success();
    flip(&largest(&node.directory, ".pack").0, 1 << 20);
    node.configure(&[("free_bytes_min", "1000000000000000")]);
    node.start();
    node.await_status("the damage to be found", |status| warns(status, &image.study));
    walk("afterRestore");
}

#[test]
fn an_administrator_turns_on_the_continuous_copy() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let (account, backups) = (super::corrections::account(&node, "admin", "administrator"), scratch.folder("backups"));
    let (mut command, setup) = (Command::new("node"), json!({"account": account, "backups": backups}).to_string());
    command.arg(tests_folder().join("js/console_storage.mjs")).arg(setup).arg(scratch.folder("shots")).arg("setUpCopy");
    run(command).success();
    let status = node.await_status("the copy", |status| !status["off_site"][0]["copied_at"].is_null());
    assert_eq!(status["off_site"][0]["location"], json!(backups.join("continuous")));
}
