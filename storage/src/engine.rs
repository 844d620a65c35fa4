//! The key-value engine as the rest of Tessera sees it: named tables of ordered byte keys.
//!
//! What an engine promises, and what `conformance` checks of every one:
//!
//! 1. A batch is applied whole or not at all, and is visible to every read that starts after `submit` returned.
//! 2. Tickets are handed out in the order in which batches were applied.
//! 3. After a crash the engine holds the batches of a *prefix* of that order: every durable batch, then possibly
//!    some that were submitted after it, never one without those before it.
//! 4. `submit` never waits for the disk's sync. Who may not go on before the disk has it asks `on_durable`.
//! 5. After a failed sync the engine is dead: every later call answers [`EngineError::Dead`].
//!
//! Not here: transactions, locks, codecs. Writers of one key are coordinated above, by having one writer.

use std::path::Path;
use std::sync::mpsc;

use smallvec::SmallVec;
use thiserror::Error;

/// Name of a table (a RocksDB column family). The list of tables is given when the engine is opened.
pub type Table = &'static str;

/// A key that is kept in memory: most need no place of their own there.
pub type KeyBytes = SmallVec<[u8; 48]>;

/// Key-value pairs as a scan returns them.
pub type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// Called once when a ticket is durable, or when the engine has died before that.
pub type DurableCallback = Box<dyn FnOnce(Result<(), EngineError>) + Send>;

/// Largest batch that an engine takes, in bytes of keys and values. Bounds the memory of a write and the time
/// for which it delays those behind it; a snapshot is installed in several batches.
pub const BATCH_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Why an engine could not do what was asked. Cloned to every waiting caller, hence text instead of sources.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum EngineError {
    #[error("no table named `{table}`: it is missing from the list that the engine was opened with")]
    UnknownTable { table: String },
    #[error("table list names `{table}` twice")]
    DuplicateTable { table: String },
    #[error("batch of {bytes} bytes exceeds the limit of {bytes_max}: split it")]
    BatchTooLarge { bytes: usize, bytes_max: usize },
    #[error("{ticket:?} was not issued by this engine")]
    UnknownTicket { ticket: Ticket },
    #[error("cannot write to the database: the disk is full; free space or enlarge the disk, then retry ({detail})")]
    DiskFull { detail: String },
    #[error(
        "the database in {directory} is in use by another process: stop that process (is a node already running on \
         this directory?), then retry"
    )]
    Locked { directory: String },
    #[error("the database is damaged ({detail}): check the disk; its data must be restored from a backup or a peer")]
    Corrupt { detail: String },
    #[error(
        "the database in {directory} has lost synced writes ({found} of {synced} remain): its write-ahead log is \
         damaged, or part of the directory is an older copy. Restore the directory from a backup. To continue with \
         the remaining data, as after restoring an older backup, remove the file {directory}/SYNCED"
    )]
    LostWrites { directory: String, found: u64, synced: u64 },
    #[error("reading or writing the database failed: check the disk and the directory's permissions ({detail})")]
    Io { detail: String },
    #[error("the database stopped after a failed write; restart the process to reopen it ({cause})")]
    Dead { cause: String },
}

impl EngineError {
    /// Whether what lies on the disk is not what was written; no other attempt at it will help.
    pub const fn is_damage(&self) -> bool {
        matches!(self, Self::Corrupt { .. } | Self::LostWrites { .. })
    }
}

/// One change of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation<'b> {
    Put {
        table: Table,
        key: &'b [u8],
        value: &'b [u8],
    },
    Delete {
        table: Table,
        key: &'b [u8],
    },
    /// Deletes every key with `from <= key < to`; nothing when `from >= to`.
    DeleteRange {
        table: Table,
        from: &'b [u8],
        to: &'b [u8],
    },
}

