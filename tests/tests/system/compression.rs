//! Lossless compression at rest, with backups, copies, kills, damage and a full disk.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, Client, Node, S3, Sample, Scratch, WORK_DEADLINE, ct_study, files_below, flip, kept_exactly, largest,
    small_objects, wait_until, warns,
};

use crate::hl7::feed::append_config;
use crate::off_site::await_copy;
use crate::takeover::add_copy;

const STALLED: &str = "image compression is held up";
/// Frames of three objects that share a pack, and of one that has its own.
const MIXED: &[u32] = &[1, 1, 3, 17];

fn bytes(status: &Value, name: &str) -> u64 {
    status["compression"][format!("{name}_bytes")].as_u64().expect("a size")
}

fn size<P: AsRef<Path>>(files: &[P]) -> u64 {
    files.iter().filter_map(|it| it.as_ref().metadata().ok()).map(|it| it.len()).sum()
}

fn packs(node: &Node) -> Vec<PathBuf> {
    files_below(&node.directory.join("archive/pixels/packs"))
}

fn path(scratch: &Scratch, name: &str) -> String {
    scratch.path().join(name).display().to_string()
}

fn new_node(scratch: &Scratch, frames: &[u32]) -> (Node, Vec<Sample>) {
    let node = Node::init(scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    (node, ct_study(&scratch.folder("ct"), 1, frames, ["SITEA", "P1"], &[]))
}

/// Stores the images as an earlier release would have, and leaves the node stopped.
pub fn store_uncompressed(node: &mut Node, images: &[Sample]) {
    node.replace_section("compression", "mode = 'off'");
    node.start();
    node.send(images);
    node.run(&["compression", "start"]).exits_with(1).says("compression is off");
    node.kill();
    node.replace_section("compression", "");
}

#[track_caller]
pub fn convert_existing(node: &Node) -> Value {
    node.run(&["compression", "start"]).success();
    node.await_status("the conversion", |it| bytes(it, "existing") == 0 && bytes(it, "converted") > 0)
}

fn lose(node: &mut Node) {
    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
}

#[test]
fn recent_images_wait_a_day_or_for_a_backup_which_holds_them_compressed() {
    let scratch = Scratch::new();
    let ((mut node, images), backup) = (new_node(&scratch, MIXED), path(&scratch, "backup"));
    node.start();
    node.send(&images);
    assert!(bytes(&node.status().expect("running"), "recent") > size(&images) * 9 / 10);
    let (large, _) = largest(&node.directory, ".pack");
    let earlier = SystemTime::now() - Duration::from_secs(25 * 3600);
    fs::File::open(&large).and_then(|it| it.set_modified(earlier)).expect("a day older");
    node.await_status("the older pack's conversion", |it| !large.exists() && bytes(it, "recent") > 2 << 20);

    node.run(&["backup", "--to", &backup]).success();
    assert!(size(&files_below(Path::new(&backup))) < size(&images) * 6 / 10);
    let status = node.status().expect("running");
    assert!(bytes(&status, "recent") == 0 && bytes(&status, "stored") < bytes(&status, "original") / 2, "{status}");
    let metric = format!("tessera_compression_stored_bytes {}\n", bytes(&status, "stored"));
    assert!(Client::anonymous(&node).get("/metrics").text.contains(&metric));

    let (pack, length) = largest(&node.directory, ".pack");
    flip(&pack, length / 2);
    node.run(&["repair", "--check-all"]).success().says("Healed 1 objects");
    kept_exactly(&node, &images, &scratch.folder("repaired"));
    lose(&mut node);
    node.run(&["restore", "--from", &backup]).success();
    node.start();
    kept_exactly(&node, &images, &scratch.folder("restored"));
}

#[test]
fn a_copy_receives_only_compressed_images_and_restores_them() {
    let scratch = Scratch::new();
    let (mut node, images) = new_node(&scratch, MIXED);
    let nas = add_copy(&node, &scratch);
    node.start();
    node.send(&images);
    assert_eq!(bytes(&await_copy(&node), "recent"), 0);
    scratch.file("sheet", node.run(&["off-site", "sheet"]).success().stdout);
    lose(&mut node);
    assert!(size(&files_below(&nas)) < size(&images) * 6 / 10);
    node.run(&["restore", "--sheet", &path(&scratch, "sheet")]).success();
    node.start();
    kept_exactly(&node, &images, &scratch.folder("restored"));
}

#[test]
fn an_existing_archive_converts_only_by_agreement_and_loses_nothing_to_kills() {
    let scratch = Scratch::new();
    let (mut node, images) = new_node(&scratch, &[1, 3, 12, 17, 17, 17]);
    store_uncompressed(&mut node, &images);
    node.start();
    node.run(&["compression", "now"]).success().says("until you run `tessera compression start`");
    assert!(size(&packs(&node)) > size(&images) * 9 / 10);
    node.run(&["compression", "start", "--by", "wang"]).success().says("once more");
    // The kills come in turn while a draft is written, and as soon as it has become a pack.
    for awaits_pack in [false, true, false, true] {
        let (before, drafts) = (packs(&node), node.directory.join("archive/pixels/incoming"));
        wait_until("the moment for a kill", WORK_DEADLINE, || {
            let is_due = if awaits_pack { packs(&node) != before } else { !files_below(&drafts).is_empty() };
            (is_due || bytes(&node.poll_status()?, "existing") == 0).then_some(())
        });
        node.kill();
        node.start();
    }
    node.await_status("the conversion", |it| bytes(it, "existing") == 0 && size(&packs(&node)) < size(&images) / 2);
    assert_eq!(node.ask(&["compression", "pause"])["is_agreed"], false);
    node.run(&["repair", "--check-all"]).success().says("No damage");
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
    let auditor = Client::new_user(&node, "auditor", &["--role", "privacy-officer"]);
    let trail = auditor.post("/api/v1/audit/search", &json!({"user": "wang"})).text;
    assert!(trail.contains("agreed to compress the existing archive"), "{trail}");
}

#[test]
fn a_full_disk_holds_the_conversion_up_and_loses_nothing() {
    const DISK_MIB: u32 = 400;
    let scratch = Scratch::new();
    let (mut node, images) = new_node(&scratch, MIXED);
    store_uncompressed(&mut node, &images);
    node.configure(&[("free_bytes_min", "0")]);
    node.folders_on_small_disks(&["archive/pixels"], DISK_MIB);
    node.start();
    node.fill_small_disk("archive/pixels", DISK_MIB as usize - (size(&images) >> 20) as usize - 1);
    node.run(&["compression", "start"]).success();
    node.await_status("the finding", |it| warns(it, "no room for a compressed pack"));
    kept_exactly(&node, &images, &scratch.folder("while full"));
    node.empty_small_disk("archive/pixels");
    node.await_status("the conversion", |it| bytes(it, "existing") == 0 && !warns(it, STALLED));
    kept_exactly(&node, &images, &scratch.folder("converted"));
}

#[test]
fn a_backup_from_before_the_conversion_is_kept_for_a_damaged_pack_and_repairs_it() {
    let scratch = Scratch::new();
    let ((mut node, images), to) = (new_node(&scratch, &[1, 1, 3]), path(&scratch, "backup"));
    store_uncompressed(&mut node, &images);
    let backup = ["backup", "--to", &to, "--keep", "1"];
    node.run(&backup).success();
    node.start();
    let damage = || {
        let (pack, length) = largest(&node.directory, ".pack");
        flip(&pack, length / 2);
    };
    damage();
    node.run(&["compression", "start"]).success();
    node.await_status("the finding", |it| warns(it, "image pack 1 is damaged"));
    node.run(&["repair"]).success().says("Healed 1 objects");
    convert_existing(&node);

    damage();
    for _ in 0..2 {
        node.run(&backup).exits_with(1).says("the backup is incomplete");
    }
    node.run(&["repair"]).success().says("Healed 1 objects");
    node.run(&backup).success().says("Deleted 2 older backups");
    kept_exactly(&node, &images, &scratch.folder("retrieved"));
}

#[test]
fn new_images_overtake_a_converted_pack_on_a_slow_link_and_the_copy_restores_both() {
    let scratch = Scratch::new();
    let (mut node, mut images) = new_node(&scratch, &[1, 3, 60]);
    let nas = add_copy(&node, &scratch);
    store_uncompressed(&mut node, &images);
    node.start();
    let copied = |status: &Value| status["off_site"][0]["stored_bytes"].as_u64().expect("a size");
    let plain = copied(&await_copy(&node));
    scratch.file("sheet", node.run(&["off-site", "sheet"]).success().stdout);
    node.kill();
    node.configure(&[("interval_ms", "200\nbytes_per_second = 300000")]);
    node.start();
    let later = small_objects(&scratch.folder("later"), 1, 1, 2, "SITEA");

    fs::rename(&nas, path(&scratch, "away")).expect("unmounted");
    node.run(&["compression", "start"]).success();
    let status = node.await_status("the finding", |it| warns(it, "nas must be mounted"));
    assert_eq!(bytes(&status, "converted"), 0);
    fs::rename(path(&scratch, "away"), &nas).expect("mounted");
    convert_existing(&node);
    node.send(&later);
    images.extend(later);
    assert!(copied(&await_copy(&node)) > plain * 9 / 10, "the copy still relies on the large pack's original");
    lose(&mut node);

    let restore =
        |node: &Node, more: &[&str]| node.run(&[&["restore", "--sheet", &path(&scratch, "sheet")], more].concat());
    restore(&node, &[]).success();
    node.configure(&[("bytes_per_second", "100000000")]);
    node.start();
    kept_exactly(&node, &images, &scratch.folder("restored"));
    node.await_status("the copy to shrink", |it| {
        bytes(it, "existing") == 0 && (1..plain * 6 / 10).contains(&copied(it)) && !warns(it, STALLED)
    });
    assert!(!warns(&await_copy(&node), "damaged"));
    restore(&node, &["--drill"]).success().says("5 objects");
}

#[test]
fn an_existing_archive_uploads_no_more_to_a_bucket_than_the_operator_allows() {
    let scratch = Scratch::new();
    let ((mut node, images), s3) = (new_node(&scratch, &[1, 3]), S3::start(&scratch));
    store_uncompressed(&mut node, &images);
    node.replace_section("compression", "upload_bytes_max = 100000");
    append_config(&node, &s3.section("cloud"));
    node.start();
    node.run(&["compression", "start"]).success();
    let status = node.await_status("the finding", |it| warns(it, "the continuous copy cloud needs about"));
    assert_eq!(bytes(&status, "converted"), 0);
    node.kill();
    node.configure(&[("upload_bytes_max", "10000000")]);
    node.start();
    convert_existing(&node);
}
