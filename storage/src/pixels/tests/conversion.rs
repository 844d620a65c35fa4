//! Conversion beside kills, full disks, deletions, restores and damage.

use std::time::{Duration, SystemTime};

use super::compression::{choose, image, put_streamed};
use super::*;
use crate::engine::{Batch, DurableCallback, EngineError, Pairs, Ticket, View};

const ENVELOPES: [&[u8]; 4] = [b"first", b"jpeg", b"again", b"last"];

/// In the order of [`ENVELOPES`].
fn objects() -> [Vec<u8>; 4] {
    [image(0, 20_000), image(1, 3000), image(0, 20_000), image(2, MIB + 9000)]
}

fn hash(number: usize) -> ObjectHash {
    ObjectHash::of(&objects()[number])
}

fn open(directory: &Path, engine: &MemoryEngine) -> Rig {
    let rig = Rig::open(directory, engine);
    rig.store.set_compression(choose, false);
    rig
}

/// Pack 1 has the objects and pack 2 grows, so a conversion makes pack 3.
fn filled() -> (TempDir, MemoryEngine, Rig) {
    let (directory, engine) = (TempDir::new().unwrap(), new_engine());
    let rig = open(directory.path(), &engine);
    objects().iter().zip(ENVELOPES).for_each(|(object, envelope)| _ = rig.put(object, envelope));
    assert_eq!(rig.store.close_for_conversion(), Ok(true));
    (directory, engine, rig)
}

fn convert(store: &PixelStore, pack: u64) -> Result<u64, StoreError> {
    store.convert(pack, &mut |_| Ok(()))?.commit()
}

fn due(store: &PixelStore) -> [Vec<u64>; 2] {
    [Backlog::Earlier, Backlog::Recent].map(|backlog| store.packs_to_convert(backlog, 0, 100))
}

fn clone_of(engine: &MemoryEngine) -> MemoryEngine {
    MemoryEngine::restore(&engine.image()).auto_flush(true)
}

fn assert_sound(store: &PixelStore, numbers: &[usize]) {
    let objects = objects();
    numbers.iter().for_each(|it| assert!(store.read(&ObjectHash::of(&objects[*it])).unwrap() == objects[*it]));
    store.census().unwrap();
    assert!(store.complete_packs().unwrap().iter().all(|pack| store.verify_pack(*pack).unwrap()));
    assert_eq!(store.damages(1).unwrap(), []);
}

/// Converts what is left, and checks the result and its sums.
fn assert_converges(store: &PixelStore) {
    assert_sound(store, &[0, 1, 3]);
    due(store).concat().into_iter().for_each(|pack| _ = convert(store, pack).unwrap());
    assert_sound(store, &[0, 1, 3]);
    assert_eq!([0, 1, 3].map(|it| store.is_compressed(&hash(it)).unwrap()), [true, false, true]);
    let (savings, on_disk) = (store.savings(), store.space().local_bytes);
    assert_eq!((savings.recent_bytes, savings.earlier_bytes), (0, 0));
    assert!(savings.stored_bytes.abs_diff(on_disk) <= 64 && on_disk < MIB as u64 / 2, "{savings:?} {on_disk}");
    assert!(files_below(&store.core.directory.join("incoming")).is_empty());
}

/// Calls a function before and after each write.
struct Watched<F>(MemoryEngine, F);

impl<F: Send + Sync> View for Watched<F> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.0.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.0.scan(table, from, to, limit)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.0.scan_back(table, from, to, limit)
    }
}

impl<F: Fn(&MemoryEngine) + Send + Sync + 'static> Engine for Watched<F> {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        self.1(&self.0);
        self.0.submit(batch).inspect(|_| self.1(&self.0))
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.0.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.0.durable()
    }

    fn snapshot(&self) -> Box<dyn View> {
        self.0.snapshot()
    }
}

fn watched(
    directory: &Path,
    engine: &MemoryEngine,
    watch: impl Fn(&MemoryEngine) + Send + Sync + 'static,
) -> PixelStore {
    let engine = Arc::new(Watched(engine.clone(), watch));
    let store = PixelStore::open(directory, site_key(), engine, options(), &mut |_| Ok(())).unwrap().0;
    store.set_compression(choose, false);
    store
}

