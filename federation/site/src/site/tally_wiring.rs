//! Builds the tallies from their sources.

use std::sync::Arc;

use super::{Base, ExchangeServices, QualityServices, RegistrationServices};
use crate::features::examinations::Examinations;
use crate::features::tallies::Tallies;

pub(super) fn tallies(
    base: &Base,
    registration: &RegistrationServices,
    quality: &QualityServices,
    exchange: &ExchangeServices,
    examinations: &Arc<Examinations>,
) -> Arc<Tallies> {
    let standards = quality.standards.clone();
    base.evaluator.today.get_or_init(|| Box::new(move || standards.today().ok()));
    Arc::new(Tallies {
        examinations: examinations.clone(),
        restore: registration.restore.clone(),
        figures: exchange.consultations.figures.clone(),
        evaluator: base.evaluator.clone(),
        standards: quality.standards.clone(),
        catalogue: base.catalogue.clone(),
        commands: base.commands.clone(),
        store: base.store.clone(),
        ledger: base.ledger.clone(),
        clock: base.clock.clone(),
        runtime: base.ports.runtime.clone(),
    })
}
