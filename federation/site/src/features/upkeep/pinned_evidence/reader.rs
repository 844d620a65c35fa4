//! The reader's worker: obtains pins, drops the pinned images, and has each pin confirmed every year.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future;
use tessera_clinical::facts::is_report;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::Manifest;
use tessera_storage::engine::Batch;

use super::wire::{Answer, EVIDENCE, Occasion, Question, Wanted, content_of, signed_bytes};
use super::{PinnedEvidence, YEAR_MS};
use crate::catalogue::{copies, evidence};
use crate::features::consultation::Case;
use crate::features::consultation::pins::{
    BY_DUE, ENTRUSTED_EVIDENCE, EVIDENCE_MANIFESTS, Entrusted, Lane, Reading, SignedPin, Stage, Trouble,
};
use crate::features::consultation::wire::{Annotation, Entry, Event};
use crate::features::messages::note_exchange;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, retry_on_error};
use crate::{DAY_MS, Result, SiteError};

/// The first pause after a failure, which doubles up to a day.
const BACKOFF_MS: u64 = 1_000;
/// The wall clock may jump, so no sleep is longer.
const SLEEP_MS_MAX: u64 = 60_000;
/// Records in a round, by lane. A dispute's return waits for the round that is running.
const ROUND_MAX: [usize; 2] = [256, 4];
const BUSY_ANSWERS_MAX: usize = 240;

/// Why an attempt has changed nothing.
pub(super) enum Setback {
    Unreachable,
    Postponed,
    NotServed,
    Local(SiteError),
}

impl<E: Into<SiteError>> From<E> for Setback {
    fn from(error: E) -> Self {
        Self::Local(error.into())
    }
}

/// The SOP Instance UIDs that a case's reports and notes point at.
fn key_images(case: &Case) -> BTreeSet<String> {
    let named = |entry: &Entry| match (entry.annotation().as_deref(), &entry.event) {
        (Some(Annotation::KeyImage(seen)), _) => Some(seen.image.instance.as_str().to_owned()),
        (_, Event::Note { key_image: Some(image), .. }) => Some(image.instance.as_str().to_owned()),
        _ => None,
    };
    case.entries().filter_map(named).collect()
}

