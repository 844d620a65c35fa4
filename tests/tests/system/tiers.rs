//! Eviction to real off-site copies, and reading back through outages, kills, restores and rebuilds.

use std::fs;
use std::path::PathBuf;

use tessera_tests::{
    A, ALLIANCE, B, Client, D, Federation, Node, S3, Sample, Scratch, WORK_DEADLINE, assert_same_data_sets, ct_study,
    dcmtk, files_below, flip, large_object, largest, wait_until, warns,
};

use crate::hl7::CHEST_CT;
use crate::hl7::feed::{Feed, append_config, order, visit};
use crate::repair::retrieve;
use crate::retention::approve;

/// They compress to about 11 MiB: two full chunks of a copy, and a part of a third.
const FRAMES: u32 = 7;
const EVICT: &str = "evict_after_days = 0\ncache_bytes = 25000000";
const UNAVAILABLE: &str = "temporarily unavailable";

fn files(node: &Node, folder: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(node.directory.join("archive/pixels").join(folder));
    entries.into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn cached_bytes(node: &Node) -> u64 {
    files(node, "cache").iter().filter_map(|file| file.metadata().ok()).map(|it| it.len()).sum()
}

/// Only the growing pack stays. Each object of over 8 MiB has a complete pack of its own.
fn await_eviction(node: &Node) {
    node.await_status("the eviction", |_| files(node, "packs").len() == 1);
}

fn restart(node: &mut Node) {
    node.kill();
    node.start();
}

fn assert_readable(node: &Node, scratch: &Scratch, name: &str, samples: &[Sample]) {
    let (folder, studies) = (scratch.folder(name), samples.iter().map(|it| it.study.as_str()).collect::<Vec<_>>());
    tessera_tests::retrieve(&node.url("/dicom-web"), &studies, &folder);
    assert_same_data_sets(&folder, samples);
    assert!(!warns(&node.status().expect("running"), "disk is damaged"));
}

#[test]
fn packs_leave_once_two_copies_are_verified_and_survive_kills_a_restore_and_a_rebuild() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    node.replace_section("tiers", EVICT);
    let copies = [("one", "needs an [[off_site]]"), ("two", "accept_one_copy")].map(|(name, refusal)| {
        assert!(node.start_in_vain().contains(refusal));
        let folder = scratch.folder(name);
        append_config(&node, &format!("\n[[off_site]]\nname = '{name}'\ndirectory = {folder:?}\ninterval_ms = 200\n"));
        folder
    });
    node.replace_section("tiers", "");
    node.start();
    let samples =
        [1, 2, 3].map(|seed| large_object(&scratch.path().join(format!("{seed}.dcm")), seed, FRAMES, "P1", "SITEA"));
    node.send(&samples);
    node.await_status("both copies", |status| {
        (0..2)
            .map(|copy| &status["off_site"][copy])
            .all(|it| it["pending_bytes"] == 0 && it["stored_bytes"].as_u64() > Some(30 << 20))
    });
    flip(&largest(&node.directory, ".pack").0, 5_000_000);
    node.run(&["repair", "--check-all"]).success().says("Healed 1 objects");

    // A damaged copy holds its pack back until it has been replaced.
    flip(&largest(&copies[1], "").0, 100);
    node.replace_section("tiers", EVICT);
    restart(&mut node);
    for packs in [3, 2] {
        wait_until("a pack to leave", WORK_DEADLINE, || (files(&node, "packs").len() <= packs).then_some(()));
        restart(&mut node);
    }
    await_eviction(&node);
    fs::rename(&copies[0], scratch.path().join("lost")).expect("lost");
    restart(&mut node);
    assert_readable(&node, &scratch, "from the second copy", &samples);
    assert!((1..=25_000_000).contains(&cached_bytes(&node)));
    assert!(warns(&node.status().expect("running"), "cannot be read from the continuous copy one"));

    let to = scratch.path().join("backup").display().to_string();
    node.run(&["backup", "--to", &to]).success().says("of evicted images");
    node.run(&["restore", "--from", &to, "--drill"]).success().says("3 evicted objects");
    node.kill();
    fs::remove_dir_all(&node.directory).expect("destroyed");
    node.run(&["restore", "--from", &to, "--only"]).success();
    node.start();
    assert_readable(&node, &scratch, "restored", &samples);

    node.kill();
    fs::remove_dir_all(node.directory.join("archive/db")).expect("destroyed");
    node.run(&["rebuild-archive"]).success();
    node.start();
    assert_readable(&node, &scratch, "rebuilt", &samples);
}

