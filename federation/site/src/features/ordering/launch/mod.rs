//! Lets the hospital information system open one patient for one doctor, who does not sign in.
//!
//! Launches are kept in memory, so a restart ends them. Each use checks the token, the account and the patient's
//! identity again.

mod confinement;
mod service;
mod table;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use tessera_policy::Identifier;

pub use confinement::Subject;
pub use service::{LaunchLink, Launched, Launches, OpenLaunch};
pub use table::LINK_MS;

use crate::Caller;
use crate::features::accounts::{Step, Token};

pub struct Launch {
    /// Random, and no secret: it tells a browser's launches apart.
    pub id: String,
    pub doctor: Caller,
    pub patient: Identifier,
    pub orders: Vec<String>,
    /// What this site knew to be the patient's identifiers.
    identifiers: BTreeSet<Identifier>,
    token: Token,
    /// How often the doctor had been signed out everywhere.
    sign_outs: u64,
    awaits_warning: AtomicBool,
}

impl Launch {
    /// The doctor's credentials are the hospital information system's to check, so only the warning can be due.
    pub fn next_step(&self) -> Option<Step> {
        self.awaits_warning.load(Ordering::SeqCst).then_some(Step::Warning)
    }
}
