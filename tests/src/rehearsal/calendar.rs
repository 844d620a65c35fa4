//! The rehearsal's clock, which can move to a later day, and its dates in the federation's time zone.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::calendar::{CHINA_OFFSET_HOURS, dashed_date, utc_seconds};
pub(super) use crate::calendar::{DAY_SECONDS, date};

/// China's, except in the two hours before its midnight: a rehearsal is one day. Both zones then have the same date.
pub static UTC_OFFSET_HOURS: LazyLock<usize> =
    LazyLock::new(|| if (14..16).contains(&(utc_seconds() / 3600 % 24)) { 0 } else { CHINA_OFFSET_HOURS });
static TODAY: LazyLock<usize> = LazyLock::new(|| local_seconds() / DAY_SECONDS);
static DAYS_PASSED: AtomicUsize = AtomicUsize::new(0);

/// Moves the clock of the HIS and the modalities to this many days after the first.
pub fn go_to(day: usize) {
    DAYS_PASSED.store(day, Ordering::Relaxed);
}

fn local_seconds() -> usize {
    utc_seconds() + *UTC_OFFSET_HOURS * 3600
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
    format!("{}T{:02}:{:02}:{:02}Z", dashed_date(now / DAY_SECONDS), now / 3600 % 24, now / 60 % 60, now % 60)
}
