//! Arguments of the commands that create, run and inspect a node.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::Dir;

#[derive(Args)]
#[command(after_help = "\
    Example:\n  \
    tessera init --dir /srv/tessera --site county-a --legal-name 'County Hospital A'\n\n\
    For a core node of a federation, add:\n  \
    --peer 0.0.0.0:4400 --core 0.0.0.0:4500 --announce node.county-a.example")]
pub struct Init {
    #[command(flatten)]
    pub dir: Dir,
    /// Site ID: 2 to 32 characters from a-z, 0-9 and -
    #[arg(long)]
    pub site: String,
    /// The site's name as shown to clinicians
    #[arg(long)]
    pub legal_name: String,
    /// Issuer of the site's own patient IDs [default: the site ID in upper case]
    #[arg(long)]
    pub issuer: Option<String>,
    /// The node's name in the federation [default: the site ID]
    #[arg(long)]
    pub name: Option<String>,
    /// DICOM listen address; use 0.0.0.0:11112 to accept connections from other machines
    #[arg(long, default_value = "127.0.0.1:11112", value_name = "ADDRESS:PORT")]
    pub dicom: SocketAddr,
    /// The node's DICOM AE title (the called AE title)
    #[arg(long, default_value = "TESSERA")]
    pub ae_title: String,
    /// Index images from devices that are not registered senders (for trials only)
    #[arg(long)]
    pub accept_unknown_senders: bool,
    /// Listen address for DICOMweb and the console. They have no authentication, so a non-loopback address requires
    /// http.guarded_by_others in the configuration
    #[arg(long, default_value = "127.0.0.1:8042", value_name = "ADDRESS:PORT")]
    pub http: SocketAddr,
    /// Listen address for other nodes, such as 0.0.0.0:4400, or a libp2p multiaddress. Without it the node only makes
    /// outbound connections
    #[arg(long, value_name = "HOST:PORT")]
    pub peer: Vec<String>,
    /// Listen address for other core nodes; only needed on a core node
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub core: Option<SocketAddr>,
    /// Name or IP address at which other nodes reach the ports of --peer and --core [default: the listen addresses]
    #[arg(long, value_name = "HOST")]
    pub announce: Option<String>,
    /// Directory of the prebuilt OHIF viewer [default: the one installed with the program]
    #[arg(long, env = "TESSERA_VIEWER_DIR", value_name = "DIR")]
    pub viewer: Option<PathBuf>,
    /// Role asserted to other hospitals for this node's users: physician, radiologist, technologist, nurse, registrar,
    /// quality-reviewer, researcher, ... Without it the role is service, which the federation's rules grant no access
    #[arg(long, value_name = "ROLE")]
    pub users_role: Option<String>,
    /// A study is complete after this many milliseconds without a new object
    #[arg(long, default_value_t = 30_000, value_name = "MS")]
    pub quiet_period_ms: u64,
}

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
}

#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    pub dir: Dir,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
