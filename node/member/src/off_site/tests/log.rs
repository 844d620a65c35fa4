//! The change log of real databases, with the shipper on its thread.

mod restoration;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use rand::RngCore;
use tessera_base::config::OffSiteConfig;
use tessera_base::home::replace;
use tessera_storage::changes::Changes;
use tessera_storage::{Batch, Engine, EngineOptions, Pairs, RocksEngine, View};

use super::{Bench, DAY_MS, files_below};
use crate::backup::manifest::pack_path;
use crate::backup::repository::Repository;
use crate::backup::store::Directory;
use crate::off_site::capture::{Captured, Databases};
use crate::off_site::log::{self, End, Mark, Reader, Shipper};
use crate::off_site::round::Copier;
use crate::off_site::upload::Target;

const DATABASES: [&str; 2] = ["archive/db", "ledger"];

fn open(directory: &std::path::Path) -> RocksEngine {
    RocksEngine::open(directory, &["t"], EngineOptions { reserve_bytes: 0, ..EngineOptions::default() })
        .expect("opened")
}

fn rows(engines: &[RocksEngine; 2]) -> [Pairs; 2] {
    engines.each_ref().map(|engine| engine.scan_prefix("t", b"", usize::MAX).expect("rows"))
}

struct Node<'b> {
    bench: &'b Bench,
    engines: [RocksEngine; 2],
    target: Target,
    purged_ms: AtomicU64,
}

impl Databases for Node<'_> {
    fn changes(&self) -> anyhow::Result<[&dyn Changes; 2]> {
        Ok([&self.engines[0], &self.engines[1]])
    }

    fn activity(&self) -> [u64; 3] {
        [self.engines[0].sequence(), self.engines[1].sequence(), 0]
    }

    fn extent(&self) -> [u64; 3] {
        [0; 3]
    }

    fn check_fence(&self, _: &Repository) -> anyhow::Result<()> {
        Ok(())
    }

    fn layout(&self) -> anyhow::Result<Mark> {
        Ok(Mark {
            ledger: DATABASES[1].into(),
            folders: DATABASES.map(Into::into).into(),
            purged_ms: self.purged_ms.load(Relaxed),
            ..Mark::default()
        })
    }

    fn checkpoint(&self, target: &str) -> anyhow::Result<Captured> {
        let (root, mut captured) =
            (self.target.folder.path(""), Captured { files: Vec::new(), checkpoints: Vec::new() });
        for (engine, name) in self.engines.iter().zip(DATABASES) {
            captured.add((&root, target), &root.join(name), |to| engine.checkpoint(to))?;
        }
        Ok(captured)
    }
}

/// Stops the shipper even if an assertion fails.
struct Stopping<'t>(&'t Target);

impl Drop for Stopping<'_> {
    fn drop(&mut self) {
        self.0.stop();
    }
}

impl<'b> Node<'b> {
    /// The databases lie in the copy's own folder, where they are not taken for small files.
    fn open(bench: &'b Bench, bytes_per_second: Option<u64>) -> Self {
        let target = Target::new(&bench.home, &OffSiteConfig { bytes_per_second, ..bench.config() });
        target.progress.set(|it| it.extent = Some([0; 3]));
        let engines = DATABASES.map(|name| {
            RocksEngine::keep_changes(&target.folder.path(name), true).expect("kept");
            open(&target.folder.path(name))
        });
        Self { bench, engines, target, purged_ms: AtomicU64::new(0) }
    }

    /// Runs `work` after a first round.
    fn run<T>(self, work: impl FnOnce(&Self, &mut Copier) -> T) -> T {
        std::thread::scope(|scope| {
            let _stopping = Stopping(&self.target);
            scope.spawn(|| {
                let (mut shipper, repository) = (Shipper::new(&self.target, &self), self.bench.repository());
                let _stopping = Stopping(&self.target);
                while self.target.wait_until(Instant::now()).is_ok() && shipper.step(&repository).is_ok() {}
            });
            self.bench.append(1, 10);
            let mut copier = self.bench.copier(&self.target);
            copier.databases = Some(&self);
            assert!(copier.round(1).expect("a round"));
            work(&self, &mut copier)
        })
    }

    fn write(&self, key: u8, bytes: usize) {
        for engine in self.engines.iter().rev() {
            let (mut batch, mut value) = (Batch::new(), vec![0; bytes]);
            tessera_base::rng().fill_bytes(&mut value);
            batch.put("t", [key], value);
            engine.submit(batch).and_then(|_| engine.sync()).expect("written");
        }
    }

    /// Returns the number of the segment that has the row.
    fn ship(&self, key: u8) -> u64 {
        self.write(key, 10);
        let asked_at = self.target.progress.ask();
        let progress = self.target.progress.wait(std::time::Duration::from_secs(60), |it| it.records_at >= asked_at);
        progress.position.expect("a log").number
    }

    fn is_restorable(&self) -> bool {
        let (restored, end) = self.bench.replayed();
        restored == rows(&self.engines) && matches!(end, End::Reached | End::More)
    }
}

