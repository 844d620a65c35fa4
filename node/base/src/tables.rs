//! The tables of the archive database.

use tessera_site::catalogue::{CATALOGUE, copies};
use tessera_site::store::VAULT;
use tessera_storage::engine::Table;

/// Commands on their way to the ledger; in the archive's database, so that a change and its command are one write.
pub const OUTBOX: Table = "outbox";

/// Tables of the archive's database, the outbox's and the member's among them.
pub const TABLES: [Table; 5] = [CATALOGUE, copies::COPIES, tessera_storage::pixels::OBJECTS, OUTBOX, VAULT];
