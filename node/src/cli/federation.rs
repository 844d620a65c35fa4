//! Arguments of the commands that found a federation and change its membership.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::Dir;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RoleName {
    /// A hospital that takes part in consensus (Raft voter)
    Core,
    /// A hospital that follows the ledger and submits commands
    Member,
    /// Follows the ledger but cannot write, such as a regulator
    Observer,
}

#[derive(Args)]
#[command(after_help = "\
    Example:\n  \
    tessera ticket --dir /srv/tessera --role core --out county-a.ticket")]
pub struct Ticket {
    #[command(flatten)]
    pub dir: Dir,
    /// The node's role in the federation
    #[arg(long, value_enum)]
    pub role: RoleName,
    /// Output file
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
#[command(after_help = "\
    The core has 1 node (for trials), 3 (tolerates a crash, but no malicious node), 4 or 7.\n\n\
    Example:\n  \
    tessera found --name 'County alliance' --out genesis a.ticket b.ticket c.ticket regulator.ticket")]
pub struct Found {
    /// The federation's name
    #[arg(long)]
    pub name: String,
    /// Output file for the genesis
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
    /// Maximum age of the latest certified checkpoint for a disclosure, in milliseconds
    #[arg(long, default_value_t = 600_000)]
    pub freshness_limit_ms: u64,
    /// Years after which a study's records are erased on all nodes (1 to 200)
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=200))]
    pub records_kept_years: u16,
    /// The nodes' tickets. Those with the core role form the core, in this order
    #[arg(required = true)]
    pub tickets: Vec<PathBuf>,
}

#[derive(Args)]
#[command(after_help = "\
    The command prints the federation ID. Compare it with the ID that the founder or the inviting\n\
    hospital reads out to you.\n\n\
    Example:\n  \
    tessera join --dir /srv/tessera alliance.invitation")]
pub struct Join {
    #[command(flatten)]
    pub dir: Dir,
    /// Genesis file or invitation
    pub genesis: PathBuf,
    /// With an invitation: join as a read-only observer, such as a regulator
    #[arg(long)]
    pub observer: bool,
    /// Join under a new node ID, so that a hospital whose node was removed can return
    #[arg(long)]
    pub anew: bool,
    /// With an invitation: output file for the ticket that the core's operators approve [default: NAME.ticket]
    #[arg(long, value_name = "FILE")]
    pub ticket: Option<PathBuf>,
}

#[derive(Args)]
pub struct Invite {
    #[command(flatten)]
    pub dir: Dir,
    /// Output file
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
pub struct Approve {
    #[command(flatten)]
    pub dir: Dir,
    /// Ticket file, or proposal ID as shown by `tessera members`
    #[arg(value_name = "TICKET|PROPOSAL")]
    pub what: PathBuf,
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
