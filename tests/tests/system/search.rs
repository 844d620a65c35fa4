//! QIDO-RS in an archive that existed before the node started, as stock clients ask.

use serde_json::{Value, json};
use tessera_tests::{A, Client, Federation, WORK_DEADLINE, curl, objects, python, tessera, wait_until};

use crate::recognition::SEATS;
use crate::recognition::studies::{list, text};

/// The oldest of them lie far beyond any first page.
const FILLED: usize = 21_000;

fn filled(number: usize) -> String {
    format!("2.25.36{number:030}")
}

fn arrivals() -> [Value; 3] {
    [
        json!({"StudyInstanceUID": "2.25.1", "PatientID": "P1", "PatientName": "Wang^XiaoDong=王^小东",
            "AccessionNumber": "A-1", "StudyDate": "20260705", "StudyTime": "230000", "Modality": "XA",
            "SeriesDate": "20260706", "SeriesTime": "000500", "AcquisitionDate": "20260707"}),
        json!({"StudyInstanceUID": "2.25.2", "PatientID": "P2", "PatientName": "=李^四", "StudyDate": "20260706",
            "StudyTime": "030000", "Modality": "MG"}),
        json!({"StudyInstanceUID": "2.25.3", "PatientID": "P3", "PatientName": "LIN^TAO", "StudyDate": "20260706",
            "StudyTime": "120000"}),
    ]
}

fn assert_dicomweb_client_finds(url: &str) {
    let uids = |uids: &[&str]| Vec::from_iter(uids.iter().map(|uid| uid.to_string()));
    let by = |filters: Value| json!({"search_filters": filters});
    let table = [
        (by(json!({"AccessionNumber": "FILL00000000"})), vec![filled(0)]),
        (by(json!({"00100020": "*00000000*"})), vec![filled(1), filled(0)]),
        (by(json!({"PatientName": "测试7"})), vec![filled(15), filled(14)]),
        (by(json!({"PatientName": "王小东"})), uids(&["2.25.1"])),
        (by(json!({"PatientName": "Li^*"})), vec![]),
        (json!({"search_filters": {"PatientName": "xiao dong"}, "fuzzymatching": true}), uids(&["2.25.1"])),
        (by(json!({"StudyDate": "20260705-20260706", "StudyTime": "2200-0600"})), uids(&["2.25.2", "2.25.1"])),
        (by(json!({"StudyInstanceUID": ["2.25.1", "2.25.3"]})), uids(&["2.25.3", "2.25.1"])),
        (by(json!({"ModalitiesInStudy": ["XA", "MG"], "PatientID": ""})), uids(&["2.25.2", "2.25.1"])),
        (json!({"offset": FILLED + 1, "fields": ["StudyDescription", "PatientAge"]}), vec![filled(1), filled(0)]),
        (
            json!({"search_filters": {"StudyDate": "-20150111"}, "get_remaining": true}),
            (0..1100).rev().map(filled).collect(),
        ),
    ];
    let searches = Value::from_iter(table.iter().map(|(search, _)| search.clone())).to_string();
    let answers = python("qido_search.py", &[url, &searches]).success().json_lines();
    assert_eq!(answers.len(), table.len());
    for ((search, expected), answer) in table.iter().zip(answers) {
        assert_eq!(answer["uids"], json!(expected), "{search}");
    }
}

fn assert_forms_are_accepted(url: &str) {
    let more = "There are additional results that can be requested with offset=1";
    let table = [
        ("AccessionNumber=*A-1*&limit=101&offset=0&fuzzymatching=True&includefield=00081030%2C00080060", ""),
        ("00080050=A-1&includefield=00080020&includefield=StudyTime&00400275.00400009=&StudyDate=&limit=", ""),
        ("0008,0050=A-1&accept=application/dicom%2Bjson&charset=utf-8&includefield=all", ""),
        ("PatientID=P1&orderby=-StudyDate", "not supported and were ignored: orderby"),
        ("PatientID=P1&RequestAttributesSequence.RequestedProcedureID=7", "not matched"),
        ("StudyDate=-20260705&limit=1", more),
    ];
    for (query, expected) in table {
        let [body, status, warning] =
            curl(&format!("{url}/studies?{query}"), &[], ["%{http_code}", "%header{warning}"]);
        assert_eq!(status, "200", "{query}: {body}");
        let found: Value = serde_json::from_str(&body).expect("JSON");
        assert_eq!(
            Vec::from_iter(list(&found).iter().map(|it| text(&it["0020000D"]["Value"][0]))),
            ["2.25.1"],
            "{query}"
        );
        assert!(warning.contains(expected) && warning.is_empty() == expected.is_empty(), "{query}: {warning}");
    }
}

#[test]
fn searches_are_complete_in_an_existing_archive_and_follow_its_changes() {
    let mut federation = Federation::found(&SEATS[..1], &[]);
    let node = &mut federation.nodes[A];
    node.kill();
    let directory = node.directory.display().to_string();
    let fill = || tessera(&["bench", "fill", "--dir", &directory, "--studies", &FILLED.to_string()]);
    fill().success();
    fill().exits_with(1).says("not empty");
    node.start();
    let files = objects(&federation.scratch.folder("sent"), &arrivals());
    node.send(&Vec::from_iter(files.into_iter().map(|it| it.file)));
    let oldest = Client::anonymous(node).get("/dicom-web/studies?AccessionNumber=FILL00000000").json();
    assert_eq!(list(&oldest).len(), 1, "whether or not the index is built");
    wait_until("the index to be built", WORK_DEADLINE, || node.log().contains("search index built").then_some(()));
    assert_dicomweb_client_finds(&node.url("/dicom-web"));
    assert_forms_are_accepted(&node.url("/dicom-web"));

    let find = |query: &str| Client::anonymous(node).get(&format!("/dicom-web/{query}")).json();
    let series = &find("series?PatientID=P1&SeriesDate=20260706")[0];
    assert_eq!([&series["00080021"]["Value"][0], &series["00080031"]["Value"][0]], ["20260706", "000500"]);
    assert_eq!(find("studies?PatientID=P2")[0]["00100010"]["Value"][0]["Alphabetic"], "李^四");

    node.run(&["identity", "correct", "2.25.3", "--name", "LIN^HAI", "--reason", "misspelt", "--user", "zhao"])
        .success();
    assert_eq!(find("studies?PatientName=lintao"), json!([]));
    assert_eq!(find("studies?PatientName=linhai")[0]["0020000D"]["Value"][0], "2.25.3");
}
