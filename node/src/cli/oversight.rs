//! Arguments of `tessera oversight`.

use clap::Subcommand;

use super::{Listing, MonthlyReports};

#[derive(Subcommand)]
pub enum OversightCommand {
    /// Show the figures of an area and a month, and the sites that stand out
    #[command(after_help = "Example:\n  tessera oversight show --area site:county-a --month 2026-11")]
    Show {
        #[command(flatten)]
        listing: Listing,
        /// all, city:NAME, county:CITY/NAME, alliance:NAME, site:ID or unlisted; by default the regulator's scope
        #[arg(long)]
        area: Option<String>,
        /// By default the month of the newest checkpoint
        #[arg(long, value_name = "YYYY-MM")]
        month: Option<String>,
    },
    #[command(flatten)]
    Reports(MonthlyReports),
}
