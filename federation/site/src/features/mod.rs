//! The workflows, one module for each feature.
//!
//! The folders are layers, lowest first. A feature imports only from its own layer and from those below it.

mod base;
pub use base::*;

mod facts;
pub(crate) use facts::*;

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

/// Site-to-site messages, and the inbox that passes them to the features of every layer.
pub mod messages {
    pub use super::access::messages::*;
    pub use crate::site::inbox::Inbox;
}
