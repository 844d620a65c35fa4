//! The status, `doctor`, the console's API, the metrics and the webhook report the same findings.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, Client, Federation, Node, Scratch, WORK_DEADLINE, copy_directory, files_below, free_port, put_back,
    wait_until, warns,
};

use crate::consultation::webhook;

/// A finding as `code severity`. A check that passed has no code.
fn label(row: &Value) -> Option<String> {
    let of_doctor = if row["finding"] == "wrong" { "error" } else { "warning" };
    Some(format!("{} {}", row["code"].as_str()?, row["severity"].as_str().unwrap_or(of_doctor)))
}

fn labels(rows: &Value) -> BTreeSet<String> {
    rows.as_array().expect("a list").iter().filter_map(label).collect()
}

fn doctor(node: &Node) -> BTreeSet<String> {
    labels(&serde_json::from_str(&node.run(&["doctor", "--json"]).stdout).expect("JSON"))
}

fn scraped(client: &Client) -> BTreeSet<String> {
    let text = client.get("/metrics").text;
    let series = text.lines().filter(|it| it.starts_with("tessera_findings{") && !it.ends_with(" 0"));
    series.map(|it| Vec::from_iter(it.split('"').skip(1).step_by(2)).join(" ")).collect()
}

#[test]
fn all_five_outputs_agree_while_faults_come_and_go() {
    let (scratch, (url, posts), port) = (Scratch::new(), webhook(), free_port());
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let file = node.directory.join("tessera.toml");
    let sections =
        format!("\n[monitoring]\nlisten = '127.0.0.1:{port}'\n[alerts]\nwebhook = '{url}'\ndelay_seconds = 0\n");
    let config = fs::read_to_string(&file).expect("a configuration") + &sections;
    fs::write(&file, &config).expect("written");
    fs::write(node.directory.join("backup.json"), r#"{"last_success": 1700000000}"#).expect("written");
    assert!(doctor(&node).contains("backup.overdue warning"), "a stopped node is checked too");
    node.start();
    let console = Client::new_user(&node, "root", &["--role", "administrator"]);
    let (prometheus, mut told) = (Client::at(format!("http://127.0.0.1:{port}")), BTreeSet::new());
    let mut all_report = |expected: &[&str]| {
        wait_until("five equal reports", WORK_DEADLINE, || {
            for (_, post) in posts.try_iter() {
                assert!(!post.to_string().contains("officer-li"), "{post}");
                let label = label(&post["data"]).expect("a code");
                _ = if post["type"] == "finding.cleared" { told.remove(&label) } else { told.insert(label) };
            }
            let reports = [
                doctor(&node),
                labels(&node.status()?["findings"]),
                labels(&console.get("/api/v1/status").json()["findings"]),
                scraped(&prometheus),
                told.clone(),
            ];
            println!("{reports:?}");
            reports.iter().all(|it| it.iter().eq(expected.iter().copied())).then_some(())
        });
    };

    node.run(&["user", "add", "officer-li", "--role", "privacy-officer"]).success();
    node.run(&["user", "set", "officer-li", "--disable"]).success().says("every privacy officer of");
    fs::write(&file, config.replace("associations_max = 64", "associations_max = 0")).expect("written");
    all_report(&["backup.overdue warning", "configuration error", "duty.office warning"]);
    node.run(&["doctor"]).exits_with(1);

    fs::write(&file, &config).expect("written");
    node.run(&["user", "add", "successor", "--role", "privacy-officer"]).success();
    node.run(&["backup", "--to", scratch.path().join("backups").to_str().expect("a path")]).success();
    all_report(&["backup.same_disk warning"]);
    fs::remove_file(node.directory.join("backup.json")).expect("removed");
    all_report(&[]);
    node.run(&["doctor", "--strict"]).success();
}

#[test]
fn a_legal_name_that_was_edited_in_the_file_points_to_the_directory() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    node.kill();
    node.configure(&[("legal_name", "'新名称'")]);
    node.start();
    node.await_status("the pointer", |status| warns(status, "now says 新名称: rename it in the console's directory"));
}

