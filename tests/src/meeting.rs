//! Three hospitals for a meeting: a township's doctor with a case, a county's reader, and a city's surgeon.

use std::path::PathBuf;
use std::process::Command;

use serde_json::json;

use crate::{Federation, Role, Seat, cache_folder, ct_study, run, tests_folder};

pub const MEETING_SEATS: [Seat; 3] = [
    Seat::new("township", "TOWNSHIP", Role::Member),
    Seat::new("county", "COUNTY", Role::Core),
    Seat::new("city", "CITY", Role::Member),
];
/// The user name, the role and the full name, by seat.
const USERS: [[&str; 3]; 3] = [
    ["doctor", "physician", "测试乡医"],
    ["reader", "radiologist", "测试主任"],
    ["surgeon", "physician", "测试外科医师"],
];
const ROSTER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties\n\
    reader,测试主任,chief,county,3A,permanent,permanent,chest\n";

/// Prepares the case, runs a walk of `tests/js/console_meeting.mjs`, and returns its output.
#[track_caller]
pub fn hold_meeting(federation: &Federation, walk: &str) -> String {
    let (nodes, scratch) = (&federation.nodes, &federation.scratch);
    let slices = ct_study(&scratch.folder("ct"), 1, &[1; 4], ["TOWNSHIP", "P20260001"], &["--plain", "Chest"]);
    let prior = ct_study(&scratch.folder("prior"), 2, &[1; 4], ["TOWNSHIP", "P20260001"], &["--plain", "Chest"]);
    let files = slices.iter().chain(&prior).map(|it| it.file.to_str().expect("a UTF-8 path"));
    nodes[0].run(&Vec::from_iter(["import"].into_iter().chain(files))).success();
    nodes[1].run(&["consult", "roster", &scratch.file("roster.csv", ROSTER).display().to_string()]).success();
    for other in &nodes[1..] {
        nodes[0]
            .run(&["contract", "propose", "--with", other.seat.name, "--purpose", "consultation", "--hours", "24"])
            .success();
        federation.settle();
        let contracts = other.ask(&["contract", "list"]);
        other.run(&["contract", "agree", contracts[0]["contract"].as_str().expect("a contract")]).success();
    }
    let accounts = Vec::from_iter(nodes.iter().zip(USERS).map(|(node, [name, role, full_name])| {
        let printed = node.run(&["user", "add", name, "--role", role, "--display-name", full_name]).success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        json!({"name": name, "url": node.url("/"), "password": password})
    }));
    federation.settle();
    let request = "consult request --user doctor --service hosted --specialty chest --agreement verbal --question 能否手术 --history 咳嗽 --study";
    let studies = [slices[0].study.as_str(), "--prior", prior[0].study.as_str(), "--expert", "reader@county"];
    nodes[0].run(&Vec::from_iter(request.split(' ').chain(studies))).success();
    let case = nodes[0].ask(&["consult", "list"])["items"][0]["id"].clone();
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), PathBuf::from);
    let setup = json!({"accounts": accounts, "id": case, "walk": walk, "shots": shots});
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_meeting.mjs")).arg(scratch.file("setup.json", setup.to_string()));
    command.env("TESSERA_CACHE", cache_folder());
    run(command).success().stdout
}
