//! A regulator as the only witness, over real libp2p: what it signs is on the note, and each lie is left out and named.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tessera_base::locked;
use tessera_consensus::Hash;
use tessera_consensus::checkpoint::{Checkpoint, SignedCheckpoint, cosign};
use tessera_consensus::witness::WitnessRefusal;
use tessera_federation::net::{Net, NetConfig, NetEvent, Peer, PeerReply, PeerRequest};
use tokio::sync::mpsc;

use super::following::INPUTS_MAX;
use crate::testing::{A, B, C, NAMES, REGULATOR, World};

/// Long enough for a busy machine; a test that waits so long has failed.
const PATIENCE: Duration = Duration::from_secs(60);

type Answer = fn(&World, &SignedCheckpoint) -> PeerReply;

/// What a node signs, whatever it should.
fn signed_by(world: &World, who: usize, checkpoint: &Checkpoint) -> PeerReply {
    let name = NAMES[who].parse().expect("a name");
    PeerReply::Witness(Ok(cosign(checkpoint, &name, &world.members[who].secrets.checkpoint, 5)))
}

fn with_other_root(checkpoint: &Checkpoint) -> Checkpoint {
    Checkpoint { root: Hash::sha256(&[b"another history"]), ..*checkpoint }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_false_witness_is_left_out_and_named() {
    let port = tessera_base::ports::reserve().expect("a port").port();
    let listening = format!("/ip4/127.0.0.1/tcp/{port}");
    let world = Arc::new(World::found_listening(A, std::slice::from_ref(&listening)).await);
    let (asking, witness) = (world.members[A].clone(), world.members[REGULATOR].clone());
    let (inputs, _ignored) = mpsc::channel(INPUTS_MAX);
    tokio::spawn(super::peers::start(&asking, inputs).await.expect("the network starts"));
    let config = NetConfig {
        federation: witness.replica.federation(),
        node: witness.node,
        transport_seed: witness.secrets.transport.seed(),
        listen: Vec::new(),
        extra_addresses: Default::default(),
        proxy: None,
        relay: None,
    };
    let (net, mut events) = Net::start(config).await.expect("loopback is there");
    let peer = Peer { transport: asking.secrets.transport.public(), earlier: None, addresses: vec![listening] };
    net.set_members([(asking.node, peer)].into()).await.expect("the network runs");
    let begun = Instant::now();
    while asking.peers().expect("started").connected().is_empty() {
        assert!(begun.elapsed() < PATIENCE, "the witness does not connect");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    let honest: Answer = |world, signed| {
        PeerReply::Witness(world.members[REGULATOR].cosign_as_witness(signed).expect("a readable ledger"))
    };
    let current = Arc::new(Mutex::new(honest));
    let (answer, knows) = (current.clone(), world.clone());
    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            if let NetEvent::Request { request, reply, .. } = event
                && let PeerRequest::Witness(signed) = *request
            {
                let answer = *locked(&answer);
                reply.send(answer(&knows, &signed)).await;
            }
        }
    });

    let note = asking.certified_note().expect("certified");
    let done = asking.clone().gather_witnesses(note.clone()).await.expect("gathered");
    assert_eq!((done.witnesses, done.asked, done.without.len()), (1, 1, 0), "{done:?}");
    assert!(done.note.contains("\u{2014} regulator "), "{}", done.note);
    assert!(asking.accusations().is_empty());

    let lies: [(&str, Option<&str>, Answer); 5] = [
        ("the signature is invalid", Some("the signature is invalid"), |world, signed| {
            signed_by(world, REGULATOR, &with_other_root(signed.checkpoint()))
        }),
        ("a key that is not its own", Some("a key that is not its own"), |world, signed| {
            signed_by(world, B, signed.checkpoint())
        }),
        ("does not match the request", Some("does not match the request"), |_, _| PeerReply::Submitted(Vec::new())),
        ("its ledger differs", None, |_, _| PeerReply::Witness(Err(WitnessRefusal::OtherHistory))),
        ("its keys have changed", None, |_, _| PeerReply::Witness(Err(WitnessRefusal::OtherKeys))),
    ];
    for (why, suspicion, lie) in lies {
        *locked(&current) = lie;
        asking.network.clear_faults();
        let done = asking.clone().gather_witnesses(note.clone()).await.expect("gathered");
        assert_eq!((done.witnesses, &done.note), (0, &note), "{why}");
        assert!(done.without[0].name == NAMES[REGULATOR] && done.without[0].why.contains(why), "{why}: {done:?}");
        let said = asking.accusations();
        match suspicion {
            Some(what) => assert!(said[0].starts_with(NAMES[REGULATOR]) && said[0].contains(what), "{said:?}"),
            None => assert!(said.is_empty(), "{said:?}"),
        }
    }
}

#[tokio::test]
async fn a_witness_that_is_shown_another_history_says_who_signed_it() {
    let world = World::found().await;
    let witness = &world.members[REGULATOR];
    let honest = world.signed(witness, &[A, B, C]);
    assert!(matches!(witness.cosign_as_witness(&honest), Some(Ok(_))));
    assert!(witness.accusations().is_empty());

    let other = with_other_root(honest.checkpoint());
    let signatures = [A, B, C].map(|who| {
        let name = NAMES[who].parse().expect("a name");
        cosign(&other, &name, &world.members[who].secrets.checkpoint, tessera_base::time::now_ms() / 1000)
    });
    let other = SignedCheckpoint::new(other, signatures.to_vec()).expect("a note");
    assert_eq!(witness.cosign_as_witness(&other), Some(Err(WitnessRefusal::OtherHistory)));
    let said = witness.accusations();
    assert!(said[0].contains("diverges from the local one"), "{said:?}");
    let shown = [witness.divergence_warnings(), witness.peer_fault_warnings().expect("readable")].concat();
    assert_eq!(shown, said, "the status shows them");
    for name in &NAMES[..REGULATOR] {
        assert!(
            said.iter().any(|one| one.starts_with(name) && one.contains("signed two conflicting ledger histories")),
            "{said:?}"
        );
    }
}
