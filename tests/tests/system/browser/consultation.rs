//! A township's CT goes to the county and comes back as a signed report, in the console.
//!
//! `tests/js/console_consultation.mjs` has the walks. `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    ALLIANCE, Federation, REGULATOR, Role, Seat, WORK_DEADLINE, cases, objects, run, run_cases, tests_folder,
    wait_until,
};

const SEATS: [Seat; 3] =
    [Seat::new("county", "COUNTY", Role::Core), Seat::new("township", "TOWNSHIP", Role::Member), ALLIANCE[REGULATOR]];
const COUNTY: usize = 0;
const TOWNSHIP: usize = 1;
const OBSERVER: usize = 2;

const PATIENT: &str = "P20260001";
const SLICES: u32 = 3;
/// The UID, the date and the description.
const STUDIES: [[&str; 3]; 2] = [["2.25.401", "20250602", "胸部CT平扫"], ["2.25.402", "20240311", "胸部CT体检"]];

/// The node, the user name, the role, the title and the full name.
const ACCOUNTS: [(usize, &str, &str, &str, &str); 5] = [
    (TOWNSHIP, "doctor", "physician", "attending", "测试乡医"),
    (TOWNSHIP, "admin", "administrator", "none", "测试管理员"),
    (COUNTY, "resident", "radiologist", "resident", "测试住院医"),
    (COUNTY, "senior", "radiologist", "associate-chief", "测试副主任"),
    (OBSERVER, "regulator", "regulator", "none", "测试监管员"),
];

const ROSTER: &str = "user,name,title,level,hospital_grade,licence,ct_certificate,mr_certificate,specialties\n\
    resident,测试住院医,resident,county,2A,permanent,permanent,,chest\n\
    senior,测试副主任,associate-chief,county,2A,permanent,permanent,permanent,chest;neuro\n\
    lapsed,测试过期,attending,county,2A,permanent,2020-12-31,,chest\n";

fn slices([study, date, description]: [&str; 3]) -> Vec<Value> {
    let slice = |number: u32| {
        json!({
            "SOPClassUID": "1.2.840.10008.5.1.4.1.1.2", "Modality": "CT", "ImageType": ["ORIGINAL", "PRIMARY", "AXIAL"],
            "StudyInstanceUID": study, "StudyDate": date, "BodyPartExamined": "CHEST", "StudyDescription": description,
            "SeriesInstanceUID": format!("{study}.1"), "SeriesNumber": 1, "SeriesDescription": "肺窗",
            "SOPInstanceUID": format!("{study}.1.{number}"), "InstanceNumber": number,
            "IssuerOfPatientID": SEATS[TOWNSHIP].issuer, "PatientID": PATIENT, "PatientName": "CESHI^HUANZHE=测试^患者",
            "PatientSex": "F", "PatientBirthDate": "19620314", "SliceThickness": 5, "PixelSpacing": [20, 20],
            "ImagePositionPatient": [0, 0, number * 5], "ImageOrientationPatient": [1, 0, 0, 0, 1, 0],
            "FrameOfReferenceUID": format!("{study}.9"),
        })
    };
    (1..=SLICES).map(slice).collect()
}

/// Stores the studies, and puts the contract and the county's roster in force.
fn prepare(federation: &Federation) {
    let (county, township) = (&federation.nodes[COUNTY], &federation.nodes[TOWNSHIP]);
    let attributes: Vec<Value> = STUDIES.into_iter().flat_map(slices).collect();
    let samples = objects(&federation.scratch.folder("images"), &attributes);
    township.send(&samples.iter().map(|sample| &sample.file).collect::<Vec<_>>());
    let contract = ["contract", "propose", "--with", county.seat.name, "--purpose", "consultation", "--hours", "24"];
    township.run(&contract).success();
    federation.settle();
    let contracts = county.ask(&["contract", "list"]);
    county.run(&["contract", "agree", contracts[0]["contract"].as_str().expect("a contract")]).success();
    let roster = federation.scratch.file("roster.csv", ROSTER).display().to_string();
    // The county is the whole core, so its proposal needs no further approval.
    county.run(&["consult", "roster", &roster]).success().says("version 1 is in force");
    federation.settle();
}

/// Creates the accounts, and writes them down for the walks.
fn write_setup(federation: &Federation) -> PathBuf {
    let accounts = ACCOUNTS.map(|(index, name, role, title, full_name)| {
        let node = &federation.nodes[index];
        let added = node.run(&["user", "add", name, "--role", role, "--title", title, "--display-name", full_name]);
        let printed = added.success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        json!({"name": name, "url": node.url("/"), "password": password})
    });
    federation.scratch.file("setup.json", json!({"accounts": accounts, "patient": PATIENT}).to_string())
}

