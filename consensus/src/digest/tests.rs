//! The digest against a plain sum over a map, and its golden roots.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::deferred::{DeferredDigest, RECENT_MAX};
use super::*;

type Map = BTreeMap<Vec<u8>, Vec<u8>>;

fn digest_of<'a>(pairs: impl IntoIterator<Item = (&'a [u8], &'a [u8])>) -> StateDigest {
    let mut digest = StateDigest::new();
    for (key, value) in pairs {
        digest.update(key, None, Some(value));
    }
    digest
}

fn digest_of_map(map: &Map) -> StateDigest {
    digest_of(map.iter().map(|(k, v)| (k.as_slice(), v.as_slice())))
}

fn keyed(key: &[u8; 32], bytes: &[u8]) -> Hash {
    Hash::from_parts(HashAlgorithm::Blake3, *blake3::Hasher::new_keyed(key).update(bytes).finalize().as_bytes())
}

/// The digest as the module's header defines it, without increments or kept paths.
fn naive_root(map: &Map) -> Hash {
    let mut sums = vec![vec![0u16; 1024]; 1024];
    for (key, value) in map {
        let mut input = b"tessera/v1/state-pair\0".to_vec();
        for part in [key, value] {
            input.extend((part.len() as u64).to_le_bytes());
            input.extend(part);
        }
        let mut lanes = [0; 2048];
        ChaCha20::new(blake3::hash(&input).as_bytes().into(), &[0; 12].into()).apply_keystream(&mut lanes);
        let place = [key.as_slice(), &[0; 4]].concat();
        let bucket = u16::from_be_bytes([place[2], place[3]]) >> 6;
        for (sum, lane) in sums[usize::from(bucket)].iter_mut().zip(lanes.chunks(2)) {
            *sum = sum.wrapping_add(u16::from_le_bytes([lane[0], lane[1]]));
        }
    }
    let mut level: Vec<Hash> = sums
        .iter()
        .map(|sum| {
            let bytes: Vec<u8> = sum.iter().flat_map(|lane| lane.to_le_bytes()).collect();
            keyed(b"tessera/v1/state-digest/lthash16", &bytes)
        })
        .collect();
    while level.len() > 1 {
        let both = |pair: &[Hash]| [*pair[0].as_bytes(), *pair[1].as_bytes()].concat();
        let join = |pair: &[Hash]| keyed(b"tessera/v1/state-digest/treenode", &both(pair));
        level = level.chunks(2).map(join).collect();
    }
    level[0]
}

#[test]
fn golden_roots_hold_the_format_still() {
    let roots = [
        StateDigest::new().root(),
        digest_of([(&b"key"[..], &b"value"[..])]).root(),
        digest_of([(&b"key"[..], &b"value"[..]), (b"", b""), (b"other key", b"other value")]).root(),
    ];
    let golden = [
        "blake3:63531e8d99bc141fddc0485ce0573d070c84b23fa190c1f773c49b9170638a2f",
        "blake3:617591c975c68ef900babf5d9f286da75f5e65618d85c14210ca4cc6c00cc3ca",
        "blake3:a29e741050675bcfc777ef9ca7dd5aaf3bbe2dc951113ab9d3c51f591b082007",
    ];
    assert_eq!(roots.map(|root| root.to_string()), golden);
}

#[test]
fn framing_tells_key_from_value() {
    let bucket = |key: &[u8], value: &[u8]| {
        let mut sum = BucketSum::default();
        sum.add(key, value);
        sum
    };
    let pairs: [(&[u8], &[u8]); 6] =
        [(b"ab", b"c"), (b"a", b"bc"), (b"abc", b""), (b"", b"abc"), (b"", b""), (b"\0", b"")];
    for (i, (key, value)) in pairs.iter().enumerate() {
        for (other_key, other_value) in &pairs[i + 1..] {
            assert_ne!(bucket(key, value), bucket(other_key, other_value));
        }
    }
}

#[test]
fn kept_buckets_bring_the_digest_back() {
    let mut digest = digest_of([(&b"dta"[..], &b"1"[..]), (b"dtb", b"2"), (b"dtc", b"3")]);
    let changed = digest.compare(&mut StateDigest::new());
    assert_eq!(changed.len(), 3);
    let kept: Vec<_> = changed.iter().map(|bucket| (*bucket, digest.bucket(*bucket).to_vec())).collect();
    let mut again = StateDigest::from_buckets(kept.clone()).unwrap();
    assert_eq!(again.root(), digest.root());
    let first = kept[0].0;
    assert_eq!(
        StateDigest::from_buckets([(first, vec![0; 2047])]).unwrap_err(),
        BucketError::Length { bucket: first, got: 2047 }
    );
    assert_eq!(StateDigest::from_buckets([kept[0].clone(), kept[0].clone()]).unwrap_err(), BucketError::Twice(first));
}

