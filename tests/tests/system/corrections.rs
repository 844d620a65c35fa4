//! Corrections and moves: queries, files, history, links and other hospitals' working copies follow them.

use serde_json::Value;
use tessera_tests::{
    A, B, Node, WORK_DEADLINE, copy_directory, curl, dcmtk, files_below, files_with, put_back, wait_until,
};

use crate::identity::{FIRST, NONE, ONE, Pair, SECOND, TWO, image, with};

fn dicomweb(node: &Node, path: &str) -> Value {
    let [body, ..] = curl(&node.url(&format!("/dicom-web/{path}")), &[], ["%{http_code}"; 2]);
    serde_json::from_str(&body).unwrap_or(Value::Null)
}

/// Patient ID, name and sex in the first result.
fn patient_in(results: &Value) -> [&str; 3] {
    let name = &results[0]["00100010"]["Value"][0];
    let name = if name["Alphabetic"].is_string() { &name["Alphabetic"] } else { &name["Ideographic"] };
    [&results[0]["00100020"]["Value"][0], name, &results[0]["00100040"]["Value"][0]]
        .map(|value| value.as_str().unwrap_or_default())
}

fn linked_pair() -> Pair {
    let pair = Pair::found();
    pair.load(A, &format!("SITEA,WRONG1,resident,{FIRST}\nSITEA,A2,resident,{SECOND}\n")).success();
    pair
}

#[test]
fn a_resend_under_another_patient_pauses_the_study_until_the_operator_moves_it() {
    let pair = linked_pair();
    let (a, b) = (pair.at(A), pair.at(B));
    let wrong = image("2.25.1", "WRONG1", ONE);
    pair.send(A, &[wrong.clone(), with(wrong.clone(), "InstanceNumber", 2)]);
    pair.allow(FIRST);
    pair.allow(SECOND);
    pair.fetch("2.25.1", FIRST).success();

    let right = image("2.25.1", "A2", TWO);
    pair.send(A, &[right.clone(), with(right, "InstanceNumber", 3)]);
    assert_eq!(pair.issues(), ["resend"]);
    pair.fetch("2.25.1", FIRST).exits_with(1).says("reviewing whose study this is");
    let is_marked = || b.history(&format!("resident:{FIRST}"))[0]["identity_in_doubt"] == true;
    let is_told = || b.ask(&["recognition", "recalls"])[0]["cause"] == "in-doubt";
    wait_until("the doubt at the other hospital", WORK_DEADLINE, || (is_marked() && is_told()).then_some(()));

    pair.decide(&["move", "2.25.1", "--patient-id", "A2"]).success().says("1 resent objects were added");
    assert_eq!(
        (pair.issues(), pair.studies(B, FIRST), pair.studies(B, SECOND)),
        (vec![], vec![], vec!["2.25.1".to_owned()])
    );
    assert_eq!(dicomweb(b, "studies/2.25.1/metadata"), Value::Null, "the working copy is closed");
    for path in ["studies?PatientID=A2", "studies/2.25.1/series", "studies/2.25.1/metadata"] {
        let results = dicomweb(a, &format!("{path}{}includefield=all", if path.contains('?') { '&' } else { '?' }));
        assert!(!results.to_string().contains("WRONG1") && results[0].is_object(), "{path}: {results}");
    }
    assert_eq!(patient_in(&dicomweb(a, "studies?PatientID=A2")), ["A2", TWO[0], "F"]);
    assert!(dicomweb(a, "studies?PatientID=WRONG1")[0].is_null());

    let files = pair.0.scratch.folder("fetched");
    b.run(&["fetch", "2.25.1", "--id", SECOND, "--to", &files.display().to_string()]).success().says("3 objects");
    for file in files_below(&files) {
        dcmtk("dcmdump", &["+P", "0010,0020", &file.display().to_string()]).success().says("[A2]");
    }
    for earlier in ["WRONG1", ONE[0], ONE[2]] {
        assert_eq!(files_with(&files, earlier.as_bytes()), Vec::<std::path::PathBuf>::new(), "{earlier}");
    }

    // The device sends an original once more, and the study is moved back and then erased with all its records.
    pair.send(A, &[wrong]);
    assert_eq!(pair.issues(), NONE);
    pair.decide(&["move", "2.25.1", "--patient-id", "WRONG1", "--name", ONE[0], "--birth-date", "1980/1/1"])
        .success()
        .says(", -, 19800101)");
    assert_eq!((pair.studies(B, SECOND), pair.studies(B, FIRST)), (vec![], vec!["2.25.1".to_owned()]));
    pair.fetch("2.25.1", FIRST).success();
    a.run(&["erase", "2.25.1", "--reason", "test"]).success().says("6 ");
    pair.0.settle();
    assert_eq!(pair.studies(B, FIRST), NONE);
}

