//! Space that comes back to the file system: bytes that were discarded are given up, and packs of which most is dead are
//! compacted. In the background, one pack at a time and slower than a disk, so that nobody waits for it.
//!
//! Nothing here decides what may go: working copies are given up by [`crate::copying`], items by people
//! ([`crate::releasing`]). A crash at any moment leaves copies, never gaps: see the pixel store's `reclaim`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::catalogue::{CATALOGUE, cache, objects_of, quarantine};
use tessera_storage::engine::Batch;
use tessera_storage::pixels::internal::{is_complete, newest_packs, note_mostly_live, sparse_packs};
use tessera_storage::pixels::{ObjectHash, StoreError};
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::Archive;
use crate::pin::Pin;

/// Bytes that are read, or copied, in a second: a fraction of what the slowest disk does.
const PASSED_BYTES_PER_S: u64 = 64 << 20;
/// Bytes that compaction leaves free on the disk; less than the archive's own reserve, which it may use.
const ROOM_BYTES: u64 = 256 << 20;
/// In one step packs are looked at for so long: a large object has one of its own, and a disk may have many of those.
const LOOKS_FOR: Duration = Duration::from_secs(2);
/// Discarded items whose bytes are given up in one step; ingest waits meanwhile.
const FORGOTTEN_AT_ONCE: usize = 64;
/// Damaged places that are counted to notice a repair.
const DAMAGES_MAX: usize = 10_000;
/// So long after an object's removal, it is blanked if its pack is still there. That serves all removals since.
const PURGE_DELAY_MS: u64 = 7 * 86_400_000;
/// Blanking has a deadline, so it gets more of each step.
const PURGES_FOR: Duration = Duration::from_secs(20);

/// How far the packs have been looked at.
#[derive(Default)]
struct Round {
    last: u64,
    /// What is copied of these again and again would only take more space: they are left to the operator until the next start.
    damaged: BTreeSet<u64>,
    /// The packs that were mostly live. They are not read again until something may have changed that.
    live: BTreeSet<u64>,
    packs: Vec<u64>,
    /// The counts of deletions and of damaged places.
    counts: (u64, usize),
}

impl Round {
    /// The packs to read, starting after the last one. A removed pack can make other packs' tombstones unnecessary.
    fn due(&mut self, packs: Vec<u64>, counts: (u64, usize)) -> Vec<u64> {
        if counts != self.counts || self.packs.iter().any(|pack| packs.binary_search(pack).is_err()) {
            self.live.clear();
        }
        (self.packs, self.counts) = (packs, counts);
        let (before, behind) = self.packs.split_at(self.packs.partition_point(|pack| *pack <= self.last));
        behind
            .iter()
            .chain(before)
            .copied()
            .filter(|it| !self.live.contains(it) && !self.damaged.contains(it))
            .collect()
    }
}

/// Gives space back until `stop`.
pub async fn give_back(archive: Arc<Archive>, stop: CancellationToken) {
    let interval = Duration::from_millis(archive.config.archive.compaction_interval_ms);
    let mut round = Round::default();
    let shared = archive.clone();
    if let Ok(Err(error)) = spawn_blocking(move || shared.refetch_lost()).await {
        tracing::warn!(error = format!("{error:#}"), "failed to check the images that are cached from a PACS");
    }
    loop {
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            () = stop.cancelled() => return,
        }
        let (archive, stop) = (archive.clone(), stop.clone());
        let given_back = spawn_blocking(move || {
            let result = archive.give_back_some(&mut round, &stop);
            (round, result)
        });
        match given_back.await {
            Ok((looked_at, result)) => {
                round = looked_at;
                if let Err(error) = result {
                    tracing::warn!(error = format!("{error:#}"), "failed to reclaim disk space");
                }
            }
            Err(error) => return tracing::error!(%error, "disk space reclamation stopped"),
        }
    }
}

impl Archive {
    /// Finds the cached objects whose bytes are gone: an off-site snapshot may be older than their eviction.
    fn refetch_lost(&self) -> anyhow::Result<()> {
        for usage in cache::usages(self.catalogue.view())? {
            for object in objects_of(self.catalogue.view(), &usage.study, None)? {
                if !self.pixels.contains(&ObjectHash::blake3(object.hash))? {
                    self.catalogue.refetch(&object)?;
                }
            }
        }
        Ok(())
    }

