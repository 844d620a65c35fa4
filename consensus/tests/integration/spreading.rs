//! How a ledger gets to many that lag together, where each node's line carries a few answers at a time: after a power
//! failure, after a burst, or when a county is connected again.
//! The whole of it, with gossip and a core at work, is `tessera-simnet --sites 1000 --minutes 3 --lines county`.

use std::sync::Arc;

use tessera_consensus::checkpoint::{SignedCheckpoint, cosign};
use tessera_consensus::follow::{self, FollowReply, FollowRequest, Follower, Giving, Input, Mode, News, Output};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{Batch, VERSION};
use tessera_consensus::{Hash, NodeId, UnixMillis};

use crate::world::{World, ledger_engine};

/// Host 0 has the ledger, all others nothing.
const HOSTS: usize = 32;
const ENTRIES: u64 = 700;
const ENTRY_BYTES: usize = 1_500;
/// One way between any two, and how many rounds entries take.
const ROUND_MS: u64 = 50;
const ENTRIES_ROUNDS: u64 = 8;
const ROUNDS_MAX: u64 = 400;

struct Host {
    node: NodeId,
    replica: Arc<Replica>,
    follower: Follower,
    inputs: Vec<Input>,
}

struct Asked {
    from: usize,
    to: usize,
    request: FollowRequest,
    round: u64,
}

/// An answer on its way.
struct Given {
    from: usize,
    to: usize,
    reply: FollowReply,
    takes_place: bool,
    arrives: u64,
}

fn bytes(reply: &FollowReply) -> usize {
    let FollowReply::Entries { entries, .. } = reply else { return 0 };
    entries.iter().map(|entry| entry.bytes()).sum()
}

impl Host {
    /// Everything that has come; returns whom it asks what.
    fn step(&mut self, now: UnixMillis) -> Vec<(NodeId, FollowRequest)> {
        let (mut asks, mut inputs) = (Vec::new(), std::mem::take(&mut self.inputs));
        inputs.push(Input::Tick);
        inputs.reverse();
        while let Some(input) = inputs.pop() {
            for output in self.follower.step(now, input) {
                match output {
                    Output::Ask { peer, request } => asks.push((peer, request)),
                    Output::Apply { from, entries } => {
                        self.replica.apply_entries(from, &entries).expect("proved");
                        let (frontier, core) = (self.replica.frontier(), self.replica.core().expect("core"));
                        inputs.push(Input::Applied { frontier, core });
                    }
                    Output::Certified(certificate) => drop(self.replica.certified(certificate).expect("the same")),
                    Output::PassOn { .. } => {}
                    Output::Void { .. } | Output::Overtaken { .. } => panic!("the epoch goes on"),
                    Output::FindLacking { .. } => {}
                    Output::Keep(_) | Output::KeepBodies(_) | Output::TakeOver { .. } => panic!("it is not far ahead"),
                    Output::Refused { why, .. } => panic!("an honest peer was refused: {why}"),
                }
            }
        }
        asks
    }
}

/// The hosts, and the news that the first one's ledger is certified.
fn hosts(world: &World) -> (Vec<Host>, News) {
    let host = |number: usize| {
        let replica = world.replica(ledger_engine());
        let node = NodeId::new(Hash::blake3(&[&number.to_be_bytes()]));
        let follower = Follower::of(&replica, Mode::Entries).expect("readable").for_node(node);
        Host { node, replica, follower, inputs: Vec::new() }
    };
    let hosts: Vec<Host> = (0..HOSTS).map(host).collect();
    let (server, core) = (&hosts[0].replica, &world.nodes[0]);
    let batch = Batch {
        version: VERSION,
        previous: server.genesis_hash(),
        time: UnixMillis::from_seconds(2),
        proposer: core.id(),
        submissions: (0..ENTRIES).map(|number| world.command(world.member(), number, &[7; ENTRY_BYTES])).collect(),
    };
    server.apply_batch(&batch, Default::default()).expect("applied");
    let checkpoint = server.checkpoint().expect("checkpoint");
    let name = core.join.join.name.parse().expect("a name");
    let signed = SignedCheckpoint::new(checkpoint, vec![cosign(&checkpoint, &name, &core.checkpoint, 3)]);
    let certificate = signed.expect("a note").verify(&server.core().expect("core"), server.federation());
    let certificate = certificate.expect("certified");
    server.certified(certificate.clone()).expect("its own");
    (hosts, certificate.into())
}

#[test]
fn those_that_lag_together_get_most_from_each_other() {
    let world = World::new(&["127.0.0.1:1".into()], UnixMillis::from_seconds(1));
    let (mut hosts, news) = hosts(&world);
    let nodes: Vec<NodeId> = hosts.iter().map(|host| host.node).collect();
    for host in &mut hosts[1..] {
        // All are connected with the first host first.
        host.inputs.extend(nodes.iter().filter(|node| **node != host.node).map(|node| Input::PeerUp(*node)));
        host.inputs.push(Input::Gossip { from: nodes[0], news: news.clone() });
    }
    let (mut asked, mut on_their_way, mut round) = (Vec::<Asked>::new(), Vec::<Given>::new(), 0);
    let (mut giving, mut given) = ([(); HOSTS].map(|()| Giving::default()), [0; HOSTS]);
    while hosts.iter().any(|host| host.replica.size().0 < ENTRIES) {
        round += 1;
        assert!(
            round < ROUNDS_MAX,
            "entries here: {:?}",
            hosts.iter().map(|host| host.replica.size().0).collect::<Vec<_>>()
        );
        for mut question in std::mem::take(&mut asked) {
            let replica = &hosts[question.to].replica;
            let waited_ms = (round - question.round) * ROUND_MS;
            if !follow::has_answer(replica, &question.request) && waited_ms < follow::ENTRIES_AWAITED_MS {
                asked.push(question);
                continue;
            }
            let Asked { from: to, to: from, ref mut request, .. } = question;
            let takes_place = giving[from].admit(nodes[to], request);
            let reply = follow::serve(replica, request).expect("readable");
            let arrives = round + if bytes(&reply) > 0 { ENTRIES_ROUNDS } else { 1 };
            given[from] += bytes(&reply);
            on_their_way.push(Given { from, to, reply, takes_place, arrives });
        }
        for Given { from, to, reply, takes_place, .. } in on_their_way.extract_if(.., |given| given.arrives <= round) {
            if takes_place {
                giving[from].leave(&nodes[to]);
            }
            hosts[to].inputs.push(Input::Reply { from: nodes[from], reply });
        }
        for (from, host) in hosts.iter_mut().enumerate().skip(1) {
            for (peer, request) in host.step(UnixMillis(1_000_000 + round * ROUND_MS)) {
                let to = nodes.iter().position(|node| *node == peer).expect("one of them");
                asked.push(Asked { from, to, request, round });
            }
        }
    }
    let (first, all) = (given[0], given.iter().sum::<usize>());
    eprintln!("{round} rounds; the first host gave {first} of {all} bytes");
    assert!(first * 3 < all, "the first host gave {first} of {all} bytes");
}
