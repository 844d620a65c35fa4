//! Deletion plans: the stored preview, and its two approvals.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::{INPATIENT_YEARS, Item, Listed, OUTPATIENT_YEARS, Retention, RetentionError, YEARS_MAX};
use crate::catalogue::quarantine::Justification;
use crate::features::audit::{Action, Concerning};
use crate::features::deletions::DELETIONS;
use crate::store::moving::moves;
use crate::store::tables;
use crate::text::wording;
use crate::{Caller, DAY_MS, Result, message};

tables! {
    /// Deletion plan: itself, with its approvals and progress.
    pub(crate) DELETION_PLANS: Table<str, Plan> {
        number: Prefix::DeletionPlans, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("the plan lapses without two approvals"),
    }
    /// Deletion plan: what it lists, and whose that is.
    PLANNED_ITEMS: Table<str, Vec<Listed>> {
        number: Prefix::PlannedItems, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("the plan lapses without two approvals"),
    }
}

moves! {
    find [DELETIONS] |packer, site: &SiteId| {
        packer.each(&DELETIONS, |packer, it| {
            if DELETION_PLANS.get(packer.store, &it.plan)?.is_none_or(|plan| plan.site != *site) {
                return Ok(());
            }
            if let Item::Study(uid) = &it.item
                && crate::catalogue::study(&**packer.store.engine(), uid)?.is_none()
            {
                packer.study(uid)?;
            }
            packer.copy(&DELETIONS, &it.item)
        })?;
    }
}

const APPROVALS: usize = 2;
const APPROVED_WITHIN_MS: u64 = 7 * DAY_MS;

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PlanState {
    Preview,
    Deleting,
    Done,
    Cancelled,
}

/// The order of fields is part of the disk format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    pub id: String,
    pub site: SiteId,
    pub years: u16,
    pub justification: Justification,
    pub at: UnixMillis,
    pub state: PlanState,
    pub approvers: Vec<String>,
    pub items: u32,
    pub bytes: u64,
    /// Items whose period has ended, and that are left out.
    pub held: u32,
    pub in_use: u32,
    /// The plan is full, so more may be due.
    pub has_more: bool,
    pub deleted: u32,
    /// Listed items that had changed or were held when their turn came.
    pub spared: u32,
}

impl Listed {
    pub(super) fn about(&self) -> Concerning {
        Concerning::Identifiers(self.patients.iter().cloned().collect())
    }
}

impl Retention {
    /// Stores a plan of what the caller's site could delete `years` after each patient's last visit. Deletes nothing.
    pub async fn preview(self: &Arc<Self>, caller: &Caller, years: Option<u16>, reason: &str) -> Result<Plan> {
        let (justification, years) = (Justification::new(&caller.user, reason)?, years.unwrap_or(INPATIENT_YEARS));
        if !(OUTPATIENT_YEARS..=YEARS_MAX).contains(&years) {
            return Err(RetentionError::InvalidPeriod.into());
        }
        self.require_all_holds()?;
        let (id, site, at) = (self.new_id(), self.audit.config.site_of(caller)?.clone(), self.clock.now());
        let (approvers, items, bytes, held, in_use, has_more, deleted, spared) = Default::default();
        let state = PlanState::Preview;
        let mut plan = Plan {
            id,
            site,
            years,
            justification,
            at,
            state,
            approvers,
            items,
            bytes,
            held,
            in_use,
            has_more,
            deleted,
            spared,
        };
        let (listed, plan) = self.offload(move |this| this.select(&mut plan).map(|listed| (listed, plan))).await?;
        let (_changing, mut batch) = (self.changing.lock().await, Batch::new());
        for old in DELETION_PLANS.all(&self.store)?.iter().filter(|it| self.has_lapsed(it)) {
            DELETION_PLANS.delete(&self.store, &mut batch, &old.id);
            PLANNED_ITEMS.delete(&self.store, &mut batch, &old.id);
        }
        PLANNED_ITEMS.put(&self.store, &mut batch, &plan.id, &listed);
        self.save(caller, "previewed", plan, batch).await
    }

