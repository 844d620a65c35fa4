//! Finds the prompts that a deletion must consider: a patient's, and those whose decisions keep evidence.

use std::collections::BTreeSet;

use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_policy::Identifier;

use super::book::PROMPTS;
use super::outcome::{Outcome, PROMPT_OUTCOMES};
use super::{Decision, Prompt};
use crate::Result;
use crate::features::patients::patient_term;
use crate::store::{Cursor, Ordered, Store};

/// The order of variants is part of the disk format.
#[derive(serde::Serialize)]
enum Term<'a> {
    /// One of the patient's identifiers, of any kind and issuer.
    Patient(Vec<u8>),
    /// The UID of a study of which a decision keeps an evidence copy.
    Evidence(&'a str),
    AnyEvidence,
}

pub(super) static USES: Ordered<Prompt> = Ordered {
    name: "uses",
    terms: |prompt| {
        let mut terms = evidence_terms(prompt.decision.as_slice());
        terms.extend(prompt.identifiers.iter().chain([&prompt.patient]).map(term_of_patient));
        Vec::from_iter(terms)
    },
    position: |prompt| prompt.at.0,
};

pub(super) static CORRECTED_USES: Ordered<Outcome> = Ordered {
    name: "uses",
    terms: |outcome| Vec::from_iter(evidence_terms(&outcome.corrections)),
    position: |outcome| outcome.corrections.first().map_or(0, |decision| decision.at.0),
};

fn term_of_patient(patient: &Identifier) -> Vec<u8> {
    encode(&Term::Patient(patient_term(patient)))
}

fn evidence_terms(decisions: &[Decision]) -> BTreeSet<Vec<u8>> {
    let mut terms = BTreeSet::new();
    for decision in decisions.iter().filter(|decision| decision.evidence.is_some()) {
        terms.insert(encode(&Term::Evidence(decision.study.uid.as_str())));
        terms.insert(encode(&Term::AnyEvidence));
    }
    terms
}

/// A prompt with its first decision and all corrections.
pub(crate) struct PromptUse {
    pub prompt: Prompt,
    pub decisions: Vec<Decision>,
}

impl PromptUse {
    fn of(store: &Store, prompt: Prompt) -> Result<Self> {
        let corrections = super::corrections(store, &prompt.id)?;
        let decisions = prompt.decision.iter().cloned().chain(corrections).collect();
        Ok(Self { prompt, decisions })
    }

    /// The prompts of a patient, and of others who have the same number under another issuer.
    pub fn naming<'a>(store: &'a Store, patient: &Identifier) -> Result<impl Iterator<Item = Result<Self>> + use<'a>> {
        let prompts = PROMPTS.ordered(store, &USES, vec![term_of_patient(patient)], None)?;
        Ok(prompts.map(move |found| Self::of(store, found?.1)))
    }

    /// The prompts that keep an evidence copy of a study. One may come twice.
    pub fn resting_on(store: &Store, study: &str) -> Result<Vec<Self>> {
        Self::with_term(store, encode(&Term::Evidence(study)), UnixMillis(u64::MAX))?.collect()
    }

    /// At least the prompts that keep evidence and were last decided before a time. One may come twice.
    pub fn with_old_evidence(store: &Store, before: UnixMillis) -> Result<impl Iterator<Item = Result<Self>>> {
        Self::with_term(store, encode(&Term::AnyEvidence), before)
    }

    fn with_term(store: &Store, term: Vec<u8>, before: UnixMillis) -> Result<impl Iterator<Item = Result<Self>>> {
        let decided = PROMPTS.ordered(store, &USES, vec![term.clone()], None)?;
        let corrected = PROMPT_OUTCOMES.ordered(store, &CORRECTED_USES, vec![term], None)?;
        let cursors = until(decided, before).chain(until(corrected, before));
        // Both tables have the prompt's ID as their key.
        let prompts = cursors.map(|cursor| PROMPTS.by_name_hash(store, cursor?.tiebreak()));
        Ok(prompts.flat_map(move |prompts| match prompts {
            Ok(prompts) => prompts.into_iter().map(|prompt| Self::of(store, prompt)).collect(),
            Err(error) => vec![Err(error)],
        }))
    }
}

/// The places of the records before a time.
fn until<V>(
    records: impl Iterator<Item = Result<(Cursor, V)>>,
    before: UnixMillis,
) -> impl Iterator<Item = Result<Cursor>> {
    let cursors = records.map(|found| found.map(|(cursor, _)| cursor));
    cursors.take_while(move |cursor| !matches!(cursor, Ok(cursor) if cursor.position() >= before.0))
}
