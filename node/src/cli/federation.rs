//! Arguments of the commands that found a federation and change its membership.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::Dir;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RoleName {
    /// Takes part in agreeing (Raft voter)
    Core,
    /// A hospital that follows
    Member,
    /// Follows, and cannot write
    Observer,
}

#[derive(Args)]
pub struct Ticket {
    #[command(flatten)]
    pub dir: Dir,
    /// What the node will be in the federation
    #[arg(long, value_enum)]
    pub role: RoleName,
    /// Where to write it
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
#[command(after_help = "The core has 1 (a trial), 3 (tolerates a crash, no liar), 4 or 7 nodes.\n\nExample:\n  \
                        tessera found --name 'County alliance' --out genesis a.ticket b.ticket c.ticket regulator.ticket")]
pub struct Found {
    /// The federation's name
    #[arg(long)]
    pub name: String,
    /// Where to write the genesis file
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
    /// How old the newest certified checkpoint may be for a disclosure, in milliseconds
    #[arg(long, default_value_t = 600_000)]
    pub freshness_limit_ms: u64,
    /// After how many years what is registered of an examination is erased everywhere
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=200))]
    pub records_kept_years: u16,
    /// The nodes' tickets; those with the role core form the core, in this order
    #[arg(required = true)]
    pub tickets: Vec<PathBuf>,
}

#[derive(Args)]
pub struct Join {
    #[command(flatten)]
    pub dir: Dir,
    /// The genesis file, or an invitation. The number of its federation is printed, to be compared with what the founder or
    /// whoever invites reads out
    pub genesis: PathBuf,
    /// With an invitation: only read, as a regulator does
    #[arg(long)]
    pub observer: bool,
    /// As another node than before: this one was removed from the federation, and its hospital may come back
    #[arg(long)]
    pub anew: bool,
    /// With an invitation: where to write the ticket that the core's operators approve [default: NAME.ticket]
    #[arg(long, value_name = "FILE")]
    pub ticket: Option<PathBuf>,
}

#[derive(Args)]
pub struct Invite {
    #[command(flatten)]
    pub dir: Dir,
    /// Where to write it
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
pub struct Approve {
    #[command(flatten)]
    pub dir: Dir,
    /// The ticket's file, or the proposal's number as `tessera members` shows it
    #[arg(value_name = "TICKET|PROPOSAL")]
    pub what: PathBuf,
}

#[derive(Args)]
pub struct NodeNamed {
    #[command(flatten)]
    pub dir: Dir,
    /// Its name, as `tessera members` shows it
    pub node: String,
}

#[derive(Args)]
pub struct Quota {
    #[command(flatten)]
    pub dir: Dir,
    /// Its name, as `tessera members` shows it
    pub node: String,
    /// So many times the usual quota: 1 for that itself
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    pub times: u16,
}
