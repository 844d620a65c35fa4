//! What a rehearsal has observed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::Instant;

use serde_json::Value;

use super::driver::Host;
use super::lock;
use super::turnaround::Turnaround;

const PROGRESS_SECONDS: f64 = 20.0;

/// The kinds of answer, and requests that could not be carried out as the manual says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    History,
    Offer,
    Pixels,
    Report,
    Worklist,
    Alert,
    Figure,
    Oversight,
    Access,
    Expiry,
    Storage,
    Research,
    FollowUp,
    Request,
}

#[derive(Default)]
pub struct Latencies {
    pub milliseconds: Vec<f64>,
    pub failed: usize,
    /// These are neither timed nor counted as failed.
    pub in_outages: usize,
}

/// How a question came to an acceptable answer, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// The first answer was the true one.
    Exact,
    /// An answer said what it lacked, and none was wrong.
    Excused,
    /// An answer was wrong, or a request failed, before the question was asked again.
    Late,
}

/// The number of questions with each grade.
#[derive(Default)]
pub struct Tally {
    pub exact: usize,
    pub excused: usize,
    pub late: usize,
}

/// A node's use of the machine.
#[derive(Clone, Copy, Default)]
pub struct Usage {
    /// Since the rehearsal began, over all of the node's processes.
    pub cpu_seconds: f64,
    pub memory_mb: f64,
    pub disk_mb: f64,
}

#[derive(Clone, Copy, Default)]
pub struct Sample {
    pub second: f64,
    pub nodes: [Usage; Host::ALL.len()],
}

/// Times are seconds since the nodes were set up.
#[derive(Default)]
pub struct Report {
    /// The first difference of each subject.
    pub differences: BTreeMap<(Kind, String), Vec<String>>,
    pub answers: BTreeMap<Kind, Tally>,
    /// Each planted fault, and the difference by which it was caught; empty if it was missed.
    pub planted: Vec<(Kind, &'static str, Vec<String>)>,
    pub(super) arguments: String,
    pub(super) figures: Vec<[String; 2]>,
    /// By whether they are of a comparison, and by request.
    pub(super) latencies: BTreeMap<(bool, String), Latencies>,
    pub(super) samples: Vec<Sample>,
    /// How many of the backlog's studies the regulator counted at each time.
    pub(super) backfill: Vec<(f64, f64)>,
    pub(super) timeline: Vec<(f64, String)>,
    pub(super) outages: Vec<(f64, f64)>,
}

impl Report {
    pub fn has_passed(&self) -> bool {
        self.differences.is_empty() && self.planted.iter().all(|(_, _, caught)| !caught.is_empty())
    }
}

pub struct Journal {
    began: Instant,
    report: Mutex<Report>,
    /// When a doctor's console first showed a case's critical finding, by account and case.
    pub shown: Mutex<BTreeMap<(String, String), Instant>>,
    /// What each console last read from a route.
    pub screens: Mutex<BTreeMap<(String, &'static str), Value>>,
    pub turnaround: Mutex<Turnaround>,
    is_comparing: AtomicBool,
    /// The second of the last line of progress.
    progressed: Mutex<f64>,
}

impl Journal {
    pub fn new() -> Journal {
        let (report, shown, screens, turnaround, is_comparing, progressed) = Default::default();
        Journal { began: Instant::now(), report, shown, screens, turnaround, is_comparing, progressed }
    }

    /// A comparison asks as fast as it can, so its latencies are kept apart from the day's.
    pub fn set_comparing(&self, is_comparing: bool) {
        self.is_comparing.store(is_comparing, Ordering::Relaxed);
    }

    pub fn report(&self) -> MutexGuard<'_, Report> {
        lock(&self.report)
    }

    pub fn second(&self) -> f64 {
        self.began.elapsed().as_secs_f64()
    }

    pub fn note(&self, what: &str) {
        println!("{:>6.0} s  {what}", self.second());
        self.report().timeline.push((self.second(), what.to_owned()));
    }

    /// Prints the line, unless another was printed recently.
    pub fn progress(&self, line: impl FnOnce() -> String) {
        let (mut last, now) = (lock(&self.progressed), self.second());
        if now - *last >= PROGRESS_SECONDS {
            *last = now;
            let backlog = self.report().backfill.last().map_or(0.0, |(_, studies)| *studies);
            println!("{now:>6.0} s    [{backlog} of the backlog registered] {:.400}", line());
        }
    }

    pub fn figure(&self, name: &str, value: String) {
        println!("          {name}: {value}");
        self.report().figures.push([name.to_owned(), value]);
    }

    pub fn count(&self, kind: Kind, grade: Grade) {
        let mut report = self.report();
        let tally = report.answers.entry(kind).or_default();
        match grade {
            Grade::Exact => tally.exact += 1,
            Grade::Excused => tally.excused += 1,
            Grade::Late => tally.late += 1,
        }
    }

    pub fn differ(&self, kind: Kind, subject: &str, lines: Vec<String>) {
        self.report().differences.entry((kind, subject.to_owned())).or_insert_with(|| {
            println!("{:>6.0} s  DIFFERENCE {kind:?}, {subject}: {:.3000}", self.second(), lines.join("; "));
            lines
        });
    }

    pub fn begin_outage(&self, what: &str) {
        self.note(what);
        self.report().outages.push((self.second(), f64::INFINITY));
    }

    pub fn end_outage(&self) {
        self.report().outages.last_mut().expect("an outage").1 = self.second();
    }

    pub fn had_outage_since(&self, time: Instant) -> bool {
        self.report().outages.last().is_some_and(|(_, end)| *end >= (time - self.began).as_secs_f64())
    }

    pub fn time(&self, name: &str, began: Instant, has_succeeded: bool) {
        self.time_between(name, began, has_succeeded.then(Instant::now));
    }

    pub fn time_between(&self, name: &str, began: Instant, succeeded: Option<Instant>) {
        let (had_outage, mut report) = (self.had_outage_since(began), self.report());
        let latencies =
            report.latencies.entry((self.is_comparing.load(Ordering::Relaxed), name.to_owned())).or_default();
        match succeeded {
            _ if had_outage => latencies.in_outages += 1,
            Some(end) => latencies.milliseconds.push((end - began).as_secs_f64() * 1e3),
            None => latencies.failed += 1,
        }
    }
}
