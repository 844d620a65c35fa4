//! The commands speak the language of the locale.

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

#[test]
fn an_operators_first_commands_speak_chinese() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let init = ["init", "--site", "county-a", "--legal-name", "示例医院"];
    under(CHINESE, &node, &init).exits_with(1).says("中已有节点");
    node.start();
    for (command, english, chinese) in [
        ("policy list", "access-settings                    built-in default", "调阅设置"),
        ("sensitive rules", "this hospital has no rules for sensitive studies", "本院未设置敏感检查规则"),
        ("quarantine list", "0 objects quarantined", "隔离区有 0 个文件"),
        ("partner list", "no other node has storage here", "没有其他节点在此存放副本"),
        ("history --user li --id resident:11010519491231002X", "no studies found under this", "未找到检查"),
    ] {
        let arguments = Vec::from_iter(command.split(' '));
        under(["C"; 3], &node, &arguments).success().says(english);
        under(CHINESE, &node, &arguments).success().says(chinese);
    }
    node.run(&["user", "add", "wang", "--role", "physician", "--title", "resident"]).success();
    under(["C"; 3], &node, &["user", "list"]).says("physician").says("resident");
    under(CHINESE, &node, &["user", "list"]).says("临床医师").says("住院医师");
}
