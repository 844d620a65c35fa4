//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::event::read_without_age;
pub use crate::newborn::{AGE_CODE, parents_document, stated_age};
pub use crate::report::{UNAUDITED, unaudited};
