//! The catalogue, the accreditation list, the quality rules and the mappings, as a hospital's staff load them.

use serde_json::{Value, json};
use tessera_tests::{A, B, Client, Federation, Node, Outcome, days_ago};

use super::SEATS;
use super::studies::{Study, await_study, await_value, base64, check, chest, file, list, reasons, store};
use crate::crosswalk_files::workbook;

const HEAD: &str = "项目编码,项目名称,检查类型,检查部位,平扫/增强,有效期,质量要求,是否互认,价格";
const CHEST: Study = chest("2.25.1");

fn gbk(text: &str) -> Vec<u8> {
    encoding_rs::GBK.encode(text).0.into_owned()
}

/// Imports a table at hospital A, which is the whole core and so needs no other approval.
fn import(federation: &Federation, document: &str, name: &str, content: impl AsRef<[u8]>) -> Outcome {
    let outcome = federation.nodes[A].run(&["recognition", "import", document, &file(federation, name, content)]);
    federation.settle();
    outcome
}

fn await_reasons(node: &Node, item: &str, uid: &str, expected: &[&str]) {
    await_value(&format!("the reasons {expected:?}"), || check(node, item), |it| reasons(it, uid) == json!(expected));
}

#[test]
fn imported_standards_decide_order_checks_and_invalid_ones_change_nothing() {
    let federation = Federation::found(&SEATS[..2], &[]);
    store(&federation, A, &[CHEST]);
    assert_eq!(check(&federation.nodes[B], "CT-CHEST")["starter_catalogue"], true);
    let coded = || check(&federation.nodes[B], "套餐三 [BW23ZYZZZ]");
    await_value("a prompt by national code", coded, |it| it["prompt"]["item"]["code"] == "CT-CHEST");
    catalogues_are_imported(&federation);
    invalid_catalogues_are_refused(&federation);
    accreditation_lapses(&federation);
    quality_rules_are_validated(&federation);
}

fn catalogues_are_imported(federation: &Federation) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let csv = format!(
        "{HEAD}\r\nLM001,胸部CT平扫,CT,胸部,平扫,3,丙,是,210.50\r\nLM002,头颅CT平扫,CT,头颅,平扫,30,乙,是,180\r\n"
    );
    import(federation, "catalogue", "目录.csv", gbk(&csv)).success().says("version 1 is in force");
    let catalogue = b.ask(&["recognition", "catalogue"]);
    let item = |it: &Value| json!([it["code"], it["name"], it["validity_days"], it["required_grade"], it["price_fen"]]);
    assert_eq!(
        list(&catalogue["items"]).iter().map(item).collect::<Value>(),
        json!([["LM001", "胸部CT平扫", 3, "C", 21_050], ["LM002", "头颅CT平扫", 30, "B", 18_000]])
    );
    // The stored study is mapped again, to the new code.
    await_reasons(b, "LM001", CHEST.uid, &["expired"]);

    let items = format!("{HEAD}\nLM001,胸部CT平扫,CT,胸部,平扫,2个月,丙,是,+220\n合计,1项,,,,,,,+220");
    let xlsx = file(federation, "目录.xlsx", workbook(&[("说明", "互认项目目录"), ("项目", &items)]));
    let checked = a.run(&["recognition", "import", "catalogue", &xlsx, "--dry-run"]).success();
    checked.says("sheets not read: 说明").says("totals or footers: 3");
    let twice = workbook(&[("CT", &items), ("MR", &items)]);
    import(federation, "catalogue", "twice.xlsx", twice).exits_with(1).says("several sheets");
    let administrator = Client::new_user(a, "admin", &["--role", "administrator"]);
    let request = json!({"name": "catalogue", "file": base64(&xlsx), "sheet": "项目"});
    let outcome = administrator.post("/api/v1/recognition/imports", &request).json();
    assert_eq!((&outcome["state"], &outcome["version"]), (&json!("in-force"), &json!(2)));
    await_reasons(b, "LM001", CHEST.uid, &[]);
    assert_eq!(check(b, "胸部CT平扫")["starter_catalogue"], false);
}

fn invalid_catalogues_are_refused(federation: &Federation) {
    for (row, cause) in [
        ("LM002,头颅CT平扫,CT,头颅,平扫,很久,丙,是,180", "很久"),
        ("LM001,头颅CT平扫,CT,头颅,平扫,30,丙,是,180", "LM001"),
        ("LM002,头颅CT平扫,CT,头颅,平扫,30,戊,是,180", "戊"),
    ] {
        let table = format!("{HEAD}\nLM001,胸部CT平扫,CT,胸部,平扫,1,丙,是,200\n{row}\n");
        for (name, content) in [("bad.csv", gbk(&table)), ("bad.xlsx", workbook(&[("项目", &table)]))] {
            import(federation, "catalogue", name, content).exits_with(1).says("line 3").says(cause);
        }
    }
    for node in &federation.nodes {
        let catalogue = node.ask(&["recognition", "catalogue"]);
        assert_eq!([&catalogue["version"], &catalogue["items"][0]["validity_days"]], [2, 60]);
    }
}

