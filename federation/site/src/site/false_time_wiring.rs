//! Gives its handles to the service that repairs a site after a false time.

use std::sync::Arc;

use super::Site;
use crate::features::false_time::FalseTime;

impl Site {
    pub fn false_time(&self) -> Arc<FalseTime> {
        let base = &self.base;
        Arc::new(FalseTime {
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            changes: base.changes.clone(),
            budget: base.budget.clone(),
            evaluator: base.evaluator.clone(),
            encounters: base.encounters.clone(),
            emergencies: base.cases.clone(),
            consultations: base.consultations.clone(),
            reviews: base.assignments.clone(),
            research: self.exchange.research.clone(),
            codes: self.consent.codes.clone(),
            tokens: self.users.tokens.clone(),
            log: self.lookups.log.clone(),
            registrations: self.registration.registrations.clone(),
        })
    }
}