/// The directory and the index at every step of a conversion.
fn moments() -> Vec<(TempDir, MemoryEngine)> {
    let (directory, engine, _) = filled();
    let ((sender, moments), path) = (std::sync::mpsc::channel(), directory.path().to_owned());
    let watch = move |engine: &MemoryEngine| sender.send((copy_of(&path), clone_of(engine))).unwrap();
    convert(&watched(directory.path(), &engine, watch), 1).unwrap();
    Vec::from_iter(moments)
}

#[test]
fn a_converted_pack_keeps_its_age_envelopes_and_sums() {
    let (directory, engine, rig) = filled();
    let (old, age) = (pack_path(directory.path(), 1), SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000));
    fs::File::open(&old).unwrap().set_modified(age).unwrap();
    let (bytes, mut reader) = (old.metadata().unwrap().len(), rig.store.reader(&hash(3)).unwrap());
    assert_eq!((due(&rig.store), rig.store.savings().recent_bytes), ([vec![], vec![1]], bytes));
    let freed = convert(&rig.store, 1).unwrap();
    let (savings, new) = (rig.store.savings(), pack_path(directory.path(), 3).metadata().unwrap());
    assert_eq!((savings.original_bytes, savings.stored_bytes, freed), (bytes, new.len(), bytes - new.len()));
    assert_eq!((new.modified().unwrap(), rig.store.knows_pack(1)), (age, Ok(false)));
    let row = engine.get(OBJECTS, b"t\0\0\0\0\0\0\0\x03").unwrap().unwrap();
    assert_eq!(row, [new.len(), freed, 0, 1].map(u64::to_le_bytes).concat());
    assert_eq!(std::io::copy(&mut reader, &mut std::io::sink()).unwrap(), MIB as u64 + 9000);
    drop(rig);
    for (engine, envelopes) in [(engine, &[][..]), (new_engine(), &ENVELOPES[..])] {
        let rig = Rig::open(directory.path(), &engine);
        let again = rig.store.savings();
        assert_eq!((&rig.envelopes()[..], again.original_bytes - again.stored_bytes), (envelopes, freed));
        assert_eq!((due(&rig.store).concat(), rig.store.durable_end().pack), (vec![], 2));
    }
}

#[test]
fn a_kill_at_any_step_loses_nothing_and_files_nothing_again() {
    let moments = moments();
    assert!(moments.len() >= 6);
    for (directory, engine) in moments {
        assert_converges(&open(copy_of(directory.path()).path(), &new_engine()).store);
        let rig = open(directory.path(), &engine);
        assert_eq!(rig.report, RecoveryReport::default());
        assert_converges(&rig.store);
        drop(rig);
        let rebuilt = Rig::rebuild(directory.path());
        assert!(ENVELOPES.iter().all(|it| rebuilt.envelopes().contains(it)));
    }
}

#[test]
fn an_original_outlives_a_replacement_that_was_damaged_while_the_store_was_down() {
    let has_both = |it: &(TempDir, _)| [1, 3].iter().all(|pack| pack_path(it.0.path(), *pack).exists());
    let [named, indexed] = &Vec::from_iter(moments().into_iter().filter(has_both))[..] else { panic!("two steps") };
    let mut pack = fs::read(pack_path(named.0.path(), 3)).unwrap();
    pack[500] ^= 1;
    for ((directory, engine), left) in [(named, &pack[..]), (indexed, &pack[..400])] {
        fs::write(pack_path(directory.path(), 3), left).unwrap();
        let store = open(directory.path(), engine).store;
        convert(&store, 1).unwrap();
        assert!(store.survey(0).unwrap().is_empty());
        assert_sound(&store, &[0, 1, 3]);
    }
}

#[test]
fn a_full_disk_or_a_cancellation_changes_nothing() {
    let (directory, engine, _) = filled();
    let files = files_below(directory.path());
    let new = pack_path(directory.path(), 3);
    let store = watched(directory.path(), &engine, move |engine| engine.set_full(new.exists()));
    for cancelled_at in 0..10 {
        let mut calls = 0..;
        let mut pace = |_| if calls.next() == Some(cancelled_at) { Err(StoreError::BrokenOff) } else { Ok(()) };
        assert_eq!(store.convert(1, &mut pace).err(), Some(StoreError::BrokenOff));
    }
    assert!(matches!(convert(&store, 1), Err(StoreError::DiskFull { .. })));
    assert_eq!(files_below(directory.path()), files);
    assert_converges(&store);
}

