//! `tessera bench ledger`: commands that the core commits and certifies a second, beside an etcd of the same size.
//!
//! Three core hospitals run as they are delivered, and take signed registrations of members that only exist for this: over the
//! core's own network, at the hospital that leads. etcd gets records of the same size. Each client writes the next one when the
//! last is answered; *committed* is Raft's word, as etcd's, *certified* is when a quorum of the core has signed the state that
//! the record led to. *Through hospitals* the clients of one connection write as people at one hospital do: its node hands in
//! together what has gathered while it waited. All clusters run all the time, and take turns.
//!
//! Not the same work: every one of our records is signed, checked by each core node, hashed into the Merkle log and applied to a
//! state with a digest. Over mutual TLS, as ours always is, etcd runs beside the one that is as installed.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use clap::ValueEnum;
use futures::future::try_join_all;
use tessera_api::{self as api, client};
use tessera_base::home::Home;
use tessera_consensus::grpc::Call;
use tessera_consensus::grpc::client::GrpcTransport;
use tessera_consensus::grpc::tls::{Allowed, Identity, Peer};
use tessera_consensus::kernel::Outcome;
use tessera_consensus::keys::{KeyAlgorithm, PublicKey, SigningKey};
use tessera_consensus::raft::cluster::receipts_from_bytes;
use tessera_consensus::raft::intake::SubmitResult;
use tessera_consensus::raft::network::Method;
use tessera_consensus::raft::types::{CoreNode, RaftId};
use tessera_consensus::raft::wire::to_bytes;
use tessera_consensus::wire::v1::{
    CommandBody, Genesis, JoinCommand, NodeKeys, Role, SignedJoin, SiteDeclaration, Submission, VERSION, sealed_name,
};
use tessera_consensus::{FederationId, Incarnation, Lane, Sequence, Stream};
use tessera_federation::wire::v1::{STUDY, StudyPublic, Tag, TagAlgorithm};
use tessera_federation::wire::{Format, v1 as domain};
use tokio::sync::{mpsc, oneshot, watch};

use super::etcd::{Etcd, Lines};
use super::spread::Spread;
use super::{machine, scratch};
use crate::demo::federation::Federation;

/// A record without its name: with tag, hashes and signature one of ours has some 400 bytes.
pub const RECORD_BYTES: usize = 384;
const SEALED_BYTES: usize = 180;
/// Commands that an outbox hands in together, in the last table.
const TOGETHER: usize = 16;
const CALL_MAX: Duration = Duration::from_secs(30);
/// That share a connection, which carries 64 calls at a time.
pub const CLIENTS_A_LINE: usize = 32;
/// Before each pass, for what the one before has left to be done in the background.
const REST: Duration = Duration::from_secs(2);
/// Before each measurement the same goes on for so long.
const WARM_UP: Duration = Duration::from_millis(500);
/// Records that are made before the measurement begins, for each second of it and all clients together. In a federation
/// hospitals sign them, on machines of their own.
const MADE_A_SECOND: f64 = 16_000.0;

/// One client of either.
#[tonic::async_trait]
pub trait Writer: Send {
    /// Writes the next record or records, and says how many, once they are answered.
    async fn write(&mut self) -> anyhow::Result<u64>;
}

type Writers = Vec<Box<dyn Writer>>;

/// Who writes where, and what is waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Pass {
    /// etcd without TLS
    Etcd,
    /// etcd with mutual TLS
    EtcdTls,
    /// Tessera, until the record is committed
    Committed,
    /// Tessera, with records batched as a hospital's node submits them
    Hospitals,
    /// Tessera, until the record is certified
    Certified,
    /// Tessera, 16 records per request
    Batches,
}

impl Pass {
    const fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd, no TLS",
            Self::EtcdTls => "etcd, mutual TLS",
            Self::Committed => "tessera, committed",
            Self::Hospitals => "tessera, through hospitals",
            Self::Certified => "tessera, certified",
            Self::Batches => "tessera, batches of 16",
        }
    }
}

/// Records a second, and the answer times in milliseconds that half and 99 of 100 do not exceed.
struct Measured {
    rate: f64,
    half_ms: f64,
    most_ms: f64,
    /// What the whole machine worked for one record.
    processor_us: f64,
}

