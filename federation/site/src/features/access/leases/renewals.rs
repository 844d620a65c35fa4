//! The holder's side of a lease: decides a look at a copy as it would decide a fetch, and audits it.
//!
//! It reads the replica and the catalogue. It writes nothing to the ledger, and never contacts the PACS.

use std::sync::Arc;

use tessera_federation::policy_site;
use tessera_federation::retrieve::wire::v1::{Basis, RetrievalRequest};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::{BasisKind, Decision, Role, Title, UserAssertion};

use super::wire::{Answer, Look, LookKind, Looker};
use crate::caller::CARE_ROLES;
use crate::catalogue::{self, StudyRecord};
use crate::features::audit::{Action, CopyLook, DISCLOSURE_GROUNDS, DISCLOSURES, Grounds};
use crate::features::disclosure::{Holder, Need, Watch, is_lasting};
use crate::features::provenance::{Cause, Position};
use crate::features::recalls::Recalls;
use crate::{Caller, Result};

pub(crate) struct Renewals {
    pub holder: Arc<Holder>,
    pub recalls: Arc<Recalls>,
}

/// What the holder has kept of a disclosure. Cases and peer reviews have no watch.
struct Disclosure {
    request: RetrievalRequest,
    watch: Option<Watch>,
}

/// What the rules say now.
enum Ruling {
    Allowed(BasisKind),
    Refused(Vec<Position>),
    /// This node's knowledge is too old.
    Undecided,
}

struct Decided {
    answer: Answer,
    basis: Option<BasisKind>,
}

impl Decided {
    const UNDECIDED: Self = Self { answer: Answer::Undecided, basis: None };

    fn refused(cause: Cause, only_for: Vec<Position>) -> Self {
        Self { answer: Answer::Refused { cause, only_for }, basis: None }
    }
}

fn position_of(request: &RetrievalRequest) -> Position {
    (request.user.role(), request.user.title())
}

/// Any of the clinical staff may sit at a device.
fn positions_at_device() -> Vec<Position> {
    let titles = || Title::ALL.iter().copied().map(Some).chain([None]);
    CARE_ROLES.into_iter().flat_map(|role| titles().map(move |title| (role, title))).collect()
}

/// The disclosure's request as the looker would have made it, and the positions that must be allowed.
fn as_requested_by(looker: &Looker, basis: &Basis, first: &RetrievalRequest) -> (RetrievalRequest, Vec<Position>) {
    let mut request = first.clone();
    let positions = match looker {
        Looker::SignedIn { user, role, title } => {
            // A copy that the whole site shares does not say what its fetcher's own access rested on.
            if user != first.user.user() || *basis != Basis::default() {
                request.basis = basis.clone();
            }
            request.user = UserAssertion::new(policy_site(&first.requester_site), user.clone(), *role, *title);
            vec![(*role, *title)]
        }
        Looker::Device { .. } => {
            request.basis = basis.clone();
            positions_at_device()
        }
        Looker::Unverified { .. } => vec![position_of(first)],
    };
    (request, positions)
}

impl Renewals {
    /// `None` if this node has made no such disclosure to the sender.
    pub async fn answer(&self, question: &Message) -> Result<Option<Answer>> {
        let look = Look::from_bytes(&question.body)?;
        let Some(disclosure) = self.disclosure(&look, question)? else { return Ok(None) };
        let decided = match self.decide(&look, &disclosure).await {
            Ok(decided) => decided,
            Err(error) => {
                tracing::debug!(%error, "failed to decide a look at a working copy");
                Decided::UNDECIDED
            }
        };
        self.record(&look, &disclosure.request, &decided).await?;
        Ok(Some(decided.answer))
    }

    fn disclosure(&self, look: &Look, question: &Message) -> Result<Option<Disclosure>> {
        let watches = self.holder.watched.of(look.study.as_str())?;
        let watch = watches.into_iter().find(|watch| watch.id == look.disclosure);
        let request = match &watch {
            Some(watch) => Some(watch.request.clone()),
            None => DISCLOSURES.get(&self.holder.store, &look.disclosure)?.map(|signed| signed.request),
        };
        let request = request.filter(|request| {
            request.requester_site == question.from
                && request.study.site == question.to
                && request.study.study_uid == look.study
        });
        Ok(request.map(|request| Disclosure { request, watch }))
    }

