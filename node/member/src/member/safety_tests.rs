//! What stops a node or ends its role as a voter: a lost signing guard, a diverged ledger, equivocation.

use tessera_base::time::now_ms;
use tessera_consensus::checkpoint::{Checkpoint, SignedCheckpoint, cosign};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::raft::intake::SubmitError;
use tessera_consensus::wire::v1::{self, Command, CommandBody, Submission, VERSION};
use tessera_consensus::{Hash, Incarnation, Lane, Sequence, Stream, UnixMillis};
use tessera_storage::engine::Batch;

use super::{following, seat};
use crate::member::Member;
use crate::testing::{A, B, C, World};

/// The first command of a stream that the author's outbox never uses.
fn command(author: &Member, public: &[u8]) -> Command {
    let stream = Stream { node: author.node, incarnation: Incarnation(u32::MAX), lane: Lane::Bulk };
    let (sequence, public) = (Sequence(0), public.to_vec());
    let body = CommandBody { version: VERSION, kind: KIND_NOTHING, stream, sequence, public, sealed: None };
    body.sign(author.replica.federation(), &author.secrets.command)
}

/// Applies a batch of one command, without certifying it.
fn apply(world: &World, at: &Member, command: Command, time_ms: u64) {
    let (previous, proposer) = (*at.replica.federation().hash(), world.members[A].node);
    let submissions = vec![Submission { command, sealed: None }];
    let batch = v1::Batch { version: VERSION, previous, time: UnixMillis(time_ms), proposer, submissions };
    at.replica.apply_batch(&batch, Batch::new()).expect("it applies");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_core_node_without_its_signing_guard_is_no_longer_a_voter() {
    let world = World::found().await;
    let folder = tempfile::tempdir().expect("a temporary folder");
    let takes_seat = |at: usize| world.members[at].take_seat(folder.path()).expect("a working disk");
    assert!(takes_seat(A), "the first time");
    assert!(takes_seat(A), "and again");
    std::fs::remove_file(folder.path().join(seat::GUARD)).expect("the guard was created with the seat");
    assert!(!takes_seat(B), "another node finds a used directory, and has no record of it");
    assert!(!takes_seat(A));
    let why = world.members[A].seat_lost().expect("a reason");
    assert!(why.contains("guard"), "{why}");
    assert!(!folder.path().join(seat::GUARD).exists(), "an empty guard would sign anything");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_ledger_diverges_stops_and_does_not_start_again() {
    let mut world = World::found().await;
    let member = &world.members[B];
    let ours = member.replica.checkpoint().expect("a checkpoint");
    let theirs = Checkpoint { digest: Hash::blake3(&[b"another state"]), ..ours };
    let signatures = [A, B, C].map(|signer| {
        let signer = &world.members[signer];
        let name = signer.config.name.parse().expect("a signer's name");
        cosign(&theirs, &name, &signer.secrets.checkpoint, now_ms() / 1000 + 2)
    });
    let signed = SignedCheckpoint::new(theirs, signatures.to_vec()).expect("a note");
    let certificate = signed.verify(&member.replica.core().expect("a core"), ours.federation).expect("a certificate");
    assert_eq!(member.take_certificate(certificate).expect_err("it ends the node").to_string(), following::DIVERGED);
    assert!(member.ledger().replica().is_diverged(), "the site decides nothing on such a ledger");
    assert_eq!(world.restart(B).expect_err("it does not start").to_string(), following::DIVERGED);
}

/// Raft's leader sent it another entry than the rest, or its software was faulty for a while.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_core_node_with_other_uncertified_entries_rolls_them_back_and_runs_as_a_member() {
    let mut world = World::found().await;
    let (a, before, time_ms) = (&world.members[A], world.members[B].replica.size(), now_ms());
    for (at, later_ms) in [(A, 1), (B, 2), (C, 1)] {
        apply(&world, &world.members[at], command(a, b""), time_ms + later_ms);
    }
    let signed = world.signed(a, &[A, C]);
    let certificate = signed.verify(&a.replica.core().expect("a core"), a.replica.federation()).expect("a certificate");
    world.members[B].take_certificate(certificate.clone()).expect_err("it ends the node");
    let entries = a.replica.entries(before, a.replica.size(), usize::MAX).expect("entries");

    world.restart(B).expect("it starts");
    let b = &world.members[B];
    assert_eq!(b.replica.size(), before, "the uncertified entry is rolled back");
    assert!(!b.take_seat(&world.folder.path().join("core")).expect("a disk"), "its Raft log has the other entry");
    assert!(b.seat_lost().is_some_and(|why| why.contains("other entries")), "{:?}", b.seat_lost());
    b.replica.apply_entries(before, &entries).expect("as a follower does");
    b.take_certificate(certificate).expect("now it agrees");
}

/// As when a copy of its directory runs elsewhere, or somebody has its keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_signs_two_commands_with_one_sequence_number_is_named_everywhere() {
    let world = World::found().await;
    let (a, b, time_ms) = (&world.members[A], &world.members[B], now_ms());
    for member in &world.members {
        apply(&world, member, command(b, b"one"), time_ms);
    }
    let conflict = [Err(SubmitError::Conflict { applied: command(b, b"one").hash() })];
    // How many commands node A has queued after the core has refused this one.
    let queued_after = |public: &[u8]| {
        a.hold_against(&[command(b, public)], &conflict);
        a.site.base.commands.outbox().waiting()
    };
    assert_eq!(queued_after(b"one"), 0, "a repetition is no evidence");
    assert_eq!([queued_after(b"another"), queued_after(b"a third")], [1, 1], "one piece of evidence is enough");
    world.commit().await;
    for member in &world.members {
        let warnings = member.peer_fault_warnings().expect("readable");
        assert!(warnings.iter().any(|warning| warning.contains("proves it")), "{warnings:#?}");
    }
    assert_eq!(queued_after(b"another"), 0, "the ledger has the evidence");
}
