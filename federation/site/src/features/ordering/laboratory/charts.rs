//! Stores the results of each patient ID, finds those of a person, and deletes the expired ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::wire::{decode, encode};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::ids::{Ids, LAB_IDS};
use super::{KEPT_DAYS, Kind, LabResult, Laboratory, Status, is_recent, keep_newest};
use crate::catalogue::{StudyRecord, summary};
use crate::features::identity::PatientRecord;
use crate::retry::retry_on_error;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, DAY_MS, Result, lock};

/// Results of one patient ID. The oldest routine results make room, before any of pathology or kidney function.
const CHART_MAX: usize = 500;
const EXPIRY_CHECK: Duration = Duration::from_secs(6 * 3600);

/// A result as its laboratory reports it. Only its value may have line breaks.
#[derive(Clone, Default)]
pub struct Reported {
    pub order: String,
    pub panel: String,
    /// Empty to withdraw the order's whole panel.
    pub code: String,
    /// A pathology result that has one is an addendum.
    pub part: String,
    pub result: LabResult,
}

#[derive(Clone, Serialize, Deserialize)]
struct Stored {
    result: LabResult,
    /// The IDs that a withdrawal of its panel, of its whole order, and of its conclusion with all addenda would have.
    within: [u64; 3],
    patient: PatientRecord,
    received_ms: u64,
}

/// A record's name, and its results.
type Chart = (Vec<u8>, Vec<Stored>);

tables! {
    /// Site and patient ID: the laboratory results that were sent under it.
    LAB_RESULTS: Table<[u8], Chart> {
        number: Prefix::LabResults, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Checked,
        deletion: When("its last result is 90 days old and no legal hold concerns the patient"),
    }
}

moves! {
    find [LAB_RESULTS] |packer, site: &SiteId| {
        packer.each(&LAB_RESULTS, |packer, (name, _)| {
            let (of, patient): (SiteId, Identifier) = decode("chart", &name, name.len())?;
            if of == *site { packer.patient(&patient) } else { Ok(()) }
        })?;
    }
    find [LAB_IDS] |packer, patient: &Identifier| {
        // Also without a chart, because a case or a review may have an expired result.
        if !patient.kind().is_person_wide() {
            let (store, name) = (packer.store, chart_name(packer.site, patient));
            let mut ids = Ids::of(store, &name)?;
            ids.charts.push(LAB_RESULTS.name_hash(store, &name));
            if packer.has_rows_of(patient)? || LAB_RESULTS.contains(store, &name)? {
                packer.give(&LAB_IDS, &name, &ids);
            }
            LAB_IDS.delete(store, &mut packer.removal, &name);
            packer.sharing(false, |packer| packer.take(&LAB_RESULTS, &name))?;
        }
    }
    adopt LAB_RESULTS |to| {
        to.merge(&LAB_RESULTS, |it, present| {
            it.1.extend(present.1);
            keep_newest(&mut it.1, |it| &it.result);
        })?;
    }
    adopt LAB_IDS |to| {
        to.merge(&LAB_IDS, |it, present| it.results.extend(present.results))?;
    }
}

/// An earlier node's result without a digest, as an earlier release stored it, is withdrawn by whatever may replace it.
fn withdraw_unidentified(chart: &mut [Stored], ids: &Ids, new: &LabResult, is_panel: bool) {
    for old in chart.iter_mut().map(|it| &mut it.result).filter(|it| ids.charts.contains(&it.chart)) {
        let is_replaced = old.name == new.name && (old.observed == new.observed || new.status >= Status::Corrected);
        if (is_panel || is_replaced) && !ids.has(old.id) {
            *old = old.withdrawn();
        }
    }
}

/// What is known of one person, with the old and the withdrawn results.
pub(crate) struct Known {
    pub results: Vec<LabResult>,
    /// A chart is full, so it may have lost routine results.
    pub is_cut: bool,
    charts: BTreeSet<u64>,
    /// For each pathology result, an ID that a conclusion shares with its addenda.
    conclusions: BTreeMap<u64, u64>,
}

impl Known {
    /// The missing parts of the pathology conclusions that were used. One part alone would mislead.
    pub fn other_parts(&self, used: &[LabResult]) -> Vec<LabResult> {
        let wanted = BTreeSet::from_iter(used.iter().filter_map(|it| self.conclusions.get(&it.id).copied()));
        let parts = self.results.iter().filter(|it| self.conclusions.get(&it.id).is_some_and(|id| wanted.contains(id)));
        parts.filter(|new| new.status != Status::Withdrawn && used.iter().all(|it| it.id != new.id)).cloned().collect()
    }

