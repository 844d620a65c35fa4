//! Arguments of `tessera retention`.

use clap::{ArgGroup, Subcommand};

use super::{Dir, Listing};

#[derive(Subcommand)]
pub enum Retention {
    /// Place a legal hold, which keeps images, cases and evidence from deletion
    #[command(group(ArgGroup::new("target").required(true)))]
    Hold {
        #[command(flatten)]
        listing: Listing,
        /// A patient's identifier
        #[arg(long, value_name = "ID", group = "target")]
        id: Option<String>,
        /// A Study Instance UID
        #[arg(long, value_name = "UID", group = "target")]
        study: Option<String>,
        /// A consultation's ID
        #[arg(long, value_name = "ID", group = "target")]
        case: Option<String>,
        /// Reason, recorded in the audit trail
        #[arg(long)]
        reason: String,
    },
    /// List the legal holds in force
    Holds(Listing),
    /// End a legal hold
    Release {
        #[command(flatten)]
        dir: Dir,
        /// The hold's ID
        hold: String,
        /// Reason, recorded in the audit trail
        #[arg(long)]
        reason: String,
    },
    /// Store a plan of what is past its retention period, without deleting anything
    Preview {
        #[command(flatten)]
        listing: Listing,
        /// Years since the patient's last visit, at least 15 [default: 30]
        #[arg(long)]
        years: Option<u16>,
        /// Reason, recorded in the audit trail
        #[arg(long)]
        reason: String,
    },
    /// List the deletion plans and their progress
    Plans(Listing),
    /// List what a plan deletes
    Show {
        #[command(flatten)]
        listing: Listing,
        /// The plan's ID
        plan: String,
    },
    /// Approve a plan, with the password on standard input. The second person's approval starts the deletion
    Approve {
        #[command(flatten)]
        listing: Listing,
        /// The plan's ID
        plan: String,
        /// The account of an administrator or a privacy officer
        #[arg(long, value_name = "NAME")]
        user: String,
        /// The authenticator's code, if the account has one
        #[arg(long)]
        code: Option<String>,
    },
    /// Stop a plan
    Cancel {
        #[command(flatten)]
        listing: Listing,
        /// The plan's ID
        plan: String,
    },
}
