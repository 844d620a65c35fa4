//! Backups of running nodes, and the way back for one hospital and for a whole core.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use tessera_tests::{
    A, ALLIANCE, B, C, Client, D, Examination, Federation, Node, Phantom, Scratch, WORK_DEADLINE, copy_directory,
    files_below, files_with, flip, largest, put_back, study_entries, tessera, wait_until, warns,
};

const CORE: [usize; 3] = [A, B, C];

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn beside(node: &Node, extension: &str) -> String {
    text(&node.directory.with_extension(extension))
}

fn examinations(federation: &Federation, phantom: &Phantom, node: usize) -> Vec<Examination> {
    phantom.examinations(federation.nodes[node].seat.issuer)
}

/// Starts a new epoch with the whole core, of which `restored` have lost their seats.
fn recover(federation: &mut Federation, restored: &[usize], options: &[&str]) {
    std::thread::scope(|scope| {
        for node in restored.iter().map(|node| &federation.nodes[*node]) {
            scope.spawn(|| {
                node.run(&[&["recovery", "survey"], options].concat()).success().says("certified entries, in epoch 0")
            });
        }
    });
    let statements = CORE.map(|node| beside(&federation.nodes[node], "statement"));
    for node in CORE {
        federation.nodes[node].kill();
        let statement = ["recovery", "statement", "--reason", "disks lost", "--out", &statements[node]];
        if restored.contains(&node) {
            federation.nodes[node].run(&statement).exits_with(1).says("add --restored");
        }
        federation.nodes[node].run(&[&statement[..], &["--restored"]].concat()).success();
    }
    let (decision, [a, b, c]) = (beside(&federation.nodes[A], "decision"), &statements);
    federation.nodes[A].run(&["recovery", "decide", "--out", &decision, a, b, c]).success();
    for node in CORE {
        federation.nodes[node].run(&["recovery", "begin", &decision]).success().says("Epoch 1 has started");
        federation.nodes[node].start();
    }
    for status in federation.settle() {
        assert!(!warns(&status, "no longer a voter"), "{status:#}");
    }
}

fn fetch(federation: &Federation, holder: usize, requester: usize, examination: &Examination) {
    let patient = examination.patient(federation.nodes[holder].seat.issuer);
    federation.allow(holder, requester, &patient);
    let done = federation.nodes[requester].ask(&["fetch", &examination.study, "--id", &patient]);
    assert_eq!(done["objects"], examination.files.len());
}

/// Backs a node up twice while a device keeps sending to it. Only the second backup is kept, so a restore needs every
/// chunk that remains.
fn back_up_during_ingest(node: &Node, examinations: &[Examination]) {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for examination in examinations.iter().cycle().take(500).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                node.send(&examination.files);
            }
        });
        let outcomes = [(); 2].map(|()| node.run(&["backup", "--to", &beside(node, "backup"), "--keep", "1"]));
        is_done.store(true, Ordering::Relaxed);
        outcomes.into_iter().for_each(|outcome| drop(outcome.success().says("not encrypted")));
    });
}

