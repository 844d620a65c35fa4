//! The JSON intake routes, and the connector that feeds them from a real PostgreSQL.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Process, Role, Scratch, Seat, WORK_DEADLINE, free_port, objects, python,
    python_command, python_program, run, tests_folder,
};

use crate::hl7::feed::append_config;
use crate::recognition::studies::{await_value, chest, list, store};

const ROWS: &str = "SET TIME ZONE 'Asia/Shanghai';
    INSERT INTO 患者 VALUES ('P1', 'CESHI^HUANZHE', 2, '1980-01-01', '000000198001010021');
    INSERT INTO 就诊 VALUES ('P1', 'V1', '在诊', now(), 'D001', false, '是');
    INSERT INTO 检查申请 VALUES ('UNKNOWN', 'R0', '已开立', '胸部CT平扫', 'D001'), ('P1', 'R1', '已开立', '胸部CT平扫', 'D001');
    INSERT INTO 检查报告 VALUES ('P1', '2.25.2', '已审核', now(), '右肺结节')";
/// They leave the timestamps as they are.
const CHANGES: &str = "UPDATE 就诊 SET 状态 = '结束';
    UPDATE 检查申请 SET 状态 = '已作废' WHERE 申请单号 = 'R1';
    UPDATE 检查报告 SET 诊断意见 = '左肺结节'";
const CLOUD_ROWS: &str = "SET TIME ZONE 'Asia/Shanghai';
    INSERT INTO CHK_INFO VALUES ('C1', 'P1', 'CESHI^HUANZHE'), ('C2', 'P7', '测试之女');
    INSERT INTO CHK_INFO (risStudyId, patId, patName, patAge, patBirthday)
        VALUES ('C3', 'P8', 'CESHI^HUANZHE', '0', '1980-01-01');
    INSERT INTO RPT_INFO VALUES ('C1', 'B1', '肝囊肿');
    INSERT INTO RIS_PACS VALUES ('C1', 'x');
    INSERT INTO SERIES_INFO VALUES ('x', '2.25.2')";

#[test]
fn the_connector_loses_no_row() {
    python("connector_cases.py", &[free_port().to_string(), free_port().to_string()]).success();
}

fn worklist(node: &Node, number: &str) -> Value {
    let orders = node.ask(&["hl7", "orders"]);
    let open = list(&orders).iter().filter(|it| it["placer_number"] == number && it["state"] == "scheduled");
    open.map(|it| it["procedure"].clone()).collect()
}

fn kept_numbers(node: &Node) -> Value {
    list(&node.ask(&["hl7", "list"])).iter().map(|message| message["control_id"].clone()).collect()
}

#[test]
fn an_order_in_a_database_view_raises_a_prompt() {
    let scratch = Scratch::new();
    let nodes = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)].map(|seat| Node::init(&scratch, seat));
    append_config(&nodes[B], "\n[[hl7.sender]]\napplication = 'HIS'\ntoken = 'his'\n");
    let (port, config) = (free_port().to_string(), scratch.path().join("connector.toml").display().to_string());
    let serve =
        python_command("his_database.py", &["serve", port.as_str(), nodes[B].url("").as_str(), config.as_str()]);
    let mut database = Process::start("postgresql", scratch.path(), serve);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    store(&federation, A, &[chest("2.25.1")]);
    let node = &federation.nodes[B];
    let doctor = Client::new_user(node, "D001", &["--role", "physician"]);
    let tokens = ["his", "pacs"].map(|name| node.run(&["token", "add", name]).success().stdout);
    federation.scratch.file("his.token", &tokens[0]);
    database.wait_for_log("serving", WORK_DEADLINE);
    let deliver = |sql: &str, config: &str| {
        python("his_database.py", &["sql", port.as_str(), sql]).success();
        let mut connector = Command::new(python_program());
        connector.arg(tests_folder().join("../node/connector/tessera_connector.py"));
        connector.args(["run", "--once", "--config", config]);
        run(connector)
    };

    deliver(ROWS, &config).exits_with(1).says("UNKNOWN/R0: HTTP 422");
    let pending = || doctor.get("/api/v1/recognition/pending").json();
    await_value("the prompt", pending, |it| it[0]["candidates"][0]["study_uid"] == "2.25.1");
    assert_eq!(worklist(node, "R1"), json!(["胸部CT平扫"]));
    assert!(node.ask(&["encounter", "list"])[0]["notice"].is_string());
    let slices = chest("2.25.2").slices(node.seat.issuer);
    node.send(&[objects(&federation.scratch.folder("own"), &slices[..1]).swap_remove(0).file]);
    await_value("the report to be attached", || kept_numbers(node), |it| *it == json!(["R0"]));

    deliver(CHANGES, &config).exits_with(1).says("UNKNOWN/R0: HTTP 422");
    assert_eq!(kept_numbers(node), json!(["R0"]), "a row that is refused again keeps its one entry");
    assert_eq!((worklist(node, "R1"), node.ask(&["encounter", "list"])), (json!([]), json!([])));
    let reports = node.ask(&["report", "show", "--study", "2.25.2"]);
    assert_eq!([&reports[0]["text"], &reports[1]["standing"]], ["诊断意见:\n左肺结节", "replaced"]);

    deliver(CLOUD_ROWS, &config.replace("connector.toml", "insurance-cloud.toml"))
        .success()
        .says("may be the mother's");
    assert_eq!(worklist(node, "C2"), json!(["胸部CT平扫"]));
    assert!(node.ask(&["report", "show", "--study", "2.25.2"]).to_string().contains("肝囊肿"));
    let history = |id: &str| doctor.post("/api/v1/patients/history", &json!({"patient": id})).json().to_string();
    assert_eq!(["P1", "P7", "P8"].map(|id| history(id).contains("2.25.1")), [true, false, false]);
    database.end();
    let clients = tokens.map(|it| Client::anonymous(node).with_header(&format!("Authorization: Bearer {}", it.trim())));
    image_rows_are_of_the_patients_own_study(&clients);
    a_visit_that_changes_its_patient_is_pointed_out(&clients[0]);
    a_child_under_an_adults_patient_id_is_refused(&clients[0]);
    a_records_latest_refused_row_is_listed_until_it_is_corrected(node, &clients[0]);
    the_latest_row_counts(&mut federation.nodes[B], &clients);
}

