//! Harvesting a PACS, and fetching its studies at another hospital. Orthanc is the PACS of both.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, Client, Federation, Node, Orthanc, Outcome, Process, Role, START_DEADLINE, Scratch, Seat,
    WORK_DEADLINE, copy_directory, entries_of, free_port, objects, put_back, python_program, tests_folder, wait_until,
    warns,
};

use crate::send_to_pacs::{PATIENT, link};

const STUDY: &str = "2.25.1";
const REQUESTER: usize = 0;
/// It is not in the core, so that its directory can be restored.
const HOLDER: usize = 1;

/// An image of the patient who is linked to [`PATIENT`], with some attributes replaced.
fn image(study: u32, changes: Value) -> Value {
    let mut image = json!({
        "StudyInstanceUID": format!("2.25.{study}"), "PatientID": "A-100", "PatientName": "张试一", "PatientSex": "M",
        "PatientBirthDate": "19500101", "SpecificCharacterSet": "GB18030", "Modality": "CT",
        "BodyPartExamined": "CHEST", "StudyDate": format!("{}0601", 2000 + study % 20),
    });
    changes.as_object().expect("attributes").iter().for_each(|(key, value)| image[key] = value.clone());
    image
}

fn files(scratch: &Scratch, images: &[Value]) -> Vec<PathBuf> {
    objects(&scratch.folder("pacs"), images).into_iter().map(|sample| sample.file).collect()
}

fn hospitals() -> Federation {
    let federation = Federation::found(
        &[Seat::new("hospital-b", "SITEB", Role::Core), Seat::new("hospital-a", "SITEA", Role::Member)],
        &[],
    );
    link(&federation.nodes[HOLDER], &federation.scratch, "A-100");
    federation
}

fn run(node: &Node, line: &str) -> Outcome {
    node.run(&line.split(' ').collect::<Vec<_>>())
}

fn fetch(node: &Node, study: &str) -> Outcome {
    run(node, &format!("fetch {study} --id {PATIENT} --purpose treatment"))
}

/// A C-FIND from the device PACS.
fn find(node: &Node, options: &str) -> Outcome {
    let line = format!("-d -aet PACS -aec TESSERA {options} 127.0.0.1 {}", node.dicom);
    tessera_tests::dcmtk("findscu", &line.split(' ').collect::<Vec<_>>())
}

fn harvest(node: &Node) -> Value {
    node.ask(&["harvest", "status"])[0].clone()
}

/// The objects that the history states for each study that it shows.
fn shown(node: &Node) -> Value {
    let studies = node.history(PATIENT).into_iter().filter(|it| it["study_uid"] != "");
    studies.map(|it| (it["study_uid"].as_str().expect("a UID").to_owned(), it["objects"].clone())).collect()
}

#[test]
fn a_study_in_one_pacs_is_found_fetched_and_sent_to_another() {
    let mut federation = hospitals();
    let mut pacs =
        Orthanc::start("PACS", &[("TESSERA", federation.nodes[HOLDER].dicom)], json!({"LimitFindInstances": 2}));
    let first = (1..=4).map(|number| image(1, json!({"InstanceNumber": number, "SeriesNumber": number % 2 + 1})));
    let others = [
        image(2, json!({})),
        image(3, json!({"SeriesDescription": "HIV 随访"})),
        // Only the image shows that this one is sensitive.
        image(4, json!({"SeriesDescription": "平扫"})),
        image(4, json!({"SeriesNumber": 2, "SeriesDescription": "平扫"})),
        image(5, json!({})),
        image(5, json!({"SeriesNumber": 2, "Modality": "SR"})),
        image(6, json!({"ImageComments": "GX 测试医院 1"})),
        // The node gets only the last of these from a device.
        image(7, json!({"SeriesNumber": 2})),
        image(7, json!({})),
    ];
    let files = files(&federation.scratch, &first.chain(others).collect::<Vec<_>>());
    pacs.load(&files);
    let [requester, holder] = &federation.nodes[..] else { panic!("two nodes") };
    holder.send(&files[files.len() - 1..]);
    federation.settle();
    run(holder, "sensitive add-rule hiv --description hiv --visibility hidden").success();
    run(holder, "harvest start PACS").exits_with(1).says("PACS");
    run(holder, &format!("ae add PACS --address {} --allow store,find", pacs.address())).success();
    run(holder, "harvest start PACS --hours 6").exits_with(1).says("such as 20-6");
    run(holder, "harvest start PACS --rate 1000 --wait")
        .success()
        .says("5 studies indexed")
        .says("1 studies already held here, 1 from other");
    federation.settle();
    assert_eq!(shown(requester), json!({STUDY: 4, "2.25.2": 1, "2.25.4": 2, "2.25.5": 2, "2.25.7": 2}));
    search_without_retrieving(&federation, &pacs);

    fetch(requester, STUDY).exits_with(1).says("refused by");
    assert_eq!(holder.status().expect("a status")["objects"], 2, "a refused request retrieves nothing");
    federation.allow(HOLDER, REQUESTER, PATIENT);
    pacs.stop();
    fetch(requester, STUDY).exits_with(1).says("PACS is unreachable").says("retry later");
    assert_eq!(Client::anonymous(holder).get(&format!("/dicom-web/studies/{STUDY}/metadata")).status, 503);
    assert!(warns(&holder.status().expect("a status"), "cannot reach PACS"));
    pacs.restart();

    let theirs = Orthanc::start("PACSB", &[("TESSERA", requester.dicom)], json!({}));
    link(requester, &federation.scratch, "B-7");
    run(requester, &format!("ae add PACSB --address {} --allow store", theirs.address())).success();
    fetch(requester, STUDY).success().says("4 objects").says("all verified");
    run(requester, &format!("send {STUDY} --to PACSB --id {PATIENT}")).success();
    assert_eq!(Vec::from_iter(theirs.tags(STUDY).iter().map(|tags| tags["PatientID"].clone())), ["B-7"; 4]);
    run(requester, "harvest start PACSB --rate 1000 --wait").success().says("0 studies indexed").says("1 from other");

    follow_changes(&federation, &pacs);
    restore_and_fetch(&mut federation);
}

