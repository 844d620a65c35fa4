//! Gives its handles to the service that carries a site to another node, and runs its steps at the start.

use tessera_consensus::SiteId;

use super::{Site, SiteSetup};
use crate::Result;
use crate::features::handover::{Handover, Startup};
use crate::ledger::Ledger;

/// Returns the sites whose records were merged.
fn prepare(setup: &mut SiteSetup) -> Result<Vec<SiteId>> {
    let ledger = Ledger::new(setup.replica.clone(), setup.node, setup.role, setup.domain.clone());
    let startup = Startup { store: &setup.store, catalogue: &setup.catalogue, ledger: &ledger };
    startup.close_departed(&mut setup.config)?;
    startup.merge_staged(&setup.config)
}

impl Site {
    /// Applies the moves of sites around the construction of the services.
    pub(super) fn open_with_moves(mut setup: SiteSetup) -> Result<Self> {
        setup.store.open_journal(&setup.ports.runtime)?;
        let merged = prepare(&mut setup)?;
        let this = Self::open_services(setup)?;
        super::look_wiring::connect_budget(&this);
        for site in &merged {
            crate::store::SweepMark::void_all(&this.base.store)?;
            Startup::finish(&this.base.store, &this.exchange.consultations.cases.writer, site)?;
        }
        Ok(this)
    }

    pub fn handover(&self) -> Handover {
        Handover {
            config: self.base.config.clone(),
            identities: self.identity.identities.clone(),
            registrations: self.registration.registrations.clone(),
            consents: self.consent.records.clone(),
            keys: self.base.keys.clone(),
            audit: self.users.audit.clone(),
            commands: self.base.commands.clone(),
            catalogue: self.base.catalogue.clone(),
            store: self.base.store.clone(),
            ledger: self.base.ledger.clone(),
            runtime: self.base.ports.runtime.clone(),
        }
    }
}
