//! Many seeds: run at once, told in their order, and counted: which faults, pairs of faults and branches they met.
//!
//! A campaign that never met what it should have met proves nothing about it. So whoever adds a fault or a branch that
//! the faults are there for names it here, and a campaign that was long enough fails until it is met. Not here: how long
//! a campaign lasts, and what a seed does ([`crate::plan`]).

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, mpsc};
use std::thread;

use crate::plan::kinds;
use crate::runtime::lock;

/// Seeds after which a swarm must have met all that it should.
pub const SEEDS_THAT_MEET_ALL: u64 = 200;

/// What the faults and the people are there for, as the journal counts it. A tenth of the seeds or more met each when it was
/// put here, so that no campaign of [`SEEDS_THAT_MEET_ALL`] misses one by chance.
const BRANCHES: [&str; 25] = [
    "crash between write and sync",
    "crash without unsynced write",
    "packet lost",
    "packet repeated",
    "nobody there",
    "late answer",
    "refused for want of room",
    "new epoch",
    "read while others are cut off",
    "examination sent again",
    "Raft log shortened",
    "images fetched",
    "retrieval resumed",
    "refused what nobody allowed",
    "refused after it was taken back",
    "taken back before the images were there",
    "lie: old checkpoint dated anew",
    "lie: replayed request",
    "liar convicted",
    "ledger taken as a whole",
    "examination erased",
    "link taken back",
    "evaluation refused: budget",
    "past replayed",
    "member resumed",
];

/// The same for the site services, which a capacity run does not have.
pub const SERVICE_BRANCHES: [&str; 46] = [
    "study corrected",
    "working copy closed",
    "fetch refused by the requester",
    "policy approved",
    "opened by an encounter",
    "refused in an encounter",
    "opened by break-glass",
    "break-glass at a holder that is cut off",
    "break-glass over budget",
    "break-glass reviewed",
    "copy open to a device",
    "limited copy closed to a device",
    "film opened",
    "revoked film refused",
    "locked film refused",
    "study accepted after viewing",
    "acceptance reported",
    "examination repeated",
    "decided while cut off",
    "decision submitted again",
    "decision retried after a crash",
    "decision refused",
    "second decision refused",
    "accepted study withdrawn",
    "accepted study revised",
    "finding rectified",
    "assignment declined",
    "assignment cancelled",
    "message delivered again",
    "opened by an assignment",
    "refused outside the assignment",
    "refused after the assignment",
    "reading declined",
    "report audited",
    "opinion given",
    "critical finding acknowledged",
    "signed report received",
    "report received while cut off",
    "queued transfer completed",
    "harvested study pinned",
    "PACS request failed",
    "retrieval refused: stale",
    "merge undone",
    "wrong copy open to a device",
    "wrong film closed",
    "granted by phone",
];

/// Counters of faults begin with this.
const FAULT: &str = "fault: ";

/// Runs `job` on `threads` for the seeds from `first` on, as long as `goes_on` says so of the number that were begun.
/// `told` gets the results in the order of the seeds.
pub fn in_order<T: Send>(
    first: u64,
    threads: usize,
    goes_on: impl Fn(u64) -> bool + Sync,
    job: impl Fn(u64) -> T + Sync,
    mut told: impl FnMut(u64, T),
) {
    let begun = Mutex::new(0);
    let next = || {
        // One lock for both, so that no seed is left out between two others.
        let mut begun = lock(&begun);
        let number = goes_on(*begun).then_some(*begun)?;
        *begun += 1;
        Some(first + number)
    };
    let (results, arrived) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..threads {
            let (results, next, job) = (results.clone(), &next, &job);
            scope.spawn(move || {
                while let Some(seed) = next() {
                    results.send((seed, job(seed))).expect("results are awaited until all threads are done");
                }
            });
        }
        drop(results);
        let (mut waiting, mut due) = (BTreeMap::new(), first);
        for (seed, result) in arrived {
            waiting.insert(seed, result);
            while let Some(result) = waiting.remove(&due) {
                told(due, result);
                due += 1;
            }
        }
    });
}

/// In how many seeds something was met.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    seeds: u64,
    met: BTreeMap<&'static str, u64>,
    /// Two kinds of faults in one seed, the first in order first.
    pairs: BTreeMap<(&'static str, &'static str), u64>,
}

impl Coverage {
    /// Counts what the journal of one seed counted.
    pub fn add(&mut self, counters: &BTreeMap<&'static str, u64>) {
        self.seeds += 1;
        counters.keys().for_each(|name| *self.met.entry(name).or_default() += 1);
        let faults: Vec<&str> = counters.keys().copied().filter(|name| name.starts_with(FAULT)).collect();
        for (at, one) in faults.iter().enumerate() {
            faults[at + 1..].iter().for_each(|other| *self.pairs.entry((one, other)).or_default() += 1);
        }
    }

