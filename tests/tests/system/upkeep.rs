//! Setting the continuous copy up with the backups, and healing one copy from another.

use std::fs;
use std::path::{Path, PathBuf};

use tessera_tests::{A, ALLIANCE, Node, Scratch, assert_same_data_sets, files_below, flip, large_object, warns};

use crate::off_site::{add_section, await_copy};

#[test]
fn backups_without_a_copy_get_advice_and_one_command_adds_it() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    node.kill();
    let [backups, sheet] = ["backups", "sheet"].map(|it| scratch.path().join(it).display().to_string());
    node.run(&["off-site", "setup"]).exits_with(1).says("--backups");
    node.run(&["off-site", "setup", "--backups", &backups, "--no-copy"]).success();
    node.run(&["doctor"]).says("without a continuous copy");
    node.run(&["off-site", "setup", "--copy", &backups]).exits_with(1).says("a directory of its own");
    node.run(&["off-site", "setup"]).success().says("--name continuous");
    node.run(&["off-site", "sheet", "--out", &sheet]).success();
    node.run(&["backup"]).success();
    node.start();
    let status = node.await_status("the copy", |status| !status["off_site"][0]["copied_at"].is_null());
    assert_eq!(status["off_site"][0]["location"], format!("{backups}/continuous"));
    node.kill();
    node.run(&["restore", "--sheet", &sheet, "--verify"]).success();
    node.run(&["restore", "--from", &backups, "--verify"]).success();
}

fn full_chunks(copy: &Path) -> Vec<PathBuf> {
    files_below(copy).into_iter().filter(|file| file.metadata().is_ok_and(|it| it.len() > 4 << 20)).collect()
}

#[test]
fn copies_heal_each_other_and_what_none_has_is_reported_until_it_is_sent_again() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    node.replace_section("tiers", "evict_after_days = 0");
    let copies = ["one", "two"].map(|name| {
        let folder = scratch.folder(name);
        add_section(&node, &format!("[[off_site]]\nname = '{name}'\ndirectory = {folder:?}\ninterval_ms = 200\n"));
        folder
    });
    node.start();
    let samples = [large_object(&scratch.path().join("1.dcm"), 1, 7, "P1", "SITEA")];
    node.send(&samples);
    node.await_status("the eviction", |_| files_below(&node.directory.join("archive/pixels/packs")).len() == 1);
    await_copy(&node);
    let lose = |copy: &PathBuf| full_chunks(copy).iter().for_each(|file| fs::remove_file(file).expect("lost"));
    let await_healing = |node: &Node, copy: &Path| {
        let healed = || full_chunks(copy).iter().filter(|it| it.starts_with(copy.join("redacted"))).count();
        node.await_status("the healing", |status| healed() == 2 && !warns(status, "damaged chunks"));
    };

    // The check finds the damage to the second copy, and a read that to the first.
    full_chunks(&copies[1]).iter().for_each(|file| flip(file, 100));
    node.run(&["off-site", "check", "--name", "two"]).success();
    await_healing(&node, &copies[1]);
    node.kill();
    lose(&copies[0]);
    node.start();
    let folder = scratch.folder("read");
    tessera_tests::retrieve(&node.url("/dicom-web"), &[samples[0].study.as_str()], &folder);
    assert_same_data_sets(&folder, &samples);
    await_healing(&node, &copies[0]);

    copies.iter().for_each(lose);
    node.run(&["off-site", "check", "--name", "one"]).success();
    node.await_status("the loss", |status| warns(status, &format!("among them {}", samples[0].study)));
    node.send(&samples);
    node.await_status("its end", |status| !warns(status, "no copy has") && !warns(status, "damaged chunks"));
}
