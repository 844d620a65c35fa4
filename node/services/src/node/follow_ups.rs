//! A hospital's follow-ups.

use tessera_api::follow_ups::{
    FollowUp, FollowUpAction, FollowUpApi, FollowUpList, FollowUpSearch, FollowUpSettings, FollowUpStep,
};
use tessera_api::paging::{Page, Window};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_site::catalogue::summary;
use tessera_site::features::follow_ups::{List, Listed, Step};
use tessera_site::internal::follow_up_gists;
use tessera_site::{Caller, Site};

use super::Context;
use super::lists::{page, paging};
use crate::operations::details_shown;

/// It blocks.
fn row_of(site: &Site, caller: &Caller, listed: Listed) -> Result<FollowUp> {
    let gists = follow_up_gists(site, caller, &listed)?;
    let person = details_shown(&summary::demographics(&listed.study.description));
    let mut row = FollowUp::from(listed);
    row.person = Some(person);
    row.earlier = gists.earlier.map(Into::into);
    row.result = gists.result.map(Into::into);
    Ok(row)
}

impl FollowUpApi for Context {
    async fn search_follow_ups(&self, body: FollowUpSearch, window: Window) -> Result<Page<FollowUp>> {
        let list = match body.list {
            FollowUpList::Open => List::Open,
            FollowUpList::Undated => List::Undated,
            FollowUpList::Done => List::Done,
            FollowUpList::Closed => List::Closed,
        };
        let found = self.site().exchange.follow_ups.list(&self.caller, list, !body.all, paging(&window)?).await?;
        let node = self.node.clone();
        let caller = self.caller.clone();
        let word = move |listed| row_of(&node.site, &caller, listed);
        let rows = spawn_blocking(move || found.items.into_iter().map(word).collect::<Result<Vec<_>>>()).await??;
        Ok(page(rows, found.next))
    }

    async fn take_follow_up_step(&self, body: FollowUpStep) -> Result<()> {
        let FollowUpStep { study_uid, id, action, due, item, phone, reason, .. } = body;
        let step = match action {
            FollowUpAction::Plan => Step::Plan { due, item, phone },
            FollowUpAction::TakeOver => Step::TakeOver,
            FollowUpAction::Acknowledge => Step::Acknowledge,
            FollowUpAction::End => Step::End { reason: reason.unwrap_or_default() },
            FollowUpAction::Resume => Step::Resume,
        };
        let is_taken = self.site().exchange.follow_ups.take_step(&self.caller, &study_uid, &id, step).await?;
        if is_taken { Ok(()) } else { Err(Error::refused("the follow-up has changed or is gone; reload the list")) }
    }

    fn follow_up_settings(&self) -> Result<FollowUpSettings> {
        let (service, mut shown) = (&self.site().exchange.follow_ups, FollowUpSettings::default());
        let stored = service.settings(&self.caller.site)?;
        (shown.enabled, shown.sends_texts) = (stored.since.is_some(), stored.sends_texts);
        shown.has_gateway = service.has_gateway();
        Ok(shown)
    }

    async fn set_follow_up_settings(&self, body: FollowUpSettings) -> Result<()> {
        Ok(self.site().exchange.follow_ups.configure(&self.caller, body.enabled, body.sends_texts).await?)
    }
}
