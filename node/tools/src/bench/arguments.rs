//! Arguments of `tessera bench`.

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Subcommand)]
pub enum Bench {
    /// Measure DICOM ingest from one and four storescu clients, against DCMTK's storescp
    Ingest {
        /// CT slices per pass
        #[arg(long, default_value_t = 400)]
        objects: u32,
        /// Number of rounds
        #[arg(long, default_value_t = 3)]
        rounds: u32,
    },
    /// Measure C-STORE, C-MOVE, queries and DICOMweb, against Orthanc
    Gateway(super::GatewayOptions),
    /// Write generated studies without images into a new, stopped node, to measure searches; this cannot be undone
    Fill {
        /// The node's directory
        #[arg(long, value_name = "DIR")]
        dir: std::path::PathBuf,
        /// Number of studies
        #[arg(long, default_value_t = 200_000)]
        studies: u32,
    },
    /// Measure start, memory, searches and the audit trail with fifteen years of records
    Scale(super::ScaleOptions),
    /// Measure the time and memory of loading a crosswalk
    Crosswalk {
        /// Rows in the file
        #[arg(long, default_value_t = 1_000_000)]
        rows: u32,
    },
    /// Measure the continuous copy: its lag at 100 MB/s, a promotion, restores, an idle node and an evicted study
    OffSite {
        /// How much to ingest; it needs three times as much disk space
        #[arg(long, default_value_t = 8000)]
        megabytes: u64,
        /// File with an `off_site` section that names an unused place [default: a temporary directory]
        #[arg(long, value_name = "FILE")]
        target: Option<std::path::PathBuf>,
    },
    /// Measure full and incremental backups of a running node, compared with cp
    Backup {
        /// Size of the archive
        #[arg(long, default_value_t = 2_000)]
        megabytes: u64,
    },
    /// Measure history lookups for a known patient in a large ledger
    Query {
        /// Study records in the ledger
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
    },
    /// Measure how long the access rules take to decide a request
    Decision,
    /// Measure the check of a working copy, and how soon a correction closes one
    Corrections,
    /// Measure de-identification beside gdcmanon, and counts for research
    Research,
    /// Measure order checks, the quality check of a large CT and a regulator's statistics
    Recognition {
        /// Study records in the ledger
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
        /// Decisions in the ledger, which the regulator counts
        #[arg(long, default_value_t = 1_000_000)]
        decisions: u64,
        /// Slices of the CT whose quality is checked
        #[arg(long, default_value_t = 500)]
        slices: u32,
        /// Patients of the ordering hospital whose orders are checked; as many again are new to it
        #[arg(long, default_value_t = 50)]
        patients: u64,
    },
    /// Measure a consultation's way to the expert, routing, worklist pages and memory
    Consultation {
        /// Closed cases at each node
        #[arg(long, default_value_t = 100_000)]
        cases: u64,
        /// Requests that are timed, up to 200
        #[arg(long, default_value_t = 100)]
        requests: u64,
        /// Experts that routing chooses among
        #[arg(long, default_value_t = 5_000)]
        experts: u32,
    },
    /// Measure how long a new, empty node takes to catch up
    Join {
        /// Study records in the ledger
        #[arg(long, default_value_t = 1_000_000)]
        records: u64,
    },
    /// Measure the cost per entry of signatures, rules, state digest and Merkle log
    Parts {
        /// Study records to apply
        #[arg(long, default_value_t = 100_000)]
        records: u64,
    },
    /// Measure commit and certification throughput, against an etcd cluster of the same size
    Ledger {
        /// Numbers of concurrent clients, separated by commas
        #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 64, 256])]
        clients: Vec<usize>,
        /// Duration of each pass in seconds
        #[arg(long, default_value_t = 5)]
        seconds: u32,
        /// Number of rounds
        #[arg(long, default_value_t = 3)]
        rounds: u32,
        /// Run only these passes, separated by commas; useful for profiling
        #[arg(long, value_delimiter = ',')]
        only: Vec<super::Pass>,
    },
    /// Measure how long writes stall when the leader is killed
    Failover {
        /// Number of times to kill the leader
        #[arg(long, default_value_t = 50)]
        kills: usize,
    },
    /// Measure the core's outbound traffic and the replication delay as followers are added
    Followers {
        /// Numbers of followers, separated by commas; ten of them run as separate processes
        #[arg(long, value_delimiter = ',', default_values_t = [10, 100, 1_000])]
        followers: Vec<usize>,
        /// Number of entries to write
        #[arg(long, default_value_t = 100)]
        entries: u32,
        /// Interval between entries in milliseconds
        #[arg(long, default_value_t = 2_000, value_name = "MS")]
        every_ms: u32,
    },
    /// Run followers that share one process and one ledger; started by `bench followers`
    #[command(hide = true)]
    LightFollowers {
        /// The federation's genesis file
        #[arg(long)]
        genesis: PathBuf,
        /// File with the followers' transport keys, one per line
        #[arg(long)]
        keys: PathBuf,
        /// Exit when this process exits; it must be the parent
        #[arg(long, value_name = "PID")]
        until_parent_ends: u32,
    },
    /// Measure fetch throughput between two nodes over loopback
    Fetch {
        /// Size of each study in megabytes
        #[arg(long, default_value_t = 500)]
        megabytes: u32,
        /// Number of studies to fetch of each kind (CT slices, large objects)
        #[arg(long, default_value_t = 3)]
        rounds: u32,
    },
    /// Measure the regulator's overview and monthly report
    Oversight {
        /// Generated sites, each with its own node
        #[arg(long, default_value_t = 1_000)]
        sites: usize,
        /// Months of figures and of earlier reports
        #[arg(long, default_value_t = 120)]
        months: u16,
    },
    /// Measure the list of due follow-ups
    FollowUps {
        /// Open follow-ups at one hospital
        #[arg(long, default_value_t = 100_000)]
        open: u32,
    },
}
