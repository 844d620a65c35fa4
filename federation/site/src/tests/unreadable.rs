//! A record that nobody can read has no effect. One that only this replica cannot read may be a denial, so the holder
//! refuses.

use tessera_consensus::replica::SEALED;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::history::{self, Cause, Problem, Unread};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ConsentPublic};
use tessera_policy::{ConsentId, Identifier};
use tessera_storage::engine::Batch;

use super::harness::{A, C, Node, World, error_code, ok, patient};
use crate::features::history::Gap;
use crate::ports::Runtime;

/// Queues a consent in the node's next slot whose sealed body is garbage.
fn enqueue_garbage(node: &Node, patient: &Identifier) {
    let (key, site, mut rng) = (ok(node.base.keys.for_writing(patient)), node.site_id(), node.host.runtime.rng());
    let slot = history::next_free(node.replica(), &key, &site, v1::CONSENT, &|_| false).expect("a free slot");
    let presence = slot.presence.map(|tag| history::presence(&key, v1::CONSENT, &site, tag, &mut rng));
    let public =
        ConsentPublic { version: v1::VERSION, consent: ConsentId::from_bytes([9; 16]), tag: slot.tag, presence };
    node.enqueue(v1::CONSENT, public.to_bytes(), Some(b"garbage".to_vec()));
}

#[track_caller]
fn assert_consents_unreadable(node: &Node, patient: &Identifier) {
    let error = node.decide_for(patient).expect_err("it could be a denial");
    assert_eq!(error.code(), "disclosure.consents_unreadable");
    assert!(error.to_string().contains("cannot read all of the patient's consents"), "{error}");
}

#[test]
fn garbage_blocks_no_patient_and_its_author_is_listed_once() {
    let world = World::new();
    let authors = || -> Vec<_> { world[A].lookups.unreadable.all().iter().map(|record| record.author).collect() };
    world.grant(A, &patient(1));
    assert!(world[A].allows(&patient(1)) && authors().is_empty());
    enqueue_garbage(&world[C], &patient(1));
    world.commit();
    for _ in 0..2 {
        assert!(world[A].allows(&patient(1)), "a member blocked the patient by writing garbage");
        assert_eq!(authors(), [world[C].id()]);
        assert_eq!(world[A].lookups.unreadable.all()[0].last_met, world[A].base.ports.runtime.monotonic());
        world.commit();
    }
}

#[test]
fn a_holder_refuses_while_a_sealed_body_is_missing() {
    let world = World::new();
    let (node, shared) = (&world[A], patient(1));
    world.grant(A, &shared);
    let other = world.grant(C, &shared);
    assert!(node.allows(&shared));
    let found = node.person(&shared).found.consents;
    let index = found.iter().find(|found| found.details.consent == other).expect("hospital C's grant").place.index;
    let mut batch = Batch::new();
    batch.delete(SEALED, index.0.to_be_bytes());
    node.replica().engine().submit(batch).expect("a working disk");
    assert_consents_unreadable(node, &shared);
}

#[test]
fn a_holder_refuses_until_pruned_entries_are_downloaded() {
    let world = World::new();
    let (node, shared) = (&world[A], patient(1));
    world.grant(A, &shared);
    world.grant(C, &shared);
    world.commit_filler(2 * BUNDLE);
    assert!(node.allows(&shared));

    let replica = node.replica();
    while replica.thin_out(ReplicaRole::Light, &node.id(), replica.size()).expect("a working disk") {}
    world.network.set_down(true);
    assert_consents_unreadable(node, &shared);
    let person = node.person(&shared);
    assert_eq!(person.found.consents.len(), 1, "its own grant is never pruned");
    let is_pruned = |gap: &Gap| matches!(gap, Gap::Record(Problem { cause: Cause::Unread(Unread::Elsewhere), .. }));
    assert!(person.gaps.iter().any(is_pruned), "{:?}", person.gaps);

    world.network.set_down(false);
    assert!(node.allows(&shared));
}

#[test]
fn a_holder_with_a_diverged_ledger_decides_nothing() {
    let world = World::new();
    world.grant(A, &patient(1));
    assert!(world[A].allows(&patient(1)));
    world[A].replica().diverge().expect("a working disk");
    assert_eq!(error_code(world[A].decide_for(&patient(1))), Some("disclosure.diverged"));
}
