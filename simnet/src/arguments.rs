//! What people write on the command line, and what it means: a plan for each seed.
//!
//! [`Arguments::command`] is the way back: the line that runs one seed of the same again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use tessera_simnet::drill::Drill;
use tessera_simnet::mutation::Mutation;
use tessera_simnet::network::{Line, Lines};
use tessera_simnet::plan::{Plan, Size};
use tessera_simnet::scenario::{Scenario, Span, size};
use tessera_simnet::world::{Report, run, run_capacity, run_drill};

/// Hospitals that follow, where nothing else is said.
const MEMBERS: u16 = 4;

/// Runs a federation's production code with simulated time, network and disks.
#[derive(Parser)]
#[command(version)]
pub struct Arguments {
    /// Random seed; the same seed reproduces the run exactly.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Number of consecutive seeds to run, starting at --seed, on all processors.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// Run seeds on all processors for this long, for example 90s, 30m, 8h.
    #[arg(long, value_name = "TIME", conflicts_with = "seeds")]
    campaign: Option<Span>,
    /// Number of core hospitals: 1, 3, 4 or 7.
    #[arg(long, default_value_t = 4)]
    core: u16,
    /// Total number of hospitals, including the core [default: the core plus 4 members].
    #[arg(long)]
    sites: Option<u16>,
    /// Number of member hospitals outside the core; an alternative to --sites.
    #[arg(long, conflicts_with = "sites")]
    members: Option<u16>,
    /// Simulated hours during which faults are injected.
    #[arg(long, default_value_t = 0)]
    hours: u64,
    /// Simulated minutes, added to --hours [default: 1 without --hours].
    #[arg(long)]
    minutes: Option<u64>,
    /// Faults to inject.
    #[arg(long, value_enum, default_value_t = Faults::Swarm)]
    faults: Faults,
    /// Profile for all network links [default: chosen by the seed].
    #[arg(long, value_enum)]
    lines: Option<Profile>,
    /// Run a scenario file, which sets the sizes, times and faults (examples are in simnet/scenarios).
    #[arg(long, value_name = "FILE", conflicts_with_all = ["core", "sites", "members", "hours", "minutes", "faults", "lines"])]
    scenario: Option<PathBuf>,
    /// Run each seed twice and compare the event hashes.
    #[arg(long)]
    pub twice: bool,
    /// Replace the site services with a load generator, to measure the ledger with hundreds of sites.
    #[arg(long)]
    pub capacity: bool,
    /// Inject a deliberate bug that the checks must detect.
    #[arg(long, value_enum)]
    pub mutation: Option<Mutation>,
    /// Inject each mutation in turn, or only the one that --mutation names, and report how many seeds it takes to detect it.
    #[arg(long, conflicts_with_all = ["seeds", "campaign", "scenario"])]
    pub trials: bool,
    /// Run a large hospital's day in the federation's tenth year, with load and lookup budget divided by SCALE.
    #[arg(long, value_name = "SCALE", exclusive = true)]
    pub busy_day: Option<u32>,
    /// Run an approved backfill of a million studies, with load and lookup budget divided by SCALE.
    #[arg(long, value_name = "SCALE", exclusive = true)]
    pub backfill: Option<u32>,
    /// Write a self-contained HTML report for a single seed.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "campaign"])]
    pub report: Option<PathBuf>,
    /// Write the hospitals' requests to the core and its responses as JSON lines for Porcupine.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "campaign"])]
    pub history: Option<PathBuf>,
    /// Print only one line per seed, as when running several seeds.
    #[arg(long)]
    pub quiet: bool,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Faults {
    /// A random subset of all faults for each seed.
    Swarm,
    /// Three core nodes and a member; one crash between write and sync, one partition.
    FirstPage,
    /// The same federation as first-page, with failed syncs and full disks.
    FailingDisks,
    /// A holder is cut off with an old consent, and its clock is set back.
    CutOffHolder,
    /// Two of four core nodes are Byzantine.
    LyingCore,
    /// Members are restored from old backups.
    OldCopies,
    /// Like first-page, under load over high-latency links.
    WideArea,
    /// The core reboots with a false time, which is corrected or rewound; eight seeds cover the variants.
    FalseTime,
    /// A site moves or retires under partitions and crashes; sixteen seeds cover the variants.
    SiteMove,
    /// Readers drop the evidence that its holder has pinned, under partitions and crashes.
    PinnedEvidence,
    /// No faults.
    None,
}

/// Lines between hospitals.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Profile {
    /// Metropolitan fibre.
    Fibre,
    /// Leased lines of 10 Mbit/s.
    County,
    /// A core on leased lines, and all other hospitals on satellite links.
    Satellite,
}

