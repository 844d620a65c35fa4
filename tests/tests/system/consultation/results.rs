//! A hosted report and its correction return to the HIS.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};

use serde_json::{Value, json};
use tessera_tests::{Federation, Node, Scratch, WORK_DEADLINE, free_port, run};

use super::{OBSERVER, PROVINCE, REASON, SEATS, STUDY, TOWNSHIP, await_filed, enrol, request, webhook};
use crate::recognition::studies::{await_value, list, store, text};

fn field<'a>(message: &'a str, segment: &str, index: usize) -> &'a str {
    let line = message.split('\r').find(|it| it.starts_with(segment));
    line.and_then(|it| it.split('|').nth(index)).unwrap_or_default()
}

/// Takes messages in GBK, and refuses the first.
fn listening_his(port: u16) -> Receiver<String> {
    let (listener, (sender, messages)) = (TcpListener::bind(("127.0.0.1", port)).expect("a port"), channel());
    std::thread::spawn(move || {
        for (number, stream) in listener.incoming().enumerate() {
            let (mut stream, mut bytes) = (BufReader::new(stream.ok()?), Vec::new());
            stream.read_until(0x1c, &mut bytes).ok()?;
            let message = encoding_rs::GBK.decode(bytes.get(1..)?).0.into_owned();
            let code = if number == 0 { "AE" } else { "AA" };
            let reply = format!("\x0bMSH|^~\\&|HIS\rMSA|{code}|{}\r\x1c\r", field(&message, "MSH", 9));
            stream.get_mut().write_all(reply.as_bytes()).ok()?;
            sender.send(message).ok()?;
        }
        Some(())
    });
    messages
}

/// Makes a node's HL7 listener stand in for a system that takes MLLP over TLS. Returns the keys that lead to it.
fn listen_with_tls(node: &Node) -> String {
    let (mut openssl, port) = (Command::new("openssl"), free_port());
    let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=RIS -keyout hl7.key \
                     -out hl7.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
    openssl.current_dir(&node.directory).args(arguments.split_whitespace());
    run(openssl).success();
    let keys = "tls_certificate = 'hl7.pem'\ntls_key = 'hl7.key'\nsender = [{ application = 'TESSERA', address = '127.0.0.1' }, \
                { application = 'HIP', token = 'hip' }]";
    node.replace_section("hl7", &format!("listen = '127.0.0.1:{port}'\n{keys}"));
    format!("mllp = '127.0.0.1:{port}'\ntls = true\nca_file = '{}'", node.directory.join("hl7.pem").display())
}

#[test]
fn a_hosted_report_and_its_correction_reach_a_his_that_was_down() {
    let (scratch, port, (url, posts)) = (Scratch::new(), free_port(), webhook());
    let nodes = Vec::from_iter(SEATS.into_iter().take(OBSERVER).map(|seat| Node::init(&scratch, seat)));
    let (path, secured) = (nodes[TOWNSHIP].directory.join("tessera.toml"), listen_with_tls(&nodes[PROVINCE]));
    let config = std::fs::read_to_string(&path).expect("the configuration");
    let config = format!(
        "{config}\n[[results]]\nname = 'HIS'\nmllp = '127.0.0.1:{port}'\ncharacter_set = 'GBK'\n\
         [[results]]\nname = 'EMR'\nwebhook = '{url}'\n[[results]]\nname = 'RIS'\n{secured}\n\
         [[platform]]\nname = 'HIP'\nurl = '{}'\nauthorization_file = 'hip.token'\n",
        nodes[PROVINCE].url("/soap")
    );
    let credentials = nodes[TOWNSHIP].directory.join("hip.token");
    std::fs::write(&credentials, "Bearer wrong").expect("written");
    std::fs::write(path, config).expect("written");
    let mut federation = Federation::of(scratch, nodes, &[]);
    store(&federation, TOWNSHIP, &[STUDY]);
    let [resident, senior] = enrol(&federation);
    // The other node stands in for a platform. The right token counts from the restart.
    federation.nodes[PROVINCE].run(&["user", "add", "root", "--role", "administrator"]).success();
    let token = federation.nodes[PROVINCE].run(&["token", "add", "hip"]).success().stdout;
    std::fs::write(credentials, format!("Bearer {token}")).expect("written");
    let township = &mut federation.nodes[TOWNSHIP];
    let case = township.ask(&request(&[]));
    let id = text(&case["summary"]["id"]);
    for expert in [&resident, &senior] {
        expert.accept(id);
        assert!(expert.opens(STUDY));
        expert.submit(id, "未见异常。", "");
    }
    await_filed(township, id, 2);
    senior.submit(id, "少量心包积液。", REASON);
    await_filed(township, id, 3);
    let for_his = |node: &Node| -> Value {
        list(&node.ask(&["results", "list"])).iter().filter(|it| it["destination"] == "HIS").cloned().collect()
    };
    let queued = await_value("a failure", || for_his(township), |it| it[0]["cause"] == "unreachable");
    let [first, second] = [0, 1].map(|at: usize| text(&queued[at]["id"]));
    township.run(&["status"]).says("results have not reached the HIS");
    let refused = posts.recv_timeout(WORK_DEADLINE).expect("a post");
    await_value(
        "the platform's refusal",
        || township.ask(&["results", "list"]),
        |it| it.to_string().contains("HTTP 401"),
    );

    township.kill();
    let messages = listening_his(port);
    township.start();
    await_value("the refusal", || for_his(township), |it| it[0]["cause"] == "unacknowledged");
    township.run(&["results", "retry", first]).success();
    for (control_id, status, part) in [(first, "F", "未见异常"), (first, "F", "未见异常"), (second, "C", REASON)]
    {
        let message = messages.recv_timeout(WORK_DEADLINE).expect("a message");
        let fields = [("MSH", 9), ("PID", 3), ("OBR", 18), ("OBR", 25)].map(|(name, at)| field(&message, name, at));
        assert_eq!(fields, [control_id, "P1^^^TOWNSHIP^PI", STUDY.uid, status]);
        assert!(message.contains(&super::TABLE_WITH_BARS.join(r"\.br\")), "{message}");
        assert!(message.contains(part) && message.contains("测试副主任"), "{message}");
    }
    let [report, (_, correction)] = [(); 2].map(|()| posts.recv_timeout(WORK_DEADLINE).expect("a post"));
    assert_eq!(report, refused);
    let data = &correction["data"];
    let values = [&correction["type"], &data["patient"]["patient_id"], &data["content"]["reason"]];
    assert_eq!(values.map(text), ["result.correction", "P1", REASON]);
    await_value("an empty queue", || township.ask(&["results", "list"]), |it| *it == json!([]));
    township.run(&["results", "discard", first]).exits_with(1).says("no such result");
}
