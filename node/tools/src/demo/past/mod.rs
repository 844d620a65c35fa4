//! Founds a federation in the past, and writes generated hospitals' months into its ledger before any node starts.
//!
//! The entries are signed, sealed and applied like any others, and the core certifies them when it starts. This takes
//! every core node's keys and directory. The generated hospitals' nodes never run.

mod counts;
mod entries;
mod writer;

use std::path::Path;

use anyhow::Context;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_base::home::{Home, replace};
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_consensus::kernel::KIND_KNOWS;
use tessera_consensus::kernel::gates::{Knows, PROTOCOL_VERSION};
use tessera_consensus::kernel::membership::Change;
use tessera_consensus::wire::v1::Genesis;
use tessera_consensus::{Lane, SiteId, UnixMillis};
use tessera_federation::wire::v2;
use tessera_site::features::measures::{Measure, Measures};
use tessera_site::features::register::add_months;

pub use self::counts::Flaw;
use self::writer::{Author, Writer};
use super::federation::Federation;

/// That of a new federation.
const UTC_OFFSET_HOURS: i8 = 8;
const HOUR_MS: u64 = 3_600_000;
const SEED: u64 = 1;

type Cell = ((u32, SiteId), Measures);

pub struct Hospital {
    pub site: String,
    pub name: String,
    /// In a usual month.
    pub studies: u64,
    pub flaw: Option<Flaw>,
}

pub struct Past {
    /// At least two. The first holds the studies of emergency accesses, and the last requests the reports.
    pub hospitals: Vec<Hospital>,
    /// The whole months before the present one.
    pub months: u16,
    /// Older months have only tallies.
    pub months_with_entries: u16,
    /// Suspends the generated nodes at the end, so that nobody is offered them or warned of their silence.
    pub suspends: bool,
}

#[derive(Clone, Copy)]
struct Month {
    /// YYYYMM.
    number: u32,
    /// 0 for the present month.
    age: u16,
    /// When all its entries are written.
    time: UnixMillis,
    /// How much of a whole month's work it has. At least half, so that its first day shows something.
    percent: u64,
}

fn start_of(month: u32) -> anyhow::Result<UnixMillis> {
    let days = Day::new((month / 100).cast_signed(), month % 100, 1).context("invalid month")?.since(Day::at(0, 0));
    Ok(UnixMillis(u64::try_from(days * 24 - i32::from(UTC_OFFSET_HOURS))? * HOUR_MS))
}

impl Month {
    fn before(now: UnixMillis, age: u16) -> anyhow::Result<Self> {
        let number = add_months(Day::at(now.0, UTC_OFFSET_HOURS).month(), -i32::from(age));
        let (start, end) = (start_of(number)?, start_of(add_months(number, 1))?);
        let percent = (100 * now.since(start) / end.since(start)).clamp(50, 100);
        Ok(Self { number, age, time: now.min(UnixMillis(end.0 - HOUR_MS)), percent })
    }
}

impl Past {
    /// Takes the place of [`Federation::exchange_tickets`]. Returns the last whole month.
    pub async fn found(&self, federation: &Federation, root: &Path) -> anyhow::Result<u32> {
        let (file, now) = (federation.write_genesis(root, &[]).await?, UnixMillis(now_ms()));
        let authors = self.hospitals.iter().map(Author::generated).collect::<anyhow::Result<Vec<_>>>()?;
        let mut genesis = Genesis::from_bytes(&std::fs::read(&file)?)?;
        genesis.created = start_of(Month::before(now, self.months)?.number)?;
        genesis.joins.extend(authors.iter().map(|it| it.ticket.clone()));
        replace(&file, &genesis.to_bytes(), 0o644)?;
        federation.join(&file).await?;

        let homes = federation.members.iter().filter(|it| it.role == "core").map(|it| Home::new(&it.dir));
        let homes = Vec::from_iter(homes);
        let core = homes.iter().map(Author::installed).collect::<anyhow::Result<Vec<_>>>()?;
        let mut writer = Writer::open(&homes[0], genesis)?;
        activate_protocol_2(&mut writer, &core, &authors)?;
        let (mut random, mut stated) = (ChaCha20Rng::seed_from_u64(SEED), vec![None; authors.len()]);
        for age in (0..=self.months).rev() {
            let month = Month::before(now, age)?;
            writer.advance_to(month.time)?;
            let keys = self.write_hospitals(&mut writer, &authors, month, &mut stated, &mut random)?;
            self.write_core(&mut writer, &core, month, &keys)?;
            // Lets a signal end the program.
            tokio::task::yield_now().await;
        }
        if self.suspends {
            authors.iter().try_for_each(|it| writer.agree(&core, Change::Suspend(it.node)))?;
        }
        writer.copy_to(&homes[1..])?;
        Ok(Month::before(now, 1)?.number)
    }

