//! Reads dates in the spellings that exports use. An ambiguous date is an error, never a guess.

use std::fmt;
use std::ops::RangeInclusive;

use crate::cell::is_digits;
use crate::fold_width;

/// Excel's serial numbers from 1905 to 2099. Smaller numbers are more likely years or ages.
const SERIALS: RangeInclusive<u32> = 2_101..=73_050;
/// The serial number of 9999-12-31, Excel's last day.
const SERIAL_MAX: f64 = 2_958_465.0;
/// From this hour on, a time in UTC may be midnight of the next day in China.
const UTC_HOUR_AMBIGUOUS: u32 = 15;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// Words that say nothing about the day.
const FILLERS: [&str; 11] = ["年", "月", "日", "号", "st", "nd", "rd", "th", "t", "上午", "下午"];

/// A day of the Gregorian calendar. It is displayed as `YYYYMMDD`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Date {
    pub year: u32,
    pub month: u32,
    pub day: u32,
}

/// The meaning of a date such as 01/02/1988.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DateError {
    #[error("it is not a complete date")]
    Unreadable,
    #[error("there is no such day")]
    NoSuchDay,
    #[error("its year does not have four digits")]
    ShortYear,
    #[error("it can be day/month/year or month/day/year")]
    AmbiguousOrder,
    #[error("it is a time in UTC that falls on the next day in China")]
    AmbiguousZone,
}

impl Date {
    /// Reads a date and ignores a time of day. `order` applies to dates that end in the year.
    pub fn read(text: &str, order: Option<DateOrder>) -> Result<Self, DateError> {
        match Spelling::read(text)? {
            Spelling::Clear(date) => Ok(date),
            Spelling::YearLast { day_first, month_first } => match (order, day_first, month_first) {
                (Some(DateOrder::DayFirst), date, _) | (Some(DateOrder::MonthFirst), _, date) => {
                    date.ok_or(DateError::NoSuchDay)
                }
                (None, Some(one), Some(other)) if one != other => Err(DateError::AmbiguousOrder),
                (None, one, other) => one.or(other).ok_or(DateError::NoSuchDay),
            },
        }
    }

    fn new(year: u32, month: u32, day: u32) -> Option<Self> {
        let exists =
            (1..=9999).contains(&year) && (1..=12).contains(&month) && (1..=days_in(year, month)).contains(&day);
        exists.then_some(Self { year, month, day })
    }

    /// The day of a serial number in Excel's 1900 calendar, which counts a 29 February 1900 that did not exist.
    pub(crate) fn from_serial(serial: f64) -> Option<Self> {
        if !(1.0..SERIAL_MAX + 1.0).contains(&serial) {
            return None;
        }
        let (mut year, mut month, mut day) = (1900, 1, serial as u32 - u32::from(serial >= 61.0));
        while day > 337 + days_in(year, 2) {
            day -= 337 + days_in(year, 2);
            year += 1;
        }
        while day > days_in(year, month) {
            day -= days_in(year, month);
            month += 1;
        }
        Self::new(year, month, day)
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}{:02}{:02}", self.year, self.month, self.day)
    }
}

fn days_in(year: u32, month: u32) -> u32 {
    match month {
        2 => 28 + u32::from(year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400))),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// What the dates of one column show about the order of day and month.
#[derive(Debug, Default)]
pub struct DateColumn {
    has_day_first: bool,
    has_month_first: bool,
}

impl DateColumn {
    pub fn observe(&mut self, text: &str) {
        if let Ok(Spelling::YearLast { day_first, month_first }) = Spelling::read(text) {
            self.has_day_first |= day_first.is_some() && month_first.is_none();
            self.has_month_first |= month_first.is_some() && day_first.is_none();
        }
    }

    /// The order, if some dates allow only that one and none allows only the other.
    pub fn order(&self) -> Option<DateOrder> {
        match (self.has_day_first, self.has_month_first) {
            (true, false) => Some(DateOrder::DayFirst),
            (false, true) => Some(DateOrder::MonthFirst),
            _ => None,
        }
    }
}

enum Spelling {
    Clear(Date),
    YearLast { day_first: Option<Date>, month_first: Option<Date> },
}

