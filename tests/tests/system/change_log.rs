//! The change log of an off-site copy, across restarts and damage.

use std::fs;

use tessera_tests::{A, ALLIANCE, Node, Scratch, WORK_DEADLINE, files_below, flip, kept_exactly, small_objects};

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

#[test]
fn images_do_not_wait_for_the_interval_and_a_clean_stop_copies_the_rest() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let nas = scratch.path().join("nas");
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = {nas:?}\ninterval_ms = 3600000\n"));
    node.start();
    let images = small_objects(&scratch.folder("images"), 1, 2, 3, node.seat.issuer);
    node.await_status("the first round", |status| !status["off_site"][0]["copied_at"].is_null());
    let sheet = scratch.file("sheet.txt", node.run(&["off-site", "sheet"]).success().stdout);
    node.send(&images[..3]);
    node.await_status("the images", |status| status["off_site"][0]["unprotected_seconds"] == 0);
    node.send(&images[3..]);
    fs::write(node.directory.join("note.txt"), "last").expect("written");
    assert!(node.process().end().success());
    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--sheet", sheet.to_str().expect("UTF-8")]).success();
    assert!(node.directory.join("note.txt").exists());
    node.start();
    assert_eq!(node.ask(&["restrictions", "status"])["tail"]["log_end"], "closed");
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
}