#[test]
fn a_destroyed_core_returns_from_its_backups_with_every_entry_that_a_member_holds() {
    let mut federation = Federation::found(&ALLIANCE[..D], &[]);
    federation.nodes.push(Node::init(&federation.scratch, ALLIANCE[D]));
    let phantom = federation.phantom(&["--patients", "24", "--slices", "4"]);
    let studies = [A, B, C, D].map(|node| examinations(&federation, &phantom, node));
    federation.nodes[A].send(&studies[A][0].files);
    federation.settle();
    for node in CORE {
        back_up_during_ingest(&federation.nodes[node], &studies[node][2..]);
    }
    // The only node that survives is one that the backups do not know.
    let [invitation, ticket] = ["invitation", "ticket"].map(|name| beside(&federation.nodes[D], name));
    federation.nodes[A].run(&["invite", "--out", &invitation]).success();
    federation.nodes[D].run(&["join", &invitation, "--ticket", &ticket]).success();
    for node in [A, B] {
        federation.settle();
        federation.nodes[node].run(&["approve", &ticket]).success();
    }
    federation.nodes[D].start();
    federation.nodes[D].send(&studies[D][0].files);
    let before = federation.settle().swap_remove(D);
    for node in CORE {
        federation.nodes[node].kill();
        fs::remove_dir_all(&federation.nodes[node].directory).expect("destroyed");
    }

    let (node, from) = (&federation.nodes[A], beside(&federation.nodes[A], "backup"));
    let (chunk, _) = largest(&Path::new(&from).join("chunks"), "");
    flip(&chunk, 100);
    node.run(&["restore", "--from", &from]).exits_with(1).says(&text(&chunk)).says("nothing was restored");
    assert!(files_below(&node.directory).is_empty());
    flip(&chunk, 100);
    for node in &mut federation.nodes[..D] {
        node.run(&["restore", "--from", &beside(node, "backup")]).success().says("starts as a member");
        let statement = ["recovery", "statement", "--restored", "--reason", "hasty", "--out", &beside(node, "hasty")];
        node.run(&statement).exits_with(1).says("tessera recovery survey");
        node.launch();
    }
    for node in &federation.nodes[..D] {
        node.await_status("it stops waiting for the lost core", |_| true);
        node.run(&["restrictions", "confirm", "--reason", "nothing is missing", "--without-ledger"]).success();
    }
    recover(&mut federation, &CORE, &["--ticket", &ticket]);

    let states = federation.settle();
    assert!(states[D]["certified_size"].as_u64() > before["certified_size"].as_u64());
    assert!(!federation.nodes[D].log().contains("ERROR"), "the member continues without losing an entry");
    let patient = studies[D][0].patient(federation.nodes[D].seat.issuer);
    assert!(
        federation.nodes[A].history(&patient).iter().any(|study| study["study_uid"] == studies[D][0].study.as_str())
    );
    federation.nodes[B].send(&studies[B][1].files);
    assert_eq!(study_entries(&federation.settle()), study_entries(&states) + 1);
    fetch(&federation, A, D, &studies[A][0]);
    fetch(&federation, B, C, &studies[B][1]);
}

#[test]
fn moved_core_nodes_keep_their_seats_and_copied_ones_recover() {
    let mut federation = Federation::found(&ALLIANCE[..=C], &[]);
    let phantom = federation.phantom(&["--patients", "8", "--slices", "2"]);
    let studies = examinations(&federation, &phantom, A);
    for node in &mut federation.nodes[B..] {
        node.run(&["move", "prepare"]).exits_with(1).says("stop the node first");
        node.kill();
        let said = node.run(&["move", "prepare"]).success().stdout;
        let code = said.split("--code ").nth(1).and_then(|rest| rest.lines().next()).expect("a code");
        assert!(node.start_in_vain().contains("prepared for a move"));
        let old = node.directory.with_extension("old");
        fs::rename(&node.directory, &old).expect("renamed");
        copy_directory(&old, &node.directory);
        let (missing, _) = largest(&node.directory, ".pack");
        fs::remove_file(&missing).expect("removed");
        node.run(&["move", "finish", "--code", code]).exits_with(1).says(&text(&missing));
        put_back(&old, &node.directory);
        node.run(&["move", "finish", "--code", "0000"]).exits_with(1).says("not the code");
        node.run(&["move", "finish", "--code", &code.to_uppercase()]).success();
        node.start();
    }
    // The two moved nodes are now the quorum.
    federation.nodes[A].kill();
    federation.nodes[B].send(&examinations(&federation, &phantom, B)[0].files);
    assert_eq!(study_entries(&federation.settle()), 1);
    federation.nodes[A].start();
    federation.settle();

    for node in &mut federation.nodes[B..] {
        node.kill();
        let copy = node.directory.with_extension("copy");
        copy_directory(&node.directory, &copy);
        put_back(&copy, &node.directory);
        node.start();
    }
    federation.nodes[A].send(&studies[0].files);
    recover(&mut federation, &[B, C], &[]);
    assert_eq!(study_entries(&federation.settle()), 2);
}

