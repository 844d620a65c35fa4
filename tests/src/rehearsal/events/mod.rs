//! What can happen to a patient. Each event says both how it is carried out and how it changes the truth.

mod identity;
mod reading;
mod visit;

pub use identity::{Grant, LiftOptOut, OptOut, UndoMerge, WrongMerge};
pub use reading::{LateReport, Reading, acknowledge};
pub use visit::{Intent, Scan, Visit};

use super::Attempt;
use super::driver::Driver;
use super::truth::{Person, Truth};

pub trait Event: std::fmt::Debug + Sync {
    /// Whose history is compared after the round.
    fn person(&self) -> Person;

    /// Changes the truth as the manual says.
    fn record(&self, truth: &mut Truth);

    /// Carries it out, given the truth before the round. A node can die at any step, so each must bear a retry.
    fn perform(&self, driver: &Driver, truth: &Truth) -> Attempt;
}
