//! The only core node certifies a time a year ahead, and its operator returns the federation to the right one.

use tessera_tests::{A, ALLIANCE, D, Federation, Node, Scratch, small_objects, study_entries, tessera, warns};

const YEAR_S: i32 = 366 * 86_400;

#[test]
fn work_resumes_after_a_false_year_was_certified() {
    let scratch = Scratch::new();
    let mut nodes = [A, D].map(|seat| Node::init(&scratch, ALLIANCE[seat]));
    nodes[0].own_clock();
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let samples = small_objects(&federation.scratch.path().join("small"), 1, 3, 1, "SITED");
    let [core, follower] = &mut federation.nodes[..] else { panic!("two nodes") };

    core.kill();
    core.run(&["recovery", "rewind", "--confirm"]).exits_with(1).says("not ahead");
    core.set_clock(YEAR_S);
    core.start();
    core.confirm_clock(YEAR_S);
    follower.await_status("the remedy", |status| warns(status, "tessera recovery rewind"));
    core.send(&[&samples[0].file]);
    follower.await_status("the falsely dated study", |status| study_entries(std::slice::from_ref(status)) == 1);

    assert!(core.process().end().success());
    core.kill();
    core.set_clock(0);
    core.run(&["recovery", "rewind"]).success().says("Nothing was changed");
    core.run(&["recovery", "rewind", "--confirm"]).success().says("The ledger has returned");
    core.start();
    for (node, sample) in federation.nodes.iter().zip(&samples[1..]) {
        node.await_status("the losses", |status| warns(status, "returned from the false time"));
        node.run(&["recovery", "losses", "--dismiss"]).success().says("denials remain in force");
        assert!(!node.run(&["recovery", "losses"]).success().stdout.contains("--dismiss"));
        node.await_status("a fresh ledger", |status| {
            status["freshness_ms"].is_u64() && !warns(status, "false time") && !warns(status, "set the clock")
        });
        node.send(&[&sample.file]);
    }
    assert_eq!(study_entries(&federation.settle()), 3);
    let exported = federation.scratch.path().join("exported").display().to_string();
    federation.nodes[1].run(&["export", &exported]).success();
    tessera(&["verify", &exported]).success().says("match what the core of");
}
