//! What a patient's history shows of mutual recognition.

use futures::future::BoxFuture;
use tessera_clinical::recognition::Assessed;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::RecognitionId;
use tessera_federation::history::FoundStudy;
use tessera_policy::{Identifier, Uid};

use super::Gap;
use super::prompt::Prompt;
use crate::{Caller, Result};

/// A decision in a patient's history.
#[derive(Clone)]
pub struct RecordedDecision {
    pub id: RecognitionId,
    pub site: SiteId,
    pub at: UnixMillis,
    pub item: String,
    /// `None` for an acceptance.
    pub reason: Option<String>,
    pub holder: SiteId,
    pub study: Uid,
    pub is_certified: bool,
    /// At the deciding site.
    pub prompt: Option<Box<Prompt>>,
}

impl std::fmt::Debug for RecordedDecision {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RecordedDecision({} at {}, …)", self.id, self.site)
    }
}

pub(crate) trait Recognitions: Send + Sync {
    /// Downloads those of these studies' assessments and decisions that were pruned here.
    fn restore<'a>(&'a self, studies: &'a [FoundStudy]) -> BoxFuture<'a, Result<()>>;

    fn assessment(&self, study: &FoundStudy) -> Result<Option<Assessed>>;

    /// A gap for each revision that has more decisions than are read.
    fn omitted(&self, studies: &[FoundStudy]) -> Result<Vec<Gap>>;

    /// This site's decisions for a patient, and other sites' decisions on the patient's studies, newest first. The
    /// latter leave when they are retracted or their study leaves the patient.
    fn decisions(
        &self,
        caller: &Caller,
        patient: &[Identifier],
        studies: &[FoundStudy],
    ) -> Result<Vec<RecordedDecision>>;
}
