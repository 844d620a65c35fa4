//! What identity announces to the hospital's orders, and asks of them.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use tessera_clinical::Day;
use tessera_policy::Identifier;

use super::Listed;
use crate::catalogue::StudyRecord;
use crate::features::identity::PatientRecord;
use crate::{Caller, Result};

/// Orders by their ID, each with the patient whom it named. It is part of a stored merge.
pub(crate) type Placed = BTreeMap<[u8; 16], PatientRecord>;

/// It is `Any` for the released `IdentityFeed::report_orders`, which the orders implement with their own types.
pub(crate) trait PatientOrders: std::any::Any + Send + Sync {
    /// In the time zone in which programs date their messages.
    fn today(&self) -> Result<Day>;
    /// The patient with `prior_id` has new data, or was merged into this one.
    fn on_patient_changed<'a>(
        &'a self,
        program: &'a Caller,
        prior_id: &'a str,
        patient: &'a PatientRecord,
    ) -> BoxFuture<'a, Result<()>>;
    /// The open orders of a patient ID, which a merge would move.
    fn patients_under(&self, id: &Identifier) -> Placed;
    /// Gives the orders that are under one of `from` their earlier patient. Returns all that have that patient now.
    fn give_back(&self, placed: &Placed, from: &[Identifier]) -> Result<Vec<Listed>>;
    /// Takes the clinician from the open orders that are not among `kept`, and returns them. They stay on the worklist,
    /// but nothing is looked up for them until they are sent again.
    fn suspend_others(&self, ids: &[Identifier], kept: &Placed) -> Result<Vec<Listed>>;
    fn is_fulfilled_by(&self, order: [u8; 16], study: &StudyRecord) -> bool;
}
