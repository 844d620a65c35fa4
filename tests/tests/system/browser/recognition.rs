//! Mutual recognition, its oversight, quality control and peer review in the console.
//!
//! `tests/js/console_{recognition,oversight,quality}.mjs` have the walks. These tests prepare the
//! federation, and change it between them. `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, Federation, Node, REGULATOR, Role, Seat, WORK_DEADLINE, compact_days_ago, objects, run, tests_folder,
    wait_until,
};

/// The holder A is the whole core, so that the ordering hospital B can lose it.
const SEATS: [Seat; 3] = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member), ALLIANCE[REGULATOR]];
const B: usize = 1;
const OBSERVER: usize = 2;

const PATIENT: &str = "110105196203140020";
/// Six slices, 20 mm apart, are the fewest that cover a chest.
const SLICES: u32 = 6;

/// The UID, the age in days, the body part, the description and the slice thickness in mm. 10 mm fails the check.
type Study = (&'static str, u32, &'static str, &'static str, u32);

const RECENT: Study = ("2.25.301", 5, "CHEST", "胸部CT平扫", 1);
const EXPIRED: Study = ("2.25.302", 100, "CHEST", "CT胸部(平扫)", 1);
const FAILED: Study = ("2.25.303", 2, "CHEST", "CHEST W/O", 10);
const HEAD: Study = ("2.25.304", 9, "HEAD", "头颅CT平扫", 5);
const UNMAPPED: Study = ("2.25.305", 3, "", "体检套餐三", 5);
const UNDESCRIBED: Study = ("2.25.306", 4, "", "", 5);
const OWN: Study = ("2.25.307", 40, "NECK", "颈部CT平扫", 5);

fn slices(issuer: &str, (study, age, part, description, thickness): Study) -> Vec<Value> {
    let date = compact_days_ago(age);
    let slice = |number: u32| {
        json!({
            "SOPClassUID": "1.2.840.10008.5.1.4.1.1.2", "Modality": "CT", "ImageType": ["ORIGINAL", "PRIMARY", "AXIAL"],
            "StudyInstanceUID": study, "StudyDate": date, "BodyPartExamined": part, "StudyDescription": description,
            "IssuerOfPatientID": issuer, "PatientID": "P1", "PatientName": "CESHI^HUANZHE=测试^患者", "PatientSex": "F",
            "PatientBirthDate": "19620314", "PatientAge": "064Y", "InstitutionName": "测试医院", "StationName": "CT-1",
            "OperatorsName": "测试技师", "AccessionNumber": format!("A{age}"), "ProtocolName": description,
            "AcquisitionTime": "101500", "PatientPosition": "HFS", "KVP": 120, "Exposure": 100,
            "SliceThickness": thickness, "PixelSpacing": [20, 20], "ReconstructionDiameter": 320,
            "InstanceNumber": number, "ImagePositionPatient": [0, 0, number * 20],
            "ImageOrientationPatient": [1, 0, 0, 0, 1, 0], "FrameOfReferenceUID": format!("{study}.9"),
        })
    };
    (1..=SLICES).map(slice).collect()
}

fn store(federation: &Federation, index: usize, studies: &[Study]) {
    let node = &federation.nodes[index];
    let issuer = node.seat.issuer;
    let crosswalk = federation.scratch.file("crosswalk.csv", format!("{issuer},P1,resident,{PATIENT}\n"));
    node.run(&["crosswalk", &crosswalk.display().to_string()]).success();
    let attributes: Vec<Value> = studies.iter().flat_map(|study| slices(issuer, *study)).collect();
    let samples = objects(&federation.scratch.folder("images"), &attributes);
    node.send(&samples.iter().map(|sample| &sample.file).collect::<Vec<_>>());
}

/// Waits until the node's replica has an assessment of the study that satisfies `is_wanted`.
fn await_assessment(node: &Node, (uid, ..): Study, is_wanted: impl Fn(&Value) -> bool) {
    wait_until(&format!("the assessment of {uid}"), WORK_DEADLINE, || {
        let history = node.history(&format!("resident:{PATIENT}"));
        history.iter().any(|study| study["study_uid"] == uid && is_wanted(&study["assessment"])).then_some(())
    });
}

struct Walks {
    script: PathBuf,
    setup: PathBuf,
    shots: PathBuf,
}

impl Walks {
    /// Creates the accounts, and writes them down with what else the walks need to know.
    fn new(federation: &Federation, script: &str, accounts: &[(usize, &str, &str)], mut setup: Value) -> Self {
        let account = |&(index, name, role): &(usize, &str, &str)| {
            let node = &federation.nodes[index];
            let printed = node.run(&["user", "add", name, "--role", role]).success().stdout;
            let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
            json!({"name": name, "url": node.url("/"), "password": password})
        };
        setup["accounts"] = accounts.iter().map(account).collect();
        setup["patient"] = PATIENT.into();
        let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
        let setup = federation.scratch.file("setup.json", setup.to_string());
        Self { script: tests_folder().join("js").join(script), setup, shots }
    }

    #[track_caller]
    fn walk(&self, name: &str) {
        let mut node = Command::new("node");
        node.args([&self.script, &self.setup, &self.shots]).arg(name);
        run(node).success();
    }
}

fn attach(node: &Node, (uid, ..): Study, report: &Path) {
    let report = report.display().to_string();
    node.run(&["report", "attach", "--study", uid, &report, "--title", "CT 诊断报告", "--author", "测试医师"])
        .success();
}

#[test]
fn the_console_prompts_a_doctor_who_reads_and_accepts_and_the_regulator_counts_it() {
    let mut federation = Federation::found(&SEATS, &[]);
    store(&federation, A, &[RECENT, EXPIRED, FAILED, HEAD]);
    store(&federation, B, &[OWN]);
    federation.settle();
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    attach(
        a,
        RECENT,
        &federation.scratch.file("report.txt", "影像所见：右肺上叶见 4 mm 结节。\n诊断意见：<b>建议随访</b>。\n"),
    );
    await_assessment(b, RECENT, |assessment| assessment["has_report"] == true);
    for study in [EXPIRED, FAILED, HEAD] {
        await_assessment(b, study, |assessment| assessment["result"].is_string());
    }
    let id = format!("resident:{PATIENT}");
    let issued = a.run(&["consent", "code", "--id", &id, "--to-site", b.seat.name]).success().stdout;
    let accounts = [
        (B, "doctor", "physician"),
        (B, "nurse", "nurse"),
        (B, "reviewer", "quality-reviewer"),
        (OBSERVER, "regulator", "regulator"),
    ];
    let walks = Walks::new(&federation, "console_recognition.mjs", &accounts, json!({"code": issued.lines().next()}));

    walks.walk("figuresBefore,accept,ownReport");
    a.run(&["quality", "grade", RECENT.0, "D", "--note", "呼吸伪影", "--user", "reviewer"]).success();
    wait_until("an alert", WORK_DEADLINE, || b.ask(&["recognition", "alerts"]).get(0).map(drop));
    walks.walk("alert");

    b.run(&["fetch", HEAD.0, "--id", &id, "--purpose", "treatment", "--user", "doctor"]).success();
    attach(a, HEAD, &federation.scratch.file("later.txt", "诊断意见：未见异常。\n"));
    await_assessment(b, HEAD, |assessment| assessment["has_report"] == true);
    walks.walk("outdatedCopy");

    federation.nodes[A].kill();
    walks.walk("repeatWithoutCore");
    federation.nodes[A].start();
    wait_until("the regulator to count the repeat", WORK_DEADLINE, || {
        let statistics = federation.nodes[OBSERVER].ask(&["recognition", "statistics"]);
        statistics["recognition"].as_array()?.iter().any(|counts| counts["repeated"] == 1).then_some(())
    });
    walks.walk("figuresAfter,correction");
    store(&federation, B, &[("2.25.308", 0, "CHEST", "胸部CT平扫", 5)]);
    walks.walk("lateReason");
}

#[test]
fn the_console_takes_a_regulator_from_the_overview_to_a_site_and_a_monthly_report() {
    let federation = Federation::found(&SEATS, &[]);
    store(&federation, A, &[("2.25.311", 0, "CHEST", "胸部CT平扫", 1), ("2.25.312", 0, "HEAD", "头颅CT平扫", 5)]);
    store(&federation, B, &[("2.25.313", 0, "NECK", "颈部CT平扫", 5)]);
    federation.settle();
    let accounts = [(B, "admin", "administrator"), (OBSERVER, "regulator", "regulator")];
    Walks::new(&federation, "console_oversight.mjs", &accounts, json!({})).walk("regulator,hospital,province");
}

#[test]
fn the_console_grades_maps_and_takes_a_peer_review_from_draw_to_rectification() {
    let federation = Federation::found(&SEATS[..OBSERVER], &[]);
    let studies = [RECENT, FAILED, UNMAPPED, UNDESCRIBED];
    store(&federation, A, &studies);
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let contract = ["contract", "propose", "--with", b.seat.name, "--purpose", "quality-review", "--hours", "24"];
    a.run(&contract).success();
    federation.settle();
    b.run(&["contract", "agree", b.ask(&["contract", "list"])[0]["contract"].as_str().expect("a contract")]).success();
    attach(a, RECENT, &federation.scratch.file("report.txt", "诊断意见：未见异常。\n"));
    await_assessment(b, RECENT, |assessment| assessment["has_report"] == true);
    for study in studies {
        await_assessment(b, study, |assessment| assessment["result"].is_string());
    }
    let accounts = [
        (A, "technologist", "technologist"),
        (A, "radiologist", "radiologist"),
        (A, "reviewer-a", "quality-reviewer"),
        (A, "admin-a", "administrator"),
        (B, "reviewer-b", "quality-reviewer"),
        (B, "admin-b", "administrator"),
    ];
    let setup = json!({"recent_date": compact_days_ago(RECENT.1), "failed_date": compact_days_ago(FAILED.1)});
    let walks = Walks::new(&federation, "console_quality.mjs", &accounts, setup);

    for name in ["technologist", "grading", "mapping", "peerReview", "catalogue", "figures"] {
        walks.walk(name);
        federation.settle();
    }
    await_assessment(b, FAILED, |assessment| assessment["grade"] == "C");
    await_assessment(b, UNMAPPED, |assessment| assessment["items"][0]["code"] == "CT-CHEST-LD");
    await_assessment(b, UNDESCRIBED, |assessment| assessment["items"][0]["code"] == "CT-NECK");
}
