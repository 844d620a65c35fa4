//! Both sides' receipts reach the ledger, also across crashes. The transfer itself is tested in `tessera-federation`.

use tessera_consensus::{Hash, UnixMillis};
use tessera_federation::retrieve::wire::v1::{Party, Receipt, RetrievalId, SignedReceipt, VERSION};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, DisclosurePublic};
use tessera_federation::{DisclosureId, machine};
use tessera_policy::Purpose;

use super::harness::{A, B, C, World, ok};
use crate::DAY_MS;

const NONCE: [u8; 16] = [6; 16];

/// Hospital A's disclosure to hospital B.
fn disclosure_id(world: &World) -> DisclosureId {
    DisclosureId::of(&world[A].id(), &NONCE)
}

fn enqueue_disclosure(world: &World) {
    let public = DisclosurePublic {
        version: v1::VERSION,
        disclosure: disclosure_id(world),
        nonce: NONCE,
        holder: world[A].site_id(),
        requester: world[B].site_id(),
        purpose: Purpose::Treatment.number(),
        at: world.now(),
    };
    world[A].enqueue(v1::DISCLOSURE, public.to_bytes(), None);
}

fn receipt(world: &World, by: Party, time: UnixMillis) -> SignedReceipt {
    let signer = if by == Party::Holder { A } else { B };
    let receipt = Receipt {
        version: VERSION,
        federation: world[A].replica().federation(),
        retrieval: RetrievalId::from_bytes([5; 16]),
        disclosure: disclosure_id(world),
        by,
        requester: world[B].id(),
        holder: world[A].id(),
        commitment: Hash::blake3(&[b"manifest"]),
        objects: 2,
        transcript: Hash::blake3(&[b"objects"]),
        bytes: 1_000,
        complete: true,
        time,
    };
    receipt.sign(&world[signer].host.credentials.command)
}

/// Whether the ledger has the holder's and the requester's receipt, and how many receipts took effect.
fn in_ledger(world: &World) -> (bool, bool, u64) {
    let state = world[C].replica().view();
    let record = machine::disclosure(state, &disclosure_id(world)).expect("a working disk");
    let (holders, requesters) =
        record.map_or((false, false), |it| (it.holder_receipt.is_some(), it.requester_receipt.is_some()));
    (holders, requesters, machine::count(state, v1::RECEIPT).expect("a working disk"))
}

#[test]
fn both_receipts_are_recorded_once_despite_crashes_and_a_late_disclosure() {
    let mut world = World::new();
    // The images arrived before the holder reached the core, so the requester's receipt must wait.
    ok(world[B].disclosure.receipts.record_as_requester(&receipt(&world, Party::Requester, world.now())));
    world.commit_times(2);
    assert_eq!(in_ledger(&world), (false, false, 0));
    world.restart(B);

    enqueue_disclosure(&world);
    ok(world[A].disclosure.receipts.record_as_holder(&receipt(&world, Party::Holder, world.now())));
    world.restart(A);
    world.commit();
    assert_eq!(in_ledger(&world), (true, false, 1), "the holder's follows its disclosure in the same batch");
    world.restart(B);
    world.commit_times(3);
    assert_eq!(in_ledger(&world), (true, true, 2));
    assert_eq!(world[B].outbox().waiting(), 0);
}

/// The holder's machine was lost before it had submitted the disclosure.
#[test]
fn a_receipt_without_a_disclosure_waits_for_thirty_days() {
    let mut world = World::new();
    let certified = world.now();
    for (days, waiting) in [(29, 1), (31, 0)] {
        let receipts = &world[B].disclosure.receipts;
        let time = UnixMillis(certified.0 - days * DAY_MS);
        ok(receipts.record_as_requester(&receipt(&world, Party::Requester, time)));
        receipts.queue_waiting().expect("a working disk");
        assert_eq!(receipts.waiting().expect("a working disk").len(), 1, "a held clock may have dated it");
        world.restart(B);
        let receipts = &world[B].disclosure.receipts;
        receipts.queue_waiting().expect("a working disk");
        assert_eq!(receipts.waiting().expect("a working disk").len(), 1, "the certified time may be false");
        world.executor.advance(DAY_MS / 6);
        receipts.queue_waiting().expect("a working disk");
        assert_eq!(receipts.waiting().expect("a working disk").len(), waiting, "after {days} days");
    }
    assert_eq!(world[B].outbox().waiting(), 0);
}
