//! Checks the two compatibility promises against a stopped federation that release 8905e2b wrote.
//!
//! `tests/compat/8905e2b/` holds the node directories and the answers that the release gave when it was started on
//! them. The current build is started on the same directories and must answer compatibly. `make compat-fixture` runs
//! the same code with the released program and writes both files.

mod comparison;
mod fixture;
mod interface;
mod observation;
mod wrong_links;

use serde_json::Value;
use tessera_tests::{A, B, Federation, files_with, stored_below, stored_with};

use self::fixture::Fixture;

#[test]
fn a_federation_of_release_8905e2b_opens_and_answers_compatibly() {
    if std::env::var_os("TESSERA_COMPAT").is_some_and(|mode| mode == "write") {
        return fixture::write();
    }
    let fixture = Fixture::read();
    // One test for both, because the stored federation has fixed ports.
    let mut federation = fixture.unpack_in_place();
    assert!(shows_a_name(&federation), "the release stored names in clear");
    assert_compatible(&fixture.answers["stored"], &observation::resume(&mut federation, &fixture.inputs));
    wrong_links::are_repaired(&federation);
    activates_protocol_2(&federation);
    federation.nodes.iter_mut().filter(|node| node.is_running()).for_each(|node| node.kill());
    assert!(!shows_a_name(&federation), "the migration left a name in clear");
    drop(federation);
    assert_compatible(&fixture.answers["restored"], &observation::restore(&mut fixture.unpack()));
}

fn shows_a_name(federation: &Federation) -> bool {
    let name = "测试^".as_bytes();
    federation.nodes.iter().any(|node| {
        !stored_with(&stored_below(&node.directory), name).is_empty() || !files_with(&node.directory, name).is_empty()
    })
}

/// `make test-upgrade` also does this with the released program running beside the current one.
fn activates_protocol_2(federation: &Federation) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    federation.settle();
    assert_eq!(a.ask(&["policy", "list"])["is_active"], false, "only the operators activate it");
    a.run(&["protocol", "2"]).success();
    federation.settle();
    b.run(&["protocol", "2"]).success().says("done");
    federation.settle();
    a.run(&["policy", "show", "access-settings"]).success().says("encounter_access = false");
    a.run(&["policy", "set", "--encounter-access", "true"]).success().says("needs 1 more");
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[A]["state_digest"]));
}

#[test]
fn commands_and_flags_of_release_8905e2b_are_still_accepted() {
    let released = &Fixture::read().answers["commands"];
    let current = interface::commands();
    assert_compatible(released, &current);
    for (command, usage) in released.as_object().expect("commands by name") {
        let required = |usage: &Value| usage["required"].as_array().expect("required flags").len();
        assert!(required(&current[command]) <= required(usage), "`tessera {command}` requires more flags than before");
    }
}

#[test]
fn configuration_keys_and_defaults_of_release_8905e2b_keep_their_meaning() {
    assert_compatible(&Fixture::read().answers["configuration"], &interface::configuration());
}

#[track_caller]
fn assert_compatible(released: &Value, current: &Value) {
    assert!(released.as_object().is_some_and(|answers| !answers.is_empty()), "the fixture has no such answers");
    let breaks = comparison::breaks(released, current);
    assert!(breaks.is_empty(), "incompatible with release 8905e2b:\n  {}", breaks.join("\n  "));
}
