//! The federation's governed documents and contracts.

pub mod contracts;
pub mod governance;
