//! One request on an association: its responses, and the C-CANCEL that may arrive meanwhile.

use std::fmt::Display;
use std::time::Duration;

use dicom_ul::pdu::Pdu;
use futures::FutureExt;
use tessera_archive::access::AccessError;
use tessera_archive::query::QueryError;
use tessera_dicom::dimse::identifier::IdentifierError;
use tessera_dicom::dimse::{Command, Context, SubOperations, field, status};
use tessera_dicom::sink::Sender;
use tessera_services::dimse::wire::{Received, Wire, WireError};
use tokio::task::JoinError;

/// How long a peer may take to answer a C-STORE sub-operation.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Why the association cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    #[error(transparent)]
    Wire(#[from] WireError),
    #[error("the peer aborted the association")]
    Aborted,
    #[error("the peer sent an unexpected message while its request was being answered")]
    Unexpected,
    /// DIMSE has no way to end a data set early.
    #[error("an object could not be sent to its end: {0}")]
    Unfinished(std::io::Error),
}

/// The final response to a request. The comment is logged, so it names no patient.
pub(super) struct Outcome {
    pub status: u16,
    pub comment: String,
    pub counts: Option<SubOperations>,
    pub data_set: Vec<u8>,
}

impl Outcome {
    pub fn new(status: u16, comment: impl Display) -> Self {
        Self { status, comment: comment.to_string(), counts: None, data_set: Vec::new() }
    }

    pub fn success() -> Self {
        Self::new(status::SUCCESS, "")
    }

    /// Keeps the cause, which may name files, for the log.
    pub fn internal(cause: impl Display) -> Self {
        tracing::error!(cause = format!("{cause:#}"), "failed to answer a DICOM request");
        Self::new(status::PROCESSING_FAILURE, "internal error; see the node's log")
    }
}

/// Why a service stops early.
pub(super) enum End {
    Final(Outcome),
    Broken(ExchangeError),
}

impl From<Outcome> for End {
    fn from(outcome: Outcome) -> Self {
        Self::Final(outcome)
    }
}

impl From<ExchangeError> for End {
    fn from(error: ExchangeError) -> Self {
        Self::Broken(error)
    }
}

impl From<WireError> for End {
    fn from(error: WireError) -> Self {
        Self::Broken(error.into())
    }
}

impl From<AccessError> for End {
    fn from(error: AccessError) -> Self {
        Self::Final(match error {
            AccessError::Internal(cause) => Outcome::internal(cause),
            AccessError::Unavailable(error) => Outcome::new(status::CANNOT_PERFORM_SUB_OPERATIONS, error),
            // A PACS that cannot be reached now.
            AccessError::HolderRefused(refused) => Outcome::new(status::CANNOT_PERFORM_SUB_OPERATIONS, refused.why),
            error => Outcome::new(status::UNABLE_TO_PROCESS, error),
        })
    }
}

impl From<QueryError> for End {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Access(error) => error.into(),
            QueryError::Internal(cause) => Outcome::internal(cause).into(),
            error => Outcome::new(status::INVALID_IDENTIFIER, error).into(),
        }
    }
}

macro_rules! internal_errors {
    ($($error:ty),*) => {$(
        impl From<$error> for End {
            fn from(error: $error) -> Self {
                Outcome::internal(error).into()
            }
        }
    )*};
}

internal_errors!(JoinError, IdentifierError, tessera_site::SiteError, tessera_site::catalogue::CatalogueError);

pub struct Exchange<'a> {
    pub wire: &'a mut Wire,
    pub sender: &'a Sender,
    /// The contexts in which the peer accepts objects, for C-GET.
    pub storage_contexts: &'a [Context],
    /// Whether combined date and time matching was negotiated for this context's class.
    pub combines_date_and_time: bool,
    pub context: Context,
    pub request: Command,
    pub is_cancelled: bool,
    /// The response to an earlier commitment report, if it arrives meanwhile.
    pub report_response: &'a mut Option<Command>,
}

impl Exchange<'_> {
    /// Reads one message, and returns it if it is the response to a sub-operation. Safe to cancel.
    async fn listen(&mut self) -> Result<Option<Command>, ExchangeError> {
        let command = match self.wire.receive(RESPONSE_TIMEOUT).await? {
            Received::Message(message) => message.command,
            Received::Control(Pdu::AbortRQ { .. }) => return Err(ExchangeError::Aborted),
            Received::Control(_) => return Err(ExchangeError::Unexpected),
        };
        match (command.field & !field::RESPONSE, command.is_response()) {
            (field::C_CANCEL, false) => self.is_cancelled |= command.message_id == self.request.message_id,
            (field::N_EVENT_REPORT, true) => *self.report_response = Some(command),
            (field::C_STORE, true) => return Ok(Some(command)),
            _ => return Err(ExchangeError::Unexpected),
        }
        Ok(None)
    }

    /// Waits for a C-CANCEL, and returns why the request ends. Safe to cancel.
    async fn interruption(&mut self) -> End {
        while !self.is_cancelled {
            match self.listen().await {
                Ok(None) | Err(ExchangeError::Wire(WireError::Silent)) => {}
                Ok(Some(_)) => return ExchangeError::Unexpected.into(),
                Err(error) => return error.into(),
            }
        }
        Outcome::new(status::CANCEL, "").into()
    }

    /// Drops `work` if the peer cancels the request or leaves.
    pub(super) async fn unless_cancelled<T>(&mut self, work: impl Future<Output = T>) -> Result<T, End> {
        tokio::select! {
            biased;
            end = self.interruption() => Err(end),
            done = work => Ok(done),
        }
    }

    /// Fails if a C-CANCEL has arrived, without waiting for one.
    pub(super) fn check_cancelled(&mut self) -> Result<(), End> {
        self.interruption().now_or_never().map_or(Ok(()), Err)
    }

    /// The status with which the peer answers a C-STORE sub-operation.
    pub(super) async fn store_status(&mut self, message_id: u16) -> Result<u16, ExchangeError> {
        loop {
            if let Some(response) = self.listen().await? {
                return response.status.filter(|_| response.message_id == message_id).ok_or(ExchangeError::Unexpected);
            }
        }
    }

    /// Sends C-FIND matches in one write.
    pub(super) async fn send_matches(&mut self, matches: Vec<Vec<u8>>, ignores_keys: bool) -> Result<(), WireError> {
        let status = if ignores_keys { status::PENDING_WITH_WARNING } else { status::PENDING };
        let response = Command { has_data_set: true, ..self.request.response(status) };
        for data_set in matches {
            self.wire.queue_message(self.context.id, &response, &data_set);
        }
        self.wire.flush().await
    }

    /// Adds a pending response to the next write.
    pub(super) fn queue_progress(&mut self, counts: Option<SubOperations>) {
        self.wire.queue_command(self.context.id, &Command { counts, ..self.request.response(status::PENDING) });
    }

    pub(super) async fn finish(&mut self, outcome: Outcome) -> Result<(), WireError> {
        let Outcome { status, comment, counts, data_set } = outcome;
        let response = Command { comment, counts, has_data_set: !data_set.is_empty(), ..self.request.response(status) };
        self.wire.send_message(self.context.id, &response, &data_set).await
    }
}
