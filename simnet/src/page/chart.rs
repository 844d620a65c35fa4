//! The timeline as a picture (SVG): lanes with what was wrong, curves and ticks, all on one axis of simulated time.
//!
//! Colours are classes of the page's style sheet, so that the same picture is light, dark and printed. Everything that
//! has a meaning by its colour has its name written beside it or in it. The number of shapes is bounded by the width.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::lanes::{Lane, Sort, lanes};
use super::words::{escaped, spoken};
use crate::network::Host;
use crate::plan::Size;
use crate::timeline::{Period, PointKind, Recording, Standing, Trouble, joined};

/// Units of the picture: about a pixel on a wide screen.
const WIDTH: f64 = 1080.0;
/// Names stand left of this.
const LEFT: f64 = 190.0;
const RIGHT: f64 = 1058.0;
/// One period of trouble, or the share of many that it hits.
const ROW: f64 = 15.0;
const CURVES: f64 = 84.0;
/// Of a letter in a bar.
const LETTER: f64 = 5.6;
/// Columns into which the time of many is divided.
const COLUMNS: usize = 434;
/// Steps of the axis, seconds.
const STEPS_S: [u64; 16] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600];
const TICKS_MAX: u64 = 12;

/// A picture that grows downwards.
struct Chart<'a> {
    svg: String,
    y: f64,
    end_ms: u64,
    size: Size,
    recording: &'a Recording,
}

/// The whole timeline of a run that lasted so long.
pub fn timeline(size: Size, recording: &Recording, end_ms: u64, broken_ms: Option<u64>) -> String {
    let mut chart = Chart { svg: String::new(), y: 22.0, end_ms: end_ms.max(1), size, recording };
    chart.lines_of_all();
    lanes(size, recording).iter().for_each(|lane| chart.lane(lane));
    chart.ages();
    chart.sizes();
    chart.points();
    chart.whole(broken_ms)
}

/// `90` as `1:30`.
fn clock(seconds: u64, shows_hours: bool) -> String {
    let units = if shows_hours { seconds / 60 } else { seconds };
    format!("{}:{:02}", units / 60, units % 60)
}

