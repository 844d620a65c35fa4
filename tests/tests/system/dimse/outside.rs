//! What orders give a device: the modality worklist, and a list of the patient's studies at other sites.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, Client, Federation, Node, Role, Scratch, Seat, free_port, objects, python};

use super::{CLINIC, Workstation, append_config, client, request, values, with};
use crate::devices::{audited, refused};
use crate::send_to_pacs::{PATIENT, link};

const OUTSIDE: &str = "2.25.1";

/// An order's sender, clinician, patient ID, patient name, modality, station and start.
type Order = [&'static str; 7];

const ORDERS: [Order; 3] = [
    ["HIS", "li.wei", "B-7", "张^试一", "CT", "CT01", "20260101230000"],
    ["HIS", "li.wei", "B-8", "李^试二", "MR", "", "20260102090000"],
    ["CIS", "zhao", "R-1", "赵^试三", "CT", "", "20260101230000"],
];

fn place_orders(scratch: &Scratch, port: u16, orders: &[Order]) {
    let file = |[sender, clinician, id, name, modality, station, start]: &Order| {
        let text = format!(
            "MSH|^~\\&|{sender}|H|TESSERA|H|20260101080000||ORM^O01|{id}|P|2.3.1\nPID|||{id}||{name}||19500101|M\n\
             ORC|NW|PL{id}||||||||||{clinician}^测^试\n\
             OBR|1|PL{id}||X1^胸部平扫^L||||||||||||||ACC{id}|||{station}|||{modality}|||^^^{start}\n"
        );
        scratch.file(&format!("{id}.hl7"), text).display().to_string()
    };
    let arguments = [port.to_string(), "utf-8".to_owned()].into_iter().chain(orders.iter().map(file));
    let acks = python("hl7_send.py", &Vec::from_iter(arguments)).success().json_lines();
    assert_eq!(Vec::from_iter(acks.iter().map(|ack| &ack["code"])), vec!["AA"; orders.len()]);
}

/// The patient is A-100 at A, with [`OUTSIDE`], and B-7 at B, where A-100 is somebody else. Returns B's HL7 port too.
fn hospitals() -> (Federation, u16) {
    let (scratch, port) = (Scratch::new(), free_port());
    let nodes = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)].map(|seat| Node::init(&scratch, seat));
    append_config(&nodes[B], &format!("{CLINIC}\n[hl7]\nlisten = '127.0.0.1:{port}'"));
    let senders = [("HIS", "hospital-b", "SITEB"), ("RIS", "hospital-b", "RIS"), ("CIS", "clinic", "RIS")];
    for (name, site, issuer) in senders {
        let sender = format!("application = '{name}'\naddress = '127.0.0.1'\nsite = '{site}'\nissuer = '{issuer}'");
        append_config(&nodes[B], &format!("[[hl7.sender]]\n{sender}"));
    }
    let federation = Federation::of(scratch, nodes.into(), &[]);
    let image = |study: &str, id: &str| {
        let patient = json!({"PatientName": "张试一", "PatientSex": "M", "PatientBirthDate": "19500101"});
        with(patient, json!({"StudyInstanceUID": study, "PatientID": id, "StudyDescription": "胸部"}))
    };
    let images = [image(OUTSIDE, "A-100"), image("2.25.2", "B-7"), image("2.25.3", "A-100")];
    for (sample, node) in objects(&federation.scratch.folder("in"), &images).iter().zip([A, B, B]) {
        federation.nodes[node].send(&[&sample.file]);
    }
    link(&federation.nodes[A], &federation.scratch, "A-100");
    link(&federation.nodes[B], &federation.scratch, "B-7");
    federation.settle();
    (federation, port)
}

fn studies_of(patient_id: &str) -> Value {
    request("find", "STUDY", json!({"PatientID": patient_id, "PatientName": "", "StudyDescription": ""}))
}

fn retrieval(operation: &str) -> Value {
    request(operation, "STUDY", json!({"StudyInstanceUID": OUTSIDE, "PatientID": "B-7"}))
}

