//! The running counts by month, site and doctor, and the savings among them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use strum::VariantArray;
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::RecognitionId;
use tessera_storage::engine::Batch;

use super::record::{Counted, EXAMINATIONS, Group, OUTCOME_GROUNDS, Orderer, Outcome};
use super::{CORRECTION_MS_MAX, Examinations};
use crate::features::indicators::ClinicianGroup;
use crate::features::measures::{Measure, Measures};
use crate::features::recognition::{AlertKind, Prompt};
use crate::features::registration::MissingStudies;
use crate::store::moving::moves;
use crate::store::{Ordered, tables};
use crate::{Caller, Result};

/// The order of fields is part of the disk format.
#[derive(PartialEq, Serialize, Deserialize)]
struct Saving {
    group: Group,
    price_fen: u64,
}

static BY_MONTH: Ordered<(Group, Measures)> =
    Ordered { name: "month", terms: |(it, _)| vec![encode(&(it.month, &it.site))], position: |_| 0 };

tables! {
    /// Month and site: its examinations by outcome, and its savings.
    SITE_EXAMINATIONS: Table<(u32, SiteId), Measures> {
        number: 471, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it counts nothing"),
    }
    /// Month, site, department and doctor: the examinations by outcome, and the savings.
    DOCTOR_EXAMINATIONS: Table<Group, (Group, Measures)> {
        number: 472, scope: Node, key: By(encoded), format: Frozen, indexes: [BY_MONTH],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it counts nothing"),
    }
    /// Prompt: what its acceptance has saved, and for whom that is counted.
    SAVINGS: Table<RecognitionId, Saving> {
        number: 473, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Impersonal, deletion: When("the acceptance no longer stands"),
    }
    /// Prompt: for whom its acceptance is counted, if its examination may have been performed all the same.
    UNDETERMINED_SAVINGS: Table<RecognitionId, Group> {
        number: 832, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Impersonal, deletion: When("its saving is confirmed, or ends"),
    }
    /// Prompt: its ID, if it is accepted and not performed, but saves nothing.
    pub(crate) VOID_ACCEPTANCES: Table<RecognitionId, RecognitionId> {
        number: 770, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Impersonal, deletion: When("it saves again, or counts as a repeat"),
    }
}

moves! {
    find [DOCTOR_EXAMINATIONS] |packer, _: &SiteId| {
        packer.scan(&DOCTOR_EXAMINATIONS, |it| (&it.0.site, it.0.clone()))?;
    }
    find [SITE_EXAMINATIONS] |packer, row: &(Group, Measures)| {
        packer.take(&SITE_EXAMINATIONS, &(row.0.month, row.0.site.clone()))?;
    }
    find [SAVINGS, UNDETERMINED_SAVINGS, VOID_ACCEPTANCES] |packer, prompt: &Prompt| {
        packer.take(&UNDETERMINED_SAVINGS, &prompt.id)?;
        packer.take(&VOID_ACCEPTANCES, &prompt.id)?;
        packer.take(&SAVINGS, &prompt.id)?;
    }
    adopt DOCTOR_EXAMINATIONS |to| {
        to.add(&DOCTOR_EXAMINATIONS, |sum, it| it.1.iter().for_each(|(of, count)| sum.1.add(of, count as i64)))?;
    }
    adopt SITE_EXAMINATIONS |to| {
        to.add(&SITE_EXAMINATIONS, |sum, it| it.iter().for_each(|(of, count)| sum.add(of, count as i64)))?;
    }
}

/// Whatever is unknown is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Clinician {
    pub department: String,
    pub user: String,
    pub name: String,
}

#[non_exhaustive]
pub struct MonthFigures {
    pub month: u32,
    /// False before counting began, and in the future.
    pub is_counted: bool,
    /// A restore may have lost some of the month's studies, or a false time may have moved counts from or to it.
    pub may_be_incomplete: bool,
    pub rows: BTreeMap<Clinician, Measures>,
}

type Amount<'a> = (&'a Group, Measure, i64);

/// The measures that release 0.4 did not count, each with the one among whose cases it would have found them.
const SPLIT_OFF: [(Measure, Measure); 2] =
    [(Measure::ReasonGivenLate, Measure::RepeatedWithReason), (Measure::AvoidedUndetermined, Measure::Avoided)];

fn zeros() -> Measures {
    completed(Measure::VARIANTS.iter().filter(|it| **it <= Measure::SavedFen).map(|it| (*it, 0)).collect())
}

/// Counts that release 0.4 began lack the later measures. These stay unknown, unless they can only be zero.
fn completed(mut counts: Measures) -> Measures {
    for (measure, among) in SPLIT_OFF {
        if counts.get(among) == Some(0) {
            counts.add(measure, 0);
        }
    }
    counts
}

