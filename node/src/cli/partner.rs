//! Arguments of `tessera partner`.

use std::path::PathBuf;

use clap::{Subcommand, value_parser};
use tessera_member::hosting::DELETION_DELAY_DAYS;

use super::Dir;

#[derive(Subcommand)]
pub enum Partner {
    /// Let another node store its encrypted continuous copy here, or change its quota
    #[command(after_help = "Example:\n  tessera partner grant county-b --gigabytes 20000 --directory /mnt/partners")]
    Grant {
        #[command(flatten)]
        dir: Dir,
        /// The other node's name
        node: String,
        /// The quota; 0 makes the copy read-only
        #[arg(long)]
        gigabytes: u32,
        /// An existing directory outside the node's own; the first grant needs it
        #[arg(long)]
        directory: Option<PathBuf>,
    },
    /// List the nodes that store here, and the space that they use
    List {
        #[command(flatten)]
        dir: Dir,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Write the file that a lost node's operator needs to restore from here
    Approve {
        #[command(flatten)]
        dir: Dir,
        /// The lost node's name
        node: String,
        /// Output file for the approval
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Bring back what a node has deleted from its copy, for example after ransomware
    Undelete {
        #[command(flatten)]
        dir: Dir,
        /// The other node's name
        node: String,
        /// How many days to go back
        #[arg(long, value_parser = value_parser!(u64).range(1..=DELETION_DELAY_DAYS))]
        days: u64,
    },
    /// Stop serving a node; its files stay until you delete them
    End {
        #[command(flatten)]
        dir: Dir,
        /// The other node's name
        node: String,
    },
}
