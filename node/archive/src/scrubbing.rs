//! Looking after what lies on the disk: all packs and the archive's database are read again, slowly, round after round,
//! so that rot is found while there are copies; what is damaged is named for the people who can heal it.
//!
//! Damage is found here, at a start and by readers, and kept by the pixel store. An object that is damaged is neither
//! shown nor sent; the same bytes, sent again, heal it. Not here: repair.
//!
//! Bounded: one record at a time, at no more than `archive.scrub_bytes_per_second_max`.

mod census;
mod database;
mod names;
mod round;
mod unreadable;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::text::Message;
use tessera_site::{in_english, message};
use tessera_storage::pixels::internal::bytes_from;
use tessera_storage::pixels::{ScrubCursor, ScrubReport};
use tokio::time::Instant;

use self::census::PacedCensus;
use self::database::read_database;
pub use self::names::DamagedStudy;
use self::round::Round;
use crate::Archive;

/// The pace of a check that is in no hurry.
pub const PACE_BYTES_PER_S: u64 = 8 * 1024 * 1024;
/// How often the rest of a round is measured, because new images add to it.
const MEASURING: Duration = Duration::from_secs(600);
/// Measuring takes at most one part in so many of the time.
const MEASURING_SHARE: u32 = 10_000;
/// The most lost time that is made up for at full speed.
const CATCH_UP_MAX: Duration = Duration::from_secs(1);
/// Naming damage takes at most one part in so many of the time.
const NAMING_SHARE: u32 = 20;
const NAMING_PAUSE_MAX: Duration = Duration::from_secs(600);
/// The least time between the starts of two rounds.
const REST: Duration = Duration::from_secs(24 * 3600);
/// How often it is looked whether a reader has met damage that has no name yet.
const NAMING: Duration = Duration::from_secs(5);
/// Bytes between two notes of how far the round is.
const CURSOR_KEPT_BYTES: u64 = 256 * 1024 * 1024;
/// Damaged places that are looked at before a round.
const LOOKED_AT_AGAIN_MAX: usize = 1000;

/// What is known of the disk's condition. In memory: the store keeps the damages themselves.
#[derive(Default)]
pub struct Condition {
    findings: Mutex<Arc<names::Findings>>,
    naming: Mutex<()>,
    round: Mutex<Option<Round>>,
    /// The archive's database can't be read everywhere.
    database: Mutex<Option<String>>,
}

/// How long `bytes` take at the pace.
pub fn pace(bytes: u64) -> Duration {
    Duration::from_millis(bytes.saturating_mul(1000) / PACE_BYTES_PER_S)
}

/// Scrubs for ever.
pub async fn scrub(archive: Arc<Archive>) {
    if database::is_interrupted(&archive) {
        read_database(&archive).await;
    }
    let mut from = cursor(&archive);
    loop {
        let began = Instant::now();
        let looked_again = look_again(&archive).await;
        if let Err(error) = looked_again.and(round(&archive, from).await) {
            tracing::error!(error = format!("{error:#}"), "failed to scrub the packs");
        }
        read_database(&archive).await;
        // A round that began in the middle is no whole one.
        if from == ScrubCursor::default() {
            tokio::time::sleep_until(began + REST).await;
        }
        from = ScrubCursor::default();
    }
}

fn cursor(archive: &Archive) -> ScrubCursor {
    archive.pixels().scrub_cursor().unwrap_or_default()
}

/// A disk that could not be read may be well again, and a pack restored: what was damaged need not wait for a whole round.
async fn look_again(archive: &Arc<Archive>) -> anyhow::Result<()> {
    for damage in archive.pixels().damages(LOOKED_AT_AGAIN_MAX)? {
        tokio::time::sleep(pace(step(archive, ScrubCursor::at(damage.place)).await?.bytes_read)).await;
    }
    Ok(())
}

async fn round(archive: &Arc<Archive>, from: ScrubCursor) -> anyhow::Result<()> {
    let (mut next, mut since_kept) = (Some(from), 0);
    let shared = archive.clone();
    let mut round = spawn_blocking(move || Round::begin_or_resume(&shared)).await?;
    let (mut due, mut measure_at) = (Instant::now(), Instant::now());
    while let Some(at) = next {
        if Instant::now() >= measure_at {
            let shared = archive.clone();
            let began = Instant::now();
            round.remaining_bytes = spawn_blocking(move || bytes_from(shared.pixels(), at)).await??;
            measure_at = Instant::now() + (began.elapsed() * MEASURING_SHARE).clamp(MEASURING, REST);
        }
        *locked(&archive.condition().round) = Some(round);
        let report = step(archive, at).await?;
        round.remaining_bytes = round.remaining_bytes.saturating_sub(report.bytes_read);
        let rate = round.bytes_per_second(&archive.config.archive, now_ms());
        due += due.elapsed().saturating_sub(CATCH_UP_MAX)
            + Duration::from_secs_f64(report.bytes_read as f64 / rate as f64);
        tokio::time::sleep_until(due).await;
        since_kept += report.bytes_read;
        if since_kept >= CURSOR_KEPT_BYTES || report.next.is_none() {
            since_kept = 0;
            archive.pixels().keep_scrub_cursor(report.next.unwrap_or_default())?;
        }
        next = report.next;
    }
    *locked(&archive.condition().round) = None;
    Round::finish(archive)
}

