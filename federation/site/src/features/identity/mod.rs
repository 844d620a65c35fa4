//! Patient identity at this site: under which identifiers a study belongs, and when that is in doubt.
//!
//! - `issuers`: makes a device's issuer local to its site
//! - `rows`: the stored crosswalk
//! - `input`: identifiers as people type them
//! - `conflicts`: studies under one identifier that contradict each other
//! - `reconcile`: brings links and registrations in the ledger in line with the crosswalk and the images
//! - `review`, `decisions`: what the operator sees and decides

mod conflicts;
mod decisions;
pub(super) mod input;
mod issuers;
#[cfg(test)]
mod population_tests;
mod reconcile;
mod review;
pub(super) mod rows;

use std::sync::atomic::AtomicUsize;

use tessera_policy::{Crosswalk, Demographics, Identifier, Resolution, StudyDate, Uid};
use tessera_site::catalogue::{self, Description, LocalPatient, StudyRecord, summary};

use self::conflicts::Statement;
use self::issuers::Issuers;
use self::rows::{Row, Rows};
use super::Member;
use super::vault::Vault;
use crate::archive::Archive;

/// Studies of one patient ID that are looked at.
const STUDIES_MAX: usize = 10_000;

/// The state of this module.
pub struct Identities {
    pub(super) issuers: Issuers,
    pub(super) rows: Rows,
    /// How many studies were paused when running transfers were last told.
    paused: AtomicUsize,
}

impl Identities {
    pub fn open(archive: &Archive, vault: &Vault) -> anyhow::Result<Self> {
        let issuers = Issuers::of(archive.config())?;
        let rows = Rows::load(&**archive.engine(), vault, &issuers)?;
        Ok(Self { issuers, rows, paused: AtomicUsize::new(0) })
    }
}

/// What the crosswalk links to a local patient ID for the person in a study.
pub(super) fn links_for(crosswalk: &Crosswalk, local: &Identifier, study: &Description) -> Resolution {
    crosswalk.links(local.clone(), &summary::demographics(study), StudyDate::parse(&study.study_date).ok())
}

impl Member {
    /// Under which identifiers a study belongs.
    pub fn resolve(&self, study: &StudyRecord) -> anyhow::Result<Resolution> {
        self.resolve_at(&study.site, &study.description)
    }

    pub(super) fn resolve_at(&self, site: &str, d: &Description) -> anyhow::Result<Resolution> {
        let issuer = self.identities.issuers.of_study(site, &catalogue::patient_of(d).issuer);
        let crosswalk = match Identifier::hospital(issuer.clone(), &d.patient_id) {
            Ok(local) => self.crosswalk_for(&local, summary::demographics(d))?,
            Err(_) => Crosswalk::default(),
        };
        let examined = StudyDate::parse(&d.study_date).ok();
        Ok(crosswalk.resolve(&issuer, &d.patient_id, &Uid::parse(&d.study)?, &summary::demographics(d), examined))
    }

    /// A patient's rows as they apply to one study: without the demographics that an operator accepted as the same person's.
    fn crosswalk_for(&self, local: &Identifier, said: Demographics) -> anyhow::Result<Crosswalk> {
        let (mut rows, study) = (self.rows_of(local)?, Statement { local: local.clone(), said });
        for row in &mut rows {
            let of_row = Statement { local: local.clone(), said: row.parsed.demographics().clone() };
            if !study.said.disagreements(&of_row.said).is_empty() && self.is_accepted(&study, &of_row)? {
                let identifiers = row.fields[..4].to_vec();
                *row = self.with_confirmation(Row::parse(identifiers, &self.identities.issuers)?)?;
            }
        }
        rows::crosswalk_from(&rows)
    }

    /// This archive's studies with a local patient ID, as the ledger names it.
    pub(super) fn studies_of(&self, local: &Identifier) -> anyhow::Result<Vec<StudyRecord>> {
        if local.kind().is_person_wide() {
            return Ok(Vec::new());
        }
        let (view, issuers) = (&**self.archive.engine(), &self.identities.issuers);
        let patient = LocalPatient::of(&issuers.in_images(view, local.issuer())?, local.reveal());
        let mut studies = Vec::new();
        for uid in catalogue::studies_of(view, &patient, STUDIES_MAX)? {
            let study = catalogue::study(view, &uid)?;
            studies
                .extend(study.filter(|study| issuers.of_study(&study.site, &study.patient.issuer) == *local.issuer()));
        }
        Ok(studies)
    }

    /// Whether a row links `local` to `other` and the images bear it out: some study agrees, or no identified patient
    /// has been examined yet.
    pub(super) fn is_supported(
        &self,
        crosswalk: &Crosswalk,
        local: &Identifier,
        other: &Identifier,
    ) -> anyhow::Result<bool> {
        if !crosswalk.links(local.clone(), &Demographics::default(), None).linked.contains(other) {
            return Ok(false);
        }
        let mut studies = self.studies_of(local)?;
        studies.retain(|study| !summary::demographics(&study.description).is_unidentified());
        for study in &studies {
            if self.resolve(study)?.linked.contains(other) {
                return Ok(true);
            }
        }
        Ok(studies.is_empty())
    }

    /// The identifiers that rows pair with `identifier`, and whether each pairing is supported.
    pub(super) fn paired_with(&self, identifier: &Identifier) -> anyhow::Result<Vec<(Identifier, bool)>> {
        let crosswalk = self.crosswalk_around(identifier)?;
        let mut paired = Vec::new();
        for other in crosswalk.identifiers_of(identifier) {
            paired.push((other.clone(), self.is_supported(&crosswalk, identifier, other)?));
        }
        for local in crosswalk.locals_of(identifier) {
            paired.push((local.clone(), self.is_supported(&crosswalk, local, identifier)?));
        }
        Ok(paired)
    }
}
