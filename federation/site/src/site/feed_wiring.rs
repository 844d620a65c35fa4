//! Gives their handles to the services that a hospital information system feeds.

use std::sync::Arc;

use super::{AccessServices, Base, IdentityServices, RecognitionServices};
use crate::Result;
use crate::features::history::History;
use crate::features::identity::IdentityFeed;
use crate::features::orders::{OrderBook, OrderFollowUp, Orders, Step};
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
    pub fn start(&self, supervisor: &Arc<Supervisor>) {
        supervisor.spawn("order check", &self.follow_up, |it| it.run(Step::Check));
        supervisor.spawn("order prefetch", &self.follow_up, |it| it.run(Step::Prefetch));
        supervisor.spawn("order closing", &self.follow_up.orders, Orders::run_closing);
    }
}
