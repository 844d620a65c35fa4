//! Arguments of the consultation commands. Experts read and sign in the console, under their own accounts.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{Acting, Drafting, Listing, TableFile};

const CASE: &str = "Consultation ID, as shown by `tessera consult list`";
const FINDING: &str = "The critical finding's ID, as shown by `tessera consult show`";
const SITE: &str = "The site, if this node has several [default: the first]";

#[derive(Args)]
pub struct Material {
    /// An earlier study of the patient, held here or elsewhere; repeat the option for several
    #[arg(long = "prior", value_name = "UID")]
    pub priors: Vec<String>,
    /// A file of up to 5 MiB; repeat the option for several
    #[arg(long = "attach", value_name = "FILE")]
    pub attachments: Vec<PathBuf>,
}

#[derive(Args)]
pub struct Requesting {
    #[command(flatten)]
    pub acting: Acting,
    /// The Study Instance UID of one of this hospital's studies
    #[arg(long, value_name = "UID")]
    pub study: String,
    /// emergency, public-welfare, hosted, difficult or special
    #[arg(long)]
    pub service: String,
    /// What the expert is asked
    #[arg(long, required_unless_present = "confirm_patient")]
    pub question: Option<String>,
    /// History, clinical diagnosis and laboratory results
    #[arg(long, required_unless_present = "confirm_patient")]
    pub history: Option<String>,
    /// How the patient agreed: verbal or signed-form. It must cover any contracted hospital that is asked, and that
    /// other members can infer that the consultation took place
    #[arg(long, required_unless_present = "confirm_patient")]
    pub agreement: Option<String>,
    /// routine, urgent or emergency [default: routine]
    #[arg(long)]
    pub urgency: Option<String>,
    /// Such as neuro, chest or 腹部 [default: inferred from the study]
    #[arg(long)]
    pub specialty: Option<String>,
    /// Name an expert; repeat the option for a panel, whose first member writes the report
    #[arg(long = "expert", value_name = "USER@SITE")]
    pub experts: Vec<String>,
    /// The number of experts, up to 5 [default: 1]
    #[arg(long, value_name = "NUMBER")]
    pub panel: Option<u8>,
    /// Let an outstanding associate chief answer a special request
    #[arg(long)]
    pub accept_associate: bool,
    /// Send a study whose identity is under review; the user, a clinician, has checked that it is this patient's
    #[arg(long)]
    pub confirm_patient: bool,
    /// The requesting department
    #[arg(long)]
    pub department: Option<String>,
    /// The requesting physician's name [default: the user's]
    #[arg(long, value_name = "NAME")]
    pub physician: Option<String>,
    /// Where to telephone about a critical finding
    #[arg(long, value_name = "NUMBER")]
    pub phone: Option<String>,
    #[command(flatten)]
    pub material: Material,
}

#[derive(Args)]
pub struct OnCase {
    #[command(flatten)]
    pub acting: Acting,
    #[arg(help = CASE)]
    pub case: String,
}

