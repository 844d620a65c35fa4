//! A run as people look at it: what was wrong with whom and when, how far each node had come, what else happened.
//!
//! The world tells it of faults and shows it the nodes at a fixed pace; whoever decides something that people should see
//! tells it with [`Timeline::point`]. [`crate::page`] draws it. It has no part in the event hash: it takes times and
//! draws nothing from any random stream.
//!
//! Bounded however long a run lasts. When there are too many samples, two become one that keeps the greater age, and the
//! pace halves; points of one kind are counted together in pairs; of troubles the shortest pauses between two are
//! forgotten. So what was bad stays visible, only its time gets coarser.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use crate::network::Host;
use crate::runtime::lock;

/// Time between two samples at the beginning.
const PACE_MS: u64 = 250;
/// Samples kept, an even number.
const SAMPLES_MAX: usize = 1_024;
const POINTS_MAX: usize = 20_000;
/// Periods of trouble kept over all hosts.
const PERIODS_MAX: usize = 400_000;

/// What can be wrong for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trouble {
    /// Without power.
    Down,
    /// Its process is stopped and does not know it.
    Stopped,
    /// It and others do not reach each other.
    CutOff,
    /// What it says does not reach the others.
    NotHeard,
    /// Only those reach it to whom it writes.
    OnlyDials,
    /// It and one other do not reach each other.
    LineCut,
    /// Nobody takes its connections until it is resumed.
    Suspended,
    DiskFails,
    DiskFull,
    DiskSlow,
    ClockWrong,
    ClockDrifts,
    /// It says what is not so.
    Lies,
    /// It sends more than anybody can answer.
    Floods,
    /// Its software makes something else of the ledger.
    Errs,
    /// Lines lose and repeat more than they do by themselves.
    BadLines,
}

impl Trouble {
    /// Whether it is over only when as many have ended as began; others are there or not.
    const fn adds_up(self) -> bool {
        matches!(self, Self::CutOff | Self::NotHeard | Self::OnlyDials | Self::LineCut | Self::ClockWrong)
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Down => "power loss",
            Self::Stopped => "stopped",
            Self::CutOff => "cut off",
            Self::NotHeard => "outbound traffic lost",
            Self::OnlyDials => "outbound connections only",
            Self::LineCut => "one link down",
            Self::Suspended => "suspended",
            Self::DiskFails => "disk failure",
            Self::DiskFull => "disk full",
            Self::DiskSlow => "disk slow",
            Self::ClockWrong => "clock wrong",
            Self::ClockDrifts => "clock drifts",
            Self::Lies => "lies",
            Self::Floods => "flooding peers",
            Self::Errs => "software fault",
            Self::BadLines => "unreliable links",
        })
    }
}

/// From when to when, milliseconds since the beginning; without an end it lasted as long as the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub from_ms: u64,
    pub to_ms: Option<u64>,
}

/// How far a running node had come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    pub entries: u32,
    /// Since its newest certificate was signed; none before it has one.
    pub age_ms: Option<u32>,
}

/// All nodes at one time, by their hosts from 1 on; none where no process ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    pub at_ms: u64,
    pub nodes: Vec<Option<Standing>>,
}

/// What happens at a point in time and is shown as a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PointKind {
    DisclosureAllowed,
    DisclosureRefused,
}

/// The first of `count` events of its kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    pub at_ms: u64,
    pub host: Host,
    pub kind: PointKind,
    pub text: String,
    pub count: u64,
}

/// What is left when a run is over.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recording {
    /// Without a host it concerns the lines of all.
    pub troubles: BTreeMap<(Trouble, Option<Host>), Vec<Period>>,
    pub samples: Vec<Sample>,
    pub points: Vec<Point>,
}

/// Clones write to the same recording.
#[derive(Clone, Default)]
pub struct Timeline(Arc<Mutex<Tracks>>);

#[derive(Default)]
struct Tracks {
    recording: Recording,
    /// How many of the same are going on.
    open: BTreeMap<(Trouble, Option<Host>), u32>,
    periods: usize,
    /// Pauses up to this are forgotten.
    pause_ms_max: u64,
    /// How often the pace was halved.
    halved: u32,
}

impl Timeline {
    pub fn begins(&self, at_ms: u64, trouble: Trouble, host: Option<Host>) {
        lock(&self.0).begins(at_ms, trouble, host);
    }

    pub fn ends(&self, at_ms: u64, trouble: Trouble, host: Option<Host>) {
        lock(&self.0).ends(at_ms, trouble, host);
    }

