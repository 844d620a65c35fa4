//! Registers one study.
//!
//! Closing the study's revision, storing its registration and manifest, and queueing its command are one write. If the
//! ledger rejects the command because another record took its slot, the study is reopened and registered again.

use std::sync::{Arc, Mutex};

use tessera_consensus::kernel::Rejection;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::RecordId;
use tessera_federation::blind::{Binding, IdentifierKey, Part};
use tessera_federation::history::{self, FoundStudy, NextFree, PlaceError};
use tessera_federation::machine::rejections;
use tessera_federation::outbox::{Draft, Settled};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, Manifest, StudyDetails, StudyPublic, StudySealed, Tag, TagAlgorithm};
use tessera_policy::{Identifier, ReleaseState, Resolution, VisibilityClass};
use tessera_storage::engine::Batch;

use super::worker::WorkerState;
use super::{Registration, Registrations, RestoreCheck, record};
use crate::catalogue::{self, Catalogue, StudyRecord, declared, holds};
use crate::clock::Clock;
use crate::features::classification::Classifier;
use crate::features::completeness::Completeness;
use crate::features::marks::Mark;
use crate::features::patients::{Identities, Links};
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, PatientKeys, Priority};
use crate::ports::Runtime;
use crate::store::Store;
use crate::submission::{CommandContext, Commands, OutcomeHandler, is_conflict};
use crate::{Result, SiteConfig};

pub struct Registrar {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) completeness: Arc<Completeness>,
    pub(crate) restore: Arc<RestoreCheck>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) worker: Mutex<WorkerState>,
}

/// Where a study's next revision goes.
struct Target {
    site: SiteId,
    identifier: Identifier,
    key: IdentifierKey,
    record: RecordId,
    revision: u32,
    visibility: VisibilityClass,
    /// The record's newest revision in the ledger.
    previous: Option<FoundStudy>,
    /// The revision that a false time has erased, which must be superseded even if nothing has changed.
    erased_early: Option<Tag>,
}

impl Target {
    /// The registration of a revision that is in the ledger already.
    fn registration_of(&self, study: &StudyRecord, found: &FoundStudy) -> Registration {
        let (record, revision) = (found.details.record, found.details.revision);
        Registration { record, revision, ..self.registration(study, found.place.tag) }
    }

    fn registration(&self, study: &StudyRecord, tag: Tag) -> Registration {
        Registration {
            study: study.description.study.clone(),
            site: self.site.clone(),
            patient: study.patient.clone(),
            identifier: self.identifier.clone(),
            record: self.record,
            revision: self.revision,
            tag,
        }
    }
}

