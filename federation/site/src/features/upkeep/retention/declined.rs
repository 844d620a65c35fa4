//! Forgets the patients of the cases and referrals that this node's sites declined or lost. They are no records of these
//! hospitals, so no retention period applies. A legal hold does.

use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::Retention;
use super::holds::LEGAL_HOLDS;
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::Case;
use crate::features::consultation::referrals::Side;
use crate::features::consultation::referrals::wire::Referral;
use crate::retry::retry_on_error;
use crate::store::tables;
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, message};

/// Until then, a restored requester can get the record back from here.
const KEPT_MS: u64 = 30 * DAY_MS;
const START_PAUSE: Duration = Duration::from_secs(3_600);

tables! {
    /// Cases and referrals that were declined before this time are kept, because an earlier release stored them.
    FORGETTING_SINCE: Table<(), u64> {
        number: 751, scope: Node, key: Fixed(b"since"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Retention {
    pub(super) async fn run_forgetting(self: &Arc<Self>) -> Result<()> {
        self.runtime.sleep(START_PAUSE).await;
        self.ledger.caught_up().await;
        loop {
            retry_on_error(self.forget_declined().await, "retention")?;
            self.runtime.sleep(Duration::from_millis(DAY_MS)).await;
        }
    }

    pub(crate) async fn forget_declined(self: &Arc<Self>) -> Result<()> {
        let Some(first) = FORGETTING_SINCE.get(&self.store, &())? else {
            return self.store.durable(FORGETTING_SINCE.write(&self.store, &(), &self.clock.lower_bound().0)?).await;
        };
        for id in self.offload(move |this| this.declined(first)).await? {
            let _changing = self.changing.lock().await;
            self.offload(move |this| this.forget_unless_held(&id, first)).await?;
        }
        Ok(())
    }

    fn is_to_forget(&self, declined: UnixMillis, first: u64) -> bool {
        declined.0 >= first && self.clock.lower_bound().since(declined) >= KEPT_MS
    }

    fn is_needless_case(&self, case: &Case, first: u64) -> bool {
        let from = case.needless_from(|it| self.audit.config.is_own(&it.site));
        !case.is_own() && from.is_some_and(|at| self.is_to_forget(at, first))
    }

    fn is_needless_referral(&self, it: &Referral, first: u64) -> bool {
        it.ended_unaccepted()
            && !it.is_concealed()
            && !self.audit.config.is_own(it.site(Side::Sender))
            && self.is_to_forget(it.changed(), first)
    }

    fn declined(&self, first: u64) -> Result<Vec<ConsultationId>> {
        let sites = self.audit.config.site_ids();
        let mut ids = Vec::new();
        for case in self.cases.needless_to(&sites)? {
            let case = case?;
            if self.is_needless_case(&case, first) {
                ids.push(case.id());
            }
        }
        for referral in self.cases.unaccepted_referrals(&sites)? {
            let referral = referral?;
            if self.is_needless_referral(&referral, first) {
                ids.push(referral.id());
            }
        }
        Ok(ids)
    }

    fn forget_unless_held(&self, id: &ConsultationId, first: u64) -> Result<()> {
        self.require_all_holds()?;
        if let Some(case) = self.cases.get(id)?.filter(|it| self.is_needless_case(it, first))
            && let Some(site) = self.sites_of(&case).pop_first()
            && !self.may_hold(&case)?
        {
            self.cases.forget(&case, self.audited(site, &message!("consultation {id}"))?)?;
        }
        if let Some(it) = self.cases.referral(id)?.filter(|it| self.is_needless_referral(it, first))
            && self.covering(&LEGAL_HOLDS.all(&self.store)?, &self.ties_of_referral(&it))?.is_none()
        {
            self.referrals.forget(&it, self.audited(it.site(Side::Receiver).clone(), &message!("referral {id}"))?)?;
        }
        Ok(())
    }

    /// A batch with a deletion's audit record, which names no patient.
    fn audited(&self, site: SiteId, what: &Message) -> Result<Batch> {
        let (mut batch, nobody) = (Batch::new(), Concerning::Identifiers(Vec::new()));
        self.audit.stage(&mut batch, &Caller::anonymous(site), Action::Deleted, &nobody, what)?;
        Ok(batch)
    }
}
