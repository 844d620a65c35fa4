//! Arguments of the commands that change the core and export, verify or recover the ledger.

use std::path::PathBuf;

use clap::Args;

use super::Dir;

#[derive(Args)]
#[command(after_help = "\
    Upgrade the nodes first: every core node and nine in ten of the others must support the version.\n\n\
    Example:\n  \
    tessera protocol 3")]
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
