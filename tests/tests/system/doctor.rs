//! `tessera doctor` names what keeps a node from working: before its first start, while it runs, and when the others are gone.
//!
//! Real ports and processes. How each check judges is tried in `node/services/src/checks/`.

use std::fs::{self, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, D, Federation, Node, Scratch};

#[test]
fn a_node_that_does_not_start_is_told_why() {
    let scratch = Scratch::new();
    let node = Node::init(&scratch, ALLIANCE[A]);
    node.run(&["doctor"]).success().says("start it with `tessera node`");
    let port = TcpListener::bind(("127.0.0.1", node.dicom)).expect("its port is free");
    let taken = format!("[dicom] listen 127.0.0.1:{} is in use by another program", node.dicom);
    node.run(&["doctor"]).exits_with(1).says(&taken);
    drop(port);
    let (secrets, open) = (node.directory.join("secrets.json"), |path: &_, mode| {
        fs::set_permissions(path, Permissions::from_mode(mode)).expect("permissions");
    });
    open(&secrets, 0o644);
    open(&node.directory, 0o755);
    node.run(&["doctor"]).exits_with(1).says("is accessible to all users of this machine");
    open(&secrets, 0o600);
    let config = node.directory.join("tessera.toml");
    let text = fs::read_to_string(&config).expect("a configuration");
    fs::write(&config, text.replace("associations_max = 64", "associations_max = 0")).expect("written");
    node.run(&["doctor"]).exits_with(1).says("dicom.associations_max: must be between 1 and 4096");
    fs::write(&config, text.replace("associations_max = 64", "associations_max = 6O")).expect("written");
    let mistyped = node.run(&["doctor"]).exits_with(1).says(" | associations_max = 6O\n      ");
    assert!(!mistyped.stdout.contains(char::REPLACEMENT_CHARACTER), "{}", mistyped.stdout);
}

#[test]
fn a_node_that_is_alone_is_told_whom_it_does_not_reach() {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    let [node, other] = &mut federation.nodes[..] else { panic!("two nodes") };
    let name = other.seat.name;
    let is_connected = |status: &Value, expected: bool| {
        status["peers"]
            .as_array()
            .is_some_and(|all| all.iter().any(|p| p["name"] == name && p["connected"] == expected))
    };
    node.await_status("the other", |status| is_connected(status, true));
    node.run(&["doctor"]).success().says("1 other nodes: 1 connected").says("is in use, as expected");
    other.kill();
    node.await_status("that the other is gone", |status| is_connected(status, false));
    let gone = format!("{name}: connection to 127.0.0.1:{} refused", other.peer);
    node.run(&["doctor"]).exits_with(1).says(&gone);
}

#[test]
fn a_running_node_has_the_rows_that_scripts_read() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let rows = |exit_code| -> Vec<Value> {
        serde_json::from_str(&node.run(&["doctor", "--json"]).exits_with(exit_code).stdout).expect("JSON")
    };
    let healthy = rows(0);
    for check in ["configuration", "keys", "room", "clock", "port", "node", "network"] {
        assert!(healthy.iter().any(|row| row["check"] == check && row["finding"] == "good"), "{check}: {healthy:#?}");
    }
    let clock = |rows: &[Value], field: &str| -> Value {
        rows.iter().filter(|row| row["check"] == "clock").map(|row| row[field].clone()).collect()
    };
    assert_eq!(clock(&healthy, "says"), json!(["not behind the node's last write"]));

    let config = fs::File::open(node.directory.join("tessera.toml")).expect("a configuration");
    config.set_modified(SystemTime::now() + Duration::from_secs(3600)).expect("a time");
    assert_eq!(clock(&rows(1), "finding"), json!(["wrong"]));
}
