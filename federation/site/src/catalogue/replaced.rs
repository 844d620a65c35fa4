//! Reports that a correction has replaced. They stay in their study, and whoever has them without it must be told.
//!
//! Catalogue keys: `X<study>\x02<sop>` a replacement, `H\x11<study>` a correction that a restore has lost.

use serde::{Deserialize, Serialize};
use tessera_clinical::facts::is_report;
use tessera_storage::engine::{Batch, View};

use super::keys::{self, CATALOGUE};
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

fn lost_key(study: &str) -> Vec<u8> {
    [b"H\x11", study.as_bytes()].concat()
}

/// The reports that left their study only because a restore lost their correction.
pub(crate) fn withheld(view: &dyn View, study: &str) -> Result<Vec<String>, CatalogueError> {
    let gone = retired::of_study(view, study)?;
    let is_gone = |sop: &String| gone.iter().any(|it| it.object.description.sop_instance == *sop);
    let mut reports = Vec::new();
    for it in of_study(view, study)?.into_iter().filter(|it| is_gone(&it.report) && !is_gone(&it.by)) {
        reports.extend(view.get(CATALOGUE, &retired::barred_key(study, &it.by))?.is_none().then_some(it.report));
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

    /// Withdraws a report whose correction was lost, since it would be current again. Takes the writer lock.
    pub(crate) fn replay_replacement(&self, it: Replacement, at_ms: u64) -> Result<(), CatalogueError> {
        self.note_replacement(&it)?;
        if queries::object(self.view(), &it.by)?.is_some() || retired::get(self.view(), &it.study, &it.by)?.is_some() {
            return Ok(());
        }
        let mut batch = Batch::new();
        keys::store(&mut batch, lost_key(&it.study), &(&it, at_ms));
        self.submit(batch)?;
        self.replay_withdrawal((it.study, it.report), at_ms)
    }

    /// The studies whose corrected report was lost in a restore, and that have received no report since. It may block.
    pub fn lost_reports(&self) -> Result<Vec<Description>, CatalogueError> {
        let (view, mut studies) = (self.view(), Vec::new());
        for (lost, at_ms) in keys::read_all::<(Replacement, u64)>(view, &lost_key(""), usize::MAX)? {
            let mut objects = queries::objects_of(view, &lost.study, None)?.into_iter();
            let is_resent = objects.any(|it| {
                it.description.sop_instance == lost.by
                    || (is_report(&it.description.sop_class) && it.receipt.received_ms >= at_ms)
            });
            if is_resent || view.get(CATALOGUE, &retired::barred_key(&lost.study, &lost.by))?.is_some() {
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
