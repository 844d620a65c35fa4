//! Gives their handles to the services that keep restrictions across a restore and a join.

use std::sync::Arc;

use super::Site;
use crate::features::image_export::ImageExport;
use crate::features::joining::Joining;
use crate::features::restrictions::Restrictions;

impl Site {
    pub fn joining(&self) -> Joining {
        Joining {
            config: self.base.config.clone(),
            recorder: self.consent.recorder.clone(),
            identities: self.identity.identities.clone(),
            registrations: self.registration.registrations.clone(),
            policy: self.base.policy.clone(),
            audit: self.users.audit.clone(),
            store: self.base.store.clone(),
            ledger: self.base.ledger.clone(),
            changes: self.base.changes.clone(),
        }
    }

    /// For a site that is never started. Fails unless every replayed restriction is in force.
    pub fn image_export(&self) -> crate::Result<ImageExport> {
        self.restrictions().apply_queued()?;
        self.feeds.merges.sort_unfinished()?;
        Ok(ImageExport {
            identities: self.identity.identities.clone(),
            registrations: self.registration.registrations.clone(),
            classifier: self.base.classifier.clone(),
            images: self.base.ports.images.clone(),
            catalogue: self.base.catalogue.clone(),
            store: self.base.store.clone(),
        })
    }

    pub fn restrictions(&self) -> Arc<Restrictions> {
        Arc::new(Restrictions {
            accounts: self.users.accounts.clone(),
            sensitivity: self.access.sensitivity.clone(),
            erasure: self.registration.erasure.clone(),
            recorder: self.consent.recorder.clone(),
            encounters: self.base.encounters.clone(),
            merges: self.feeds.merges.clone(),
            referrals: self.exchange.referrals.clone(),
            audit: self.users.audit.clone(),
            commands: self.base.commands.clone(),
            catalogue: self.base.catalogue.clone(),
            store: self.base.store.clone(),
            ledger: self.base.ledger.clone(),
            changes: self.base.changes.clone(),
            runtime: self.base.ports.runtime.clone(),
        })
    }
}
