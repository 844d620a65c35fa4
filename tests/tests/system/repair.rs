//! Lost and damaged images and keys: what backups report and keep, and `tessera repair`.

use std::fs;

use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, flip, large_object, largest, small_objects, warns};

use crate::off_site::{add_section, await_copy};

const DAMAGED: &str = "disk is damaged";

pub fn retrieve(client: &Client, study: &str) -> tessera_tests::Reply {
    client.get(&format!("/dicom-web/studies/{study}/metadata"))
}

#[test]
fn backups_keep_the_last_good_copy_of_lost_images_and_repair_heals_them() {
    loses_and_heals("off");
}

#[test]
fn compressed_images_are_kept_and_healed_in_the_same_way() {
    loses_and_heals("on-arrival");
}

/// In these modes a backup replaces no pack, so the damage is to the growing one.
fn loses_and_heals(compression: &str) {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("compression", &format!("mode = '{compression}'"));
    node.start();
    let samples = small_objects(&scratch.folder("sent"), 1, 3, 2, "SITEA");
    node.send(&samples[..4]);
    let to = scratch.path().join("backup").display().to_string();
    let backup = ["backup", "--to", &to, "--keep", "1"];
    let check = |node: &Node, how: &str| node.run(&["restore", "--from", &to, how]);
    node.run(&backup).success();
    let pack = node.directory.join("archive/pixels/packs/0000000001.pack");
    let intact = fs::read(&pack).expect("a pack");
    let harms: [(&dyn Fn(), bool); 3] = [
        (&|| fs::remove_file(&pack).expect("removed"), true),
        (&|| fs::write(&pack, &intact[..intact.len() - 500]).expect("truncated"), false),
        (&|| flip(&pack, intact.len() as u64 - 500), true),
    ];
    for (harm, is_running) in harms {
        if !is_running {
            node.kill();
        }
        harm();
        for _ in 0..2 {
            node.run(&backup).exits_with(1).says("pack 1 at byte").says("keeps their last good copy");
        }
        check(&node, "--drill").success().says("2 studies, 4 objects");
        if !is_running {
            node.start();
        }
        node.await_status("the study to be named", |status| warns(status, &format!("of study {}", samples[3].study)));
        node.run(&["repair"]).success().says("1 of 1 damaged packs are whole");
        assert!(fs::read(&pack).expect("a pack") == intact);
        assert!(!warns(&node.status().expect("running"), DAMAGED));
        assert_eq!(retrieve(&Client::anonymous(&node), &samples[3].study).status, 200);
        node.run(&backup).success();
    }

    // These images are lost before any backup has them.
    node.send(&samples[4..]);
    fs::remove_file(pack.with_file_name("0000000002.pack")).expect("removed");
    node.run(&[&backup[..], &["--json"]].concat()).exits_with(1).says("the backup is incomplete");
    check(&node, "--verify").exits_with(1).says("the backup is incomplete");
    check(&node, "--drill").exits_with(1).says(&samples[4].study);
    node.run(&["repair", "--from", &format!("{to}-typo")]).exits_with(1).says("no backup found");
    node.run(&["repair"]).exits_with(1).says(&samples[4].study);
    node.send(&samples[4..]);
    node.await_status("the warning to end", |status| !warns(status, DAMAGED));
    node.run(&backup).success();
    check(&node, "--drill").success().says("3 studies, 6 objects");

    // A first backup copies damage, and the one after the repair replaces it.
    flip(&pack, intact.len() as u64 - 500);
    let other = scratch.path().join("other").display().to_string();
    for _ in 0..2 {
        node.run(&["backup", "--to", &other]).exits_with(1).says("the backup is incomplete");
    }
    node.run(&["repair", "--from", &to]).success().says("Healed 1 objects");
    node.run(&["backup", "--to", &other]).success();
    node.run(&["restore", "--from", &other, "--drill"]).success();
}

#[test]
fn images_that_a_rebuilt_database_never_saw_keep_their_last_backup_and_snapshot() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [nas, to] = ["nas", "backup"].map(|it| scratch.path().join(it).display().to_string());
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{nas}'\ninterval_ms = 200\n"));
    node.start();
    node.send(&[large_object(&scratch.path().join("large.dcm"), 1, 5, "P1", "SITEA")]);
    let backup = ["backup", "--to", &to, "--keep", "1"];
    let snapshots = || tessera_tests::files_below(&scratch.path().join("backup/snapshots")).len();
    node.run(&backup).success();
    await_copy(&node);
    for loses_pack in [false, true] {
        node.kill();
        if loses_pack {
            fs::remove_file(largest(&node.directory, ".pack").0).expect("lost");
        }
        fs::remove_dir_all(node.directory.join("archive/db")).expect("lost");
        node.run(&["rebuild-archive"]).success();
        node.start();
        assert!(warns(&await_copy(&node), "preserves the snapshot"));
        node.run(&backup).success();
        assert_eq!(snapshots(), 1 + usize::from(loses_pack));
    }
    node.run(&backup).says("may hold images that the node lacks");
    assert_eq!(snapshots(), 2);
    node.run(&["restore", "--from", &to, "--backup", "2", "--drill"]).success().says("1 objects");
}

#[test]
fn a_missing_or_changed_key_file_is_reported_at_once() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [key, safe, to] = ["key", "safe", "backup"].map(|name| scratch.path().join(name).display().to_string());
    node.run(&["protect-keys", "--key-file", &key]).success();
    fs::copy(&key, &safe).expect("copied");
    node.replace_section("backup", &format!("to = '{to}'"));
    node.start();
    let state = node.directory.join("backup.json");
    node.await_status("the first backup", |_| state.exists());
    let assert_failing = |is_failing: bool| {
        assert_eq!(warns(&node.status().expect("running"), "a key file is missing or has changed"), is_failing);
        let metric = format!("tessera_key_file_failing {}", u8::from(is_failing));
        assert!(Client::anonymous(&node).get("/metrics").text.contains(&metric));
    };
    assert_failing(false);
    fs::write(&key, "0".repeat(64)).expect("changed");
    assert_failing(true);
    fs::remove_file(&key).expect("removed");
    assert_failing(true);
    node.run(&["backup"]).exits_with(1).says(&key);
    // This makes the scheduled backup due.
    fs::remove_file(&state).expect("removed");
    node.await_status("the backup to fail", |status| warns(status, "the last backup failed: a key file"));
    fs::copy(&safe, &key).expect("put back");
    node.run(&["backup"]).success();
    assert_failing(false);
}