#[test]
fn the_console_takes_a_township_ct_to_a_signed_report_and_back() {
    let mut federation = Federation::found(&SEATS, &[]);
    prepare(&federation);
    let setup = write_setup(&federation);
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
    let walk = |names: &str| {
        let mut node = Command::new("node");
        node.arg(tests_folder().join("js/console_consultation.mjs")).args([&setup, &shots]).arg(names);
        run(node).success();
    };

    walk("figuresBefore,nobodyEligible,reading,audit");
    // A start sends the tally of critical findings, which is otherwise due the next day.
    federation.nodes[TOWNSHIP].kill();
    federation.nodes[TOWNSHIP].start();
    federation.settle();
    wait_until("the regulator to count the correction and the finding", WORK_DEADLINE, || {
        let statistics = federation.nodes[OBSERVER].ask(&["consult", "statistics"]);
        let rows = statistics["rows"].as_array()?;
        ["corrected", "critical_in_time"].into_iter().all(|name| rows.iter().any(|it| it[name] == 1)).then_some(())
    });
    walk("figuresAfter,panelRequest");
    federation.nodes[TOWNSHIP].run(&["erase", STUDIES[1][0], "--reason", "registered by mistake"]).success();
    walk("panel,administration");

    let township = &federation.nodes[TOWNSHIP];
    township
        .run(&["consult", "hosting", "--provider", "county", "--mode", "whole", "--responsible", "doctor"])
        .success();
    let mut slice = slices(["2.25.403", "", "胸部CT复查"]).remove(0);
    slice["PatientSex"] = "M".into();
    township.send(&[&objects(&federation.scratch.folder("doubt"), &[slice])[0].file]);
    wait_until("the study to be held", WORK_DEADLINE, || township.ask(&["consult", "list"])["held"].get(0).map(drop));
    township.run(&["status"]).says("1 studies are not sent for hosted reading");
    walk("doubt");
}

#[test]
fn the_console_takes_a_referral_to_the_county_and_its_result_back() {
    let federation = Federation::found(&SEATS, &[]);
    prepare(&federation);
    // Only the county's own patient ID finds this study.
    let mut slice = slices(["2.25.404", "20250603", "胸部增强CT"]).remove(0);
    slice["IssuerOfPatientID"] = SEATS[COUNTY].issuer.into();
    slice["PatientID"] = "C20260077".into();
    let samples = objects(&federation.scratch.folder("result"), &[slice]);
    federation.nodes[COUNTY].run(&["import", "--wait", &samples[0].file.display().to_string()]).success();
    federation.settle();
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
    let mut node = Command::new("node");
    node.arg(tests_folder().join("js/console_referral.mjs")).args([write_setup(&federation), shots]);
    run(node).success();
}

fn a_readers_images_stay_on_the_screen_while_a_series_is_added((federation, setup): &(Federation, PathBuf)) {
    let township = &federation.nodes[TOWNSHIP];
    let study = STUDIES[1][0];
    let request = "consult request --service hosted --question 请阅片 --history 咳嗽 --agreement verbal --study";
    let case = township.ask(&Vec::from_iter(request.split(' ').chain([study, "--expert", "resident@county"])));
    let mut slice = slices(STUDIES[1]).remove(0);
    slice["SeriesInstanceUID"] = format!("{study}.2").into();
    slice["SOPInstanceUID"] = format!("{study}.2.1").into();
    let later = objects(&federation.scratch.folder("later"), &[slice]).remove(0).file;
    federation.settle();
    let mut node = Command::new("node");
    node.arg(tests_folder().join("js/console_later_series.mjs")).args([setup, &federation.scratch.folder("shots")]);
    node.arg(case["summary"]["id"].as_str().expect("an ID")).arg(township.command().get_program());
    node.arg("import").arg(later).arg("--dir").arg(&township.directory);
    run(node).success();
}

fn a_resident_at_another_hospital_completes_a_teaching_exercise((federation, setup): &(Federation, PathBuf)) {
    let added = federation.nodes[TOWNSHIP].run(&["user", "add", "checker", "--role", "radiologist"]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| federation.scratch.folder("shots"), PathBuf::from);
    let mut node = Command::new("node");
    node.arg(tests_folder().join("js/console_teaching.mjs")).args([setup, &shots]).arg(password);
    run(node).success();
    assert_eq!(federation.nodes[COUNTY].status().expect("a status")["objects"], 0, "a teaching copy counts nowhere");
}

#[test]
fn a_resident_completes_an_exercise_and_reads_a_study_that_grows() {
    let federation = Federation::found(&SEATS, &[]);
    prepare(&federation);
    let setup = write_setup(&federation);
    run_cases(
        (federation, setup),
        cases![
            a_resident_at_another_hospital_completes_a_teaching_exercise,
            a_readers_images_stay_on_the_screen_while_a_series_is_added
        ],
    );
}
