//! Says who a patient is, and lists a clinician's patients of today. Both are derived at each use, so corrections apply
//! at once.
//!
//! A consent or other permission changes a row only through a name from a working copy. A console whose list has none
//! is not woken by one, so a new use of permissions in a row must set `Watcher::has_name_from_copy` too.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_policy::{Demographics, Identifier};

use super::book::List;
use super::service::is_open;
use super::{OrderFollowUp, OrderState, Orders};
use crate::catalogue::{StudyRecord, copies, summary};
use crate::{Caller, Result};

const PATIENTS_MAX: usize = 200;

pub struct TodaysPatient {
    pub patient: Identifier,
    pub details: Demographics,
    /// Of the newest encounter or order.
    pub at: UnixMillis,
    pub orders: Vec<String>,
    pub awaits_decision: bool,
}

/// One of today's patients, with what was made of their studies.
pub struct DescribedPatient<T> {
    pub listed: TodaysPatient,
    pub description: T,
    aliases: Vec<Identifier>,
}

/// What this site has under a patient's aliases. A request reads it once.
struct Holdings {
    /// The patient's own identifier first, and no placeholder.
    aliases: Vec<Identifier>,
    studies: Vec<StudyRecord>,
}

/// An encounter, or an order with its text.
type Contact = (UnixMillis, Identifier, Option<String>);

impl Orders {
    /// Who a patient is by this site's open orders, crosswalk and studies, or else by the resident ID number. The
    /// operation that shows it authorises and audits that.
    pub fn patient_details(&self, caller: &Caller, patient: &Identifier) -> Result<Demographics> {
        self.details_from(caller, patient, &self.holdings(patient, self.input.aliases(patient)?)?)
    }

    fn holdings(&self, patient: &Identifier, mut aliases: Vec<Identifier>) -> Result<Holdings> {
        // Strangers share a placeholder.
        aliases.retain(|it| it.defect().is_none());
        aliases.sort_by_key(|it| it != patient);
        let studies = self.input.identities.studies_under(&aliases)?;
        Ok(Holdings { aliases, studies })
    }

    fn details_from(&self, caller: &Caller, patient: &Identifier, holdings: &Holdings) -> Result<Demographics> {
        let Holdings { aliases, studies } = holdings;
        let mut orders = self.book.of_patient(aliases);
        orders.retain(|it| is_open(it) && it.site == caller.site);
        orders.sort_by_key(|it| Reverse(it.placed));
        let mut all = Vec::from_iter(orders.iter().map(|it| it.details.patient.demographics()));
        all.extend(self.input.statements_with(caller, aliases, studies)?);
        let numbers = aliases.iter().filter_map(Identifier::resident_facts);
        all.extend(numbers.map(|it| Demographics::new(None, Some(it.sex()), Some(it.birth_date()))));
        all.sort_by_key(Demographics::is_unidentified);
        let details = all.iter().fold(Demographics::default(), completed);
        self.input.identities.without_parents_birth_date(patient, details)
    }
}

/// Fills the gaps of `known`, unless the other statement may be another person's.
fn completed(known: Demographics, other: &Demographics) -> Demographics {
    if !known.disagreements(other).is_empty() {
        return known;
    }
    let name = known.name().or(other.name()).cloned();
    Demographics::new(name, known.sex().or(other.sex()), known.birth_date().or(other.birth_date()))
}

impl OrderFollowUp {
    /// The patients of the caller's open encounters and of today's orders, the latest first, and whether there are more.
    pub async fn todays_patients(self: &Arc<Self>, caller: &Caller) -> Result<(Vec<TodaysPatient>, bool)> {
        let (patients, has_more) = self.describe_todays_patients(caller, |_| Ok(())).await?;
        Ok((patients.into_iter().map(|patient| patient.listed).collect(), has_more))
    }

