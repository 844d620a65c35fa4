//! A regulator's totals by site and month, from the statistics that hospitals seal to its node with each record.
//!
//! Certified entries are counted once, in order. A newer revision replaces the older one, and a withdrawn study is no
//! longer counted. Statistics that cannot be opened, or that name a site their author does not represent, are counted as
//! unreadable. Nothing here identifies a patient.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::replica::LedgerEntry;
use tessera_consensus::wire::v1::{CommandBody, Leaf};
use tessera_consensus::{LedgerIndex, LedgerSize, SiteId, UnixMillis};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{Binding, Part, SealingKey, open_sealed};
use tessera_federation::machine;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, StudyPublic, StudySealed, StudyStatistics, Tag};
use tessera_storage::engine::Batch;

use crate::features::indicators::{Change, FederationCounts, Indicators, SiteMonth, SiteMonths};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Store, tables};
use crate::{Caller, DAY_MS, Result, SiteError, lock};

/// Bytes of entries that are read at a time.
const SCAN_BYTES: usize = 1024 * 1024;
/// A missing sealed body is awaited until its entry is this old.
const BODY_WAIT_MS: u64 = DAY_MS;
/// The totals are saved after this many entries; the rest is counted again after a restart.
const SAVE_INTERVAL_ENTRIES: u64 = 10_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub studies: u64,
    pub objects: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MonthlyVolume {
    /// YYYYMM of the study date.
    pub month: u32,
    pub site: SiteId,
    pub volume: Volume,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Totals {
    counted: LedgerSize,
    saved: LedgerSize,
    pub volumes: BTreeMap<(u32, SiteId), Volume>,
    unreadable: u64,
}

tables! {
    /// A regulator's totals of studies, and how far the ledger was counted.
    pub(crate) REGULATOR_VOLUMES: Table<(), Totals> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"volumes"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered("Counted again from the ledger, except for erased records"),
        correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Month and site: a regulator's recognition and quality figures.
    MONTHLY_INDICATORS: Table<SiteMonth, (SiteMonth, Indicators)> {
        number: 385, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Recovered("Counted again from the ledger, except for erased records"),
        correction: Impersonal, deletion: When("it counts nothing"),
    }
    /// Those figures as releases up to 0.3 kept them. The first save empties it.
    pub(crate) REGULATOR_INDICATORS: Table<(), Indicators> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"indicators"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered("Counted again from the ledger, except for erased records"),
        correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Totals {
    fn add(&mut self, statistics: Option<StudyStatistics>) {
        let Some(statistics) = statistics else {
            self.unreadable += 1;
            return;
        };
        let volume = self.volumes.entry((statistics.month, statistics.site)).or_default();
        volume.studies = volume.studies.saturating_add(1);
        volume.objects = volume.objects.saturating_add(statistics.objects.into());
        volume.bytes = volume.bytes.saturating_add(statistics.bytes);
    }

    fn subtract(&mut self, statistics: Option<StudyStatistics>) {
        let Some(statistics) = statistics else {
            self.unreadable = self.unreadable.saturating_sub(1);
            return;
        };
        let key = (statistics.month, statistics.site);
        let Some(volume) = self.volumes.get_mut(&key) else { return };
        volume.studies = volume.studies.saturating_sub(1);
        volume.objects = volume.objects.saturating_sub(statistics.objects.into());
        volume.bytes = volume.bytes.saturating_sub(statistics.bytes);
        if volume.studies == 0 {
            self.volumes.remove(&key);
        }
    }
}

pub struct Statistics {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    sealing: Arc<SealingKey>,
    runtime: Arc<dyn Runtime>,
    totals: Mutex<Totals>,
    counts: FederationCounts,
    /// Counted and saved with the totals.
    indicators: Mutex<SiteMonths<Indicators>>,
}

impl Statistics {
    pub(crate) fn open(
        store: Arc<Store>,
        ledger: Arc<Ledger>,
        sealing: Arc<SealingKey>,
        runtime: Arc<dyn Runtime>,
    ) -> Result<Self> {
        let totals = Mutex::new(REGULATOR_VOLUMES.get(&store, &())?.unwrap_or_default());
        let mut indicators = SiteMonths::open(&MONTHLY_INDICATORS, &store)?;
        indicators.migrate(REGULATOR_INDICATORS.get(&store, &())?.unwrap_or_default());
        let counts = FederationCounts { ledger: ledger.clone(), sealing: sealing.clone() };
        Ok(Self { store, ledger, sealing, runtime, totals, counts, indicators: Mutex::new(indicators) })
    }

    /// All hospitals' recognition and quality figures. Empty on every node but an observer.
    pub fn indicators(&self) -> Indicators {
        let months = lock(&self.indicators);
        let prompts = months.parts().flat_map(|it| it.prompts.clone()).collect();
        let quality = months.parts().flat_map(|it| it.quality.clone()).collect();
        Indicators { prompts, quality }
    }

    /// The sites with so many groups that their further figures are not counted.
    pub fn uncounted_sites(&self) -> BTreeSet<SiteId> {
        lock(&self.indicators).full.clone()
    }

    /// How many active regulators there are beyond those to which a record can seal its statistics.
    pub fn unserved_regulators(&self) -> Result<usize> {
        Ok(self.ledger.regulators()?.len().saturating_sub(v1::REGULATORS_MAX))
    }

    /// The newest months first. Empty on every node but an observer.
    pub fn volumes(&self, _caller: &Caller) -> Vec<MonthlyVolume> {
        let totals = lock(&self.totals);
        let rows = totals.volumes.iter().rev();
        rows.map(|((month, site), volume)| MonthlyVolume { month: *month, site: site.clone(), volume: *volume })
            .collect()
    }

    /// How many records' statistics could not be read.
    pub fn unreadable(&self) -> u64 {
        lock(&self.totals).unreadable
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let (advanced, this) = (self.ledger.on_advance(), self.clone());
            if let Err(error) = self.runtime.offload(move || this.count_certified()).await {
                tracing::error!(%error, "failed to aggregate statistics");
            }
            advanced.await;
        }
    }

    /// Counts up to the newest certificate.
    pub(crate) fn count_certified(&self) -> Result<()> {
        let replica = self.ledger.replica();
        let Some(certificate) = replica.certificate().filter(|_| self.ledger.is_observer()) else { return Ok(()) };
        while self.count_page(certificate.checkpoint().size.min(replica.size()), certificate.time())? {}
        Ok(())
    }

    /// Returns whether there may be more to count now.
    fn count_page(&self, until: LedgerSize, now: UnixMillis) -> Result<bool> {
        let mut current = lock(&self.totals);
        if current.counted >= until {
            return Ok(false);
        }
        let entries = self.ledger.replica().entries(current.counted, until, SCAN_BYTES)?;
        if entries.is_empty() {
            return Err(SiteError::inconsistent("the ledger has fewer entries than its recorded size"));
        }
        // Counted on a copy, so that an error halfway counts nothing twice.
        let (mut totals, mut has_erasure, mut awaits_body) = (current.clone(), false, false);
        let mut changes: Vec<Change> = Vec::new();
        for entry in &entries {
            let (index, leaf) = (LedgerIndex(totals.counted.0), Leaf::from_bytes(&entry.leaf)?);
            if !self.is_erased(index, &leaf, entry)? {
                awaits_body = entry.lacks_body(&leaf) && now.since(leaf.time) < BODY_WAIT_MS;
                if awaits_body {
                    break;
                }
                has_erasure |= leaf.command.body.kind == v1::ERASURE;
                self.count_entry(&mut totals, index, &leaf.command.body, entry.sealed.as_deref())?;
            }
            changes.extend(self.counts.changes(index, &leaf.command.body, entry.sealed.as_deref())?);
            totals.counted.0 += 1;
        }
        let mut indicators = lock(&self.indicators);
        changes.into_iter().for_each(|change| indicators.apply(change));
        *current = totals;
        // An erased record cannot be counted again after a restart.
        if has_erasure || current.counted.0 - current.saved.0 >= SAVE_INTERVAL_ENTRIES {
            let mut batch = Batch::new();
            current.saved = current.counted;
            REGULATOR_VOLUMES.put(&self.store, &mut batch, &(), &current);
            REGULATOR_INDICATORS.put(&self.store, &mut batch, &(), &Indicators::default());
            indicators.save(&self.store, batch)?;
        }
        Ok(!awaits_body)
    }

    /// An erased record stays counted if it was counted before.
    fn is_erased(&self, index: LedgerIndex, leaf: &Leaf, entry: &LedgerEntry) -> Result<bool> {
        Ok(entry.lacks_body(leaf) && self.ledger.replica().moment().is_erased(index, leaf)?)
    }

    fn count_entry(
        &self,
        totals: &mut Totals,
        index: LedgerIndex,
        body: &CommandBody,
        sealed: Option<&[u8]>,
    ) -> Result<()> {
        // A rejected command does not own its tag.
        let was_applied = |tag: &Tag| self.entry_with(tag).map(|owner| owner == Some(index));
        if body.kind == v1::STUDY
            && let Ok(public) = StudyPublic::from_bytes(&body.public)
            && was_applied(&public.tag)?
        {
            totals.add(self.open_statistics(body, &public.tag, sealed)?);
            return public.supersedes.map_or(Ok(()), |superseded| self.subtract(totals, &superseded));
        }
        if body.kind == v1::AMENDMENT
            && let Ok(public) = AmendmentPublic::from_bytes(&body.public)
            && public.kind == v1::WITHDRAW
            && was_applied(&public.tag)?
        {
            return self.subtract(totals, &public.of);
        }
        Ok(())
    }

    fn entry_with(&self, tag: &Tag) -> Result<Option<LedgerIndex>> {
        Ok(machine::tag(self.ledger.state(), tag)?.map(|record| record.index))
    }

    /// Subtracts what the record under `tag` added.
    fn subtract(&self, totals: &mut Totals, tag: &Tag) -> Result<()> {
        let Some(index) = self.entry_with(tag)? else { return Ok(()) };
        let Some(entry) = self.ledger.replica().entry(index)? else { return Ok(()) };
        let leaf = Leaf::from_bytes(&entry.leaf)?;
        if !self.is_erased(index, &leaf, &entry)? {
            totals.subtract(self.open_statistics(&leaf.command.body, tag, entry.sealed.as_deref())?);
        }
        Ok(())
    }

    /// The statistics that a record seals to this node; `None` if they are missing or cannot be trusted.
    fn open_statistics(&self, body: &CommandBody, tag: &Tag, sealed: Option<&[u8]>) -> Result<Option<StudyStatistics>> {
        let own = self.sealing.public();
        let Some(sealed) = sealed.and_then(|sealed| StudySealed::from_bytes(sealed).ok()) else { return Ok(None) };
        let Some(sealed) = sealed.for_regulators.iter().find(|sealed| sealed.recipient == own) else { return Ok(None) };
        let binding = Binding::tag(v1::STUDY, Part::Statistics, tag).bytes();
        let opened = open_sealed(&self.sealing, Envelope::Statistics, &binding, sealed).ok();
        let statistics = opened.and_then(|opened| StudyStatistics::from_bytes(&opened).ok());
        let sites = self.ledger.sites_of(&body.stream.node)?;
        Ok(statistics.filter(|statistics| sites.iter().any(|declared| declared.id == statistics.site)))
    }
}
