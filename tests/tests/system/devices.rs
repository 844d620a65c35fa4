//! The device registry, and sending own studies to DCMTK's storescp.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, Client, Node, Process, START_DEADLINE, Scratch, cache_folder, data_sets, dcmtk, files_below,
    free_port, large_object, objects, python, run, tessera_program, wait_until,
};

/// A storescp on loopback that is registered at a node.
pub struct Receiver {
    pub folder: PathBuf,
    address: String,
    process: Process,
}

impl Receiver {
    pub fn start(node: &Node, scratch: &Scratch, title: &str, options: &str) -> Self {
        let (folder, port) = (scratch.folder(title), free_port());
        let mut command = Command::new("storescp");
        command.env("LD_PRELOAD", cache_folder().join("orthanc/bind_loopback.so")).env("TCP_NODELAY", "1");
        command.current_dir(scratch.path()).args(options.split_whitespace());
        command.args(["-v", "-od", title, &port.to_string()]);
        let (process, address) = (Process::start(title, scratch.path(), command), format!("localhost:{port}"));
        node.run(&["ae", "add", title, "--address", &address]).success();
        let is_listening = || !node.run(&["ae", "echo", title]).stderr.contains("cannot reach");
        wait_until("storescp to listen", START_DEADLINE, || is_listening().then_some(()));
        Self { folder, address, process }
    }
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

/// The details of the audit records with this action, oldest first.
pub fn audited(officer: &Client, action: &str) -> Vec<String> {
    let trail = officer.post("/api/v1/audit/search", &json!({})).json();
    let records = trail["items"].as_array().expect("records").iter().rev().filter(|it| it["action"] == action);
    records.map(|it| it["detail"].as_str().expect("a detail").to_owned()).collect()
}

fn column(list: &Value, field: &str) -> Vec<String> {
    list.as_array().expect("a list").iter().map(|it| it[field].as_str().expect(field).to_owned()).collect()
}

/// A node with a second site and the configured sender OLD.
fn shared_node(scratch: &Scratch) -> Node {
    let mut node = Node::init(scratch, ALLIANCE[A]);
    node.configure(&[("accept_unknown_senders", "false")]);
    let file = node.directory.join("tessera.toml");
    let added = "\n[[site]]\nid = 'clinic'\nlegal_name = 'Clinic'\nissuer = 'CLINIC'\n\
                 [[dicom.sender]]\nae_title = 'OLD'\naddress = '127.0.0.1'\n";
    std::fs::write(&file, std::fs::read_to_string(&file).expect("the configuration") + added).expect("written");
    node.start();
    node
}

#[test]
fn a_change_to_the_registry_is_immediate_durable_and_audited() {
    let scratch = Scratch::new();
    let mut node = shared_node(&scratch);
    let object = |number| json!({"StudyInstanceUID": format!("2.25.{number}"), "PatientID": format!("P{number}")});
    let files: Vec<_> =
        objects(&scratch.folder("in"), &[0, 1, 2, 3, 4, 5].map(object)).into_iter().map(|it| it.file).collect();
    let (program, directory) = (tessera_program().display().to_string(), node.directory.display().to_string());
    let ae = |text| [&[program.as_str(), "ae"], &words(text)[..], &["--dir", &directory]].concat();
    let steps = json!([
        files[0],
        ae("add CT --address localhost --allow store --site clinic"),
        files[1],
        ae("add CT --address 127.0.0.2 --allow store --replace"),
        files[2],
        ae("add CT --address 127.0.0.1 --allow find --replace"),
        files[3],
        ae("add CT --address 127.0.0.1 --allow store --replace"),
        ae("remove CT"),
        files[4],
    ]);
    for (calling, steps) in [("CT", steps), ("OLD", json!([files[5]]))] {
        python("store_between.py", &[&node.dicom.to_string(), calling, &steps.to_string()]).success();
    }
    let mut quarantined = column(&node.ask(&["quarantine"])["items"], "study_uid");
    quarantined.sort();
    assert_eq!(quarantined, ["2.25.0", "2.25.2", "2.25.3", "2.25.4"]);

    node.run(&words("ae add MR --address 127.0.0.1 --allow store,worklist --character-set GBK")).success();
    for (command, cause) in [
        ("add MR --address 127.0.0.1:104", "--replace"),
        ("add A_TITLE_THAT_IS_TOO_LONG --address 127.0.0.1:104", "at most 16"),
        ("add US --address 127.0.0.1:0", "HOST:PORT"),
        ("add US --address 127.0.0.1 --allow commit", "need HOST:PORT"),
        ("add US --address 127.0.0.1:104 --site elsewhere", "not a site"),
        ("add US --address 127.0.0.1:104 --character-set GB18O30", "unknown DICOM character set"),
        ("add US --address 127.0.0.1:104 --tls-ca missing.pem", "missing.pem"),
        ("remove OLD", "tessera.toml"),
        ("remove CT", "no device CT"),
        ("echo MR", "has no port"),
    ] {
        node.run(&[&["ae"], &words(command)[..]].concat()).exits_with(1).says(cause);
    }
    node.kill();
    node.start();
    assert_eq!(column(&node.ask(&["ae", "list"]), "title"), ["MR", "OLD"]);
    administer_one_site(&node);
}

fn administer_one_site(node: &Node) {
    let admin = Client::new_user(node, "admin", &["--role", "administrator,physician", "--site", "clinic"]);
    let studies = admin.get("/dicom-web/studies").json();
    let uids: Vec<_> = studies.as_array().expect("studies").iter().map(|it| &it["0020000D"]["Value"][0]).collect();
    assert_eq!(uids, ["2.25.1"], "only the clinic's device stored for the clinic");
    let address = format!("127.0.0.1:{}", node.dicom);
    for (body, status, code) in [
        (json!({"title": "TESSERA", "address": address}), 200, ""),
        (json!({"title": "OTHER", "address": address}), 200, ""),
        (json!({"title": "MR", "address": address, "replace": true}), 409, "device.exists"),
        (json!({"title": "US", "address": address, "site": "hospital-a"}), 422, "request.invalid_field"),
        (json!({"title": "US", "address": address, "tls": {"ca": "../ca.pem"}}), 422, "request.invalid_field"),
    ] {
        let reply = admin.post("/api/v1/devices", &body);
        assert_eq!((reply.status, reply.code().as_str()), (status, code), "{body}: {}", reply.text);
    }
    for (method, path, status, code) in [
        ("POST", "TESSERA/echo", 200, ""),
        ("POST", "OTHER/echo", 502, "device.rejected"),
        ("DELETE", "MR", 404, "device.not_found"),
        ("DELETE", "OTHER", 204, ""),
    ] {
        let reply = admin.send(method, &format!("/api/v1/devices/{path}"), None);
        assert_eq!((reply.status, reply.code().as_str()), (status, code), "{path}: {}", reply.text);
    }
    assert_eq!(column(&admin.get("/api/v1/devices").json()["items"], "title"), ["TESSERA", "OLD"]);
    let changes = ["added TESSERA", "added OTHER", "removed OTHER"].map(|change| format!("{change} at {address} []"));
    assert_eq!(
        audited(&admin, "device_changed"),
        [&["added CT at localhost [store]".to_owned()], &changes[..]].concat()
    );
}

fn make_certificates(folder: &Path) {
    let signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost";
    for (name, options) in [("ca", ""), ("stranger", ""), ("server", signed), ("node", signed)] {
        let mut command = Command::new("openssl");
        let new =
            format!("req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN={name} -keyout {name}.key -out {name}.pem");
        command.current_dir(folder).args(words(&new)).args(words(options));
        run(command).success();
    }
}

fn pixels(file: &Path) -> String {
    dcmtk("dcmdump", &["+L", "+P", "7fe0,0010", &file.display().to_string()]).success().stdout
}

#[test]
fn a_study_reaches_storescp_as_it_is_stored_or_converted() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    // Two contexts for each private class make more than one association can carry.
    let private = |number| json!({"StudyInstanceUID": "2.25.1", "PatientID": "P1", "InstanceNumber": number, "SOPClassUID": format!("2.25.9.{number}")});
    let mut specification: Vec<_> = (1..=70).map(private).collect();
    specification.push(json!({"StudyInstanceUID": "2.25.1", "PatientID": "P1", "InstanceNumber": 71}));
    let mut files: Vec<_> = objects(&scratch.folder("in"), &specification).into_iter().map(|it| it.file).collect();
    let (plain, compressed) = (files.pop().expect("an image"), scratch.path().join("rle.dcm"));
    dcmtk("dcmcrle", &[&plain, &compressed]).success();
    let large = large_object(&scratch.path().join("large.dcm"), 1, 5, "P2", "SITEA");
    files.extend([compressed, large.file]);
    let paths: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
    node.run(&["import"].into_iter().chain(paths.iter().map(String::as_str)).collect::<Vec<_>>()).success();
    let send = |study: &str, title: &str| node.run(&["send", study, "--to", title]);