/// QIDO, C-FIND and FHIR show what the PACS lists, and say what it does not.
fn search_without_retrieving(federation: &Federation, pacs: &Orthanc) {
    let [theirs, ours] = [REQUESTER, HOLDER].map(|node| Client::anonymous(&federation.nodes[node]));
    let listed = ours.get(&format!("/dicom-web/studies?StudyInstanceUID={STUDY}")).json();
    assert_eq!([&listed[0]["00201206"]["Value"][0], &listed[0]["00201208"]["Value"][0]], [2, 4]);
    assert_eq!(ours.get(&format!("/dicom-web/studies/{STUDY}/series")).json()[1]["00201209"]["Value"][0], 2);
    let mut curl = Command::new("curl");
    curl.args(["-si", &federation.nodes[HOLDER].url(&format!("/dicom-web/instances?StudyInstanceUID={STUDY}"))]);
    tessera_tests::run(curl).success().says("still in the PACS");

    let query = json!({"Level": "Study", "Query": {"PatientName": "张*", "StudyInstanceUID": STUDY}});
    let query = pacs.rest().post("/modalities/TESSERA/query", &query).json();
    let found = pacs.rest().get(&format!("{}/answers?expand&simplify", query["Path"].as_str().expect("a path"))).json();
    assert_eq!([&found[0]["PatientName"], &found[0]["InstanceAvailability"]], ["张试一", "NEARLINE"]);

    let number = PATIENT.trim_start_matches("resident:");
    let reports = format!("/fhir/DiagnosticReport?patient.identifier=urn:oid:2.16.156.10011.1.3%7C{number}");
    assert_eq!(ours.get(&reports).json()["entry"][0]["resource"]["id"], "2.25.5");
    let remote = theirs.get(&reports);
    assert!(remote.json()["total"].is_null() && remote.text.contains("may have a report too"), "{}", remote.text);
}

/// Studies grow, arrive late, are corrected and are erased.
fn follow_changes(federation: &Federation, pacs: &Orthanc) {
    let [requester, holder] = &federation.nodes[..] else { panic!("two nodes") };
    run(holder, "erase 2.25.5 --reason 误传").success();
    pacs.delete("2.25.4");
    let more = [1, 2, 5].map(|study| image(study, json!({"SeriesNumber": 9})));
    let changed =
        [image(8, json!({"StudyDate": "19980101"})), image(4, json!({"PatientID": "A-200", "PatientName": "李试二"}))];
    pacs.load(&files(&federation.scratch, &[&more[..], &changed].concat()));
    run(holder, "harvest rescan PACS --wait").success();
    federation.settle();
    assert_eq!(shown(requester), json!({STUDY: 5, "2.25.2": 2, "2.25.7": 2, "2.25.8": 1}));
    run(holder, "identity move 2.25.8 --patient-id A-300 --reason 选错患者").success().says("1 objects now belong to");
    federation.settle();
    assert_eq!(shown(requester), json!({STUDY: 5, "2.25.2": 2, "2.25.7": 2}));
}