#[test]
fn a_snapshot_is_checked_bucket_by_bucket() {
    let mut digest = digest_of([(&b"dta"[..], &b"1"[..]), (b"dtb", b"2")]);
    let hashes = digest.bucket_hashes();
    assert_eq!(root_of_bucket_hashes(&hashes), Some(digest.root()));
    let mut sum = BucketSum::default();
    sum.add(b"dta", b"1");
    assert_eq!(sum.hash(), hashes[usize::from(BucketNumber::of_key(b"dta").get())]);
    assert_eq!(root_of_bucket_hashes(&hashes[1..]), None);
    let mut foreign = hashes.clone();
    foreign[7] = Hash::sha256(&[]);
    assert_eq!(root_of_bucket_hashes(&foreign), None);
    foreign[7] = Hash::blake3(&[]);
    assert_ne!(root_of_bucket_hashes(&foreign), Some(digest.root()));
}

#[test]
fn a_flipped_byte_in_a_snapshots_bucket_names_the_bucket() {
    let pairs: Vec<(Vec<u8>, Vec<u8>)> =
        (0..200u16).map(|n| ([b"dt", &n.to_le_bytes()[..]].concat(), vec![7; 30])).collect();
    let certified = digest_of(pairs.iter().map(|(k, v)| (k.as_slice(), v.as_slice()))).bucket_hashes();
    for (place, (key, _)) in pairs.iter().enumerate().step_by(23) {
        for byte in [0, 29] {
            let mut sent = pairs.clone();
            sent[place].1[byte] ^= 1;
            let wrong: Vec<u16> = BucketNumber::all()
                .filter(|bucket| {
                    let mut sum = BucketSum::default();
                    let here = sent.iter().filter(|(key, _)| BucketNumber::of_key(key) == *bucket);
                    here.for_each(|(key, value)| sum.add(key, value));
                    sum.hash() != certified[usize::from(bucket.get())]
                })
                .map(BucketNumber::get)
                .collect();
            assert_eq!(wrong, [BucketNumber::of_key(key).get()], "pair {place}, byte {byte}");
        }
    }
}

#[test]
fn bucket_numbers_are_bounded() {
    assert_eq!(BucketNumber::new(1023).map(BucketNumber::get), Some(1023));
    assert_eq!(BucketNumber::new(1024), None);
    assert_eq!(BucketNumber::all().count(), BUCKETS);
}

