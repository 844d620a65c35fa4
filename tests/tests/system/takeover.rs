//! A new machine takes a node over, and the old one returns.

use std::fs;
use std::path::PathBuf;

use tessera_tests::{
    A, ALLIANCE, B, C, D, Federation, Node, Scratch, ct_study, entries_of, join_all, small_objects, warns,
};

use crate::off_site::{add_section, await_copy};

pub fn add_copy(node: &Node, scratch: &Scratch) -> PathBuf {
    let nas = scratch.path().join("nas");
    add_section(node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{}'\ninterval_ms = 200\n", nas.display()));
    nas
}

fn start_restored(node: &mut Node) {
    node.start();
    node.await_status("the takeover", |it| !warns(it, "keys are still valid") && !warns(it, "not caught up"));
    node.run(&["restrictions", "confirm", "--reason", "checked", "--without-ledger"]).success();
}

/// Continues in a new directory, and returns the old one.
fn take_over(node: &mut Node, name: &str) -> PathBuf {
    let old = restore_as(node, name, "Never start it as a trial");
    start_restored(node);
    old
}

fn restore_as(node: &mut Node, name: &str, advice: &str) -> PathBuf {
    let new = node.directory.with_file_name(name);
    let sheet = new.with_extension("sheet").display().to_string();
    await_copy(node);
    node.run(&["off-site", "sheet", "--out", &sheet]).success();
    node.kill();
    let old = std::mem::replace(&mut node.directory, new);
    node.run(&["restore", "--sheet", &sheet]).success().says(advice);
    old
}

/// Starts the old directory in place of the present one, which it returns.
fn assert_replaced(node: &mut Node, old: PathBuf) -> PathBuf {
    node.kill();
    let new = std::mem::replace(&mut node.directory, old);
    let said = node.start_in_vain();
    assert!(said.contains("本机不再运行") && said.contains("tessera standby import"), "{said}");
    node.run(&["status"]).exits_with(1).says("tessera reclaim");
    new
}

/// Sends a study, which must become the ledger's `number`th.
pub fn register(node: &Node, scratch: &Scratch, number: u8) {
    node.send(&small_objects(&scratch.folder(&format!("study-{number}")), number.into(), 1, 1, node.seat.issuer));
    node.await_status("its entry", |it| entries_of(it, "study") == u64::from(number) && it["outbox_pending"] == 0);
}

#[test]
fn a_core_node_gets_new_keys_and_a_new_seat_and_the_ledger_stops_its_old_machine() {
    let scratch = Scratch::new();
    let nodes = [A, B, C].map(|it| Node::init(&scratch, ALLIANCE[it]));
    let nas = add_copy(&nodes[C], &scratch);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let Federation { nodes, scratch } = &mut federation;
    let old = take_over(&mut nodes[C], "new");
    for at in [C, A] {
        nodes[at].run(&["promote", ALLIANCE[C].name]).success();
    }
    register(&nodes[C], scratch, 1);
    for at in [B, C] {
        nodes[at].await_status("the new epoch", |it| entries_of(it, "study") == 1);
        nodes[at].run(&["promote", ALLIANCE[C].name]).success().says("nothing is proposed");
    }
    nodes[B].kill();
    register(&nodes[C], scratch, 2);
    nodes[B].start();

    let (node, away) = (&mut nodes[C], scratch.path().join("away"));
    let invitation = scratch.path().join("invitation").display().to_string();
    node.run(&["invite", "--out", &invitation]).success().says("known_addresses");
    fs::rename(&nas, &away).expect("unmounted");
    let new = assert_replaced(node, old);
    fs::rename(&away, &nas).expect("mounted");
    node.run(&["reclaim", "--confirm"]).success();
    start_restored(node);
    register(node, scratch, 3);
    assert_replaced(node, new);
}

#[test]
fn a_lone_node_is_taken_over_twice_and_then_founds_a_federation() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    add_copy(&node, &scratch);
    node.start();
    await_copy(&node);
    register(&node, &scratch, 1);
    restore_as(&mut node, "second", "without a time limit");
    start_restored(&mut node);
    register(&node, &scratch, 2);
    let second = take_over(&mut node, "trial");
    assert_eq!(entries_of(&await_copy(&node), "study"), 2);
    node.run(&["reclaim", "--confirm"]).exits_with(1).says("nothing to reclaim");

    assert_replaced(&mut node, second);
    node.run(&["reclaim"]).exits_with(1).says("--confirm");
    node.run(&["reclaim", "--confirm"]).success();
    start_restored(&mut node);
    register(&node, &scratch, 3);
    await_copy(&node);
    node.kill();
    let nodes = vec![node, Node::init(&scratch, ALLIANCE[D])];
    let federation = Federation::of(scratch, nodes, &[]);
    federation.nodes[1].await_status("the studies", |it| entries_of(it, "study") == 3);
}

