//! The federation's governed documents.

pub mod commitments;
pub(crate) mod deletions;
pub mod governance;
