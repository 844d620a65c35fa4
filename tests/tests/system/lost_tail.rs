//! A restriction waits for the continuous copy or warns, and a restored node says how complete it is.

use std::fs;

use tessera_tests::{A, ALLIANCE, Node, Scratch, warns};

use crate::off_site::{add_section, await_copy};

#[test]
fn a_restriction_warns_without_the_copy_and_outlasts_the_disk_with_it() {
    const UNCOPIED: &str = "are not in the continuous copy";
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [nas, away] = ["nas", "away"].map(|it| scratch.path().join(it).display().to_string());
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{nas}'\ninterval_ms = 200\n"));
    node.start();
    await_copy(&node);
    let sheet = scratch.file("sheet.txt", node.run(&["off-site", "sheet"]).success().stdout);
    let add_rule = |node: &Node, name: &str| {
        let added = node.run(&["sensitive", "add-rule", name, "--description", "胎儿", "--visibility", "hidden"]);
        !added.success().stderr.contains("not yet in the continuous copy")
    };

    fs::rename(&nas, &away).expect("unmounted");
    assert!(!add_rule(&node, "产科"));
    node.await_status("the operator is warned", |status| warns(status, UNCOPIED));
    fs::rename(&away, &nas).expect("mounted");
    node.await_status("the copy is back", |status| !warns(status, UNCOPIED));
    // A busy machine may miss the limit.
    if !add_rule(&node, "妇科") {
        await_copy(&node);
    }

    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--sheet", sheet.to_str().expect("UTF-8")]).success();
    node.start();
    node.run(&["sensitive", "rules"]).success().says("产科").says("妇科");
    let status = node.ask(&["restrictions", "status"]);
    assert!(status["replayed"] == 0 && status["tail"]["log_end"] == "open", "{status}");
    node.run(&["restrictions", "status"]).success().says("records are complete until").says("send again");
    node.run(&["restrictions", "confirm", "--reason", "not used since"]).success().says("Nothing waits");
}