/// The restored holder has lost a study's pinning, which the ledger has.
fn restore_and_fetch(federation: &mut Federation) {
    let (copy, directory) = (federation.scratch.path().join("copy"), federation.nodes[HOLDER].directory.clone());
    let report = federation.scratch.file("report.txt", "未见异常").display().to_string();
    federation.nodes[HOLDER].run(&["report", "attach", "--study", "2.25.2", &report]).success();
    federation.settle();
    for is_restored in [false, true] {
        let holder = &mut federation.nodes[HOLDER];
        holder.kill();
        if is_restored {
            put_back(&copy, &directory)
        } else {
            copy_directory(&directory, &copy)
        };
        holder.start();
        if is_restored {
            holder.await_status("the rollback is noticed", |status| warns(status, "restrictions confirm"));
            holder.run(&["restrictions", "confirm", "--reason", "asked the desk"]).success();
        }
        federation.settle();
        assert_eq!(harvest(&federation.nodes[HOLDER])["declared"], 4);
        fetch(&federation.nodes[REQUESTER], "2.25.2").success().says("3 objects");
        federation.settle();
    }
    assert!(!warns(&federation.nodes[HOLDER].status().expect("a status"), "are missing"));
}

#[test]
fn a_capped_pacs_is_listed_completely_across_restarts() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let mut pacs = Orthanc::start("PACS", &[("TESSERA", node.dicom)], json!({"LimitFindResults": 4}));
    let study = |number: u32| {
        let (date, time) = match number {
            1..=8 => (json!("20240229"), json!(format!("08{number:02}00.5"))),
            9..=16 => (json!("20240229"), json!("120000")),
            17..=22 => (json!("20240229"), Value::Null),
            23..=28 => (Value::Null, Value::Null),
            _ => (json!(format!("{}1231", 1990 + number)), json!("235959")),
        };
        image(number, json!({"PatientID": format!("P{number}"), "StudyDate": date, "StudyTime": time}))
    };
    pacs.load(&files(&scratch, &(1..=34).map(study).collect::<Vec<_>>()));
    run(&node, &format!("ae add PACS --address {}", pacs.address())).success();
    run(&node, "harvest start PACS --rate 10 --poll-seconds 1").success();
    wait_until("the first studies", WORK_DEADLINE, || (harvest(&node)["declared"].as_u64() > Some(3)).then_some(()));
    run(&node, "harvest pause PACS").success().says("paused");
    let paused = harvest(&node);
    assert!(paused["declared"].as_u64() < Some(34), "{paused}");
    run(&node, "harvest resume PACS").success();
    pacs.stop();
    node.kill();
    node.start();
    let status = node.await_status("the interruption", |status| warns(status, "harvest of PACS is interrupted"));
    assert!(status["harvests"][0]["queries"].as_u64() >= paused["queries"].as_u64(), "{status}");
    pacs.restart();
    run(&node, "harvest start PACS --rate 1000 --wait").success().says("34 studies indexed, 0 of them pinned");
    let status = node.await_status("their registration", |status| entries_of(status, "study") == 34);
    assert_eq!([&status["studies"], &status["objects"], &status["harvests"][0]["gap_count"]], [34, 0, 0]);

    let today = harvest(&node)["polled_at"].as_str().expect("a time")[..10].replace('-', "");
    pacs.load(&files(&scratch, &[image(40, json!({"StudyDate": today}))]));
    wait_until("today's study", WORK_DEADLINE, || (harvest(&node)["pinned"] == 1).then_some(()));
    // The PACS may not store, so this took a C-GET.
    assert_eq!(node.instances("2.25.40"), ["2.25.40.1.1"]);

    let alike = (50..56).map(|number| image(number, json!({"PatientID": "P1", "StudyDate": null})));
    pacs.load(&files(&scratch, &alike.collect::<Vec<_>>()));
    run(&node, "harvest rescan PACS --wait").success().says("studies without a date or time, like 2.25.");
    assert!(warns(&node.status().expect("a status"), "may not be indexed"));
}