/// Unlike a copy, a machine's snapshot keeps the inode of the watermark, whose path this returns.
fn roll_back(node: &mut Node, snapshot: &Path) -> PathBuf {
    node.kill();
    let (files, inode) = (files_below(&node.directory.join("core")), snapshot.with_extension("inode"));
    let watermark = files.iter().find(|it| it.ends_with("watermark")).expect("a watermark");
    fs::rename(watermark, &inode).expect("moved");
    put_back(snapshot, &node.directory);
    fs::write(&inode, fs::read(watermark).expect("readable")).expect("written");
    fs::rename(&inode, watermark).expect("moved");
    watermark.clone()
}

#[test]
fn a_rolled_back_core_machine_is_diagnosed_under_a_new_leader_too() {
    let mut federation = Federation::found(&ALLIANCE[..3], &[]);
    federation.settle();
    let snapshots = [0, 1, 2].map(|at| {
        let snapshot = federation.scratch.path().join(format!("snapshot-{at}"));
        federation.nodes[at].kill();
        copy_directory(&federation.nodes[at].directory, &snapshot);
        federation.nodes[at].start();
        snapshot
    });
    let is_diagnosed = |status: &Value| labels(&status["findings"]).contains("machine.rolled_back warning");
    // The core nodes ask each other more often than they certify an idle ledger.
    let mut last = federation.settle()[A].clone();
    for _ in 0..3 {
        last = federation.nodes[A].await_status("a certificate", |it| it["certified_at"] != last["certified_at"]);
    }
    assert!(!federation.settle().iter().any(is_diagnosed), "a restart is no rollback");
    let leader = ALLIANCE.iter().position(|seat| last["leader"] == seat.name).expect("a leader");
    roll_back(&mut federation.nodes[leader], &snapshots[leader]);
    let is_led_anew = |it: &Value| it["leader"].is_string() && it["leader"] != last["leader"];
    federation.nodes[(leader + 1) % 3].await_status("a new leader", is_led_anew);
    federation.nodes[leader].start();
    federation.nodes[leader].await_status("its diagnosis", is_diagnosed);
    federation.nodes[leader].await_status("its pause", |status| warns(status, "restrictions confirm"));
}

#[test]
fn a_rolled_back_core_machine_is_diagnosed_and_its_remedy_works() {
    let mut federation = Federation::found(&ALLIANCE[..3], &[]);
    let states = federation.settle();
    let leader = ALLIANCE.iter().position(|seat| states[A]["leader"] == seat.name).expect("a leader");
    let (follower, scratch) = ((leader + 1) % 3, federation.scratch.path().to_owned());
    let (name, snapshot) = (ALLIANCE[follower].name, scratch.join("snapshot"));
    federation.nodes[follower].kill();
    copy_directory(&federation.nodes[follower].directory, &snapshot);
    federation.nodes[follower].start();
    let phantom = federation.phantom(&["--patients", "6", "--slices", "2"]);
    federation.nodes[leader].send(&[phantom.of(ALLIANCE[leader].issuer)]);
    federation.settle();

    let node = &mut federation.nodes[follower];
    let watermark = roll_back(node, &snapshot);
    node.start();
    node.await_status("its diagnosis", |status| labels(&status["findings"]).contains("core.rolled_back error"));
    node.run(&["doctor"]).exits_with(1).says("watermark and start it");
    let is_uncounted = |status: &Value| warns(status, "rolled back to an earlier state. 2 of 3 core nodes can");
    federation.nodes[leader].await_status("the leader's diagnosis", is_uncounted);

    let node = &mut federation.nodes[follower];
    node.kill();
    fs::remove_file(watermark).expect("removed");
    node.start();
    node.run(&["doctor"]).says("no longer a voter").says(&format!("`tessera promote {name}`"));
    for node in [follower, leader] {
        federation.settle();
        federation.nodes[node].run(&["promote", name]).success();
    }
    for node in &federation.nodes {
        node.await_status("a whole core", |status| {
            !labels(&status["findings"]).iter().any(|it| it.starts_with("core."))
        });
    }
}