#[test]
fn before_protocol_4_the_old_machine_does_not_share_the_new_seat() {
    let scratch = Scratch::new();
    let mut nodes = [A, B, C].map(|it| Node::init(&scratch, ALLIANCE[it]));
    let nas = add_copy(&nodes[C], &scratch);
    join_all(&scratch.path().join("genesis"), &nodes, &[]);
    for node in &mut nodes {
        fs::remove_file(node.directory.join("federation/activate-protocol")).expect("the founder's marker");
        node.start();
    }
    register(&nodes[C], &scratch, 1);
    let old = restore_as(&mut nodes[C], "new", "cannot replace its keys yet");
    nodes[C].start();
    nodes[C].await_status("the ledger", |it| !warns(it, "not caught up"));
    for at in [C, A] {
        nodes[at].run(&["promote", ALLIANCE[C].name]).success();
    }
    nodes[C].await_status("its seat", |it| !warns(it, "no longer a voter"));
    fs::rename(&nas, scratch.path().join("away")).expect("unmounted");
    assert_replaced(&mut nodes[C], old);
}

#[test]
fn an_only_core_node_is_recovered_and_a_member_stops_its_old_machine() {
    let scratch = Scratch::new();
    let nodes = [A, D].map(|it| Node::init(&scratch, ALLIANCE[it]));
    let nas = add_copy(&nodes[A], &scratch);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let Federation { nodes, scratch } = &mut federation;
    nodes[1].kill();
    let old = restore_as(&mut nodes[A], "new", "recovers the core by itself");
    nodes[A].start();
    let awaited = format!("recovery survey --ignore {}", ALLIANCE[D].name);
    nodes[A].await_status("the awaited member", |it| warns(it, &awaited) && !warns(it, "tessera promote"));
    nodes[A].run(&["promote", ALLIANCE[A].name]).exits_with(1).says(&awaited);
    nodes[1].start();
    nodes[A].await_status("its seat", |it| !warns(it, "no longer a voter") && !warns(it, "not caught up"));
    nodes[A].run(&["restrictions", "confirm", "--reason", "checked"]).success().says("Confirmed");
    register(&nodes[1], scratch, 1);
    fs::rename(&nas, scratch.path().join("away")).expect("unmounted");
    nodes[A].kill();
    nodes[A].directory = old;
    for expected in ["began a new epoch", "本机不再运行"] {
        let said = nodes[A].start_in_vain();
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn an_only_core_node_recovers_without_a_member_that_is_ignored() {
    let scratch = Scratch::new();
    let nodes = [A, D].map(|it| Node::init(&scratch, ALLIANCE[it]));
    add_copy(&nodes[A], &scratch);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let Federation { nodes, scratch } = &mut federation;
    nodes[1].kill();
    let core = &mut nodes[A];
    restore_as(core, "new", "recovers the core by itself");
    core.start();
    core.run(&["recovery", "survey", "--ignore", ALLIANCE[D].name]).success();
    core.await_status("its seat", |it| !warns(it, "no longer a voter") && !warns(it, "not caught up"));
    core.run(&["restrictions", "confirm", "--reason", "checked"]).success();
    register(core, scratch, 1);
}

#[test]
fn an_only_core_node_goes_stale_without_its_copy_and_its_peers_and_a_members_outbox_survives_a_takeover() {
    let scratch = Scratch::new();
    let nodes = [A, D].map(|it| Node::init(&scratch, ALLIANCE[it]));
    let (nas, away) = (add_copy(&nodes[A], &scratch), scratch.path().join("away"));
    let own = scratch.folder("own");
    add_section(&nodes[1], &format!("[[off_site]]\nname = 'own'\ndirectory = {own:?}\ninterval_ms = 200\n"));
    let mut federation = Federation::of(scratch, nodes.into(), &["--freshness-limit-ms", "10000"]);
    let Federation { nodes, scratch } = &mut federation;
    let [core, member] = &mut nodes[..] else { panic!("two nodes") };
    let is_fresh = |status: &serde_json::Value| status["freshness_ms"].as_u64().is_some_and(|it| it < 10_000);
    // The member caches the patient's key, without which it could queue no registration.
    let issuer = member.seat.issuer;
    let studies = [1, 2, 3].map(|it| ct_study(&scratch.folder(&format!("ct-{it}")), it, &[1], [issuer, "7"], &[]));
    await_copy(core);
    fs::rename(&nas, &away).expect("unmounted");
    member.send(&studies[0]);
    member.await_status("its entry", |it| entries_of(it, "study") == 1 && it["outbox_pending"] == 0);
    core.await_status("only a warning", |it| warns(it, "cannot tell whether another machine") && is_fresh(it));

    core.kill();
    for study in &studies[1..] {
        member.send(study);
    }
    member.await_status("two commands", |it| it["outbox_pending"].as_u64() >= Some(2));
    restore_as(member, "new", "replaces its keys by itself");
    core.start();
    core.await_status("staleness", |it| {
        warns(it, "may have been taken over") && it["freshness_ms"].as_u64() > Some(10_000)
    });

    start_restored(member);
    member.await_status("the outbox", |it| entries_of(it, "study") >= 3 && it["outbox_pending"] == 0);
    core.await_status("freshness", is_fresh);
    fs::rename(&away, &nas).expect("mounted");
    core.await_status("the copy", |it| !warns(it, "cannot tell whether another machine"));
    assert!(federation.settle().iter().all(|it| entries_of(it, "study") == 3 && !warns(it, "rejected")));
}
