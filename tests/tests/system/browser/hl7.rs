//! The console's prompts for HL7 orders, and its review of messages. `tests/js/console_hl7.mjs` has the walks.

use std::process::Command;

use serde_json::json;
use tessera_tests::{B, run, tests_folder};

use crate::hl7::feed::order;
use crate::hl7::{CHEST_CT, PID, hospitals_with_a_prior};

#[test]
fn the_console_shows_an_orders_prompt_and_reviews_messages() {
    let (federation, feed) = hospitals_with_a_prior();
    let node = &federation.nodes[B];
    let passwords = [("li", "physician"), ("root", "administrator")].map(|(name, role)| {
        let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
        added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned()
    });
    feed.accepts("ORM^O01", &[PID, &order("NW", "R1", CHEST_CT)]);
    feed.send(&[(&feed.message("ADT^A08", &["PID|||||<b>测试</b>\n"]), "AE", "no patient ID")]);
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_hl7.mjs")).arg(node.url("/console/")).arg(shots).args(passwords);
    run(command).success();
    assert_eq!(node.ask(&["hl7", "list"]), json!([]));
}
