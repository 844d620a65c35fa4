//! A standby follows a copy in a directory, is drilled and promoted, and imports from the old machine.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, Client, D, Federation, Node, Ports, Scratch, Seat, WORK_DEADLINE, entries_of, free_port, kept_exactly,
    large_object, small_objects, wait_until, warns,
};

use crate::off_site::await_copy;
use crate::takeover::{add_copy, register};

/// A running primary, its running standby, which mounts the copy elsewhere, and the copy's directory.
fn pair(scratch: &Scratch) -> (Node, Node, PathBuf) {
    let mut primary = Node::init(scratch, ALLIANCE[A]);
    let nas = add_copy(&primary, scratch);
    primary.start();
    let standby = standby_of(&primary, scratch, &nas, &[]);
    (primary, standby, nas)
}

fn standby_of(primary: &Node, scratch: &Scratch, nas: &Path, options: &[&str]) -> Node {
    let mount = scratch.path().join("mount");
    await_copy(primary);
    std::os::unix::fs::symlink(nas, &mount).expect("mounted");
    let sheet = scratch.file("sheet.txt", primary.run(&["off-site", "sheet"]).success().stdout);
    let ports = Ports { dicom: free_port(), http: free_port(), core: free_port(), peer: free_port() };
    let mut standby = Node::existing(scratch, Seat { name: "spare", ..primary.seat }, ports);
    let init = ["standby", "init", "--name", "spare", "--sheet", text(&sheet), "--from", text(&mount)];
    primary.run(&init).exits_with(1);
    standby.run(&[&init[..], options].concat()).success();
    standby.run(&["standby", "promote"]).exits_with(1).says("not running");
    standby.launch();
    await_standby(primary, &standby);
    standby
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
pub fn await_standby(primary: &Node, standby: &Node) {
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
    standby.run(&["standby", "promote"]).success().says("every record from before").says("cannot be used");

    standby.run(&["standby", "import", "--from", text(&standby.directory)]).exits_with(1).says("not an old directory");
    for wrong in [scratch.folder("empty"), scratch.path().join("burnt")] {
        standby.run(&["standby", "import", "--from", text(&wrong)]).exits_with(1).says("not an old directory");
    }
    for stored in [3, 0] {
        assert_eq!(standby.ask(&["standby", "import", "--from", text(&primary.directory)])["stored"], stored);
    }
    fs::rename(scratch.path().join("burnt"), &nas).expect("back");
    wait_until("its own report to go", WORK_DEADLINE, || {
        let leftovers = [nas.join("standby/spare.report"), standby.directory.join("standby/former.json")];
        leftovers.iter().all(|it| !it.exists()).then_some(())
    });
    kept_exactly(&standby, &images, &scratch.folder("retrieved"));
}

#[test]
fn a_standby_follows_the_compression_of_an_existing_archive() {
    let scratch = Scratch::new();
    let mut primary = Node::init(&scratch, ALLIANCE[A]);
    let nas = add_copy(&primary, &scratch);
    let images = tessera_tests::ct_study(&scratch.folder("ct"), 1, &[1, 17], ["SITEA", "P1"], &[]);
    crate::compression::store_uncompressed(&mut primary, &images);
    primary.start();
    let standby = standby_of(&primary, &scratch, &nas, &[]);
    crate::compression::convert_existing(&primary);
    await_standby(&primary, &standby);
    primary.kill();
    use_own_ports(&standby);
    standby.run(&["standby", "promote", "--force"]).success();
    kept_exactly(&standby, &images, &scratch.folder("retrieved"));
}

#[test]
fn a_forced_promotion_stops_a_member_whose_pending_study_is_registered_once_the_core_is_back() {
    let scratch = Scratch::new();
    let nodes = [A, D].map(|it| Node::init(&scratch, ALLIANCE[it]));
    let (nas, key_file) = (add_copy(&nodes[1], &scratch), scratch.path().join("key"));
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let Federation { nodes, scratch } = &mut federation;
    let [core, primary] = &mut nodes[..] else { panic!("two nodes") };
    let mut standby = standby_of(primary, scratch, &nas, &["--key-file", text(&key_file)]);
    use_own_ports(&standby);
    register(primary, scratch, 1);
    core.kill();
    primary.send(&small_objects(&scratch.folder("pending"), 2, 1, 1, primary.seat.issuer));
    await_standby(primary, &standby);
    standby.run(&["standby", "promote", "--force"]).success();
    wait_until("the primary to stop", WORK_DEADLINE, || primary.process().ended());
    primary.run(&["status"]).exits_with(1).says("tessera reclaim");

    standby.await_status("the old keys", |it| warns(it, "keys are still valid"));
    core.start();
    standby.await_status("new keys", |it| !warns(it, "keys are still valid") && !warns(it, "not caught up"));
    standby.run(&["restrictions", "confirm", "--reason", "checked", "--without-ledger"]).success();
    core.await_status("the pending study", |it| entries_of(it, "study") == 2);
    register(&standby, scratch, 3);
    standby.kill();
    fs::remove_file(&key_file).expect("removed");
    assert!(standby.start_in_vain().contains(text(&key_file)));
}
