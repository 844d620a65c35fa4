//! What a holder asks the rules when somebody wants an examination of its own: the consents under the patient's
//! numbers, judged by this holder, and the circumstances (DESIGN section 7, promise P4).
//!
//! Invariants:
//! 1. Only numbers count that this site itself knows for the patient: the registration's, the own crosswalk's, and
//!    those that this site linked. Any member can write a link; one that counted would lend a stranger's consent. A grant
//!    counts only under a number that the crosswalk still gives the patient: a wrong row that was taken back may have left
//!    its link in the ledger.
//! 2. A consent's evidence is what *this* node could verify: a patient's confirmation only with a code that this site
//!    handed out, for what the patient agreed to, and for one consent ([`crate::confirmation`]).
//! 3. A denial counts whoever recorded it and with whatever evidence: what is refused wrongly costs a question, what
//!    is sent wrongly stays known.
//! 4. What this replica has not read could be a denial, and is refused like one. What its author wrote so that nobody
//!    can read it is none ([`crate::history`]): a member cannot close a patient by writing rubbish, only by a denial,
//!    which says who wrote it.
//!
//! Not here: keys, codes and the catalogue, which the driver brings; what the rules say, which is `tessera_policy`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tessera_consensus::replica::Replica;
use tessera_consensus::{LedgerIndex, LedgerSize, SiteId, UnixMillis};
use tessera_policy::{
    Action, Circumstances, ConsentDecision, ConsentId, DurationMs, EvidenceClass, Freshness, Identifier, KnownConsent,
    Purpose, Request, Resource, Standing, StudyFacts, UserAssertion,
};
use tessera_storage::engine::EngineError;

use crate::history::{FoundConsent, History, Problem};
use crate::machine::contracts::contracts_of;
use crate::wire::v1::{ContractPublic, EvidenceProof};
use crate::{policy_site, policy_time};

/// Numbers of one patient that a holder follows: more than any hospital gives, and each is linked by this site.
const IDENTIFIERS_MAX: usize = 256;

/// Something of the patient's was not read by this node: it may be a denial.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unread {
    #[error("cannot read all of the patient's consents: {0:?}")]
    Record(Problem),
    #[error("the patient has more than {IDENTIFIERS_MAX} identifiers at this site: remove incorrect links")]
    Numbers,
    #[error(
        "this hospital has linked the patient to an identifier that is missing from its crosswalk: import the \
         crosswalk rows again"
    )]
    Unknown,
}

/// The way through a patient's numbers: take [`Inquiry::next`], look its history up, give it to [`Inquiry::take`], until
/// there is none left.
pub struct Inquiry<'a> {
    sites: &'a [SiteId],
    /// With whether grants count that lie under it.
    identifiers: BTreeMap<Identifier, bool>,
    open: VecDeque<Identifier>,
    /// The number that was taken last.
    under: Option<Identifier>,
    /// Numbers that this site gives one person now.
    stated: Vec<(Identifier, Identifier)>,
    /// This site's links: those of which an end is named, and those of which one is not.
    named: BTreeSet<LedgerIndex>,
    unnamed: BTreeSet<LedgerIndex>,
    consents: Vec<(Identifier, FoundConsent)>,
    seen: BTreeSet<ConsentId>,
}

impl<'a> Inquiry<'a> {
    /// `own` are the numbers that this node itself gives the patient, `sites` those for which it speaks. `under` is the one
    /// under which the examination was registered: it may have been another's.
    pub fn new(sites: &'a [SiteId], own: Vec<Identifier>, under: &Identifier) -> Self {
        let mut identifiers: BTreeMap<Identifier, bool> = own.into_iter().map(|number| (number, true)).collect();
        identifiers.entry(under.clone()).or_insert(false);
        let open = identifiers.keys().cloned().collect();
        let (stated, named, unnamed) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        let (consents, seen) = (Vec::new(), BTreeSet::new());
        Self { sites, identifiers, open, under: None, stated, named, unnamed, consents, seen }
    }