#[test]
fn what_happens_during_a_conversion_outranks_it() {
    let (directory, _engine, rig) = filled();
    let (store, in_use) = (&rig.store, Some(StoreError::PackInUse { pack: 1 }));
    let conversion = store.convert(1, &mut |_| Ok(())).unwrap();
    [0, 1].into_iter().for_each(|it| store.settled(store.forget_and_wait(&hash(it), b"").unwrap().id));
    rig.put(&objects()[1], b"anew");
    let stub = Stub { pack: 1, bytes: store.usage(1).unwrap().bytes, locator: Vec::new() };
    let refusals = [convert(store, 1).err(), store.compact(1, &mut |_| Ok(())).err(), store.evict(&stub).err()];
    assert!(refusals.iter().all(|it| *it == in_use));
    store.date_deletions(1).unwrap();
    store.blank(1, 1).unwrap();
    assert_eq!(store.blank_ranges(1).unwrap(), []);
    conversion.commit().unwrap();

    store.date_deletions(2).unwrap();
    assert!(store.packs_with_deletions().unwrap().contains(&(3, 2)));
    store.blank(3, 2).unwrap();
    assert_eq!(store.blank_ranges(3).unwrap().len(), 2);
    let blanked = copy_of(directory.path());
    // Its number is above that of the growing pack.
    store.compact(3, &mut |_| Ok(())).unwrap();
    for store in [store, &Rig::rebuild(blanked.path()).store] {
        assert_sound(store, &[1, 3]);
        assert_eq!((store.contains(&hash(0)), store.envelope(&hash(1))), (Ok(false), Ok(b"anew".to_vec())));
    }
}

#[test]
fn readers_and_writers_work_beside_conversions() {
    let (_directory, _engine, rig) = filled();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for last in 10..60 {
                rig.put(&image(last, 5000), b"");
                let mut all = (10..=last).map(|seed| image(seed, 5000));
                assert!(all.all(|it| rig.store.read(&ObjectHash::of(&it)).unwrap() == it));
            }
        });
        while !writer.is_finished() {
            rig.store.close_for_conversion().unwrap();
            for pack in due(&rig.store).concat() {
                assert!(matches!(convert(&rig.store, pack), Ok(_) | Err(StoreError::PackInUse { .. })));
            }
        }
    });
    rig.store.close_for_conversion().unwrap();
    assert_converges(&rig.store);
}

#[test]
fn packs_of_earlier_releases_are_listed_apart_and_none_is_tried_twice() {
    let (directory, engine, rig) = filled();
    rig.put(&sample(1, 5000), b"");
    drop(rig);
    let mut batch = Batch::new();
    batch.delete(OBJECTS, b"T").delete_range(OBJECTS, b"t", b"u");
    engine.submit(batch).unwrap();
    let (rig, large) = (open(directory.path(), &engine), image(5, 9 * MIB));
    rig.put(&image(4, 5000), b"jpeg");
    let hash = put_streamed(&rig.store, &large, b"").hash;
    rig.store.close_for_conversion().unwrap();
    drop(rig);
    let store = open(directory.path(), &engine).store;
    assert_eq!(due(&store), [[1, 2], [3, 4]]);
    store.evict(&Stub { pack: 1, bytes: store.usage(1).unwrap().bytes, locator: Vec::new() }).unwrap();
    assert_eq!([2, 3, 4].map(|pack| convert(&store, pack).unwrap() > 0), [false, false, true]);
    assert!(store.read(&hash).unwrap() == large && store.own_pack(&hash) == Ok(Some(6)));
    let savings = store.savings();
    assert_eq!((savings.earlier_bytes, savings.recent_bytes), (0, 0));
    drop(store);
    let rig = open(directory.path(), &engine);
    assert_eq!(rig.store.savings(), savings);
    rig.store.defer_compression().unwrap();
    rig.put(&image(6, 5000), b"");
    drop(rig);
    assert_eq!(due(&open(directory.path(), &engine).store), [vec![5], vec![]]);
}

