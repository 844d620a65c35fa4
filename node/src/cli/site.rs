//! The arguments of `tessera site`.

use std::path::PathBuf;

use clap::Subcommand;

use super::{Dir, Status};

#[derive(Subcommand)]
pub enum SiteCommand {
    /// List the sites with their nodes, standings and custodians
    List(Status),
    /// Propose or approve that a site moves to another node, or that a retired site reopens
    Move {
        #[command(flatten)]
        dir: Dir,
        /// The site's ID
        site: String,
        /// The name of its new node
        #[arg(long, value_name = "NODE")]
        to: String,
    },
    /// Write a moved site's data into a folder that only its new node can read
    Export {
        #[command(flatten)]
        dir: Dir,
        /// The site's ID
        site: String,
        /// A folder on a disk or share. An interrupted export continues in it
        #[arg(long, value_name = "FOLDER")]
        to: PathBuf,
        /// Leave out the images that cannot be read
        #[arg(long)]
        skip_unreadable: bool,
    },
    /// Import an exported site, restart, and write the receipt into the folder
    Import {
        #[command(flatten)]
        dir: Dir,
        /// The folder that the old node wrote
        folder: PathBuf,
    },
    /// Delete a moved site's data from its old node, and restart
    Release {
        #[command(flatten)]
        dir: Dir,
        /// The site's ID
        site: String,
        /// The folder with the new node's receipt
        #[arg(long, value_name = "FOLDER")]
        receipt: PathBuf,
        /// Also delete the studies that did not move completely
        #[arg(long)]
        accept_loss: bool,
    },
    /// Let a site that has moved here work without its earlier data, if its old node is lost
    Open {
        #[command(flatten)]
        dir: Dir,
        /// The site's ID
        site: String,
        /// Why, for the audit trail
        #[arg(long)]
        reason: String,
    },
    /// Propose or approve that a site retires, and that another site keeps its studies
    Retire {
        #[command(flatten)]
        dir: Dir,
        /// The site's ID
        site: String,
        /// The ID of the site that acts for it from then on
        #[arg(long, value_name = "SITE")]
        custodian: String,
    },
    /// Propose or approve the site that can lift the denials of a removed node
    Custodian {
        #[command(flatten)]
        dir: Dir,
        /// The removed node's name
        node: String,
        /// The custodian's site ID
        #[arg(long, value_name = "SITE")]
        custodian: String,
    },
}
