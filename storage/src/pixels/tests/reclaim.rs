//! Forgetting and compaction.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;

fn small_packs() -> StoreOptions {
    StoreOptions { pack_bytes_max: 100_000, ..options() }
}

fn forget(rig: &Rig, hash: &ObjectHash) -> Receipt {
    let receipt = rig.store.forget_and_wait(hash, b"expired").unwrap();
    rig.store.settled(receipt.id);
    receipt
}

fn compact(rig: &Rig, pack: u64) -> Result<u64, StoreError> {
    rig.store.compact(pack, &mut |_| Ok(()))
}

#[test]
fn what_is_forgotten_is_gone_also_after_a_rebuild_and_can_come_again() {
    let directory = TempDir::new().unwrap();
    let rig = Rig::open(directory.path(), &new_engine());
    let hash = rig.put(b"object", b"first").hash;
    rig.put(b"kept", b"kept");
    let tombstone = forget(&rig, &hash);
    assert_eq!(rig.store.read(&hash), Err(StoreError::NotFound { hash }));
    assert_eq!(rig.store.forget_and_wait(&hash, b"").err(), Some(StoreError::NotFound { hash }));
    drop(rig);
    let rig = Rig::rebuild(directory.path());
    assert!(!rig.store.contains(&hash).unwrap());
    let last = rig.recovered.last().unwrap();
    assert_eq!((last.kind, last.id, last.hash), (RecordKind::Tombstone, tombstone.id, hash));
    assert!(rig.put(b"object", b"again").is_new);
    drop(rig);
    assert_eq!(Rig::rebuild(directory.path()).store.read(&hash).unwrap(), b"object");
}

/// The engine had no room for it, and its caller heard so.
#[test]
fn a_tombstone_that_failed_takes_nothing_away_later() {
    let (directory, engine) = (TempDir::new().unwrap(), new_engine());
    let rig = Rig::open(directory.path(), &engine);
    let hash = rig.put(b"object", b"first").hash;
    engine.set_full(true);
    let failed = rig.store.forget_and_wait(&hash, b"expired");
    assert!(matches!(failed, Err(StoreError::DiskFull { .. })), "{failed:?}");
    engine.set_full(false);
    assert!(!rig.put(b"object", b"again").is_new);
    drop(rig);
    assert_eq!(Rig::open(directory.path(), &engine).store.read(&hash).unwrap(), b"object");
    assert_eq!(Rig::rebuild(directory.path()).store.read(&hash).unwrap(), b"object");
}

#[test]
fn compaction_keeps_what_lives_and_frees_the_rest() {
    let directory = TempDir::new().unwrap();
    let engine = new_engine();
    let rig = Rig::try_open(directory.path(), &engine, small_packs()).unwrap();
    let receipts: Vec<_> = (0..20_u64).map(|seed| rig.put(&sample(seed, 20_000), &seed.to_le_bytes())).collect();
    for seed in 0..20 {
        rig.put(&sample(seed, 20_000), b"second receipt");
    }
    let (dead, alive): (Vec<_>, Vec<_>) = receipts.iter().partition(|receipt| receipt.id.number() % 4 != 0);
    for receipt in &dead {
        forget(&rig, &receipt.hash);
    }
    let bytes_before: u64 = files_below(directory.path()).iter().map(|file| fs::metadata(file).unwrap().len()).sum();
    let usages: Vec<_> =
        rig.store.complete_packs().unwrap().into_iter().map(|pack| rig.store.usage(pack).unwrap()).collect();
    assert!(usages.iter().all(|usage| usage.live_bytes < usage.bytes));
    for usage in usages {
        assert_eq!(compact(&rig, usage.pack).unwrap(), usage.bytes);
        assert!(!pack_path(directory.path(), usage.pack).exists());
    }
    let bytes_after: u64 = files_below(directory.path()).iter().map(|file| fs::metadata(file).unwrap().len()).sum();
    assert!(bytes_after < bytes_before / 2, "{bytes_after} of {bytes_before}");
    let check = |rig: &Rig| {
        assert!(alive.iter().all(|receipt| rig.store.read(&receipt.hash).is_ok()));
        assert!(dead.iter().all(|receipt| !rig.store.contains(&receipt.hash).unwrap()));
    };
    check(&rig);
    drop(rig);
    let reopened = Rig::try_open(directory.path(), &engine, small_packs()).unwrap();
    check(&reopened);
    assert_eq!((reopened.recovered.len(), reopened.report.damages.len()), (0, 0));
    drop(reopened);
    let rebuilt = Rig::try_open(directory.path(), &new_engine(), small_packs()).unwrap();
    check(&rebuilt);
    let hashes = |kind| {
        let of_kind = rebuilt.recovered.iter().filter(move |record| record.kind == kind);
        of_kind.map(|record| record.hash).collect::<BTreeSet<_>>()
    };
    // Objects that died in the pack that still grew come back too, with their tombstones behind them.
    let (objects, tombstones) = (hashes(RecordKind::Object), hashes(RecordKind::Tombstone));
    assert_eq!(tombstones, dead.iter().map(|receipt| receipt.hash).collect());
    assert_eq!(
        objects.difference(&tombstones).copied().collect::<BTreeSet<_>>(),
        alive.iter().map(|r| r.hash).collect()
    );
    assert!(objects.len() < 20, "dead objects of compacted packs are gone");
    let receipts_of_living = rebuilt.recovered.iter().filter(|record| record.envelope == b"second receipt").count();
    assert!(receipts_of_living >= 5, "{receipts_of_living}");
}

