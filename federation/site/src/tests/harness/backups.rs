//! Backs a node up and restores it. Its replica stays, as if it had been downloaded again.

use std::sync::Arc;

use tessera_storage::memory::{MemoryEngine, MemoryImage};

use super::{Node, SECOND_MS, World, ok};
use crate::store::{JournalFiles, MemoryFiles};

pub struct Backup {
    pub disk: MemoryImage,
    /// The journal's files, which go on growing.
    pub files: Arc<MemoryFiles>,
}

impl World {
    /// Once in a node's run.
    pub fn backup_of(&self, at: usize) -> Backup {
        let files = Arc::<MemoryFiles>::default();
        self[at].restrictions().open(Some(files.clone()), false).expect("a working disk");
        self.journal(at);
        Backup { disk: self[at].host.disk.image(), files }
    }

    /// The node has not caught up when this returns.
    pub fn restore_from(&mut self, at: usize, backup: &Backup) {
        self.executor.advance(SECOND_MS);
        self.restart_with(at, |host| host.disk = MemoryEngine::restore(&backup.disk).auto_flush(true));
        backup.files.set_complete(false).expect("in memory");
        self[at].restrictions().open(Some(backup.files.clone()), true).expect("a working disk");
    }

    /// The node catches up, and its journal's worker does a round.
    pub fn journal(&self, at: usize) {
        self.commit_times(2);
        ok(self[at].restrictions().round());
        self.commit_times(2);
    }
}

impl Node {
    pub fn confirm_restrictions(&self) {
        ok(self.restrictions().confirm(&self.caller(), "asked the desk"));
    }
}