    /// Whether there were so many seeds that a swarm must have met all.
    pub fn is_long(&self) -> bool {
        self.seeds >= SEEDS_THAT_MEET_ALL
    }

    /// What a swarm should meet and no seed did.
    pub fn missing(&self) -> Vec<&'static str> {
        kinds().map(|kind| kind.name).chain(BRANCHES).filter(|name| !self.has_met(name)).collect()
    }

    pub fn has_met(&self, name: &str) -> bool {
        self.met.contains_key(name)
    }

    fn pair(&self, one: &'static str, other: &'static str) -> u64 {
        let count = |pair| self.pairs.get(&pair).copied().unwrap_or_default();
        if one == other {
            self.met.get(one).copied().unwrap_or_default()
        } else {
            count((one, other)) + count((other, one))
        }
    }
}

/// A triangle for faults and their pairs, then the pairs that never met, then everything else by name.
impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults: Vec<&'static str> = kinds().map(|kind| kind.name).collect();
        let short = |name: &'static str| name.trim_start_matches(FAULT);
        writeln!(
            f,
            "seeds (of {}) that covered each fault and each pair of faults (columns are fault numbers):",
            self.seeds
        )?;
        let numbers: String = (1..=faults.len()).map(|number| format!("{number:>6}")).collect();
        writeln!(f, "{:27}{numbers}", "")?;
        for (at, fault) in faults.iter().enumerate() {
            let counts = faults[..=at].iter().map(|other| format!("{:>6}", self.pair(fault, other)));
            writeln!(f, "{:>2} {:24}{}", at + 1, short(fault), counts.collect::<String>())?;
        }
        let pairs =
            faults.iter().enumerate().flat_map(|(at, one)| faults[at + 1..].iter().map(move |other| (one, other)));
        let met = |fault| self.pair(fault, fault) > 0;
        let never = pairs.filter(|(one, other)| met(one) && met(other) && self.pair(one, other) == 0);
        let never: Vec<String> = never.map(|(one, other)| format!("{} with {}", short(one), short(other))).collect();
        let never = if never.is_empty() { "none".into() } else { never.join(", ") };
        writeln!(f, "covered, but never together: {never}")?;
        let others = self.met.iter().filter(|(name, _)| !name.starts_with(FAULT));
        let others: Vec<String> = others.map(|(name, seeds)| format!("{name} {seeds}")).collect();
        write!(f, "seeds per event: {}", others.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Condvar;

    use super::*;

    fn coverage(seeds: &[&[&'static str]]) -> Coverage {
        let mut coverage = Coverage::default();
        for names in seeds {
            coverage.add(&names.iter().map(|name| (*name, 3)).collect());
        }
        coverage
    }

    #[test]
    fn seeds_are_counted_and_not_how_often_they_met_something() {
        let (freeze, full, cut) = ("fault: freeze", "fault: full disk", "fault: partition");
        let coverage = coverage(&[&[freeze, full, "packet lost"], &[full, freeze], &[full, cut]]);
        assert_eq!(coverage.pair(full, full), 3);
        assert_eq!((coverage.pair(freeze, full), coverage.pair(full, freeze)), (2, 2));
        assert_eq!((coverage.pair(freeze, cut), coverage.pair(cut, full)), (0, 1));
        let text = coverage.to_string();
        let never = text.lines().find(|line| line.starts_with("covered, but never together")).expect("a line");
        assert!(never.contains("freeze with partition") && !never.contains("freeze with full disk"), "{never}");
        assert!(text.ends_with("seeds per event: packet lost 1"), "{text}");
    }

    #[test]
    fn what_was_never_met_is_named() {
        let all: Vec<&'static str> = kinds().map(|kind| kind.name).chain(BRANCHES).collect();
        assert_eq!(coverage(&[&all]).missing(), [""; 0]);
        assert_eq!(coverage(&[&all[1..], &all[2..]]).missing(), [all[0]]);
        assert_eq!(coverage(&[]).missing(), all);
        let seeds = vec![&all[..]; SEEDS_THAT_MEET_ALL as usize];
        assert!(coverage(&seeds).is_long() && !coverage(&seeds[1..]).is_long());
    }

    /// The first seed ends last, and is told first.
    #[test]
    fn results_are_told_in_the_order_of_the_seeds() {
        let (others, all_done) = (Mutex::new(0), Condvar::new());
        let job = |seed: u64| {
            let mut others = lock(&others);
            if seed == 7 {
                drop(all_done.wait_while(others, |others| *others < 4).expect("no thread panics"));
            } else {
                *others += 1;
                all_done.notify_all();
            }
            seed * 10
        };
        let mut told = Vec::new();
        in_order(7, 2, |begun| begun < 5, job, |seed, result| told.push((seed, result)));
        assert_eq!(told, [(7, 70), (8, 80), (9, 90), (10, 100), (11, 110)]);
    }
}
