//! `tessera export-images` from stopped nodes and backups.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use tessera_tests::{
    A, ALLIANCE, B, Client, Federation, Node, Outcome, Role, Scratch, Seat, WORK_DEADLINE, assert_same_data_sets,
    ct_study, dcmtk, files_below, files_with, flip, large_object, largest, objects, run, tessera, tessera_program,
    wait_until,
};

use crate::devices::audited;
use crate::hl7::feed::append_config;
use crate::recognition::studies::text;
use crate::retention::approve;

fn path(it: &Path) -> &str {
    it.to_str().expect("UTF-8")
}

fn command(node: &Node, words: &str) -> Outcome {
    node.run(&Vec::from_iter(words.split(' '))).success()
}

fn export(node: &Node, to: &Path, options: &[&str]) -> Outcome {
    node.run(&[&["export-images", "--to", path(to)], options].concat())
}

/// Each DICOM file as its site, its category and its SOP Instance UID.
fn listing(to: &Path) -> Vec<String> {
    let describe = |file: &PathBuf| {
        let parts = Vec::from_iter(path(file.strip_prefix(to).ok()?).strip_suffix(".dcm")?.split('/'));
        Some(format!("{} {} {}", parts[0], parts[parts.len() - 5], parts.last()?.split_once('-')?.0))
    };
    let mut all = Vec::from_iter(files_below(to).iter().filter_map(describe));
    all.sort();
    all
}

fn sheet(workbook: &Path) -> String {
    let mut zip = zip::ZipArchive::new(fs::File::open(workbook).expect("a workbook")).expect("a ZIP archive");
    std::io::read_to_string(zip.by_name("xl/worksheets/sheet1.xml").expect("a sheet")).expect("XML")
}

fn is_audit_record(file: &Path) -> bool {
    path(file).ends_with(".export-audit")
}

fn contents(folders: &[&Path]) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    folders
        .iter()
        .flat_map(|it| files_below(it))
        .filter(|it| !is_audit_record(it))
        .map(|it| (it.clone(), fs::read(it).ok()))
        .collect()
}

fn restrict(node: &Node) {
    command(node, "report withdraw --study 2.25.1 2.25.1.8.1 --reason 写错");
    command(node, "identity move 2.25.2 --patient-id RIGHT-77 --name 李四 --reason 选错患者");
    command(node, "sensitive set 2.25.3 --visibility hidden --mark hiv --reason 患者要求");
    command(node, "consent opt-out --id hospital:SITEA/004701");
    command(node, "erase 2.25.4 --reason 误登记");
    let plan = node.ask(&["retention", "preview", "--reason", "保存期满"]);
    for (name, role) in [("root", "administrator"), ("officer", "privacy-officer")] {
        let added = node.run(&["user", "add", name, "--role", role]).success().stdout;
        let password = added.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        approve(node, text(&plan["id"]), name, password).success();
    }
    node.await_status("the deletion", |it| it["studies"] == 6);
}

