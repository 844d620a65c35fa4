//! Applies the rules to a signed-in user's lookup, before any key is requested.
//!
//! A user with an open encounter for the patient has the duty `encounter`, and any other signed-in user `roster`.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use tessera_federation::{policy_site, policy_time};
use tessera_policy::{
    Circumstances, Decision, DurationMs, Duty, Freshness, Ground, GroundStanding, Identifier, Purpose, Request,
    Resource, Role,
};

use super::{LookJudge, Objection, Policy, PolicyError};
use crate::clock::Clock;
use crate::features::audit::{Action, Event, LookupLog};
use crate::features::encounter_book::EncounterBook;
use crate::features::look_book::{LookBook, is_accountable};
use crate::features::patients::PatientInput;
use crate::ledger::Ledger;
use crate::text::Message;
use crate::{Caller, Result, SiteError};

pub struct LookupGate {
    pub(crate) policy: Arc<Policy>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) looks: Arc<LookBook>,
    /// Set once all services exist.
    pub(crate) judge: OnceLock<Box<dyn LookJudge>>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
}

impl LookupGate {
    pub(crate) async fn admit(&self, caller: &Caller, typed: &Identifier) -> Result<()> {
        let Some(refusal) = self.refusal(caller, typed)? else { return Ok(()) };
        self.refuse(caller, typed, refusal).await
    }

    /// Notes a look for the privacy officer, and returns what stricter privacy has against it.
    pub(crate) async fn note_look(
        &self,
        caller: &Caller,
        typed: &Identifier,
        known_as: &[Identifier],
    ) -> Result<Option<Objection>> {
        self.looks.note_look(caller, typed, known_as);
        // A quality reviewer treats nobody, and the holder admits one only under a contract.
        if !is_accountable(caller) || caller.role == Role::QualityReviewer {
            return Ok(None);
        }
        let privacy = *self.ledger.privacy()?;
        if !privacy.is_strict {
            return Ok(None);
        }
        let look = self.looks.look_now(typed, known_as);
        self.judge()?.objection(caller.clone(), look, privacy.self_declared_budget).await
    }

    pub(crate) fn judge(&self) -> Result<&dyn LookJudge> {
        self.judge.get().map(AsRef::as_ref).ok_or_else(|| SiteError::inconsistent("the site has stopped"))
    }

    /// Adds a refusal to the audit trail, and returns it.
    pub(crate) async fn refuse(&self, caller: &Caller, typed: &Identifier, refusal: PolicyError) -> Result<()> {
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
