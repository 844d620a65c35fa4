//! A start that looks only at unfinished packs, and the census that looks at the others afterwards.

use std::collections::BTreeSet;

use super::*;
use crate::engine::Batch;
use crate::pixels::index::{expected_bytes, watermark};
use crate::pixels::pack::{LOOKS, OPENED};

/// A pack holds one object.
fn small_packs() -> StoreOptions {
    StoreOptions { pack_bytes_max: 1500, ..options() }
}

fn start(directory: &Path, engine: &MemoryEngine) -> Rig {
    let mut recovered = Vec::new();
    let mut on_recovered = |record| {
        recovered.push(record);
        Ok(())
    };
    let engine = Arc::new(engine.clone());
    let opened = internal::open_unfinished(directory, site_key(), engine, small_packs(), None, &mut on_recovered);
    let (store, report) = opened.unwrap();
    Rig { store: Arc::new(store), recovered, report }
}

/// A closed store in which pack `n` holds `object(n)`.
fn filled(packs: u64) -> (TempDir, MemoryEngine) {
    let directory = TempDir::new().unwrap();
    let engine = new_engine();
    let rig = start(directory.path(), &engine);
    for pack in 1..=packs {
        assert_eq!(rig.put(&object(pack), b"").place.pack, pack);
    }
    drop(rig);
    (directory, engine)
}

fn object(number: u64) -> Vec<u8> {
    sample(number, 1000)
}

fn hash(number: u64) -> ObjectHash {
    ObjectHash::of(&object(number))
}

fn recovered(rig: &Rig) -> Vec<ObjectHash> {
    rig.recovered.iter().map(|record| record.hash).collect()
}

fn shorten(directory: &Path, pack: u64) {
    fs::File::options().write(true).open(pack_path(directory, pack)).unwrap().set_len(500).unwrap();
}

fn shortened_packs(store: &PixelStore) -> BTreeSet<u64> {
    let damages = store.damages(100).unwrap();
    damages.iter().filter(|damage| damage.what == DamageKind::PackShortened).map(|damage| damage.place.pack).collect()
}

#[derive(Debug, PartialEq)]
struct Cost {
    opened: usize,
    looks: usize,
    rows: usize,
}

fn cost_of_a_start(directory: &Path, engine: &MemoryEngine) -> Cost {
    OPENED.set(0);
    LOOKS.set(0);
    let before = engine.reads();
    let rig = start(directory, engine);
    assert_eq!(rig.report, RecoveryReport::default());
    Cost { opened: OPENED.get(), looks: LOOKS.get(), rows: engine.reads() - before }
}

#[test]
fn a_start_costs_nothing_for_a_finished_pack() {
    let [young, old] = [4, 40].map(|packs| {
        let (directory, engine) = filled(packs);
        let rig = start(directory.path(), &engine);
        let stub = Stub { pack: 2, bytes: rig.store.core.packs.file_bytes(2).unwrap(), locator: Vec::new() };
        rig.store.evict(&stub).unwrap();
        drop(rig);
        cost_of_a_start(directory.path(), &engine)
    });
    assert_eq!(young, old);
    assert_eq!(old.opened, 1);
}

#[test]
fn no_finished_pack_is_opened_after_an_upgrade_a_restore_or_a_foreign_change() {
    let (directory, engine) = filled(12);
    let mut batch = Batch::new();
    batch.delete(OBJECTS, b"F");
    engine.submit(batch).unwrap();
    assert_eq!(cost_of_a_start(directory.path(), &engine).opened, 1);
    fs::create_dir(directory.path().join("cold")).unwrap();
    assert_eq!(cost_of_a_start(directory.path(), &engine).opened, 1);
    Restoring::open(directory.path(), site_key(), &engine).unwrap().finish(&BTreeSet::new()).unwrap();
    assert_eq!(cost_of_a_start(directory.path(), &engine).opened, 1);
}

#[test]
fn missing_and_shortened_packs_are_reported_after_the_start() {
    let (directory, engine) = filled(8);
    shorten(directory.path(), 2);
    shorten(directory.path(), 5);
    let rig = start(directory.path(), &engine);
    assert_eq!(rig.report, RecoveryReport::default());
    fs::remove_file(pack_path(directory.path(), 7)).unwrap();
    for lost in [2, 7] {
        assert!(matches!(rig.store.read(&hash(lost)), Err(StoreError::Damaged { .. })));
    }
    assert!(rig.put(&object(5), b"").is_new, "a resend is not taken for a duplicate");
    assert_eq!(rig.store.read(&hash(5)).unwrap(), object(5));
    assert_eq!(rig.store.census().unwrap().local_packs, 9);
    assert_eq!(shortened_packs(&rig.store), [2, 5, 7].into());
    drop(rig);
    let rig = start(directory.path(), &engine);
    assert_eq!(shortened_packs(&rig.store), [2, 5, 7].into());
    assert_eq!(rig.store.space().local_packs, 9);
}

