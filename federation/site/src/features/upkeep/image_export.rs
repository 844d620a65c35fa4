//! Decides which objects an export of the whole archive has, and which of them it sets apart.
//!
//! It runs on a scratch copy of the databases, in which the journal has been replayed and no worker has started.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::Result;
use crate::catalogue::quarantine::{self, Reason};
use crate::catalogue::{
    self, Catalogue, Description, ObjectRecord, Quarantine, Retirement, StudyRecord, algorithms, cache, declared,
    holds, moves, outside, patient_of, removal, replaced, replay, retired,
};
use crate::features::classification::{Class, Classifier};
use crate::features::deletions::{Item, was_deleted};
use crate::features::patients::Identities;
use crate::features::registration::Registrations;
use crate::features::reports::withdrawn_findings::has_withdrawn_finding;
use crate::features::reports::{Standing, standings};
use crate::ports::Images;
use crate::store::Store;

/// Only ordinary objects can go into another archive without a review.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Category {
    Ordinary,
    /// Hidden, existence-only or marked. A DICOM file cannot say so.
    Sensitive,
    Doubtful,
    /// Erased from the index, deleted in the PACS, or a withdrawn or replaced report.
    Withdrawn,
    /// A report for the patient from whom its study was moved. Its text cannot be corrected.
    WrongPatient,
    /// An algorithm's result, or what may be one, that no doctor has accepted.
    Unreviewed,
    Quarantined,
}

#[non_exhaustive]
pub struct ExportedObject {
    pub record: ObjectRecord,
    pub category: Category,
    /// Its bytes lack a correction, so it must get the patient of [`ExportedStudy::description`].
    pub needs_correction: bool,
}

#[non_exhaustive]
pub struct ExportedStudy {
    pub site: String,
    /// With the patient of the newest correction.
    pub description: Description,
    pub category: Category,
    pub class: Class,
    /// The other patients whose study it may be.
    pub claimed_for: Vec<Description>,
    /// Some or all of its images are only in a harvested PACS.
    pub is_in_pacs: bool,
    pub is_incomplete: bool,
    pub objects: Vec<ExportedObject>,
}

#[non_exhaustive]
pub enum Verdict {
    Export(Box<ExportedStudy>),
    Deleted,
    /// Its site has moved to another node, which alone knows the later restrictions.
    MovedAway,
    NotOwn,
}

/// [`Site::image_export`](crate::Site::image_export) constructs it.
pub struct ImageExport {
    pub(crate) identities: Arc<Identities>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
}

impl ImageExport {
    /// It may block.
    pub fn judge(&self, uid: &str) -> Result<Verdict> {
        Ok(match catalogue::study(self.catalogue.view(), uid)? {
            _ if self.is_deleted(uid)? => Verdict::Deleted,
            Some(study) if self.store.moved_to(&study.site).is_some() => Verdict::MovedAway,
            Some(study) if study.fetched_from.is_none() => Verdict::Export(Box::new(self.describe(study)?)),
            _ => Verdict::NotOwn,
        })
    }

    fn is_deleted(&self, uid: &str) -> Result<bool> {
        let view = self.catalogue.view();
        let changed_ms = catalogue::study(view, uid)?.map_or(0, |it| it.last_received_ms);
        Ok(removal::is_emptied(view, uid)? || was_deleted(&self.store, &Item::Study(uid.to_owned()), changed_ms)?)
    }