#[test]
fn a_device_sees_another_sites_study_under_an_order_and_gets_it_once_a_user_has_fetched_it() {
    let (federation, port) = hospitals();
    let (node, scratch) = (&federation.nodes[B], &federation.scratch);
    let device = Workstation::register(node);
    let clinician = Client::new_user(node, "li.wei", &["--role", "physician"]);
    Client::new_user(node, "zhao", &["--role", "physician", "--site", "clinic"]);
    assert_eq!(values(&device.perform([studies_of("B-7")])[0], "StudyInstanceUID"), ["2.25.2"]);

    place_orders(scratch, port, &ORDERS);
    check_worklist(node, &device);
    check_untidy_order(node, scratch, port);
    let [listed, wildcard] = device.perform([studies_of("B-7"), studies_of("B-7*")]);
    assert_eq!(values(&wildcard, "StudyInstanceUID"), ["2.25.2"]);
    let expected = json!({
        "StudyInstanceUID": OUTSIDE, "PatientID": "B-7", "PatientName": "张试一", "StudyDescription": "",
        "InstanceAvailability": "OFFLINE", "QueryRetrieveLevel": "STUDY", "RetrieveAETitle": "TESSERA",
        "SpecificCharacterSet": "ISO_IR 192",
    });
    assert_eq!([&listed["status"], &listed["pending"][1]["data"]], [&json!("0000"), &expected], "{listed}");
    place_orders(scratch, port, &[["RIS", "li.wei", "R-1", "张^试一", "CT", "", "20260101230000"]]);
    check_sender_issuer(&federation, &device);
    check_encounter_copy(&federation, &clinician, &device);

    federation.allow(A, B, PATIENT);
    let [moved] = device.perform([retrieval("move")]);
    assert_eq!(json!([moved["status"], moved["received"]]), json!(["A702", []]), "consent alone fetches nothing");
    node.run(&["fetch", OUTSIDE, "--id", PATIENT, "--purpose", "treatment", "--user", "li.wei"]).success();
    merge_an_earlier_id(&federation, port);
    check_working_copy(&device);
    let consents = node.ask(&["consent", "list", "--id", PATIENT]);
    node.run(&["consent", "revoke", consents[0]["consent"].as_str().expect("a consent")]).success();
    let [all, got] = device.perform([request("find", "STUDY", json!({})), retrieval("get")]);
    assert_eq!(values(&all, "StudyInstanceUID"), ["2.25.2", "2.25.3"]);
    assert_eq!(json!([got["status"], got["received"]]), json!(["A702", []]));
    check_hidden_copy(&federation, &clinician, &device);

    let officer = Client::new_user(node, "officer", &["--role", "privacy-officer"]);
    assert!(refused(&officer, "B-7").contains(&"AE WS".to_owned()));
    assert_eq!(audited(&officer, "export"), ["C-MOVE to WS, 1 objects", "C-GET, 1 objects"]);
    let trail = officer.post("/api/v1/audit/search", &json!({"user": "li.wei"})).json();
    assert!(trail["items"].as_array().is_some_and(|items| items.iter().any(|it| it["action"] == "search")), "{trail}");
}

/// The patient is also R-1 of B's issuer RIS. The clinic's R-1 of an issuer with that name is somebody else.
fn check_sender_issuer(federation: &Federation, device: &Workstation) {
    let (node, number) = (&federation.nodes[B], PATIENT.trim_start_matches("resident:"));
    let file = federation.scratch.file("ris.csv", format!("RIS,R-1,resident,{number}\n"));
    node.run(&["crosswalk", &file.display().to_string()]).success();
    node.run(&["ae", "add", "THEIRS", "--address", "127.0.0.1", "--allow", "find", "--site", "clinic"]).success();
    federation.settle();
    let [ours, theirs] = device.perform([studies_of("R-1"), with(studies_of("R-1"), json!({"ae": "THEIRS"}))]);
    assert_eq!(values(&ours, "StudyInstanceUID"), [OUTSIDE], "{ours}");
    assert_eq!(values(&ours, "PatientName"), ["张^试一"], "without a local study, the order names the patient");
    assert_eq!(json!([theirs["status"], theirs["pending"]]), json!(["0000", []]));
}

/// The patient was also B-6, which devices must no longer get.
fn merge_an_earlier_id(federation: &Federation, port: u16) {
    link(&federation.nodes[B], &federation.scratch, "B-6");
    let merge =
        "MSH|^~\\&|HIS|H|TESSERA|H|20260101090000||ADT^A40|M1|P|2.3.1\nPID|||B-7||张^试一||19500101|M\nMRG|B-6\n";
    let file = federation.scratch.file("merge.hl7", merge).display().to_string();
    assert_eq!(python("hl7_send.py", &[&port.to_string(), "utf-8", &file]).success().json_lines()[0]["code"], "AA");
}

fn check_working_copy(device: &Workstation) {
    let series = request("find", "SERIES", json!({"StudyInstanceUID": OUTSIDE, "PatientID": ""}));
    let [listed, namesake, series, sent @ ..] =
        device.perform([studies_of("B-7"), studies_of("A-100"), series, retrieval("move"), retrieval("get")]);
    assert_eq!(values(&listed, "StudyInstanceUID"), [OUTSIDE, "2.25.2"]);
    assert_eq!([values(&listed, "InstanceAvailability"), values(&listed, "PatientID")], [["ONLINE"; 2], ["B-7"; 2]]);
    assert_eq!([values(&namesake, "StudyInstanceUID"), values(&series, "PatientID")], [["2.25.3"], ["B-7"]]);
    for answer in sent {
        let object = &answer["received"][0];
        let previous = &object["OriginalAttributesSequence"][0]["ModifiedAttributesSequence"][0];
        assert_eq!([&answer["status"], &object["PatientID"], &previous["PatientID"]], ["0000", "B-7", "A-100"]);
        assert!(object["ImageComments"].as_str().is_some_and(|it| it.starts_with("GX ")), "{object}");
    }
}

