//! Sending another hospital's study to Orthanc, and what happens when it comes back.

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Orthanc, Role, Scratch, Seat, WORK_DEADLINE, dcmtk, files_below,
    large_object, objects, wait_until,
};

use crate::devices::{Receiver, audited};

pub const STUDY: &str = "2.25.36";
const NUMBER: &str = "11010119500101005X";
pub const PATIENT: &str = "resident:11010119500101005X";
const IMAGES: usize = 40;

fn image(issuer: &str, patient_id: &str, number: usize) -> Value {
    json!({
        "StudyInstanceUID": STUDY, "InstanceNumber": number, "IssuerOfPatientID": issuer, "PatientID": patient_id,
        "PatientName": "张试一", "PatientSex": "M", "PatientBirthDate": "19500101", "SpecificCharacterSet": "GB18030",
        "Modality": "CT", "BodyPartExamined": "CHEST", "ImageComments": "增强",
    })
}

pub fn link(node: &Node, scratch: &Scratch, patient_id: &str) {
    let file = scratch.file("crosswalk.csv", format!("病人ID,身份证号\n{patient_id},{NUMBER}\n"));
    node.run(&["crosswalk", &file.display().to_string()]).success();
}

/// Hospital A holds [`STUDY`], with one object too large to be buffered. B has a PACS and does not know the patient.
pub fn hospitals() -> (Federation, Orthanc) {
    let federation = Federation::found(&[ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)], &[]);
    let (holder, scratch) = (&federation.nodes[A], &federation.scratch);
    link(holder, scratch, "A-100");
    let folder = scratch.folder("study");
    objects(&folder, &(1..IMAGES).map(|number| image("SITEA", "A-100", number)).collect::<Vec<_>>());
    let large = large_object(&folder.join("large.dcm"), 1, 5, "A-100", "SITEA").file.display().to_string();
    let study = format!("StudyInstanceUID={STUDY}");
    let same_patient = [&study, "PatientName=", "PatientSex=M", "PatientBirthDate=19500101"].map(|it| ["-m", it]);
    dcmtk("dcmodify", &[&["-nb"], same_patient.as_flattened(), &[&large]].concat()).success();
    holder.run(&["import", "--wait", &folder.display().to_string()]).success();
    federation.settle();
    let pacs = Orthanc::start("PACS", &[("TESSERA", federation.nodes[B].dicom)], json!({}));
    (federation, pacs)
}

#[test]
fn an_outside_study_reaches_the_pacs_marked_and_never_becomes_ours() {
    let (federation, pacs) = hospitals();
    let (node, scratch) = (&federation.nodes[B], &federation.scratch);
    node.run(&["ae", "add", "PACS", "--address", &pacs.address(), "--allow", "store"]).success();
    let send = |id: &str, purpose: &str| node.run(&["send", STUDY, "--to", "PACS", "--id", id, "--purpose", purpose]);
    send(PATIENT, "treatment").exits_with(1).says("refused by");
    federation.allow(A, B, PATIENT);
    send(PATIENT, "research").exits_with(1).says("only for treatment");
    send(PATIENT, "treatment").exits_with(1).says("no patient ID at this hospital");
    for patient_id in ["B-7", "B-8"] {
        link(node, scratch, patient_id);
    }
    federation.settle();
    send(PATIENT, "treatment").exits_with(1).says("has 2 patient IDs");
    assert_eq!(pacs.studies(), [""; 0]);

    let doctor = Client::new_user(node, "li.wei", &["--role", "physician"]);
    let request = json!({"study": STUDY, "device": "PACS", "patient": "B-7", "purpose": "treatment"});
    let done = doctor.post("/api/v1/sends", &request).json();
    assert_eq!([&done["sent"], &done["failed"], &done["patient_id"]], [&json!(IMAGES), &json!(0), &json!("B-7")]);
    check_marks(&pacs.tags(STUDY), done["sharing_id"].as_str().expect("a disclosure"));

    let annotation = objects(&scratch.folder("added"), &[image("SITEB", "B-7", 99)]).remove(0);
    pacs.load(&[&annotation.file]);
    assert_eq!(pacs.send(STUDY, "TESSERA").status, 200);
    let quarantine = node.ask(&["quarantine"]);
    let [item] = &quarantine["items"].as_array().expect("items")[..] else { panic!("{quarantine}") };
    assert_eq!(item["sop_instance"], annotation.sop_instance);
    let release = ["quarantine", "release", item["item"].as_str().expect("an ID"), "--reason", "ours"];
    node.run(&release).exits_with(1).says("another hospital's study");
    assert_eq!(node.status().expect("a status")["objects"], 0);

    let slow = revoke_during_a_send(node, scratch);
    assert!(files_below(&slow.folder).len() < IMAGES);
    assert_eq!(doctor.post("/api/v1/sends", &request).status, 403);
    let officer = Client::new_user(node, "officer", &["--role", "privacy-officer"]);
    let exports = audited(&officer, "export");
    assert_eq!(exports[0], format!("to PACS at {}: {IMAGES} objects", pacs.address()));
    assert!(exports.len() == 3 && exports[2].contains("incomplete"), "{exports:?}");
}

fn check_marks(instances: &[Value], sharing_id: &str) {
    assert_eq!(instances.len(), IMAGES);
    let mark = format!("GX 测试医院 (hospital-a) {sharing_id}");
    for tags in instances {
        let is_large = tags["NumberOfFrames"] == "5";
        let original = &tags["OriginalAttributesSequence"][0];
        let previous = &original["ModifiedAttributesSequence"][0];
        for (found, expected) in [
            (&tags["PatientID"], "B-7"),
            (&tags["IssuerOfPatientID"], "SITEB"),
            (&tags["PatientName"], if is_large { "" } else { "张试一" }),
            (&tags["ImageComments"], &if is_large { mark.clone() } else { format!("{mark}\r\n增强") }),
            (&previous["PatientID"], "A-100"),
            (&previous["IssuerOfPatientID"], "SITEA"),
            (&original["ReasonForTheAttributeModification"], "COERCE"),
        ] {
            assert_eq!(found, expected, "{tags}");
        }
    }
}

fn revoke_during_a_send(node: &Node, scratch: &Scratch) -> Receiver {
    let slow = Receiver::start(node, scratch, "SLOW", "--sleep-after 1");
    let consents = node.ask(&["consent", "list", "--id", PATIENT]);
    let consent = consents[0]["consent"].as_str().unwrap_or_else(|| panic!("{consents}"));
    std::thread::scope(|scope| {
        let sending = scope.spawn(|| node.run(&["send", STUDY, "--to", "SLOW", "--id", "B-7"]));
        wait_until("the first object", WORK_DEADLINE, || files_below(&slow.folder).pop());
        node.run(&["consent", "revoke", consent]).success();
        sending.join().expect("no panic").exits_with(1).says("access to the study has ended");
    });
    slow
}