async fn measure(writers: Writers, time: Duration) -> anyhow::Result<Measured> {
    tokio::time::sleep(REST).await;
    let begun = Instant::now() + WARM_UP;
    let work = writers.into_iter().map(|mut writer| {
        tokio::spawn(async move {
            let (mut count, mut times) = (0, Vec::new());
            while begun.elapsed() < time {
                let asked = Instant::now();
                let written = writer.write().await?;
                if asked >= begun {
                    count += written;
                    times.push(asked.elapsed().as_secs_f64() * 1e3);
                }
            }
            anyhow::Ok((count, times))
        })
    });
    let work = try_join_all(work);
    tokio::time::sleep_until(begun.into()).await;
    let worked = machine::worked();
    let done = work.await?.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let (took, worked) = (begun.elapsed().as_secs_f64(), machine::worked().saturating_sub(worked));
    let (mut count, mut all) = (0, Vec::new());
    for (written, times) in done {
        count += written;
        all.extend(times);
    }
    ensure!(!all.is_empty(), "no write completed in {time:?}");
    all.sort_by(f64::total_cmp);
    let (half_ms, most_ms) = (all[all.len() / 2], all[all.len() * 99 / 100]);
    Ok(Measured {
        rate: count as f64 / took,
        half_ms,
        most_ms,
        processor_us: worked.as_secs_f64() * 1e6 / count as f64,
    })
}

/// A member that exists for its signature only.
pub(super) struct Origin {
    command: SigningKey,
    join: SignedJoin,
}

impl Origin {
    pub fn new(number: usize) -> Self {
        Self::of(number, &SigningKey::from_seed(rand::random()), Vec::new())
    }

    /// One that others reach, with this transport key.
    pub fn of(number: usize, transport: &SigningKey, peer_addresses: Vec<String>) -> Self {
        let key = || SigningKey::from_seed(rand::random());
        let (command, checkpoint) = (key(), key());
        let site = format!("writer-{number}");
        let join = JoinCommand {
            version: VERSION,
            name: site.clone(),
            role: Role::Member,
            sites: vec![SiteDeclaration { id: site.parse().expect("a site"), legal_name: site }],
            keys: NodeKeys {
                command: command.public(),
                checkpoint: checkpoint.public(),
                transport: transport.public(),
                sealing: PublicKey::from_parts(KeyAlgorithm::X25519, rand::random()),
            },
            peer_addresses,
            core_address: None,
            nonce: rand::random(),
        };
        Self { join: join.sign(&command, &checkpoint, transport), command }
    }

    /// As a founder takes it in.
    pub fn ticket(&self, root: &Path, number: usize) -> anyhow::Result<PathBuf> {
        let path = root.join(format!("writer-{number}.ticket"));
        std::fs::write(&path, self.join.to_bytes())?;
        Ok(path)
    }

    /// A registration as it is handed in: of a made-up patient, with a body of the usual size.
    pub fn registration(&self, federation: FederationId, incarnation: u32, sequence: u64) -> Submission {
        let tag = Tag::from_parts(TagAlgorithm::KeyedBlake3, rand::random());
        let public = StudyPublic { version: domain::VERSION, tag, presence: None, supersedes: None }.to_bytes();
        let body = rand::random::<[u8; SEALED_BYTES]>().to_vec();
        let stream = Stream { node: self.join.node_id(), incarnation: Incarnation(incarnation), lane: Lane::Bulk };
        let (sequence, sealed) = (Sequence(sequence), Some(sealed_name(&body)));
        let command = CommandBody { version: VERSION, kind: STUDY, stream, sequence, public, sealed };
        Submission { command: command.sign(federation, &self.command), sealed: Some(body) }
    }
}

/// The way to the core nodes, in the name of one of them.
pub(super) struct Line {
    transport: GrpcTransport,
    /// In the order of the federation's members.
    cores: Vec<CoreNode>,
    pub federation: FederationId,
}

impl Line {
    pub fn new(federation: &Federation) -> anyhow::Result<Self> {
        let home = Home::new(&federation.members[0].dir);
        let genesis = Genesis::from_bytes(&std::fs::read(home.genesis())?)?;
        let own = home.load_secrets()?;
        let peers = genesis
            .core()
            .zip(1..)
            .map(|(core, seat)| (core.join.keys.transport, Peer { node: core.node_id(), seat: Some(RaftId(seat)) }));
        let transport = GrpcTransport::new(Identity::new(&own.transport)?, Allowed::new(peers));
        let mut cores = Vec::new();
        for member in federation.members.iter().filter(|member| member.role == "core") {
            let core = genesis
                .core()
                .find(|core| core.join.name == member.name)
                .context("a core node is missing from the genesis")?;
            let address = core.join.core_address.clone().unwrap_or_default();
            cores.push(CoreNode { node: core.node_id(), name: core.join.name.clone(), address });
        }
        Ok(Self { transport, cores, federation: genesis.federation_id() })
    }

    pub async fn submit(&self, core: usize, submissions: &[Submission]) -> anyhow::Result<Vec<SubmitResult>> {
        let call = Call::Raft(Method::Submit);
        let bytes = to_bytes(&submissions.to_vec());
        Ok(receipts_from_bytes(&self.transport.request(&self.cores[core], call, bytes, CALL_MAX).await?)?)
    }
}

