//! Lists the studies whose records a restore brought without their images, until they are sent again or written off.
//!
//! The newest studies are looked at first, because the search that finds all of them scans the whole database.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_api::images::{IncompleteStudy, MissingImages};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_base::{locked, say};
use tessera_site::catalogue::copies::{self, CopyId, CopyRecord, CopyState};
use tessera_site::catalogue::missing::KeptCopy;
use tessera_site::catalogue::{self, CatalogueError, Description, ObjectRecord, declared, evidence};
use tessera_site::message;
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{ObjectHash, StoreError};

use crate::Archive;

/// Two days of a large hospital.
const NEWEST_STUDIES: usize = 6000;
const LISTED_MAX: usize = 10_000;
const PAUSE_MIN: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// Keeping the list current takes one part in so many of the time.
const REVIEW_SHARE: u32 = 10;

/// A study's UID, with the copy unless it is the node's own study.
type Subject = (String, Option<KeptCopy>);
/// Gets a study and a count of objects, and returns the batch that records their write-off.
pub(crate) type Audited<'a> = dyn Fn(Option<&str>, usize) -> anyhow::Result<Batch> + 'a;

#[derive(Default)]
pub(crate) struct State {
    found: Mutex<Found>,
    /// `None` before the first review.
    shown: Mutex<Option<MissingImages>>,
}

#[derive(Default)]
struct Found {
    subjects: Vec<Subject>,
    /// Their missing objects.
    named: BTreeSet<ObjectHash>,
    /// What the search has found. A study among them may gain a missing object from the quarantine.
    watched: BTreeSet<Subject>,
    /// Every missing object. `None` until the search has ended.
    all: Option<BTreeSet<ObjectHash>>,
}

/// Whether it is a report, a key image, an annotation or a capture.
pub(crate) fn may_be_made_here(it: &Description) -> bool {
    ["SR", "DOC", "KO", "PR"].contains(&it.modality.as_str())
        || tessera_clinical::facts::is_report(&it.sop_class)
        || it.device_model == tessera_clinical::capture::MODEL
}

fn hash(object: &ObjectRecord) -> ObjectHash {
    ObjectHash::blake3(object.hash)
}

pub(crate) fn describe(copy: Option<&KeptCopy>, missing: &[ObjectRecord], objects: usize) -> Option<IncompleteStudy> {
    let ObjectRecord { description, receipt, .. } = missing.iter().max_by_key(|it| it.receipt.received_ms)?.clone();
    let mut it = IncompleteStudy::default();
    (it.study, it.accession, it.received_at) = (description.study, description.accession, receipt.received_ms / 1000);
    (it.site, it.device, it.holder) = (receipt.site, receipt.calling_ae, receipt.fetched_from);
    (it.missing_objects, it.objects) = (missing.len() as u32, objects as u32);
    it.is_deidentified = copy.is_some_and(KeptCopy::is_deidentified);
    Some(it)
}

impl Archive {
    /// Sends an object that nobody could send again with the database's changes, ahead of the record that names it.
    pub(crate) fn carry(&self, object: &ObjectRecord) -> Result<(), StoreError> {
        if self.config.off_site.is_empty() { Ok(()) } else { self.pixels.carry(&hash(object)) }
    }

    /// Whether an own study is incomplete, even if the search has not reached it.
    pub(crate) fn lacks_images(&self, uid: &str) -> Result<bool, CatalogueError> {
        let (view, is_missing) =
            (self.catalogue.view(), |it: &ObjectRecord| self.pixels.is_missing(&hash(it)) != Ok(false));
        Ok(declared::is_incomplete(view, uid)?
            || self.describe_unreadable(uid)?.is_some()
            || (self.pixels.has_lacking() && catalogue::objects_of(view, uid, None)?.iter().any(is_missing)))
    }

    /// Whether an object is missing or written off.
    pub fn is_lost(&self, object: &ObjectRecord) -> anyhow::Result<bool> {
        Ok(self.pixels.is_missing(&hash(object))? || self.pixels.forgotten(&hash(object))?.is_some())
    }

    /// Fails for a lost object: filing it would make its study short, and unmarked.
    pub(crate) fn check_restored(&self, object: &ObjectRecord) -> anyhow::Result<()> {
        ensure!(
            !self.is_lost(object)?,
            message!("the restore did not bring this object; have it sent again, or discard it")
        );
        Ok(())
    }

