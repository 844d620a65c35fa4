//! Followers that share a process: `tessera bench light-followers`, for [`super::run`].
//!
//! Each is a node on the federation's network with the shipped code of that, and the shipped follower decides what it asks, believes,
//! applies and passes on. What all of one process share is the work that would come out the same for each: the ledger,
//! applied once, of which each knows and gives only what it has reached itself; and what was found in gossip that one of them
//! read before. They have no archive, no outbox, and hold no images.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tessera_base::connections::allow_open_files;
use tessera_base::ending::end_with;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::monotonic;
use tessera_consensus::checkpoint::{Certificate, Core};
use tessera_consensus::follow::{
    self, ENTRIES_AWAITED_MS, FollowError, FollowReply, FollowRequest, Follower, Giving, Input, Mode, News, Output,
    PassedOn,
};
use tessera_consensus::keys::SigningKey;
use tessera_consensus::merkle::Frontier;
use tessera_consensus::replica::{LedgerEntry, Replica};
use tessera_consensus::wire::v1::{Genesis, SignedJoin};
use tessera_consensus::{LedgerSize, NodeId};
use tessera_federation::net::{
    Net, NetConfig, NetEvent, NetHandle, Peer, PeerReply, PeerRequest, RequestRefusal, Verdict,
};
use tessera_member::following::INPUTS_MAX;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::locked;
use crate::bench::query;

const TICK: Duration = Duration::from_millis(200);
/// What such a process says when its followers listen.
pub const LISTENING: &str = "listening";
/// News that are remembered. Those of one moment are few.
const NEWS_MAX: usize = 64;

/// Writes a transport key down for the process that is to have it.
pub fn add_key(path: &Path, key: &SigningKey) -> anyhow::Result<()> {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path)?;
    Ok(writeln!(file, "{}", data_encoding::HEXLOWER.encode(&key.seed()))?)
}

type Read = Result<News, FollowError>;

/// What they share.
struct Common {
    replica: Replica,
    core: Core,
    start: Frontier,
    applying: Mutex<()>,
    news: Mutex<VecDeque<(Vec<u8>, Read)>>,
    followers: usize,
    /// How many followers have each number of certified entries, until all have.
    reached: Mutex<BTreeMap<u64, usize>>,
}

impl Common {
    fn open(directory: &Path, genesis: &Genesis, followers: usize) -> anyhow::Result<Self> {
        let replica = query::open(directory, genesis)?;
        let (core, start) = (replica.core()?, replica.frontier());
        let (applying, news, reached) = Default::default();
        Ok(Self { replica, core, start, applying, news, followers, reached })
    }

    fn read(&self, bytes: &[u8]) -> Read {
        if let Some((_, read)) = locked(&self.news).iter().rev().find(|(known, _)| known == bytes) {
            return read.clone();
        }
        let read = News::read(bytes, &self.core, self.replica.federation());
        let mut news = locked(&self.news);
        if news.len() == NEWS_MAX {
            news.pop_front();
        }
        news.push_back((bytes.to_vec(), read.clone()));
        read
    }

    /// Brings the ledger behind these entries, which a follower has proved.
    fn apply(&self, from: LedgerSize, entries: &[LedgerEntry]) -> anyhow::Result<Frontier> {
        let _alone = locked(&self.applying);
        let here = self.replica.size();
        if let Some(new) = entries.get(here.0.saturating_sub(from.0) as usize..).filter(|new| !new.is_empty()) {
            self.replica.apply_entries(here, new)?;
        }
        Ok(self.replica.frontier_at(LedgerSize(from.0 + entries.len() as u64))?)
    }

    /// One more has these. When all have, it is told.
    fn has_come(&self, before: u64, now: u64) {
        let mut reached = locked(&self.reached);
        for size in before + 1..=now {
            let count = reached.entry(size).or_default();
            *count += 1;
            if *count == self.followers {
                reached.remove(&size);
                println!("{size} {}", monotonic().0);
            }
        }
    }
}

/// How far one follower is.
#[derive(Clone, Default)]
struct Place {
    size: LedgerSize,
    certificate: Option<Certificate>,
}

impl Place {
    fn certified(&self) -> LedgerSize {
        self.certificate.as_ref().map_or(LedgerSize(0), |certificate| certificate.checkpoint().size)
    }

    /// Whether it has something to answer, as [`follow::has_answer`] says of a replica.
    fn has_answer(&self, request: &FollowRequest) -> bool {
        match request {
            FollowRequest::Entries { from, target, waits, .. } => {
                !waits || *target <= self.size || *from < self.certified()
            }
            _ => true,
        }
    }