    /// The number whose history is wanted now.
    #[allow(clippy::should_implement_trait)]
    pub fn next(&mut self) -> Option<Identifier> {
        self.under = self.open.pop_front();
        self.under.clone()
    }

    /// What lies under the number that was taken last. `beside` are others that this site has for the same person's, or had
    /// lately, and whether it has them for such now.
    pub fn take(&mut self, history: History, beside: Vec<(Identifier, bool)>) -> Result<(), Unread> {
        let Some(under) = self.under.take() else { return Ok(()) };
        if let Some(problem) = history.problems.into_iter().find(Problem::may_hide_something) {
            return Err(Unread::Record(problem));
        }
        let mut others: Vec<Identifier> = Vec::new();
        for (other, is_stated) in beside {
            if is_stated {
                self.stated.push((under.clone(), other.clone()));
            }
            others.push(other);
        }
        let own = |site: &SiteId| self.sites.contains(site);
        for link in history.links.into_iter().filter(|link| link.ended.is_none() && own(&link.details.site)) {
            let ends = if link.details.other.is_some() { &mut self.named } else { &mut self.unnamed };
            ends.insert(link.place.index);
            others.extend(link.details.other);
        }
        for other in others {
            if self.identifiers.contains_key(&other) {
                continue;
            }
            if self.identifiers.len() == IDENTIFIERS_MAX {
                return Err(Unread::Numbers);
            }
            self.identifiers.insert(other.clone(), false);
            self.open.push_back(other);
        }
        let new = history.consents.into_iter().filter(|found| self.seen.insert(found.details.consent));
        self.consents.extend(new.map(|found| (under.clone(), found)));
        Ok(())
    }

    /// The patient's numbers under which grants count, and every consent that counts.
    pub fn finish(mut self) -> Result<(Vec<Identifier>, Vec<FoundConsent>), Unread> {
        if !self.unnamed.is_subset(&self.named) {
            return Err(Unread::Unknown);
        }
        let mut grows = true;
        while std::mem::take(&mut grows) {
            for (one, other) in &self.stated {
                if self.identifiers[one] != self.identifiers[other] {
                    self.identifiers.extend([(one.clone(), true), (other.clone(), true)]);
                    grows = true;
                }
            }
        }
        let denies = |found: &FoundConsent| found.details.terms.decision() == ConsentDecision::Deny;
        let counting = self.consents.into_iter().filter(|(under, found)| denies(found) || self.identifiers[under]);
        let consents = counting.map(|(_, found)| found).collect();
        let counting = self.identifiers.into_iter().filter(|(_, counts)| *counts).map(|(number, _)| number);
        Ok((counting.collect(), consents))
    }
}

/// What this node adds to what the ledger says of consents.
#[derive(Debug)]
pub struct Witness<'a> {
    /// Whose codes, attestations and forms count: the holder's, and not those of its node's other sites.
    pub sites: &'a [SiteId],
    /// As far as the newest certificate reaches here.
    pub certified: LedgerSize,
    /// Those that a code confirms which this site handed out.
    pub confirmed: BTreeSet<ConsentId>,
    /// Those that the patient took back at this very site.
    pub revoked_here: BTreeSet<ConsentId>,
}

impl Witness<'_> {
    pub fn judge(&self, consent: &FoundConsent) -> KnownConsent {
        let details = &consent.details;
        let is_own_code = matches!(&details.proof, EvidenceProof::Code { site, .. } if self.sites.contains(site));
        let evidence =
            match (is_own_code && self.confirmed.contains(&details.consent), self.sites.contains(&details.author)) {
                (true, _) => Some(EvidenceClass::PatientConfirmation),
                // A class that the author claims without proof counts for what the author's own staff can attest.
                (false, true) => Some(details.evidence.min(EvidenceClass::SignedForm)),
                (false, false) => None,
            };
        let standing = |index: LedgerIndex| match self.certified.contains(index) {
            true => Standing::Certified,
            false => Standing::Recorded,
        };
        let here = self.revoked_here.contains(&details.consent).then_some(Standing::Recorded);
        KnownConsent {
            id: details.consent,
            author: policy_site(&details.author),
            evidence,
            terms: details.terms.clone(),
            standing: standing(consent.place.index),
            revocation: consent.revoked.map(standing).or(here),
        }
    }
}

