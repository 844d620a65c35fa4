//! `tessera bench parts`: what signatures, rules, digest and Merkle log cost of an entry, each measured by itself.
//!
//! One thread applies records to a fresh ledger as a node does, each batch durable. Then each part goes over the same records
//! alone, with its state in memory. What is left of the whole is the database, and reading the entries.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_consensus::digest::{Delta, StateDigest};
use tessera_consensus::kernel::gates::PROTOCOL_VERSION;
use tessera_consensus::kernel::{self, Outcome, VERIFIED_TOGETHER, Verified};
use tessera_consensus::keys::all_good;
use tessera_consensus::merkle::{Frontier, leaf_hash};
use tessera_consensus::replica::{self, LedgerEntry, Replica};
use tessera_consensus::state::{Change, STATE, Transaction};
use tessera_consensus::wire::v1::{Genesis, Leaf};
use tessera_consensus::{Hash, LedgerIndex, LedgerSize};
use tessera_federation::machine::Machine;
use tessera_member::founding;
use tessera_storage::engine::{Batch, Engine, View, wait_durable};
use tessera_storage::memory::MemoryEngine;

use super::{query, scratch};

/// Entries that are written together.
const BATCH: usize = 256;
const BYTES_AT_ONCE: usize = 2 * 1024 * 1024;

pub async fn run(records: u64) -> anyhow::Result<()> {
    let root = scratch()?;
    let home = query::found(root.path()).await?;
    spawn_blocking(move || measure(&home, records)).await?
}

fn measure(node: &Path, records: u64) -> anyhow::Result<()> {
    query::fill(&[node.to_owned()], records)?;
    let home = Home::new(node);
    let (own, genesis) = founding::installed(&home)?;
    let all = query::open(&home.ledger(genesis.federation_id()), &genesis)?;
    let mut entries = Vec::new();
    while (entries.len() as u64) < all.size().0 {
        entries.extend(all.entries(LedgerSize(entries.len() as u64), all.size(), BYTES_AT_ONCE)?);
    }
    let leaves: Vec<Leaf> = entries.iter().map(|entry| Leaf::from_bytes(&entry.leaf)).collect::<Result<_, _>>()?;
    let expected = all.checkpoint()?;

    let whole = apply(&genesis, &entries)?;
    let begun = Instant::now();
    for leaves in leaves.chunks(VERIFIED_TOGETHER.min(BATCH)) {
        let signed = leaves.iter().map(|leaf| leaf.command.signed(genesis.federation_id(), &own.join.keys.command));
        ensure!(all_good(&signed.collect::<Vec<_>>()), "invalid signature");
    }
    let signatures = begun.elapsed();
    let begun = Instant::now();
    let mut log = Frontier::new();
    entries.iter().for_each(|entry| drop(log.push(leaf_hash(&entry.leaf))));
    ensure!(log.root() == expected.root, "the Merkle root differs from the expected one");
    let merkle = begun.elapsed();
    let (rules, digest) = by_rules(&genesis, &leaves, &expected.digest)?;

    let each = |time: Duration| time.as_secs_f64() * 1e6 / entries.len() as f64;
    println!("\ntotal       {:.1} µs per entry, on one thread", each(whole));
    let rest = whole.saturating_sub(signatures + merkle + rules + digest);
    for (part, time) in
        [("signatures", signatures), ("rules", rules), ("digest", digest), ("Merkle log", merkle), ("other", rest)]
    {
        println!("{part:<11} {:.1} µs, {:.0} %", each(time), 100.0 * time.as_secs_f64() / whole.as_secs_f64());
    }
    Ok(())
}

fn apply(genesis: &Genesis, entries: &[LedgerEntry]) -> anyhow::Result<Duration> {
    let scratch = scratch()?;
    let fresh = query::open(scratch.path(), genesis)?;
    let begun = Instant::now();
    for entries in entries.chunks(BATCH) {
        let applied = fresh.apply_entries(fresh.size(), entries)?;
        // As for a certificate: else the digest would not be worked out.
        fresh.checkpoint()?;
        wait_durable(&**fresh.engine(), applied.ticket)?;
    }
    Ok(begun.elapsed())
}

/// Takes every signature for a true one.
struct Believed;

impl Verified for Believed {
    fn contains(&self, _: &Hash) -> bool {
        true
    }
    fn insert(&self, _: Hash) {}
}

/// How long the rules take, and the digest of what they change.
fn by_rules(genesis: &Genesis, leaves: &[Leaf], expected: &Hash) -> anyhow::Result<(Duration, Duration)> {
    let engine = Arc::new(MemoryEngine::open(&replica::TABLES)?.auto_flush(true));
    drop(Replica::open(engine.clone(), genesis.clone(), Arc::new(Machine))?);
    let mut sums = StateDigest::new();
    for (key, value) in engine.scan(STATE, &[], None, usize::MAX)? {
        sums.update(&key, None, Some(&value));
    }
    let (mut rules, mut digest, mut index, mut newest) = (Duration::ZERO, Duration::ZERO, 0, sums.root());
    for leaves in leaves.chunks(BATCH) {
        let begun = Instant::now();
        let mut state = Transaction::new(&*engine);
        for leaf in leaves {
            let at = (LedgerIndex(index), PROTOCOL_VERSION);
            let outcome = kernel::apply(genesis.federation_id(), at, leaf, &Machine, &Believed, &mut state)?;
            ensure!(outcome == Outcome::Applied, "entry {index}: {outcome:?}");
            index += 1;
        }
        let changes = state.finish()?;
        rules += begun.elapsed();
        let begun = Instant::now();
        let deltas = changes.iter().map(|Change { key, old, new }| Delta::new(key, old.as_deref(), new.as_deref()));
        sums.apply(&deltas.collect::<Vec<_>>());
        newest = sums.root();
        digest += begun.elapsed();
        let mut batch = Batch::new();
        for Change { key, new, .. } in changes {
            match new {
                Some(value) => batch.put(STATE, key, value),
                None => batch.delete(STATE, key),
            };
        }
        engine.submit(batch)?;
    }
    ensure!(newest == *expected, "the state digest differs from the expected one");
    Ok((rules, digest))
}