    /// Forgets what was discarded, then looks at the packs that were emptied, and at some candidates, where it stopped.
    fn give_back_some(&self, round: &mut Round, stop: &CancellationToken) -> anyhow::Result<()> {
        let Some(_pin) = Pin::unless_backing_up(&self.pixels_directory)? else { return Ok(()) };
        self.forget_discarded()?;
        let purged = self.purge_packs(now_ms(), stop);
        let packs = self.compaction_candidates()?;
        let emptied = std::mem::take(&mut *locked(&self.emptied));
        for pack in emptied.iter().filter(|pack| is_complete(&self.pixels, **pack)) {
            self.compact_if_worth(*pack, stop)?;
        }
        let begun = Instant::now();
        let counts = (self.deletions.load(Ordering::SeqCst), self.pixels.damages(DAMAGES_MAX)?.len());
        for pack in round.due(packs, counts).into_iter().filter(|pack| !emptied.contains(pack)) {
            round.last = pack;
            match self.compact_if_worth(pack, stop) {
                Ok(true) => {}
                Ok(false) => {
                    note_mostly_live(&self.pixels, pack)?;
                    round.live.insert(pack);
                }
                Err(error) => {
                    if matches!(error.downcast_ref(), Some(StoreError::Damaged { .. })) {
                        round.damaged.insert(pack);
                    }
                    return Err(error.context(format!("pack {pack}")));
                }
            }
            if stop.is_cancelled() || begun.elapsed() > LOOKS_FOR {
                break;
            }
        }
        purged
    }

    /// The complete packs that are new or have lost an object, ascending. The others were looked at when they were new.
    fn compaction_candidates(&self) -> anyhow::Result<Vec<u64>> {
        let mut packs = BTreeSet::from_iter(newest_packs(&self.pixels));
        packs.extend(self.pixels.packs_with_deletions()?.into_iter().map(|(pack, _)| pack));
        packs.extend(sparse_packs(&self.pixels)?);
        packs.retain(|pack| is_complete(&self.pixels, *pack));
        Ok(packs.into_iter().collect())
    }

    /// Blanks objects that were removed long enough ago, so that they leave the disk and the copies. A pack that fails
    /// does not hold up the others.
    fn purge_packs(&self, now_ms: u64, stop: &CancellationToken) -> anyhow::Result<()> {
        self.pixels.date_deletions(now_ms)?;
        let (begun, mut packs, mut outcome) = (Instant::now(), self.pixels.packs_with_deletions()?, Ok(()));
        packs.retain(|(_, since_ms)| since_ms.abs_diff(now_ms) >= PURGE_DELAY_MS);
        // Newest first, so that a pass over the whole archive delays no later removal.
        packs.sort_by_key(|(_, since_ms)| std::cmp::Reverse(*since_ms));
        for (pack, _) in packs {
            outcome = outcome.and(self.pixels.blank(pack, now_ms));
            if stop.is_cancelled() || begun.elapsed() > PURGES_FOR {
                break;
            }
        }
        Ok(outcome?)
    }

    /// Returns whether the pack is worth compacting, even if that has to wait.
    fn compact_if_worth(&self, pack: u64, stop: &CancellationToken) -> anyhow::Result<bool> {
        let usage = self.pixels.usage(pack)?;
        let is_worth = usage.live_bytes * 2 <= usage.bytes;
        let has_room = usage.live_bytes == 0 || self.pixels.free_bytes()? > usage.live_bytes + ROOM_BYTES;
        if !is_worth || !has_room {
            return Ok(is_worth);
        }
        let (begun, mut passed) = (Instant::now(), 0);
        let mut pace = |bytes: u64| {
            passed += bytes;
            let due = begun + Duration::from_millis(passed * 1000 / PASSED_BYTES_PER_S);
            Handle::current().block_on(async {
                tokio::select! {
                    () = stop.cancelled() => Err(StoreError::BrokenOff),
                    () = tokio::time::sleep_until(due) => Ok(()),
                }
            })
        };
        match self.pixels.compact(pack, &mut pace) {
            Ok(bytes) => tracing::info!(pack, bytes, "pack compacted"),
            // Somebody waits for what is in it, or the node ends: another time.
            Err(StoreError::PackInUse { .. } | StoreError::BrokenOff) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(true)
    }

    /// Gives up the bytes of what was discarded, unless something else here is made of them.
    fn forget_discarded(&self) -> anyhow::Result<()> {
        loop {
            let some = quarantine::discarded(self.catalogue.view(), FORGOTTEN_AT_ONCE)?;
            if some.is_empty() {
                return Ok(());
            }
            let objects: Vec<_> =
                some.iter().map(|(_, record)| (vec![record.description.clone()], record.hash)).collect();
            // Otherwise a crash could leave records whose bytes are gone.
            self.wait_durable(self.catalogue.submit(Batch::new())?)?;
            self.forget_unneeded(None, &objects)?;
            let mut batch = Batch::new();
            for (key, _) in some {
                batch.delete(CATALOGUE, key);
            }
            self.submit(batch)?;
        }
    }
}

#[cfg(test)]
mod tests {
    use tessera_dicom::identifiers::Uid;
    use tessera_dicom::syntax::EXPLICIT_LITTLE;
    use tessera_site::catalogue::deidentified::CopyKey;
    use tessera_site::catalogue::evidence;
    use tessera_site::catalogue::quarantine::{Justification, Selection};
    use tessera_site::features::deidentified::port::CopyImages;

