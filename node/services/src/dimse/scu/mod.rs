//! Outgoing DICOM associations: C-ECHO, C-FIND, C-MOVE, C-GET, C-STORE and storage commitment results.

mod association;
mod error;
mod find;
mod jpeg_ls;
mod outgoing;
mod retrieve;
mod store;

use std::time::Duration;

use dicom_dictionary_std::uids;
use tokio_rustls::TlsConnector;

use self::association::{Association, Proposal};
pub use self::error::ScuError;
pub use self::find::{Finder, Found};
pub use self::jpeg_ls::in_jpeg_ls;
pub use self::outgoing::{Chunks, Outgoing, chunks};
pub use self::retrieve::{Retrieved, get, move_to};
pub use self::store::{Originator, Storer};
use tessera_dicom::dimse::{Command, field, status};
use tessera_dicom::identifiers::AeTitle;

pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// A device to call, and the title to call it from.
#[derive(Clone)]
pub struct Peer {
    pub calling: AeTitle,
    pub called: AeTitle,
    pub host: String,
    pub port: u16,
    pub tls: Option<TlsConnector>,
    /// The longest silence while a response is due.
    pub response_timeout: Duration,
}

/// The status of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    pub code: u16,
    pub comment: String,
}

impl Status {
    fn of(response: &Command) -> Self {
        Self { code: response.status.unwrap_or(status::PROCESSING_FAILURE), comment: response.comment.clone() }
    }

    pub fn is_success(&self) -> bool {
        self.code == status::SUCCESS
    }

    pub fn is_warning(&self) -> bool {
        status::is_warning(self.code)
    }

    pub fn is_cancel(&self) -> bool {
        self.code == status::CANCEL
    }

    pub fn is_failure(&self) -> bool {
        !(self.is_success() || self.is_warning() || self.is_cancel())
    }

    fn into_result(self, peer: &Peer) -> Result<(), ScuError> {
        match self.is_failure() {
            true => Err(ScuError::Failed { title: peer.called.clone(), status: self.code }),
            false => Ok(()),
        }
    }
}

pub async fn echo(peer: &Peer) -> Result<(), ScuError> {
    let mut association = Association::open(peer, &[Proposal::plain(uids::VERIFICATION)]).await?;
    let context = association.context_for(uids::VERIFICATION, "C-ECHO")?;
    let request = association.request(field::C_ECHO, uids::VERIFICATION);
    association.call_once(context, &request, &[]).await?.into_result(peer)
}

/// Sends the result of a storage commitment on an association of its own, in which this node has the SCP role.
pub async fn report_commitment(peer: &Peer, event_type: u16, data_set: &[u8]) -> Result<(), ScuError> {
    let class = uids::STORAGE_COMMITMENT_PUSH_MODEL;
    let mut association = Association::open(peer, &[Proposal::plain(class).provided_here()]).await?;
    let context = association.context_for(class, "storage commitment results")?;
    let request = Command {
        sop_instance: uids::STORAGE_COMMITMENT_PUSH_MODEL_INSTANCE.to_owned(),
        type_id: Some(event_type),
        ..association.request(field::N_EVENT_REPORT, class)
    };
    association.call_once(context, &request, data_set).await?.into_result(peer)
}
