//! Assesses one study: reads its objects if they have changed, maps it, and stores the result.
//!
//! The assessment, the review list, the counts and the command for the ledger change in one write, under the
//! catalogue's writer lock. Everything here may block.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::facts::{Examination, ImageFacts, is_radiograph, is_report};
use tessera_clinical::mapping::Mapping;
use tessera_clinical::{Day, Outcome, quality};
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::DEVICE_CHARS_MAX;
use tessera_storage::engine::{Batch, Ticket};

use super::harvested::with_shortfall;
use super::origins::{self, Origin};
use super::record::{Fingerprint, Inspection};
use super::{Assessment, Checked, Mappings, Published, Standards};
use crate::Result;
use crate::catalogue::feed;
use crate::catalogue::{self, Catalogue, StudyRecord, cache, declared};
use crate::clock::Clock;
use crate::features::deletions;
use crate::features::identity::Identities;
use crate::features::indicators::LocalCounts;
use crate::features::registration::Registrations;
use crate::features::sensitivity::Classifier;
use crate::ledger::Ledger;
use crate::ports::{Images, Runtime};
use crate::retry::Trigger;
use crate::store::moving::moves;
use crate::store::{OwnStudy, Store, tables};
use crate::submission::Commands;

/// Studies in a site's list of recent checks. As many older failures stay in it until they are graded.
const RECENT_MAX: usize = if cfg!(test) { 4 } else { 200 };
/// Series of an old study whose first object is read.
const SERIES_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// The study or its registration has changed.
    Change,
    /// The catalogue or a mapping has changed, or the study was stored by an earlier release.
    Scan,
    /// A person wants the images checked again.
    Request,
}

tables! {
    /// Study UID: its quality check, items and grades.
    pub(super) ASSESSMENTS: Table<str, Assessment> {
        number: Prefix::Assessments, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Recovered, correction: Kept, deletion: With(|study: &OwnStudy| [&*study.0]),
    }
    /// Site: the UIDs of the studies that were checked last.
    RECENT_CHECKS: Table<SiteId, Vec<String>> {
        number: Prefix::RecentChecks, scope: Node, key: By(|it| text(it.as_str())), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each site"),
    }
}

moves! {
    find [RECENT_CHECKS] |packer, site: &SiteId| {
        packer.take(&RECENT_CHECKS, site)?;
    }
}

pub struct Assessor {
    pub(crate) standards: Arc<Standards>,
    pub(crate) mappings: Arc<Mappings>,
    pub(crate) published: Arc<Published>,
    pub(crate) counts: Arc<LocalCounts>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) scan_restarted: Trigger,
}

fn fingerprint<'a>(parts: impl Iterator<Item = &'a [u8]>) -> Fingerprint {
    let mut hasher = blake3::Hasher::new();
    parts.collect::<BTreeSet<_>>().into_iter().for_each(|part| _ = hasher.update(part).update(b"\0"));
    hasher.finalize().into()
}

/// The first value that an acquired image states.
fn first_stated(facts: &[ImageFacts], value: impl Fn(&ImageFacts) -> &String) -> String {
    let stated = facts.iter().filter(|it| it.is_acquired_image).map(value).find(|text| !text.is_empty());
    stated.map(|text| text.chars().take(DEVICE_CHARS_MAX).collect()).unwrap_or_default()
}

impl Assessor {
    pub fn get(&self, study: &str) -> Result<Option<Assessment>> {
        ASSESSMENTS.get(&self.store, study)
    }

    /// The UIDs of a site's studies that were checked last, and of older ungraded failures. The newest comes first.
    pub(super) fn recent(&self, site: &SiteId) -> Result<Vec<String>> {
        self.pruned(RECENT_CHECKS.get(&self.store, site)?.unwrap_or_default())
    }

    fn pruned(&self, mut recent: Vec<String>) -> Result<Vec<String>> {
        for uid in recent.split_off(RECENT_MAX.min(recent.len())) {
            if recent.len() < 2 * RECENT_MAX && self.is_ungraded_failure(&uid)? {
                recent.push(uid);
            }
        }
        Ok(recent)
    }

    fn is_ungraded_failure(&self, uid: &str) -> Result<bool> {
        Ok(self.get(uid)?.is_some_and(|it| it.result() == Some(Outcome::Fail) && it.grade().is_none()))
    }

    /// Reads the older failures only when another one joins them.
    fn add_recent(&self, batch: &mut Batch, site: &SiteId, uid: &str) -> Result<()> {
        let mut recent = RECENT_CHECKS.get(&self.store, site)?.unwrap_or_default();
        recent.retain(|other| other != uid);
        recent.insert(0, uid.to_owned());
        if recent.len() > RECENT_MAX {
            if self.is_ungraded_failure(&recent[RECENT_MAX])? {
                recent = self.pruned(recent)?;
            } else {
                recent.remove(RECENT_MAX);
            }
        }
        RECENT_CHECKS.put(&self.store, batch, site, &recent);
        Ok(())
    }

