//! The SOAP endpoint of a real node, called by zeep through its WSDL.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, Client, Federation, Node, Role, Scratch, Seat, objects, python, warns};

use crate::hl7::feed::append_config;
use crate::recognition::studies::{Study, await_value, chest, list, store, text};

const PATIENT: &str = include_str!("../../../node/hl7/samples/v3/patient.xml");
const MERGE: &str = include_str!("../../../node/hl7/samples/v3/merge.xml");
const VISIT: &str = include_str!("../../../node/hl7/samples/v3/visit.xml");
const ORDER: &str = include_str!("../../../node/hl7/samples/v3/order.xml");
const REGISTRATION: &str = include_str!("../../../node/hl7/samples/v3/registration.xml");
const REPORT: &str = include_str!("../../../node/hl7/samples/v3/report.xml");
const APPLIED: &str = "AA 消息已处理";
const WRONG_ROOT: &str = "patient_id_field = '1.2.156.9'";

/// A sample that was made some minutes later.
fn at(minute: u32, sample: &str) -> String {
    sample.replace("20260105090000", &format!("2026010509{minute:02}00"))
}

/// Each call is an action, a message, its document, and a part of the answer.
fn send(node: &Node, token: &str, calls: &[[&str; 4]]) {
    let sent = Value::from_iter(calls.iter().map(|it| json!([it[0], it[1], it[2]])));
    let answers =
        python("soap_send.py", &[node.url("/soap"), token.trim().to_owned(), sent.to_string()]).success().stdout;
    assert_eq!(answers.lines().count(), calls.len(), "{answers}");
    for (answer, [action, .., expected]) in answers.lines().zip(calls) {
        assert!(answer.contains(*expected), "{action}: {answer}");
    }
}

fn worklist(node: &Node) -> Vec<String> {
    let orders = node.ask(&["hl7", "orders"]);
    let open = list(&orders).iter().filter(|it| it["state"] == "scheduled");
    let mut names = Vec::from_iter(open.map(|it| text(&it["procedure"]).to_owned()));
    names.sort();
    names
}

#[test]
fn an_order_from_a_stock_soap_client_raises_a_prompt() {
    let scratch = Scratch::new();
    let nodes = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)].map(|seat| Node::init(&scratch, seat));
    append_config(&nodes[B], "\n[[hl7.sender]]\napplication = 'HIP'\ntoken = 'hip'\n");
    append_config(&nodes[B], &format!("[[hl7.sender]]\napplication = 'ESB'\ntoken = 'esb'\n{WRONG_ROOT}\n"));
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    store(&federation, A, &[chest("2.25.1")]);
    let node = &federation.nodes[B];
    let doctor = Client::new_user(node, "D001", &["--role", "physician"]);
    let [token, unlisted] = ["hip", "pacs"].map(|name| node.run(&["token", "add", name]).success().stdout);
    assert_eq!([&Client::anonymous(node), &doctor].map(|it| it.post("/soap", &json!({})).status), [401, 403]);
    send(node, &unlisted, &[["CheckAppInfoAdd", ORDER, "", "is not a sender"]; 2]);

    send(
        node,
        &token,
        &[
            ["PatientInfoRegister", PATIENT, "", APPLIED],
            ["PatientInfoMerge", MERGE, "", APPLIED],
            ["InPatientInfoAdd", VISIT, "", APPLIED],
            ["CheckAppInfoAdd", ORDER, "", APPLIED],
            ["CheckAppInfoAdd", ORDER, "", "applied before"],
            ["CheckAppInfoAdd", "<!DOCTYPE a><a/>", "", "AE message:1：不允许"],
            ["CheckAppInfoAdd", &ORDER.replace("P1", "UNKNOWN"), "", "AE patient/id"],
            ["DocumentRegister", REGISTRATION, REPORT, "has not arrived"],
        ],
    );
    let pending = || doctor.get("/api/v1/recognition/pending").json();
    await_value("the prompt", pending, |it| it[0]["candidates"][0]["study_uid"] == "2.25.1");
    assert_eq!(worklist(node), ["胸部CT平扫", "膝关节正侧位(左膝)"]);
    assert_eq!(node.ask(&["encounter", "list"])[0]["reference"], "V1");
    assert_eq!(list(&node.ask(&["merge", "list", "--id", "P2"])).len(), 1);
    let status = node.status().expect("a status");
    assert!(warns(&status, "2 HL7 messages need review") && warns(&status, "the token pacs"));
    node.run(&["hl7", "discard", "--all"]).success();

    let mut slice = Study { days_ago: 0, ..chest("2.25.2") }.slices(node.seat.issuer).swap_remove(0);
    slice["AccessionNumber"] = json!("R1");
    node.send(&[objects(&federation.scratch.folder("own"), &[slice]).swap_remove(0).file]);
    await_value("the report to be attached", || node.ask(&["hl7", "list"]), |it| *it == json!([]));
    later_messages_correct_earlier_ones(node, &token);
    a_reports_age_is_read(node, &token);
    refused_calls_are_listed_once_and_retried_under_corrected_settings(&mut federation.nodes[B]);
}

