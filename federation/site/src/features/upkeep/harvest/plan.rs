//! Plans the queries that list an archive completely although it caps its answers. It does no I/O.
//!
//! The cap is unknown, and an archive need not say that it applied it. An answer is therefore complete only if it is
//! shorter than another one. Any other answer's window is split: by date, by time, and then by the prefixes of the
//! patient ID and of the accession number. A window that cannot be split further is reported as a [`Gap`].

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;

use super::window::{KEYS, PATIENT_ID, Pattern, Row, Window};

/// Earlier studies are in one window. Dates outside `FIRST_YEAR..=LAST_YEAR` count as missing.
const YEARLY_FROM: i32 = 2000;
pub(super) const FIRST_YEAR: i32 = 1900;
pub(super) const LAST_YEAR: i32 = 2099;
/// No archive is taken to cap its answers at one match.
const CAP_MIN: usize = 2;
/// The length limit of VR LO.
const PREFIX_CHARS_MAX: usize = 64;
/// After this many refused queries in a row, a day is taken to be refused for another reason than its size.
const DAY_REFUSALS_MAX: u32 = 200;
/// After so many, which are five such days, a refused day is only split down to [`REFUSED_SECONDS_MIN`].
const DAYS_REFUSALS_MAX: u32 = 5 * DAY_REFUSALS_MAX;
/// Any archive answers for so short a time, unless it refuses the day.
const REFUSED_SECONDS_MIN: u32 = 360;
/// After so many, which are a further year of refused days, no refused window is split. Each is still asked for.
const REFUSALS_MAX: u32 = DAYS_REFUSALS_MAX + 4_000;
/// A part of a day that is no longer than this, and stalls the archive, is not split.
const STALLED_SECONDS_MIN: u32 = 3 * 3_600;
/// Gaps that are described.
const GAPS_MAX: usize = 20;

/// How an archive ended its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// With success, which a capped answer may have too.
    Success,
    /// It said that there are more matches.
    Truncated,
    /// With a failure, although it answers other queries.
    Refused,
}

/// A part of the archive that may have unlisted studies. It names no patient.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// DICOM ranges; empty for any.
    pub dates: String,
    pub times: String,
    /// The UID of a listed study that is like the missing ones; empty if the archive listed none.
    pub example: String,
}

impl Gap {
    /// The first and the last day.
    pub(super) fn days(&self) -> Option<(Day, Day)> {
        let (first, last) = self.dates.split_once('-')?;
        Day::parse(first).zip(Day::parse(last))
    }
}

#[derive(Clone, Serialize, Deserialize)]
enum Task {
    Query(Window),
    /// The window's parts by the next character of a key. `done` of them have been planned.
    Split {
        window: Window,
        key: usize,
        seen: String,
        done: usize,
    },
}

/// The characters that occur in a key anywhere in the archive. One query for each finds out, and saves most of the
/// queries of every split.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Alphabet {
    tested: usize,
    found: String,
}

/// The characters that a query can name.
fn characters() -> impl Iterator<Item = char> {
    (' '..='~').filter(|it| !matches!(it, '*' | '?' | '\\'))
}

/// One pass over an archive. It can be stored between any two queries.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Plan {
    /// The next task is last.
    pending: Vec<Task>,
    alphabets: [Alphabet; KEYS],
    /// The most matches in one answer, which the cap is not below.
    pub largest: usize,
    /// The studies in complete date windows. If they are more than `largest`, the archive does have a cap.
    dated: usize,
    /// The queries in a row that were refused without a match.
    refusals: u32,
    pub gaps: Vec<Gap>,
    pub gap_count: u64,
}

fn year(first: i32, last: i32) -> Option<Window> {
    Some(Window::days(Day::new(first, 1, 1)?, Day::new(last, 12, 31)?))
}

impl Plan {
    /// Lists the studies of some days. `largest` comes from an earlier pass.
    pub fn days(first: Day, last: Day, largest: usize) -> Self {
        Self { pending: vec![Task::Query(Window::days(first, last))], largest, ..Self::default() }
    }

