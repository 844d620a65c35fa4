//! A core that lost a hospital for good goes on in a new epoch, by decision of the other operators: nothing that was
//! certified is lost, what waited is registered, those that follow notice by themselves, and so does the lost one when it
//! comes back after all.

use std::path::Path;

use serde_json::Value;
use tessera_tests::{A, ALLIANCE, B, C, D, Federation, Node, files_below, largest, study_entries, tessera};

fn path(federation: &Federation, name: &str) -> String {
    federation.scratch.path().join(name).display().to_string()
}

fn role(status: &Value) -> &str {
    status["role"].as_str().expect("a role")
}

fn statement(node: &Node, out: &str, without: &str) {
    let reason = "fire in the machine room";
    let said = node.run(&["recovery", "statement", "--without", without, "--reason", reason, "--out", out]);
    said.success().says("has stopped signing in epoch 0");
}

#[track_caller]
fn assert_refused_unchanged(node: &Node, arguments: &[&str], why: &str) {
    let read = |file| (std::fs::read(&file).expect("a file"), file);
    let files = || Vec::from_iter(files_below(&node.directory.join("core")).into_iter().map(read));
    let before = files();
    node.run(&[&["recovery"], arguments].concat()).exits_with(1).says(why);
    assert!(files() == before, "{arguments:?} changed the core's files");
}

fn hopeless_statements_are_refused(federation: &Federation) {
    let [a, b, c] = ["--without=hospital-a", "--without=hospital-b", "--without=hospital-c"];
    let table: [(&[&str], &str, &str, &str); 6] = [
        (&[b, c], "fire", "refused", "needs statements from 2 core nodes"),
        (&[a, b, c, "--excluded-will-sign"], "fire", "refused", "leaves no node"),
        (&["--without=hospital-d"], "fire", "refused", "not in the core"),
        (&[c], &"机房失火".repeat(22), "refused", "85 Chinese characters"),
        (&[c], "fire", "no/such/folder", "cannot write"),
        (&[c], "fire", "exported", "is a directory"),
    ];
    for (options, reason, out, why) in table {
        let statement = ["statement", "--reason", reason, "--out", &path(federation, out)];
        assert_refused_unchanged(&federation.nodes[A], &[&statement, options].concat(), why);
    }
}

/// What a regulator has, and checks without asking anybody.
fn export(node: &Node, to: &str) {
    node.run(&["export", to]).success();
    tessera(&["verify", to]).success().says("match what the core of");
}

/// What anybody could do to exported files, and what `verify` says of it.
fn every_change_is_found(exported: &Path) {
    let verify = || tessera(&["verify", &exported.display().to_string()]);
    let (entries, _) = largest(&exported.join("tile/entries"), "");
    let (hashes, _) = largest(&exported.join("tile/0"), "");
    let checkpoint = exported.join("checkpoint");
    type Change = fn(&mut Vec<u8>);
    let cases: [(&Path, Change, &str); 7] = [
        (&entries, |bytes| bytes[300] ^= 1, "is damaged or was modified"),
        (&entries, |bytes| bytes.truncate(300), "is damaged or was modified"),
        (&entries, Vec::clear, "is damaged or was modified"),
        (&hashes, |bytes| bytes[5] ^= 1, "is damaged or was modified"),
        (&hashes, |bytes| bytes.rotate_left(32), "is damaged or was modified"),
        (&checkpoint, |bytes| bytes.resize(1 << 20, b'x'), "exceeds the maximum size"),
        (&checkpoint, |bytes| other_signature(bytes), "is not valid for this checkpoint"),
    ];
    for (file, change, expected) in cases {
        let sound = std::fs::read(file).expect("an exported file");
        let mut changed = sound.clone();
        change(&mut changed);
        std::fs::write(file, changed).expect("a writable file");
        verify().exits_with(1).says(expected);
        std::fs::write(file, sound).expect("a writable file");
    }
    verify().success();
}

/// Another character of the last signature, well behind key id and time.
fn other_signature(note: &mut [u8]) {
    let place = note.len() - 20;
    note[place] = if note[place] == b'A' { b'B' } else { b'A' };
}

