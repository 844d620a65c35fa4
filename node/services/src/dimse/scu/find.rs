//! C-FIND in the study root. Identifiers are in Implicit VR Little Endian.

use dicom_dictionary_std::uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND as STUDY_ROOT;
use tessera_dicom::dimse::{Command, field, status};

use super::association::{Association, Proposal};
use super::{Peer, ScuError, Status};

pub enum Found {
    Match(Vec<u8>),
    /// The final status, which may be a failure.
    Done(Status),
}

/// An association for any number of queries, one at a time.
pub struct Finder {
    association: Association,
    context: u8,
    /// The latest query.
    request: Command,
}

impl Finder {
    pub async fn open(peer: &Peer) -> Result<Self, ScuError> {
        let association = Association::open(peer, &[Proposal::plain(STUDY_ROOT)]).await?;
        let context = association.context_for(STUDY_ROOT, "study root C-FIND")?;
        Ok(Self { association, context, request: Command::default() })
    }

    pub async fn start(&mut self, identifier: &[u8]) -> Result<(), ScuError> {
        self.request = self.association.request(field::C_FIND, STUDY_ROOT);
        self.association.send(self.context, &self.request, identifier).await
    }

    pub async fn next(&mut self) -> Result<Found, ScuError> {
        let response = self.association.response(&self.request).await?;
        let answer = Status::of(&response.command);
        Ok(if status::is_pending(answer.code) { Found::Match(response.data_set) } else { Found::Done(answer) })
    }

    /// Cancels a query that is not done, and discards the matches that were already on their way.
    pub async fn cancel(&mut self) -> Result<Status, ScuError> {
        let cancel = Command::request(field::C_CANCEL, self.request.message_id, "");
        self.association.send(self.context, &cancel, &[]).await?;
        let limit = self.association.peer.response_timeout;
        let drained = async {
            loop {
                if let Found::Done(status) = self.next().await? {
                    return Ok(status);
                }
            }
        };
        let drained = tokio::time::timeout(limit, drained).await;
        drained.unwrap_or_else(|_| Err(self.association.interrupted("it ignored the cancellation of a query")))
    }

    pub async fn release(self) {
        self.association.release().await;
    }
}