impl PinnedEvidence {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        future::try_join(self.run_lane(Lane::Routine), self.run_lane(Lane::Returns)).await.map(drop)
    }

    async fn run_lane(&self, lane: Lane) -> Result<()> {
        let trigger = &self.cases.book.pins.triggers[lane as usize];
        loop {
            match self.round(lane).await {
                Ok(None) => trigger.fired().await,
                Ok(Some(due)) => {
                    let pause = Duration::from_millis(due.since(self.now()).clamp(1, SLEEP_MS_MAX));
                    self.runtime.timeout(pause, trigger.fired()).await;
                }
                Err(error) => {
                    retry_on_error(Err(error), "the questions about pinned evidence")?;
                    self.runtime.sleep(RETRY_PAUSE_MAX).await;
                }
            }
        }
    }

    /// Makes one attempt for records that are due, and returns when the next is.
    pub(crate) async fn round(&self, lane: Lane) -> Result<Option<UnixMillis>> {
        // A report fires the trigger under this lock, before its write.
        drop(self.cases.book.lock());
        let waiting = || ENTRUSTED_EVIDENCE.ordered(&self.cases.store, &BY_DUE, vec![vec![lane as u8]], None);
        let (now, mut queues) = (self.now(), BTreeMap::<SiteId, Vec<Entrusted>>::new());
        for found in waiting()?.take(ROUND_MAX[lane as usize]) {
            let (_, it) = found?;
            if it.due > now {
                break;
            }
            queues.entry(it.reading.version.holder.clone()).or_default().push(it);
        }
        future::try_join_all(Vec::from_iter(queues.into_values().map(|all| self.attempt_each(all)))).await?;
        Ok(waiting()?.next().transpose()?.map(|(_, it)| it.due))
    }

    /// The records are one holder's. If it is unreachable, it is asked only once.
    async fn attempt_each(&self, all: Vec<Entrusted>) -> Result<()> {
        let mut is_reachable = true;
        for it in all {
            let outcome = if is_reachable { self.attempt(&it).await } else { Err(Setback::Unreachable) };
            let Err(setback) = outcome else { continue };
            is_reachable = !matches!(setback, Setback::Unreachable);
            let trouble = match setback {
                Setback::Unreachable | Setback::Postponed => Trouble::NoAnswer,
                Setback::NotServed => Trouble::NotServed,
                Setback::Local(error) if error.is_disk_failure() => return Err(error),
                Setback::Local(error) => {
                    tracing::warn!(%error, "failed to update pinned evidence; will retry");
                    Trouble::Local
                }
            };
            let now = self.now();
            let next = if trouble == Trouble::NotServed && !it.is_away() {
                it.at(Stage::Kept, now)
            } else {
                let due = now.plus_ms((BACKOFF_MS << it.attempts.min(20)).min(DAY_MS));
                let trouble = it.trouble.filter(|(known, _)| *known == trouble).or(Some((trouble, now)));
                Entrusted { due, trouble, attempts: it.attempts.saturating_add(1), ..it.clone() }
            };
            self.replace(&it, &next)?;
        }
        Ok(())
    }

    async fn attempt(&self, it: &Entrusted) -> Result<(), Setback> {
        if self.cases.store.is_moving(&self.cases.ledger, &it.reading.reader)? {
            return Err(Setback::Postponed);
        }
        let (occasion, stage, pause_ms) = match &it.stage {
            Stage::Unpinned => (Occasion::Reported, Stage::Pinned, self.images.evidence_overlap_ms()),
            Stage::Pinned => return self.drop_images(it).await,
            Stage::Dropped => (Occasion::Relying, Stage::Dropped, YEAR_MS),
            Stage::Returning(user) => return self.fetch_back(it, user).await,
            Stage::Kept => return Ok(()),
        };
        let pin = Some(self.obtain_pin(it, occasion).await?);
        Ok(self.replace(it, &Entrusted { pin, ..it.at(stage, self.now().plus_ms(pause_ms)) })?)
    }

    /// Writes a record, unless it has changed meanwhile.
    pub(super) fn replace(&self, old: &Entrusted, new: &Entrusted) -> Result<()> {
        let _updating = self.cases.book.lock();
        self.replace_locked(old, new, Batch::new())
    }

    fn replace_locked(&self, old: &Entrusted, new: &Entrusted, mut batch: Batch) -> Result<()> {
        let (store, copy) = (&self.cases.store, old.reading.copy());
        if ENTRUSTED_EVIDENCE.get(store, &copy)?.as_ref() == Some(old) {
            ENTRUSTED_EVIDENCE.put(store, &mut batch, &copy, new);
            // A holder that a restore takes back before this must be asked for the pin again.
            if new.stage != old.stage || new.pin != old.pin {
                let parties = (new.reading.reader.clone(), new.reading.version.holder.clone());
                note_exchange(store, &mut batch, parties, *new.reading.case.as_bytes())?;
            }
            store.submit(batch)?;
        }
        Ok(())
    }

    pub(super) fn manifest(&self, reading: &Reading) -> Result<Manifest> {
        let bytes = EVIDENCE_MANIFESTS.get(&self.cases.store, &reading.copy())?;
        Ok(Manifest::from_bytes(&bytes.ok_or_else(|| SiteError::inconsistent("pinned evidence has no manifest"))?)?)
    }

    pub(super) async fn ask(&self, reading: &Reading, wanted: Wanted) -> Result<Answer, Setback> {
        let question = Question::About(Box::new(reading.clone()), wanted).to_bytes();
        for _ in 0..BUSY_ANSWERS_MAX {
            let lane = (reading.reader.clone(), reading.version.holder.clone(), EVIDENCE);
            match self.cases.messages.ask(lane, question.clone()).await.map_err(|_| Setback::Unreachable)? {
                Answer::Busy => self.runtime.sleep(ROUND_PAUSE).await,
                Answer::Later => break,
                answer => return Ok(answer),
            }
        }
        Err(Setback::Postponed)
    }

    pub(super) async fn obtain_pin(&self, it: &Entrusted, occasion: Occasion) -> Result<SignedPin, Setback> {
        let hashes = copies::hashes(&self.manifest(&it.reading)?);
        let answer = self.ask(&it.reading, Wanted::Pin { contract: it.contract, hashes, occasion }).await?;
        self.verified_pin(&it.reading, answer)?.ok_or(Setback::NotServed)
    }

    /// The answer's pin, if the holder has signed it for exactly what was read, and it outlasts the next check.
    pub(crate) fn verified_pin(&self, reading: &Reading, answer: Answer) -> Result<Option<SignedPin>> {
        let Answer::Pinned(promise, signature) = answer else { return Ok(None) };
        let is_as_asked = promise.reading == *reading
            && promise.content == content_of(&copies::hashes(&self.manifest(reading)?))
            && promise.until > self.now().plus_ms(2 * YEAR_MS);
        let mut keys = self.cases.ledger.nodes_of(&reading.version.holder)?.into_iter().map(|it| it.keys.command);
        let key = keys.find(|it| is_as_asked && it.verify_raw(&signed_bytes(&promise), &signature).is_ok());
        Ok(key.map(|key| SignedPin { promise: *promise, key, signature }))
    }

    /// The case, if its images may be dropped now. `None` if they never may.
    fn droppable(&self, reading: &Reading) -> Result<Option<Arc<Case>>, Setback> {
        let case = self.cases.book.get(&reading.case)?.ok_or(Setback::Postponed)?;
        if case.entries().any(Entry::is_dispute)
            || self.cases.pinning_contract(reading)?.is_none()
            || self.cases.ledger.is_closed(&reading.version.holder)?
        {
            return Ok(None);
        }
        // Only the holder knows whether the case is still open for others.
        let is_reading = case.state.assignments.iter().any(|it| it.is_open() && it.offer.expert.site == reading.reader);
        if is_reading || self.retention.may_hold(&case)? { Err(Setback::Postponed) } else { Ok(Some(case)) }
    }

    async fn drop_images(&self, it: &Entrusted) -> Result<(), Setback> {
        if self.droppable(&it.reading)?.is_none() {
            return Ok(self.replace(it, &it.at(Stage::Kept, self.now()))?);
        }
        let pin = self.obtain_pin(it, Occasion::Dropping).await?;
        let _no_new_holds = self.retention.lock_holds().await;
        let (_updating, mut batch, copy) = (self.cases.book.lock(), Batch::new(), it.reading.copy());
        // A pin that a restore has lost and the holder has made again is in no backup yet.
        let next = if it.pin.as_ref().is_none_or(|first| first.promise.since != pin.promise.since) {
            it.at(Stage::Pinned, self.now().plus_ms(self.images.evidence_overlap_ms()))
        } else {
            let kept = key_images(&*self.droppable(&it.reading)?.ok_or(Setback::Postponed)?);
            for object in evidence::objects(self.cases.catalogue.view(), &it.reading.study, &copy)? {
                if !kept.contains(&object.description.sop_instance) && !is_report(&object.description.sop_class) {
                    evidence::remove(&mut batch, &copy, &object);
                }
            }
            it.at(if batch.is_empty() { Stage::Kept } else { Stage::Dropped }, self.now().plus_ms(YEAR_MS))
        };
        Ok(self.replace_locked(it, &Entrusted { pin: Some(pin), ..next }, batch)?)
    }
}
