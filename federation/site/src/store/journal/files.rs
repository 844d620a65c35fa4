//! The journal's copy outside the database. A restriction is in it before it is acknowledged.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use tessera_storage::engine::Batch;

use super::wire::{self, Entry, PIECE_BYTES, Reader};
use super::{PAGE, Source};
use crate::store::{Store, Vault, tables};
use crate::{Result, SiteError, lock};

tables! {
    /// Journal entry: itself, to be copied to a file.
    UNFILED: Table<[u8], Entry> {
        number: Prefix::UnfiledRestrictions, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("it is in a file"),
    }
    /// How many of the journal's files have been read.
    KNOWN_FILES: Table<(), usize> {
        number: Prefix::RestrictionState, scope: Node, key: Fixed(b"files"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// A set of sealed files that only grows. Every method may block.
pub trait JournalFiles: Send + Sync + 'static {
    fn count(&self) -> io::Result<usize>;
    /// A file that cannot be read is returned as empty.
    fn read(&self) -> io::Result<Vec<Vec<u8>>>;
    /// Adds a file durably.
    fn add(&self, content: &[u8]) -> io::Result<()>;
    /// Whether the files were declared to be the whole journal, and none is gone since. Never true of a copy.
    fn is_complete(&self) -> bool;
    fn set_complete(&self, is_complete: bool) -> io::Result<()>;
    /// Whether the files are only those that a backup held, because its directory had no copy of the journal.
    fn end_with_backup(&self) -> bool {
        false
    }
    /// Whether the latest restore read them all from a continuous copy that has no change log.
    fn are_from_copy(&self) -> bool {
        false
    }
}

/// The files of a simulated node.
#[derive(Default)]
pub struct MemoryFiles {
    files: Mutex<Vec<Vec<u8>>>,
    is_complete: AtomicBool,
}

impl JournalFiles for MemoryFiles {
    fn count(&self) -> io::Result<usize> {
        Ok(lock(&self.files).len())
    }

    fn read(&self) -> io::Result<Vec<Vec<u8>>> {
        Ok(lock(&self.files).clone())
    }

    fn add(&self, content: &[u8]) -> io::Result<()> {
        lock(&self.files).push(content.to_vec());
        Ok(())
    }

    fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::SeqCst)
    }

    fn set_complete(&self, is_complete: bool) -> io::Result<()> {
        self.is_complete.store(is_complete, Ordering::SeqCst);
        Ok(())
    }
}

fn unreadable(error: io::Error) -> SiteError {
    tessera_storage::engine::EngineError::Io { detail: format!("cannot read the restriction journal: {error}") }.into()
}

impl Vault {
    /// Whether this is an undamaged file of the node's own journal.
    pub fn opens_journal_file(&self, file: &[u8]) -> bool {
        let mut reader = Reader::default();
        file.chunks(PIECE_BYTES).any(|piece| reader.push(self, piece).is_some())
    }
}

impl Store {
    pub(super) fn queue_for_file(&self, batch: &mut Batch, entry: &Entry) {
        self.journal.unfiled.fetch_add(1, Ordering::SeqCst);
        UNFILED.put(self, batch, &entry.id(), entry);
        self.journal.recorded.fire();
    }

    /// Merges the files if they may differ from the database.
    pub(crate) fn open_files(&self, files: Arc<dyn JournalFiles>, was_restored: bool) -> Result<()> {
        let files = self.journal.files.get_or_init(|| files);
        let queued = UNFILED.count(self)?;
        self.journal.unfiled.fetch_add(queued, Ordering::SeqCst);
        if was_restored || self.awaits_confirmation() || files.count().map_err(unreadable)? != self.known_files()? {
            self.merge_files(was_restored, files.is_complete() && !self.awaits_confirmation())?;
        }
        Ok(())
    }

    #[cfg(test)]
    pub(crate) fn journal_files(&self) -> Option<Arc<dyn JournalFiles>> {
        self.journal.files.get().cloned()
    }

    pub(crate) fn lacks_journal_files(&self) -> bool {
        self.journal.damaged_files.load(Ordering::SeqCst) > 0
            || self.journal.files.get().is_some_and(|it| it.end_with_backup())
    }

    pub(super) fn has_journal_of_copy(&self) -> bool {
        self.journal.files.get().is_some_and(|it| it.are_from_copy()) && !self.lacks_journal_files()
    }

