//! The transfers that are running, and how a reader joins one.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Mutex;
use std::time::Duration;

use event_listener::Event;
use futures::{FutureExt, future};
use tessera_policy::Purpose;

use super::{Retrieval, WorkingCopies};
use crate::catalogue::StudyGuard;
use crate::catalogue::copies::{self, CopyId};
use crate::features::provenance::DisclosureError;
use crate::{Caller, Result, lock};

/// How long a step that needs the complete study waits for the end of its transfer.
const COMPLETION_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct RunningTransfer {
    pub copy: CopyId,
    /// The holder has allowed it, and the copy is authorised.
    pub is_open: bool,
    is_reports_only: bool,
}

/// By Study Instance UID. Only the holder of a study's lock lists a transfer.
#[derive(Default)]
pub(crate) struct RunningTransfers {
    by_study: Mutex<BTreeMap<String, RunningTransfer>>,
    changed: Event,
}

/// Lists a transfer until it is dropped.
pub(super) struct Listed<'a> {
    transfers: &'a RunningTransfers,
    study: &'a str,
}

impl RunningTransfers {
    /// The transfer of a study's images.
    pub(super) fn of(&self, study: &str) -> Option<RunningTransfer> {
        lock(&self.by_study).get(study).filter(|it| !it.is_reports_only).cloned()
    }

    pub(super) fn list<'a>(&'a self, study: &'a str, copy: CopyId, is_reports_only: bool) -> Listed<'a> {
        lock(&self.by_study).insert(study.to_owned(), RunningTransfer { copy, is_open: false, is_reports_only });
        self.changed.notify(usize::MAX);
        Listed { transfers: self, study }
    }

    /// Announces that a user may now view the study's incomplete copy.
    pub(super) fn opened(&self, study: &str) {
        lock(&self.by_study).entry(study.to_owned()).and_modify(|it| it.is_open = true);
        self.changed.notify(usize::MAX);
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        lock(&self.transfers.by_study).remove(self.study);
    }
}

impl WorkingCopies {
    /// Whether a holder's message about a copy concerns this node. It may overtake the offer that creates the copy.
    pub(crate) fn is_here_or_requested(&self, study: &str, copy: &CopyId) -> Result<bool> {
        // In this order, because the transfer may end meanwhile.
        let is_requested = lock(&self.running.by_study).get(study).is_some_and(|it| it.copy == *copy);
        Ok(is_requested || copies::copy(self.catalogue.view(), copy)?.is_some())
    }
}

impl Retrieval {
    pub fn is_running(&self, study: &str) -> bool {
        self.copies.running.of(study).is_some()
    }

    pub(super) fn may_view(&self, caller: &Caller, copy: &CopyId, purpose: Option<Purpose>) -> bool {
        let Ok(Some(copy)) = copies::copy(self.copies.catalogue.view(), copy) else { return false };
        matches!(self.copies.why_preview_closed_to(caller, &copy, purpose), Ok(None))
    }

    /// Hurries the study's transfers until one has an authorised copy that is wanted.
    async fn hurry_until(&self, study: &str, is_wanted: impl Fn(&CopyId) -> bool) {
        loop {
            let changed = self.copies.running.changed.listen();
            if let Some(transfer) = self.copies.running.of(study) {
                self.transfers.hurry(&transfer.copy);
                if transfer.is_open && is_wanted(&transfer.copy) {
                    return;
                }
            }
            changed.await;
        }
    }

    /// Waits until a transfer of the study is running whose copy the caller may view.
    pub async fn viewable(&self, caller: &Caller, study: &str, purpose: impl Into<Option<Purpose>>) {
        let purpose = purpose.into();
        self.hurry_until(study, |copy| self.may_view(caller, copy, purpose)).await;
    }

    /// Takes a study's lock for a reader's fetch, and hurries the transfer that holds it. A caller who may not view that
    /// transfer's copy gets a [joining](StudyGuard::is_joining) guard at once, so that the holder can decide meanwhile.
    pub async fn lock_for_reader(&self, caller: &Caller, study: &str, purpose: Purpose) -> StudyGuard {
        let reader = format!("{}\0{}\0{purpose}", caller.site, caller.user);
        self.lock_or_join(study, &reader, |copy| !self.may_view(caller, copy, Some(purpose))).await
    }

    /// The same for [`Self::fetch_reports`], which joins any running transfer.
    pub async fn lock_for_reports(&self, caller: &Caller, study: &str) -> StudyGuard {
        self.lock_or_join(study, &format!("{}\0{}", caller.site, caller.user), |_| true).await
    }

    async fn lock_or_join(&self, study: &str, reader: &str, is_joined: impl Fn(&CopyId) -> bool) -> StudyGuard {
        let catalogue = &self.copies.catalogue;
        let join = async move {
            self.hurry_until(study, is_joined).await;
            catalogue.join_study(study, reader).await
        };
        future::select(pin!(catalogue.lock_study(study)), pin!(join)).await.factor_first().0
    }

    /// Takes a study's lock for somebody who waits, so a paused prefetch must not keep it.
    pub(crate) async fn lock_hurrying(&self, study: &str) -> StudyGuard {
        let hurry = self.hurry_until(study, |_| false).then(|()| future::pending());
        future::select(pin!(self.copies.catalogue.lock_study(study)), pin!(hurry)).await.factor_first().0
    }

    /// The same, or `None` if the transfer that holds the lock does not end soon.
    pub(crate) async fn lock_soon(&self, study: &str) -> Option<StudyGuard> {
        self.runtime.timeout(COMPLETION_WAIT, self.lock_hurrying(study)).await
    }

    /// Refuses a step that rests on all images while the caller views an incomplete copy of them.
    pub(crate) async fn require_complete(
        &self,
        caller: &Caller,
        study: &str,
        is_meant: impl Fn(&CopyId) -> bool,
    ) -> Result<()> {
        if self.copies.incomplete(caller, study, &is_meant)?.is_none() {
            return Ok(());
        }
        drop(self.lock_soon(study).await);
        match self.copies.incomplete(caller, study, &is_meant)? {
            Some(it) => Err(DisclosureError::CopyIncomplete { here: it.objects_here, total: it.objects_total }.into()),
            None => Ok(()),
        }
    }
}
