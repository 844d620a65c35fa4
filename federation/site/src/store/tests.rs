//! Tables on a bare store: their bytes, versions, indexes and pages.

use std::collections::BTreeSet;

use rand::SeedableRng;
use strum::IntoEnumIterator;
use tessera_consensus::{FederationId, Hash};
use tessera_storage::memory::MemoryEngine;

use super::schema::{Format, Key, OnCorrection, OnDeletion, OnRestore, Owner, Schema, Scope};
use super::vault::decode_record;
use super::*;

/// A site and a time.
type Visit = (u8, u64);

static NEWEST_FIRST: Ordered<Visit> = Ordered { name: "site", terms: |it| vec![vec![it.0]], position: |it| !it.1 };
static UNINDEXED: Table<u64, Visit> = table(Format::Frozen, &[]);
static VISITS: Table<u64, Visit> = table(Format::Frozen, &[&NEWEST_FIRST]);

/// It is not among the declared tables.
const fn table<V>(format: Format<V>, indexes: &'static [&'static Ordered<V>]) -> Table<u64, V> {
    let (scope, owner, restore, correction) = (Scope::Node, Owner::Node, OnRestore::Backup, OnCorrection::Kept);
    let schema = Schema { name: "", module: "", description: "", number: 0xabcd, scope, owner, restore, correction };
    Table { schema, key: Key::By(schema::encoded), format, indexes, deletion: OnDeletion::Never("") }
}

fn store() -> Arc<Store> {
    store_on(MemoryEngine::open(&[VAULT]).unwrap())
}

fn store_on(engine: MemoryEngine) -> Arc<Store> {
    let vault = Vault::new(&[7; 32], FederationId::new(Hash::blake3(&[b"any"])), SeedableRng::seed_from_u64(1));
    Store::new(Arc::new(engine), vault)
}

/// The even times of a site, read in pages of seven.
fn listed(store: &Store, site: u8) -> Vec<u64> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let even = |it: Visit| Ok(it.1.is_multiple_of(2).then_some(it.1));
        let page = VISITS.page(store, (&NEWEST_FIRST, vec![vec![site]]), Paging::new(after, 7), even).unwrap();
        assert!(page.items.len() == 7 || page.next.is_none());
        all.extend(page.items);
        let Some(next) = page.next else { return all };
        assert!(next.to_string()[1..].parse::<Cursor>().is_err());
        after = Some(next.to_string().parse().unwrap());
    }
}

#[test]
fn pages_are_filtered_ordered_and_complete_before_and_after_their_index_is_built() {
    let store = store();
    (0..600).for_each(|key| _ = UNINDEXED.write(&store, &key, &((key % 3) as u8, key / 6)).unwrap());
    let expected = Vec::from_iter((0..50).rev().flat_map(|it| [2 * it; 2]));
    assert_eq!(listed(&store, 1), expected);
    store.build_indexes_of(&VISITS).unwrap();
    assert_eq!(listed(&store, 1), expected);
    assert_eq!(VISITS.count(&store).unwrap(), 600);

    let mut batch = Batch::new();
    VISITS.put(&store, &mut batch, &1, &(1, 500));
    VISITS.put(&store, &mut batch, &1, &(9, 700));
    VISITS.delete(&store, &mut batch, &4);
    store.submit(batch).unwrap();
    assert_eq!((listed(&store, 1), listed(&store, 9)), (expected[..98].to_vec(), vec![700]));
}

#[test]
fn an_interrupted_build_goes_on_where_it_stopped() {
    let engine = MemoryEngine::open(&[VAULT]).unwrap().auto_flush(false);
    let store = store_on(engine.clone());
    for key in 0..600 {
        UNINDEXED.write(&store, &key, &((key % 3) as u8, key / 6)).unwrap();
    }
    let expected = [0, 1, 2].map(|site| listed(&store, site));
    engine.flush_all();
    store.build_indexes_of(&VISITS).unwrap();

    // Thirty writes index 480 records.
    let engine = engine.crash(30);
    let store = store_on(engine.clone());
    let before = engine.reads();
    store.build_indexes_of(&VISITS).unwrap();
    assert!((120..240).contains(&(engine.reads() - before)));
    assert_eq!([0, 1, 2].map(|site| listed(&store, site)), expected);
}