struct Registrar {
    line: Arc<Line>,
    leader: usize,
    origin: Arc<Origin>,
    incarnation: u32,
    /// Of the next record that is not made yet.
    next: u64,
    made: VecDeque<Submission>,
    together: usize,
    /// Entries that are certified, where it waits for that.
    certified: Option<watch::Receiver<u64>>,
}

impl Registrar {
    fn next_record(&mut self) -> Submission {
        self.made.pop_front().unwrap_or_else(|| self.make())
    }

    fn make(&mut self) -> Submission {
        self.next += 1;
        self.origin.registration(self.line.federation, self.incarnation, self.next - 1)
    }
}

#[tonic::async_trait]
impl Writer for Registrar {
    async fn write(&mut self) -> anyhow::Result<u64> {
        let submissions: Vec<Submission> = (0..self.together).map(|_| self.next_record()).collect();
        let mut last = 0;
        for receipt in self.line.submit(self.leader, &submissions).await? {
            let receipt = receipt?;
            ensure!(receipt.outcome == Outcome::Applied, "a registration was not applied: {:?}", receipt.outcome);
            last = receipt.index.0;
        }
        if let Some(certified) = &mut self.certified {
            certified.wait_for(|size| *size > last).await?;
        }
        Ok(self.together as u64)
    }
}

/// Somebody at a hospital, whose node says when the record is taken.
struct Person(mpsc::Sender<oneshot::Sender<()>>);

#[tonic::async_trait]
impl Writer for Person {
    async fn write(&mut self) -> anyhow::Result<u64> {
        let (taken, is_taken) = oneshot::channel();
        self.0.send(taken).await?;
        is_taken.await.context("a hospital's node failed to submit a record")?;
        Ok(1)
    }
}

/// Hands in what people at one hospital write, for as long as there are any.
async fn hand_in(mut registrar: Registrar, mut people: mpsc::Receiver<oneshot::Sender<()>>) {
    let mut waiting = Vec::new();
    while people.recv_many(&mut waiting, CLIENTS_A_LINE).await > 0 {
        registrar.together = waiting.len();
        if let Err(error) = registrar.write().await {
            return tracing::error!(error = format!("{error:#}"), "failed to submit records");
        }
        // Who is gone does not wait.
        waiting.drain(..).for_each(|taken| taken.send(()).unwrap_or_default());
    }
}

/// Tells how much is certified, as soon as the node knows.
fn watch_certified(socket: PathBuf) -> watch::Receiver<u64> {
    let (sender, receiver) = watch::channel(0);
    tokio::spawn(async move {
        let mut known = 0_u64;
        while let Ok(size) = client::call(&socket, api::ledger::await_certified(known), |_| {}).await {
            known = size;
            if sender.send(size).is_err() {
                return;
            }
        }
    });
    receiver
}

/// Ours, as `Registrar`s over the same origins again and again.
struct Ours {
    lines: Vec<Arc<Line>>,
    leader: usize,
    origins: Vec<Arc<Origin>>,
    certified: watch::Receiver<u64>,
    incarnation: u32,
}

impl Ours {
    async fn start(root: &Path, clients: usize) -> anyhow::Result<(Federation, Self)> {
        let origins: Vec<Arc<Origin>> = (0..clients).map(|number| Arc::new(Origin::new(number))).collect();
        let tickets = origins.iter().enumerate().map(|(number, origin)| origin.ticket(root, number));
        let mut federation = Federation::plan(root, None)?.of_the_core();
        federation.found(root, &tickets.collect::<anyhow::Result<Vec<_>>>()?).await?;
        let leads = federation.status(0).await?.leader.context("the core has no leader")?;
        let leader = federation
            .members
            .iter()
            .position(|member| member.name == leads)
            .context("the leader is not a known core node")?;
        let line = |_| Ok(Arc::new(Line::new(&federation)?));
        let lines = (0..clients.div_ceil(CLIENTS_A_LINE)).map(line).collect::<anyhow::Result<_>>()?;
        let certified = watch_certified(Home::new(&federation.members[leader].dir).socket());
        Ok((federation, Self { lines, leader, origins, certified, incarnation: 0 }))
    }

    /// In a new incarnation, so that numbers begin anew.
    fn writers(&mut self, count: usize, together: usize, until_certified: bool, time: Duration) -> Writers {
        self.incarnation += 1;
        let certified = || until_certified.then(|| self.certified.clone());
        let writer = |number| -> Box<dyn Writer> {
            let line = &self.lines[number / CLIENTS_A_LINE];
            Box::new(Registrar { together, certified: certified(), ..self.registrar(number, count, line, time) })
        };
        (0..count).map(writer).collect()
    }

