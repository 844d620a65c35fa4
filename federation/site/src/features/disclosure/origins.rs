//! For whom each working copy was fetched: the patient, for the audit log, and the site, whose users alone may see it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::{Identifier, Purpose, Role};
use tessera_storage::engine::Batch;

use crate::catalogue::copies::{CopyId, CopyRecord};
use crate::store::{Prefix, Store};
use crate::{Caller, Result, SiteConfig};

#[derive(Default, Serialize, Deserialize)]
struct Origin {
    identifiers: Vec<Identifier>,
    /// The site that holds the copy's authorisation for each purpose. Without an entry it is the default site.
    sites: BTreeMap<Purpose, SiteId>,
}

pub struct CopyOrigins {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) store: Arc<Store>,
}

impl CopyOrigins {
    fn get(&self, copy: &CopyId) -> Result<Origin> {
        Ok(self.store.get(Prefix::CopyOrigins, &copy.bytes())?.unwrap_or_default())
    }

    /// The caller holds the study's lock.
    pub(super) fn put(&self, copy: &CopyId, identifiers: &[Identifier], purpose: Purpose, site: &SiteId) -> Result<()> {
        let mut sites = self.get(copy)?.sites;
        sites.insert(purpose, site.clone());
        let origin = Origin { identifiers: identifiers.to_vec(), sites };
        self.store.write(Prefix::CopyOrigins, &copy.bytes(), &origin).map(drop)
    }

    pub(super) fn delete(&self, batch: &mut Batch, copy: &CopyId) {
        self.store.delete(batch, Prefix::CopyOrigins, &copy.bytes());
    }

    pub(crate) fn identifiers(&self, copy: &CopyId) -> Result<Vec<Identifier>> {
        Ok(self.get(copy)?.identifiers)
    }

    /// The copy with only those authorisations that the caller may use. An unattended program may use none, because
    /// no holder would have disclosed the study to it.
    pub fn as_seen_by(&self, caller: &Caller, copy: &CopyRecord) -> Result<CopyRecord> {
        let mut copy = copy.clone();
        if caller.is_confined {
            let (sites, default) = (self.get(&copy.id)?.sites, &self.config.default_site().id);
            copy.authorisations
                .retain(|it| *sites.get(&it.purpose).unwrap_or(default) == caller.site && caller.role != Role::Service);
        }
        Ok(copy)
    }
}