/// What standing contracts between a holder's site and another's let them go on with.
///
/// It opens nothing by itself. The rules know contracts that do, for examinations without special marks; what marks an
/// examination has is not the archive's word yet, so no such contract counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Agreed {
    /// How old a decision's knowledge may be for the purpose that was asked about; 0 when no contract covers it.
    pub limit_ms: u64,
}

impl Agreed {
    /// `replica` is the holder's. Only contracts count whose last signature is certified, and none that a party ended, certified
    /// or not.
    pub fn between(
        replica: &Replica,
        holder: &SiteId,
        requester: &SiteId,
        purpose: Purpose,
        now: UnixMillis,
    ) -> Result<Self, EngineError> {
        Ok(Self::if_covered(replica, holder, requester, purpose, now)?.unwrap_or_default())
    }

    /// Like [`Self::between`], but `None` if no contract covers the purpose.
    pub fn if_covered(
        replica: &Replica,
        holder: &SiteId,
        requester: &SiteId,
        purpose: Purpose,
        now: UnixMillis,
    ) -> Result<Option<Self>, EngineError> {
        Self::if_bound(replica, holder, requester, purpose, now, |terms| !terms.is_for_group())
    }

    /// Like [`Self::if_covered`], which has no directory and so leaves out the contracts of groups. `binds` says
    /// whether a contract binds both sites.
    pub fn if_bound(
        replica: &Replica,
        holder: &SiteId,
        requester: &SiteId,
        purpose: Purpose,
        now: UnixMillis,
        binds: impl Fn(&ContractPublic) -> bool,
    ) -> Result<Option<Self>, EngineError> {
        let (certified, mut limit_ms) = (replica.certified_size(), None);
        for contract in contracts_of(replica.view(), holder)? {
            let terms = &contract.terms;
            let holds = contract.holds_since().is_some_and(|since| certified.contains(since));
            let in_time = (terms.not_before..=terms.not_after).contains(&now);
            let is_between = holder != requester && terms.parties.contains(requester);
            if holds && in_time && is_between && terms.covers(purpose) && binds(terms) {
                limit_ms = limit_ms.max(Some(terms.freshness_limit_ms));
            }
        }
        Ok(limit_ms.map(|limit_ms| Self { limit_ms }))
    }
}

/// Who asks for what.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub user: UserAssertion,
    pub requester: SiteId,
    pub purpose: Purpose,
    /// Between the two sites.
    pub agreed: Agreed,
    pub study: StudyFacts,
}

/// What this node believes of the present.
#[derive(Clone, Copy, Debug)]
pub struct Present {
    pub now: UnixMillis,
    /// Age of the newest certified state; `None` when it can't be told.
    pub age_ms: Option<u64>,
    /// The federation's; a contract may let the two go on for longer.
    pub limit_ms: u64,
}

/// The question for the rules, and when the first of the consents ends: then it must be asked again.
pub fn question(wanted: Wanted, consents: Vec<KnownConsent>, present: Present) -> (Request, Option<UnixMillis>) {
    let ends = consents.iter().filter_map(|consent| consent.terms.not_after());
    let until = ends.map(|end| UnixMillis(end.as_u64())).filter(|end| *end >= present.now).min();
    let request = Request {
        principal: wanted.user,
        requester: policy_site(&wanted.requester),
        action: Action::Fetch,
        resource: Resource::Study(wanted.study),
        circumstances: Circumstances {
            purpose: wanted.purpose,
            ground: None,
            consents,
            contract_purposes: BTreeSet::new(),
            break_glass: None,
            freshness: Freshness {
                age: present.age_ms.map(DurationMs::new),
                limit: DurationMs::new(present.limit_ms.max(wanted.agreed.limit_ms)),
            },
            now: policy_time(present.now),
        },
    };
    (request, until)
}
