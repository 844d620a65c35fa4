//! A handful of seeds: every promise holds, a seed replays exactly, and faults put into the world are found.
//!
//! Not a campaign: for many seeds run the program, `tessera-simnet --campaign 30m`.

use std::collections::BTreeSet;

use tessera_simnet::mutation::{TRIALS, find_breach};
use tessera_simnet::network::Host;
use tessera_simnet::plan::{Fault, Plan, Size, Timed, Who, kinds};
use tessera_simnet::world::{Report, run, run_capacity};

/// As in the program: a run spends much of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SEEDS: std::ops::RangeInclusive<u64> = 1..=4;
const SWARM_SEEDS: std::ops::RangeInclusive<u64> = 1..=8;
/// Each has one of the faults that divide a core for good, or a core node that was put back from an old copy: few have.
const RARE_SEEDS: [u64; 3] = [13, 29, 42];
/// Seeds that found a fault once, each with what it was.
const REGRESSIONS: [(u64, &str); 3] = [
    (29, "a core node applied to its ledger what its own Raft log had not synced, and did not start any more"),
    (30, "a core node applied to its ledger what its own Raft log had not synced"),
    (35, "a core node applied to its ledger what its own Raft log had not synced"),
];
/// The same among swarms of faults over four core nodes and four members.
const SWARM_REGRESSIONS: [(u64, &str); 4] = [
    (31, "a leader whose lease ran out and came back wrote a batch after a gap, and its Raft stopped"),
    (308, "evidence that a node brought twice, because it was started again, was told to be rejected"),
    (351, "a member's clock was set back, and its patience with its peers was as long as the jump"),
    (47, "a leader whose lease ran out and came back wrote a batch after a gap, and its Raft stopped"),
];
/// The same among all kinds of faults, over four core nodes and so many members.
const LATER_REGRESSIONS: [(u64, u16, &str); 7] = [
    (2834, 3, "a denial relied on what a recovery took back, and nobody found it"),
    (3937, 3, "a denial relied on what a recovery took back, and nobody found it"),
    (42330, 4, "a core node that was started again signed under a guard record that was not on the disk yet"),
    (20772, 4, "a leader voted for its successor once more, which then neither led nor let others lead"),
    (
        70212,
        4,
        "a sealed body that one neighbour lacked was asked for again after a minute, and its reader refused so long",
    ),
    (93183, 4, "core nodes forgot entries that the leader had sent and its own slow disk did not have yet"),
    (94474, 4, "core nodes forgot entries that the leader had sent and its own slow disk did not have yet"),
];
/// The same before there were versions of the protocol, over four core nodes and four members.
const LATEST_REGRESSIONS: [(u64, &str); 1] = [(
    200_051,
    "a leader whose clock jumped for a moment dated a batch so that the core stood still until that time, as one node was gone",
)];

/// The same among all faults that there are.
const NEWEST_REGRESSIONS: [(u64, &str); 6] = [
    (501_209, "a core node refused what was signed with keys that it could only know once it had taken it"),
    (604_702, "an outbox forgot what it had found in a ledger that could not be read to its end"),
    (4080, "an outbox from an old copy took a change of keys for rejected, as there had been another one since"),
    (5111, "an outbox took a change of keys for rejected that was not the newest when its ledger had come again"),
    (4500, "a core node that had to end, misled by its leader, was expected to take images"),
    (9580, "an old copy was expected to show what its hospital had erased since"),
];

/// The same among the faults of the site services.
const SERVICE_REGRESSIONS: [(u64, &str); 5] = [
    (7, "after a recovery of the core, the removal of a link overtook the link, which then stayed in force"),
    (15, "a core node without a certificate charged lookups to another day's budget"),
    (58, "records relied on a presence that a recovery discarded, and nobody found them"),
    (86, "a holder allowed a record that a correction replaced while it was deciding"),
    (126, "an erasure was reported as done already while the replica was being downloaded again"),
];

/// Whether this is `make test-long`, which repeats more.
fn is_long() -> bool {
    std::env::var_os("TESSERA_LONG").is_some()
}

/// For tests in which every seed must meet the same events.
fn repeated_seeds() -> impl Iterator<Item = u64> {
    SEEDS.filter(|seed| *seed == 1 || is_long())
}

fn must_pass(report: &Report) {
    let story = report.record.story.join("\n");
    assert!(report.passed(), "seed {} broke a promise:\n{story}", report.plan.seed);
}

#[test]
fn promises_hold_and_each_seed_replays_exactly() {
    let (mut hashes, mut met) = (BTreeSet::new(), BTreeSet::new());
    for seed in SEEDS {
        let plan = Plan::first_page(seed);
        let report = run(&plan);
        must_pass(&report);
        assert_eq!(run(&plan), report, "seed {seed}: something outside the seed decided");
        assert!(hashes.insert(report.record.hash.to_hex().to_string()), "seed {seed} has another seed's history");
        met.extend(report.record.counters.into_keys());
    }
    // The plan's faults really happened, and the work was really done.
    for event in ["crash between write and sync", "partition", "packet lost", "nobody there", "certificate", "settled"]
    {
        assert!(met.contains(event), "no seed met: {event}; they met {met:?}");
    }
}

/// A core that tolerates a liar, members, and whatever the seeds let break.
#[test]
fn a_swarm_of_faults_breaks_no_promise() {
    let mut met = BTreeSet::new();
    for seed in SWARM_SEEDS.chain(RARE_SEEDS) {
        let plan = Plan::swarm(seed, Size { core: 4, members: 3 }, 1);
        let report = run(&plan);
        must_pass(&report);
        if seed == 1 || is_long() {
            assert_eq!(run(&plan), report, "seed {seed}: something outside the seed decided");
        }
        met.extend(report.record.counters.into_keys());
    }
    for kind in kinds() {
        assert!(met.contains(kind.name), "no seed met: {}; they met {met:?}", kind.name);
    }
    assert!(met.contains("name of several clients linearizable"), "nobody wanted the same place: {met:?}");
}

