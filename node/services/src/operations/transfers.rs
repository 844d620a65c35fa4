//! `tessera transfer`, and the lists of transfers on the web pages.

use tessera_api::transfers::{
    FetchCall, Transfer, TransferApi, TransferKind, TransferPriority, TransferState, Transfers,
};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{monotonic, now_ms, rfc3339};
use tessera_policy::Uid;
use tessera_site::Caller;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::transfers::{End, Phase, Snapshot, Source, TransferError};

use super::{Operations, parse_field, time_text};

fn state(phase: Phase) -> TransferState {
    match phase {
        Phase::Queued => TransferState::Queued,
        Phase::Running => TransferState::Running,
        Phase::Waiting(_) => TransferState::Waiting,
        Phase::Ended(End::Completed) => TransferState::Completed,
        Phase::Ended(End::Failed) => TransferState::Failed,
        Phase::Ended(End::Cancelled) => TransferState::Cancelled,
    }
}

fn kind(source: &Source) -> TransferKind {
    match source {
        Source::Study { .. } => TransferKind::Fetch,
        Source::Prior { .. } => TransferKind::Prefetch,
        Source::Emergency { .. } => TransferKind::Emergency,
        Source::Review { .. } => TransferKind::PeerReview,
        Source::Consultation { .. } => TransferKind::Consultation,
    }
}

impl TransferApi for Operations {
    async fn queue_transfer(&self, call: FetchCall) -> Result<Transfer> {
        let record = self.fetch_record(&call, true)?;
        let caller = record.caller();
        parse_field::<Uid>("study", &call.study)?;
        self.answer(caller.assertion().and(self.site.identity.input.parse(&self.patient(&call.id))))?;
        let mut submitted = self.queue.submit(record, None).map_err(|error| self.transfer_failed(error))?;
        self.queue.sync().await.map_err(|error| self.transfer_failed(error))?;
        // A request for a study that does not exist is not kept.
        let found = self.queue.get(&submitted.id).ok_or_else(|| {
            let error = submitted.attempt.try_recv().ok().flatten().and_then(|it| it.result.err());
            self.transfer_failed(error.unwrap_or(TransferError::NotFound))
        })?;
        Ok(self.transfer_shown(&caller, found))
    }

    async fn list_transfers(&self, is_unfinished_only: Option<bool>) -> Result<Transfers> {
        let (caller, queue) = (self.caller(), self.queue.clone());
        let viewer = caller.clone();
        let list = move || queue.list(&viewer, |it| is_unfinished_only != Some(true) || it.record.end.is_none());
        Ok(Transfers { transfers: self.transfers_shown(&caller, spawn_blocking(list).await?).await? })
    }

    async fn transfer(&self, id: String) -> Result<Transfer> {
        let caller = self.caller();
        let found = self.queue.find(&caller, &id).map_err(|error| self.transfer_failed(error))?;
        Ok(self.transfers_shown(&caller, vec![found]).await?.remove(0))
    }

    async fn cancel_transfer(&self, id: String) -> Result<Transfer> {
        self.queue.cancel(&self.caller(), &id).await.map_err(|error| self.transfer_failed(error))?;
        self.transfer(id).await
    }

    async fn retry_transfer(&self, id: String) -> Result<Transfer> {
        self.queue.retry(&self.caller(), &id).await.map_err(|error| self.transfer_failed(error))?;
        self.transfer(id).await
    }
}

impl Operations {
    pub(super) fn transfer_failed(&self, error: TransferError) -> Error {
        let kind = match error {
            TransferError::Site(error) => return self.failed(error),
            TransferError::NotFound => Kind::NotFound,
            TransferError::NotYours | TransferError::UserChanged => Kind::Forbidden,
            TransferError::Completed | TransferError::Cancelled => Kind::Conflict,
            TransferError::QueueFull => Kind::Unavailable,
            TransferError::TooOld | TransferError::OrderClosed => Kind::Refused,
            TransferError::Crashed => Kind::Internal,
        };
        Error::new(kind, error.code(), error)
    }

    /// Access that ends during a transfer is the holder's to refuse, whichever node learns of it first.
    pub(crate) fn attempt_failed(&self, error: TransferError, holder: Option<&tessera_consensus::SiteId>) -> Error {
        let (has_ended, error) = (error.code() == "disclosure.access_ended", self.transfer_failed(error));
        match (error.refusal.clone(), holder.filter(|_| has_ended)) {
            (Some(refused), Some(holder)) => {
                tessera_api::HolderRefused { by: self.site_name(holder), ..*refused }.into()
            }
            _ => error,
        }
    }

    fn transfer_shown(&self, caller: &Caller, Snapshot { record, phase, estimate, cause }: Snapshot) -> Transfer {
        let (counts, (error_code, stored_error)) = (record.counts, record.error.clone().unzip());
        // The patient's text may carry the site at which it was typed.
        let patient = |text: &str| self.site.identity.input.parse(text).map(|it| it.reveal_command_form());
        Transfer {
            patient: record.source.patient().and_then(|text| patient(text).ok()),
            holder: record.holder.as_ref().map(ToString::to_string),
            holder_name: record.holder.as_ref().map(|holder| self.site_name(holder)),
            purpose: record.source.purpose().to_string(),
            kind: kind(&record.source),
            priority: if record.is_background { TransferPriority::Background } else { TransferPriority::Reader },
            state: state(phase),
            objects_done: counts.objects_done,
            objects_total: counts.objects_total,
            bytes_done: counts.bytes_done,
            bytes_total: counts.bytes_total,
            bytes_resumed: counts.bytes_resumed,
            wire_bytes: counts.wire_bytes,
            link_bytes_per_s: estimate.link_bytes_per_s(),
            compression_ratio: (counts.wire_bytes > 0 && counts.fresh_bytes() > 0)
                .then(|| (100.0 * counts.fresh_bytes() as f64 / counts.wire_bytes as f64).round() / 100.0),
            remaining_s: estimate.remaining_s(),
            attempts: record.attempts,
            created: rfc3339(record.requested_ms),
            ended: time_text(record.end.map(|(_, ms)| tessera_consensus::UnixMillis(ms))),
            next_retry_in_s: match phase {
                Phase::Waiting(until_ms) => Some(until_ms.saturating_sub(monotonic().0).div_ceil(1_000)),
                _ => None,
            },
            error: stored_error
                .map(|text| cause.map_or(text, |cause| self.attempt_failed(cause, record.holder.as_ref()).to_string())),
            error_code,
            is_stuck: record.is_stuck(now_ms()),
            is_own: !caller.is_confined || record.is_of(caller),
            id: record.id,
            study: record.study,
            user: record.user,
        }
    }

    /// Seeing other users' patients is audited.
    async fn transfers_shown(&self, caller: &Caller, found: Vec<Snapshot>) -> Result<Vec<Transfer>> {
        if found.iter().any(|it| !it.record.is_of(caller)) {
            let audit = &self.site.users.audit;
            self.answer(audit.record_access(caller, Action::TransferList, Concerning::Nobody, String::new()).await)?;
            let patients = found.iter().filter_map(|it| Some(Concerning::Patient(it.record.source.patient()?.into())));
            let patients = patients.collect();
            self.answer(audit.record_listed(caller, "transfers", patients).await)?;
        }
        Ok(found.into_iter().map(|it| self.transfer_shown(caller, it)).collect())
    }
}
