//! Work across all features: restores, deletion and the transfer queue.

pub mod reconciliation;
pub mod restrictions;
pub mod retention;
pub mod transfers;