    /// The process of this host is gone, and with it what was wrong with it.
    pub fn goes_down(&self, at_ms: u64, host: Host) {
        self.starts(at_ms, host);
        self.begins(at_ms, Trouble::Down, Some(host));
    }

    /// A new process runs on this host.
    pub fn starts(&self, at_ms: u64, host: Host) {
        for trouble in [Trouble::Down, Trouble::Stopped, Trouble::DiskFails] {
            self.ends(at_ms, trouble, Some(host));
        }
    }

    /// When the nodes are looked at next.
    pub fn next_sample_ms(&self) -> u64 {
        let tracks = lock(&self.0);
        let pace_ms = PACE_MS << tracks.halved;
        tracks.recording.samples.last().map_or(pace_ms, |last| (last.at_ms / pace_ms + 1) * pace_ms)
    }

    pub fn sample(&self, sample: Sample) {
        let mut tracks = lock(&self.0);
        tracks.recording.samples.push(sample);
        if tracks.recording.samples.len() >= SAMPLES_MAX {
            tracks.halved += 1;
            let samples = std::mem::take(&mut tracks.recording.samples);
            tracks.recording.samples = samples.chunks(2).map(worse_of).collect();
        }
    }

    /// Something happened that people should see: `text` says what, in a sentence without its time.
    pub fn point(&self, at_ms: u64, host: Host, kind: PointKind, text: String) {
        let mut tracks = lock(&self.0);
        tracks.recording.points.push(Point { at_ms, host, kind, text, count: 1 });
        if tracks.recording.points.len() >= POINTS_MAX {
            let points = std::mem::take(&mut tracks.recording.points);
            tracks.recording.points = in_pairs(points);
        }
    }

    pub fn recording(&self) -> Recording {
        lock(&self.0).recording.clone()
    }
}

impl Tracks {
    fn begins(&mut self, at_ms: u64, trouble: Trouble, host: Option<Host>) {
        let is_down = self.open.get(&(Trouble::Down, host)).is_some_and(|open| *open > 0);
        if is_down && matches!(trouble, Trouble::Stopped | Trouble::DiskFails) {
            return; // There is no process that it could happen to.
        }
        let open = self.open.entry((trouble, host)).or_default();
        let is_new = *open == 0;
        *open = if trouble.adds_up() { *open + 1 } else { 1 };
        if !is_new {
            return;
        }
        let periods = self.recording.troubles.entry((trouble, host)).or_default();
        periods.push(Period { from_ms: at_ms, to_ms: None });
        self.periods += 1;
        while self.periods > PERIODS_MAX {
            self.forget_pauses();
        }
    }

    fn ends(&mut self, at_ms: u64, trouble: Trouble, host: Option<Host>) {
        let Some(open) = self.open.get_mut(&(trouble, host)).filter(|open| **open > 0) else { return };
        *open -= 1;
        if *open == 0 {
            let last = self.recording.troubles.get_mut(&(trouble, host)).and_then(|periods| periods.last_mut());
            last.expect("what is open has begun").to_ms = Some(at_ms);
        }
    }

    fn forget_pauses(&mut self) {
        self.pause_ms_max = (self.pause_ms_max * 2).max(PACE_MS);
        self.recording.troubles.values_mut().for_each(|periods| *periods = joined(periods, self.pause_ms_max));
        self.periods = self.recording.troubles.values().map(Vec::len).sum();
    }
}

/// The same periods, with pauses up to this forgotten.
pub fn joined(periods: &[Period], pause_ms_max: u64) -> Vec<Period> {
    let mut joined: Vec<Period> = Vec::new();
    for period in periods {
        match joined.last_mut() {
            Some(last) if last.to_ms.is_none_or(|to_ms| period.from_ms <= to_ms + pause_ms_max) => {
                last.to_ms = period.to_ms;
            }
            _ => joined.push(*period),
        }
    }
    joined
}

/// The later of one or two samples, with the greater age of each node.
fn worse_of(samples: &[Sample]) -> Sample {
    let (first, last) = (&samples[0], &samples[samples.len() - 1]);
    let worse = |(one, other): (&Option<Standing>, &Option<Standing>)| match (one, other) {
        (Some(one), Some(other)) => Some(Standing { entries: other.entries, age_ms: one.age_ms.max(other.age_ms) }),
        (one, other) => other.or(*one),
    };
    Sample { at_ms: last.at_ms, nodes: first.nodes.iter().zip(&last.nodes).map(worse).collect() }
}

