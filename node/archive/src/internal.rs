//! What the node's other crates need. It is no interface, and may change in any release.

use tessera_site::text::Message;

use crate::cold::Cold;
pub use crate::inspection::device_serial;

/// The warning that evicted images cannot be read from this copy, if there is one.
pub fn read_warning(cold: &Cold, copy: &str) -> Option<Message> {
    cold.read_warning(copy)
}
