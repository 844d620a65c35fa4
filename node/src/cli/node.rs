//! Arguments of the commands that create, run and inspect a node.

use clap::{Args, ValueEnum};

use super::Dir;

#[derive(Args)]
pub struct Node {
    #[command(flatten)]
    pub dir: Dir,
    /// Exit when this process exits; it must be the parent of the node
    #[arg(long, value_name = "PID", hide = true)]
    pub until_parent_ends: Option<u32>,
    /// Format of the log on standard error
    #[arg(long, env = "TESSERA_LOG_FORMAT", default_value = "text", value_name = "FORMAT")]
    pub log_format: LogFormat,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum LogFormat {
    /// Lines for people
    Text,
    /// One JSON object a line
    Json,
}

#[derive(Args)]
pub struct Doctor {
    #[command(flatten)]
    pub dir: Dir,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
    /// Exit with 1 on warnings too
    #[arg(long)]
    pub strict: bool,
    /// Write a support file without patient data or secrets [default: tessera-support.json]
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "tessera-support.json")]
    #[arg(conflicts_with_all = ["json", "strict"])]
    pub bundle: Option<std::path::PathBuf>,
}

#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    pub dir: Dir,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
