//! Standing contracts, under which hospitals go on exchanging images while they are cut off from the core.
//!
//! One party proposes, every other party agrees to the same terms, and any of them can end the contract alone. What a
//! contract allows is decided by each holder ([`tessera_federation::deciding::Agreed`]).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use strum::{IntoStaticStr, VariantNames};
use tessera_clinical::directory::group_label;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::ContractId;
use tessera_federation::machine::contracts::{ContractRecord, contract, contracts_naming};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, CONTRACT_FRESHNESS_MS_MAX, ContractEndPublic, ContractPublic};
use tessera_policy::Purpose;

use crate::clock::Clock;
use crate::features::audit::{Action, Audit};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::submission::{CommandContext, Commands};
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, SiteConfig, message};

/// How long an operation waits for certification.
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);
/// How far ahead the clock of a party that proposed a renewal may be.
const RENEWAL_SKEW_MS: u64 = 600_000;
/// The limit of the contract's format.
const PARTIES_MAX: usize = 64;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "contract.", serialize_all = "snake_case")]
pub enum ContractError {
    #[error("{}", message!("{_0} is not a site of this federation"))]
    UnknownParty(SiteId),
    #[error("a contract allows at most 14 days offline")]
    OfflineTooLong,
    #[error(transparent)]
    InvalidTerms(DecodeError),
    #[error("{}", message!("the ledger has no contract {_0}"))]
    NotFound(ContractId),
    #[error("this hospital is not a party to the contract")]
    NotAParty,
    #[error("sites of one node need no contract with each other, and only its operator can sign for several of them")]
    SameNode,
    #[error("a party has already ended this contract")]
    Ended,
    /// The change is durable here, and will reach the ledger.
    #[error("the change is pending in the outbox")]
    Pending,
    #[error("pinned evidence needs protocol 4, and a contract for consultation")]
    CannotPin,
    #[error(
        "a contract for a group needs protocol 4, and a group of the directory with 2 to 64 hospitals, this one \
         among them"
    )]
    InvalidGroup,
}

#[derive(Clone, Debug)]
pub struct ProposeContract {
    /// The parties other than the caller's site.
    pub with: Vec<SiteId>,
    pub purposes: Vec<Purpose>,
    /// How old a holder's newest certificate may be.
    pub offline_ms: u64,
    /// How long the contract lasts.
    pub days: u32,
}