/// Looks at one record.
async fn step(archive: &Arc<Archive>, at: ScrubCursor) -> anyhow::Result<ScrubReport> {
    let scrubbing = archive.clone();
    let report = spawn_blocking(move || scrubbing.pixels().scrub_next(at)).await??;
    if let Some(damage) = &report.damage {
        tracing::error!(%damage, "scrub found corrupt data on this node's disk");
    }
    if let Some(error) = &report.failure {
        tracing::error!(%error, "failed to scrub a pack; continuing with the others");
    }

    Ok(report)
}

/// Looks for missing packs and finds the names of damaged objects, for ever.
pub async fn name_damages(archive: Arc<Archive>) {
    let census = Arc::new(Mutex::new(PacedCensus::new()));
    loop {
        let naming = archive.clone();
        let census = census.clone();
        let began = Instant::now();
        let named = spawn_blocking(move || {
            let counted = locked(&census).advance(naming.pixels());
            naming.update_findings().and(counted)
        })
        .await;
        if let Ok(Err(error)) = named {
            tracing::error!(error = format!("{error:#}"), "failed to identify the damaged objects");
        }
        tokio::time::sleep((began.elapsed() * NAMING_SHARE).clamp(NAMING, NAMING_PAUSE_MAX)).await;
    }
}

impl Condition {
    fn database_damaged(&self, table: &str, error: &str) {
        tracing::error!(table, error, "the archive database is corrupt");
        *locked(&self.database) = Some(format!("table {table}: {error}"));
    }
}

impl Archive {
    /// Says so if the damage check will not finish its round in time.
    pub fn coded_scrub_warning(&self) -> Option<Message> {
        locked(&self.condition().round).as_ref()?.warning(&self.config.archive, now_ms())
    }

    in_english!(scrub_warning(&self) -> Option<String> = coded_scrub_warning);

    /// What people have to know of the disk's condition, in sentences that say what helps.
    pub fn coded_damage_sentences(&self) -> anyhow::Result<Vec<Message>> {
        let mut sentences = self.image_damage()?;
        if let Some(what) = &*locked(&self.condition().database) {
            sentences.push(message!(
                "the archive database is corrupt ({what}): the affected records cannot be read. Stop the node and \
                 restore its directory from backup"
            ));
        }
        Ok(sentences)
    }

    in_english!(damage_sentences(&self) -> anyhow::Result<Vec<String>> = coded_damage_sentences);
}

#[cfg(test)]
mod tests {
    use tessera_base::tables::TABLES;

    use super::super::testing;
    use super::*;

    #[test]
    fn the_pace_is_that_of_the_bytes() {
        assert_eq!(pace(PACE_BYTES_PER_S), Duration::from_secs(1));
        assert_eq!(pace(0), Duration::ZERO);
    }

    #[test]
    fn what_is_damaged_is_named_by_its_study_and_instance() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let engine = Arc::new(tessera_storage::MemoryEngine::open(&TABLES).expect("tables").auto_flush(true));
        let archive = testing::open(engine, folder.path());
        let id = testing::copy_id("county-b", 1, 1);
        let data_sets = [testing::data_set("1.2.3", "1.2.3.4", "one"), testing::data_set("1.2.3", "1.2.3.5", "two")];
        testing::whole(&archive, &id, &data_sets);
        let pack = folder.path().join("packs/0000000001.pack");
        let mut bytes = std::fs::read(&pack).expect("a pack");
        // In the first record's body, behind the heads of pack and record.
        bytes[200] ^= 1;
        std::fs::write(&pack, bytes).expect("written");
        assert_eq!(archive.damage_sentences().expect("sentences"), [""; 0]);
        let mut next = Some(ScrubCursor::default());
        while let Some(at) = next {
            next = archive.pixels().scrub_next(at).expect("a step").next;
        }
        archive.find_damaged_studies().expect("names");
        let sentences = archive.damage_sentences().expect("sentences");
        let [sentence] = sentences.as_slice() else { panic!("{sentences:?}") };
        assert!(
            sentence.contains("cannot read object 1.2.3.4 of study 1.2.3 (working copy from county-b)"),
            "{sentence}"
        );
        assert!(sentence.contains("pack 1 at byte 32: the body is unreadable"), "{sentence}");
        assert!(sentence.contains("resend it"), "{sentence}");
    }

    #[tokio::test]
    async fn a_database_that_is_readable_again_is_no_longer_reported() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let archive = testing::open(testing::engine(), folder.path());
        archive.condition().database_damaged("catalogue", "the disk did not answer");
        assert_eq!(archive.damage_sentences().expect("sentences").len(), 1);
        read_database(&archive).await;
        assert_eq!(archive.damage_sentences().expect("sentences"), [""; 0]);
    }

    #[tokio::test]
    async fn a_pack_that_can_not_be_worked_with_ends_no_round() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let archive = testing::open(testing::engine(), folder.path());
        testing::whole(&archive, &testing::copy_id("county-b", 1, 1), &[testing::data_set("1.2.3", "1.2.3.4", "one")]);
        let packs = folder.path().join("packs");
        let mut bytes = std::fs::read(packs.join("0000000001.pack")).expect("a pack");
        bytes[200] ^= 1;
        std::fs::write(packs.join("0000000001.pack"), bytes).expect("written");
        std::os::unix::fs::symlink("0000000000.pack", packs.join("0000000000.pack")).expect("a link to itself");
        round(&archive, ScrubCursor::default()).await.expect("a whole round");
        assert_eq!(archive.pixels().damages(10).expect("damages").len(), 1, "the pack behind it was read");
    }
}
