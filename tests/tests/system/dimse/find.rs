//! C-FIND: matching, character sets, who may ask, and results of any size.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, dcmtk, objects, tessera_program};

use super::{Workstation, client, node_with_two_sites, request, values, with, words};

/// More than a page, a batch, or what the sockets can buffer.
const MANY: usize = 30_000;

fn store_studies(node: &Node, scratch: &Scratch) {
    let wang = json!({"PatientID": "P1", "PatientName": "Wang^XiaoDong=王^小东", "SpecificCharacterSet": "GB18030"});
    let first = with(wang.clone(), json!({"StudyInstanceUID": "2.25.1", "AccessionNumber": "A1", "Modality": "CT"}));
    let first = with(first, json!({"StudyDate": "20260705", "StudyTime": "230000"}));
    let all = [
        first.clone(),
        with(first.clone(), json!({"InstanceNumber": 2})),
        with(first, json!({"SeriesNumber": 2, "Modality": "MR", "AccessionNumber": "", "PatientName": ""})),
        with(wang, json!({"StudyInstanceUID": "2.25.2", "StudyDate": "20260706", "StudyTime": "090000"})),
        json!({"StudyInstanceUID": "2.25.3", "PatientID": "P2", "PatientName": "李喆"}),
        json!({"StudyInstanceUID": "2.25.4", "PatientID": "P1", "PatientName": "Clinic^Patient"}),
    ];
    let files: Vec<_> = objects(&scratch.folder("in"), &all).into_iter().map(|it| it.file).collect();
    node.send(&files[..5]);
    let port = node.dicom.to_string();
    dcmtk("storescu", &["-aec", "CLINIC", "127.0.0.1", &port, &files[5].display().to_string()]).success();
}

