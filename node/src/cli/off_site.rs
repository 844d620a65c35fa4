//! Arguments of `tessera off-site`, and those of `tessera restore` for an off-site copy.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{Dir, Listing};

#[derive(Subcommand)]
pub enum OffSite {
    /// Set up daily backups and the continuous copy, or add the copy to existing backups
    Setup(BackupSetup),
    /// Show how current each copy is
    Status(Listing),
    /// Write the recovery sheet, which restores an empty machine; print it and lock it away
    #[command(after_help = "Example:\n  tessera off-site sheet --out sheet.txt")]
    Sheet {
        #[command(flatten)]
        copy: NamedCopy,
        /// File to create [default: standard output]
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Have the node read the whole copy back, and replace what is damaged
    Check(NamedCopy),
    /// Give up a snapshot that was preserved because it holds data that this node lacks
    Release {
        #[command(flatten)]
        copy: NamedCopy,
        /// The snapshot, as `tessera status` names it
        snapshot: String,
    },
}

#[derive(Args)]
#[command(after_help = "\
    The backups and the copy each need as much space as the node's data. Restart the node afterwards.\n\n\
    Example:\n  \
    tessera off-site setup --backups /var/backups/tessera --passphrase-file /etc/tessera/backup.passphrase")]
pub struct BackupSetup {
    #[command(flatten)]
    pub dir: Dir,
    /// Directory for the daily backups, on another disk [default: backup.to in the configuration]
    #[arg(long, value_name = "DIR")]
    pub backups: Option<PathBuf>,
    /// File with the passphrase that encrypts the backups; the copy is always encrypted
    #[arg(long, value_name = "FILE", requires = "backups")]
    pub passphrase_file: Option<PathBuf>,
    /// Directory for the continuous copy [default: `continuous` in the backups' directory]
    #[arg(long, value_name = "DIR")]
    pub copy: Option<PathBuf>,
    /// Encrypt the node's keys with this file outside its directory, from the next start on; it is created if missing
    #[arg(long, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    /// Set up only the daily backups
    #[arg(long, conflicts_with = "copy", requires = "backups")]
    pub no_copy: bool,
}

#[derive(Args)]
pub struct NamedCopy {
    #[command(flatten)]
    pub dir: Dir,
    /// The copy's name in the configuration [default: the only one]
    #[arg(long)]
    pub name: Option<String>,
}

#[derive(Args)]
pub struct FromSheet {
    /// Text file with the code of a continuous copy's recovery sheet
    #[arg(long, value_name = "FILE")]
    pub sheet: Option<PathBuf>,
    /// PEM file with the authority that issued the S3 store's certificate [default: the system's]
    #[arg(long, value_name = "FILE", requires = "sheet")]
    pub ca_file: Option<PathBuf>,
    /// Another S3 access key than the sheet's
    #[arg(long, value_name = "ID", requires = "secret_key_file")]
    pub access_key_id: Option<String>,
    /// File with another S3 secret key than the sheet's
    #[arg(long, value_name = "FILE", requires = "sheet")]
    pub secret_key_file: Option<PathBuf>,
    /// File from `tessera partner approve` at the hospital that holds the copy
    #[arg(long, value_name = "FILE", requires = "sheet")]
    pub approval: Option<PathBuf>,
}