#[test]
fn a_copy_that_hangs_is_a_finding_and_the_other_serves_the_images() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    node.replace_section("tiers", EVICT);
    let [header, _] = ["one", "two"].map(|name| {
        let folder = scratch.folder(name);
        append_config(&node, &format!("\n[[off_site]]\nname = '{name}'\ndirectory = {folder:?}\ninterval_ms = 200\n"));
        folder.join("tessera-off-site.json")
    });
    node.start();
    let samples = [large_object(&scratch.path().join("1.dcm"), 1, 5, "P1", "SITEA")];
    node.send(&samples);
    await_eviction(&node);
    node.await_status("the first copy", |status| !status["off_site"][0]["copied_at"].is_null());
    node.kill();
    // Opening a FIFO blocks until it has a writer.
    fs::remove_file(&header).expect("removed");
    assert!(std::process::Command::new("mkfifo").arg(&header).status().expect("mkfifo").success());
    node.start();
    assert_readable(&node, &scratch, "from the second copy", &samples);
    node.await_status("the finding", |status| status["findings"].to_string().contains("folder.hanging"));
    let status = node.ask(&["status"]);
    let warnings = status["warnings"].as_array().expect("warnings");
    let about_it = warnings.iter().filter(|warning| warning.to_string().contains("does not respond"));
    assert_eq!(about_it.count(), 1, "{status:#}");
}

#[test]
fn a_deleted_study_leaves_both_copies_and_an_older_backup_reads_the_other_study() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    node.replace_section("tiers", EVICT);
    let copies = ["one", "two"].map(|name| {
        let folder = scratch.folder(name);
        append_config(&node, &format!("\n[[off_site]]\nname = '{name}'\ndirectory = {folder:?}\ninterval_ms = 200\n"));
        folder
    });
    node.start();
    let samples = [(1, "P1"), (2, "P2")]
        .map(|(seed, id)| large_object(&scratch.path().join(format!("{id}.dcm")), seed, FRAMES, id, "SITEA"));
    let old = samples[0].file.display().to_string();
    dcmtk("dcmodify", &["-nb", "-i", "StudyDate=19950607", "-i", "PatientBirthDate=19500203", &old]).success();
    node.send(&samples);
    await_eviction(&node);
    let backup = scratch.path().join("backup").display().to_string();
    node.run(&["backup", "--to", &backup]).success();
    let full_chunks = || {
        let stored = copies.iter().flat_map(|copy| files_below(copy));
        stored.filter(|file| file.metadata().is_ok_and(|it| it.len() > 4 << 20)).count()
    };
    assert_eq!(full_chunks(), 8);

    let plan = wait_until("the study to be due", WORK_DEADLINE, || {
        Some(node.ask(&["retention", "preview", "--reason", "保存期满"])).filter(|plan| plan["items"] == 1)
    });
    for (name, role) in [("root", "administrator"), ("officer", "privacy-officer")] {
        let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
        let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        approve(&node, plan["id"].as_str().expect("an ID"), name, password).success();
    }
    node.await_status("the redaction", |_| full_chunks() == 4);

    // A copy on a new disk is refilled from the other, without the deleted study.
    node.kill();
    for lost in [&copies[0], &node.directory.join("off-site/one")] {
        fs::remove_dir_all(lost).and_then(|()| fs::create_dir(lost)).expect("emptied");
    }
    node.start();
    crate::off_site::await_copy(&node);
    node.await_status("the refill", |status| status["off_site"][0]["damaged_chunks"] == 0 && full_chunks() == 4);

    node.kill();
    fs::remove_dir_all(&node.directory).expect("destroyed");
    node.run(&["restore", "--from", &backup, "--only"]).success();
    node.start();
    // The journal has brought back the approvers' accounts, so DICOMweb needs a sign-in.
    node.run(&["ae", "add", "WS", "--address", "127.0.0.1", "--allow", "get"]).success();
    let (folder, study) = (scratch.folder("restored"), &samples[1].study);
    let get = format!("+B -S -aet WS -aec TESSERA -k 0008,0052=STUDY -k 0020,000D={study} 127.0.0.1 {}", node.dicom);
    let to = folder.display().to_string();
    dcmtk("getscu", &Vec::from_iter(["-od", to.as_str()].into_iter().chain(get.split(' ')))).success();
    assert_same_data_sets(&folder, &samples[1..]);
    assert!(!warns(&node.status().expect("running"), "disk is damaged"));
}

