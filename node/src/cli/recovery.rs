//! The arguments of `tessera recovery`.

use clap::Subcommand;
use tessera_member::arguments::{self, Dir};
use tessera_member::recovery::rewind::Rewind;

#[derive(Subcommand)]
pub enum Recovery {
    #[command(flatten)]
    Step(arguments::Recovery),
    /// Instead of step 1, after a future time was certified: return to this machine's time. A core of one needs no other step
    Rewind(Rewind),
    /// List what a false time has ended or deleted, with the remedies
    Losses {
        #[command(flatten)]
        dir: Dir,
        /// The losses are dealt with: end the warning
        #[arg(long)]
        dismiss: bool,
    },
}
