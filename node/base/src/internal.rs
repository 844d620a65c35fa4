//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::blocking::{Blocking, spawn_blocking};
pub use crate::home::key_file::{seal, unseal};
pub use crate::reverted::{dismiss_reverted, rejected_configuration};
