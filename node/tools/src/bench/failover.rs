//! `tessera bench failover`: for how long nothing can be written when the core hospital that leads is gone.
//!
//! Three core hospitals run as they are delivered. One client writes a record after the other, to whoever takes it, and sends
//! again what was not answered; the leader is killed (`kill -9`), and comes back before the next is. In the end each record that
//! was answered must be in the ledger once.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use tessera_consensus::kernel::Outcome;
use tessera_consensus::wire::v1::Submission;

use super::ledger::{Line, Origin};
use super::scratch;
use crate::demo::federation::Federation;

/// Records that are written before each kill.
const IN_PEACE: u64 = 20;
/// Pause before the next core hospital is asked.
const PAUSE: Duration = Duration::from_millis(10);

/// One that writes, to the core hospital that took the last record, or else to the next.
struct Client {
    line: Line,
    origin: Origin,
    /// Of the core hospitals, the one that leads.
    leader: usize,
    next: u64,
    places: BTreeSet<u64>,
}

impl Client {
    async fn write(&mut self, cores: usize) -> anyhow::Result<()> {
        let record = [self.origin.registration(self.line.federation, 0, self.next)];
        loop {
            if let Some(place) = self.attempt(&record).await? {
                ensure!(self.places.insert(place), "two records have receipts for entry {place}");
                self.next += 1;
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
            self.leader = (self.leader + 1) % cores;
        }
    }

    /// Its place in the ledger; `None`: it was not taken, or nobody answered.
    async fn attempt(&self, record: &[Submission]) -> anyhow::Result<Option<u64>> {
        let Ok(answer) = self.line.submit(self.leader, record).await else { return Ok(None) };
        let Some(Ok(receipt)) = answer.first() else { return Ok(None) };
        ensure!(receipt.outcome == Outcome::Applied, "a registration was not applied: {:?}", receipt.outcome);
        Ok(Some(receipt.index.0))
    }
}

pub async fn run(kills: usize) -> anyhow::Result<()> {
    ensure!(kills > 0, "--kills must be at least 1");
    let (root, origin) = (scratch()?, Origin::new(0));
    let mut federation = Federation::plan(root.path(), None)?.of_the_core();
    federation.found(root.path(), &[origin.ticket(root.path(), 0)?]).await?;
    let cores = federation.members.len();
    let mut client = Client { line: Line::new(&federation)?, origin, leader: 0, next: 0, places: BTreeSet::new() };
    let mut gaps = Vec::new();
    for _ in 0..kills {
        for _ in 0..IN_PEACE {
            client.write(cores).await?;
        }
        let victim = client.leader;
        federation.kill(victim).await?;
        let killed = Instant::now();
        client.write(cores).await?;
        gaps.push(killed.elapsed().as_secs_f64() * 1e3);
        federation.start(victim)?;
        let written = client.next;
        let is_back = |all: &[tessera_api::status::StatusDone]| {
            all.iter().all(|status| status.certified_size >= written && status.leader.is_some())
        };
        federation.wait("the killed node has caught up", is_back).await?;
    }
    gaps.sort_by(f64::total_cmp);
    let within = |share: usize| gaps[(gaps.len() * share / 100).min(gaps.len() - 1)];
    println!(
        "leader killed {kills} times; time to the next committed record: p50 {:.0} ms, p99 {:.0} ms, max {:.0} ms",
        within(50),
        within(99),
        within(100)
    );
    for index in 0..cores {
        let status = federation.status(index).await?;
        let studies = status.entries.iter().find(|(kind, _)| kind == "study").context("the ledger has no studies")?.1;
        ensure!(studies == client.next, "{} records were acknowledged, but {studies} are in the ledger", client.next);
    }
    println!("{} records acknowledged, each exactly once in every core node's ledger", client.next);
    federation.stop().await;
    Ok(())
}
