//! Streams all matches of a search to an async caller, without holding a thread while the caller is busy.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tessera_base::internal::spawn_blocking;
use tokio::task::JoinHandle;

use super::cancellation::Cancellation;
use super::listing::Listing;
use super::{QueryError, Warning};

/// A batch ends with the study that brings it to this many matches.
const BATCH: usize = 256;

/// Returns the matches of the next study, or `None` after the last. Blocks for the disk.
type Source<T> = Box<dyn FnMut(&Cancellation) -> Result<Option<Vec<T>>, QueryError> + Send + Sync>;
/// Some matches, and their source unless it is exhausted.
type Batch<T> = Result<(Vec<T>, Option<Source<T>>), QueryError>;

/// All matches of a search, newest study first. Dropping it cancels the search.
pub struct Matches<T> {
    ready: VecDeque<T>,
    source: Option<Source<T>>,
    reading: Option<JoinHandle<Batch<T>>>,
    waiting: Arc<()>,
    listing: Option<Arc<Listing>>,
    warnings: Vec<Warning>,
    in_pacs: Arc<AtomicBool>,
}

impl<T: Send + 'static> Matches<T> {
    pub(super) fn new(
        warnings: Vec<Warning>,
        source: impl FnMut(&Cancellation) -> Result<Option<Vec<T>>, QueryError> + Send + Sync + 'static,
    ) -> Self {
        Self {
            ready: VecDeque::new(),
            source: Some(Box::new(source)),
            reading: None,
            waiting: Arc::new(()),
            listing: None,
            warnings,
            in_pacs: Arc::default(),
        }
    }

    /// Flushes `listing` before each batch is returned.
    pub(super) fn audited(self, listing: Option<Arc<Listing>>) -> Self {
        Self { listing, ..self }
    }

    /// The source sets this flag for [`Self::omits_harvested`].
    pub(super) fn flagged_by(self, in_pacs: Arc<AtomicBool>) -> Self {
        Self { in_pacs, ..self }
    }

    /// After the last match: whether a matching study's instances were left out, because only the PACS knows them.
    pub fn omits_harvested(&self) -> bool {
        self.in_pacs.load(Ordering::SeqCst)
    }

    /// Cancel-safe: dropping the future loses no match.
    pub async fn next(&mut self) -> Result<Option<T>, QueryError> {
        if self.ready.is_empty()
            && let Some(source) = self.source.take()
        {
            let cancellation = Cancellation(Arc::downgrade(&self.waiting));
            let read = spawn_blocking(move || read_batch(source, &cancellation));
            let listing = self.listing.clone();
            self.reading = Some(tokio::spawn(async move {
                let batch = read.await.map_err(|error| QueryError::Internal(error.to_string()))??;
                if let Some(listing) = listing {
                    listing.flush().await?;
                }
                Ok(batch)
            }));
        }
        if let Some(reading) = &mut self.reading {
            let batch = reading.await;
            self.reading = None;
            let (matches, source) = batch.map_err(|error| QueryError::Internal(error.to_string()))??;
            (self.ready, self.source) = (matches.into(), source);
        }
        Ok(self.ready.pop_front())
    }

    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }
}

fn read_batch<T>(mut source: Source<T>, cancellation: &Cancellation) -> Batch<T> {
    let mut matches = Vec::new();
    while matches.len() < BATCH {
        let Some(more) = source(cancellation)? else { return Ok((matches, None)) };
        matches.extend(more);
    }
    Ok((matches, Some(source)))
}