#[test]
fn a_correction_links_the_study_and_closes_working_copies() {
    let pair = linked_pair();
    pair.send(A, &[image("2.25.1", "A2", [TWO[0], "M", TWO[2]]), image("2.25.2", "WRONG1", ONE)]);
    assert_eq!((pair.studies(B, SECOND), pair.issues()), (vec![], vec!["crosswalk-mismatch".to_owned()]));
    for (option, value, cause) in [
        ("--sex", "Q", "invalid sex"),
        ("--birth-date", "1988-02-30", "invalid birth date"),
        ("--name", "a\\b", "backslash"),
    ] {
        pair.decide(&["correct", "2.25.1", option, value]).exits_with(1).says(cause);
    }
    pair.decide(&["move", "2.25.1", "--patient-id", "WRONG1"]).exits_with(1).says("contradict those of SITEA/WRONG1");
    pair.decide(&["correct", "2.25.1", "--sex", "女"]).success();
    assert_eq!((pair.studies(B, SECOND), pair.issues()), (vec!["2.25.1".to_owned()], vec![]));

    pair.allow(SECOND);
    pair.fetch("2.25.1", SECOND).success();
    pair.decide(&["correct", "2.25.1", "--name", "测试^贰"]).success();
    assert_eq!(pair.at(B).history(SECOND)[0]["copy_here"], false);
    pair.fetch("2.25.1", SECOND).success();
    assert_eq!(patient_in(&dicomweb(pair.at(B), "studies/2.25.1/metadata")), ["A2", "测试^贰", "F"]);
    pair.at(A).run(&["identity", "--decided"]).success().says("corrected from SITEA/A2 (测试^二, M, 19880202)");
}

#[test]
fn a_studys_attributes_follow_all_of_its_current_objects() {
    let pair = linked_pair();
    let a = pair.at(A);
    pair.send(A, &[image("2.25.1", "A2", ["Unknown", "M", ""]), image("2.25.2", "WRONG1", ONE)]);
    assert_eq!(pair.studies(B, SECOND), NONE);
    pair.send(A, &[with(image("2.25.1", "A2", TWO), "SeriesNumber", 2)]);
    assert_eq!((pair.studies(B, SECOND), pair.issues()), (vec!["2.25.1".to_owned()], vec![]));
    assert_eq!(patient_in(&dicomweb(a, "studies?PatientID=A2")), ["A2", TWO[0], "F"]);

    // A released variant renames the patient, who then no longer matches the row.
    pair.send(A, &[image("2.25.2", "WRONG1", ["测试^三", "M", "19750505"])]);
    let variant = a.ask(&["quarantine"])["items"][0]["item"].as_str().expect("an item").to_owned();
    a.run(&["quarantine", "release", &variant, "--reason", "renamed"]).success();
    pair.0.settle();
    assert_eq!(patient_in(&dicomweb(a, "studies?PatientID=WRONG1")), ["WRONG1", "测试^三", "M"]);
    assert_eq!((pair.studies(B, FIRST), pair.studies(B, "hospital:SITEA/WRONG1")), (vec![], vec!["2.25.2".to_owned()]));

    // A UID collision pauses the study too, and the operator keeps it where it is.
    pair.allow(SECOND);
    pair.send(A, &[with(image("2.25.1", "A9", ONE), "SeriesNumber", 3)]);
    pair.fetch("2.25.1", SECOND).exits_with(1).says("reviewing");
    pair.decide(&["keep", "2.25.1"]).success();
    pair.fetch("2.25.1", SECOND).success().says("2 objects");
    assert_eq!(a.ask(&["quarantine"])["count"], 1);
}

#[test]
fn a_correction_outlasts_late_objects_and_can_be_repeated_after_a_restore() {
    let mut pair = linked_pair();
    let misspelt = image("2.25.1", "A2", ["测试^误", TWO[1], TWO[2]]);
    let screenshot = with(image("2.25.1", "", ["", "", ""]), "SeriesNumber", 9);
    pair.send(A, &[misspelt.clone(), screenshot]);
    assert_eq!((pair.issues(), &pair.at(B).history(SECOND)[0]["objects"]), (vec![], &Value::from(2)));

    let (directory, backup) = (pair.at(A).directory.clone(), pair.0.scratch.path().join("backup"));
    pair.0.nodes[A].kill();
    copy_directory(&directory, &backup);
    pair.0.nodes[A].start();
    pair.decide(&["correct", "2.25.1", "--name", TWO[0]]).success();
    pair.0.nodes[A].kill();
    put_back(&backup.join("archive"), &directory.join("archive"));
    pair.0.nodes[A].start();
    pair.0.settle();
    pair.decide(&["correct", "2.25.1", "--name", TWO[0]]).success();
    assert_eq!(pair.studies(B, SECOND), ["2.25.1"]);

    pair.send(A, &[with(misspelt, "SeriesNumber", 2)]);
    assert_eq!(patient_in(&dicomweb(pair.at(A), "studies?PatientID=A2")), ["A2", TWO[0], "F"]);
    assert_eq!((pair.studies(B, SECOND), pair.issues()), (vec!["2.25.1".to_owned()], vec!["conflict".to_owned()]));
    pair.decide(&["correct", "2.25.1", "--name", TWO[0]]).success();
    pair.allow(SECOND);
    pair.fetch("2.25.1", SECOND).success().says("3 objects");
}