    pub fn missing_images(&self) -> MissingImages {
        let (shown, pending) = (locked(&self.missing.shown).clone(), locked(&self.pending.progress).clone());
        let is_searching = shown.as_ref().map_or(self.pixels.has_lacking(), |it| it.is_searching);
        let mut it = shown.unwrap_or_default();
        (it.is_searching, it.pending_packs, it.pending_bytes) = (is_searching, pending.packs, pending.bytes);
        it
    }

    /// As [`Self::missing_images`], with the studies that damage has made incomplete. Blocks for the disk.
    pub(crate) fn images_to_resend(&self) -> Result<MissingImages, CatalogueError> {
        let mut missing = self.missing_images();
        let own = missing.studies.iter().filter(|study| study.holder.is_none() && !study.is_deidentified);
        let listed = BTreeSet::from_iter(own.map(|study| study.study.clone()));
        for uid in self.unreadable_uids().iter().filter(|uid| !listed.contains(*uid)) {
            if let Some(study) = self.describe_unreadable(uid)? {
                missing.studies.push(study);
                missing.study_count += 1;
            }
        }
        missing.studies.sort_by_key(|study| Reverse(study.received_at));
        missing.studies.truncate(LISTED_MAX);
        Ok(missing)
    }

    fn missing_among(&self, objects: Vec<ObjectRecord>) -> anyhow::Result<Vec<ObjectRecord>> {
        let keep = |it: ObjectRecord| self.pixels.is_missing(&hash(&it)).map(|is| is.then_some(it)).transpose();
        Ok(objects.into_iter().filter_map(keep).collect::<Result<_, _>>()?)
    }

    /// The missing objects, and how many the subject has in all.
    fn missing_of(&self, (uid, copy): &Subject) -> anyhow::Result<(Vec<ObjectRecord>, usize)> {
        let objects = match copy {
            Some(copy) => copy.objects(self.catalogue.view())?,
            None => catalogue::objects_of(self.catalogue.view(), uid, None)?,
        };
        let count = objects.len();
        Ok((self.missing_among(objects)?, count))
    }

    /// Makes a working copy with missing objects partial, so that its next use fetches them.
    fn reopen_copy(&self, id: &CopyId) -> anyhow::Result<()> {
        let view = self.catalogue.view();
        let missing = self.missing_among(copies::objects(view, id, None)?)?;
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        let Some(copy) = copies::copy(view, id)?.filter(|_| !missing.is_empty()) else { return Ok(()) };
        let evidence = evidence::hashes(view, &copy.study.description.study)?;
        copies::put(&mut batch, &CopyRecord { state: CopyState::Partial, ..copy });
        self.submit(batch)?;
        for it in missing.iter().filter(|it| !evidence.contains(&it.hash)) {
            if !catalogue::is_own(view, &it.description.sop_instance, &it.hash)? {
                self.pixels.abandon_missing(&hash(it))?;
            }
        }
        Ok(())
    }

    /// Looks at the working copies, the newest studies and those that were found before a restart.
    pub(crate) fn find_newest_missing(&self) -> anyhow::Result<()> {
        let view = self.catalogue.view();
        let mut own = BTreeSet::from_iter(catalogue::missing::studies(view)?);
        if self.pixels.has_lacking() {
            copies::all(view)?.iter().try_for_each(|copy| self.reopen_copy(&copy.id))?;
            own.extend(catalogue::studies_by_date(view, "", "99999999", NEWEST_STUDIES)?.into_iter().map(|it| it.1));
        }
        let subjects = own.into_iter().map(|uid| (uid, None)).collect();
        let all = (!self.pixels.has_lacking()).then(BTreeSet::new);
        *locked(&self.missing.found) = Found { subjects, all, ..Found::default() };
        self.review_missing()
    }

    pub(crate) fn find_all_missing(&self) -> anyhow::Result<()> {
        let (all, mut subjects) = (self.pixels.missing_objects()?, BTreeSet::new());
        let unnamed = BTreeSet::from_iter(all.difference(&locked(&self.missing.found).named).map(|it| *it.digest()));
        if !unnamed.is_empty() {
            let add = |it: &ObjectRecord| _ = subjects.insert((it.description.study.clone(), None));
            catalogue::objects_of_hashes(self.catalogue.view(), &unnamed, add)?;
            let kept = KeptCopy::with_any(self.catalogue.view(), &unnamed)?;
            subjects.extend(kept.into_iter().map(|(uid, copy)| (uid, Some(copy))));
        }
        let found = &mut *locked(&self.missing.found);
        (found.watched, found.all) = (subjects, Some(all));
        Ok(())
    }

