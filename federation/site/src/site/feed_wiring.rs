//! Gives their handles to the services that a hospital information system feeds.

use std::sync::Arc;

use super::{AccessServices, Base, IdentityServices, RecognitionServices};
use crate::Result;
use crate::features::consent::Consents;
use crate::features::history::History;
use crate::features::identity::{IdentityFeed, Merges};
use crate::features::orders::{OrderBook, OrderFollowUp, Orders, Reception, Step};
use crate::features::prefetch::PrefetchQueue;
use crate::supervisor::Supervisor;

pub struct FeedServices {
    pub identity: IdentityFeed,
    pub merges: Arc<Merges>,
    pub follow_up: Arc<OrderFollowUp>,
    pub reception: Arc<Reception>,
}

impl FeedServices {
    pub(super) fn open(
        base: &Base,
        identity: &IdentityServices,
        access: &AccessServices,
        recognition: &RecognitionServices,
        history: &Arc<History>,
        consents: &Arc<Consents>,
    ) -> Result<Self> {
        let (input, audit) = (identity.input.clone(), access.encounters.audit.clone());
        let validity = access.break_glass.retrieval.copies.validity.clone();
        let orders = Arc::new(Orders {
            book: OrderBook::open(base.store.clone(), validity, base.clock.clone())?,
            encounters: access.encounters.clone(),
            input: input.clone(),
            mappings: recognition.checks.mappings.clone(),
            standards: recognition.checks.standards.clone(),
            audit: audit.clone(),
            catalogue: base.catalogue.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let (checks, retrieval) = (recognition.checks.clone(), access.break_glass.retrieval.clone());
        let merges = Arc::new(Merges {
            identities: identity.identities.clone(),
            input: input.clone(),
            crosswalk: identity.crosswalk.clone(),
            review: identity.review.clone(),
            orders: orders.clone(),
            encounters: access.encounters.clone(),
            consents: consents.clone(),
            audit: audit.clone(),
            store: base.store.clone(),
            changing: Default::default(),
            retry: Default::default(),
        });
        identity.crosswalk.merges.get_or_init(|| Arc::downgrade(&merges));
        let feed = IdentityFeed { input, crosswalk: identity.crosswalk.clone(), merges: merges.clone(), audit };
        Ok(Self {
            reception: Arc::new(Reception {
                orders: orders.clone(),
                identity: feed.clone(),
                checks: checks.clone(),
                changes: recognition.changes.clone(),
                changing: Default::default(),
            }),
            identity: feed,
            merges,
            follow_up: Arc::new(OrderFollowUp {
                images: base.ports.images.clone(),
                orders,
                checks,
                changes: recognition.changes.clone(),
                history: history.clone(),
                retrieval,
            }),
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
