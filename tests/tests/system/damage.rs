//! Rot: one bit changed in a node's files while it is down, as real processes find it. What is damaged is named, with what
//! helps, where the operator looks; it is neither shown nor sent, and never goes into another state; everything else and
//! everybody else goes on; and what the message says does help.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, B, C, D, Federation, Node, Scratch, WORK_DEADLINE, cases, files_below, flip, largest, python,
    python_program, run, run_cases, study_entries, wait_until, warns,
};

struct Large {
    study: String,
    sop_instance: String,
    patient: String,
    file: PathBuf,
}

/// A study of one object of `frames` times 2 MiB, imported at a hospital.
fn large(federation: &Federation, at: usize, seed: u32, frames: u32) -> Large {
    let file = federation.scratch.path().join(format!("large{seed}.dcm"));
    let (path, seed, frames) = (file.display().to_string(), seed.to_string(), frames.to_string());
    let (patient, issuer) = (format!("LARGE{seed}"), federation.nodes[at].seat.issuer);
    let options = ["--seed", &seed, "--frames", &frames, "--patient", &patient, "--issuer", issuer];
    let made = python("make_large.py", &[&[path.as_str()], &options[..]].concat()).success().json_lines();
    federation.nodes[at].run(&["import", &path]).success().says("1 objects stored");
    let text = |name: &str| made[0][name].as_str().expect("a UID").to_owned();
    let patient = format!("hospital:{issuer}/{patient}");
    Large { study: text("study"), sop_instance: text("sop_instance"), patient, file }
}

/// Hashes of the data sets of these files, by a reader that is not ours.
fn data_sets(files: &[PathBuf]) -> Vec<String> {
    let files: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
    let hashes = python("dataset_bytes.py", &files).success().json_lines();
    hashes.iter().map(|line| line["sha256"].as_str().expect("a hash").to_owned()).collect()
}

fn fetch(node: &Node, large: &Large, to: &Path) -> tessera_tests::Outcome {
    node.run(&["fetch", &large.study, "--id", &large.patient, "--json", "--to", &to.display().to_string()])
}

/// Status and body that a DICOMweb client gets for an object at its own hospital.
fn get(node: &Node, large: &Large, below: &str) -> (u64, String) {
    let instance = &large.sop_instance;
    let series = format!("{}2", large.study.strip_suffix('1').expect("as the program names them"));
    let path = format!("/dicom-web/studies/{}/series/{series}/instances/{instance}{below}", large.study);
    let program = "import sys, json, urllib.request as r, urllib.error as e\n\
                   q = r.Request(sys.argv[1], headers={'Accept': sys.argv[2]})\n\
                   try: a = r.urlopen(q, timeout=60)\n\
                   except e.HTTPError as error: a = error\n\
                   b = a.read()\n\
                   print(json.dumps({'status': a.status, 'body': b[:2000].decode('latin-1')}))";
    let accept = match below {
        "" => "application/dicom; transfer-syntax=*",
        _ => "multipart/related; type=\"application/octet-stream\"; transfer-syntax=*",
    };
    let mut command = Command::new(python_program());
    command.args(["-c", program, &node.url(&path), accept]);
    let answer = &run(command).success().json_lines()[0];
    (answer["status"].as_u64().expect("a status"), answer["body"].as_str().expect("text").to_owned())
}