#[test]
fn a_slow_pacs_is_asked_once_and_its_images_are_checked() {
    let federation = hospitals();
    let ([requester, holder], scratch) = (&federation.nodes[..], &federation.scratch) else { panic!("two nodes") };
    let mut images = Vec::from_iter((1..=5).map(|study| image(study, json!({"StudyDescription": "胸部平扫"}))));
    images.push(image(6, json!({"OtherPatientIDs": "A-100", "PatientID": "A-200"})));
    // The PACS lists a series by its first image.
    images.push(image(7, json!({"SeriesDescription": "平扫"})));
    images.push(image(7, json!({"InstanceNumber": 2, "BodyPartExamined": "UTERUS"})));
    files(scratch, &images);
    let (port, gate) = (free_port(), scratch.path().join("gate"));
    let mut command = Command::new(python_program());
    command.arg(tests_folder().join("py/slow_pacs.py")).arg(scratch.folder("pacs")).arg(port.to_string()).arg(&gate);
    let mut pacs = Process::start("slow-pacs", scratch.path(), command);
    pacs.wait_for_log("listening", START_DEADLINE);
    run(holder, "sensitive add-rule 妇科 --body-part UTERUS --visibility hidden").success();
    run(holder, &format!("ae add SLOW --address 127.0.0.1:{port} --allow store")).success();
    run(holder, "harvest start SLOW --rate 1000 --wait").success().says("7 studies indexed");
    federation.settle();
    let own = holder.history(PATIENT).into_iter().find(|it| it["study_uid"] == STUDY).expect("the study");
    assert_eq!([&own["patient_name"], &own["description"]], ["张试一", "胸部平扫"]);
    fetch(requester, "2.25.2").exits_with(1).says("refused by");
    federation.allow(HOLDER, REQUESTER, PATIENT);
    std::thread::scope(|scope| {
        let remote = scope.spawn(|| fetch(requester, STUDY));
        let local =
            scope.spawn(|| Client::anonymous(holder).get(&format!("/dicom-web/studies/{STUDY}/metadata")).status);
        wait_until("a decision to time out", WORK_DEADLINE, || holder.log().contains("still retrieving").then_some(()));
        scratch.file("gate", "");
        remote.join().expect("the fetch").success().says("all verified");
        assert_eq!(local.join().expect("the request"), 200);
    });
    assert_eq!(Vec::from_iter(pacs.log().lines().filter(|line| line.starts_with("retrieving"))), ["retrieving 2.25.1"]);

    for study in ["2.25.6", "2.25.7"] {
        fetch(requester, study).exits_with(1);
    }
    run(holder, "identity move 2.25.6 --patient-id A-200 --reason PACS索引有误")
        .success()
        .says("1 resent objects were added");
    let status = federation.settle();
    assert_eq!([&status[HOLDER]["harvests"][0]["pinned"], &status[REQUESTER]["copies"]], [3, 1]);
    assert_eq!(shown(requester), json!({STUDY: 1, "2.25.2": 1, "2.25.3": 1, "2.25.4": 1, "2.25.5": 1}));
    fetch_by_offer(&federation);
}

/// Studies that the holder names directly: an existence-only one, and one in an emergency.
fn fetch_by_offer(federation: &Federation) {
    let [requester, holder] = &federation.nodes[..] else { panic!("two nodes") };
    run(holder, "sensitive set 2.25.4 --visibility existence-only --reason 患者要求").success();
    federation.settle();
    fetch(requester, "2.25.4").success().says("all verified");
    fetch_in_emergency(requester, "2.25.3");
}

/// Returns the break-glass case.
fn fetch_in_emergency(requester: &Node, study: &str) -> Value {
    let doctor = Client::new_user(requester, "li", &["--role", "physician,administrator"]);
    let second = json!({"name": "nurse", "password": "a long test password"});
    doctor.post("/api/v1/users", &json!({"name": "nurse", "roles": ["nurse"], "password": second["password"]})).json();
    let case = json!({"patient": PATIENT, "holder": "hospital-a", "reason": "车祸昏迷，疑似颅内出血", "second_person": second});
    let case = doctor.post("/api/v1/break-glass", &case).json();
    let fetches = format!("/api/v1/break-glass/{}/fetches", case["id"].as_str().expect("an ID"));
    assert_eq!(doctor.post(&fetches, &json!({"study": study})).status, 204);
    case
}

