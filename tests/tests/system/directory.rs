//! A directory is imported from a spreadsheet, and a regulator is admitted for one of its counties.

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, B, C, Client, Federation, Node, REGULATOR, warns};

use crate::recognition::studies::base64;

const SHEET: &str = "成员单位名录\n序号,站点ID,机构名称,联系电话,地市,县（市、区）,所属联盟\n\
                     1,hospital-a,甲医院,57188881234,甲市,城关区,甲医共体、影像联盟\n\
                     2,hospital-b,乙医院,13900000001,乙市,城关区,影像联盟\n\
                     3,hospital-c,丙医院,,甲市,市直,\n合计,3家\n";

pub fn a_countys_regulator_is_sent_only_that_countys_figures(federation: &mut Federation) {
    let path = |name: &str| federation.scratch.path().join(name).display().to_string();
    let [sheet, exported, invitation, ticket] = ["sites.csv", "exported.csv", "invitation", "county.ticket"].map(path);
    let [a, b, c] = [A, B, C].map(|at| &federation.nodes[at]);
    std::fs::write(&sheet, SHEET.replace("13900000001", "1.39E+10")).expect("written");
    assert!(a.run(&["directory", "import", &sheet]).stderr.contains("line 4: the spreadsheet has rounded"));
    std::fs::write(&sheet, SHEET).expect("written");
    a.run(&["directory", "import", &sheet]).success().says("1 more of the core");
    federation.settle();
    b.run(&["policy", "approve", b.ask(&["policy", "list"])["proposals"][0]["id"].as_str().expect("an ID")]).success();
    federation.settle();
    let first = &c.ask(&["directory", "list"])["sites"][0];
    assert_eq!([&first["telephone"], &first["alliances"]], [&json!("057188881234"), &json!(["甲医共体", "影像联盟"])]);
    c.run(&["members"]).success().says("乙医院");
    c.run(&["directory", "export", &exported]).success();
    c.run(&["directory", "import", &exported, "--dry-run"]).success().says("the same as the directory in force");
    std::fs::write(&sheet, "站点ID,机构名称,区县\nhospital-a,新医院,城关区\n").expect("written");
    assert!(c.run(&["directory", "import", &sheet, "--dry-run"]).stderr.contains("their rows are kept"));
    let administrator = Client::new_user(c, "admin", &["--role", "administrator"]);
    let outdated = json!({"file": base64(&sheet), "replaces": 0});
    assert_eq!(administrator.post("/api/v1/directory/imports", &outdated).code(), "document.outdated");

    a.run(&["invite", "--out", &invitation]).success();
    let mut regulator = Node::init(&federation.scratch, ALLIANCE[REGULATOR]);
    regulator.run(&["join", &invitation, "--observer", "--ticket", &ticket]).success();
    let admit = ["approve", &ticket, "--county", "甲市/城关区"];
    a.run(&admit).success().says("not admitted yet");
    federation.settle();
    b.run(&["approve", &ticket]).exits_with(1).says("its county is not approved yet");
    b.run(&admit).success().says("for the figures of 甲市/城关区 only");
    federation.settle();
    a.run(&admit).success().says("done");
    regulator.start();
    federation.settle();

    // Hospital B's studies come first, so the regulator has passed them when it counts hospital A's.
    let phantom = federation.phantom(&["--patients", "6", "--slices", "2"]);
    federation.nodes.push(regulator);
    for (at, issuer) in [(B, "SITEB"), (A, "SITEA")] {
        federation.nodes[at].send(&[phantom.of(issuer)]);
        federation.settle();
    }
    let rows = |status: &Value| status["volumes"].as_array().cloned().unwrap_or_default();
    let is_own = |row: &Value| row["site"] == "hospital-a";
    let status = federation.nodes[3].await_status("its county's volumes", |status| rows(status).iter().any(is_own));
    assert!(rows(&status).iter().all(is_own) && !warns(&status, "unreadable"), "{status:#}");
}
