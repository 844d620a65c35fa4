//! Takes a decision out of other sites' histories once the link between its patient and its study has ended.
//!
//! In the ledger, a decision names its study but not its patient, so only the deciding site can tell. A retraction is a
//! step without details or statistics, under an ID that only the study's readers can derive. Earlier releases
//! replicate it, and neither show nor count it.

use tessera_consensus::{Lane, SiteId};
use tessera_federation::RecognitionId;
use tessera_federation::machine::recognition;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, PromptStep, StepPublic, StepStatistics};
use tessera_storage::engine::Batch;

use super::alerts::resume::DUE_CHECKS;
use super::outcome::ledger_ids;
use super::{PromptBook, StudyChanges};
use crate::features::indicators::two_part_body;
use crate::features::marks::Mark;
use crate::submission::CommandContext;
use crate::{Result, lock};

/// The step that retracts the decision with this ID in the ledger.
fn retraction(decision: RecognitionId, site: &SiteId, salt: &[u8; 16]) -> StepPublic {
    let (mut hasher, mut id) = (blake3::Hasher::new_derive_key("tessera recognition retraction v1"), [0; 16]);
    hasher.update(salt).update(decision.as_bytes()).finalize_xof().fill(&mut id);
    let (prompt, step) = (RecognitionId::from_bytes(id), PromptStep::Decided(id));
    StepPublic { version: v2::VERSION, prompt, site: site.clone(), step }
}

impl PromptBook {
    pub(super) fn is_retracted(&self, decision: RecognitionId, site: &SiteId, salt: &[u8; 16]) -> Result<bool> {
        Ok(recognition::step(self.ledger.state(), &retraction(decision, site, salt))?.is_some())
    }

    /// The ID that the ledger has for a prompt's decision in force.
    fn written_id(&self, id: &RecognitionId) -> Result<RecognitionId> {
        Ok(ledger_ids(*id).nth(self.stored_outcome(id)?.corrections.len()).unwrap_or(*id))
    }

    /// Whether the prompt's retraction was queued, and no check has found it in the ledger yet.
    pub(super) fn is_retracting(&self, id: &RecognitionId) -> Result<bool> {
        let written = self.written_id(id)?;
        Ok(lock(&self.retracting).contains(&written))
    }

    /// A restart may queue a retraction twice. The ledger takes only the first.
    pub(super) fn retract_if_unlinked(&self, changes: &StudyChanges, id: &RecognitionId) -> Result<()> {
        let _updating = self.lock();
        let Some(prompt) = self.get(id)? else { return Ok(()) };
        let Some(study) = prompt.decision.as_ref().map(|it| &it.study) else { return Ok(()) };
        if !changes.is_unlinked(&prompt, study)? {
            return Ok(());
        }
        let written = self.written_id(id)?;
        if self.is_retracted(written, &prompt.site, &study.salt)? {
            lock(&self.retracting).remove(&written);
        } else if !lock(&self.retracting).contains(&written) {
            let (step, mut batch) = (retraction(written, &prompt.site, &study.salt), Batch::new());
            let (kind, public) = (v2::RECOGNITION_STEP, step.to_bytes());
            let (month, modality) = (prompt.month, prompt.item.modality.clone());
            let statistics = StepStatistics { version: v2::VERSION, month, modality, decision: None };
            let sealed =
                two_part_body(&self.ledger, &prompt.site, (kind, &public), None, &statistics, &mut self.runtime.rng())?;
            Mark::step(&step.site, step.step, &statistics).put(&self.store, &mut batch, &public, &sealed);
            let draft = CommandContext::None.draft(Lane::Bulk, kind, public, Some(sealed));
            DUE_CHECKS.put(&self.store, &mut batch, id, id);
            self.commands.enqueue(vec![draft], batch)?;
            lock(&self.retracting).insert(written);
        }
        Ok(())
    }
}