#[test]
fn a_pack_in_use_or_with_damage_is_left_alone() {
    let directory = TempDir::new().unwrap();
    let rig = Rig::try_open(directory.path(), &new_engine(), small_packs()).unwrap();
    let unsettled = rig.store.store_and_wait(&sample(0, 60_000), b"").unwrap();
    rig.put(&sample(1, 60_000), b"");
    assert_eq!(compact(&rig, 2), Err(StoreError::PackInUse { pack: 2 }));
    assert_eq!(compact(&rig, 1), Err(StoreError::PackInUse { pack: 1 }), "unsettled records may be needed again");
    rig.store.settled(unsettled.id);
    let path = pack_path(directory.path(), 1);
    let sound = fs::read(&path).unwrap();
    // In a record's head, and in a body that nobody has read since it rotted.
    for at in [40, 30_000] {
        let mut bytes = sound.clone();
        bytes[at] ^= 1;
        fs::write(&path, bytes).unwrap();
        assert!(matches!(compact(&rig, 1), Err(StoreError::Damaged { .. })), "a byte at {at}");
        assert!(path.exists());
    }
}

#[test]
fn a_forgotten_large_object_gives_its_pack_back_and_a_living_one_stays() {
    let directory = TempDir::new().unwrap();
    let rig = Rig::open(directory.path(), &new_engine());
    let large = |seed| {
        let mut writer = rig.store.begin_large(b"").unwrap();
        writer.write(&sample(seed, 9 * MIB)).unwrap();
        let receipt = writer.finish().unwrap();
        rig.store.settled(receipt.id);
        receipt
    };
    let (dead, alive) = (large(1), large(2));
    assert_eq!(rig.store.own_pack(&dead.hash), Ok(Some(dead.place.pack())));
    assert_eq!(rig.store.own_pack(&rig.put(&sample(3, 60_000), b"").hash), Ok(None));
    forget(&rig, &dead.hash);
    assert!(compact(&rig, dead.place.pack()).unwrap() > 9 * MIB as u64);
    assert_eq!(compact(&rig, alive.place.pack()), Ok(0));
    assert_eq!(rig.store.read(&alive.hash).unwrap(), sample(2, 9 * MIB));
    assert!(!pack_path(directory.path(), dead.place.pack()).exists());
}

/// Objects in several packs, of each of which half is dead.
struct HalfDead {
    packs: Vec<u64>,
    dead: Vec<ObjectHash>,
    alive: Vec<(ObjectHash, Vec<u8>)>,
}

fn half_dead(rig: &Rig) -> HalfDead {
    let put = |seed| (rig.put(&sample(seed, 20_000), b"").hash, sample(seed, 20_000));
    let (alive, dead): (Vec<_>, Vec<_>) = (0..16).map(put).enumerate().partition(|(index, _)| index % 2 == 0);
    let dead: Vec<ObjectHash> = dead.into_iter().map(|(_, (hash, _))| hash).collect();
    for hash in &dead {
        forget(rig, hash);
    }
    let packs = rig.store.complete_packs().unwrap();
    assert!(packs.len() >= 2, "{packs:?}");
    HalfDead { packs, dead, alive: alive.into_iter().map(|(_, object)| object).collect() }
}

