//! A run as a page for people: a regulator reads its first lines and the picture, an engineer all of it.
//!
//! One file that needs nothing else: no scripts, no other resources, light, dark and printable. It says the verdict, what
//! the federation was, what went wrong when ([`chart`]) and how far all had come, which promises were checked with what
//! outcome, the story, and the command that runs the same again. All text is escaped where it enters.

mod chart;
mod lanes;
mod words;

use std::fmt;

use clap::ValueEnum;

use crate::journal::{Breach, Promise};
use crate::world::Report;
use lanes::Sort;
use words::{counted, escaped, line, spoken};

const STYLE: &str = include_str!("page/style.css");
/// Lines of a story that are shown; of a longer one the beginning and the end.
const STORY_LINES_MAX: usize = 400;
/// Of what broke a promise, outside of the story.
const BREACH_LETTERS_MAX: usize = 160;

/// See the module's header.
pub struct Page<'a> {
    pub report: &'a Report,
    /// The same with as few faults as still break a promise.
    pub shortest: Option<&'a Report>,
    /// What a scenario says of itself.
    pub about: Option<&'a str>,
    /// What runs the same again.
    pub command: &'a str,
}

impl fmt::Display for Page<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seed = self.report.plan.seed;
        writeln!(f, "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">")?;
        writeln!(
            f,
            "<meta name=\"viewport\" content=\"width=device-width\">\n<title>Tessera, simulated run {seed}</title>"
        )?;
        writeln!(f, "<style>\n{STYLE}</style>\n</head>\n<body>")?;
        writeln!(f, "<header><p class=\"soft\">Tessera: a simulated federation, seed {seed}</p></header>\n<main>")?;
        self.verdict(f)?;
        self.federation(f)?;
        self.timeline(f)?;
        self.promises(f)?;
        self.stories(f)?;
        self.replay(f)?;
        writeln!(f, "</main>\n</body>\n</html>")
    }
}

