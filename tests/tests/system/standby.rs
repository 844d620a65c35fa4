//! A standby follows a copy in a directory, is drilled and promoted, and imports from the old machine.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, Client, Node, Ports, Scratch, Seat, WORK_DEADLINE, free_port, kept_exactly, large_object,
    small_objects, wait_until,
};

use crate::off_site::{add_section, await_copy};

/// A running primary, its running standby, which mounts the copy elsewhere, and the copy's directory.
fn pair(scratch: &Scratch) -> (Node, Node, PathBuf) {
    let (mut primary, [nas, mount]) =
        (Node::init(scratch, ALLIANCE[A]), ["nas", "mount"].map(|it| scratch.path().join(it)));
    add_section(&primary, &format!("[[off_site]]\nname = 'nas'\ndirectory = '{}'\ninterval_ms = 200\n", nas.display()));
    primary.start();
    await_copy(&primary);
    std::os::unix::fs::symlink(&nas, &mount).expect("mounted");
    let sheet = scratch.file("sheet.txt", primary.run(&["off-site", "sheet"]).success().stdout);
    let ports = Ports { dicom: free_port(), http: free_port(), core: free_port(), peer: free_port() };
    let mut standby = Node::existing(scratch, Seat { name: "spare", ..ALLIANCE[A] }, ports);
    let init = ["standby", "init", "--name", "spare", "--sheet", text(&sheet), "--from", text(&mount)];
    primary.run(&init).exits_with(1);
    standby.run(&init).success();
    standby.run(&["standby", "promote"]).exits_with(1).says("not running");
    standby.launch();
    await_standby(&primary, &standby);
    (primary, standby, nas)
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn use_own_ports(standby: &Node) {
    let Node { dicom, http, core, peer, .. } = standby;
    let overrides = format!(
        "[dicom]\nlisten = '127.0.0.1:{dicom}'\n[http]\nlisten = '127.0.0.1:{http}'\n\
         [core]\nlisten = '127.0.0.1:{core}'\n[peer]\nlisten = ['127.0.0.1:{peer}']\n"
    );
    fs::write(standby.directory.join("standby/overrides.toml"), overrides).expect("written");
}

/// Waits until the standby has the records and images from before the call.
fn await_standby(primary: &Node, standby: &Node) {
    let copy = await_copy(primary)["off_site"][0].clone();
    let packs = |node: &Node| -> u64 {
        let files = fs::read_dir(node.directory.join("archive/pixels/packs")).into_iter().flatten().flatten();
        files.filter_map(|it| Some(it.metadata().ok()?.len())).filter(|bytes| *bytes > 100).sum()
    };
    let is_current =
        |it: &Value| it["segment"].as_u64() >= copy["segment"].as_u64() && it["images_behind_seconds"].is_u64();
    wait_until("the standby to catch up", WORK_DEADLINE, || {
        standby.status().filter(|it| is_current(&it["standbys"][0]) && packs(standby) == packs(primary))
    });
}

#[test]
fn a_standby_outlasts_restarts_is_drilled_and_takes_over_only_from_a_dead_primary() {
    let scratch = Scratch::new();
    let (mut primary, mut standby, _) = pair(&scratch);
    let images = small_objects(&scratch.folder("images"), 1, 2, 3, primary.seat.issuer);
    standby.run(&["doctor"]).exits_with(1).says("overrides.toml");
    standby.run(&["standby", "drill"]).exits_with(1).says("dicom.listen");
    use_own_ports(&standby);
    standby.kill();
    primary.kill();
    primary.start();
    primary.send(&images[..3]);
    standby.launch();
    await_standby(&primary, &standby);
    standby.run(&["doctor"]).success();

    primary.await_status("the standby reports", |it| it["standbys"][0]["records_behind_seconds"].is_u64());
    assert!(
        Client::anonymous(&primary).get("/metrics").text.contains("standby_records_behind_seconds{standby=\"spare\"}")
    );
    primary.run(&["standby", "drill"]).success().says("a sample of 3 images");
    primary.run(&["standby", "forget", "other"]).exits_with(1).says("no standby other");
    standby.run(&["standby", "promote"]).exits_with(1).says("still running");

    standby.process().signal("STOP");
    primary.send(&images[3..]);
    await_copy(&primary);
    primary.run(&["standby", "forget", "spare"]).success();
    primary.kill();
    standby.process().signal("CONT");
    standby.run(&["standby", "promote"]).success().says("now serves as the node");
    kept_exactly(&standby, &images, &scratch.folder("retrieved"));
    assert!(await_copy(&standby)["off_site"][0]["location"].as_str().is_some_and(|it| it.ends_with("mount")));
}

#[test]
fn a_standby_takes_over_without_the_copy_and_imports_what_only_the_old_machine_received() {
    let scratch = Scratch::new();
    let (mut primary, standby, nas) = pair(&scratch);
    let mut images = small_objects(&scratch.folder("images"), 1, 2, 3, primary.seat.issuer);
    images.push(large_object(&scratch.path().join("large.dcm"), 2, 20, "P-9", primary.seat.issuer));
    primary.send(&images[..4]);
    await_standby(&primary, &standby);
    fs::rename(&nas, scratch.path().join("burnt")).expect("lost");
    primary.send(&images[4..]);
    standby.run(&["standby", "promote"]).exits_with(1).says("accepts connections");
    primary.kill();
    use_own_ports(&standby);
    standby.run(&["standby", "promote"]).success().says("every record from before").says("could not be read");

    standby.run(&["standby", "import", "--from", text(&standby.directory)]).exits_with(1).says("not an old directory");
    for stored in [3, 0] {
        assert_eq!(standby.ask(&["standby", "import", "--from", text(&primary.directory)])["stored"], stored);
    }
    kept_exactly(&standby, &images, &scratch.folder("retrieved"));
}
