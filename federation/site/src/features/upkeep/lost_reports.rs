//! Puts the reports that a restore has lost on doctors' lists, until they are back or signed again.
//!
//! The search for them reads weeks of studies, so its result is kept in memory. A list reads it once, at a cost that
//! depends on the number of lost reports, not of rows. An entry is judged again when its study or its cases change.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_policy::{Identifier, Role};

use crate::catalogue::{self, StudyRecord};
use crate::features::consultation::{Case, Cases};
use crate::features::missing_reports::{MissingReports, signed_at};
use crate::features::registration::missing_digest;
use crate::features::validity::{Ground, Viewer};
use crate::store::Restore;
use crate::{Caller, DAY_MS, Result, lock};

/// Further losses show while the ledger is read and studies are sent again, which is mostly soon after the restore. So
/// a search is reused for this fraction of the time since the restore, up to the limit.
const REUSE_DIVISOR: u64 = 60;
const REUSE_MS_MAX: u64 = 10 * 60_000;
/// The search ends once recovery has made no progress for this long, and resumes when it does.
const SETTLING_MS: u64 = DAY_MS;
/// The older ones follow as these are done.
const TASKS_MAX: usize = 50;

#[derive(Clone)]
pub struct LostReport {
    pub study: StudyRecord,
    /// The cases about the study and its present patient. It has none if they were lost too.
    pub cases: Vec<Arc<Case>>,
    /// The accounts of the doctors who ordered or requested it, in lower case.
    doctors: BTreeSet<String>,
}

/// Whether the caller has signed the case's report, or may still read its study. One who has declined it may not.
fn is_reader(caller: &Caller, case: &Case) -> bool {
    let signer = case.state.signed().and_then(|report| report.signer.as_ref());
    signer.is_some_and(|signer| signer.is(&caller.site, &caller.user))
        || case.assignment_to(caller).is_some_and(|assignment| assignment.has_access)
}

/// All that can bring a further loss to light.
#[derive(PartialEq)]
struct Recovery {
    restore: Restore,
    missing_studies: blake3::Hash,
    lost_corrections: Vec<String>,
    unanswered_sites: usize,
}

struct Search {
    recovery: Recovery,
    /// When the recovery was first seen in that state.
    progressed_at: UnixMillis,
    searched_at: UnixMillis,
    /// When it was last decided whether to search again.
    checked_at: UnixMillis,
    found: Vec<LostReport>,
}

/// A process constructs one, because it keeps its search.
pub struct LostReports {
    missing: MissingReports,
    cases: Arc<Cases>,
    latest: Mutex<Option<Search>>,
}

impl LostReports {
    pub(crate) fn new(missing: MissingReports, cases: Arc<Cases>) -> Self {
        Self { missing, cases, latest: Mutex::default() }
    }

    /// Those of these studies whose report is lost. It may block, as may the next three.
    pub fn among_studies(&self, uids: &BTreeSet<String>) -> Result<Vec<String>> {
        let lost = self.current()?.into_iter().map(|lost| lost.study.description.study);
        Ok(lost.filter(|uid| uids.contains(uid)).collect())
    }

    /// Those of these cases whose study's report is lost.
    pub fn among_cases(&self, listed: &[Arc<Case>]) -> Result<Vec<ConsultationId>> {
        let current = self.current()?;
        let lost = BTreeSet::from_iter(current.iter().flat_map(|lost| &lost.cases).map(|case| case.id()));
        Ok(listed
            .iter()
            .filter(|case| !case.state.is_moved)
            .map(|case| case.id())
            .filter(|id| lost.contains(id))
            .collect())
    }

    /// Those of these patients for whom the caller's site has lost a report. A row says nothing of a sensitive study.
    pub fn among_patients(&self, caller: &Caller, listed: &[Identifier]) -> Result<Vec<Identifier>> {
        let validity = &self.cases.holder.validity;
        let mut patients = BTreeSet::new();
        for lost in self.shown_to(caller)? {
            let uid = &lost.study.description.study;
            if self.cases.is_sensitive(uid)? || self.cases.is_in_doubt(uid)? {
                continue;
            }
            let Some(patient) = self.patient_of(&lost)? else { continue };
            patients.extend(validity.input.aliases(&patient)?);
            patients.extend(validity.input.person_wide(&patient)?);
        }
        // Strangers share a placeholder.
        Ok(listed.iter().filter(|patient| patient.defect().is_none() && patients.contains(*patient)).cloned().collect())
    }

    /// The lost reports that the caller has to know of or to sign again, apart from those of the `listed` cases. The
    /// caller audits them.
    pub fn tasks(&self, caller: &Caller, listed: &[Arc<Case>]) -> Result<Vec<LostReport>> {
        let listed = BTreeSet::from_iter(listed.iter().map(|case| case.id()));
        let mut tasks = Vec::new();
        for lost in self.shown_to(caller)? {
            let has_row = lost.cases.iter().any(|case| listed.contains(&case.id()));
            if tasks.len() < TASKS_MAX && !has_row && self.is_task_of(caller, &lost)? {
                tasks.push(lost);
            }
        }
        Ok(tasks)
    }

