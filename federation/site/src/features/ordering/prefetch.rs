//! Hands prefetches to the [transfer queue](crate::features::transfers), which shows their progress and resumes them.

use futures::future::BoxFuture;
use tessera_federation::ConsultationId;

use crate::features::disclosure::FetchStudy;
use crate::features::work_items::{OrderId, Study};
use crate::{Caller, Result};

pub enum Prefetch {
    /// The queue makes each attempt with [`OrderFollowUp::fetch_prior`](crate::features::orders::OrderFollowUp::fetch_prior).
    Prior { order: OrderId, request: FetchStudy },
    /// The queue makes each attempt with [`Consultations::fetch_locked`](crate::features::consultation::Consultations::fetch_locked).
    Case { case: ConsultationId, study: Box<Study>, is_urgent: bool },
}

pub trait PrefetchQueue: Send + Sync + 'static {
    /// Queues a fetch in the caller's name, and waits for its first attempt. Returns `false` if the queue is full. An
    /// error is one that the queue does not retry.
    fn prefetch<'a>(&'a self, caller: &'a Caller, prefetch: Prefetch) -> BoxFuture<'a, Result<bool>>;
}