impl Page<'_> {
    fn breach(&self) -> Option<&Breach> {
        self.report.record.breaches.first()
    }

    fn verdict(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { plan, record, simulated_ms, .. } = self.report;
        let hospitals = counted(plan.size.hosts().count() as u64, "hospital");
        let (class, title, text) = match self.breach() {
            None => {
                let (time, faults) = (spoken(*simulated_ms), counted(plan.faults.len() as u64, "fault"));
                let nodes = record.recording.samples.last().map(|last| last.nodes.iter().flatten());
                let entries = nodes.and_then(|nodes| nodes.map(|node| node.entries).max()).unwrap_or_default();
                let text = format!(
                    "In {time} of simulated time, {hospitals} experienced {faults}. Afterwards all held the same \
                     certified ledger of {entries} entries: nothing was lost or applied twice."
                );
                ("good", "All guarantees held".to_owned(), text)
            }
            Some(Breach { at_ms, promise, what }) => {
                let (time, what) = (spoken(*at_ms), shortened(what));
                let text = format!("{time} into the run, with {hospitals}: {what}. The run was then stopped.");
                ("bad", format!("Guarantee violated: {promise}"), text)
            }
        };
        writeln!(f, "<section class=\"verdict {class}\"><h1>{}</h1><p>{}</p>", escaped(&title), escaped(&text))?;
        if let Some(mutation) = plan.mutation {
            let name = mutation.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
            writeln!(f, "<p>This run contains a deliberate bug ({name}) to show that the checks detect it.</p>")?;
        }
        writeln!(f, "</section>")
    }

    fn federation(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plan = &self.report.plan;
        writeln!(f, "<section><h2>The federation</h2>")?;
        if let Some(about) = self.about {
            writeln!(f, "<p>{}</p>", escaped(about))?;
        }
        let faults = self.report.record.counters.iter();
        let faults = faults.filter_map(|(name, count)| Some(format!("{} {count}", name.strip_prefix("fault: ")?)));
        let faults = faults.collect::<Vec<_>>().join(", ");
        let rows = [
            ("core", format!("{}: hosts 1 to {}", counted(plan.size.core.into(), "hospital"), plan.size.core)),
            ("members", counted(plan.size.members.into(), "hospital")),
            ("core links", line(plan.lines.core)),
            ("other links", line(plan.lines.members)),
            ("with a different link", counted(plan.lines.others.len() as u64, "hospital")),
            ("workload", format!("each hospital registers {} studies and notices", plan.commands)),
            ("faults injected", if faults.is_empty() { "none".into() } else { faults }),
        ];
        let rows = rows.map(|(name, value)| format!("<dt>{name}</dt><dd>{}</dd>\n", escaped(&value)));
        writeln!(f, "<dl>\n{}</dl>\n</section>", rows.concat())
    }

    fn timeline(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { plan, record, simulated_ms, .. } = self.report;
        let broken_ms = self.breach().map(|breach| breach.at_ms);
        let mut key = Sort::ALL.map(|sort| (sort.class(), sort.name())).to_vec();
        key.extend(broken_ms.map(|_| ("broken", "guarantee violated")));
        let key = key.into_iter().map(|(class, name)| format!("<li class=\"{class}\"><i></i>{name}</li>"));
        writeln!(
            f,
            "<section class=\"wide\"><h2>Faults and ledger progress</h2>\n<ul class=\"key\">{}</ul>\n\
             <div class=\"scroll\">{}</div>\n</section>",
            key.collect::<String>(),
            chart::timeline(plan.size, &record.recording, *simulated_ms, broken_ms)
        )
    }

    fn promises(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "<section><h2>Guarantees checked</h2>\n<table>")?;
        for promise in Promise::ALL {
            let broken = self.report.record.breaches.iter().filter(|breach| breach.promise == promise);
            let broken: Vec<&Breach> = broken.collect();
            let (class, outcome) = match (broken.first(), self.breach()) {
                (None, None) if !promise.was_tested(&self.report.record) => ("soft", "not exercised".to_owned()),
                (None, None) => ("good", "held".to_owned()),
                // The checks of the end were not made.
                (None, Some(_)) => ("soft", "held until the run was stopped".to_owned()),
                (Some(first), _) => ("bad", outcome_of(first, broken.len() - 1)),
            };
            let meaning = promise.meaning();
            writeln!(f, "<tr><th>{promise}</th><td>{meaning}</td><td class=\"{class}\">{outcome}</td></tr>")?;
        }
        writeln!(f, "</table>\n</section>")
    }

    fn stories(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(shortest) = self.shortest {
            let faults = (shortest.plan.faults.len(), self.report.plan.faults.len());
            let title = format!("Shortest failing trace, with {} of {} faults", faults.0, faults.1);
            story(f, &title, &shortest.record.story)?;
        }
        story(f, "Full trace", &self.report.record.story)
    }

    fn replay(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (record, command) = (&self.report.record, escaped(self.command));
        writeln!(
            f,
            "<section><h2>Reproduce this run</h2>\n<pre>{command}</pre>\n<p class=\"soft\">The run must produce \
             the same hash over all {} events: <code>{}</code></p>\n</section>",
            record.events, record.hash
        )
    }
}

/// What broke a promise first.
fn outcome_of(breach: &Breach, others: usize) -> String {
    let others = if others > 0 { format!(" ({others} more in the trace)") } else { String::new() };
    format!("violated after {}: {}{others}", spoken(breach.at_ms), escaped(&shortened(&breach.what)))
}

/// Engineers find it whole in the story.
fn shortened(what: &str) -> String {
    match what.char_indices().nth(BREACH_LETTERS_MAX) {
        Some((end, _)) => format!("{}...", &what[..end]),
        None => what.to_owned(),
    }
}