fn refused_calls_are_listed_once_and_retried_under_corrected_settings(node: &mut Node) {
    let token = node.run(&["token", "add", "esb"]).success().stdout;
    let order = ORDER.replace("R1", "R2");
    let repeat = order.replace("M1", "M2");
    let overtaken = ORDER.replace("R1", "R3");
    let refusal = "patient/id[1.2.156.9]";
    send(
        node,
        &token,
        &[
            ["CheckAppInfoAdd", &order, "", refusal],
            ["CheckAppInfoAdd", &repeat, "", refusal],
            ["CheckAppInfoAdd", &overtaken, "", refusal],
        ],
    );
    let platform = Client::anonymous(node).with_header(&format!("Authorization: Bearer {}", token.trim()));
    assert_eq!([(); 2].map(|()| platform.post("/soap", &json!({})).status), [500; 2]);
    let kept = node.ask(&["hl7", "list"]);
    let summaries = Value::from_iter(
        list(&kept).iter().map(|entry| json!([entry["application"], entry["kind"], entry["control_id"]])),
    );
    let expected = json!([["ESB", "CheckAppInfoAdd", "M2"], ["ESB", "CheckAppInfoAdd", "M1"], ["ESB", "SOAP", ""]]);
    assert_eq!(summaries, expected);
    assert_eq!(json!([kept[0]["patient_ids"], kept[0]["order_numbers"]]), json!([["P1"], ["R2"]]));
    let [order_id, overtaken_id, unreadable_id] = [0_usize, 1, 2].map(|at| text(&kept[at]["id"]));
    node.run(&["hl7", "show", order_id]).success().says(r#"extension="R2""#);
    node.run(&["hl7", "retry", order_id]).exits_with(1).says(refusal);

    let file = node.directory.join("tessera.toml");
    let corrected = std::fs::read_to_string(&file).expect("the configuration").replace(WRONG_ROOT, "");
    std::fs::write(&file, corrected).expect("written");
    node.kill();
    node.start();
    // It has the time of the refused request, and arrives after it.
    send(node, &token, &[["CheckAppInfoUpdate", &overtaken.replace("active", "inactive"), "", APPLIED]]);
    node.run(&["hl7", "retry", order_id]).success();
    node.run(&["hl7", "retry", overtaken_id]).success().says("nothing changed");
    send(node, &token, &[["CheckAppInfoAdd", &order, "", "applied before"]]);
    assert_eq!(worklist(node), ["胸部CT平扫", "膝关节正侧位(左膝)"]);
    node.run(&["hl7", "retry", unreadable_id]).exits_with(1);
    assert_eq!(list(&node.ask(&["hl7", "list"])).len(), 1);
}

fn later_messages_correct_earlier_ones(node: &Node, token: &str) {
    let reports = || node.ask(&["report", "show", "--study", "2.25.2"]);
    send(
        node,
        token,
        &[
            ["CheckAppInfoUpdate", &at(1, &ORDER.replace("左膝", "右膝")), "", APPLIED],
            ["DischargeInfoAdd", &at(1, VISIT), "", APPLIED],
            ["InPatientInfoUpdate", &at(2, VISIT), "", APPLIED],
            ["DocumentRegister", &at(1, REGISTRATION), &at(1, &REPORT.replace("右肺", "左肺")), APPLIED],
            ["DocumentRegister", &at(2, REGISTRATION), REPORT, "applied before"],
        ],
    );
    await_value("the other knee", || json!(worklist(node)), |it| *it == json!(["膝关节正侧位(右膝)"]));
    assert_eq!(node.ask(&["encounter", "list"]), json!([]));
    let all = reports();
    let corrected = "影像所见:\n直径<5mm\n\n诊断意见:\n左肺结节\n\n审核医师:\n测试主任";
    assert_eq!([&all[0]["text"], &all[0]["author"], &all[1]["standing"]], [corrected, "", "replaced"]);

    send(
        node,
        token,
        &[
            ["CheckAppInfoUpdate", &at(3, &ORDER.replace("active", "inactive")), "", APPLIED],
            [
                "DocumentRegister",
                &at(3, REGISTRATION),
                &REPORT.replace("BG1", "BG2").replace("右肺结节", "肋骨完整"),
                APPLIED,
            ],
            ["DocumentRegister", &at(4, &REGISTRATION.replace("active", "nullified")), REPORT, APPLIED],
        ],
    );
    let all = reports();
    assert!(
        list(&all).len() == 1 && text(&all[0]["text"]).contains("肋骨完整"),
        "the order's other report stays: {all}"
    );
    assert!(worklist(node).is_empty());
}

fn a_reports_age_is_read(node: &Node, token: &str) {
    let of_other = |sample: &str| {
        sample.replace("P1", "P9").replace("000000198001010021", "000000195204140009").replace("19800101", "19520414")
    };
    let report = of_other(REPORT).replace("R1", "R9").replace("</patient>", r#"<age unit="岁" value="0"/></patient>"#);
    send(
        node,
        token,
        &[
            ["PatientInfoRegister", &of_other(PATIENT), "", APPLIED],
            ["DocumentRegister", &of_other(REGISTRATION), &report, "a newborn cannot share a patient ID"],
        ],
    );
    node.run(&["hl7", "discard", "--all"]).success();
}