#[test]
fn only_own_images_leave_and_under_the_newest_restrictions() {
    let scratch = Scratch::new();
    let nodes = [ALLIANCE[A], Seat { role: Role::Member, ..ALLIANCE[B] }].map(|seat| Node::init(&scratch, seat));
    append_config(
        &nodes[A],
        "\n[[site]]\nid = 'clinic'\nlegal_name = 'Clinic'\nissuer = 'CLINIC'\nae_title = 'CLINIC'\n",
    );
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    let [images, backup, to, only] = ["in", "backup", "out", "only"].map(|it| federation.scratch.folder(it));
    let image = |study, patient| json!({"StudyInstanceUID": format!("2.25.{study}"), "PatientID": format!("00470{patient}"), "PatientName": "张三"});
    let mut all =
        [(1, 1), (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6), (6, 9), (7, 7), (8, 8)].map(|it| image(it.0, it.1));
    all[1]["SOPClassUID"] = json!("1.2.840.10008.5.1.4.1.1.104.1");
    all[1]["SeriesNumber"] = json!(8);
    all[5]["StudyDate"] = json!("19950607");
    let (sent, node) = (objects(&images, &all), &federation.nodes[A]);
    node.send(&sent[..7]);
    node.send(&sent[7..8]);
    dcmtk("storescu", &["-aec", "CLINIC", "127.0.0.1", &node.dicom.to_string(), path(&sent[8].file)]).success();
    federation.nodes[B].send(&sent[9..]);
    federation.settle();
    command(&federation.nodes[B], "consent grant --id hospital:SITEB/004708 --to-site hospital-a");
    federation.settle();
    command(node, "fetch 2.25.8 --id hospital:SITEB/004708");
    node.run(&["backup", "--to", path(&backup)]).success();
    export(node, &to, &[]).exits_with(1).says("stop the node first");
    let from = ["--from", path(&backup)];
    export(node, &to, &from)
        .success()
        .says("7 studies in 9 files")
        .says("opt-outs are not exported")
        .says("--restrictions-from");
    assert_same_data_sets(&to.join("hospital-a/images"), &sent[..6]);

    restrict(node);
    federation.nodes[A].kill();
    let node = &federation.nodes[A];
    let before = contents(&[&node.directory, &backup]);
    for (options, moved) in [(&from[..], "hospital-a doubtful 2.25.2.1.1"), (&[], "hospital-a images 2.25.2.1.1")] {
        export(node, &to, options).success();
        let mut expected = [
            "clinic images 2.25.7.1.1",
            "hospital-a doubtful 2.25.6.1.1",
            "hospital-a images 2.25.1.1.1",
            "hospital-a quarantined 2.25.6.1.1",
            "hospital-a sensitive 2.25.3.1.1",
            "hospital-a withdrawn 2.25.1.8.1",
            "hospital-a withdrawn 2.25.4.1.1",
            moved,
        ];
        expected.sort_unstable();
        assert_eq!(listing(&to), expected);
        let naming = |id: &str| files_with(&to, id.as_bytes()).iter().filter(|it| path(it).ends_with(".dcm")).count();
        assert_eq!(["004702", "RIGHT-77"].map(naming), [0, 1]);
        let manifest = sheet(&to.join("hospital-a/manifest-0001.xlsx"));
        assert!(
            ["<t>004701</t>", "李四", "艾滋病", "可能属于患者 004709"].iter().all(|it| manifest.contains(it)),
            "{manifest}"
        );
        let marked = Vec::from_iter(manifest.split("<row").filter(|row| row.contains("患者已禁止调阅")));
        assert!(!marked.is_empty() && marked.iter().all(|row| row.contains("<t>004701</t>")), "{manifest}");
    }
    export(node, &to, &from).exits_with(1).says("a later state");
    export(node, &images, &[]).exits_with(1).says("is not empty");
    export(node, &node.directory.join("out"), &[]).exits_with(1).says("must not be inside");
    export(node, &only, &["--site", "hospital-b"]).exits_with(1).says("hospital-a, clinic");
    let mut chinese = node.command();
    chinese.env("LC_ALL", "zh_CN.UTF-8").args(["export-images", "--site", "clinic", "--to", path(&only)]).args(from);
    run(chinese).success().says("已将 1 项检查、1 个文件");
    assert!(before == contents(&[&node.directory, &backup]), "the export changed its source");

    fs::write(backup.join("restrictions/00.sealed"), "damaged").expect("written");
    export(node, &only, &from).exits_with(1).says("restriction journal are damaged");
}

