//! Arguments of the commands for patients, images and the quarantine.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{Dir, PATIENT, PURPOSE};

#[derive(Args)]
#[command(
    after_help = "What is here already is left as it is, so that an import can be repeated. The exit code is 1 when \
                        something was not taken.\n\nExample:\n  tessera import /media/cdrom image.dcm"
)]
pub struct Import {
    #[command(flatten)]
    pub dir: Dir,
    /// DICOM files, and directories of them
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

#[derive(Args)]
#[command(after_help = "Rows say who a hospital's number is, with name, sex and birth date where known:\n  \
                        SITEA,12345,resident,11010519491231002X\n  \
                        SITEA,12346,passport,CHN/E12345678,Doe^Jane,F,19500101\n\n\
                        Kinds are those of --id elsewhere. Rows can be given again; those that are refused are named \
                        with their line.")]
pub struct Crosswalk {
    #[command(flatten)]
    pub dir: Dir,
    /// A CSV file: issuer, PatientID, kind, value, and optionally name, sex, birth date
    pub file: PathBuf,
    /// Take these rows back; what was linked by them stays linked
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
    /// The user in whose name; kept with the lookup [default: your user name on this machine]
    #[arg(long)]
    pub user: Option<String>,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
pub struct Lookups {
    #[command(flatten)]
    pub dir: Dir,
    /// Whose: resident:NUMBER, hospital:ISSUER/NUMBER, ...; without it the record is only checked
    #[arg(long)]
    pub id: Option<String>,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(
    after_help = "For what was registered by mistake, or must be forgotten by law. It can't be taken back. The images stay in \
                        this hospital's archive.\n\nExample:\n  tessera erase 2.25.1234 --reason 'court order 12/2026'"
)]
pub struct Erase {
    #[command(flatten)]
    pub dir: Dir,
    /// The Study Instance UID
    pub study: String,
    /// Why; kept with the decision
    #[arg(long)]
    pub reason: String,
    /// Who decides [default: your user name on this machine]
    #[arg(long)]
    pub user: Option<String>,
}

#[derive(Args)]
#[command(
    after_help = "The holder decides, and notes the disclosure before it sends. What was fetched is kept for a limited \
                        time; a fetch that was broken off goes on where it stopped.\n\nExample:\n  \
                        tessera fetch 2.25.1234 --id resident:11010519491231002X --to images"
)]
pub struct Fetch {
    #[command(flatten)]
    pub dir: Dir,
    /// The Study Instance UID, as the history shows it
    pub study: String,
    #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
    pub id: String,
    #[arg(long, default_value = "treatment", help = PURPOSE)]
    pub purpose: String,
    /// The user in whose name it is fetched [default: your user name on this machine]
    #[arg(long)]
    pub user: Option<String>,
    /// The site to fetch it from, where several hold it
    #[arg(long, value_name = "SITE")]
    pub from: Option<String>,
    /// Write the images there as DICOM files
    #[arg(long, value_name = "DIR")]
    pub to: Option<PathBuf>,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
#[command(
    args_conflicts_with_subcommands = true,
    long_about = "What was put aside: list it, look at it, release it into the archive, discard it\n\nPut aside are \
                  objects of senders that are not on the list, damaged ones, those whose UID belongs to another study or \
                  patient, and variants (a known SOP Instance UID with other content). Their senders heard success. \
                  They are in no list of studies until somebody releases them. Every decision is kept, with who, when \
                  and why: --decided shows them.",
    after_help = "Examples:\n  tessera quarantine\n  tessera quarantine show 0123456789abcdef --to odd.dcm\n  \
                  tessera quarantine release --all-from CT9 --reason 'CT9 is on the list now'\n  \
                  tessera quarantine discard 0123456789abcdef --reason 'test image of the vendor'"
)]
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
    /// How many are shown, the newest
    #[arg(long, default_value_t = 100)]
    pub limit: u32,
    /// Show the decisions instead: who released or discarded what, when and why
    #[arg(long)]
    pub decided: bool,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}

#[derive(Subcommand)]
pub enum QuarantineCommand {
    /// What is put aside, and why; the same as without a command
    List(QuarantineList),
    /// All about one item; of a variant also in what it differs from the object in the archive
    Show {
        #[command(flatten)]
        dir: Dir,
        /// The item's number, as the list shows it
        item: String,
        /// Also write it there as a DICOM file
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
        /// As JSON, for programs
        #[arg(long)]
        json: bool,
    },
    /// Take items into the archive
    ///
    /// An unknown sender's objects are filed as if a known sender had sent them now; the sender need not be on the
    /// list. A variant takes the place of the object with its UID, in a new revision of the study; that object is kept,
    /// and comes back by being imported and released in turn. What is damaged or collides with another patient or
    /// study stays: `show --to` writes it to a file, to be set right and imported.
    Release(Decide),
    /// Take items out of the list; their bytes are given up for good
    Discard(Decide),
}

#[derive(Args)]
#[command(group(clap::ArgGroup::new("which").required(true).args(["items", "all_from"])))]
pub struct Decide {
    #[command(flatten)]
    pub dir: Dir,
    /// The items' numbers, as the list shows them
    #[arg(value_name = "ITEM")]
    pub items: Vec<String>,
    /// All items of this calling AE title; they are counted first
    #[arg(long, value_name = "AE")]
    pub all_from: Option<String>,
    /// Why; kept with the decision
    #[arg(long)]
    pub reason: String,
    /// Who decides [default: your user name on this machine]
    #[arg(long)]
    pub user: Option<String>,
    /// Do not ask after the count
    #[arg(long)]
    pub yes: bool,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}
