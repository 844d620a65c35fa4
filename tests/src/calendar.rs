//! Dates for test data, in a new federation's time zone, which is China's.
//!
//! A test reads today's date once, so the dates that it sends and expects always agree. `tests/same-day.sh` sees to it
//! that its nodes stay on that day too.

use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

pub(crate) const DAY_SECONDS: usize = 86_400;
pub(crate) const CHINA_OFFSET_HOURS: usize = 8;

static TODAY: LazyLock<usize> = LazyLock::new(|| day_in_china(utc_seconds()));

/// `YYYY-MM-DD`.
pub fn days_ago(days: u32) -> String {
    dashed_date(*TODAY - days as usize)
}

/// `YYYYMMDD`, as in DICOM and HL7.
pub fn compact_days_ago(days: u32) -> String {
    date(*TODAY - days as usize)
}

/// `YYYY-MM-DD`.
pub fn days_ahead(days: u32) -> String {
    dashed_date(*TODAY + days as usize)
}

pub(crate) fn utc_seconds() -> usize {
    UNIX_EPOCH.elapsed().expect("after 1970").as_secs() as usize
}

fn day_in_china(utc_seconds: usize) -> usize {
    (utc_seconds + CHINA_OFFSET_HOURS * 3600) / DAY_SECONDS
}

/// `YYYYMMDD` of a day since 1970. The calculation counts eras of 400 years, and begins each year in March.
pub(crate) fn date(day: usize) -> String {
    let era = (day + 719_468) / 146_097;
    let day_of_era = (day + 719_468) % 146_097;
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let months_since_march = (5 * day_of_year + 2) / 153;
    let year = era * 400 + year_of_era + months_since_march / 10;
    let month = (months_since_march + 2) % 12 + 1;
    let day_of_month = day_of_year - (153 * months_since_march + 2) / 5 + 1;
    format!("{year}{month:02}{day_of_month:02}")
}

/// `YYYY-MM-DD` of a day since 1970.
pub(crate) fn dashed_date(day: usize) -> String {
    let compact = date(day);
    format!("{}-{}-{}", &compact[..4], &compact[4..6], &compact[6..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn knows_leap_days_and_the_turn_of_the_year() {
        assert_eq!([0, 364, 11_016, 11_017].map(date), ["19700101", "19701231", "20000229", "20000301"]);
    }

    #[test]
    fn a_day_begins_at_midnight_in_china() {
        let midnight = 1_798_214_400;
        assert_eq!([midnight - 1, midnight].map(day_in_china).map(dashed_date), ["2026-12-25", "2026-12-26"]);
    }
}
