//! `tessera contract`.

use tessera_api::contracts::{ContractApi, ContractCall, ContractShown, ContractStage, PINNED_EVIDENCE, ProposeCall};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_clinical::directory::group_name;
use tessera_consensus::SiteId;
use tessera_federation::ContractId;
use tessera_policy::Purpose;
use tessera_site::features::contracts::{Contract, ContractState, ProposeContract};
use tessera_site::message;
use tessera_site::text::Message;

use super::{Operations, joined};

const HOUR_MS: u64 = 3_600_000;

fn contract_id(call: &ContractCall) -> Result<ContractId> {
    call.contract.parse().map_err(|_| Error::refused(message!("invalid contract ID {}", call.contract)))
}

fn purpose_text(number: u16) -> Message {
    let Ok(purpose) = Purpose::try_from(number) else { return Message::verbatim(number) };
    Message::from(match purpose {
        Purpose::Treatment => "treating patients",
        Purpose::Recognition => "recognising examinations",
        Purpose::Consultation => "reading cases",
        Purpose::Emergency => "emergency care",
        Purpose::QualityReview => "reviewing quality",
        Purpose::Research => "doing research",
        Purpose::Insurance => "insurance reviews",
        Purpose::PatientAccess => "patients' own access",
        Purpose::Legal => "legal requests",
    })
}

impl ContractApi for Operations {
    async fn propose_contract(&self, call: ProposeCall) -> Result<ContractShown> {
        let group = call.with.iter().find_map(|it| group_name(it));
        if group.is_some() && (call.with.len() > 1 || call.purposes.is_empty()) {
            return Err(Error::invalid("with", message!("choose either hospitals or one group, and a purpose")));
        }
        let sites = call.with.iter().filter(|_| group.is_none());
        let with = sites.map(|site| site.parse().map_err(|why| Error::refused(format!("--with {site}: {why}"))));
        let purposes = call
            .purposes
            .iter()
            .filter(|name| *name != PINNED_EVIDENCE)
            .map(|name| name.parse().map_err(|why| Error::refused(format!("--purpose {name}: {why}"))));
        let request = ProposeContract {
            with: with.collect::<Result<_, _>>()?,
            purposes: purposes.collect::<Result<_, _>>()?,
            offline_ms: u64::from(call.hours) * HOUR_MS,
            days: call.days,
        };
        let (contracts, caller) = (&self.site.contracts, self.caller());
        let pins_evidence = call.purposes.iter().any(|name| name == PINNED_EVIDENCE);
        self.contract_answer(match &group {
            Some(group) => contracts.propose_for_group(&caller, group, request, pins_evidence).await,
            None if pins_evidence => contracts.propose_with_pinned_evidence(&caller, request).await,
            None => contracts.propose(&caller, request).await,
        })
    }

    async fn agree_to_contract(&self, call: ContractCall) -> Result<ContractShown> {
        self.contract_answer(self.site.contracts.agree(&self.caller(), contract_id(&call)?).await)
    }

    async fn end_contract(&self, call: ContractCall) -> Result<ContractShown> {
        self.contract_answer(self.site.contracts.end(&self.caller(), contract_id(&call)?).await)
    }

    fn contracts(&self) -> Result<Vec<ContractShown>> {
        let contracts = self.site.contracts.list(&self.caller()).map_err(|error| self.failed(error))?;
        Ok(contracts.into_iter().map(|contract| self.contract_shown(contract)).collect())
    }
}

impl Operations {
    pub(crate) async fn extend_contract(&self, contract: String, days: u32) -> Result<ContractShown> {
        let id = contract_id(&ContractCall { contract })?;
        self.contract_answer(self.site.contracts.renew(&self.caller(), id, days).await)
    }

    /// Explains a refusal: one sentence for each of a site's contracts that has expired without renewal.
    pub(super) fn expired_contracts(&self, site: &SiteId, purpose: Purpose, with: Option<&SiteId>) -> Vec<Message> {
        let (now, mut all) = (self.site.base.clock.now(), self.site.contracts.unrenewed(site).unwrap_or_default());
        all.retain(|it| it.not_after < now && it.covers(purpose) && with.is_none_or(|with| it.parties.contains(with)));
        let sentences = all.iter().map(|it| {
            let others = joined(it.parties.iter().filter(|it| *it != site).map(|it| self.site_name(it)), ", ");
            let date = rfc3339(it.not_after.0);
            message!("the contract with {others} has expired ({date}), so nothing is sent there: ask an administrator to renew it")
        });
        sentences.collect()
    }

    fn contract_answer(&self, result: tessera_site::Result<Contract>) -> Result<ContractShown> {
        Ok(self.contract_shown(self.answer(result)?))
    }

    fn contract_shown(&self, Contract { terms, state }: Contract) -> ContractShown {
        let numbers = || terms.purpose_numbers();
        let purposes = numbers().map(|number| {
            Purpose::try_from(*number).map_or_else(|_| format!("purpose {number}"), |purpose| purpose.to_string())
        });
        let mut briefing = match &state {
            ContractState::Proposed(missing) if terms.not_after >= self.site.base.clock.now() => vec![
                message!(
                    "{} will work together for {} until {}",
                    joined(terms.parties.iter().map(|site| self.site_name(site)), ", "),
                    Message::join(numbers().map(|it| purpose_text(*it)), ", "),
                    rfc3339(terms.not_after.0)
                ),
                message!(
                    "they go on sharing for {} hours without the core, so a revocation made elsewhere can take that \
             long to count",
                    terms.freshness_limit_ms / HOUR_MS
                ),
                message!("these have yet to agree: {}", joined(missing.iter().map(|site| self.site_name(site)), ", ")),
            ],
            _ => Vec::new(),
        };
        if terms.pins_evidence() && !briefing.is_empty() {
            briefing.insert(1, message!(
                "a hospital that requests a reading keeps the images that were read for at least 15 years, even those \
                 of its PACS, and returns them for a dispute after the contract has ended too; the reading hospital \
                 keeps only their manifest, the report and the key images"
            ));
        }
        if state != ContractState::Ended && terms.not_after >= self.site.base.clock.now() {
            briefing.extend(self.site.contracts.group_briefing(&terms).unwrap_or_else(|it| vec![Message::of(&it)]));
        }
        ContractShown {
            briefing,
            contract: terms.contract.to_string(),
            between: terms.parties.iter().map(|site| self.site_name(site)).collect(),
            purposes: purposes.chain(terms.pins_evidence().then(|| PINNED_EVIDENCE.to_owned())).collect(),
            hours: terms.freshness_limit_ms / HOUR_MS,
            until: rfc3339(terms.not_after.0),
            stage: match &state {
                ContractState::Ended => ContractStage::Ended,
                _ if terms.not_after < self.site.base.clock.now() => ContractStage::Ended,
                ContractState::Proposed(missing) if missing.contains(&self.caller().site) => ContractStage::AwaitsUs,
                ContractState::Proposed(_) | ContractState::Uncertified => ContractStage::AwaitsOthers,
                ContractState::InForce => ContractStage::InForce,
            },
            state: match state {
                ContractState::Proposed(missing) => {
                    format!("waits for {}", joined(missing.iter().map(|site| self.site_name(site)), ", "))
                }
                ContractState::Uncertified => "agreed, not certified yet".into(),
                ContractState::InForce if terms.not_after < self.site.base.clock.now() => "expired".into(),
                ContractState::InForce => "holds".into(),
                ContractState::Ended => "ended".into(),
            },
        }
    }
}
