//! A township books the county's CT, whose report advises a follow-up that a third hospital performs.
//!
//! `tests/js/console_pathway.mjs` has the walks. `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{Client, Federation, Role, Seat, days_ago, objects, run, tests_folder};

use crate::recognition::studies::{PATIENT, SLICES, Study, await_study, await_value, chest, file, store, text};

const SEATS: [Seat; 3] = [
    Seat::new("county", "COUNTY", Role::Core),
    Seat::new("township", "TOWNSHIP", Role::Member),
    Seat::new("city", "CITY", Role::Member),
];
const COUNTY: usize = 0;
const TOWNSHIP: usize = 1;
const CITY: usize = 2;

/// Makes the patient known at the township.
const EARLIER: Study = Study { days_ago: 400, body_part: "HEAD", description: "头颅CT平扫", ..chest("2.25.751") };
/// It is dated back, so that the advised four weeks have passed.
const BOOKED: Study = Study { days_ago: 30, description: "胸部CT增强", ..chest("2.25.752") };
const REPEATED: Study = Study { days_ago: 1, ..chest("2.25.753") };
/// The county's own, which arrives last but was made before the city's.
const GROWN: Study = Study { days_ago: 2, ..chest("2.25.754") };

/// The node, the user name, the role, the title and the full name.
const ACCOUNTS: [(usize, &str, &str, &str, &str); 5] = [
    (TOWNSHIP, "doctor", "physician", "attending", "测试乡医"),
    (COUNTY, "technologist", "technologist", "none", "测试技师"),
    (COUNTY, "registrar", "registrar", "none", "测试登记员"),
    (COUNTY, "senior", "radiologist", "associate-chief", "测试副主任"),
    (COUNTY, "clinician", "physician", "attending", "测试主治"),
];
const ROSTER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties\n\
    senior,测试副主任,associate-chief,county,2A,permanent,permanent,chest\n";

/// Puts the contract, the roster and the timetable in force, and turns screening and follow-ups on at both parties.
fn prepare(federation: &Federation) {
    let (county, township) = (&federation.nodes[COUNTY], &federation.nodes[TOWNSHIP]);
    township.run(&["contract", "propose", "--with", "county", "--purpose", "consultation", "--hours", "24"]).success();
    store(federation, TOWNSHIP, &[EARLIER]);
    county.run(&["contract", "agree", text(&county.ask(&["contract", "list"])[0]["contract"])]).success();
    county.run(&["consult", "roster", &file(federation, "roster.csv", ROSTER)]).success();
    let set = |client: &Client, method: &str, path: &str, body: Value| {
        let reply = client.send(method, &format!("/api/v1/{path}"), Some(&body));
        assert!(reply.status < 300, "{path}: {}", reply.text);
    };
    let administrators = [county, township].map(|node| Client::new_user(node, "it", &["--role", "administrator"]));
    for client in &administrators {
        assert_eq!(client.get("/api/v1/site/timetable").json()["active"], true, "protocol 4");
        set(client, "PUT", "site/screening", json!({"enabled": true}));
        set(client, "POST", "follow-ups/settings", json!({"enabled": true}));
    }
    let device = json!({
        "name": "CT1", "place": "门诊一楼", "items": ["CT-CHEST-C"], "minutes": 30, "weekdays": [1, 2, 3, 4, 5, 6, 7],
        "hours": ["09:00-10:00"],
    });
    let timetable = json!({"devices": [device], "preparations": [{"items": ["CT-CHEST-C"], "text": "禁食四小时"}]});
    set(&administrators[COUNTY], "PUT", "site/timetable", timetable);
    federation.settle();
}

fn add_accounts(federation: &Federation) -> Value {
    let mut accounts = json!({});
    for (index, name, role, title, full_name) in ACCOUNTS {
        let node = &federation.nodes[index];
        let added = node.run(&["user", "add", name, "--role", role, "--title", title, "--display-name", full_name]);
        let printed = added.success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        accounts[name] = json!({"name": name, "url": node.url("/"), "password": password});
    }
    accounts
}

fn walk(federation: &Federation, setup: &Value, name: &str) {
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
    let mut node = Command::new("node");
    node.arg(tests_folder().join("js/console_pathway.mjs")).arg(file(federation, "setup.json", setup.to_string()));
    node.arg(shots).arg(name);
    run(node).success();
}

/// The county's scanner sends the images under the order's numbers.
fn scan(federation: &Federation, order: &Value, date: &str) {
    let (county, mut slices) = (&federation.nodes[COUNTY], BOOKED.slices(SEATS[COUNTY].issuer));
    for slice in &mut slices {
        slice["StudyInstanceUID"] = order["study_uid"].clone();
        slice["AccessionNumber"] = order["accession"].clone();
        slice["PatientID"] = order["patient_id"].clone();
        slice["StudyDate"] = date.replace('-', "").into();
    }
    county.send(&Vec::from_iter(objects(&federation.scratch.folder("booked"), &slices).into_iter().map(|it| it.file)));
    let is_assessed = |it: &Value| it["objects"] == SLICES && it["assessment"]["result"].is_string();
    await_study(county, text(&order["study_uid"]), is_assessed);
}

#[test]
fn a_townships_booking_leads_to_a_follow_up_that_a_third_hospital_closes() {
    let federation = Federation::found(&SEATS, &[]);
    let (accounts, examined) = (add_accounts(&federation), days_ago(BOOKED.days_ago));
    prepare(&federation);
    let mut setup = json!({"accounts": accounts, "patient": PATIENT, "examined": examined});
    setup["repeated"] = days_ago(REPEATED.days_ago).into();
    setup["grown"] = days_ago(GROWN.days_ago).into();
    walk(&federation, &setup, "booking");

    let password = text(&accounts["senior"]["password"]);
    let senior = Client::anonymous(&federation.nodes[COUNTY]).signed_in("senior", password);
    // The desk's own registration is newer.
    let order = senior.get("/api/v1/bookings").json()["items"][1].take();
    scan(&federation, &order, &examined);
    let case = senior.post("/api/v1/own-readings", &json!({"study": order["study_uid"]})).json();
    setup["reading"] = case["summary"]["id"].clone();
    walk(&federation, &setup, "report");

    let await_listed = |list: &str, study: &Study| {
        federation.settle();
        let look = || senior.post("/api/v1/follow-ups/search", &json!({"list": list, "all": true})).json();
        await_value(list, look, |it| it["items"][0]["performed"]["study_uid"] == study.uid);
    };
    store(&federation, CITY, &[REPEATED]);
    await_listed("open", &REPEATED);
    let undated = senior.post("/api/v1/follow-ups/search", &json!({"list": "undated", "all": true})).json();
    assert_eq!(undated["items"], json!([]), "the signer dismissed the other advice");
    walk(&federation, &setup, "unreported");

    let report = file(&federation, "report.txt", "右肺上叶结节已吸收。");
    federation.nodes[CITY].run(&["report", "attach", "--study", REPEATED.uid, &report]).success();
    await_listed("done", &REPEATED);
    walk(&federation, &setup, "closed");

    store(&federation, COUNTY, &[GROWN]);
    let written = "影像所见：右肺上叶实性结节，直径约 12 mm。\n诊断意见：右肺上叶结节较前增大。\n建议：胸外科就诊。";
    let report = file(&federation, "grown.txt", written);
    federation.nodes[COUNTY].run(&["report", "attach", "--study", GROWN.uid, &report]).success();
    await_listed("done", &GROWN);
    walk(&federation, &setup, "grown");
}
