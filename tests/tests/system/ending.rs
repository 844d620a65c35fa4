//! How the program ends when it is asked to, or when what started it is gone: a node cleanly and at once, with its
//! associations in flight; a demo with everything that it started.
//!
//! What a node that was killed loses (nothing) is in `hospital`.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use tessera_tests::{
    Node, Phantom, Process, Role, Scratch, Seat, WORK_DEADLINE, data_sets, files_below, tessera, tessera_program,
    wait_until,
};

const HOSPITAL: Seat = Seat::new("hospital-a", "SITEA", Role::Core);

/// The `tessera node` processes whose directories lie below `folder`.
fn nodes_below(folder: &Path) -> Vec<u32> {
    let folder = folder.display().to_string();
    let processes = std::fs::read_dir("/proc").expect("/proc").flatten();
    let ids = processes.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let runs_there = |id: &u32| {
        let line = std::fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
        let words: Vec<_> = line.split(|byte| *byte == 0).map(String::from_utf8_lossy).collect();
        words.get(1).is_some_and(|word| word == "node") && words.iter().any(|word| word.contains(&folder))
    };
    ids.filter(runs_there).collect()
}

/// A demo whose temporary files go below `folder`, with all four nodes running.
fn demo(folder: &Path, options: &[&str]) -> Process {
    let mut command = Command::new(tessera_program());
    command.arg("demo").args(options).env("TMPDIR", folder);
    let mut process = Process::start("demo", folder.parent().expect("a scratch folder"), command);
    wait_until("the demo's nodes to run", WORK_DEADLINE, || {
        assert!(process.ended().is_none(), "{}", process.log());
        (nodes_below(folder).len() == 4).then_some(())
    });
    process
}

#[test]
fn a_demo_that_is_ended_takes_its_nodes_and_their_directories_with_it() {
    for signal in ["TERM", "HUP", "INT"] {
        let scratch = Scratch::new();
        let folder = scratch.folder("temporary");
        let mut demo = demo(&folder, &[]);
        demo.signal(signal);
        let status = wait_until("the demo to end", WORK_DEADLINE, || demo.ended());
        assert!(!demo.log().contains("did not stop"), "SIG{signal}: it had to kill a node: {}", demo.log());
        assert_eq!(status.code(), Some(1), "SIG{signal} before the story was told is no success");
        assert!(demo.log().contains(&format!("interrupted by SIG{signal}")), "{}", demo.log());
        // Its nodes ended before it did, so nothing is left to wait for.
        assert!(nodes_below(&folder).is_empty(), "SIG{signal} left nodes running");
        let left: Vec<_> = std::fs::read_dir(&folder).expect("the folder").collect();
        assert!(left.is_empty(), "SIG{signal} left {left:?}");
    }
}

#[test]
fn the_nodes_of_a_killed_demo_end() {
    let scratch = Scratch::new();
    let folder = scratch.folder("temporary");
    demo(&folder, &[]).kill();
    wait_until("the killed demo's nodes to end", WORK_DEADLINE, || nodes_below(&folder).is_empty().then_some(()));
}

#[test]
fn a_demo_says_at_once_which_node_ended_and_why() {
    let scratch = Scratch::new();
    let (folder, kept) = (scratch.folder("temporary"), scratch.path().join("temporary/kept"));
    let mut demo = demo(&folder, &["--once", "--keep", &kept.display().to_string()]);
    // A starting node executes itself again, and has no command line meanwhile.
    let b = wait_until("hospital B's node", WORK_DEADLINE, || nodes_below(&kept.join("hospital-b")).pop());
    let killed = Command::new("kill").args(["-9", &b.to_string()]).status();
    assert!(killed.expect("kill(1) is there").success());
    let status = wait_until("the demo to fail", WORK_DEADLINE, || demo.ended());
    assert_eq!(status.code(), Some(1));
    let log = demo.log();
    assert!(log.contains("hospital-b exited unexpectedly (signal: 9"), "{log}");
    assert!(log.contains("kept in") && kept.join("hospital-b/node.log").exists(), "{log}");
    assert!(nodes_below(&folder).is_empty());
}

#[test]
fn a_demo_does_not_start_in_a_directory_that_is_in_use() {
    let scratch = Scratch::new();
    scratch.file("letter.txt", "mine");
    let outcome = tessera(&["demo", "--once", "--keep", &scratch.path().display().to_string()]);
    outcome.exits_with(1).says("is not empty").says("--keep");
}

