//! `tessera site`: lists the sites, and proposes moves, retirements and custodians.

use tessera_api::membership::MembershipCall;
use tessera_api::succession::SiteState;
use tessera_api::{self as api};
use tessera_base::say::say;
use tessera_site::message;

use super::membership::change;
use super::{call, handover, json};
use crate::cli::{SiteCommand, Status};
use crate::locale::{localised, localised_error};

pub async fn run(command: SiteCommand) -> anyhow::Result<()> {
    let done = match command {
        SiteCommand::List(options) => list(options).await,
        SiteCommand::Move { dir, site, to } => change(&dir, MembershipCall::MoveSite { site, to }).await,
        SiteCommand::Export { dir, site, to, skip_unreadable } => {
            handover::export(&dir, site, &to, skip_unreadable).await
        }
        SiteCommand::Import { dir, folder } => handover::import(&dir, &folder).await,
        SiteCommand::Release { dir, site, receipt, accept_loss } => {
            handover::release(&dir, site, &receipt, accept_loss).await
        }
        SiteCommand::Open { dir, site, reason } => handover::open(&dir, site, reason).await,
        SiteCommand::Retire { dir, site, custodian } => {
            change(&dir, MembershipCall::RetireSite { site, custodian }).await
        }
        SiteCommand::Custodian { dir, node, custodian } => {
            change(&dir, MembershipCall::NameCustodian { node, custodian }).await
        }
    };
    done.map_err(localised_error)
}

async fn list(options: Status) -> anyhow::Result<()> {
    let done = call(&options.dir, api::succession::site_standings()).await?;
    if options.json {
        return json(&done);
    }
    for it in &done.sites {
        let standing = match (it.standing, &it.custodian) {
            (SiteState::Retired, Some(custodian)) => message!("retired; its custodian is {custodian}"),
            (SiteState::Departed, Some(custodian)) => message!("has left; its custodian is {custodian}"),
            (SiteState::Departed, None) => message!("has left; name a custodian with `tessera site custodian`"),
            (SiteState::Suspended, _) => message!("its node is suspended"),
            _ => message!("in operation"),
        };
        say!("{:<20} {:<20} {}  {}", it.site, it.node, it.name, localised(&standing));
    }
    Ok(())
}
