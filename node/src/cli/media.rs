//! Arguments of `tessera verify-media`.

use std::path::PathBuf;

use clap::Args;

#[derive(Args)]
#[command(after_help = "\
    Anybody can make a key. Get the hospital's from the hospital, and not from the media.\n\n\
    Example:\n  \
    tessera verify-media study.zip")]
pub struct VerifyMedia {
    /// ZIP archive, or the folder that has DICOMDIR
    pub media: PathBuf,
    /// Fail unless the media are signed with this public key
    #[arg(long, value_name = "HEX")]
    pub key: Option<String>,
}
