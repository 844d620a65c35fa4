//! Arguments of the commands that change the core and export, verify or recover the ledger.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::Dir;

#[derive(Args)]
pub struct Protocol {
    #[command(flatten)]
    pub dir: Dir,
    /// The one behind the present one, which `tessera members` shows
    pub version: u32,
}

#[derive(Args)]
pub struct Promote {
    #[command(flatten)]
    pub dir: Dir,
    /// Its name, as `tessera members` shows it
    pub node: String,
    /// Who leaves the core for it
    #[arg(long)]
    pub instead_of: Option<String>,
}

#[derive(Args)]
#[command(
    after_help = "The files are those of C2SP tlog-tiles and tlog-checkpoint. They name no patient: entries are without \
                        their sealed bodies. Exporting to the same directory again adds what is new."
)]
pub struct Export {
    #[command(flatten)]
    pub dir: Dir,
    /// The directory to write to
    pub to: PathBuf,
    /// Ask those who are not in the core to sign as witnesses that their ledgers have the same entries
    #[arg(long)]
    pub witnesses: bool,
}

#[derive(Args)]
pub struct Verify {
    /// The directory that `tessera export` wrote
    pub exported: PathBuf,
    /// Fail when fewer witnesses' signatures count
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub witnesses_min: usize,
}

#[derive(Subcommand)]
pub enum Recovery {
    /// On each core node: sign nothing more in this epoch, and say what is known
    Statement(RecoveryStatement),
    /// Once, from a quorum's statements: where the ledger goes on, and with which core
    Decide(RecoveryDecide),
    /// On each core node: take back what was not certified, and begin the new epoch
    Begin(RecoveryBegin),
}

#[derive(Args)]
pub struct RecoveryStatement {
    #[command(flatten)]
    pub dir: Dir,
    /// A core node, by its name, that is not to be in the next core; every statement must name the same
    #[arg(long, value_name = "NODE")]
    pub without: Vec<String>,
    /// Why, for those who read the ledger later
    #[arg(long)]
    pub reason: String,
    /// Where to write the statement
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
pub struct RecoveryDecide {
    #[command(flatten)]
    pub dir: Dir,
    /// Where to write the decision
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// The statements of more than two thirds of the core; of a core of three, two
    #[arg(required = true, value_name = "STATEMENT")]
    pub statements: Vec<PathBuf>,
}

#[derive(Args)]
pub struct RecoveryBegin {
    #[command(flatten)]
    pub dir: Dir,
    #[arg(value_name = "DECISION")]
    pub decision: PathBuf,
}
