//! Arguments of the quality, report and peer-review commands.

use std::path::PathBuf;

use clap::Subcommand;

use super::{Acting, PATIENT, PURPOSE};

const STUDY: &str = "Study Instance UID";
const ASSIGNMENT: &str = "Assignment ID, as shown by `tessera peer-review list`";

#[derive(Subcommand)]
pub enum Quality {
    /// List the studies that were checked last
    List {
        #[command(flatten)]
        acting: Acting,
        /// List the studies of this date instead
        #[arg(long, value_name = "YYYY-MM-DD")]
        date: Option<String>,
    },
    /// Show a study's findings, items and grades
    Show {
        #[command(flatten)]
        acting: Acting,
        #[arg(help = STUDY)]
        study: String,
    },
    /// Check a study again, with the rules now in force
    Check {
        #[command(flatten)]
        acting: Acting,
        #[arg(help = STUDY)]
        study: String,
    },
    /// Give or change a study's grade
    Grade {
        #[command(flatten)]
        acting: Acting,
        #[arg(help = STUDY)]
        study: String,
        /// 甲, 乙, 丙 or 丁, or A to D
        grade: String,
        /// Required for 丁, for overriding a technical failure and for changing a grade
        #[arg(long, default_value = "", hide_default_value = true)]
        note: String,
    },
}

#[derive(Subcommand)]
pub enum Report {
    /// List or change the senders whose documents are an algorithm's, and never a doctor's report
    Algorithms {
        #[command(flatten)]
        acting: Acting,
        /// A calling AE title, a manufacturer or a model name
        #[arg(long, value_name = "NAME")]
        add: Vec<String>,
        /// A name that is no algorithm's after all
        #[arg(long, value_name = "NAME")]
        remove: Vec<String>,
    },
    /// Attach a report to one of this hospital's studies
    Attach {
        #[command(flatten)]
        acting: Acting,
        #[arg(long, value_name = "UID", help = STUDY)]
        study: String,
        /// A text, PDF or DICOM SR file of at most 16 MiB
        file: PathBuf,
        /// The report's title
        #[arg(long)]
        title: Option<String>,
        /// Who wrote it [default: the user]
        #[arg(long)]
        author: Option<String>,
    },
    /// Withdraw a report and the versions that it replaced; hospitals that hold or recognised the study are told
    Withdraw {
        #[command(flatten)]
        acting: Acting,
        #[arg(long, value_name = "UID", help = STUDY)]
        study: String,
        /// The report's UID, as `tessera report show` prints it
        report: String,
        /// Reason, recorded in the audit trail
        #[arg(long)]
        reason: String,
    },
    /// Print a study's reports; another site's are fetched without its images
    Show {
        #[command(flatten)]
        acting: Acting,
        #[arg(long, value_name = "UID", help = STUDY)]
        study: String,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: Option<String>,
        #[arg(long, help = PURPOSE)]
        purpose: Option<String>,
        /// The ID of the site to ask, if several hold the study
        #[arg(long, value_name = "SITE")]
        holder: Option<String>,
        /// Write PDF reports to this directory
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
    },
}

#[derive(Subcommand)]
pub enum PeerReview {
    /// Draw studies of this hospital at random, and assign them to reviewers at other hospitals
    #[command(
        after_help = "Example:\n  tessera peer-review draw --from 2026-10-01 --until 2026-12-31 --count 20 --reviewer q001@county-b"
    )]
    Draw {
        #[command(flatten)]
        acting: Acting,
        /// The first study date
        #[arg(long, value_name = "YYYY-MM-DD")]
        from: String,
        /// The last study date
        #[arg(long, value_name = "YYYY-MM-DD")]
        until: String,
        /// How many studies to draw (1 to 200)
        #[arg(long, value_name = "NUMBER")]
        count: u32,
        /// A quality reviewer at a site with a contract for quality-review; repeat the option for several
        #[arg(long = "reviewer", required = true, value_name = "USER@SITE")]
        reviewers: Vec<String>,
        /// Only studies of this modality
        #[arg(long)]
        modality: Option<String>,
        /// The same seed gives the same draw [default: the newest checkpoint's hash]
        #[arg(long)]
        seed: Option<String>,
        /// How long the reviewers have access (1 to 90) [default: 30]
        #[arg(long)]
        days: Option<u32>,
        /// Only print what would be drawn
        #[arg(long)]
        dry_run: bool,
    },
    /// List assignments, findings and rectification items
    List(Acting),
    /// Cancel an open assignment, which ends the reviewer's access
    Cancel {
        #[command(flatten)]
        acting: Acting,
        #[arg(help = ASSIGNMENT)]
        assignment: String,
    },
    /// Close a rectification item
    Rectify {
        #[command(flatten)]
        acting: Acting,
        #[arg(help = ASSIGNMENT)]
        assignment: String,
        /// What was done
        #[arg(long)]
        action: String,
    },
}
