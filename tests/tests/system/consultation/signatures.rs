//! A report that is signed through the test authority, as another hospital and OpenSSL verify it.

use std::process::Command;

use serde_json::json;
use tessera_tests::{Client, Federation, Node, Process, Scratch, WORK_DEADLINE, free_port, run, tests_folder};

use super::{CASES, COUNTY, PROVINCE, SEATS, STUDY, TOWNSHIP, await_filed, enrol, request};
use crate::recognition::studies::{await_value, file, store, text};

fn command(words: &[&str]) -> Command {
    let mut command = Command::new(words[0]);
    command.args(&words[1..]);
    command
}

#[test]
fn an_emergency_report_precedes_its_signature_which_openssl_verifies() {
    let (scratch, port) = (Scratch::new(), free_port().to_string());
    let (folder, url) = (scratch.path().join("authority").display().to_string(), format!("http://127.0.0.1:{port}"));
    let program = tests_folder().join("../node/authority/test_authority.py").display().to_string();
    let authority =
        |words: &[&str]| command(&[&["python3", program.as_str(), "--dir", folder.as_str()][..], words].concat());
    run(authority(&["issue", "senior@county", "--name", "测试副主任"])).success();
    let nodes = [PROVINCE, COUNTY, TOWNSHIP].map(|at| Node::init(&scratch, SEATS[at]));
    nodes[COUNTY].replace_section("signature", &format!("url = '{url}/sign'\ntimestamp_url = '{url}/timestamp'"));
    let federation = Federation::of(scratch, nodes.into(), &[]);
    let (trust, township) = (format!("{folder}/trust.toml"), &federation.nodes[TOWNSHIP]);
    federation.nodes[PROVINCE].run(&["policy", "propose", "signature-trust", &trust]).success();
    store(&federation, TOWNSHIP, &[STUDY]);
    let [_, expert] = enrol(&federation);

    let case = township.ask(&request(&["--urgency", "emergency"]));
    let id = text(&case["summary"]["id"]);
    let report = json!({"text": {"findings": "右肺上叶见结节影。", "impression": "右肺上叶结节。"}, "confirmed": true});
    expert.accept(id);
    assert_eq!(expert.client.post(&format!("{CASES}/{id}/reports"), &report).json()["submitted"], true);
    assert_eq!(await_filed(township, id, 1)["reports"][0]["signature"]["kind"], "pending");

    let mut server = Process::start("authority", federation.scratch.path(), authority(&["serve", "--port", &port]));
    server.wait_for_log("timestamp_url", WORK_DEADLINE);
    let look = || township.ask(&["consult", "show", id])["reports"][0]["signature"].clone();
    let signature = await_value("the signature", look, |it| it["kind"] == "timestamped");
    assert_eq!(signature["certificate"]["subject"], "测试副主任");
    assert_eq!(signature["certificate"]["revocation_checked"], true);
    server.kill();

    let (mut desk, to) = (Client::new_user(township, "desk", &["--role", "radiologist"]), file(&federation, "got", ""));
    desk.options.extend(["--output".to_owned(), to.clone()]);
    let check = |form: &str, script: &str| {
        assert_eq!(desk.get(&format!("{CASES}/{id}/reports/1/{form}")).status, 200);
        String::from_iter(run(command(&["sh", "-ec", script, &to])).success().stdout.split_whitespace())
    };
    assert!(check("page", r#"cat "$0""#).contains("证书签名，含时间戳"));
    assert!(check("pdf", r#"pdftotext -raw "$0" -"#).contains("证书签名，含时间戳"));
    let verified = check("signature", r#"python3 -m zipfile -e "$0" "$0.d"; cd "$0.d"; sh verify.sh; cat report.txt"#);
    assert!(verified.contains("Verification:OK") && verified.contains("诊断意见：右肺上叶结节。"), "{verified}");
}