#[test]
fn a_core_without_its_quorum_begins_anew_and_everybody_follows() {
    let mut federation = Federation::found(&ALLIANCE, &[]);
    let phantom = federation.phantom(&["--patients", "8", "--slices", "4"]);
    let examinations = phantom.examinations(federation.nodes[A].seat.issuer);
    federation.nodes[A].send(&examinations[0].files);
    // One core node alone gives no keys, so the next patient is looked up before the outage.
    federation.nodes[A].history(&examinations[1].patient(federation.nodes[A].seat.issuer));
    let before = study_entries(&federation.settle());
    assert_eq!(before, 1);
    let exported = path(&federation, "exported");
    export(&federation.nodes[D], &exported);

    // One hospital is gone, another one's node is down: nothing is agreed on any more, and what comes in waits.
    let gone = federation.nodes[C].seat.name;
    federation.nodes[C].kill();
    federation.nodes[B].kill();
    federation.nodes[A].send(&examinations[1].files);
    let waits = |status: &Value| status["receiving"] == 0 && status["outbox_pending"] == 1;
    federation.nodes[A].await_status("a registration that waits", waits);
    let (one, other, decision) = (path(&federation, "a"), path(&federation, "b"), path(&federation, "decision"));
    let early = ["recovery", "statement", "--reason", "too early", "--out", &one];
    federation.nodes[A].run(&early).exits_with(1).says("stop the node first");

    federation.nodes[A].kill();
    hopeless_statements_are_refused(&federation);
    statement(&federation.nodes[A], &one, gone);
    let alone = ["recovery", "decide", "--out", &decision, &one];
    federation.nodes[A].run(&alone).exits_with(1).says("1 core nodes made statements, 2 are needed");
    // Asked a second time it says the same.
    statement(&federation.nodes[A], &one, gone);
    statement(&federation.nodes[B], &other, gone);
    let decided = federation.nodes[A].run(&["recovery", "decide", "--out", &decision, &one, &other]).success();
    decided.says("fire in the machine room");
    // A repeated statement has another time, and so leads to another decision.
    let (rival, late) = (path(&federation, "rival"), path(&federation, "late"));
    statement(&federation.nodes[B], &other, gone);
    federation.nodes[B].run(&["recovery", "decide", "--out", &rival, &one, &other]).success();
    for node in [A, B] {
        federation.nodes[node]
            .run(&["recovery", "begin", &decision])
            .success()
            .says("Epoch 1 has started on this node");
        for step in [&["begin", &rival][..], &["decide", "--out", &late, &one, &other]] {
            assert_refused_unchanged(&federation.nodes[node], step, "with a different decision");
        }
        federation.nodes[node].start();
    }
    let states = federation.settle();
    assert_eq!(study_entries(&states), before + 1, "what waited is registered, and nothing twice");
    assert!(federation.nodes[D].log().lines().all(|line| !line.contains("ERROR")), "who follows has nothing to say");

    // The lost one comes back as it was, and learns of all that from the others.
    let said = federation.nodes[C].start_in_vain();
    assert!(said.contains("restart this node to join it"), "{said}");
    federation.nodes[C].start();
    federation.nodes[B].send(&phantom.examinations(federation.nodes[B].seat.issuer)[0].files);
    let states = federation.settle();
    assert_eq!(study_entries(&states), before + 2);
    assert!(states.iter().all(|status| status["state_digest"] == states[0]["state_digest"]), "the states differ");
    assert_eq!([A, B, C].map(|node| role(&states[node])), ["core", "core", "member"]);

    // The same directory goes on into the new epoch; a byte that somebody changed is found.
    export(&federation.nodes[D], &exported);
    let checkpoint = std::fs::read_to_string(Path::new(&exported).join("checkpoint")).expect("a checkpoint");
    assert!(checkpoint.contains("\nepoch 1\n"), "{checkpoint}");
    every_change_is_found(Path::new(&exported));

    // And again after an ordinary restart.
    federation.nodes[B].kill();
    federation.nodes[B].start();
    federation.settle();
}
