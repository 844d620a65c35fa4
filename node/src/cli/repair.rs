//! Arguments of `tessera repair`.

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
    /// Directory written by `tessera backup` [default: the regular backups, then each off-site copy]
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
