//! Hospitals that join a federation at work, and that are sent away: as many of the core's operators must approve as certify,
//! and what the network does follows the entry.
//!
//! Real processes. Every rule of who may approve what is in `consensus/tests/integration/membership.rs`.

use std::time::Duration;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, B, C, D, Federation, Node, Phantom, REGULATOR, Role, Scratch, Seat, cases, run_cases,
};
use tessera_tests::{entries_of, let_pass, tessera, ticket, warns};

const NEW: Seat = Seat::new("hospital-e", "SITEE", Role::Member).dials_out_only();

/// The number of the one change that waits for approvals, as this operator sees it.
fn proposal(node: &Node) -> String {
    let shown = node.ask(&["members"]);
    let open = shown["proposals"].as_array().expect("proposals");
    assert_eq!(open.len(), 1, "{shown:#}");
    open[0]["id"].as_str().expect("a number").to_owned()
}

fn is_connected(status: &Value, name: &str) -> bool {
    let peers = status["peers"].as_array().expect("peers");
    peers.iter().any(|peer| peer["name"] == name && peer["connected"] == true)
}

fn a_hospital_joins_a_federation_at_work_and_is_sent_away_again(federation: &Federation) {
    let (a, b, d) = (&federation.nodes[A], &federation.nodes[B], &federation.nodes[D]);
    let elsewhere = Scratch::new();
    let phantom = Phantom::generate(elsewhere.path(), &["SITED", "SITEE"], &["--patients", "2", "--slices", "2"]);
    let path = |name: &str| elsewhere.path().join(name).display().to_string();
    let (invitation, ticket) = (path("invitation"), path("hospital-e.ticket"));
    d.send(&[phantom.of("SITED")]);
    federation.settle();

    // Any member invites. The new hospital works before anybody has let it in, by itself.
    d.run(&["invite", "--out", &invitation]).success().says("tessera join");
    let mut new = Node::init(&elsewhere, NEW);
    new.run(&["join", &invitation, "--ticket", &ticket]).success().says("approve it with `tessera approve`");
    new.start();
    new.send(&[phantom.of("SITEE")]);
    let waits =
        |status: &Value| status["receiving"] != 0 && warns(status, "has not been admitted to the federation yet");
    new.await_status("that it waits to be let in", waits);

    // One of three is not enough, and says who is missing; the same ticket again counts for no more.
    a.run(&["approve", &ticket]).success().says("1 more of the core");
    a.run(&["approve", &ticket]).success().says("1 more of the core");
    b.run(&["approve", "0123456789abcdef01234567"]).exits_with(1).says("nor the ID of a pending proposal");
    federation.settle();
    b.run(&["approve", &proposal(b)]).success().says("done");
    let is_in =
        |status: &Value| status["receiving"] == 0 && status["outbox_pending"] == 0 && !warns(status, "caught up");
    let status = new.await_status("its registrations in the federation's ledger", is_in);
    assert!(!warns(&status, "not been admitted"), "{status:#}");
    federation.settle();
    let studies = phantom.examinations("SITEE");
    let seen = a.history(&studies[0].patient("SITEE"));
    assert!(seen.iter().any(|study| study["site"] == NEW.name), "{seen:#?}");

    // Two of three send it away. Nobody talks to it from then on, and it says why.
    a.run(&["remove", NEW.name]).success().says("1 more of the core");
    federation.settle();
    assert!(is_connected(&a.status().expect("status"), NEW.name));
    b.run(&["approve", &proposal(b)]).success().says("done");
    for node in [a, b, d] {
        let gone =
            |status: &Value| status["peers"].as_array().is_some_and(|all| all.iter().all(|p| p["name"] != NEW.name));
        node.await_status("the membership without it", gone);
    }
    new.await_status("why it is alone", |status| warns(status, "was removed from the federation"));
    let cut_off = new.await_status("that it is cut off", |status| !is_connected(status, ALLIANCE[A].name));
    assert!(cut_off["peers"].as_array().is_some_and(|peers| !peers.is_empty()), "{cut_off:#}");
    let before = federation.settle();
    new.send(&[phantom.of("SITED")]);
    new.await_status("what it takes and nobody registers", |status| status["studies"].as_u64() > Some(1));
    // As long as registering takes others, several times over.
    let_pass(Duration::from_secs(5));
    assert_eq!(federation.settle()[A]["ledger_size"], before[A]["ledger_size"]);
    a.run(&["resume", NEW.name]).exits_with(1).says("permanently removed");

    // Its hospital comes back under a new ticket, with all that it has.
    new.kill();
    new.run(&["join", &invitation, "--anew", "--ticket", &ticket]).success();
    new.start();
    for node in [a, b] {
        node.run(&["approve", &ticket]).success();
        federation.settle();
    }
    new.await_status("its registrations", is_in);
}