    /// Applies `edit` to the study's up-to-date assessment, in one write with `batch`.
    /// `None` if the study changed meanwhile; it is then queued.
    pub(super) fn assess(
        &self,
        study: &StudyRecord,
        cause: Cause,
        mut batch: Batch,
        edit: impl FnOnce(&mut Assessment) -> Result<()>,
    ) -> Result<Option<(Assessment, Ticket)>> {
        let (uid, site) = (&study.description.study, study.site.parse::<SiteId>()?);
        let is_queued = cause == Cause::Scan && catalogue::is_changed(self.catalogue.view(), uid)?;
        let cause = if is_queued { Cause::Change } else { cause };
        let mut measured = None;
        let (inspection, reports, is_new) = self.inspection(study, &site, cause, &mut batch, &mut measured)?;
        if cause == Cause::Scan || ASSESSMENTS.contains(&self.store, uid)? {
            match self.catch_up(study, measured.is_none() && inspection.checked.is_some()) {
                Ok(late) => measured = measured.or(late),
                Err(error) if error.is_disk_failure() => return Err(error),
                // Evicted images that are out of reach must not hold up the mapping.
                Err(error) => self.note_unread(uid, &error)?,
            }
        }
        let (items, settings) = (self.standards.catalogue()?, self.standards.settings()?);
        let day = Day::parse(&study.description.study_date);
        let years = self.identities.particulars(study)?.years();
        let scanner = self.scanner_of(study, &inspection, &mut batch)?;
        let evident_origin = self.evident_origin(study, &scanner)?;

        let _writing = self.catalogue.lock();
        if catalogue::study(self.catalogue.view(), uid)?.as_ref() != Some(study) {
            return Ok(None);
        }
        let before = self.get(uid)?;
        let mut after = Assessment {
            month: day.unwrap_or_else(|| settings.value.day_at(study.first_received_ms)).month(),
            site,
            inspection: before.as_ref().filter(|_| !is_new).map_or(inspection, |it| it.inspection.clone()),
            reports,
            chosen: before.as_ref().and_then(|it| it.chosen.clone()),
            mapping: Mapping::Items(Vec::new()),
            grades: before.as_ref().map(|it| it.grades.clone()).unwrap_or_default(),
        };
        self.recover_grade(study, &mut after)?;
        edit(&mut after)?;
        after.mapping = self.mappings.map_study(&items.value, &after)?;
        self.judge_extent(&mut batch, study, years, measured, &items.value, &mut after)?;
        self.index_texts(&mut batch, uid, before.as_ref(), &after)?;
        let origin_before = origins::stored(&self.store, uid)?;
        let origin = origins::decided_or(&self.store, study, evident_origin)?;
        let outside = origin.as_ref().filter(|origin| origin.is_outside());
        let has_new_origin = origin != origin_before;
        if has_new_origin {
            self.put_origin(&mut batch, uid, origin.as_ref());
        }
        if outside.is_none() && (has_new_origin || before.is_none()) {
            self.revisit_namesakes(&mut batch, study, &scanner, origin.is_some())?;
        }
        if before.as_ref() != Some(&after) || has_new_origin {
            ASSESSMENTS.put(&self.store, &mut batch, uid, &after);
            self.mappings.list_for_review(&mut batch, uid, &after, outside.is_some());
            // The figures still count a deleted study that is sent again.
            if before.is_some() || !deletions::was_deleted(&self.store, &deletions::Item::Study(uid.clone()), 0)? {
                let was_outside = origin_before.as_ref().is_some_and(Origin::is_outside);
                let counted = before.as_ref().map(|before| before.mark(was_outside));
                self.counts.replace_study(&mut batch, counted, after.mark(outside.is_some()))?;
            }
        }
        if is_new && cause != Cause::Scan && after.inspection.checked.is_some() {
            self.add_recent(&mut batch, &after.site, uid)?;
        }
        // A replica that is being downloaded again may lack the study's record, so the publication is repeated later.
        let is_provisional = !self.ledger.progress().caught_up && self.registrations.get(uid)?.is_some();
        match (catalogue::is_changed(self.catalogue.view(), uid)?, is_provisional) {
            (true, false) => catalogue::clear_changed(&mut batch, uid),
            (false, true) => catalogue::mark_changed(&mut batch, uid),
            _ => {}
        }
        let may_affect_prompts = cause != Cause::Scan || before.is_some_and(|it| it.mapping != after.mapping);
        if may_affect_prompts || has_new_origin {
            feed::Change::Assessed(uid.to_owned()).note(&mut batch);
        }
        let ticket = match self.publication(study, &after, outside, &mut batch)? {
            Some(draft) => self.commands.enqueue(vec![draft], batch)?,
            None => self.store.submit(batch)?,
        };
        Ok(Some((after, ticket)))
    }

