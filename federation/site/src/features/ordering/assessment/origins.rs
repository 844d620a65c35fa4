//! Stores which of a site's studies were made at another institution.
//!
//! The origin belongs to the Study Instance UID, so no move, merge, correction, mapping or grade changes it. A person's
//! decision outweighs the evidence.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_clinical::internal::InstitutionName;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

use super::Assessor;
use super::scanners::Scanner;
use crate::Result;
use crate::catalogue::{self, StudyRecord};
use crate::store::{Ordered, OwnStudy, Store, tables};

/// Studies with one name that are assessed again at a time.
const REVISITED_MAX: usize = 1_000;

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Basis {
    /// It was uploaded as outside images.
    Uploaded,
    /// Its images name another institution, or name none and are from no device that the site is known to use.
    Inferred,
    DecidedOutside,
    DecidedOwn,
}

/// An own study has one only if a person has decided so. The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    pub study: String,
    pub site: SiteId,
    pub day: Option<Day>,
    /// The study's [`source_of`].
    pub source: String,
    /// As the images state it, unless a person has named another. Empty if it is unknown.
    pub institution: String,
    pub basis: Basis,
}

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct OriginDecision {
    pub is_outside: bool,
    /// Empty for the one that the images state.
    pub institution: String,
}

impl Origin {
    pub fn of(study: &StudyRecord, basis: Basis) -> Result<Self> {
        let stated = study.description.institution.trim();
        let is_unknown = basis == Basis::Inferred && !InstitutionName::of(stated).is_particular();
        Ok(Self {
            study: study.description.study.clone(),
            site: study.site.parse()?,
            day: Day::parse(&study.description.study_date),
            source: source_of(study).as_str().to_owned(),
            institution: if is_unknown { String::new() } else { stated.to_owned() },
            basis,
        })
    }

    pub fn is_outside(&self) -> bool {
        self.basis != Basis::DecidedOwn
    }

    fn terms(&self) -> Vec<Vec<u8>> {
        vec![term(&self.site, &InstitutionName::of(&self.source), self.basis)]
    }
}

/// Studies with one source share their origin, unless they were uploaded, a person has decided otherwise, or they are
/// from [different scanners](Assessor::is_from_other_scanner).
pub(super) fn source_of(study: &StudyRecord) -> InstitutionName {
    InstitutionName::of_images(&study.description.institution, &study.description.device_model)
}

fn term(site: &SiteId, name: &InstitutionName, basis: Basis) -> Vec<u8> {
    encode(&(site, name.as_str(), basis))
}

static BY_NAME: Ordered<Origin> = Ordered { name: "names", terms: Origin::terms, position: |_| 0 };

tables! {
    /// Study UID: the other institution that made it, and how that is known.
    STUDY_ORIGINS: Table<str, Origin> {
        number: 840, scope: Node, key: By(text), format: Frozen, indexes: [BY_NAME],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
    /// Study UID: where a reviewer has decided that it was made.
    pub(super) ORIGIN_DECISIONS: Table<str, OriginDecision> {
        number: 841, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Restriction, correction: Impersonal, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
}

/// The origin as the last assessment found it.
pub(super) fn stored(store: &Store, uid: &str) -> Result<Option<Origin>> {
    STUDY_ORIGINS.get(store, uid)
}

/// A person's decision, or else `evident`.
pub(super) fn decided_or(store: &Store, study: &StudyRecord, evident: Option<Origin>) -> Result<Option<Origin>> {
    let Some(decision) = ORIGIN_DECISIONS.get(store, &study.description.study)? else { return Ok(evident) };
    let basis = if decision.is_outside { Basis::DecidedOutside } else { Basis::DecidedOwn };
    let mut origin = Origin::of(study, basis)?;
    if !decision.institution.is_empty() {
        origin.institution = decision.institution;
    }
    Ok(Some(origin))
}

/// The institution that made one of this node's studies, which may be empty. `None` if it is its site's own.
pub(crate) fn outside_institution(store: &Store, study: &StudyRecord) -> Result<Option<String>> {
    let evident = match stored(store, &study.description.study)? {
        None if catalogue::is_uploaded(study) => Some(Origin::of(study, Basis::Uploaded)?),
        assessed => assessed,
    };
    let origin = decided_or(store, study, evident)?;
    Ok(origin.filter(Origin::is_outside).map(|origin| origin.institution))
}

pub(crate) fn is_outside(store: &Store, study: &StudyRecord) -> Result<bool> {
    Ok(outside_institution(store, study)?.is_some())
}

/// Whether a key in the engine is that of a reviewer's decision, whose study must be assessed again if it is replayed.
pub(crate) fn is_origin_decision(store: &Store, key: &[u8]) -> bool {
    store.table_of(key).is_some_and(|table| table.schema().number == ORIGIN_DECISIONS.schema.number)
}

impl Assessor {
    /// The site's studies that have this source, and whose origin has this basis.
    pub(super) fn origins_named(
        &self,
        site: &SiteId,
        name: &InstitutionName,
        basis: Basis,
    ) -> Result<impl Iterator<Item = Result<Origin>> + '_> {
        let found = STUDY_ORIGINS.ordered(&self.store, &BY_NAME, vec![term(site, name, basis)], None)?;
        Ok(found.map(|found| Ok(found?.1)))
    }

    pub(super) fn put_origin(&self, batch: &mut Batch, uid: &str, origin: Option<&Origin>) {
        STUDY_ORIGINS.set(&self.store, batch, uid, origin);
    }

    /// Queues the studies that were taken for outside ones by the source which this own study has too.
    pub(super) fn revisit_namesakes(
        &self,
        batch: &mut Batch,
        own: &StudyRecord,
        scanner: &Scanner,
        is_decided: bool,
    ) -> Result<()> {
        let name = source_of(own);
        let day = Day::parse(&own.description.study_date);
        for namesake in self.origins_named(&own.site.parse()?, &name, Basis::Inferred)?.take(REVISITED_MAX) {
            let namesake = namesake?;
            let days_apart = day.zip(namesake.day).map(|(own, other)| own.since(other).abs());
            let is_near = days_apart.is_some_and(|days| days <= super::origin_evidence::NEARBY_DAYS);
            let is_affected = (is_decided || is_near) && namesake.study != own.description.study;
            if is_affected && !self.is_from_other_scanner(&namesake.study, scanner)? {
                catalogue::mark_changed(batch, &namesake.study);
            }
        }
        Ok(())
    }
}

/// Leaves a study as an earlier release stored it.
#[cfg(test)]
pub(crate) fn forget_origin(store: &Store, uid: &str) {
    STUDY_ORIGINS.remove(store, uid).expect("a working disk");
    ORIGIN_DECISIONS.remove(store, uid).expect("a working disk");
}
