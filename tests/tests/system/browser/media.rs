//! Filing a photograph in the console, and an insurer's check of signed media.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{run, tests_folder};

use crate::media::Hospital;

#[test]
fn a_photograph_is_filed_after_its_preview_and_an_insurer_checks_media() {
    let hospital = Hospital::open();
    hospital.check("exporting", &Value::Null);
    hospital.check("correcting", &Value::Null);
    let Hospital { node, portal, scratch, .. } = &hospital;
    let added = node.run(&["user", "add", "zhao", "--role", "technologist"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let user = json!({"url": node.url("/console/"), "name": "zhao", "password": password});
    let setup = json!({"user": user, "portal": portal, "folder": scratch.path()});
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/media.mjs")).arg(setup.to_string()).arg(&shots);
    run(command).success();
}
