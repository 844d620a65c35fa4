//! The off-site copy in a directory: outages, damage, and restores with the recovery sheet.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, Client, Node, Scratch, flip, kept_exactly, large_object, largest, small_objects, warns,
};

pub fn add_section(node: &Node, section: &str) {
    let file = node.directory.join("tessera.toml");
    fs::write(&file, fs::read_to_string(&file).expect("the configuration") + "\n" + section).expect("written");
}

/// Waits until the copy has everything from before the call.
#[track_caller]
pub fn await_copy(node: &Node) -> Value {
    let now = UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    node.await_status("the copy is current", |status| status["off_site"][0]["copied_at"].as_u64() > Some(now))
}

#[test]
fn a_copy_in_a_directory_outlasts_an_outage_damage_and_the_restore_of_an_older_backup() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [nas, away, backup] = ["nas", "away", "backup"].map(|it| scratch.path().join(it).display().to_string());
    node.run(&["off-site", "sheet"]).exits_with(1).says("[[off_site]]");
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{nas}'\ninterval_ms = 200\n"));
    node.start();
    let mut images = small_objects(&scratch.folder("images"), 1, 2, 3, node.seat.issuer);
    node.send(&images);
    assert!(warns(&await_copy(&node), "no current recovery sheet"));
    let printed = node.run(&["off-site", "sheet"]).success().says("恢复码").stdout;
    for step in ["systemctl enable --now tessera", "restrictions confirm", "恢复联盟核心", "(UTC+8)"] {
        assert!(printed.contains(step), "{step}");
    }
    let typed = printed.lines().filter(|line| line.starts_with("    0")).collect::<Vec<_>>().join("\r\n");
    let typed = format!("\u{feff}{}", typed.to_lowercase().replace(':', "："));
    let sheet = scratch.file("sheet.txt", typed.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>());
    let sheet = sheet.to_str().expect("UTF-8");
    let restore = |node: &Node, options: &[&str]| node.run(&[&["restore", "--sheet", sheet], options].concat());
    node.run(&["backup", "--to", &backup]).success();

    fs::rename(&nas, &away).expect("unmounted");
    images.push(large_object(&scratch.path().join("large.dcm"), 2, 20, "P-9", node.seat.issuer));
    node.send(&images[6..]);
    node.await_status("the outage shows", |status| warns(status, "check that its disk is mounted"));
    node.run(&["status"]).success().says("the oldest unprotected image is");
    restore(&node, &["--from", &away, "--drill"]).success().says("6 objects");
    fs::rename(&away, &nas).expect("mounted");
    await_copy(&node);
    node.await_status("the warnings end", |status| !warns(status, "continuous copy nas failed"));
    assert!(Client::anonymous(&node).get("/metrics").text.contains("off_site_unprotected_seconds{copy=\"nas\"} 0\n"));

    node.kill();
    let (chunk, _) = largest(&Path::new(&nas).join("chunks"), "");
    flip(&chunk, 100);
    restore(&node, &["--verify"]).exits_with(1).says(&chunk.display().to_string());
    node.run(&["off-site", "check"]).success();
    node.start();
    node.process().wait_for_log("damaged=1", tessera_tests::WORK_DEADLINE);
    assert_eq!(await_copy(&node)["off_site"][0]["damaged_chunks"], 0);
    restore(&node, &["--verify"]).success();

    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--from", &nas]).exits_with(1).says("add --sheet");
    node.run(&["restore", "--from", &backup, "--only"]).success();
    node.start();
    let status = await_copy(&node);
    let newer = status["off_site"][0]["preserved"][0].as_str().expect("a preserved snapshot");
    node.kill();
    fs::remove_dir_all(&node.directory).expect("given up");
    fs::rename(&nas, &away).and_then(|()| fs::create_dir(&nas)).expect("an empty mount point");
    restore(&node, &["--backup", newer, "--from", &away]).success().says("set directory");
    node.start();
    node.await_status("the copy is missed", |status| warns(status, "it is gone"));
    node.run(&["off-site", "status"]).success().says("unavailable");
    fs::rename(&away, &nas).expect("nothing was written there");
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
    for snapshot in await_copy(&node)["off_site"][0]["preserved"].as_array().expect("snapshots") {
        node.run(&["off-site", "release", snapshot.as_str().expect("a name")]).success();
    }
    let status = await_copy(&node);
    assert!(status["findings"].as_array().expect("findings").iter().all(|finding| finding["code"] != "off_site"));
}