    /// Lists all dated studies, newest first, and then the others if `with_undated`.
    pub fn archive(today: Day, with_undated: bool) -> Self {
        let now = (today.month() / 100).cast_signed().clamp(YEARLY_FROM, LAST_YEAR - 1);
        let years = (YEARLY_FROM..=now).map(|it| (it, it));
        let years = [(now + 1, LAST_YEAR), (FIRST_YEAR, YEARLY_FROM - 1)].into_iter().chain(years);
        let windows = with_undated.then(Window::default).into_iter().chain(years.filter_map(|(a, b)| year(a, b)));
        Self { pending: windows.map(Task::Query).collect(), ..Self::default() }
    }

    /// The query to send, or `None` when the pass is over.
    pub fn next(&self) -> Option<Window> {
        match self.pending.last()? {
            Task::Query(window) => Some(window.clone()),
            Task::Split { key, .. } => Some(Window::default().with(*key, Pattern::Contains(self.untested(*key)?))),
        }
    }

    /// The dates that are being listed; `None` for the studies without one.
    pub fn position(&self) -> Option<(Day, Day)> {
        let (Task::Query(window) | Task::Split { window, .. }) = self.pending.last()?;
        window.dates
    }

    /// The newest day up to `today` that is still to be listed.
    pub fn newest_pending(&self, today: Day) -> Option<Day> {
        let dates = self.pending.iter().filter_map(|(Task::Query(window) | Task::Split { window, .. })| window.dates);
        dates.filter(|(first, _)| *first <= today).map(|(_, last)| last.min(today)).max()
    }

    /// Also lists these days, last.
    pub fn add_days(&mut self, first: Day, last: Day) {
        self.pending.insert(0, Task::Query(Window::days(first, last)));
    }

    /// Also lists the studies without a date, last.
    pub(super) fn add_undated(&mut self) {
        self.pending.insert(0, Task::Query(Window::default()));
    }

    fn untested(&self, key: usize) -> Option<char> {
        characters().nth(self.alphabets[key].tested)
    }

    /// Takes the answer to [`Self::next`].
    pub fn record(&mut self, rows: &[Row], end: End) {
        self.raise_cap(rows.len());
        match self.pending.pop() {
            Some(Task::Query(window)) => self.record_query(&window, rows, end),
            Some(split @ Task::Split { key, .. }) => {
                self.pending.push(split);
                self.record_test(key, rows, end);
            }
            None => {}
        }
        self.plan_next_part();
    }

    /// Takes note that the window of [`Self::next`] was listed completely in parts, with `count` studies.
    pub(super) fn record_paged(&mut self, count: usize) {
        if self.position().is_some() {
            self.dated += count;
        }
        self.refusals = 0;
        self.pending.pop();
        self.plan_next_part();
    }

    /// Takes an incomplete answer for a day, from an archive that cannot search by time.
    pub(super) fn record_without_times(&mut self, rows: &[Row], end: End) {
        self.raise_cap(rows.len());
        self.refusals = 0;
        if let Some(Task::Query(window) | Task::Split { window, .. }) = self.pending.pop() {
            self.split_by_key(&window, rows, end);
        }
        self.plan_next_part();
    }

    /// Takes note that [`Self::next`] stalls the archive. Dates and long times are split. Anything narrower ends with a
    /// gap instead, because each further stall holds up the other days.
    pub(super) fn record_stall(&mut self) {
        let dates = self.position();
        let Some(window) = self.next() else { return };
        if window.dates.is_none() || window.has_any_key() {
            self.give_up(dates);
        } else if window.lasts_at_most(STALLED_SECONDS_MIN) {
            self.pending.pop();
            self.add_gap(&window, None);
        } else {
            return self.record(&[], End::Refused);
        }
        self.plan_next_part();
    }

    /// Takes note that the archive's answers can have this many matches.
    pub(super) fn raise_cap(&mut self, matches: usize) {
        self.largest = self.largest.max(matches);
    }

