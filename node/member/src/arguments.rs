//! Arguments of the commands that create a node, found or join a federation, move a node and recover the core.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

/// The node's directory.
#[derive(Args, Clone)]
pub struct Dir {
    /// The node's directory, as created by `tessera init`
    #[arg(long, short, env = "TESSERA_DIR", default_value = "tessera-node", value_name = "DIR")]
    pub dir: PathBuf,
}

#[derive(Args)]
#[command(after_help = "\
    Example:\n  \
    tessera init --dir /var/lib/tessera --site county-a --legal-name 'County Hospital A' --host 10.0.0.7\n\n\
    It prints a link to the set-up in the browser. To set a core node up on the command line, add:\n  \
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
    /// Listen address for DICOMweb and the console. A non-loopback address requires --host
    #[arg(long, default_value = "127.0.0.1:8042", value_name = "ADDRESS:PORT")]
    pub http: SocketAddr,
    /// Name or IP address at which browsers on other machines open the console. It is served there over HTTPS with a
    /// self-signed certificate, and shows nothing without sign-in
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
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

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RoleName {
    /// A hospital that takes part in consensus (Raft voter)
    Core,
    /// A hospital that follows the ledger and submits commands
    Member,
    /// Follows the ledger but cannot write, such as a regulator
    Observer,
}

#[derive(Args)]
#[command(after_help = "\
    Example:\n  \
    tessera ticket --dir /var/lib/tessera --role core --out county-a.ticket")]
pub struct Ticket {
    #[command(flatten)]
    pub dir: Dir,
    /// The node's role in the federation
    #[arg(long, value_enum)]
    pub role: RoleName,
    /// Output file
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
#[command(after_help = "\
    The core has 1 node (for trials), 3 (tolerates a crash, but no malicious node), 4 or 7.\n\n\
    Example:\n  \
    tessera found --name 'County alliance' --out genesis a.ticket b.ticket c.ticket regulator.ticket")]
pub struct Found {
    /// The federation's name
    #[arg(long)]
    pub name: String,
    /// Output file for the genesis
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
    /// Maximum age of the latest certified checkpoint for a disclosure, in milliseconds
    #[arg(long, default_value_t = 600_000)]
    pub freshness_limit_ms: u64,
    /// Years after which a study's records are erased on all nodes (1 to 200)
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=200))]
    pub records_kept_years: u16,
    /// How the core holds the index keys. The default is shared, if it has three or more nodes
    #[arg(long, value_enum)]
    pub index_keys: Option<IndexKeys>,
    /// The nodes' tickets. Those with the core role form the core, in this order
    #[arg(required = true)]
    pub tickets: Vec<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum IndexKeys {
    /// No single node can list patients, and a new patient needs two or three core nodes
    Shared,
    /// Every core node can list patients, and a new patient needs one
    Whole,
}

#[derive(Args)]
#[command(after_help = "\
    The command prints the federation ID. Compare it with the ID that the founder or the inviting\n\
    hospital reads out to you.\n\n\
    Example:\n  \
    tessera join --dir /var/lib/tessera alliance.invitation")]
pub struct Join {
    #[command(flatten)]
    pub dir: Dir,
    /// Genesis file or invitation
    pub genesis: PathBuf,
    /// With an invitation: join as a read-only observer, such as a regulator
    #[arg(long)]
    pub observer: bool,
    /// Join under a new node ID, so that a hospital whose node was removed can return
    #[arg(long)]
    pub anew: bool,
    /// With an invitation: output file for the ticket that the core's operators approve [default: NAME.ticket]
    #[arg(long, value_name = "FILE")]
    pub ticket: Option<PathBuf>,
}

#[derive(Args)]
pub struct Invite {
    #[command(flatten)]
    pub dir: Dir,
    /// Output file
    #[arg(long, short, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Subcommand)]
pub enum Move {
    /// Step 1, on the stopped node: make the directory ready to be copied, and print a code
    Prepare(Dir),
    /// Step 2, in the new place: check the copy and let it start, with its seat in the core
    Finish {
        #[command(flatten)]
        dir: Dir,
        /// The code that `tessera move prepare` printed. Use it only once
        #[arg(long, required_unless_present = "without_code")]
        code: Option<String>,
        /// The code is lost; a core node then has to be promoted again
        #[arg(long, conflicts_with = "code")]
        without_code: bool,
    },
}

#[derive(Subcommand)]
pub enum Recovery {
    /// First, on each restored core node while it runs: download all certified entries that other nodes hold
    Survey(RecoverySurvey),
    /// Step 1, on each core node: stop signing in this epoch and write a statement
    Statement(RecoveryStatement),
    /// Step 2, once: decide from a quorum of statements where the ledger resumes, and with which core
    Decide(RecoveryDecide),
    /// Step 3, on each core node: roll back uncertified entries and start the new epoch
    Begin(RecoveryBegin),
}

#[derive(Args)]
pub struct RecoverySurvey {
    #[command(flatten)]
    pub dir: Dir,
    /// Also ask a node that joined after the backup: its ticket, or the file federation/join of its directory
    #[arg(long, value_name = "FILE")]
    pub ticket: Vec<PathBuf>,
    /// Do not wait for this node, and give up the entries that only it holds
    #[arg(long, value_name = "NODE")]
    pub ignore: Vec<String>,
}

#[derive(Args)]
pub struct RecoveryStatement {
    #[command(flatten)]
    pub dir: Dir,
    /// Name of a core node to leave out of the next core; all statements must name the same nodes
    #[arg(long, value_name = "NODE")]
    pub without: Vec<String>,
    /// Nodes named in --without will write statements too, so there will be enough for a decision
    #[arg(long, requires = "without")]
    pub excluded_will_sign: bool,
    /// This node was restored or copied, and no other copy of it will ever run again. Needs `tessera recovery survey`
    #[arg(long)]
    pub restored: bool,
    /// Reason, recorded in the ledger
    #[arg(long)]
    pub reason: String,
    /// Output file for the statement
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

#[derive(Args)]
pub struct RecoveryDecide {
    #[command(flatten)]
    pub dir: Dir,
    /// Output file for the decision
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// Statement files from more than two thirds of the core (two in a core of three)
    #[arg(required = true, value_name = "STATEMENT")]
    pub statements: Vec<PathBuf>,
}

#[derive(Args)]
pub struct RecoveryBegin {
    #[command(flatten)]
    pub dir: Dir,
    /// Decision file written by `tessera recovery decide`
    #[arg(value_name = "DECISION")]
    pub decision: PathBuf,
}
