//! Brings a dead server's node back through each entrance, from sources in every condition.
//!
//! A seed names one combination. `TESSERA_SEEDS=0..108` runs them all.

use std::fs;
use std::path::{Path, PathBuf};

use tessera_tests::{
    A, ALLIANCE, Chance, Node, Ports, Sample, Scratch, Seat, WORK_DEADLINE, copy_directory, files_below, flip,
    kept_exactly, large_object, largest, small_objects, wait_until, warns,
};

use crate::off_site::{add_section, await_copy};
use crate::standby::await_standby;

/// In each stage the node gets a study, a restriction, and a lookup, which only the records hold.
const STAGES: usize = 3;
const STANDBY_STAGE: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Condition {
    Current,
    Stale,
    /// To before the standby's state.
    RolledBack,
    Absent,
    DamagedRecords,
    DamagedImage,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Entrance {
    Promotion,
    Sheet,
    Backups,
}

use Condition::{Absent, Current, DamagedImage, DamagedRecords, RolledBack, Stale};

const CONDITIONS: [Condition; 6] = [Current, Stale, RolledBack, Absent, DamagedRecords, DamagedImage];
const ENTRANCES: [Entrance; 3] = [Entrance::Promotion, Entrance::Sheet, Entrance::Backups];
const SEEDS: usize = CONDITIONS.len() * CONDITIONS.len() * ENTRANCES.len();

impl Condition {
    /// The last stage whose restrictions the source holds.
    fn stage(self) -> usize {
        match self {
            Current | DamagedRecords | DamagedImage => STAGES,
            Stale => 2,
            RolledBack => 1,
            Absent => 0,
        }
    }

    fn usable_stage(self) -> usize {
        if self == DamagedRecords { 0 } else { self.stage() }
    }

    fn has_first_image(self) -> bool {
        self.usable_stage() > 0 && self != DamagedImage
    }
}

#[derive(Clone, Copy, Debug)]
struct Case {
    copy: Condition,
    backups: Condition,
    entrance: Entrance,
}

impl Case {
    fn of(seed: usize) -> Self {
        let count = CONDITIONS.len();
        let entrance = ENTRANCES[seed / (count * count) % ENTRANCES.len()];
        Self { copy: CONDITIONS[seed % count], backups: CONDITIONS[seed / count % count], entrance }
    }
}

/// A node that has died, and its sources as they were after each stage.
struct Past {
    scratch: Scratch,
    dead: Node,
    images: Vec<Vec<Sample>>,
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn machine(scratch: &Scratch, dead: &Node, name: &'static str) -> Node {
    let Node { seat, dicom, http, core, peer, .. } = *dead;
    Node::existing(scratch, Seat { name, ..seat }, Ports { dicom, http, core, peer })
}

fn looked_up(node: &Node, stage: usize) -> String {
    format!("hospital:{}/STAGE-{stage}", node.seat.issuer)
}

fn is_protected(node: &Node, file: &str) -> bool {
    fs::read_to_string(node.directory.join(file)).is_ok_and(|json| json.contains("ciphertext"))
}

impl Past {
    fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    fn live() -> Self {
        let scratch = Scratch::new();
        let mut node = Node::init(&scratch, ALLIANCE[A]);
        let [copy, backups, sheet, key] = ["copy", "backups", "sheet", "key"].map(|name| scratch.path().join(name));
        add_section(&node, &format!("[backup]\nto = {backups:?}\n"));
        add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = {copy:?}\ninterval_ms = 200\n"));
        node.run(&["protect-keys", "--key-file", text(&key)]).success();
        copy_directory(&key, &scratch.path().join("key-in-the-safe"));
        node.start();
        await_copy(&node);
        node.run(&["off-site", "sheet", "--out", text(&sheet)]).success();
        let mut standby = machine(&scratch, &node, "standby");
        standby.run(&["standby", "init", "--sheet", text(&sheet)]).success();
        standby.launch();

        let mut images = Vec::new();
        for stage in 1..=STAGES {
            let issuer = node.seat.issuer;
            let study = match stage {
                1 => vec![large_object(&scratch.path().join("large.dcm"), 1, 4, "P-1", issuer)],
                _ => small_objects(&scratch.folder(&format!("study-{stage}")), stage as u32, 1, 2, issuer),
            };
            node.send(&study);
            images.push(study);
            let rule = format!("rule-{stage}");
            node.run(&["sensitive", "add-rule", &rule, "--description", &rule, "--visibility", "hidden"]).success();
            node.history(&looked_up(&node, stage));
            await_copy(&node);
            if stage == STANDBY_STAGE {
                await_standby(&node, &standby);
                standby.kill();
                assert!(is_protected(&standby, "secrets.json") && is_protected(&standby, "standby/settings.json"));
            }
            wait_until("a backup", WORK_DEADLINE, || (node.run(&["backup"]).code == Some(0)).then_some(()));
            node.process().signal("STOP");
            copy_directory(&copy, &scratch.path().join(format!("copy-{stage}")));
            copy_directory(&backups, &scratch.path().join(format!("backups-{stage}")));
            node.process().signal("CONT");
        }
        node.kill();
        Self { scratch, dead: node, images }
    }

    fn mount(&self, name: &str, condition: Condition) {
        let place = self.path(name);
        fs::remove_dir_all(&place).expect("unmounted");
        if condition == Absent {
            return fs::create_dir(&place).expect("an empty mount point");
        }
        copy_directory(&self.path(&format!("{name}-{}", condition.stage())), &place);
        match condition {
            DamagedRecords => {
                let folders = ["snapshots", "log"].map(|folder| place.join(folder));
                let files = folders.iter().filter(|folder| folder.exists()).flat_map(|folder| files_below(folder));
                files.for_each(|file| flip(&file, 0));
            }
            DamagedImage => flip(&largest(&place.join("chunks"), "").0, 100_000),
            _ => {}
        }
        for folder in ["fence", "snapshots", "restrictions"] {
            fs::create_dir_all(place.join(folder).join("@eaDir")).expect("the file server's folder");
        }
    }

    /// `None` if the command was right to refuse.
    fn bring_back(&self, case: Case) -> Option<Node> {
        let mut node = machine(&self.scratch, &self.dead, "new");
        drop(fs::remove_dir_all(&node.directory));
        fs::copy(self.path("key-in-the-safe"), self.path("key")).expect("the key file");
        let (source, arguments) = match case.entrance {
            Entrance::Promotion => {
                copy_directory(&self.path("standby"), &node.directory);
                node.launch();
                wait_until("the standby", WORK_DEADLINE, || node.status());
                if case.copy == RolledBack {
                    let has_alarm = || node.status().filter(|status| status.to_string().contains("standby.went_back"));
                    wait_until("the alarm", WORK_DEADLINE, has_alarm);
                }
                node.run(&["standby", "promote", "--force"]).success();
                return Some(node);
            }
            Entrance::Sheet => {
                fs::remove_file(self.path("key")).expect("lost with the server");
                (case.copy, ["--sheet", "sheet"])
            }
            Entrance::Backups => (case.backups, ["--from", "backups"]),
        };
        let [option, name] = arguments;
        let path = self.path(name);
        let mut command = vec!["restore", "--force", option, text(&path)];
        if !case.copy.has_first_image() && !case.backups.has_first_image() {
            command.push("--skip-damaged-images");
        }
        let outcome = node.run(&command);
        if source.usable_stage() == 0 {
            outcome.exits_with(1);
            assert!(!node.directory.join("tessera.toml").exists(), "{case:?}");
            return None;
        }
        outcome.success();
        node.start();
        Some(node)
    }

    fn check(&self, case: Case) {
        println!("{case:?}");
        self.mount("copy", case.copy);
        self.mount("backups", case.backups);
        let Some(mut node) = self.bring_back(case) else { return };
        let own = if case.entrance == Entrance::Promotion { STANDBY_STAGE } else { 0 };
        let restricted = own.max(case.copy.stage()).max(case.backups.stage());
        let recorded = own.max(case.copy.usable_stage()).max(case.backups.usable_stage());

        let rules = node.run(&["sensitive", "rules"]).success().stdout;
        for stage in 1..=STAGES {
            assert_eq!(rules.contains(&format!("rule-{stage}")), stage <= restricted, "{case:?}: {rules}");
            let log = node.ask(&["lookups", "--id", &looked_up(&node, stage)]);
            assert_eq!(log["lookups"][0].is_object(), stage <= recorded, "{case:?}: {log}");
        }
        assert!(is_protected(&node, "secrets.json"), "{case:?}");

        let has_first = own > 0 || case.copy.has_first_image() || case.backups.has_first_image();
        let images = self.images[usize::from(!has_first)..recorded].concat();
        let is_busy = |name: &str| node.directory.join(name).exists();
        node.await_status("the images", |status| {
            !has_first || !(warns(status, "being copied back") || is_busy("flawed-packs.json"))
        });
        let retrieved = self.path("retrieved");
        drop(fs::remove_dir_all(&retrieved));
        kept_exactly(&node, &images, &self.scratch.folder("retrieved"));
        node.kill();
    }
}

#[test]
fn a_copy_that_failed_before_its_server_loses_nothing_that_another_source_holds() {
    let past = Past::live();
    past.check(Case { copy: Stale, backups: Current, entrance: Entrance::Sheet });
    past.check(Case { copy: RolledBack, backups: DamagedRecords, entrance: Entrance::Promotion });
}

#[test]
fn every_entrance_takes_the_newest_records_and_all_restrictions_and_images() {
    let mut chance = Chance::from_environment();
    let range = std::env::var("TESSERA_SEEDS").ok().map(|range| {
        let (first, end) = range.split_once("..").expect("FIRST..END");
        first.parse().expect("a number")..end.parse().expect("a number")
    });
    let seeds = range.map_or_else(|| Vec::from_iter((0..12).map(|_| chance.below(SEEDS))), Vec::from_iter);
    let past = Past::live();
    for seed in seeds {
        println!("seed {seed}");
        past.check(Case::of(seed));
    }
}

#[test]
fn a_restore_refuses_a_living_node_and_the_loss_of_locked_backups() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [copy, away, backups, sheet] = ["copy", "away", "backups", "sheet"].map(|name| scratch.path().join(name));
    let passphrase = scratch.file("passphrase", "a long trial passphrase");
    add_section(&node, &format!("[backup]\nto = {backups:?}\npassphrase_file = {passphrase:?}\n"));
    add_section(&node, &format!("[[off_site]]\nname = 'nas'\ndirectory = {copy:?}\ninterval_ms = 200\n"));
    node.start();
    await_copy(&node);
    node.run(&["off-site", "sheet", "--out", text(&sheet)]).success();
    let new = machine(&scratch, &node, "new");
    let restore = |more: &[&str]| new.run(&[&["restore", "--sheet", text(&sheet)], more].concat());
    restore(&[]).exits_with(1).says("still running").says("--drill").says("nothing was restored");

    fs::rename(&copy, &away).expect("unmounted");
    let status = node.await_status("the outage", |status| warns(status, "the continuous copy nas failed"));
    let unmounted_at = status["off_site"][0]["copied_at"].as_u64();
    wait_until("a later backup", WORK_DEADLINE, || {
        let now = std::time::UNIX_EPOCH.elapsed().expect("a clock").as_secs();
        (unmounted_at.is_none_or(|at| now > at + 3) && node.run(&["backup"]).code == Some(0)).then_some(())
    });
    node.kill();
    fs::rename(&away, &copy).expect("mounted");
    let elsewhere = scratch.path().join("typed");
    fs::rename(&passphrase, &elsewhere).expect("lost with the server");
    restore(&["--force"]).exits_with(1).says("are locked").says("--passphrase-file");
    restore(&["--force", "--passphrase-file", text(&elsewhere)]).success().says("reach further than nas");
}

#[test]
fn a_replaced_disk_is_one_finding_and_one_command_resumes_both_backups_and_copy() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let [disk, key] = ["disk", "key"].map(|name| scratch.path().join(name));
    fs::create_dir_all(disk.join("#recycle")).expect("a new share");
    node.run(&["off-site", "setup", "--backups", text(&disk), "--key-file", text(&key)]).success();
    let file = node.directory.join("tessera.toml");
    let intended = fs::read_to_string(&file).expect("the configuration") + "interval_ms = 200\n";
    fs::write(&file, format!("{intended}a typing error\n")).expect("written");
    node.start();
    node.run(&["doctor"]).says("could not start with its new settings").says("nothing could be restored");
    assert!(is_protected(&node, "secrets.json"));

    node.kill();
    fs::write(&file, intended).and_then(|()| fs::remove_file(file.with_extension("toml.rejected"))).expect("corrected");
    node.start();
    await_copy(&node);
    node.run(&["off-site", "sheet"]).success();
    let findings = |node: &Node| {
        node.run(&["doctor"]);
        let status = node.status().expect("it runs");
        let codes = status["findings"].as_array().expect("findings").iter().map(|finding| finding["code"].as_str());
        // A node that has just started has yet to certify its time.
        Vec::from_iter(codes.flatten().filter(|code| !["clock", "ledger"].contains(code)).map(str::to_owned))
    };
    wait_until("a backup", WORK_DEADLINE, || node.directory.join("backup.json").exists().then_some(()));
    assert_eq!(findings(&node), ["backup.same_disk"]);
    node.run(&["status"]).success().says("restorable up to").says("on the node's own disk");

    fs::rename(&disk, scratch.path().join("broken")).and_then(|()| fs::create_dir(&disk)).expect("replaced");
    node.await_status("the outage", |status| status["off_site"][0]["failure"].is_string());
    assert_eq!(findings(&node), ["folder.absent"]);
    node.run(&["doctor"]).says("--start-again");
    node.run(&["backup", "--start-again"]).success().says("starts it again");
    let images = small_objects(&scratch.folder("images"), 1, 1, 2, node.seat.issuer);
    node.send(&images);
    await_copy(&node);
    let sheet = scratch.file("sheet", node.run(&["off-site", "sheet"]).success().stdout);
    node.run(&["restore", "--drill", "--sheet", text(&sheet)]).success().says("2 objects");
}
