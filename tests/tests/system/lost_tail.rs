//! A restriction waits for the continuous copy or warns, and a restored node says how complete it is.

use std::fs;

use tessera_tests::{A, ALLIANCE, Node, Scratch, copy_directory, dcmtk, put_back, small_objects, warns};

use crate::off_site::{add_section, await_copy};

const UNCOPIED: &str = "are not in the continuous copy";

#[test]
fn a_restriction_warns_without_the_copy_and_outlasts_the_disk_with_it() {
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

#[test]
fn a_dicom_report_waits_for_the_copy_and_a_rollback_that_loses_it_is_noticed() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [nas, away, report] = ["nas", "away", "report.dcm"].map(|it| scratch.path().join(it).display().to_string());
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{nas}'\ninterval_ms = 200\n"));
    node.start();
    await_copy(&node);
    node.kill();
    let snapshot = scratch.path().join("snapshot");
    copy_directory(&node.directory, &snapshot);
    node.start();
    assert!(!warns(&await_copy(&node), "restrictions confirm"));

    let dump = "(0008,0016) UI [1.2.840.10008.5.1.4.1.1.88.11]\n(0008,0018) UI [2.25.1.8.1]\n(0008,0060) CS [SR]\n\
                (0010,0010) PN [CESHI^HUANZHE]\n(0010,0020) LO [A-100]\n(0020,000d) UI [2.25.1]\n\
                (0020,000e) UI [2.25.1.8]\n(0040,a040) CS [CONTAINER]\n(0040,a730) SQ\n(fffe,e000) na\n\
                (0040,a040) CS [TEXT]\n(0040,a160) UT [Normal]\n(fffe,e00d) na\n(fffe,e0dd) na\n";
    dcmtk("dump2dcm", &["+te", scratch.file("report.dump", dump).to_str().expect("UTF-8"), &report]).success();
    fs::rename(&nas, &away).expect("unmounted");
    node.send(&small_objects(&scratch.folder("images"), 1, 1, 1, node.seat.issuer));
    assert!(!warns(&node.status().expect("it runs"), UNCOPIED));
    node.send(&[report]);
    node.await_status("the operator is warned", |status| warns(status, UNCOPIED));
    fs::rename(&away, &nas).expect("mounted");
    await_copy(&node);

    node.kill();
    put_back(&snapshot, &node.directory);
    node.start();
    node.await_status("the rollback is noticed", |status| warns(status, "restrictions confirm"));
    node.run(&["restrictions", "status"]).success().says("have staff repeat");
}
