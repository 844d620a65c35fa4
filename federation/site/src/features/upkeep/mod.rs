//! Work across all features: restores, deletion, harvesting a PACS and the transfer queue.

pub mod false_time;
pub mod handover;
pub mod harvest;
pub mod joining;
pub mod reconciliation;
pub mod restrictions;
pub mod retention;
pub mod transfers;