#[derive(Clone, Debug)]
pub struct Contract {
    pub terms: ContractPublic,
    pub state: ContractState,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContractState {
    /// These parties have not agreed yet.
    Proposed(Vec<SiteId>),
    Uncertified,
    InForce,
    Ended,
}

pub struct Contracts {
    pub(crate) audit: Arc<Audit>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl Contracts {
    pub async fn propose(&self, caller: &Caller, request: ProposeContract) -> Result<Contract> {
        self.propose_with(caller, request, None, None).await
    }

    /// Proposes a contract under which a requester pins the images of its cases, and their readers drop them.
    pub async fn propose_with_pinned_evidence(&self, caller: &Caller, request: ProposeContract) -> Result<Contract> {
        self.propose_with(caller, request, Some(ContractPublic::PINNED_EVIDENCE), None).await
    }

    /// Proposes a contract to a group's present hospitals, in place of `request.with`. It binds each of them only
    /// while the directory has it in the group.
    pub async fn propose_for_group(
        &self,
        caller: &Caller,
        group: &str,
        request: ProposeContract,
        pins_evidence: bool,
    ) -> Result<Contract> {
        let request = ProposeContract { with: self.parties_in(group, self.config.site_of(caller)?)?, ..request };
        self.propose_with(caller, request, pins_evidence.then_some(ContractPublic::PINNED_EVIDENCE), Some(group)).await
    }

    fn parties_in(&self, group: &str, own: &SiteId) -> Result<Vec<SiteId>> {
        let parties = self.ledger.hospitals_in(group)?;
        let is_valid =
            parties.contains(own) && (2..=PARTIES_MAX).contains(&parties.len()) && self.ledger.has_protocol_4()?;
        if is_valid { Ok(parties) } else { Err(ContractError::InvalidGroup.into()) }
    }

    /// Names a contract's group, and the hospitals that have left or joined it. Empty for a contract without one.
    pub fn group_briefing(&self, terms: &ContractPublic) -> Result<Vec<Message>> {
        if !terms.is_for_group() {
            return Ok(Vec::new());
        }
        let Some(group) = self.ledger.directory()?.group_of(terms) else {
            return Ok(vec![message!("the directory no longer has this contract's group, so it binds nobody")]);
        };
        let members = self.ledger.hospitals_in(&group)?;
        let lacking = |all: &[SiteId], other: &[SiteId]| {
            let names = Vec::from_iter(all.iter().filter(|it| !other.contains(it)).map(|it| self.ledger.site_name(it)));
            (!names.is_empty()).then(|| names.join(", "))
        };
        let mut lines = vec![message!("it binds a party only while that belongs to {}", group_label(&group))];
        lines.extend(lacking(&terms.parties, &members).map(|names| message!("these have left the group: {names}")));
        lines.extend(
            lacking(&members, &terms.parties)
                .map(|names| message!("these joined the group later, and need a new contract: {names}")),
        );
        Ok(lines)
    }

    async fn propose_with(
        &self,
        caller: &Caller,
        request: ProposeContract,
        option: Option<u16>,
        group: Option<&str>,
    ) -> Result<Contract> {
        for site in &request.with {
            if !self.ledger.knows_site(site)? {
                return Err(ContractError::UnknownParty(site.clone()).into());
            }
        }
        if request.offline_ms > CONTRACT_FRESHNESS_MS_MAX {
            return Err(ContractError::OfflineTooLong.into());
        }
        let parties: BTreeSet<SiteId> =
            request.with.into_iter().chain([self.config.site_of(caller)?.clone()]).collect();
        let options = option.into_iter().chain(group.map(|_| ContractPublic::FOR_GROUP));
        let purposes: BTreeSet<u16> = request.purposes.into_iter().map(u16::from).chain(options).collect();
        let now = self.clock.now();
        let terms = ContractPublic {
            version: v1::VERSION,
            contract: self.new_id(group),
            parties: parties.into_iter().collect(),
            not_before: now,
            not_after: now.plus_ms(u64::from(request.days) * DAY_MS),
            freshness_limit_ms: request.offline_ms,
            purposes: purposes.into_iter().collect(),
        };
        terms.validate().map_err(ContractError::InvalidTerms)?;
        self.require_signable(caller, &terms)?;
        self.submit(caller, "propose", terms.contract, v1::CONTRACT, terms.to_bytes()).await
    }

    fn new_id(&self, group: Option<&str>) -> ContractId {
        let random: [u8; 16] = self.runtime.random();
        group.map_or(ContractId::from_bytes(random), |group| ContractPublic::id_for_group(random, group))
    }

    pub async fn agree(&self, caller: &Caller, id: ContractId) -> Result<Contract> {
        let (record, own) = self.as_party(caller, id)?;
        if record.ended.is_some() {
            return Err(ContractError::Ended.into());
        }
        if record.agreed.iter().any(|(site, _)| *site == own) {
            return Ok(self.describe(record));
        }
        self.require_signable(caller, &record.terms)?;
        self.submit(caller, "agree", id, v1::CONTRACT, record.terms.to_bytes()).await
    }

    /// Signs the same terms for `days` from now, as a new contract that overlaps the old one. If a party has already
    /// proposed that, for no longer, it agrees instead. A group's contract goes to the group's present hospitals.
    pub async fn renew(&self, caller: &Caller, id: ContractId, days: u32) -> Result<Contract> {
        let (old, own) = self.as_party(caller, id)?;
        if old.ended.is_some() {
            return Err(ContractError::Ended.into());
        }
        let group = self.ledger.directory()?.group_of(&old.terms);
        let (now, contract) = (self.clock.now(), self.new_id(group.as_deref()));
        let not_after = now.plus_ms(u64::from(days) * DAY_MS);
        if not_after <= old.terms.not_after {
            return Ok(self.describe(old));
        }
        let mut terms = ContractPublic { contract, not_before: now, not_after, ..old.terms.clone() };
        let closed = self.closed_parties(&terms)?;
        terms.parties.retain(|it| *it == own || !closed.contains(it));
        if terms.is_for_group() {
            terms.parties = self.parties_in(group.as_deref().ok_or(ContractError::InvalidGroup)?, &own)?;
        }
        let is_renewal = |it: &ContractPublic| {
            (&it.parties, &it.purposes, it.freshness_limit_ms)
                == (&terms.parties, &terms.purposes, terms.freshness_limit_ms)
                && group.as_ref().is_none_or(|group| it.names_group(group))
                && it.not_before <= now.plus_ms(RENEWAL_SKEW_MS)
                && now.max(old.terms.not_after) < it.not_after
                && it.not_after <= not_after.plus_ms(RENEWAL_SKEW_MS)
        };
        let known = contracts_naming(self.ledger.state(), &[own])?.into_iter();
        let renewals = known.filter(|it| it.ended.is_none() && is_renewal(&it.terms));
        if let Some(proposed) = renewals.max_by_key(|it| it.terms.not_after) {
            return self.agree(caller, proposed.terms.contract).await;
        }
        terms.validate().map_err(ContractError::InvalidTerms)?;
        self.require_signable(caller, &terms)?;
        self.submit(caller, "propose", contract, v1::CONTRACT, terms.to_bytes()).await
    }

    /// A site's agreed contracts, expired ones too, that nobody has ended and that later ones do not fully replace.
    pub fn unrenewed(&self, site: &SiteId) -> Result<Vec<ContractPublic>> {
        let (now, mut agreed) = (self.clock.now(), contracts_naming(self.ledger.state(), std::slice::from_ref(site))?);
        let directory = self.ledger.directory()?;
        agreed.retain(|it| it.agreed.len() == it.terms.parties.len() && directory.binds(&it.terms, site));
        let mut all = Vec::new();
        for ContractRecord { terms, .. } in agreed.iter().filter(|it| it.ended.is_none()) {
            // Ending a contract does not bring back the expired one that it replaced.
            let later = agreed.iter().filter(|it| it.ended.is_none() || terms.not_after < now).map(|it| &it.terms);
            let later = Vec::from_iter(later.filter(|it| terms.not_after < it.not_after));
            let continues = |party: &SiteId| {
                let covers =
                    |purpose: &u16| later.iter().any(|it| directory.binds(it, party) && it.purposes.contains(purpose));
                terms.purpose_numbers().all(covers)
            };
            let closed = self.closed_parties(terms)?;
            let is_settled =
                |it: &SiteId| it == site || self.config.are_siblings(site, it) || closed.contains(it) || continues(it);
            if !terms.parties.iter().filter(|it| directory.binds(terms, it)).all(is_settled) {
                all.push(terms.clone());
            }
        }
        Ok(all)
    }

    fn closed_parties(&self, terms: &ContractPublic) -> Result<Vec<SiteId>> {
        let closed = |site: &SiteId| self.ledger.is_closed(site).map(|it| it.then(|| site.clone())).transpose();
        terms.parties.iter().filter_map(closed).collect()
    }

    pub async fn end(&self, caller: &Caller, id: ContractId) -> Result<Contract> {
        let (record, _) = self.as_party(caller, id)?;
        if record.ended.is_some() {
            return Ok(self.describe(record));
        }
        self.submit(
            caller,
            "end",
            id,
            v1::CONTRACT_END,
            ContractEndPublic { version: v1::VERSION, contract: id }.to_bytes(),
        )
        .await
    }

    /// The contracts that name one of the caller's sites.
    pub fn list(&self, caller: &Caller) -> Result<Vec<Contract>> {
        let mut sites = self.config.site_ids();
        sites.retain(|site| caller.may_see(site.as_str()));
        let records = contracts_naming(self.ledger.state(), &sites)?;
        Ok(records.into_iter().map(|record| self.describe(record)).collect())
    }

    /// The ledger takes a node's signature for all of its sites, so a site's user must not sign where another is named.
    fn require_signable(&self, caller: &Caller, terms: &ContractPublic) -> Result<()> {
        let own = Vec::from_iter(terms.parties.iter().filter(|site| self.config.is_own(site)));
        if own.len() == terms.parties.len() || own.iter().any(|site| !caller.may_see(site.as_str())) {
            return Err(ContractError::SameNode.into());
        }
        if terms.pins_evidence() && !(terms.covers(Purpose::Consultation) && self.ledger.has_protocol_4()?) {
            return Err(ContractError::CannotPin.into());
        }
        terms.parties.iter().try_for_each(|site| self.ledger.require_open(site))
    }

    /// A contract's record, and the caller's party to it.
    fn as_party(&self, caller: &Caller, id: ContractId) -> Result<(ContractRecord, SiteId)> {
        let record = contract(self.ledger.state(), &id)?.ok_or(ContractError::NotFound(id))?;
        let own =
            record.terms.parties.iter().find(|site| self.config.is_own(site) && caller.may_see(site.as_str())).cloned();
        Ok((record, own.ok_or(ContractError::NotAParty)?))
    }

    async fn submit(
        &self,
        caller: &Caller,
        verb: &str,
        id: ContractId,
        kind: Kind,
        public: Vec<u8>,
    ) -> Result<Contract> {
        let since = self.ledger.replica().size();
        let mut batch = self.audit.batch(caller, Action::ContractChanged, message!("{verb} contract {id}"))?;
        self.audit.store.mark_awaited(&mut batch);
        let draft = CommandContext::None.draft(Lane::Bulk, kind, public, None);
        self.audit.durable(self.commands.enqueue(vec![draft], batch)?).await?;
        let has_changed = |record: &ContractRecord| {
            let newest = record.ended.or(record.agreed.last().map(|(_, index)| *index));
            newest.is_some_and(|index| index.0 >= since.0 && self.ledger.is_certified(index))
        };
        let changed =
            self.ledger.wait_for(|| contract(self.ledger.state(), &id).map(|it| it.filter(has_changed)).transpose());
        let record = self.runtime.timeout(CERTIFICATION_WAIT, changed).await.ok_or(ContractError::Pending)?;
        Ok(self.describe(record?))
    }

    fn describe(&self, record: ContractRecord) -> Contract {
        let has_agreed = |party: &&SiteId| record.agreed.iter().any(|(site, _)| site == *party);
        let state = match (record.ended, record.holds_since()) {
            (Some(_), _) => ContractState::Ended,
            (None, Some(since)) if self.ledger.is_certified(since) => ContractState::InForce,
            (None, Some(_)) => ContractState::Uncertified,
            (None, None) => ContractState::Proposed(
                record.terms.parties.iter().filter(|party| !has_agreed(party)).cloned().collect(),
            ),
        };
        Contract { terms: record.terms, state }
    }
}
