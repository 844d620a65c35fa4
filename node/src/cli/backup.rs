//! Arguments of the commands that back up, restore, move and protect a node's directory.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;

use super::Dir;

#[derive(Args)]
#[command(after_help = "\
    The node may be running. Backing up to the same directory again copies only what is new.\n\
    To schedule backups and a continuous copy, run `tessera off-site setup`.\n\n\
    Example:\n  \
    tessera backup --to /mnt/backup/tessera --passphrase-file /etc/tessera/backup.passphrase")]
pub struct Backup {
    #[command(flatten)]
    pub dir: Dir,
    /// Directory for this node's backups [default: backup.to in the configuration]
    #[arg(long, value_name = "DIR")]
    pub to: Option<PathBuf>,
    /// File with the passphrase that encrypts the backup: one line of at least 12 characters
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Afterwards, delete all but this many backups [default: backup.keep for the configured directory, otherwise all]
    #[arg(long, value_name = "COUNT")]
    pub keep: Option<NonZeroUsize>,
    /// On a new disk: write although the earlier backups are gone, and start a continuous copy there again
    #[arg(long)]
    pub start_again: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(after_help = "\
    It looks for the node's other backups and copies, and takes the newest records and the restrictions of all.\n\
    --list, --verify and --drill do not touch --dir or any node. Repeat an interrupted restore to continue it.\n\n\
    Examples:\n  \
    tessera restore --from /mnt/backup/tessera --drill\n  \
    tessera restore --from /mnt/backup/tessera --dir /var/lib/tessera\n  \
    tessera restore --sheet sheet.txt --dir /var/lib/tessera")]
pub struct Restore {
    #[command(flatten)]
    pub dir: Dir,
    /// Directory written by `tessera backup`; with --sheet, where the continuous copy or the backups are now
    #[arg(long, value_name = "DIR", required_unless_present = "sheet")]
    pub from: Option<PathBuf>,
    #[command(flatten)]
    pub off_site: super::off_site::FromSheet,
    /// File with the passphrase of an encrypted backup
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Name or number of the backup, as --list shows it [default: the newest]
    #[arg(long, value_name = "NAME")]
    pub backup: Option<String>,
    /// Only list the backups
    #[arg(long, group = "mode")]
    pub list: bool,
    /// Only check the backup's checksums; needs no disk space
    #[arg(long, group = "mode")]
    pub verify: bool,
    /// Only practise: restore into a scratch directory, read every image and ledger entry, and delete it
    #[arg(long, group = "mode")]
    pub drill: bool,
    /// Drill an upgrade: open and migrate the backup's databases with this program, without the images
    #[arg(long, requires = "drill")]
    pub upgrade: bool,
    /// Where a drill restores to [default: the system's temporary directory]
    #[arg(long, value_name = "DIR", requires = "drill")]
    pub scratch: Option<PathBuf>,
    /// Restore even if parts of the image files are damaged, and list the studies to send again
    #[arg(long, group = "mode")]
    pub skip_damaged_images: bool,
    /// List every snapshot of a continuous copy [default: the newest ten, and the last of each hour]
    #[arg(long, requires = "list")]
    pub all: bool,
    /// Take the records from this backup or copy, even if another source of the node is newer
    #[arg(long)]
    pub only: bool,
    /// Copy all images before returning [default for a backup, and for a copy that has moved]
    #[arg(long, conflicts_with = "serve_first")]
    pub copy_first: bool,
    /// Return once the records are back; the node copies the images while it serves [default for a continuous copy]
    #[arg(long, group = "mode")]
    pub serve_first: bool,
    /// Do not replace the node's signing keys after a restore from a continuous copy
    #[arg(long)]
    pub keep_keys: bool,
    /// Go on although the old server seems to run
    #[arg(long)]
    pub force: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Stop the node first. TESSERA_KEY_FILE overrides the path later.\n\n\
    Example:\n  \
    tessera protect-keys --key-file /etc/tessera/node.key")]
pub struct ProtectKeys {
    #[command(flatten)]
    pub dir: Dir,
    /// Key file outside the node's directory; it is created if it does not exist
    #[arg(long, value_name = "FILE", required_unless_present = "undo")]
    pub key_file: Option<PathBuf>,
    /// Store the keys in the node's directory again
    #[arg(long, conflicts_with = "key_file")]
    pub undo: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Stop the node first, or use --from. Repeat the command to continue or update an export.\n\
    It exits with 1 unless everything was exported.\n\n\
    Examples:\n  \
    tessera export-images --dir /var/lib/tessera --to /mnt/export\n  \
    tessera export-images --from /mnt/backup/tessera --to /mnt/export")]
pub struct ExportImages {
    #[command(flatten)]
    pub dir: Dir,
    /// Directory for the files: empty, or an earlier export of this node
    #[arg(long, value_name = "DIR")]
    pub to: PathBuf,
    /// Export from this directory of `tessera backup` instead of the node
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// File with the passphrase of an encrypted backup
    #[arg(long, value_name = "FILE", requires = "from")]
    pub passphrase_file: Option<PathBuf>,
    /// Name or number of the backup [default: the newest]
    #[arg(long, value_name = "NAME", requires = "from")]
    pub backup: Option<String>,
    /// Export only this site [default: all of the node's]
    #[arg(long, value_name = "SITE")]
    pub site: Option<String>,
    /// Also apply the restrictions in this directory of the node or of its backups; may be repeated
    #[arg(long, value_name = "DIR")]
    pub restrictions_from: Vec<PathBuf>,
    /// Where the databases and keys are opened meanwhile [default: the system's temporary directory]
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}
