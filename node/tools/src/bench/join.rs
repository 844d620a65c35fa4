//! `tessera bench join`: how long a node takes that comes late, and begins with nothing beside a ledger of many records.
//!
//! The core's three nodes get the same ledger, made in this process as for `bench query`, and then run as they are delivered.
//! Others are started when they have certified it. One has arrived when it stands at the certified digest. Beside that it is
//! measured how quickly the same entries are applied one after the other, which is what it would do without snapshots. Three come,
//! one after the other, each of which keeps another part of the ledger.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_base::config::Config;
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_consensus::LedgerSize;
use tessera_consensus::replica::TABLES;
use tessera_consensus::replica::keeping::ReplicaRole;
use tessera_member::founding;
use tessera_storage::engine::wait_durable;

use super::{machine, query, scratch};
use crate::demo::federation::{Federation, Planned, copy_files};

const PLAN: [Planned; 6] = [
    ("core-1", "Core 1", "CORE1", "core"),
    ("core-2", "Core 2", "CORE2", "core"),
    ("core-3", "Core 3", "CORE3", "core"),
    ("archive", "Archive", "LATE1", "member"),
    ("full", "Full", "LATE2", "member"),
    ("light", "Light", "LATE3", "member"),
];
const CORE: usize = 3;
/// The late ones, by what they keep.
const LATE: [(usize, ReplicaRole); 3] = [(3, ReplicaRole::Archive), (4, ReplicaRole::Full), (5, ReplicaRole::Light)];
/// A ledger's files that have not changed for so long are tidied up.
const TIDY: Duration = Duration::from_secs(8);
/// Entries that are applied for comparison.
const APPLIED_MAX: u64 = 100_000;
const BYTES_AT_ONCE: usize = 2 * 1024 * 1024;
const ARRIVES_WITHIN: Duration = Duration::from_secs(3_600);
/// Read at a time.
const ROWS: usize = 10_000;
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub async fn run(records: u64) -> anyhow::Result<()> {
    let root = scratch()?;
    let mut federation = Federation::plan_of(root.path(), None, &PLAN)?;
    federation.prepare(root.path(), &[]).await?;
    let homes: Vec<PathBuf> = federation.members.iter().map(|member| member.dir.clone()).collect();
    // A node that has a ledger and no archive database takes the database for lost.
    for home in homes.iter().map(tessera_base::home::Home::new) {
        drop(tessera_member::databases::open_archive(&home, &home.load_secrets()?.site)?);
    }
    spawn_blocking(move || fill(&homes, records)).await??;
    for core in 0..CORE {
        federation.start(core)?;
    }
    federation
        .wait("the core has certified all entries", |all| all.iter().all(|it| it.certified_size >= records))
        .await?;
    println!(
        "\n{:<24} {:>10} {:>12} {:>10} {:>10}",
        "new node's replica", "sync time", "entries/s", "memory", "on disk"
    );
    for (late, role) in LATE {
        arrive(&mut federation, late, role, records).await?;
    }
    println!(
        "{:<24} {:>34} {:>10}",
        "core node",
        megabytes(federation.memory_peak(0)?),
        on_disk(&federation, 0).await?
    );
    println!("load        {}", machine::load());
    federation.stop().await;
    Ok(())
}

