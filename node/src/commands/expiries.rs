//! `tessera expiries`, and the renewal of contracts and tokens.

use tessera_api::contracts::ContractStage;
use tessera_api::expiries::{self as api, ExpiryState, RenewalTerm};
use tessera_base::say::say;
use tessera_site::message;

use super::{call, json};
use crate::cli;
use crate::locale::{column, localised, localised_error};

pub async fn list(options: cli::Status) -> anyhow::Result<()> {
    let all = call(&options.dir, api::expiries()).await.map_err(localised_error)?;
    if options.json {
        return json(&all);
    }
    if all.is_empty() {
        say!("{}", localised(&message!("nothing has an end date")));
    }
    for it in all {
        let verdict = match it.state {
            ExpiryState::Valid => "ok",
            ExpiryState::Expiring => "WARN",
            ExpiryState::Expired => "FAIL",
            _ => "?",
        };
        say!("{}  {:<20}  {}", column(verdict, 4), it.ends.unwrap_or_default(), localised(&it.what));
        say!("      {}", localised(&it.consequence));
        say!("      {}", localised(&it.remedy));
    }
    Ok(())
}

pub async fn renew_contract(dir: &cli::Dir, id: String, days: u32) -> anyhow::Result<()> {
    let new = call(dir, api::renew_contract(id, RenewalTerm::new(days))).await.map_err(localised_error)?;
    let says = match new.stage {
        ContractStage::InForce => message!("the contract holds until {}", new.until),
        _ => message!("the renewal holds once the other parties have run the same command"),
    };
    say!("{}  {}", new.contract, localised(&says));
    super::membership::print_briefing(&new.briefing);
    Ok(())
}

pub async fn renew_token(dir: &cli::Dir, id: String, days: u32) -> anyhow::Result<()> {
    let token = call(dir, api::renew_token(id, RenewalTerm::new(days))).await.map_err(localised_error)?;
    say!("{}", localised(&message!("the token is valid until {}; its program needs no change", token.expires)));
    Ok(())
}
