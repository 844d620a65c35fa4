//! Read access to the local replica, and notification of its progress.

mod approvers;
mod changes;
mod directory;
mod groups;
mod privacy;
mod pruned;
pub(crate) mod quota;
mod regulators;
mod site_directory;
mod succession;
mod versions;

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use event_listener::{Event, EventListener};
use tessera_consensus::kernel::{self, gates, membership};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{Leaf, Role};
use tessera_consensus::{LedgerIndex, LedgerSize, NodeId, UnixMillis};
use tessera_federation::retrieve::wire::v1::Seen;
use tessera_federation::wire::v1::DomainGenesis;
use tessera_federation::wire::{v2, v3, v4};
use tessera_storage::engine::View;

pub use changes::{AccessChanges, Changes};
pub use directory::ForeignRecord;
pub(crate) use privacy::PrivacySettings;
pub use pruned::PrunedEntries;
pub use regulators::RegulatorScope;
pub(crate) use regulators::Scopes;
pub use site_directory::Directory;
pub use succession::SiteStanding;
pub use tessera_clinical::directory::{County, DirectoryEntry};
pub(crate) use versions::{Governed, Versions};

use crate::{Result, SiteError, lock};

/// How far the replica had come when it was last announced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub size: u64,
    pub certified_size: u64,
    /// The replica has reached a certificate that is newer than this process. It stays set.
    pub caught_up: bool,
}

pub struct Ledger {
    replica: Arc<Replica>,
    node: NodeId,
    role: Role,
    domain: DomainGenesis,
    progress: Mutex<Progress>,
    certified_protocol: AtomicU32,
    advanced: Event,
    grew: Event,
    members: Mutex<Option<Arc<directory::Members>>>,
    directories: versions::Versions<Directory>,
    scopes: versions::Versions<Scopes>,
    privacy: versions::Versions<PrivacySettings>,
}

impl Ledger {
    pub(crate) fn new(replica: Arc<Replica>, node: NodeId, role: Role, domain: DomainGenesis) -> Self {
        let progress = Mutex::new(Progress { size: replica.size().0, ..Progress::default() });
        Self {
            replica,
            node,
            role,
            domain,
            progress,
            certified_protocol: AtomicU32::new(0),
            advanced: Event::new(),
            grew: Event::new(),
            members: Mutex::default(),
            directories: versions::Versions::default(),
            scopes: versions::Versions::default(),
            privacy: versions::Versions::default(),
        }
    }

    pub fn replica(&self) -> &Arc<Replica> {
        &self.replica
    }

    /// The replicated state.
    pub fn state(&self) -> &dyn View {
        self.replica.view()
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.node
    }

    pub fn is_observer(&self) -> bool {
        self.role == Role::Observer
    }

    /// The federation's founding parameters.
    pub fn domain(&self) -> &DomainGenesis {
        &self.domain
    }

    pub fn progress(&self) -> Progress {
        *lock(&self.progress)
    }

    /// Completes at the next applied batch or certificate, including one that only renews the time.
    pub fn on_advance(&self) -> EventListener {
        self.advanced.listen()
    }

    /// Completes at the next change of [`Self::progress`].
    pub fn on_growth(&self) -> EventListener {
        self.grew.listen()
    }

    /// Waits until `check` returns a value. It runs now, and whenever the ledger advances.
    pub async fn wait_for<T>(&self, mut check: impl FnMut() -> Option<T>) -> T {
        loop {
            let advanced = self.on_advance();
            if let Some(value) = check() {
                return value;
            }
            advanced.await;
        }
    }

    pub async fn caught_up(&self) {
        self.wait_for(|| self.progress().caught_up.then_some(())).await;
    }

    /// `has_fresh_certificate`: a certificate newer than this process has arrived.
    pub(crate) fn announce(&self, has_fresh_certificate: bool) {
        let has_grown = {
            let mut progress = lock(&self.progress);
            let before = *progress;
            progress.size = self.replica.size().0;
            if let Some(certificate) = self.replica.certificate() {
                progress.certified_size = certificate.checkpoint().size.0;
                progress.caught_up |= has_fresh_certificate && progress.certified_size <= progress.size;
            }
            *progress != before
        };
        self.advanced.notify(usize::MAX);
        if has_grown {
            self.grew.notify(usize::MAX);
        }
    }

    pub fn is_certified(&self, index: LedgerIndex) -> bool {
        self.replica.certified_size().contains(index)
    }

    pub fn has_protocol_2(&self) -> Result<bool> {
        self.has_protocol(v2::PROTOCOL)
    }

    pub fn has_protocol_3(&self) -> Result<bool> {
        self.has_protocol(v3::PROTOCOL)
    }

    pub fn has_protocol_4(&self) -> Result<bool> {
        self.has_protocol(v4::PROTOCOL)
    }

    /// Whether a protocol's commands may be written: its activation is certified, so no recovery can undo it.
    pub fn has_protocol(&self, version: u32) -> Result<bool> {
        if self.certified_protocol.load(Ordering::Relaxed) < version {
            // The state does not say which membership change activated it, so the newest one must be certified once.
            let active = gates::protocol(self.state())?;
            if membership::changed_at(self.state())?.is_none_or(|index| self.is_certified(index)) {
                self.certified_protocol.fetch_max(active, Ordering::Relaxed);
            }
        }
        Ok(self.certified_protocol.load(Ordering::Relaxed) >= version)
    }

    /// The time of the newest certificate.
    pub fn certified_at(&self) -> Option<UnixMillis> {
        self.replica.certified_time().ok().flatten()
    }

    /// The time of the newest entry or certificate.
    pub fn known_until(&self) -> Result<UnixMillis> {
        Ok(kernel::time(self.state())?.max(self.certified_at().unwrap_or(UnixMillis(0))))
    }

    /// The newest certified checkpoint, as a retrieval states it.
    pub fn seen(&self) -> Option<Seen> {
        let certificate = self.replica.certificate()?;
        let checkpoint = certificate.checkpoint();
        Some(Seen { size: checkpoint.size, root: checkpoint.root, time: certificate.time().min(self.certified_at()?) })
    }

    /// Whether the oldest entries were pruned here.
    pub fn is_pruned(&self) -> bool {
        self.replica.kept().entries > LedgerSize(0)
    }

    /// The leaf of an entry that the state refers to. A false time is corrected.
    pub(crate) fn leaf(&self, index: LedgerIndex) -> Result<Leaf> {
        let missing = || SiteError::inconsistent("the state refers to an entry that is not in the ledger");
        let leaf = Leaf::from_bytes(&self.replica.entry(index)?.ok_or_else(missing)?.leaf)?;
        Ok(Leaf { time: kernel::rewinds::corrected(self.state(), index, leaf.time)?, ..leaf })
    }
}
