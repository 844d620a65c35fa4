//! De-identified copies for research and teaching.

pub mod deidentified;
pub mod monthly_report;
pub mod overview;
pub mod register;
pub mod research;
pub mod tallies;
pub mod teaching;
