//! Arguments of the cloud film commands.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tessera_api::film::IdentityCheck;

use super::{Dir, PATIENT};

#[derive(Subcommand)]
pub enum Film {
    /// Issue a QR code and an access code for one of this hospital's studies
    Issue {
        /// Study Instance UID, as shown by `tessera history`
        study: String,
        /// Days for which it is valid [default and maximum: film_days in the configuration]
        #[arg(long)]
        days: Option<u32>,
        /// Why the film of a sensitive or restricted study is issued
        #[arg(long, value_name = "TEXT")]
        sensitive_reason: Option<String>,
        #[command(flatten)]
        slip: FilmSlip,
    },
    /// List a study's films and their expert links
    List {
        /// Study Instance UID
        study: String,
        #[command(flatten)]
        output: FilmOutput,
    },
    /// Revoke a film, and issue another with a new QR code and access code
    Reissue {
        /// The film's ID
        id: String,
        #[command(flatten)]
        slip: FilmSlip,
    },
    /// Revoke a film, an expert link or a consent credential. Running sessions and downloads end
    Revoke {
        /// Its ID
        id: String,
        #[command(flatten)]
        output: FilmOutput,
    },
    /// Unlock a film or a consent credential after wrong codes
    Unlock {
        /// Its ID
        id: String,
        #[command(flatten)]
        output: FilmOutput,
    },
    /// Issue the credential with which a patient grants and withdraws consent. It revokes earlier ones
    IssueCredential {
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        /// How the patient's identity was checked
        #[arg(long, value_name = "HOW")]
        identity_check: IdentityCheck,
        /// Who was identified, and how. Required for guardian and other
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
        /// Days for which it is valid [default and maximum: consent_days in the configuration]
        #[arg(long)]
        days: Option<u32>,
        #[command(flatten)]
        slip: FilmSlip,
    },
    /// List a patient's consent credentials
    Credentials {
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        #[command(flatten)]
        output: FilmOutput,
    },
}

#[derive(Args)]
pub struct FilmOutput {
    #[command(flatten)]
    pub dir: Dir,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
pub struct FilmSlip {
    #[command(flatten)]
    pub output: FilmOutput,
    /// Write the QR code to this SVG file
    #[arg(long, value_name = "FILE")]
    pub qr: Option<PathBuf>,
}
