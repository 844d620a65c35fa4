//! Arguments of the commands for patients, images and the quarantine.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{Dir, PATIENT, PURPOSE};

#[derive(Args)]
#[command(after_help = "\
    Objects that are already in the archive are skipped, so an import can be repeated.\n\
    The exit code is 1 if any file was not imported.\n\n\
    Example:\n  \
    tessera import /media/cdrom image.dcm")]
pub struct Import {
    #[command(flatten)]
    pub dir: Dir,
    /// DICOM files or directories
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
    /// Wait until the studies are registered, which happens once the quiet period has passed
    #[arg(long)]
    pub wait: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Each row maps a hospital's patient ID to another identifier, with name, sex and birth date if known:\n  \
    SITEA,12345,resident,11010519491231002X\n  \
    SITEA,12346,passport,CHN/E12345678,Doe^Jane,F,19500101\n\n\
    The kinds are those of `tessera history --id`. Loading a row again is harmless.\n\
    Rejected rows are reported with their line number.")]
pub struct Crosswalk {
    #[command(flatten)]
    pub dir: Dir,
    /// CSV file with the columns issuer, PatientID, kind, value and optionally name, sex, birth date
    pub file: PathBuf,
    /// Remove these rows; links that they created remain
    #[arg(long)]
    pub remove: bool,
}

#[derive(Args)]
#[command(after_help = "Examples:\n  tessera history --id resident:11010519491231002X\n  \
                        tessera history --id hospital:COUNTY-A/12345")]
pub struct History {
    #[command(flatten)]
    pub dir: Dir,
    #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
    pub id: String,
    /// User to record in the lookup log [default: your login name]
    #[arg(long)]
    pub user: Option<String>,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
pub struct Lookups {
    #[command(flatten)]
    pub dir: Dir,
    /// Patient identifier (resident:NUMBER, hospital:ISSUER/NUMBER, ...). Without it the log is only verified
    #[arg(long, value_name = "KIND:NUMBER")]
    pub id: Option<String>,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Use this for a study that was registered by mistake or must be erased by law. It cannot be undone.\n\
    The images remain in this hospital's archive.\n\n\
    Example:\n  \
    tessera erase 2.25.1234 --reason 'court order 12/2026'")]
pub struct Erase {
    #[command(flatten)]
    pub dir: Dir,
    /// Study Instance UID
    pub study: String,
    /// Reason, recorded with the decision
    #[arg(long)]
    pub reason: String,
    /// User to record with the decision [default: your login name]
    #[arg(long)]
    pub user: Option<String>,
}

#[derive(Args)]
#[command(after_help = "\
    The holder decides on the request and records the disclosure before it sends anything.\n\
    The working copy is kept for a limited time. An interrupted fetch resumes where it stopped.\n\n\
    Example:\n  \
    tessera fetch 2.25.1234 --id resident:11010519491231002X --to images")]
pub struct Fetch {
    #[command(flatten)]
    pub dir: Dir,
    /// Study Instance UID, as shown by `tessera history`
    pub study: String,
    #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
    pub id: String,
    #[arg(long, default_value = "treatment", help = PURPOSE)]
    pub purpose: String,
    /// User on whose behalf the study is fetched [default: your login name]
    #[arg(long)]
    pub user: Option<String>,
    /// Site to fetch from, if several hold the study
    #[arg(long, value_name = "SITE")]
    pub from: Option<String>,
    /// Also write the images to this directory as DICOM files
    #[arg(long, value_name = "DIR")]
    pub to: Option<PathBuf>,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(after_help = "\
    The node quarantines objects from unregistered senders, damaged objects, objects whose UID belongs\n\
    to another study or patient, and variants (a known SOP Instance UID with different content).\n\
    The sender is told that they were stored, but they appear in no study list until released.\n\
    Every decision is recorded with user, time and reason; --decided lists them.\n\n\
    Examples:\n  \
    tessera quarantine\n  \
    tessera quarantine show 0123456789abcdef --to odd.dcm\n  \
    tessera quarantine release --all-from CT9 --reason 'CT9 is now a registered sender'\n  \
    tessera quarantine discard 0123456789abcdef --reason 'vendor test image'")]
#[command(args_conflicts_with_subcommands = true)]
pub struct Quarantine {
    #[command(flatten)]
    pub list: QuarantineList,
    #[command(subcommand)]
    pub command: Option<QuarantineCommand>,
}

#[derive(Args)]
pub struct QuarantineList {
    #[command(flatten)]
    pub dir: Dir,
    /// Maximum number of items to show (the newest)
    #[arg(long, default_value_t = 100)]
    pub limit: u32,
    /// List decisions instead: who released or discarded what, when and why
    #[arg(long)]
    pub decided: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Subcommand)]
pub enum QuarantineCommand {
    /// List quarantined objects and the reasons (the default)
    List(QuarantineList),
    /// Show one item; for a variant, also how it differs from the archived object
    Show {
        #[command(flatten)]
        dir: Dir,
        /// Item ID, as shown by `tessera quarantine list`
        item: String,
        /// Also write the object to this DICOM file
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
    /// Release items into the archive
    ///
    /// Objects from an unregistered sender are catalogued as if a registered sender had sent them now; the sender does
    /// not have to be registered first.
    ///
    /// A variant replaces the object with the same UID in a new revision of the study. The replaced object is kept; to
    /// restore it, import it again and release it.
    ///
    /// Objects that are damaged or that collide with another patient or study cannot be released. Write them to a file
    /// with `tessera quarantine show --to`, correct them and import them.
    Release(Decide),
    /// Permanently delete quarantined items
    Discard(Decide),
}

#[derive(Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["items", "all_from"])))]
pub struct Decide {
    #[command(flatten)]
    pub dir: Dir,
    /// Item IDs, as shown by `tessera quarantine list`
    #[arg(value_name = "ITEM")]
    pub items: Vec<String>,
    /// Select all items from this calling AE title; they are counted before you confirm
    #[arg(long, value_name = "AE")]
    pub all_from: Option<String>,
    /// Reason, recorded with the decision
    #[arg(long)]
    pub reason: String,
    /// User to record with the decision [default: your login name]
    #[arg(long)]
    pub user: Option<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
