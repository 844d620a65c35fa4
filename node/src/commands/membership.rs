//! `tessera members`, `approve`, `suspend`, `resume`, `remove` and others: who belongs to the federation.
//!
//! Every change is a proposal that other operators approve with the number that is shown here.

use std::path::Path;

use anyhow::Context;
use tessera_api::membership::{ChangeDone, MembersDone, MembershipCall, ProposalShown, Standing};
use tessera_api::{self as api};
use tessera_base::home::Home;
use tessera_base::say::{say, tell};
use tessera_consensus::wire::v1::SignedJoin;
use tessera_member::backup::rotated_keys;
use tessera_site::message;
use tessera_site::text::Message;

use super::{call, json};
use crate::cli;
use crate::locale::{column, localised, localised_error};

pub async fn members(options: cli::Status) -> anyhow::Result<()> {
    let done: MembersDone = call(&options.dir, api::membership::members()).await?;
    if options.json {
        return json(&done);
    }
    for member in &done.members {
        let standing = match member.standing {
            Standing::Active => Message::from("active"),
            Standing::Suspended => "suspended".into(),
            Standing::Removed => "removed for good".into(),
        };
        say!(
            "{:<20} {} {:<10} {}",
            member.name,
            column(member.role.into(), 9),
            localised(&standing),
            member.sites.join(", ")
        );
        member.coded_convicted.iter().for_each(|what| say!("{:<20} {}", "", localised(what)));
    }
    say!("");
    say!(
        "{}",
        localised(&message!("protocol version {}; this program supports {}", done.protocol, done.known_protocol))
    );
    let documents = call(&options.dir, api::policy::list_policies()).await?.proposals;
    let mut contracts = call(&options.dir, api::contracts::contracts()).await?;
    contracts.retain(|it| !it.briefing.is_empty());
    if done.proposals.len() + documents.len() + contracts.len() > 0 {
        say!("");
        say!("{}", localised(&"pending proposals:".into()));
    }
    done.proposals.iter().for_each(show);
    for it in &documents {
        say!("{}  {}", it.id, it.note);
        print_briefing(&it.briefing);
        print_briefing(&[message!("compare the texts with `tessera policy diff {}`", it.id)]);
    }
    for it in &contracts {
        say!("tessera contract agree {}", it.contract);
        print_briefing(&it.briefing);
    }
    Ok(())
}

pub(super) fn print_briefing(lines: &[Message]) {
    lines.iter().for_each(|line| say!("    {}", localised(line)));
}

/// Approves a proposed document, and returns whether the ID is that of one.
async fn approve_document(dir: &cli::Dir, id: &str) -> anyhow::Result<bool> {
    let open = call(dir, api::policy::list_policies()).await?.proposals;
    let Some(proposal) = open.into_iter().find(|it| it.id == id) else { return Ok(false) };
    print_briefing(&proposal.briefing);
    let outcome = call(dir, api::policy::approve_policy(proposal.id)).await?;
    let text = match outcome.state {
        api::policy::ProposalState::InForce => "approved, and now in force".into(),
        api::policy::ProposalState::Withdrawn => "its proposer has withdrawn it".into(),
        _ => message!("approved here; {} more approvals are needed", outcome.approvals_missing),
    };
    say!("{}", localised(&text));
    Ok(true)
}

pub async fn rotate_keys(options: cli::RotateKeys) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    if let Some(from) = &options.import {
        rotated_keys::import(&home, from).map_err(localised_error)?;
        say!("{}", localised(&"the keys are imported: start the node".into()));
        return Ok(());
    }
    let done: String = call(&options.dir, api::membership::rotate_keys()).await.map_err(localised_error)?;
    say!("{}", localised(&done.into()));
    let advice = match rotated_keys::is_undeposited(&home) {
        true => "no backup has the new keys yet: run `tessera backup` now",
        false => "the backup directory has the new keys, so its earlier backups still work",
    };
    say!("{}", localised(&advice.into()));
    tell!(
        "A rotation does not lock out somebody who has stolen the node's directory or a backup. In that case, have \
         the core remove this node, and create a new one."
    );
    Ok(())
}

pub async fn protect_index(dir: &cli::Dir) -> anyhow::Result<()> {
    change(dir, MembershipCall::ProtectIndex).await?;
    tell!("Protection begins with a new year. Earlier years stay exposed, and `tessera status` names them.");
    tell!(
        "From then on a new patient needs at least two core nodes. Back each of them up: `tessera doctor` checks it."
    );
    Ok(())
}

fn show(proposal: &ProposalShown) {
    say!("{}  {}", proposal.id, localised(&proposal.coded_what));
    print_briefing(&proposal.briefing);
    let waits_for = Message::join(&proposal.coded_waits_for, "; ");
    print_briefing(&[message!("approved by {}; waiting for {waits_for}", proposal.approved_by.join(", "))]);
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
    if let (MembershipCall::Approve { proposal }, None) = (&wanted, options.backlog)
        && approve_document(&options.dir, proposal).await.map_err(localised_error)?
    {
        return Ok(());
    }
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
        tell!("The regulator is not admitted yet. Repeat this command once its county is approved.");
        return Ok(());
    }
    change(&options.dir, MembershipCall::Admit { ticket }).await
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(path).with_context(|| path.display().to_string())
}

pub async fn change(dir: &cli::Dir, wanted: MembershipCall) -> anyhow::Result<()> {
    let done: ChangeDone = call(dir, api::membership::change_membership(wanted)).await.map_err(localised_error)?;
    match done.waits {
        None => say!("{}", localised(&message!("{}: done", done.coded_what))),
        Some(proposal) => {
            show(&proposal);
            say!("{}", localised(&message!("Other operators approve it with: tessera approve {}", proposal.id)));
        }
    }
    Ok(())
}

pub fn reclaim(options: &cli::Reclaim) -> anyhow::Result<()> {
    let lines = tessera_member::takeover::reclaim(&Home::new(&options.dir.dir), options.confirm)?;
    lines.iter().for_each(|line| say!("{}", tessera_base::say::localised(line)));
    Ok(())
}
