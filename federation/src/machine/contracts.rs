//! Standing contracts: what sites agreed to go on with while they are cut off from the others (DESIGN section 7, P6).
//!
//! A contract is proposed by one party and holds once every party has written the same into the ledger; any of them ends it
//! alone. It opens nothing by itself: consents and rules decide as always, on knowledge that may be older than elsewhere,
//! as old as the contract says. Not here: what a holder makes of that ([`crate::deciding`]).
//!
//! Who takes a consent back is told until when a holder that has not heard of it may go on ([`unaware_until`]). So a contract
//! that has come to hold is remembered until no holder can believe in it any more.

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::{StateRead, rewinds};
use tessera_consensus::state::STATE;
use tessera_consensus::wire::encode;
use tessera_consensus::{LedgerIndex, NodeId, SiteId, UnixMillis};
use tessera_storage::engine::{EngineError, View};

use super::{Done, Step, key, own, read, rejections, speaks_for};
use crate::ids::ContractId;
use crate::wire::v1::{CONTRACT_FRESHNESS_MS_MAX, ContractEndPublic, ContractPublic};

/// Contracts that are read at a time.
pub const CONTRACTS_MAX: usize = 1024;
/// With this many contracts in force, a revocation states the longest time that any contract may allow.
const BELIEVED_MAX: usize = 100_000;
/// How many of those that nobody believes in any more a new one removes.
const FORGOTTEN_AT_ONCE: usize = 4;

/// A contract that holds, or whose end some party may not know yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Believed {
    /// Until when a party acts on it that hears nothing more.
    until: UnixMillis,
    /// How long one may go on that has heard nothing; `None` when it has ended, and `until` says all.
    limit_ms: Option<u64>,
}

/// What the state knows of a contract.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContractRecord {
    pub terms: ContractPublic,
    /// Who wrote the same, with the entry, in the order of the ledger.
    pub agreed: Vec<(SiteId, LedgerIndex)>,
    pub ended: Option<LedgerIndex>,
}

impl ContractRecord {
    /// The entry with which the last party agreed; `None` while one is missing, and when one has ended it.
    pub fn holds_since(&self) -> Option<LedgerIndex> {
        let all = self.agreed.len() == self.terms.parties.len() && self.ended.is_none();
        self.agreed.last().map(|(_, index)| *index).filter(|_| all)
    }
}

fn contract_key(contract: &ContractId) -> Vec<u8> {
    key(b'k', contract.as_bytes())
}

/// One site's contracts lie together. A site's name has no zero byte.
fn party_prefix(site: &SiteId) -> Vec<u8> {
    key(b'l', &[site.as_str().as_bytes(), &[0]].concat())
}

/// They lie in the order in which they are forgotten.
fn believed_key(until: UnixMillis, contract: &ContractId) -> Vec<u8> {
    key(b'm', &[until.0.to_be_bytes().as_slice(), contract.as_bytes()].concat())
}

/// Until when, by contract, a holder may go on that knows nothing of what was recorded at `recorded`: at the latest.
pub fn unaware_until(state: &(impl StateRead + ?Sized), recorded: UnixMillis) -> Result<UnixMillis, EngineError> {
    let pairs = state.read_prefix(&key(b'm', &[]), BELIEVED_MAX)?;
    if pairs.len() == BELIEVED_MAX {
        return Ok(recorded.plus_ms(CONTRACT_FRESHNESS_MS_MAX));
    }
    let until = pairs.iter().map(|(_, value)| {
        let Believed { until, limit_ms } = own(value);
        limit_ms.map_or(until, |limit_ms| until.min(recorded.plus_ms(limit_ms)))
    });
    let mut until = until.fold(recorded, UnixMillis::max);
    // A false time may have forgotten contracts that still hold.
    if recorded < rewinds::highest(state)? {
        for (_, value) in state.read_prefix(&key(b'k', &[]), BELIEVED_MAX)? {
            let record: ContractRecord = own(&value);
            if record.holds_since().is_some() {
                until = until.max(record.terms.not_after.min(recorded.plus_ms(record.terms.freshness_limit_ms)));
            }
        }
    }
    Ok(until)
}

pub fn contract(
    state: &(impl StateRead + ?Sized),
    contract: &ContractId,
) -> Result<Option<ContractRecord>, EngineError> {
    read(state, contract_key(contract))?.map(|record| after_rewinds(state, record)).transpose()
}

/// A rewind ends a contract that was proposed under the false time. It would otherwise begin on the false date.
fn after_rewinds(state: &(impl StateRead + ?Sized), mut record: ContractRecord) -> Result<ContractRecord, EngineError> {
    if let (None, Some((_, proposed))) = (record.ended, record.agreed.first()) {
        record.ended = rewinds::refuting(state, *proposed, record.terms.not_before)?.map(|it| it.entry);
    }
    Ok(record)
}

