//! An order as it is stored. The order of fields and variants is part of the disk format.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::RecognitionId;
use tessera_policy::Identifier;
use tessera_policy::internal::is_placeholder_number;

use crate::features::identity::PatientRecord;
use crate::features::work_items::OrderId;

/// DICOM's limit for a short string.
pub(super) const ID_CHARS_MAX: usize = 16;
/// And for a long one.
const DESCRIPTION_CHARS_MAX: usize = 64;

/// One requested procedure, with values as DICOM has them.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderDetails {
    pub patient: PatientRecord,
    pub placer_number: String,
    pub filler_number: String,
    pub accession: String,
    pub requested_procedure_id: String,
    pub step_id: String,
    pub procedure_code: String,
    pub procedure_scheme: String,
    pub procedure_text: String,
    pub modality: String,
    /// Several are separated by backslashes.
    pub station_ae: String,
    pub scheduled_date: String,
    pub scheduled_time: String,
    pub priority: String,
    pub reason: String,
    pub requesting_physician: String,
    pub referring_physician: String,
    pub visit: String,
    pub location: String,
    /// The name of the ordering clinician's account, which need not exist.
    pub clinician: String,
}

impl OrderDetails {
    /// Their positions are part of the disk format.
    pub(super) fn texts(&mut self) -> [&mut String; 22] {
        [
            &mut self.patient.name,
            &mut self.patient.sex,
            &mut self.patient.birth_date,
            &mut self.placer_number,
            &mut self.filler_number,
            &mut self.accession,
            &mut self.requested_procedure_id,
            &mut self.step_id,
            &mut self.procedure_code,
            &mut self.procedure_scheme,
            &mut self.procedure_text,
            &mut self.modality,
            &mut self.station_ae,
            &mut self.scheduled_date,
            &mut self.scheduled_time,
            &mut self.priority,
            &mut self.reason,
            &mut self.requesting_physician,
            &mut self.referring_physician,
            &mut self.visit,
            &mut self.location,
            &mut self.clinician,
        ]
    }

    /// Takes from `other` what is empty here.
    pub(super) fn completed_from(mut self, mut other: Self) -> Self {
        for (own, other) in self.texts().into_iter().zip(other.texts()).filter(|(own, _)| own.is_empty()) {
            std::mem::swap(own, other);
        }
        self
    }

    /// Those that are known, the placer's first.
    pub(super) fn numbers(&self) -> impl DoubleEndedIterator<Item = &String> {
        [&self.placer_number, &self.filler_number, &self.accession].into_iter().filter(|it| !it.is_empty())
    }

    /// The order numbers that both have decide, or else the accession number. Several procedures can share them.
    /// A placeholder, which releases up to 0.4 stored, is no number.
    pub(super) fn is_same_order(&self, other: &Self) -> bool {
        let agree = |one: &String, other: &String| {
            (!is_placeholder_number(one) && !is_placeholder_number(other)).then(|| one == other)
        };
        match (agree(&self.placer_number, &other.placer_number), agree(&self.filler_number, &other.filler_number)) {
            (None, None) => agree(&self.accession, &other.accession).unwrap_or(false),
            (placer, filler) => placer != Some(false) && filler != Some(false),
        }
    }

    /// Whether a device of this modality may perform it. Radiography devices call themselves either CR or DX.
    pub fn suits(&self, modality: &str) -> bool {
        let own = self.modality.as_str();
        own.is_empty() || own == modality || matches!((own, modality), ("CR", "DX") | ("DX", "CR"))
    }

    /// As much of the procedure's text as a DICOM description holds.
    pub fn description(&self) -> &str {
        let text = self.procedure_text.as_str();
        text.char_indices().nth(DESCRIPTION_CHARS_MAX).map_or(text, |(end, _)| text[..end].trim_end())
    }

    /// What tells the procedures of one order apart.
    pub(super) fn procedure(&self) -> &str {
        if self.procedure_code.is_empty() { &self.procedure_text } else { &self.procedure_code }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum OrderState {
    Scheduled,
    Cancelled,
    Completed,
    /// Its study has arrived.
    Performed,
}

/// The background work that an order still needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Step {
    Check,
    Prefetch,
    Done,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Order {
    pub(super) id: OrderId,
    pub site: SiteId,
    /// The patient ID as the ledger names it.
    pub patient: Identifier,
    pub details: OrderDetails,
    pub study_uid: String,
    pub state: OrderState,
    pub placed: UnixMillis,
    pub expires: UnixMillis,
    /// No earlier study is this order's.
    pub(super) first_day: Day,
    /// The program that placed it, and that program's time of the last change as `YYYYMMDDHHMMSS`.
    pub(super) placed_by: String,
    pub(super) changed: String,
    pub step: Step,
    /// The step's failed attempts, and the time of the next.
    pub(super) attempts: u32,
    pub(super) due: UnixMillis,
    pub(super) prefetch_max: u8,
    pub(super) prompt: Option<RecognitionId>,
    /// The UIDs of the studies that the check found, the best first.
    pub(super) candidates: Vec<String>,
    /// The UIDs of the studies that were prefetched.
    pub prefetched: Vec<String>,
}

/// Whether the first attempt to check an order for recognisable studies is still to come.
pub fn awaits_first_check(order: &Order) -> bool {
    order.state == OrderState::Scheduled && order.step == Step::Check && order.attempts == 0
}

impl Order {
    pub(crate) fn id(&self) -> OrderId {
        self.id
    }

    /// Whether it only records a cancellation, completion or change, for procedures whose messages are late.
    pub(super) fn is_tombstone(&self) -> bool {
        self.study_uid.is_empty()
    }

    pub(crate) fn is_placed_by(&self, user: &str) -> bool {
        self.placed_by.to_lowercase() == user.to_lowercase()
    }

    /// Whether it is the tombstone of a change without a procedure. No other has this state.
    pub(super) fn is_early_change(&self) -> bool {
        self.is_tombstone() && self.state == OrderState::Performed
    }

    /// Drops what was found for the order, and has it checked again.
    pub(super) fn start_over(&mut self, now: UnixMillis) {
        (self.step, self.attempts, self.due, self.prompt) = (Step::Check, 0, now, None);
        self.candidates.clear();
        self.prefetched.clear();
    }
}
