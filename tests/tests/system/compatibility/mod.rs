//! Checks the two compatibility promises against stopped federations that the releases wrote.
//!
//! `tests/compat/COMMIT/` holds the node directories and the answers that the release gave when it was started on
//! them. The current build is started on the same directories and must answer compatibly. `make compat-fixture` runs
//! the same code with the released program and writes both files.

mod comparison;
mod fixture;
mod interface;
mod observation;
mod openapi;
mod release;
mod script;
mod scripted;
mod wrong_links;

use std::collections::BTreeSet;

use serde_json::Value;
use tessera_tests::{A, B, Client, Federation, Node, Scratch, files_with, stored_below, stored_with};

use release::{Fixture, Release};
use scripted::{V0_2, V0_3, V0_4};

fn mode() -> String {
    std::env::var("TESSERA_COMPAT").unwrap_or_default()
}

#[test]
fn a_federation_of_release_8905e2b_opens_and_answers_compatibly() {
    if mode() == "write" {
        return fixture::write();
    }
    let fixture = fixture::RELEASE.fixture();
    // One test for both, because the stored federation has fixed ports.
    let mut federation = fixture.unpack_in_place();
    assert!(shows_a_name(&federation), "the release stored names in clear");
    assert_compatible(&fixture.answers["stored"], &observation::resume(&mut federation, &fixture.inputs));
    wrong_links::are_repaired(&federation);
    activates_protocol_2(&federation);
    activates_protocol_3(&federation, &[A, B]);
    activates_protocol_4(&federation, &[A, B]);
    compresses_its_images(&federation);
    federation.nodes.iter_mut().filter(|node| node.is_running()).for_each(|node| node.kill());
    assert!(!shows_a_name(&federation), "the migration left a name in clear");
    drop(federation);
    assert_compatible(&fixture.answers["restored"], &observation::restore(&mut fixture.unpack()));
}

/// The drill compares each object with the hash that the release recorded.
fn compresses_its_images(federation: &Federation) {
    let (node, to) = (&federation.nodes[A], federation.scratch.path().join("compressed").display().to_string());
    let pack = node.directory.join("archive/pixels/packs/0000000001.pack");
    assert!(pack.exists(), "the release's pack stays until the operator agrees");
    let status = crate::compression::convert_existing(node);
    assert!(!pack.exists(), "{}", status["compression"]);
    node.run(&["repair", "--check-all"]).success().says("No damage");
    node.run(&["backup", "--to", &to]).success();
    node.run(&["restore", "--from", &to, "--drill"]).success();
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

fn activates_protocol_3(federation: &Federation, quorum: &[usize]) {
    let a = &federation.nodes[A];
    a.run(&["sensitive", "add-rule", "新规则", "--description", "遗传", "--visibility", "hidden"]).success();
    for approver in quorum {
        assert_eq!(tessera_tests::entries_of(&federation.settle()[A], "journal entry"), 0);
        assert_eq!(a.ask(&["members"])["protocol"], 2, "only the operators activate it");
        federation.nodes[*approver].run(&["protocol", "3"]).success();
    }
    a.await_status("the earlier restrictions in the ledger", |it| tessera_tests::entries_of(it, "journal entry") > 0);
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[A]["state_digest"]));
}

fn activates_protocol_4(federation: &Federation, quorum: &[usize]) {
    let a = &federation.nodes[A];
    let propose = || a.run(&["policy", "set", "--assignment-priors", "true"]);
    for approver in quorum {
        federation.settle();
        assert_eq!(a.ask(&["members"])["protocol"], 3, "only the operators activate it");
        propose().exits_with(1).says("protocol 4");
        federation.nodes[*approver].run(&["protocol", "4"]).success();
    }
    federation.settle();
    propose().success();
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[A]["state_digest"]));
}

#[test]
fn commands_and_flags_of_release_8905e2b_are_still_accepted() {
    let released = &fixture::RELEASE.fixture().answers["commands"];
    let current = interface::commands(interface::COMMANDS.split(", "));
    assert_compatible(released, &current);
    assert_no_more_flags_required(released, &current);
}

fn assert_no_more_flags_required(released: &Value, current: &Value) {
    for (command, usage) in released.as_object().expect("commands by name") {
        let required = |usage: &Value| usage["required"].as_array().expect("required flags").len();
        assert!(required(&current[command]) <= required(usage), "`tessera {command}` requires more flags than before");
    }
}

#[test]
fn configuration_keys_and_defaults_of_release_8905e2b_keep_their_meaning() {
    assert_compatible(
        &fixture::RELEASE.fixture().answers["configuration"],
        &interface::configuration(fixture::EVERY_KEY),
    );
}

#[test]
fn a_federation_of_release_35aa1ad_and_its_backups_open_and_answer_compatibly() {
    let Some(fixture) = replay_or_rewrite(&V0_2, scripted::found) else { return };
    let federation = started(&fixture);
    activates_protocol_3(&federation, &[A]);
    activates_protocol_4(&federation, &[A]);
    compresses_its_images(&federation);
}