impl Registrar {
    /// Registers a quiet study. If something else must happen first, the study stays open for a later round.
    ///
    /// `turn` is set once the backlog reaches the study, and says which pool pays. Until then it may be deferred.
    pub(crate) async fn register(&self, study: StudyRecord, turn: Option<Priority>) -> Result<()> {
        let uid = &study.description.study;
        if study.fetched_from.is_some() {
            return self.close_foreign(&study, Batch::new());
        }
        if self.is_moving(&study)? || self.catalogue.pin_if_received(&study)? {
            return Ok(());
        }
        // The next revision supersedes the pending one, so it needs that one's outcome.
        if let Some(known) = self.registrations.get(uid)?
            && self.registrations.is_pending(&known.tag)?
        {
            return Ok(());
        }
        let resolution = self.identities.resolve(&study)?;
        self.identities.update_review_mark(&study, &resolution)?;
        self.identities.keep_denials(&study, &resolution)?;
        if !self.finish_concealment(&study, &resolution)? || !self.withdraw_outdated(&study, &resolution).await? {
            return Ok(());
        }
        if study.objects == 0 && self.remove_emptied(uid)? {
            return Ok(());
        }
        let visibility = self.classifier.visibility(&study)?;
        // Its only report was withdrawn.
        if study.objects == 0 && !study.is_declared() {
            return self.close_unregistered(&study, &resolution, visibility, Batch::new());
        }
        let is_awaited = declared::is_newly_pinned(self.catalogue.view(), uid)?;
        let priority = if is_awaited { Priority::Live } else { turn.unwrap_or_else(|| self.keys.priority_of(&study)) };
        let must_wait = turn.is_none() && self.belongs_in_backlog(&study)?;
        // Concealing takes keys, and only a restored node can have a record of a study that it has not registered.
        if must_wait
            && visibility != VisibilityClass::Open
            && self.store.restored().is_none()
            && self.pause_for_keys()?.is_some()
        {
            return match self.links.remove_stale(&resolution.local).await? {
                true => self.defer(&study, &resolution, visibility),
                false => Ok(()),
            };
        }
        if !self.conceal(&study, &resolution, visibility, priority).await?
            || !self.links.remove_stale(&resolution.local).await?
        {
            return Ok(());
        }
        if visibility == VisibilityClass::Hidden {
            return self.close_hidden(&study, &resolution);
        }
        if self.registrations.is_withdrawn(uid)? {
            return self.close_withdrawn(&study, &resolution, visibility).await;
        }
        if self.would_misfile(uid)? {
            return self.close_unregistered(&study, &resolution, visibility, Batch::new());
        }
        // A missing rule may hide even a new examination.
        if self.store.may_lack_restrictions() {
            return Ok(());
        }
        // Readers would take the record for a forgery until the site is added.
        if self.awaits_site(&study)? {
            return Ok(());
        }
        // Only here, so that withdrawing and concealing an old study never wait.
        if must_wait {
            return self.defer(&study, &resolution, visibility);
        }
        if priority == Priority::Backfill && !self.has_room_for_backfill()? {
            return Ok(());
        }
        let identifiers = Vec::from_iter(resolution.linked.iter().chain([&resolution.local]));
        if self.links.awaits_denials(identifiers, priority).await? {
            return Ok(());
        }
        if priority == Priority::Live && !is_awaited && !Box::pin(self.draw_share(&study, &resolution)).await? {
            return Ok(());
        }
        self.link_patient(&resolution, priority).await?;
        if self.adopt_lost_record(&study, &resolution, priority).await? {
            return Ok(());
        }
        let target = self.target(&study, &resolution, visibility, priority).await?;
        self.write(study, &resolution, &target)
    }

    async fn link_patient(&self, resolution: &Resolution, priority: Priority) -> Result<()> {
        resolution.stopped.iter().for_each(|why| tracing::info!(%why, "registering under the local patient ID"));
        self.reopen_childs_studies(resolution)?;
        self.links.link_all(&resolution.local, &resolution.linked, priority).await?;
        Ok(())
    }

    /// Reopens the studies in doubt that must leave a patient ID because this study shows it to be their parent's.
    fn reopen_childs_studies(&self, resolution: &Resolution) -> Result<()> {
        if resolution.linked.is_empty() {
            return Ok(());
        }
        for patient_id in resolution.linked.iter().chain([&resolution.local]) {
            for other in self.identities.studies_of(patient_id)? {
                let uid = &other.description.study;
                if self.identities.has_noted_doubt(uid)?
                    && let Some(known) = self.registrations.get(uid)?
                    && known.identifier == *patient_id
                    && self.identities.is_misplaced(patient_id, &self.identities.resolve(&other)?)?
                {
                    self.reopen_study(uid)?;
                }
            }
        }
        Ok(())
    }

    fn reopen_study(&self, uid: &str) -> Result<()> {
        let _writing = self.catalogue.lock();
        if let Some(mut study) = catalogue::study(self.catalogue.view(), uid)? {
            let mut batch = Batch::new();
            catalogue::reopen(&mut study, &mut batch);
            self.catalogue.submit(batch)?;
        }
        Ok(())
    }

