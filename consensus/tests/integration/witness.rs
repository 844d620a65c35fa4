//! Witnesses: what one signs and what not, that no honest one can be convicted by it, and which signatures count.
//!
//! One replica stands for the core's and the member's ledger. Asking over a network is tried in `tests/tests/system/witnesses.rs`.

use std::sync::Arc;

use crate::world::following::{certify, sign};
use crate::world::{NOTE, Node, World, ledger_engine, node};
use tessera_consensus::checkpoint::{Checkpoint, Cosignature, SignedCheckpoint, cosign};
use tessera_consensus::evidence::{Breach, Evidence};
use tessera_consensus::kernel::convictions::convictions;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::rotation::NextKeys;
use tessera_consensus::kernel::{self, KIND_EVIDENCE, KIND_KEYS, KIND_MEMBERSHIP, Outcome, Rejection};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{Batch, CommandBody, Kind, Role, Submission, VERSION};
use tessera_consensus::witness::{self, WitnessFault, WitnessRefusal};
use tessera_consensus::{Epoch, FederationId, Hash, Incarnation, Lane, LedgerSize, Stream, UnixMillis};

const CORE: usize = 0;
const MEMBER: usize = 1;

/// A core node and a member, with the same ledger.
struct Scene {
    world: World,
    replica: Arc<Replica>,
}

impl Scene {
    fn new() -> Self {
        let world = World::new(&["core-1:1".into()], UnixMillis(1_000_000));
        let replica = world.replica(ledger_engine());
        Self { world, replica }
    }

    fn write(&self, by: &Node, kind: Kind, public: Vec<u8>) -> Outcome {
        let stream = Stream { node: by.id(), incarnation: Incarnation(0), lane: Lane::Urgent };
        let sequence = kernel::next_sequence(self.replica.view(), &stream).expect("state");
        let body = CommandBody { version: VERSION, kind, stream, sequence, public, sealed: None };
        let command = body.sign(self.replica.federation(), &by.command);
        let batch = Batch {
            version: VERSION,
            previous: self.replica.genesis_hash(),
            time: UnixMillis(2_000_000 + self.replica.size().0),
            proposer: self.world.nodes[CORE].id(),
            submissions: vec![Submission { command, sealed: None }],
        };
        self.replica.apply_batch(&batch, Default::default()).expect("applies").outcomes[0].1
    }

    fn agree(&self, change: Change) {
        let proposed = Proposed::new([self.replica.size().0 as u8; 16], change);
        let applied = self.write(&self.world.nodes[CORE], KIND_MEMBERSHIP, proposed.to_bytes());
        assert_eq!(applied, Outcome::Applied);
    }

    /// So many more entries, certified.
    fn grow(&self, entries: u64, seconds: u64) -> SignedCheckpoint {
        for _ in 0..entries {
            assert_eq!(self.write(&self.world.nodes[MEMBER], NOTE, b"note".to_vec()), Outcome::Applied);
        }
        let certificate = certify(&self.world, &self.replica, &[CORE], seconds);
        assert!(self.replica.certified(certificate.clone()).expect("the same ledger"));
        certificate.signed().clone()
    }

    /// What the member says to it.
    fn ask(&self, signed: &SignedCheckpoint, seconds: u64) -> Result<Cosignature, WitnessRefusal> {
        let member = &self.world.nodes[MEMBER];
        witness::cosign(&self.replica, (&member.id(), &member.checkpoint), signed, seconds).expect("readable")
    }

    fn bring(&self, a: SignedCheckpoint, b: SignedCheckpoint) -> Outcome {
        let evidence = Evidence::Checkpoints { signer: self.world.nodes[MEMBER].id(), a, b };
        self.write(&self.world.nodes[CORE], KIND_EVIDENCE, evidence.to_bytes())
    }

    fn judged(&self, checkpoint: Checkpoint, one: Cosignature) -> Option<Result<(), WitnessFault>> {
        let core = self.replica.core().expect("a core");
        let signed = SignedCheckpoint::new(checkpoint, vec![one]).expect("a note");
        let judged = witness::witnesses(self.replica.view(), &core, &signed).expect("state");
        judged.first().map(|witness| witness.verdict)
    }
}

fn alone(signed: &SignedCheckpoint, cosignature: Cosignature) -> SignedCheckpoint {
    SignedCheckpoint::new(*signed.checkpoint(), vec![cosignature]).expect("a note")
}

fn signed_by(node: &Node, name: &str, checkpoint: &Checkpoint) -> Cosignature {
    cosign(checkpoint, &name.parse().expect("a name"), &node.checkpoint, 77)
}

