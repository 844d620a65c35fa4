//! `tessera members`, `approve`, `suspend`, `resume`, `remove` and others: who belongs to the federation.
//!
//! Every change is a proposal that other operators approve with the number that is shown here.

use std::path::Path;

use anyhow::Context;
use tessera_api::membership::{ChangeDone, MembersDone, MembershipCall, ProposalShown};
use tessera_api::{self as api};
use tessera_base::say::say;
use tessera_consensus::wire::v1::SignedJoin;

use super::{call, json};
use crate::cli;

pub async fn members(options: cli::Status) -> anyhow::Result<()> {
    let done: MembersDone = call(&options.dir, api::membership::members()).await?;
    if options.json {
        return json(&done);
    }
    for member in &done.members {
        say!("{:<20} {:<9} {:<10} {}", member.name, member.role, member.standing, member.sites.join(", "));
        member.convicted.iter().for_each(|what| say!("{:<20} {what}", ""));
    }
    say!("");
    say!("protocol version {}; this program supports {}", done.protocol, done.known_protocol);
    if !done.proposals.is_empty() {
        say!("");
        say!("pending proposals:");
    }
    done.proposals.iter().for_each(show);
    Ok(())
}

pub async fn rotate_keys(dir: &cli::Dir) -> anyhow::Result<()> {
    let done: String = call(dir, api::membership::rotate_keys()).await?;
    say!("{done}");
    Ok(())
}

pub async fn protect_index(dir: &cli::Dir) -> anyhow::Result<()> {
    change(dir, MembershipCall::ProtectIndex).await?;
    say!("Protection begins with a new year. Earlier years stay exposed, and `tessera status` names them.");
    say!("From then on a new patient needs at least two core nodes. Back each of them up: `tessera doctor` checks it.");
    Ok(())
}

fn show(proposal: &ProposalShown) {
    say!("{}  {}", proposal.id, proposal.what);
    say!("    approved by {}; waiting for {}", proposal.approved_by.join(", "), proposal.waits_for.join(" and "));
}

/// A ticket is a file, and a proposal's number names none.
pub async fn approve(options: cli::Approve) -> anyhow::Result<()> {
    if !options.county.is_empty() {
        return approve_regulator(options).await;
    }
    let wanted = match options.what.try_exists()? {
        true => MembershipCall::Admit { ticket: read(&options.what)? },
        false => MembershipCall::Approve { proposal: options.what.display().to_string() },
    };
    let Some(studies) = options.backlog else { return change(&options.dir, wanted).await };
    let MembershipCall::Admit { ticket } = &wanted else { anyhow::bail!("--backlog needs the ticket file") };
    let node = SignedJoin::from_bytes(ticket).context("the file is not a valid ticket")?.join.name;
    // First, because it can be repeated, and an admission cannot.
    let allowance = api::backlog::BacklogAllowance::new(node, studies.get());
    super::policy::print_outcome(&call(&options.dir, api::backlog::allow_backlog(allowance)).await?)?;
    change(&options.dir, wanted).await
}

/// The admission waits until the counties are in force. For a member, only the counties change.
async fn approve_regulator(options: cli::Approve) -> anyhow::Result<()> {
    let ticket = read(&options.what).context("--county needs the ticket file")?;
    let node = SignedJoin::from_bytes(&ticket).context("the file is not a valid ticket")?.node_id().to_string();
    let counties = api::directory::RegulatorCounties::new(data_encoding::BASE64.encode(&ticket), options.county);
    let outcome = call(&options.dir, api::directory::scope_regulator(counties)).await?;
    super::policy::print_outcome(&outcome)?;
    if call(&options.dir, api::membership::members()).await?.members.iter().any(|it| it.node == node) {
        return Ok(());
    }
    if !matches!(outcome.state, api::policy::ProposalState::InForce) {
        say!("The regulator is not admitted yet. Repeat this command once its county is approved.");
        return Ok(());
    }
    change(&options.dir, MembershipCall::Admit { ticket }).await
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(path).with_context(|| path.display().to_string())
}

pub async fn change(dir: &cli::Dir, wanted: MembershipCall) -> anyhow::Result<()> {
    let done: ChangeDone = call(dir, api::membership::change_membership(wanted)).await?;
    match done.waits {
        None => say!("{}: done", done.what),
        Some(proposal) => {
            show(&proposal);
            say!("Other operators approve it with: tessera approve {}", proposal.id);
        }
    }
    Ok(())
}