impl Bench {
    fn mark(&self) -> Mark {
        self.repository().read_restorable(&self.newest()).expect("a snapshot").1.expect("a mark")
    }

    fn replayed(&self) -> ([Pairs; 2], End) {
        let (scratch, repository, mark) = (tempfile::tempdir().expect("a folder"), self.repository(), self.mark());
        for (path, content) in self.restored(&self.newest()).into_iter().filter(|it| !mark.staged.contains(&it.0)) {
            replace(&scratch.path().join(path), &content, 0o600).expect("written");
        }
        let (engines, mut reader) = (DATABASES.map(|name| open(&scratch.path().join(name))), Reader::after(mark.base));
        while let Some(segment) = reader.next(&repository).expect("read") {
            segment.apply(&engines[0], &engines[1]).expect("applied");
            assert!(engines[0].sequence() <= engines[1].sequence(), "the ledger is behind the archive");
        }
        (rows(&engines), reader.end(&repository).expect("an end"))
    }

    fn segments(&self) -> Vec<String> {
        let names = files_below(self.remote.path()).into_keys();
        names.filter(|name| name.starts_with("log/") && !name.starts_with("log/index")).collect()
    }

    fn segment(&self, number: u64) -> std::path::PathBuf {
        self.remote.path().join(format!("log/{:016x}-000000000/{number:012}", self.mark().base.lineage))
    }
}

#[test]
fn the_log_continues_across_a_restart_and_writes_to_a_stopped_node() {
    let bench = Bench::new();
    let base = Node::open(&bench, None).run(|node, copier| {
        let snapshot = bench.newest();
        node.ship(1);
        copier.round(2).expect("a round");
        assert!(node.is_restorable() && bench.newest() == snapshot);
        bench.mark().base
    });
    let stopped = Node::open(&bench, None);
    (2..9).for_each(|key| stopped.write(key, 1 << 20));
    drop(stopped);
    Node::open(&bench, None).run(|node, copier| {
        assert!(node.is_restorable() && bench.mark().base == base);
        copier.round(1 + DAY_MS).expect("a round");
        let daily = bench.mark().base;
        assert!(node.is_restorable() && daily.lineage == base.lineage && daily.number > base.number + 4);
    });
}

#[test]
fn a_damaged_segment_or_a_lost_end_is_a_gap_until_the_next_base() {
    let bench = Bench::new();
    let repository = bench.repository();
    Node::open(&bench, None).run(|node, copier| {
        let damaged = node.ship(1);
        node.ship(2);
        let mut follower = Reader::after(bench.mark().base);
        std::fs::write(bench.segment(damaged), b"damaged").expect("written");
        assert!(matches!(bench.replayed().1, End::Gap { last, .. } if last > damaged));
        assert!(!log::check(&repository, &node.target.folder).expect("checked"));
        copier.round(2).expect("a round");
        assert!(node.is_restorable() && log::check(&repository, &node.target.folder).expect("checked"));
        while follower.next(&repository).expect("read").is_some() {}
        assert_eq!(follower.end(&repository).expect("an end"), End::Superseded { snapshot: bench.newest() });
        node.ship(3);
        bench.append(1, 10);
        copier.round(3).expect("a round");
    });
    let old = bench.mark();
    (old.end.number..old.end.number + 9).for_each(|number| drop(std::fs::remove_file(bench.segment(number))));
    assert_eq!(bench.replayed().1, End::Gap { last: old.end.number, until_ms: old.end.until_ms });
    Node::open(&bench, None).run(|node, _| assert!(node.is_restorable()));
    assert_ne!(bench.mark().base.lineage, old.base.lineage);

    let (before, folder) = (bench.segments(), bench.target().folder);
    log::thin(&repository, &folder).expect("thinned");
    assert_eq!(bench.segments(), before);
    for name in repository.snapshots().expect("names").iter().rev().skip(1) {
        repository.store().delete(&format!("snapshots/{name}")).expect("deleted");
    }
    log::thin(&repository, &folder).expect("thinned");
    let lineage = format!("{:016x}", bench.mark().base.lineage);
    assert_eq!(bench.segments(), Vec::from_iter(before.into_iter().filter(|name| name.contains(&lineage))));
}

#[test]
fn images_and_records_pass_a_base_that_takes_several_rounds() {
    let bench = Bench::new();
    Node::open(&bench, Some(250_000)).run(|node, copier| {
        node.write(1, 510_000);
        node.engines.iter().for_each(|engine| engine.purge().expect("purged"));
        node.purged_ms.store(7, Relaxed);
        bench.append(2, 10);
        assert!(copier.round(2).expect("a round") && copier.is_sending_base());
        node.ship(2);
        assert!(node.is_restorable() && bench.restored(&bench.newest()).contains_key(&pack_path(2)));
        assert_eq!((bench.mark().purged_ms, bench.mark().staged.len()), (0, 2));
        assert!(copier.round(3).expect("a round") && node.is_restorable());
        assert_eq!((bench.mark().purged_ms, bench.mark().staged.len()), (7, 0));
    });
}