impl Spelling {
    fn read(text: &str) -> Result<Self, DateError> {
        let text = without_time(fold_width(text.trim()).to_ascii_lowercase())?;
        let (whole, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), "0"));
        if is_digits(whole) && is_digits(fraction) {
            return from_number(whole).map(Self::Clear);
        }
        let (numbers, month) = tokens(&text)?;
        let clear = |year: &str, month, day: &str| match year.len() {
            4 => Date::new(number(year), month, number(day)).map(Self::Clear).ok_or(DateError::NoSuchDay),
            _ => Err(DateError::ShortYear),
        };
        match (numbers.as_slice(), month) {
            ([digits], None) if digits.len() == 8 => from_number(digits).map(Self::Clear),
            ([digits, time], None) if digits.len() == 8 && time.len() == 6 => from_number(digits).map(Self::Clear),
            // YYYYMMDD in a number format with thousands separators.
            ([a, b, c], None) if [a.len(), b.len(), c.len()] == [2, 3, 3] => {
                from_number(&numbers.concat()).map(Self::Clear)
            }
            ([year, day], Some(month)) if year.len() == 4 => clear(year, month, day),
            ([day, year], Some(month)) => clear(year, month, day),
            ([year, month, day], None) if year.len() == 4 => clear(year, number(month), day),
            ([first, second, year], None) if year.len() == 4 => Ok(Self::YearLast {
                day_first: Date::new(number(year), number(second), number(first)),
                month_first: Date::new(number(year), number(first), number(second)),
            }),
            ([_, _, _], None) => Err(DateError::ShortYear),
            _ => Err(DateError::Unreadable),
        }
    }
}

/// The value of a run of digits; 0, which is no year, month or day, if it is too long.
fn number(digits: &str) -> u32 {
    digits.parse().unwrap_or(0)
}

/// Reads `YYYYMMDD`, with or without a time, or a serial number.
fn from_number(digits: &str) -> Result<Date, DateError> {
    match digits.len() {
        8 | 12 | 14 | 17 => {
            Date::new(number(&digits[..4]), number(&digits[4..6]), number(&digits[6..8])).ok_or(DateError::NoSuchDay)
        }
        4 | 5 if SERIALS.contains(&number(digits)) && !digits.starts_with('0') => {
            Date::from_serial(number(digits).into()).ok_or(DateError::Unreadable)
        }
        _ => Err(DateError::Unreadable),
    }
}

fn without_time(text: String) -> Result<String, DateError> {
    let Some((before, time)) = text.split_once([':', '时']) else { return Ok(text) };
    let date = before.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_utc = ["z", "+00:00", "+0000", "+00", "utc", "gmt"].iter().any(|zone| time.ends_with(zone));
    if is_utc && number(&before[date.len()..]) >= UTC_HOUR_AMBIGUOUS {
        return Err(DateError::AmbiguousZone);
    }
    // Java and C put the year last: Tue Feb 02 00:00:00 CST 1988.
    let year = time.rsplit_once(' ').map(|(_, last)| last).filter(|last| last.len() == 4 && is_digits(last));
    Ok(format!("{date} {}", year.unwrap_or_default()))
}

/// The numbers in a date, and the month if it is given as a word or marked with 月.
fn tokens(text: &str) -> Result<(Vec<&str>, Option<u32>), DateError> {
    let text = ["星期", "周"].iter().fold(text, |text, weekday| text.split(weekday).next().unwrap_or(text));
    let (mut numbers, mut month) = (Vec::new(), None);
    let mut rest = text.trim_start_matches(|c: char| !c.is_alphanumeric());
    while let Some(first) = rest.chars().next() {
        let is_same_class = |c: char| c.is_alphanumeric() && c.is_ascii_digit() == first.is_ascii_digit();
        let (token, after) = rest.split_at(rest.find(|c| !is_same_class(c)).unwrap_or(rest.len()));
        let is_name = |name: &&str| token.len() >= 3 && name.starts_with(token);
        match MONTHS.iter().position(is_name) {
            Some(index) if month.is_none() => month = Some(index as u32 + 1),
            _ if is_digits(token) && after.starts_with('月') && month.is_none() => month = Some(number(token)),
            _ if is_digits(token) => numbers.push(token),
            _ if FILLERS.contains(&token) || WEEKDAYS.iter().any(is_name) => {}
            _ => return Err(DateError::Unreadable),
        }
        rest = after.trim_start_matches(|c: char| !c.is_alphanumeric());
    }
    Ok((numbers, month))
}
