//! The lookup budget as operators see and raise it.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, D, Federation, Node, Scratch};

pub fn status_shows_the_budget_and_the_core_raises_it(federation: &Federation) {
    let (member, name) = (&federation.nodes[D], ALLIANCE[D].name);
    let pool = |pool: &str| member.ask(&["status"])["lookup_budget"][pool].clone();
    assert!(member.history("hospital:SITEA/P1").is_empty() && member.history("hospital:SITEA/P1").is_empty());
    assert_eq!(pool("live"), json!({"used": 1, "allowed": 10_000, "remaining": 9_999}));
    member.run(&["status"]).success().says("9999 of 10000 live, 8000 of 8000 backfill, 2000 of 2000 reserve");

    member.run(&["allowance", "nobody", "--live", "1"]).exits_with(1).says("no active node is named nobody");
    let proposed = member.run(&["allowance", name, "--backfill", "300000", "--days", "7"]).success();
    let id = proposed.stdout.split_whitespace().last().expect("an ID");
    for (node, allowed) in [(A, 8_000), (B, 308_000)] {
        federation.settle();
        federation.nodes[node].run(&["policy", "approve", id]).success().says("+backfill = 300000");
        federation.settle();
        assert_eq!(pool("backfill")["allowed"], allowed);
    }
}

#[test]
fn a_node_on_its_own_has_no_budget() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    assert_eq!(node.ask(&["status"])["lookup_budget"], Value::Null);
    node.run(&["allowance", ALLIANCE[A].name, "--live", "1"]).exits_with(1).says("on its own has no lookup budget");
}
