//! DIMSE without I/O: command sets (PS3.7), PDU framing (PS3.8) and the data sets of queries (PS3.4).

mod command;
pub mod commitment;
mod framing;
pub mod identifier;
#[cfg(test)]
mod tests;
mod text;

pub use command::{COMMAND_BYTES_MAX, Command, CommandError, SubOperations, field, status};
pub use framing::{Arrival, Assembler, DATA_SET_BYTES_MAX, Fragment, FramingError, Inbox, Message, frame, pdus};

use crate::identifiers::Uid;

/// An accepted presentation context.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Context {
    pub id: u8,
    pub abstract_syntax: Uid,
    pub transfer_syntax: Uid,
}
