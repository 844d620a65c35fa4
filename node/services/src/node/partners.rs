//! `tessera partner`. Every change and approval is audited.

use std::path::PathBuf;

use tessera_api::partners::{GrantCall, PartnerApi, PartnerShown, UndeleteCall};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_member::{Member, hosting};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::message;
use tessera_site::text::Message;

use super::Context;
use crate::operations::settle;

impl Context {
    async fn change_hosting<T: Send + 'static>(
        &self,
        detail: Message,
        change: impl FnOnce(&Member) -> anyhow::Result<T> + Send + 'static,
    ) -> Result<T> {
        let pending = self.operations.begin(Action::ContractChanged, Concerning::Nobody, detail.clone()).await?;
        let member = self.node.member.clone();
        let done = spawn_blocking(move || change(&member)).await?;
        let done = done.map_err(|error| Error::refused(format_args!("{error:#}")));
        settle(pending, done, |_| vec![detail]).await
    }
}

impl PartnerApi for Context {
    fn list_partners(&self) -> Result<Vec<PartnerShown>> {
        Ok(hosting::list(&self.node.member)?)
    }

    async fn grant_storage(&self, call: GrantCall) -> Result<()> {
        let detail = message!("granted {} bytes of storage to {}", call.quota_bytes, call.node);
        self.change_hosting(detail, move |member| hosting::grant(member, &call)).await
    }

    async fn end_storage(&self, node: String) -> Result<PathBuf> {
        self.change_hosting(message!("ended the storage of {node}"), move |member| hosting::end(member, &node)).await
    }

    async fn approve_restore(&self, node: String) -> Result<String> {
        let detail = message!("approved the restore of {node}");
        self.change_hosting(detail, move |member| hosting::approve(member, &node)).await
    }

    async fn undelete(&self, UndeleteCall { node, days }: UndeleteCall) -> Result<u64> {
        let detail = message!("undid {days} days of deletions by {node}");
        self.change_hosting(detail, move |member| hosting::undelete(member, &node, days)).await
    }
}
