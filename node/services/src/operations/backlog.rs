//! The backlog's allowance, and its progress in `tessera status`.

use std::num::NonZeroU32;

use tessera_api::Result;
use tessera_api::backlog::{BacklogAllowance, BacklogApi, BacklogProgress};
use tessera_api::policy::PolicyOutcome;
use tessera_clinical::Day;
use tessera_site::message;

use super::policy::outcome;
use super::{InvalidField, Operations};

impl BacklogApi for Operations {
    async fn allow_backlog(&self, body: BacklogAllowance) -> Result<PolicyOutcome> {
        let none = || InvalidField::new("studies", "the backlog must have at least one study");
        let studies = NonZeroU32::new(body.studies).ok_or_else(none)?;
        let change = self.site.access.policies.allow_backlog(&self.caller(), body.node.trim(), studies).await;
        Ok(outcome(&self.answer(change)?))
    }
}

impl Operations {
    pub(crate) fn backlog_progress(&self) -> anyhow::Result<Option<BacklogProgress>> {
        let Some(it) = self.site.registration.registrar.backlog()? else { return Ok(None) };
        let end = Day::at(it.expected_end.0, self.site.orders.utc_offset_hours().unwrap_or(0));
        let mut shown = BacklogProgress::default();
        (shown.waiting, shown.registered, shown.listing) = (it.waiting, it.registered, it.is_listing);
        (shown.complete_from, shown.expected_end) = (it.complete_from.map(|day| day.to_string()), end.to_string());
        shown.lines.push(message!("{} earlier studies are registered, and {} are waiting", it.registered, it.waiting));
        shown.lines.extend(it.complete_from.map(|day| message!("studies from {day} on are complete")));
        shown.lines.push(match it.is_listing {
            true => message!("the PACS is still being listed; the studies found so far are expected by {end}"),
            false => message!("with the present budgets, the rest is expected by {end}"),
        });
        Ok(Some(shown))
    }
}