    let all = Receiver::start(&node, &scratch, "ALL", "+B +xa -pm");
    send("2.25.1", "ALL").success().says("71 of 71 objects");
    send(&large.study, "ALL").success();
    let contents = |files: &[PathBuf]| data_sets(files).into_values().collect::<std::collections::BTreeSet<_>>();
    assert_eq!(contents(&files_below(&all.folder)), contents(&files));
    assert_eq!(all.process.log().matches("Association Release").count(), 4, "one echo, and three for the studies");

    let implicit = Receiver::start(&node, &scratch, "IMPLICIT", "+xi");
    send("2.25.1", "IMPLICIT").exits_with(1).says("1 of 71 objects").says("0x0122").says("70 objects were not stored");
    let values = |file: &Path| pixels(file).split_whitespace().nth(2).expect("pixels").to_owned();
    let received = files_below(&implicit.folder).remove(0);
    let expected = scratch.path().join("implicit.dcm");
    dcmtk("dcmconv", &[Path::new("+ti"), &plain, &expected]).success();
    assert_eq!(values(&received), values(&expected));

    let _failing = [("REFUSING", "--refuse"), ("ABORTING", "--abort-during")]
        .map(|(title, options)| Receiver::start(&node, &scratch, title, options));
    drop(all);
    for (study, title, cause) in [
        (large.study.as_str(), "REFUSING", "rejected the association"),
        (&large.study, "ABORTING", "ended early"),
        (&large.study, "ALL", "cannot reach ALL"),
        (&large.study, "NOBODY", "no device NOBODY"),
        ("2.25.404", "IMPLICIT", "--id"),
    ] {
        send(study, title).exits_with(1).says(cause);
    }
    send_odd_lengths(&node, &scratch);
    send_over_tls(&node, &scratch, &large.study);
}