fn accreditation_lapses(federation: &Federation) {
    let table = |row: &str| gbk(&format!("医疗机构,项目,生效日期,截止日期\n{row}\n"));
    for (row, expected) in [
        (format!("hospital-a,CT,{},{}", days_ago(400), days_ago(2)), &["accreditation-lapsed"][..]),
        (format!("hospital-a,CT,{},", days_ago(2)), &["not-accredited"]),
        (format!("测试医院 (hospital-a),LM001,{},", days_ago(400)), &[]),
    ] {
        import(federation, "accreditation", "sites.csv", table(&row)).success().says("is in force");
        await_reasons(&federation.nodes[B], "LM001", CHEST.uid, expected);
    }
    import(federation, "accreditation", "sites.csv", table("hospital-x,CT,,")).exits_with(1).says("line 2");
    assert_eq!(federation.nodes[B].ask(&["recognition", "catalogue"])["accreditation_version"], 3);
}

fn quality_rules_are_validated(federation: &Federation) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let propose = |check: &str| {
        let rules = format!("[[rule]]\nid = \"thin\"\ncheck = \"{check}\"\nseverity = \"fail\"\nabove_mm = 0.5\n");
        a.run(&["policy", "propose", "alliance-quality-rules", &file(federation, "rules.toml", rules)])
    };
    let result = || a.ask(&["quality", "check", CHEST.uid])["result"].clone();
    let before = a.run(&["policy", "show", "alliance-quality-rules"]).success().stdout;
    propose("slice-colour").exits_with(1).says("line 3").says("slice-colour");
    assert_eq!(a.run(&["policy", "show", "alliance-quality-rules"]).success().stdout, before);
    assert_eq!(result(), "pass");

    propose("slice-thickness").success().says("is in force");
    assert_eq!(result(), "fail");
    await_reasons(b, "LM001", CHEST.uid, &["quality-failed"]);
    let grade = ["quality", "grade", CHEST.uid, "乙", "--user", "zhao"];
    a.run(&grade).exits_with(1).says("note");
    a.run(&[&grade[..], &["--note", "层厚满足诊断需要"]].concat()).success();
    await_reasons(b, "LM001", CHEST.uid, &[]);
}

pub fn unknown_descriptions_and_order_codes_await_a_person_and_are_never_guessed(federation: &Federation) {
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let package = Study { description: "体检套餐三", body_part: "", ..CHEST };
    store(federation, A, &[package]);
    let waiting = |node: &Node| -> Value {
        let review = node.ask(&["recognition", "unmapped"]);
        list(&review["unmapped"]).iter().map(|it| json!([it["text"], it["studies"]])).collect()
    };
    assert_eq!(waiting(a), json!([["体检套餐三", [package.uid]]]));
    let unmapped = check(b, "CT-CHEST");
    assert_eq!((&unmapped["state"], reasons(&unmapped, package.uid)), (&json!("unknown"), json!(["not-mapped"])));

    let map = ["recognition", "map", "--text", "体检套餐三", "--modality", "CT", "--item"];
    a.run(&[&map[..], &["CT-NOTHING"]].concat()).exits_with(1).says("CT-NOTHING");
    a.run(&[&map[..], &["CT-CHEST"]].concat()).success();
    await_study(b, package.uid, |it| it["assessment"]["items"][0]["code"] == "CT-CHEST");
    assert_eq!(waiting(a), json!([]));

    let unknown = check(b, "YZ210300001");
    assert_eq!((&unknown["state"], &unknown["prompt"]), (&json!("unknown-item"), &Value::Null));
    assert_eq!(waiting(b), json!([["YZ210300001", []]]));
    let load = |rows: &str| {
        b.run(&[
            "recognition",
            "import-codes",
            &file(federation, "codes.csv", gbk(&format!("院内编码,互认项目编码\n{rows}"))),
        ])
    };
    load("YZ210300001,CT-CHEST\nYZ210300002,CT-NOTHING\n").exits_with(1).says("line 3");
    assert_eq!(check(b, "YZ210300001")["state"], "unknown-item", "a refused table loads no row");
    load("YZ210300001,CT-CHEST\n").success().says("1 codes");
    assert_eq!(check(b, "YZ210300001")["state"], "recognisable");
    assert_eq!(waiting(b), json!([]));
    assert_eq!(check(a, "YZ210300001")["state"], "unknown-item", "an order code is one hospital's own");
}