fn a_rotten_image_is_named_and_neither_shown_nor_sent_and_the_same_image_again_heals_it(federation: &mut Federation) {
    let earlier_studies = study_entries(&federation.settle());
    let packs = federation.nodes[A].directory.join("archive/pixels/packs");
    let pack = packs.join("0000000001.pack");
    let length = || std::fs::metadata(&pack).map_or(0, |metadata| metadata.len());
    let before = length();
    let rotten = large(federation, A, 11, 2);
    let middle = before + (length() - before) / 2;
    let sound = large(federation, A, 12, 2);
    federation.settle();
    [&rotten, &sound].into_iter().for_each(|study| federation.allow(A, D, &study.patient));
    federation.settle();

    federation.nodes[A].kill();
    flip(&pack, middle);
    federation.nodes[A].start();
    let name = format!("object {} of study {}", rotten.sop_instance, rotten.study);
    let status = federation.nodes[A].await_status("the rot to be named", |status| warns(status, &name));
    assert!(warns(&status, "pack 1 at byte") && warns(&status, "resend it"), "{status:#}");
    assert!(federation.nodes[A].log().contains("an object is damaged on this node's disk"));
    federation.settle();

    // The requester hears which object, where, and what to do; and has nothing of it.
    let to = federation.scratch.path().join("rotten");
    let outcome = fetch(&federation.nodes[D], &rotten, &to);
    assert_ne!(outcome.code, Some(0));
    let outcome =
        outcome.says(&rotten.sop_instance).says("damaged or lost at the holder").says("测试医院 (hospital-a)");
    outcome.says("Contact its operator");
    assert!(!to.exists(), "files were written");
    let status = federation.nodes[D].status().expect("D runs");
    assert_eq!(status["copies"], 0, "{status:#}");
    // The hospital's own viewers hear it too, and get no pixels.
    for below in ["", "/frames/1", "/frames/2"] {
        let (code, body) = get(&federation.nodes[A], &rotten, below);
        assert_eq!(code, 500, "{below}: {body}");
        assert!(body.contains("it is damaged on this node's disk"), "{below}: {body}");
    }

    // The other study is served as ever.
    assert_eq!(get(&federation.nodes[A], &sound, "").0, 200);
    assert_eq!(get(&federation.nodes[A], &sound, "/frames/1").0, 200);
    let to = federation.scratch.path().join("sound");
    fetch(&federation.nodes[D], &sound, &to).success();
    assert_eq!(data_sets(&files_below(&to)), data_sets(std::slice::from_ref(&sound.file)));

    // What the message says: the same image, again.
    federation.nodes[A].run(&["import", &rotten.file.display().to_string()]).success();
    federation.nodes[A].await_status("the rot to be healed", |status| !warns(status, "disk is damaged"));
    assert_eq!(get(&federation.nodes[A], &rotten, "/frames/2").0, 200);
    let to = federation.scratch.path().join("healed");
    fetch(&federation.nodes[D], &rotten, &to).success();
    assert_eq!(data_sets(&files_below(&to)), data_sets(std::slice::from_ref(&rotten.file)));
    let states = federation.settle();
    assert_eq!(study_entries(&states), earlier_studies + 2, "a healed image is no new version");
}

/// The folder of a node's ledger database.
fn ledger(node: &Node) -> PathBuf {
    let federations = std::fs::read_dir(node.directory.join("federation")).expect("a folder");
    let mut below = federations.map(|entry| entry.expect("an entry").path().join("ledger"));
    below.find(|path| path.is_dir()).expect("a ledger")
}

/// So that what lay in the log lies in tables.
fn restart_twice(node: &mut Node) {
    node.kill();
    node.start();
    node.kill();
}

/// Changes a bit in every table of a database, since which of them a start reads is its own affair, and returns them.
///
/// The kill may have come while the database merged tables. What it had only begun to write has no bytes, and no
/// place in the database yet.
fn rot_the_tables(folder: &Path) -> Vec<PathBuf> {
    let bytes = |file: &PathBuf| std::fs::metadata(file).expect("a file").len();
    let is_table = |file: &PathBuf| file.extension() == Some("sst".as_ref()) && bytes(file) > 0;
    let tables: Vec<PathBuf> = files_below(folder).into_iter().filter(is_table).collect();
    tables.iter().for_each(|table| flip(table, bytes(table) / 3));
    tables
}

/// The others register something while this node is down.
fn the_others_go_on(federation: &Federation, seed: u32) {
    large(federation, A, seed, 1);
    federation.settle();
}

