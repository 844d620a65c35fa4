//! Storage commitment: what is committed, and how the report reaches the device.

use serde_json::{Value, json};
use tessera_tests::{Scratch, WORK_DEADLINE, free_port, objects};

use super::{IMAGE_CLASS, Workstation, node_with_two_sites, with, words};

/// The instances in one of a report's lists, each with its failure reason.
fn listed(report: &Value, sequence: &str) -> Vec<String> {
    let text = |item: &Value, name: &str| item[name].as_str().unwrap_or_default().to_owned();
    let entry = |item| format!("{} {}", text(item, "ReferencedSOPInstanceUID"), text(item, "FailureReason"));
    report[sequence].as_array().into_iter().flatten().map(|item| entry(item).trim().to_owned()).collect()
}

#[test]
fn a_report_is_true_and_survives_a_crash() {
    let scratch = Scratch::new();
    let mut node = node_with_two_sites(&scratch);
    node.start();
    let image =
        |number, patient: &str| json!({"StudyInstanceUID": "2.25.1", "InstanceNumber": number, "PatientID": patient});
    // The third is quarantined, as its study is another patient's.
    let samples = objects(&scratch.folder("in"), &[image(1, "P1"), image(2, "P1"), image(3, "P2")]);
    node.send(&Vec::from_iter(samples.iter().map(|it| &it.file)));
    let device = Workstation::register(&node);
    let address = format!("127.0.0.1:{}", device.own_port);
    node.run(&["ae", "add", "THEIRS", "--address", &address, "--allow", "commit", "--site", "clinic"]).success();
    node.run(&words("ae add CT --address 127.0.0.1 --allow store")).success();

    let good = json!([IMAGE_CLASS, "2.25.1.1.1"]);
    let commit = |number: u8| json!({"do": "commit", "transaction": format!("2.25.9{number}"), "objects": [good]});
    let other_class = "1.2.840.10008.5.1.4.1.1.2";
    let mixed = json!([good, [other_class, "2.25.1.1.2"], [IMAGE_CLASS, "2.25.1.1.3"], [IMAGE_CLASS, "2.25.8"]]);
    let [same, theirs, empty, refused, _, new] = device.perform([
        with(commit(1), json!({"objects": mixed, "stay": true})),
        with(commit(2), json!({"ae": "THEIRS", "stay": true})),
        with(commit(3), json!({"objects": []})),
        with(commit(4), json!({"ae": "CT"})),
        commit(5),
        json!({"do": "await_report"}),
    ]);
    let summary =
        |it: &Value| json!([it["TransactionUID"], it["event"], it["is_new"], listed(it, "ReferencedSOPSequence")]);
    assert_eq!(summary(&same), json!(["2.25.91", 2, false, ["2.25.1.1.1"]]));
    assert_eq!(listed(&same, "FailedSOPSequence"), ["2.25.1.1.2 281", "2.25.1.1.3 274", "2.25.8 274"]);
    assert_eq!(summary(&theirs), json!(["2.25.92", 2, false, []]));
    assert_eq!([&same["status"], &empty["status"], &refused["status"]], ["0000", "0115", "rejected"]);
    assert_eq!(summary(&new), json!(["2.25.95", 1, true, ["2.25.1.1.1"]]));

    let deaf = Workstation { own_port: free_port(), ..device };
    assert_eq!(deaf.perform([commit(6)])[0]["status"], "0000");
    node.process().wait_for_log("failed to deliver a commitment report", WORK_DEADLINE);
    node.kill();
    node.start();
    let [late] = device.perform([json!({"do": "await_report"})]);
    assert_eq!(summary(&late), json!(["2.25.96", 1, true, ["2.25.1.1.1"]]));
}