    /// The same, where `describe` gets each patient's studies at all of the node's sites. It may block.
    pub(crate) async fn describe_todays_patients<T: Send + 'static>(
        self: &Arc<Self>,
        caller: &Caller,
        describe: impl Fn(Vec<StudyRecord>) -> Result<T> + Send + 'static,
    ) -> Result<(Vec<DescribedPatient<T>>, bool)> {
        let this = self.clone();
        let clinician = caller.clone();
        let list = move || -> Result<_> {
            let (mut patients, has_more) = this.list_patients(&clinician, describe)?;
            this.name_from_copies(&clinician, &mut patients)?;
            Ok((patients, has_more))
        };
        let (patients, has_more) = self.orders.runtime.offload(list).await?;
        let audit = &self.orders.audit;
        let about = patients.iter().map(|row| audit.with_resolved(caller, &row.listed.patient, &row.aliases)).collect();
        audit.record_listed(caller, "patients of today", about).await?;
        Ok((patients, has_more))
    }

    /// A patient whom this site cannot name is named by a copy that the caller may open and that contradicts nothing.
    fn name_from_copies<T>(&self, caller: &Caller, patients: &mut [DescribedPatient<T>]) -> Result<()> {
        let (working, mut unnamed) = (&self.retrieval.copies, BTreeMap::<Identifier, usize>::new());
        for (row, patient) in patients.iter().enumerate().filter(|(_, patient)| patient.listed.details.name().is_none())
        {
            unnamed.extend(patient.aliases.iter().filter(|id| id.defect().is_none()).map(|id| (id.unified(), row)));
        }
        if unnamed.is_empty() {
            return Ok(());
        }
        let mut all = Vec::new();
        for id in working.origins.fetchers.copies_under(unnamed.keys())? {
            all.extend(copies::copy(working.catalogue.view(), &id)?);
        }
        if !all.is_empty() {
            // Noted before the copies are checked, so that any later revocation wakes the console.
            working.store.wakeups.with(caller, |watcher| watcher.has_name_from_copy = true);
        }
        all.sort_by(|one, other| other.study.description.study_date.cmp(&one.study.description.study_date));
        for copy in all {
            for row in
                working.origins.fetchers.identifiers(&copy.id)?.iter().filter_map(|id| unnamed.get(&id.unified()))
            {
                let details = &mut patients[*row].listed.details;
                if details.name().is_none() && matches!(working.why_closed_to(caller, &copy, None), Ok(None)) {
                    *details = completed(details.clone(), &summary::demographics(&copy.study.description));
                }
            }
        }
        Ok(())
    }

    fn contacts(&self, caller: &Caller) -> Result<Vec<Contact>> {
        let (settings, today) = (self.orders.standards.settings()?, self.orders.standards.today()?);
        let orders = self.orders.book.listed(&List::of_clinician(caller), |it| {
            let stands = !it.is_tombstone() && it.state != OrderState::Cancelled;
            let is_of_today = settings.value.day_at(it.placed.0) >= today;
            stands && is_of_today
        });
        let ordered = orders.iter().map(|it| (it.placed, it.patient.clone(), Some(it.details.procedure_text.clone())));
        let seen = self.orders.encounters.of_clinician(caller).into_iter().map(|it| (it.opened, it.patient, None));
        let mut all: Vec<Contact> = ordered.chain(seen).collect();
        all.sort_by_key(|it| Reverse(it.0));
        Ok(all)
    }

    fn awaits_decision(&self, caller: &Caller, patient: &Identifier, aliases: &[Identifier]) -> Result<bool> {
        // Most patients have no undecided prompt, and need not be resolved again.
        if self.checks.book.of_patient(aliases)?.iter().all(|it| it.decision.is_some()) {
            return Ok(false);
        }
        let prompts = self.checks.recent_prompts(caller, patient)?;
        let waiting = prompts.iter().map(|it| self.checks.book.awaits_decision(it));
        Ok(waiting.collect::<Result<Vec<_>>>()?.contains(&true))
    }

    fn list_patients<T>(
        &self,
        caller: &Caller,
        describe: impl Fn(Vec<StudyRecord>) -> Result<T>,
    ) -> Result<(Vec<DescribedPatient<T>>, bool)> {
        let mut patients = Vec::<DescribedPatient<T>>::new();
        let mut rows = BTreeMap::<Identifier, usize>::new();
        let mut resolved = BTreeMap::<Identifier, Vec<Identifier>>::new();
        for (at, patient, order) in self.contacts(caller)? {
            let aliases = match resolved.entry(patient.clone()) {
                Entry::Occupied(known) => known.get().clone(),
                Entry::Vacant(new) => new.insert(self.orders.input.aliases(&patient)?).clone(),
            };
            let row = aliases.iter().find_map(|it| rows.get(it).copied()).unwrap_or(patients.len());
            if row == PATIENTS_MAX {
                return Ok((patients, true));
            }
            if row == patients.len() {
                let holdings = self.orders.holdings(&patient, aliases.clone())?;
                let details = self.orders.details_from(caller, &patient, &holdings)?;
                let awaits_decision = self.awaits_decision(caller, &patient, &aliases)?;
                let listed = TodaysPatient { patient, details, at, orders: Vec::new(), awaits_decision };
                let description = describe(holdings.studies)?;
                patients.push(DescribedPatient { listed, description, aliases: aliases.clone() });
            }
            rows.extend(aliases.into_iter().map(|it| (it, row)));
            patients[row].listed.orders.extend(order.filter(|it| !it.is_empty()));
        }
        Ok((patients, false))
    }
}
