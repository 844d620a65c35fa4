//! One patient's two years at three hospitals. `tests/js/console_returning.mjs` asserts which report and which images
//! are on each screen. `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{Client, Federation, MEETING_SEATS, cache_folder, days_ago, objects, run, tests_folder};

use crate::recognition::studies::{PATIENT, Study, await_study, await_value, chest, file, store};

const TOWNSHIP: usize = 0;
const COUNTY: usize = 1;
const CITY: usize = 2;
const USERS: [[&str; 2]; 3] = [["doctor", "physician"], ["reader", "radiologist"], ["surgeon", "physician"]];
const ROSTER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,specialties\n\
    reader,测试主任,chief,county,3A,permanent,permanent,chest\n";
const TODAY: Study = Study { days_ago: 0, ..chest("2.25.6506") };

struct Journey {
    federation: Federation,
    setup: Value,
}

#[test]
fn browser_follows_one_patient_through_three_hospitals_and_two_years() {
    let mut journey = Journey::begin();
    journey.visit("first", CITY, Study { days_ago: 730, ..chest("2.25.6501") }, "两肺纹理清晰，未见结节。");
    journey.visit("county", COUNTY, Study { days_ago: 365, ..chest("2.25.6502") }, "右肺上叶结节，约 4 mm。");
    journey.walk("firstYear");

    journey.visit("township", TOWNSHIP, Study { days_ago: 180, ..chest("2.25.6503") }, "右肺上叶结节，约 8 mm。");
    journey.visit("recent", CITY, Study { days_ago: 20, ..chest("2.25.6504") }, "胸部未见异常。");
    let head = Study { days_ago: 10, body_part: "HEAD", description: "头颅CT平扫", ..chest("2.25.6505") };
    journey.visit("head", CITY, head, "脑实质密度均匀。");
    journey.scan_despite_the_prompt();
    journey.walk("reading");
    await_study(&journey.federation.nodes[CITY], TODAY.uid, |it| it["assessment"]["has_report"] == true);
    journey.walk("afterwards");
}

impl Journey {
    fn begin() -> Self {
        let federation = Federation::found(&MEETING_SEATS, &[]);
        let (nodes, mut accounts) = (&federation.nodes, json!({}));
        let command = |node: usize, line: &str| {
            let printed = nodes[node].run(&Vec::from_iter(line.split(' '))).success().stdout;
            federation.settle();
            printed
        };
        for (node, [name, role]) in USERS.into_iter().enumerate() {
            let printed = command(node, &format!("user add {name} --role {role}"));
            let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
            accounts[name] = json!({"name": name, "url": nodes[node].url("/"), "password": password});
        }
        nodes[COUNTY].run(&["consult", "roster", &file(&federation, "roster.csv", ROSTER)]).success();
        command(TOWNSHIP, "contract propose --with county --purpose consultation --hours 24");
        let contracts = nodes[COUNTY].ask(&["contract", "list"]);
        command(COUNTY, &format!("contract agree {}", contracts[0]["contract"].as_str().expect("a contract")));
        command(TOWNSHIP, "consult hosting --provider county --mode whole --responsible doctor");
        command(COUNTY, "policy set --encounter-access true --assignment-priors true");
        for node in [TOWNSHIP, CITY] {
            command(node, &format!("encounter open --id {PATIENT} --clinician {} --notice-given", USERS[node][0]));
        }
        let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
        let patient = PATIENT.trim_start_matches("resident:");
        Self { setup: json!({"accounts": accounts, "shots": shots, "patient": patient, "studies": {}}), federation }
    }

    fn visit(&mut self, name: &str, node: usize, study: Study, report: &str) {
        store(&self.federation, node, &[study]);
        let path = file(&self.federation, "report.txt", report);
        self.federation.nodes[node].run(&["report", "attach", "--study", study.uid, &path]).success();
        await_study(&self.federation.nodes[node], study.uid, |it| it["assessment"]["has_report"] == true);
        self.federation.settle();
        self.setup["studies"][name] = json!({"uid": study.uid, "date": days_ago(study.days_ago), "report": report});
    }

    /// The scanner takes the accession number from its worklist, but makes its own UID.
    fn scan_despite_the_prompt(&mut self) {
        let (node, password) = (&self.federation.nodes[TOWNSHIP], &self.setup["accounts"]["doctor"]["password"]);
        let doctor = Client::anonymous(node).signed_in("doctor", password.as_str().expect("a password"));
        let form = json!({
            "resident_id": self.setup["patient"], "name": "测试患者", "sex": "F", "birth_date": "19800101",
            "item": "CT-CHEST", "history": "咯血三天", "clinician": "doctor",
        });
        let booking = doctor.post("/api/v1/bookings", &form).json();
        await_value(
            "the prompt",
            || doctor.get("/api/v1/bookings").json(),
            |it| it["items"][0]["prompt"] == "undecided",
        );
        let mut slices = TODAY.slices(node.seat.issuer);
        for slice in &mut slices {
            slice["AccessionNumber"] = booking["accession"].clone();
            slice["PatientID"] = booking["patient_id"].clone();
        }
        let files = objects(&self.federation.scratch.folder("today"), &slices);
        node.send(&Vec::from_iter(files.into_iter().map(|it| it.file)));
        await_study(node, TODAY.uid, |it| it["assessment"]["result"].is_string());
        self.federation.settle();
        self.setup["studies"]["today"] =
            json!({"uid": TODAY.uid, "date": days_ago(0), "report": "右肺上叶结节，约 29 mm。"});
    }

    #[track_caller]
    fn walk(&self, name: &str) {
        let mut command = Command::new("node");
        command.arg(tests_folder().join("js/console_returning.mjs"));
        command.args([&file(&self.federation, "setup.json", self.setup.to_string()), name]);
        command.env("TESSERA_CACHE", cache_folder());
        run(command).success();
    }
}
