//! Arguments of the commands that create, run and inspect a node.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use super::Dir;

#[derive(Args)]
pub struct Init {
    #[command(flatten)]
    pub dir: Dir,
    /// The site's identifier: 2 to 32 of a-z, 0-9, -
    #[arg(long)]
    pub site: String,
    /// The site's name as clinicians read it
    #[arg(long)]
    pub legal_name: String,
    /// The issuer of the site's own patient numbers [default: the site in capitals]
    #[arg(long)]
    pub issuer: Option<String>,
    /// The node's name in the federation [default: the site]
    #[arg(long)]
    pub name: Option<String>,
    /// Where modalities send images; 0.0.0.0:11112 to be reached from other machines
    #[arg(long, default_value = "127.0.0.1:11112", value_name = "ADDRESS:PORT")]
    pub dicom: SocketAddr,
    /// The DICOM AE title under which it is called
    #[arg(long, default_value = "TESSERA")]
    pub ae_title: String,
    /// Index images of devices that are not on the list of senders (for trials)
    #[arg(long)]
    pub accept_unknown_senders: bool,
    /// Where DICOMweb and the pages are served; they have no sign-in, so this machine only unless the configuration
    /// says otherwise
    #[arg(long, default_value = "127.0.0.1:8042", value_name = "ADDRESS:PORT")]
    pub http: SocketAddr,
    /// A libp2p address to listen on for other sites, such as /ip4/0.0.0.0/tcp/4400; none: this node only dials out
    #[arg(long, value_name = "MULTIADDRESS")]
    pub peer: Vec<String>,
    /// Where other core nodes connect; only for a node that is to be in a core
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub core: Option<SocketAddr>,
    /// The directory of the prebuilt OHIF viewer; none: no viewer
    #[arg(long, env = "TESSERA_VIEWER_DIR", value_name = "DIR")]
    pub viewer: Option<PathBuf>,
    /// What this node's users are towards other hospitals: physician, radiologist, technologist, nurse, registrar,
    /// quality-reviewer, researcher, ... Without it they ask as a service, for which the federation's rules open nothing
    #[arg(long, value_name = "ROLE")]
    pub users_role: Option<String>,
    /// A study is complete when nothing arrived for it for so many milliseconds
    #[arg(long, default_value_t = 30_000, value_name = "MS")]
    pub quiet_period_ms: u64,
}

#[derive(Args)]
pub struct Node {
    #[command(flatten)]
    pub dir: Dir,
    /// End when this process ends, which must be the one that starts the node
    #[arg(long, value_name = "PID", hide = true)]
    pub until_parent_ends: Option<u32>,
}

#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    pub dir: Dir,
    /// As JSON, for programs
    #[arg(long)]
    pub json: bool,
}
