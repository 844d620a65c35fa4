//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::idleness::{Busy, Idleness};
use crate::supervisor::Supervisor;
pub use crate::text::checkout::read_from_checkout;

pub fn idleness(supervisor: &Supervisor) -> &Idleness {
    &supervisor.idleness
}
