//! Assessments and recognition steps in the state.
//!
//! Keys: `A` a study's tag and an assessment's number, `E` a prompt's step, `J` a decision under its subject.

use tessera_consensus::LedgerIndex;
use tessera_consensus::kernel::StateRead;
use tessera_consensus::wire::{encode, own};
use tessera_storage::engine::EngineError;

use super::{Done, Step, key, rejections, tag_key};
use crate::wire::v1::{self, Tag};
use crate::wire::v2::{AssessmentPublic, PromptStep, StepPublic};

/// Decisions on one revision that are read.
const DECISIONS_MAX: usize = 256;

fn assessment_key(of: &Tag, number: u32) -> Vec<u8> {
    [tag_key(b'A', of), number.to_be_bytes().to_vec()].concat()
}

fn step_key(public: &StepPublic) -> Vec<u8> {
    key(b'E', &[public.prompt.as_bytes(), &[public.step.number()][..], public.site.as_str().as_bytes()].concat())
}

/// The entry of one of a study record's assessments.
pub fn assessment(
    state: &(impl StateRead + ?Sized),
    of: &Tag,
    number: u32,
) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&assessment_key(of, number))
}

/// The number and the entry of a study record's newest assessment.
pub fn newest_assessment(
    state: &(impl StateRead + ?Sized),
    of: &Tag,
) -> Result<Option<(u32, LedgerIndex)>, EngineError> {
    let (mut newest, mut number) = (None, 1);
    while let Some(index) = assessment(state, of, number)? {
        (newest, number) = (Some((number, index)), number + 1);
    }
    Ok(newest)
}

/// The entry that recorded this step of the prompt, with whatever subject.
pub fn step(state: &(impl StateRead + ?Sized), public: &StepPublic) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&step_key(public))
}

/// The entries of the decisions on one revision of a study, oldest first.
pub fn decisions(state: &(impl StateRead + ?Sized), subject: &[u8; 16]) -> Result<Vec<LedgerIndex>, EngineError> {
    Ok(state.read_prefix(&key(b'J', subject), DECISIONS_MAX)?.iter().map(|(_, index)| own(index)).collect())
}

impl Step<'_, '_, '_> {
    pub(super) fn assessment(&mut self, public: AssessmentPublic) -> Done {
        if let Err(rejection) = self.own_record(&public.of, v1::STUDY)? {
            return Ok(Err(rejection));
        }
        if public.number > 1 && assessment(self.state, &public.of, public.number - 1)?.is_none() {
            return Ok(Err(rejections::NO_SUCH_RECORD));
        }
        let place = assessment_key(&public.of, public.number);
        if self.state.contains(&place)? {
            return Ok(Err(rejections::ID_TAKEN));
        }
        self.state.put(place, encode(&self.entry.index));
        Ok(Ok(()))
    }

    pub(super) fn recognition_step(&mut self, public: StepPublic) -> Done {
        let (done, index) = (self.once(&public.site, step_key(&public))?, self.entry.index);
        if let (Ok(()), PromptStep::Decided(subject)) = (done, public.step) {
            self.state.put(key(b'J', &[&subject[..], &index.0.to_be_bytes()].concat()), encode(&index));
        }
        Ok(done)
    }
}
