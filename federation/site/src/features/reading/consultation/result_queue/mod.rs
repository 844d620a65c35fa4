//! Queues results for the hospital information system in their event's own write. The feature `results` delivers them.

mod corrections;
mod queue;

use std::sync::Arc;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_consensus::SiteId;

pub(crate) use corrections::{ids_of, is_void, with_patient_ids};
pub(crate) use queue::{DECLINED_PROMPTS, RESULT_ADDRESSEES, Restatement, Subject};
pub use queue::{Queued, ResultQueue};

use crate::features::identity::PatientRecord;

/// It is stored: append variants only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum ResultKind {
    Report,
    Correction,
    Withdrawal,
    CriticalFinding,
    Recognition,
    RecognitionWithdrawal,
}

/// Why a result has not been delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Its turn has not come.
    Queued,
    /// No connection was made, so the destination's other results are not tried either.
    Unreachable,
    /// It was refused, or not answered.
    Unacknowledged,
    InDoubt,
    Moved,
    NoPatientId,
    Restored,
    NoDestination,
    Unreadable,
}

/// The detail may quote the receiver, and so name a patient.
#[derive(Clone)]
pub struct Failure {
    pub cause: Cause,
    pub detail: String,
}

impl From<Cause> for Failure {
    fn from(cause: Cause) -> Self {
        Self { cause, detail: String::new() }
    }
}

pub trait Transport: Send + Sync {
    /// Makes one attempt in bounded time, which succeeds only if the receiver acknowledges it.
    fn send<'a>(&'a self, result: &'a Outgoing) -> BoxFuture<'a, Result<(), Failure>>;

    /// Whether its format states confidentiality. A sensitive or restricted study's results then have the section `sensitive`.
    fn states_confidentiality(&self) -> bool {
        false
    }

    /// Whether the receiver files each report, correction and withdrawal as a document that replaces another.
    fn keeps_documents(&self) -> bool {
        false
    }

    /// Takes the place of `send` for those results.
    fn send_document<'a>(
        &'a self,
        it: &'a Outgoing,
        _document: &'a Document,
    ) -> BoxFuture<'a, Result<Answer, Failure>> {
        let sending = self.send(it);
        Box::pin(async move { sending.await.map(|()| Answer::Accepted) })
    }
}

/// What a platform has said about a document. After any other outcome, it may or may not have filed it.
#[non_exhaustive]
pub enum Answer {
    Accepted,
    /// With its reason, which may name a patient.
    Refused(String),
}

/// A document's place among the versions of a report. It is stored as postcard.
#[derive(Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Document {
    pub id: String,
    /// What the versions for one patient share.
    pub set: String,
    pub version: u32,
    /// The ID and version of the document that it replaces.
    pub parent: Option<(String, u32)>,
}

pub struct Destination {
    pub name: String,
    pub site: SiteId,
    /// Of the patient IDs that it knows.
    pub issuer: String,
    pub kinds: Vec<ResultKind>,
    pub transport: Arc<dyn Transport>,
}

/// The patient and the order as the destination knows them. It is stored as postcard.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addressee {
    pub patient: PatientRecord,
    pub visit: String,
    pub placer_number: String,
    pub filler_number: String,
    pub accession: String,
    pub procedure_code: String,
    pub procedure_text: String,
}

pub struct Section {
    pub code: &'static str,
    /// In Chinese.
    pub title: &'static str,
    pub text: String,
}

pub struct Outgoing {
    pub result: Queued,
    pub to: Addressee,
    /// Of a report.
    pub version: Option<u32>,
    /// The name of who signed, raised or decided it.
    pub by: String,
    /// YYYYMMDD, or empty.
    pub study_date: String,
    pub utc_offset_hours: i8,
    pub sections: Vec<Section>,
}
