//! Writes and checks the fixtures whose steps are the scripts in their folders.

use serde_json::{Map, Value, json};
use tessera_tests::{A, ALLIANCE, B, C, Client, Federation, REGULATOR, Role, Seat};

use super::comparison::{ANY, placeholder};
use super::interface;
use super::release::{Fixture, Release, now_s};
use super::script::Script;

pub static V0_2: Release = Release {
    commit: "35aa1ad",
    seats: &[
        Seat::new("hospital-a", "SITEA", Role::Core),
        Seat::new("hospital-b", "SITEB", Role::Member),
        Seat::new("regulator", "REGULATOR", Role::Observer),
    ],
    first_port: 19_440,
};

pub static V0_3: Release = Release {
    commit: "fc1cb8f1",
    seats: &[ALLIANCE[A], ALLIANCE[B], ALLIANCE[C], ALLIANCE[REGULATOR]],
    first_port: 19_480,
};

pub static V0_4: Release = Release {
    commit: "dcb9a69c",
    seats: &[
        Seat::new("hospital-a", "SITEA", Role::Member),
        Seat::new("hospital-b", "SITEB", Role::Core),
        ALLIANCE[REGULATOR],
    ],
    // The nodes of release 0.1 use only the first four of each ten ports.
    first_port: 19_405,
};

/// Fields with sentences for people, and the program's newest protocol. Only their JSON type is compared.
pub const PROSE: &[&str] = &[
    "citation",
    "citation_en",
    "error",
    "explanation",
    "explanations",
    "hints",
    "known_protocol",
    "message",
    "message_zh",
    "missing",
    "notes",
    "release",
    "undone",
    "warnings",
    "what",
    "why",
];

/// Founds the federation of release 0.2, and saves its API description. Later scripts do both themselves.
pub fn found(release: &Release) -> Federation {
    let federation = release.found();
    let description = Client::anonymous(&federation.nodes[A]).get("/api/v1/openapi.json").json();
    federation.scratch.file("openapi.json", description.to_string());
    federation
}

/// Writes the stored federation, with the program that `TESSERA_BIN` names. A script that leaves the nodes'
/// clocks altered saves the difference as `ahead_s`.
pub fn write(release: &'static Release, federation: Federation) {
    let mut script = Script::new(federation, Map::new());
    script.run(&release.text("write.txt"));
    script.saved.remove("scratch");
    let ahead_s: i64 = match script.saved.remove("ahead_s") {
        Some(saved) => saved.as_str().and_then(|text| text.parse().ok()).expect("seconds"),
        None => 0,
    };
    script.federation.scratch.file("saved.json", Value::from(script.saved.clone()).to_string());
    script.federation.scratch.folder("pacs");
    release.pack(&script.federation, &["backups", "openapi.json", "pacs", "saved.json", "systems"]);
    drop(script);
    record(release, now_s() + ahead_s);
}

/// Writes the answers on the stored federation. It is asked twice, with different clocks, to find the values that are
/// not stored, such as new IDs and times.
pub fn record(release: &'static Release, stopped_at_s: i64) {
    let [mut answers, later] = [-50, 40].map(|shift_s| {
        let inputs = json!({"stopped_at_s": stopped_at_s + shift_s});
        let fixture = Fixture { release, inputs, answers: Value::Null };
        json!({"stored": run(release, fixture.unpack_in_place(), "resume.txt"), "restored": run(release, fixture.unpack(), "restore.txt")})
    });
    blur(&mut answers, &later);
    answers["commands"] = interface::every_command();
    answers["configuration"] = interface::configuration(&release.text("every-key.toml"));

    // One line for each answer.
    let section = |(name, answers): (&String, &Value)| {
        let lines = answers.as_object().into_iter().flatten().map(|(key, answer)| format!("{}: {answer}", json!(key)));
        format!("\"{name}\": {{\n{}\n}}", Vec::from_iter(lines).join(",\n"))
    };
    let sections = Vec::from_iter(answers.as_object().into_iter().flatten().map(section)).join(",\n");
    let text = format!("{{\"inputs\": {{\"stopped_at_s\": {stopped_at_s}}}, \"answers\": {{\n{sections}\n}}}}\n");
    std::fs::write(release.path("answers.json"), text).expect("written");
}

/// A JSON file that was stored with the federation.
pub fn stored(federation: &Federation, name: &str) -> Value {
    serde_json::from_slice(&std::fs::read(federation.scratch.path().join(name)).expect(name)).expect("JSON")
}

/// Runs a script on the unpacked federation, and returns its answers.
pub fn run(release: &Release, federation: Federation, script: &str) -> Value {
    let saved = serde_json::from_value(stored(&federation, "saved.json")).expect("values by name");
    Script::new(federation, saved).run(&release.text(script))
}

/// Replaces with a placeholder what differs in the other run.
fn blur(value: &mut Value, other: &Value) {
    match (&mut *value, other) {
        (Value::Object(fields), Value::Object(others)) => {
            fields.retain(|key, _| others.contains_key(key));
            fields.iter_mut().for_each(|(key, field)| blur(field, &others[key]));
        }
        (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
            items.iter_mut().zip(others).for_each(|(item, other)| blur(item, other));
        }
        (value, other) if value == other => {}
        (value, other) => {
            *value = if placeholder(value) == placeholder(other) { placeholder(other) } else { ANY }.into()
        }
    }
}
