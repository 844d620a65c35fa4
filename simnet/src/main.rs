//! `tessera-simnet`: runs seeds, tells their stories, and prints the hash over all events.
//!
//! One seed is told whole, and on a page for people with `--report`. Several run on all processors and get a line each;
//! then comes what they met. Exits with 1 when a promise was broken, when with `--twice` a second run differs, when a
//! scenario or a long campaign never met what it should, when the simulator itself panicked, or when all this took more
//! memory than it may. What fails is run again with fewer and fewer faults, and the shortest story that still fails is
//! printed. `RUST_LOG=warn` shows on standard error what the nodes log.

mod arguments;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};
use tessera_simnet::busy_day::{run_backfill, run_day};
use tessera_simnet::campaign::{Coverage, SEEDS_THAT_MEET_ALL, SERVICE_BRANCHES, in_order};
use tessera_simnet::linear::export;
use tessera_simnet::mutation::{Mutation, SEEDS_MAX, TRIALS, find_breach};
use tessera_simnet::page::Page;
use tessera_simnet::shrink::shrink_with;
use tessera_simnet::world::Report;

use crate::arguments::{Arguments, Plans};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// What a thousand hospitals over a day may take: a node that keeps more than it may shows in here, whatever it keeps.
const MEMORY_MB_MAX: u64 = 8 * 1024;
/// Of the seeds that failed, the first so many are told with their shortest stories.
const STORIES_MAX: usize = 3;

fn main() -> ExitCode {
    let shown = tracing_subscriber::EnvFilter::from_default_env();
    tracing_subscriber::fmt().with_env_filter(shown).with_writer(std::io::stderr).without_time().init();
    let arguments = Arguments::parse();
    let held = arguments.plans().and_then(|plans| {
        if let Some(scenario) = &plans.scenario {
            println!("{}", scenario.about.trim());
        }
        if let Some(outcome) = arguments.busy_day.map(run_day).or(arguments.backfill.map(run_backfill)) {
            println!("{}", outcome.map_err(|error| error.to_string())?);
            return Ok(true);
        }
        if arguments.trials {
            return Ok(try_mutations(arguments.mutation));
        }
        let is_one = arguments.seeds == 1 && arguments.campaign().is_none();
        if is_one { run_one(&arguments, &plans) } else { Ok(run_many(&arguments, &plans)) }
    });
    let memory_mb = memory_mb();
    println!("peak memory: {memory_mb} MB");
    match held {
        Ok(true) if memory_mb > MEMORY_MB_MAX => {
            println!("peak memory exceeds the limit of {MEMORY_MB_MAX} MB per run");
            ExitCode::FAILURE
        }
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("tessera-simnet: {why}");
            ExitCode::FAILURE
        }
    }
}

/// The most that this process has held so far, by Linux; 0 elsewhere.
fn memory_mb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let most = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB")?.parse().ok());
    most.map_or(0, |kb: u64| kb / 1024)
}

/// Whether the checks find every fault that is put into the world; an instrument that finds nothing proves nothing.
fn try_mutations(only: Option<Mutation>) -> bool {
    let trials = TRIALS.into_iter().filter(|(mutation, ..)| only.is_none_or(|only| only == *mutation));
    let found = trials.map(|(mutation, plan, promise)| {
        let name = mutation.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned());
        match find_breach(mutation, plan, promise) {
            Some(seed) => {
                println!("{name}: found in seed {seed}, violates {promise}");
                true
            }
            None => {
                println!("{name}: NOT FOUND within {SEEDS_MAX} seeds");
                false
            }
        }
    });
    found.filter(|found| !found).count() == 0
}

