//! Downloads copies at a recipient, and has their holders confirm them.
//!
//! A download resumes at its first missing object. A closure can be lost in a restore of either side, so a copy is shown
//! only while a recent confirmation stands.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ledger_site;
use tessera_federation::wire::Format;
use tessera_policy::{Uid, UserAssertion};
use tessera_storage::engine::Batch;

use super::omissions::Omissions;
use super::wire::{Answer, COPY_QUESTION, LISTED_MAX, Listed, Loss, PIECE_BYTES, Question, Wanted};
use super::{Cause, Copies, CopyError, CopyKey, DeidentifiedCopy, Omitted, Set, State, Usage};
use crate::catalogue::{STUDY_OBJECTS_MAX, deidentified};
use crate::ports::Direction;
use crate::retry::{Round, retry_on_error};
use crate::{DAY_MS, Result, SiteError, lock};

pub(super) const CONFIRMATION_VALID_MS: u64 = 7 * DAY_MS;
const BUSY_PAUSE: Duration = Duration::from_millis(200);
/// Some are stored while another arrives.
const OBJECTS_AT_ONCE: usize = 3;
const OBJECT_BYTES_MAX: u64 = 5 << 30;
const PSEUDONYM_BYTES_MAX: usize = 64;
/// After so many failures in a round, a holder's other copies wait for the next.
const FAILURES_MAX: usize = 8;

fn mismatch() -> SiteError {
    SiteError::inconsistent("a de-identified copy differs from its list")
}

impl Copies {
    /// Queues the download of a holder's copy to the user's site, unless that has it open. Returns its record there.
    pub fn request(&self, user: &UserAssertion, holder: &SiteId, set: Set, uid: &str) -> Result<DeidentifiedCopy> {
        let (_updating, key) =
            (lock(&self.updating), CopyKey::new(Uid::parse(uid)?.as_str(), &ledger_site(user.site())));
        match self.get(&key)? {
            Some(known) if known.holder != *holder || known.set != set => Err(CopyError::NotFound.into()),
            Some(known) if known.is_at_holder() || !known.is_closed() => Ok(known),
            None if key.site == *holder => Err(CopyError::NotFound.into()),
            closed => {
                let (study, recall) = closed.map(|it| (it.study, it.recall)).unwrap_or_default();
                let copy = DeidentifiedCopy { study, recall, ..self.new_record(key, holder, set, user.clone()) };
                self.save(&copy, None, self.with_omissions(&copy, None)).map(|()| copy)
            }
        }
    }

    /// Records an empty copy, or a recall that a restore has lost. It closes no open copy.
    pub(crate) fn note_loss(
        &self,
        user: &UserAssertion,
        holder: &SiteId,
        set: Set,
        loss: &Loss,
        counts: Option<Omitted>,
    ) -> Result<()> {
        let (_updating, key) = (lock(&self.updating), CopyKey::new(loss.uid.as_str(), &ledger_site(user.site())));
        let state = State::Closed(loss.recall.map_or(Cause::Ended, |it| it.1));
        let known = match self.get(&key)? {
            Some(known) if known.holder != *holder || known.set != set => return Ok(()),
            Some(known) => known,
            None => DeidentifiedCopy { state, ..self.new_record(key, holder, set, user.clone()) },
        };
        let (mut copy, mut batch) = (known.clone(), Batch::new());
        if loss.is_empty && copy.is_closed() {
            (copy.state, copy.left_out) = (State::Closed(Cause::Empty), loss.left_out);
            if self.omitted(&copy.key)? != counts {
                batch = self.with_omissions(&copy, counts.map(Omissions::of_empty).as_ref());
            }
        }
        if let Some((at, cause)) = loss.recall
            && self.store.restored().is_some()
            && known.recall.is_none_or(|it| it.0 < at && (it.1 != Cause::Ended || cause != Cause::Ended))
        {
            // With the present time, so that no earlier acknowledgement covers it.
            copy.recall = Some((self.holder.clock.now(), cause));
        }
        if copy == known && batch.is_empty() { Ok(()) } else { self.save(&copy, None, batch) }
    }

