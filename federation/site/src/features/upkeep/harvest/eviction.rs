//! Keeps the cache of retrieved images within its limit. The study that was examined or opened longest ago goes first.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tessera_clinical::Day;

use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Presence};
use crate::catalogue::{StudyRecord, cache, holds};

/// Between two rounds while studies that are in use keep the cache above its limit.
const FULL_PAUSE: Duration = Duration::from_secs(5);

impl Harvests {
    pub(super) async fn run_evictions(self: Arc<Self>) -> Result<(), HarvestError> {
        loop {
            let (this, no_new_holds) = (self.clone(), self.retention.lock_holds().await);
            let is_full = self.runtime.offload(move || this.evict_excess()).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "failed to evict retrieved images; will retry");
                true
            });
            drop(no_new_holds);
            self.is_cache_full.store(is_full, Ordering::Relaxed);
            if is_full {
                self.runtime.sleep(FULL_PAUSE).await;
            } else {
                self.retrieved.fired().await;
            }
        }
    }

    /// Returns whether the cache is still too large. What must be kept does not count.
    fn evict_excess(&self) -> Result<bool, HarvestError> {
        let mut all = cache::usages(self.catalogue.view())?;
        let mut excess = all.iter().map(|it| it.bytes).sum::<u64>().saturating_sub(self.pacs.cache_bytes());
        // A restored node may not know all legal holds yet.
        if excess == 0 || self.store.may_lack_restrictions() {
            return Ok(excess > 0);
        }
        all.sort_by_cached_key(|it| (Day::parse(&it.study_date).max(Some(Day::at(it.opened_ms, 0))), it.opened_ms));
        for usage in all {
            let is_settled = match self.evictable(&usage.study)? {
                Some(study) if self.catalogue.evict(&study.description, self.now_ms())? => {
                    tracing::info!(bytes = usage.bytes, "evicted a retrieved study from the cache");
                    true
                }
                Some(_) => false,
                None => true,
            };
            excess = excess.saturating_sub(if is_settled { usage.bytes } else { 0 });
            if excess == 0 {
                break;
            }
        }
        Ok(excess > 0)
    }

    /// The study, if the PACS can be expected to send it again and nothing here needs its images.
    fn evictable(&self, uid: &str) -> Result<Option<StudyRecord>, HarvestError> {
        let (view, Some((study, _))) = (self.catalogue.view(), self.followed(uid)?) else { return Ok(None) };
        let is_kept = study.is_declared()
            || declared::presence(view, uid)? != Presence::Present
            // No pass checks that the PACS still has an erased study.
            || self.registrations.is_retracted(uid)?
            || declared::is_incomplete(view, uid)?
            || holds::is_paused(view, uid)?
            || self.retention.needs_images(&study)?;
        Ok((!is_kept).then_some(study))
    }
}