impl Chart<'_> {
    fn x(&self, ms: u64) -> f64 {
        LEFT + (RIGHT - LEFT) * ms.min(self.end_ms) as f64 / self.end_ms as f64
    }

    fn put(&mut self, shape: std::fmt::Arguments<'_>) {
        self.svg.write_fmt(shape).expect("a text takes all");
    }

    fn name(&mut self, text: &str, class: &str) {
        let y = self.y + 11.0;
        self.put(format_args!("<text x=\"0\" y=\"{y:.1}\" class=\"{class}\">{}</text>", escaped(text)));
    }

    /// A thin line above whatever comes next.
    fn rule(&mut self) {
        self.y += 4.0;
        let y = self.y;
        self.put(format_args!("<path class=\"rule\" d=\"M0 {y:.1}H{RIGHT}\"/>"));
        self.y += 4.0;
    }

    fn lines_of_all(&mut self) {
        let Some(periods) = self.recording.troubles.get(&(Trouble::BadLines, None)) else { return };
        self.name("all links", "host");
        self.bars(&[(Trouble::BadLines, periods.clone())], "all links");
        self.rule();
    }

    fn lane(&mut self, lane: &Lane) {
        self.name(&lane.name, "host");
        match &lane.fate {
            Some(fate) => self.bars(fate, &lane.name),
            None => {
                self.y += ROW;
                Sort::ALL.into_iter().for_each(|sort| self.share(sort, &lane.hosts));
            }
        }
        self.rule();
    }

    /// What was wrong with one host, or with several alike: a bar for each period, below each other where they overlap.
    fn bars(&mut self, fate: &[(Trouble, Vec<Period>)], whose: &str) {
        // Two bars and a pause that nobody could tell from one bar are one.
        let pause_ms = self.end_ms / COLUMNS as u64;
        let mut bars: Vec<(Period, Trouble)> = fate
            .iter()
            .flat_map(|(trouble, periods)| joined(periods, pause_ms).into_iter().map(|p| (p, *trouble)))
            .collect();
        bars.sort_by_key(|(period, trouble)| (period.from_ms, *trouble));
        let mut free_ms: Vec<u64> = Vec::new();
        for (period, trouble) in bars {
            let to_ms = period.to_ms.unwrap_or(self.end_ms);
            let row = free_ms.iter().position(|free_ms| *free_ms <= period.from_ms).unwrap_or(free_ms.len());
            free_ms.resize(free_ms.len().max(row + 1), 0);
            free_ms[row] = to_ms.max(period.from_ms + 1);
            self.bar(self.y + ROW * row as f64, period.from_ms..to_ms, trouble, whose);
        }
        self.y += ROW * free_ms.len().max(1) as f64;
    }

    fn bar(&mut self, y: f64, ms: std::ops::Range<u64>, trouble: Trouble, whose: &str) {
        let (from, class) = (self.x(ms.start), Sort::of(trouble).class());
        let width = (self.x(ms.end) - from).max(1.5);
        let (whose, times) = (escaped(whose), format!("{} to {}", self.time(ms.start), self.time(ms.end)));
        self.put(format_args!(
            "<g class=\"{class}\"><title>{whose}: {trouble}, {times}</title>\
             <rect x=\"{from:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{:.1}\" rx=\"2\"/>",
            ROW - 2.0
        ));
        let text = trouble.to_string();
        if text.len() as f64 * LETTER + 6.0 < width {
            self.put(format_args!("<text x=\"{:.1}\" y=\"{:.1}\">{text}</text>", from + 4.0, y + 9.8));
        }
        self.put(format_args!("</g>"));
    }

    /// Whether the axis counts in hours and minutes.
    fn shows_hours(&self) -> bool {
        self.end_ms >= 2 * 3_600_000
    }

    fn time(&self, ms: u64) -> String {
        if self.shows_hours() { clock(ms / 1000, true) } else { format!("{:.1} s", ms as f64 / 1000.0) }
    }

    /// How many of these hosts one sort of trouble hit at a time.
    fn share(&mut self, sort: Sort, hosts: &[Host]) {
        let counts = self.counts(sort, hosts);
        let Some(most) = counts.iter().copied().max().filter(|most| *most > 0) else { return };
        self.name(&format!("{}, up to {most}", if sort == Sort::Disk { "disk trouble" } else { sort.name() }), "soft");
        let (bottom, column) = (self.y + ROW - 2.0, (RIGHT - LEFT) / COLUMNS as f64);
        let height = |count| if count == 0 { 0.0 } else { 2.0 + (ROW - 4.0) * f64::from(count) / f64::from(most) };
        let (mut path, mut last) = (format!("M{LEFT} {bottom:.1}"), 0);
        for (at, count) in counts.into_iter().enumerate() {
            if count != last {
                path += &format!("H{:.1}V{:.1}", LEFT + column * at as f64, bottom - height(count));
                last = count;
            }
        }
        self.put(format_args!("<path class=\"{} many\" d=\"{path}H{RIGHT}V{bottom:.1}Z\"/>", sort.class()));
        self.y += ROW;
    }

    /// For each column of the time.
    fn counts(&self, sort: Sort, hosts: &[Host]) -> Vec<u32> {
        let mut counts = vec![0; COLUMNS];
        let column = |ms: u64| (ms.min(self.end_ms) as u128 * COLUMNS as u128 / (u128::from(self.end_ms) + 1)) as usize;
        for host in hosts {
            let mut is_hit = vec![false; COLUMNS];
            let of_host = self
                .recording
                .troubles
                .iter()
                .filter(|((trouble, whom), _)| *whom == Some(*host) && Sort::of(*trouble) == sort);
            for period in of_host.flat_map(|(_, periods)| periods) {
                is_hit[column(period.from_ms)..=column(period.to_ms.unwrap_or(self.end_ms))].fill(true);
            }
            counts.iter_mut().zip(is_hit).for_each(|(count, is_hit)| *count += u32::from(is_hit));
        }
        counts
    }

    /// How old the newest certificates of those that follow were.
    fn ages(&mut self) {
        let follows = |at: usize| self.size.members == 0 || at >= usize::from(self.size.core);
        let ages = |nodes: &[Option<Standing>]| {
            let nodes = nodes.iter().enumerate().filter(|(at, _)| follows(*at));
            let mut ages: Vec<u64> = nodes.filter_map(|(_, node)| Some(u64::from((*node)?.age_ms?))).collect();
            ages.sort_unstable();
            ages
        };
        let curve = |pick: fn(&[u64]) -> Option<u64>| {
            self.recording.samples.iter().map(|sample| (sample.at_ms, pick(&ages(&sample.nodes)))).collect()
        };
        let curves = [
            Curve { name: "worst", class: "worst", points: curve(|ages| ages.last().copied()) },
            Curve { name: "median", class: "usual", points: curve(|ages| ages.get(ages.len() / 2).copied()) },
        ];
        self.curves("replication lag", "latest certificate's age", &curves, spoken);
    }

    /// How many entries the ledgers had.
    fn sizes(&mut self) {
        let curve = |pick: fn(&mut dyn Iterator<Item = u64>) -> Option<u64>| {
            let sizes =
                |nodes: &[Option<Standing>]| pick(&mut nodes.iter().flatten().map(|node| u64::from(node.entries)));
            self.recording.samples.iter().map(|sample| (sample.at_ms, sizes(&sample.nodes))).collect()
        };
        let curves = [
            Curve { name: "shortest", class: "worst", points: curve(|sizes| sizes.min()) },
            Curve { name: "longest", class: "usual", points: curve(|sizes| sizes.max()) },
        ];
        self.curves("ledger entries", "", &curves, |count| count.to_string());
    }

    fn curves(&mut self, name: &str, more: &str, curves: &[Curve], label: fn(u64) -> String) {
        let points = curves.iter().flat_map(|curve| &curve.points);
        let Some(most) = points.filter_map(|(_, value)| *value).max() else { return };
        let (top, round) = (self.y + 4.0, round_above(most));
        self.name(name, "host");
        for (text, class) in [(more, "soft")].into_iter().chain(curves.iter().map(|curve| (curve.name, curve.class))) {
            self.y += if text.is_empty() { 0.0 } else { ROW };
            self.name(text, class);
        }
        let height = |value: u64| top + CURVES * (1.0 - value as f64 / round as f64);
        for value in [0, round / 2, round] {
            let y = height(value);
            self.put(format_args!("<path class=\"grid\" d=\"M{LEFT} {y:.1}H{RIGHT}\"/>"));
            self.put(format_args!(
                "<text class=\"soft end\" x=\"{:.1}\" y=\"{:.1}\">{}</text>",
                LEFT - 6.0,
                y + 4.0,
                label(value)
            ));
        }
        for Curve { class, points, .. } in curves {
            let (mut path, mut is_drawn) = (String::new(), false);
            for (at_ms, value) in points {
                if let Some(value) = value {
                    let step = if is_drawn { 'L' } else { 'M' };
                    path += &format!("{step}{:.1} {:.1}", self.x(*at_ms), height(*value));
                }
                is_drawn = value.is_some();
            }
            self.put(format_args!("<path class=\"curve {class}\" d=\"{path}\"/>"));
        }
        self.y = top + CURVES + 4.0;
        self.rule();
    }

    /// What happened at points in time: a row of ticks for each kind, and one tick for all of a column.
    fn points(&mut self) {
        let mut kinds: BTreeMap<PointKind, BTreeMap<u64, (u64, String)>> = BTreeMap::new();
        for point in &self.recording.points {
            let column = (self.x(point.at_ms) / 2.0) as u64;
            let text = || format!("{}, {}: {}", self.time(point.at_ms), point.host, point.text);
            let tick = kinds.entry(point.kind).or_default().entry(column).or_insert_with(|| (0, text()));
            tick.0 += point.count;
        }
        for (kind, ticks) in kinds {
            let (name, class) = match kind {
                PointKind::DisclosureAllowed => ("disclosures allowed", "allowed"),
                PointKind::DisclosureRefused => ("disclosures refused", "refused"),
            };
            let count: u64 = ticks.values().map(|(count, _)| count).sum();
            self.name(&format!("{name}: {count}"), "host");
            for (column, (count, text)) in ticks {
                let more = if count > 1 { format!(" (and {} more)", count - 1) } else { String::new() };
                let (text, x, y, height) = (escaped(&text), column * 2, self.y, ROW - 2.0);
                self.put(format_args!(
                    "<g class=\"{class}\"><title>{text}{more}</title><path d=\"M{x} {y:.1}v{height}\"/></g>"
                ));
            }
            self.y += ROW + 2.0;
        }
    }

    /// The picture with its axis, above and below, and a line where a promise broke.
    fn whole(self, broken_ms: Option<u64>) -> String {
        let (seconds, bottom) = (self.end_ms / 1000, self.y + 4.0);
        let step_s = STEPS_S.into_iter().find(|step_s| seconds / step_s <= TICKS_MAX).unwrap_or(86_400);
        let mut axis = String::new();
        for at_s in (0..=seconds).step_by(step_s as usize) {
            let (x, time) = (self.x(at_s * 1000), clock(at_s, self.shows_hours()));
            axis += &format!("<path class=\"grid\" d=\"M{x:.1} 18V{bottom:.1}\"/>");
            for y in [12.0, bottom + 14.0] {
                axis += &format!("<text class=\"soft middle\" x=\"{x:.1}\" y=\"{y:.1}\">{time}</text>");
            }
        }
        let unit = if self.shows_hours() { "hours:minutes" } else { "minutes:seconds" };
        let broken = broken_ms.map(|ms| {
            let x = self.x(ms);
            format!("<g class=\"broken\"><title>guarantee violated</title><path d=\"M{x:.1} 16V{bottom:.1}\"/></g>")
        });
        format!(
            "<svg viewBox=\"0 0 {WIDTH} {:.0}\" role=\"img\" aria-label=\"Faults per host and ledger progress over \
             time\"><text class=\"soft\" x=\"0\" y=\"12\">{unit}</text>{axis}{}{}</svg>",
            bottom + 20.0,
            self.svg,
            broken.unwrap_or_default()
        )
    }
}

/// A value over time; none where nobody had one.
struct Curve {
    name: &'static str,
    class: &'static str,
    points: Vec<(u64, Option<u64>)>,
}

/// The next of 2, 4, 10, 20, 40 ... that is not below.
fn round_above(most: u64) -> u64 {
    let tens = std::iter::successors(Some(1_u64), |ten| ten.checked_mul(10));
    tens.flat_map(|ten| [2, 4, 10].map(|step| ten.saturating_mul(step))).find(|round| *round >= most).unwrap_or(most)
}
