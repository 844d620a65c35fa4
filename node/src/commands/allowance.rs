//! `tessera allowance`: proposes a change to the document `lookup-allowances`.

use anyhow::{anyhow, ensure};
use tessera_api::policy::PolicyQuery;
use tessera_api::status::{LookupBudgetShown, PoolShown, StatusDone};
use tessera_api::{self as api};
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::message;
use tessera_site::patient_keys::{ExtraAllowance, LookupAllowances};
use tessera_site::text::Message;

use super::{call, policy};
use crate::cli::Allowance;

pub async fn run(Allowance { draft, node, live, backfill, days }: Allowance) -> anyhow::Result<()> {
    let (live, backfill) = (live.unwrap_or(0), backfill.unwrap_or(0));
    let status: StatusDone = call(&draft.dir, api::status::status()).await?;
    // The allowance of a node that has left can still be removed.
    let is_known = (live, backfill) == (0, 0) || status.peers.iter().any(|peer| peer.name == node);
    ensure!(is_known, "no active node is named {node}: `tessera members` lists them");
    ensure!(status.lookup_budget.is_some() || status.peers.len() > 1, "a node on its own has no lookup budget");
    let name = PolicyDocument::LookupAllowances.name();
    let present = policy::text(&draft.dir, PolicyQuery { name: name.into(), site: None, version: None }).await?;
    let mut allowances = LookupAllowances::parse(&present.text)
        .map_err(|why| anyhow!("cannot read the {name} in force ({why}); replace it with `tessera policy propose`"))?;
    let today = Day::at(now_ms(), 0);
    let until = days.map(|days| today.plus(days.into()));
    allowances.set(ExtraAllowance { node, live, backfill, until }, today);
    policy::propose(draft, (name.into(), None), allowances.to_text(), Some(present.version)).await
}

/// The budget as `tessera status` prints it.
pub fn budget_text(LookupBudgetShown { live, backfill, reserve, resets_at, .. }: &LookupBudgetShown) -> Message {
    let left = |pool: &PoolShown| message!("{} of {}", pool.remaining, pool.allowed);
    message!("keys left until {resets_at}: {} live, {} backfill, {} reserve", left(live), left(backfill), left(reserve))
}
