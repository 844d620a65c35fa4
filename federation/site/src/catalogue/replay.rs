//! Journals corrections, and replays those that a restore has lost.
//!
//! A move cannot be replayed, because its corrected objects are lost too. The study is disputed instead, for as long as
//! it contradicts the journal. Catalogue key: `H\x10<study>` the patient that a lost correction gave it.

use serde::Serialize;
use tessera_storage::engine::{Batch, View};

use super::keys::{self, CATALOGUE};
use super::summary::demographics;
use super::{Catalogue, CatalogueError, Description, Retirement, corrections, patient_of, queries, reopen, retired};
use crate::store::Store;
use crate::store::journal::wire::Kind;

fn expected_key(study: &str) -> Vec<u8> {
    [b"H\x10", study.as_bytes()].concat()
}

pub(crate) fn contradicts(one: &Description, other: &Description) -> bool {
    patient_of(one) != patient_of(other) || !demographics(one).conflicts(&demographics(other)).is_empty()
}

/// The study as a lost correction described it, if that is not its present patient.
pub(crate) fn lost_correction(view: &dyn View, uid: &str) -> Result<Option<Description>, CatalogueError> {
    let Some(expected) = keys::read::<Description>(view, &expected_key(uid))? else { return Ok(None) };
    let present = queries::study(view, uid)?.map(|it| it.description).filter(|it| contradicts(it, &expected));
    Ok(present.map(|it| Description { sop_instance: String::new(), ..it.with_patient_of(&expected) }))
}

/// The UIDs of the studies that have a [`lost_correction`].
pub(super) fn uncorrected_studies(view: &dyn View) -> Result<Vec<String>, CatalogueError> {
    let expected: Vec<Description> = keys::read_all(view, &expected_key(""), usize::MAX)?;
    expected.iter().filter_map(|it| lost_correction(view, &it.study).transpose()).map(|it| Ok(it?.study)).collect()
}

impl Catalogue {
    pub(super) fn restrict<T: Serialize>(&self, batch: &mut Batch, kind: Kind, subject: &str, value: &T) {
        if let Some(store) = self.journal.get() {
            store.restrict(batch, kind, subject.as_bytes(), value);
        }
    }

    fn journal_patient(&self, batch: &mut Batch, study: &Description) {
        let patient = Description { study: study.study.clone(), ..Description::default() }.with_patient_of(study);
        self.restrict(batch, Kind::Patient, &study.study, &patient);
    }

    /// Journals whose a study was decided to be. That overrules a lost correction.
    pub(super) fn settle_patient(&self, batch: &mut Batch, study: &Description) {
        self.journal_patient(batch, study);
        batch.delete(CATALOGUE, expected_key(&study.study));
    }

    /// Keeps a study with its patient despite a lost correction. Returns whether it had one.
    pub(super) fn dismiss_lost_correction(&self, batch: &mut Batch, uid: &str) -> Result<bool, CatalogueError> {
        let Some(study) = lost_correction(self.view(), uid)?.and(queries::study(self.view(), uid)?) else {
            return Ok(false);
        };
        self.settle_patient(batch, &study.description);
        super::mark_changed(batch, uid);
        Ok(true)
    }

    pub(super) fn journal_withdrawal(&self, batch: &mut Batch, study: &str, sop: &str) {
        self.restrict(batch, Kind::WithdrawnReport, &format!("{study}/{sop}"), &(study, sop));
    }

    /// It also applies to a study that arrives later. Takes the writer lock.
    pub(crate) fn replay_patient(&self, expected: &Description) -> Result<(), CatalogueError> {
        let (_writing, mut batch, key) = (self.lock(), Batch::new(), expected_key(&expected.study));
        let mut study = queries::study(self.view(), &expected.study)?;
        match study.as_ref().is_none_or(|it| contradicts(&it.description, expected)) {
            true => keys::store(&mut batch, key, expected),
            false => _ = batch.delete(CATALOGUE, key),
        }
        study.iter_mut().for_each(|study| reopen(study, &mut batch));
        Ok(self.submit(batch).map(drop)?)
    }

    /// It also applies to a study that arrives later. Takes the writer lock.
    pub(crate) fn replay_withdrawal(&self, (study, sop): (String, String), at_ms: u64) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        self.withdraw_predecessors(&study, std::slice::from_ref(&sop), at_ms)?;
        batch.put(CATALOGUE, retired::barred_key(&study, &sop), []);
        retired::retire(self.view(), &study, &[sop], (Retirement::Withdrawn, at_ms), &mut batch)?;
        Ok(self.submit(batch).map(drop)?)
    }

    /// Journals the corrections of an earlier release.
    pub(crate) fn seed_journal(&self, store: &Store) -> crate::Result<()> {
        store.write_each(corrections::logged(self.view(), usize::MAX)?, |batch, decision| {
            let Some(study) = queries::study(self.view(), &decision.subject)? else { return Ok(()) };
            self.journal_patient(batch, &study.description);
            for it in retired::of_study(self.view(), &decision.subject)? {
                if it.why == Retirement::Withdrawn {
                    self.journal_withdrawal(batch, &decision.subject, &it.object.description.sop_instance);
                }
            }
            Ok(())
        })
    }
}