#[test]
fn s3_outages_are_temporary_for_every_client_and_an_order_prefetches_its_priors() {
    let scratch = Scratch::new();
    let mut s3 = S3::start(&scratch);
    let nodes = Vec::from([A, D].map(|seat| Node::init(&scratch, ALLIANCE[seat])));
    nodes[A].configure(&[("compaction_interval_ms", "100")]);
    nodes[A].replace_section("tiers", &format!("{EVICT}\naccept_one_copy = true"));
    append_config(&nodes[A], &s3.section("cloud"));
    let feed = Feed::listed_at(&nodes[A], "clinicians = ['D001=li']\nnotice_given = true");
    let mut federation = Federation::of(scratch, nodes, &[]);
    let sent = ct_study(&federation.scratch.folder("sent"), 1, &[48], ["SITEA", "P1"], &[]);
    let (study, patient) = (&sent[0].study, "hospital:SITEA/P1");
    federation.nodes[A].send(&sent);
    federation.settle();
    federation.allow(A, B, patient);
    await_eviction(&federation.nodes[A]);

    s3.stop();
    restart(&mut federation.nodes[A]);
    federation.settle();
    let (node, to) = (&federation.nodes[A], federation.scratch.folder("fetched"));
    let reply = retrieve(&Client::anonymous(node), study);
    assert!(reply.status == 503 && reply.text.contains(UNAVAILABLE), "{} {}", reply.status, reply.text);
    node.run(&["ae", "add", "WS", "--address", "127.0.0.1", "--allow", "get"]).success();
    let get = format!("-d -S -aet WS -aec TESSERA -k 0008,0052=STUDY -k 0020,000D={study} 127.0.0.1 {}", node.dicom);
    dcmtk("getscu", &get.split(' ').collect::<Vec<_>>()).says("0xa702");
    let fetch = || federation.nodes[B].run(&["fetch", study, "--id", patient, "--to", &to.display().to_string()]);
    fetch().says(UNAVAILABLE);
    assert!(files_below(&to).is_empty());
    let status = node.status().expect("running");
    assert!(warns(&status, "evicted images cannot be read") && !warns(&status, "damaged"), "{status:#}");

    s3.resume();
    node.await_status("the outage to end", |status| !warns(status, "evicted images cannot be read"));
    fetch().success();
    assert_same_data_sets(&to, &sent);

    restart(&mut federation.nodes[A]);
    federation.settle();
    let node = &federation.nodes[A];
    node.run(&["user", "add", "li", "--role", "physician"]).success();
    let stored = node.ask(&["compression", "status"])["stored_bytes"].as_u64().expect("a size");
    let is_cached = || cached_bytes(node) > stored * 99 / 100;
    assert!(!is_cached());
    let placed = feed.message("ORM^O01", &["PID|||P1\n", &visit("V1", "D001"), &order("NW", "R1", CHEST_CT)]);
    feed.send(&[(&placed, "AA", "links nobody")]);
    wait_until("the prefetch", WORK_DEADLINE, || is_cached().then_some(()));
}