#[test]
fn a_segment_whose_answer_was_lost_is_repeated_unchanged() {
    let bench = Bench::new();
    let node = Node::open(&bench, None);
    let direct = Repository::off_site(Box::new(Directory::new(bench.remote.path())), "a", &[7; 32]);
    let mut shipper = Shipper::new(&node.target, &node);
    shipper.step(&direct).expect("shipped");
    node.write(1, 10);
    node.target.progress.ask();
    bench.link.fails_at.store(1, Relaxed);
    assert!(shipper.step(&bench.repository()).is_err() && node.target.progress.get().is_awaited());
    let before = files_below(bench.remote.path());
    node.write(2, 10);
    shipper.step(&direct).expect("shipped");
    let after = files_below(bench.remote.path());
    assert!(before.iter().all(|(name, content)| after[name] == *content) && bench.segments().len() == 3);
}

#[test]
fn a_database_that_was_rolled_back_begins_a_new_lineage_and_preserves_the_old() {
    let (bench, older) = (Bench::new(), tempfile::tempdir().expect("a folder"));
    Node::open(&bench, None).run(|node, _| {
        node.engines[0].checkpoint(&older.path().join("db")).expect("written");
        node.ship(1);
    });
    let (snapshot, lineage, database) =
        (bench.newest(), bench.mark().base.lineage, bench.target().folder.path(DATABASES[0]));
    std::fs::remove_dir_all(&database)
        .and_then(|()| std::fs::rename(older.path().join("db"), database))
        .expect("moved");
    Node::open(&bench, None).run(|node, _| assert!(node.is_restorable() && bench.mark().base.lineage != lineage));
    assert!(log::is_last_of_lineage(&bench.repository(), &snapshot).expect("read"));
    assert_eq!(bench.target().state().preserved, [snapshot]);
}

#[test]
fn a_deleted_row_leaves_the_bases_and_the_log_of_an_idle_node() {
    let (bench, mut secret) = (Bench::new(), vec![0; 4000]);
    tessera_base::rng().fill_bytes(&mut secret);
    Node::open(&bench, None).run(|node, copier| {
        let (mut put, mut delete) = (Batch::new(), Batch::new());
        put.put("t", [9], secret.clone());
        delete.delete("t", [9]);
        for (day, batch) in [(1, put), (2, delete)] {
            for engine in node.engines.iter().rev() {
                engine.submit(batch.clone()).and_then(|_| engine.sync()).expect("written");
            }
            node.ship(1);
            node.engines.iter().for_each(|engine| engine.purge().expect("purged"));
            node.purged_ms.store(day, Relaxed);
            while bench.mark().purged_ms != day {
                copier.round(day * DAY_MS).expect("a round");
            }
        }
        for (day, expected) in [(2, "chunks log"), (4, "")] {
            bench.thin_at(day * DAY_MS).expect("thinned");
            log::thin(&bench.repository(), &node.target.folder).expect("thinned");
            assert_eq!(bench.folders_with(&secret[2000..2016]), expected);
            assert!(node.is_restorable());
        }
    });
}

#[test]
fn a_listing_finds_a_lost_segment() {
    let bench = Bench::new();
    Node::open(&bench, None).run(|node, copier| {
        let is_whole = || log::check_listed(&bench.repository(), &node.target.folder).expect("listed");
        let lost = node.ship(1);
        bench.append(1, 10);
        assert!(copier.round(2).expect("a round") && is_whole());
        std::fs::remove_file(bench.segment(lost)).expect("lost");
        assert!(!is_whole());
        assert!(copier.round(3).expect("a round") && is_whole() && node.is_restorable());
    });
}

#[test]
fn a_large_archive_gets_its_new_base_first_and_an_older_snapshot_keeps_its_time() {
    let bench = Bench::new();
    let repository = bench.repository();
    Node::open(&bench, None).run(|node, copier| {
        (1..=5).for_each(|shelf| bench.append(shelf * 1024, 10));
        copier.round(5000).expect("a round");
        node.ship(1);
    });
    crate::off_site::record_restore(&bench.home, "a", &bench.newest()).expect("recorded");
    Node::open(&bench, None).run(|node, _| assert!(node.is_restorable()));
    let names = repository.snapshots().expect("names");
    let [(old, _), (early, mark)] = [1, 2].map(|at| repository.read_restorable(&names[at]).expect("a snapshot"));
    assert_eq!((early.created_ms, early.shelves, names.len()), (5000, old.shelves, 4));
    assert_eq!(mark.map(|it| it.base), Some(bench.mark().base));

    assert!(log::is_last_of_lineage(&repository, &names[1]).expect("read"));
    repository.store().delete(&format!("snapshots/{}", names[1])).expect("thinned");
    assert!(!log::is_last_of_lineage(&repository, &names[0]).expect("read"));
}
