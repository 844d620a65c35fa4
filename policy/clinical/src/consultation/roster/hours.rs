//! Weekly duty hours in local time.

use std::collections::BTreeMap;
use std::fmt;

const DAY: u16 = 24 * 60;
const NOON: u16 = DAY / 2;
const WEEK: u16 = 7 * DAY;
const EVERY_DAY: u8 = 0x7f;
const TEXT_BYTES_MAX: usize = 2_048;
/// Keeps the canonical text below [`TEXT_BYTES_MAX`].
const PERIODS_MAX: usize = 42;
const DAY_NAMES: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const FORM: &str = "days and 24-hour times, such as Mon-Fri 08:00-17:00 or 周一至周五 8:00-17:30";

/// When an expert takes readings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DutyHours {
    /// Sorted, separate ranges of minutes since Monday 00:00, each without its end.
    periods: Vec<(u16, u16)>,
}

#[derive(Clone, Copy)]
enum Token {
    /// From 0 for Monday.
    Day(u16),
    /// One bit for each day.
    Days(u8),
    Time(u16),
    AllDay,
    NextDay,
    To,
    And,
    Stop,
}

const WORDS: [(Token, &str); 15] = [
    (Token::Day(0), "monday|mon|周一|星期一|一"),
    (Token::Day(1), "tuesday|tues|tue|周二|星期二|二"),
    (Token::Day(2), "wednesday|wed|周三|星期三|三"),
    (Token::Day(3), "thursday|thurs|thu|周四|星期四|四"),
    (Token::Day(4), "friday|fri|周五|星期五|五"),
    (Token::Day(5), "saturday|sat|周六|星期六|六"),
    (Token::Day(6), "sunday|sun|周日|周天|星期日|星期天|日"),
    (Token::Days(0x1f), "weekdays|工作日"),
    (Token::Days(0x60), "weekends|weekend|周末|双休日"),
    (Token::Days(EVERY_DAY), "daily|every day|每天|每日"),
    (Token::AllDay, "24h|24小时|24/7|7x24小时|7×24小时|7*24小时|7x24|7×24|7*24|全天24小时|全天|all day|always"),
    (Token::NextDay, "次日|next day"),
    (Token::To, "-|~|–|—|——|〜|至|到|to"),
    (Token::And, ",|、|/|:|和|及|and|每"),
    (Token::Stop, ";|。"),
];

/// Reads `8:30`, `8点`, `8点半` or `8时30分`, and returns the rest.
fn time(text: &str) -> Option<(Token, &str)> {
    let is_digit = |c: char| c.is_ascii_digit();
    let marked = text.trim_start_matches(is_digit);
    let hour = text[..text.len() - marked.len()].parse::<u16>().ok().filter(|it| *it <= 24)?;
    let minutes = marked.strip_prefix([':', '点', '時', '时'])?;
    let rest = minutes.trim_start_matches(is_digit);
    let (minute, rest) = match (&minutes[..minutes.len() - rest.len()], marked.starts_with(':')) {
        ("", false) => rest.strip_prefix('半').map_or((0, rest), |rest| (30, rest)),
        (digits, _) if digits.len() == 2 => (digits.parse().ok()?, rest.trim_start_matches('分')),
        _ => return None,
    };
    (minute < 60 && hour * 60 + minute <= DAY).then_some((Token::Time(hour * 60 + minute), rest))
}

fn tokens(text: &str) -> Option<Vec<Token>> {
    let (mut all, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let words = WORDS.iter().flat_map(|(token, words)| words.split('|').map(|word| (*token, word)));
        let word = words.filter_map(|(token, word)| Some((token, rest.strip_prefix(word)?)));
        let (token, after) = time(rest).or_else(|| word.min_by_key(|(_, after)| after.len()))?;
        all.push(token);
        rest = after.trim_start();
    }
    Some(all)
}

/// The end of a shift in minutes since the start of its first day. `8:00-5:00` is more likely a 12-hour time than a
/// shift of 21 hours, so a shift that starts before noon runs overnight only if it says so.
fn shift_end(start: u16, end: u16) -> Result<u16, &'static str> {
    match end {
        _ if end > start => Ok(end),
        _ if end < start && (start >= NOON || end == 0) => Ok(end + DAY),
        _ => Err("24-hour times, with \"next day\" (次日) before the end of a shift from morning to morning"),
    }
}

