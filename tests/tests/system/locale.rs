//! `tessera status` and `tessera doctor` speak the language of the locale.

use serde_json::Value;
use tessera_tests::{A, ALLIANCE, Node, Outcome, Scratch, run, warns};

const CHINESE: [&str; 3] = ["", "", "zh_CN.UTF-8"];

fn under(locale: [&str; 3], node: &Node, arguments: &[&str]) -> Outcome {
    let mut command = node.command();
    command.envs(["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().zip(locale));
    command.args(arguments).arg("--dir").arg(&node.directory);
    run(command)
}

#[test]
fn status_and_doctor_speak_chinese_under_a_chinese_locale() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    under(CHINESE, &node, &["doctor"]).says("正常  节点           正在运行，响应正常");
    for (locale, expected) in [
        (CHINESE, "影像存档    0 项检查，0 个影像文件"),
        (["", "zh_CN.utf8", "en_US.UTF-8"], "影像存档"),
        (["zh_CN.UTF-8", "C", "C"], "影像存档"),
        (["C", "zh_CN.UTF-8", "zh_CN.UTF-8"], "archive     0 studies, 0 objects"),
        (["", "", "zh_CN.GBK"], "0 studies"),
        (["", "", ""], "0 studies"),
    ] {
        under(locale, &node, &["status"]).success().says(expected);
    }

    node.kill();
    under(CHINESE, &node, &["status"]).exits_with(1).says("节点未运行");
    node.configure(&[("free_bytes_min", "9000000000000000")]);
    node.start();
    let warning = "须预留 9000000000 MB";
    under(CHINESE, &node, &["status"]).success().says("磁盘将满").says(warning);
    under(CHINESE, &node, &["doctor"]).exits_with(1).says("故障  磁盘").says(warning).says("项未通过");

    let status: Value = serde_json::from_str(&under(CHINESE, &node, &["status", "--json"]).stdout).expect("JSON");
    assert!(warns(&status, "the disk is nearly full"), "{status}");
    let mut causes = status["coded_warnings"].as_array().expect("a list").iter().map(|it| &it["parameters"][0]);
    let full = causes.find(|it| it["code"] == "health.disk_nearly_full_so").expect("the warning's cause");
    assert_eq!(full["parameters"][1]["text"], "9000000000");
    under(CHINESE, &node, &["doctor", "--json"]).says(r#""says": "running and responding""#).says("doctor.running");
}