    async fn decide(&self, look: &Look, disclosure: &Disclosure) -> Result<Decided> {
        let first = &disclosure.request;
        // No recall reaches this copy, so the answer stands in for one, even in an emergency.
        if disclosure.watch.is_none() && self.holder.is_finding_withdrawn_since(look.disclosure, &first.study)? {
            return Ok(Decided::refused(Cause::ReportWithdrawn, Vec::new()));
        }
        let Some(basis) = &look.basis else { return Ok(Decided::UNDECIDED) };
        let study = catalogue::study(self.holder.catalogue.view(), look.study.as_str())?;
        let is_erased = self.holder.registrations.has_erasure_decision(look.study.as_str())?;
        // A disclosure that returned after a restore waits for its study to be sent again.
        let is_returned = disclosure.watch.as_ref().is_some_and(|watch| watch.then.patient.is_empty());
        let study = match study {
            Some(study) if !is_erased => study,
            None if is_returned && !is_erased => return Ok(Decided::UNDECIDED),
            _ => return Ok(Decided::refused(Cause::Restricted, Vec::new())),
        };
        if let Some(watch) = &disclosure.watch
            && let Some(cause) = self.recalls.cause_of_closure(watch, &study).await?
        {
            return Ok(Decided::refused(cause, Vec::new()));
        }
        if self.holder.store.may_lack_restrictions() {
            return Ok(Decided::UNDECIDED);
        }
        let (request, positions) = as_requested_by(&look.looker, basis, first);
        let refused = match self.rule(&request, &study, &positions).await? {
            Ruling::Allowed(basis) => return Ok(Decided { answer: Answer::Allowed, basis: Some(basis) }),
            Ruling::Undecided => return Ok(Decided::UNDECIDED),
            Ruling::Refused(refused) => refused,
        };
        // If the disclosure itself would be refused, no colleague may open the copy during a later outage.
        Ok(match self.rule(first, &study, &[position_of(first)]).await {
            Ok(Ruling::Refused(_)) => Decided::refused(Cause::Restricted, Vec::new()),
            _ => Decided::refused(Cause::Restricted, refused),
        })
    }

    async fn rule(&self, request: &RetrievalRequest, study: &StudyRecord, positions: &[Position]) -> Result<Ruling> {
        let Some(request) = self.holder.with_present_claim(request)? else {
            return Ok(Ruling::Refused(positions.to_vec()));
        };
        let decisions = self.holder.decide_again(&request, study, positions, Need::Explanation).await?;
        let mut refused = Vec::new();
        let mut allowed = Vec::new();
        for (position, decision) in positions.iter().zip(decisions) {
            match decision {
                Decision::Allow { basis } => allowed.push(Grounds { basis, versions: Vec::new() }.kind()),
                Decision::Deny { reasons } if is_lasting(&reasons) => refused.push(*position),
                Decision::Deny { .. } => {}
            }
        }
        Ok(match allowed.first() {
            _ if !refused.is_empty() => Ruling::Refused(refused),
            Some(basis) if allowed.len() == positions.len() => Ruling::Allowed(*basis),
            _ => Ruling::Undecided,
        })
    }

    /// A look that has taken place is recorded as such, whatever the holder says now.
    async fn record(&self, look: &Look, request: &RetrievalRequest, decided: &Decided) -> Result<()> {
        let name = format!("{}@{}", look.looker.name(), request.requester_site);
        let unverified = Caller::operator(request.study.site.clone(), &name, Role::Service);
        let looker = match &look.looker {
            Looker::SignedIn { role, .. } => Caller { role: *role, is_confined: true, ..unverified },
            Looker::Device { .. } => Caller { is_confined: true, ..unverified },
            Looker::Unverified { .. } => unverified,
        };
        let action = match (&decided.answer, look.delay_s, look.kind) {
            (Answer::Refused { .. }, None, _) => Action::AccessRefused,
            (_, _, LookKind::View) => Action::View,
            (_, _, LookKind::Report) => Action::ReportRead,
            (_, _, LookKind::Export) => Action::Export,
        };
        let of_disclosure = DISCLOSURE_GROUNDS.get(&self.holder.store, &request.challenge)?;
        let basis = decided.basis.or(of_disclosure.map(|grounds| grounds.kind()));
        let basis = basis.filter(|_| action != Action::AccessRefused);
        let recorded = CopyLook { purpose: request.purpose, basis, delay_s: look.delay_s };
        self.holder.audit.record_look(request, &looker, action, &recorded).await
    }
}
