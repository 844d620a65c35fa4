//! De-identified copies between real nodes: what reaches a researcher or a learner.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tessera_tests::{A, B, Client, Federation, Node, files_with, python, stored_below, stored_with};

use crate::recognition::SEATS;
use crate::recognition::studies::{await_value, list, text};

/// The patient of `tests/py/deidentified.py`.
const RESIDENT: &str = "000000198001010021";
const ROOT: &str = "1.2.826.0.1.3680043.8.498.7734";
const PLANTED: [&str; 8] = [RESIDENT, ROOT, "77340912", "建国", "Jianguo", "诸葛", "Canary", "13800138000"];
const CASES: &str = "/api/v1/teaching/cases";
const PROJECTS: &str = "/api/v1/research/projects";
const REVIEWS: &str = "/api/v1/deidentified/reviews";

/// The hospitals have a contract, and A has the files of a consenting patient: all, or one. Also returns A's desk.
pub fn alliance(only: Option<&str>) -> (Federation, Client, PathBuf) {
    alliance_with("deidentified.py", only)
}

fn alliance_with(script: &str, only: Option<&str>) -> (Federation, Client, PathBuf) {
    let federation = Federation::found(&SEATS[..2], &[]);
    let (a, b, sent) = (&federation.nodes[A], &federation.nodes[B], federation.scratch.folder("sent"));
    a.run(&["contract", "propose", "--with", "hospital-b", "--purpose", "research", "--hours", "24"]).success();
    python(script, &[OsStr::new("make"), sent.as_os_str()]).success();
    let row = federation.scratch.file("crosswalk.csv", format!("SITEA,77340912,resident,{RESIDENT}\n"));
    a.run(&["crosswalk", &row.display().to_string()]).success();
    a.run(&["import", &only.map_or_else(|| sent.clone(), |it| sent.join(it)).display().to_string()]).success();
    federation.settle();
    b.run(&["contract", "agree", text(&b.ask(&["contract", "list"])[0]["contract"])]).success();
    let desk = Client::new_user(a, "desk", &["--role", "registrar"]);
    let terms =
        json!({"patient": format!("resident:{RESIDENT}"), "to_site": "hospital-b", "purpose": "research", "days": 30});
    assert_eq!(desk.post("/api/v1/consents/forms", &json!({"terms": terms, "form": "7"})).status, 200);
    federation.settle();
    (federation, desk, sent)
}

fn release_all(reviewer: &Client) {
    for it in list(&reviewer.get(REVIEWS).json()["items"]) {
        assert_eq!(
            reviewer.post(REVIEWS, &json!({"study": it["study"], "group": it["group"], "release": true})).status,
            204
        );
    }
}

/// The node encrypts its copies, so they are searched as the reader saves them.
fn check_downloads(federation: &Federation, reader: &Client, sent: &Path, uids: &[&str], pseudonyms: u32) {
    let mut arguments = vec![PathBuf::from("check"), sent.to_owned(), PathBuf::from(pseudonyms.to_string())];
    for uid in uids {
        let (mut saving, file) = (reader.clone(), federation.scratch.path().join(format!("{uid}.zip")));
        saving.options.extend(["--output".to_owned(), file.display().to_string()]);
        assert_eq!(saving.get(&format!("/dicom-web/studies/{uid}?accept=application/zip")).status, 200);
        arguments.push(file);
    }
    let checked: u32 = python("deidentified.py", &arguments).success().stdout.trim().parse().expect("a count");
    assert!(checked > 100, "only {checked} objects arrived");
}

/// Stops the node, and searches its files, databases and log.
fn check_disk(node: &mut Node) {
    node.kill();
    let stored = stored_below(&node.directory);
    assert!(!stored_with(&stored, b"hospital-a").is_empty(), "the search finds what is public");
    for it in PLANTED {
        let (files, tables) = (files_with(&node.directory, it.as_bytes()), stored_with(&stored, it.as_bytes()));
        assert!(files.is_empty() && tables.is_empty() && !node.log().contains(it), "{it}: {files:?} {tables:?}");
    }
}

