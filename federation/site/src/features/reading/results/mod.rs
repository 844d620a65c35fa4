//! Returns results to the hospital information system: consultation reports, critical findings and recognition decisions.
//!
//! [`ResultQueue`] stores a reference to the event in the event's own write. [`Results`] works out the content and the
//! patient at each attempt, so a correction in between is never missed.

mod content;
mod corrections;
mod delivery;
mod queue;

use std::sync::Arc;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_consensus::SiteId;

pub use content::{Addressee, Outgoing, Section};
pub use queue::{Queued, ResultQueue};

use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::consultation::Cases;
use crate::features::orders::Orders;
use crate::features::recognition::Alerts;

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
}

pub struct Destination {
    pub name: String,
    pub site: SiteId,
    /// Of the patient IDs that it knows.
    pub issuer: String,
    pub kinds: Vec<ResultKind>,
    pub transport: Arc<dyn Transport>,
}

pub struct Results {
    pub(crate) queue: Arc<ResultQueue>,
    pub(crate) cases: Arc<Cases>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) orders: Arc<Orders>,
    pub(crate) alerts: Arc<Alerts>,
}