fn a_rotten_ledger_ends_its_node_which_says_what_helps_while_the_others_go_on(federation: &mut Federation) {
    large(federation, A, 21, 1);
    large(federation, D, 22, 1);
    federation.settle();
    // A hospital that follows, and one of the core.
    for (seed, who) in [(23, D), (24, C)] {
        restart_twice(&mut federation.nodes[who]);
        let folder = ledger(&federation.nodes[who]);
        let tables = rot_the_tables(&folder);
        // An empty position makes the audit due, which finds what opening the database does not read.
        std::fs::write(folder.join("AUDITED"), []).expect("a writable folder");
        let said = federation.nodes[who].start_in_vain();
        assert!(said.contains("this node's ledger database is corrupt"), "{said}");
        assert!(said.contains(&format!("delete the directory {}", folder.display())), "{said}");
        let is_named = |table: &PathBuf| said.contains(&*table.file_name().expect("a name").to_string_lossy());
        // RocksDB parses a table's properties before it verifies them, and that error names no table.
        assert!(
            tables.iter().any(is_named) || said.contains("properties unsorted"),
            "none of the damaged files is named: {said}"
        );
        the_others_go_on(federation, seed);

        std::fs::remove_dir_all(&folder).expect("as the message says");
        federation.nodes[who].start();
        let states = federation.settle();
        assert!(states.iter().all(|status| status["state_digest"] == states[0]["state_digest"]), "{states:#?}");
        assert!(!warns(&states[who], "no longer a voter"), "{:#}", states[who]);
        assert_eq!(study_entries(&states), u64::from(seed) - 20, "something was registered twice, or lost");
    }
}

/// Waits until the node's database has something synced in its log, and kills it.
fn kill_with_a_log(node: &mut Node, folder: &Path) -> (PathBuf, u64) {
    let log = wait_until("a write-ahead log with something in it", WORK_DEADLINE, || {
        Some(largest(folder, ".log")).filter(|(_, bytes)| *bytes > 500)
    });
    node.kill();
    log
}

#[test]
fn a_rotten_log_is_not_taken_for_the_end_of_the_ledger() {
    let mut federation = Federation::found(&ALLIANCE, &[]);
    large(&federation, A, 31, 1);
    federation.settle();
    let folder = ledger(&federation.nodes[D]);
    let (log, _) = kill_with_a_log(&mut federation.nodes[D], &folder);
    // Behind the founding, in what came later.
    flip(&log, 400);
    let said = federation.nodes[D].start_in_vain();
    assert!(said.contains("this node's ledger database is corrupt"), "{said}");
    assert!(said.contains("has lost synced writes"), "{said}");
    let synced = folder.join("SYNCED");
    assert!(said.contains(&format!("remove the file {}", synced.display())), "{said}");
    the_others_go_on(&federation, 32);
    std::fs::remove_file(&synced).expect("as the message says");
    federation.nodes[D].start();
    let states = federation.settle();
    assert!(states.iter().all(|status| status["state_digest"] == states[0]["state_digest"]), "{states:#?}");

    // A core node whose Raft log is rotten confirmed what it no longer has: it gives up its seat, and says so.
    let raft = federation.nodes[B].directory.join("core");
    let (log, bytes) = kill_with_a_log(&mut federation.nodes[B], &raft);
    flip(&log, bytes / 2);
    federation.nodes[B].start();
    let status =
        federation.nodes[B].await_status("the seat to be given up", |status| warns(status, "no longer a voter"));
    assert!(warns(&status, "has lost synced writes"), "{status:#}");
    the_others_go_on(&federation, 33);
    let states = federation.settle();
    assert_eq!(study_entries(&states), 3);
    assert!(states.iter().all(|status| status["state_digest"] == states[0]["state_digest"]), "{states:#?}");
}