#[test]
fn planted_identifiers_reach_no_researcher_and_an_opt_out_closes_the_copies() {
    let (mut federation, desk, sent) = alliance(None);
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let [chen, stranger] = ["chen", "zhou"].map(|name| Client::new_user(b, name, &["--role", "researcher"]));
    let officer = Client::new_user(a, "privacy", &["--role", "privacy-officer"]);
    let new = json!({"title": "肝脏", "aim": "分割", "ethics_approval": "7", "criteria": {}, "holders": ["hospital-a"], "days": 30});
    let id = text(&chen.post(PROJECTS, &new).json()["id"]).to_owned();
    await_value("the application", || chen.get(PROJECTS).json(), |it| it[0]["holders"][0]["stage"] == "pending");
    assert_eq!(
        officer.post(&format!("/api/v1/research/applications/{id}/decision"), &json!({"approve": true})).status,
        204
    );
    let review = || {
        release_all(&officer);
        chen.get(PROJECTS).json()
    };
    await_value("both studies", review, |it| it[0]["holders"][0]["ready"] == 2);

    let (found, manifest) =
        (chen.get("/dicom-web/studies").json(), chen.get(&format!("{PROJECTS}/{id}/manifest")).text);
    let uids = Vec::from_iter(list(&found).iter().map(|it| text(&it["0020000D"]["Value"][0])));
    for uid in &uids {
        assert_eq!(stranger.get(&format!("/dicom-web/studies/{uid}/metadata")).status, 403);
        assert!(manifest.contains(*uid), "{manifest}");
    }
    check_downloads(&federation, &chen, &sent, &uids, 1);
    let texts = officer.get(&format!("/api/v1/research/applications/{id}/texts")).json();
    assert!(!list(&texts["texts"]).is_empty() && !texts.to_string().contains("建国"), "{texts}");
    assert_eq!(Client::new_user(b, "li", &["--role", "physician"]).get("/dicom-web/studies").json(), json!([]));
    assert_eq!(officer.get("/dicom-web/studies/1.2.826.0.1.3680043.8.498.7734.1.1/metadata").status, 403);

    assert_eq!(desk.post("/api/v1/consents/opt-outs", &json!({"patient": format!("resident:{RESIDENT}")})).status, 200);
    await_value("the recall", || chen.get(PROJECTS).json(), |it: &Value| it[0]["recalled"] == 2);
    assert_eq!(chen.get(&format!("/dicom-web/studies/{}/metadata", uids[0])).status, 403);
    check_disk(&mut federation.nodes[B]);
}

#[test]
fn dcm2niix_and_suv_agree_before_and_after_for_every_maker() {
    let (federation, _, sent) = alliance_with("measurements.py", None);
    let mut chen = Client::new_user(&federation.nodes[B], "chen", &["--role", "researcher"]);
    let officer = Client::new_user(&federation.nodes[A], "privacy", &["--role", "privacy-officer"]);
    let new = json!({"title": "弥散", "aim": "定量", "ethics_approval": "7", "criteria": {}, "holders": ["hospital-a"], "days": 30});
    let id = text(&chen.post("/api/v1/research/safe-private-projects", &new).json()["id"]).to_owned();
    let applications = "/api/v1/research/applications";
    await_value("the application", || officer.get(applications).json(), |it| it[0]["retains_safe_private"] == true);
    assert_eq!(officer.post(&format!("{applications}/{id}/decision"), &json!({"approve": true})).status, 204);
    let review = || {
        release_all(&officer);
        chen.get(PROJECTS).json()
    };
    await_value("the study", review, |it| it[0]["holders"][0]["ready"] == 1);

    let (found, file) = (chen.get("/dicom-web/studies").json(), federation.scratch.path().join("copy.zip"));
    let uid = text(&found[0]["0020000D"]["Value"][0]);
    chen.options.extend(["--output".to_owned(), file.display().to_string()]);
    assert_eq!(chen.get(&format!("/dicom-web/studies/{uid}?accept=application/zip")).status, 200);
    python("measurements.py", &[OsStr::new("check"), sent.as_os_str(), file.as_os_str()]).success();
}

#[test]
fn planted_identifiers_reach_no_learner() {
    let (mut federation, _, sent) = alliance(None);
    let [author, checker, learner] = [(A, "author"), (A, "checker"), (B, "learner")]
        .map(|(at, name)| Client::new_user(&federation.nodes[at], name, &["--role", "radiologist"]));
    let content = json!({
        "heading": {
            "title": "一例", "specialty": "chest", "body_part": "胸部", "difficulty": 1, "is_exercise": false,
            "audience": "alliance",
        },
        "history": "",
        "answer": {"findings": "", "diagnosis": "正常", "confirmation": "随访", "discussion": "", "key_images": []},
    });
    let cases = [1, 2].map(|number| {
        let new = json!({"source": {"study": format!("{ROOT}.1.{number}")}, "content": content});
        let path = format!("{CASES}/{}", text(&author.post(CASES, &new).json()["id"]));
        let review = || {
            release_all(&checker);
            checker.get(&path).json()
        };
        await_value("the copy", review, |it| it["images"] == "ready");
        assert_eq!(checker.post(&format!("{path}/publication"), &json!({"revision": 0, "basis": "7"})).status, 204);
        await_value("the learner's copy", || learner.get(&path).json(), |it| it["images"] == "ready");
        learner.get(&path).json()
    });
    let uids = Vec::from_iter(cases.iter().map(|it| text(&it["study"])));
    check_downloads(&federation, &learner, &sent, &uids, 2);
    let shown = json!(cases).to_string();
    assert!(!PLANTED.iter().any(|it| shown.contains(*it)), "{shown}");
    check_disk(&mut federation.nodes[B]);
}
