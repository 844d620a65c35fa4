//! Measures a long history over the API and in the console, and how soon an approved policy is in force at every node.
//! `make bench-access` runs it against the release build.

use std::process::Command;
use std::time::Instant;

use serde_json::{Value, json};
use tessera_tests::{
    Client, Federation, Node, Role, Seat, WORK_DEADLINE, cache_folder, curl, objects, run, tests_folder, wait_until,
};

const SITES: usize = 20;
const CORE: usize = 3;
const STUDIES_EACH: usize = 10;
const LOOKUPS: usize = 50;
const POLICY_CHANGES: usize = 10;
/// A generated resident ID number.
const PATIENT: &str = "000000198001010021";

fn report(what: &str, mut milliseconds: Vec<f64>) {
    milliseconds.sort_by(f64::total_cmp);
    let (median, highest) = (milliseconds[milliseconds.len() / 2], milliseconds[milliseconds.len() - 1]);
    println!("{what:<44} median {median:>7.1} ms, highest {highest:>7.1} ms, of {}", milliseconds.len());
}

fn federation_with_history() -> Federation {
    let seat = |number: usize| {
        let role = if number < CORE { Role::Core } else { Role::Member };
        Seat::new(format!("site-{number}").leak(), format!("SITE{number}").leak(), role)
    };
    let federation = Federation::found(&Vec::from_iter((0..SITES).map(seat)), &[]);
    for (number, node) in federation.nodes.iter().enumerate() {
        let row = federation.scratch.file("row.csv", format!("{},P1,resident,{PATIENT}\n", node.seat.issuer));
        node.run(&["crosswalk", &row.display().to_string()]).success();
        let study = |study: usize| {
            json!({"StudyInstanceUID": format!("2.25.{}.{study}", number + 1), "PatientID": "P1", "Modality": "CT",
                "IssuerOfPatientID": node.seat.issuer, "StudyDate": format!("20{:02}06{:02}", 10 + study, number + 1)})
        };
        let made = objects(
            &federation.scratch.folder(&format!("images-{number}")),
            &Vec::from_iter((1..=STUDIES_EACH).map(study)),
        );
        node.send(&Vec::from_iter(made.iter().map(|sample| &sample.file)));
    }
    federation.settle();
    federation
}

fn measure_history(node: &Node) {
    let printed = node.run(&["user", "add", "li", "--role", "physician"]).success().stdout;
    let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let (doctor, body) = (Client::anonymous(node).signed_in("li", password), json!({"patient": PATIENT}).to_string());
    let mut options: Vec<&str> = doctor.options.iter().map(String::as_str).collect();
    options.extend(["--header", "Content-Type: application/json", "--data-raw", &body]);
    let look_up = |_| {
        let [text, _, seconds] =
            curl(&node.url("/api/v1/patients/history"), &options, ["%{http_code}", "%{time_total}"]);
        let history: Value = serde_json::from_str(&text).expect("JSON");
        assert_eq!(history["studies"].as_array().map(Vec::len), Some(SITES * STUDIES_EACH), "{text}");
        seconds.parse::<f64>().expect("seconds") * 1e3
    };
    report("history over the API, at a member node", (0..LOOKUPS).map(look_up).collect());
    let mut page = Command::new("node");
    page.arg(tests_folder().join("js/console_timing.mjs")).args([&node.url("/"), "li", PATIENT]);
    page.env("TESSERA_PASSWORD", password).env("TESSERA_CACHE", cache_folder());
    println!("history in the console, from Enter to rows   {}", run(page).success().stdout.trim());
}

/// From the last approval until the slowest node applies the version. Asking the nodes in turn is included.
fn measure_policy(federation: &Federation) {
    let admins: Vec<_> =
        federation.nodes.iter().map(|it| Client::new_user(it, "admin", &["--role", "administrator"])).collect();
    let change = |version: usize| {
        let draft = json!({"name": "access-settings", "text": format!("break_glass_budget = {version}")});
        let proposal = admins[0].post("/api/v1/policy-proposals", &draft).json();
        federation.settle();
        let started = Instant::now();
        admins[1]
            .post(&format!("/api/v1/policy-proposals/{}/approval", proposal["id"].as_str().expect("an ID")), &json!({}))
            .json();
        for admin in admins.iter().rev() {
            let is_in_force = || admin.get("/api/v1/policies").json()["documents"][4]["version"] == version;
            wait_until("the new version", WORK_DEADLINE, || is_in_force().then_some(()));
        }
        started.elapsed().as_secs_f64() * 1e3
    };
    report("approved policy in force at all nodes", (1..=POLICY_CHANGES).map(change).collect());
}

fn main() {
    println!("{SITES} nodes as local processes, {CORE} in the core; one patient with {STUDIES_EACH} studies at each");
    let federation = federation_with_history();
    measure_history(&federation.nodes[SITES - 1]);
    measure_policy(&federation);
}