/// The contracts that name one of these sites, those that ended and those that nobody else agreed to included.
pub fn contracts_naming(view: &dyn View, sites: &[SiteId]) -> Result<Vec<ContractRecord>, EngineError> {
    let (mut from, end) = (key(b'k', &[]), key(b'k' + 1, &[]));
    let mut naming = Vec::new();
    loop {
        let pairs = view.scan(STATE, &from, Some(&end), CONTRACTS_MAX)?;
        let records = pairs.iter().map(|(_, value)| own::<ContractRecord>(value));
        naming.extend(records.filter(|record| record.terms.parties.iter().any(|party| sites.contains(party))));
        match pairs.last() {
            Some((last, _)) if pairs.len() == CONTRACTS_MAX => from = [last.as_slice(), &[0]].concat(),
            _ => return naming.into_iter().map(|record| after_rewinds(view, record)).collect(),
        }
    }
}

/// The contracts that a site itself agreed to and that have not ended: nobody fills them but the site.
pub fn contracts_of(state: &(impl StateRead + ?Sized), site: &SiteId) -> Result<Vec<ContractRecord>, EngineError> {
    let pairs = state.read_prefix(&party_prefix(site), usize::MAX)?;
    let ids = pairs.iter().map(|(_, value)| own::<ContractId>(value));
    ids.filter_map(|id| contract(state, &id).map(|found| found.filter(|it| it.ended.is_none())).transpose()).collect()
}

/// The entry with which one of a node's sites agreed.
pub(super) fn agreed_at(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    public: &ContractPublic,
) -> Result<Option<LedgerIndex>, EngineError> {
    let Some(record) = contract(state, &public.contract)?.filter(|record| record.terms == *public) else {
        return Ok(None);
    };
    let Some(node) = tessera_consensus::kernel::node(state, node)? else { return Ok(None) };
    Ok(record.agreed.iter().find(|(site, index)| node.represented_at(site, *index)).map(|(_, index)| *index))
}

impl Step<'_, '_, '_> {
    pub(super) fn contract(&mut self, public: ContractPublic) -> Done {
        let record = contract(self.state, &public.contract)?;
        let mut record = record.unwrap_or(ContractRecord { terms: public.clone(), agreed: Vec::new(), ended: None });
        if record.terms != public {
            return Ok(Err(rejections::ID_TAKEN));
        }
        if record.ended.is_some() {
            return Ok(Err(rejections::ENDED_BEFORE));
        }
        let own: Vec<SiteId> =
            public.parties.iter().filter(|site| speaks_for(self.entry.origin, site)).cloned().collect();
        if own.is_empty() {
            return Ok(Err(rejections::NOT_YOURS));
        }
        if own.iter().any(|site| self.entry.origin.custodian_of(site).is_some()) {
            return Ok(Err(rejections::RETIRED));
        }
        if own.len() == public.parties.len() {
            return Ok(Err(rejections::WITH_ITSELF));
        }
        let new: Vec<SiteId> =
            own.into_iter().filter(|site| record.agreed.iter().all(|(agreed, _)| agreed != site)).collect();
        if new.is_empty() {
            return Ok(Err(rejections::ID_TAKEN));
        }
        for site in new {
            let place = [party_prefix(&site).as_slice(), public.contract.as_bytes()].concat();
            self.state.put(place, encode(&public.contract));
            record.agreed.push((site, self.entry.index));
        }
        if record.holds_since().is_some() {
            self.forget_contracts()?;
            let (until, limit_ms) = (public.not_after, Some(public.freshness_limit_ms));
            self.state.put(believed_key(until, &public.contract), encode(&Believed { until, limit_ms }));
        }
        self.state.put(contract_key(&public.contract), encode(&record));
        Ok(Ok(()))
    }

    pub(super) fn end_of_contract(&mut self, public: ContractEndPublic) -> Done {
        let Some(mut record) = contract(self.state, &public.contract)? else {
            return Ok(Err(rejections::NO_SUCH_RECORD));
        };
        if !record.terms.parties.iter().any(|site| speaks_for(self.entry.origin, site)) {
            return Ok(Err(rejections::NOT_YOURS));
        }
        if record.ended.is_some() {
            return Ok(Err(rejections::ENDED_BEFORE));
        }
        if record.holds_since().is_some() {
            let ContractPublic { not_after, freshness_limit_ms, .. } = record.terms;
            let until = not_after.min(self.entry.time.plus_ms(freshness_limit_ms));
            self.state.delete(believed_key(not_after, &public.contract));
            self.state.put(believed_key(until, &public.contract), encode(&Believed { until, limit_ms: None }));
        }
        record.ended = Some(self.entry.index);
        for (site, _) in &record.agreed {
            self.state.delete([party_prefix(site).as_slice(), public.contract.as_bytes()].concat());
        }
        self.state.put(contract_key(&public.contract), encode(&record));
        Ok(Ok(()))
    }

    /// Some of those that nobody believes in any more; what was recorded while somebody did may still be asked about.
    fn forget_contracts(&mut self) -> Result<(), EngineError> {
        for (place, value) in self.state.read_prefix(&key(b'm', &[]), FORGOTTEN_AT_ONCE)? {
            if own::<Believed>(&value).until.plus_ms(CONTRACT_FRESHNESS_MS_MAX) < self.entry.time {
                self.state.delete(place);
            }
        }
        Ok(())
    }
}
