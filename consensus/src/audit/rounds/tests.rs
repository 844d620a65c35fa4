//! A restart neither repeats an audit's work nor hides a fault.

use std::sync::Arc;

use tessera_storage::engine::{self, Table};
use tessera_storage::memory::MemoryEngine;

use super::*;
use crate::raft::world::{World, ledger_engine, ledger_tables};
use crate::replica::LEDGER;
use crate::replica::keeping::ReplicaRole;
use crate::state::STATE;
use crate::wire::v1::{Batch, VERSION};

const NOW: UnixMillis = UnixMillis(100 * DAY_MS);

fn world() -> World {
    World::new(&["core:1".into()], UnixMillis(1_000_000))
}

/// Appends entries with this content.
fn fill(world: &World, replica: &Replica, entries: u64, public: &[u8]) {
    let first = replica.size().0;
    let submissions = (first..first + entries).map(|sequence| world.command(world.member(), sequence, public));
    let batch = Batch {
        version: VERSION,
        previous: replica.genesis_hash(),
        time: UnixMillis(2_000_000),
        proposer: world.nodes[0].id(),
        submissions: submissions.collect(),
    };
    replica.apply_batch(&batch, engine::Batch::new()).unwrap();
}

fn ledger(entries: u64, public: &[u8]) -> Arc<Replica> {
    let world = world();
    let replica = world.replica(ledger_engine());
    fill(&world, &replica, entries, public);
    replica
}

fn overwrite(replica: &Replica, table: Table, key: &[u8]) {
    let mut batch = engine::Batch::new();
    batch.put(table, key, vec![1]);
    replica.engine().submit(batch).unwrap();
}

/// Reads the state in four ranges.
fn resume(replica: &Replica, stored: &[u8]) -> AuditRounds {
    AuditRounds { range_entries: replica.size().0 / 4, ..AuditRounds::resume(stored) }
}

/// Finishes a round, with a restart after each step of entries and each range of buckets. Returns the bytes read.
fn finish(replica: &Replica, stored: &mut Vec<u8>) -> Result<u64, AuditFault> {
    let mut rounds = resume(replica, stored);
    let mut total = 0;
    while let AuditProgress::Read { bytes } = rounds.step(replica, NOW)? {
        total += bytes;
        *stored = rounds.to_bytes();
        if rounds.pass.is_none() {
            rounds = resume(replica, stored);
        }
    }
    Ok(total)
}

fn finished(replica: &Replica) -> Vec<u8> {
    let mut stored = Vec::new();
    finish(replica, &mut stored).unwrap();
    stored
}

fn is_resting(replica: &Replica, stored: &[u8], now: UnixMillis) -> bool {
    AuditRounds::resume(stored).step(replica, now).unwrap() == AuditProgress::Resting
}

#[test]
fn restarts_read_each_byte_once_and_a_finished_round_costs_the_same_at_any_size() {
    let [short, long] = [300, 1_100].map(|entries| {
        let world = world();
        let disk = MemoryEngine::open(&ledger_tables()).unwrap().auto_flush(true);
        let replica = world.replica(Arc::new(disk.clone()));
        fill(&world, &replica, entries, b"note");
        let leaves = replica.view().scan(LEDGER, &[], None, usize::MAX).unwrap();
        let state = replica.view().scan(STATE, &[], None, usize::MAX).unwrap();
        let leaf_bytes: usize = leaves.iter().map(|(_, leaf)| leaf.len()).sum();
        let state_bytes: usize = state.iter().map(|(key, value)| key.len() + value.len()).sum();
        let mut stored = Vec::new();
        assert_eq!(finish(&replica, &mut stored).unwrap(), (leaf_bytes + state_bytes) as u64);

        let before = disk.reads();
        let reopened = world.replica(Arc::new(disk.clone()));
        assert!(is_resting(&reopened, &stored, NOW));
        disk.reads() - before
    });
    assert_eq!(short, long);
}

#[test]
fn a_round_with_restarts_finds_a_wrong_row_anywhere() {
    let keys: [&[u8]; 6] = [b"z", b"zz", b"zz\x3f\xff", b"zz\x40", b"\0\0\x80\0", b"\xff\xff\xff\xff"];
    let replica = ledger(300, b"note");
    for key in keys {
        overwrite(&replica, STATE, key);
        match finish(&replica, &mut Vec::new()) {
            Err(AuditFault::State { first, .. }) => assert_eq!(first, [BucketNumber::of_key(key)]),
            other => panic!("{key:?}: {other:?}"),
        }
        let mut repair = engine::Batch::new();
        repair.delete(STATE, key);
        replica.engine().submit(repair).unwrap();
    }

    // The next start finds the same fault.
    overwrite(&replica, LEDGER, &280_u64.to_be_bytes());
    let mut stored = Vec::new();
    for _ in 0..2 {
        assert!(matches!(finish(&replica, &mut stored), Err(AuditFault::Leaf { index: 280 })));
    }
}

#[test]
fn the_next_round_is_due_after_its_rest_or_a_wrong_clock() {
    let replica = ledger(4, b"note");
    let stored = finished(&replica);
    assert!(is_resting(&replica, &stored, NOW.plus_ms(DAY_MS - 1)));
    assert!(!is_resting(&replica, &stored, NOW.plus_ms(DAY_MS)));
    assert!(!is_resting(&replica, &stored, UnixMillis(NOW.0 - 2 * DAY_MS)));
}

#[test]
fn a_position_that_does_not_fit_starts_a_new_round() {
    let replica = ledger(300, b"note");
    let stored = finished(&replica);
    assert!(!is_resting(&ledger(200, b"note"), &stored, NOW), "a shorter ledger");
    assert!(!is_resting(&ledger(300, b"other"), &stored, NOW), "other entries");
    for place in 0..stored.len() {
        let mut damaged = stored.clone();
        damaged[place] ^= 1;
        assert!(AuditRounds::resume(&damaged).position.is_none(), "byte {place}");
    }
    let mut other_epoch = AuditRounds::resume(&stored);
    other_epoch.position.as_mut().unwrap().anchor.epoch = Epoch(7);
    assert!(!is_resting(&replica, &other_epoch.to_bytes(), NOW), "another epoch");
    overwrite(&replica, META, EXCHANGED);
    assert!(!is_resting(&replica, &stored, NOW), "an installed snapshot");
}

#[test]
fn a_round_goes_on_when_its_position_is_pruned() {
    let world = world();
    let archive = ledger(600, b"note");
    let replica = world.replica(ledger_engine());
    let entries = archive.entries(LedgerSize(0), archive.size(), usize::MAX).unwrap();
    replica.apply_entries(LedgerSize(0), &entries).unwrap();
    let mut rounds = AuditRounds::resume(&[]);
    rounds.step(&replica, NOW).unwrap();
    while replica.thin_out(ReplicaRole::Light, &world.nodes[0].id(), replica.size()).unwrap() {}
    assert_eq!(replica.kept().entries.0, 2 * BUNDLE);
    overwrite(&replica, LEDGER, &599_u64.to_be_bytes());
    assert!(matches!(finish(&replica, &mut rounds.to_bytes()), Err(AuditFault::Leaf { index: 599 })));
}
