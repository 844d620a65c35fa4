//! Standing contracts of this hospital with others: what they go on with while they are cut off (DESIGN section 7, P6).
//!
//! One party proposes, every other writes the same; any of them ends it alone. What a contract does is decided by each holder
//! for itself (`federation`, `deciding`).

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tessera_consensus::{Lane, LedgerIndex, SiteId, UnixMillis};
use tessera_federation::ContractId;
use tessera_federation::deciding::Agreed;
use tessera_federation::machine::contracts::{ContractRecord, contract, contracts_naming};
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, CONTRACT_FRESHNESS_MS_MAX, ContractEndPublic, ContractPublic};
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::consent::DAY_MS;
use super::registrar::matter_of_nothing;
use super::{Member, rfc3339};
use crate::control::wire::{ContractCall, ContractShown, ProposeCall};

/// How long a command waits for the certificate before it says how far things are.
const CERTIFICATION_WAIT: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(250);

impl Member {
    /// What contracts let this holder go on with; nothing where that can't be read.
    pub fn agreed(&self, holder: &SiteId, requester: &SiteId, purpose: Purpose, now: UnixMillis) -> Agreed {
        Agreed::between(&self.replica, holder, requester, purpose, now).unwrap_or_default()
    }

    pub async fn propose(&self, call: ProposeCall) -> anyhow::Result<ContractShown> {
        let own = self.config.default_site().id.clone();
        let mut parties = vec![own];
        for site in &call.with {
            let site: SiteId = site.parse().with_context(|| format!("--with {site}"))?;
            ensure!(
                self.knows_site(&site)?,
                "{site} is not a site of this federation: `tessera status` lists site IDs in brackets"
            );
            parties.push(site);
        }
        parties.sort();
        parties.dedup();
        let mut purposes = Vec::new();
        for name in &call.purposes {
            purposes.push(name.parse::<Purpose>().with_context(|| format!("--purpose {name}"))?.into());
        }
        purposes.sort_unstable();
        purposes.dedup();
        let limit_ms = u64::from(call.hours) * 3_600_000;
        ensure!(limit_ms <= CONTRACT_FRESHNESS_MS_MAX, "a contract allows at most 14 days offline (--hours 336)");
        let now = self.recorded_now();
        let public = ContractPublic {
            version: v1::VERSION,
            contract: ContractId::from_bytes(rand::random()),
            parties,
            not_before: now,
            not_after: now.plus_ms(u64::from(call.days) * DAY_MS),
            freshness_limit_ms: limit_ms,
            purposes,
        };
        public.validate()?;
        self.write_contract(public.contract, v1::CONTRACT, public.to_bytes()).await
    }

    /// This hospital writes what the others wrote.
    pub async fn agree(&self, call: ContractCall) -> anyhow::Result<ContractShown> {
        let record = self.contract_record(&call)?;
        let own = self.own_party(&record)?;
        ensure!(record.ended.is_none(), "a party has already ended this contract");
        if record.agreed.iter().any(|(site, _)| *site == own) {
            return self.contract_shown(&record);
        }
        self.write_contract(record.terms.contract, v1::CONTRACT, record.terms.to_bytes()).await
    }

    pub async fn end_contract(&self, call: ContractCall) -> anyhow::Result<ContractShown> {
        let record = self.contract_record(&call)?;
        self.own_party(&record)?;
        if record.ended.is_some() {
            return self.contract_shown(&record);
        }
        let end = ContractEndPublic { version: v1::VERSION, contract: record.terms.contract };
        self.write_contract(record.terms.contract, v1::CONTRACT_END, end.to_bytes()).await
    }

    /// Those that name one of this node's sites.
    pub fn contracts_shown(&self) -> anyhow::Result<Vec<ContractShown>> {
        let naming = contracts_naming(self.replica.view(), &self.own_sites())?;
        naming.iter().map(|record| self.contract_shown(record)).collect()
    }

    fn contract_record(&self, call: &ContractCall) -> anyhow::Result<ContractRecord> {
        let id: ContractId =
            call.contract.parse().map_err(|_| anyhow::anyhow!("invalid contract ID {}", call.contract))?;
        contract(self.replica.view(), &id)?.with_context(|| format!("the ledger has no contract {id}"))
    }

    fn own_party(&self, record: &ContractRecord) -> anyhow::Result<SiteId> {
        let own = record.terms.parties.iter().find(|site| self.is_own(site));
        own.cloned().context("this hospital is not a party to the contract")
    }

    /// Until it is certified, or for as long as a person waits.
    async fn write_contract(
        &self,
        id: ContractId,
        kind: tessera_consensus::wire::v1::Kind,
        public: Vec<u8>,
    ) -> anyhow::Result<ContractShown> {
        let (since, matter) = (self.replica.size(), matter_of_nothing());
        let draft = Draft { lane: Lane::Bulk, kind, public, sealed: None, matter };
        let ticket = self.outbox.enqueue(vec![draft], Batch::new())?;
        self.durable(ticket).await?;
        self.wake_sender();
        let deadline = tokio::time::Instant::now() + CERTIFICATION_WAIT;
        loop {
            let record = contract(self.replica.view(), &id)?;
            let newest =
                record.as_ref().and_then(|record| record.ended.or(record.agreed.last().map(|(_, index)| *index)));
            if let Some(record) =
                record.filter(|_| newest.is_some_and(|index| index.0 >= since.0 && self.is_certified(index)))
            {
                return self.contract_shown(&record);
            }
            if tokio::time::Instant::now() >= deadline {
                bail!("the change is pending in the outbox; `tessera contract list` shows its progress");
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    fn contract_shown(&self, record: &ContractRecord) -> anyhow::Result<ContractShown> {
        let ContractRecord { terms, agreed, ended } = record;
        let missing = terms.parties.iter().filter(|site| agreed.iter().all(|(agreed, _)| agreed != *site));
        let missing: Vec<String> = missing.map(|site| self.site_name(site)).collect::<Result<_, _>>()?;
        let certified = |index: LedgerIndex| self.is_certified(index);
        let state = match (ended, record.holds_since()) {
            (Some(_), _) => "ended".to_owned(),
            (None, Some(since)) if certified(since) => "holds".to_owned(),
            (None, Some(_)) => "agreed, not certified yet".to_owned(),
            (None, None) => format!("waits for {}", missing.join(", ")),
        };
        let purposes = terms.purposes.iter().map(|number| {
            Purpose::try_from(*number).map_or_else(|_| format!("purpose {number}"), |purpose| purpose.to_string())
        });
        Ok(ContractShown {
            contract: terms.contract.to_string(),
            between: terms.parties.iter().map(|site| self.site_name(site)).collect::<Result<_, _>>()?,
            purposes: purposes.collect(),
            hours: terms.freshness_limit_ms / 3_600_000,
            until: rfc3339(terms.not_after.0),
            state,
        })
    }
}
