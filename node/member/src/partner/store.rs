//! The remote store port over the federation's network, for a running node and for a restore.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use futures::executor::block_on;
use tessera_base::locked;
use tessera_consensus::NodeId;
use tessera_federation::net::proxy::Proxy;
use tessera_federation::net::{Net, NetConfig, NetError, NetHandle, Peer};
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{LISTED_MAX, PIECE_BYTES_MAX, Piece, StorageReply, StorageRequest};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::Semaphore;

use super::identity::Identity;
use crate::backup::store::Store;
use crate::member::Member;
use crate::member::hosting::approval::{Approval, identity_name};
use crate::member::hosting::peer_named;

/// Half of what a partner accepts from one member.
const REQUESTS_MAX: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// A running node tries again in its next round, but a restore would have to start over.
const RETRY_WINDOW: Duration = Duration::from_secs(2);
const RESTORE_RETRY_WINDOW: Duration = Duration::from_secs(60);
const FOLDER_OBJECTS_MAX: usize = 4_000_000;

pub struct PartnerStore {
    name: String,
    member: Weak<Member>,
    link: OnceLock<(NetHandle, NodeId)>,
    /// The name and content of this node's sealed identity, until the partner has it.
    deposit: Mutex<Option<(String, Vec<u8>)>>,
    requests: Arc<Semaphore>,
    runtime: Handle,
    /// Set for a restore.
    own_runtime: Option<Runtime>,
}

