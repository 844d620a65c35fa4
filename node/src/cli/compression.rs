//! Arguments of `tessera compression`.

use clap::{Args, Subcommand};

use super::Listing;

#[derive(Subcommand)]
pub enum Compression {
    /// Show the saving, and what awaits compression
    Status(Listing),
    /// Compress the existing archive in the background. Backups and copies receive those images once more
    Start(CompressionDecision),
    /// Pause compressing the existing archive
    Pause(CompressionDecision),
    /// Compress the recent arrivals at full speed, and wait for it
    Now(Listing),
}

#[derive(Args)]
pub struct CompressionDecision {
    #[command(flatten)]
    pub listing: Listing,
    /// Who decides, for the audit trail [default: your login name]
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}
