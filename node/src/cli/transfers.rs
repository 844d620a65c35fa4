//! Arguments of `tessera transfer`.

use clap::{Args, Subcommand};

use super::{Dir, Status};

#[derive(Args)]
pub struct OneTransfer {
    #[command(flatten)]
    pub dir: Dir,
    /// The transfer's ID, as shown by `tessera transfer list`
    pub id: String,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Subcommand)]
pub enum Transfer {
    /// List the unfinished transfers, and those that ended in the last day
    List(Status),
    /// Follow a transfer until it ends; fails unless it completes
    Watch(OneTransfer),
    /// Stop a transfer
    Cancel(OneTransfer),
    /// Try a transfer again now, also a failed or cancelled one
    Retry(OneTransfer),
}