    fn has_lapsed(&self, plan: &Plan) -> bool {
        plan.approvers.len() < APPROVALS && self.clock.now().0.abs_diff(plan.at.0) > APPROVED_WITHIN_MS
    }

    async fn save(&self, caller: &Caller, verb: &str, plan: Plan, mut batch: Batch) -> Result<Plan> {
        let detail = message!(
            "{} {}: {} items after {} years: {}",
            wording(verb),
            plan.id,
            plan.items,
            plan.years,
            plan.justification.reason
        );
        self.audit.stage(&mut batch, caller, Action::DeletionPlan, &Concerning::Nobody, &detail)?;
        DELETION_PLANS.put(&self.store, &mut batch, &plan.id, &plan);
        self.audit.durable(self.store.submit(batch)?).await.map(|()| plan)
    }

    /// Newest first.
    pub fn plans(&self, caller: &Caller) -> Result<Vec<Plan>> {
        let mut all =
            DELETION_PLANS.select(&self.store, |it| caller.may_see(it.site.as_str()) && !self.has_lapsed(it))?;
        all.sort_by_key(|it| std::cmp::Reverse(it.at));
        Ok(all)
    }

    pub(super) fn plan(&self, caller: &Caller, id: &str) -> Result<Plan> {
        let plan = DELETION_PLANS.get(&self.store, id.trim())?;
        Ok(plan.filter(|it| caller.may_see(it.site.as_str())).ok_or(RetentionError::NotFound("deletion plan"))?)
    }

    pub(super) fn listed(&self, plan: &Plan) -> Result<Vec<Listed>> {
        Ok(PLANNED_ITEMS.get(&self.store, &plan.id)?.unwrap_or_default())
    }

    /// What a plan lists, each with whether the plan has deleted it.
    pub async fn items(&self, caller: &Caller, id: &str) -> Result<Vec<(Listed, bool)>> {
        let plan = self.plan(caller, id)?;
        let listed = self.listed(&plan)?;
        self.audit.record_listed(caller, "deletion plan", listed.iter().map(Listed::about).collect()).await?;
        listed.into_iter().map(|it| self.is_deleted_by(&plan, &it.item).map(|is_deleted| (it, is_deleted))).collect()
    }

    /// The second approval starts the deletion. An operator's name is only a claim, so both people must have signed in.
    pub async fn approve(&self, caller: &Caller, id: &str) -> Result<Plan> {
        let _changing = self.changing.lock().await;
        let mut plan = self.plan(caller, id)?;
        let account = self.accounts.enabled(&caller.user)?.filter(|it| caller.is_confined && it.site == plan.site);
        let account =
            account.filter(|it| [Role::Administrator, Role::LegalOfficer].iter().any(|role| it.roles.contains(role)));
        let name = account.ok_or(RetentionError::SignInRequired)?.name;
        self.require_all_holds()?;
        if plan.state != PlanState::Preview || self.has_lapsed(&plan) {
            return Err(RetentionError::PlanClosed.into());
        }
        if plan.approvers.contains(&name) {
            return Err(RetentionError::SamePerson.into());
        }
        plan.approvers.push(name);
        if plan.approvers.len() == APPROVALS {
            plan.state = PlanState::Deleting;
        }
        self.save(caller, "approved", plan, Batch::new()).await.inspect(|_| self.approved.fire())
    }

    /// Stops a plan. What it has deleted stays deleted.
    pub async fn cancel(&self, caller: &Caller, id: &str) -> Result<Plan> {
        let _changing = self.changing.lock().await;
        match self.plan(caller, id)? {
            plan if matches!(plan.state, PlanState::Done | PlanState::Cancelled) => Ok(plan),
            plan => self.save(caller, "cancelled", Plan { state: PlanState::Cancelled, ..plan }, Batch::new()).await,
        }
    }
}
