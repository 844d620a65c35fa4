//! Contracts over HTTP.

use tessera_api::contracts::{ContractAdminApi, ContractApi, ContractCall, ContractShown, ProposeCall};
use tessera_api::{Error, Result};
use tessera_site::message;

use crate::node::Context;

const DAYS_MAX: u32 = 3_660;

impl ContractAdminApi for Context {
    fn list_contracts(&self) -> Result<Vec<ContractShown>> {
        self.operations.contracts()
    }

    async fn offer_contract(&self, body: ProposeCall) -> Result<ContractShown> {
        if !(1..=DAYS_MAX).contains(&body.days) {
            return Err(Error::invalid("days", message!("must be between 1 and {DAYS_MAX}")));
        }
        self.operations.propose_contract(body).await
    }

    async fn accept_contract(&self, contract: String) -> Result<ContractShown> {
        self.operations.agree_to_contract(ContractCall { contract }).await
    }

    async fn terminate_contract(&self, contract: String) -> Result<ContractShown> {
        self.operations.end_contract(ContractCall { contract }).await
    }
}