/// Three of the core, and two that could be in it.
const RESERVE: [Seat; 5] = [
    ALLIANCE[A],
    ALLIANCE[B],
    ALLIANCE[C],
    Seat::new("hospital-d", "SITED", Role::Member).may_vote(),
    Seat::new("hospital-e", "SITEE", Role::Member),
];

fn core_of(node: &Node) -> Vec<String> {
    let members = node.ask(&["members"]);
    let all = members["members"].as_array().expect("members").iter();
    let mut core: Vec<String> =
        all.filter(|one| one["role"] == "core").map(|one| one["name"].as_str().expect("a name").to_owned()).collect();
    core.sort_unstable();
    core
}

/// Waits until exactly these nodes hold every shared index key.
fn await_holders(node: &Node, names: &[&str]) {
    node.await_status("the holders of the index keys", |status| {
        let (keys, sharings) = (&status["index_keys"], &status["index_keys"]["sharings"]);
        let holders = sharings[0]["holders"].as_array().into_iter().flatten().filter_map(|it| it["name"].as_str());
        keys["pending_years"][0].is_null() && sharings[1].is_null() && holders.eq(names.iter().copied())
    });
}

#[test]
fn a_federation_with_whole_index_keys_protects_its_future_years() {
    let mut federation = Federation::found(&RESERVE[..=D], &["--index-keys", "whole"]);
    let [a, b, d] = [A, B, D].map(|node| &federation.nodes[node]);
    d.run(&["status"]).success().says("all years are exposed");
    a.run(&["backup", "--to", &federation.scratch.path().join("backup").display().to_string()]).success();
    a.run(&["protect-index"]).success().says("1 more of the core").says("Earlier years stay exposed");
    assert_eq!(entries_of(&federation.settle()[D], "key dealing"), 0);
    b.run(&["approve", &proposal(b)]).success().says("done");
    await_holders(d, &["hospital-a", "hospital-b", "hospital-c"]);
    d.run(&["status"]).success().says("protected from");

    // A new seat gets the exposed years' keys whole, and shares of the others.
    d.run(&["promote", d.seat.name, "--instead-of", RESERVE[C].name]).success();
    for node in [a, b] {
        federation.settle();
        node.run(&["approve", &proposal(node)]).success();
    }
    await_holders(b, &["hospital-a", "hospital-b", "hospital-d"]);
    d.await_status("the founding's keys", |_| d.log().contains("received the blinding keys"));
    b.await_status("the report of the backup", |status| entries_of(status, "key backup") > 0);
    b.run(&["doctor"]).says("no recent backup at hospital-b, hospital-d");
    federation.nodes[D].kill();
    let b = &federation.nodes[B];
    b.await_status("the warning", |_| b.run(&["doctor"]).stdout.contains("2 of 3 share holders are connected"));
}