#[test]
fn a_sweep_visits_each_record_once_while_visited_ones_are_deleted() {
    for (count, pages) in [(0, 1), (7, 1), (8, 2), (70, 10)] {
        let (store, mut sweep, mut seen) = (store(), Sweep::Start, Vec::new());
        (0..count).for_each(|key| _ = UNINDEXED.write(&store, &key, &(0, key)).unwrap());
        for _ in 0..pages {
            assert!(sweep != Sweep::Done);
            for (_, key) in UNINDEXED.next_page(&store, &mut sweep, 7).unwrap() {
                seen.push(key);
                if key.is_multiple_of(2) {
                    UNINDEXED.remove(&store, &key).unwrap();
                }
            }
        }
        seen.sort();
        assert!(sweep == Sweep::Done);
        assert_eq!(seen, Vec::from_iter(0..count));
    }
}

#[test]
fn a_record_of_an_earlier_version_is_migrated_and_a_later_one_is_refused() {
    let second: Table<u64, (Visit, bool)> = table(Format::Versioned(1, |_, old| Ok((decode_record(old)?, false))), &[]);
    let third: Table<u64, u8> = table(Format::Versioned(2, |version, _| Ok(version)), &[]);
    let store = store();
    UNINDEXED.write(&store, &1, &(3, 4)).unwrap();
    second.write(&store, &2, &((5, 6), true)).unwrap();
    third.write(&store, &3, &9).unwrap();
    assert_eq!([1, 2].map(|key| second.get(&store, &key).unwrap().unwrap()), [((3, 4), false), ((5, 6), true)]);
    assert_eq!([1, 2, 3].map(|key| third.get(&store, &key).unwrap().unwrap()), [0, 1, 9]);
    assert!(second.get(&store, &3).unwrap_err().to_string().contains("newer release"));

    let key = second.vault_key(&store, &2);
    assert_eq!((&key[..3], key.len()), (&[0xff, 0xab, 0xcd][..], 35));
    assert_eq!(*store.read(&key).unwrap().unwrap(), b"\xff\xfetessera\xfe\xff\x01\x05\x06\x01");
}

#[test]
fn released_tables_keep_their_numbers_scopes_and_journalling() {
    let numbers = |has: fn(&Schema) -> bool| {
        let tables = schema::all().iter().map(|it| it.schema());
        BTreeSet::from_iter(tables.filter(|it| it.number < 256 && has(it)).map(|it| it.number))
    };
    assert_eq!(numbers(|_| true), Prefix::iter().map(|it| it as u16).collect());
    let per_federation = BTreeSet::from([
        1, 2, 3, 6, 11, 12, 13, 14, 16, 21, 22, 23, 24, 30, 31, 32, 33, 40, 41, 43, 44, 54, 55, 73, 74, 81, 82, 91, 93,
        94, 110, 111, 125, 142, 152, 153, 196, 202, 203, 204, 205, 206, 207, 209, 210,
    ]);
    assert_eq!(numbers(|it| it.scope == Scope::Federation), per_federation);
    assert!(numbers(|it| it.scope == Scope::Node).is_disjoint(&per_federation));
    let journalled = [21, 42, 51, 59, 62, 71, 123, 153, 156, 157, 163, 181, 182, 189];
    assert_eq!(numbers(|it| it.restore == OnRestore::Restriction), journalled.into());
    assert_eq!(numbers(|it| matches!(it.restore, OnRestore::Removal)), [61, 154].into());
}

#[test]
fn tables_do_not_collide() {
    let mut names = BTreeSet::new();
    for (table, it) in schema::all().iter().map(|it| (it, it.schema())) {
        assert!(names.insert(it.name), "two tables are called {}", it.name);
        let twins = schema::numbered(it.number).filter(|other| other.fixed_name() == table.fixed_name()).count();
        let is_plain = table.index_names().is_empty() && it.restore != OnRestore::Restriction;
        let may_share = it.number < 256 && table.fixed_name().is_none() && is_plain;
        assert!(twins == 1 || may_share, "another table has the number of {}", it.name);
    }
}
