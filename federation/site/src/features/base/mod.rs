//! The federation's governed documents and contracts.

pub mod contracts;
pub(crate) mod deletions;
pub mod governance;
