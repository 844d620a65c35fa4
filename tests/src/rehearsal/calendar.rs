//! Dates in the federation's time zone.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

pub const DAY_SECONDS: usize = 86_400;

/// China's, except in the two hours before its midnight: a rehearsal is one day. Both zones then have the same date.
pub static UTC_OFFSET_HOURS: LazyLock<usize> =
    LazyLock::new(|| if (14..16).contains(&(utc_seconds() / 3600 % 24)) { 0 } else { 8 });
static TODAY: LazyLock<usize> = LazyLock::new(|| local_seconds() / DAY_SECONDS);
static DAYS_PASSED: AtomicUsize = AtomicUsize::new(0);

/// Moves the clock of the HIS and the modalities to this many days after the first.
pub fn go_to(day: usize) {
    DAYS_PASSED.store(day, Ordering::Relaxed);
}

fn utc_seconds() -> usize {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs() as usize
}

fn local_seconds() -> usize {
    utc_seconds() + *UTC_OFFSET_HOURS * 3600
}

/// `YYYYMMDD` of a day since 1970. The calculation begins each year in March.
pub fn date(day: usize) -> String {
    let (era, day) = ((day + 719_468) / 146_097, (day + 719_468) % 146_097);
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    format!("{}{:02}{:02}", era * 400 + year + month / 10, (month + 2) % 12 + 1, day - (153 * month + 2) / 5 + 1)
}

/// Counts back from the first day.
pub fn days_ago(days: usize) -> String {
    days_before(0, days)
}

pub fn days_before(day: usize, days: usize) -> String {
    date(*TODAY + day - days)
}

/// `YYYY-MM`.
pub fn month(age_days: usize) -> String {
    let date = days_ago(age_days);
    format!("{}-{}", &date[..4], &date[4..6])
}

/// This month as `YYYY-MM`, and then each earlier one.
pub fn months() -> impl Iterator<Item = String> {
    (0..).filter(|age_days| days_ago(*age_days).ends_with("01")).map(month)
}

/// `YYYYMMDDHHMMSS`.
pub fn now() -> String {
    let now = local_seconds() + DAYS_PASSED.load(Ordering::Relaxed) * DAY_SECONDS;
    format!("{}{:02}{:02}{:02}", date(now / DAY_SECONDS), now / 3600 % 24, now / 60 % 60, now % 60)
}

/// As the API writes a time, so that the two compare as text.
pub fn utc_now() -> String {
    let now = utc_seconds();
    let (day, time) = (date(now / DAY_SECONDS), format!("{:02}:{:02}:{:02}", now / 3600 % 24, now / 60 % 60, now % 60));
    format!("{}-{}-{}T{time}Z", &day[..4], &day[4..6], &day[6..])
}

#[cfg(test)]
mod tests {
    #[test]
    fn knows_leap_days_and_the_turn_of_the_year() {
        assert_eq!([0, 364, 11_016, 11_017].map(super::date), ["19700101", "19701231", "20000229", "20000301"]);
    }
}