#[test]
fn a_crash_while_a_pack_is_compacted_leaves_copies_and_loses_nothing() {
    let directory = TempDir::new().unwrap();
    let engine = new_engine();
    let rig = Rig::try_open(directory.path(), &engine, small_packs()).unwrap();
    let HalfDead { packs, dead, alive } = half_dead(&rig);
    // Broken off in the middle, and done but for the removal of the old pack.
    let mut left = 4;
    let broken_off = rig.store.compact(packs[0], &mut |_| {
        left -= 1;
        if left == 0 { Err(StoreError::BrokenOff) } else { Ok(()) }
    });
    assert_eq!(broken_off, Err(StoreError::BrokenOff));
    let kept = fs::read(pack_path(directory.path(), packs[1])).unwrap();
    compact(&rig, packs[1]).unwrap();
    fs::write(pack_path(directory.path(), packs[1]), kept).unwrap();
    let check = |rig: &Rig| {
        assert!(alive.iter().all(|(hash, bytes)| rig.store.read(hash).unwrap() == *bytes));
        assert!(dead.iter().all(|hash| !rig.store.contains(hash).unwrap()));
    };
    drop(rig);
    // With the index, and without it, from packs alone.
    for engine in [engine, new_engine()] {
        let rig = Rig::try_open(directory.path(), &engine, small_packs()).unwrap();
        check(&rig);
        for pack in rig.store.complete_packs().unwrap() {
            compact(&rig, pack).unwrap();
        }
        check(&rig);
    }
}

#[test]
fn readers_find_every_object_while_its_pack_is_compacted() {
    let directory = TempDir::new().unwrap();
    let rig = Rig::try_open(directory.path(), &new_engine(), small_packs()).unwrap();
    let HalfDead { alive, .. } = half_dead(&rig);
    let done = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                while !done.load(std::sync::atomic::Ordering::Relaxed) {
                    alive.iter().for_each(|(hash, bytes)| assert_eq!(rig.store.read(hash).unwrap(), *bytes));
                }
            });
        }
        // What lives moves on again and again.
        for _ in 0..30 {
            for pack in rig.store.complete_packs().unwrap() {
                compact(&rig, pack).unwrap();
            }
        }
        done.store(true, std::sync::atomic::Ordering::Relaxed);
    });
}

/// A large object has its number before it is synced, which takes a while.
#[test]
fn success_is_not_said_of_what_was_given_up_while_it_was_stored() {
    for is_given_up in [false, true] {
        let directory = TempDir::new().unwrap();
        let rig = Rig::open(directory.path(), &new_engine());
        let header = rig.store.header(RecordKind::Object, ObjectHash::of(b"object"), b"").unwrap();
        let path = directory.path().join("incoming").join("whole");
        let file = fs::File::create(&path).unwrap();
        let (header, place) = rig.store.make_pack(&path, &file, header).unwrap();
        let hash = rig.put(b"object", b"by another").hash;
        if is_given_up {
            forget(&rig, &hash);
        }
        let stored = rig.store.take_in(header, place, false);
        assert_eq!(
            stored.map(|receipt| receipt.hash),
            if is_given_up { Err(StoreError::NotFound { hash }) } else { Ok(hash) }
        );
        assert_eq!(rig.store.contains(&hash), Ok(!is_given_up));
    }
}

/// A pack has its name before the index knows what is in it, and before the first record of a growing one is written.
#[test]
fn compaction_takes_nothing_that_is_just_being_stored() {
    let directory = TempDir::new().unwrap();
    let rig = Rig::try_open(directory.path(), &new_engine(), small_packs()).unwrap();
    let (store, stored) = (rig.store.clone(), AtomicBool::new(false));
    let small = |seed| sample(1_000 + seed, 20_000);
    let receipts = std::thread::scope(|threads| {
        threads.spawn(|| {
            while !stored.load(Ordering::Relaxed) {
                for pack in store.complete_packs().unwrap() {
                    // It may well be in use.
                    drop(store.compact(pack, &mut |_| Ok(())));
                }
            }
        });
        let large = |seed| {
            let mut writer = rig.store.begin_large(b"").unwrap();
            writer.write(&sample(seed, 9 * MIB)).unwrap();
            let receipt = writer.finish().unwrap();
            rig.store.settled(receipt.id);
            receipt.hash
        };
        let store_all = |seed| (large(seed), [0, 1, 2, 3, 4, 5].map(|part| rig.put(&small(seed * 6 + part), b"").hash));
        let receipts: Vec<_> = (0..8).map(store_all).collect();
        stored.store(true, Ordering::Relaxed);
        receipts
    });
    for (seed, (large, smalls)) in (0..).zip(receipts) {
        assert!(rig.store.read(&large) == Ok(sample(seed, 9 * MIB)), "large object {seed}");
        for (part, hash) in (0..).zip(smalls) {
            assert!(rig.store.read(&hash) == Ok(small(seed * 6 + part)), "small object {part} behind {seed}");
        }
    }
}
