//! Arguments of `tessera guide`, `tessera rotate-keys` and `tessera reclaim`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::Dir;

#[derive(Clone, Copy, ValueEnum)]
pub enum Procedure {
    /// Replace the hospital information system
    ReplaceHis,
    /// Replace a harvested PACS
    ReplacePacs,
    /// Replace this node's signing keys
    RotateKeys,
    /// Add a node to the core
    GrowCore,
    /// Upgrade this node
    Upgrade,
}

#[derive(Args)]
pub struct Guide {
    #[command(flatten)]
    pub dir: Dir,
    /// The procedure; the command itself changes nothing
    pub procedure: Procedure,
    /// The site whose HIS or PACS is replaced [default: the first]
    #[arg(long, value_name = "ID")]
    pub site: Option<String>,
    /// AE title of the PACS that is replaced [default: the site's only harvested one]
    #[arg(long, value_name = "TITLE")]
    pub old: Option<String>,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Args)]
pub struct RotateKeys {
    #[command(flatten)]
    pub dir: Dir,
    /// Give a stopped, restored node the keys of a later rotation: the file rotated-keys, or its directory
    #[arg(long, value_name = "PATH")]
    pub import: Option<PathBuf>,
}

#[derive(Args)]
pub struct Reclaim {
    #[command(flatten)]
    pub dir: Dir,
    /// The other machine is stopped, and the records made on it may be lost
    #[arg(long)]
    pub confirm: bool,
}
