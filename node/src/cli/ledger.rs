//! Arguments of the commands that change the core and export, verify or recover the ledger.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::Dir;

#[derive(Args)]
#[command(after_help = "\
    Upgrade the nodes first: every core node and nine in ten of the others must support the version.\n\n\
    Example:\n  \
    tessera protocol 2")]
pub struct Protocol {
    #[command(flatten)]
    pub dir: Dir,
    /// The version after the current one, which `tessera members` shows
    pub version: u32,
}

#[derive(Args)]
#[command(after_help = "\
    Run this first at the node being promoted, which needs core.listen in its configuration.\n\n\
    Example:\n  \
    tessera promote hospital-d --instead-of hospital-a")]
pub struct Promote {
    #[command(flatten)]
    pub dir: Dir,
    /// Node name, as shown by `tessera members`
    pub node: String,
    /// Core node that it replaces
    #[arg(long, value_name = "NODE")]
    pub instead_of: Option<String>,
}

#[derive(Args)]
#[command(after_help = "\
    The files follow C2SP tlog-tiles and tlog-checkpoint, so `tessera verify` and other transparency\n\
    log clients can check them. They identify no patient: the sealed bodies of entries are left out.\n\
    Exporting to the same directory again adds the new entries.\n\n\
    Example:\n  \
    tessera export --witnesses ledger")]
pub struct Export {
    #[command(flatten)]
    pub dir: Dir,
    /// Output directory
    pub to: PathBuf,
    /// Ask the nodes outside the core to cosign, as witnesses, that their ledgers have the same entries
    #[arg(long)]
    pub witnesses: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Example:\n  \
    tessera verify --witnesses-min 3 ledger")]
pub struct Verify {
    /// Directory written by `tessera export`
    pub exported: PathBuf,
    /// Fail if fewer hospitals outside the core have validly signed as witnesses
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub witnesses_min: usize,
}

#[derive(Subcommand)]
pub enum Recovery {
    /// First, on each restored core node while it runs: download all certified entries that other nodes hold
    Survey(RecoverySurvey),
    /// Step 1, on each core node: stop signing in this epoch and write a statement
    Statement(RecoveryStatement),
    /// Step 2, once: decide from a quorum of statements where the ledger resumes, and with which core
    Decide(RecoveryDecide),
    /// Step 3, on each core node: roll back uncertified entries and start the new epoch
    Begin(RecoveryBegin),
}

#[derive(Args)]
pub struct RecoverySurvey {
    #[command(flatten)]
    pub dir: Dir,
    /// Also ask a node that joined after the backup: its ticket, or the file federation/join of its directory
    #[arg(long, value_name = "FILE")]
    pub ticket: Vec<PathBuf>,
    /// Do not wait for this node, and give up the entries that only it holds
    #[arg(long, value_name = "NODE")]
    pub ignore: Vec<String>,
}

#[derive(Args)]
pub struct RecoveryStatement {
    #[command(flatten)]
    pub dir: Dir,
    /// Name of a core node to leave out of the next core; all statements must name the same nodes
    #[arg(long, value_name = "NODE")]
    pub without: Vec<String>,
    /// This node was restored or copied, and no other copy of it will ever run again. Needs `tessera recovery survey`
    #[arg(long)]
    pub restored: bool,
    /// Reason, recorded in the ledger
    #[arg(long)]
    pub reason: String,
    /// Output file for the statement
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
pub struct RecoveryDecide {
    #[command(flatten)]
    pub dir: Dir,
    /// Output file for the decision
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// Statement files from more than two thirds of the core (two in a core of three)
    #[arg(required = true, value_name = "STATEMENT")]
    pub statements: Vec<PathBuf>,
}

#[derive(Args)]
pub struct RecoveryBegin {
    #[command(flatten)]
    pub dir: Dir,
    /// Decision file written by `tessera recovery decide`
    #[arg(value_name = "DECISION")]
    pub decision: PathBuf,
}
