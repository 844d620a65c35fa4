//! The audit record of a grant, an opt-out or a revocation, which is written with the change that decides it.

use std::sync::atomic::{AtomicBool, Ordering};

use tessera_policy::{ConsentId, Role};
use tessera_storage::engine::Batch;

use super::Consents;
use crate::features::audit::{Action, Audit, Concerning};
use crate::text::Message;
use crate::{Caller, Result, message};

pub(crate) struct Act<'a> {
    audit: &'a Audit,
    caller: Caller,
    action: Action,
    about: Concerning,
    /// What follows the consent's ID in the detail.
    suffix: Message,
    is_staged: AtomicBool,
}

impl Consents {
    /// `patient` is an identifier as it was typed.
    pub(super) fn act(&self, caller: &Caller, action: Action, patient: Option<&str>, suffix: Message) -> Act<'_> {
        // The portal acts unconfined, but its records must not show what the node's other sites know of the patient.
        let caller = Caller { is_confined: caller.is_confined || caller.role == Role::Patient, ..caller.clone() };
        let about = patient.map_or(Concerning::Nobody, |typed| Concerning::Patient(typed.to_owned()));
        Act { audit: &self.audit, caller, action, about, suffix, is_staged: AtomicBool::new(false) }
    }
}

/// A new batch, with the act's record if there is one.
pub(super) fn audited(act: Option<&Act<'_>>, consent: &ConsentId) -> Result<Batch> {
    let mut batch = Batch::new();
    if let Some(act) = act {
        act.audit.stage(&mut batch, &act.caller, act.action, &act.about, act.detail(consent))?;
        act.is_staged.store(true, Ordering::Relaxed);
    }
    Ok(batch)
}

impl Act<'_> {
    fn detail(&self, consent: &ConsentId) -> Message {
        message!("{consent}{}", self.suffix)
    }

    /// Records a request that no write has carried, such as a repeated one.
    pub(super) async fn finish(&self, consent: &ConsentId) {
        if !self.is_staged.load(Ordering::Relaxed) {
            self.audit.log_change(&self.caller, self.action, self.about.clone(), self.detail(consent)).await;
        }
    }
}