#[test]
fn the_core_changes_while_hospitals_go_on() {
    let mut federation = Federation::found(&RESERVE, &[]);
    let phantom = Phantom::generate(
        federation.scratch.path(),
        &["SITEA", "SITEB", "SITED", "SITEE"],
        &["--patients", "4", "--slices", "2"],
    );
    let [a, b, c, d, e] = [0, 1, 2, 3, 4];
    federation.nodes[e].send(&[phantom.of("SITEE")]);
    federation.settle();

    // Only the hospital itself knows where the core can reach it.
    let nodes = &federation.nodes;
    nodes[a]
        .run(&["promote", RESERVE[d].name])
        .exits_with(1)
        .says("run `tessera promote hospital-d` on that node first");
    nodes[e].run(&["promote", RESERVE[e].name]).exits_with(1).says("[core] listen");
    nodes[d].run(&["promote", RESERVE[d].name, "--instead-of", RESERVE[a].name]).success().says("2 more of the core");
    federation.settle();
    federation.nodes[b].run(&["approve", &proposal(&federation.nodes[b])]).success().says("1 more of the core");
    federation.settle();
    federation.nodes[a].run(&["approve", &proposal(&federation.nodes[a])]).success().says("done");
    for node in &federation.nodes {
        node.await_status("the new core", |_| core_of(node) == ["hospital-b", "hospital-c", "hospital-d"]);
    }
    assert_eq!(federation.nodes[a].status().expect("status")["role"], "member");

    await_holders(&federation.nodes[e], &["hospital-b", "hospital-c", "hospital-d"]);

    // It goes on without the one that left, and without one of the old core.
    federation.nodes[a].kill();
    federation.nodes[c].kill();
    federation.nodes[e].send(&[phantom.of("SITEB")]);
    federation.nodes[d].send(&[phantom.of("SITED")]);
    let registered = |status: &Value| status["receiving"] == 0 && status["outbox_pending"] == 0;
    for node in [d, e] {
        federation.nodes[node].await_status("what came meanwhile in the ledger", registered);
    }
    federation.nodes[c].start();
    federation.nodes[a].start();
    federation.nodes[a].send(&[phantom.of("SITEA")]);
    federation.settle();

    // Who left comes back, in the place of another.
    federation.nodes[a].run(&["promote", RESERVE[a].name, "--instead-of", RESERVE[b].name]).success();
    for node in [c, d] {
        federation.settle();
        federation.nodes[node].run(&["approve", &proposal(&federation.nodes[node])]).success();
    }
    for node in &federation.nodes {
        node.await_status("the next core", |_| core_of(node) == ["hospital-a", "hospital-c", "hospital-d"]);
    }
    // Who came into the core later has the index's keys too: that must not end with the founders.
    await_holders(&federation.nodes[e], &["hospital-a", "hospital-c", "hospital-d"]);
    federation.nodes[b].kill();
    federation.nodes[e].send(&[phantom.of("SITED")]);
    federation.nodes[e].await_status("its registrations", registered);
}

pub fn a_hospital_changes_its_keys_and_stays_the_same(federation: &mut Federation) {
    let phantom = Phantom::generate(federation.scratch.path(), &["SITED"], &["--patients", "2", "--slices", "2"]);
    let studies = phantom.examinations("SITED");
    let d = &federation.nodes[D];
    d.send(&studies[0].files);
    federation.settle();
    let keys = || std::fs::read(d.directory.join("secrets.json")).expect("keys");
    let (before, node) = (keys(), d.status().expect("status")["node"].clone());

    // Whoever signs the core's certificates, or may not write, is told what to do instead.
    federation.nodes[A].run(&["rotate-keys"]).exits_with(1).says("--instead-of hospital-a");
    federation.nodes[REGULATOR].run(&["rotate-keys"]).exits_with(1).says("join --anew");
    let starts = || d.log().matches("the node is running").count();
    let earlier_starts = starts();
    d.run(&["rotate-keys"]).success().says("new keys");
    let has_begun_anew = || starts() == earlier_starts + 1;
    d.await_status("the node under its new keys", |status| has_begun_anew() && status["node"] == node);
    assert_ne!(keys(), before);
    d.send(&studies[1].files);
    federation.settle();
    d.run(&["doctor"]).says("rotated after this node joined");
    for study in &studies {
        let seen = federation.nodes[A].history(&study.patient("SITED"));
        assert!(seen.iter().any(|shown| shown["site"] == ALLIANCE[D].name), "{seen:#?}");
    }
    // It finds its way with them after a crash too.
    federation.nodes[D].kill();
    federation.nodes[D].start();
    federation.settle();
}

