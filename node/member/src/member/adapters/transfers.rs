//! Both ends of an image transfer over libp2p, or within this node.

use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use tessera_archive::arrivals::Arrival;
use tessera_archive::{Archive, pixel_layout};
use tessera_codec::PixelLayout;
use tessera_consensus::{Hash, NodeId, UnixMillis, follow};
use tessera_federation::DisclosureId;
use tessera_federation::net::{Changes, Downloads, Fetch, HolderHost, TransferControl, Uploads, fetch_controlled};
use tessera_federation::retrieve::groups::GroupHash;
use tessera_federation::retrieve::wire::v1::{RetrievalRequest, Seen, SignedReceipt};
use tessera_federation::retrieve::{
    Facts, Failure, HolderView, Identity, NewDisclosure, RequesterRecord, Ruling, Summary,
};
use tessera_site::catalogue::copies::CopyId;
use tessera_site::features::disclosure::{Holder, PinStage};
use tessera_site::ports::{Direction, Priority, Transfer, Transfers};
use tessera_site::{DisclosureServices, ledger};
use tessera_storage::pixels::{GROUP_BYTES, ObjectHash, StoreError, group_bytes};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::sink::{CopySink, Scope};
use super::{Network, loopback};
use crate::member::Member;

/// Attempts after a lost connection. They take 8 s in all if the holder is gone.
const ATTEMPTS: u32 = 5;

pub struct NetTransfers {
    pub network: Arc<Network>,
    pub archive: Arc<Archive>,
    pub identity: Identity,
    pub downloads: Arc<Downloads>,
    /// Set when the network starts.
    pub uploads: OnceLock<Uploads>,
    /// The transfers that this node serves watch it.
    pub changes: watch::Sender<Changes>,
}

impl Transfers for NetTransfers {
    fn fetch(&self, mut transfer: Transfer) -> BoxFuture<'_, Result<Summary, Failure>> {
        let own = self.network.own_member((transfer.next_intent)().holder);
        if own.is_some() {
            // The copy is complete at once, so it has no preview.
            transfer.offered = Arc::new(drop);
        }
        let scope = match (transfer.is_joining, transfer.is_reports_only) {
            (true, _) => Scope::Decision,
            (false, true) => Scope::Reports,
            (false, false) => Scope::Study,
        };
        let control = TransferControl::new(self.downloads.clone(), transfer.priority == Priority::Background);
        let arrival = Arrival::new(control.clone());
        let sink = Arc::new(CopySink::new(self.archive.clone(), &transfer, scope, arrival.clone()));
        let Transfer { copy, next_intent, now, .. } = transfer;
        let next =
            move || Fetch { me: self.identity.clone(), intent: next_intent(), sink: sink.clone(), now: now.clone() };
        Box::pin(async move {
            if let Some(member) = own {
                let (host, changes, fetch) = (Host::new(member), self.changes.subscribe(), next());
                let retrieving = tokio::task::spawn_blocking(move || loopback::retrieve(&host, changes, fetch));
                return retrieving.await.unwrap_or(Err(Failure::Broken));
            }
            let peers = self.network.peers().map_err(|error| Failure::Unreachable(error.to_string()))?;
            let _listed = (scope == Scope::Study).then(|| self.archive.arrivals().list(copy, arrival));
            fetch_controlled(peers.net(), ATTEMPTS, control, next).await
        })
    }

    fn hurry(&self, copy: &CopyId) {
        if let Some(arrival) = self.archive.arrivals().of(copy) {
            arrival.hurry();
        }
    }

    fn take_spare(&self, direction: Direction, bytes: usize) -> bool {
        match direction {
            Direction::Download => self.downloads.take_spare(bytes),
            Direction::Upload => self.uploads.get().is_some_and(|it| it.take_spare(bytes)),
        }
    }

    fn access_changed(&self, changes: ledger::Changes) {
        self.changes.send_replace(Changes { certified: changes.announcements, rules: changes.access });
    }
}

/// Connects the retrieval server, which calls it on blocking threads, to the holder service and the pixel store.
pub struct Host {
    member: Arc<Member>,
    runtime: Handle,
}

impl Host {
    pub fn new(member: Arc<Member>) -> Self {
        Self { member, runtime: Handle::current() }
    }