#[test]
fn a_rotten_archive_database_is_refused_and_what_is_left_can_be_gone_on_with() {
    let mut federation = Federation::found(&ALLIANCE, &[]);
    let folder = federation.nodes[D].directory.join("archive/db");
    let (log, before_the_study) = largest(&folder, ".log");
    let study = large(&federation, D, 41, 1);
    federation.settle();
    federation.nodes[D].kill();
    // Past a block's padding, which is under seven bytes and has no checksum.
    flip(&log, before_the_study + 7);
    let said = federation.nodes[D].start_in_vain();
    assert!(said.contains("has lost synced writes"), "{said}");
    assert!(said.contains(&folder.display().to_string()), "{said}");
    the_others_go_on(&federation, 42);
    std::fs::remove_file(folder.join("SYNCED")).expect("as the message says");
    federation.nodes[D].start();
    // The ledger has a registration that the node has forgotten.
    federation.nodes[D].await_status("the loss to be found", |status| warns(status, "tessera restrictions confirm"));
    federation.nodes[D].run(&["restrictions", "confirm", "--reason", "none was made"]).success();
    let states = federation.settle();
    let digests: Vec<&Value> = states.iter().map(|status| &status["state_digest"]).collect();
    assert!(digests.iter().all(|digest| *digest == digests[0]), "{digests:?}");
    // The image itself was never lost: it lies in the packs.
    assert_eq!(states[D]["objects"], 1, "{:#}", states[D]);
    federation.nodes[D].await_status("the study to be whole", |status| !warns(status, "missing or incomplete"));
    assert_eq!(federation.nodes[A].history(&study.patient).len(), 1, "the study is listed once");
    federation.allow(D, A, &study.patient);
    federation.settle();
    let to = federation.scratch.path().join("recovered");
    fetch(&federation.nodes[A], &study, &to).success();
    assert_eq!(data_sets(&files_below(&to)), data_sets(std::slice::from_ref(&study.file)));
}

fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = if folder.exists() { files_below(folder) } else { Vec::new() };
    files.into_iter().map(|file| (file.clone(), std::fs::read(file).expect("a file"))).collect()
}

/// Starts the node twice, as a service manager would. Each start must name the database and the remedy, and leave the
/// database as it is.
fn assert_refused_and_untouched(node: &mut Node, database: &Path, remedy: &str) {
    let before = contents(database);
    for _ in 0..2 {
        let said = node.start_in_vain();
        assert!(said.contains(&database.display().to_string()) && said.contains(remedy), "{said}");
    }
    node.run(&["doctor"]).exits_with(1).says(remedy);
    assert!(contents(database) == before, "{} was changed", database.display());
}

/// Deletes or empties each kind of file in turn, and restores the database afterwards.
fn assert_every_damage_is_refused(node: &mut Node, database: &Path, remedy: &str) {
    let intact = contents(database);
    for (kind, is_deleted) in
        ["CURRENT", "MANIFEST-", ".sst"].into_iter().flat_map(|kind| [(kind, true), (kind, false)])
    {
        let is_hit = |file: &&PathBuf| file.file_name().expect("a name").to_string_lossy().contains(kind);
        let hit: Vec<&PathBuf> = intact.keys().filter(is_hit).collect();
        assert!(!hit.is_empty(), "no {kind} in {}", database.display());
        for file in &hit {
            if is_deleted { std::fs::remove_file(file) } else { std::fs::write(file, b"") }.expect("damaged");
        }
        assert_refused_and_untouched(node, database, remedy);
        hit.into_iter().for_each(|file| std::fs::write(file, &intact[file]).expect("restored"));
    }
}