    /// Whether the archive is known to give longer answers.
    pub(super) fn is_below_cap(&self, matches: usize) -> bool {
        matches < self.largest.max(CAP_MIN)
    }

    /// Whether the days of this pass show that the archive has more than `count` studies: they add up to more, or one
    /// that was as long has left a gap.
    pub(super) fn has_more_than(&self, count: usize) -> bool {
        self.dated > count || (self.gap_count > 0 && self.largest >= count)
    }

    fn record_test(&mut self, key: usize, rows: &[Row], end: End) {
        let Some(character) = self.untested(key) else { return };
        // An archive that ignores case, or takes `_` as a wildcard, answers with values that lack the character.
        let has = |value: &String| value.chars().any(|it| it == character || it.to_ascii_uppercase() == character);
        let mut values = rows.iter().map(|row| &row.keys[key]).filter(|value| !value.is_empty()).peekable();
        let is_found = if values.peek().is_some() { values.all(has) } else { end == End::Refused };
        self.alphabets[key].tested += 1;
        self.alphabets[key].found.extend(is_found.then_some(character));
    }

    /// Whether an answer is known not to be capped. Any other is asked for again in parts.
    pub(super) fn is_complete(&self, rows: &[Row], end: End) -> bool {
        end == End::Success && self.is_below_cap(rows.len())
    }

    /// Whether the refusals in a row show that splitting this window is futile.
    fn is_futile(&self, window: &Window) -> bool {
        match self.refusals {
            0 => false,
            1..=DAYS_REFUSALS_MAX => {
                self.refusals.is_multiple_of(DAY_REFUSALS_MAX) && window.is_within_day_or_undated()
            }
            refusals if refusals <= REFUSALS_MAX => window.has_any_key() || window.lasts_at_most(REFUSED_SECONDS_MIN),
            _ => true,
        }
    }

    fn record_query(&mut self, window: &Window, rows: &[Row], end: End) {
        self.refusals = if end == End::Refused && rows.is_empty() { self.refusals + 1 } else { 0 };
        let has_keys = window.has_any_key();
        if self.is_complete(rows, end) {
            let is_dated = window.dates.is_some() && !has_keys;
            self.dated += rows.iter().filter(|row| is_dated && window.has_date(row)).count();
            return;
        }
        if self.is_futile(window) {
            return self.give_up(window.dates);
        }
        // Splitting by a key does not help if the archive ignores it, or matches empty values to everything.
        let mostly = |test: &dyn Fn(&Row) -> bool| rows.iter().filter(|row| test(row)).count() * 2 >= rows.len();
        if (rows.is_empty() && end == End::Truncated) || !mostly(&|row| window.has_keys(row)) {
            return self.add_gap(window, rows.first());
        }
        match window.halves().filter(|_| !has_keys && mostly(&|row| window.has_date(row) && window.has_time(row))) {
            None => self.split_by_key(window, rows, end),
            Some(halves) => {
                let is_first_by_time = window.times.is_none() && halves[0].times.is_some();
                if is_first_by_time && rows.iter().any(|row| row.time.is_none() && window.has_date(row)) {
                    self.split_by_key(window, rows, end);
                }
                self.pending.extend(halves.map(Task::Query));
            }
        }
    }

    /// Drops what is left of the window with these dates, and reports it as one gap. The other days go on.
    fn give_up(&mut self, dates: Option<(Day, Day)>) {
        self.pending.retain(|(Task::Query(window) | Task::Split { window, .. })| window.dates != dates);
        let mut window = Window { dates, ..Window::default() };
        let range = window.date_range();
        self.remove_gaps(|gap| gap.dates == range);
        // Days are listed newest first, so refused neighbours join the gap that begins on the next day.
        if let Some((first, last)) = dates
            && let Some(later) = self.gaps.last().filter(|gap| gap.times.is_empty() && gap.example.is_empty()).cloned()
            && let Some((next, end)) = later.days()
            && next == last.plus(1)
        {
            self.remove_gaps(|gap| *gap == later);
            window.dates = Some((first, end));
        }
        self.add_gap(&window, None);
    }

