//! Arguments of the commands that found a federation and change its membership.

use std::path::PathBuf;

use clap::Args;

use super::Dir;

#[derive(Args)]
pub struct Approve {
    #[command(flatten)]
    pub dir: Dir,
    /// Ticket file, or proposal ID as shown by `tessera members`
    #[arg(value_name = "TICKET|PROPOSAL")]
    pub what: PathBuf,
    /// With a ticket: also approve the lookup allowance for this many earlier studies
    #[arg(long, value_name = "STUDIES")]
    pub backlog: Option<std::num::NonZeroU32>,
    /// With a regulator's ticket: send it only this county's figures; repeat it for several
    #[arg(long, value_name = "[CITY/]COUNTY", conflicts_with = "backlog")]
    pub county: Vec<String>,
}

#[derive(Args)]
pub struct NodeNamed {
    #[command(flatten)]
    pub dir: Dir,
    /// Node name, as shown by `tessera members`
    pub node: String,
}

#[derive(Args)]
#[command(group = clap::ArgGroup::new("keys").required(true).multiple(true))]
#[command(after_help = "\
This replaces the node's permanent allowance, or with --days its temporary one. `--live 0` removes it.
Core nodes approve the proposal with `tessera policy approve`.

Example:
  tessera allowance county-d --backfill 300000 --days 7 --note 'Archive import'")]
pub struct Allowance {
    #[command(flatten)]
    pub draft: super::Drafting,
    /// Node name, as shown by `tessera members`
    pub node: String,
    /// Additional keys a day for lookups and new studies
    #[arg(long, group = "keys", value_name = "KEYS")]
    pub live: Option<u32>,
    /// Additional keys a day for registering old studies; a patient takes about two
    #[arg(long, group = "keys", value_name = "KEYS")]
    pub backfill: Option<u32>,
    /// End it this many days after today (UTC) [default: permanent]
    #[arg(long, value_parser = clap::value_parser!(u16).range(0..=3660))]
    pub days: Option<u16>,
}

#[derive(Args)]
pub struct Quota {
    #[command(flatten)]
    pub dir: Dir,
    /// Node name, as shown by `tessera members`
    pub node: String,
    /// The quota as a multiple of the default quota; 1 restores the default
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    pub times: u16,
}
