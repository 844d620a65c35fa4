//! Carries out approved plans, and repeats the deletions that a restore has undone.
//!
//! An item's deletion, its audit record and the plan's progress are one write, so a plan resumes exactly after a crash.
//! The registrar then withdraws a study from the ledger, and the archive frees the bytes.

use std::sync::Arc;

use futures::future;
use tessera_storage::engine::Batch;

use super::holds::LEGAL_HOLDS;
use super::plans::DELETION_PLANS;
use super::survey::Verdict;
use super::{Item, Listed, Plan, PlanState, Retention};
use crate::catalogue::{self, evidence, removal};
use crate::features::audit::Action;
use crate::features::deletions::{DELETIONS, Deletion};
use crate::retry::{Round, run_rounds};
use crate::store::OwnStudy;
use crate::text::Message;
use crate::{Caller, Result, message};

impl Retention {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let plans = run_rounds(&*self.runtime, &self.ledger, &self.approved, || self.run_plans());
        let repeats = run_rounds(&*self.runtime, &self.ledger, &self.restored, || self.repeat_deletions());
        future::try_join4(plans, repeats, self.watch_replays(), self.run_forgetting()).await.map(drop)
    }

    async fn watch_replays(&self) -> Result<()> {
        let mut replayed = self.store.on_replay();
        loop {
            replayed.await;
            replayed = self.store.on_replay();
            self.restored.fire();
        }
    }

    pub(crate) async fn run_plans(self: &Arc<Self>) -> Result<Round> {
        for plan in DELETION_PLANS.select(&self.store, |it| it.state == PlanState::Deleting)? {
            if self.require_all_holds().is_err() {
                return Ok(Round::Retry);
            }
            let listed = self.listed(&plan)?;
            let caller = Caller {
                user: plan.approvers.last().cloned().unwrap_or_default(),
                ..Caller::anonymous(plan.site.clone())
            };
            while self.step(&caller, &plan.id, &listed).await? {}
        }
        Ok(Round::Done)
    }

    /// Deletes or spares a plan's next item, and returns whether to go on.
    async fn step(self: &Arc<Self>, caller: &Caller, id: &str, all: &[Listed]) -> Result<bool> {
        let _changing = self.changing.lock().await;
        let plan = self.plan(caller, id)?;
        let save = |plan: Plan| DELETION_PLANS.write(&self.store, id, &plan);
        let listed = match all.get((plan.deleted + plan.spared) as usize) {
            _ if plan.state != PlanState::Deleting => return Ok(false),
            None => return save(Plan { state: PlanState::Done, ..plan }).map(|_| false),
            Some(listed) => listed,
        };
        let approved = plan.clone();
        let item = listed.clone();
        if let Some(changed_ms) = self.offload(move |this| this.recheck(&approved, &item)).await? {
            let what = match &listed.item {
                Item::Evidence(uid, _) => message!("evidence copy of {uid}"),
                Item::Case(id) => message!("consultation {id}"),
                Item::Study(uid) => message!("study {uid}"),
                Item::Referral(id) => message!("referral {id}"),
            };
            let detail = message!(
                "{what} by plan {id}, approved by {}",
                Message::join(plan.approvers.iter().map(Message::verbatim), " and ")
            );
            let (deletion, mut batch) =
                (Deletion { item: listed.item.clone(), plan: id.to_owned(), changed_ms }, Batch::new());
            self.audit.stage(&mut batch, caller, Action::Deleted, &listed.about(), &detail)?;
            DELETIONS.put(&self.store, &mut batch, &listed.item, &deletion);
            DELETION_PLANS.put(&self.store, &mut batch, id, &Plan { deleted: plan.deleted + 1, ..plan.clone() });
            if self.offload(move |this| this.delete(&deletion, batch)).await? {
                return self.audit.durable(self.store.submit(Batch::new())?).await.map(|()| true);
            }
        }
        save(Plan { spared: plan.spared + 1, ..plan }).map(|_| true)
    }

    /// When an item last changed, if it is still due and is what the approvers saw.
    fn recheck(&self, plan: &Plan, listed: &Listed) -> Result<Option<u64>> {
        self.require_all_holds()?;
        let (changed_ms, holds) = (self.changed_ms(&listed.item)?, LEGAL_HOLDS.all(&self.store)?);
        let verdict = self.judge(&holds, (&plan.site, plan.years), listed.item.clone())?;
        let is_same =
            matches!(verdict, Verdict::Due(now) if now.patients == listed.patients && now.bytes == listed.bytes);
        // A case that stays needs its images.
        let has_case = matches!(&listed.item, Item::Study(uid) if !self.cases.with_study(uid)?.is_empty());
        Ok(changed_ms.filter(|_| is_same && !has_case))
    }

    /// `None` if the item is not here.
    fn changed_ms(&self, item: &Item) -> Result<Option<u64>> {
        let view = self.catalogue.view();
        Ok(match item {
            Item::Evidence(study, copy) => {
                evidence::objects(view, study, copy)?.iter().map(|it| it.receipt.received_ms).max()
            }
            Item::Case(id) => self.cases.get(id)?.map(|it| it.last_step_ms()),
            Item::Referral(id) => self.cases.referral(id)?.map(|it| it.changed().0),
            Item::Study(uid) if removal::is_emptied(view, uid)? => None,
            Item::Study(uid) => catalogue::study(view, uid)?.map(|it| it.last_received_ms),
        })
    }

    fn is_outstanding(&self, deletion: &Deletion) -> Result<bool> {
        Ok(self.changed_ms(&deletion.item)?.is_some_and(|ms| ms <= deletion.changed_ms))
    }

    /// Deletes an item in one write with `batch`, unless it has changed. Returns whether it did.
    fn delete(&self, deletion: &Deletion, mut batch: Batch) -> Result<bool> {
        if let Item::Case(id) = &deletion.item {
            return self.cases.delete(id, deletion.changed_ms, batch);
        }
        if let Item::Referral(id) = &deletion.item {
            return self.referrals.delete(id, deletion.changed_ms, batch);
        }
        let (_writing, view) = (self.catalogue.lock(), self.catalogue.view());
        if !self.is_outstanding(deletion)? {
            return Ok(false);
        }
        if let Item::Evidence(study, copy) = &deletion.item {
            evidence::delete(view, study, copy, &mut batch)?;
        } else if let Item::Study(uid) = &deletion.item
            && let Some(study) = catalogue::study(view, uid)?
        {
            self.store.delete_owned(&mut batch, &OwnStudy(uid.clone()))?;
            removal::delete(view, study, &mut batch)?;
        }
        self.store.submit(batch).map(|_| true)
    }

    pub(super) fn is_deleted_by(&self, plan: &Plan, item: &Item) -> Result<bool> {
        Ok(DELETIONS.get(&self.store, item)?.is_some_and(|it| it.plan == plan.id))
    }

    fn outstanding(&self) -> Result<Vec<Deletion>> {
        let if_outstanding = |it: Deletion| Ok(self.is_outstanding(&it)?.then_some(it));
        DELETIONS.scan(&self.store).filter_map(|it| it.and_then(if_outstanding).transpose()).collect()
    }

    /// Deletes again what a backup has brought back, unless a hold covers it now.
    pub(crate) async fn repeat_deletions(self: &Arc<Self>) -> Result<Round> {
        let mut outstanding = self.offload(Self::outstanding).await?;
        if outstanding.is_empty() {
            return Ok(Round::Done);
        }
        if self.require_all_holds().is_err() {
            return Ok(Round::Retry);
        }
        outstanding.sort_by(|one, other| one.item.cmp(&other.item));
        for deletion in outstanding {
            let _changing = self.changing.lock().await;
            self.offload(move |this| this.delete_unless_held(&deletion)).await?;
        }
        Ok(Round::Done)
    }

    fn delete_unless_held(&self, deletion: &Deletion) -> Result<()> {
        let ties = self.ties(&deletion.item)?.unwrap_or_default();
        if self.covering(&LEGAL_HOLDS.all(&self.store)?, &ties)?.is_none() && self.delete(deletion, Batch::new())? {
            tracing::info!(plan = deletion.plan, "deleted again what a restore had brought back");
        }
        Ok(())
    }
}
