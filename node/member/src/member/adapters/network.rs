//! How the site reaches other nodes and the core: over libp2p, or through this node's own Raft instance.

use std::fmt::Display;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use anyhow::Context;
use futures::future::BoxFuture;
use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::time::{now_ms, rfc3339};
use tessera_consensus::follow::{FollowReply, FollowRequest};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{NodeId, kernel};
use tessera_federation::net::NetError;
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::{SiteReply, SiteRequest};
use tessera_site::internal::Busy;
use tessera_site::ports::{self, PeerError, PeerReply};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::peer_faults::PeerFaults;
use crate::member::Member;
use crate::member::core::CoreHandle;
use crate::member::peers::{AskError, Peers};

pub struct Network {
    replica: Arc<Replica>,
    peers: OnceLock<Peers>,
    /// Answers what one of this node's sites asks of another.
    member: OnceLock<Weak<Member>>,
    /// Set while this node is a voter.
    core: Mutex<Option<CoreHandle>>,
    faults: Mutex<PeerFaults>,
}

fn message_of(error: &AskError) -> Message {
    match error {
        AskError::Net(NetError::Unreachable(why)) => message!("the peer cannot be reached: {why}"),
        AskError::Net(NetError::NoReply(why)) => message!("the peer did not respond: {why}"),
        _ => Message::of(error),
    }
}

impl Network {
    pub fn new(replica: Arc<Replica>) -> Self {
        Self {
            replica,
            peers: OnceLock::new(),
            member: OnceLock::new(),
            core: Mutex::default(),
            faults: Mutex::default(),
        }
    }

    pub fn peers(&self) -> anyhow::Result<&Peers> {
        self.peers.get().context("the node is still starting")
    }

    pub fn set_peers(&self, peers: Peers) -> anyhow::Result<()> {
        self.peers.set(peers).ok().context("the network was started twice")
    }

    pub fn set_member(&self, member: &Arc<Member>) {
        self.member.get_or_init(|| Arc::downgrade(member));
    }

    /// This node, if it is the one that a request is for.
    pub(super) fn own_member(&self, node: NodeId) -> Option<Arc<Member>> {
        self.member.get()?.upgrade().filter(|member| member.node == node)
    }

    pub fn core(&self) -> Option<CoreHandle> {
        locked(&self.core).clone()
    }

    pub fn set_core(&self, core: Option<CoreHandle>) {
        *locked(&self.core) = core;
    }

    fn name_of(&self, peer: &NodeId) -> String {
        let record = kernel::node(self.replica.view(), peer).ok().flatten();
        record.map_or_else(|| peer.short(), |record| record.join.join.name)
    }

    /// Records that a member sent what no honest node sends.
    pub fn report_fault(&self, peer: NodeId, what: &dyn Display) {
        let logged = locked(&self.faults).record(peer, what, now_ms());
        if let Some(fault) = logged {
            let (name, times, what) = (self.name_of(&peer), fault.times, fault.what.as_str());
            tracing::warn!(peer = name, node = peer.short(), times, what, "rejected invalid data from a member");
        }
    }

    /// Records a failed request. Returns whether the peer is at fault.
    pub fn request_failed(&self, peer: NodeId, error: &AskError) -> bool {
        if error.is_fault() {
            self.report_fault(peer, error);
        } else {
            tracing::debug!(?peer, %error, "a peer did not answer");
        }
        error.is_fault()
    }

    /// The status warnings about members' recent faults. Suspending or removing a member ends its warning.
    pub fn coded_fault_warnings(&self) -> Vec<Message> {
        let recent = locked(&self.faults).recent(now_ms());
        let is_dealt_with =
            |peer| kernel::node(self.replica.view(), &peer).is_ok_and(|it| it.is_some_and(|it| !it.is_active()));
        let warnings = recent.into_iter().filter(|(peer, _)| !is_dealt_with(*peer)).map(|(peer, fault)| {
            message!(
                "{} sent invalid data ({} times, last at {}): {}. It was rejected and had no effect here; notify its \
                 operator",
                self.name_of(&peer),
                fault.times,
                rfc3339(fault.last_ms),
                fault.what
            )
        });
        warnings.collect()
    }

    in_english!(fault_warnings(&self) -> Vec<String> = coded_fault_warnings);

    #[cfg(test)]
    pub fn clear_faults(&self) {
        *locked(&self.faults) = PeerFaults::default();
    }

    fn request<'a, T, F>(&'a self, peer: NodeId, send: impl FnOnce(&'a Peers) -> F + Send + 'a) -> PeerReply<'a, T>
    where
        F: Future<Output = Result<T, AskError>> + Send,
    {
        Box::pin(async move {
            let _busy = Busy::current();
            let peers = self.peers().map_err(|error| PeerError(error.to_string()))?;
            send(peers).await.map_err(|error| {
                self.request_failed(peer, &error);
                PeerError(message_of(&error).carried())
            })
        })
    }
}

impl ports::Peers for Network {
    fn connected(&self) -> Vec<NodeId> {
        self.peers.get().map(Peers::connected).unwrap_or_default()
    }

    fn submit_locally(&self, submissions: &[Submission]) -> Option<BoxFuture<'_, Vec<SubmitOutcome>>> {
        let (core, submissions) = (self.core().filter(CoreHandle::takes_submissions)?, submissions.to_vec());
        Some(Box::pin(async move { core.submit(submissions).await.into_iter().map(SubmitOutcome::from).collect() }))
    }

    fn submit(&self, node: NodeId, submissions: Vec<Submission>) -> PeerReply<'_, Vec<SubmitOutcome>> {
        self.request(node, move |peers| peers.submit(node, submissions))
    }

    fn evaluate(&self, node: NodeId, request: BlindRequest) -> PeerReply<'_, BlindAnswer> {
        self.request(node, move |peers| peers.blind_evaluate(node, request))
    }

    fn blinding_keys(&self, node: NodeId) -> PeerReply<'_, Option<HpkeSealed>> {
        self.request(node, move |peers| peers.index_key(node))
    }

    fn follow(&self, node: NodeId, request: FollowRequest) -> PeerReply<'_, FollowReply> {
        self.request(node, move |peers| peers.follow(node, request))
    }

    fn ask_site(&self, node: NodeId, request: SiteRequest) -> PeerReply<'_, SiteReply> {
        if let Some(member) = self.own_member(node) {
            return Box::pin(async move {
                let runtime = tokio::runtime::Handle::current();
                let answer = move || runtime.block_on(member.site.answer(node, request));
                spawn_blocking(answer).await.map_err(|error| PeerError(error.to_string()))
            });
        }
        self.request(node, move |peers| async move { Ok(peers.net().ask_site(node, &request).await?) })
    }

    fn signal(&self, node: NodeId, bytes: Vec<u8>) {
        if let Some(peers) = self.peers.get() {
            let _runtime = peers.runtime.enter();
            peers.net().signal(node, bytes);
        }
    }

    fn report_fault(&self, node: NodeId, what: &dyn Display) {
        Self::report_fault(self, node, what);
    }
}
