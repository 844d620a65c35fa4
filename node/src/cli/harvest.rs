//! Arguments of `tessera harvest`.

use clap::{Args, Subcommand};

use super::{Dir, Status};

#[derive(Args)]
pub struct OfDevice {
    #[command(flatten)]
    pub dir: Dir,
    /// AE title of the PACS, as registered with `tessera ae add`, or a cloud's name
    #[arg(value_name = "TITLE")]
    pub device: String,
}

#[derive(Args)]
pub struct ReplacePacs {
    #[command(flatten)]
    pub dir: Dir,
    /// AE title of the old PACS
    pub old: String,
    /// AE title of the new PACS, which must be harvested too
    pub new: String,
    /// Retrieve the studies that differ from the old PACS, and keep them on this node
    #[arg(long)]
    pub retrieve: bool,
    /// Give up what the new PACS lacks, take its names, and restore the withdrawn studies that it has
    #[arg(long, conflicts_with = "retrieve")]
    pub accept_differences: bool,
}

#[derive(Subcommand)]
pub enum Harvest {
    /// Start indexing a PACS, or change the settings of its harvest
    #[command(after_help = "\
        Recent studies are retrieved and checked, older ones on request. The harvest goes on after a restart.\n\n\
        Example:\n  \
        tessera ae add PACS --address 10.0.0.5:104 --allow store\n  \
        tessera harvest start PACS --rate 20 --hours 20-6")]
    Start {
        #[command(flatten)]
        of: OfDevice,
        /// Most queries a second; a new study takes about one [default: 10]
        #[arg(long, value_name = "COUNT")]
        rate: Option<u32>,
        /// List and retrieve old studies only in these hours of the federation's time zone, such as 20-6 [default: all]
        #[arg(long, value_name = "FROM-TO")]
        hours: Option<String>,
        /// Time between two searches for new studies [default: 300]
        #[arg(long, value_name = "SECONDS")]
        poll_seconds: Option<u32>,
        /// Time between two passes over all dates, which find late and changed studies [default: 24]
        #[arg(long, value_name = "HOURS")]
        rescan_hours: Option<u32>,
        /// While the PACS does not answer, disclose only studies that it has confirmed within this time [default: 72]
        #[arg(long, value_name = "HOURS")]
        confirm_hours: Option<u32>,
        /// Return when the whole PACS is listed
        #[arg(long)]
        wait: bool,
    },
    /// Show each harvest's progress, and what could not be listed
    Status(Status),
    /// Stop listing a PACS; its indexed studies are still retrieved on request
    Pause(OfDevice),
    /// Continue a paused harvest
    Resume(OfDevice),
    /// Withdraw the studies that have disappeared from a PACS; no images are deleted
    WithdrawMissing(OfDevice),
    /// Keep sharing the studies that have disappeared from a PACS, for example because it has freed space
    KeepMissing(OfDevice),
    /// Check each study of an old PACS in the new one, and hand it over
    Replace(ReplacePacs),
    /// List the whole PACS again now
    Rescan {
        #[command(flatten)]
        of: OfDevice,
        /// Return when the whole PACS is listed
        #[arg(long)]
        wait: bool,
    },
}
