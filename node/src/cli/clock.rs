//! Arguments of `tessera clock`.

use clap::{Args, Subcommand};

use super::Listing;

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Clock {
    #[command(flatten)]
    pub listing: Listing,
    #[command(subcommand)]
    pub command: Option<ClockCommand>,
}

#[derive(Subcommand)]
pub enum ClockCommand {
    /// Confirm that the machine's clock is right
    #[command(after_help = "Example:\n  tessera clock confirm '2026-12-31 14:05'")]
    Confirm {
        #[command(flatten)]
        listing: Listing,
        /// The date and time on your own watch or phone, in the federation's time zone
        time: String,
    },
}
