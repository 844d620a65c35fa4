//! Calendar days, for validity periods.

use std::fmt;

use serde::{Deserialize, Serialize};

const DAY_MS: i64 = 86_400_000;
const YEARS: std::ops::RangeInclusive<i32> = 1895..=9999;

/// Days since 1970-01-01.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Day(i32);

/// Days from 1970-01-01 to 1 January of `year`.
const fn year_start(year: i32) -> i32 {
    let before = year - 1;
    365 * before + before / 4 - before / 100 + before / 400 - 719_162
}

fn month_lengths(year: i32) -> [i32; 12] {
    [31, year_start(year + 1) - year_start(year) - 337, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
}

impl Day {
    pub fn new(year: i32, month: u32, day: u32) -> Option<Self> {
        let lengths = YEARS.contains(&year).then(|| month_lengths(year))?;
        let (month, day) = (month.checked_sub(1)? as usize, i32::try_from(day).ok()?);
        (1..=*lengths.get(month)?)
            .contains(&day)
            .then(|| Self(year_start(year) + lengths[..month].iter().sum::<i32>() + day - 1))
    }

    /// The local day at a time, in a zone that is `offset_hours` ahead of UTC.
    pub fn at(unix_ms: u64, offset_hours: i8) -> Self {
        let local = i64::try_from(unix_ms).unwrap_or(i64::MAX).saturating_add(i64::from(offset_hours) * 3_600_000);
        Self(local.div_euclid(DAY_MS).min(i64::from(year_start(YEARS.end() + 1)) - 1) as i32)
    }

    /// Parses `YYYYMMDD`, or year, month and day with any separators. A time after the date is ignored.
    pub fn parse(text: &str) -> Option<Self> {
        let date = text.trim().split([' ', 'T']).next()?;
        let numbers: Vec<&str> = date.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
        let (year, month, day) = match numbers[..] {
            [digits] if digits.len() == 8 && digits == date => (&digits[..4], &digits[4..6], &digits[6..]),
            [year, month, day] if year.len() == 4 && date.starts_with(year) => (year, month, day),
            _ => return None,
        };
        Self::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
    }

    pub const fn plus(self, days: i32) -> Self {
        Self(self.0.saturating_add(days))
    }

    pub const fn since(self, earlier: Self) -> i32 {
        self.0.saturating_sub(earlier.0)
    }

    /// As YYYYMM.
    pub fn month(self) -> u32 {
        let (year, month, _) = self.parts();
        year.unsigned_abs() * 100 + month
    }

    /// As DICOM writes it: YYYYMMDD.
    pub fn compact(self) -> String {
        self.to_string().replace('-', "")
    }

    fn parts(self) -> (i32, u32, i32) {
        let days = self.0.clamp(year_start(*YEARS.start()), year_start(YEARS.end() + 1) - 1);
        let mut year = 1971 + days / 365;
        while year_start(year) > days {
            year -= 1;
        }
        let (mut rest, mut month) = (days - year_start(year), 1);
        for length in month_lengths(year) {
            if rest < length {
                break;
            }
            (rest, month) = (rest - length, month + 1);
        }
        (year, month, rest + 1)
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, month, day) = self.parts();
        write!(f, "{year:04}-{month:02}-{day:02}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_read_as_people_write_them() {
        for (text, expected) in [
            ("20240229", Some("2024-02-29")),
            ("2026/1/5 0:00", Some("2026-01-05")),
            ("2026年12月31日", Some("2026-12-31")),
            ("1900-03-01", Some("1900-03-01")),
            ("2026-02-29", None),
            ("05/01/2026", None),
            ("00010101", None),
        ] {
            assert_eq!(Day::parse(text).map(|day| day.to_string()).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn every_day_survives_its_text_and_begins_at_local_midnight() {
        assert!((-25_000..60_000).map(Day).all(|day| Day::parse(&day.compact()) == Some(day)));
        let midnight_in_china = 1_798_214_400_000;
        assert_eq!(Day::at(midnight_in_china - 1, 8).to_string(), "2026-12-25");
        assert_eq!(Day::at(midnight_in_china, 8).to_string(), "2026-12-26");
    }
}