#[test]
fn a_protocol_begins_when_the_programs_know_it_and_an_old_one_waits_to_be_replaced() {
    let mut federation = Federation::found(&ALLIANCE, &[]);
    let phantom = Phantom::generate(federation.scratch.path(), &["SITED"], &["--patients", "2", "--slices", "2"]);
    let studies = phantom.examinations("SITED");
    let upgrade = |federation: &mut Federation, node: usize| {
        let before = federation.settle()[A]["ledger_size"].as_u64();
        federation.nodes[node].upgrade();
        federation.nodes[A].await_status("word of the new program", |status| status["ledger_size"].as_u64() > before);
        federation.settle();
    };

    // Old and new programs work together, in the core too, and nothing begins.
    upgrade(&mut federation, A);
    upgrade(&mut federation, B);
    federation.nodes[D].send(&studies[0].files);
    federation.settle();
    federation.nodes[A].run(&["protocol", "6"]).exits_with(1).says("the next one is 5");
    federation.nodes[A].run(&["protocol", "5"]).exits_with(1).says("yet: hospital-c, hospital-d");

    upgrade(&mut federation, C);
    upgrade(&mut federation, D);
    federation.nodes[A].run(&["protocol", "5"]).success().says("1 more of the core");
    federation.settle();
    let (b, regulator) = (&federation.nodes[B], &federation.nodes[REGULATOR]);
    b.run(&["approve", &proposal(b)]).success().says("done");
    federation.nodes[D].send(&studies[1].files);
    b.await_status("a study under the new protocol", |status| entries_of(status, "study") == 2);
    let stopped = regulator.await_status("why it stands", |status| warns(status, "upgrade it. Until then"));
    assert_eq!(entries_of(&stopped, "study"), 1, "{stopped:#}");

    federation.nodes[REGULATOR].upgrade();
    assert_eq!(entries_of(&federation.settle()[REGULATOR], "study"), 2);
    for node in &federation.nodes {
        node.run(&["members"]).success().says("\nprotocol version 5; this program supports 5");
    }
}

fn a_hospital_gets_a_larger_quota_from_the_core_and_not_from_itself(federation: &Federation) {
    let more = ["quota", ALLIANCE[D].name, "5"];
    for (node, answer) in [(D, "2 more of the core"), (A, "1 more of the core"), (B, "done")] {
        federation.settle();
        federation.nodes[node].run(&more).success().says("5 times the default").says(answer);
    }
    federation.settle();
}

#[test]
fn no_federation_is_founded_with_two_tickets_for_one_site() {
    let folders = [Scratch::new(), Scratch::new()];
    let tickets = folders.each_ref().map(|folder| ticket(&Node::init(folder, ALLIANCE[A])).display().to_string());
    let genesis = folders[0].path().join("genesis").display().to_string();
    let found = ["found", "--name", "Test alliance", "--out", &genesis, &tickets[0], &tickets[1]];
    tessera(&found).exits_with(1).says("both name the site hospital-a");
}

#[test]
fn the_core_decides_on_quotas_and_members() {
    run_cases(
        Federation::found(&ALLIANCE[..=D], &[]),
        cases![
            crate::lookup_budget::status_shows_the_budget_and_the_core_raises_it,
            a_hospital_gets_a_larger_quota_from_the_core_and_not_from_itself,
            a_hospital_joins_a_federation_at_work_and_is_sent_away_again
        ],
    );
}
