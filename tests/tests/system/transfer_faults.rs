//! Compressed transfers between real processes: kills, corrupt blocks, bandwidth limits and priorities.

use std::time::Instant;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, Chance, D, Federation, Node, Outcome, Process, Sample, Scratch, WORK_DEADLINE, assert_same_data_sets,
    ct_study, files_below, wait_until,
};

const HOLDER: usize = 0;
const REQUESTER: usize = 1;
const PATIENT: &str = "hospital:SITEA/P1";
/// Each end is killed 20 times: ten times alone, and ten times together with the other.
const VICTIMS: [&[usize]; 3] = [&[HOLDER], &[REQUESTER], &[HOLDER, REQUESTER]];
const KILLS_EACH: usize = 10;
/// The most progress that a kill waits for.
const KILL_STEP_BYTES: usize = 400_000;
const LIMIT_MBIT: u32 = 16;
/// What may pass at once before a limit applies.
const BURST_BYTES: u64 = 128 * 1024;

struct Case {
    federation: Federation,
    studies: u32,
}

impl Case {
    /// A holder and a requester with these `[transfers]` settings.
    fn new(settings: [&str; 2], corrupts_blocks: bool) -> Case {
        let scratch = Scratch::new();
        let mut nodes = [A, D].map(|seat| Node::init(&scratch, ALLIANCE[seat]));
        nodes.iter().zip(settings).for_each(|(node, settings)| node.replace_section("transfers", settings));
        nodes[HOLDER].set_variable("TESSERA_TEST_CORRUPT_BLOCKS", corrupts_blocks.then_some("1"));
        Case { federation: Federation::of(scratch, nodes.into(), &[]), studies: 0 }
    }

    fn requester(&self) -> &Node {
        &self.federation.nodes[REQUESTER]
    }

    /// Stores a CT at the holder, with an object for each number of frames.
    fn store(&mut self, frames: &[u32], options: &[&str]) -> Vec<Sample> {
        self.studies += 1;
        let folder = self.federation.scratch.folder(&format!("sent-{}", self.studies));
        let study = ct_study(&folder, self.studies, frames, ["SITEA", "P1"], options);
        self.federation.nodes[HOLDER].run(&["import", &folder.display().to_string()]).success();
        study
    }

    fn allow(&self) {
        self.federation.settle();
        self.federation.allow(HOLDER, REQUESTER, PATIENT);
        self.federation.settle();
    }

    fn fetch(&self, study: &[Sample], options: &[&str]) -> Outcome {
        self.requester().run(&[&["fetch", &study[0].study, "--id", PATIENT], options].concat())
    }

    /// The study's only transfer, once there is one.
    fn transfer(&self, study: &[Sample]) -> Option<Value> {
        let list = self.requester().ask(&["transfer", "list"]);
        list["transfers"].as_array().expect("transfers").iter().find(|it| it["study"] == study[0].study).cloned()
    }

    /// Waits until the transfer has ended or is as wanted. It only looks, so it cannot make a transfer resume.
    fn await_transfer(&self, study: &[Sample], is_wanted: impl Fn(&Value) -> bool) -> Value {
        wait_until("the transfer to progress", WORK_DEADLINE, || {
            self.transfer(study).filter(|transfer| !transfer["ended"].is_null() || is_wanted(transfer))
        })
    }

    fn completed(&self, study: &[Sample]) -> Value {
        let transfer = self.await_transfer(study, |_| false);
        assert_eq!(transfer["state"], "completed", "{transfer:#}");
        transfer
    }

    fn assert_identical(&self, study: &[Sample]) {
        let folder = self.federation.scratch.folder(&study[0].study);
        let done = self.fetch(study, &["--json", "--to", &folder.display().to_string()]).success().stdout;
        let done: Value = serde_json::from_str(&done).expect("JSON");
        assert_eq!(done["resumed_bytes"], done["bytes"], "the completed transfer left something out");
        assert_same_data_sets(&folder, study);
    }

    fn stored_bytes(&self) -> u64 {
        let files = files_below(&self.requester().directory.join("archive/pixels"));
        files.iter().filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
    }
}