    fn describe(&self, study: StudyRecord) -> Result<ExportedStudy> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        let (class, lost) = (self.classifier.classify(&study)?.class, replay::lost_correction(view, uid)?);
        let category = if self.registrations.has_erasure_decision(uid)? || declared::is_deleted(view, uid)? {
            Category::Withdrawn
        } else if self.identities.is_under_review(&study)? {
            Category::Doubtful
        } else if !class.is_ordinary() {
            Category::Sensitive
        } else {
            Category::Ordinary
        };
        let (description, mut objects) = (lost.clone().unwrap_or_else(|| study.description.clone()), Vec::new());
        for (record, category) in self.current_objects(uid, category)? {
            objects.push(exported(record, category, lost.as_ref()));
        }
        // A correction rewrites only the objects that are in the study.
        for (record, category) in self.objects_beside(uid)? {
            let is_outdated = replay::contradicts(&record.description, &description);
            objects.push(exported(record, category, is_outdated.then_some(&description)));
        }
        let mut claimed_for = holds::disputing(view, uid)?;
        claimed_for.retain(|it| patient_of(it) != patient_of(&description));
        let (is_in_pacs, is_incomplete) = (cache::is_in_pacs(view, &study)?, declared::is_incomplete(view, uid)?);
        let site = study.site;
        Ok(ExportedStudy { site, description, category, class, claimed_for, is_in_pacs, is_incomplete, objects })
    }

    fn current_objects(&self, uid: &str, category: Category) -> Result<Vec<(ObjectRecord, Category)>> {
        let view = self.catalogue.view();
        let (mut objects, evicted) = (catalogue::objects_of(view, uid, None)?, cache::evicted(view, uid)?);
        objects.retain(|it| evicted.binary_search(&it.description.sop_instance).is_err());
        let mut outdated = BTreeSet::from_iter(replaced::of_study(view, uid)?.into_iter().map(|it| it.report));
        // The export names an unreadable report when it fails to write it.
        let reports = standings(&objects, |it| Result::<_>::Ok(self.images.report_facts(it).ok().flatten()))?;
        let reports = reports.into_iter().filter(|(_, standing)| *standing == Standing::Replaced);
        outdated.extend(reports.map(|(it, _)| it.description.sop_instance.clone()));
        for object in &objects {
            if has_withdrawn_finding(view, &object.description, None)? {
                outdated.insert(object.description.sop_instance.clone());
            }
        }
        let sort = |it: ObjectRecord| match outdated.contains(&it.description.sop_instance) {
            true => (it, Category::Withdrawn),
            false => (it, category),
        };
        Ok(objects.into_iter().map(sort).collect())
    }

    fn objects_beside(&self, uid: &str) -> Result<Vec<(ObjectRecord, Category)>> {
        let view = self.catalogue.view();
        let retired = retired::of_study(view, uid)?.into_iter().map(|it| match it.why {
            Retirement::OtherPatient => (it.object, Category::WrongPatient),
            Retirement::Trimmed | Retirement::Withdrawn => (it.object, Category::Withdrawn),
        });
        let results = algorithms::outputs(view, uid)?.into_iter().filter(|it| !it.is_filed);
        Ok(retired.chain(results.map(|it| (it.object, Category::Unreviewed))).collect())
    }

    /// Visits the quarantined objects and variants, each with its site, unless they belong to another hospital's study
    /// or to a deleted one. Stops visiting at the first error.
    pub fn for_each_quarantined<E: From<crate::SiteError>>(
        &self,
        mut visit: impl FnMut(&str, ExportedObject) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut outcome = Ok(());
        let mut take = |item: quarantine::Item| match self.site_of(&item)? {
            Some(site) => visit(&site, exported(item.record, Category::Quarantined, None)),
            None => Ok(()),
        };
        let walked = quarantine::walk(self.catalogue.view(), |item| {
            if outcome.is_ok() {
                outcome = take(item);
            }
        });
        walked.map_err(crate::SiteError::from)?;
        outcome
    }

    fn site_of(&self, item: &quarantine::Item) -> Result<Option<String>> {
        let (view, ObjectRecord { description, receipt, .. }) = (self.catalogue.view(), &item.record);
        let is_omitted = item.reason == Reason::Quarantined(Quarantine::OutsideStudy)
            || outside::is_study(view, &description.study)?
            || self.store.moved_to(&receipt.site).is_some()
            || self.is_deleted(&description.study)?;
        Ok((!is_omitted).then(|| receipt.site.clone()))
    }
}

/// `patient` is the one that the object should name, if it does not.
fn exported(record: ObjectRecord, category: Category, patient: Option<&Description>) -> ExportedObject {
    let is_moved = patient.is_some_and(|it| patient_of(it) != patient_of(&record.description));
    let category = if is_moved && moves::is_document(&record) { Category::WrongPatient } else { category };
    ExportedObject { record, category, needs_correction: patient.is_some() && category != Category::WrongPatient }
}
