//! The library of scenarios: each is readable, happens as it is written, and breaks no promise.
//!
//! One seed for each here; `tessera-simnet --scenario FILE --seeds 100` runs more.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use tessera_simnet::people::{Journey, Purpose};
use tessera_simnet::plan::{Contract, Ladder, Plan, Timed};
use tessera_simnet::scenario::Scenario;
use tessera_simnet::world::run;

/// As in the program: a run spends much of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SEED: u64 = 1;
const REGRESSION_SEEDS_MAX: u64 = 12;

/// Declares a test for each file of the library, so that each can have its own place in `tests/long.toml`.
macro_rules! scenarios {
    ($($name:ident,)*) => {
        const TEST_NAMES: &[&str] = &[$(stringify!($name)),*];

        mod scenario {
            $(
                #[test]
                fn $name() {
                    super::check_scenario(&super::file_of(stringify!($name)));
                }
            )*
        }
    };
}

scenarios! {
    address_translation,
    bookings,
    bridge_partition,
    changed_core,
    clock_in_local_time,
    core_node_from_backup,
    county_consultations,
    county_cut_off,
    decisions_cut_off,
    flood,
    full_disks,
    harvest_and_prefetch,
    intruders,
    last_months_backup,
    late_joiner,
    leader_in_2099,
    majority_partition,
    mass_return,
    minority_partition,
    new_epoch,
    new_protocol,
    old_consent,
    one_way_line,
    reading_pool,
    referrals,
    removed_stranger,
    restored_consultations,
    revocation_race,
    satellite,
    shared_keys_bad_dealer,
    shared_keys_changed_core,
    shared_node,
    slow_leader,
    stolen_keys,
    suspended_member,
    township_contract,
    two_tongues,
    wrong_merge,
}

/// Days and weeks, which take minutes: here everything in them goes so many times as fast, what people wait for and how old
/// knowledge may be included.
const LONG: [(&str, u64); 3] = [("county-consultations", 2), ("last-months-backup", 720), ("township-contract", 60)];

fn quickened(plan: Plan, times: u64) -> Plan {
    let journey = |journey: Journey| Journey {
        at_ms: journey.at_ms / times,
        what: match journey.what {
            Purpose::Treatment { takes_back: Some((after_ms, at)) } => {
                Purpose::Treatment { takes_back: Some((after_ms / times, at)) }
            }
            other => other,
        },
        ..journey
    };
    let timed = |it: Timed| Timed { at_ms: it.at_ms / times, lasts_ms: it.lasts_ms / times, ..it };
    let contract = |it: Contract| Contract { stale_ms: it.stale_ms / times, ..it };
    Plan {
        pause_ms_max: plan.pause_ms_max / times,
        faults: plan.faults.into_iter().map(timed).collect(),
        journeys: plan.journeys.into_iter().map(journey).collect(),
        contracts: plan.contracts.into_iter().map(contract).collect(),
        ladder: plan.ladder.map(|it| Ladder { stale_ms: it.stale_ms / times, ..it }),
        freshness_limit_ms: plan.freshness_limit_ms / times,
        ..plan
    }
}

fn library(folder: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the library");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|file| file.is_file());
    files.sort();
    files
}

fn name(file: &Path) -> String {
    file.file_stem().expect("a name").to_string_lossy().into_owned()
}

fn file_of(test_name: &str) -> PathBuf {
    PathBuf::from(format!("scenarios/{}.toml", test_name.replace('_', "-")))
}

fn check_scenario(file: &Path) {
    let text = std::fs::read_to_string(file).expect("a file");
    let scenario = Scenario::parse(&text).expect("a scenario");
    assert!(scenario.about.trim().lines().count() >= 2, "it does not say what it is about");
    let plan = scenario.plan(SEED);
    let long = LONG.into_iter().find(|(long, _)| *long == name(file));
    let plan = match long {
        Some((_, times)) => quickened(plan, times),
        None => plan,
    };
    let report = run(&plan);
    assert!(report.passed(), "{}", report.record.story.join("\n"));
    let met: BTreeSet<&str> = report.record.counters.keys().copied().collect();
    let missing = scenario.missing(|name| met.contains(name));
    assert!(missing.is_empty(), "it does not show what it is about: no {missing:?}; met were {met:?}");
    assert!(!met.contains("fault left out"), "something hit nobody");
}

#[test]
fn every_scenario_has_a_test() {
    assert_eq!(library("scenarios"), Vec::from_iter(TEST_NAMES.iter().map(|name| file_of(name))));
}

/// Each sets up the case of a past bug without the random workload. Only delays differ between seeds, and a case that
/// is a race may need a few of them.
#[test]
fn every_regression_meets_its_case_and_breaks_no_promise() {
    let mut wrong = Vec::new();
    for file in library("scenarios/regressions") {
        let scenario = Scenario::parse(&std::fs::read_to_string(&file).expect("a file")).expect("a scenario");
        assert!(scenario.plan(SEED).commands == 0 && !scenario.meets.is_empty(), "{}", name(&file));
        let meets_its_case = |seed| {
            let record = run(&scenario.plan(seed)).record;
            wrong.extend(record.breaches.first().map(|breach| format!("{}, seed {seed}: {breach}", name(&file))));
            scenario.missing(|name| record.counters.contains_key(name)).is_empty()
        };
        if !(1..=REGRESSION_SEEDS_MAX).any(meets_its_case) {
            wrong.push(format!("{}: no seed meets {:?}", name(&file), scenario.meets));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