impl Drop for PartnerStore {
    fn drop(&mut self) {
        if let Some(runtime) = self.own_runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl PartnerStore {
    /// The partner of a running node. It connects at the first request.
    pub fn of_member(member: &Arc<Member>, name: &str, recovery_key: &[u8; 32]) -> anyhow::Result<Self> {
        let deposit = (identity_name(&member.secrets.transport.public()), Identity::of(member)?.seal(recovery_key)?);
        Ok(Self {
            name: name.to_owned(),
            member: Arc::downgrade(member),
            link: OnceLock::new(),
            deposit: Mutex::new(Some(deposit)),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            runtime: Handle::try_current().or_else(|_| member.peers().map(|peers| peers.runtime.clone()))?,
            own_runtime: None,
        })
    }

    /// Connects an empty machine in the place of the lost node: through that node's web proxy, or else directly.
    pub fn for_restore(approval: &Path, recovery_key: &[u8; 32]) -> anyhow::Result<Self> {
        let approval = Approval::read(approval)?;
        let identity = Identity::open(&approval.sealed_identity, recovery_key);
        let identity = identity.context("the approval is not for the node of this recovery sheet")?;
        let connect = |proxy| Self::connect(&approval, identity.transport_seed, proxy);
        match identity.proxy()? {
            None => connect(None),
            proxy => connect(proxy).or_else(|by_proxy| connect(None).context(by_proxy)),
        }
    }

    fn connect(approval: &Approval, transport_seed: [u8; 32], proxy: Option<Proxy>) -> anyhow::Result<Self> {
        let runtime = Runtime::new()?;
        let mut store = Self {
            name: approval.partner_name.clone(),
            member: Weak::new(),
            link: OnceLock::new(),
            deposit: Mutex::default(),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            runtime: runtime.handle().clone(),
            own_runtime: Some(runtime),
        };
        let config = NetConfig {
            federation: approval.federation,
            node: approval.owner,
            transport_seed,
            listen: Vec::new(),
            extra_addresses: BTreeMap::new(),
            proxy,
            relay: None,
        };
        let peer = |(node, transport, addresses)| (node, Peer { transport, earlier: None, addresses });
        let members = approval.members.iter().cloned().map(peer).collect();
        let net = block_on(store.runtime.spawn(async move {
            let (net, mut events) = Net::start(config).await?;
            // There is no ledger or archive here to answer from.
            tokio::spawn(async move { while events.recv().await.is_some() {} });
            net.set_members(members).await?;
            anyhow::Ok(net)
        }))??;
        store.link = (net, approval.partner).into();
        store.list("")?;
        Ok(store)
    }

    fn link(&self) -> anyhow::Result<(NetHandle, NodeId)> {
        if let Some(link) = self.link.get() {
            return Ok(link.clone());
        }
        let member = self.member.upgrade().context("the node is stopping")?;
        let ((partner, _), peers) = (peer_named(&member, &self.name)?, member.peers()?);
        Ok(self.link.get_or_init(|| (peers.net().clone(), partner)).clone())
    }

    /// Every request is idempotent, so it is repeated when a connection ends, as relayed ones regularly do.
    fn ask(&self, request: StorageRequest) -> anyhow::Result<StorageReply> {
        request.validate()?;
        let ((net, partner), requests) = (self.link()?, self.requests.clone());
        let window = if self.own_runtime.is_some() { RESTORE_RETRY_WINDOW } else { RETRY_WINDOW };
        let asking = self.runtime.spawn(async move {
            let (_permit, mut failing_since) = (requests.acquire().await, None);
            loop {
                let reply = net.ask_storage(partner, &request).await;
                let is_final = matches!(reply, Ok(_) | Err(NetError::Garbage(_) | NetError::Ended));
                if is_final || failing_since.get_or_insert_with(Instant::now).elapsed() >= window {
                    return reply;
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        });
        block_on(asking)?.map_err(|error| match error {
            NetError::Unknown(_) => anyhow!("the partner {} must upgrade Tessera to store a copy", self.name),
            error => anyhow!("cannot reach the partner {}: {error}", self.name),
        })
    }

    fn failure(&self, reply: &StorageReply) -> anyhow::Error {
        match reply {
            StorageReply::Refused(why) => anyhow!("the partner {} refused: {why}", self.name),
            _ => anyhow!("the reply of the partner {} does not match the request", self.name),
        }
    }

    fn upload(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        let (hash, mut offset) = (*blake3::hash(content).as_bytes(), 0);
        loop {
            let end = content.len().min(offset + PIECE_BYTES_MAX);
            let piece = Piece {
                object_bytes: content.len() as u64,
                offset: offset as u64,
                bytes: content[offset..end].to_vec(),
            };
            match self.ask(StorageRequest::Put { name: name.to_owned(), hash, piece })? {
                StorageReply::Done => return Ok(()),
                StorageReply::Continue if end < content.len() => offset = end,
                other => return Err(self.failure(&other)),
            }
        }
    }

    /// Nothing counts as copied before the partner has what a restore needs.
    fn deposit_identity(&self) -> anyhow::Result<()> {
        let mut deposit = locked(&self.deposit);
        if let Some((name, sealed)) = deposit.as_ref() {
            if self.get(name)?.is_some_and(|stored| stored != *sealed) {
                self.delete(name)?;
            }
            self.upload(name, sealed)?;
        }
        *deposit = None;
        Ok(())
    }
}

impl Store for PartnerStore {
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        self.deposit_identity()?;
        self.upload(name, content)
    }

    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let mut content = Vec::new();
        loop {
            let offset = content.len() as u64;
            let piece = match self.ask(StorageRequest::Get { name: name.to_owned(), offset })? {
                StorageReply::Missing => return Ok(None),
                StorageReply::Piece(piece) if piece.offset == offset => piece,
                other => return Err(self.failure(&other)),
            };
            content.extend_from_slice(&piece.bytes);
            if piece.end() == piece.object_bytes {
                return Ok(Some(content));
            }
        }
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let mut names: Vec<String> = Vec::new();
        loop {
            let after = names.last().cloned().unwrap_or_default();
            let page = match self.ask(StorageRequest::List { folder: folder.to_owned(), after })? {
                StorageReply::Listed(page) if page.iter().all(|name| !name.contains('/')) => page,
                other => return Err(self.failure(&other)),
            };
            let is_last = page.len() < LISTED_MAX;
            names.extend(page);
            if is_last {
                return Ok(names);
            }
            ensure!(names.len() < FOLDER_OBJECTS_MAX, "the partner {} lists too many objects", self.name);
        }
    }

    fn delete(&self, name: &str) -> anyhow::Result<()> {
        match self.ask(StorageRequest::Delete { name: name.to_owned() })? {
            StorageReply::Done => Ok(()),
            other => Err(self.failure(&other)),
        }
    }
}
