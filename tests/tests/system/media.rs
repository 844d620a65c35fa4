//! Pictures, video and PDF become DICOM, and studies leave as signed media. `tests/py/media_checks.py` reads the results.

use std::path::PathBuf;

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, Client, Node, Orthanc, Scratch, WORK_DEADLINE, free_port, python, wait_until};

const STUDY: &str = "2.25.37";

/// A node with a portal, a watched folder, and a reported study of patient A-100.
pub struct Hospital {
    pub node: Node,
    pub portal: String,
    pub scratch: Scratch,
    doctor: Client,
    token: String,
}

impl Hospital {
    pub fn open() -> Self {
        let (scratch, port) = (Scratch::new(), free_port());
        let (mut node, portal) = (Node::init(&scratch, ALLIANCE[A]), format!("http://127.0.0.1:{port}/film/"));
        node.replace_section("portal", &format!("listen = '127.0.0.1:{port}'\npublic_url = '{portal}'"));
        let (file, watched) = (node.directory.join("tessera.toml"), scratch.folder("watched"));
        let config = std::fs::read_to_string(&file).expect("the configuration");
        let config = format!("{config}\n[[watched_folder]]\npath = '{}'\nsite = 'hospital-a'\n", watched.display());
        std::fs::write(file, config).expect("written");
        node.start();
        let images = scratch.folder("images");
        python("make_film.py", &[&images]).success();
        node.run(&["import", &images.display().to_string()]).success();
        let doctor = Client::new_user(&node, "li", &["--role", "radiologist"]);
        doctor.post("/api/v1/reports", &json!({"study": STUDY, "text": "结节<5mm"})).json();
        let token = node.run(&["token", "add", "capture"]).success().stdout.trim().to_owned();
        Self { node, portal, scratch, doctor, token }
    }

    /// Runs one of the script's checks, and returns what it prints.
    #[track_caller]
    pub fn check(&self, name: &str, more: &Value) -> String {
        let setup = json!({
            "url": self.node.url(""), "portal": self.portal, "token": self.token, "folder": self.scratch.path(), "more": more,
        });
        python("media_checks.py", &[setup.to_string().as_str(), name]).success().stdout.trim().to_owned()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }
}

#[test]
fn pictures_video_and_paper_become_valid_dicom_of_the_stated_patient() {
    let hospital = Hospital::open();
    let doctor = &hospital.doctor;
    let form = json!({
        "resident_id": "000000198001010021", "name": "王试二", "item": "US-ABDOMEN", "history": "腹痛", "clinician": "li",
    });
    let film = hospital.check("wrapping", &doctor.post("/api/v1/bookings", &form).json());

    let quality = format!("/api/v1/quality/studies/{film}");
    doctor.post(&format!("{quality}/check"), &json!({})).json();
    let mapped = doctor.post("/api/v1/recognition/mappings", &json!({"study": film, "items": ["CT-CHEST"]}));
    assert_eq!(mapped.status, 204, "{}", mapped.text);
    assert_eq!(doctor.get(&quality).json()["items"], json!([]), "a film stands for no item");

    let desk = Client::new_user(&hospital.node, "desk", &["--role", "registrar"]).with_header("Tessera-Patient: A-100");
    let report = desk.upload("/api/v1/captures?kind=report", &hospital.path("watched/A-100.jpg"));
    assert!(report.text.contains("only a doctor"), "{}", report.text);

    let [named, unknown] = wait_until("the instructions to be followed", WORK_DEADLINE, || {
        let waiting: [Value; 2] = serde_json::from_value(desk.get("/api/v1/captures/waiting").json()).ok()?;
        waiting[1]["refusal"].is_string().then_some(waiting)
    });
    assert_eq!([&named["name"], &unknown["name"]], ["A-100.jpg", "unknown.jpg"]);
    let file = |it: &Value| {
        let path = format!("/api/v1/captures?kind=photograph&waiting={}", it["id"].as_str().expect("an ID"));
        desk.send("POST", &path, None)
    };
    std::fs::write(hospital.path("watched/unknown.jpg"), "the next patient's").expect("written");
    assert_eq!(file(&unknown).status, 409);
    let stored = file(&named).json();
    assert_eq!(stored["is_new"], true);
    assert!(!hospital.path("watched/A-100.jpg").exists());
    let targets = desk.post("/api/v1/captures/targets", &json!({"patient": "A-100"}));
    assert!(targets.text.contains("20200202"), "the instructed file's study: {}", targets.text);

    let sop = stored["sop_instance_uid"].as_str().expect("a UID");
    assert!(targets.text.contains(sop), "{}", targets.text);
    let withdrawal = json!({"study_uid": stored["study_uid"], "sop_instance_uid": sop, "reason": "wrong patient"});
    assert_eq!(desk.post("/api/v1/captures/withdrawals", &withdrawal).status, 204);
    assert!(!desk.post("/api/v1/captures/targets", &json!({"patient": "A-100"})).json().to_string().contains(sop));
}

#[test]
fn other_programs_read_signed_media_and_a_changed_byte_is_named() {
    let hospital = Hospital::open();
    let key = hospital.check("exporting", &Value::Null);
    let verify = |name: &str, more: &[&str]| {
        let path = hospital.path(name).display().to_string();
        tessera_tests::tessera(&[["verify-media", path.as_str()].as_slice(), more].concat())
    };
    verify("media.zip", &["--key", &key]).success().says("张试一").says("confirmed by the given key");
    verify("stick.zip", &[]).success().says("not checked: ._DICOMDIR");
    verify("media", &[]).success().says("issuer NOT confirmed");
    verify("media", &["--key", &"0".repeat(64)]).exits_with(1).says("another key");
    for (name, fault) in [
        ("byte.zip", "changed: DICOM/S0000001/I0000002"),
        ("missing.zip", "missing: DICOMDIR"),
        ("added.zip", "added: EXTRA.PDF"),
        ("list.zip", "changed: TESSERA/SHA256.TXT"),
        ("statement.zip", "changed: TESSERA/SIGNED.TXT"),
        ("twice.zip", "cannot verify"),
    ] {
        verify(name, &[]).exits_with(1).says(fault);
    }

    let orthanc = Orthanc::start("PACS", &[], json!({}));
    orthanc.rest().upload("/instances", &hospital.path("media.zip")).json();
    let instances = orthanc.tags(STUDY);
    assert_eq!(instances.len(), 17);
    assert!(instances.iter().all(|it| it["PatientName"] == "张试一"), "{instances:?}");

    let portal = Client::at(hospital.portal.clone());
    let check = json!({"ticket": hospital.check("correcting", &Value::Null)});
    hospital.node.run(&["identity", "move", STUDY, "--patient-id", "A-200", "--reason", "wrong patient"]).success();
    assert_eq!(portal.post("api/media-checks", &check).json()["state"], "patient-corrected");
}
