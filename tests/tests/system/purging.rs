//! An erased record leaves the files of a node that writes nothing else.

use tessera_tests::{A, ALLIANCE, Node, Phantom, Scratch, WORK_DEADLINE, files_with, stored_below, wait_until};

#[test]
fn an_idle_node_purges_an_erased_record_from_its_ledger_files() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.own_clock();
    node.start();
    let phantom = Phantom::generate(scratch.path(), &["SITEA"], &["--patients", "1", "--slices", "2"]);
    let study = &phantom.examinations("SITEA")[0];
    let ledgers = node.directory.join("federation");
    let bodies = |node: &mut Node| -> Vec<Vec<u8>> {
        node.await_status("an empty outbox", |status| status["receiving"] == 0 && status["outbox_pending"] == 0);
        node.process().end();
        let stored = stored_below(&ledgers).into_iter();
        stored.filter(|it| it.place.ends_with(" sealed") && it.bytes.len() > 64).map(|it| it.bytes).collect()
    };
    node.send(&study.files);
    let before = bodies(&mut node);
    node.start();
    node.run(&["erase", &study.study, "--reason", "registered by mistake"]).success();
    let after = bodies(&mut node);
    let erased = before.iter().find(|body| !after.contains(body)).expect("an erased body");
    let ciphertext = &erased[erased.len() / 2..][..24];
    assert!(!files_with(&ledgers, ciphertext).is_empty(), "deleting a row leaves its bytes");

    node.set_clock(29 * 86_400);
    node.start();
    wait_until("the purge", WORK_DEADLINE, || node.log().contains("purged deleted records").then_some(()));
    node.kill();
    assert_eq!(files_with(&ledgers, ciphertext), Vec::<std::path::PathBuf>::new());
}