    /// Brings the list and the studies' marks up to date. Blocks for the disk.
    pub(crate) fn review_missing(&self) -> anyhow::Result<()> {
        let found = &mut *locked(&self.missing.found);
        let (mut shown, mut subjects, mut named) = (MissingImages::default(), Vec::new(), BTreeSet::new());
        for subject in BTreeSet::from_iter(found.subjects.iter().chain(&found.watched)) {
            let (missing, objects) = self.missing_of(subject)?;
            if let (uid, None) = subject {
                self.catalogue.set_missing(uid, missing.len() as u32)?;
                missing.iter().try_for_each(|it| self.catalogue.refetch(it))?;
            }
            named.extend(missing.iter().map(hash));
            let (_, copy) = subject;
            if let Some(study) = describe(copy.as_ref(), &missing, objects) {
                shown.studies.push(study);
                subjects.push(subject.clone());
            }
        }
        // Those that are still missing were replaced, for example by a resend in another transfer syntax.
        found.named.difference(&named).try_for_each(|it| self.pixels.abandon_missing(it))?;
        if let Some(all) = &mut found.all {
            all.retain(|it| self.pixels.is_missing(it) != Ok(false));
            shown.other_objects = all.difference(&named).count() as u64;
            if all.is_empty() && subjects.is_empty() {
                self.pixels.end_lacking()?;
            }
        }
        (shown.study_count, shown.is_searching) = (subjects.len() as u64, found.all.is_none());
        shown.studies.sort_by_key(|it| Reverse(it.received_at));
        shown.studies.truncate(LISTED_MAX);
        (found.subjects, found.named) = (subjects, named);
        *locked(&self.missing.shown) = Some(shown);
        Ok(())
    }

    /// Gives up the missing and unreadable objects of one study, or all. `audited` gets a study and a count, and returns
    /// the batch that records the decision. Blocks for the disk.
    pub fn write_off_missing(
        &self,
        study: Option<&str>,
        audited: &dyn Fn(Option<&str>, usize) -> anyhow::Result<Batch>,
    ) -> anyhow::Result<()> {
        self.review_missing()?;
        let found = locked(&self.missing.found);
        let subjects = Vec::from_iter(found.subjects.iter().filter(|(uid, _)| study.is_none_or(|it| it == uid)));
        let mut damaged = self.unreadable_uids();
        damaged.retain(|uid| study.is_none_or(|named| named == uid));
        match study {
            Some(uid) => {
                let is_listed = !subjects.is_empty() || !damaged.is_empty();
                ensure!(is_listed, message!("`tessera missing-images` does not list the study {uid}"))
            }
            None => {
                ensure!(found.all.is_some(), message!("the node is still looking for incomplete studies; retry later"))
            }
        }
        for subject @ (uid, copy) in subjects {
            let _nothing_arrives = self.keeping.blocking_write();
            let missing = self.missing_of(subject)?.0;
            let own = missing.iter().filter(|_| copy.is_none()).map(|it| it.description.sop_instance.clone());
            self.catalogue.write_off(audited(Some(uid), missing.len())?, uid, &Vec::from_iter(own), now_ms())?;
            missing.iter().try_for_each(|it| self.pixels.abandon_missing(&hash(it)))?;
        }
        let others = Vec::from_iter(found.all.iter().flat_map(|all| all.difference(&found.named)));
        if study.is_none() && !others.is_empty() {
            self.submit(audited(None, others.len())?)?;
            others.into_iter().try_for_each(|it| self.pixels.abandon_missing(it))?;
        }
        drop(found);
        self.write_off_unreadable(&damaged, audited)?;
        self.review_missing()?;
        Ok(self.wait_durable(self.catalogue.submit(Batch::new())?)?)
    }
}

/// Repeats `work` until it succeeds: a full disk must not end the node.
async fn persist(archive: &Arc<Archive>, work: fn(&Archive) -> anyhow::Result<()>) -> anyhow::Result<()> {
    loop {
        let archive = archive.clone();
        let Err(error) = spawn_blocking(move || work(&archive)).await? else { return Ok(()) };
        tracing::warn!(error = say::whole(&error), "failed to list the missing images; will retry");
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Ends when nothing is missing.
pub async fn run(archive: Arc<Archive>) -> anyhow::Result<()> {
    persist(&archive, Archive::find_newest_missing).await?;
    let review = async {
        while archive.pixels.has_lacking() {
            let began = Instant::now();
            persist(&archive, Archive::review_missing).await?;
            tokio::time::sleep(PAUSE_MIN.max(began.elapsed() * REVIEW_SHARE)).await;
        }
        anyhow::Ok(())
    };
    if archive.pixels.has_lacking() {
        tokio::try_join!(persist(&archive, Archive::find_all_missing), review)?;
    }
    Ok(())
}