fn add_if_known(counts: &mut Measures, measure: Measure, amount: i64) {
    if counts.get(measure).is_some() {
        counts.add(measure, amount);
    }
}

fn counts_something(counts: &Measures) -> bool {
    counts.iter().any(|(_, count)| count > 0)
}

/// Whether the study that was decided on may be another person's, or was withdrawn as a correction.
pub(super) fn has_lost_study(prompt: &Prompt) -> bool {
    let Some(decision) = &prompt.decision else { return false };
    let mut withdrawals = prompt.alerts.iter().filter(|it| it.kind == AlertKind::Withdrawn);
    prompt.may_be_of_other_person() || withdrawals.any(|it| it.at.since(decision.at) <= CORRECTION_MS_MAX)
}

impl Counted {
    fn amounts(&self) -> Vec<Amount<'_>> {
        let group = &self.examination.group;
        let outcome = self.examination.outcome;
        vec![
            (group, outcome.measure(), 1),
            (group, Measure::RepeatedExempt, i64::from(outcome == Outcome::Exempt)),
            (group, Measure::ReasonGivenLate, i64::from(self.is_reason_late())),
        ]
    }
}

/// How an acceptance that stands is counted.
#[derive(PartialEq)]
enum Acceptance {
    Saves(Saving),
    Undetermined(Group),
}

impl Acceptance {
    fn amounts(&self) -> Vec<Amount<'_>> {
        match self {
            Self::Saves(Saving { group, price_fen }) => {
                vec![(group, Measure::Avoided, 1), (group, Measure::SavedFen, *price_fen as i64)]
            }
            Self::Undetermined(group) => vec![(group, Measure::AvoidedUndetermined, 1)],
        }
    }
}

impl Examinations {
    /// The cells of this node's sites, from the first counted month to the present one.
    ///
    /// A month that may have lost studies in a restore lacks [`Measure::OtherStudies`], since the ledger still has them.
    pub fn stated(&self) -> Result<BTreeMap<(u32, SiteId), Measures>> {
        let are_gaps_known = MissingStudies::can_be_found(&self.store)?;
        let gaps = self.gaps()?;
        let mut cells = BTreeMap::new();
        for month in self.counted_months()? {
            let is_complete = are_gaps_known && !self.may_be_incomplete(month, &gaps)?;
            let unknown = (!is_complete).then_some(Measure::OtherStudies);
            for site in &self.checks.config.sites {
                let cell = (month, site.id.clone());
                let counts = self.site_counts(&cell)?;
                cells.insert(cell, counts.iter().filter(|it| Some(it.0) != unknown).collect());
            }
        }
        Ok(cells)
    }

    fn site_counts(&self, cell: &(u32, SiteId)) -> Result<Measures> {
        Ok(SITE_EXAMINATIONS.get(&self.store, cell)?.map_or_else(zeros, completed))
    }

    /// The caller's site's counts in one month, by default the present one. It may block.
    pub fn figures(&self, caller: &Caller, month: Option<u32>) -> Result<MonthFigures> {
        let (month, mut rows) = (month.unwrap_or(self.standards.today()?.month()), BTreeMap::new());
        // A measure that is unknown for the site is unknown for each of its doctors.
        let of_site = self.site_counts(&(month, caller.site.clone()))?;
        let empty_row = || Measures::from_iter(of_site.iter().map(|(measure, _)| (measure, 0)));
        for found in DOCTOR_EXAMINATIONS.ordered(&self.store, &BY_MONTH, vec![encode(&(month, &caller.site))], None)? {
            let (_, (group, counts)) = found?;
            let row = rows.entry(self.clinician(&group.orderer)?).or_insert_with(empty_row);
            counts.iter().for_each(|(measure, count)| add_if_known(row, measure, count as i64));
        }
        let is_counted = self.counted_months()?.contains(&month);
        Ok(MonthFigures { month, is_counted, may_be_incomplete: self.may_be_incomplete(month, &self.gaps()?)?, rows })
    }

    pub(super) fn clinician(&self, Orderer { department, doctor }: &Orderer) -> Result<Clinician> {
        let department = if department.is_empty() { self.accounts.department(doctor)? } else { department.clone() };
        Ok(Clinician { department, user: doctor.clone(), name: self.accounts.shown_name(doctor)? })
    }

    fn counted_months(&self) -> Result<Vec<u32>> {
        let is_counting = !self.ledger.is_observer() && self.progress().is_scanned;
        let months = self.first_month()?..=self.standards.today()?.month();
        Ok(months.filter(|it| is_counting && (1..=12).contains(&(it % 100))).collect())
    }

