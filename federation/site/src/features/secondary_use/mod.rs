//! De-identified copies for research and teaching.

pub mod deidentified;
pub mod research;
pub mod teaching;
