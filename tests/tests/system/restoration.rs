//! Restores from the change log: every row, an interruption, a gap, and the choice between backups and copies.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use rocksdb::{DB, IteratorMode, Options};
use tessera_tests::{
    A, ALLIANCE, Node, Scratch, WORK_DEADLINE, files_below, flip, kept_exactly, large_object, largest, small_objects,
    wait_until, warns,
};

use crate::off_site::add_section;

fn path(scratch: &Scratch, name: &str) -> String {
    scratch.path().join(name).display().to_string()
}

/// A running node, and the recovery sheet of its first copy.
fn start(scratch: &Scratch, copies: &[&str]) -> (Node, String) {
    let (mut node, sheet) = (Node::init(scratch, ALLIANCE[A]), path(scratch, "sheet"));
    for name in copies {
        let directory = path(scratch, name);
        add_section(&node, &format!("[[off_site]]\nname = '{name}'\ndirectory = '{directory}'\ninterval_ms = 200\n"));
    }
    node.start();
    await_copies(&node);
    node.run(&["off-site", "sheet", "--name", copies[0], "--out", &sheet]).success();
    (node, sheet)
}

fn await_copies(node: &Node) {
    let now = UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    node.await_status("every copy is current", |status| {
        status["off_site"].as_array().is_some_and(|all| all.iter().all(|it| it["copied_at"].as_u64() > Some(now)))
    });
}

/// By table and key.
type Rows = BTreeMap<(String, Box<[u8]>), Box<[u8]>>;

/// With its tables. It fails if a running node replaces a file meanwhile.
fn open_archive(directory: &Path) -> Result<(DB, Vec<String>), rocksdb::Error> {
    let (folder, mut options) = (directory.join("archive/db"), Options::default());
    options.set_track_and_verify_wals_in_manifest(true);
    let tables = DB::list_cf(&options, &folder)?;
    Ok((DB::open_cf_for_read_only(&options, &folder, &tables, false)?, tables))
}

fn read_archive(directory: &Path) -> (DB, Rows) {
    let ((database, tables), mut rows) = (open_archive(directory).expect("a database"), Rows::new());
    for table in tables {
        let all = database.iterator_cf(database.cf_handle(&table).expect("a table"), IteratorMode::Start);
        rows.extend(all.map(|row| row.expect("a row")).map(|(key, value)| ((table.clone(), key), value)));
    }
    (database, rows)
}

/// Every write up to `copied` is back. Only a row that the original wrote after its last shipped batch may differ.
fn assert_same_rows(original: &Path, restored: &Path, copied: u64) {
    let ((original, expected), (restored, found)) = (read_archive(original), read_archive(restored));
    let (shipped, mut later) = (restored.latest_sequence_number(), Vec::new());
    let unshipped = original.latest_sequence_number().checked_sub(shipped).expect("only the log has written");
    assert!(shipped >= copied && found.len() > 40, "{shipped} of {copied} writes and {} rows are back", found.len());
    if unshipped > 0 {
        for batch in original.get_updates_since(shipped).expect("the log") {
            later.extend_from_slice(batch.expect("a batch").1.data());
        }
    }
    for row in expected.keys().chain(found.keys()) {
        assert!(expected.get(row) == found.get(row) || memchr::memmem::find(&later, &row.1).is_some(), "{row:?}");
    }
}

#[test]
fn every_row_of_a_killed_node_returns_and_an_interrupted_restore_continues() {
    let scratch = Scratch::new();
    let (mut node, sheet) = start(&scratch, &["nas"]);
    let mut images = small_objects(&scratch.folder("images"), 1, 3, 3, node.seat.issuer);
    images.push(large_object(&scratch.path().join("large.dcm"), 2, 20, "P-9", node.seat.issuer));
    node.send(&images);
    node.await_status("the registrations", |status| tessera_tests::study_entries(std::slice::from_ref(status)) >= 4);
    node.run(&["sensitive", "set", &images[0].study, "--visibility", "open", "--reason", "asked"]).success();
    let copied =
        wait_until("the database", WORK_DEADLINE, || open_archive(&node.directory).ok()).0.latest_sequence_number();
    await_copies(&node);
    node.kill();
    let original = scratch.path().join("original");
    fs::rename(&node.directory, &original).expect("moved away");

    let (chunk, _) = largest(&scratch.path().join("nas/chunks"), "");
    flip(&chunk, 100);
    node.run(&["restore", "--sheet", &sheet, "--copy-first"]).exits_with(1).says("run it again to continue");
    assert!(node.start_in_vain().contains("unfinished restore"));
    assert_same_rows(&original, &node.directory, copied);

    flip(&chunk, 100);
    node.run(&["restore", "--sheet", &sheet]).success().says("complete until").says("The images are still in");
    node.start();
    node.run(&["restrictions", "confirm", "--reason", "nothing is missing"]).success();
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
}