    /// `stated` is each hospital's last row, which it repeats once that month is over. Returns their key requests.
    fn write_hospitals(
        &self,
        writer: &mut Writer,
        authors: &[Author],
        month: Month,
        stated: &mut [Option<Cell>],
        random: &mut ChaCha20Rng,
    ) -> anyhow::Result<Vec<(SiteId, u64)>> {
        let mut keys = Vec::new();
        for ((hospital, author), stated) in self.hospitals.iter().zip(authors).zip(stated) {
            let counts = hospital.counts(month, random);
            keys.push((author.site(), counts.as_ref().map_or(0, |it| it.keys)));
            let Some(counts) = counts else { continue };
            if month.age <= self.months_with_entries {
                let others = || authors.iter().filter(|it| it.node != author.node);
                let (holder, requester) = others().next().zip(others().next_back()).context("too few hospitals")?;
                writer.studies(author, month, &counts)?;
                writer.prompts(author, month, &counts)?;
                writer.reports([requester, author], month, &counts)?;
                writer.critical_findings([author, holder], month, &counts)?;
                writer.emergencies([author, holder], month, &counts)?;
            }
            let cell = ((month.number, author.site()), counts.statement());
            writer.tally(author, counts.lag_ms, stated.replace(cell.clone()).into_iter().chain([cell]))?;
        }
        Ok(keys)
    }

    /// The core nodes share the key requests evenly, and their own sites are idle.
    fn write_core(
        &self,
        writer: &mut Writer,
        core: &[Author],
        month: Month,
        keys: &[(SiteId, u64)],
    ) -> anyhow::Result<()> {
        let (idle, previous) = (counts::Counts::default().statement(), add_months(month.number, -1));
        // They will register a backlog with dates in these months.
        let idle = Measures::from_iter(idle.iter().filter(|(measure, _)| *measure != Measure::OtherStudies));
        for author in core {
            let keys = keys.iter().cloned().chain(core.iter().map(|it| (it.site(), 0)));
            let share = |count: u64| Measures::from_iter([(Measure::KeyRequests, count / core.len() as u64)]);
            let mut cells = Vec::from_iter(keys.map(|(site, count)| ((month.number, site), share(count))));
            for number in (month.age < self.months).then_some(previous).into_iter().chain([month.number]) {
                cells.extend(author.ticket.join.sites.iter().map(|it| ((number, it.id.clone()), idle.clone())));
            }
            writer.tally(author, 0, cells)?;
        }
        Ok(())
    }
}

/// The core nodes activate the later protocols when they start, as in any new federation.
fn activate_protocol_2(writer: &mut Writer, core: &[Author], generated: &[Author]) -> anyhow::Result<()> {
    for (authors, known) in [(core, v2::PROTOCOL), (generated, PROTOCOL_VERSION)] {
        for author in authors {
            writer.write(author, Lane::Urgent, KIND_KNOWS, Knows::new(known).to_bytes(), None)?;
        }
    }
    writer.agree(core, Change::Protocol(v2::PROTOCOL))
}
