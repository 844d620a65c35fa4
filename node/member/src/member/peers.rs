//! The peers of this member: starting libp2p, asking other nodes, and answering them.
//!
//! The network admits exactly the active membership by transport key; what comes in here is from members. Requests
//! are answered by tasks of their own, so that one slow answer holds up nobody; their number is bounded by the
//! network's limit for each connection.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_consensus::NodeId;
use tessera_consensus::checkpoint::{Cosignature, SignedCheckpoint};
use tessera_consensus::follow::{self, FollowError, FollowReply, FollowRequest, Input, News};
use tessera_consensus::wire::v1::{Command, Submission};
use tessera_consensus::witness::WitnessRefusal;
use tessera_federation::net::{
    Net, NetConfig, NetError, NetEvent, NetHandle, PeerReply, PeerRequest, RequestRefusal, Server, Verdict,
};
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::retrieve::Outcome;
use tessera_federation::retrieve::wire::v1::{RefusalCode, StopCode};
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::SiteReply;
use tokio::sync::mpsc;

use super::membership;
use crate::member::Member;
use crate::member::adapters::Host;

/// Handle to the network.
pub struct Peers {
    net: NetHandle,
    /// For threads outside the runtime.
    pub(crate) runtime: tokio::runtime::Handle,
}

impl Peers {
    pub fn net(&self) -> &NetHandle {
        &self.net
    }

    pub async fn blind_evaluate(&self, node: NodeId, request: BlindRequest) -> Result<BlindAnswer, AskError> {
        match self.net.request(node, PeerRequest::Blind(request)).await? {
            PeerReply::Blind(answer) => Ok(answer),
            other => Err(unexpected(&other)),
        }
    }

