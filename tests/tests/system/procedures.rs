//! The guides, the upgrade drill, and a backup from before a key rotation.

use std::fs;

use tessera_tests::{A, ALLIANCE, D, Federation, Node, Outcome, files_below, run, warns};

use crate::off_site::{add_section, await_copy};

pub(crate) fn in_chinese(node: &Node, arguments: &[&str]) -> Outcome {
    let mut command = node.command();
    command.env("LC_ALL", "zh_CN.UTF-8").args(arguments).arg("--dir").arg(&node.directory);
    run(command)
}

fn rotate(node: &Node) {
    let keys = || fs::read(node.directory.join("secrets.json")).expect("keys");
    let before = keys();
    node.run(&["rotate-keys"]).success().says("earlier backups still work");
    node.await_status("the node under its new keys", |_| keys() != before);
}

fn restore(node: &mut Node, from: &str) {
    node.kill();
    fs::remove_dir_all(&node.directory).expect("destroyed");
    node.run(&["restore", "--from", from]).success();
    node.launch();
}

fn await_keys(node: &mut Node, keys: &[u8]) {
    node.await_status("the newest keys", |_| fs::read(node.directory.join("secrets.json")).is_ok_and(|it| it == keys));
    // The process that has written them is about to restart.
    node.kill();
    node.start();
}

#[test]
fn a_backup_passes_the_upgrade_drill_and_outlasts_key_rotations() {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    let studies = federation.phantom(&["--patients", "2", "--slices", "2"]).examinations("SITED");
    federation.nodes[1].send(&studies[0].files);
    federation.settle();
    let (backup, saved) = (federation.scratch.path().join("backup"), federation.scratch.path().join("saved"));
    let (node, from) = (&mut federation.nodes[1], backup.to_str().expect("a path"));
    assert_eq!(node.ask(&["guide", "upgrade"])[0]["state"], "blocks");
    node.run(&["backup", "--to", from]).success();
    for name in ["replace-his", "replace-pacs", "rotate-keys", "grow-core", "upgrade"] {
        in_chinese(node, &["guide", name]).success().says("1. 【已完成】");
    }
    assert!(!node.run(&["guide", "rotate-keys"]).success().stdout.contains("--instead-of"));
    in_chinese(node, &["guide", "replace-his"]).success().says("尚未配置发送方");
    let chunks = files_below(&backup.join("chunks")).len();
    in_chinese(node, &["restore", "--from", from, "--drill", "--upgrade"])
        .success()
        .says("读取了 1 项检查")
        .says("无法回退");
    assert_eq!(files_below(&backup.join("chunks")).len(), chunks);
    in_chinese(node, &["quota", ALLIANCE[D].name, "2"])
        .success()
        .says("调阅权限不变")
        .says("还需以下机构中的 1 家批准");

    // Without the rotation's file, the node names the remedy.
    rotate(node);
    let keys = fs::read(node.directory.join("secrets.json")).expect("keys");
    fs::rename(backup.join("rotated-keys"), &saved).expect("the rotation's file");
    restore(node, from);
    node.await_status("the diagnosis", |status| warns(status, "keys from before a rotation"));
    node.run(&["doctor"]).exits_with(1).says("rotate-keys --import");
    node.run(&["promote", "anybody"]).exits_with(1).says("rotate-keys --import");
    node.kill();
    node.run(&["rotate-keys", "--import", saved.to_str().expect("a path")]).success();
    node.launch();
    await_keys(node, &keys);

    // With it, a backup that is two rotations old needs nothing.
    rotate(node);
    let keys = fs::read(node.directory.join("secrets.json")).expect("keys");
    restore(node, from);
    await_keys(node, &keys);
    node.run(&["restrictions", "confirm", "--reason", "nothing is missing", "--without-ledger"]).success();
    node.send(&studies[1].files);
    federation.settle();
    let seen = federation.nodes[A].history(&studies[1].patient("SITED"));
    assert!(seen.iter().any(|it| it["study_uid"] == studies[1].study.as_str()), "{seen:#?}");
}

#[test]
fn earlier_backups_get_new_keys_before_this_machines_first_backup() {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    let backup = federation.scratch.path().join("backup");
    let node = &mut federation.nodes[1];
    let from = backup.to_str().expect("a path");
    node.run(&["backup", "--to", from]).success();
    node.kill();
    // As after a takeover, no backup is recorded. An unusable lock keeps the next one from completing.
    fs::remove_file(node.directory.join("backup.json")).expect("the record");
    let lock = backup.join("lock");
    fs::remove_file(&lock).and_then(|()| fs::create_dir(&lock)).expect("a folder in its place");
    add_section(node, &format!("[backup]\nto = '{from}'\n"));
    node.start();
    let secrets = node.directory.join("secrets.json");
    let before = fs::read(&secrets).expect("keys");
    node.run(&["rotate-keys"]).success();
    node.await_status("the node under its new keys", |_| fs::read(&secrets).is_ok_and(|it| it != before));
    assert!(backup.join("rotated-keys").exists());
    let keys = fs::read(&secrets).expect("keys");
    fs::remove_dir(&lock).and_then(|()| fs::write(&lock, "")).expect("the lock");
    restore(node, from);
    await_keys(node, &keys);
}

#[test]
fn an_off_site_snapshot_from_before_a_rotation_gets_the_new_keys() {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    federation.settle();
    let [nas, sheet] = ["nas", "sheet"].map(|it| federation.scratch.path().join(it).display().to_string());
    let node = &mut federation.nodes[1];
    node.kill();
    add_section(node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{nas}'\ninterval_ms = 200\n"));
    node.start();
    await_copy(node);
    in_chinese(node, &["off-site", "sheet", "--out", &sheet]).success().says("请打印");
    let (file, listed) = (node.directory.join("secrets.json"), node.run(&["restore", "--sheet", &sheet, "--list"]));
    let (old, first) = (fs::read(&file).expect("keys"), listed.stdout.split(' ').next().expect("a snapshot"));
    in_chinese(node, &["rotate-keys"]).success().says("轮换不能防范");
    node.await_status("new keys", |_| fs::read(&file).is_ok_and(|it| it != old));
    await_copy(node);
    let keys = fs::read(&file).expect("keys");
    node.kill();
    fs::remove_dir_all(&node.directory).expect("destroyed");
    in_chinese(node, &["restore", "--sheet", &sheet, "--backup", first, "--keep-keys"]).success().says("已恢复并校验");
    node.launch();
    await_keys(node, &keys);
}
