//! The operating system's clocks, and times as text.

use std::time::{SystemTime, UNIX_EPOCH};

use tessera_consensus::UnixMillis;
use tessera_consensus::clock::{BootId, Clocks};

pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |elapsed| elapsed.as_millis() as u64)
}

pub fn clocks() -> Clocks {
    Clocks { wall: UnixMillis(now_ms()), boot_ms: monotonic().0 }
}

/// Time for timeouts and backoff: it never jumps, and its origin means nothing.
pub fn monotonic() -> UnixMillis {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    UnixMillis(seconds * 1000 + u64::try_from(time.tv_nsec).unwrap_or(0) / 1_000_000)
}

/// The kernel's ID of this boot. If it cannot be read, a random one that no later start will match.
pub fn boot_id() -> BootId {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let id = u128::from_str_radix(&text.trim().replace('-', ""), 16).ok();
    BootId(id.map_or_else(rand::random, u128::to_be_bytes))
}

pub fn rfc3339(ms: u64) -> String {
    let time = i64::try_from(ms / 1000).ok().and_then(|s| time::OffsetDateTime::from_unix_timestamp(s).ok());
    let format = time::macros::format_description!("[year]-[month]-[day]T[hour]:[minute]:[second]Z");
    time.and_then(|time| time.format(&format).ok()).unwrap_or_else(|| "later than the year 9999".into())
}

pub fn rfc3339_ms(ms: u64) -> String {
    format!("{}.{:03}Z", rfc3339(ms).trim_end_matches('Z'), ms % 1000)
}

/// As a clock shows it that is `hours` ahead of UTC.
pub fn local(ms: u64, hours: i8) -> String {
    let time = rfc3339(ms.saturating_add_signed(i64::from(hours) * 3_600_000));
    format!("{} (UTC{hours:+})", time.trim_end_matches('Z').replace('T', " "))
}

/// For commands that cannot read the federation's time zone.
pub fn beijing(ms: u64) -> String {
    local(ms, 8)
}

/// The same for a time in RFC 3339. Other text stays as it is.
pub fn beijing_text(text: &str) -> String {
    let time = time::OffsetDateTime::parse(text, &time::format_description::well_known::Rfc3339).ok();
    let seconds = time.and_then(|it| u64::try_from(it.unix_timestamp()).ok());
    seconds.map_or_else(|| text.to_owned(), |it| beijing(it * 1000))
}

/// Converts each time that [`rfc3339`] wrote into a text, except in a command between backticks.
pub(crate) fn with_beijing_times(text: &str) -> String {
    const TIME_BYTES: usize = "2026-12-31T17:00:05Z".len();
    let (mut converted, mut is_command) = (String::new(), false);
    for piece in text.split_inclusive(['Z', '`']) {
        match piece.split_at_checked(piece.len().saturating_sub(TIME_BYTES)) {
            Some((before, last)) if !is_command => converted.extend([before, beijing_text(last).as_str()]),
            _ => converted.push_str(piece),
        }
        is_command ^= piece.ends_with('`');
    }
    converted
}

#[cfg(test)]
mod tests {
    #[test]
    fn times_in_a_sentence_are_converted_but_names_and_commands_are_not() {
        for kept in ["", "备份 000003-20270102T061249Z", "县人民医院放射科Z", "`--at 2026-12-31T17:00:05Z`"] {
            let converted = super::with_beijing_times(&format!("{kept}至2026-12-31T17:00:05Z，{kept}"));
            assert_eq!(converted, format!("{kept}至2027-01-01 01:00:05 (UTC+8)，{kept}"));
        }
    }

    #[test]
    fn a_time_for_people_is_local_and_names_its_zone() {
        assert_eq!(super::beijing_text("2026-12-31T17:00:05Z"), "2027-01-01 01:00:05 (UTC+8)");
        assert_eq!(super::beijing_text("never"), "never");
    }
}
