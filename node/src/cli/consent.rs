//! Arguments of the consent and contract commands.

use clap::Subcommand;

use super::{Dir, PATIENT, PURPOSE};

const ONE_STUDY: &str =
    "Only this examination (Study Instance UID); needed for one that was made with another person's papers";
const TO_SITE: &str = "The site that may see, by its identifier: in brackets in `tessera status`";

#[derive(Subcommand)]
pub enum Contract {
    /// Propose a contract; it holds once every other party has agreed to it
    Propose {
        #[command(flatten)]
        dir: Dir,
        /// The other parties, by their identifiers: in brackets in `tessera status`
        #[arg(long, required = true, value_name = "SITE")]
        with: Vec<String>,
        #[arg(long = "purpose", default_value = "treatment", value_name = "PURPOSE", help = PURPOSE)]
        purposes: Vec<String>,
        /// For how many hours the parties go on with each other while they hear nothing from the core; a revocation may take
        /// as long to reach them
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..=336))]
        hours: u32,
        /// Days until it ends
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Agree to a contract that another party proposed
    Agree {
        #[command(flatten)]
        dir: Dir,
        /// Its number, as `tessera contract list` shows it
        contract: String,
    },
    /// End a contract; any party can
    End {
        #[command(flatten)]
        dir: Dir,
        contract: String,
    },
    /// The contracts that name this hospital
    List {
        #[command(flatten)]
        dir: Dir,
        /// As JSON, for programs
        #[arg(long)]
        json: bool,
    },
}

#[derive(Subcommand)]
pub enum Consent {
    /// Make a code with which the patient confirms a consent at another hospital (at the site that holds the images)
    ///
    /// The code stands for what the patient agrees to now: one grant for that site and purpose, for at most that long.
    Code {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        #[arg(long = "to-site", value_name = "SITE", help = TO_SITE)]
        to_site: String,
        #[arg(long, default_value = "treatment", help = PURPOSE)]
        purpose: String,
        #[arg(long, value_name = "UID", help = ONE_STUDY)]
        study: Option<String>,
        /// Days until the grant ends, from its recording
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Record that the patient allows a site to see the images
    ///
    /// With the code that the patient got from the holder it counts there. What a requester records alone opens nothing.
    Grant {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        #[arg(long = "to-site", value_name = "SITE", help = TO_SITE)]
        to_site: String,
        #[arg(long, default_value = "treatment", help = PURPOSE)]
        purpose: String,
        #[arg(long, value_name = "UID", help = ONE_STUDY)]
        study: Option<String>,
        /// The code that the patient got from the holder and confirms with
        #[arg(long, value_name = "CODE")]
        patient_code: Option<String>,
        /// Days until it ends
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Take a consent back by its number: revoked where it was recorded, denied by this hospital elsewhere
    Revoke {
        #[command(flatten)]
        dir: Dir,
        /// The consent's number, as `tessera consent list` shows it
        consent: String,
        /// The patient, as elsewhere; needed when another hospital recorded it
        #[arg(long, value_name = "KIND:NUMBER")]
        id: Option<String>,
    },
    /// All consents of a patient
    List {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        /// As JSON, for programs
        #[arg(long)]
        json: bool,
    },
}
