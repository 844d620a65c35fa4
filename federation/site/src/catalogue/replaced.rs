//! Reports that a correction has replaced. They stay in their study, and whoever has them without it must be told.
//!
//! Catalogue keys: `X<study>\x02<sop>` a replacement, `H\x11<study>` a correction that a restore has lost.

use serde::{Deserialize, Serialize};
use tessera_clinical::facts::is_report;
use tessera_storage::engine::{Batch, View};

use super::keys::{self, CATALOGUE};
use super::renditions::pdf_uid;
use super::retired::Retirement;
use super::{Catalogue, CatalogueError, Description, Phase, STUDY_OBJECTS_MAX, declared, queries, reopen, retired};
use crate::store::journal::wire::Kind;

/// UIDs. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(crate) struct Replacement {
    pub study: String,
    pub report: String,
    pub by: String,
}

impl Replacement {
    /// In the restriction journal.
    pub fn subject(&self) -> String {
        format!("{}/{}", self.study, self.report)
    }
}

fn key(study: &str, report: &str) -> Vec<u8> {
    [b"X", study.as_bytes(), b"\x02", report.as_bytes()].concat()
}

pub(crate) fn of_study(view: &dyn View, study: &str) -> Result<Vec<Replacement>, CatalogueError> {
    keys::read_all(view, &key(study, ""), STUDY_OBJECTS_MAX)
}

/// The later versions of a report, oldest first. A sender's references may form a cycle.
pub(super) fn successors<'a>(all: &'a [Replacement], report: &str) -> Vec<&'a String> {
    let next = |sop: &str| all.iter().find(|it| it.report == sop).map(|it| &it.by);
    std::iter::successors(next(report), |it| next(it)).take(all.len()).collect()
}

/// Whether a correction was signed in a case. Only those replace a report together with its derived PDF.
fn is_of_case(all: &[Replacement], correction: &str) -> bool {
    let replaced = Vec::from_iter(all.iter().filter(|it| it.by == correction).map(|it| &it.report));
    replaced.iter().any(|it| replaced.contains(&&pdf_uid(it)))
}

fn lost_key(study: &str) -> Vec<u8> {
    [b"H\x11", study.as_bytes()].concat()
}

/// The reports that left their study only because a restore lost their correction.
pub(crate) fn withheld(view: &dyn View, study: &str) -> Result<Vec<String>, CatalogueError> {
    let gone = retired::of_study(view, study)?;
    let is_gone = |sop: &String| gone.iter().any(|it| it.object.description.sop_instance == *sop);
    let (all, mut reports) = (of_study(view, study)?, Vec::new());
    for it in all.iter().filter(|it| is_gone(&it.report)) {
        for by in successors(&all, &it.report).into_iter().filter(|by| !is_gone(by)) {
            if view.get(CATALOGUE, &retired::barred_key(study, by))?.is_none() {
                reports.push(it.report.clone());
                break;
            }
        }
    }
    Ok(reports)
}

impl Catalogue {
    /// Only a report's first replacement is kept. Takes the writer lock.
    pub(crate) fn note_replacement(&self, it: &Replacement) -> Result<(), CatalogueError> {
        let (writing, mut batch, key) = (self.lock(), Batch::new(), key(&it.study, &it.report));
        if self.view().get(CATALOGUE, &key)?.is_some() {
            return Ok(());
        }
        keys::store(&mut batch, key, it);
        self.restrict(&mut batch, Kind::ReplacedReport, &it.subject(), it);
        // The last revision is no longer disclosed, so the next does not wait for the quiet period.
        let study = queries::study(self.view(), &it.study)?;
        if let Some(mut study) = study.filter(|it| matches!(it.phase, Phase::Receiving { revision: 1.. })) {
            batch.put(CATALOGUE, declared::pinned_key(&it.study), []);
            reopen(&mut study, &mut batch);
        }
        super::feed::Change::Study(it.study.clone()).note(&mut batch);
        self.submit(batch)?;
        drop(writing);
        Ok(())
    }

