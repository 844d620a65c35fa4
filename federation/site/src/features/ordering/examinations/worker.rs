//! The only writer of the examinations' records and counts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future;

use super::Examinations;
use super::record::EXAMINATIONS;
use crate::Result;
use crate::catalogue;
use crate::catalogue::feed::{Change, Follower};
use crate::features::recognition::PROMPTS;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, retry_on_error};

/// So many rounds may follow each other at once. On average they are [`ROUND_PAUSE`] apart.
const BURST: u32 = 8;

impl Examinations {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let began = self.runtime.monotonic();
            for _ in 0..BURST {
                self.work_then_wait().await?;
            }
            let taken = Duration::from_millis(self.runtime.monotonic().since(began));
            if let Some(rest) = (BURST * ROUND_PAUSE).checked_sub(taken) {
                self.runtime.pace(rest).await;
            }
        }
    }

    async fn work_then_wait(self: &Arc<Self>) -> Result<()> {
        let grew = future::select(self.catalogue.feed.on_growth(), self.ledger.on_growth());
        match self.round().await.or_else(|error| retry_on_error(Err(error), "a check"))? {
            Round::Retry => self.runtime.sleep(RETRY_PAUSE_MAX).await,
            Round::Done if self.next_due_ms.load(Ordering::SeqCst) == u64::MAX => drop(grew.await),
            Round::Done => drop(future::select(grew, Box::pin(self.ledger.wait_for(|| self.due_by()))).await),
        }
        Ok(())
    }

    pub(crate) async fn round(self: &Arc<Self>) -> Result<Round> {
        let is_first = !self.progress().is_scanned;
        if is_first {
            self.offload(Self::queue_first_month).await?;
        }
        let follow = |change: Change| self.offload(move |this| this.on_change(&change));
        let followed = self.catalogue.feed.catch_up(Follower::Examinations, &*self.runtime, follow).await?;
        self.progress().is_scanned = true;
        self.offload(move |this| this.read_entries().and_then(|()| this.save_progress(is_first))).await?;
        Ok(followed.and(self.look_up_due().await?))
    }

    pub(super) async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let this = self.clone();
        self.runtime.offload(move || work(&this)).await
    }

    /// After an upgrade, the ledger has the whole month's studies, so the counts must have them too.
    fn queue_first_month(&self) -> Result<()> {
        let from = self.first_month()?.to_string();
        let studies = catalogue::studies_by_date(self.catalogue.view(), &from, "99991231", usize::MAX)?;
        self.catalogue.feed.remind(Follower::Examinations, studies.into_iter().map(|(_, uid)| Change::Study(uid)));
        // An earlier release still counts their prices as saved.
        let void = PROMPTS.select(&self.store, super::counts::has_lost_study)?;
        self.catalogue.feed.remind(Follower::Examinations, void.into_iter().map(|it| Change::Prompt(it.id)));
        Ok(())
    }

    fn on_change(&self, change: &Change) -> Result<()> {
        match change {
            Change::Study(uid) | Change::Assessed(uid) | Change::Tied(uid) => self.on_study_change(uid),
            Change::Prompt(id) => self.checks.book.get(id)?.map_or(Ok(()), |prompt| self.update_savings(&prompt)),
            Change::Patient(_) | Change::Left(_) => {
                let identities = &self.assessor.identities;
                let patients = BTreeSet::from_iter(identities.affected_by(change)?);
                for patient in &patients {
                    for uid in identities.studies_of(patient)?.into_iter().map(|it| it.description.study) {
                        if EXAMINATIONS.get(&self.store, &uid)?.is_some_and(|it| it.origin.is_some()) {
                            self.update_study(&uid, None)?;
                        }
                    }
                }
                self.update_savings_of(patients)
            }
        }
    }

    /// The savings of the study's patient follow, and so do those of the patient that it has left.
    fn on_study_change(&self, uid: &str) -> Result<()> {
        let identities = &self.assessor.identities;
        let mut patients = BTreeSet::from_iter(identities.affected_by(&Change::Study(uid.to_owned()))?);
        if let Some(origin) = EXAMINATIONS.get(&self.store, uid)?.and_then(|examination| examination.origin)
            && !patients.contains(&origin.patient)
        {
            patients.extend(identities.joined_by_rows(origin.patient)?);
        }
        self.update_study(uid, None)?;
        self.update_savings_of(patients)
    }
}
