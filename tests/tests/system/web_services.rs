//! STOW-RS, transcoding, rendering, byte ranges and ZIP archives, with dicomweb-client.

use std::collections::BTreeMap;

use tessera_tests::{A, ALLIANCE, Node, Scratch, dcmtk, python};

pub(crate) fn started(scratch: &Scratch) -> Node {
    let mut node = Node::init(scratch, ALLIANCE[A]);
    node.start();
    node
}

#[test]
fn objects_are_uploaded_and_retrieved_in_every_form() {
    let scratch = Scratch::new();
    let mut node = started(&scratch);
    let (url, process) = (node.url("/dicom-web"), node.process().id().to_string());
    let checks = ["pictures", "ranges", "archives", "bad_streams", "large_metadata", "outside_images", "statuses"];
    python("web_services.py", &[&[url.as_str(), &process, "wado_uri", "xml_results"], &checks[..]].concat()).success();
    node.kill();
    node.start();
    assert_eq!(node.instances("2.25.1").len(), 41, "what was acknowledged is durable");

    node.run(&["quarantine"]).success().says("nests sequences more than 32 deep");
    let (deep, port) = (scratch.path().join("deep.dcm").display().to_string(), node.dicom.to_string());
    python("web_samples.py", &[scratch.path()]).success();
    dcmtk("storescu", &["-d", "-aec", "TESSERA", "127.0.0.1", &port, &deep]).says("deeper than the limit of 32 levels");
}

#[test]
fn real_files_are_transcoded_and_rendered_as_pydicom_does() {
    let scratch = Scratch::new();
    let node = started(&scratch);
    let pixels_max = 4_000_000;
    let arguments = [node.url("/dicom-web"), scratch.path().display().to_string(), pixels_max.to_string()];
    let results = python("web_transcoding.py", &arguments).success().json_lines().remove(0);
    let mut results: BTreeMap<String, String> = serde_json::from_value(results).expect("texts by name");
    assert!(results.len() >= 80, "{results:#?}");
    assert!(["non_square.dcm", "per_frame.dcm", "eCT_Supplemental.dcm"].iter().all(|it| results.contains_key(*it)));
    results.retain(|_, result| result != "same");
    assert_eq!(results, BTreeMap::new());
}