    pub(super) fn awaits_site(&self, study: &StudyRecord) -> Result<bool> {
        let (Ok(site), uid) = (study.site.parse::<SiteId>(), &study.description.study) else { return Ok(false) };
        // A retired site still corrects the studies that it has registered.
        Ok(self.ledger.omits_own_site(&site)?
            || self.store.has_outgrown_cloud(&self.ledger, &site)?
            || (self.ledger.is_retired(&site)?
                && self.registrations.get(uid)?.is_none()
                && self.registrations.withdrawals(uid)?.earlier.is_empty()))
    }

    /// An arriving site's rules and earlier registrations are not here yet.
    pub(super) fn is_moving(&self, study: &StudyRecord) -> Result<bool> {
        study.site.parse::<SiteId>().map_or(Ok(false), |site| self.store.is_moving(&self.ledger, &site))
    }

    /// The record that a new revision ends. If the site's old node wrote one after the move, readers ignore that
    /// record, but it has ended the one before.
    fn superseded(&self, uid: &str, target: &Target) -> Result<Option<v1::Tag>> {
        match self.registrations.get(uid)? {
            Some(known) if self.ledger.is_late(&target.site, &known.tag)? => Ok(Some(known.tag)),
            _ => Ok(target.previous.as_ref().map(|found| found.place.tag)),
        }
    }

    async fn target(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
        priority: Priority,
    ) -> Result<Target> {
        let (uid, site) = (&study.description.study, study.site.parse::<SiteId>()?);
        let known = self.registrations.get(uid)?;
        // Other sites trust a confirmed identifier with a defect only through its link.
        let preferred = resolution.linked.iter().find(|other| other.defect().is_none()).unwrap_or(&resolution.local);
        // A record stays under the identifier that it began with; links lead to it from the others.
        let identifier = known.as_ref().map_or(preferred, |known| &known.identifier).clone();
        let keys = self.keys.for_reading_as(&identifier, Caching::Store, priority).await?;
        let key = self.keys.for_writing_as(&identifier, priority).await?;
        let withdrawn = self.registrations.withdrawals(uid)?.earlier;
        let expected = match &known {
            Some(known) => Some(known.record),
            None if visibility == VisibilityClass::Open => None,
            None => self.concealed_record(&keys, uid, &withdrawn)?,
        };
        // After a restore from backup, the ledger knows better than the local records.
        let previous = self.registrations.newest_in_ledger(&keys, &site, uid, expected)?;
        // Revisions continue after a withdrawn record's, so that the newest revision is always the present record's.
        let revision = previous.as_ref().map_or(0, |found| found.details.revision) + 1;
        let (revision, erased_early) = match &known {
            Some(known) if self.registrations.is_erased_early(known)? => {
                (revision.max(known.revision + 1), Some(known.tag))
            }
            _ => (revision, None),
        };
        let previous = previous.filter(|found| !withdrawn.iter().any(|(_, record)| *record == found.details.record));
        let record = known.map(|known| known.record).or(previous.as_ref().map(|found| found.details.record));
        let record = record.or(expected).unwrap_or_else(|| RecordId::from_bytes(self.runtime.random()));
        Ok(Target { site, identifier, key, record, revision, visibility, previous, erased_early })
    }

    /// The ID for an existence-only study without a registration: its record's in the ledger, or else an unused one.
    fn concealed_record(
        &self,
        keys: &[IdentifierKey],
        uid: &str,
        earlier: &[(Identifier, RecordId)],
    ) -> Result<Option<RecordId>> {
        let found = history::look_up(self.ledger.replica(), keys)?.studies;
        let revisions = |id: RecordId| found.iter().filter(move |it| it.details.record == id);
        let mut ids = self.registrations.concealed_record_ids(uid);
        ids.retain(|id| !earlier.iter().any(|(_, it)| it == id) && revisions(*id).all(|it| it.withdrawn.is_none()));
        Ok(ids.iter().find(|id| revisions(**id).next().is_some()).or(ids.first()).copied())
    }