#[test]
fn a_registered_device_finds_its_own_sites_studies() {
    let scratch = Scratch::new();
    let mut node = node_with_two_sites(&scratch);
    node.start();
    store_studies(&node, &scratch);
    let device = Workstation::register(&node);
    node.run(&words("ae add THEIRS --address 127.0.0.1 --allow find --site clinic")).success();
    node.run(&words("ae add CT --address 127.0.0.1 --allow store,get")).success();
    check_matching(&device);
    check_responses(&device);
    check_keys_from_above(&device);
    let found =
        client("findscu", node.dicom, "-P -k QueryRetrieveLevel=PATIENT -k PatientID=P? -k 0020,1200").success();
    found.says("(0020,1200) IS [2 ]").says("Find Response: 2 (Pending)").says("Final Find Response (Success)");

    let officer = Client::new_user(&node, "officer", &["--role", "privacy-officer"]);
    let trail = officer.post("/api/v1/audit/search", &json!({"user": "AE WS"})).json();
    let is_search = |it: &Value| it["action"] == "search" && it["detail"].as_str().is_some_and(|it| it.contains("=P?"));
    assert!(trail["items"].as_array().is_some_and(|items| items.iter().any(is_search)), "{trail}");
    let trail = officer.post("/api/v1/audit/search", &json!({"user": "AE WS", "patient": "P2"})).text;
    assert!(trail.contains(r#""action":"listed""#), "{trail}");

    let remove = json!([tessera_program(), "ae", "remove", "WS", "--dir", node.directory]);
    let all = |more| with(request("find", "STUDY", json!({})), more);
    let refused =
        [json!({"ae": "NOBODY"}), json!({"from": "127.0.0.2"}), json!({"ae": "CT"}), json!({"first": remove})];
    let answers = device.perform(refused.map(all));
    assert_eq!(answers.each_ref().map(|it| &it["status"]), ["rejected", "rejected", "rejected", "0124"]);
    assert_eq!(answers[3]["pending"], json!([]));
}

fn check_matching(device: &Workstation) {
    let study = |keys| request("find", "STUDY", keys);
    let night = || study(json!({"StudyDate": "20260705-20260706", "StudyTime": "0800-1000"}));
    let named = |name: &str, set: &str| study(json!({"PatientName": name, "SpecificCharacterSet": set}));
    let within = |level, keys| request("find", level, with(keys, json!({"StudyInstanceUID": "2.25.1"})));
    let table = [
        (study(json!({})), "0000", "2.25.1 2.25.2 2.25.3"),
        (with(study(json!({})), json!({"ae": "THEIRS"})), "0000", "2.25.4"),
        (study(json!({"PatientID": "P1"})), "0000", "2.25.1 2.25.2"),
        (study(json!({"StudyInstanceUID": "2.25.3\\2.25.4\\2.25.1"})), "0000", "2.25.1 2.25.3"),
        (study(json!({"AccessionNumber": "A?", "ModalitiesInStudy": "MR"})), "0000", "2.25.1"),
        (study(json!({"PatientName": "wang*"})), "0000", "2.25.1 2.25.2"),
        (named("王小东", "GB18030"), "0000", "2.25.1 2.25.2"),
        (named("李*", "ISO_IR 192"), "0000", "2.25.3"),
        (with(study(json!({"PatientName": "李喆"})), json!({"encoding": "gbk"})), "0000", "2.25.3"),
        (night(), "0000", "2.25.2"),
        (with(night(), json!({"combined": true})), "0000", "2.25.1 2.25.2"),
        (study(json!({"StudyDate": "yesterday"})), "A900", ""),
        (request("find", "PATIENT", json!({"PatientName": "*"})), "0000", "P1 P2"),
        (with(request("find", "PATIENT", json!({})), json!({"model": "study"})), "A900", ""),
        (request("find", "FRAME", json!({})), "A900", ""),
        (study(json!({"StudyInstanceUID": "2.25.*"})), "A900", ""),
        (within("SERIES", json!({"SeriesNumber": "02"})), "0000", "2.25.1.2"),
        (request("find", "IMAGE", json!({"StudyInstanceUID": "2.25.2\\2.25.4"})), "0000", "2.25.2.1.1"),
        (within("SERIES", json!({})), "0000", "2.25.1.1 2.25.1.2"),
        (with(within("SERIES", json!({"PatientID": "P2"})), json!({"model": "patient"})), "0000", ""),
        (with(within("SERIES", json!({})), json!({"ae": "THEIRS"})), "0000", ""),
        (request("find", "SERIES", json!({"Modality": "MR"})), "0000", "2.25.1.2"),
        (within("IMAGE", json!({"SeriesInstanceUID": "2.25.1.1"})), "0000", "2.25.1.1.1 2.25.1.1.2"),
    ];
    let answers = device.perform_all(&table.each_ref().map(|(step, ..)| step.clone()));
    for ((step, status, expected), answer) in table.iter().zip(answers) {
        let key = match step["keys"]["QueryRetrieveLevel"].as_str() {
            Some("PATIENT") => "PatientID",
            Some("SERIES") => "SeriesInstanceUID",
            Some("IMAGE") => "SOPInstanceUID",
            _ => "StudyInstanceUID",
        };
        assert_eq!(
            (answer["status"].as_str(), values(&answer, key).join(" ")),
            (Some(*status), expected.to_string()),
            "{step}"
        );
    }
}

/// The MR image itself has neither a name nor an accession number.
fn check_keys_from_above(device: &Workstation) {
    let table = [
        ("PatientName", "Wang^XiaoDong=王^小东"),
        ("NumberOfPatientRelatedStudies", "2"),
        ("NumberOfPatientRelatedSeries", "3"),
        ("NumberOfPatientRelatedInstances", "4"),
        ("AccessionNumber", "A1"),
        ("ModalitiesInStudy", "CT\\MR"),
        ("NumberOfStudyRelatedSeries", "2"),
        ("NumberOfStudyRelatedInstances", "3"),
        ("NumberOfSeriesRelatedInstances", "1"),
    ];
    let levels =
        [("PATIENT", "", 4), ("STUDY", "", 8), ("SERIES", "", 9), ("SERIES", "2.25.1", 9), ("IMAGE", "2.25.1", 9)];
    let steps = levels.map(|(level, study, _)| {
        let keys = json!({"StudyInstanceUID": study, "Modality": "MR", "InstanceAvailability": "OFFLINE"});
        request("find", level, with(table.iter().map(|it| (it.0, "")).collect(), keys))
    });
    for ((level, _, count), answer) in levels.into_iter().zip(device.perform(steps)) {
        assert_eq!(answer["pending"][0]["status"], "FF01", "{answer}");
        for (at, (key, value)) in table.into_iter().enumerate() {
            assert_eq!(values(&answer, key), [if at < count { value } else { "" }], "{level} {key}");
        }
    }
}

fn check_responses(device: &Workstation) {
    let named = |id: &str, set: &str| {
        request("find", "PATIENT", json!({"PatientID": id, "PatientName": "", "SpecificCharacterSet": set}))
    };
    let keys = json!({
        "AccessionNumber": "A1", "ModalitiesInStudy": "", "NumberOfStudyRelatedInstances": "", "Occupation": "cook",
        "ProcedureCodeSequence": [],
    });
    let [gbk, too_small, study] =
        device.perform([named("P2", "GBK"), named("P2", "ISO 2022 IR 58"), request("find", "STUDY", keys)]);
    for (answer, set) in [(gbk, "GBK"), (too_small, "ISO_IR 192")] {
        assert_eq!([values(&answer, "PatientName"), values(&answer, "SpecificCharacterSet")], [["李喆"], [set]]);
    }
    let expected = json!({
        "AccessionNumber": "A1", "ModalitiesInStudy": "CT\\MR", "NumberOfStudyRelatedInstances": "3", "Occupation": "",
        "ProcedureCodeSequence": [], "QueryRetrieveLevel": "STUDY", "StudyInstanceUID": "2.25.1",
        "RetrieveAETitle": "TESSERA", "InstanceAvailability": "ONLINE",
    });
    assert_eq!([&study["pending"][0]["status"], &study["pending"][0]["data"]], [&json!("FF01"), &expected]);
}

#[test]
fn a_large_result_is_complete_unless_it_is_cancelled() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.run(&["bench", "fill", "--studies", &MANY.to_string()]).success();
    node.start();
    Workstation::register(&node);
    let find = |options| {
        let found =
            client("findscu", node.dicom, &format!("-S --hide-responses -k 0008,0052=STUDY {options}")).success();
        (found.stderr.matches("(Pending)").count(), found.stderr.lines().rev().take(3).collect::<String>())
    };
    let (count, end) = find("");
    assert!(count == MANY && end.contains("Final Find Response (Success)"), "{count} {end}");
    let (count, end) = find("--cancel 1");
    assert!(count < MANY && end.contains("Final Find Response (Cancel"), "{count} {end}");
}