    /// What a node would answer whose ledger ends here.
    fn serve(&self, replica: &Replica, request: &FollowRequest) -> anyhow::Result<FollowReply> {
        let own = self.certificate.as_ref().map(|certificate| certificate.note().to_owned());
        Ok(match request {
            FollowRequest::Checkpoint => FollowReply::Checkpoint { note: own },
            FollowRequest::Entries { from, target, bytes, .. } if *target > self.size => {
                let (from, target, bytes) = (*from, self.certified(), *bytes);
                match follow::serve(replica, &FollowRequest::Entries { from, target, bytes, waits: false })? {
                    FollowReply::Entries { from, entries, proof, .. } => {
                        FollowReply::Entries { from, note: own.filter(|_| !entries.is_empty()), entries, proof }
                    }
                    other => other,
                }
            }
            FollowRequest::Snapshot => FollowReply::Snapshot(None),
            request => follow::serve(replica, request)?,
        })
    }
}

struct Light {
    common: Arc<Common>,
    node: NodeId,
    net: NetHandle,
    place: watch::Sender<Place>,
    passed_on: PassedOn,
    giving: Arc<Mutex<Giving>>,
    inputs: mpsc::Sender<Input>,
}

/// Runs the followers with these keys until the process ends that started them. All listen and know who is a member, and that is
/// said, before a line on standard input lets them look for one another: who is not ready yet would be taken for dead.
pub async fn run(genesis: &Path, keys: &Path, parent: u32) -> anyhow::Result<()> {
    end_with(parent)?;
    allow_open_files();
    let genesis = Genesis::from_bytes(&std::fs::read(genesis)?)?;
    let text = std::fs::read_to_string(keys)?;
    let directory = keys.with_extension("ledger");
    std::fs::create_dir(&directory)?;
    let common = Arc::new(Common::open(&directory, &genesis, text.lines().count())?);
    let peer = |signed: &SignedJoin| {
        let (transport, addresses) = (signed.join.keys.transport, signed.join.peer_addresses.clone());
        (signed.node_id(), Peer { transport, earlier: None, addresses })
    };
    let members: BTreeMap<NodeId, Peer> = genesis.joins.iter().map(peer).collect();
    let nowhere = |(node, peer): (&NodeId, &Peer)| (*node, Peer { addresses: Vec::new(), ..peer.clone() });
    let to_admit: BTreeMap<NodeId, Peer> = members.iter().map(nowhere).collect();
    let mut lights = Vec::new();
    for key in text.lines() {
        let seed: [u8; 32] = data_encoding::HEXLOWER.decode(key.as_bytes())?.as_slice().try_into()?;
        let light = Light::listen(&common, &members, seed).await?;
        light.0.net.set_members(to_admit.clone()).await?;
        lights.push(light);
    }
    println!("{LISTENING}");
    spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await??;
    let mut tasks = JoinSet::new();
    for (light, events, replies) in lights {
        let net = light.net.clone();
        tasks.spawn(light.follow(events, replies));
        net.set_members(members.clone()).await?;
    }
    tasks.join_next().await.context("no followers")??.context("a follower failed")
}

impl Light {
    async fn listen(
        common: &Arc<Common>,
        members: &BTreeMap<NodeId, Peer>,
        transport_seed: [u8; 32],
    ) -> anyhow::Result<(Self, mpsc::Receiver<NetEvent>, mpsc::Receiver<Input>)> {
        let key = SigningKey::from_seed(transport_seed).public();
        let own = members
            .iter()
            .find(|(_, peer)| peer.transport == key)
            .context("the transport key is not in the genesis")?;
        let config = NetConfig {
            federation: common.replica.federation(),
            node: *own.0,
            transport_seed,
            listen: own.1.addresses.clone(),
            extra_addresses: BTreeMap::new(),
            proxy: None,
            relay: None,
        };
        let (net, events) = Net::start(config).await?;
        let (inputs, replies) = mpsc::channel(INPUTS_MAX);
        let (common, place, giving) = (common.clone(), watch::Sender::default(), Arc::default());
        let light = Self { common, node: *own.0, net, place, passed_on: PassedOn::after(None), giving, inputs };
        Ok((light, events, replies))
    }