fn last_segment(copy: &str) -> PathBuf {
    let is_segment = |file: &PathBuf| file.file_name().is_some_and(|name| name.len() == 12);
    files_below(&Path::new(copy).join("log")).into_iter().rfind(is_segment).expect("a segment")
}

#[test]
fn the_newest_reachable_state_is_restored_and_a_gap_is_filled_or_reported() {
    let scratch = Scratch::new();
    let (mut node, sheet) = start(&scratch, &["one", "two"]);
    let [one, two, backup] = ["one", "two", "backup"].map(|it| path(&scratch, it));
    let images = small_objects(&scratch.folder("images"), 1, 2, 1, node.seat.issuer);
    node.run(&["backup", "--to", &backup]).success();
    node.send(&images[..1]);
    await_copies(&node);
    let segment = last_segment(&one);
    node.send(&images[1..]);
    await_copies(&node);
    node.kill();
    let restore = |options: &[&str]| {
        drop(fs::remove_dir_all(&node.directory));
        node.run(&[&["restore"], options].concat())
    };
    restore(&["--from", &backup]).success().says("is newer, and is restored instead");
    let older = restore(&["--from", &backup, "--only"]).success().says("This gives up the records from");
    assert!(!older.stdout.contains("restored instead"), "{}", older.stdout);

    fs::remove_file(segment).expect("lost");
    for check in ["--verify", "--drill"] {
        restore(&["--sheet", &sheet, check]).exits_with(1).says("has a gap: the records from 20");
    }
    let filled = restore(&["--sheet", &sheet]).success().says("The copy two reaches further than one");
    assert!(!filled.stderr.contains("has a gap"), "{}", filled.stderr);

    let away = path(&scratch, "away");
    fs::remove_dir_all(&two).and_then(|()| fs::rename(&one, &away)).expect("unmounted");
    restore(&["--from", &backup]).success().says("The copy one may hold newer data").says("This loses the records");
    fs::rename(&away, &one).expect("mounted");
    restore(&["--sheet", &sheet]).success().says("The copy two may hold newer data").says("has a gap");
    node.start();
    node.await_status("the node reports the gap", |status| warns(status, "has a gap"));
}

#[test]
fn a_backup_serves_before_its_images_are_copied() {
    let scratch = Scratch::new();
    let (mut node, backup) = (Node::init(&scratch, ALLIANCE[A]), path(&scratch, "backup"));
    node.start();
    let images = [large_object(&scratch.path().join("large.dcm"), 2, 20, "P-9", node.seat.issuer)];
    node.send(&images);
    node.run(&["backup", "--to", &backup]).success();
    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--from", &backup, "--serve-first"]).success().says("The images are still in");
    node.start();
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
}

#[test]
fn another_copy_supplies_the_images_that_the_restored_one_lacks_or_loses() {
    let scratch = Scratch::new();
    let (mut node, sheet) = start(&scratch, &["one", "two"]);
    let mut images = vec![large_object(&scratch.path().join("large.dcm"), 2, 20, "P-9", node.seat.issuer)];
    images.extend(small_objects(&scratch.folder("images"), 1, 2, 2, node.seat.issuer));
    node.send(&images[..1]);
    node.send(&images[1..2]);
    await_copies(&node);
    let snapshots = scratch.path().join("one/snapshots");
    let copied = files_below(&snapshots);
    node.send(&images[2..]);
    await_copies(&node);
    node.kill();
    files_below(&snapshots).iter().filter(|it| !copied.contains(it)).try_for_each(fs::remove_file).expect("removed");
    fs::remove_dir_all(&node.directory).expect("lost");
    node.run(&["restore", "--sheet", &sheet, "--only"]).success().says("(UTC+8)");
    fs::rename(path(&scratch, "one"), path(&scratch, "away")).expect("unmounted");
    node.start();
    let pack = node.directory.join("archive/pixels/packs/0000000002.pack");
    node.await_status("every image is back", |it| pack.exists() && !it["findings"].to_string().contains("\"images."));
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
}
