//! How a long operation reports its progress.

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use utoipa::ToSchema;

/// The last stage of a call whose change is in force, but has not reached the continuous copy.
pub const UNCOPIED_STAGE: &str = "uncopied";

/// Where a long call tells how far it is. Dropping steps is harmless, so a slow reader never holds up the work.
#[derive(Clone)]
pub struct Reporter(Option<mpsc::Sender<Line>>);

impl Reporter {
    pub fn new(lines: mpsc::Sender<Line>) -> Self {
        Self(Some(lines))
    }

    /// For callers who do not want to hear of it.
    pub fn silent() -> Self {
        Self(None)
    }

    pub fn step(&self, progress: Progress) {
        if let Some(sender) = &self.0 {
            let full = sender.try_send(Line::Progress(progress)).is_err();
            tracing::trace!(full, "progress");
        }
    }
}

/// One line of an answer.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Line {
    Progress(Progress),
    Done(crate::operation::Json),
    Error(String),
    /// In place of `Error`, for a client that sends the header [`crate::client::CODED_ERRORS`].
    CodedError(tessera_site::text::Message),
}

/// How far a long call is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Progress {
    /// What is being done, in words.
    pub stage: String,
    pub objects_done: u64,
    pub objects_total: u64,
    pub bytes_done: u64,
    pub bytes_total: u64,
    /// An estimate, once there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remaining_s: Option<u64>,
}
