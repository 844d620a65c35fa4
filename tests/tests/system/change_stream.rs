//! The consoles' change stream, and the limits on their connections.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::mpsc::channel;

use serde_json::{Value, json};
use tessera_tests::{Client, Node, Role, Scratch, Seat, WORK_DEADLINE, free_port, wait_until, warns};

const HOSPITAL: Seat = Seat::new("hospital-a", "SITEA", Role::Core);
const CONSOLES: usize = 300;

fn physician(node: &Node, name: &str) -> Client {
    Client::new_user(node, name, &["--role", "physician"])
}

/// Waits while all of `seen` are current.
fn stamps(client: &Client, seen: &Value) -> Value {
    let seen = seen.as_object().into_iter().flatten();
    let after = Vec::from_iter(seen.map(|(topic, stamp)| format!("{topic}.{}", stamp.as_str().expect("a stamp"))));
    client.post(&format!("/api/v1/changes?after={}", after.join(",")), &json!({})).json()["stamps"].clone()
}

fn connect(node: &Node) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", node.http)).expect("a connection");
    stream.set_read_timeout(Some(WORK_DEADLINE)).expect("a timeout");
    stream
}

#[test]
fn a_change_wakes_only_its_clinician_and_the_stream_ends_with_the_session() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, HOSPITAL);
    node.start();
    let [li, wang] = ["li", "wang"].map(|name| physician(&node, name));
    let [before, unconcerned] = [&li, &wang].map(|it| stamps(it, &Value::Null));
    let (sender, answers) = channel();
    std::thread::scope(|tabs| {
        for _ in 0..3 {
            tabs.spawn(|| sender.send(stamps(&li, &before)).expect("a receiver"));
        }
        let next = || answers.recv_timeout(WORK_DEADLINE).expect("an answer");
        assert_eq!(next(), before, "a third tab does not wait");
        li.post("/api/v1/encounters", &json!({"patient": "resident:110101199003070003", "notice_given": true})).json();
        // The last one had no connection during the change.
        for woken in [next(), next(), stamps(&li, &before)] {
            assert_ne!(woken["patients"], before["patients"]);
            assert_eq!(woken["case-alerts"], before["case-alerts"]);
        }
    });
    assert_eq!(stamps(&wang, &Value::Null), unconcerned);

    let left = || wang.get("/api/v1/session").json()["session"]["expires_in_s"].as_u64().expect("a session");
    let at_first = left();
    wait_until("the session to age", WORK_DEADLINE, || {
        stamps(&wang, &Value::Null);
        (left() + 2 < at_first).then_some(())
    });
    let ticket = wang.get("/api/v1/alarm/ticket").json();
    wang.send("DELETE", "/api/v1/session", None);
    assert_eq!(stamps(&wang, &unconcerned), json!({"session": "none", "alarm": "none"}));
    node.kill();
    node.start();
    assert_eq!(wang.post("/api/v1/changes", &ticket).json()["alarm"]["findings"], 0);
}

#[test]
fn polling_consoles_behind_one_address_are_all_served() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, HOSPITAL);
    node.start();
    let ticket = physician(&node, "li").get("/api/v1/alarm/ticket").json().to_string();
    let host = format!("HTTP/1.1\r\nHost: 127.0.0.1:{}\r\n", node.http);
    let body = format!("Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{ticket}", ticket.len());
    let requests = [format!("POST /api/v1/alarm {host}{body}"), format!("GET /api/v1/session {host}\r\n")];
    let mut open = Vec::from_iter(requests.iter().cycle().take(3 * CONSOLES).map(|request| {
        let mut stream = connect(&node);
        stream.write_all(request.as_bytes()).expect("sent");
        stream
    }));
    for stream in &mut open {
        let mut status = [0; 12];
        stream.read_exact(&mut status).expect("an answer");
        assert_eq!(&status, b"HTTP/1.1 200");
    }
    assert!(!warns(&node.status().expect("a status"), "HTTP connection"));
}

#[test]
fn a_full_node_warns_refuses_clearly_and_still_serves_alarms() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, HOSPITAL);
    node.replace_section("connections", "http_max = 10");
    let monitoring = format!("127.0.0.1:{}", free_port());
    node.replace_section("monitoring", &format!("listen = '{monitoring}'"));
    node.start();
    let li = physician(&node, "li");
    let mut held = Vec::from_iter((0..8).map(|_| connect(&node)));
    node.await_status("a warning", |it| warns(it, "8 of 10 HTTP connections"));
    held.extend([connect(&node), connect(&node)]);

    let refused = li.get("/api/v1/patients/today");
    assert_eq!((refused.status, refused.code().as_str()), (503, "request.busy"));
    let mut reloading = li.clone();
    reloading.options.push("--compressed".to_owned());
    assert_eq!(["", "app.js", "app.css"].map(|file| reloading.get(&format!("/console/{file}")).status), [200; 3]);
    let ticket = li.get("/api/v1/alarm/ticket").json();
    assert_eq!(li.post("/api/v1/changes", &ticket).json()["alarm"]["findings"], 0);
    assert_eq!(li.get("/api/v1/consultations/changes").json()["alerts"], json!([]));
    let metrics = Client::at(format!("http://{monitoring}")).get("/metrics").text;
    assert!(metrics.contains("tessera_http_connections{pool=\"general\"} 10\n"), "{metrics}");

    held.clear();
    wait_until("a free connection", WORK_DEADLINE, || (li.get("/api/v1/patients/today").status == 200).then_some(()));
    assert!(warns(&node.status().expect("a status"), "connection limit was reached"));
}
