//! Arguments of the commands for monthly reports.

use std::path::PathBuf;

use clap::Subcommand;

use super::Acting;

const MONTH: &str = "The month to report on";
const AREA: &str = "The area, as for `tessera oversight show` [default: all that this node oversees]";
const FILE: &str = "The file to write, ending in .pdf or .xlsx";

#[derive(Subcommand)]
pub enum MonthlyReports {
    /// Issue a monthly report at a regulator's node; it cannot be withdrawn
    Issue {
        #[command(flatten)]
        acting: Acting,
        #[arg(long, value_name = "YYYY-MM", help = MONTH)]
        month: String,
        #[arg(long, help = AREA)]
        area: Option<String>,
    },
    /// List the issued reports, the newest first
    Reports(Acting),
    /// Save an issued report as a PDF or a workbook
    Download {
        #[command(flatten)]
        acting: Acting,
        /// The report's number
        number: u64,
        #[arg(long, value_name = "FILE", help = FILE)]
        to: PathBuf,
    },
    /// Save a report without issuing it; a hospital gets its own rows
    Preview {
        #[command(flatten)]
        acting: Acting,
        #[arg(long, value_name = "YYYY-MM", help = MONTH)]
        month: String,
        #[arg(long, help = AREA)]
        area: Option<String>,
        #[arg(long, value_name = "FILE", help = FILE)]
        to: PathBuf,
    },
    /// Recompute a report from the ledger, and fail if anything differs
    Verify {
        #[command(flatten)]
        acting: Acting,
        /// The report's number, or its workbook
        report: String,
    },
}
