//! Resolves a study to its identifiers, from the catalogue and the crosswalk.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use tessera_policy::internal::Age;
use tessera_policy::{Crosswalk, Demographics, Identifier, Resolution, StudyDate, Uid, UnlinkedReason};

use super::conflicts::{IDENTIFIERS_MAX, Statement, may_be_borrowed};
use super::issuers::Issuers;
use super::refiling::Filing;
use super::rows::{CROSSWALK, Rows, crosswalk_from};
use crate::catalogue::{self, Catalogue, Description, LocalPatient, StudyRecord, summary};
use crate::ledger::AccessChanges;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Result, SiteConfig, lock};

/// Studies of one patient ID that are looked at.
const STUDIES_MAX: usize = 10_000;

tables! {
    /// Patient ID: the identifiers that it was once registered or linked under.
    FORMER_IDENTIFIERS: Table<Identifier, Vec<Identifier>> {
        number: Prefix::FormerIdentifiers, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen,
        indexes: [], owner: Patient, restore: Restriction, correction: Kept,
        deletion: Never("denials under them still count"),
    }
}

moves! {
    find [FORMER_IDENTIFIERS] |packer, patient: &Identifier| {
        if packer.has_rows_of(patient)? || patient.kind().is_person_wide() {
            packer.take(&FORMER_IDENTIFIERS, patient)?;
            FORMER_IDENTIFIERS.get(packer.store, patient)?.iter().flatten().try_for_each(|it| packer.patient(it))?;
        }
    }
    adopt FORMER_IDENTIFIERS |to| {
        to.unite(&FORMER_IDENTIFIERS, Clone::clone)?;
    }
}

pub struct Identities {
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) issuers: Arc<Issuers>,
    pub(crate) rows: Rows,
    updating_former: Mutex<()>,
}

/// What the crosswalk links to a local patient ID for the person in a study.
pub(crate) fn links_for(crosswalk: &Crosswalk, local: &Identifier, study: &Description) -> Resolution {
    crosswalk.links(local.clone(), &summary::demographics(study), StudyDate::parse(&study.study_date).ok())
}

impl Identities {
    pub(crate) fn open(
        config: &SiteConfig,
        catalogue: Arc<Catalogue>,
        store: Arc<Store>,
        changes: Arc<AccessChanges>,
    ) -> Result<Self> {
        let issuers = Arc::new(Issuers::of(config)?.with_former(catalogue::numberings::all(catalogue.view())?));
        let rows = Rows::load(store.clone(), issuers.clone(), catalogue.feed.clone(), changes.clone())?;
        Ok(Self { catalogue, store, changes, issuers, rows, updating_former: Mutex::default() })
    }

    /// Whether the crosswalk has any row.
    pub fn has_rows(&self) -> Result<bool> {
        Ok(!CROSSWALK.is_empty(&self.store)?)
    }

    /// Under which identifiers a study belongs.
    ///
    /// Whatever is under a patient ID that stays an adult's is in her history. A study that may be her child's, by its
    /// name or by any age, therefore gets an identifier of its own, like one without a patient ID.
    pub fn resolve(&self, study: &StudyRecord) -> Result<Resolution> {
        let mut resolution = self.links_of(study)?;
        if self.suggests_child(study, &resolution)? && self.stays_parents(&resolution.local, &study.description)? {
            let uid = Uid::parse(&study.description.study)?;
            let nobody = Demographics::default();
            let alone = Crosswalk::default().resolve(resolution.local.issuer(), "", &uid, &nobody, None);
            resolution.local = alone.local;
        }
        Ok(resolution)
    }

    /// Whether a study has lost its links because it may be a child's.
    pub(crate) fn suggests_child(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        Ok(may_be_borrowed(resolution)
            && (resolution.stopped.contains(&UnlinkedReason::Newborn)
                || catalogue::infants::is_marked(self.catalogue.view(), &study.description.study)?))
    }

