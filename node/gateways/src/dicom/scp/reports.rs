//! The storage commitment reports that an association owes its peer, sent one at a time.

use std::collections::VecDeque;
use std::time::Duration;

use tessera_dicom::dimse::{Command, Context, status};
use tessera_services::dimse::wire::{Wire, WireError};
use tokio::time::Instant;

use crate::dicom::services::Transaction;

/// Most devices release right after their request, and would be confused by a report that crosses the release.
const RELEASE_WAIT: Duration = Duration::from_millis(500);
/// Further reports go out on a new association.
const WAITING_MAX: usize = 16;

#[derive(Default)]
pub struct Reports {
    waiting: VecDeque<(Instant, Context, Transaction)>,
    /// The report that awaits its response, with its message ID.
    sent: Option<(u16, Transaction)>,
    last_message_id: u16,
}

impl Reports {
    pub fn add(&mut self, context: Context, transaction: Transaction) {
        if self.waiting.len() < WAITING_MAX {
            self.waiting.push_back((Instant::now() + RELEASE_WAIT, context, transaction));
        }
    }

    /// Resolves when the next report may be sent.
    pub async fn due(&self) {
        match self.waiting.front().filter(|_| self.sent.is_none()) {
            Some((due, ..)) => tokio::time::sleep_until(*due).await,
            None => std::future::pending().await,
        }
    }

    pub async fn send_next(&mut self, wire: &mut Wire) -> Result<(), WireError> {
        let Some((_, context, transaction)) = self.waiting.pop_front() else { return Ok(()) };
        self.last_message_id = self.last_message_id.wrapping_add(1);
        match transaction.report(self.last_message_id, &context.transfer_syntax).await {
            Ok((request, data_set)) => {
                self.sent = Some((request.message_id, transaction));
                wire.send_message(context.id, &request, &data_set).await?;
            }
            Err(error) => tracing::warn!(error = format!("{error:#}"), "failed to prepare a commitment report"),
        }
        Ok(())
    }

    /// A report that the peer refuses here is tried on a new association.
    pub fn answered(&mut self, response: &Command) {
        let is_accepted = response.status.is_some_and(|code| code == status::SUCCESS || status::is_warning(code));
        if let Some((_, transaction)) = self.sent.take_if(|(id, _)| *id == response.message_id)
            && is_accepted
        {
            transaction.delivered();
        }
    }
}