impl DutyHours {
    /// The error says what to write instead.
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        use Token::{AllDay, And, Day, Days, NextDay, Stop, Time, To};
        if text.is_empty() {
            return Ok(Self { periods: vec![(0, WEEK)] });
        }
        let tokens = (text.len() <= TEXT_BYTES_MAX).then(|| tokens(&text.to_lowercase())).flatten().ok_or(FORM)?;
        // `named` holds the days that still wait for their times.
        let (mut rest, mut days, mut named, mut periods) = (&tokens[..], EVERY_DAY, 0, Vec::new());
        while !rest.is_empty() {
            let (length, more_days, shift) = match *rest {
                [Day(first), To, Day(last), ..] => {
                    (3, (0..=(last + 7 - first) % 7).fold(0, |all, it| all | (1 << ((first + it) % 7))), None)
                }
                [Day(day), ..] => (1, 1 << day, None),
                [Days(set), ..] => (1, set, None),
                [Time(start), To, NextDay, Time(end), ..] if start < DAY => (4, 0, Some((start, end + DAY))),
                [Time(start), To, Time(end), ..] if start < DAY => (3, 0, Some((start, shift_end(start, end)?))),
                [AllDay, ..] => (1, 0, Some((0, DAY))),
                [And, ..] => (1, 0, None),
                [Stop, ..] if named == 0 => (1, 0, None),
                _ => return Err(FORM),
            };
            (rest, named) = (&rest[length..], named | more_days);
            if let Some((start, end)) = shift {
                (days, named) = (if named == 0 { days } else { named }, 0);
                let midnights = (0..7).filter(|day| days & (1 << day) != 0).map(|day: u16| day * DAY);
                periods.extend(midnights.map(|midnight| (midnight + start, midnight + end)));
            }
        }
        match Self::merged(&periods) {
            hours if named != 0 || hours.periods.is_empty() => Err(FORM),
            hours if hours.periods.len() > PERIODS_MAX => Err("at most 42 periods in a week"),
            hours => Ok(hours),
        }
    }

    /// Continues on Monday what runs past Sunday, and joins periods that touch.
    fn merged(written: &[(u16, u16)]) -> Self {
        let wrapped = written.iter().flat_map(|&(start, end)| [(start, end.min(WEEK)), (0, end.saturating_sub(WEEK))]);
        let mut periods: Vec<_> = wrapped.filter(|(start, end)| start < end).collect();
        periods.sort_unstable();
        periods.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1;
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
        Self { periods }
    }

    /// Whether the expert is on duty at this many minutes since Monday 00:00.
    pub fn includes(&self, minute_of_week: u16) -> bool {
        self.periods.iter().any(|(start, end)| (*start..*end).contains(&(minute_of_week % WEEK)))
    }

    /// The days of each shift, by its times of day. Only a night shift crosses midnight.
    fn shifts(&self) -> BTreeMap<(u16, u16), u8> {
        let mut periods = self.periods.clone();
        if let [(0, monday), .., (_, sunday @ WEEK)] = &mut periods[..] {
            *sunday += *monday;
            periods.remove(0);
        }
        let mut shifts = BTreeMap::new();
        for (mut start, end) in periods {
            while start < end {
                let is_night = start % DAY >= NOON && end - start < DAY;
                let until = if is_night { end } else { end.min((start / DAY + 1) * DAY) };
                *shifts.entry((start % DAY, (until - 1) % DAY + 1)).or_default() |= 1 << (start / DAY % 7);
                start = until;
            }
        }
        shifts
    }
}

/// As in `Mon-Wed,Fri`.
fn day_list(days: u8) -> String {
    let numbers = Vec::from_iter((0..7).filter(|day: &usize| days & (1 << day) != 0));
    let name = |run: &[usize]| match *run {
        [first, .., last] => format!("{}-{}", DAY_NAMES[first], DAY_NAMES[last]),
        _ => run.iter().map(|day| DAY_NAMES[*day]).collect(),
    };
    Vec::from_iter(numbers.chunk_by(|day, next| day + 1 == *next).map(name)).join(",")
}

impl fmt::Display for DutyHours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.periods == [(0, WEEK)] {
            return f.write_str("24h");
        }
        let mut shifts = Vec::from_iter(self.shifts());
        shifts.sort_by_key(|(_, days)| days.trailing_zeros());
        let clock = |minute: u16| format!("{:02}:{:02}", minute / 60, minute % 60);
        let shift = |((start, end), days)| format!("{} {}-{}", day_list(days), clock(start), clock(end));
        f.write_str(&Vec::from_iter(shifts.into_iter().map(shift)).join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_have_one_canonical_form() {
        for (text, expected) in [
            ("", "24h"),
            ("全天", "24h"),
            ("7×24小时", "24h"),
            ("每天8:00-20:00,20:00-8:00", "24h"),
            ("Mon-Fri 08:00-17:00; Sat 8:00-12:00", "Mon-Fri 08:00-17:00; Sat 08:00-12:00"),
            ("周一至周五 8:00-17:30", "Mon-Fri 08:00-17:30"),
            ("工作日8点-12点、14点至17点半", "Mon-Fri 08:00-12:00; Mon-Fri 14:00-17:30"),
            ("每周一、三、五:8:00~12:00 周末全天", "Mon,Wed,Fri 08:00-12:00; Sat-Sun 00:00-24:00"),
            ("每天20:00-08:00", "Mon-Sun 20:00-08:00"),
            ("Sat-Mon 18:00-0:00", "Mon,Sat-Sun 18:00-24:00"),
            ("周日8:00-次日8:00", "Mon 00:00-08:00; Sun 08:00-24:00"),
        ] {
            let hours = DutyHours::parse(text).expect(text);
            assert_eq!((hours.to_string().as_str(), DutyHours::parse(expected)), (expected, Ok(hours)), "{text}");
        }
    }

    #[test]
    fn unclear_hours_are_refused() {
        let table = "工作日|8-17|8:00-5:00|8:00-8:00|8:00-25:00|8:60-9:00|Mon 8:00|下午2:00-5:00|8:00-9:00 Mon|;|-|无";
        for text in table.split('|') {
            assert!(DutyHours::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_night_shift_runs_from_sunday_into_monday() {
        let hours = DutyHours::parse("Sun 20:00-08:00").unwrap();
        let minutes = [WEEK - 241, WEEK - 240, WEEK - 1, 0, 479, 480];
        assert_eq!(minutes.map(|it| hours.includes(it)), [false, true, true, true, true, false]);
    }

    #[test]
    fn every_pair_of_shifts_survives_its_text() {
        let times = ["0:00", "8:00", "12:00", "20:00"];
        let ranges = times.map(|start| times.map(|end| format!("{start}-次日{end}"))).concat();
        for (first, second) in ranges.iter().flat_map(|first| ranges.iter().map(move |second| (first, second))) {
            let hours = DutyHours::parse(&format!("Sun {first}; Mon,Sat {second}")).unwrap();
            assert_eq!(DutyHours::parse(&hours.to_string()).as_ref(), Ok(&hours), "{hours}");
        }
    }
}
