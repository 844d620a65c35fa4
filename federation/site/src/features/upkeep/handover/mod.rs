//! Carries a site's data to the node to which the ledger has moved the site.
//!
//! The old node restarts without the site, assigns its ledger records and exports it into a sealed folder. The new node
//! stores the images while it runs, and merges the records at its next start, when no worker can see half of them. Its
//! signed receipt then lets the old node delete its copy. Every step can be repeated, and may block.

mod assignment;
mod contracts;
mod export;
mod folder;
mod import;
mod startup;
mod walk;

use std::io::{self, Read};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::{NodeId, SiteId};

pub use self::import::Imported;
pub(crate) use self::startup::Startup;
use crate::catalogue::{Catalogue, ObjectRecord};
use crate::features::audit::{Action, Audit};
use crate::features::consent::ConsentRecords;
use crate::features::patients::Identities;
use crate::features::registration::Registrations;
use crate::finding::Finding;
use crate::ledger::Ledger;
use crate::patient_keys::PatientKeys;
use crate::ports::{ImageError, Runtime};
use crate::store::moving::Record;
use crate::store::{Store, tables};
use crate::submission::Commands;
use crate::text::Message;
use crate::{Caller, InputError, Result, SiteConfig, SiteError, message};

type Digest = [u8; 32];

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Departure {
    /// The ledger position of the move.
    fence: u64,
    is_released: bool,
}

tables! {
    /// Site: that it has left this node, and whether its data is deleted.
    pub(crate) DEPARTURES: Table<SiteId, Departure> {
        number: 537, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each site"),
    }
    /// Site, table and name: a departed site's work in progress.
    pub(crate) SET_ASIDE: Table<(SiteId, String, Vec<u8>), (SiteId, Record)> {
        number: 538, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("the site is released"),
    }
    /// Site and page: an arriving site's records, until the next start.
    pub(crate) STAGED_PAGES: Table<(SiteId, Digest), ((SiteId, Digest), ByteBuf)> {
        number: 539, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("they are merged"),
    }
}

/// Where an export is kept. A name may have one `/`.
pub trait Folder {
    fn size(&self, name: &str) -> io::Result<u64>;
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Durably, and never in part.
    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()>;
}

/// The bytes of a node's objects.
pub trait Pixels {
    /// `None` if the store does not have them.
    fn open(&self, object: &ObjectRecord) -> Result<Option<Box<dyn Read + '_>>, ImageError>;

    /// Reads the objects one after another, stores them durably, and calls `file` before any can be reclaimed.
    fn store(
        &self,
        objects: &[&ObjectRecord],
        bytes: &mut dyn Read,
        file: &mut dyn FnMut() -> Result<()>,
    ) -> Result<()>;
}

/// What a folder holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Contents {
    pub studies: u64,
    pub objects: u64,
    pub bytes: u64,
    pub records: u64,
    /// Objects whose bytes the old node could not read.
    pub unreadable: u64,
}

/// [`Site::handover`](crate::Site::handover) constructs it. Its state is the store's.
pub struct Handover {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

fn refused(why: impl Into<Message>) -> SiteError {
    InputError::Handover(why.into()).into()
}

impl Handover {
    /// Whether a site has left or returned since the start. The node must then restart.
    pub fn needs_restart(&self) -> Result<bool> {
        for site in &self.config.sites {
            if self.ledger.moved_away(&site.id)?.is_some() != self.store.moved_to(site.id.as_str()).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Fails while this node has an outdated copy of the site, which an import would be merged with.
    pub fn require_released(&self, site: &SiteId) -> Result<()> {
        match DEPARTURES.get(&self.store, site)?.is_none_or(|it| it.is_released) {
            true => Ok(()),
            false => Err(refused(message!(
                "this node still has its earlier copy of {site}: finish that move with `tessera site release` first"
            ))),
        }
    }

    /// Fails while the site's data is still on its way to this node.
    pub fn require_arrived(&self, site: &SiteId) -> Result<()> {
        match self.store.is_arriving(&self.ledger, site)? {
            true => Err(refused(message!(
                "the site {site} has moved to this node, and shares nothing until its data is here: run \
                 `tessera site import`"
            ))),
            false => Ok(()),
        }
    }

    /// Makes the steps so far durable, with their audit records.
    pub async fn sync(&self) -> Result<()> {
        self.audit.sync().await
    }

    /// The moves that are not finished on this node.
    pub fn findings(&self) -> Result<Vec<Finding>> {
        let mut all = self.missing_contracts()?;
        for site in self.ledger.present_sites_of(&self.ledger.node())? {
            let waiting = self.require_arrived(&site.id).err();
            all.extend(waiting.map(|it| Finding::error("handover.awaits_import", Message::of(&it)).at(&site.id)));
        }
        for (site, node) in self.store.moved_sites.get().into_iter().flatten() {
            if DEPARTURES.get(&self.store, site)?.is_none_or(|it| !it.is_released) {
                let text = message!(
                    "the data of {site} is still here: run `tessera site export`, import it at {node}, then run \
                     `tessera site release`"
                );
                all.push(Finding::warning("handover.awaits_release", text));
            }
        }
        Ok(all)
    }

    /// What a search of this node's own studies lacks. Without a caller, it covers all sites.
    pub fn search_warnings(&self, caller: Option<&Caller>) -> Vec<Message> {
        let is_missing = |site: &SiteId| match self.config.is_own(site) {
            true => self.require_arrived(site).is_err(),
            false => caller.is_some_and(|it| it.site == *site) || self.require_released(site).is_err(),
        };
        let sites = self.config.sites.iter().map(|it| &it.id);
        let missing = sites.filter(|site| caller.is_none_or(|it| it.may_see(site.as_str())) && is_missing(site));
        missing
            .map(|site| message!("the site {site} is moving between nodes, so its studies may be missing here"))
            .collect()
    }

    /// The new node and the ledger position of a site's move from this node.
    fn departure(&self, site: &SiteId) -> Result<(NodeId, u64)> {
        let Some(moved) = self.ledger.moved_away(site)?.filter(|it| self.ledger.is_certified(it.index)) else {
            return Err(refused(message!(
                "the site {site} has not moved away from this node: run `tessera site move`, and have it approved"
            )));
        };
        let is_split = DEPARTURES.get(&self.store, site)?.is_some_and(|it| it.fence == moved.index.0);
        if !is_split || self.config.sites.iter().all(|it| it.id != *site) {
            return Err(refused(message!("keep the site {site} in tessera.toml, restart the node, and retry")));
        }
        Ok((moved.to, moved.index.0))
    }

    fn audited(&self, caller: &Caller, detail: Message) -> Result<tessera_storage::engine::Batch> {
        self.audit.batch(caller, Action::MembershipChanged, detail)
    }
}