    /// Withdraws all that these reports replaced, before they leave their study. The caller holds the writer lock.
    pub(super) fn withdraw_predecessors(&self, study: &str, sops: &[String], at_ms: u64) -> Result<(), CatalogueError> {
        let (all, mut earlier, mut batch) = (of_study(self.view(), study)?, Vec::new(), Batch::new());
        for it in all.iter().filter(|it| !sops.contains(&it.report)) {
            if successors(&all, &it.report).into_iter().any(|by| sops.contains(by)) {
                earlier.push(it.report.clone());
            }
        }
        if !earlier.is_empty() {
            retired::retire(self.view(), study, &earlier, (Retirement::Withdrawn, at_ms), &mut batch)?;
            self.submit(batch)?;
        }
        Ok(())
    }

    /// Withdraws a report whose correction is gone, since it would be current again. Takes the writer lock.
    pub(crate) fn replay_replacement(&self, it: Replacement, at_ms: u64) -> Result<(), CatalogueError> {
        self.note_replacement(&it)?;
        let why = retired::get(self.view(), &it.study, &it.by)?.map(|it| it.why);
        if queries::object(self.view(), &it.by)?.is_some() || why == Some(Retirement::OtherPatient) {
            return Ok(());
        }
        if why.is_none() && !retired::is_barred(self.view(), &it.study, &it.by)? {
            let mut batch = Batch::new();
            keys::store(&mut batch, lost_key(&it.study), &(&it, at_ms));
            self.submit(batch)?;
        }
        self.replay_withdrawal((it.study, it.report), at_ms)
    }

    /// A case files `report`, which replaces the `skipped` versions even if they are imported later. Takes the writer lock.
    pub(crate) fn replace_lost(
        &self,
        study: &str,
        skipped: &[String],
        report: &str,
        now_ms: u64,
    ) -> Result<(), CatalogueError> {
        let (view, mut batch) = (self.view(), Batch::new());
        let is_back = keys::read::<(Replacement, u64)>(view, &lost_key(study))?.is_some_and(|it| it.0.by == report);
        if is_back {
            batch.delete(CATALOGUE, lost_key(study));
        } else if skipped.is_empty() {
            return Ok(());
        }
        for sop in skipped {
            if queries::object(view, sop)?.is_some() || retired::is_replacement(view, study, sop)? {
                self.note_replacement(&Replacement { study: study.into(), report: sop.clone(), by: report.into() })?;
            }
        }
        let _writing = self.lock();
        retired::retire(view, study, skipped, (Retirement::Withdrawn, now_ms), &mut batch)?;
        Ok(self.submit(batch).map(drop)?)
    }

    /// The studies whose corrected report was lost in a restore, and that have received no report since. It may block.
    pub fn lost_reports(&self) -> Result<Vec<Description>, CatalogueError> {
        let (view, mut studies) = (self.view(), Vec::new());
        for (lost, at_ms) in keys::read_all::<(Replacement, u64)>(view, &lost_key(""), usize::MAX)? {
            let mut objects = queries::objects_of(view, &lost.study, None)?.into_iter();
            // An import returns a report to its study, but not to its case.
            let needs_case = is_of_case(&of_study(view, &lost.study)?, &lost.by);
            let is_resent = objects.any(|it| {
                (it.description.sop_instance == lost.by && !needs_case)
                    || (is_report(&it.description.sop_class) && it.receipt.received_ms >= at_ms)
            });
            if is_resent || retired::is_barred(view, &lost.study, &lost.by)? {
                let mut batch = Batch::new();
                batch.delete(CATALOGUE, lost_key(&lost.study));
                // On a full disk it is only evaluated again.
                drop(self.submit(batch));
            } else {
                studies.extend(queries::study(view, &lost.study)?.map(|it| it.description));
            }
        }
        Ok(studies)
    }
}