#[test]
fn an_index_from_any_step_finds_the_objects_in_whichever_pack_a_copy_has() {
    let moments = moments();
    let old = fs::read(pack_path(moments[0].0.path(), 1)).unwrap();
    let (after, _) = moments.last().unwrap();
    let new = fs::read(pack_path(after.path(), 3)).unwrap();
    let copies = [(old.len(), 0), (old.len(), 500), (old.len(), 50_000), (old.len(), new.len()), (0, new.len())];
    for (index, (old_bytes, new_bytes)) in moments.iter().flat_map(|it| copies.map(|copy| (&it.1, copy))) {
        let (directory, engine) = (copy_of(after.path()), clone_of(index));
        fs::remove_file(pack_path(directory.path(), 3)).unwrap();
        let held = [(1, &old[..old_bytes]), (3, &new[..new_bytes])];
        for (pack, content) in held.iter().filter(|it| !it.1.is_empty()) {
            fs::write(pack_path(directory.path(), *pack), content).unwrap();
        }
        let restoring = Restoring::open(directory.path(), site_key(), &engine).unwrap();
        let indexed = restoring.indexed().unwrap();
        let lacking =
            held.iter().filter(|(pack, held)| indexed.get(pack).is_some_and(|it| it.bytes > held.len() as u64));
        restoring.finish(&lacking.map(|it| it.0).collect()).unwrap();
        let rig = open(directory.path(), &engine);
        assert!(rig.store.missing_objects().unwrap().is_empty());
        assert_eq!(rig.recovered, [], "{old_bytes} {new_bytes}");
        rig.store.end_lacking().unwrap();
        assert_converges(&rig.store);
    }
}

#[test]
fn an_older_index_is_handed_exactly_the_records_that_it_has_missed() {
    let (directory, engine) = (TempDir::new().unwrap(), new_engine());
    open(directory.path(), &engine).put(&objects()[0], ENVELOPES[0]);
    let (older, rig) = (clone_of(&engine), open(directory.path(), &engine));
    objects().iter().zip(ENVELOPES).skip(1).for_each(|(object, envelope)| _ = rig.put(object, envelope));
    rig.store.close_for_conversion().unwrap();
    convert(&rig.store, 1).unwrap();
    drop(rig);
    let rig = open(directory.path(), &older);
    assert_eq!(rig.envelopes(), ENVELOPES[1..]);
    assert!(rig.store.survey(0).unwrap().is_empty());
    assert_sound(&rig.store, &[0, 1, 3]);
}

#[test]
fn an_object_that_a_restore_found_under_an_older_receipt_survives_its_next_move() {
    for compacts in [false, true] {
        let (directory, engine, rig) = filled();
        let copy = copy_of(directory.path());
        convert(&rig.store, 1).unwrap();
        rig.store.settled(rig.store.forget_and_wait(&hash(0), b"").unwrap().id);
        rig.put(&objects()[0], b"");
        drop(rig);
        Restoring::open(copy.path(), site_key(), &engine).unwrap().finish(&[2, 3].into()).unwrap();
        let store = open(copy.path(), &engine).store;
        store.end_lacking().unwrap();
        assert!(if compacts { store.compact(1, &mut |_| Ok(())) } else { convert(&store, 1) }.unwrap() > 0);
        assert_sound(&store, &[0, 1, 3]);
    }
}

#[test]
fn damage_stops_a_conversion_until_it_is_repaired() {
    for at in [50, 500, 21_000, 500_000] {
        let (directory, _engine, rig) = filled();
        let intact = fs::read(pack_path(directory.path(), 1)).unwrap();
        fs::write(pack_path(directory.path(), 1), repair::flipped(intact.clone(), at)).unwrap();
        assert!(matches!(convert(&rig.store, 1), Err(StoreError::Damaged { .. })));
        rig.store.repair(&mut rig.store.survey(0).unwrap()[0], Box::new(intact)).unwrap();
        assert_converges(&rig.store);
    }
}

#[test]
fn a_flipped_bit_in_any_part_is_found_and_repaired_from_either_form() {
    let (converted, index, rig) = filled();
    let old = fs::read(pack_path(converted.path(), 1)).unwrap();
    convert(&rig.store, 1).unwrap();
    let (new, record) =
        (fs::read(pack_path(converted.path(), 3)).unwrap(), rig.store.core.open_object(&hash(3)).unwrap());
    let (start, groups) = (record.place.offset as usize, record.header.groups_offset() as usize);
    // Pack header, a receipt's envelope, compressed length, block, block table, group hashes, envelope; or all is lost.
    let parts = [12, start - 1, start + 57, start + 5000, start + groups - 20, start + groups, new.len() - 1];
    for (at, has_new) in parts.map(Some).into_iter().chain([None]).flat_map(|at| [(at, true), (at, false)]) {
        let directory = copy_of(converted.path());
        let (store, path) = (open(directory.path(), &clone_of(&index)).store, pack_path(directory.path(), 3));
        at.map_or_else(|| fs::remove_file(&path), |at| fs::write(&path, repair::flipped(new.clone(), at))).unwrap();
        let scrub =
            || std::iter::successors(Some(ScrubCursor::default()), |it| store.scrub_next(*it).unwrap().next).count();
        scrub();
        store.census().unwrap();
        let mut damaged = store.survey(0).unwrap().remove(0);
        if has_new {
            store.repair(&mut damaged, Box::new(new.clone())).unwrap();
        } else {
            store.repair_from_original(&mut damaged, Box::new(repair::flipped(old.clone(), 500_000))).unwrap();
            store.repair_from_original(&mut damaged, Box::new(old.clone())).unwrap();
        }
        assert!(damaged.flaws.is_empty() && damaged.lost.is_empty(), "{at:?} {damaged:?}");
        scrub();
        assert_eq!(store.damages(1).unwrap(), [], "{at:?}");
        assert_sound(&store, &[0, 1, 3]);
        drop(store);
        let rebuilt = Rig::rebuild(directory.path());
        assert!(ENVELOPES.iter().all(|it| rebuilt.envelopes().contains(it)), "{at:?}");
    }
}

