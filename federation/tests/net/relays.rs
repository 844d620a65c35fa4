//! Members that nobody can dial, and the relays between them: real sockets on loopback, on which some do not listen.

use std::sync::Arc;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use libp2p::StreamProtocol;
use tessera_consensus::NodeId;
use tessera_federation::net::{
    DIALLED_PEERS_MAX, NEIGHBOURS, NetError, NetHandle, PeerReply, PeerRequest, RelayBudget, Reservation, fetch_through,
};
use tessera_federation::retrieve::{Failure, Identity};

use super::node::{Door, Host, Node, PATIENCE, Sink, fetch_of};
use super::world::Study;
use super::{MIB, answering, checkpoint_request, rude};

const RELAY: StreamProtocol = StreamProtocol::new("/tessera/relay/1");
const ROOMY: RelayBudget = RelayBudget { circuits_max: 64, circuit_bytes_max: 1 << 30, bytes_per_second: 1 << 30 };

/// Looks again until it is so; a test that waits so long has failed.
async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let looking = async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, looking).await.unwrap_or_else(|_| panic!("waited in vain for {what}"));
}

async fn all_admitted(nodes: &[&Node]) {
    for node in nodes {
        let others: Vec<&Node> = nodes.iter().copied().filter(|other| other.me.node != node.me.node).collect();
        node.admit(&others).await;
    }
}

/// Names relays to a node, and waits until it has places at as many as it wants.
async fn waits_at(node: &Node, relays: &[&Node]) {
    node.net.set_relays(relays.iter().map(|relay| relay.me.node).collect()).await.expect("the network runs");
    until("reservations", async || held(&node.net).len() == relays.len().min(2)).await;
}

fn held(net: &NetHandle) -> Vec<NodeId> {
    let held = net.reservations().into_iter().filter(|(_, reservation)| *reservation == Reservation::Held);
    held.map(|(relay, _)| relay).collect()
}

async fn answers(net: &NetHandle, other: NodeId) -> bool {
    matches!(net.request(other, checkpoint_request()).await, Ok(PeerReply::Follow(_)))
}

/// Serves retrievals for as long as the test runs.
fn serving(node: Node, host: &Arc<Host>) {
    let server = host.server(&node.me);
    let mut streams = answering(node);
    tokio::spawn(async move {
        while let Some(stream) = streams.recv().await {
            let server = server.clone();
            tokio::spawn(async move { server.serve(stream).await.expect("a free place") });
        }
    });
}

/// Two hospitals that nobody can dial; `north` holds a study and waits at relays, `south` asks for it.
struct Case {
    south: Node,
    holder: Identity,
    host: Arc<Host>,
    sizes: Vec<usize>,
}

impl Case {
    async fn new(relays: &[&Node], sizes: &[usize]) -> Self {
        let north = Node::start("north", 1, Door::OnlyOut).await;
        let south = Node::start("south", 2, Door::OnlyOut).await;
        all_admitted(&[&[&north, &south], relays].concat()).await;
        waits_at(&north, relays).await;
        let (holder, host) = (north.me.clone(), Host::new(Study::new(sizes), &south.me));
        serving(north, &host);
        let case = Self { south, holder, host, sizes: sizes.to_vec() };
        until("what north announced", async || answers(&case.south.net, case.holder.node).await).await;
        case
    }