    /// What has become of a result that was used earlier, if it has changed. One that has expired, or that a restore has
    /// lost, stands as long as its patient ID is this person's.
    pub fn successor(&self, used: &LabResult) -> Option<LabResult> {
        let now = match self.results.iter().find(|it| it.id == used.id && it.supersedes(used)) {
            Some(newer) if newer.status != Status::Withdrawn => newer.clone(),
            Some(newer) => LabResult { issued: newer.issued.clone(), sent: newer.sent.clone(), ..used.withdrawn() },
            None if self.charts.contains(&used.chart) => return None,
            None => used.withdrawn(),
        };
        now.differs_from(used).then_some(now)
    }
}

impl Laboratory {
    fn chart(&self, name: &[u8]) -> Result<Vec<Stored>> {
        Ok(LAB_RESULTS.get(&self.store, name)?.map(|it| it.1).unwrap_or_default())
    }

    /// Stores results without waiting for the disk. Returns the patient's studies, and warnings for the sender.
    pub(crate) fn put(
        &self,
        program: &Caller,
        patient: &PatientRecord,
        reported: Vec<Reported>,
    ) -> Result<(Vec<StudyRecord>, Vec<&'static str>)> {
        let (input, store, today) = (&self.orders.input, &*self.store, self.orders.standards.today()?);
        let local = input.local_patient(input.config.site_of(program)?, &patient.issuer, &patient.patient_id)?;
        let (name, (person, studies)) = (chart_name(&program.site, &local), self.person(&program.site, &local)?);
        let (_updating, mut warnings) = (lock(&self.updating), Vec::new());
        if !fits(patient, &studies) {
            warnings.push("the name, sex or birth date contradicts the patient's images, so the results are not shown");
        }
        if reported.iter().any(|it| it.result.status != Status::Withdrawn && !is_recent(it.result.age_days(today))) {
            warnings.push("a result is not shown, because its specimen is over 90 days old or dated in the future");
        }
        let (mut chart, received_ms) = (self.chart(&name)?, self.clock.now().0);
        let others = person.iter().map(|it| Ids::of(store, &chart_name(&program.site, it)));
        let (others, mut ids) = (others.collect::<Result<Vec<_>>>()?, Ids::of(store, &name)?);
        let chart_id = ids.charts.first().copied().unwrap_or_else(|| LAB_RESULTS.name_hash(store, &name));
        for Reported { order, panel, code, part, mut result } in reported {
            let is_lasting = result.kind == Kind::Pathology;
            let mut id = |code: &str, part: &str| {
                ids.result(store, &others, &encode(&("result", &program.user, &order, code, part)), is_lasting)
            };
            result.id = id(&code, if code.is_empty() { &panel } else { &part });
            result.chart = chart_id;
            if result.issued.is_empty() {
                result.issued.clone_from(&result.sent);
            }
            if result.observed.is_empty() {
                result.observed.clone_from(&result.issued);
            }
            let within = [id("", &panel), id("", ""), id(&code, "\0")];
            withdraw_unidentified(&mut chart, &ids, &result, code.is_empty());
            if result.kind == Kind::Pathology && result.status == Status::Withdrawn {
                let result = LabResult { id: within[2], ..result.withdrawn() };
                chart.push(Stored { result, within, patient: patient.clone(), received_ms });
            }
            chart.push(Stored { result, within, patient: patient.clone(), received_ms });
        }
        keep_newest(&mut chart, |it| &it.result);
        if chart.len() > CHART_MAX {
            warnings.push("the patient has over 500 results, so the oldest routine ones are no longer shown");
            chart.sort_by_key(|it| it.result.kind == Kind::Laboratory && it.result.status != Status::Withdrawn);
            chart.truncate(CHART_MAX);
        }
        self.save(&name, chart, ids).map(|()| (studies, warnings))
    }

    fn save(&self, name: &[u8], chart: Vec<Stored>, ids: Ids) -> Result<()> {
        let used = BTreeSet::from_iter(chart.iter().flat_map(|it| it.within.into_iter().chain([it.result.id])));
        let (mut batch, chart) = (Batch::new(), (!chart.is_empty()).then(|| (name.to_vec(), chart)));
        ids.save(&self.store, &mut batch, name, |id| used.contains(&id));
        LAB_RESULTS.set(&self.store, &mut batch, name, chart.as_ref());
        self.store.submit(batch).map(drop)
    }

    /// These identifiers, and those that the crosswalk pairs with them.
    fn around(&self, mut identifiers: Vec<Identifier>) -> Result<Vec<Identifier>> {
        for identifier in identifiers.clone() {
            identifiers.extend(self.orders.input.identities.supported_pairs(&identifier)?);
        }
        identifiers.sort();
        identifiers.dedup();
        Ok(identifiers)
    }