/// Returns whether every promise held.
fn run_one(arguments: &Arguments, plans: &Plans) -> Result<bool, String> {
    let ran = Ran::of(arguments, plans, arguments.seed);
    if !arguments.quiet {
        ran.report.record.story.iter().for_each(|line| println!("{line}"));
        let counters = ran.report.record.counters.iter().map(|(name, count)| format!("{count} {name}"));
        println!("covered: {}", counters.collect::<Vec<_>>().join(", "));
        println!("{}", ran.report.measured);
    }
    println!("{}", ran.lines);
    // What breaks a promise ends there, and shows no more.
    let missing = plans.missing(|name| !ran.held || ran.report.record.counters.contains_key(name));
    missing.iter().for_each(|name| println!("NOT COVERED, but required by the scenario: {name}"));
    let shortest = (!ran.report.passed()).then(|| tell_shortest(arguments, ran.report.clone()));
    if let Some(file) = &arguments.report {
        let about = plans.scenario.as_ref().map(|scenario| scenario.about.trim());
        let command = arguments.command(arguments.seed);
        let page = Page { report: &ran.report, shortest: shortest.as_ref(), about, command: &command };
        std::fs::write(file, page.to_string()).map_err(|error| format!("{}: {error}", file.display()))?;
        println!("report written to {}", file.display());
    }
    if let Some(file) = &arguments.history {
        export::write(&ran.report.asked, file).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    Ok(ran.held && missing.is_empty())
}

/// Returns whether every promise held in each, and a long campaign met all that it should.
fn run_many(arguments: &Arguments, plans: &Plans) -> bool {
    let until = arguments.campaign().map(|time| Instant::now() + time);
    let goes_on = |begun| until.map_or(begun < arguments.seeds, |until| Instant::now() < until);
    // A panic in here is the simulator's own, and says where on standard error.
    let job = |seed| {
        catch_unwind(AssertUnwindSafe(|| {
            let Ran { report, lines, held } = Ran::of(arguments, plans, seed);
            (lines, report.record.counters, held)
        }))
    };
    let (mut coverage, mut failed, mut panicked) = (Coverage::default(), Vec::new(), Vec::new());
    let threads = available_parallelism().map_or(1, usize::from);
    in_order(arguments.seed, threads, goes_on, job, |seed, ran| match ran {
        Ok((lines, counters, held)) => {
            println!("{lines}");
            coverage.add(&counters);
            failed.extend((!held).then_some(seed));
        }
        Err(_) => {
            println!("seed {seed}: THE SIMULATOR PANICKED\n  to replay it: {}", arguments.command(seed));
            panicked.push(seed);
        }
    });
    println!("{coverage}");
    for seed in failed.iter().take(STORIES_MAX) {
        let again = arguments.runner()(&plans.of(*seed));
        if !again.passed() {
            println!("seed {seed}:");
            tell_shortest(arguments, again);
        }
    }
    let mut missing = plans.missing(|name| coverage.has_met(name) || !failed.is_empty());
    if arguments.is_swarm() && plans.can_meet_all() {
        match coverage.is_long() {
            true => {
                let of_services =
                    SERVICE_BRANCHES.into_iter().filter(|name| !arguments.capacity && !coverage.has_met(name));
                missing.extend(coverage.missing().into_iter().chain(of_services).map(str::to_owned));
            }
            false => println!("coverage is only checked with {SEEDS_THAT_MEET_ALL} or more seeds"),
        }
    }
    missing.iter().for_each(|name| println!("NOT COVERED, but required for these seeds: {name}"));
    failed.extend(panicked);
    println!("{} seeds failed {failed:?}", failed.len());
    failed.is_empty() && missing.is_empty()
}

/// A seed that was run, and what is printed of it in any case.
struct Ran {
    report: Report,
    lines: String,
    held: bool,
}

impl Ran {
    fn of(arguments: &Arguments, plans: &Plans, seed: u64) -> Self {
        let plan = plans.of(seed);
        let begun = Instant::now();
        let report = arguments.runner()(&plan);
        let mut lines = verdict(&report, begun.elapsed());
        let differs = arguments.twice && arguments.runner()(&plan) != report;
        if differs {
            lines += "\n  the second run differs: the simulation is not deterministic";
        }
        let held = report.passed() && !differs;
        if !held {
            report.record.breaches.iter().for_each(|breach| lines += &format!("\n  {breach}"));
            lines += &format!("\n  to replay it: {}", arguments.command(seed));
        }
        Self { report, lines, held }
    }
}

fn verdict(report: &Report, took: Duration) -> String {
    let verdict = if report.passed() { "all guarantees held" } else { "BROKEN" };
    let seconds = report.simulated_ms as f64 / 1000.0;
    format!(
        "seed {}: {verdict} in {seconds:.1} simulated seconds ({:.0} times real time), {} events, event hash {}",
        report.plan.seed,
        seconds / took.as_secs_f64().max(0.001),
        report.record.events,
        report.record.hash
    )
}

fn tell_shortest(arguments: &Arguments, failed: Report) -> Report {
    let faults = failed.plan.faults.len();
    let shortest = shrink_with(failed, arguments.runner());
    println!("  shortest failing trace, with {} of {faults} faults:", shortest.plan.faults.len());
    shortest.record.story.iter().for_each(|line| println!("  {line}"));
    shortest
}