    fn may_be_incomplete(&self, month: u32, gaps: &[(UnixMillis, UnixMillis)]) -> Result<bool> {
        let settings = self.standards.settings()?;
        let day = |ms| settings.value.day_at(ms);
        for rewind in tessera_consensus::kernel::rewinds::all(self.ledger.state())? {
            let months = [rewind.right, rewind.highest].map(|it| day(it.0).month());
            if months.contains(&month) && (months[0] != months[1] || rewind.highest.since(rewind.right) > crate::DAY_MS)
            {
                return Ok(true);
            }
        }
        // A study that arrived after the backup may be of the day before.
        Ok(gaps.iter().any(|(from, to)| (day(from.0).plus(-1).month()..=day(to.0).month()).contains(&month)))
    }

    /// The periods whose studies may be lost. A short tail is one only until its studies have been sent again.
    fn gaps(&self) -> Result<Vec<(UnixMillis, UnixMillis)>> {
        let mut gaps = self.progress().lost.clone();
        gaps.extend(self.store.restored().filter(|it| it.is_waiting).and_then(|it| Some((it.log?.until, it.at))));
        gaps.extend(MissingStudies::find(&self.store, &self.ledger)?.map(|it| (it.first, it.last)));
        Ok(gaps)
    }

    /// Replaces a study's record, in one write with the counts.
    pub(super) fn replace(&self, uid: &str, old: Option<&Counted>, new: Option<&Counted>) -> Result<()> {
        if old == new {
            return Ok(());
        }
        if let Some(due) = new.and_then(|new| new.examination.due()) {
            self.next_due_ms.fetch_min(due.0, Ordering::SeqCst);
        }
        let mut batch = self.recount(old.map(Counted::amounts), new.map(Counted::amounts))?;
        EXAMINATIONS.set(&self.store, &mut batch, uid, new.map(|new| &new.examination));
        OUTCOME_GROUNDS.set(&self.store, &mut batch, uid, new.and_then(|new| new.grounds.as_ref()));
        self.store.submit(batch).map(drop)
    }

    fn recount(&self, old: Option<Vec<Amount<'_>>>, new: Option<Vec<Amount<'_>>>) -> Result<Batch> {
        if old == new {
            return Ok(Batch::new());
        }
        let (mut sites, mut doctors, mut batch) = (BTreeMap::new(), BTreeMap::new(), Batch::new());
        let removed = old.into_iter().flatten().map(|(group, measure, amount)| (group, measure, -amount));
        for (group, measure, amount) in removed.chain(new.into_iter().flatten()).filter(|it| it.2 != 0) {
            let cell = (group.month, group.site.clone());
            let of_site = self.site_counts(&cell)?;
            let of_doctor = DOCTOR_EXAMINATIONS.get(&self.store, group)?.map_or_else(zeros, |row| completed(row.1));
            add_if_known(sites.entry(cell).or_insert(of_site), measure, amount);
            add_if_known(doctors.entry(group.clone()).or_insert(of_doctor), measure, amount);
        }
        for (cell, counts) in &sites {
            SITE_EXAMINATIONS.set(&self.store, &mut batch, cell, counts_something(counts).then_some(counts));
        }
        for row in doctors {
            DOCTOR_EXAMINATIONS.set(&self.store, &mut batch, &row.0, counts_something(&row.1).then_some(&row));
        }
        Ok(batch)
    }

    /// A site saves an item once with each study, so only the first of those acceptances that stands is counted.
    pub(super) fn update_savings(&self, changed: &Prompt) -> Result<()> {
        let book = &self.checks.book;
        let studies = BTreeSet::from_iter(book.all_decisions(&changed.id)?.into_iter().map(|it| it.study.uid));
        let mut prompts = book.of_patient(&changed.identifiers)?;
        prompts.retain(|it| it.id != changed.id && it.site == changed.site && it.item.code == changed.item.code);
        prompts.push(changed.clone());
        prompts.sort_by_key(|it| (it.decision.as_ref().map(|it| it.at), it.id));
        let mut counted = BTreeSet::new();
        for prompt in &prompts {
            if let Some(study) = prompt.decision.as_ref().and_then(|it| studies.get(&it.study.uid)) {
                let saving = self.saving_of(prompt)?;
                let is_second = saving.is_some() && !counted.insert(study);
                let acceptance = match saving.filter(|_| !is_second) {
                    Some(saving) if self.is_undetermined(prompt)? => Some(Acceptance::Undetermined(saving.group)),
                    saving => saving.map(Acceptance::Saves),
                };
                let is_undetermined = matches!(acceptance, Some(Acceptance::Undetermined(_)));
                let saves_nothing = is_second || is_undetermined || has_lost_study(prompt);
                self.set_void(prompt, saves_nothing && self.is_accepted(prompt)?)?;
                self.set_acceptance(prompt, acceptance)?;
            }
        }
        Ok(())
    }

