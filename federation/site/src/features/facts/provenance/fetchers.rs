//! For whom each working copy was fetched: the patient, for the audit log, and the site, whose users alone may see it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::DisclosureId;
use tessera_policy::{Identifier, Purpose};
use tessera_storage::engine::{Batch, View};

use crate::catalogue::copies::{self, Authorisation, CopyId};
use crate::features::patients::patient_term;
use crate::store::{Cursor, Ordered, Store, tables};
use crate::{Result, SiteConfig};

static BY_PATIENT: Ordered<Origin> =
    Ordered { name: "patient", terms: |it| it.identifiers.iter().map(patient_term).collect(), position: |_| 0 };

tables! {
    /// Working copy: the patient and the sites that it was fetched for.
    COPY_ORIGINS: Table<CopyId, Origin> {
        number: Prefix::CopyOrigins, scope: Federation, key: By(CopyId::bytes), format: Frozen, indexes: [BY_PATIENT],
        owner: Copy, restore: Backup, correction: Checked, deletion: With(|copy: &EvictedCopy| [&copy.0]),
    }
    /// Working copy: its ID, so that it can be found by its patient.
    COPY_IDS: Table<CopyId, CopyId> {
        number: 395, scope: Federation, key: By(CopyId::bytes), format: Frozen, indexes: [],
        owner: Copy, restore: Backup, correction: Impersonal, deletion: With(|copy: &EvictedCopy| [&copy.0]),
    }
    /// Working copy: its disclosures to sites that fetched it after another site of this node.
    pub(crate) COPY_SIBLINGS: Table<CopyId, BTreeMap<DisclosureId, SiteId>> {
        number: Prefix::CopySiblings, scope: Federation, key: By(CopyId::bytes), format: Frozen, indexes: [],
        owner: Copy, restore: Backup, correction: Impersonal, deletion: With(|copy: &EvictedCopy| [&copy.0]),
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub identifiers: Vec<Identifier>,
    /// The first site that fetched the copy for each purpose. Without an entry it is the default site.
    pub sites: BTreeMap<Purpose, SiteId>,
}

/// A site that fetches a copy for some purpose.
pub(crate) struct Fetcher {
    pub site: SiteId,
    pub is_first: bool,
}

impl Fetcher {
    /// The name of one of its records. The first site's is the same as on a node with one site.
    pub(crate) fn name(&self, plain: Vec<u8>) -> Vec<u8> {
        if self.is_first { plain } else { [plain, format!("\0{}", self.site).into_bytes()].concat() }
    }
}

/// The owner of a working copy's records.
pub(crate) struct EvictedCopy(pub CopyId);

impl EvictedCopy {
    /// The names of these records for every site that fetched the copy.
    pub(crate) fn names(&self, store: &Store, plain: &[Vec<u8>]) -> Result<Vec<Vec<u8>>> {
        let sites = COPY_SIBLINGS.get(store, &self.0)?.unwrap_or_default().into_values();
        let later = sites.map(|site| Fetcher { site, is_first: false });
        Ok(later.flat_map(|it| plain.iter().map(move |name| it.name(name.clone()))).chain(plain.to_vec()).collect())
    }
}

pub(crate) struct Fetchers {
    pub config: Arc<SiteConfig>,
    pub store: Arc<Store>,
}

impl Fetchers {
    pub fn get(&self, copy: &CopyId) -> Result<Origin> {
        Ok(COPY_ORIGINS.get(&self.store, copy)?.unwrap_or_default())
    }

    pub fn put(&self, batch: &mut Batch, copy: &CopyId, origin: &Origin) {
        COPY_ORIGINS.put(&self.store, batch, copy, origin);
        COPY_IDS.put(&self.store, batch, copy, copy);
    }

    /// Stores the IDs of an earlier release's copies. On a full disk, they wait for the next start.
    pub fn add_missing_ids(&self, catalogue: &dyn View) -> Result<()> {
        for copy in copies::all(catalogue)? {
            if !COPY_IDS.contains(&self.store, &copy.id)? && self.store.engine().check_room().is_ok() {
                COPY_IDS.write(&self.store, &copy.id, &copy.id)?;
            }
        }
        Ok(())
    }

    /// The copies that may be these patients'. Compare their [`Self::identifiers`].
    pub fn copies_under<'a>(&self, patients: impl Iterator<Item = &'a Identifier>) -> Result<Vec<CopyId>> {
        self.ids_of(COPY_ORIGINS.ordered(&self.store, &BY_PATIENT, patients.map(patient_term).collect(), None)?)
    }

    /// The copies that own these records of an index, whose table has [`CopyId::bytes`] as its key.
    pub fn ids_of<V>(&self, records: impl Iterator<Item = Result<(Cursor, V)>>) -> Result<Vec<CopyId>> {
        let mut ids = Vec::new();
        for record in records {
            ids.extend(COPY_IDS.by_name_hash(&self.store, record?.0.tiebreak())?);
        }
        Ok(ids)
    }

    /// Any other disclosure was to the first site, so an entry must stay until the copy is evicted.
    pub fn siblings(&self, copy: &CopyId) -> Result<BTreeMap<DisclosureId, SiteId>> {
        Ok(COPY_SIBLINGS.get(&self.store, copy)?.unwrap_or_default())
    }

    pub fn first_fetcher(&self, copy: &CopyId, purpose: Purpose) -> Result<Fetcher> {
        let site = self.get(copy)?.sites.remove(&purpose).unwrap_or_else(|| self.config.default_site().id.clone());
        Ok(Fetcher { site, is_first: true })
    }

    pub fn fetcher_at(&self, site: &SiteId, copy: &CopyId, purpose: Purpose) -> Result<Fetcher> {
        Ok(Fetcher { site: site.clone(), is_first: self.first_fetcher(copy, purpose)?.site == *site })
    }

    pub fn fetcher_of(&self, copy: &CopyId, authorisation: &Authorisation) -> Result<Fetcher> {
        match self.siblings(copy)?.remove(&authorisation.disclosure) {
            Some(site) => Ok(Fetcher { site, is_first: false }),
            None => self.first_fetcher(copy, authorisation.purpose),
        }
    }

    pub fn was_fetched_for(&self, copy: &CopyId, purpose: Purpose) -> Result<bool> {
        Ok(self.get(copy)?.sites.contains_key(&purpose))
    }

    pub fn identifiers(&self, copy: &CopyId) -> Result<Vec<Identifier>> {
        Ok(self.get(copy)?.identifiers)
    }
}