#[test]
fn conversion_works_while_the_reserve_refuses_new_objects() {
    let (directory, engine, _) = filled();
    let rig = Rig::try_open(directory.path(), &engine, StoreOptions { free_bytes_min: u64::MAX, ..options() }).unwrap();
    rig.store.set_compression(choose, false);
    assert!(matches!(rig.store.check_room(), Err(StoreError::WatermarkReached { .. })));
    assert_converges(&rig.store);
}

#[test]
fn a_restore_discards_the_first_slices_only_if_the_original_has_their_objects() {
    let (converted, index, rig) = filled();
    let old = fs::read(pack_path(converted.path(), 1)).unwrap();
    convert(&rig.store, 1).unwrap();
    let new = fs::read(pack_path(converted.path(), 3)).unwrap();
    for (original, is_kept) in [(old[..500].to_vec(), true), (repair::flipped(old.clone(), 500), true), (old, false)] {
        let (directory, engine) = (copy_of(converted.path()), clone_of(&index));
        fs::write(pack_path(directory.path(), 1), original).unwrap();
        fs::write(pack_path(directory.path(), 3), &new[..50_000]).unwrap();
        Restoring::open(directory.path(), site_key(), &engine).unwrap().finish(&[3].into()).unwrap();
        assert_eq!(pack_path(directory.path(), 3).exists(), is_kept);
        assert!(open(directory.path(), &engine).store.read(&hash(0)).unwrap() == objects()[0]);
    }
}

#[test]
fn a_kill_during_a_repair_from_the_original_files_nothing_again() {
    let (directory, engine, rig) = filled();
    let (old, new) = (fs::read(pack_path(directory.path(), 1)).unwrap(), pack_path(directory.path(), 3));
    convert(&rig.store, 1).unwrap();
    let receipt_end = rig.store.core.open_object(&hash(3)).unwrap().place.offset as usize;
    drop(rig);
    fs::write(&new, repair::flipped(fs::read(&new).unwrap(), receipt_end - 1)).unwrap();
    let ((sender, moments), path) = (std::sync::mpsc::channel(), directory.path().to_owned());
    let watch = move |engine: &MemoryEngine| sender.send((copy_of(&path), clone_of(engine))).unwrap();
    let store = watched(directory.path(), &engine, watch);
    store.verify_pack(3).unwrap();
    store.repair_from_original(&mut store.survey(0).unwrap()[0], Box::new(old)).unwrap();
    assert_eq!(store.converted_from(4), Ok(Some(1)));
    drop(store);
    for (directory, engine) in moments {
        assert_eq!(open(directory.path(), &engine).recovered, []);
        assert!(engine.scan_prefix(OBJECTS, b"k", 1).unwrap().is_empty());
    }
}

#[test]
fn copies_behind_an_unsettled_record_are_not_filed_again() {
    let (directory, engine, rig) = filled();
    rig.store.store_and_wait(&image(7, 5000), b"unsettled").unwrap();
    rig.store.compact(1, &mut |_| Ok(())).unwrap();
    drop(rig);
    let rig = open(directory.path(), &engine);
    assert_eq!(rig.envelopes(), [&b"unsettled"[..]]);
    assert_eq!(rig.store.close_for_conversion(), Ok(true));
    convert(&rig.store, 2).unwrap();
    assert_sound(&rig.store, &[0, 1, 3]);
    assert!(engine.scan_prefix(OBJECTS, b"M", 1).unwrap().is_empty());
}
