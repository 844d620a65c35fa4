//! DIMSE on a socket, and the associations that this node opens.

pub mod scu;
pub mod wire;
