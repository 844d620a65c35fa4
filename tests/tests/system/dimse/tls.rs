//! The TLS listener, with and without client certificates.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Node, Scratch, free_port, objects, run};

use super::{client, words};

/// Writes NAME.pem and NAME.key into the node's directory.
fn certificate(node: &Node, name: &str, options: &str) {
    let mut openssl = Command::new("openssl");
    let key = format!("-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key -out {name}.pem");
    openssl.current_dir(&node.directory).args(words(&format!("req -x509 -subj /CN={name} {key} {options}")));
    run(openssl).success();
}

fn add_to_dicom_section(node: &Node, lines: &str) {
    let file = node.directory.join("tessera.toml");
    let text = std::fs::read_to_string(&file).expect("the configuration");
    std::fs::write(&file, text.replace("[dicom]\n", &format!("[dicom]\n{lines}\n"))).expect("written");
}

#[test]
fn dcmtk_connects_over_tls() {
    let (scratch, port) = (Scratch::new(), free_port());
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let issued = "-addext basicConstraints=CA:FALSE -CA ca.pem -CAkey ca.key";
    for (name, options) in [("ca", ""), ("node", issued), ("ws", issued), ("stranger", "")] {
        certificate(&node, name, options);
    }
    add_to_dicom_section(&node, &format!("tls_listen = '127.0.0.1:{port}'\ntls_certificate = 'node.pem'"));
    assert!(node.start_in_vain().contains("needs both tls_certificate and tls_key"));
    add_to_dicom_section(&node, "tls_key = 'node.key'");
    node.start();
    let directory = node.directory.display().to_string();
    let anonymous = format!("+tla +cf {directory}/ca.pem");
    client("echoscu", port, &anonymous).success();
    client("echoscu", port, "").exits_with(1);

    node.kill();
    add_to_dicom_section(&node, "tls_client_ca = 'ca.pem'");
    node.start();
    node.send(&[&objects(&scratch.folder("in"), &[json!({"StudyInstanceUID": "2.25.1", "PatientID": "P1"})])[0].file]);
    let ca = format!("{directory}/ca.pem");
    node.run(&["ae", "add", "WS", "--address", "127.0.0.1", "--allow", "find,get", "--tls-ca", &ca]).success();
    let signed = |name| format!("+tls {directory}/{name}.key {directory}/{name}.pem +cf {ca}");
    client("findscu", port, &format!("{} -S -k 0008,0052=STUDY", signed("ws"))).success().says("[2.25.1]");
    client("echoscu", port, &signed("stranger")).exits_with(1);
    client("echoscu", port, &anonymous).exits_with(1);
    client("echoscu", node.dicom, "").exits_with(1).says("Calling AE Title Not Recognized");
}