/// Those that follow hear of a newer certificate before the entries of the last one have reached them, again and again.
#[test]
fn wide_lines_and_many_certificates_leave_nobody_behind() {
    for seed in repeated_seeds().take(2) {
        must_pass(&run(&Plan::wide_area(seed)));
    }
}

#[test]
fn faults_that_were_found_stay_mended() {
    let first_pages = REGRESSIONS.map(|(seed, what)| (Plan::first_page(seed), what));
    let swarm = |seed| Plan::swarm(seed, Size { core: 4, members: 4 }, 1).without_later_kinds();
    let swarms = SWARM_REGRESSIONS.map(|(seed, what)| (swarm(seed), what));
    let later = |(seed, members, what)| (Plan::swarm(seed, Size { core: 4, members }, 1).without_new_keys(), what);
    let latest = |(seed, what)| {
        let mut plan = Plan::swarm(seed, Size { core: 4, members: 4 }, 1);
        plan.faults.retain(|timed| !matches!(timed.fault, Fault::NewProtocol | Fault::OldProgram { .. }));
        (plan, what)
    };
    let newest = |(seed, what)| (Plan::swarm(seed, Size { core: 4, members: 4 }, 1), what);
    let earlier = first_pages.into_iter().chain(swarms).chain(LATER_REGRESSIONS.map(later));
    for (plan, what) in earlier.chain(LATEST_REGRESSIONS.map(latest)).chain(NEWEST_REGRESSIONS.map(newest)) {
        // They were found with the load generator, so only that run has the same sequence of events.
        let (report, seed) = (run_capacity(&plan), plan.seed);
        assert!(report.passed(), "seed {seed}, which found that {what}: {:?}", report.record.breaches);
    }
}

#[test]
fn faults_of_the_site_services_stay_fixed() {
    for (seed, what) in SERVICE_REGRESSIONS {
        let report = run(&Plan::swarm(seed, Size { core: 4, members: 4 }, 1));
        assert!(report.passed(), "seed {seed}, which found that {what}: {:?}", report.record.breaches);
    }
}

/// Desks work in this seed. Besides a power cut and a partition, one clock jumps past the end of its hospital's films.
#[test]
fn revoked_expired_and_locked_films_stay_closed() {
    let mut plan = Plan::first_page(4);
    let fault = Fault::ClockJump { who: Who::Host(Host(4)), by_ms: 2 * 86_400_000 };
    plan.faults.push(Timed { at_ms: 6_000, lasts_ms: 6_000, fault });
    let report = run(&plan);
    must_pass(&report);
    for event in ["film opened", "revoked film refused", "expired film refused", "locked film refused"] {
        assert!(report.record.counters.contains_key(event), "not met: {event}; met {:?}", report.record.counters);
    }
}

/// What a failed sync should have covered may be gone, and a process that met it has to end.
#[test]
fn failing_and_full_disks_break_no_promise() {
    let mut met = BTreeSet::new();
    for seed in SEEDS {
        let report = run(&Plan::failing_disks(seed));
        must_pass(&report);
        let ended = report.record.story.iter().filter(|line| line.contains(" ends: ")).count();
        assert!(ended >= 2, "seed {seed}: {ended} processes ended by their disks");
        met.extend(report.record.counters.into_keys());
    }
    assert!(
        met.contains("refused for want of room"),
        "nothing was to be written while a disk was full; they met {met:?}"
    );
}

/// It can't hear that the consent was taken back, and its clock says that no time has passed.
#[test]
fn a_holder_that_is_cut_off_stops_by_itself() {
    let mut met = BTreeSet::new();
    for seed in SEEDS {
        let report = run(&Plan::cut_off_holder(seed));
        must_pass(&report);
        for event in ["images fetched", "refused after it was taken back"] {
            assert!(report.record.counters.contains_key(event), "seed {seed} has not met: {event}");
        }
        met.extend(report.record.counters.into_keys());
    }
    // Whether it says that it knows too little or that its clock is wrong depends on who asks when.
    assert!(met.contains("retrieval refused: clock") && met.contains("retrieval refused: stale"), "they met {met:?}");
}

/// The others' logs lose what is old, and keep what it lacks, whoever leads.
#[test]
fn a_core_node_that_was_away_finds_what_it_lacks() {
    for seed in repeated_seeds() {
        let report = run(&Plan::long_away(seed));
        must_pass(&report);
        assert_eq!(report.record.counters.get("Raft log shortened"), Some(&3), "seed {seed}");
    }
}

#[test]
fn liars_and_old_copies_break_no_promise() {
    for seed in repeated_seeds() {
        let report = run(&Plan::lying_core(seed));
        must_pass(&report);
        for event in ["lie: checkpoint", "lie: cosignature", "liar accused"] {
            assert!(report.record.counters.contains_key(event), "seed {seed} has not met: {event}");
        }
        let report = run(&Plan::old_copies(seed));
        must_pass(&report);
        assert_eq!(report.record.counters.get("disk put back"), Some(&3), "seed {seed}");
    }
}

/// An instrument that finds nothing proves nothing.
#[test]
fn faults_in_the_world_are_found() {
    let wrong: Vec<String> = TRIALS
        .into_iter()
        .step_by(if is_long() { 1 } else { 8 })
        .filter(|(mutation, plan, promise)| find_breach(*mutation, *plan, *promise).is_none())
        .map(|(mutation, _, promise)| format!("{mutation:?} must break {promise}"))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
