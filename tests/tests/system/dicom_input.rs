//! Tests that real nodes read mislabelled text, ordinary DICOM defects, DICOMDIRs and ZIP archives.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tessera_tests::{Federation, Node, Role, Scratch, Seat, files_with, page, python, warns};

const HOLDER: Seat = Seat::new("hospital-a", "SITEA", Role::Core);
const LATIN1: Option<&str> = Some("ISO_IR 100");

/// Writes files into a new folder; see `tests/py/make_defective.py`.
fn write(scratch: &Scratch, folder: &str, files: &[Value]) -> PathBuf {
    let folder = scratch.folder(folder);
    python("make_defective.py", &[folder.display().to_string(), Value::from(files).to_string()]).success();
    folder
}

fn hospital(scratch: &Scratch) -> Node {
    let mut node = Node::init(scratch, HOLDER);
    node.start();
    node
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

/// The study's first object as QIDO-RS and as WADO-RS describe it.
fn described(node: &Node, study: &str) -> [Value; 2] {
    let paths = [format!("series?StudyInstanceUID={study}&includefield=all"), format!("studies/{study}/metadata")];
    paths.map(|path| {
        let answer: Value = serde_json::from_str(&page(&node.url(&format!("/dicom-web/{path}")))).expect("JSON");
        answer[0].clone()
    })
}

pub fn text_reads_the_same_in_the_catalogue_the_metadata_and_a_working_copy(federation: &Federation) {
    // In the order of sending. `X线` and `XÏß` are the same bytes; what the device sent before decides.
    let rows = [
        (None, "gbk", "李玥", "CT"),
        (LATIN1, "gbk", "王喆", "CT"),
        (LATIN1, "gbk", "张三", "B超"),
        (Some("GB18030"), "gbk", "濮斌", "CT"),
        (LATIN1, "gbk", "Li^Si", "X线"),
        (Some("ISO 2022 IR 100"), "latin-1", "Müller^Jürgen", "Schädel"),
        (Some("ISO 2022 IR 100"), "latin-1", "Li^Si", "XÏß"),
    ];
    let file = |(number, (declared, codec, name, description)): (usize, &(Option<&str>, &str, &str, &str))| {
        json!({"file": format!("{number}.dcm"), "codec": codec, "SpecificCharacterSet": declared,
            "StudyInstanceUID": format!("2.25.{number}"), "PatientID": format!("P100{number}"), "PatientName": name,
            "StudyDescription": description})
    };
    let [holder, requester] = [&federation.nodes[0], &federation.nodes[1]];
    let folder = write(&federation.scratch, "files", &rows.iter().enumerate().map(file).collect::<Vec<_>>());
    holder.send(&(0..rows.len()).map(|number| folder.join(format!("{number}.dcm"))).collect::<Vec<_>>());
    federation.settle();
    let patient = |number: usize| format!("hospital:SITEA/P100{number}");
    (0..rows.len()).for_each(|number| federation.allow(0, 1, &patient(number)));
    federation.settle();
    for (number, (_, _, name, description)) in rows.into_iter().enumerate() {
        let study = format!("2.25.{number}");
        let history = holder.history(&patient(number));
        assert_eq!((&history[0]["patient_name"], &history[0]["description"]), (&json!(name), &json!(description)));
        requester.run(&["fetch", &study, "--id", &patient(number)]).success();
        for found in [holder, requester].into_iter().flat_map(|node| described(node, &study)) {
            assert_eq!(found["00100010"]["Value"][0]["Alphabetic"], name, "{found}");
            assert_eq!(found["00081030"]["Value"][0], description, "{found}");
        }
    }
    let status = holder.status().expect("a running node");
    assert!(warns(&status, "from TEST have text in an ambiguous character set"), "{status:#}");
}

#[test]
fn decimal_commas_dashed_dates_and_implicit_elements_are_read() {
    let scratch = Scratch::new();
    let node = hospital(&scratch);
    let file = |number: u32| {
        json!({"file": format!("{number}.dcm"), "StudyInstanceUID": format!("2.25.{number}"), "PatientID": "P1001",
            "StudyDate": "2024-05-06", "PixelSpacing": "0,25\\0,25", "StudyDescription": "Field Hospital",
            "implicit": ["StudyDescription"]})
    };
    let folder = write(&scratch, "files", &[file(1), file(2)]);
    node.run(&["import", text(&folder.join("1.dcm"))]).success().says("1 objects stored");
    let sent = python("store_all.py", &["--port", &node.dicom.to_string(), text(&folder.join("2.dcm"))]);
    assert_eq!(sent.success().json_lines()[0]["status"], "0000");
    for study in ["2.25.1", "2.25.2"] {
        let [listed, metadata] = described(&node, study);
        for found in [&listed, &metadata] {
            assert_eq!(found["00080020"]["Value"], json!(["20240506"]), "{found}");
            assert_eq!(found["00081030"]["Value"], json!(["Field Hospital"]), "{found}");
        }
        assert_eq!(metadata["00280030"]["Value"], json!([0.25, 0.25]));
    }
}

#[test]
fn objects_with_invalid_uids_are_quarantined_and_can_be_written_out() {
    let scratch = Scratch::new();
    let mut node = hospital(&scratch);
    let folder = write(
        &scratch,
        "files",
        &[
            json!({"file": "1", "StudyInstanceUID": "2.25.7c1e", "SeriesInstanceUID": "1.1", "SOPInstanceUID": "1.2"}),
            json!({"file": "2", "StudyInstanceUID": "2.25.2", "SOPInstanceUID": "2.25.5d2f/../8be1"}),
            json!({"file": "3", "StudyInstanceUID": "2.25.3", "SeriesInstanceUID": "4".repeat(66)}),
        ],
    );
    node.send(&[&folder]);
    node.run(&["import", text(&folder)]).success().says("3 quarantined");
    node.kill();
    node.start();
    let listed = node.ask(&["quarantine"]);
    let items = listed["items"].as_array().expect("items");
    assert_eq!(items.len(), 6, "{listed:#}");
    let out = scratch.folder("out");
    for item in items {
        assert!(item["why"].as_str().is_some_and(|why| why.contains("a UID is not valid")), "{item}");
        let id = item["item"].as_str().expect("an ID");
        node.run(&["quarantine", "show", id, "--to", text(&out.join(id))]).success();
    }
    for uid in ["2.25.7c1e", "2.25.5d2f/../8be1", &"4".repeat(66)] {
        assert_eq!(files_with(&out, uid.as_bytes()).len(), 2, "{uid}");
    }
}

#[test]
fn import_follows_a_dicomdir_opens_a_zip_and_reports_finding_nothing() {
    // The catalogue does not hold this attribute, so only a copy of the file can.
    const COMMENT: &str = "never in a plain file";
    let scratch = Scratch::new();
    let node = hospital(&scratch);
    let image = |file: &str, study: &str| json!({"file": file, "StudyInstanceUID": study, "ImageComments": COMMENT});
    let folder = write(
        &scratch,
        "files",
        &[
            image("cd/st1/im1", "2.25.1"),
            json!({"file": "cd/dicomdir", "lists": ["ST1/IM1"]}),
            json!({"file": "cd/incomplete", "lists": ["ST1/IM1", "ST1/IM2"]}),
            json!({"file": "cd/blank", "lists": []}),
            image("zipped.dcm", "2.25.2"),
            json!({"file": "inbox/study.zip", "zips": ["zipped.dcm"]}),
        ],
    );
    let import = |name: &str| node.run(&["import", text(&folder.join(name))]);
    import("cd/dicomdir").success().says("1 objects stored");
    import("cd/incomplete").exits_with(1).says("ST1/IM2: the DICOMDIR lists this file").says("1 already present");
    import("inbox").success().says("1 objects stored");
    import("inbox/study.zip").success().says("1 already present");
    assert_eq!(files_with(scratch.path(), COMMENT.as_bytes()), [folder.join("cd/st1/im1")]);
    import("cd/blank").exits_with(1).says("no DICOM object was found");
    node.run(&["import", text(&scratch.folder("empty"))]).exits_with(1).says("no DICOM object was found");
}
