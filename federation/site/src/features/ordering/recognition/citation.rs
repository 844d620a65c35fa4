//! The facts that the citation of an acceptance names, and the short reference by which it is found.

use serde::{Deserialize, Serialize};
use tessera_federation::RecognitionId;
use tessera_storage::engine::Batch;

use super::{AlertKind, Decisions, PriorStudy, Prompt, PromptBook};
use crate::catalogue::{ObjectRecord, copies};
use crate::features::recalls::Cause;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, Result};

/// A reference is this much of its prompt's ID.
const REFERENCE_BYTES: usize = 6;

/// As of the acceptance. The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Citation {
    prompt: RecognitionId,
    pub doctor: String,
    /// Empty if the study has none, or was accepted without a copy.
    pub accession: String,
}

tables! {
    /// The start of an accepted prompt's ID: the doctor and the accession number that its citation names.
    CITATIONS: Table<RecognitionId, Citation> {
        number: Prefix::Citations, scope: Node, key: By(|it| name_of(it).to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Checked, deletion: Never("it belongs to the medical record"),
    }
}

moves! {
    find [CITATIONS] |packer, prompt: &Prompt| {
        packer.take(&CITATIONS, &prompt.id)?;
    }
}

fn name_of(id: &RecognitionId) -> &[u8] {
    &id.as_bytes()[..REFERENCE_BYTES]
}

impl Citation {
    /// For example `A773-FBF3-7B88`.
    pub fn reference(&self) -> String {
        let (pairs, _) = name_of(&self.prompt).as_chunks();
        Vec::from_iter(pairs.iter().map(|[high, low]| format!("{high:02X}{low:02X}"))).join("-")
    }
}

impl PromptBook {
    fn citation_under(&self, id: &RecognitionId) -> Result<Option<Citation>> {
        CITATIONS.get(&self.store, id)
    }

    /// `None` for an acceptance of an earlier release, or one whose reference was taken. Those cite their whole ID.
    pub fn citation(&self, id: &RecognitionId) -> Result<Option<Citation>> {
        Ok(self.citation_under(id)?.filter(|it| it.prompt == *id))
    }

    pub(super) fn put_citation(
        &self,
        batch: &mut Batch,
        prompt: RecognitionId,
        doctor: String,
        accession: String,
    ) -> Result<()> {
        if self.citation_under(&prompt)?.is_none_or(|it| it.prompt == prompt) {
            CITATIONS.put(&self.store, batch, &prompt, &Citation { prompt, doctor, accession });
        }
        Ok(())
    }

    /// Reads an ID or a reference, with or without hyphens.
    pub(super) fn resolve(&self, text: &str) -> Result<Option<RecognitionId>> {
        let digits = text.trim().replace('-', "").to_lowercase();
        if digits.len() != 2 * REFERENCE_BYTES {
            return Ok(digits.parse().ok());
        }
        let Ok(padded) = format!("{digits:0<32}").parse::<RecognitionId>() else { return Ok(None) };
        Ok(self.citation_under(&padded)?.map(|it| it.prompt))
    }
}

impl Decisions {
    /// Whether a citation may quote its study's reports. Many may see a decision without access to its study, so they are
    /// only for the doctor who accepted it, and only while that revision is unchanged and open to the doctor.
    pub fn may_quote(&self, caller: &Caller, prompt: &Prompt) -> Result<bool> {
        let own = prompt.decision.as_ref().filter(|it| it.evidence.is_some() && it.by == caller.user.trim());
        let Some(study) = own.map(|it| &it.study) else { return Ok(false) };
        let is_program = caller.is_confined && caller.role == tessera_policy::Role::Service;
        let is_unchanged = self.alerts.changes.of(prompt, study, (&study.tag, Some(&study.salt)))?.is_empty();
        Ok(!is_program && is_unchanged && prompt.alerts.is_empty() && self.open_copy(caller, study)?.is_some())
    }

    /// The objects whose reports a citation may quote.
    pub fn quotable(&self, caller: &Caller, prompt: &Prompt) -> Result<Vec<ObjectRecord>> {
        match accepted_study(prompt) {
            Some(study) if self.may_quote(caller, prompt)? => {
                Ok(copies::objects(self.catalogue.view(), &study.copy(), None)?)
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Why an acceptance must no longer be cited. It does not wait for the alert.
    pub fn why_uncitable(&self, prompt: &Prompt) -> Result<Option<AlertKind>> {
        let Some(study) = accepted_study(prompt) else { return Ok(None) };
        let recalled = match self.recall_of(prompt)? {
            Some(Cause::Moved | Cause::Withdrawn) => Some(AlertKind::Withdrawn),
            Some(Cause::InDoubt) => Some(AlertKind::InDoubt),
            Some(Cause::Unlinked) => Some(AlertKind::Unlinked),
            _ => None,
        };
        let present = self.alerts.changes.of(prompt, study, (&study.tag, None))?;
        let mut kinds = present.iter().map(|it| it.0).chain(prompt.alerts.iter().map(|it| it.kind));
        Ok(recalled.or_else(|| kinds.find(|it| *it != AlertKind::Revised)))
    }

    /// The correction for which the holder has recalled the accepted copy, unless it has disclosed that copy again.
    pub fn recall_of(&self, prompt: &Prompt) -> Result<Option<Cause>> {
        let Some(id) = accepted_study(prompt).map(PriorStudy::copy) else { return Ok(None) };
        let (recalls, copy) = (self.copies.origins.recalls(&id)?, copies::copy(self.catalogue.view(), &id)?);
        if copy.is_some_and(|copy| copy.authorisations.iter().any(|it| !recalls.contains_key(&it.disclosure))) {
            return Ok(None);
        }
        let causes = recalls.into_values().map(|(cause, _)| cause);
        Ok(causes.filter(|it| !matches!(it, Cause::Restricted | Cause::Unconfirmed)).min())
    }
}

pub(super) fn accepted_study(prompt: &Prompt) -> Option<&PriorStudy> {
    prompt.decision.as_ref().filter(|it| it.reason.is_none()).map(|it| &it.study)
}