fn small_map() -> impl Strategy<Value = Map> {
    prop::collection::btree_map(
        prop::collection::vec(any::<u8>(), 0..8),
        prop::collection::vec(any::<u8>(), 0..40),
        0..24,
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_digest_is_a_function_of_the_map(map in small_map(), order in any::<u64>()) {
        let mut pairs: Vec<_> = map.iter().map(|(k, v)| (k.as_slice(), v.as_slice())).collect();
        pairs.sort_by_key(|(key, _)| blake3::hash(&[&order.to_le_bytes(), *key].concat()).to_hex());
        prop_assert_eq!(digest_of(pairs).root(), naive_root(&map));
    }

    #[test]
    fn the_keys_of_a_family_lie_by_their_buckets(
        key in prop::collection::vec(prop::sample::select(vec![0, 1, 0x3F, 0x40, 0x80, 0xC0, 0xFF]), 2..6),
        bucket in 0_u16..1024,
    ) {
        let bucket = BucketNumber::new(bucket).unwrap();
        let is_behind = key >= bucket.begins_in(&key[..2]);
        prop_assert_eq!(is_behind, BucketNumber::of_key(&key) >= bucket);
    }

    #[test]
    fn any_history_that_ends_in_a_map_ends_in_its_digest(
        writes in prop::collection::vec((0u8..12, prop::option::of(any::<u8>())), 0..80),
        asked in prop::collection::vec(any::<bool>(), 80),
    ) {
        let (mut digest, mut map) = (StateDigest::new(), Map::new());
        for ((key, value), asked) in writes.into_iter().zip(asked) {
            let (key, value) = (vec![key], value.map(|byte| vec![byte]));
            let old = match &value {
                Some(value) => map.insert(key.clone(), value.clone()),
                None => map.remove(&key),
            };
            digest.update(&key, old.as_deref(), value.as_deref());
            if asked {
                digest.root();
            }
        }
        prop_assert_eq!(digest.root(), digest_of_map(&map).root());
    }

    #[test]
    fn what_is_added_and_removed_leaves_nothing(map in small_map()) {
        let mut digest = digest_of_map(&map);
        for (key, value) in &map {
            digest.update(key, Some(value), None);
        }
        prop_assert_eq!(digest.root(), StateDigest::new().root());
        prop_assert!(BucketNumber::all().all(|bucket| digest.bucket(bucket) == EMPTY_BUCKET));
    }

    #[test]
    fn a_difference_is_seen_and_located(map in small_map(), key in prop::collection::vec(any::<u8>(), 0..8)) {
        let mut digest = digest_of_map(&map);
        let mut other = digest.clone();
        prop_assert_eq!(digest.compare(&mut other), []);
        let old = map.get(&key).map(Vec::as_slice);
        other.update(&key, old, Some(b"a value that no other case has, being longer than forty bytes"));
        prop_assert_eq!(digest.compare(&mut other), [BucketNumber::of_key(&key)]);
        prop_assert_ne!(digest.root(), other.root());
    }
}

proptest! {
    /// Few keys and values, so that the same pairs come and go.
    #[test]
    fn a_deferred_root_is_that_of_its_moment_whenever_it_is_asked_for(
        steps in prop::collection::vec(
            (prop::collection::vec((0_u8..6, 0_u8..3), 0..5), any::<Option<prop::sample::Index>>()),
            1..30,
        ),
    ) {
        let (mut digest, mut map, mut moments) = (DeferredDigest::new(StateDigest::new()), Map::new(), Vec::new());
        for (changes, asked) in steps {
            let deltas = changes.into_iter().map(|(key, value)| {
                let (key, new) = (vec![b'd', b't', key / 2, key], (value > 0).then(|| vec![value]));
                let old = map.remove(&key);
                map.extend(new.clone().map(|new| (key.clone(), new)));
                Delta::new(&key, old.as_deref(), new.as_deref())
            });
            digest.add(deltas.collect());
            moments.push((digest.root(), map.clone()));
            if let Some((root, then)) = asked.map(|asked| asked.get(&moments)) {
                prop_assert_eq!(root.clone().get(), Some(digest_of_map(then).root()));
            }
        }
        prop_assert_eq!(digest.summed().root(), digest_of_map(&map).root());
    }
}

/// The changes of a counter that goes through these numbers.
fn counting(numbers: std::ops::Range<usize>) -> Vec<Delta> {
    numbers.map(|at| Delta::new(b"dtn", Some(&at.to_be_bytes()), Some(&(at + 1).to_be_bytes()))).collect()
}

fn counted(to: usize) -> StateDigest {
    digest_of([(&b"dtn"[..], &to.to_be_bytes()[..])])
}

#[test]
fn a_root_that_nobody_asked_for_in_time_is_not_known_and_no_change_is_lost() {
    let mut digest = DeferredDigest::new(counted(0));
    let (asked, late) = (digest.root(), digest.root());
    digest.add(counting(0..RECENT_MAX));
    assert_eq!(asked.get(), Some(counted(0).root()));
    digest.add(counting(RECENT_MAX..RECENT_MAX + 1));
    assert_eq!((asked.get(), late.get()), (Some(counted(0).root()), None));
    digest.add(counting(RECENT_MAX + 1..3 * RECENT_MAX));
    assert_eq!(digest.root().get(), Some(counted(3 * RECENT_MAX).root()), "one batch of more than are kept");
}

#[test]
fn roots_are_worked_out_while_another_thread_adds_changes() {
    const STEP: usize = RECENT_MAX / 16;
    let (roots, asked) = std::sync::mpsc::sync_channel(8);
    let adding = std::thread::spawn(move || {
        let mut digest = DeferredDigest::new(counted(0));
        for from in (0..64).map(|step| step * STEP) {
            digest.add(counting(from..from + STEP));
            drop((from % 7 == 0).then(|| digest.summed()));
            roots.send((from + STEP, digest.root())).unwrap();
        }
    });
    asked.iter().for_each(|(to, root)| assert_eq!(root.get(), Some(counted(to).root()), "{to}"));
    adding.join().unwrap();
}
