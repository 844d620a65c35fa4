//! The federation's governed documents.

pub mod commitments;
pub mod completeness;
pub(crate) mod deletions;
pub mod governance;
