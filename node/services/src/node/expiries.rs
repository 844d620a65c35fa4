//! The list of end dates, its checks, and renewals.

use std::sync::Arc;

use tessera_api::contracts::ContractShown;
use tessera_api::expiries::{ExpiryApi, ExpiryShown, RenewalTerm};
use tessera_api::users::ApiToken;
use tessera_api::{Error, Result};
use tessera_base::time::now_ms;
use tessera_consensus::UnixMillis;
use tessera_site::expiry::{Expiry, Kind};
use tessera_site::message;

use super::{Context, Node};
use crate::checks::{Probe, certificates};

const DAYS_MAX: u32 = 3_660;

impl Node {
    pub(super) fn expiry_probes(self: &Arc<Self>) -> Vec<Probe> {
        // The node owns its probes.
        let (node, trust) = (Arc::downgrade(self), self.trust.clone());
        let of_site = Probe::new("expiries", move |all| {
            let Some(node) = node.upgrade() else { return };
            let (caller, now) = (node.operations.caller(), node.site.base.clock.now());
            all.check("contract", || Ok(certificates::findings(&node.site.expiries(&caller)?, now)));
        });
        certificates::probes(&self.config, self.home.root(), move || trust.end_dates())
            .into_iter()
            .chain([of_site])
            .collect()
    }
}

impl ExpiryApi for Context {
    fn expiries(&self) -> Result<Vec<ExpiryShown>> {
        let (node, now) = (&self.node, self.site().base.clock.now());
        let (mut all, unknown) = certificates::of_proxies(&node.config, node.home.root());
        all.extend(certificates::expiries(&node.trust.end_dates()));
        all.extend(self.site().expiries(&self.caller)?);
        all.sort_by_key(|it| it.ends);
        let shown = |it: Expiry| {
            // TLS goes by the machine's clock, confirmed or not.
            let now = if it.kind == Kind::Certificate { UnixMillis(now_ms()) } else { now };
            ExpiryShown::new(it, now)
        };
        Ok(all.into_iter().map(shown).chain(unknown).collect())
    }

    async fn renew_contract(&self, id: String, body: RenewalTerm) -> Result<ContractShown> {
        if !(1..=DAYS_MAX).contains(&body.days) {
            return Err(Error::invalid("days", message!("must be between 1 and {DAYS_MAX}")));
        }
        self.operations.extend_contract(id, body.days).await
    }

    async fn renew_token(&self, id: String, body: RenewalTerm) -> Result<ApiToken> {
        let tokens = &self.site().users.tokens;
        let token = self.operations.answer(tokens.extend(&self.caller, &id, body.days).await)?;
        Ok(ApiToken { launch: tokens.may_launch(&token)?, ..token.into() })
    }
}
