//! Since when this node counts, and which periods it has lost in a restore.

use std::sync::MutexGuard;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::{LedgerSize, UnixMillis};

use super::Examinations;
use crate::catalogue::{self, Catalogue};
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Result, lock};

const SAVE_INTERVAL_MS: u64 = 3_600_000;

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Progress {
    pub began: UnixMillis,
    /// The studies that the first month already had are counted.
    pub is_scanned: bool,
    /// The entries that were searched for corrections.
    pub read: LedgerSize,
    saved: UnixMillis,
    /// For each restore, a time before its backup, and its own.
    pub lost: Vec<(UnixMillis, UnixMillis)>,
}

tables! {
    /// Since when examinations are counted, and how far the ledger was searched for corrections.
    EXAMINATION_PROGRESS: Table<(), Progress> {
        number: 474, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

moves! {
    find [EXAMINATION_PROGRESS] |packer, _: &SiteId| {
        packer.copy(&EXAMINATION_PROGRESS, &())?;
    }
    adopt EXAMINATION_PROGRESS |to| {
        // The node's other sites were not counted any earlier.
        if to.config.sites.len() == 1 {
            to.merge(&EXAMINATION_PROGRESS, |it, present| {
                it.lost.retain(|period| !present.lost.contains(period));
                it.lost.extend(present.lost);
                (it.began, it.saved) = (it.began.min(present.began), present.saved);
            })?;
        }
    }
}

impl Progress {
    pub fn open(store: &Store, catalogue: &Catalogue, now: UnixMillis) -> Result<Self> {
        if let Some(stored) = EXAMINATION_PROGRESS.get(store, &())? {
            return Ok(stored);
        }
        let is_scanned = catalogue::totals(catalogue.view())?.studies == 0;
        let first = Self { began: now, is_scanned, read: LedgerSize(0), saved: now, lost: Vec::new() };
        match EXAMINATION_PROGRESS.write(store, &(), &first) {
            Err(error) if !error.is_disk_full() => Err(error),
            _ => Ok(first),
        }
    }
}

impl Examinations {
    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        let (restored, mut progress) = (self.store.restored().filter(|it| !it.has_short_tail()), lock(&self.progress));
        if let Some(restore) = restored.filter(|it| progress.lost.iter().all(|(_, at)| *at != it.at)) {
            let period = (restore.log.map_or(progress.saved, |it| it.until).min(restore.at), restore.at);
            progress.lost.push(period);
        }
        progress
    }

    pub(super) fn month_at(&self, time: UnixMillis) -> Result<u32> {
        Ok(self.standards.settings()?.value.day_at(time.0).month())
    }

    pub(super) fn first_month(&self) -> Result<u32> {
        let began = self.progress().began.min(self.checks.clock.now());
        self.month_at(began)
    }

    /// What a restart loses is done again.
    pub(super) fn save_progress(&self, at_once: bool) -> Result<()> {
        let (now, progress) = (self.checks.clock.now(), self.progress().clone());
        if at_once || now.0.abs_diff(progress.saved.0) >= SAVE_INTERVAL_MS {
            EXAMINATION_PROGRESS.write(&self.store, &(), &Progress { saved: now, ..progress })?;
            self.progress().saved = now;
        }
        Ok(())
    }
}