    fn remove_gaps(&mut self, is_removed: impl Fn(&Gap) -> bool) {
        let before = self.gaps.len();
        self.gaps.retain(|gap| !is_removed(gap));
        self.gap_count -= (before - self.gaps.len()) as u64;
    }

    fn split_by_key(&mut self, window: &Window, rows: &[Row], end: End) {
        // Without dates the window is only there for the studies that have no date or time.
        let is_at_risk = |row: &&Row| window.dates.is_some() || row.date.is_none() || row.time.is_none();
        let mut prefixes = window.keys.iter().enumerate().filter_map(|(key, pattern)| match pattern {
            Pattern::Prefix(prefix) if prefix.len() < PREFIX_CHARS_MAX => Some((key, prefix.len())),
            _ => None,
        });
        let Some((key, at)) = prefixes.next() else { return };
        let next = |row: &Row| row.keys[key].get(at..).and_then(|rest| rest.chars().next());
        let seen: String = characters().filter(|it| rows.iter().any(|row| next(row) == Some(*it))).collect();
        let example = match key {
            // No query selects an empty value, or a character outside ASCII.
            PATIENT_ID => {
                let is_unreachable = |row: &&Row| next(row).map_or(at == 0, |it| !seen.contains(it));
                rows.iter().filter(is_at_risk).find(is_unreachable).map(Some)
            }
            // An accession number is often empty, so this split only finds more; it proves nothing.
            _ if at == 0 => {
                let is_capped = end != End::Success || self.dated > self.largest;
                rows.iter().find(is_at_risk).map(Some).or(is_capped.then(|| rows.first()))
            }
            _ => None,
        };
        example.into_iter().for_each(|row| self.add_gap(window, row));
        self.pending.push(Task::Split { window: window.clone(), key, seen, done: 0 });
    }

    /// Turns the split on top into its next query, once its alphabet is known.
    fn plan_next_part(&mut self) {
        while let Some(Task::Split { window, key, seen, done }) = self.pending.last_mut() {
            let (Pattern::Prefix(prefix), alphabet) = (&window.keys[*key], &self.alphabets[*key]) else { return };
            if characters().nth(alphabet.tested).is_some() {
                return;
            }
            // Spaces at either end of a value are padding.
            let is_used =
                |it: &char| (alphabet.found.contains(*it) || seen.contains(*it)) && (*it != ' ' || !prefix.is_empty());
            let longer = characters().filter(is_used).map(|it| Pattern::Prefix(format!("{prefix}{it}")));
            let exact = (!prefix.is_empty() && !prefix.ends_with(' ')).then(|| Pattern::Exact(prefix.clone()));
            let part = exact.into_iter().chain(longer).nth(*done).map(|pattern| window.with(*key, pattern));
            // The answer's own IDs were not found by a wildcard, so the parts will be empty.
            let is_futile = *done == 0 && *key == PATIENT_ID && alphabet.found.is_empty() && !seen.is_empty();
            *done += 1;
            if let Some(window) = is_futile.then(|| window.clone()) {
                self.add_gap(&window, None);
            }
            match part {
                Some(part) => self.pending.push(Task::Query(part)),
                None => drop(self.pending.pop()),
            }
        }
    }

    fn add_gap(&mut self, window: &Window, example: Option<&Row>) {
        let example = example.map(|row| row.study.clone()).unwrap_or_default();
        let gap = Gap { dates: window.date_range(), times: window.time_range(), example };
        if !self.gaps.contains(&gap) {
            self.gap_count += 1;
            // A gap without dates outlasts the passes over the dated studies, so one is always described.
            let is_first_undated = gap.dates.is_empty() && self.gaps.iter().all(|known| !known.dates.is_empty());
            if self.gaps.len() < GAPS_MAX || is_first_undated {
                self.gaps.push(gap);
            }
        }
    }
}