impl Profile {
    const fn lines(self) -> Lines {
        let (core, members) = match self {
            Self::Fibre => (Line::FIBRE, Line::FIBRE),
            Self::County => (Line::COUNTY, Line::COUNTY),
            Self::Satellite => (Line::COUNTY, Line::SATELLITE),
        };
        Lines { core, members, others: BTreeMap::new() }
    }
}

/// A plan for each seed.
pub struct Plans {
    pub scenario: Option<Scenario>,
    size: Size,
    minutes: u64,
    faults: Faults,
    lines: Option<Profile>,
    mutation: Option<Mutation>,
}

impl Arguments {
    /// The function that runs a plan.
    pub fn runner(&self) -> fn(&Plan) -> Report {
        match self.faults {
            Faults::FalseTime => |plan| run_drill(Drill::FalseTime, plan),
            Faults::SiteMove => |plan| run_drill(Drill::SiteMove, plan),
            Faults::PinnedEvidence => |plan| run_drill(Drill::PinnedEvidence, plan),
            _ if self.capacity => run_capacity,
            _ => run,
        }
    }

    /// Reads the scenario; says why when there can be no run.
    pub fn plans(&self) -> Result<Plans, String> {
        let members = match self.sites {
            Some(sites) => sites.checked_sub(self.core).ok_or(format!("--sites {sites} is less than the core size"))?,
            None => self.members.unwrap_or(MEMBERS),
        };
        let size = size(self.core, members).map_err(|error| error.to_string())?;
        Ok(Plans {
            scenario: self.read_scenario()?,
            size,
            minutes: self.minutes(),
            faults: self.faults,
            lines: self.lines,
            mutation: self.mutation,
        })
    }

    fn read_scenario(&self) -> Result<Option<Scenario>, String> {
        let Some(file) = &self.scenario else { return Ok(None) };
        let named = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
        let text = std::fs::read_to_string(file).map_err(|error| named(&error))?;
        Scenario::parse(&text).map(Some).map_err(|error| named(&error))
    }

    fn minutes(&self) -> u64 {
        let minutes = self.minutes.unwrap_or(if self.hours == 0 { 1 } else { 0 });
        self.hours.saturating_mul(60).saturating_add(minutes)
    }

    pub fn campaign(&self) -> Option<Duration> {
        self.campaign.map(Span::duration)
    }

    /// Whether the seeds draw from all kinds of faults.
    pub fn is_swarm(&self) -> bool {
        self.scenario.is_none() && self.faults == Faults::Swarm
    }

    /// What to type to run this seed again.
    pub fn command(&self, seed: u64) -> String {
        let mut words = vec![format!("cargo run --locked -p tessera-simnet -- --seed {seed}")];
        match (&self.scenario, self.faults.to_possible_value()) {
            (Some(file), _) => words.push(format!("--scenario {}", file.display())),
            (None, faults) => {
                let sites = self.sites.unwrap_or(self.core + self.members.unwrap_or(MEMBERS));
                words.push(format!("--core {} --sites {sites} --minutes {}", self.core, self.minutes()));
                words.extend(faults.map(|faults| format!("--faults {}", faults.get_name())));
                let lines = self.lines.and_then(|lines| lines.to_possible_value());
                words.extend(lines.map(|lines| format!("--lines {}", lines.get_name())));
            }
        }
        let mutation = self.mutation.and_then(|mutation| mutation.to_possible_value());
        words.extend(mutation.map(|mutation| format!("--mutation {}", mutation.get_name())));
        words.extend(self.capacity.then(|| "--capacity".to_owned()));
        words.join(" ")
    }
}

impl Plans {
    /// Whether a swarm can meet every fault here: that takes a core which withstands a liar, and some that follow.
    pub const fn can_meet_all(&self) -> bool {
        self.size.core >= 4 && self.size.members >= 2
    }

