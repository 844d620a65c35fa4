//! Takes the site's prefetches into the queue.

use futures::future::BoxFuture;

use super::{Attempted, End, Queue, Record, Source, TransferError};
use crate::features::disclosure::{DisclosureError, FetchStudy};
use crate::features::prefetch::{Prefetch, PrefetchQueue};
use crate::{Caller, Result, SiteError};

impl PrefetchQueue for Queue {
    fn prefetch<'a>(&'a self, caller: &'a Caller, prefetch: Prefetch) -> BoxFuture<'a, Result<bool>> {
        let (study, source, is_background) = match prefetch {
            Prefetch::Prior { order, request: FetchStudy { patient, study, holder, .. } } => {
                (study, Source::Prior { order, patient, holder }, true)
            }
            Prefetch::Case { case, study, is_urgent } => {
                (study.uid.to_string(), Source::consultation(case.to_string(), &study), !is_urgent)
            }
        };
        let record = self.request(caller.clone(), study, source, is_background);
        Box::pin(async move {
            // The site asks again after a restart, which must neither cut a pause short nor undo a cancellation.
            let is_settled = |it: &Record| it.end.is_none_or(|(end, _)| end == End::Cancelled);
            if !self.select(|it| it.record.asks_the_same(&record) && is_settled(&it.record)).is_empty() {
                return Ok(true);
            }
            let Ok(submitted) = self.submit(record, None) else { return Ok(false) };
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