    /// So many people, as many at each hospital as share a connection.
    fn people(&mut self, count: usize, time: Duration) -> Writers {
        self.incarnation += 1;
        let hospitals = count.div_ceil(CLIENTS_A_LINE);
        let hospital = |(number, line)| {
            let (people, waiting) = mpsc::channel(CLIENTS_A_LINE);
            tokio::spawn(hand_in(self.registrar(number, hospitals, line, time), waiting));
            people
        };
        let hospitals: Vec<_> = self.lines.iter().take(hospitals).enumerate().map(hospital).collect();
        (0..count)
            .map(|number| Box::new(Person(hospitals[number / CLIENTS_A_LINE].clone())) as Box<dyn Writer>)
            .collect()
    }

    /// One of `count`. What it is going to write in that time is made.
    fn registrar(&self, number: usize, count: usize, line: &Arc<Line>, time: Duration) -> Registrar {
        let mut registrar = Registrar {
            line: line.clone(),
            leader: self.leader,
            // By turns: what one origin may write in a day has a limit.
            origin: self.origins[(number + self.incarnation as usize) % self.origins.len()].clone(),
            incarnation: self.incarnation,
            next: 0,
            made: VecDeque::new(),
            together: 1,
            certified: None,
        };
        let made = ((time + WARM_UP).as_secs_f64() * MADE_A_SECOND) as usize / count;
        registrar.made = (0..made).map(|_| registrar.make()).collect();
        registrar
    }
}

fn made(root: &Path, name: &str) -> anyhow::Result<PathBuf> {
    let path = root.join(name);
    std::fs::create_dir(&path)?;
    Ok(path)
}

/// `only`: all passes, where it names none.
pub async fn run(clients: &[usize], seconds: u32, rounds: u32, only: &[Pass]) -> anyhow::Result<()> {
    ensure!(rounds > 0 && seconds > 0, "--rounds and --seconds must be at least 1");
    let Some(most) = clients.iter().max().filter(|most| (1..=1_000).contains(*most)) else {
        bail!("--clients must be between 1 and 1000");
    };
    let (root, time) = (scratch()?, Duration::from_secs(seconds.into()));
    let connections = most.div_ceil(CLIENTS_A_LINE);
    let bare = Etcd::start(&made(root.path(), "etcd-bare")?, Lines::Bare, connections).await?;
    let protected = Etcd::start(&made(root.path(), "etcd-tls")?, Lines::MutualTls, connections).await?;
    let (mut federation, mut ours) = Ours::start(root.path(), *most).await?;
    println!("records of about 400 bytes; median of {rounds} rounds of {seconds} s (lowest to highest)\n");
    for count in clients {
        let mut measured = BTreeMap::<Pass, Vec<Measured>>::new();
        let passes = Pass::value_variants().iter().filter(|pass| only.is_empty() || only.contains(pass));
        for pass in (0..rounds).flat_map(|_| passes.clone()) {
            let writers = match pass {
                Pass::Etcd => bare.writers(*count),
                Pass::EtcdTls => protected.writers(*count),
                Pass::Committed => ours.writers(*count, 1, false, time),
                Pass::Hospitals => ours.people(*count, time),
                Pass::Certified => ours.writers(*count, 1, true, time),
                Pass::Batches => ours.writers(*count, TOGETHER, false, time),
            };
            measured.entry(*pass).or_default().push(measure(writers, time).await?);
        }
        println!("{count} clients");
        print(&measured);
    }
    federation.stop().await;
    Ok(())
}

/// Ratios are taken within each round.
fn print(measured: &BTreeMap<Pass, Vec<Measured>>) {
    for (pass, rounds) in measured {
        let of = |figure: fn(&Measured) -> f64| Spread::of(&rounds.iter().map(figure).collect::<Vec<_>>());
        print!("  {:<26} {:>8.0} /s", pass.name(), of(|round| round.rate));
        for (peer, name) in [(Pass::Etcd, "etcd without TLS"), (Pass::EtcdTls, "etcd over TLS")] {
            let Some(theirs) = measured.get(&peer) else { continue };
            let times: Vec<f64> = rounds.iter().zip(theirs).map(|(ours, theirs)| ours.rate / theirs.rate).collect();
            print!("   {:>5.2} times {name}", Spread::of(&times));
        }
        println!(
            "   p50 {:.2} ms, p99 {:.1} ms   {:.0} µs CPU per record",
            of(|round| round.half_ms).median,
            of(|round| round.most_ms).median,
            of(|round| round.processor_us).median
        );
    }
}
