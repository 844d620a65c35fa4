//! What a film shows: images, final reports and marked files, of its own study only.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tessera_tests::{Client, Orthanc, dcmtk, files_below, objects};

use super::{Hospital, NAME, OTHER, STUDY, id, image};

const PDF: &str = "%PDF-1.4\n1 0 obj<</Type/Catalog>>endobj\ntrailer<</Root 1 0 R>>\n%%EOF\n";

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// A Basic Text SR, written by DCMTK. `more` are further lines of its dump.
fn structured_report(hospital: &Hospital, number: u32, finding: &str, more: &str) -> PathBuf {
    let dump = format!(
        "(0008,0005) CS [ISO_IR 192]\n(0008,0016) UI [1.2.840.10008.5.1.4.1.1.88.11]\n(0008,0018) UI [{STUDY}.8.{number}]\n\
         (0008,0060) CS [SR]\n(0010,0010) PN [{NAME}]\n(0010,0020) LO [A-100]\n(0020,000d) UI [{STUDY}]\n\
         (0020,000e) UI [{STUDY}.8]\n(0040,a040) CS [CONTAINER]\n{more}(0040,a730) SQ\n(fffe,e000) na\n\
         (0040,a040) CS [TEXT]\n(0040,a160) UT [{finding}]\n(fffe,e00d) na\n(fffe,e0dd) na\n"
    );
    let report = hospital.scratch.path().join(format!("report-{number}.dcm"));
    dcmtk("dump2dcm", &["+te", &text(&hospital.scratch.file("report.dump", dump)), &text(&report)]).success();
    report
}

pub fn store(hospital: &Hospital) {
    let Hospital { node, scratch, .. } = hospital;
    let colour = json!({
        "SeriesNumber": 3, "Rows": 8, "Columns": 10, "SamplesPerPixel": 3, "PhotometricInterpretation": "RGB",
        "PlanarConfiguration": 0,
    });
    let cine = json!({"SeriesNumber": 2, "Rows": 8, "Columns": 8, "NumberOfFrames": 4});
    let images = [json!({"InstanceNumber": 10}), json!({"InstanceNumber": 9}), cine, colour].map(|it| image(STUDY, it));
    let (folder, other) = (scratch.folder("images"), image(OTHER, json!({"PatientID": "A-200"})));
    let compressed = text(&objects(&folder, &[&images[..], &[other]].concat())[0].file);
    dcmtk("dcmcjpls", &[&compressed, &compressed]).success();
    node.run(&["import", &text(&folder)]).success();
    let nested =
        ["(0040,a360)", "(0008,1115)", "(0008,1199)"].map(|tag| format!("{tag} SQ\n(fffe,e000) na\n")).concat();
    let replaces = format!("{nested}(0008,1155) UI [{STUDY}.8.1]\n{}", "(fffe,e00d) na\n(fffe,e0dd) na\n".repeat(3));
    let [replaced, current, preliminary] = [
        structured_report(hospital, 1, "被更正的报告", ""),
        structured_report(hospital, 2, "未见异常", &replaces),
        structured_report(hospital, 3, "初步报告", "(0040,a496) CS [PRELIMINARY]\n"),
    ];
    node.run(&["import", &text(&replaced), &text(&current), &text(&preliminary)]).success();
    node.run(&["report", "attach", "--study", STUDY, &text(&scratch.file("report.pdf", PDF))]).success();
}

fn download(hospital: &Hospital, client: &Client, path: &str) -> Vec<u8> {
    // Several threads download at once.
    let file = tempfile::NamedTempFile::new_in(hospital.scratch.path()).expect("a file");
    let mut client = client.clone();
    client.options.extend(["--output".to_owned(), text(file.path())]);
    assert_eq!(client.get(path).status, 200, "{path}");
    std::fs::read(file).expect("a file")
}

/// A baseline JPEG's rows, columns and channels.
fn shape(jpeg: &[u8]) -> [u16; 3] {
    let frame = jpeg.windows(10).find(|it| it.starts_with(&[0xFF, 0xC0])).expect("a frame header");
    [u16::from_be_bytes([frame[5], frame[6]]), u16::from_be_bytes([frame[7], frame[8]]), frame[9].into()]
}

pub fn frame_shape(hospital: &Hospital, client: &Client, path: &str) -> [u16; 3] {
    shape(&download(hospital, client, path))
}

fn column(list: &Value, key: &str) -> Value {
    list.as_array().expect("a list").iter().map(|item| item[key].clone()).collect()
}

