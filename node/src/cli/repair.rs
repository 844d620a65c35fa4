//! Arguments of `tessera repair` and `tessera missing-images`.

use std::path::PathBuf;

use clap::Args;

use super::Dir;

#[derive(Args)]
#[command(after_help = "\
    The node must be running, and able to read the backup. Exits with 1 if damage remains.\n\n\
    Example:\n  \
    tessera repair --from /mnt/backup/tessera")]
pub struct Repair {
    #[command(flatten)]
    pub dir: Dir,
    /// Directory written by `tessera backup` [default: the regular backups, then each continuous copy]
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// File with the passphrase of an encrypted backup [default: backup.passphrase_file in the configuration]
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// First read every local image at full speed, to find damage that the node has not noticed yet
    #[arg(long)]
    pub check_all: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(after_help = "\
    The node must be running.\n\n\
    Examples:\n  \
    tessera missing-images\n  \
    tessera missing-images --write-off 1.2.3 --reason \"deleted on the scanner\"")]
pub struct MissingImages {
    #[command(flatten)]
    pub dir: Dir,
    /// Give up the missing images of this Study Instance UID, or `all`. The studies stay marked as incomplete
    #[arg(long, value_name = "STUDY", requires = "reason")]
    pub write_off: Option<String>,
    /// Why they cannot be sent again, for the audit trail
    #[arg(long, value_name = "TEXT", requires = "write_off")]
    pub reason: Option<String>,
    /// Who decides [default: your login name]
    #[arg(long, value_name = "NAME", requires = "write_off")]
    pub by: Option<String>,
    /// Count the packs that are not yet copied back as lost, so that `tessera repair` takes them from another backup
    #[arg(long, conflicts_with = "write_off")]
    pub stop_copying: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
