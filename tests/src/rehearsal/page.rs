//! Writes a report as one HTML page without scripts or other files.

use super::driver::Host;
use super::journal::{Latencies, Report, Sample};

const STYLE: &str = "body{font:15px/1.5 sans-serif;max-width:960px;margin:2em auto;padding:0 1em;color:#222}\
    table{border-collapse:collapse;width:100%}svg{width:100%;font-size:12px}\
    td,th{border-bottom:1px solid #ddd;padding:3px 8px;text-align:left;vertical-align:top;white-space:pre-line}";
const COLOURS: [&str; Host::ALL.len()] = ["#666666", "#0072b2", "#d55e00", "#009e73", "#cc79a7"];

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

fn table<const N: usize>(title: &str, head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let row = |cells: [String; N]| format!("<tr><td>{}</tr>\n", cells.map(|cell| escape(&cell)).join("<td>"));
    match String::from_iter(rows.map(row)).as_str() {
        "" => format!("<h2>{title}</h2><p>None.</p>\n"),
        rows => format!("<h2>{title}</h2><table><tr><th>{}</tr>\n{rows}</table>\n", head.join("<th>")),
    }
}

fn latency_row(((_, name), latencies): (&(bool, String), &Latencies)) -> [String; 7] {
    let mut sorted = latencies.milliseconds.clone();
    sorted.sort_by(f64::total_cmp);
    let percentile = |percent: usize| sorted.get((sorted.len() * percent).div_ceil(100).saturating_sub(1));
    let [median, p99, highest] = [50, 99, 100].map(|it| percentile(it).map_or(String::new(), |ms| format!("{ms:.1}")));
    let [timed, failed, in_outages] = [sorted.len(), latencies.failed, latencies.in_outages].map(|it| it.to_string());
    [name.clone(), timed, median, p99, highest, failed, in_outages]
}

impl Report {
    pub fn summary(&self) -> String {
        let exact: usize = self.answers.values().map(|tally| tally.exact).sum();
        let excused: usize = self.answers.values().map(|tally| tally.excused).sum();
        let late: usize = self.answers.values().map(|tally| tally.late).sum();
        let answers = format!("{exact} exact, {excused} excused and {late} late answers");
        let caught = self.planted.iter().filter(|(_, _, lines)| !lines.is_empty()).count();
        let (verdict, differences) = (if self.has_passed() { "Passed" } else { "Failed" }, self.differences.len());
        format!("{verdict}: {differences} differences; {answers}; {caught} planted faults caught")
    }

    /// The day's latencies and the figures, for a terminal.
    pub fn measurements(&self) -> String {
        let rows = self.latencies.iter().filter(|(key, _)| !key.0).map(latency_row);
        let latencies = rows.map(|[name, timed, median, p99, _, failed, _]| {
            format!("{name}: median {median} ms, p99 {p99} ms, {timed} timed, {failed} failed\n")
        });
        latencies.chain(self.figures.iter().map(|[name, value]| format!("{name}: {value}\n"))).collect()
    }

    pub fn page(&self) -> String {
        let differences = self
            .differences
            .iter()
            .map(|((kind, subject), lines)| [format!("{kind:?}"), subject.clone(), lines.join("\n")]);
        let answers = self.answers.iter().map(|(kind, tally)| {
            [format!("{kind:?}"), tally.exact.to_string(), tally.excused.to_string(), tally.late.to_string()]
        });
        let planted = self.planted.iter().map(|(kind, name, lines)| {
            [format!("{kind:?}"), (*name).to_owned(), if lines.is_empty() { "MISSED".into() } else { lines.join("\n") }]
        });
        let latencies = ["Request", "Timed", "Median", "p99", "Highest", "Failed", "In outages, not timed"];
        let timed =
            |in_comparisons| self.latencies.iter().filter(move |(key, _)| key.0 == in_comparisons).map(latency_row);
        [
            format!("<!doctype html><html lang=en><meta charset=utf-8><title>Rehearsal</title><style>{STYLE}</style>"),
            format!("<h1>Rehearsal</h1><p><b>{}</b></p><p><code>{}</code></p>", self.summary(), self.arguments),
            table("Differences", ["Kind", "Subject", "Difference"], differences),
            table("Answers", ["Kind", "Exact", "Excused: said what they lacked", "Late: wrong at first"], answers),
            table("Planted faults", ["Kind", "Fault", "Caught as"], planted),
            table("Figures", ["Figure", "Value"], self.figures.iter().cloned()),
            table("Latencies, ms", latencies, timed(false)),
            self.node_chart("Processor, % of a core", |before, now, node| {
                100.0 * (now.nodes[node].cpu_seconds - before.nodes[node].cpu_seconds) / (now.second - before.second)
            }),
            self.node_chart("Resident memory, MB", |_, now, node| now.nodes[node].memory_mb),
            self.node_chart("Disk, MB", |_, now, node| now.nodes[node].disk_mb),
            self.chart("Registered studies of the backlog", &[(Host::City, self.backfill.clone())]),
            table("Latencies during comparisons, ms", latencies, timed(true)),
            table(
                "Timeline",
                ["Second", "Event"],
                self.timeline.iter().map(|(at, what)| [format!("{at:.0}"), what.clone()]),
            ),
        ]
        .concat()
    }

    fn node_chart(&self, title: &str, value: fn(&Sample, &Sample, usize) -> f64) -> String {
        let line = |node| self.samples.windows(2).map(|it| (it[1].second, value(&it[0], &it[1], node))).collect();
        self.chart(title, &Host::ALL.map(|host| (host, line(host as usize))))
    }

    fn chart(&self, title: &str, lines: &[(Host, Vec<(f64, f64)>)]) -> String {
        let points = lines.iter().flat_map(|(_, points)| points);
        let (last, top) = points.fold((1.0, 1.0), |(last, top), (second, value)| (second.max(last), value.max(top)));
        let (x, y) = (|second: f64| 60.0 + 780.0 * second / last, |value: f64| 190.0 - 180.0 * value / top);
        let mut svg = String::from("<text x='860' y='140' fill='#c88'>outages</text>");
        for (from, to) in self.outages.iter().map(|(from, to)| (x(*from), x(to.min(last)))) {
            svg += &format!("<rect x='{from:.0}' y='10' width='{:.0}' height='180' fill='#fbe9e9'/>", to - from);
        }
        for (second, value) in [0.0, 0.25, 0.5, 0.75, 1.0].map(|share| (share * last, share * top)) {
            svg += &format!("<path d='M60 {:.0}h780' stroke='#ddd'/>", y(value));
            svg += &format!("<text x='54' y='{:.0}' text-anchor='end'>{value:.0}</text>", y(value) + 4.0);
            svg += &format!("<text x='{:.0}' y='208' text-anchor='middle'>{second:.0} s</text>", x(second));
        }
        for (host, points) in lines {
            let points = String::from_iter(points.iter().map(|it| format!("{:.1},{:.1} ", x(it.0), y(it.1))));
            let (colour, row) = (COLOURS[*host as usize], 30 + 20 * *host as usize);
            svg += &format!("<polyline points='{points}' fill='none' stroke='{colour}' stroke-width='1.5'/>");
            svg += &format!("<text x='860' y='{row}' fill='{colour}'>{host}</text>");
        }
        format!("<h2>{title}</h2><svg viewBox='0 0 940 215' role='img' aria-label='{title}'>{svg}</svg>\n")
    }
}