    /// What was reused of the bytes that came before.
    async fn fetches(&self) -> u64 {
        let sink = Arc::new(Sink::default());
        let next = || fetch_of(&self.south.me, &self.holder, &self.sizes, &sink);
        let summary = fetch_through(&self.south.net, 20, next).await.expect("allowed");
        assert_eq!(*sink.kept.lock().expect("no panic"), self.host.study.objects);
        summary.reused_bytes
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_examination_crosses_a_relay_and_when_that_is_gone_another() {
    let mut relays = Vec::new();
    for seed in 10..13 {
        relays.push(Node::relay(&format!("relay-{seed}"), seed, ROOMY).await);
    }
    let case = Case::new(&relays.iter().collect::<Vec<_>>(), &[10, 3 * MIB + 7, 100_000]).await;
    assert_eq!(case.fetches().await, 0);
    let carries = |relay: &Node| relay.net.relay_load().expect("it is a relay").1 > 0;
    assert_eq!(relays.iter().filter(|relay| carries(relay)).count(), 1, "one of them carries it");
    // Both at which north waits, one after the other; the third takes their place.
    for _ in 0..2 {
        let carrying = relays.iter().position(carries).expect("one carries");
        drop(relays.remove(carrying));
        until("another relay", async || answers(&case.south.net, case.holder.node).await).await;
        assert_eq!(case.fetches().await, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_budget_that_is_used_up_is_named_and_a_transfer_goes_on_over_the_next_circuit() {
    let budget = RelayBudget { circuits_max: 1, circuit_bytes_max: 12 * MIB as u64, ..ROOMY };
    let relay = Node::relay("relay", 10, budget).await;
    let case = Case::new(&[&relay], &[40 * MIB]).await;
    assert!(case.fetches().await > 0, "it went on where it stopped");

    let east = Node::start("east", 3, Door::OnlyOut).await;
    east.admit(&[&relay]).await;
    let (node, peer) = case.south.peer();
    let members = [(node, peer), relay.peer(), (case.holder.node, holder_peer())];
    east.net.set_members(members.into()).await.expect("the network runs");
    relay
        .net
        .set_members([case.south.peer(), east.peer(), (case.holder.node, holder_peer())].into())
        .await
        .expect("runs");
    // Until it has heard where north waits, it knows of no way at all.
    let mut said = String::new();
    until("the relay's answer", async || {
        match east.net.request(case.holder.node, checkpoint_request()).await {
            Err(error @ NetError::Unreachable(_)) => said = error.to_string(),
            other => assert!(matches!(other, Err(NetError::NotConnected(_))), "{other:?}"),
        }
        !said.is_empty()
    })
    .await;
    let relay = relay.me.node.short();
    assert_eq!(said, format!("the peer cannot be reached: via relay {relay}: the relay has reached its circuit limit"));
}

fn holder_peer() -> tessera_federation::net::Peer {
    let transport = tessera_consensus::keys::SigningKey::from_seed([101; 32]).public();
    tessera_federation::net::Peer { transport, earlier: None, addresses: Vec::new() }
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_get_no_circuit_and_who_is_no_member_any_more_loses_those_it_has() {
    let relay = Node::relay("relay", 10, ROOMY).await;
    let case = Case::new(&[&relay], &[10]).await;
    let stranger = Node::start("stranger", 9, Door::OnlyOut).await;
    let (mut control, peer) = rude::connect(&stranger, &relay).await;
    let opened = tokio::time::timeout(PATIENCE, control.open_stream(peer, RELAY)).await.expect("in time");
    assert!(opened.is_err(), "a relay listens to members only");
    assert_eq!(relay.net.relay_load(), Some((1, 1)));
    relay.net.set_members([(case.holder.node, holder_peer())].into()).await.expect("the network runs");
    until("the circuit's end", async || relay.net.relay_load() == Some((1, 0))).await;
    until("both to know", async || !case.south.net.connected().contains(&case.holder.node)).await;
    assert!(!answers(&case.south.net, case.holder.node).await);
    let sink = Arc::new(Sink::default());
    let fetched = fetch_through(&case.south.net, 1, || fetch_of(&case.south.me, &case.holder, &[10], &sink)).await;
    assert!(matches!(fetched, Err(Failure::Unreachable(_))), "{fetched:?}");
    assert_eq!(relay.net.relay_load(), Some((1, 0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn garbage_ends_its_own_stream_and_nothing_else() {
    const ANNOUNCED: StreamProtocol = StreamProtocol::new("/tessera/relays/1");
    let relay = Node::relay("relay", 10, ROOMY).await;
    let case = Case::new(&[&relay], &[10]).await;
    let rude = Node::start("rude", 7, Door::OnlyOut).await;
    relay
        .net
        .set_members([case.south.peer(), rude.peer(), (case.holder.node, holder_peer())].into())
        .await
        .expect("runs");
    let (mut control, peer) = rude::connect(&rude, &relay).await;
    let nobody = [&[2][..], &[0xff; 38]].concat();
    let garbage: [(StreamProtocol, &[u8]); 7] = [
        (RELAY, &[]),
        (RELAY, &[77]),
        (RELAY, &[2, 1, 2, 3]),
        (RELAY, &nobody),
        (ANNOUNCED, &[0xff; 2]),
        (ANNOUNCED, &[0, 3, 1, 2, 3]),
        (ANNOUNCED, &[0, 0]),
    ];
    for (protocol, bytes) in garbage {
        let mut stream = control.open_stream(peer, protocol.clone()).await.expect("opened");
        let mut greeting = [0];
        stream.read_exact(&mut greeting).await.expect("greeted");
        stream.write_all(bytes).await.expect("written");
        stream.close().await.expect("closed");
        let mut said = Vec::new();
        let ended = tokio::time::timeout(PATIENCE, stream.read_to_end(&mut said)).await.expect("in time");
        assert!(ended.is_err() || protocol == ANNOUNCED || said.is_empty(), "{bytes:?} was answered: {said:?}");
    }
    assert_eq!(case.fetches().await, 0, "the relay goes on");
}

#[tokio::test(flavor = "multi_thread")]
async fn among_many_a_node_that_nobody_can_dial_keeps_few_and_dials_back_who_calls_it() {
    let relay = Node::relay("relay", 150, ROOMY).await;
    let hidden = Node::start("hidden", 151, Door::OnlyOut).await;
    let mut others = Vec::new();
    for seed in 1..=DIALLED_PEERS_MAX as u8 + 1 {
        others.push(Node::start(&format!("other-{seed}"), seed, Door::Open).await);
    }
    hidden.net.set_relays(vec![relay.me.node]).await.expect("the network runs");
    let all: Vec<&Node> = others.iter().chain([&relay, &hidden]).collect();
    all_admitted(&all).await;
    until("a reservation", async || held(&hidden.net) == [relay.me.node]).await;
    until("its neighbours", async || hidden.net.connected().len() >= NEIGHBOURS).await;
    // Others may choose it, which they can't: nobody dials it.
    assert_eq!(hidden.net.connected().len(), NEIGHBOURS);
    let neighbours = hidden.net.connected();
    let (hidden_id, net) = (hidden.me.node, hidden.net.clone());
    let _streams = answering(hidden);
    let asker = others.iter().find(|other| !neighbours.contains(&other.me.node)).expect("more than neighbours");
    until("an answer", async || answers(&asker.net, hidden_id).await).await;
    until("a direct connection in the relay's place", async || relay.net.relay_load() == Some((1, 0))).await;
    assert!(net.connected().contains(&asker.me.node) && answers(&asker.net, hidden_id).await);
    let refused = asker.net.request(hidden_id, PeerRequest::Submit(Vec::new())).await;
    assert!(matches!(refused, Ok(PeerReply::Refused(_))), "{refused:?}");
}