    /// `None`: it has none for this node.
    pub async fn index_key(&self, node: NodeId) -> Result<Option<HpkeSealed>, AskError> {
        match self.net.request(node, PeerRequest::IndexKey).await? {
            PeerReply::IndexKey(share) => Ok(Some(share)),
            PeerReply::Refused(RequestRefusal::NotServed) => Ok(None),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn follow(&self, node: NodeId, request: FollowRequest) -> Result<FollowReply, AskError> {
        match self.net.request(node, PeerRequest::Follow(request)).await? {
            PeerReply::Follow(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn witness(
        &self,
        node: NodeId,
        signed: SignedCheckpoint,
    ) -> Result<Result<Cosignature, WitnessRefusal>, AskError> {
        match self.net.request(node, PeerRequest::Witness(signed)).await? {
            PeerReply::Witness(answer) => Ok(answer),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn submit(&self, node: NodeId, submissions: Vec<Submission>) -> Result<Vec<SubmitOutcome>, AskError> {
        match self.net.request(node, PeerRequest::Submit(submissions)).await? {
            PeerReply::Submitted(outcomes) => Ok(outcomes),
            other => Err(unexpected(&other)),
        }
    }

    fn publish(&self, news: &News) {
        let (net, bytes) = (self.net.clone(), news.to_bytes());
        tokio::spawn(async move {
            if let Err(error) = net.publish(bytes).await {
                tracing::debug!(%error, "failed to gossip a checkpoint");
            }
        });
    }

    pub fn connected(&self) -> Vec<NodeId> {
        self.net.connected()
    }
}

/// Why another member gave no answer to what it was asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    #[error(transparent)]
    Net(#[from] NetError),
    #[error("the peer is busy")]
    Busy,
    #[error("the peer is not a core node")]
    NotServed,
    #[error("the peer reported an internal error")]
    Fault,
    #[error("the peer's reply does not match the request")]
    OtherQuestion,
}

impl AskError {
    /// Whether no sound node gives cause for it.
    pub const fn is_fault(&self) -> bool {
        matches!(self, Self::Net(NetError::Garbage(_)) | Self::OtherQuestion)
    }
}

fn unexpected(reply: &PeerReply) -> AskError {
    match reply {
        PeerReply::Refused(RequestRefusal::Busy) => AskError::Busy,
        PeerReply::Refused(RequestRefusal::NotServed) => AskError::NotServed,
        PeerReply::Refused(RequestRefusal::Fault) => AskError::Fault,
        _ => AskError::OtherQuestion,
    }
}

impl Member {
    /// What another node tells of the ledger.
    pub fn read_news(&self, bytes: &[u8]) -> Result<News, FollowError> {
        // A core that can't be read is this node's own fault; the next read of it says so.
        let core = self.replica.core().map_err(|_| FollowError::LaterEpoch)?;
        News::read(bytes, &core, self.replica.federation())
    }

    /// Whether entries are going to be on their way to this peer: from when this node has them on, where it is to wait.
    async fn is_to_give(&self, from: NodeId, request: &mut PeerRequest) -> bool {
        let PeerRequest::Follow(request) = request else { return false };
        self.await_entries(from, request).await;
        locked(&self.giving).admit(from, request)
    }

    /// Until this node has the entries that are asked for, where it is to wait for them.
    async fn await_entries(&self, from: NodeId, request: &FollowRequest) {
        if !locked(&self.awaiting).admit(from, request, &self.replica) {
            return;
        }
        let reached = self.ledger().wait_for(|| follow::has_answer(&self.replica, request).then_some(()));
        let in_time = tokio::time::timeout(Duration::from_millis(follow::ENTRIES_AWAITED_MS), reached).await.is_ok();
        tracing::trace!(?from, in_time, "a peer waited for entries");
        locked(&self.awaiting).leave(&from);
    }

    /// Gossips news that this node has from elsewhere than gossip, once.
    pub fn pass_on(&self, news: &News) {
        let Ok(peers) = self.peers() else { return };
        if locked(&self.passed_on).is_next(news) {
            peers.publish(news);
        }
    }
}

/// Starts the network, with the ledger's active members. What is returned answers them, and ends only when the network does.
pub async fn start(
    member: &Arc<Member>,
    inputs: mpsc::Sender<Input>,
) -> anyhow::Result<impl Future<Output = ()> + Send + use<>> {
    super::addresses::check_ports_are_free(&member.config.peer)?;
    let config = NetConfig {
        federation: member.replica.federation(),
        node: member.node,
        transport_seed: member.secrets.transport.seed(),
        listen: member.config.peer.listening(),
        extra_addresses: BTreeMap::new(),
        proxy: member.config.peer.way_out()?,
        relay: member.config.peer.carried(),
    };
    let (net, events) = Net::start(config).await?;
    member.network.set_member(member);
    member.network.set_peers(Peers { net: net.clone(), runtime: tokio::runtime::Handle::current() })?;
    membership::admit(member).await?;
    let (host, transfers) = (Arc::new(Host::new(member.clone())), &member.transfers);
    let limit = member.config.transfers.as_ref().and_then(|settings| settings.upload_limit());
    let server = Server::new(transfers.identity.clone(), host, transfers.changes.subscribe()).with_limit(limit);
    transfers.uploads.get_or_init(|| server.uploads());
    let (site, member) = (member.site.clone(), member.clone());
    let answer_site = move |from, request| {
        let (site, runtime) = (site.clone(), tokio::runtime::Handle::current());
        // It reads the catalogue and evaluates rules for each of a patient's studies.
        let answering = spawn_blocking(move || runtime.block_on(site.answer(from, request)));
        async { answering.await.unwrap_or(SiteReply::Refused { code: RefusalCode::HOLDER_FAULT, reasons: Vec::new() }) }
    };
    let cases = member.site.exchange.consultations.clone();
    let take_signal = move |from: NodeId, bytes: Vec<u8>| {
        if let Err(error) = cases.take_signal(from, &bytes) {
            tracing::debug!(%error, "failed to take a meeting's signal");
        }
    };
    let partner = member.clone();
    let answer_storage = move |from, request| super::hosting::answer(partner.clone(), from, request);
    Ok(async move {
        tokio::select! {
            () = answer(member, events, inputs, server) => {}
            ended = net.answer_sites(answer_site) => tracing::error!(?ended, "stopped answering other sites"),
            ended = net.take_signals(take_signal) => tracing::error!(?ended, "stopped relaying meetings"),
            ended = net.answer_storage(answer_storage) => tracing::error!(?ended, "stopped storing for partners"),
        }
    })
}

async fn answer(
    member: Arc<Member>,
    mut events: mpsc::Receiver<NetEvent>,
    inputs: mpsc::Sender<Input>,
    server: Server,
) {
    while let Some(event) = events.recv().await {
        match event {
            NetEvent::PeerUp(node) => tell(&inputs, Input::PeerUp(node)).await,
            NetEvent::PeerDown(node) => tell(&inputs, Input::PeerDown(node)).await,
            NetEvent::Gossip { from, bytes, verdict } => match member.read_news(&bytes) {
                Ok(news) => {
                    let is_next = locked(&member.passed_on).is_next(&news);
                    verdict.give(if is_next { Verdict::Accept } else { Verdict::Ignore }).await;
                    tell(&inputs, Input::Gossip { from, news }).await;
                }
                Err(why) if why.is_fault() => {
                    member.suspect(from, &format_args!("gossip: {why}"));
                    verdict.give(Verdict::Reject).await;
                }
                Err(_) => verdict.give(Verdict::Ignore).await,
            },
            NetEvent::Garbage { from, why } => member.suspect(from, &why),
            NetEvent::Request { from, mut request, reply } => {
                let member = member.clone();
                tokio::spawn(async move {
                    let gives = member.is_to_give(from, &mut request).await;
                    reply.send(serve(&member, from, *request).await).await;
                    if gives {
                        locked(&member.giving).leave(&from);
                    }
                });
            }
            NetEvent::Stream(stream) => {
                let (member, server) = (member.clone(), server.clone());
                tokio::spawn(async move {
                    let peer = stream.node();
                    match server.serve(stream).await {
                        Ok(outcome) => retrieval_ended(&member, peer, &outcome),
                        Err(busy) => tracing::warn!(%busy, "retrieval rejected: busy"),
                    }
                });
            }
        }
    }
}

async fn tell(inputs: &mpsc::Sender<Input>, input: Input) {
    let ended = inputs.send(input).await.is_err();
    tracing::trace!(ended, "input for the follower");
}

fn retrieval_ended(member: &Member, peer: NodeId, outcome: &Outcome) {
    match outcome {
        Outcome::Breach(why) => member.suspect(peer, &format_args!("retrieval: {why}")),
        Outcome::Garbage(why) => member.suspect(peer, &format_args!("retrieval: {why}")),
        Outcome::Stopped(StopCode::WRONG_BYTES) => {
            let requester = member.peer_name(&peer);
            tracing::error!(requester, "the requester reports that this node sent corrupt data; check the disk");
        }
        outcome => tracing::info!(?peer, ?outcome, "a retrieval ended"),
    }
}

async fn serve(member: &Arc<Member>, from: NodeId, request: PeerRequest) -> PeerReply {
    match request {
        PeerRequest::Follow(request) => {
            let serving = member.clone();
            let served = spawn_blocking(move || follow::serve(&serving.replica, &request)).await;
            match served {
                Ok(Ok(reply)) => PeerReply::Follow(reply),
                Ok(Err(error)) => {
                    tracing::error!(%error, "failed to read the ledger for a peer");
                    PeerReply::Refused(RequestRefusal::Fault)
                }
                Err(_) => PeerReply::Refused(RequestRefusal::Fault),
            }
        }
        PeerRequest::Submit(submissions) => match member.core() {
            Some(core) => {
                let commands: Vec<Command> = submissions.iter().map(|submission| submission.command.clone()).collect();
                let results = core.submit(submissions).await;
                member.hold_against(&commands, &results);
                PeerReply::Submitted(results.into_iter().map(SubmitOutcome::from).collect())
            }
            None => PeerReply::Refused(RequestRefusal::NotServed),
        },
        PeerRequest::IndexKey => match member.site.base.evaluator.seal_keys_for(&from) {
            Ok(Some(share)) => PeerReply::IndexKey(share),
            Ok(None) => PeerReply::Refused(RequestRefusal::NotServed),
            Err(error) => {
                tracing::error!(%error, "failed to send the blinding keys");
                PeerReply::Refused(RequestRefusal::Fault)
            }
        },
        PeerRequest::Witness(signed) => {
            let (witness, signed) = (member.clone(), signed);
            let answered = spawn_blocking(move || witness.cosign_as_witness(&signed)).await;
            answered.ok().flatten().map_or(PeerReply::Refused(RequestRefusal::Fault), PeerReply::Witness)
        }
        PeerRequest::Blind(request) => match member.site.base.evaluator.evaluate(from, &request).await {
            Ok(answer) => PeerReply::Blind(answer),
            Err(error) => {
                tracing::error!(%error, "failed to evaluate a blinded lookup");
                PeerReply::Refused(RequestRefusal::Fault)
            }
        },
    }
}