    /// `None` if the study is nobody's.
    pub fn patient_of(&self, lost: &LostReport) -> Result<Option<Identifier>> {
        match self.cases.holder.validity.identities.resolve(&lost.study) {
            Ok(resolution) => Ok(Some(resolution.local)),
            Err(error) if error.is_disk_failure() => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// It is the task of its own doctors. Unless it is sensitive, it is also the radiologists', and every physician's
    /// if nobody knows who relied on it.
    fn is_task_of(&self, caller: &Caller, lost: &LostReport) -> Result<bool> {
        if lost.cases.iter().any(|case| is_reader(caller, case)) || lost.doctors.contains(&caller.user.to_lowercase()) {
            return Ok(true);
        }
        let is_asked = caller.role == Role::Radiologist || (caller.role == Role::Physician && lost.doctors.is_empty());
        Ok(is_asked && !self.cases.is_sensitive(&lost.study.description.study)?)
    }

    /// The losses of the caller's site whose patients a list may name.
    fn shown_to(&self, caller: &Caller) -> Result<Vec<LostReport>> {
        let mut shown = Vec::new();
        if !matches!(caller.role, Role::Physician | Role::Radiologist | Role::Nurse)
            || self.cases.accounts.is_restricted()
        {
            return Ok(shown);
        }
        for lost in self.current()?.into_iter().filter(|lost| lost.study.site == caller.site.as_str()) {
            let released = [Ground::Released(lost.study.description.study.clone())];
            if self.cases.holder.validity.check(Viewer::Node, &released)?.is_none() {
                shown.push(lost);
            }
        }
        Ok(shown)
    }

    /// The newest first.
    fn current(&self) -> Result<Vec<LostReport>> {
        let Some(restore) = self.cases.store.restored() else { return Ok(Vec::new()) };
        let now = self.cases.writer.clock.now();
        let reuse_ms = (now.0.abs_diff(restore.at.0) / REUSE_DIVISOR).min(REUSE_MS_MAX);
        let mut latest = lock(&self.latest);
        let mut progressed_at = restore.at;
        if let Some(search) = latest.as_mut().filter(|search| search.recovery.restore.at == restore.at) {
            if now.0.abs_diff(search.checked_at.0) < reuse_ms {
                return self.reuse(search);
            }
            let has_progressed = search.recovery != self.recovery(restore)?;
            if !has_progressed && search.searched_at.since(search.progressed_at) >= SETTLING_MS {
                search.checked_at = now;
                return self.reuse(search);
            }
            progressed_at = if has_progressed { now } else { search.progressed_at.min(now) };
        }
        let recovery = self.recovery(restore)?;
        let mut found = Vec::new();
        for study in self.missing.search()? {
            found.push(self.described(study)?);
        }
        *latest = Some(Search { recovery, progressed_at, searched_at: now, checked_at: now, found: found.clone() });
        Ok(found)
    }

    /// It costs what the restore has lost.
    fn recovery(&self, restore: Restore) -> Result<Recovery> {
        Ok(Recovery {
            restore,
            missing_studies: missing_digest(&self.cases.store)?,
            lost_corrections: self.cases.catalogue.lost_reports()?.into_iter().map(|lost| lost.study).collect(),
            unanswered_sites: self.cases.messages.unanswered()?.len(),
        })
    }

    fn reuse(&self, search: &mut Search) -> Result<Vec<LostReport>> {
        let mut found = Vec::new();
        for lost in &search.found {
            found.extend(self.refreshed(lost)?);
        }
        search.found.clone_from(&found);
        Ok(found)
    }

    /// `None` if the report is not lost any more.
    fn refreshed(&self, lost: &LostReport) -> Result<Option<LostReport>> {
        let uid = &lost.study.description.study;
        let Some(study) = catalogue::study(self.cases.catalogue.view(), uid)? else { return Ok(None) };
        let cases = self.cases_of(uid)?;
        if study == lost.study && signed_at(&cases) == signed_at(&lost.cases) {
            return Ok(Some(LostReport { study, cases, doctors: lost.doctors.clone() }));
        }
        if self.missing.is_still_lost(uid)? { self.described(study).map(Some) } else { Ok(None) }
    }

    /// A case stays with its patient when the study moves, so its doctors must not be shown the new patient.
    fn cases_of(&self, uid: &str) -> Result<Vec<Arc<Case>>> {
        let mut cases = Vec::new();
        for case in self.missing.cases_of(uid)? {
            if !self.cases.is_misattributed(&case)? {
                cases.push(case);
            }
        }
        Ok(cases)
    }

    fn described(&self, study: StudyRecord) -> Result<LostReport> {
        let directory = &self.cases.writer.doctors;
        let cases = self.cases_of(&study.description.study)?;
        let mut doctors = BTreeSet::new();
        if let Ok(site) = study.site.parse::<SiteId>() {
            let mut named = Vec::from_iter(directory.of_study(&site, &study.description.study)?);
            for case in &cases {
                named.extend(directory.of_case(&case.state)?);
            }
            for doctor in named {
                if directory.has_account(&site, &doctor.user)? {
                    doctors.insert(doctor.user);
                }
            }
        }
        Ok(LostReport { study, cases, doctors })
    }
}