    pub(super) fn is_accepted(&self, prompt: &Prompt) -> Result<bool> {
        Ok(prompt.decision.as_ref().is_some_and(|it| it.reason.is_none())
            && self.checks.book.performed_on(&prompt.id)?.is_none())
    }

    /// After a year the answer stands, since retention may have deleted the study that caused the doubt.
    fn is_undetermined(&self, prompt: &Prompt) -> Result<bool> {
        if self.checks.clock.now().since(prompt.at) > CORRECTION_MS_MAX {
            return UNDETERMINED_SAVINGS.contains(&self.store, &prompt.id);
        }
        self.may_have_been_performed(prompt)
    }

    fn set_void(&self, prompt: &Prompt, is_void: bool) -> Result<()> {
        match (VOID_ACCEPTANCES.contains(&self.store, &prompt.id)?, is_void) {
            (false, true) => VOID_ACCEPTANCES.write(&self.store, &prompt.id, &prompt.id).map(drop),
            (true, false) => VOID_ACCEPTANCES.remove(&self.store, &prompt.id).map(drop),
            _ => Ok(()),
        }
    }

    /// The prices in fen that the counts of prompts include, although their acceptances save nothing. It may block.
    pub fn void_savings(&self) -> Result<BTreeMap<ClinicianGroup, u64>> {
        let (book, mut sums) = (&self.checks.book, BTreeMap::<ClinicianGroup, u64>::new());
        for id in VOID_ACCEPTANCES.scan(&self.store) {
            if let Some(prompt) = book.get(&id?)?
                && self.is_accepted(&prompt)?
            {
                *sums.entry(book.counted_for(&prompt)?).or_default() += prompt.item.price_fen;
            }
        }
        Ok(sums)
    }

    fn set_acceptance(&self, prompt: &Prompt, new: Option<Acceptance>) -> Result<()> {
        let old = match SAVINGS.get(&self.store, &prompt.id)? {
            Some(saving) => Some(Acceptance::Saves(saving)),
            None => UNDETERMINED_SAVINGS.get(&self.store, &prompt.id)?.map(Acceptance::Undetermined),
        };
        if old == new {
            return Ok(());
        }
        let mut batch = self.recount(old.as_ref().map(Acceptance::amounts), new.as_ref().map(Acceptance::amounts))?;
        let (saving, undetermined) = match &new {
            Some(Acceptance::Saves(saving)) => (Some(saving), None),
            Some(Acceptance::Undetermined(group)) => (None, Some(group)),
            None => (None, None),
        };
        SAVINGS.set(&self.store, &mut batch, &prompt.id, saving);
        UNDETERMINED_SAVINGS.set(&self.store, &mut batch, &prompt.id, undetermined);
        self.store.submit(batch).map(drop)
    }

    fn saving_of(&self, prompt: &Prompt) -> Result<Option<Saving>> {
        let began = self.progress().began;
        let Some(accepted) = prompt.decision.as_ref().filter(|it| it.reason.is_none() && it.at >= began) else {
            return Ok(None);
        };
        if has_lost_study(prompt) || self.checks.book.performed_on(&prompt.id)?.is_some() {
            return Ok(None);
        }
        let (month, orderer) = (self.month_at(accepted.at)?, self.orderer_of(prompt)?);
        Ok(Some(Saving {
            group: Group { month, site: prompt.site.clone(), orderer },
            price_fen: prompt.item.price_fen,
        }))
    }

    pub(super) fn orderer_of(&self, prompt: &Prompt) -> Result<Orderer> {
        let group = self.checks.book.counted_for(prompt)?;
        Ok(Orderer { department: group.department, doctor: group.user })
    }
}

/// Leaves a study's record and all counts as release 0.4 would have stored them.
#[cfg(test)]
pub(crate) fn forget_later_measures(store: &crate::store::Store, uid: &str) {
    let released = |counts: &Measures| Measures::from_iter(counts.iter().filter(|count| count.0.is_in_release_0_4()));
    OUTCOME_GROUNDS.remove(store, uid).unwrap();
    for (group, counts) in DOCTOR_EXAMINATIONS.all(store).unwrap() {
        let cell = (group.month, group.site.clone());
        let of_site = SITE_EXAMINATIONS.get(store, &cell).unwrap().unwrap();
        SITE_EXAMINATIONS.write(store, &cell, &released(&of_site)).unwrap();
        DOCTOR_EXAMINATIONS.write(store, &group, &(group.clone(), released(&counts))).unwrap();
    }
}
