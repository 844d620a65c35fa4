//! Closes the copies whose grounds are gone, and tells their recipients.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::policy_site;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::{Uid, UserAssertion};
use tessera_storage::engine::Batch;

use super::making::short_hash;
use super::omissions::COPY_OMISSIONS;
use super::wire::{COPY_CLOSED, Closure};
use super::{Cause, Copies, CopyKey, DEIDENTIFIED_ORIGINS, DeidentifiedCopy, Origin, State, Usage};
use crate::catalogue::StudyRecord;
use crate::catalogue::copies::Closed;
use crate::catalogue::feed::{Change, Follower};
use crate::features::disclosure::Grounds;
use crate::features::messages::MessageHandler;
use crate::features::validity::Viewer;
use crate::retry::{retry_on_error, run_checks};
use crate::{Result, lock};

impl Copies {
    /// Closes a copy and deletes its images. At the holder, this also closes it at every recipient.
    pub fn close(&self, key: &CopyKey, cause: Cause) -> Result<()> {
        self.close_with(key, cause, Batch::new())
    }

    /// Closes a copy in one write with `batch`, which is also submitted if the copy is closed already.
    pub(crate) fn close_with(&self, key: &CopyKey, cause: Cause, mut batch: Batch) -> Result<()> {
        let _updating = lock(&self.updating);
        let Some(copy) = self.get(key)?.filter(|it| !it.is_closed()) else {
            return if batch.is_empty() { Ok(()) } else { self.store.submit(batch).map(drop) };
        };
        let recipients = self.origin(key)?.map(|it| it.recipients).unwrap_or_default();
        let was_delivered = (copy.set.usage == Usage::Research && !recipients.is_empty())
            || (copy.study.is_some() && !copy.is_at_holder());
        for site in recipients {
            self.tell(&mut batch, &copy, site, cause)?;
        }
        let since = self.holder.clock.now();
        let recall = was_delivered.then_some((since, cause)).or(copy.recall);
        // Also if the holder says that it is empty now: these counts are of the copy that had images.
        COPY_OMISSIONS.delete(&self.store, &mut batch, key);
        self.save(&DeidentifiedCopy { state: State::Closed(cause), since, recall, ..copy }, None, batch)
    }

    /// Closes the holder's copy at one recipient only.
    pub fn recall(&self, key: &CopyKey, recipient: &SiteId, cause: Cause) -> Result<()> {
        let (_updating, mut batch) = (lock(&self.updating), Batch::new());
        let Some((copy, mut origin)) = self.get(key)?.zip(self.origin(key)?) else { return Ok(()) };
        let Some(site) = origin.recipients.take(recipient) else { return Ok(()) };
        self.tell(&mut batch, &copy, site, cause)?;
        self.save(&copy, Some(&origin), batch)
    }

    pub(super) fn tell(&self, batch: &mut Batch, copy: &DeidentifiedCopy, to: SiteId, cause: Cause) -> Result<()> {
        lock(&self.allowed).remove(&CopyKey::new(&copy.key.uid, &to));
        if to == copy.holder {
            return Ok(());
        }
        let closure = Closure { uid: Uid::parse(&copy.key.uid)?, cause };
        self.messages.put(batch, (copy.holder.clone(), to, COPY_CLOSED), copy.set.id, &closure)
    }

    /// The original, unless it has changed in a way that closes the copy. It reads no consents.
    pub(super) fn intact_source(&self, copy: &DeidentifiedCopy, origin: &Origin) -> Result<Result<StudyRecord, Cause>> {
        let Some(study) = self.source(&origin.source)? else { return Ok(Err(Cause::Withdrawn)) };
        if let Some(why) = self.holder.validity.check(Viewer::Node, &origin.grounds)? {
            return Ok(Err(why.into()));
        }
        if self.is_recalled_by_advisory(copy)? {
            return Ok(Err(Cause::Corrected));
        }
        // A second doctor checks a teaching case's images, also after a restore.
        if self.lacks_release(origin)? || (copy.set.usage == Usage::Research && self.has_outdated_masks(origin)?) {
            return Ok(Err(Cause::Corrected));
        }
        let compared: [u8; 32] = blake3::hash(&encode(&study)).into();
        if origin.images.is_empty() || origin.compared == compared {
            return Ok(Ok(study));
        }
        let present: BTreeSet<_> = self.images_of(&origin.source)?.iter().map(short_hash).collect();
        // Research gets the study again with its later images. A teaching case stays as it was checked.
        if !origin.images.is_subset(&present) || (copy.set.usage == Usage::Research && present != origin.images) {
            return Ok(Err(if present.is_empty() { Cause::Withdrawn } else { Cause::Corrected }));
        }
        let _updating = lock(&self.updating);
        if let Some(stored) = self.origin(&copy.key)?.filter(|it| it.images == origin.images) {
            DEIDENTIFIED_ORIGINS.write(&self.store, &copy.key, &Origin { compared, ..stored })?;
        }
        Ok(Ok(study))
    }