    use super::super::releasing::Action;
    use super::super::testing::{self, data_set, open};
    use super::*;
    use crate::deidentified::CopyStore;
    use crate::ingest::Origin;

    #[test]
    fn a_live_pack_is_read_again_only_after_a_change() {
        let mut round = Round::default();
        for (event, packs, counts, expected) in [
            ("the start", vec![1, 2], (0, 1), vec![1, 2]),
            ("nothing", vec![1, 2], (0, 1), vec![]),
            ("a new pack", vec![1, 2, 3], (0, 1), vec![3]),
            ("a deletion", vec![1, 2, 3], (1, 1), vec![1, 2, 3]),
            ("a compaction", vec![2, 3], (1, 1), vec![2, 3]),
            ("a repair", vec![2, 3], (1, 0), vec![2, 3]),
        ] {
            assert_eq!(round.due(packs, counts), expected, "after {event}");
            round.live.extend(expected);
        }
    }

    #[test]
    fn an_old_pack_is_a_candidate_only_after_a_deletion() {
        let folder = tempfile::tempdir().expect("a folder");
        let engine = testing::engine();
        let archive = open(engine.clone(), folder.path());
        let receipt = archive.pixels.store_and_wait(b"image", b"").expect("stored");
        archive.pixels.settled(receipt.id);
        // Ends the one pass over all packs.
        archive.pixels.date_deletions(1).expect("the index");
        archive.pixels.blank(1, 1).expect("nothing to blank");
        drop(archive);
        // A newer pack, after which the start continues.
        let packs = folder.path().join("packs");
        let header = std::fs::read(packs.join("0000000001.pack")).expect("a pack");
        std::fs::write(packs.join("0000001000.pack"), &header[..32]).expect("written");
        let archive = open(engine, folder.path());
        let candidates = || archive.compaction_candidates().expect("the index");
        assert_eq!(candidates(), [0_u64; 0]);
        archive.pixels.forget_and_wait(&receipt.hash, b"").expect("forgotten");
        archive.pixels.date_deletions(2).expect("the index");
        assert_eq!(candidates(), [1]);
        archive.pixels.blank(1, 3).expect("blanked");
        assert!(archive.pixels.packs_with_deletions().expect("the index").is_empty());
        assert_eq!(candidates(), [1], "blanking frees no space");
        note_mostly_live(&archive.pixels, 1).expect("the index");
        assert_eq!(candidates(), [0_u64; 0]);
    }

