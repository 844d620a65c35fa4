//! Arguments of the demo, the test data generator and the benchmarks.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Args)]
pub struct Phantom {
    /// The directory to write to
    pub out: PathBuf,
    /// The same seed makes the same files
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Sites to make examinations for, by the issuer of their patient numbers
    #[arg(long, default_values_t = ["SITEA".to_owned(), "SITEB".to_owned(), "SITEC".to_owned()])]
    pub issuer: Vec<String>,
    /// Patients, of all sites together
    #[arg(long, default_value_t = 6)]
    pub patients: u32,
    /// Slices of each CT series
    #[arg(long, default_value_t = 40)]
    pub slices: u32,
}

#[derive(Args)]
pub struct Demo {
    /// Also take the DICOM files of this directory
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// End after the story instead of staying until Ctrl-C; the exit code says whether every step came out as told
    #[arg(long)]
    pub once: bool,
    /// Put the nodes' directories there, and keep them; it must be empty or not there [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
    /// The directory of the prebuilt OHIF viewer
    #[arg(long, env = "TESSERA_VIEWER_DIR", value_name = "DIR")]
    pub viewer: Option<PathBuf>,
}

#[derive(Subcommand)]
pub enum Bench {
    /// Objects a second from one and four storescu, beside DCMTK's storescp
    Ingest {
        /// CT slices of one pass
        #[arg(long, default_value_t = 400)]
        objects: u32,
        /// How often everything is repeated
        #[arg(long, default_value_t = 3)]
        rounds: u32,
    },
    /// A known patient's history from a replica of many records
    Query {
        /// Study records in the ledger
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
    },
    /// How long a node takes that comes late and begins with nothing
    Join {
        /// Study records in the ledger
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
    },
    /// What signatures, rules, digest and Merkle log cost of an entry
    Parts {
        /// Study records that are applied
        #[arg(long, default_value_t = 100_000)]
        records: u64,
    },
    /// Records a second that the core commits and certifies, beside an etcd of the same size
    Ledger {
        /// How many write at the same time
        #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 64, 256])]
        clients: Vec<usize>,
        /// Length of each pass
        #[arg(long, default_value_t = 5)]
        seconds: u32,
        /// How often everything is repeated
        #[arg(long, default_value_t = 3)]
        rounds: u32,
        /// These passes alone, for a profile say
        #[arg(long, value_delimiter = ',')]
        only: Vec<crate::bench::Pass>,
    },
    /// How long nothing can be written when the core hospital that leads is killed, again and again
    Failover {
        /// How often
        #[arg(long, default_value_t = 50)]
        kills: usize,
    },
    /// What following costs the core, and how soon the slowest follower has an entry, with more and more followers
    Followers {
        /// How many follow: ten of them in processes of their own
        #[arg(long, value_delimiter = ',', default_values_t = [10, 100, 1_000])]
        followers: Vec<usize>,
        /// Entries that are written
        #[arg(long, default_value_t = 100)]
        entries: u32,
        /// Time from one to the next
        #[arg(long, default_value_t = 2_000, value_name = "MS")]
        every_ms: u32,
    },
    /// Followers that share a process and a ledger; `followers` starts them
    #[command(hide = true)]
    LightFollowers {
        #[arg(long)]
        genesis: PathBuf,
        /// Their transport keys, one a line
        #[arg(long)]
        keys: PathBuf,
        #[arg(long, value_name = "PID")]
        until_parent_ends: u32,
    },
    /// Fetch between two nodes on loopback
    Fetch {
        /// Size of each study that is fetched
        #[arg(long, default_value_t = 500)]
        megabytes: u32,
        /// How many studies are fetched of each shape
        #[arg(long, default_value_t = 3)]
        rounds: u32,
    },
}