    /// What runs that met all this have not shown, though the scenario, if there is one, is about it.
    pub fn missing(&self, met: impl Fn(&str) -> bool) -> BTreeSet<String> {
        self.scenario.as_ref().map_or_else(BTreeSet::new, |scenario| scenario.missing(met))
    }

    pub fn of(&self, seed: u64) -> Plan {
        let swarm = || Plan::swarm(seed, self.size, self.minutes);
        let plan = match (&self.scenario, self.faults) {
            (Some(scenario), _) => scenario.plan(seed),
            (None, Faults::Swarm) => swarm(),
            (None, Faults::FirstPage) => Plan::first_page(seed),
            (None, Faults::FailingDisks) => Plan::failing_disks(seed),
            (None, Faults::CutOffHolder) => Plan::cut_off_holder(seed),
            (None, Faults::LyingCore) => Plan::lying_core(seed),
            (None, Faults::OldCopies) => Plan::old_copies(seed),
            (None, Faults::WideArea) => Plan::wide_area(seed),
            (None, Faults::FalseTime) => Drill::FalseTime.plan(seed),
            (None, Faults::SiteMove) => Drill::SiteMove.plan(seed),
            (None, Faults::PinnedEvidence) => Drill::PinnedEvidence.plan(seed),
            (None, Faults::None) => Plan { faults: Vec::new(), ..swarm() },
        };
        let lines = self.lines.map_or(plan.lines, Profile::lines);
        Plan { mutation: self.mutation, lines, ..plan }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(words: &str, seed: u64) -> Result<Plan, String> {
        let arguments = Arguments::try_parse_from(words.split(' ')).map_err(|error| error.to_string())?;
        arguments.plans().map(|plans| plans.of(seed))
    }

    #[test]
    fn sites_are_all_hospitals_and_times_add_up() {
        let members = |words, expected| {
            let size = plan(words, 1).expect(words).size;
            assert_eq!(size.members, expected, "{words}");
        };
        members("simnet", 4);
        members("simnet --core 7", 4);
        members("simnet --core 7 --sites 200", 193);
        members("simnet --core 7 --sites 7", 0);
        members("simnet --members 30", 30);
        for (words, minutes) in [("simnet", 1), ("simnet --hours 24", 1440), ("simnet --hours 1 --minutes 5", 65)] {
            assert_eq!(plan(words, 3), Ok(Plan::swarm(3, Size { core: 4, members: 4 }, minutes)), "{words}");
        }
    }

    #[test]
    fn what_cannot_be_is_refused_with_a_reason() {
        for (words, why) in [
            ("simnet --core 7 --sites 5", "less than the core size"),
            ("simnet --core 5", "a core must have 1, 3, 4 or 7 hospitals"),
            ("simnet --members 65535", "65539 hospitals"),
            ("simnet --seeds 0", "0 is not in 1.."),
            ("simnet --campaign 30", "write 1500ms, 20s, 3m or 1h"),
            ("simnet --campaign 30m --seeds 4", "cannot be used with"),
            ("simnet --report a.html --seeds 4", "cannot be used with"),
            ("simnet --scenario no-such-file", "no-such-file"),
        ] {
            let refused = plan(words, 1).expect_err(why);
            assert!(refused.contains(why), "{words}: {refused}");
        }
    }

    #[test]
    fn the_command_runs_the_same_again() {
        for words in [
            "simnet",
            "simnet --campaign 3m --core 3 --sites 9 --hours 2",
            "simnet --seeds 8 --members 2 --minutes 3 --mutation sign-before-guard",
            "simnet --faults wide-area",
            "simnet --sites 30 --hours 2 --faults none --lines satellite",
            "simnet --scenario scenarios/satellite.toml",
        ] {
            let arguments = Arguments::try_parse_from(words.split(' ')).expect(words);
            let command = arguments.command(31);
            let (_, again) = command.split_once("-- ").expect("options after cargo's own");
            assert!(again.starts_with("--seed 31 "), "{again}");
            assert_eq!(plan(&format!("simnet {again}"), 31), plan(words, 31), "{command}");
        }
    }
}
