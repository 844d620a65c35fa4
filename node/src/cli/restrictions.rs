//! Arguments of `tessera restrictions`.

use std::path::PathBuf;

use clap::Subcommand;

use super::Listing;

#[derive(Subcommand)]
pub enum Restrictions {
    /// Show what was replayed after a restore, and what waits
    Status(Listing),
    /// Replay the restrictions in the node's old directory, or in another backup directory
    Import {
        #[command(flatten)]
        listing: Listing,
        /// The directory that contains the folder `restrictions`
        #[arg(long, value_name = "DIR")]
        from: PathBuf,
    },
    /// Before joining another federation, obtain the keys with which all patients' denials can be carried over
    #[command(after_help = "Example:\n  tessera restrictions prepare-leaving")]
    PrepareLeaving(super::Dir),
    /// Show what a join has carried over from a former federation, and what it could not
    #[command(
        after_help = "Example:\n  tessera restrictions carried --accept 'entered the opt-outs of the old alliance'"
    )]
    Carried {
        #[command(flatten)]
        listing: Listing,
        /// Share what the warnings hold back. Say what was checked, for the audit trail
        #[arg(long, value_name = "REASON")]
        accept: Option<String>,
    },
    /// Confirm that no restriction is missing, so that disclosures, films and registration resume
    #[command(after_help = "Example:\n  tessera restrictions confirm --reason 'checked with the registration desk'")]
    Confirm {
        #[command(flatten)]
        listing: Listing,
        /// What was checked, for the audit trail
        #[arg(long)]
        reason: String,
        /// Confirm while the core is unreachable. Films whose closing only the ledger records may open until it is back
        #[arg(long)]
        without_ledger: bool,
    },
}
