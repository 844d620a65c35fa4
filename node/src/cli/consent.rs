//! Arguments of the consent and contract commands.

use clap::Subcommand;

use super::{Dir, PATIENT, PURPOSE};

const ONE_STUDY: &str = "Limit the consent to this study (Study Instance UID). Required for a study that was performed \
                         under another person's identity documents";
const HOLDER: &str = "The site that holds the images, if this node serves several [default: its first site]";
const TO_SITE: &str = "Site ID of the recipient (shown in parentheses by `tessera status`)";

#[derive(Subcommand)]
pub enum Contract {
    /// Propose a contract; it takes effect once every other party has agreed
    #[command(after_help = "Example:\n  tessera contract propose --with county-b --hours 72")]
    Propose {
        #[command(flatten)]
        dir: Dir,
        /// Site ID of another party (shown in parentheses by `tessera status`), or one group, such as alliance:NAME
        #[arg(long, required = true, value_name = "SITE")]
        with: Vec<String>,
        #[arg(long = "purpose", default_value = "treatment", value_name = "PURPOSE", help = PURPOSE)]
        purposes: Vec<String>,
        /// Hours for which the parties keep sharing without contact with the core (1 to 336). A revocation may take
        /// this long to reach them
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..=336))]
        hours: u32,
        /// Days until it expires (1 to 3660)
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
        /// For consultations: the requesting hospital keeps the images that were read, and the reading one only their
        /// manifest, the report and the key images (protocol 4)
        #[arg(long)]
        pinned_evidence: bool,
    },
    /// Agree to a contract that another party proposed
    Agree {
        #[command(flatten)]
        dir: Dir,
        /// Contract ID, as shown by `tessera contract list`
        contract: String,
    },
    /// Renew a contract on the same terms; each party runs this once
    Renew {
        #[command(flatten)]
        dir: Dir,
        /// Contract ID, as shown by `tessera expiries`
        contract: String,
        /// Days from now until it expires (1 to 3660)
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// End a contract; any party can do so alone
    End {
        #[command(flatten)]
        dir: Dir,
        /// Contract ID, as shown by `tessera contract list`
        contract: String,
    },
    /// List the contracts to which this hospital is a party
    List {
        #[command(flatten)]
        dir: Dir,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
}

#[derive(Subcommand)]
pub enum Consent {
    /// Issue a one-time code with which the patient confirms a consent at another hospital
    ///
    /// Run this at the site that holds the images. The code covers what the patient agrees to now: one grant, to that
    /// site, for that purpose, for at most that many days. It is printed on the first line.
    #[command(after_help = "Example:\n  \
        tessera consent code --id resident:11010519491231002X --to-site county-b --days 30")]
    Code {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        #[arg(long = "to-site", value_name = "SITE", help = TO_SITE)]
        to_site: String,
        #[arg(long, value_name = "SITE", help = HOLDER)]
        holder: Option<String>,
        #[arg(long, default_value = "treatment", help = PURPOSE)]
        purpose: String,
        #[arg(long, value_name = "UID", help = ONE_STUDY)]
        study: Option<String>,
        /// Maximum duration of the grant in days, counted from when it is recorded (1 to 3660)
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Record that the patient allows a site to access the images
    ///
    /// The holder honours the grant if it carries the code that the holder issued to the patient. A grant that the
    /// requester records without a code authorises nothing.
    #[command(after_help = "Example:\n  \
        tessera consent grant --id resident:11010519491231002X --to-site county-b --patient-code CODE")]
    Grant {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        #[arg(long = "to-site", value_name = "SITE", help = TO_SITE)]
        to_site: String,
        #[arg(long, value_name = "SITE", help = HOLDER)]
        holder: Option<String>,
        #[arg(long, default_value = "treatment", help = PURPOSE)]
        purpose: String,
        #[arg(long, value_name = "UID", help = ONE_STUDY)]
        study: Option<String>,
        /// The code that the holder issued to the patient
        #[arg(long, value_name = "CODE")]
        patient_code: Option<String>,
        /// The number of a consent form that the patient signed here; it also opens studies with sensitive marks
        #[arg(long, value_name = "NUMBER", conflicts_with = "patient_code")]
        form: Option<String>,
        /// Days until it expires (1 to 3660)
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Record that the patient opts out of sharing
    ///
    /// The denial overrides consents and encounters at every holder, but not break-glass access. To lift it, revoke it
    /// at this hospital.
    OptOut {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        /// Only this site must not see the images [default: every site]
        #[arg(long, value_name = "SITE")]
        site: Option<String>,
    },
    /// Revoke a consent
    ///
    /// The site that recorded the consent writes a revocation. Any other site writes a denial with the same scope.
    Revoke {
        #[command(flatten)]
        dir: Dir,
        /// Consent ID, as shown by `tessera consent list`
        consent: String,
        /// Patient identifier, as for `tessera consent list`; required if another hospital recorded the consent
        #[arg(long, value_name = "KIND:NUMBER")]
        id: Option<String>,
        /// The number of the patient's signed form, with which a custodian acts for a hospital that has left
        #[arg(long, value_name = "NUMBER", requires = "id")]
        form: Option<String>,
    },
    /// List a patient's consents
    List {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
}