/// Two neighbours of one kind become one that counts for both.
fn in_pairs(points: Vec<Point>) -> Vec<Point> {
    let (mut kept, mut alone) = (Vec::<Point>::new(), BTreeMap::<PointKind, usize>::new());
    for point in points {
        match alone.remove(&point.kind) {
            Some(at) => kept[at].count += point.count,
            None => {
                alone.insert(point.kind, kept.len());
                kept.push(point);
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: Host = Host(3);

    fn period(from_ms: u64, to_ms: Option<u64>) -> Period {
        Period { from_ms, to_ms }
    }

    /// Tells of troubles of one host, `true` for a beginning; what is recorded of `asked`.
    fn told(events: &[(u64, bool, Trouble)], asked: Trouble) -> Vec<Period> {
        let timeline = Timeline::default();
        for (at_ms, begins, trouble) in events {
            match begins {
                true => timeline.begins(*at_ms, *trouble, Some(HOST)),
                false => timeline.ends(*at_ms, *trouble, Some(HOST)),
            }
        }
        timeline.recording().troubles.remove(&(asked, Some(HOST))).unwrap_or_default()
    }

    #[test]
    fn cuts_add_up_and_a_full_disk_is_full_once() {
        let twice = |trouble| [(1, true, trouble), (2, true, trouble), (3, false, trouble), (4, false, trouble)];
        assert_eq!(told(&twice(Trouble::CutOff), Trouble::CutOff), [period(1, Some(4))]);
        assert_eq!(told(&twice(Trouble::DiskFull), Trouble::DiskFull), [period(1, Some(3))]);
        assert_eq!(told(&[(7, true, Trouble::CutOff)], Trouble::CutOff), [period(7, None)]);
        assert_eq!(told(&[(7, false, Trouble::CutOff)], Trouble::CutOff), []);
    }

    #[test]
    fn a_power_cut_ends_what_was_wrong_with_the_process() {
        let timeline = Timeline::default();
        timeline.begins(1, Trouble::Stopped, Some(HOST));
        timeline.begins(1, Trouble::DiskFull, Some(HOST));
        timeline.goes_down(5, HOST);
        timeline.begins(6, Trouble::Stopped, Some(HOST));
        timeline.starts(9, HOST);
        let troubles = timeline.recording().troubles;
        let expected = [
            ((Trouble::Down, Some(HOST)), vec![period(5, Some(9))]),
            ((Trouble::Stopped, Some(HOST)), vec![period(1, Some(5))]),
            ((Trouble::DiskFull, Some(HOST)), vec![period(1, None)]),
        ];
        assert_eq!(troubles, expected.into());
    }

    #[test]
    fn samples_of_a_long_run_are_few_and_keep_the_greatest_age() {
        let (timeline, long_ms) = (Timeline::default(), 24 * 3_600_000);
        let mut at_ms = timeline.next_sample_ms();
        assert_eq!(at_ms, PACE_MS);
        while at_ms < long_ms {
            let age_ms = Some(if at_ms == 10 * PACE_MS { 77 } else { 5 });
            timeline.sample(Sample { at_ms, nodes: vec![Some(Standing { entries: 1, age_ms }), None] });
            assert!(timeline.next_sample_ms() > at_ms);
            at_ms = timeline.next_sample_ms();
        }
        let samples = timeline.recording().samples;
        assert!((SAMPLES_MAX / 2..SAMPLES_MAX).contains(&samples.len()), "{}", samples.len());
        let worst = samples.iter().filter_map(|sample| sample.nodes[0]?.age_ms).max();
        assert_eq!((worst, samples[0].nodes[1]), (Some(77), None));
    }

    #[test]
    fn points_are_counted_together_and_none_is_forgotten() {
        let timeline = Timeline::default();
        let refused_every = 10;
        for at_ms in 0..3 * POINTS_MAX as u64 {
            let is_refused = at_ms % refused_every == 0;
            let kind = if is_refused { PointKind::DisclosureRefused } else { PointKind::DisclosureAllowed };
            timeline.point(at_ms, HOST, kind, "asked".into());
        }
        let points = timeline.recording().points;
        assert!(points.len() < POINTS_MAX);
        assert!(points.is_sorted_by_key(|point| point.at_ms));
        let refused = points.iter().filter(|point| point.kind == PointKind::DisclosureRefused);
        assert_eq!(refused.map(|point| point.count).sum::<u64>(), 3 * POINTS_MAX as u64 / refused_every);
    }

    #[test]
    fn short_pauses_are_forgotten() {
        let periods = [period(0, Some(5)), period(7, Some(9)), period(20, None)];
        assert_eq!(joined(&periods, 2), [period(0, Some(9)), period(20, None)]);
        assert_eq!(joined(&periods, 0), periods);
        assert_eq!(joined(&periods, 99), [period(0, None)]);
    }
}