    fn write(&self, mut study: StudyRecord, resolution: &Resolution, target: &Target) -> Result<()> {
        let uid = study.description.study.clone();
        let allocator = self.commands.allocator();
        // It may have been erased while the keys were awaited; the next round closes it.
        if self.registrations.is_withdrawn(&uid)? {
            return Ok(());
        }
        // Before the catalogue is locked, because another member may have made the chain long.
        let slot = allocator.next_free(&target.key, &target.site, v1::STUDY, Lane::Bulk);
        let _writing = self.catalogue.lock();
        if self.has_changed(&study, resolution, target.visibility)? {
            return Ok(());
        }
        let mut batch = Batch::new();
        catalogue::close(&mut study, &mut batch);
        self.classifier.put_published(&mut batch, &uid, target.visibility);
        let objects = catalogue::objects_of(self.catalogue.view(), &uid, None)?;
        let manifest = record::manifest(&study, &objects, &target.site, target.record, target.revision)?;
        let state = match () {
            () if self.identities.has_noted_doubt(&uid)? => ReleaseState::Complete,
            () if declared::is_incomplete(self.catalogue.view(), &uid)? => ReleaseState::Receiving,
            () => ReleaseState::Released,
        };
        let is_late =
            target.previous.as_ref().map_or(Ok(false), |it| self.ledger.is_late(&target.site, &it.place.tag))?;
        let is_current = |found: &&FoundStudy| {
            !is_late
                && found.is_of(&manifest)
                && target.erased_early.is_none()
                && found.details.shown.as_ref().is_none_or(|shown| shown.state == state)
                && found.details.visibility == target.visibility
                && (!study.is_declared() || record::shows_declared(&found.details, &study))
        };
        if let Some(found) = target.previous.as_ref().filter(is_current) {
            // The ledger has these very objects already, so this node serves that revision.
            let manifest = Manifest { record: found.details.record, revision: found.details.revision, ..manifest };
            self.registrations.put(&mut batch, &target.registration_of(&study, found));
            self.registrations.put_manifest(&mut batch, &manifest, found.details.salt);
            self.restore.mark_found(&mut batch, &found.place.tag);
            // No command's outcome queues the assessment, which a restore may have lost unpublished.
            catalogue::mark_changed(&mut batch, &uid);
            return self.store.submit(batch).map(drop);
        }
        let Some(slot) = self.usable_slot(&study, target, slot, &mut batch)? else {
            return self.store.submit(batch).map(drop);
        };
        let (salt, is_unlinked) = (self.runtime.random(), resolution.linked.is_empty());
        let mut details = record::details(&study, &manifest, salt, is_unlinked, target.visibility)?;
        if let Some(shown) = details.shown.as_mut() {
            shown.state = state;
        }
        if let Some(previous) = &target.previous {
            self.restore.carry_over(&mut batch, previous, &details, slot.tag)?;
        }
        let registration = target.registration(&study, slot.tag);
        self.registrations.put(&mut batch, &registration);
        self.registrations.put_manifest(&mut batch, &manifest, details.salt);
        self.registrations.put_pending(&mut batch, &registration);
        let draft = self.draft(&study, &manifest, &details, target, &slot)?;
        let mark = Mark::study(record::month_of(&study.description.study_date), &manifest.site);
        mark.put(&self.store, &mut batch, &draft.public, draft.sealed.as_deref().unwrap_or_default());
        allocator.enqueue(draft, batch).map(drop)
    }