impl Operation<'_> {
    pub const fn table(self) -> Table {
        match self {
            Self::Put { table, .. } | Self::Delete { table, .. } | Self::DeleteRange { table, .. } => table,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Does {
    Put,
    Delete,
    DeleteRange,
}

/// Changes that are applied together and in this order: a later one on the same key wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// Each with the lengths of its two parts.
    operations: Vec<(Does, Table, [usize; 2])>,
    /// Those parts, one behind the other.
    bytes: Vec<u8>,
}

impl Batch {
    pub fn new() -> Self {
        Self::default()
    }

    /// With room for so many changes, and bytes of keys and values.
    pub fn with_capacity(changes: usize, bytes: usize) -> Self {
        Self { operations: Vec::with_capacity(changes), bytes: Vec::with_capacity(bytes) }
    }

    pub fn put(&mut self, table: Table, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> &mut Self {
        self.push(Does::Put, table, [key.as_ref(), value.as_ref()])
    }

    pub fn delete(&mut self, table: Table, key: impl AsRef<[u8]>) -> &mut Self {
        self.push(Does::Delete, table, [key.as_ref(), &[]])
    }

    /// Deletes `from <= key < to`. Cheap to write and costly to read over until compaction: for ranges that are
    /// gone for good, not for queues.
    pub fn delete_range(&mut self, table: Table, from: impl AsRef<[u8]>, to: impl AsRef<[u8]>) -> &mut Self {
        self.push(Does::DeleteRange, table, [from.as_ref(), to.as_ref()])
    }

    /// Appends the changes of `other` behind those that are here.
    pub fn extend(&mut self, other: Batch) -> &mut Self {
        self.bytes.extend(other.bytes);
        self.operations.extend(other.operations);
        self
    }

    /// The same changes to tables of other names.
    pub(crate) fn renamed(mut self, name: impl Fn(Table) -> Table) -> Self {
        self.operations.iter_mut().for_each(|(_, table, _)| *table = name(table));
        self
    }

    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Number of changes.
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Bytes of keys and values.
    pub fn bytes_len(&self) -> usize {
        self.bytes.len()
    }

    pub fn operations(&self) -> impl Iterator<Item = Operation<'_>> {
        let mut begins = 0;
        self.operations.iter().map(move |&(does, table, [first, second])| {
            let (key, value) = self.bytes[begins..][..first + second].split_at(first);
            begins += first + second;
            match does {
                Does::Put => Operation::Put { table, key, value },
                Does::Delete => Operation::Delete { table, key },
                Does::DeleteRange => Operation::DeleteRange { table, from: key, to: value },
            }
        })
    }

    fn push(&mut self, does: Does, table: Table, parts: [&[u8]; 2]) -> &mut Self {
        parts.iter().for_each(|part| self.bytes.extend_from_slice(part));
        self.operations.push((does, table, parts.map(<[u8]>::len)));
        self
    }

    pub(crate) fn check_size(&self) -> Result<(), EngineError> {
        if self.bytes_len() > BATCH_BYTES_MAX {
            return Err(EngineError::BatchTooLarge { bytes: self.bytes_len(), bytes_max: BATCH_BYTES_MAX });
        }
        Ok(())
    }
}

/// Place of a batch in the order of submission. Only an engine makes one; the number counts from one since open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(u64);

impl Ticket {
    /// Before the first batch: durable from the start.
    pub const ZERO: Ticket = Ticket(0);

    pub(crate) fn next(self) -> Ticket {
        Ticket(self.0 + 1)
    }

    /// The count, for logs and metrics.
    pub fn number(self) -> u64 {
        self.0
    }
}

/// Read access: the engine itself (each call sees the newest state) or a snapshot (all calls see one state).
pub trait View: Send + Sync {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// At most `limit` pairs with `from <= key < to`, ascending; `to` = `None` is the end of the table.
    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError>;

    /// The same range from its end: at most `limit` pairs with `from <= key < to`, descending.
    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError>;

    /// At most `limit` pairs whose key starts with `prefix`, ascending.
    fn scan_prefix(&self, table: Table, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        self.scan(table, prefix, prefix_end(prefix).as_deref(), limit)
    }
}

/// A key-value engine. The header of this module states what implementations promise.
pub trait Engine: View + 'static {
    /// Applies `batch` atomically and visibly at once; it is durable only when the ticket completes.
    /// Never blocks on the disk's sync. On an error nothing of the batch was applied.
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError>;

    /// Calls `done` once everything up to `ticket` is durable, or with the error after which the engine is dead.
    /// Callbacks run in ticket order, one at a time, off the submitter's path: they must be short and must not
    /// wait for another ticket.
    fn on_durable(&self, ticket: Ticket, done: DurableCallback);

    /// The newest durable ticket.
    fn durable(&self) -> Ticket;

    /// A consistent view of the state as it is now. Holding it for long keeps old data on the disk.
    fn snapshot(&self) -> Box<dyn View>;

    /// [`EngineError::DiskFull`] where even a small batch that puts something would be refused now: for who must know that
    /// before there is anything to write.
    fn check_room(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Gives the room of what was deleted in these tables back to the file system now, and not when that comes about by itself.
    /// Takes long: never on an async executor.
    fn tidy(&self, _tables: &[Table]) -> Result<(), EngineError> {
        Ok(())
    }

    /// Rewrites the files that hold a deleted or overwritten value. Reads all files to find them, so it blocks for long.
    fn purge(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Creates `directory` as a database with everything submitted so far. It shares files with this one by hard
    /// links where it can. Blocks.
    fn checkpoint(&self, directory: &Path) -> Result<(), EngineError> {
        Err(EngineError::Io { detail: format!("{}: this engine cannot write a checkpoint", directory.display()) })
    }

    /// The write batches of the database beneath this engine, if it keeps them.
    fn changes(&self) -> Option<&dyn crate::changes::Changes> {
        None
    }
}

/// Blocks the calling thread until `ticket` is durable. For plain threads: never on an async executor, and with
/// a [`crate::MemoryEngine`] only when another thread flushes it or it flushes by itself.
pub fn wait_durable(engine: &dyn Engine, ticket: Ticket) -> Result<(), EngineError> {
    let (sender, receiver) = mpsc::sync_channel(1);
    engine.on_durable(ticket, Box::new(move |result| drop(sender.send(result))));
    let gone = |_| EngineError::Dead { cause: "closed before the batch was durable".to_owned() };
    receiver.recv().map_err(gone)?
}

/// The smallest key greater than every key that starts with `prefix`; `None` when there is no such key (the
/// prefix is empty or all `0xFF`), which `scan` takes as the end of the table.
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != 0xFF)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// A key's first 16 bytes as a number. Keys whose heads differ are in the order of those, which is much quicker to find.
#[inline]
pub fn key_head(key: &[u8]) -> u128 {
    let short = || key.iter().zip((0..16).rev()).fold(0, |head, (byte, place)| head | u128::from(*byte) << (8 * place));
    key.first_chunk().map_or_else(short, |head| u128::from_be_bytes(*head))
}

/// Checks the list of tables once for every engine.
pub(crate) fn check_tables(tables: &[Table]) -> Result<(), EngineError> {
    let mut sorted = tables.to_vec();
    sorted.sort_unstable();
    match sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(EngineError::DuplicateTable { table: pair[0].to_owned() }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_end_is_the_first_key_behind_the_prefix() {
        let table: &[(&[u8], Option<&[u8]>)] =
            &[(b"", None), (b"a", Some(b"b")), (b"a\xFF", Some(b"b")), (b"\xFF\xFF", None), (b"a\x00", Some(b"a\x01"))];
        for (prefix, expected) in table {
            assert_eq!(prefix_end(prefix).as_deref(), *expected, "{prefix:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn heads_keep_the_order_of_keys(both in "[\0a]{0,18}", one in "[\0aÿ]{0,3}", other in "[\0aÿ]{0,3}") {
            let (one, other) = ((both.clone() + &one).into_bytes(), (both + &other).into_bytes());
            assert_eq!((key_head(&one), &one).cmp(&(key_head(&other), &other)), one.cmp(&other));
        }
    }

    #[test]
    fn batch_counts_its_bytes_across_extend() {
        let mut first = Batch::new();
        first.put("t", *b"key", *b"value").delete("t", *b"k");
        let mut second = Batch::new();
        second.delete_range("t", *b"a", *b"bc");
        first.extend(second);
        assert_eq!((first.len(), first.bytes_len()), (3, 3 + 5 + 1 + 1 + 2));
    }
}
