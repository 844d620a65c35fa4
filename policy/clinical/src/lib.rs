//! The clinical rules of mutual recognition and quality control, as pure functions.
//!
//! - [`catalogue`] and [`accreditation`]: the examination items, and which sites may be recognised for them
//! - [`mapping`]: from studies and orders to items
//! - [`quality`]: technical checks of a study's images
//! - [`recognition`]: whether an earlier study can stand for an order

pub mod accreditation;
pub mod catalogue;
mod day;
pub mod facts;
mod grade;
pub mod mapping;
pub mod quality;
pub mod recognition;
mod sample;
pub mod settings;
mod text;

pub use day::Day;
pub use grade::{Grade, Outcome};
pub use text::{LineError, Row};
