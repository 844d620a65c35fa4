//! Gives their handles to the services that a hospital information system feeds.

use std::sync::Arc;

use super::{AccessServices, Base, IdentityServices, RecognitionServices};
use crate::Result;
use crate::features::history::History;
use crate::features::identity::IdentityFeed;
use crate::features::orders::{OrderBook, OrderFollowUp, Orders, Step};
use crate::features::prefetch::PrefetchQueue;
use crate::supervisor::Supervisor;

pub struct FeedServices {
    pub identity: IdentityFeed,
    pub follow_up: Arc<OrderFollowUp>,
}

impl FeedServices {
    pub(super) fn open(
        base: &Base,
        identity: &IdentityServices,
        access: &AccessServices,
        recognition: &RecognitionServices,
        history: &Arc<History>,
    ) -> Result<Self> {
        let (input, audit) = (identity.input.clone(), access.encounters.audit.clone());
        let orders = Arc::new(Orders {
            book: OrderBook::open(base.store.clone(), base.clock.clone())?,
            encounters: access.encounters.clone(),
            input: input.clone(),
            standards: recognition.checks.standards.clone(),
            audit: audit.clone(),
            catalogue: base.catalogue.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let (checks, retrieval) = (recognition.checks.clone(), access.break_glass.retrieval.clone());
        Ok(Self {
            identity: IdentityFeed {
                input,
                crosswalk: identity.crosswalk.clone(),
                review: identity.review.clone(),
                audit,
            },
            follow_up: Arc::new(OrderFollowUp { orders, checks, history: history.clone(), retrieval }),
        })
    }

    /// Starts the workers for orders. A process that has no feed need not.
    pub fn start(&self, supervisor: &Arc<Supervisor>, queue: Arc<dyn PrefetchQueue>) {
        for (worker, step) in [("order check", Step::Check), ("order prefetch", Step::Prefetch)] {
            let queue = queue.clone();
            supervisor.spawn(worker, &self.follow_up, move |it| it.run(step, queue.clone()));
        }
        supervisor.spawn("order closing", &self.follow_up.orders, Orders::run_closing);
    }
}
