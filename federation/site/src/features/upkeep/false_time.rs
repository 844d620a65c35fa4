//! Repairs a site after the ledger has returned from a false time, and lists the losses for its operator.
//!
//! Whatever opens access and was issued under the false time ends, because its expiry is false too. Grants and
//! contracts end by the ledger's rules; this ends the local records, once for each rewind.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::rewinds::{self, Rewind};
use tessera_consensus::{Epoch, SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use crate::catalogue::copies;
use crate::clock::Clock;
use crate::features::accounts::Tokens;
use crate::features::audit::LookupLog;
use crate::features::consent::Codes;
use crate::features::consultation::CaseBook;
use crate::features::emergencies::Cases;
use crate::features::encounter_book::EncounterBook;
use crate::features::film;
use crate::features::peer_review::Assignments;
use crate::features::registration::Registrations;
use crate::features::research::Research;
use crate::features::retention::{DELETION_PLANS, PlanState};
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::{KeyEvaluator, LookupBudget};
use crate::store::{Store, tables};
use crate::text::Message;
use crate::{DAY_MS, Result, message};

const RETRY_PAUSE: Duration = Duration::from_secs(30);
/// The repair waits until the machine's clock is this close to the certified time.
const AGREEMENT_MS: u64 = 60_000;
/// A node that learns of a rewind later than this, and finds nothing to list, does not warn.
const NEWS_MS: u64 = 30 * DAY_MS;
/// Consultations that are named one by one.
const CASES_MAX: usize = 200;

tables! {
    /// What the last false time has ended or deleted at this node.
    FALSE_TIME_LOSSES: Table<(), Losses> {
        number: 516, scope: Federation, key: Fixed(b"losses"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("the next list replaces it"),
    }
}

/// A loss with its remedy, and the site that it concerns if not the whole node.
pub type Loss = (Option<SiteId>, Message);

/// The order of fields is part of the disk format.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Losses {
    /// The epoch of the last rewind whose repair is complete.
    repaired: Epoch,
    pub is_dismissed: bool,
    pub lines: Vec<Loss>,
}

pub struct FalseTime {
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) budget: Arc<LookupBudget>,
    pub(crate) evaluator: Arc<KeyEvaluator>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) emergencies: Arc<Cases>,
    pub(crate) consultations: Arc<CaseBook>,
    pub(crate) reviews: Arc<Assignments>,
    pub(crate) research: Arc<Research>,
    pub(crate) codes: Arc<Codes>,
    pub(crate) tokens: Tokens,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) registrations: Arc<Registrations>,
}

impl FalseTime {
    /// `None` if this node has repaired no false time.
    pub fn losses(&self) -> Result<Option<Losses>> {
        FALSE_TIME_LOSSES.get(&self.store, &())
    }