pub fn the_study_is_shown(hospital: &Hospital, film: &Value, patient: &Client) {
    let summary = patient.get(&format!("studies/{STUDY}")).json();
    assert_eq!([&summary["patient_name"], &summary["age"], &summary["description"]], [NAME, "075Y", "胸部平扫"]);
    assert_eq!(column(&summary["series"], "number"), json!(["1", "2", "3"]));
    assert_eq!(column(&summary["series"][0]["instances"], "uid"), json!(["2.25.1.1.9", "2.25.1.1.10"]));
    assert_eq!(summary["series"][1]["instances"][0]["frames"], 4);

    let mut seen = Vec::new();
    for (frame, expected) in [
        ("1.9/frames/1", [16, 16, 1]),
        ("1.9/frames/1?window=40,80", [16, 16, 1]),
        ("1.10/frames/1", [16, 16, 1]),
        ("2.1/frames/1?window=128,256", [8, 8, 1]),
        ("2.1/frames/4?window=128,256", [8, 8, 1]),
        ("3.1/frames/1", [8, 10, 3]),
    ] {
        let jpeg = download(hospital, patient, &format!("studies/{STUDY}/instances/{STUDY}.{frame}"));
        assert!(shape(&jpeg) == expected && !seen.contains(&jpeg), "{frame}: {:?}", shape(&jpeg));
        seen.push(jpeg);
    }

    assert_eq!(column(&summary["reports"], "text"), json!([null, "未见异常"]));
    let pdf = format!("studies/{STUDY}/reports/{}", summary["reports"][0]["uid"].as_str().expect("a UID"));
    assert_eq!(download(hospital, patient, &pdf), PDF.as_bytes());
    assert_eq!(patient.get("session").json()["sharing_id"], id(film));
    the_download_is_marked(hospital, film, patient);
}

/// `link` is the film or the expert link that `client` has opened.
pub fn the_download_is_marked(hospital: &Hospital, link: &Value, client: &Client) {
    let (zip, folder) =
        (download(hospital, client, &format!("studies/{STUDY}/download")), hospital.scratch.folder(id(link)));
    zip::ZipArchive::new(std::io::Cursor::new(zip)).and_then(|mut zip| zip.extract(&folder)).expect("an archive");
    let files: Vec<String> = files_below(&folder).iter().map(|file| text(file)).collect();
    assert_eq!(files.len(), 6, "four images and two final reports: {files:?}");
    assert!(files.iter().all(|file| file.ends_with(".dcm")), "the names of release 0.2: {files:?}");
    let options = ["+U8", "+L", "+P", "0020,4000"].map(String::from);
    let comments = dcmtk("dcmdump", &[&options[..], &files[..]].concat()).success().stdout;
    let mark = format!("[GX 测试医院 (hospital-a) {}]", id(link));
    assert_eq!(comments.matches(&mark).count(), files.len(), "{comments}");
}

pub fn nothing_else_is_shown(hospital: &Hospital, patient: &Client) {
    let unknown = patient.get("studies/2.25.999").text;
    for (path, status) in [
        (OTHER.to_owned(), 404),
        (format!("{OTHER}/download"), 404),
        (format!("{OTHER}/media"), 404),
        (format!("{OTHER}/accesses"), 404),
        (format!("{OTHER}/instances/{OTHER}.1.1/frames/1"), 404),
        (format!("{STUDY}/instances/{OTHER}.1.1/frames/1"), 404),
        (format!("{STUDY}/reports/{OTHER}.1.1"), 404),
        (format!("{STUDY}/reports/{STUDY}.8.3"), 404),
        (format!("{STUDY}/instances/{STUDY}.8.3/frames/1"), 404),
        (format!("{STUDY}/instances/{STUDY}.2.1/frames/0"), 404),
        (format!("{STUDY}/instances/{STUDY}.2.1/frames/5"), 404),
        (format!("{STUDY}/instances/{STUDY}.2.1/frames/1?size=4096"), 400),
        (format!("{STUDY}/instances/{STUDY}.2.1/frames/1?window=40,0"), 400),
    ] {
        let reply = patient.get(&format!("studies/{path}"));
        assert!(reply.status == status && (status != 404 || reply.text == unknown), "{path}: {}", reply.text);
    }
    for study in [STUDY, "2.25.999"] {
        assert_eq!(hospital.portal.stranger.get(&format!("studies/{study}")).code(), "no_session");
    }
    assert_eq!(hospital.desk.post("/api/v1/films", &json!({"study": "2.25.999"})).code(), "portal.study_not_found");
}

pub fn a_withdrawn_report_is_announced(hospital: &Hospital, patient: &Client) {
    let shown = || patient.get(&format!("studies/{STUDY}")).json();
    assert_eq!(shown()["report_withdrawn"], false);
    hospital.node.run(&["report", "withdraw", "--study", STUDY, &format!("{STUDY}.8.2"), "--reason", "写错"]).success();
    assert_eq!(shown()["report_withdrawn"], true);
    assert_eq!(column(&shown()["reports"], "format"), json!(["pdf"]), "the replaced report does not return");
}

pub fn a_study_in_the_pacs_is_retrieved(hospital: &Hospital) {
    let (node, study) = (&hospital.node, "2.25.3");
    let pacs = Orthanc::start("PACS", &[("TESSERA", node.dicom)], json!({}));
    pacs.load(&objects(&hospital.scratch.folder("pacs"), &[image(study, json!({}))]));
    node.run(&["ae", "add", "PACS", "--address", &pacs.address(), "--allow", "store"]).success();
    node.run(&["harvest", "start", "PACS", "--rate", "1000", "--wait"]).success().says("1 studies indexed");
    let patient = hospital.portal.open("session", &hospital.issue(study));
    assert_eq!(column(&patient.get(&format!("studies/{study}")).json()["series"][0]["instances"], "rows"), json!([16]));
    assert_eq!(
        frame_shape(hospital, &patient, &format!("studies/{study}/instances/{study}.1.1/frames/1")),
        [16, 16, 1]
    );
}
