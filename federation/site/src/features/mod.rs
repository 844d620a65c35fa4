//! The workflows, one module for each feature.
//!
//! The folders are layers, lowest first. A feature imports only from its own layer and from those below it.

mod base;
pub use base::*;

mod access;
pub use access::*;

mod ordering;
pub use ordering::*;

mod reading;
pub use reading::*;

mod secondary_use;
pub use secondary_use::*;

mod patient;
pub use patient::*;

mod upkeep;
pub use upkeep::*;