fn story(f: &mut fmt::Formatter<'_>, title: &str, lines: &[String]) -> fmt::Result {
    writeln!(f, "<section><h2>{title}</h2>\n<ol class=\"story\">")?;
    let half = STORY_LINES_MAX / 2;
    let left_out = if lines.len() > STORY_LINES_MAX { half..lines.len() - half } else { 0..0 };
    for (at, text) in lines.iter().enumerate() {
        if at == left_out.start && !left_out.is_empty() {
            writeln!(f, "<li class=\"soft\"><b></b>{} lines omitted</li>", left_out.len())?;
        }
        if !left_out.contains(&at) {
            let (time, what) = text.trim_start().split_once("  ").unwrap_or(("", text));
            let class = if what.starts_with("BROKEN") { " class=\"bad\"" } else { "" };
            writeln!(f, "<li{class}><b>{}</b>{}</li>", escaped(time), escaped(what))?;
        }
    }
    writeln!(f, "</ol>\n</section>")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::journal::Record;
    use crate::network::Host;
    use crate::pace::Measured;
    use crate::plan::{Plan, Size};
    use crate::timeline::{PointKind, Sample, Standing, Timeline, Trouble};

    const SITES: u16 = 200;
    const END_MS: u64 = 3_600_000;

    /// A made-up hour of a province, in which each hospital has its own troubles.
    fn report(breaches: Vec<Breach>) -> Report {
        let (size, timeline) = (Size { core: 7, members: SITES - 7 }, Timeline::default());
        timeline.begins(1_000, Trouble::BadLines, None);
        for host in size.hosts().filter(|host| host.0 % 5 != 0) {
            let from_ms = u64::from(host.0) * 9_000;
            timeline.begins(from_ms, Trouble::CutOff, Some(host));
            timeline.ends(from_ms + 400_000, Trouble::CutOff, Some(host));
            if host.0 % 7 == 0 {
                timeline.goes_down(from_ms + 100_000, host);
                timeline.starts(from_ms + 300_000, host);
            }
        }
        for at_ms in (0..END_MS).step_by(20_000) {
            let node = |host: Host| Standing { entries: (at_ms / 900) as u32, age_ms: Some(u32::from(host.0) * 100) };
            timeline.sample(Sample { at_ms, nodes: size.hosts().map(|host| Some(node(host))).collect() });
            let kind = if at_ms % 60_000 == 0 { PointKind::DisclosureRefused } else { PointKind::DisclosureAllowed };
            timeline.point(at_ms, Host(9), kind, "a & b < c".into());
        }
        let record = Record {
            hash: blake3::hash(b"a run"),
            events: 7,
            story: (0..1_000).map(|at| format!("{at:>4}.000 s  <b>line {at}</b>")).collect(),
            breaches,
            counters: BTreeMap::from([("fault: partition", 3), ("packet", 9)]),
            recording: timeline.recording(),
        };
        Report {
            plan: Plan { size, ..Plan::first_page(3) },
            record,
            simulated_ms: END_MS,
            asked: Vec::new(),
            measured: Measured::default(),
        }
    }

    fn page(report: &Report) -> String {
        Page { report, shortest: None, about: Some("A <county>."), command: "simnet --seed 3" }.to_string()
    }

    /// Every element that is opened is closed, in order.
    fn assert_nests(page: &str) {
        let mut open = Vec::new();
        for tag in page.split('<').skip(1) {
            let (tag, _) = tag.split_once('>').expect("a tag ends");
            let name = tag.split(' ').next().unwrap_or_default();
            match name.strip_prefix('/') {
                Some(name) => assert_eq!(open.pop(), Some(name), "{tag}"),
                None if name == "!doctype" || name == "meta" || tag.ends_with('/') => {}
                None => open.push(name),
            }
        }
        assert_eq!(open, [""; 0]);
    }

    #[test]
    fn a_page_stands_alone_and_stays_short() {
        let page = page(&report(Vec::new()));
        assert_nests(&page);
        for foreign in ["<script", "http", "url(", "@import", "<link", "<img"] {
            assert!(!page.contains(foreign), "{foreign}");
        }
        assert!(page.len() < 200_000, "{} bytes", page.len());
        for text in [
            "All guarantees held",
            "200 hospitals",
            "that lost power",
            "disclosures refused: 60",
            "600 lines omitted",
            "A &lt;county&gt;.",
        ] {
            assert!(page.contains(text), "{text}");
        }
    }

    #[test]
    fn what_broke_is_said_and_nothing_is_claimed_of_the_rest() {
        let breach = Breach { at_ms: 61_000, promise: Promise::OneHistory, what: "host 1 and host 2 differ".into() };
        let page = page(&report(vec![breach]));
        assert_nests(&page);
        for text in [
            "Guarantee violated: P2 one history",
            "1 min 1 s into the run, with 200 hospitals: host 1",
            "violated after 1 min 1 s: host 1 and host 2 differ",
        ] {
            assert!(page.contains(text), "{text}");
        }
        assert_eq!(page.matches("held until the run was stopped").count(), Promise::ALL.len() - 1);
        assert!(!page.contains(">held<"));
    }
}