    async fn follow(
        mut self,
        mut events: mpsc::Receiver<NetEvent>,
        mut replies: mpsc::Receiver<Input>,
    ) -> anyhow::Result<()> {
        let (federation, core, start) =
            (self.common.replica.federation(), self.common.core.clone(), self.common.start.clone());
        let mut follower = Follower::new(federation, core, start, None, Mode::Entries).for_node(self.node);
        let mut tick = tokio::time::interval(TICK);
        loop {
            let input = tokio::select! {
                _ = tick.tick() => Some(Input::Tick),
                reply = replies.recv() => reply,
                event = events.recv() => self.take(event.context("the peer network stopped")?).await,
            };
            let mut next = input;
            while let Some(input) = next.take() {
                for output in follower.step(monotonic(), input) {
                    next = self.carry_out(output)?.or(next);
                }
            }
        }
    }

    async fn take(&mut self, event: NetEvent) -> Option<Input> {
        match event {
            NetEvent::PeerUp(node) => Some(Input::PeerUp(node)),
            NetEvent::PeerDown(node) => Some(Input::PeerDown(node)),
            NetEvent::Gossip { from, bytes, verdict } => match self.common.read(&bytes) {
                Ok(news) => {
                    let is_next = self.passed_on.is_next(&news);
                    verdict.give(if is_next { Verdict::Accept } else { Verdict::Ignore }).await;
                    Some(Input::Gossip { from, news })
                }
                Err(error) => {
                    tracing::warn!(%error, "gossip");
                    verdict.give(Verdict::Reject).await;
                    None
                }
            },
            NetEvent::Request { from, request, reply } => {
                let (common, giving, place) = (self.common.clone(), self.giving.clone(), self.place.subscribe());
                tokio::spawn(async move { reply.send(serve(&common, &giving, place, from, *request).await).await });
                None
            }
            NetEvent::Stream(_) | NetEvent::Garbage { .. } => None,
        }
    }

    fn carry_out(&mut self, output: Output) -> anyhow::Result<Option<Input>> {
        match output {
            Output::Ask { peer, request } => {
                let (net, inputs) = (self.net.clone(), self.inputs.clone());
                tokio::spawn(async move {
                    let input = match net.request(peer, PeerRequest::Follow(request)).await {
                        Ok(PeerReply::Follow(reply)) => Input::Reply { from: peer, reply },
                        _ => Input::Failed { from: peer, at_fault: false },
                    };
                    inputs.send(input).await
                });
            }
            Output::Apply { from, entries } => {
                let frontier = self.common.apply(from, &entries)?;
                self.place.send_modify(|place| place.size = frontier.size());
                return Ok(Some(Input::Applied { frontier, core: self.common.core.clone() }));
            }
            Output::Certified(certificate) => {
                self.common.replica.certified(certificate.clone())?;
                let (before, now) = (self.place.borrow().certified().0, certificate.checkpoint().size.0);
                if now >= before {
                    self.place.send_modify(|place| place.certificate = Some(certificate));
                    self.common.has_come(before, now);
                }
            }
            Output::PassOn { news } if self.passed_on.is_next(&news) => {
                let net = self.net.clone();
                tokio::spawn(async move { net.publish(news.to_bytes()).await });
            }
            Output::PassOn { .. } | Output::FindLacking { .. } => {}
            Output::Refused { peer, why } => {
                ensure!(!why.is_fault(), "{peer:?} misbehaved: {why}");
            }
            Output::Keep(_)
            | Output::KeepBodies(_)
            | Output::TakeOver { .. }
            | Output::Void { .. }
            | Output::Overtaken { .. } => {
                bail!("light followers support neither snapshots nor a change of core")
            }
        }
        Ok(None)
    }
}

async fn serve(
    common: &Common,
    giving: &Mutex<Giving>,
    mut place: watch::Receiver<Place>,
    from: NodeId,
    request: PeerRequest,
) -> PeerReply {
    let PeerRequest::Follow(mut request) = request else { return PeerReply::Refused(RequestRefusal::NotServed) };
    let in_time = Duration::from_millis(ENTRIES_AWAITED_MS);
    // In vain too it is answered.
    drop(tokio::time::timeout(in_time, place.wait_for(|place| place.has_answer(&request))).await);
    let gives = locked(giving).admit(from, &mut request);
    let now = place.borrow().clone();
    let served = now.serve(&common.replica, &request);
    if gives {
        locked(giving).leave(&from);
    }
    served.map_or(PeerReply::Refused(RequestRefusal::Fault), PeerReply::Follow)
}