    /// Hides a received copy until its holder has confirmed or closed it.
    pub(crate) fn suspend(&self, key: &CopyKey) -> Result<()> {
        let _updating = lock(&self.updating);
        let Some(copy) = self.get(key)?.filter(|it| it.state == State::Ready) else { return Ok(()) };
        let trigger = &self.to_fetch[copy.set.usage as usize];
        self.save(&DeidentifiedCopy { confirmed: UnixMillis(0), ..copy }, None, Batch::new())?;
        trigger.fire();
        Ok(())
    }

    /// Deletes a received copy's images, and asks its holder until that sends them again or closes the copy.
    pub(super) fn fetch_again(&self, key: &CopyKey) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let Some(copy) = self.get(key)?.filter(|it| !it.is_closed()) else { return Ok(()) };
        deidentified::delete(self.holder.catalogue.view(), key, &BTreeSet::new(), &mut batch)?;
        let (since, run) = (self.holder.clock.now(), self.runtime.random());
        self.save(&DeidentifiedCopy { state: State::Arriving, since, run, ..copy }, None, batch)
    }

    pub(super) fn is_confirmed_within(&self, copy: &DeidentifiedCopy, ms: u64) -> bool {
        self.holder.clock.now().0.abs_diff(copy.confirmed.0) < ms && copy.restore >= self.store.last_rollback()
    }

    fn is_due(&self, copy: &DeidentifiedCopy) -> bool {
        let is_fresh = self.is_confirmed_within(copy, DAY_MS) && copy.restore == self.store.restored().map(|it| it.at);
        copy.state == State::Arriving || (copy.state == State::Ready && !copy.is_at_holder() && !is_fresh)
    }

    /// Each usage has its own worker, so that no learner waits for a research set. An unreachable holder holds up no other.
    pub(crate) async fn fetch_pending(&self, usage: Usage) -> Result<Round> {
        let mut queues = BTreeMap::<SiteId, Vec<CopyKey>>::new();
        for (holder, key) in
            self.select_open(|it| (it.set.usage == usage && self.is_due(&it)).then_some((it.holder, it.key)))?
        {
            queues.entry(holder).or_default().push(key);
        }
        let fetches = Vec::from_iter(queues.into_values().map(|keys| self.fetch_each(keys)));
        Ok(future::try_join_all(fetches).await?.into_iter().fold(Round::Done, Round::and))
    }

    async fn fetch_each(&self, mut keys: Vec<CopyKey>) -> Result<Round> {
        // So that the same failing copies do not always come first.
        let (start, mut failures) = (usize::from(u16::from_le_bytes(self.runtime.random())) % keys.len(), 0);
        keys.rotate_left(start);
        for key in keys {
            let Some(copy) = self.get(&key)?.filter(|it| failures < FAILURES_MAX && self.is_due(it)) else { continue };
            let fetched = self.fetch_with_counts(&copy).await;
            let _updating = lock(&self.updating);
            if self.is_current(&copy)? {
                let saved =
                    fetched.and_then(|(it, lacks)| self.save(&it, None, self.with_omissions(&it, lacks.as_ref())));
                failures += usize::from(retry_on_error(saved, "a de-identified copy's download")? == Round::Retry);
            }
        }
        Ok(if failures == 0 { Round::Done } else { Round::Retry })
    }

    /// A refusal closes the copy.
    async fn ask(&self, copy: &DeidentifiedCopy, wanted: Wanted) -> Result<Answer> {
        let question = Question { uid: Uid::parse(&copy.key.uid)?, set: copy.set, user: copy.user.clone(), wanted };
        let lane = (copy.key.site.clone(), copy.holder.clone(), COPY_QUESTION);
        match self.messages.ask::<Answer>(lane, question.to_bytes()).await.map_err(|_| CopyError::Undecided)? {
            Answer::Closed(cause) => self.close(&copy.key, cause).and(Err(CopyError::Refused.into())),
            answer => Ok(answer),
        }
    }

    async fn list(&self, copy: &DeidentifiedCopy) -> Result<(Vec<Listed>, u32)> {
        let mut all = Vec::new();
        loop {
            let answer = self.ask(copy, Wanted::List(all.len() as u32)).await?;
            let Answer::List { objects, left_out } = answer else { return Err(mismatch()) };
            let is_last = objects.len() < LISTED_MAX;
            all.extend(objects);
            if !(1..=STUDY_OBJECTS_MAX).contains(&all.len()) {
                return Err(mismatch());
            }
            if is_last {
                return Ok((all, left_out));
            }
        }
    }

    fn stored_hashes(&self, key: &CopyKey) -> Result<BTreeSet<[u8; 32]>> {
        Ok(deidentified::objects(self.holder.catalogue.view(), key, None, None)?.iter().map(|it| it.hash).collect())
    }

    /// Returns the copy's next record, and what it lacks if its holder can say so.
    async fn fetch_with_counts(&self, copy: &DeidentifiedCopy) -> Result<(DeidentifiedCopy, Option<Omissions>)> {
        let next = self.fetch(copy).await?;
        if copy.set.usage != Usage::Research || !self.holder.ledger.has_protocol_4()? {
            return Ok((next, None));
        }
        let Answer::Omitted { counts, same_person } = self.ask(copy, Wanted::Omitted).await? else {
            return Err(mismatch());
        };
        if same_person.as_ref().is_some_and(|it| it.len() > PSEUDONYM_BYTES_MAX) {
            return Err(mismatch());
        }
        let (is_counted, counts) = (counts.is_some(), counts.unwrap_or_default());
        Ok((next, Some(Omissions { counts, is_counted, same_person, ..Omissions::default() })))
    }

    /// Returns the copy's next record.
    async fn fetch(&self, copy: &DeidentifiedCopy) -> Result<DeidentifiedCopy> {
        let (confirmed, restore) = (self.holder.clock.now(), self.store.restored().map(|it| it.at));
        let (mut missing, left_out) = self.list(copy).await?;
        let (listed, here) = (BTreeSet::from_iter(missing.iter().map(|it| it.hash)), self.stored_hashes(&copy.key)?);
        let next = DeidentifiedCopy { confirmed, restore, left_out, ..copy.clone() };
        if copy.state == State::Ready {
            let recall = Some((confirmed, Cause::Corrected));
            return Ok(if listed == here { next } else { DeidentifiedCopy { state: State::Arriving, recall, ..next } });
        }
        self.keep_only(&copy.key, &listed)?;
        missing.retain(|it| !here.contains(&it.hash));
        for some in missing.chunks(OBJECTS_AT_ONCE) {
            let downloads = Vec::from_iter(some.iter().map(|it| self.download(copy, it)));
            future::join_all(downloads).await.into_iter().collect::<Result<()>>()?;
        }
        if self.stored_hashes(&copy.key)? != listed {
            return Err(mismatch());
        }
        let study = Some(deidentified::summary(self.holder.catalogue.view(), &copy.key, &copy.holder)?);
        Ok(DeidentifiedCopy { state: State::Ready, since: self.holder.clock.now(), study, ..next })
    }

    /// Waits until both nodes' links have room for it.
    async fn piece(&self, copy: &DeidentifiedCopy, object: &Listed, offset: u64) -> Result<Vec<u8>> {
        let size = PIECE_BYTES.min(object.size - offset) as usize;
        let mut unpaid = size;
        loop {
            let turn = self.receiving[copy.set.usage as usize].lock().await;
            if self.holder.authoriser.config.is_own(&copy.holder)
                || self.transfers.take_spare(Direction::Download, unpaid)
            {
                let wanted = Wanted::Piece { series: object.series.clone(), instance: object.instance.clone(), offset };
                match self.ask(copy, wanted).await? {
                    Answer::Piece(bytes) if bytes.len() == size => return Ok(bytes.into_vec()),
                    Answer::Busy => unpaid = 0,
                    _ => return Err(mismatch()),
                }
            }
            drop(turn);
            self.runtime.sleep(BUSY_PAUSE).await;
        }
    }

    async fn download(&self, copy: &DeidentifiedCopy, object: &Listed) -> Result<()> {
        let (mut incoming, mut hasher) = (self.pixels()?.receive(&copy.key)?, blake3::Hasher::new());
        for offset in (0..object.size.min(OBJECT_BYTES_MAX)).step_by(PIECE_BYTES as usize) {
            let bytes = self.piece(copy, object, offset).await?;
            hasher.update(&bytes);
            incoming = self.runtime.offload(move || incoming.write(&bytes).map(|()| incoming)).await?;
        }
        if hasher.finalize() != object.hash {
            return Err(mismatch());
        }
        Ok(self.runtime.offload(move || incoming.finish()).await?)
    }
}