#[test]
fn an_export_continues_after_a_full_disk_and_names_damage() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("compression", "mode = 'on-arrival'");
    node.start();
    let [images, disk, to, work] = ["in", "disk", "out", "work"].map(|it| scratch.folder(it));
    let mut sent = objects(&images, &[json!({"StudyInstanceUID": "1.1", "PatientID": "P41"})]);
    sent.extend(ct_study(&scratch.folder("ct"), 1, &[1, 1, 3], ["SITEA", "P42"], &[]));
    node.send(&sent);
    node.kill();
    let script =
        r#"mount -t tmpfs -o size=1m disk "$0" && ! "$@" && mount -o remount,size=9m "$0" && "$@" && cp -a "$0"/. out"#;
    let mut small = Command::new("unshare");
    small.current_dir(scratch.path()).args(["--user", "--map-root-user", "--mount", "sh", "-c", script, path(&disk)]);
    small.arg(tessera_program()).args([
        "export-images",
        "--to",
        path(&disk),
        "--scratch",
        path(&work),
        "--dir",
        path(&node.directory),
    ]);
    run(small).success().says("No space left").says("run it again").says("were already there");
    assert_same_data_sets(&to.join("hospital-a/images"), &sent);
    assert!(files_below(&work).is_empty(), "the keys were left behind");

    node.start();
    node.process().end();
    let ((pack, bytes), to) = (largest(&node.directory, ".pack"), scratch.folder("damaged"));
    flip(&pack, bytes - 10_000);
    export(&node, &to, &[]).exits_with(1).says("1 objects were not exported").says(&sent[3].sop_instance);
    let list = to.join("hospital-a/unreadable-0001.xlsx");
    assert!(sheet(&list).contains(&sent[3].sop_instance));
    assert_same_data_sets(&to.join("hospital-a/images"), &sent[..3]);
    flip(&pack, bytes - 10_000);
    export(&node, &to, &[]).success().says("3 files were already there");
    assert!(!list.exists());
}

#[test]
fn evicted_images_come_from_their_copy() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.configure(&[("compaction_interval_ms", "100")]);
    node.replace_section("tiers", "evict_after_days = 0\naccept_one_copy = true");
    let [copy, away, backup] = ["copy", "away", "backup"].map(|it| scratch.folder(it));
    append_config(&node, &format!("\n[[off_site]]\nname = 'nas'\ndirectory = {copy:?}\ninterval_ms = 200\n"));
    node.start();
    let sent = [large_object(&scratch.path().join("1.dcm"), 1, 5, "P1", "SITEA")];
    node.send(&sent);
    let pixels = node.directory.join("archive/pixels");
    node.await_status("the eviction", |_| {
        pixels.join("cold").exists() && files_below(&pixels.join("packs")).len() == 1
    });
    node.run(&["backup", "--to", path(&backup)]).success();
    node.kill();
    let before = contents(&[&copy]);
    for (name, options) in [("of the node", &[][..]), ("of the backup", &["--from", path(&backup)])] {
        let to = scratch.folder(name);
        fs::rename(&copy, &away).expect("unplugged");
        export(&node, &to, options).exits_with(1).says(&sent[0].sop_instance).says("evicted to nas").says("refill");
        fs::rename(&away, &copy).expect("connected");
        export(&node, &to, options).success();
        assert_same_data_sets(&to.join("hospital-a/images"), &sent);
    }
    assert!(before == contents(&[&copy]), "the export changed the copy");
}

#[test]
fn exports_of_a_node_and_of_its_backup_reach_the_audit_trail() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.start();
    let [backup, first, second] = ["backup", "first", "second"].map(|it| scratch.folder(it));
    node.run(&["backup", "--to", path(&backup)]).success();
    node.kill();
    export(&node, &first, &[]).success();
    tessera(&["export-images", "--from", path(&backup), "--to", path(&second)]).success().says(".export-audit");
    let record = files_below(&backup).into_iter().find(|it| is_audit_record(it)).expect("a record");
    fs::copy(&record, backup.join("0.export-audit")).expect("a record with a wrong hash");
    node.start();
    wait_until("the records are collected", WORK_DEADLINE, || (!record.exists()).then_some(()));
    let trail = audited(&Client::new_user(&node, "auditor", &["--role", "privacy-officer"]), "export");
    assert!(trail.len() == 2 && trail[0].contains("/first,") && trail[1].contains("/second,"), "{trail:?}");
}
