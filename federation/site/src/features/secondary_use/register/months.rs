//! Arithmetic on months, which are written YYYYMM.

use tessera_clinical::Day;
use tessera_consensus::UnixMillis;

/// The months that an entry can change. This bounds the cells of a member that invents months. It is also the shortest
/// retention period, so the withdrawal of an expired study leaves its month as it was.
const OPEN_MONTHS: i32 = 15 * 12;
const UTC_OFFSET_HOURS_MAX: i8 = 14;

pub fn add_months(month: u32, by: i32) -> u32 {
    let count = (month / 100 * 12 + month % 100).saturating_add_signed(by).saturating_sub(1);
    (count / 12).saturating_mul(100).saturating_add(count % 12 + 1)
}

pub(super) fn is_month(month: u32) -> bool {
    (1..=12).contains(&(month % 100))
}

/// The newest month that has begun anywhere.
pub(super) fn newest(time: UnixMillis) -> u32 {
    Day::at(time.0, UTC_OFFSET_HOURS_MAX).month()
}

/// Whether an entry of this time can change the month.
pub(super) fn is_open(month: u32, time: UnixMillis) -> bool {
    is_month(month) && (add_months(newest(time), 1 - OPEN_MONTHS)..=newest(time)).contains(&month)
}

pub(super) fn start(month: u32, utc_offset_hours: i8) -> UnixMillis {
    let days = Day::new((month / 100).cast_signed(), month % 100, 1).map_or(0, |it| it.since(Day::at(0, 0)));
    UnixMillis(u64::try_from((i64::from(days) * 24 - i64::from(utc_offset_hours)) * 3_600_000).unwrap_or(0))
}
