//! Estimates how fast the disk fills, from one sample a day.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tessera_api::storage::DiskUse;
use tessera_base::home::{Home, replace};
use tessera_base::time::now_ms;
use tessera_site::store::node_tables::COMPRESSION_PROGRESS;

use crate::Member;

const FILE: &str = "disk-use.json";
const DAY_MS: u64 = 86_400_000;
const WINDOW_MS: u64 = 31 * DAY_MS;

/// Unix milliseconds and used bytes, oldest first.
#[derive(Default, Serialize, Deserialize)]
struct Samples(Vec<(u64, u64)>);

impl Samples {
    fn read(home: &Home) -> Self {
        let json = std::fs::read(home.root().join(FILE)).unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or_default()
    }

    /// Returns whether a sample was due.
    fn add(&mut self, now_ms: u64, used: u64) -> bool {
        self.0.retain(|(at, _)| now_ms.checked_sub(*at).is_some_and(|age| age < WINDOW_MS));
        let is_due = self.0.last().is_none_or(|(at, _)| now_ms - at >= DAY_MS);
        self.0.extend(is_due.then_some((now_ms, used)));
        is_due
    }

    /// Since the lowest sample, so that one large deletion does not hide the growth after it.
    fn bytes_per_day(&self) -> Option<u64> {
        let ((last_ms, last), earlier) = self.0.split_last()?;
        let (first_ms, first) = earlier.iter().min_by_key(|(_, used)| used)?;
        let grown = u128::from(last.saturating_sub(*first)) * u128::from(DAY_MS);
        grown.checked_div(last_ms.checked_sub(*first_ms)?.into())?.try_into().ok()
    }
}

pub(crate) fn bytes_per_day(home: &Home) -> Option<u64> {
    Samples::read(home).bytes_per_day()
}

/// Of the file system at a path.
pub fn used_and_free(path: &Path) -> anyhow::Result<(u64, u64)> {
    let disk = rustix::fs::statvfs(path)?;
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Ok((bytes(disk.f_blocks.saturating_sub(disk.f_bfree)), bytes(disk.f_bavail)))
}

/// What compressing the existing archive has freed counts as used. It would hide the growth for weeks.
pub(super) fn sample(member: &Member) -> anyhow::Result<()> {
    let (_, freed) = COMPRESSION_PROGRESS.get(&member.site.base.store, &())?.unwrap_or_default();
    let (home, mut samples) = (&member.home, Samples::read(&member.home));
    if samples.add(now_ms(), used_and_free(&home.pixels())?.0 + freed) {
        replace(&home.root().join(FILE), &serde_json::to_vec(&samples)?, 0o600)?;
    }
    Ok(())
}

pub fn disk_use(member: &Member) -> anyhow::Result<DiskUse> {
    let ((used_bytes, free), space) = (used_and_free(&member.home.pixels())?, member.archive.pixels().space());
    let available_bytes = free.saturating_sub(member.config.archive.free_bytes_min);
    let growth = bytes_per_day(&member.home);
    Ok(DiskUse {
        used_bytes,
        available_bytes,
        local_image_bytes: space.local_bytes,
        remote_image_bytes: space.evicted_bytes,
        growth_bytes_per_day: growth,
        days_until_full: growth.and_then(|it| available_bytes.checked_div(it)).or((available_bytes == 0).then_some(0)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_the_recent_daily_average() {
        for (case, hours_and_bytes, expected) in [
            ("less than a day", &[(0, 10), (23, 90)][..], None),
            ("steady", &[(0, 10), (24, 20), (96, 50)], Some(10)),
            ("shrinking", &[(0, 50), (24, 20)], Some(0)),
            ("after a deletion", &[(0, 900), (24, 100), (72, 160)], Some(30)),
            ("an old import", &[(0, 0), (48, 9_000), (768, 9_300)], Some(10)),
            ("a clock that was ahead", &[(9_000, 0), (0, 10), (24, 15)], Some(5)),
        ] {
            let mut samples = Samples::default();
            for (hours, used) in hours_and_bytes {
                samples.add(hours * 3_600_000, *used);
            }
            assert_eq!(samples.bytes_per_day(), expected, "{case}");
        }
    }
}