#[test]
fn an_unsettled_record_in_an_old_pack_is_handed_over() {
    let (directory, engine) = filled(2);
    let rig = start(directory.path(), &engine);
    rig.store.store_and_wait(&object(3), b"").unwrap();
    for number in 4..8 {
        rig.put(&object(number), b"");
    }
    drop(rig);
    assert_eq!(recovered(&start(directory.path(), &engine)), [hash(3)]);
    assert!(start(directory.path(), &engine).recovered.is_empty());
}

#[test]
fn an_older_index_catches_up_with_the_packs() {
    let (directory, engine) = filled(3);
    let older = MemoryEngine::restore(&engine.image()).auto_flush(true);
    let rig = start(directory.path(), &engine);
    for number in 4..7 {
        rig.put(&object(number), b"");
    }
    drop(rig);
    let rig = start(directory.path(), &older);
    assert_eq!(recovered(&rig), [hash(4), hash(5), hash(6)]);
    assert_eq!(rig.put(&object(7), b"").place.pack, 7);
}

#[test]
fn a_pack_that_is_put_back_is_kept_until_a_start_has_scanned_it() {
    let (directory, _) = filled(5);
    let path = pack_path(directory.path(), 2);
    let bytes = fs::read(&path).unwrap();
    fs::remove_file(&path).unwrap();
    let engine = new_engine();
    let rig = start(directory.path(), &engine);
    fs::write(&path, bytes).unwrap();
    assert_eq!(rig.store.compact(2, &mut |_| Ok(())), Err(StoreError::PackInUse { pack: 2 }));
    fs::write(pack_path(directory.path(), 6), b"").unwrap();
    assert_eq!(rig.put(&object(7), b"").place.pack, 7);
    rig.store.census().unwrap();
    drop(rig);
    assert_eq!(recovered(&start(directory.path(), &engine)), [hash(2)]);
}

#[test]
fn the_sums_are_counted_after_the_start() {
    let (directory, engine) = filled(7);
    let rig = start(directory.path(), &engine);
    rig.put(&object(8), b"");
    let stored_bytes = rig.store.savings().stored_bytes;
    assert_eq!(stored_bytes, rig.store.census().unwrap().local_bytes);
    assert_eq!(internal::bytes_from(&rig.store, ScrubCursor::default()), Ok(stored_bytes));
    rig.put(&object(9), b"");
    let savings = rig.store.savings();
    drop(rig);
    assert_eq!(Rig::open(directory.path(), &engine).store.savings(), savings);
}

#[test]
fn asking_whether_the_sums_are_ready_does_not_count_all_packs() {
    let [young, old] = [12, 40].map(|packs| {
        let (directory, engine) = filled(packs);
        let rig = start(directory.path(), &engine);
        let before = engine.reads();
        assert!(!internal::has_savings(&rig.store));
        let rows = engine.reads() - before;
        rig.store.census().unwrap();
        assert!(internal::has_savings(&rig.store));
        rows
    });
    assert_eq!(young, old);
    let (directory, engine) = filled(4);
    assert!(internal::has_savings(&start(directory.path(), &engine).store));
}

#[test]
fn a_pack_whose_watermark_met_a_full_disk_stays_unfinished() {
    let (directory, engine) = filled(2);
    let rig = start(directory.path(), &engine);
    rig.put(&object(3), b"");
    engine.set_full(true);
    assert!(rig.store.store_and_wait(&object(4), b"").is_err());
    engine.set_full(false);
    rig.put(&object(4), b"");
    drop(rig);
    drop(start(directory.path(), &engine));
    assert_eq!(watermark(&engine, 3).unwrap(), expected_bytes(&engine, 3).unwrap());
}

#[test]
fn a_suspect_pack_does_not_wait_for_the_next_census() {
    let (directory, engine) = filled(8);
    let rig = start(directory.path(), &engine);
    let mut census = internal::Census::begin(&rig.store).unwrap();
    assert_eq!(census.step(&rig.store), Ok(None));
    shorten(directory.path(), 2);
    rig.store.core.packs.suspect(2);
    census.step(&rig.store).unwrap();
    assert_eq!(shortened_packs(&rig.store), [2].into());
}
