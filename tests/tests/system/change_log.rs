//! The change log of an off-site copy, across restarts and damage.

use std::fs;

use tessera_tests::{A, ALLIANCE, Node, Scratch, WORK_DEADLINE, files_below, flip};

use crate::off_site::{add_section, await_copy};

#[test]
fn one_log_outlasts_restarts_and_its_damage_is_mended_by_a_new_base() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let nas = scratch.path().join("nas");
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = {nas:?}\ninterval_ms = 200\n"));
    node.start();
    await_copy(&node);
    let sheet = scratch.file("sheet.txt", node.run(&["off-site", "sheet"]).success().stdout);
    let add_rule = |node: &Node, name: &str| {
        node.run(&["sensitive", "add-rule", name, "--description", "胎儿", "--visibility", "hidden"]).success();
        await_copy(node)["off_site"][0]["segment"].as_u64().expect("a number")
    };
    let before = add_rule(&node, "产科");
    node.kill();
    node.start();
    let damaged = add_rule(&node, "妇科");
    assert!(damaged > before && add_rule(&node, "儿科") > damaged);
    node.kill();
    assert_eq!(files_below(&nas.join("log/index")).len(), 1, "the restart began another log");

    let segment = files_below(&nas.join("log")).into_iter().find(|it| it.ends_with(format!("{damaged:012}")));
    flip(&segment.expect("a segment"), 40);
    node.run(&["off-site", "check"]).success();
    node.start();
    node.process().wait_for_log("the change log is damaged", WORK_DEADLINE);
    await_copy(&node);
    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--sheet", sheet.to_str().expect("UTF-8")]).success();
    node.start();
    node.run(&["sensitive", "rules"]).success().says("产科").says("妇科").says("儿科");
    let status = node.ask(&["restrictions", "status"]);
    assert_eq!(status["tail"]["log_end"], "open", "{status}");
}