#[test]
fn corrections_in_the_pacs_reach_other_hospitals() {
    let federation = hospitals();
    let ([requester, holder], scratch) = (&federation.nodes[..], &federation.scratch) else { panic!("two nodes") };
    let mut pacs = Orthanc::start("PACS", &[("TESSERA", holder.dicom)], json!({"LimitFindInstances": 2}));
    let more = (2..=4).map(|number| json!({"InstanceNumber": number})).chain([json!({"SeriesNumber": 2})]);
    let images = (1..=8).map(|study| image(study, json!({}))).chain(more.map(|changes| image(1, changes)));
    pacs.load(&files(scratch, &images.collect::<Vec<_>>()));
    run(holder, &format!("ae add PACS --address {} --allow store,find", pacs.address())).success();
    run(holder, "harvest start PACS --rate 1000 --confirm-hours 0 --wait").success();
    federation.allow(HOLDER, REQUESTER, PATIENT);
    federation.settle();
    fetch(requester, STUDY).success().says("5 objects");
    fetch(requester, "2.25.2").success();

    // Without a rescan: a series and an image are deleted, and a study is refiled under new UIDs.
    let rest = pacs.rest();
    for (level, path, query) in
        [("Series", "series", json!({"SeriesNumber": "2"})), ("Instance", "instances", json!({"InstanceNumber": "4"}))]
    {
        let found = rest.post("/tools/find", &json!({"Level": level, "Query": query})).json();
        rest.send("DELETE", &format!("/{path}/{}", found[0].as_str().expect("an ID")), None).json();
    }
    fetch(requester, STUDY).success().says("3 objects");
    pacs.load(&files(scratch, &[image(9, json!({"PatientID": "A-200"}))]));
    pacs.delete("2.25.2");
    fetch(requester, "2.25.2").exits_with(1).says("refused by");
    assert_eq!(holder.instances("2.25.2").len(), 1, "its image stays");
    assert_eq!(Client::anonymous(holder).get("/dicom-web/studies/2.25.2/arrival").json()["deleted_in_pacs"], true);
    assert!(Client::anonymous(holder).get("/dicom-web/studies?StudyInstanceUID=2.25.2").text.contains("DELETED]"));
    assert!(Client::anonymous(holder).get("/fhir/ImagingStudy/2.25.2").text.contains("DELETED]"));
    for (accept, status) in [("Accept: */*", 200), ("Accept: application/zip", 403)] {
        assert_eq!(Client::anonymous(holder).with_header(accept).get("/dicom-web/studies/2.25.2").status, status);
    }
    assert!(!Client::anonymous(holder).get("/dicom-web/studies?PatientID=A-100").text.contains("2.25.2"));
    // The deleted study is the patient's first in these years.
    find(holder, "-P -k 0008,0052=PATIENT -k PatientID=A-100 -k StudyDate=20020101- -k 0020,1200").says("IS [7 ]");

    pacs.load(&files(scratch, &[image(3, json!({"PatientID": "A-300", "SeriesNumber": 2}))]));
    (4..=8).for_each(|study| pacs.delete(&format!("2.25.{study}")));
    run(holder, "harvest rescan PACS --wait").success().says("withdrawn 1 studies").says("missing   5 studies");
    assert!(warns(&holder.status().expect("a status"), "5 studies have disappeared"));
    run(holder, "identity").success().says("the PACS lists it under SITEA/A-300");
    run(holder, "identity move 2.25.3 --patient-id A-300 --reason 已核对").success();
    run(holder, "harvest withdraw-missing PACS").success().says("withdrawn 6 studies");
    federation.settle();
    assert_eq!(shown(requester), json!({STUDY: 3}));

    // It comes back with corrected attributes.
    pacs.delete(STUDY);
    pacs.load(&files(scratch, &[image(2, json!({"PatientName": "ZHANG^SHIYI", "StudyDescription": "更正"}))]));
    run(holder, "harvest rescan PACS --wait").success();
    federation.settle();
    let own = holder.history(PATIENT).into_iter().find(|it| it["study_uid"] == "2.25.2").expect("the study");
    assert_eq!([&own["patient_name"], &own["description"]], ["ZHANG^SHIYI", "更正"]);
    fetch(requester, "2.25.2").success();

    pacs.stop();
    find(holder, "-S -k 0008,0052=IMAGE -k StudyInstanceUID=2.25.9\\2.25.99").says("0xc000");
    find(holder, "-S -k 0008,0052=IMAGE -k PatientID=A-200").says("0xb000");
    fetch(requester, "2.25.2").exits_with(1).says("has not confirmed");
    let case = fetch_in_emergency(requester, "2.25.2");
    assert_eq!(case["studies"][0]["unconfirmed"], true, "{case}");
    let officer = Client::new_user(holder, "zhao", &["--role", "privacy-officer"]);
    let trail = || officer.post("/api/v1/audit/search", &json!({"patient": PATIENT})).text;
    wait_until("the mark in the audit trail", WORK_DEADLINE, || trail().contains("unconfirmed").then_some(()));
    assert!(trail().contains("pacs_correction"));
}