    /// Reads the projections of radiographs that an earlier release inspected, and says whether it did.
    fn with_views(&self, study: &StudyRecord, stored: Inspection) -> Result<(Inspection, bool)> {
        if !stored.examination.lacks_views() || cache::is_in_pacs(self.catalogue.view(), study)? {
            return Ok((stored, false));
        }
        let objects = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        let mut facts: Vec<ImageFacts> = Vec::new();
        for object in objects.iter().filter(|it| !is_report(&it.description.sop_class)) {
            facts.extend(self.images.inspect(object, false)?);
        }
        Ok((Inspection { examination: Examination::of(&facts), ..stored }, true))
    }

    /// The stored inspection if it is still right, or else a new one; the number of reports; and whether it is new.
    fn inspection(
        &self,
        study: &StudyRecord,
        site: &SiteId,
        cause: Cause,
        batch: &mut Batch,
        measured: &mut Option<quality::Extents>,
    ) -> Result<(Inspection, u32, bool)> {
        let (uid, mut known) = (&study.description.study, None);
        if let Some(stored) = self.get(uid)?.filter(|_| cause != Cause::Request)
            && (stored.inspection.checked.is_some() || !self.standards.may_be_valid(&study.description.study_date)?)
        {
            if cause == Cause::Scan {
                let (inspection, is_new) = self.with_views(study, stored.inspection)?;
                return Ok((inspection, stored.reports, is_new));
            }
            known = Some(stored.inspection);
        }
        let objects = catalogue::objects_of(self.catalogue.view(), uid, None)?.into_iter();
        let (reports, objects): (Vec<_>, Vec<_>) = objects.partition(|it| is_report(&it.description.sop_class));
        if reports.len() > 1 {
            crate::features::reports::note_replacements(&self.catalogue, &*self.images, &reports)?;
        }
        let reports = crate::features::reports::current(&*self.images, &reports)?;
        let shortfall = declared::shortfall(self.catalogue.view(), uid)?;
        let expected = shortfall.map(|it| it.expected.to_be_bytes());
        let parts = objects.iter().map(|it| it.hash.as_slice()).chain(expected.iter().map(|it| it.as_slice()));
        let (reports, content) = (reports.len() as u32, fingerprint(parts));
        if let Some(known) = known.filter(|known| known.content == content) {
            let (inspection, is_new) = self.with_views(study, known)?;
            return Ok((inspection, reports, is_new));
        }
        if cache::is_in_pacs(self.catalogue.view(), study)? {
            return Ok((self.inspection_without_images(study)?, reports, true));
        }
        let needs_check = cause != Cause::Scan || self.standards.may_be_valid(&study.description.study_date)?;
        // The radiographs of one series may differ in their projection.
        let firsts = objects
            .chunk_by(|a, b| a.description.series == b.description.series && !is_radiograph(&a.description.modality))
            .map(|series| &series[0]);
        let wanted: Vec<_> = if needs_check { objects.iter().collect() } else { firsts.take(SERIES_MAX).collect() };
        let mut facts = Vec::with_capacity(wanted.len());
        for object in &wanted {
            facts.extend(self.images.inspect(object, needs_check)?);
        }
        self.identities.note_age(&*self.images, &study.description, &objects)?;
        self.put_doses(batch, uid, if needs_check { facts.as_slice() } else { &[] })?;
        let is_whole = needs_check && shortfall.is_none() && facts.len() == wanted.len();
        *measured = Some(quality::Extents::of(if is_whole { facts.as_slice() } else { &[] }));
        let levels = self.standards.quality_rules(site)?;
        let levels: Vec<_> = levels.iter().map(|(level, rules)| (*level, &rules.value)).collect();
        let check = || quality::check(&levels, &facts, (wanted.len() - facts.len()) as u32);
        let inspection = Inspection {
            content,
            instances: fingerprint(objects.iter().map(|it| it.description.sop_instance.as_bytes())),
            examination: Examination::of(&facts),
            device: first_stated(&facts, |it| &it.device),
            technologist: first_stated(&facts, |it| &it.technologist),
            checked: needs_check.then(|| Checked { report: with_shortfall(check(), shortfall), at: self.clock.now() }),
        };
        Ok((inspection, reports, true))
    }
}