    /// Whether objects, crosswalk rows, a correction or another visibility arrived while the keys were awaited.
    pub(super) fn has_changed(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
    ) -> Result<bool> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        Ok(catalogue::study(view, uid)?.as_ref() != Some(study)
            || self.identities.resolve(study)? != *resolution
            || self.classifier.visibility(study)? != visibility
            || holds::is_corrected(view, uid)?)
    }

    /// The slot, unless the ledger is certain to reject the record. The study is then listed as rejected.
    fn usable_slot(
        &self,
        study: &StudyRecord,
        target: &Target,
        slot: Result<NextFree, PlaceError>,
        batch: &mut Batch,
    ) -> Result<Option<NextFree>> {
        let foreign = target.previous.as_ref().map_or(Ok(None), |found| self.ledger.foreign(&found.place.tag))?;
        let why = match (foreign, slot) {
            (Some(foreign), _) => foreign.to_string(),
            (None, Err(PlaceError::ChainFull { .. })) => rejections::sentence(rejections::NO_PLACE_LEFT).to_owned(),
            (None, slot) => return Ok(Some(slot?)),
        };
        tracing::warn!(why, "cannot register a study");
        self.registrations.put_rejected(batch, &study.description.study, &why);
        // With the ledger's registration stored, this node notices when that record is erased.
        if let Some(found) = &target.previous {
            self.registrations.put(batch, &target.registration_of(study, found));
        }
        Ok(None)
    }

    fn draft(
        &self,
        study: &StudyRecord,
        manifest: &Manifest,
        details: &StudyDetails,
        target: &Target,
        slot: &NextFree,
    ) -> Result<Draft> {
        let (key, tag, mut rng) = (&target.key, slot.tag, self.runtime.rng());
        let presence = slot.presence.map(|tag| history::presence(key, v1::STUDY, &target.site, tag, &mut rng));
        let supersedes = self.superseded(&study.description.study, target)?.or(target.erased_early);
        let public = StudyPublic { version: v1::VERSION, tag, presence, supersedes };
        let sealed = StudySealed {
            version: v1::VERSION,
            for_patient: key.seal_format(Binding::tag(v1::STUDY, Part::Details, &tag), details, &mut rng),
            for_regulators: record::statistics(
                study,
                manifest,
                &tag,
                &self.ledger.regulators_for(&manifest.site)?,
                &mut rng,
            )?,
        };
        sealed.validate()?;
        let context = CommandContext::Study { study: study.description.study.clone(), tag };
        Ok(context.draft(Lane::Bulk, v1::STUDY, public.to_bytes(), Some(sealed.to_bytes())))
    }

    /// Handles the rejection of a study's command. After a conflict the study is reopened, unless it has been registered
    /// again since.
    fn on_rejected(&self, uid: &str, tag: &Tag, settled: &Settled, rejection: Rejection) -> Result<()> {
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        if !is_conflict(rejection) {
            self.registrations.put_rejected(&mut batch, uid, rejections::sentence(rejection));
        }
        let Some(known) = self.registrations.get(uid)?.filter(|known| known.tag == *tag) else {
            return self.store.submit(batch).map(drop);
        };
        // Another study may take the slot, and that one's withdrawal must not count as this one's. A random tag is in
        // no ledger.
        let superseded = StudyPublic::from_bytes(&settled.public)?.supersedes;
        let unused = || Tag::from_parts(TagAlgorithm::KeyedBlake3, self.runtime.random());
        self.registrations.put(&mut batch, &Registration { tag: superseded.unwrap_or_else(unused), ..known });
        self.registrations.delete_pending(&mut batch, tag);
        if is_conflict(rejection)
            && let Some(mut study) = catalogue::study(self.catalogue.view(), uid)?
        {
            catalogue::reopen(&mut study, &mut batch);
        }
        Ok(self.catalogue.submit(batch).map(drop)?)
    }
}

impl OutcomeHandler for Registrar {
    fn before_outcomes(&self) -> Result<()> {
        self.wake_if_quota_changed()?;
        self.restore.scan()
    }

    fn on_outcome(&self, context: &CommandContext, settled: &Settled) -> Result<()> {
        if settled.kind == tessera_federation::wire::v2::DOCUMENT && self.completeness.on_settled(&settled.public) {
            self.catalogue.wake_registrar();
        }
        let CommandContext::Study { study, tag } = context else { return Ok(()) };
        match settled.outcome {
            Ok(()) => {
                // Its certificate may have come after the scan, and the assessor drops a study that is still pending.
                if self.registrations.is_pending(tag)? {
                    self.restore.scan()?;
                }
                self.registrations.clear_rejected(study)
            }
            Err(rejection) => self.on_rejected(study, tag, settled, rejection),
        }
    }
}