    /// The holder's decision for one user.
    pub(super) async fn decide(
        &self,
        copy: &DeidentifiedCopy,
        origin: &Origin,
        user: &UserAssertion,
    ) -> Result<Result<Grounds, Cause>> {
        let study = match self.intact_source(copy, origin)? {
            Ok(study) => study,
            Err(cause) => return Ok(Err(cause)),
        };
        Ok(self.holder.authoriser.secondary_use(&study, user, copy.set.usage).await?.ok_or(Cause::NotPermitted))
    }

    pub(super) async fn run_closing(&self) -> Result<()> {
        let (changes, catalogue) = (&self.holder.validity.changes, &self.holder.catalogue);
        let wake = |is_idle: bool| match is_idle {
            true => vec![self.on_change(), self.store.on_replay()],
            false => vec![changes.on_change()],
        };
        let studies = catalogue.feed.follow(Follower::DeidentifiedCopies, &*self.runtime, |it| self.check_study(it));
        futures::future::try_join(studies, run_checks(&*self.runtime, wake, || self.check_all())).await.map(drop)
    }

    pub(crate) async fn check_study(&self, change: Change) -> Result<()> {
        let Change::Study(uid) = change else { return Ok(()) };
        for origin in DEIDENTIFIED_ORIGINS.ordered(&self.store, &super::BY_SOURCE, vec![uid.into()], None)? {
            // A copy and its origin have the same name.
            for copy in super::DEIDENTIFIED_COPIES.by_name_hash(&self.store, origin?.0.tiebreak())? {
                let checked = self.check(&copy.key).await;
                // Such a site's copies stay undecided until it moves, which must not hold up the other sites'.
                if !self.store.has_outgrown_cloud(&self.holder.ledger, &copy.holder)? {
                    checked?;
                }
            }
        }
        Ok(())
    }

    /// Returns whether this node holds any open copy.
    pub(crate) async fn check_all(&self) -> Result<bool> {
        self.recall_lost()?;
        let open = self.select_open(|it| it.is_at_holder().then_some(it.key))?;
        for key in &open {
            retry_on_error(self.check(key).await, "a de-identified copy's check")?;
            // Lets other tasks run.
            self.runtime.offload(|| ()).await;
        }
        Ok(!open.is_empty())
    }

    /// A teaching case cannot be made again, so its holder keeps it, unreadable, while the patient is in doubt.
    pub(super) fn outlasts_doubt(&self, copy: &DeidentifiedCopy, origin: &Origin) -> Result<bool> {
        Ok(copy.set.usage == Usage::Teaching
            && matches!(self.holder.validity.check(Viewer::Node, &origin.grounds)?, Some(Closed::InDoubt)))
    }

    async fn check(&self, key: &CopyKey) -> Result<()> {
        self.follow_approvals(key)?;
        let Some((copy, origin)) = self.get(key)?.zip(self.origin(key)?) else { return Ok(()) };
        let was_in_doubt = self.outlasts_doubt(&copy, &origin)?;
        if let Err(cause) = self.decide(&copy, &origin, &copy.user).await? {
            if was_in_doubt || self.outlasts_doubt(&copy, &origin)? {
                return origin.recipients.iter().try_for_each(|site| self.recall(key, site, Cause::Corrected));
            }
            return self.close(key, cause);
        }
        for site in &origin.recipients {
            let user = UserAssertion::new(policy_site(site), copy.user.user().clone(), copy.user.role(), None);
            if user.site() != copy.user.site()
                && let Ok(Err(cause)) = self.decide(&copy, &origin, &user).await
            {
                self.recall(key, site, cause)?;
            }
        }
        self.update_manifest(key)
    }
}

impl MessageHandler for Copies {
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool> {
        let Ok(Closure { uid, cause }) = Closure::from_bytes(&message.body) else { return Ok(false) };
        let key = CopyKey::new(uid.as_str(), &message.to);
        match self.get(&key)?.filter(|it| it.holder == message.from) {
            // It may be only a doubt, which the learners' reports must outlast.
            Some(it) if it.set.usage == Usage::Teaching && cause == Cause::Corrected => self.fetch_again(&key)?,
            Some(_) => self.close(&key, cause)?,
            None => {}
        }
        self.store.submit(batch).map(|_| true)
    }
}