/// A value without its padding, and a deflate stream without its padding.
fn send_odd_lengths(node: &Node, scratch: &Scratch) {
    let object = json!({"StudyInstanceUID": "2.25.2", "PatientID": "P3"});
    let unpadded = objects(&scratch.folder("odd"), &[object]).remove(0).file;
    let mut bytes = std::fs::read(&unpadded).expect("an object");
    let at = bytes.windows(6).position(|it| it == b"LO\x02\0P3").expect("the patient ID");
    bytes.splice(at..at + 6, *b"LO\x01\0P");
    std::fs::write(&unpadded, bytes).expect("written");
    let listed = python("store_all.py", &["--port", "0", "--list"]).success().stdout;
    let deflated = listed.lines().find(|file| file.ends_with("/image_dfl.dcm")).expect("pydicom's sample");
    node.run(&["import", &unpadded.display().to_string(), deflated]).success();
    let _receiver = Receiver::start(node, scratch, "ODD", "+xa");
    for study in ["2.25.2", "1.3.6.1.4.1.5962.1.2.0.977067310.6001.0"] {
        node.run(&["send", study, "--to", "ODD"]).success().says("1 of 1 objects");
    }
}

fn send_over_tls(node: &Node, scratch: &Scratch, study: &str) {
    make_certificates(scratch.path());
    let secure = Receiver::start(node, scratch, "SECURE", "+tls server.key server.pem +cf ca.pem");
    let at = scratch.path().display();
    let identity = format!("--tls-certificate {at}/node.pem --tls-key {at}/node.key");
    for (options, code, text) in [
        (String::new(), 1, "may expect TLS"),
        (format!("--tls-ca {at}/stranger.pem {identity}"), 1, "TLS with SECURE failed"),
        (format!("--tls-ca {at}/ca.pem"), 1, "TLS with SECURE failed"),
        (format!("--tls-ca {at}/ca.pem {identity}"), 0, "1 of 1 objects"),
    ] {
        node.run(&words(&format!("ae add SECURE --replace --address {} {options}", secure.address))).success();
        node.run(&["send", study, "--to", "SECURE"]).exits_with(code).says(text);
    }
    assert_eq!(files_below(&secure.folder).len(), 1);
}

/// The users whose refusals are audited under a patient.
pub fn refused(officer: &Client, patient: &str) -> Vec<String> {
    let trail = officer.post("/api/v1/audit/search", &json!({"patient": patient})).json();
    let records = trail["items"].as_array().expect("records").iter().filter(|it| it["action"] == "access_refused");
    records.map(|it| it["user"].as_str().expect("a user").to_owned()).collect()
}