#[derive(Subcommand)]
pub enum Consult {
    /// Request a consultation, and print who was assigned or why nobody is
    #[command(
        after_help = "Example:\n  tessera consult request --study 1.2.3 --service difficult --agreement verbal \\\n    \
                            --question 请明确肺结节性质 --history 咳嗽两周"
    )]
    Request(Box<Requesting>),
    /// List this hospital's cases that are open or need attention
    List {
        #[command(flatten)]
        acting: Acting,
        /// List closed cases too, the newest first
        #[arg(long)]
        all: bool,
        /// Continue a list where it ended
        #[arg(long, value_name = "NUMBER")]
        cursor: Option<u64>,
    },
    /// Show a case with its assignments, reports and timeline
    Show(OnCase),
    /// Let a case in doubt be read; the user, a clinician, has checked that the study is this patient's
    ConfirmPatient(OnCase),
    /// Add text, priors or attachments to an open case
    Supplement {
        #[command(flatten)]
        on: OnCase,
        /// Further history or results
        #[arg(long)]
        text: Option<String>,
        #[command(flatten)]
        material: Material,
    },
    /// Add to a case's discussion
    Note {
        #[command(flatten)]
        on: OnCase,
        /// What to say
        #[arg(long)]
        text: String,
    },
    /// Cancel an open case, which ends the experts' access
    Cancel {
        #[command(flatten)]
        on: OnCase,
        /// Why it is cancelled
        #[arg(long)]
        reason: String,
    },
    /// Ask for a new reading of a reported case
    Reopen {
        #[command(flatten)]
        on: OnCase,
        /// Why the report may be wrong
        #[arg(long)]
        reason: String,
    },
    /// Acknowledge a critical finding, or record the telephone call about it
    Acknowledge {
        #[command(flatten)]
        on: OnCase,
        #[arg(help = FINDING)]
        finding: String,
        /// Who was told by telephone
        #[arg(long, value_name = "NAME", requires = "at")]
        phoned: Option<String>,
        /// When the call was made, such as 2026-01-31T14:05:00+08:00
        #[arg(long, value_name = "TIME", requires = "phoned")]
        at: Option<String>,
        /// What was done
        #[arg(long)]
        note: Option<String>,
    },
    /// Save a case's report, and record that it was received
    Report {
        #[command(flatten)]
        on: OnCase,
        /// html (a printable page), pdf, fhir, dicom or signature (a ZIP archive that OpenSSL can verify)
        #[arg(long, default_value = "html")]
        format: String,
        /// The report's version [default: the newest signed one]
        #[arg(long = "report-version", value_name = "NUMBER")]
        number: Option<u32>,
        /// The file to create
        #[arg(long, value_name = "FILE")]
        to: PathBuf,
    },
    /// Export the images that this hospital's experts read in a case
    Evidence {
        #[command(flatten)]
        on: OnCase,
        /// The directory to write to
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
    /// Fetch back all pinned evidence from a hospital, before it leaves the federation
    ReclaimEvidence {
        #[command(flatten)]
        acting: Acting,
        /// Site ID of the hospital that keeps the images
        #[arg(long, value_name = "SITE")]
        from: String,
    },
    /// List the experts on the rosters in force
    Experts(Listing),
    /// Propose this hospital's whole roster, for the core to approve
    #[command(
        after_help = "`tessera policy show expert-roster` prints the roster in force, or an empty one that explains the columns."
    )]
    Roster {
        #[command(flatten)]
        draft: Drafting,
        #[command(flatten)]
        table: TableFile,
        #[arg(long, help = SITE)]
        site: Option<String>,
    },
    /// Show or change which new studies are sent for hosted reading
    #[command(
        after_help = "Example:\n  tessera consult hosting --provider county-b --mode whole --modality CT --responsible d001"
    )]
    Hosting {
        #[command(flatten)]
        acting: Acting,
        /// The site that reads; its earlier entries are replaced
        #[arg(long, value_name = "SITE", requires_all = ["mode", "responsible"])]
        provider: Option<String>,
        /// whole: the provider writes and audits; half: this hospital writes, and the provider audits
        #[arg(long, requires = "provider")]
        mode: Option<String>,
        /// Only studies of this modality; repeat the option for several
        #[arg(long = "modality", requires = "provider", value_name = "MODALITY")]
        modalities: Vec<String>,
        /// The physician in whose name the requests are made
        #[arg(long, value_name = "USER", requires = "provider")]
        responsible: Option<String>,
        /// Stop sending studies to this provider
        #[arg(long, value_name = "SITE", conflicts_with = "provider")]
        end: Option<String>,
        #[arg(long, help = SITE)]
        site: Option<String>,
    },
    /// Print turnaround, overdue cases, critical findings and workload
    Statistics(Listing),
    /// Print readings and fees as CSV
    Settlement {
        #[command(flatten)]
        dir: super::Dir,
        /// Only the cases that were requested in this month
        #[arg(long, value_name = "YYYY-MM")]
        month: Option<String>,
    },
}
