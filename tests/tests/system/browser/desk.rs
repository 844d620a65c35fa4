//! The console's crosswalk upload, identity review, quarantine and approvals. `tests/js/console_desk.mjs` has the walks.

use std::process::Command;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, B, Federation, Node, Scratch, dcmtk, objects, run, tests_folder};

use crate::crosswalk_files::workbook;
use crate::crosswalk_upload::{Desk, PATIENTS, clean, image, import, linked};

/// Runs a walk of `tests/js/console_desk.mjs` as a new user. Its input files are in the scratch folder.
fn walk(name: &str, node: &Node, scratch: &Scratch, role: &str) {
    let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
    let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let shots = std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), Into::into);
    let mut command = Command::new("node");
    command.arg(tests_folder().join("js/console_desk.mjs"));
    command.args([name, &node.url("/console/"), password]).arg(scratch.path()).arg(shots);
    run(command).success();
}

#[test]
fn the_console_previews_corrects_and_loads_a_crosswalk_file() {
    let Desk { node, scratch, .. } = &Desk::new();
    let rows = "7,,?,,11010119500101005X\n8,,,,1.10101E+17\n";
    let text = clean().replace("病人ID", "编号").replace("李试二", "赵试四") + rows;
    scratch.file("his.csv", encoding_rs::GBK.encode(&text).0);
    scratch.file("sheets.xlsx", workbook(&[("门诊", &clean()), ("住院", &clean())]));
    walk("crosswalk", node, scratch, "registrar");
    assert_eq!(linked(node), 3);
}

#[test]
fn the_console_resolves_identity_issues() {
    let Desk { node, scratch, .. } = &Desk::new();
    let [first, second, third] = PATIENTS;
    let changed = |mut patient: [&'static str; 5], at: usize, text| {
        patient[at] = text;
        patient
    };
    import(
        node,
        scratch,
        "more",
        &[image("2.25.2", changed(first, 1, "章式一")), image("2.25.3", changed(second, 2, "M"))],
    );
    import(node, scratch, "misfiled", &[image("2.25.4", changed(first, 0, third[0]))]);
    node.run(&["crosswalk", &scratch.file("export", clean()).display().to_string()]).success();
    let merged = format!("{0},0012399,hospital,{0}/{1},{2}\n", node.seat.issuer, first[0], first[1]);
    node.run(&["crosswalk", &scratch.file("merged.csv", merged).display().to_string()]).success();
    let report = scratch.file("report.txt", "未见异常").display().to_string();
    for title in ["平扫报告", "会诊意见"] {
        node.run(&["report", "attach", "--study", "2.25.4", &report, "--title", title]).success();
    }
    walk("identity", node, scratch, "registrar");
    let kept = node.ask(&["report", "show", "--study", "2.25.4"]);
    assert!(kept[0]["title"] == "平扫报告" && kept[1].is_null(), "{kept}");
    assert_eq!(node.ask(&["identity"])["issues"], json!([]));
}

#[test]
fn the_console_decides_on_the_quarantine_and_approves_a_change() {
    let scratch = Scratch::new();
    let nodes: Vec<Node> = ALLIANCE[..4].iter().map(|seat| Node::init(&scratch, *seat)).collect();
    nodes[B].configure(&[("accept_unknown_senders", "false")]);
    let federation = Federation::of(scratch, nodes, &[]);
    let (node, scratch) = (&federation.nodes[B], &federation.scratch);
    for sample in objects(&scratch.folder("images"), &[image("2.25.1", PATIENTS[0]), image("2.25.2", PATIENTS[1])]) {
        let (port, file) = (node.dicom.to_string(), sample.file.display().to_string());
        dcmtk("storescu", &["-aet", "CT9", "-aec", "TESSERA", "127.0.0.1", &port, &file]).success();
    }
    federation.nodes[A].run(&["remove", ALLIANCE[3].name]).success();
    federation.settle();
    walk("administration", node, scratch, "administrator");
    node.await_status("one study is released", |status| status["studies"] == 1 && status["quarantined"] == 0);
    assert_eq!(node.ask(&["members"])["proposals"], json!([]));
}