fn number(transfer: &Value, name: &str) -> u64 {
    transfer[name].as_u64().unwrap_or_else(|| panic!("no {name} in {transfer:#}"))
}

fn is_compressed(transfer: &Value) -> bool {
    transfer["compression_ratio"].as_f64() > Some(2.0)
}

/// Fails if these transfers together were faster than the limit allows.
#[track_caller]
fn assert_limited(began: Instant, transfers: &[Value]) {
    let bytes: u64 = transfers.iter().map(|transfer| number(transfer, "wire_bytes")).sum();
    let allowed = BURST_BYTES + (began.elapsed().as_secs_f64() * f64::from(LIMIT_MBIT) * 125_000.0) as u64;
    assert!((4 * BURST_BYTES..=allowed).contains(&bytes), "{bytes} bytes crossed the link, {allowed} were allowed");
}

/// With equal shares the background transfer, which is earlier and smaller, would end first.
fn assert_reader_goes_first(case: &mut Case, background: &[Sample], read: &[Sample]) {
    case.federation.nodes[HOLDER].process().signal("STOP");
    case.fetch(background, &["--background"]).success();
    let mut reader = case.requester().command();
    reader.args(["fetch", &read[0].study, "--id", PATIENT, "--dir"]).arg(&case.requester().directory);
    let _reader = Process::start("reader", case.federation.scratch.path(), reader);
    case.await_transfer(read, |transfer| transfer["state"] == "running");
    let began = Instant::now();
    case.federation.nodes[HOLDER].process().signal("CONT");
    let transfers = [read, background].map(|study| case.completed(study));
    assert_limited(began, &transfers);
    assert!(transfers.iter().all(is_compressed), "{transfers:#?}");
    // These times count whole seconds. The limit gives the background transfer more than one of its own.
    assert!(transfers[0]["ended"].as_str() < transfers[1]["ended"].as_str(), "{transfers:#?}");
}

/// Kills the victims one by one, each after further progress, until none is left or the study has arrived. Returns
/// whether an attempt kept bytes of an earlier one.
fn kill_during_transfer(case: &mut Case, study: &[Sample], victims: &mut Vec<&[usize]>, chance: &mut Chance) -> bool {
    case.fetch(study, &["--background"]).success();
    let (mut done, mut has_resumed, mut was_compressed) = (0, false, false);
    while !victims.is_empty() {
        let wanted = done + chance.below(KILL_STEP_BYTES) as u64;
        let transfer = case.await_transfer(study, |it| it["state"] == "running" && number(it, "bytes_done") > wanted);
        was_compressed |= is_compressed(&transfer);
        has_resumed |= number(&transfer, "bytes_resumed") > 0;
        done = number(&transfer, "bytes_done");
        if transfer["state"] != "running" || done == number(&transfer, "bytes_total") {
            break;
        }
        let (killed, nodes) = (victims.swap_remove(chance.below(victims.len())), &mut case.federation.nodes);
        killed.iter().for_each(|node| nodes[*node].kill());
        println!("killed the nodes {killed:?} after {done} bytes");
        killed.iter().for_each(|node| nodes[*node].launch());
        killed.iter().for_each(|node| drop(nodes[*node].await_status("its restart", |_| true)));
        // What was on its way when the holder died is no sign that the transfer has resumed.
        done = done.max(number(&case.transfer(study).expect("it is durable"), "bytes_done"));
    }
    let transfer = case.completed(study);
    assert!(was_compressed || is_compressed(&transfer), "no attempt was compressed");
    case.assert_identical(study);
    has_resumed || number(&transfer, "bytes_resumed") > 0
}

