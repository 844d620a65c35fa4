//! Raises an alert on a case whose messages do not arrive, and clears it when they have.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_federation::ConsultationId;

use super::CaseExchange;
use crate::Result;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Entry, Event};
use crate::features::consultation::{Alert, Case, Notice, NoticeKind};
use crate::retry::{ROUND_PAUSE, run_checks};

impl Alert {
    /// Only delivery clears it; seeing it does not.
    pub(crate) const fn is_about_delivery(self) -> bool {
        matches!(self, Self::Undelivered | Self::CriticalUndelivered)
    }
}

impl Case {
    pub fn has_undelivered_finding(&self) -> bool {
        self.record.news.contains_key(&Alert::CriticalUndelivered)
    }

    /// A critical finding of this site that the owner has not confirmed, and that nobody has telephoned.
    fn unconfirmed_finding(&self) -> Option<&Entry> {
        self.record
            .pending
            .iter()
            .rfind(|entry| self.state.critical.iter().any(|it| it.id == entry.id && it.told.is_none()))
    }
}

impl CaseExchange {
    /// Whether a message about the case was rejected, or waits for a site that cannot be reached.
    pub fn is_undelivered(&self, case: &Case) -> Result<bool> {
        Ok(self.messages.undelivered()?.iter().any(|it| it.message.about == *case.id().as_bytes()))
    }

    pub(crate) async fn run_deliveries(self: Arc<Self>) -> Result<()> {
        let wake = |is_idle: bool| {
            [self.messages.on_attempt()].into_iter().chain((!is_idle).then(|| self.book.on_change())).collect()
        };
        let check = || async {
            self.runtime.pace(ROUND_PAUSE).await;
            self.check_deliveries()
        };
        run_checks(&*self.runtime, wake, check).await
    }

    /// Returns whether anything is undelivered.
    pub(crate) fn check_deliveries(&self) -> Result<bool> {
        let mut failed = BTreeMap::<_, bool>::new();
        for it in self.messages.undelivered()? {
            *failed.entry(ConsultationId::from_bytes(it.message.about)).or_default() |= it.raises_alert;
        }
        let alerting =
            self.book.in_progress().into_iter().filter(|it| it.record.news.keys().any(|it| it.is_about_delivery()));
        for id in alerting.map(|it| it.id()).chain(failed.keys().copied()) {
            self.update_alert(id, failed.get(&id).copied())?;
        }
        Ok(!failed.is_empty())
    }

    /// `failed` is `Some(false)` during a short outage, which only a critical finding cannot wait out.
    fn update_alert(&self, id: ConsultationId, failed: Option<bool>) -> Result<()> {
        let _updating = self.book.lock();
        let Some(case) = self.book.get(&id)? else { return Ok(()) };
        let is_local = |it: &&Entry| it.by.as_ref().is_some_and(|by| self.config.is_own(&by.site));
        let due = match (failed, case.unconfirmed_finding()) {
            (Some(_), Some(finding)) => {
                Some((Alert::CriticalUndelivered, NoticeKind::CriticalUndelivered, Some(finding)))
            }
            (Some(true), None) => {
                let last = case.entries().filter(is_local).filter(|it| !matches!(it.event, Event::Received(_))).last();
                Some((Alert::Undelivered, NoticeKind::Undelivered, last))
            }
            _ => None,
        };
        if case.record.news.keys().copied().find(|it| it.is_about_delivery()) == due.map(|it| it.0) {
            return Ok(());
        }
        let (mut change, at) = (Change::of(&case), self.clock.now());
        change.record.news.retain(|it, _| !it.is_about_delivery());
        change.record.news.extend(due.map(|it| (it.0, at)));
        if let Some((_, kind, Some(Entry { id: entry, by: Some(by), .. }))) = due {
            let notice = Notice { kind, at, case: id, entry: *entry, site: by.site.clone(), user: by.user.clone() };
            self.writer.notify(&mut change.batch, &notice);
        }
        self.writer.commit(change).map(drop)
    }
}