    /// Ends the warning. The list stays.
    pub async fn dismiss(&self) -> Result<()> {
        let Some(losses) = self.losses()? else { return Ok(()) };
        self.store.durable(FALSE_TIME_LOSSES.write(&self.store, &(), &Losses { is_dismissed: true, ..losses })?).await
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let advanced = self.ledger.on_advance();
            if let Err(error) = self.repair_if_due().await {
                tracing::warn!(%error, "failed to repair what a false time has dated; will retry");
                self.clock.runtime.sleep(RETRY_PAUSE).await;
            }
            advanced.await;
        }
    }

    pub(crate) async fn repair_if_due(self: &Arc<Self>) -> Result<()> {
        let Some(rewind) = self.due()? else { return Ok(()) };
        if self.losses()?.is_some_and(|it| it.is_dismissed) {
            FALSE_TIME_LOSSES.remove(&self.store, &())?;
        }
        let (count, this) = (self.codes.end_falsely_dated().await?, self.clone());
        self.note_count(count, message!("{count} falsely dated consent codes were cancelled: issue new ones"))?;
        self.clock.runtime.offload(move || this.repair(&rewind)).await
    }

    fn due(&self) -> Result<Option<Rewind>> {
        let Some(last) = rewinds::all(self.ledger.state())?.pop() else { return Ok(None) };
        let agrees = |certified: UnixMillis| certified.0.abs_diff(self.clock.now().0) < AGREEMENT_MS;
        let is_due = self.losses()?.is_none_or(|it| it.repaired < last.epoch)
            && self.ledger.is_certified(last.entry)
            && self.ledger.certified_at().is_some_and(agrees);
        Ok(is_due.then_some(last))
    }

    /// Every step can be repeated after a crash.
    fn repair(&self, rewind: &Rewind) -> Result<()> {
        self.budget.restart_day();
        self.evaluator.restart_day()?;
        self.log.leave_false_day()?;
        self.end_access()?;
        self.changes.local_change();
        self.list_plans()?;
        self.list_consultations()?;
        let count = self.registrations.reopen_erased_early()?;
        self.note_count(
            count,
            message!(
                "the false time erased the ledger records of {count} studies: they are registered again \
                 automatically"
            ),
        )?;
        let lines = self.losses()?.unwrap_or_default().lines;
        let is_dismissed = lines.is_empty() && self.clock.now().since(rewind.right) > NEWS_MS;
        FALSE_TIME_LOSSES.write(&self.store, &(), &Losses { repaired: rewind.epoch, is_dismissed, lines }).map(drop)
    }

    fn end_access(&self) -> Result<()> {
        for token in self.tokens.end_falsely_dated()? {
            let text = message!("the falsely dated token {} was revoked: create it again", token.name);
            self.note((Some(token.site), text))?;
        }
        self.tokens.accounts.end_falsely_dated_exports(&self.clock)?;
        let count = self.encounters.end_falsely_dated()? + self.emergencies.end_falsely_dated()?;
        self.note_count(
            count,
            message!(
                "{count} falsely dated encounters and emergency accesses were closed: open those that are \
                 still needed"
            ),
        )?;
        let count = self.reviews.end_falsely_dated()?;
        self.note_count(count, message!("{count} falsely dated peer reviews have expired: draw them again"))?;
        let count = self.research.end_falsely_dated()?;
        self.note_count(count, message!("{count} falsely dated research projects have ended: apply for them again"))?;
        let count = self.end_copies()?;
        self.note_count(count, message!("{count} falsely dated working copies were closed: fetch them again"))?;
        let count = film::end_falsely_dated(&self.store, &self.clock)?;
        self.note_count(
            count,
            message!("{count} falsely dated cloud films and patient links were revoked: issue new ones"),
        )
    }

    /// Their authorisations would otherwise come into force on the false date.
    fn end_copies(&self) -> Result<usize> {
        let catalogue = &self.registrations.catalogue;
        let (_writing, mut batch, now_ms) = (catalogue.lock(), Batch::new(), self.clock.lower_bound().0);
        let mut ended = copies::all(catalogue.view())?;
        ended.retain(|copy| self.clock.is_future(UnixMillis(copy.fetched_ms())));
        for copy in &mut ended {
            for it in copy.authorisations.iter_mut().filter(|it| self.clock.is_future(UnixMillis(it.fetched_ms))) {
                (it.fetched_ms, it.expires_ms) = (now_ms, it.expires_ms.min(now_ms));
            }
            copy.evict_at_ms = copy.evict_at_ms.min(now_ms);
            copies::put(&mut batch, copy);
        }
        self.store.submit(batch).map(|_| ended.len())
    }

    fn list_plans(&self) -> Result<()> {
        for plan in DELETION_PLANS.select(&self.store, |it| self.clock.is_future(it.at))? {
            if plan.deleted > 0 || plan.state != PlanState::Cancelled {
                let (id, count) = (plan.id, plan.deleted);
                let text = message!(
                    "deletion plan {id} was made under the false time and has deleted {count} items: cancel it, \
                 and keep the earlier backups"
                );
                self.note((Some(plan.site), text))?;
            }
        }
        Ok(())
    }

    fn list_consultations(&self) -> Result<()> {
        let mut count = 0_usize;
        self.consultations.for_each(|case| {
            if !case.is_own() || !case.entries().any(|it| self.clock.is_future(it.at)) {
                return Ok(());
            }
            count += 1;
            let text = message!(
                "consultation {} changed under the false time: check its expert and deadline, and request it \
                 again if either is wrong (`tessera consult show {}`)",
                case.number(),
                case.id()
            );
            if count <= CASES_MAX { self.note((Some(case.state.owner().clone()), text)) } else { Ok(()) }
        })?;
        let more = count.saturating_sub(CASES_MAX);
        self.note_count(more, message!("{more} more consultations changed under the false time: check the worklist"))
    }

    fn note_count(&self, count: usize, text: Message) -> Result<()> {
        if count > 0 { self.note((None, text)) } else { Ok(()) }
    }

    fn note(&self, loss: Loss) -> Result<()> {
        let mut losses = self.losses()?.unwrap_or_default();
        if !losses.lines.contains(&loss) {
            losses.lines.push(loss);
            FALSE_TIME_LOSSES.write(&self.store, &(), &losses)?;
        }
        Ok(())
    }
}
