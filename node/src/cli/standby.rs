//! Arguments of `tessera standby`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{Dir, Listing};

#[derive(Subcommand)]
pub enum Standby {
    /// Make an empty directory a standby's, or change its settings; `tessera node` then follows the copy
    #[command(after_help = "Example:\n  tessera standby init --sheet sheet.txt --dir /var/lib/tessera")]
    Init(NewStandby),
    /// Show how current the standbys are, on either machine
    Status(Listing),
    /// Make this standby the node, for good
    Promote {
        #[command(flatten)]
        dir: Dir,
        /// Go on although the primary seems to run, a check of this machine fails, or newer backups are locked
        #[arg(long)]
        force: bool,
    },
    /// Have the standbys open a checkpoint and check their machines, while everything keeps running
    Drill {
        #[command(flatten)]
        dir: Dir,
        /// Read the checkpoint for this standby process
        #[arg(long, value_name = "PID", hide = true)]
        child_of: Option<u32>,
    },
    /// On the primary, stop warning about a standby that was taken out of service
    Forget {
        #[command(flatten)]
        dir: Dir,
        /// The standby's name
        name: String,
    },
    /// After a promotion or a restore, import the restrictions and images that only the old machine has
    #[command(after_help = "Example:\n  tessera standby import --from /mnt/old/var/lib/tessera")]
    Import {
        #[command(flatten)]
        listing: Listing,
        /// The old machine's node directory, which may be read-only
        #[arg(long, value_name = "DIR")]
        from: PathBuf,
    },
}

#[derive(Args)]
pub struct NewStandby {
    #[command(flatten)]
    pub dir: Dir,
    /// Text file with the code of the copy's recovery sheet
    #[arg(long, value_name = "FILE")]
    pub sheet: PathBuf,
    /// The standby's name in the console [default: standby- and four random digits]
    #[arg(long)]
    pub name: Option<String>,
    /// Where the copy is mounted on this machine [default: as on the sheet]
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// PEM file with the authority that issued the S3 store's certificate [default: the system's]
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Another S3 access key than the sheet's
    #[arg(long, value_name = "ID", requires = "secret_key_file")]
    pub access_key_id: Option<String>,
    /// File with another S3 secret key than the sheet's
    #[arg(long, value_name = "FILE")]
    pub secret_key_file: Option<PathBuf>,
    /// Protect the keys with this file; it is created if it is missing [default: the path of the primary's]
    #[arg(long, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
}
