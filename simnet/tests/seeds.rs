//! A handful of seeds: every promise holds, a seed replays exactly, and faults put into the world are found.
//!
//! Not a campaign: for many seeds run the program, `tessera-simnet --campaign 30m`.

use std::collections::BTreeSet;

use tessera_simnet::drill::Drill;
use tessera_simnet::journal::Promise;
use tessera_simnet::mutation::{Mutation, TRIALS, find_breach};
use tessera_simnet::network::Host;
use tessera_simnet::plan::{Fault, Plan, Size, Timed, Who, kinds};
use tessera_simnet::script::{Action, Person, Script, Step};
use tessera_simnet::world::{Report, run, run_capacity, run_drill};

/// As in the program: a run spends much of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// As in the program.
const DEFAULT_SIZE: Size = Size { core: 4, members: 4 };
const SEEDS: std::ops::RangeInclusive<u64> = 1..=4;
const SWARM_SEEDS: std::ops::RangeInclusive<u64> = 1..=8;
/// Each has one of the faults that divide a core for good, or a core node that was put back from an old copy: few have.
const RARE_SEEDS: [u64; 3] = [13, 29, 42];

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
        assert_eq!(run(&plan), report, "seed {seed}: something outside the seed decided");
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
    for seed in SEEDS.take(2) {
        must_pass(&run(&Plan::wide_area(seed)));
    }
}

#[test]
fn the_load_generator_breaks_no_promise() {
    for seed in SEEDS.chain(RARE_SEEDS) {
        must_pass(&run_capacity(&Plan::swarm(seed, DEFAULT_SIZE, 1)));
    }
}

/// Several must, so that it does not hang on one lucky seed.
#[test]
fn twenty_seeds_catch_a_freshness_limit_that_is_too_long() {
    let mut plans = Vec::from_iter((1..=20).map(|seed| Plan::swarm(seed, DEFAULT_SIZE, 1)));
    plans.sort_by_key(|plan| plan.freshness_limit_ms);
    let is_caught = |plan: &Plan| {
        let breaches = run(&plan.clone().with(Mutation::FreshnessTimesThousand)).record.breaches;
        breaches.first().is_some_and(|it| it.promise == Promise::HolderDecides && it.what.ends_with("ms old"))
    };
    assert_eq!(plans.into_iter().filter(is_caught).take(3).count(), 3);
}

#[test]
fn a_check_that_ignores_corrections_is_caught() {
    assert_eq!(find_breach(Mutation::IgnoresCorrections, Plan::undone_merge, Promise::RightPerson), Some(1));
}

/// Two hospitals fetch two people's studies. One of the people then opts out under a new identifier, and the second
/// hospital loses its link to the holder while its lease ends.
#[test]
fn a_refused_copy_closes_within_one_lease_although_every_recall_is_dropped() {
    let [holder, connected, cut_off] = [2, 3, 4].map(Host);
    let [refusing, willing] = [0, 1].map(Person);
    let step = |at_ms, host, person, action| Step { at_ms, when: None, host, person, action, to: None };
    for seed in 1..=2 {
        let mut steps = Vec::new();
        for person in [refusing, willing] {
            steps.push(step(2_000, holder, person, Action::Examine { study: 0 }));
            for requester in [connected, cut_off] {
                steps.push(Step { to: Some(requester), ..step(5_000, holder, person, Action::Grant) });
                steps.push(step(15_000, requester, person, Action::Fetch));
            }
        }
        steps.push(step(25_000, holder, refusing, Action::LoadRow));
        steps.push(step(30_000 + seed * 5_000, holder, refusing, Action::OptOut));
        steps.push(step(780_000, connected, willing, Action::Fetch));
        steps.sort_by_key(|step| step.at_ms);
        let fault = Fault::Bridge { between: [holder, cut_off].map(Who::Host) };
        let report = run(&Plan {
            size: Size { core: 1, members: 3 },
            commands: 0,
            faults: vec![Timed { at_ms: 590_000, lasts_ms: 100_000, fault }],
            script: Script { steps, ..Script::default() },
            ..Plan::first_page(seed)
        });
        must_pass(&report);
        for event in [
            "refused copy open within its lease",
            "refused copy closed without a recall",
            "refused copy open in an outage",
            "allowed copy outlasts a lease",
        ] {
            assert!(report.record.counters.contains_key(event), "not met: {event}; met {:?}", report.record.counters);
        }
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
    for seed in SEEDS {
        let report = run(&Plan::long_away(seed));
        must_pass(&report);
        assert_eq!(report.record.counters.get("Raft log shortened"), Some(&3), "seed {seed}");
    }
}

#[test]
fn liars_and_old_copies_break_no_promise() {
    for seed in SEEDS {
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

/// An instrument that finds nothing proves nothing. All trials together take too long for one test.
fn check_quarter_of_trials(quarter: usize) {
    let wrong: Vec<String> = TRIALS
        .into_iter()
        .skip(quarter)
        .step_by(4)
        .filter(|(mutation, plan, promise)| find_breach(*mutation, *plan, *promise).is_none())
        .map(|(mutation, _, promise)| format!("{mutation:?} must break {promise}"))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_first_quarter_of_planted_faults_is_found() {
    check_quarter_of_trials(0);
}

#[test]
fn the_second_quarter_of_planted_faults_is_found() {
    check_quarter_of_trials(1);
}

#[test]
fn the_third_quarter_of_planted_faults_is_found() {
    check_quarter_of_trials(2);
}

#[test]
fn the_last_quarter_of_planted_faults_is_found() {
    check_quarter_of_trials(3);
}

fn drill_meets(drill: Drill, seed: u64, events: &[&str]) {
    let report = run_drill(drill, &drill.plan(seed));
    must_pass(&report);
    for event in events.iter().chain(&["fault: partition"]) {
        assert!(report.record.counters.contains_key(event), "seed {seed} has not met: {event}");
    }
}

#[test]
fn drill_of_a_false_year_that_is_held_confirmed_and_rewound() {
    let events = [
        "false time held",
        "false time certified",
        "time rewound",
        "falsely dated grant ended",
        "revocation outlasts the false time",
        "earlier grant still opens",
    ];
    drill_meets(Drill::FalseTime, 1, &events);
}

#[test]
fn drill_of_a_site_that_moves_to_its_own_node() {
    let events = [
        "township's node admitted",
        "study arrives behind the fence",
        "refused behind the fence",
        "history read during the move",
        "site released",
        "moved case completed",
        "denial outlasts the move",
    ];
    drill_meets(Drill::SiteMove, 2, &events);
}

#[test]
fn drill_of_a_site_that_retires_to_another_node() {
    drill_meets(
        Drill::SiteMove,
        3,
        &["site imported", "site retired", "moved studies fetched", "denial outlasts the move"],
    );
}

#[test]
fn drill_of_readers_that_drop_pinned_evidence() {
    drill_meets(Drill::PinnedEvidence, 1, &["pinned evidence dropped"]);
}
