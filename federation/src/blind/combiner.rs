//! Combines evaluations by shares into the identifier keys that the whole index key would give.
//!
//! An answer names its sharing by a commitment. Any commitment to the year's public key will do: enough answers that
//! verify against the same one interpolate to the right result. Answers of different sharings are never mixed.

use std::collections::BTreeMap;

use voprf::{EvaluationElement, OprfClient, Proof, Ristretto255, VoprfClient};
use zeroize::Zeroizing;

use super::key::IdentifierKey;
use super::oprf::{BlindError, Blinding};
use super::sharing::{Point, interpolate, point, point_bytes};
use crate::wire::v1::OprfSuite;
use crate::wire::v3::{Commitment, PartialEvaluation};

/// The verified answers for one year.
struct Answers {
    /// The sharing that the local ledger has.
    known: Commitment,
    clients: Vec<VoprfClient<Ristretto255>>,
    inputs: Vec<Zeroizing<Vec<u8>>>,
    /// By sharing and position.
    verified: BTreeMap<Commitment, BTreeMap<u8, Vec<Point>>>,
}

impl Answers {
    fn new(known: Commitment) -> Self {
        Self { known, clients: Vec::new(), inputs: Vec::new(), verified: BTreeMap::new() }
    }

    fn add(&mut self, answer: &PartialEvaluation) -> Result<(), BlindError> {
        // An honest holder can have another key only until a recovery rolls it back, so this proves no fault.
        if answer.commitment.public_key() != self.known.public_key() {
            return Ok(());
        }
        let points = self.verify(answer).ok_or(BlindError::Proof)?;
        self.verified.entry(answer.commitment.clone()).or_default().insert(answer.position, points);
        Ok(())
    }

    fn verify(
        &self,
        PartialEvaluation { commitment, position, evaluated, .. }: &PartialEvaluation,
    ) -> Option<Vec<Point>> {
        if evaluated.elements.len() != self.clients.len() {
            return None;
        }
        let public = point(&commitment.public_share(*position)?)?;
        let elements =
            evaluated.elements.iter().map(|bytes| EvaluationElement::<Ristretto255>::deserialize(bytes).ok());
        let elements = elements.collect::<Option<Vec<_>>>()?;
        let proof = Proof::<Ristretto255>::deserialize(&evaluated.proof.concat()).ok()?;
        let inputs: Vec<&[u8]> = self.inputs.iter().map(|input| input.as_slice()).collect();
        let is_proven = VoprfClient::batch_finalize(&inputs, &self.clients, &elements, &proof, public).is_ok();
        if is_proven { evaluated.elements.iter().map(point).collect() } else { None }
    }

    fn missing(&self) -> usize {
        let each = self.verified.iter().map(|(sharing, answers)| sharing.threshold().saturating_sub(answers.len()));
        each.fold(self.known.threshold(), usize::min)
    }

    fn outputs(&self) -> Option<Vec<Zeroizing<[u8; 64]>>> {
        let (_, answers) = self.verified.iter().find(|(sharing, answers)| answers.len() >= sharing.threshold())?;
        (0..self.clients.len()).map(|index| self.output(answers, index)).collect()
    }

    fn output(&self, answers: &BTreeMap<u8, Vec<Point>>, index: usize) -> Option<Zeroizing<[u8; 64]>> {
        let parts: Vec<(u8, Point)> = answers.iter().map(|(position, points)| (*position, points[index])).collect();
        let combined = EvaluationElement::<Ristretto255>::deserialize(&point_bytes(interpolate(&parts))).ok()?;
        // The combination has no proof of its own. The base mode unblinds and hashes alike, and asks for none.
        let state = Zeroizing::new(self.clients[index].serialize().to_vec());
        let client = OprfClient::<Ristretto255>::deserialize(&state[..32]).ok()?;
        Some(Zeroizing::new(client.finalize(&self.inputs[index], &combined).ok()?.into()))
    }
}

/// Collects the holders' answers to one request.
pub struct Combiner(BTreeMap<u16, Answers>);

impl Combiner {
    /// `commitment_of` gives the ledger's commitment to a year's key.
    pub fn new(blinding: &Blinding, commitment_of: impl Fn(u16) -> Option<Commitment>) -> Result<Self, BlindError> {
        let mut years: BTreeMap<u16, Answers> = BTreeMap::new();
        for (ask, client) in blinding.asks().iter().zip(&blinding.clients) {
            let known = commitment_of(ask.year).ok_or(BlindError::NoSuchYear(ask.year))?;
            let answers = years.entry(ask.year).or_insert_with(|| Answers::new(known));
            answers.clients.push(client.clone());
            answers.inputs.push(ask.input());
        }
        Ok(Self(years))
    }

    /// Verifies and keeps one holder's answer, which may leave years out. An error means that the holder is faulty.
    pub fn add(&mut self, answer: &[PartialEvaluation]) -> Result<(), BlindError> {
        answer.iter().try_for_each(|it| self.0.get_mut(&it.year).ok_or(BlindError::NoSuchYear(it.year))?.add(it))
    }

    /// How many more holders must answer, at least.
    pub fn missing(&self) -> usize {
        self.0.values().map(Answers::missing).max().unwrap_or(0)
    }

    /// The keys in the order of [`Blinding::asks`], once no answer is missing.
    pub fn keys(&self) -> Option<Vec<IdentifierKey>> {
        let mut keys = Vec::new();
        for (year, answers) in &self.0 {
            let outputs = answers.outputs()?.into_iter();
            keys.extend(outputs.map(|output| IdentifierKey::new(OprfSuite::Ristretto255Sha512, *year, output)));
        }
        Some(keys)
    }
}

#[cfg(test)]
#[path = "combiner_tests.rs"]
mod tests;
