//! Protocol 4. It adds no kind of ledger entry, but site messages and keys of governed documents that older nodes refuse.
//! It also limits open proposals by scope instead of by node.

/// The protocol version from which they may be written.
pub const PROTOCOL: u32 = 4;
