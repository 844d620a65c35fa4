//! Paces a round of the damage check so that it ends within `archive.scrub_days`, also across restarts.

use std::path::PathBuf;

use tessera_base::config::ArchiveConfig;
use tessera_base::home::{remove_if_there, replace};
use tessera_base::time::now_ms;
use tessera_site::message;
use tessera_site::text::Message;

use super::PACE_BYTES_PER_S;
use crate::Archive;

const DAY_MS: u64 = 86_400_000;

/// The round in progress.
#[derive(Clone, Copy)]
pub(super) struct Round {
    began_ms: u64,
    pub(super) remaining_bytes: u64,
}

/// Holds the round's start in Unix milliseconds, until it is complete.
fn path(archive: &Archive) -> PathBuf {
    archive.pixels_directory.join("SCRUB")
}

impl Round {
    pub(super) fn begin_or_resume(archive: &Archive) -> Self {
        let kept = std::fs::read_to_string(path(archive)).ok().and_then(|text| text.parse::<u64>().ok());
        let began_ms = kept.unwrap_or(u64::MAX).min(now_ms());
        if let Err(error) = replace(&path(archive), began_ms.to_string().as_bytes(), 0o600) {
            tracing::debug!(%error, "failed to record the start of the damage check");
        }
        Self { began_ms, remaining_bytes: 0 }
    }

    pub(super) fn finish(archive: &Archive) -> anyhow::Result<()> {
        Ok(remove_if_there(&path(archive))?)
    }

    pub(super) fn seconds_left(&self, config: &ArchiveConfig, now_ms: u64) -> u64 {
        (self.began_ms + u64::from(config.scrub_days) * DAY_MS).saturating_sub(now_ms) / 1000
    }

    /// A quarter more than is needed, for new images and downtime.
    pub(super) fn bytes_per_second(&self, config: &ArchiveConfig, now_ms: u64) -> u64 {
        let needed = self.remaining_bytes / self.seconds_left(config, now_ms).max(1);
        (needed + needed / 4).max(PACE_BYTES_PER_S).min(config.scrub_bytes_per_second_max)
    }

    pub(super) fn warning(&self, config: &ArchiveConfig, now_ms: u64) -> Option<Message> {
        (self.remaining_bytes / config.scrub_bytes_per_second_max > self.seconds_left(config, now_ms)).then(|| {
            message!(
                "the damage check cannot finish its round within {} days: {} MB remain. Raise \
                 scrub_bytes_per_second_max or scrub_days in [archive], or use a faster disk",
                config.scrub_days,
                self.remaining_bytes / 1_000_000
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn a_round_ends_in_time_or_warns() {
        let config = ArchiveConfig::default();
        for (terabytes, days_down, is_late) in
            [(1, 0, false), (59, 0, false), (59, 20, false), (59, 25, true), (885, 0, true)]
        {
            let mut round = Round { began_ms: 0, remaining_bytes: terabytes * 1_000_000_000_000 };
            assert_eq!(round.warning(&config, days_down * DAY_MS).is_some(), is_late, "{terabytes} {days_down}");
            for hour in days_down * 24..30 * 24 {
                let read = round.bytes_per_second(&config, hour * 3_600_000) * 3600;
                round.remaining_bytes = round.remaining_bytes.saturating_sub(read);
            }
            assert_eq!(round.remaining_bytes > 0, is_late, "{terabytes} {days_down}");
        }
    }

    #[test]
    fn a_restart_does_not_move_the_deadline() {
        let folder = tempfile::tempdir().expect("a folder");
        let archive = testing::open(testing::engine(), folder.path());
        std::fs::write(path(&archive), "5").expect("written");
        assert_eq!([(); 2].map(|()| Round::begin_or_resume(&archive).began_ms), [5, 5]);
        Round::finish(&archive).expect("finished");
        assert!(Round::begin_or_resume(&archive).began_ms > 5);
    }
}