#[test]
fn a_single_hospital_is_restored_from_scheduled_encrypted_backups_with_its_key_file() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [to, passphrase, key] = ["backup", "passphrase", "key"].map(|name| beside(&node, name));
    fs::write(&passphrase, "a generated passphrase\n").expect("written");
    node.run(&["protect-keys", "--key-file", &text(&node.directory.join("key"))]).exits_with(1).says("inside");
    node.run(&["protect-keys", "--key-file", &key]).success();
    let config = node.directory.join("tessera.toml");
    let section = format!("\n[backup]\nto = '{to}'\npassphrase_file = '{passphrase}'\nkeep = 2\n");
    fs::write(&config, fs::read_to_string(&config).expect("a configuration") + &section).expect("written");
    node.start();
    let restore =
        |more: &[&str]| tessera(&[&["restore", "--from", &to, "--passphrase-file", &passphrase], more].concat());
    wait_until("the first scheduled backup", WORK_DEADLINE, || {
        node.directory.join("backup.json").exists().then_some(())
    });
    restore(&["--list"]).success().says("000001-");

    let phantom = Phantom::generate(scratch.path(), &["SITEA"], &["--patients", "6", "--slices", "8"]);
    let studies = phantom.examinations("SITEA");
    let import = |node: &Node, study: &Examination| {
        let files: Vec<String> = study.files.iter().map(|file| text(file)).collect();
        node.run(&[vec!["import", "--wait"], files.iter().map(String::as_str).collect()].concat()).success();
    };
    import(&node, &studies[0]);
    let written = [(); 2].map(|()| node.ask(&["backup"])["written_bytes"].as_u64().expect("bytes"));
    assert!(written[1] < written[0] / 4, "{written:?}");
    assert_eq!(restore(&["--list"]).success().stdout.lines().count(), 2);
    assert!(files_with(Path::new(&to), b"hospital-a").is_empty());
    restore(&["--drill"]).success().says(&format!("1 studies, {} objects", studies[0].files.len()));
    restore(&["--dir", &text(&node.directory)]).exits_with(1).says("still running");

    fs::rename(&to, beside(&node, "away")).and_then(|()| fs::create_dir(&to)).expect("an empty mount point");
    node.run(&["backup"]).exits_with(1).says("--start-again");
    assert!(files_below(Path::new(&to)).is_empty());
    node.run(&["backup", "--start-again"]).success().says("000001-");
    fs::rename(&to, beside(&node, "new")).and_then(|()| fs::rename(beside(&node, "away"), &to)).expect("mounted");

    fs::write(&passphrase, "another passphrase").expect("written");
    node.run(&["backup"]).exits_with(1).says("wrong passphrase");
    node.run(&["status"]).success().says("the last backup failed");
    fs::write(&passphrase, "a generated passphrase").expect("written");
    node.run(&["backup"]).success();
    assert!(!warns(&node.status().expect("running"), "the last backup failed"));
    // The folder is checked periodically, so a check may have seen the empty mount point.
    node.await_status("the folder's next check", |status| !status["findings"].to_string().contains("folder."));

    node.process().signal("STOP");
    fs::rename(&node.directory, beside(&node, "moved")).expect("renamed");
    restore(&["--dir", &text(&node.directory)]).exits_with(1).says("still running");
    assert!(!node.directory.exists());
    node.kill();
    restore(&["--dir", &beside(&node, "moved")]).exits_with(1).says("is not empty");
    fs::rename(&key, beside(&node, "safe")).expect("renamed");
    restore(&["--dir", &text(&node.directory)]).exits_with(1).says(&key);
    fs::rename(beside(&node, "safe"), &key).expect("renamed");
    restore(&["--dir", &text(&node.directory)]).success();
    node.start();
    node.run(&["restrictions", "confirm", "--reason", "nothing is missing"]).success();
    import(&node, &studies[1]);
    for study in &studies[..2] {
        assert!(node.history(&study.patient("SITEA")).iter().any(|found| found["study_uid"] == study.study.as_str()));
    }
    let gaps = Client::new_user(&node, "officer", &["--role", "privacy-officer"]).get("/api/v1/audit/gaps").json();
    assert_eq!(gaps.as_array().map(Vec::len), Some(1), "{gaps}");
    node.kill();
    node.run(&["backup"]).success();
    restore(&["--drill"]).success().says("2 studies");

    let (images, salvaged) = (largest(&Path::new(&to).join("chunks"), "").0, beside(&node, "salvaged"));
    flip(&images, 100);
    restore(&["--verify"]).exits_with(1).says(&text(&images));
    let said = restore(&["--dir", &salvaged, "--skip-damaged-images"]).success().stdout;
    assert_eq!(studies[..2].iter().filter(|study| said.contains(&study.study)).count(), 1, "{said}");
}