    #[tokio::test]
    async fn dropped_evidence_frees_its_space_once_no_other_copy_has_it() {
        let folder = tempfile::tempdir().expect("a folder");
        let archive = open(testing::engine(), folder.path());
        let test = move || {
            let [working, first, second] = [1, 2, 3].map(|record| testing::copy_id("county-b", record, 1));
            // With 8 MiB of pixel data, it has a pack of its own.
            let pixel_data = b"\xe0\x7f\x10\0OW\0\0\0\0\x80\0".to_vec();
            let images = [[data_set("1.4", "1.4.1", ""), pixel_data, vec![0; 8 << 20]].concat()];
            let (manifest, of) = (testing::manifest(&working, &images), CopyKey::new("1.4", &working.holder));
            let store = CopyStore(archive.clone());
            let mut incoming = store.receive_evidence(&of, &first, &manifest.objects[0]).expect("begun");
            incoming.write(&images[0]).expect("written");
            incoming.finish().expect("stored");
            let object = evidence::objects(archive.catalogue.view(), "1.4", &first).expect("read").remove(0);
            let pack = archive.pixels.own_pack(&ObjectHash::blake3(object.hash)).expect("the index").expect("a pack");
            let (file, mut batch) = (folder.path().join(format!("packs/{pack:010}.pack")), Batch::new());
            evidence::put(&mut batch, &second, &object);
            archive.submit(batch).expect("written");
            for copy in [first, second] {
                assert!(file.exists() && store.read(&object, 0, 256).expect("read") == images[0][..256]);
                let mut batch = Batch::new();
                evidence::remove(&mut batch, &copy, &object);
                archive.submit(batch).expect("written");
                archive.give_back_some(&mut Round::default(), &CancellationToken::new()).expect("reclaimed");
            }
            let begun = Instant::now();
            while file.exists() {
                assert!(begun.elapsed().as_secs() < 60, "the pack stays");
                archive.give_back_some(&mut Round::default(), &CancellationToken::new()).expect("reclaimed");
            }
        };
        tokio::task::spawn_blocking(test).await.expect("it passes");
    }

    #[tokio::test]
    async fn what_was_discarded_is_forgotten_unless_it_is_needed() {
        let folder = tempfile::tempdir().expect("a folder");
        let engine =
            tessera_storage::MemoryEngine::open(&tessera_base::tables::TABLES).expect("an engine").auto_flush(true);
        let archive = open(Arc::new(engine), folder.path());
        let address = "10.0.0.9".parse().expect("an address");
        let stranger = Origin::Association { calling_ae: "CT9".into(), called_ae: "TESSERA".into(), address };
        let (gone, needed) = (data_set("1.2.3", "1.2.3.1", "gone"), data_set("1.2.3", "1.2.3.2", "needed"));
        let syntax = || Uid::parse(EXPLICIT_LITTLE).expect("a UID");
        for object in [&gone, &needed] {
            archive.take(stranger.clone(), syntax(), None, object.clone().into()).await.expect("kept");
        }
        archive.take(Origin::Import, syntax(), None, needed.clone().into()).await.expect("kept");
        let has = |object: &[u8]| {
            archive.pixels().contains(&ObjectHash::blake3(*blake3::hash(object).as_bytes())).expect("the packs")
        };
        let (items, count) = quarantine::selected(&**archive.engine(), &Selection::All, 10).expect("a list");
        assert_eq!(count, 2);
        let justification = Justification::new("operator-1", "a test").expect("a justification");
        archive.decide(&items, Action::Discard, &justification, |_, became| assert!(became.is_ok())).expect("a disk");
        assert!(has(&gone) && has(&needed), "a decision deletes nothing yet");
        let forgetting = archive.clone();
        tokio::task::spawn_blocking(move || forgetting.forget_discarded()).await.expect("it ends").expect("forgotten");
        assert!(!has(&gone) && has(&needed));
        let purging = archive.clone();
        let purge = move || {
            purging.pixels.date_deletions(1).expect("the index");
            let noted = || purging.pixels.packs_with_deletions().expect("the index");
            let ((pack, since_ms), begun) = (noted()[0], Instant::now());
            while !noted().is_empty() && begun.elapsed().as_secs() < 60 {
                let (due_ms, stop) = (since_ms + PURGE_DELAY_MS, CancellationToken::new());
                purging.purge_packs(due_ms, &stop).expect("purged");
            }
            purging.pixels.blank_ranges(pack).map(|it| it.len())
        };
        assert_eq!(tokio::task::spawn_blocking(purge).await.expect("it ends"), Ok(1), "even in the growing pack");
        assert!(has(&needed));
        // It may come again.
        archive.take(stranger, syntax(), None, gone.clone().into()).await.expect("kept");
        let forgetting = archive.clone();
        tokio::task::spawn_blocking(move || forgetting.forget_discarded()).await.expect("it ends").expect("forgotten");
        assert!(has(&gone));
        assert_eq!(quarantine::selected(&**archive.engine(), &Selection::All, 10).expect("a list").1, 1);
    }
}
