//! Arguments of `tessera directory`.

use std::path::PathBuf;

use clap::Subcommand;

use super::{Dir, Drafting, Listing, TableFile};

#[derive(Subcommand)]
pub enum Directory {
    /// List the sites with their telephone numbers and areas
    List(Listing),
    /// Write the directory as CSV, with a row for every member hospital, to edit and import
    Export {
        #[command(flatten)]
        dir: Dir,
        /// The file to create
        file: PathBuf,
    },
    /// Propose a CSV or Excel file as the new directory
    Import {
        #[command(flatten)]
        draft: Drafting,
        #[command(flatten)]
        table: TableFile,
    },
}
