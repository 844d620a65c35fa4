//! Arguments of the hl7 command.

use clap::Subcommand;

use super::{Dir, Listing};

const ID: &str = "Message ID, from `tessera hl7 list`";

#[derive(Subcommand)]
pub enum Hl7 {
    /// List the messages that await review or their study, oldest first
    List(Listing),
    /// Print a kept message and its cause
    Show {
        #[command(flatten)]
        listing: Listing,
        #[arg(help = ID)]
        id: String,
    },
    /// Apply kept messages again, under the present configuration
    Retry {
        #[command(flatten)]
        dir: Dir,
        #[arg(help = ID, value_name = "ID", required_unless_present = "all")]
        ids: Vec<String>,
        /// Retry every rejected message, oldest first
        #[arg(long, conflicts_with = "ids")]
        all: bool,
    },
    /// Delete kept messages
    Discard {
        #[command(flatten)]
        dir: Dir,
        #[arg(help = ID, value_name = "ID", required_unless_present = "all")]
        ids: Vec<String>,
        /// Delete every rejected message
        #[arg(long, conflicts_with = "ids")]
        all: bool,
    },
    /// List the orders, newest first; the scheduled ones are the modality worklist
    Orders(Listing),
}