fn image_rows_are_of_the_patients_own_study([his, unlisted]: &[Client; 2]) {
    let ask = |client: &Client, patient: &str, field: &str, number: &str| {
        client
            .post("/api/v1/insurance/image-rows", &json!({"rpotc_no": "B1", "patient": {"id": patient}, field: number}))
    };
    let mut rows = ask(his, "P1", "accession", "2.25.2").json();
    assert!(rows["imageinfo"][0]["study_time"].take().is_string());
    let expected = json!([{
        "rpotc_no": "B1", "study_uid": "2.25.2", "patient_id": "P1", "patient_name": "CESHI HUANZHE",
        "acession_no": "2.25.2", "study_time": null, "modality": "CT", "store_path": "/dicom-web/studies/2.25.2",
        "series_count": 1, "image_count": 1,
    }]);
    assert_eq!(rows["imageinfo"], expected);
    for (client, patient, study, code) in [
        (unlisted, "P1", "2.25.2", "intake.not_a_sender"),
        (his, "P7", "2.25.2", "order.study_of_other_patient"),
        (his, "P1", "2.25.1", "intake.study_not_found"),
        (his, "P1", "", "request.invalid_field"),
    ] {
        assert_eq!(ask(client, patient, "study_uid", study).code(), code);
    }
}

fn a_visit_that_changes_its_patient_is_pointed_out(his: &Client) {
    for (patient, status, warns) in
        [("P3", "active", false), ("P3", "ended", false), ("P4", "active", false), ("P5", "active", true)]
    {
        let row = json!({
            "changed": "2026-01-05", "patient": {"id": patient}, "visit_id": "V0009", "status": status,
            "started": "2026-01-05", "clinician": "D001",
        });
        let answer = his.post("/api/v1/intake/visits", &row).json().to_string();
        assert_eq!(answer.contains("under another patient ID"), warns, "{answer}");
    }
}

fn a_child_under_an_adults_patient_id_is_refused(his: &Client) {
    let linked = json!({"id": "P9", "resident_id": "000000195204140009"});
    let bare = json!({"id": "P9"});
    for (patient, age, is_refused) in
        [(&linked, "-1", false), (&linked, "3天", true), (&bare, "0", true), (&bare, "74", false)]
    {
        let row = json!({"changed": "2026-01-05", "patient": patient, "age": age});
        let answer = his.post("/api/v1/intake/patients", &row).text;
        assert_eq!(answer.contains("cannot share a patient ID"), is_refused, "{answer}");
    }
    for (status, is_refused) in [("preliminary", true), ("withdrawn", false)] {
        let row = json!({"changed": "2026-01-05", "patient": bare, "age": "3天", "order_id": "R9", "status": status});
        let answer = his.post("/api/v1/intake/reports", &row).text;
        assert_eq!(answer.contains("cannot share a patient ID"), is_refused, "{answer}");
    }
}

fn a_records_latest_refused_row_is_listed_until_it_is_corrected(node: &Node, his: &Client) {
    for (minute, procedure, status, entries) in
        [(2, "", 422, 1), (3, "", 422, 1), (1, "头颅CT平扫", 200, 1), (3, "胸部CT平扫", 200, 0)]
    {
        let row = json!({
            "changed": format!("2026-01-05 09:0{minute}:00"), "patient": {"id": "P2"}, "order_id": "R8",
            "status": "scheduled", "procedure": procedure,
        });
        assert_eq!(his.post("/api/v1/intake/orders", &row).status, status, "{row}");
        assert_eq!(list(&kept_numbers(node)).iter().filter(|number| **number == "R8").count(), entries, "{row}");
    }
}

fn the_latest_row_counts(node: &mut Node, [his, unlisted]: &[Client; 2]) {
    let states = [("scheduled", "头颅CT平扫"), ("cancelled", "头颅CT平扫"), ("scheduled", "胸部CT平扫")];
    let post = |client: &Client, number: &str, index: usize| {
        let ((status, procedure), changed) = (states[index], format!("2026-01-05 09:00:00.{index}"));
        let row = json!({
            "changed": changed, "patient": {"id": "P2"}, "order_id": number, "status": status, "procedure": procedure,
        });
        client.post("/api/v1/intake/orders", &row)
    };
    assert_eq!(post(unlisted, "R9", 0).code(), "intake.not_a_sender");
    for arrivals in ["012", "021", "102", "120", "201", "210", "010", "100"] {
        for digit in arrivals.bytes() {
            post(his, arrivals, usize::from(digit - b'0')).json();
        }
        let expected = if arrivals.contains('2') { json!(["胸部CT平扫"]) } else { json!([]) };
        assert_eq!(worklist(node, arrivals), expected, "{arrivals}");
    }
    node.kill();
    node.start();
    assert_eq!([2, 1].map(|index| post(his, "210", index).json()["outcome"].clone()), ["repeated", "outdated"]);
}
