//! A regulator's counts of disclosures, break-glass cases and consultations, from the public parts of certified entries.
//! Critical findings come from the tallies that hospitals seal to it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::{self, Outcome};
use tessera_consensus::wire::v1::{CommandBody, Leaf};
use tessera_consensus::{LedgerIndex, LedgerSize, NodeId, SiteId, UnixMillis};
use tessera_federation::blind::SealingKey;
use tessera_federation::machine;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, BreakGlassPublic, DisclosurePublic};
use tessera_federation::wire::v2::{self, BreakGlassReviewPublic, CaseStep, CaseStepPublic, DisclosureBasisPublic};

use crate::features::consultation::{Figures, Findings, Group, Series, Tally, count_step, open_tally};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::{Store, tables};
use crate::{Result, lock};

/// The totals are saved after this many entries; the rest is counted again after a restart.
const SAVE_INTERVAL_ENTRIES: u64 = if cfg!(test) { 8 } else { 10_000 };
/// Later groups are not counted, so that no member can exhaust a regulator's memory with invented times.
const GROUPS_MAX: usize = 250_000;

tables! {
    /// At a regulator: the counts of disclosures, break-glass cases and consultations.
    ACTIVITY_TOTALS: Table<(), ActivityTotals> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"activity and consultations"), format: Frozen,
        indexes: [], owner: Node, restore: Recovered("Counted again from the ledger"), correction: Impersonal,
        deletion: Never("there is only one"),
    }
    /// At a regulator: the counts of critical findings that each node has reported.
    RECEIVED_TALLIES: Table<(), BTreeMap<(Series, NodeId), Findings>> {
        number: Prefix::Statistics, scope: Federation, key: Fixed(b"tallies"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered("Counted again from the ledger"), correction: Impersonal,
        deletion: Never("there is only one"),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Flow {
    /// YYYYMM in UTC.
    pub month: u32,
    pub holder: SiteId,
    pub requester: SiteId,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DisclosureGroup {
    pub flow: Flow,
    /// The numbers of a purpose and a basis kind.
    pub purpose: u16,
    pub basis: Option<u16>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseCounts {
    pub cases: u64,
    /// By the holder, like `unjustified`.
    pub reviewed: u64,
    pub unjustified: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ActivityTotals {
    counted: LedgerSize,
    pub disclosures: BTreeMap<DisclosureGroup, u64>,
    pub break_glass: BTreeMap<Flow, CaseCounts>,
    pub consultations: Figures,
    /// The highest counts that each node has reported. Stored apart, because the format of this record is frozen.
    #[serde(skip)]
    tallies: BTreeMap<(Series, NodeId), Findings>,
}

/// What one entry adds.
enum Counted {
    Disclosure(DisclosureGroup),
    /// Moves a disclosure from the group without a basis to this one.
    Basis(DisclosureGroup),
    Case(Flow),
    Review(Flow, bool),
    Consultation(Group, CaseStep),
    Tally(NodeId, Tally),
}

fn flow(time: UnixMillis, holder: SiteId, requester: SiteId) -> Flow {
    let time = i64::try_from(time.0 / 1000).ok().and_then(|it| time::OffsetDateTime::from_unix_timestamp(it).ok());
    let month = time.map_or(197_001, |time| time.year().unsigned_abs() * 100 + u32::from(u8::from(time.month())));
    Flow { month, holder, requester }
}

fn group(disclosure: DisclosurePublic, basis: Option<u16>) -> DisclosureGroup {
    let DisclosurePublic { at, holder, requester, purpose, .. } = disclosure;
    DisclosureGroup { flow: flow(at, holder, requester), purpose, basis }
}

fn slot<K: Ord, V: Default>(groups: &mut BTreeMap<K, V>, key: K) -> Option<&mut V> {
    (groups.len() < GROUPS_MAX || groups.contains_key(&key)).then(|| groups.entry(key).or_default())
}

impl ActivityTotals {
    fn add(&mut self, counted: Counted) -> Option<()> {
        match counted {
            Counted::Disclosure(group) => *slot(&mut self.disclosures, group)? += 1,
            Counted::Basis(group) => {
                let unrecorded = DisclosureGroup { basis: None, ..group.clone() };
                let left = self.disclosures.remove(&unrecorded)? - 1;
                self.disclosures.extend((left > 0).then_some((unrecorded, left)));
                *slot(&mut self.disclosures, group)? += 1;
            }
            Counted::Case(flow) => slot(&mut self.break_glass, flow)?.cases += 1,
            Counted::Consultation(group, step) => count_step(slot(&mut self.consultations, group)?, step),
            Counted::Tally(node, rows) => {
                for (series, findings) in rows {
                    slot(&mut self.tallies, (series, node))?.merge(findings, u64::max);
                }
            }
            Counted::Review(flow, is_justified) => {
                let counts = slot(&mut self.break_glass, flow)?;
                counts.reviewed += 1;
                counts.unjustified += u64::from(!is_justified);
            }
        }
        Some(())
    }

    fn with_findings(mut self) -> Self {
        let mut sums = BTreeMap::<Group, Findings>::new();
        for (((group, _), _), findings) in std::mem::take(&mut self.tallies) {
            sums.entry(group).or_default().merge(findings, u64::saturating_add);
        }
        for (group, mut sum) in sums {
            let counts = self.consultations.entry(group).or_default();
            // A tally includes the findings that release 0.2 published as steps.
            sum.merge(Findings::of(counts), u64::max);
            (counts.critical, counts.critical_told, counts.critical_in_time) = (sum.raised, sum.told, sum.in_time);
        }
        self
    }
}

pub struct Activity {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    sealing: Arc<SealingKey>,
    runtime: Arc<dyn Runtime>,
    totals: Mutex<ActivityTotals>,
}

impl Activity {
    pub(crate) fn open(
        store: Arc<Store>,
        ledger: Arc<Ledger>,
        sealing: Arc<SealingKey>,
        runtime: Arc<dyn Runtime>,
    ) -> Result<Self> {
        let mut totals: ActivityTotals = ACTIVITY_TOTALS.get(&store, &())?.unwrap_or_default();
        totals.tallies = RECEIVED_TALLIES.get(&store, &())?.unwrap_or_default();
        Ok(Self { store, ledger, sealing, runtime, totals: Mutex::new(totals) })
    }

    /// Empty on every node but an observer.
    pub fn totals(&self) -> ActivityTotals {
        lock(&self.totals).clone().with_findings()
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let (advanced, this) = (self.ledger.on_advance(), self.clone());
            if let Err(error) = self.runtime.offload(move || this.count_certified()).await {
                tracing::error!(%error, "failed to count disclosures");
            }
            advanced.await;
        }
    }

    pub(crate) fn count_certified(&self) -> Result<()> {
        let replica = self.ledger.replica();
        let until = replica.certified_size().min(replica.size());
        while let from = { lock(&self.totals).counted }
            && from < until
        {
            let leaves = replica.leaves_here(from, until)?;
            let counted = leaves.iter().map(|(index, leaf)| self.read(*index, &leaf.command.body));
            let counted = counted.collect::<Result<Vec<_>>>()?;
            let mut totals = lock(&self.totals);
            for counted in counted.into_iter().flatten() {
                totals.add(counted);
            }
            totals.counted = leaves.last().map_or(until, |(last, _)| LedgerSize(last.0 + 1));
            if from.0 / SAVE_INTERVAL_ENTRIES < totals.counted.0 / SAVE_INTERVAL_ENTRIES {
                // First, because a tally may be counted again but must not be skipped.
                RECEIVED_TALLIES.write(&self.store, &(), &totals.tallies)?;
                ACTIVITY_TOTALS.write(&self.store, &(), &totals)?;
            }
        }
        Ok(())
    }

    fn read(&self, index: LedgerIndex, body: &CommandBody) -> Result<Option<Counted>> {
        let (state, public) = (self.ledger.state(), &body.public);
        if let Some(mut rows) = open_tally(&self.sealing, body) {
            let sites = self.ledger.sites_of(&body.stream.node)?;
            rows.retain(|((group, _), _)| group.expert.is_none() && sites.iter().any(|it| it.id == group.requester));
            let is_applied = kernel::outcome(state, index)? == Outcome::Applied;
            return Ok(is_applied.then_some(Counted::Tally(body.stream.node, rows)));
        }
        let is_counted =
            [v1::DISCLOSURE, v1::BREAK_GLASS, v2::DISCLOSURE_BASIS, v2::BREAK_GLASS_REVIEW, v2::CONSULTATION_STEP]
                .contains(&body.kind);
        if !is_counted || machine::applied_at(state, &body.stream.node, body.kind, public)? != Some(index) {
            return Ok(None);
        }
        Ok(match body.kind {
            v1::DISCLOSURE => Some(Counted::Disclosure(group(DisclosurePublic::from_bytes(public)?, None))),
            v1::BREAK_GLASS => {
                let notice = BreakGlassPublic::from_bytes(public)?;
                Some(Counted::Case(flow(notice.at, notice.holder, notice.site)))
            }
            v2::BREAK_GLASS_REVIEW => {
                let it = BreakGlassReviewPublic::from_bytes(public)?;
                it.is_by_holder.then(|| Counted::Review(flow(it.opened, it.holder, it.requester), it.is_justified))
            }
            v2::CONSULTATION_STEP => {
                let it = CaseStepPublic::from_bytes(public)?;
                Group::of(&it).map(|group| Counted::Consultation(group, it.step))
            }
            _ => self.basis(&DisclosureBasisPublic::from_bytes(public)?)?,
        })
    }

    fn basis(&self, basis: &DisclosureBasisPublic) -> Result<Option<Counted>> {
        let Some(record) = machine::disclosure(self.ledger.state(), &basis.disclosure)? else { return Ok(None) };
        let Some(entry) = self.ledger.replica().kept_entry(record.index)? else { return Ok(None) };
        let disclosure = DisclosurePublic::from_bytes(&Leaf::from_bytes(&entry.leaf)?.command.body.public)?;
        Ok(Some(Counted::Basis(group(disclosure, Some(basis.basis)))))
    }
}