    /// Whether a study of this patient ID, or of one that was merged into it, links it to a possible parent.
    fn stays_parents(&self, local: &Identifier, childs: &Description) -> Result<bool> {
        let year = StudyDate::parse(&childs.study_date).ok().map(StudyDate::year);
        let is_parents = |number: &Identifier| Age::from_years(0).suggests_parent(number, year);
        for patient_id in [local].into_iter().chain(&self.in_rows_with(local)?) {
            for study in self.studies_of(patient_id)? {
                let linked = self.links_of(&study)?.linked;
                if (patient_id == local || linked.contains(local)) && linked.iter().any(is_parents) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// A study's patient ID and links, which do not depend on any other study.
    fn links_of(&self, study: &StudyRecord) -> Result<Resolution> {
        let d = &study.description;
        let issuer = self.issuers.of_study(&study.site, &catalogue::patient_of(d).issuer);
        let examined = StudyDate::parse(&d.study_date).ok();
        let crosswalk = match Identifier::hospital(issuer.clone(), &d.patient_id) {
            Ok(local) => self.crosswalk_for(&local, summary::demographics(d), examined)?,
            Err(_) => Crosswalk::default(),
        };
        let seen = summary::demographics(d);
        self.with_age(crosswalk.resolve(&issuer, &d.patient_id, &Uid::parse(&d.study)?, &seen, examined), d)
    }

    /// Drops the links that a study's Patient's Age, or an age that a message stated, contradicts.
    pub(crate) fn with_age(&self, resolution: Resolution, study: &Description) -> Result<Resolution> {
        let resolution = self.without_parent(resolution, study)?;
        if resolution.linked.is_empty() || !catalogue::infants::is_marked(self.catalogue.view(), &study.study)? {
            return Ok(resolution);
        }
        Ok(resolution.for_infant(&summary::demographics(study), StudyDate::parse(&study.study_date).ok()))
    }

    /// The patient ID in a study's images, even if the study is not filed under it.
    pub(crate) fn stated_patient_id(&self, study: &StudyRecord) -> Option<Identifier> {
        let issuer = self.issuers.of_study(&study.site, &catalogue::patient_of(&study.description).issuer);
        Identifier::hospital(issuer, &study.description.patient_id).ok()
    }

    /// Whether a study belongs under one of these identifiers. A study that cannot be resolved is nobody's.
    pub fn belongs_to(&self, study: &StudyRecord, identifiers: &[Identifier]) -> bool {
        let has = |found: &Resolution, wanted: &Identifier| *wanted == found.local || found.linked.contains(wanted);
        self.resolve(study).is_ok_and(|found| identifiers.iter().any(|wanted| has(&found, wanted)))
    }

    /// A patient's rows as they apply to one study: without the demographics that an operator accepted as the same
    /// person's.
    fn crosswalk_for(&self, local: &Identifier, said: Demographics, examined: Option<StudyDate>) -> Result<Crosswalk> {
        let (mut rows, study) = (self.rows.of(local)?, Statement { local: local.clone(), said });
        for row in &mut rows {
            let of_row = Statement { local: local.clone(), said: row.parsed.demographics().clone() };
            if !study.said.disagreements(&of_row.said).is_empty()
                && !row.parsed.may_be_borrowed(examined)
                && self.is_accepted(&study, &of_row)?
            {
                *row = self.rows.parse(row.fields[..4].to_vec())?;
            }
        }
        crosswalk_from(&rows)
    }

    /// This archive's studies with a local patient ID, as the ledger names it.
    pub(crate) fn studies_of(&self, local: &Identifier) -> Result<Vec<StudyRecord>> {
        self.each_study_of(local)?.collect()
    }

    /// The same, each read only when it is needed.
    pub(super) fn each_study_of(&self, local: &Identifier) -> Result<impl Iterator<Item = Result<StudyRecord>>> {
        let view = self.catalogue.view();
        let uids = if local.kind().is_person_wide() {
            Vec::new()
        } else {
            let patient = LocalPatient::of(&self.issuers.in_images(view, local.issuer())?, local.reveal());
            catalogue::studies_of(view, &patient, STUDIES_MAX)?
        };
        let read = move |uid: &str| -> Result<Option<StudyRecord>> {
            let study = catalogue::study(view, uid)?;
            Ok(study.filter(|study| self.issuers.of_study(&study.site, &study.patient.issuer) == *local.issuer()))
        };
        Ok(uids.into_iter().filter_map(move |uid| read(&uid).transpose()))
    }

    /// Whether a row links `local` to `other` and the images bear it out: some study agrees, or no identified patient
    /// has been examined yet.
    pub(super) fn is_supported(
        &self,
        filing: Filing<'_>,
        crosswalk: &Crosswalk,
        local: &Identifier,
        other: &Identifier,
    ) -> Result<bool> {
        let by_rows = crosswalk.links(local.clone(), &Demographics::default(), None);
        let is_stated = by_rows.linked.contains(other);
        // Only a study's date can show that a newborn's number is its own.
        if !is_stated && !by_rows.stopped.contains(&UnlinkedReason::Newborn) {
            return Ok(false);
        }
        let verdict = match filing {
            Filing::Current => self.studies_link(self.each_study_of(local)?, other)?,
            Filing::After(_) => self.studies_link(self.studies_in(filing, local)?.into_iter().map(Ok), other)?,
        };
        Ok(verdict.unwrap_or(is_stated))
    }

    /// Whether any of these studies is linked to `other`. `None` if none of them is of an identified patient.
    fn studies_link(
        &self,
        studies: impl Iterator<Item = Result<StudyRecord>>,
        other: &Identifier,
    ) -> Result<Option<bool>> {
        let mut verdict = None;
        for study in studies {
            let study = study?;
            if summary::demographics(&study.description).is_unidentified() {
                continue;
            }
            if self.links_of(&study)?.linked.contains(other) {
                return Ok(Some(true));
            }
            verdict = Some(false);
        }
        Ok(verdict)
    }

    /// The identifiers that rows pair with `identifier`, and whether each pairing is supported.
    pub(super) fn paired_with(&self, filing: Filing<'_>, identifier: &Identifier) -> Result<Vec<(Identifier, bool)>> {
        let crosswalk = self.rows.crosswalk_around(identifier)?;
        let mut paired = Vec::new();
        for other in crosswalk.identifiers_of(identifier) {
            paired.push((other.clone(), self.is_supported(filing, &crosswalk, identifier, other)?));
        }
        for local in crosswalk.locals_of(identifier) {
            paired.push((local.clone(), self.is_supported(filing, &crosswalk, local, identifier)?));
        }
        Ok(paired)
    }

    /// The identifiers that rows pair with `identifier`, whether or not the images bear that out.
    pub(crate) fn in_rows_with(&self, identifier: &Identifier) -> Result<Vec<Identifier>> {
        let crosswalk = self.rows.crosswalk_around(identifier)?;
        Ok(crosswalk.identifiers_of(identifier).chain(crosswalk.locals_of(identifier)).cloned().collect())
    }

    /// An identifier and all that rows join to it, whether or not the images bear that out.
    pub(crate) fn joined_by_rows(&self, identifier: Identifier) -> Result<BTreeSet<Identifier>> {
        let (mut all, mut open) = (BTreeSet::new(), VecDeque::from([identifier]));
        while let Some(one) = open.pop_front() {
            if all.len() < IDENTIFIERS_MAX && all.insert(one.clone()) {
                open.extend(self.in_rows_with(&one)?);
            }
        }
        Ok(all)
    }

    /// The names that a patient ID's rows state.
    pub(crate) fn names_in_rows(&self, local: &Identifier) -> Result<Vec<String>> {
        Ok(self.rows.of(local)?.iter().filter_map(|row| row.fields.get(4).cloned()).collect())
    }

    /// Whether a row once paired the two, and none does now.
    pub(crate) fn were_separated(&self, one: &Identifier, other: &Identifier) -> Result<bool> {
        let were_paired =
            self.former_identifiers(one)?.contains(other) || self.former_identifiers(other)?.contains(one);
        Ok(were_paired && !self.in_rows_with(one)?.contains(other))
    }

    /// Supported pairings that together reach every identifier of a person.
    pub(crate) fn rows_joining(&self, patient: &Identifier) -> Result<Vec<(Identifier, Identifier)>> {
        let (mut rows, mut open) = (Vec::new(), VecDeque::from([patient.clone()]));
        while let Some(one) = open.pop_front() {
            for other in self.supported_pairs(&one)? {
                if rows.len() < IDENTIFIERS_MAX && other != *patient && rows.iter().all(|(_, known)| *known != other) {
                    rows.push((one.clone(), other.clone()));
                    open.push_back(other);
                }
            }
        }
        Ok(rows)
    }

    /// The identifiers in supported pairings with `identifier`.
    pub(crate) fn supported_pairs(&self, identifier: &Identifier) -> Result<impl Iterator<Item = Identifier> + use<>> {
        Ok(self
            .paired_with(Filing::Current, identifier)?
            .into_iter()
            .filter_map(|(other, is_supported)| is_supported.then_some(other)))
    }

    pub(crate) fn share_a_patient_id(&self, one: &Identifier, other: &Identifier) -> Result<bool> {
        let theirs: Vec<Identifier> = self.supported_pairs(other)?.collect();
        Ok(self.supported_pairs(one)?.any(|local| theirs.contains(&local)))
    }

    /// Whether a study that was registered `under` an identifier no longer belongs there.
    pub(crate) fn is_misplaced(&self, under: &Identifier, resolution: &Resolution) -> Result<bool> {
        let local = &resolution.local;
        if under == local {
            return Ok(false);
        }
        // A dispute between two rows does not say which is wrong, so the record stays until one is removed.
        let is_disputed = resolution.stopped.contains(&UnlinkedReason::Disputed(under.unified().kind()))
            && self.rows.crosswalk_of(local)?.identifiers_of(local).any(|other| other == under);
        Ok(under.defect().is_some() || !(resolution.linked.contains(under) || is_disputed))
    }

    /// A patient ID without this site's scope, as release 8905e2b registered it.
    pub(crate) fn unscoped(&self, local: &Identifier) -> Option<Identifier> {
        self.issuers.unscoped(local)
    }

    /// Identifiers under which a patient's studies were once registered or linked. Denials under them still count.
    pub(crate) fn former_identifiers(&self, local: &Identifier) -> Result<Vec<Identifier>> {
        Ok(FORMER_IDENTIFIERS.get(&self.store, local)?.unwrap_or_default())
    }

    /// Lets a patient's denials cover a study that has left the patient ID, because it may yet prove to be hers.
    pub(crate) fn keep_denials(&self, study: &StudyRecord, resolution: &Resolution) -> Result<()> {
        if may_be_borrowed(resolution)
            && let Some(stated) = self.stated_patient_id(study)
            && stated != resolution.local
        {
            for identifier in self.in_rows_with(&stated)?.iter().chain([&stated]) {
                self.add_former(&resolution.local, identifier)?;
            }
        }
        Ok(())
    }

    pub(crate) fn add_former(&self, local: &Identifier, former: &Identifier) -> Result<()> {
        let _updating = lock(&self.updating_former);
        let mut all = self.former_identifiers(local)?;
        if former == local || all.contains(former) {
            return Ok(());
        }
        all.insert(0, former.clone());
        FORMER_IDENTIFIERS.write(&self.store, local, &all).map(drop)
    }
}