    fn known_files(&self) -> Result<usize> {
        Ok(KNOWN_FILES.get(self, &())?.unwrap_or(0))
    }

    /// Takes from the files what the database lacks, and queues for them what they lack.
    pub(crate) fn merge_files(&self, was_restored: bool, are_complete: bool) -> Result<()> {
        let Some(files) = self.journal.files.get() else { return Ok(()) };
        let (all, mut entries, mut damaged) = (files.read().map_err(unreadable)?, BTreeSet::new(), 0);
        for file in &all {
            let mut reader = Reader::default();
            match file.chunks(PIECE_BYTES).find_map(|piece| reader.push(&self.vault, piece)) {
                Some(found) => entries.extend(found),
                None => damaged += 1,
            }
        }
        self.journal.damaged_files.store(damaged, Ordering::SeqCst);
        // The database alone was replaced by an older one.
        let is_newer =
            |entry: &Entry| self.newest(&entry.name()).is_ok_and(|it| it.is_none_or(|it| it.entry.at < entry.at));
        if was_restored || (are_complete && entries.iter().any(is_newer)) {
            self.note_restore(are_complete && damaged == 0)?;
        }
        self.merge(&entries, Source::Files)?;
        self.write_each(self.journal_entries()?.iter().filter(|it| !entries.contains(it)), |batch, entry| {
            self.queue_for_file(batch, entry);
            Ok(())
        })?;
        KNOWN_FILES.write(self, &(), &all.len()).map(drop)
    }

    /// Why restrictions are in the database alone.
    pub fn filing_failure(&self) -> Option<String> {
        lock(&self.journal.filing_failure).clone()
    }

    pub(crate) fn has_journal_copy(&self) -> bool {
        self.journal.files.get().is_some() || self.has_continuous_copy()
    }

    /// Brings the new entries into the files and the continuous copy. One that is out of order is reported, not awaited.
    pub(crate) async fn copy_journal(&self) -> Result<()> {
        if self.filing_failure().is_none() {
            self.file_new_entries().await?;
        }
        self.copied().await;
        Ok(())
    }

    /// Files the new entries, if there are any.
    pub(crate) async fn file_new_entries(&self) -> Result<()> {
        let may_have = self.journal.files.get().is_some() && self.journal.unfiled.load(Ordering::SeqCst) > 0;
        if may_have && !UNFILED.is_empty(self)? {
            Box::pin(self.update_files()).await?;
        }
        Ok(())
    }

    /// Files the new entries, and declares whether the files are the whole journal. If that fails, the restrictions are
    /// in force all the same; the status reports it, and the worker retries.
    pub(crate) async fn update_files(&self) -> Result<()> {
        let Some((files, (runtime, _))) = self.journal.files.get().zip(self.journal.runtime.get()) else {
            return Ok(());
        };
        let _filing = self.journal.filing.lock().await;
        let filed = loop {
            let entries = UNFILED.scan(self).take(PAGE).collect::<Result<Vec<_>>>()?;
            if entries.is_empty() {
                break Ok(());
            }
            // After a crash, a file that is ahead of the database would look like a restore.
            self.synced(self.submit(Batch::new())?).await?;
            let (files, content) = (files.clone(), wire::seal(&self.vault, &entries).concat());
            if let Err(error) = runtime.offload(move || files.add(&content)).await {
                break Err(error);
            }
            self.note_filed(&entries)?;
        };
        let (files, is_complete) = (files.clone(), filed.is_ok() && !self.awaits_confirmation());
        let declared = runtime.offload(move || files.set_complete(is_complete)).await;
        *lock(&self.journal.filing_failure) = filed.and(declared).err().map(|error| error.to_string());
        self.journal.recorded.fire();
        Ok(())
    }

    fn note_filed(&self, entries: &[Entry]) -> Result<()> {
        let mut batch = Batch::new();
        entries.iter().for_each(|entry| UNFILED.delete(self, &mut batch, &entry.id()));
        self.submit(batch)?;
        self.journal.unfiled.fetch_sub(entries.len(), Ordering::SeqCst);
        match KNOWN_FILES.write(self, &(), &(self.known_files()? + 1)) {
            // The next start reads the files again.
            Err(error) if error.is_disk_full() => Ok(()),
            written => written.map(drop),
        }
    }
}
