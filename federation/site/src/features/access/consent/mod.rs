//! Patients' consents: issuing codes, recording grants and denials, revoking, and listing what is in force.
//!
//! - [`ConsentRecords`] stores pending consents and local revocations
//! - [`Recorder`] brings a consent into the ledger
//! - [`Codes`] issues the one-time codes that prove a patient's consent to the holder
//! - [`Deadlines`] says by when every holder enforces a revocation
//! - [`Consents`] has the operations: grant, opt out, revoke and list

mod act;
mod carried;
mod code_text;
mod codes;
mod custody;
mod deadlines;
mod denials;
mod desk;
mod error;
mod grant;
mod later_documents;
mod list;
mod recorder;
mod records;
mod renumbered;
mod replay;
mod revoke;
mod terms;
mod unmerge;
mod withdrawn;

use std::sync::Arc;

pub(crate) use carried::{Carrier, void_codes, withdrawn_before};
pub use code_text::CodeError;
#[cfg(test)]
pub(crate) use codes::CODES;
pub use codes::{Codes, IssueCode, IssuedCode};
pub use deadlines::{Deadlines, RevocationTimes};
pub use denials::AccessAfterLifting;
pub(crate) use denials::{blocking_denials, general_opt_outs};
pub use desk::OptedOut;
pub use error::ConsentError;
pub use grant::{GrantConsent, Submitted};
#[cfg(test)]
pub(crate) use later_documents::POSSIBLE_DENIALS;
pub use list::{ConsentEntry, ConsentState, Effect};
pub use recorder::Recorder;
pub use records::ConsentRecords;
pub(crate) use records::{RESEARCH_PATIENTS, note_consent};
pub use revoke::{NoDenial, RevokeConsent, Revoked};
pub use terms::GrantScope;
pub(crate) use terms::validity_start;
pub use unmerge::ConsentChange;
pub(crate) use unmerge::{Period, Watermark};
#[cfg(test)]
pub(crate) use {grant::Awaited, recorder::revocation_draft, records::PendingState};

use crate::SiteConfig;
use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::features::audit::Audit;
use crate::features::patients::PatientInput;
use crate::features::persons::Persons;
pub use crate::features::provenance::BlockingDenial;
use crate::ledger::{AccessChanges, Ledger, PrunedEntries};
use crate::patient_keys::PatientKeys;
use crate::ports::Runtime;
use crate::store::Store;
use crate::submission::Commands;

pub struct Consents {
    pub(crate) audit: Arc<Audit>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) records: Arc<ConsentRecords>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) codes: Arc<Codes>,
    pub(crate) deadlines: Arc<Deadlines>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) pruned: Arc<PrunedEntries>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// Held while a grant with a code is recorded, so that no code is entered twice.
    pub(crate) granting: futures::lock::Mutex<()>,
}
