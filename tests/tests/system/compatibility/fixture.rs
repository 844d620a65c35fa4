//! Writes the stored federation with the released program, and unpacks it for the current one.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use rocksdb::{DB, IteratorMode, Options};
use serde_json::{Value, json};
use tessera_tests::{A, B, Federation, Node, Ports, Role, Scratch, Seat, objects, run, tests_folder};

use super::{interface, observation};

const SEATS: [Seat; 4] = [
    Seat::new("hospital-a", "SITEA", Role::Core),
    Seat::new("hospital-b", "SITEB", Role::Core),
    Seat::new("hospital-c", "SITEC", Role::Core),
    Seat::new("regulator", "REGULATOR", Role::Observer),
];
/// The genesis names the nodes' addresses, so they are fixed, below the ports that other tests take.
const FIRST_PORT: u16 = 19_400;
/// The table, and the key prefixes in it, of the two records that tie a directory to its machine: the inode of a core
/// node's watermark file, and the reading of the boot clock, which would give the altered wall clock away.
const TABLE: &str = "member";
const MACHINE_RECORDS: [u8; 2] = [11, 7];

/// Has studies at hospitals A and B, a consent in force, a working copy at B, and a registration in A's outbox.
pub const LINKED: &str = "resident:000000198001010021";
/// The consent was revoked where it was recorded.
pub const REVOKED: &str = "passport:CHN/E00000002";
/// The consent was withdrawn at another site, which recorded a denial.
pub const DENIED: &str = "hospital:SITEA/A3";
pub const ERASED: &str = "hospital:SITEA/A4";
/// Holds a consent code that was not redeemed.
pub const WITH_CODE: &str = "hospital:SITEA/A5";

/// Has a wrong check digit, and a denial.
pub const MISTYPED: &str = "resident:000000198001010060";

/// From the third on, the rows are faults that the release accepted; see `wrong_links`.
const CROSSWALK_A: &str = "SITEA,A1,resident,000000198001010021,测试^一,F,19800101\nSITEA,A2,passport,CHN/E00000002\n\
    SITEA,A8,resident,无\nSITEA,A9,resident,无\nSITEA,A10,household,000000198001010048\n\
    SITEA,A11,resident,000000198001010060\n";
const CROSSWALK_B: &str = "SITEB,B1,resident,000000198001010021\n";

pub struct Fixture {
    /// What the checks need to know of the stored data: when it was written, IDs, the unused code.
    pub inputs: Value,
    pub answers: Value,
}

fn path(name: &str) -> PathBuf {
    tests_folder().join("compat/8905e2b").join(name)
}

fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs().cast_signed()
}

fn handles(scratch: &Scratch) -> Vec<Node> {
    let node = |(seat, first): (Seat, u16)| {
        let core = if seat.may_vote { first + 2 } else { 0 };
        Node::existing(scratch, seat, Ports { dicom: first, http: first + 1, core, peer: first + 3 })
    };
    SEATS.into_iter().zip((FIRST_PORT..).step_by(10)).map(node).collect()
}

fn tar(folder: &Path, arguments: &[&str]) {
    let mut command = Command::new("tar");
    command.arg("--file").arg(path("federation.tar.gz")).arg("--directory").arg(folder).args(arguments);
    run(command).success();
}

impl Fixture {
    pub fn read() -> Fixture {
        let text = std::fs::read_to_string(path("answers.json")).expect("the recorded answers");
        let mut recorded: Value = serde_json::from_str(&text).expect("JSON");
        Fixture { inputs: recorded["inputs"].take(), answers: recorded["answers"].take() }
    }

    /// The stopped federation as a copy, with clocks set to a minute after it stopped so that nothing has expired.
    pub fn unpack(&self) -> Federation {
        let scratch = Scratch::new();
        tar(scratch.path(), &["--extract", "--gzip", "--no-same-owner"]);
        let mut nodes = handles(&scratch);
        let ahead_s = self.inputs["stopped_at_s"].as_i64().expect("a time") + 60 - now_s();
        for node in &mut nodes {
            node.own_clock();
            node.set_clock(ahead_s.try_into().expect("within 68 years"));
        }
        Federation { nodes, scratch }
    }

    /// The same as if the programs had been replaced in place. No archive can carry inode numbers, so core nodes would
    /// take their directories for backups and stop voting; without the record of the inode they adopt the files.
    pub fn unpack_in_place(&self) -> Federation {
        let federation = self.unpack();
        for node in &federation.nodes {
            forget_machine(&node.directory.join("archive/db"));
        }
        federation
    }
}

fn forget_machine(database: &Path) {
    let mut options = Options::default();
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_compression_type(rocksdb::DBCompressionType::Lz4);
    let tables = DB::list_cf(&options, database).expect("a database");
    let engine = DB::open_cf(&options, database, &tables).expect("it opens");
    let table = engine.cf_handle(TABLE).expect("the table");
    let keys = engine.iterator_cf(table, IteratorMode::Start).map(|row| row.expect("a row").0);
    for key in keys.filter(|key| MACHINE_RECORDS.contains(&key[0])) {
        engine.delete_cf(table, key).expect("deleted");
    }
}

/// One object of study `2.25.<study>` of a generated woman born on 1 January 1980.
pub fn image(study: u32, issuer: &str, patient_id: &str, name: &str) -> Value {
    json!({
        "StudyInstanceUID": format!("2.25.{study}"), "IssuerOfPatientID": issuer, "PatientID": patient_id,
        "PatientName": format!("测试^{name}"), "PatientSex": "F", "PatientBirthDate": "19800101",
        "StudyDescription": "胸部平扫", "AccessionNumber": format!("ACC{study}"), "StudyDate": format!("2025060{}", study % 9 + 1),
    })
}

