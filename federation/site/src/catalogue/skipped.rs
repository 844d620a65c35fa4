//! What a PACS lists and its harvest cannot index, by date.
//!
//! Catalogue key: `H\x21<device>\0<last date>\0<first date>\0<study>`. The order of fields is part of the disk format.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::keys::{CATALOGUE, PAGE, harvest_key, load, store};
use super::{Catalogue, CatalogueError, declared};

const SKIPPED: u8 = 33;

/// An unusable study, or an answer with an unreadable match.
#[derive(Serialize, Deserialize)]
pub(crate) struct Skipped {
    /// Empty for an unreadable match.
    pub study: String,
    /// The first and the last date that it may have.
    pub dates: Option<(Day, Day)>,
    pub seen_ms: u64,
}

impl Skipped {
    fn key(&self, device: &str) -> Vec<u8> {
        let (first, last) = self.dates.map(|(first, last)| (first.compact(), last.compact())).unwrap_or_default();
        harvest_key(SKIPPED, &[device, &last, &first, &self.study])
    }
}

/// The undated ones come last.
pub(crate) fn newest(view: &dyn View, device: &str, limit: usize) -> Result<Vec<Skipped>, CatalogueError> {
    let [from, end] = ["", "~"].map(|it| harvest_key(SKIPPED, &[device, it]));
    view.scan_back(CATALOGUE, &from, Some(&end), limit)?.iter().map(|(_, value)| load(value)).collect()
}

impl Catalogue {
    pub(crate) fn set_skipped(&self, device: &str, it: &Skipped, is_skipped: bool) -> Result<(), CatalogueError> {
        let (key, mut batch) = (it.key(device), Batch::new());
        if is_skipped {
            store(&mut batch, key, it);
        } else if self.view().get(CATALOGUE, &key)?.is_some() {
            batch.delete(CATALOGUE, key);
        } else {
            return Ok(());
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Forgets what a finished pass would have met again. It listed the dates from `first` on, or with `None` everything.
    /// May block, and takes the writer lock.
    pub(crate) fn forget_skipped(
        &self,
        device: &str,
        first: Option<Day>,
        started_ms: u64,
    ) -> Result<(), CatalogueError> {
        let date = first.map(Day::compact).unwrap_or_default();
        let [mut from, end] = [date.as_str(), "~"].map(|it| harvest_key(SKIPPED, &[device, it]));
        while let page = self.view().scan(CATALOGUE, &from, Some(&end), PAGE)?
            && let Some((last, _)) = page.last()
        {
            from = [&last[..], &[0]].concat();
            for (key, value) in &page {
                let it: Skipped = load(value)?;
                if it.seen_ms < started_ms && it.dates.map(|dates| dates.0) >= first {
                    let (_writing, mut batch) = (self.lock(), Batch::new());
                    batch.delete(CATALOGUE, key.clone());
                    declared::forget_unusable(self.view(), device, &it.study, &mut batch)?;
                    self.submit(batch)?;
                }
            }
        }
        Ok(())
    }
}
