//! The rules of remote consultation.
//!
//! - [`roster`]: a site's experts, their qualifications and their duty hours
//! - [`routing`]: which expert gets a reading, and why
//! - [`settings`] and [`hosting`]: deadlines, fees, critical findings and templates; automatic requests
//! - [`report`]: checks of a report before it is signed

pub mod hosting;
pub mod report;
pub mod roster;
pub mod routing;
pub mod settings;
pub mod specialty;
mod terms;

pub use terms::{Duty, HospitalLevel, Service, Title, Urgency};