/// The clinician fetches the study, and the device still cannot retrieve it. Returns what the device finds.
fn fetch_for_one_user(federation: &Federation, clinician: &Client, device: &Workstation) -> Value {
    federation.settle();
    let fetch = json!({"study": OUTSIDE, "patient": PATIENT, "purpose": "treatment", "holder": "hospital-a"});
    let fetched = clinician.post("/api/v1/fetches", &fetch);
    assert_eq!(fetched.status, 204, "{}", fetched.text);
    let [listed, got] = device.perform([studies_of("B-7"), retrieval("get")]);
    assert_eq!(json!([got["status"], got["received"]]), json!(["A702", []]));
    listed
}

fn check_encounter_copy(federation: &Federation, clinician: &Client, device: &Workstation) {
    let (holder, node) = (&federation.nodes[A], &federation.nodes[B]);
    let proposed = node.run(&["policy", "set", "--encounter-access", "true"]).success().stdout;
    federation.settle();
    holder.run(&["policy", "approve", proposed.split_whitespace().last().expect("an ID")]).success();
    let opened = clinician.post("/api/v1/encounters", &json!({"patient": PATIENT, "notice_given": true})).json();
    let listed = fetch_for_one_user(federation, clinician, device);
    assert_eq!(values(&listed, "InstanceAvailability"), ["OFFLINE", "ONLINE"]);
    assert_eq!(values(&listed, "StudyDescription"), ["", "胸部"]);
    let [probed] = device.perform([request("find", "STUDY", json!({"PatientID": "B-7", "StudyDescription": "??"}))]);
    assert_eq!(values(&probed, "StudyInstanceUID"), ["2.25.2"], "the copy's description is not matched either");
    assert_eq!(probed["status"], "0000", "after a warning, Orthanc would discard the own match too");
    node.run(&["encounter", "close", opened["id"].as_str().expect("an ID")]).success();
}

fn check_hidden_copy(federation: &Federation, clinician: &Client, device: &Workstation) {
    let holder = &federation.nodes[A];
    holder.run(&["sensitive", "set", OUTSIDE, "--visibility", "hidden", "--reason", "asked"]).success();
    let form = ["consent", "grant", "--id", PATIENT, "--to-site", "hospital-b", "--study", OUTSIDE, "--form", "F-7"];
    holder.run(&form).success();
    assert_eq!(values(&fetch_for_one_user(federation, clinician, device), "StudyInstanceUID"), ["2.25.2"]);
}

fn check_worklist(node: &Node, device: &Workstation) {
    let find = |keys, step: Value| {
        let keys = with(json!({"PatientID": "", "ScheduledProcedureStepSequence": [step]}), keys);
        json!({"do": "find", "model": "worklist", "keys": keys})
    };
    let night =
        json!({"ScheduledProcedureStepStartDate": "20260101-20260102", "ScheduledProcedureStepStartTime": "2200-0600"});
    let table = [
        (find(json!({"RequestedProcedureCodeSequence": [], "SpecificCharacterSet": "GB18030"}), json!({})), "B-7 B-8"),
        (find(json!({}), json!({"Modality": "CT"})), "B-7"),
        (find(json!({}), json!({"ScheduledStationAETitle": "WS"})), "B-8"),
        (find(json!({}), night), "B-7"),
        (find(json!({"PatientName": "李*", "SpecificCharacterSet": "GB18030"}), json!({})), "B-8"),
        (find(json!({"AccessionNumber": "NONE"}), json!({})), ""),
    ];
    let answers = device.perform_all(&table.each_ref().map(|(step, _)| step.clone()));
    for ((step, expected), answer) in table.iter().zip(&answers) {
        assert_eq!(
            json!([answer["status"], values(answer, "PatientID").join(" ")]),
            json!(["0000", expected]),
            "{step}"
        );
    }
    let first = &answers[0]["pending"][0]["data"];
    let code = json!([{"CodeValue": "X1", "CodingSchemeDesignator": "L", "CodeMeaning": "胸部平扫"}]);
    assert_eq!([&first["RequestedProcedureCodeSequence"], &first["SpecificCharacterSet"]], [&code, &json!("GB18030")]);
    assert_eq!(first["ScheduledProcedureStepSequence"][0]["ScheduledStationAETitle"], "CT01");
    let found = client(
        "findscu",
        node.dicom,
        "-W -k 0009,0010=X -k AccessionNumber -k ScheduledProcedureStepSequence[0].Modality=MR",
    );
    found.success().says("[ACCB-8]").says("1 (Pending)").says("Final Find Response (Success)");
}

/// An order with a long number, two stations and a start in UTC.
fn check_untidy_order(node: &Node, scratch: &Scratch, port: u16) {
    place_orders(scratch, port, &[["HIS", "", "B-20260105000004711", "王^试四", "DR", "DR1~DR2", "202601050130+0000"]]);
    let keys = ["Modality=CR", "ScheduledStationAETitle=DR2", "ScheduledProcedureStepStartTime"];
    let keys = keys.map(|key| format!("-k ScheduledProcedureStepSequence[0].{key}")).join(" ");
    let found = client("findscu", node.dicom, &format!("-W -k AccessionNumber=????????00004711 {keys}"));
    found.success().says("[093000]").says("DR1\\DR2");
}
