//! Finds the studies that have left the PACS, and withdraws them unless they are too many.
//!
//! Absence from a listing proves nothing, because answers are capped. A study is missing only if a query for its UID
//! succeeds without a match.

use tessera_clinical::Day;

use super::job::{Pass, RECENT_DAYS, Scope};
use super::session::Session;
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Presence, State};
use crate::catalogue::{self, CatalogueError};
use crate::{Caller, message};

/// A tenth of a PACS's studies are withdrawn in a day without an operator, within these bounds.
const DAILY_MIN: u64 = 3;
const DAILY_MAX: u64 = 50;
/// Other studies that are asked for, to tell a deletion from a PACS that finds nothing.
const CONTROLS_MAX: usize = 8;
const PAGE: usize = 256;
/// Recent studies that a poll covers. The others wait for a longer pass.
const RECENT_MAX: usize = 100_000;

impl Harvests {
    /// Asks for the next studies that a pass has not listed, and moves the cursor past them. Returns whether that was all.
    pub(super) async fn sweep(
        &self,
        pacs: &mut Session,
        pass: &Pass,
        cursor: &mut String,
    ) -> Result<bool, HarvestError> {
        let (catalogue, after, is_recent) = (self.catalogue.clone(), cursor.clone(), pass.scope == Scope::Recent);
        let days = [-RECENT_DAYS, 1].map(|days| Day::at(pass.started_ms, 0).plus(days).compact().to_string());
        let read = move || match is_recent {
            true => catalogue::studies_by_date(catalogue.view(), &days[0], &days[1], RECENT_MAX)
                .map(|all| all.into_iter().map(|(_, uid)| uid).collect()),
            false => declared::listed_after(catalogue.view(), &after, PAGE),
        };
        let uids: Vec<String> = self.runtime.offload(read).await?;
        for uid in &uids {
            let confirmed_ms = declared::sighting(self.catalogue.view(), uid)?.map_or(0, |it| it.confirmed_ms);
            if !(pass.started_ms..=self.now_ms()).contains(&confirmed_ms) && self.is_expected(&pacs.device, uid)? {
                self.reconcile_in_pass(pacs, uid).await?;
            }
        }
        if !is_recent && let Some(last) = uids.get(PAGE - 1) {
            cursor.clone_from(last);
            return Ok(false);
        }
        self.withdraw_few(pacs).await.map(|()| true)
    }

    fn is_expected(&self, device: &str, uid: &str) -> Result<bool, HarvestError> {
        Ok(self.followed(uid)?.is_some_and(|(_, entry)| entry.device == device)
            && declared::presence(self.catalogue.view(), uid)? == Presence::Present
            && !self.registrations.is_retracted(uid)?)
    }

    /// The missing studies, or none if they are too many to withdraw without an operator.
    fn few_missing(&self, device: &str) -> Result<Vec<String>, CatalogueError> {
        let view = self.catalogue.view();
        let (absences, counts) = (declared::absences(view, device)?, declared::counts(view, device)?);
        let allowed = (State::INDEXED.map(|it| counts.of(it)).iter().sum::<u64>() / 10).clamp(DAILY_MIN, DAILY_MAX);
        match absences.missing + absences.recently_deleted(self.now_ms()) <= allowed {
            true => declared::missing(view, device, DAILY_MAX as usize),
            false => Ok(Vec::new()),
        }
    }

    /// Withdraws the missing studies if they are few, the PACS finds others, and it still does not find them.
    pub(super) async fn withdraw_few(&self, pacs: &mut Session) -> Result<(), HarvestError> {
        let missing = self.few_missing(&pacs.device)?;
        let Some(first) = missing.first() else { return Ok(()) };
        if !self.finds_others(pacs, first).await?.unwrap_or(missing.len() == 1) {
            return Ok(());
        }
        for uid in &missing {
            let _reconciling = self.lock_study(uid).await;
            if pacs.study(uid).await?.is_some_and(|listed| listed.is_empty()) {
                self.settle(None, uid, Presence::Deleted).await?;
            }
        }
        Ok(self.store.sync().await?)
    }

    /// Whether the PACS has one of a few other studies. `None` if it is not known to have had any.
    async fn finds_others(&self, pacs: &mut Session, near: &str) -> Result<Option<bool>, HarvestError> {
        let (view, mut asked) = (self.catalogue.view(), 0);
        for uid in [declared::listed_after(view, near, PAGE)?, declared::listed_after(view, "", PAGE)?].concat() {
            if asked < CONTROLS_MAX && self.is_expected(&pacs.device, &uid)? {
                if pacs.study(&uid).await?.is_some_and(|listed| !listed.is_empty()) {
                    return Ok(Some(true));
                }
                asked += 1;
            }
        }
        Ok((asked > 0).then_some(false))
    }

    /// Carries out an operator's decision on all of a PACS's missing studies.
    pub(super) async fn settle_all(&self, caller: &Caller, device: &str, new: Presence) -> Result<(), HarvestError> {
        while let page = declared::missing(self.catalogue.view(), device, PAGE)?
            && !page.is_empty()
        {
            // Together, so that their audit records share a disk sync.
            futures::future::try_join_all(page.iter().map(|uid| self.settle(Some(caller), uid, new))).await?;
        }
        Ok(self.catalogue.reset_recent_deletions(device)?)
    }

    async fn settle(&self, by: Option<&Caller>, uid: &str, new: Presence) -> Result<(), HarvestError> {
        if declared::presence(self.catalogue.view(), uid)? != Presence::Missing {
            return Ok(());
        }
        let verb = if new == Presence::Deleted { "withdrawn" } else { "kept" };
        let batch = self.audited(by, uid, message!("{verb}: the PACS no longer has it"))?;
        self.catalogue.set_presence_with(batch, uid, new, self.now_ms())?;
        self.announce(by, uid).await
    }
}
