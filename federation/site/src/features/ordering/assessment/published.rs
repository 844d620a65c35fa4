//! Reads the assessments of any site's studies, and the decisions on them, from the replica.

use std::sync::Arc;

use tessera_clinical::recognition::Assessed;
use tessera_clinical::{Grade, Outcome};
use tessera_consensus::kernel::{DOMAIN, StateRead};
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::blind::StudyKey;
use tessera_federation::history::{FoundStudy, History};
use tessera_federation::machine::recognition::{assessment, decisions, newest_assessment};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::Tag;
use tessera_federation::wire::v2::{ASSESSMENTS_MAX, AssessmentDetails, DecisionDetails, StepPublic, TwoPartBody};

use crate::Result;
use crate::ledger::{Ledger, PrunedEntries};

pub(crate) struct DatedAssessment {
    pub assessed: Assessed,
    pub published_at: UnixMillis,
}

pub struct Published {
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) pruned: Arc<PrunedEntries>,
}

impl Published {
    /// Downloads those of these studies' assessments and decisions that were pruned here.
    pub(crate) async fn restore(&self, studies: &[FoundStudy]) -> Result<()> {
        let (state, mut indices) = (self.ledger.state(), Vec::new());
        for study in studies.iter().filter(|_| self.ledger.is_pruned()) {
            indices.extend(newest_assessment(state, &study.place.tag)?.map(|(_, index)| index));
            indices.extend(decisions(state, &StudyKey::new(&study.details.salt).subject())?);
        }
        self.pruned.restore(indices).await
    }

    /// `None` if the record has none that can be read here.
    pub fn assessment(&self, record: &Tag, salt: &[u8; 16]) -> Result<Option<Assessed>> {
        let Some((_, index)) = newest_assessment(self.ledger.state(), record)? else { return Ok(None) };
        self.assessment_in(index, salt)
    }

    /// The entries of a record's assessments, oldest first.
    fn assessments(&self, record: &Tag) -> Result<Vec<LedgerIndex>> {
        let entries =
            (1..=ASSESSMENTS_MAX).map_while(|number| assessment(self.ledger.state(), record, number).transpose());
        entries.map(|it| it.map_err(Into::into)).collect()
    }

    /// Downloads the pruned entries that tell how a patient's records stood at any earlier time.
    pub(crate) async fn restore_timeline(&self, found: &History) -> Result<()> {
        if !self.ledger.is_pruned() {
            return Ok(());
        }
        let mut indices = Vec::from_iter(found.consents.iter().filter_map(|it| it.revoked));
        for study in &found.studies {
            indices.extend(self.assessments(&study.place.tag)?.into_iter().chain(study.ended).chain(study.withdrawn));
        }
        self.pruned.restore(indices).await
    }

    pub(crate) fn assessment_before(&self, study: &FoundStudy, time: UnixMillis) -> Result<Option<Assessed>> {
        Ok(self.dated_assessment_before(study, time)?.map(|dated| dated.assessed))
    }

    pub(crate) fn dated_assessment_before(
        &self,
        study: &FoundStudy,
        time: UnixMillis,
    ) -> Result<Option<DatedAssessment>> {
        for index in self.assessments(&study.place.tag)?.into_iter().rev() {
            let published_at = self.ledger.leaf(index)?.time;
            if published_at < time {
                let assessed = self.assessment_in(index, &study.details.salt)?;
                return Ok(assessed.map(|assessed| DatedAssessment { assessed, published_at }));
            }
        }
        Ok(None)
    }

    fn assessment_in(&self, index: LedgerIndex, salt: &[u8; 16]) -> Result<Option<Assessed>> {
        Ok(self.open::<AssessmentDetails>(index, &StudyKey::new(salt))?.map(|(_, it)| Assessed {
            items: it.items,
            result: it.result.and_then(|number| Outcome::ALL.get(usize::from(number)).copied()),
            grade: it.grade.and_then(|number| Grade::ALL.get(usize::from(number)).copied()),
            has_report: it.has_report,
        }))
    }

    /// The decisions on one revision, each with its entry.
    pub(crate) fn decisions(&self, salt: &[u8; 16]) -> Result<Vec<(LedgerIndex, StepPublic, DecisionDetails)>> {
        let (key, mut found) = (StudyKey::new(salt), Vec::new());
        for index in decisions(self.ledger.state(), &key.subject())? {
            if let Some((public, details)) = self.open(index, &key)? {
                found.push((index, StepPublic::from_bytes(&public)?, details));
            }
        }
        Ok(found)
    }

    /// Whether the revision has more decisions than [`Self::decisions`] reads.
    pub(crate) fn has_unread_decisions(&self, salt: &[u8; 16]) -> Result<bool> {
        let (state, subject) = (self.ledger.state(), StudyKey::new(salt).subject());
        // The keys are those of `machine::recognition`.
        let (read, prefix) = (decisions(state, &subject)?.len(), [&[DOMAIN, b'J'], &subject[..]].concat());
        // The last test rules out a decision that has only just arrived.
        Ok(read > 0 && state.read_prefix(&prefix, read + 1)?.len() > read && decisions(state, &subject)?.len() == read)
    }

    /// An entry's public part and its details.
    fn open<T: Format>(&self, index: LedgerIndex, key: &StudyKey) -> Result<Option<(Vec<u8>, T)>> {
        let Some(entry) = self.ledger.replica().kept_entry(index)? else { return Ok(None) };
        let body = Leaf::from_bytes(&entry.leaf)?.command.body;
        let sealed = entry.sealed.and_then(|sealed| TwoPartBody::from_bytes(&sealed).ok()?.for_readers);
        let details = sealed.and_then(|sealed| key.open(body.kind, &body.public, &sealed).ok());
        Ok(details.map(|details| (body.public, details)))
    }
}
