//! Arguments of `tessera merge`.

use clap::{Args, Subcommand};

use super::{Dir, Listing};

#[derive(Subcommand)]
pub enum Merge {
    /// List the merges, and what each undo has done
    List {
        #[command(flatten)]
        listing: Listing,
        /// Only the merges of this patient
        #[arg(long, value_name = "ID")]
        id: Option<String>,
    },
    /// Give two merged patients back their own studies, orders, encounters and consents
    ///
    /// Grants, codes and encounters from the time of the merge end, and its denials hold for both patients.
    #[command(after_help = "Example:\n  tessera merge undo 0012345 --reason 'two patients with one name'")]
    Undo {
        #[command(flatten)]
        listing: Listing,
        #[command(flatten)]
        decision: MergeDecision,
    },
    /// Let the hospital information system make an undone merge again
    Allow {
        #[command(flatten)]
        dir: Dir,
        #[command(flatten)]
        decision: MergeDecision,
    },
}

#[derive(Args)]
pub struct MergeDecision {
    /// The patient ID that the merge retired
    pub retired: String,
    /// Reason, recorded with the decision
    #[arg(long)]
    pub reason: String,
}