#[test]
fn a_limited_compressed_download_serves_readers_first_and_survives_kills_of_either_end() {
    let mut case = Case::new(["", &format!("compression = 'always'\ndownload_limit_mbit = {LIMIT_MBIT}")], false);
    let [background, read] = [12, 16].map(|frames| case.store(&[1, 1, frames], &[]));
    let objects = [1, 1, 1, 1, 9].repeat(7);
    let study = case.store(&objects, &[]);
    case.allow();
    assert_reader_goes_first(&mut case, &background, &read);

    let (mut victims, mut chance) = (VICTIMS.repeat(KILLS_EACH), Chance::from_environment());
    let mut has_resumed = kill_during_transfer(&mut case, &study, &mut victims, &mut chance);
    // On a busy machine a transfer can outrun the kills. Another study then takes the remaining ones.
    while !victims.is_empty() {
        assert!(case.studies < 8, "the limit does not leave time for the kills");
        let study = case.store(&objects, &[]);
        case.federation.settle();
        has_resumed |= kill_during_transfer(&mut case, &study, &mut victims, &mut chance);
    }
    assert!(has_resumed, "every attempt began anew");
}

#[test]
fn a_corrupt_block_is_refused_and_uncompressed_uploads_keep_their_limit() {
    let mut case = Case::new([&format!("upload_limit_mbit = {LIMIT_MBIT}"), "compression = 'always'"], true);
    let [plain, other] = [(); 2].map(|()| case.store(&[1, 3], &[]));
    let encoded = case.store(&[1], &["--rle"]);
    case.allow();

    let before = case.stored_bytes();
    case.fetch(&plain, &[]).exits_with(1).says("hospital-a").says("does not match its hash");
    let refused = case.await_transfer(&plain, |_| false);
    assert_eq!((&refused["state"], number(&refused, "bytes_done")), (&"failed".into(), 0), "{refused:#}");
    assert!(refused["error"].as_str().is_some_and(|error| error.contains("hospital-a")), "{refused:#}");
    let is_named = |warning: &Value| ["hospital-a", "does not match"].iter().all(|it| warning.to_string().contains(it));
    case.requester().await_status("a warning that names the holder", |status| {
        status["warnings"].as_array().expect("warnings").iter().any(is_named)
    });
    assert!(case.stored_bytes() < before + 4_096, "a part of a corrupt block was stored");

    // The holder corrupts every block that it compresses, and this object would shrink if it tried.
    case.fetch(&encoded, &[]).success();
    let transfer = case.completed(&encoded);
    assert!(number(&transfer, "wire_bytes") >= number(&transfer, "bytes_total"), "{transfer:#}");
    case.assert_identical(&encoded);

    let requester = &mut case.federation.nodes[REQUESTER];
    requester.kill();
    requester.replace_section("transfers", "compression = 'never'");
    requester.start();
    case.federation.settle();
    let began = Instant::now();
    case.requester().run(&["transfer", "retry", refused["id"].as_str().expect("an ID")]).success();
    case.fetch(&other, &["--background"]).success();
    let transfers = [&plain, &other].map(|study| case.completed(study));
    assert_limited(began, &transfers);
    for transfer in &transfers {
        assert_eq!(number(transfer, "bytes_resumed"), 0, "{transfer:#}");
        assert!(number(transfer, "wire_bytes") >= number(transfer, "bytes_total"), "{transfer:#}");
    }
    case.assert_identical(&plain);
}

/// The holder corrupts every block that it codes for a transfer, so only stored blocks can arrive.
#[test]
fn stored_blocks_are_sent_without_recoding_unless_the_requester_declines_them() {
    let mut case = Case::new(["", "compression = 'always'"], true);
    let [first, second] = [(); 2].map(|()| case.store(&[1, 3], &[]));
    case.allow();
    case.federation.nodes[HOLDER].run(&["compression", "now"]).success();
    case.fetch(&first, &[]).success();
    assert!(is_compressed(&case.completed(&first)));
    case.assert_identical(&first);

    let requester = &mut case.federation.nodes[REQUESTER];
    requester.kill();
    requester.replace_section("transfers", "compression = 'never'");
    requester.start();
    case.federation.settle();
    case.fetch(&second, &[]).success();
    let transfer = case.completed(&second);
    assert!(number(&transfer, "wire_bytes") >= number(&transfer, "bytes_total"), "{transfer:#}");
    case.assert_identical(&second);
}
