//! Takes the site's prefetches into the queue.

use std::sync::Arc;

use futures::future::BoxFuture;
use tessera_site::features::disclosure::{DisclosureError, FetchStudy};
use tessera_site::features::prefetch::{Prefetch, PrefetchQueue};
use tessera_site::{Caller, SiteError};

use super::{Attempted, End, Queue, Record, Source, TransferError};

pub struct Prefetcher(Arc<Queue>);

impl Prefetcher {
    /// The site's consultations use the queue for as long as the result is kept.
    pub fn attach(queue: &Arc<Queue>) -> Arc<dyn PrefetchQueue> {
        let prefetcher: Arc<dyn PrefetchQueue> = Arc::new(Self(queue.clone()));
        queue.site.exchange.consultations.queue.get_or_init(|| Arc::downgrade(&prefetcher));
        prefetcher
    }
}

fn record_of(caller: &Caller, prefetch: Prefetch) -> Record {
    match prefetch {
        Prefetch::Prior { order, request: FetchStudy { patient, study, holder, .. } } => {
            Record::new(caller.clone(), study, Source::Prior { order, patient, holder }, true)
        }
        Prefetch::Case { case, study, is_urgent } => {
            let source = Source::consultation(case.to_string(), &study);
            Record::new(caller.clone(), study.uid.to_string(), source, !is_urgent)
        }
    }
}

impl PrefetchQueue for Prefetcher {
    fn prefetch<'a>(&'a self, caller: &'a Caller, prefetch: Prefetch) -> BoxFuture<'a, tessera_site::Result<bool>> {
        let record = record_of(caller, prefetch);
        Box::pin(async move {
            // The site asks again after a restart, which must neither cut a pause short nor undo a cancellation.
            let is_settled = |it: &Record| it.end.is_none_or(|(end, _)| end == End::Cancelled);
            if !self.0.select(|it| it.record.asks_the_same(&record) && is_settled(&it.record)).is_empty() {
                return Ok(true);
            }
            let Ok(submitted) = self.0.submit(record, None) else { return Ok(false) };
            match submitted.attempt.await {
                Ok(Attempted { result: Err(TransferError::Site(error)), is_retried: false, .. }) => match &error {
                    // The site might try again, and a holder that sent wrong bytes is not asked again unattended.
                    SiteError::Disclosure(DisclosureError::TransferFailed { failure, .. })
                        if failure.is_holders_fault() =>
                    {
                        Ok(true)
                    }
                    _ => Err(error),
                },
                _ => Ok(true),
            }
        })
    }
}