/// The files that `storescu -v` says were answered with success.
fn answered(log: &str) -> Vec<&str> {
    let mut sent = None;
    let mut answered = Vec::new();
    for line in log.lines() {
        if let Some(file) = line.strip_prefix("I: Sending file: ") {
            sent = Some(file);
        } else if line.starts_with("I: Received Store Response (Success)") {
            answered.extend(sent.take());
        }
    }
    answered
}

/// An association for Verification (PS3.8, 9.3.2). A node keeps an idle one for longer than a test waits.
fn idle_association(node: &Node) -> TcpStream {
    let item = |kind: u8, body: &[u8]| [&[kind, 0, 0, u8::try_from(body.len()).expect("a short item")], body].concat();
    let context = [vec![1, 0, 0, 0], item(0x30, b"1.2.840.10008.1.1"), item(0x40, b"1.2.840.10008.1.2")].concat();
    let user = [item(0x51, &[0, 0, 64, 0]), item(0x52, b"2.25.1")].concat();
    let titles = format!("\0\x01\0\0{:16}{:16}", "TESSERA", "IDLE").into_bytes();
    let body = [titles, vec![0; 32], item(0x10, b"1.2.840.10008.3.1.1.1"), item(0x20, &context), item(0x50, &user)];
    let mut stream = TcpStream::connect(("127.0.0.1", node.dicom)).expect("connected");
    stream.set_read_timeout(Some(WORK_DEADLINE)).expect("a timeout");
    stream.write_all(&[vec![1, 0], item(0, &body.concat())].concat()).expect("sent");
    let mut kind = [0];
    stream.read_exact(&mut kind).expect("an answer");
    assert_eq!(kind, [2], "the association is accepted");
    stream
}

#[test]
fn a_node_that_is_asked_to_end_does_so_at_once_and_keeps_what_it_answered() {
    for signal in ["TERM", "INT"] {
        let scratch = Scratch::new();
        let mut node = Node::init(&scratch, HOSPITAL);
        node.start();
        let phantom = Phantom::generate(scratch.path(), &["SITEA"], &["--patients", "2", "--slices", "100"]);
        let files = files_below(&phantom.of("SITEA"));
        // One that is idle, one that said nothing, one that broke off in its request, and one that sends.
        let idle = idle_association(&node);
        let address = ("127.0.0.1", node.dicom);
        let silent = TcpStream::connect(address).expect("connected");
        let mut broken_off = TcpStream::connect(address).expect("connected");
        broken_off.write_all(&[1, 0, 0, 0, 0, 200, 0, 1]).expect("sent");
        let mut sender = Command::new("storescu");
        sender.args(["-v", "-aec", "TESSERA", "+sd", "+r", "-R", "-xs", "127.0.0.1", &node.dicom.to_string()]);
        sender.arg(phantom.of("SITEA"));
        let mut sender = Process::start("sender", scratch.path(), sender);
        wait_until("the sender to be in the middle", WORK_DEADLINE, || {
            assert!(sender.ended().is_none(), "the sender was too fast: {}", sender.log());
            (answered(&sender.log()).len() > files.len() / 4).then_some(())
        });
        node.process().signal(signal);
        let status = wait_until("the node to end", WORK_DEADLINE, || node.process().ended());
        assert_eq!(status.code(), Some(0), "SIG{signal}: {}", node.log());
        let log = node.log();
        assert!(log.contains(&format!("shutting down signal=\"SIG{signal}\"")), "{log}");
        assert!(!log.contains("an association did not close"), "SIG{signal}: it waited for a peer: {log}");
        drop((idle, silent, broken_off));
        wait_until("the sender to see it", WORK_DEADLINE, || sender.ended());
        let answered: BTreeSet<String> =
            data_sets(&answered(&sender.log())).into_values().map(|object| object.sop_instance).collect();
        assert!(answered.len() < files.len(), "everything was sent before the node ended");
        node.start();
        let here: BTreeSet<String> =
            phantom.examinations("SITEA").iter().flat_map(|study| node.instances(&study.study)).collect();
        let lost: Vec<_> = answered.difference(&here).collect();
        assert!(lost.is_empty(), "{} of {} answered objects are lost: {lost:?}", lost.len(), answered.len());
    }
}