#[test]
fn a_witness_signs_what_its_certified_ledger_begins_with_and_nothing_else() {
    let scene = Scene::new();
    let shorter = scene.grow(3, 3_000);
    let newest = scene.grow(2, 3_001);
    for signed in [&newest, &shorter] {
        let cosignature = scene.ask(signed, 4_000).expect("it has that");
        assert_eq!(cosignature.time_seconds(), 4_000);
        assert_eq!(scene.judged(*signed.checkpoint(), cosignature), Some(Ok(())));
    }

    let (now, before) = (*newest.checkpoint(), *shorter.checkpoint());
    let other = Hash::sha256(&[b"other"]);
    let of_core = |checkpoint| sign(&scene.world, checkpoint, &[CORE], 3_002);
    let elsewhere = FederationId::new(Hash::blake3(&[b"elsewhere"]));
    for (what, signed, why) in [
        ("another root", of_core(Checkpoint { root: other, ..now }), WitnessRefusal::OtherHistory),
        ("another root before", of_core(Checkpoint { root: other, ..before }), WitnessRefusal::OtherHistory),
        ("another digest", of_core(Checkpoint { digest: before.digest, ..now }), WitnessRefusal::OtherHistory),
        ("a longer one", of_core(Checkpoint { size: LedgerSize(6), ..now }), WitnessRefusal::NotYet),
        ("a later epoch", of_core(Checkpoint { epoch: Epoch(1), ..now }), WitnessRefusal::NotYet),
        ("another federation", of_core(Checkpoint { federation: elsewhere, ..now }), WitnessRefusal::NotCertified),
        ("nobody of the core", sign(&scene.world, now, &[MEMBER], 3_002), WitnessRefusal::NotCertified),
    ] {
        assert_eq!(scene.ask(&signed, 4_000), Err(why), "{what}");
    }

    // What is here and not certified yet may still be taken back.
    assert_eq!(scene.write(&scene.world.nodes[MEMBER], NOTE, b"note".to_vec()), Outcome::Applied);
    let early = certify(&scene.world, &scene.replica, &[CORE], 3_003).signed().clone();
    assert_eq!(scene.ask(&early, 4_000), Err(WitnessRefusal::NotYet));

    let core = &scene.world.nodes[CORE];
    let asked = witness::cosign(&scene.replica, (&core.id(), &core.checkpoint), &newest, 4_000);
    assert_eq!(asked.expect("readable"), Err(WitnessRefusal::OfTheCore));
}

/// It has no guard as core nodes have: the order in which it signs, and a copy that was put back, must not matter.
#[test]
fn no_honest_witness_is_convicted_and_one_of_two_histories_is() {
    let scene = Scene::new();
    let shorter = scene.grow(3, 3_000);
    let longer = scene.grow(2, 3_001);
    let honest = [(&longer, 4_000), (&shorter, 5_000), (&longer, 3_500), (&shorter, 3_400)];
    let honest = honest.map(|(signed, seconds)| alone(signed, scene.ask(signed, seconds).expect("it has that")));
    for (a, b) in honest.iter().flat_map(|a| honest.iter().map(move |b| (a, b))) {
        assert_eq!(scene.bring(a.clone(), b.clone()), Outcome::Rejected(Rejection::NO_EVIDENCE), "{a:?} and {b:?}");
    }

    let member = &scene.world.nodes[MEMBER];
    let own = |checkpoint: Checkpoint| {
        let cosignature = signed_by(member, &member.join.join.name, &checkpoint);
        SignedCheckpoint::new(checkpoint, vec![cosignature]).expect("a note")
    };
    let here = *shorter.checkpoint();
    // The digest is the core's word.
    let other_digest = own(Checkpoint { digest: longer.checkpoint().digest, ..here });
    assert_eq!(scene.bring(honest[1].clone(), other_digest), Outcome::Rejected(Rejection::NO_EVIDENCE));
    assert_eq!(convictions(scene.replica.view()).expect("state"), []);

    let other_root = own(Checkpoint { root: longer.checkpoint().root, ..here });
    assert_eq!(scene.bring(honest[1].clone(), other_root), Outcome::Applied);
    let convicted = convictions(scene.replica.view()).expect("state");
    assert_eq!(
        convicted.iter().map(|of| (of.node, of.breach)).collect::<Vec<_>>(),
        [(member.id(), Breach::TwoHistories)]
    );
}

#[test]
fn each_signature_counts_as_the_ledger_knows_who_signed() {
    let scene = Scene::new();
    let (core, member) = (&scene.world.nodes[CORE], &scene.world.nodes[MEMBER]);
    let [suspended, removed, renewed] = [10, 11, 12].map(|number| node(number, Role::Member, None));
    for of in [&suspended, &removed, &renewed] {
        scene.agree(Change::Admit(Box::new(of.join.clone())));
    }
    let before = *scene.grow(1, 3_000).checkpoint();
    let next = node(13, Role::Member, None);
    let keys = [&next.command, &next.checkpoint, &next.transport];
    let keys = NextKeys::sign(scene.replica.federation(), &renewed.id(), renewed.join.join.keys.sealing, keys);
    assert_eq!(scene.write(&renewed, KIND_KEYS, keys.to_bytes()), Outcome::Applied);
    scene.agree(Change::Suspend(suspended.id()));
    scene.agree(Change::Remove(removed.id()));
    let signed = scene.grow(1, 3_001);
    let now = *signed.checkpoint();

    let its = |of: &Node| signed_by(of, &of.join.join.name, &now);
    for (what, cosignature, verdict) in [
        ("a member's", its(member), Some(Ok(()))),
        ("the core's", its(core), None),
        ("of another checkpoint", signed_by(member, "node-2", &before), Some(Err(WitnessFault::False))),
        ("of a suspended one", its(&suspended), Some(Err(WitnessFault::NotActive))),
        ("of a removed one", its(&removed), Some(Err(WitnessFault::NotActive))),
        ("by a key given up", its(&renewed), Some(Err(WitnessFault::EarlierKey))),
        ("by the key that followed", signed_by(&next, "node-12", &now), Some(Ok(()))),
        ("by another's key", signed_by(&next, "node-2", &now), Some(Err(WitnessFault::OtherKey))),
        ("of nobody", signed_by(member, "nobody", &now), Some(Err(WitnessFault::NoMember))),
    ] {
        assert_eq!(scene.judged(now, cosignature), verdict, "{what}");
    }

    // For a checkpoint from before it changed them, a node's earlier keys count, which it no longer has.
    assert_eq!(scene.judged(before, signed_by(&renewed, "node-12", &before)), Some(Ok(())));
    let of_before = sign(&scene.world, before, &[CORE], 3_000);
    let asked = witness::cosign(&scene.replica, (&renewed.id(), &next.checkpoint), &of_before, 4_000);
    assert_eq!(asked.expect("readable"), Err(WitnessRefusal::OtherKeys));
}
