//! Where recognition decisions go once they are made.

use tessera_consensus::UnixMillis;
use tessera_federation::RecognitionId;
use tessera_storage::engine::Batch;

use super::Prompt;
use crate::Result;
use crate::features::identity::PatientInput;
use crate::features::validity::Validity;

/// Tells the hospital information system of decisions, in the batch that stores them.
pub(crate) trait DecisionOutlet: Send + Sync {
    fn put_decision(&self, batch: &mut Batch, validity: &Validity, prompt: &Prompt, corrections: usize) -> Result<()>;

    /// Notes a decision to repeat the examination, which is never withdrawn.
    fn put_decline(&self, batch: &mut Batch, prompt: &RecognitionId);

    /// Queues an acceptance's withdrawal if one is due.
    fn put_recall(
        &self,
        batch: &mut Batch,
        input: &PatientInput,
        prompt: &Prompt,
        has_new_alert: bool,
        now: UnixMillis,
    ) -> Result<()>;

    /// Call it after submitting the batch.
    fn wake(&self);
}