    fn services(&self) -> &DisclosureServices {
        &self.member.site.disclosure
    }
}

impl HolderView for Host {
    fn requester(&self, node: &NodeId) -> Option<RequesterRecord> {
        self.services().holder.requester(node)
    }

    fn certified(&self) -> Option<Seen> {
        self.services().holder.certified()
    }

    fn has(&self, seen: &Seen) -> bool {
        self.services().holder.has(seen)
    }

    fn clock_is_trusted(&self) -> bool {
        self.services().holder.clock_is_trusted()
    }

    fn freshness_limit_ms(&self, request: &RetrievalRequest) -> u64 {
        self.services().holder.freshness_limit_ms(request)
    }
}

impl HolderHost for Host {
    fn now(&self) -> UnixMillis {
        self.services().holder.now()
    }

    fn decide(&self, facts: &Facts) -> Ruling {
        self.runtime.block_on(self.services().holder.rule(&facts.request)).unwrap_or_else(|error| {
            tracing::error!(%error, "access decision failed; retrieval refused");
            Holder::undecided()
        })
    }

    fn write_disclosure(&self, disclosure: &NewDisclosure) -> Option<DisclosureId> {
        let recorded = self.runtime.block_on(self.services().holder.record_disclosure(disclosure));
        recorded.inspect_err(|error| tracing::error!(%error, "failed to record a disclosure; nothing is sent")).ok()
    }

    fn write_receipt(&self, receipt: &SignedReceipt) -> bool {
        if let Err(error) = self.member.site.users.audit.record_receipt(&receipt.receipt) {
            tracing::error!(%error, "failed to write a report's reading to the audit log");
        }
        let recorded = self.runtime.block_on(self.services().receipts.record_as_holder(receipt));
        recorded.inspect_err(|error| tracing::error!(%error, "failed to record a receipt")).is_ok()
    }

    fn catch_up(&self, _: &Seen, note: Option<&str>) {
        let (Some(note), Ok(core)) = (note, self.member.replica.core()) else { return };
        if let Ok(certificate) = follow::read_note(note, &core, self.member.replica.federation()) {
            self.member.hear_of(certificate.into());
        }
    }

    fn group_hashes(&self, hash: &Hash, _: u64) -> Option<Vec<GroupHash>> {
        logged(self.member.archive.pixels().chunk_group_hashes(&ObjectHash::blake3(*hash.as_bytes())))
    }

    fn read_group(&self, hash: &Hash, size: u64, group: u32) -> Option<Vec<u8>> {
        let bytes = group_bytes(group.into(), size)?;
        let hash = ObjectHash::blake3(*hash.as_bytes());
        logged(self.member.archive.pixels().read_range(&hash, u64::from(group) * GROUP_BYTES, bytes))
    }

    fn read_group_with_block(&self, hash: &Hash, _: u64, group: u32) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
        logged(self.member.archive.pixels().read_group_with_block(&ObjectHash::blake3(*hash.as_bytes()), group.into()))
    }

    fn outage(&self, hash: &Hash) -> Option<Ruling> {
        let (pixels, hash) = (self.member.archive.pixels(), ObjectHash::blake3(*hash.as_bytes()));
        (pixels.is_cold(&hash) == Ok(true) || pixels.is_missing(&hash) == Ok(true))
            .then(|| PinStage::StoreUnavailable.refusal())
    }

    fn pixel_layout(&self, transfer_syntax: &str, first_group: &[u8]) -> Option<PixelLayout> {
        pixel_layout::find(transfer_syntax, first_group)
    }

    /// Tests let a development build damage the blocks that it codes for a transfer; a release build never does.
    fn compress(&self, group: &[u8], offset: u64, layout: Option<&PixelLayout>) -> Option<Vec<u8>> {
        let mut block = tessera_codec::compress_group(group, offset, layout)?;
        if cfg!(debug_assertions) && std::env::var_os("TESSERA_TEST_CORRUPT_BLOCKS").is_some() {
            let middle = block.len() / 2;
            block[middle] ^= 0xff;
        }
        Some(block)
    }
}

/// The requester only learns that the object is damaged; the details go to this node's log.
fn logged<T>(read: Result<T, StoreError>) -> Option<T> {
    read.inspect_err(|error| tracing::error!(%error, "failed to read a requested object")).ok()
}
