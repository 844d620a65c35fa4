//! Applies the rules to a signed-in user's lookup, before any key is requested.
//!
//! A user with an open encounter for the patient has the duty `encounter`, and any other signed-in user `roster`.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_federation::{policy_site, policy_time};
use tessera_policy::{
    Circumstances, Decision, DurationMs, Duty, Freshness, Ground, GroundStanding, Identifier, Purpose, Request,
    Resource,
};

use super::{Policy, PolicyError};
use crate::clock::Clock;
use crate::features::audit::{Action, Event, LookupLog};
use crate::features::encounter_book::EncounterBook;
use crate::features::look_book::LookBook;
use crate::features::patients::PatientInput;
use crate::ledger::Ledger;
use crate::text::Message;
use crate::{Caller, Result};

pub struct LookupGate {
    pub(crate) policy: Arc<Policy>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) looks: Arc<LookBook>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
}

impl LookupGate {
    /// A refusal is added to the audit trail.
    pub(crate) async fn admit(&self, caller: &Caller, typed: &Identifier) -> Result<()> {
        let Some(refusal) = self.refusal(caller, typed)? else { return Ok(()) };
        let event = (Event::by(caller, Action::LookupDenied), Message::of(&refusal));
        self.log.append_event(caller, event, vec![typed.clone()]).await?;
        Err(refusal.into())
    }

    pub(crate) fn refusal(&self, caller: &Caller, typed: &Identifier) -> Result<Option<PolicyError>> {
        if !caller.is_confined {
            return Ok(None);
        }
        let has_encounter = self.encounters.find(caller, &self.input.aliases(typed)?).is_some();
        let duty = if has_encounter { Duty::Encounter } else { Duty::Roster };
        let age = self.clock.freshness_ms().map(DurationMs::new);
        let request = Request {
            principal: caller.assertion()?,
            requester: policy_site(&caller.site),
            action: tessera_policy::Action::Lookup,
            resource: Resource::Index,
            circumstances: Circumstances {
                purpose: Purpose::Treatment,
                ground: Some(Ground { duty, standing: GroundStanding::Accepted }),
                consents: Vec::new(),
                contract_purposes: BTreeSet::new(),
                break_glass: None,
                freshness: Freshness { age, limit: DurationMs::new(self.ledger.domain().freshness_limit_ms) },
                now: policy_time(self.clock.now()),
            },
        };
        let Decision::Deny { reasons } = self.policy.in_force(&caller.site)?.decide(&request) else { return Ok(None) };
        Ok(Some(PolicyError::LookupDenied(reasons)))
    }
}