fn no_damaged_database_is_replaced_or_touched(federation: &mut Federation) {
    let study = large(federation, C, 51, 1);
    federation.settle();
    let node = &mut federation.nodes[C];
    restart_twice(node);
    let (archive, ledger) = (node.directory.join("archive/db"), ledger(node));
    let federation_id = ledger.parent().and_then(Path::file_name).expect("the federation's folder");
    let raft = node.directory.join("core").join(federation_id).join("raft");
    assert_every_damage_is_refused(node, &archive, "Restore the node's directory from a backup");
    assert_every_damage_is_refused(node, &ledger, &format!("delete the directory {}", ledger.display()));
    assert_every_damage_is_refused(node, &raft, &format!("delete the directory {}", raft.display()));

    // Commands that open the databases of a stopped node refuse as well.
    let statement = federation.scratch.path().join("statement").display().to_string();
    for database in [&archive, &ledger] {
        let (current, moved) = (database.join("CURRENT"), federation.scratch.path().join("CURRENT"));
        std::fs::rename(&current, &moved).expect("moved");
        let before = contents(database);
        node.run(&["recovery", "statement", "--reason", "a test", "--out", &statement])
            .exits_with(1)
            .says("CURRENT is missing");
        assert!(contents(database) == before, "{} was changed", database.display());
        std::fs::rename(&moved, &current).expect("restored");
    }

    // Nothing was lost, not even the seat.
    node.start();
    let states = federation.settle();
    assert!(!warns(&states[C], "no longer a voter"), "{:#}", states[C]);
    assert_eq!(get(&federation.nodes[C], &study, "").0, 200);

    // The remedy for a damaged Raft log works.
    federation.nodes[C].kill();
    std::fs::remove_dir_all(&raft).expect("as the message says");
    federation.nodes[C].start();
    federation.nodes[C].await_status("the seat to be given up", |status| warns(status, "no longer a voter"));
}

#[test]
fn a_lost_archive_database_is_rebuilt_only_on_request() {
    let mut federation = Federation::found(&ALLIANCE[..=D], &[]);
    let study = large(&federation, C, 61, 1);
    federation.settle();
    let node = &mut federation.nodes[C];
    node.kill();
    let archive = node.directory.join("archive/db");
    node.run(&["rebuild-archive"]).exits_with(1).says("still holds one");
    std::fs::remove_dir_all(&archive).expect("removed");
    assert_refused_and_untouched(node, &archive, "tessera rebuild-archive");
    assert!(!archive.exists());
    std::fs::create_dir(&archive).expect("an empty folder");
    assert_refused_and_untouched(node, &archive, "tessera rebuild-archive");

    node.run(&["rebuild-archive"])
        .success()
        .says("Not recovered: the crosswalk, the audit trail")
        .says("no longer a voter");
    node.start();
    let states = federation.settle();
    assert_eq!(states[C]["objects"], 1, "{:#}", states[C]);
    assert!(warns(&states[C], "the archive database was rebuilt"), "{:#}", states[C]);
    assert_eq!(federation.nodes[D].history(&study.patient).len(), 1, "the study is listed once");
    federation.allow(C, D, &study.patient);
    federation.settle();
    let to = federation.scratch.path().join("rebuilt");
    fetch(&federation.nodes[D], &study, &to).success();
    assert_eq!(data_sets(&files_below(&to)), data_sets(std::slice::from_ref(&study.file)));
}

#[test]
fn a_crash_while_the_first_database_is_created_does_not_block_the_next_start() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let archive = node.directory.join("archive/db");
    std::fs::create_dir_all(&archive).expect("a folder");
    for name in ["LOG", "LOCK", "IDENTITY", "MANIFEST-000001", "000001.dbtmp"] {
        std::fs::write(archive.join(name), b"torn").expect("written");
    }
    node.start();
    assert_eq!(node.status().expect("it runs")["objects"], 0);
}

/// The first case counts all studies, and the last costs hospital C its seat.
#[test]
fn damaged_ledgers_images_and_databases_are_named_and_their_remedies_work() {
    run_cases(
        Federation::found(&ALLIANCE, &[]),
        cases![
            a_rotten_ledger_ends_its_node_which_says_what_helps_while_the_others_go_on,
            a_rotten_image_is_named_and_neither_shown_nor_sent_and_the_same_image_again_heals_it,
            no_damaged_database_is_replaced_or_touched
        ],
    );
}