    fn person(&self, site: &SiteId, patient: &Identifier) -> Result<(Vec<Identifier>, Vec<StudyRecord>)> {
        let identifiers = self.around(self.orders.input.aliases(patient)?)?;
        let mut studies = self.orders.input.identities.studies_under(&identifiers)?;
        studies.retain(|it| it.site == site.as_str());
        Ok((identifiers, studies))
    }

    pub(super) fn of_patient(&self, site: &SiteId, patient: &Identifier) -> Result<Vec<LabResult>> {
        let (identifiers, studies) = self.person(site, patient)?;
        Ok(self.known(site, &identifiers, &studies)?.results)
    }

    pub(crate) fn of_study(&self, study: &StudyRecord) -> Result<Known> {
        let (site, patient) = (study.site.parse::<SiteId>()?, self.orders.input.identities.resolve(study)?);
        let identifiers = self.around(patient.linked.iter().chain([&patient.local]).cloned().collect())?;
        self.known(&site, &identifiers, std::slice::from_ref(study))
    }

    fn known(&self, site: &SiteId, identifiers: &[Identifier], studies: &[StudyRecord]) -> Result<Known> {
        let (mut all, mut charts, mut is_cut) = (Vec::<Stored>::new(), BTreeSet::new(), false);
        for name in identifiers.iter().filter(|it| !it.kind().is_person_wide()).map(|it| chart_name(site, it)) {
            let chart = self.chart(&name)?;
            is_cut |= chart.len() >= CHART_MAX;
            all.extend(chart);
            charts.extend(Ids::of(&self.store, &name)?.charts);
            charts.insert(LAB_RESULTS.name_hash(&self.store, &name));
        }
        keep_newest(&mut all, |it| &it.result);
        let standing = |it: &Stored| {
            let is_void = all.iter().any(|by| it.within.contains(&by.result.id) && by.result.supersedes(&it.result));
            if is_void || !fits(&it.patient, studies) { it.result.withdrawn() } else { it.result.clone() }
        };
        let pathology = all.iter().filter(|it| it.result.kind == Kind::Pathology);
        let conclusions = pathology.map(|it| (it.result.id, it.within[2])).collect();
        Ok(Known { results: all.iter().map(standing).collect(), is_cut, charts, conclusions })
    }

    /// Deletes what has expired even if the wall clock is ahead, unless it is under a legal hold.
    pub(crate) fn delete_expired(&self) -> Result<()> {
        let Some(holds) = self.holds.get().and_then(Weak::upgrade) else { return Ok(()) };
        let now_ms = self.clock.lower_bound().0;
        let is_kept = |it: &Stored| now_ms.saturating_sub(it.received_ms) <= KEPT_DAYS as u64 * DAY_MS;
        for found in LAB_RESULTS.scan(&self.store).filter(|it| !it.as_ref().is_ok_and(|it| it.1.iter().all(is_kept))) {
            let (name, _) = found?;
            let (_updating, mut chart) = (lock(&self.updating), self.chart(&name)?);
            let (_, patient): (SiteId, Identifier) = decode("chart", &name, name.len())?;
            if holds.may_hold_patient(patient)? {
                continue;
            }
            // A withdrawal stays as long as a result that it may cover.
            let covering = BTreeSet::from_iter(chart.iter().filter(|&it| is_kept(it)).flat_map(|it| it.within));
            chart.retain(|it| is_kept(it) || covering.contains(&it.result.id));
            self.save(&name, chart, Ids::of(&self.store, &name)?)?;
        }
        Ok(())
    }

    pub async fn run_expiry(self: Arc<Self>) -> Result<()> {
        loop {
            let this = self.clone();
            retry_on_error(self.orders.runtime.offload(move || this.delete_expired()).await, "the expiry of results")?;
            retry_on_error(self.delete_orphaned_reviews().await, "the expiry of pathology reviews")?;
            self.orders.runtime.sleep(EXPIRY_CHECK).await;
        }
    }
}

fn chart_name(site: &SiteId, local: &Identifier) -> Vec<u8> {
    encode(&(site, local))
}

/// Whether a result's patient can be the person in one of the studies. A newborn may borrow the mother's ID in either.
fn fits(patient: &PatientRecord, studies: &[StudyRecord]) -> bool {
    let (said, mut seen) = (patient.demographics(), studies.iter().map(|it| summary::demographics(&it.description)));
    studies.is_empty() || seen.any(|it| said.conflicts(&it).is_empty() && it.conflicts(&said).is_empty())
}