/// Starts a late node with nothing, in its role, until it has arrived.
async fn arrive(federation: &mut Federation, late: usize, role: ReplicaRole, records: u64) -> anyhow::Result<()> {
    let home = Home::new(&federation.members[late].dir);
    let mut config = Config::read(&home.config())?;
    config.ledger.replica = role;
    replace(&home.config(), config.to_toml().as_bytes(), 0o644)?;
    let begun = Instant::now();
    federation.start(late)?;
    while !federation.status(late).await.is_ok_and(|it| it.certified_size >= records) {
        federation.check_running()?;
        ensure!(begun.elapsed() < ARRIVES_WITHIN, "timed out waiting for the new node to catch up");
        tokio::time::sleep(LOOK_EVERY).await;
    }
    // The nodes write entries of their own, so the core's digest keeps changing.
    federation.wait("all states are equal", |all| all.iter().all(|it| it.state_digest == all[0].state_digest)).await?;
    let seconds = begun.elapsed().as_secs_f64();
    let (memory, disk) = (megabytes(federation.memory_peak(late)?), on_disk(federation, late).await?);
    let name = format!("{role:?}").to_lowercase();
    println!("{name:<24} {seconds:>8.1} s {:>12.0} {memory:>10} {disk:>10}", records as f64 / seconds);
    federation.kill(late).await?;
    spawn_blocking(move || print_tables(&home, records)).await?
}

/// What takes the room: bytes of each table for each record, before the database packs them.
fn print_tables(home: &Home, records: u64) -> anyhow::Result<()> {
    let replica = query::open(&ledger(home)?, &founding::installed(home)?.1)?;
    let mut sizes = Vec::new();
    for table in TABLES {
        let (mut bytes, mut from) = (0, Vec::new());
        loop {
            let rows = replica.view().scan(table, &from, None, ROWS)?;
            bytes += rows.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            match rows.last() {
                Some((last, _)) if rows.len() == ROWS => from = [last.as_slice(), &[0]].concat(),
                _ => break,
            }
        }
        sizes.push((bytes as u64 / records, table));
    }
    sizes.sort_unstable_by(|one, other| other.cmp(one));
    let most = sizes.iter().filter(|(size, _)| *size > 0).map(|(size, table)| format!("{table} {size}"));
    println!("  bytes per record: {}", most.collect::<Vec<_>>().join(", "));
    Ok(())
}

fn megabytes(bytes: u64) -> String {
    format!("{:.0} MB", bytes as f64 / 1e6)
}

fn ledger(home: &Home) -> anyhow::Result<PathBuf> {
    Ok(home.ledger(founding::installed(home)?.1.federation_id()))
}

/// What a node's ledger takes when the database has tidied up.
async fn on_disk(federation: &Federation, index: usize) -> anyhow::Result<String> {
    let ledger = ledger(&Home::new(&federation.members[index].dir))?;
    let (mut size, mut since) = (query::size(&ledger)?, Instant::now());
    while since.elapsed() < TIDY {
        tokio::time::sleep(LOOK_EVERY).await;
        // Files come and go meanwhile.
        let now = query::size(&ledger).unwrap_or(0);
        if now != size {
            (size, since) = (now, Instant::now());
        }
    }
    Ok(megabytes(size))
}

/// The same ledger for each node of the core.
fn fill(homes: &[PathBuf], records: u64) -> anyhow::Result<()> {
    query::fill(&homes[..CORE], records)?;
    let first = ledger(&Home::new(&homes[0]))?;
    apply(&first, &homes[0], records)?;
    for home in &homes[1..CORE] {
        copy_files(&first, &ledger(&Home::new(home))?)?;
    }
    Ok(())
}

fn apply(ledger: &Path, home: &Path, records: u64) -> anyhow::Result<()> {
    let (scratch, (_, genesis)) = (scratch()?, founding::installed(&Home::new(home))?);
    let (all, fresh) = (query::open(ledger, &genesis)?, query::open(scratch.path(), &genesis)?);
    let (begun, until) = (Instant::now(), LedgerSize(records.min(APPLIED_MAX)));
    while fresh.size() < until {
        let entries = all.entries(fresh.size(), until, BYTES_AT_ONCE)?;
        let applied = fresh.apply_entries(fresh.size(), &entries)?;
        wait_durable(&**fresh.engine(), applied.ticket)?;
    }
    println!("applied     {:.0} entries/s sequentially", until.0 as f64 / begun.elapsed().as_secs_f64());
    Ok(())
}
