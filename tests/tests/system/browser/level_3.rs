//! A node that turns on the level-3 profile. `tests/js/console_level_3.mjs` has the walk.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, run, small_objects, tests_folder};

fn add_user(node: &Node, name: &str, role: &str) -> String {
    let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
    added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned()
}

#[test]
fn the_profile_holds_on_every_way_in_and_its_only_administrator_appoints_the_officers() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let file = node.directory.join("tessera.toml");
    let config = std::fs::read_to_string(&file).expect("the configuration");
    std::fs::write(&file, format!("security = \"level-3\"\n{config}")).expect("written");
    node.start();
    let sample = small_objects(&scratch.folder("images"), 1, 1, 1, "SITEA").remove(0);
    node.send(&[&sample.file]);
    let anonymous = Client::anonymous(&node);
    assert_eq!(anonymous.get("/dicom-web/studies").code(), "auth.no_accounts");
    assert_eq!(anonymous.clone().with_header("X-Forwarded-Proto: http").get("/console/").code(), "auth.https_required");

    let password = add_user(&node, "root", "administrator");
    let doctor = Client::new_user(&node, "li", &["--role", "physician"]);
    for path in ["/dicom-web/studies", "/api/v1/sites", "/api/v1/people", "/console/status"] {
        assert_eq!(doctor.get(path).code(), "account.second_factor_required", "{path}");
    }
    node.run(&["doctor"])
        .exits_with(1)
        .says("https ([http])")
        .says("second-factor (li, root)")
        .says("administrators (hospital-a)");

    let token = node.run(&["token", "add", "his", "--launch"]).success().stdout;
    let program = anonymous.with_header(&format!("Authorization: Bearer {}", token.trim()));
    for number in 1..=20 {
        assert_eq!(program.send("PUT", &format!("/api/v1/exported-studies/1.2.{number}"), None).status, 204);
    }
    let study = format!("/dicom-web/studies/{}", sample.study);
    assert_eq!([program.get(&study).status, program.get(&format!("{study}/metadata")).status], [403, 200]);
    let launch = |second_factor: bool| {
        program.post(
            "/api/v1/launches",
            &json!({"clinician": "li", "patient": sample.patient_id, "second_factor": second_factor}),
        )
    };
    assert_eq!(launch(false).code(), "account.second_factor_not_asserted");

    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_level_3.mjs")).arg(node.url("/console/")).arg(shots).arg(password);
    command.arg(launch(true).json()["url"].as_str().expect("a link"));
    run(command).success();
    assert_eq!(program.get(&study).status, 200, "the privacy officer has approved it");
}
