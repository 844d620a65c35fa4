//! A hospital whose only way out is a web proxy: its node takes part in everything through that, and waits at a relay.
//!
//! With tinyproxy, as Debian has it, and a login. What a proxy may answer that makes no sense is in `federation/src/net/proxy.rs`.

use std::process::Command;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, B, C, D, Federation, Node, Phantom, Process, Role, Scratch, Seat, WORK_DEADLINE, free_port,
};

const SEATS: [Seat; 4] =
    [ALLIANCE[A], ALLIANCE[B], ALLIANCE[C], Seat::new("hospital-d", "SITED", Role::Member).dials_out_only()];

fn start(scratch: &Scratch, name: &str, port: u16) -> Process {
    let settings = format!(
        "Port {port}\nListen 127.0.0.1\nTimeout 600\nAllow 127.0.0.1\nBasicAuth hospital secret\nLogLevel Info\n"
    );
    let settings = scratch.file("tinyproxy.conf", settings);
    let mut command = Command::new("tinyproxy");
    command.arg("-d").arg("-c").arg(settings);
    let mut proxy = Process::start(name, scratch.path(), command);
    proxy.wait_for_log("Accepting connections", WORK_DEADLINE);
    proxy
}

/// How many others it is connected to.
fn connected(status: &Value) -> usize {
    let peers = status["peers"].as_array().expect("peers");
    peers.iter().filter(|peer| peer["connected"] == true && peer["name"] != SEATS[D].name).count()
}

fn use_proxy(node: &Node, port: u16, login: &str) {
    let file = node.directory.join("tessera.toml");
    let text = std::fs::read_to_string(&file).expect("the configuration");
    assert!(text.contains("[peer]\n"), "{text}");
    let lines = format!("[peer]\nproxy = \"127.0.0.1:{port}\"\nproxy_login_file = \"{login}\"\n");
    std::fs::write(&file, text.replace("[peer]\n", &lines)).expect("written");
}

#[test]
fn a_hospital_behind_a_proxy_takes_part_in_everything() {
    let mut federation = Federation::found(&SEATS, &[]);
    federation.nodes[A].kill();
    federation.nodes[A].configure(&[("carries", "true")]);
    federation.nodes[A].start();
    let elsewhere = Scratch::new();
    let phantom = Phantom::generate(elsewhere.path(), &["SITED"], &["--patients", "2", "--slices", "2"]);
    let (port, login) = (free_port(), elsewhere.file("login", "hospital:secret\n"));
    let proxy = start(&elsewhere, "proxy", port);
    let ports = [A, B, C].map(|at| federation.nodes[at].peer);
    let node = &mut federation.nodes[D];
    node.kill();
    use_proxy(node, port, &login.display().to_string());
    node.configure(&[("relays", r#"["hospital-a"]"#)]);
    node.start();
    node.send(&[phantom.of("SITED")]);
    let is_done = |status: &Value| status["receiving"] == 0 && status["outbox_pending"] == 0 && connected(status) == 3;
    node.await_status("its registrations in the ledger", is_done);
    for port in ports {
        assert!(proxy.log().contains(&format!("CONNECT 127.0.0.1:{port}")), "{}", proxy.log());
    }
    node.await_status("a place at its relay", |status| status["relays"][0]["state"] == "held");
    node.run(&["doctor"]).success().says("3 other nodes: 3 connected");

    // Without the proxy it is cut off, and with the wrong login; it says what it needs.
    drop(proxy);
    node.await_status("that nobody is reached", |status| connected(status) == 0);
    node.run(&["doctor"]).exits_with(1).says(&format!("the proxy 127.0.0.1:{port} to 127.0.0.1"));
    let _proxy = start(&elsewhere, "proxy started again", port);
    node.await_status("the others, by itself", |status| connected(status) == 3);
    std::fs::write(&login, "hospital:guess\n").expect("written");
    node.kill();
    node.start();
    node.run(&["doctor"]).exits_with(1).says("requires a login, or rejected the one given");
}