pub fn send(federation: &Federation, node: usize, images: &[Value]) {
    let files: Vec<PathBuf> =
        objects(&federation.scratch.folder("sent"), images).into_iter().map(|sample| sample.file).collect();
    federation.nodes[node].send(&files);
}

fn with(mut image: Value, keyword: &str, value: impl Into<Value>) -> Value {
    image[keyword] = value.into();
    image
}

/// Writes the archive and the answers, with the program that `TESSERA_BIN` names.
pub fn write() {
    let scratch = Scratch::new();
    let nodes = handles(&scratch);
    nodes.iter().for_each(|node| node.create(None));
    let mut federation = Federation::of(scratch, nodes, &[]);
    store_studies(&federation);
    let mut inputs = record_decisions(&federation);
    stop_with_pending_outbox(&mut federation);
    inputs["stopped_at_s"] = now_s().into();

    std::fs::create_dir_all(path("")).expect("the fixture's folder");
    let options = ["--create", "--gzip", "--owner=0", "--group=0", "--exclude=LOG*", "--exclude=node.sock", "export"];
    tar(federation.scratch.path(), &[&options[..], &SEATS.map(|seat| seat.name)].concat());
    let stored = observation::resume(&mut federation, &inputs);
    drop(federation);

    let fixture = Fixture { inputs, answers: Value::Null };
    let restored = observation::restore(&mut fixture.unpack());
    let (commands, configuration) = (interface::commands(), interface::configuration());
    let answers = json!({"stored": stored, "restored": restored, "commands": commands, "configuration": configuration});
    let text = serde_json::to_string_pretty(&json!({"inputs": fixture.inputs, "answers": answers})).expect("JSON");
    std::fs::write(path("answers.json"), text + "\n").expect("written");
}

fn store_studies(federation: &Federation) {
    for (node, rows) in [(A, CROSSWALK_A), (B, CROSSWALK_B)] {
        let file = federation.scratch.file("crosswalk.csv", rows);
        federation.nodes[node].run(&["crosswalk", &file.display().to_string()]).success();
    }
    let first = image(101, "SITEA", "A1", "一");
    let at_a = [
        first.clone(),
        with(first.clone(), "InstanceNumber", 2),
        // Two variants, which are quarantined.
        with(first.clone(), "StudyDescription", "variant to keep"),
        with(first, "StudyDescription", "variant to discard"),
        image(103, "SITEA", "A2", "二"),
        image(104, "SITEA", "A3", "三"),
        image(105, "SITEA", "A4", "四"),
        image(106, "SITEA", "A5", "五"),
        image(108, "SITEA", "A8", "八"),
        image(109, "SITEA", "A9", "九"),
        image(110, "DCM4CHEE", "1047", "甲"),
        image(112, "SITEA", "A10", "十"),
        image(114, "SITEA", "A11", "十一"),
    ];
    send(federation, A, &at_a);
    send(federation, B, &[image(102, "SITEB", "B1", "一"), image(111, "DCM4CHEE", "1047", "乙")]);
    federation.settle();
}

fn record_decisions(federation: &Federation) -> Value {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let consent_of = |id: &str| {
        federation.allow(A, B, id);
        federation.settle();
        b.ask(&["consent", "list", "--id", id])[0]["consent"].as_str().expect("an ID").to_owned()
    };
    let in_force = consent_of(LINKED);
    b.run(&["fetch", "2.25.101", "--id", LINKED, "--user", "test-physician"]).success();
    b.run(&["consent", "revoke", &consent_of(REVOKED)]).success();
    a.run(&["consent", "revoke", &consent_of(DENIED), "--id", DENIED]).success();
    consent_of("hospital:SITEA/A8");
    for id in ["hospital:DCM4CHEE/1047", MISTYPED] {
        a.run(&["consent", "revoke", &consent_of(id), "--id", id]).success();
    }
    consent_of("household:000000198001010048");
    b.run(&["fetch", "2.25.109", "--id", "resident:无", "--user", "test-physician"]).success();
    let code = a.run(&["consent", "code", "--id", WITH_CODE, "--to-site", "hospital-b"]).success().stdout;
    a.run(&["erase", "2.25.105", "--reason", "registered by mistake", "--user", "test-operator"]).success();

    let proposed = a.run(&["contract", "propose", "--with", "hospital-b", "--hours", "72"]).success().stdout;
    federation.settle();
    b.run(&["contract", "agree", proposed.split(' ').next().expect("an ID")]).success();
    a.run(&["quota", "hospital-b", "2"]).success();

    let quarantined = a.ask(&["quarantine"]);
    let item = quarantined["items"][0]["item"].as_str().expect("an item");
    a.run(&["quarantine", "discard", item, "--reason", "test image", "--user", "test-operator"]).success();
    a.run(&["history", "--id", ERASED, "--user", "test-physician"]).success();
    federation.settle();
    a.run(&["export", "--witnesses", &federation.scratch.path().join("export").display().to_string()]).success();
    json!({"consent": in_force, "code": code.lines().next(), "item": quarantined["items"][1]["item"]})
}

fn stop_with_pending_outbox(federation: &mut Federation) {
    let stop = |node: &mut Node| assert!(node.process().end().success(), "{} stops cleanly", node.seat.name);
    federation.nodes[B..].iter_mut().for_each(stop);
    send(federation, A, &[image(107, "SITEA", "A1", "一")]);
    let is_pending = |status: &Value| status["receiving"] == 0 && status["outbox_pending"].as_u64() > Some(0);
    federation.nodes[A].await_status("a registration in the outbox", is_pending);
    stop(&mut federation.nodes[A]);
}
