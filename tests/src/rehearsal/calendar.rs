//! The rehearsal's clock, which begins at a fixed time and can move to a later day, and its dates in China.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::calendar::{CHINA_OFFSET_HOURS, dashed_date, utc_seconds as real_seconds};
pub(super) use crate::calendar::{DAY_SECONDS, date};

/// Tuesday, 13 January 2026, at 09:00 in China. Recent studies lie on both sides of a year's end, and no day, budget or
/// backup turns for 15 hours.
const START_SECONDS: usize = 1_768_266_000;
const FIRST_DAY: usize = (START_SECONDS + CHINA_OFFSET_HOURS * 3600) / DAY_SECONDS;

static REAL_START_SECONDS: LazyLock<usize> = LazyLock::new(real_seconds);
static DAYS_PASSED: AtomicUsize = AtomicUsize::new(0);

/// Moves the clock of the HIS and the modalities to this many days after the first.
pub fn go_to(day: usize) {
    DAYS_PASSED.store(day, Ordering::Relaxed);
}

/// How far the clock is ahead of the real one, this many days after the first.
pub fn shift_seconds(day: usize) -> i32 {
    let shift = (START_SECONDS + day * DAY_SECONDS) as i64 - *REAL_START_SECONDS as i64;
    shift.try_into().expect("less than 68 years")
}

/// Seconds since 1970, on the first day.
pub fn utc_seconds() -> usize {
    let real_start = *REAL_START_SECONDS;
    START_SECONDS + real_seconds() - real_start
}

fn local_seconds() -> usize {
    utc_seconds() + CHINA_OFFSET_HOURS * 3600
}

/// Counts back from the first day.
pub fn days_ago(days: usize) -> String {
    days_before(0, days)
}

pub fn days_before(day: usize, days: usize) -> String {
    date(FIRST_DAY + day - days)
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
    format!("{}T{:02}:{:02}:{:02}Z", dashed_date(now / DAY_SECONDS), now / 3600 % 24, now / 60 % 60, now % 60)
}