#[test]
fn a_federation_of_release_fc1cb8f1_and_its_copies_open_and_answer_compatibly() {
    let Some(fixture) = replay_or_rewrite(&V0_3, Release::create) else { return };
    let federation = started(&fixture);
    activates_protocol_4(&federation, &[A, B]);
    compresses_its_images(&federation);
}

#[test]
fn a_federation_of_release_dcb9a69c_and_its_continuous_copy_open_and_answer_compatibly() {
    replay_or_rewrite(&V0_4, Release::create);
}

#[test]
fn the_backups_of_releases_pass_the_upgrade_drill() {
    for release in [&V0_2, &V0_3, &V0_4] {
        let federation = release.fixture().unpack();
        let from = federation.scratch.path().join("backups/plain").display().to_string();
        federation.nodes[A]
            .run_on_its_clock(&["restore", "--from", &from, "--drill", "--upgrade"])
            .success()
            .says("drill passed");
    }
}

#[test]
fn the_nodes_and_backups_of_releases_are_exported() {
    for (release, has_backup) in [(&fixture::RELEASE, false), (&V0_2, true), (&V0_3, true), (&V0_4, true)] {
        let federation = release.fixture().unpack();
        let [from, to] = ["backups/plain", "plain"].map(|it| federation.scratch.path().join(it).display().to_string());
        for options in [&[][..], &["--from", &from]].into_iter().take(1 + usize::from(has_backup)) {
            let command = [&["export-images", "--to", &to], options].concat();
            federation.nodes[A].run_on_its_clock(&command).success().says("files in images");
            std::fs::remove_dir_all(&to).expect("removed");
        }
    }
}

/// Compares the answers to a release's scripts. Returns `None` if `TESSERA_COMPAT` had them rewritten instead.
fn replay_or_rewrite(release: &'static Release, begin: fn(&Release) -> Federation) -> Option<Fixture> {
    match mode().as_str() {
        "write" => scripted::write(release, begin(release)),
        "answers" => scripted::record(release, release.fixture().inputs["stopped_at_s"].as_i64().expect("a time")),
        _ => {
            // One test for both, because the stored federation has fixed ports.
            let fixture = release.fixture();
            let stored = scripted::run(release, fixture.unpack_in_place(), "resume.txt");
            assert_compatible_with(release, scripted::PROSE, &fixture.answers["stored"], &stored);
            let restored = scripted::run(release, fixture.unpack(), "restore.txt");
            assert_compatible_with(release, scripted::PROSE, &fixture.answers["restored"], &restored);
            return Some(fixture);
        }
    }
    None
}

fn started(fixture: &Fixture) -> Federation {
    let mut federation = fixture.unpack_in_place();
    federation.nodes.iter_mut().for_each(Node::start);
    federation
}

#[test]
fn commands_and_flags_of_later_releases_are_still_accepted() {
    let fixtures = [&V0_2, &V0_3, &V0_4].map(Release::fixture);
    // The releases share most commands, and each costs a run of the program.
    let commands =
        fixtures.iter().flat_map(|fixture| fixture.answers["commands"].as_object().expect("commands by name"));
    let names: BTreeSet<&str> = commands.map(|(name, _)| name.as_str()).collect();
    let current = interface::commands(names.into_iter());
    for Fixture { release, answers, .. } in &fixtures {
        let released = &answers["commands"];
        assert_compatible_with(release, &["required"], released, &current);
        assert_no_more_flags_required(released, &current);
    }
}

#[test]
fn configuration_keys_and_defaults_of_later_releases_keep_their_meaning() {
    for release in [&V0_2, &V0_3, &V0_4] {
        let current = interface::configuration(&release.text("every-key.toml"));
        assert_compatible_with(release, &[], &release.fixture().answers["configuration"], &current);
    }
}

#[test]
fn the_api_of_later_releases_is_still_described() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, V0_2.seats[A]);
    node.start();
    let current = Client::anonymous(&node).get("/api/v1/openapi.json").json();
    for release in [&V0_2, &V0_3, &V0_4] {
        let mut released = scripted::stored(&release.fixture().unpack(), "openapi.json");
        // Release 0.2 answered this route with JSON, but described the answer as text.
        let content = &mut released["paths"]["/recognition/mapping-imports"]["post"]["responses"]["200"]["content"];
        if release.commit == V0_2.commit {
            *content = serde_json::json!({"application/json": content["text/plain"]});
        }
        assert_unbroken(release.commit, &released["paths"], &openapi::breaks(&released, &current));
    }
}

#[track_caller]
fn assert_compatible(released: &Value, current: &Value) {
    assert_unbroken("8905e2b", released, &comparison::breaks(released, current));
}

#[track_caller]
fn assert_compatible_with(release: &Release, type_only: &[&str], released: &Value, current: &Value) {
    assert_unbroken(release.commit, released, &comparison::breaks_except(type_only, released, current));
}

#[track_caller]
fn assert_unbroken(commit: &str, released: &Value, breaks: &[String]) {
    assert!(released.as_object().is_some_and(|answers| !answers.is_empty()), "the fixture has no such answers");
    assert!(breaks.is_empty(), "incompatible with release {commit}:\n  {}", breaks.join("\n  "));
}
