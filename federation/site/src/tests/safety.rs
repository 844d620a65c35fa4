//! What must stop a node, and what must not move it: a lost guard, a ledger that differs, a clock that jumped.

use tessera_consensus::checkpoint::{Checkpoint, SignedCheckpoint, cosign};
use tessera_consensus::clock::{BootId, ClockFloor, Clocks, TrustedClock};
use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::raft::intake::SubmitError;
use tessera_consensus::wire::v1::{self as consensus, CommandBody, Role, Submission, VERSION};
use tessera_consensus::{Hash, Incarnation, Lane, Sequence, Stream, UnixMillis};
use tessera_federation::confirmation::{HandedOut, PatientCode};
use tessera_storage::engine::Batch;

use super::consent::{DAY_MS, granting};
use super::testing::{A, B, C, World, patient};
use super::vault::Shelf;
use super::{Member, clock, following, rfc3339, seat};
use crate::archive::ingest::now_ms;
use crate::control::wire::{ConsentCodeCall, HistoryCall, LookupsCall};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_core_node_whose_signing_guard_is_gone_has_lost_its_seat() {
    let world = World::found().await;
    let folder = tempfile::tempdir().expect("a temporary folder");
    assert!(world.members[A].take_seat(folder.path()).expect("a disk"), "the first time");
    assert!(world.members[A].take_seat(folder.path()).expect("a disk"), "and again");
    std::fs::remove_file(folder.path().join(seat::GUARD)).expect("the guard was made with the seat");
    // Another node finds the directory with its watermark, and knows nothing of the seat.
    assert!(!world.members[B].take_seat(folder.path()).expect("a disk"));
    assert!(!world.members[A].take_seat(folder.path()).expect("a disk"));
    let why = world.members[A].seat_lost().expect("a reason");
    assert!(why.contains("guard"), "{why}");
    assert!(!folder.path().join(seat::GUARD).exists(), "an empty one would sign anything");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ledger_that_differs_from_the_certified_one_decides_nothing_in_any_life() {
    let mut world = World::found().await;
    let certified = {
        let member = &world.members[B];
        let ours = member.replica.checkpoint().expect("a checkpoint");
        let theirs = Checkpoint { digest: Hash::blake3(&[b"another state"]), ..ours };
        let core = world.members.iter().filter(|member| member.role == Role::Core);
        let signatures = core.map(|signer| {
            let name = signer.config.name.parse().expect("a signer's name");
            cosign(&theirs, &name, &signer.secrets.checkpoint, now_ms() / 1000 + 2)
        });
        let signed = SignedCheckpoint::new(theirs, signatures.collect()).expect("a note");
        signed.verify(&member.replica.core().expect("a core"), ours.federation).expect("a certificate")
    };
    let ends = world.members[B].take_certificate(certified).expect_err("it must end the node");
    assert_eq!(ends.to_string(), following::DIVERGED);
    assert!(world.members[B].decide(&world.question(B, &patient(1))).await.is_err());
    assert_eq!(world.reopens(B).err().map(|error| error.to_string()), Some(following::DIVERGED.into()));
}

/// Raft's leader sent it another entry than the rest, or its software was wrong for a while.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_core_node_that_was_given_other_entries_takes_them_back_and_goes_on_as_a_member() {
    let mut world = World::found().await;
    let before = world.members[B].replica.size();
    let (a, federation) = (&world.members[A], world.members[A].replica.federation());
    let stream = Stream { node: a.node, incarnation: Incarnation(u32::MAX), lane: Lane::Bulk };
    let (sequence, public) = (Sequence(0), Vec::new());
    let body = CommandBody { version: VERSION, kind: KIND_NOTHING, stream, sequence, public, sealed: None };
    let submissions = vec![Submission { command: body.sign(federation, &a.secrets.command), sealed: None }];
    for (member, time) in [(A, 1), (B, 2), (C, 1)] {
        let (previous, proposer, submissions) = (*federation.hash(), a.node, submissions.clone());
        let time = UnixMillis(now_ms() / 10_000 * 10_000 + time);
        let batch = consensus::Batch { version: VERSION, previous, time, proposer, submissions };
        world.members[member].replica.apply_batch(&batch, Batch::new()).expect("it applies");
    }
    let signed = world.signed(a, &[A, C]);
    let certificate = signed.verify(&a.replica.core().expect("a core"), federation).expect("a certificate");
    world.members[B].take_certificate(certificate.clone()).expect_err("it must end the node");
    let entries = a.replica.entries(before, a.replica.size(), usize::MAX).expect("entries");

    world.reopen(B);
    let b = &world.members[B];
    assert_eq!(b.replica.size(), before, "what was not certified is taken back");
    assert!(!b.take_seat(&world.folder.path().join("core")).expect("a disk"), "its Raft log has the other entry");
    assert!(b.seat_lost().is_some_and(|why| why.contains("other entries")), "{:?}", b.seat_lost());
    b.replica.apply_entries(before, &entries).expect("as a follower does");
    b.take_certificate(certificate).expect("now it agrees");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn time_that_surely_passed_comes_from_certificates_and_not_from_the_wall_clock() {
    let world = World::found().await;
    let member = &world.members[A];
    let certified = member.replica.certificate().expect("certified").time();
    let surely = member.surely();
    assert!(surely >= certified && surely <= UnixMillis(now_ms()), "{surely:?}");
    let mut ahead = clock::clocks();
    ahead.wall = ahead.wall.plus_ms(400 * 24 * 3_600_000);
    let clock = *super::locked(&member.clock);
    assert!(clock.surely(ahead) <= UnixMillis(now_ms()), "nothing is deleted for a jump");
    assert!(clock.ahead_ms(ahead) > 0, "it is told");
}

/// A clock by which this machine's has jumped a day ahead.
fn a_day_ahead() -> TrustedClock {
    let now = clock::clocks();
    let before = Clocks { wall: UnixMillis(now.wall.0 - DAY_MS), boot_ms: now.boot_ms.saturating_sub(1_000) };
    let mut clock = TrustedClock::new(ClockFloor::default(), None, BootId([0; 16]), before.wall);
    clock.certified(before.wall, before);
    clock
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wall_clock_that_is_ahead_dates_nothing_promises_nothing_and_ends_no_code() {
    let world = World::found().await;
    let member = &world.members[A];
    let right = *super::locked(&member.clock);
    let person = patient(1);
    let call = ConsentCodeCall {
        study: None,
        id: person.reveal_command_form(),
        to_site: "hospital-b".into(),
        purpose: "treatment".into(),
        days: 30,
    };
    let code = member.patient_code(&call).await.expect("a code").code;
    *super::locked(&member.clock) = a_day_ahead();
    let yesterday = UnixMillis(now_ms() - DAY_MS / 2);
    assert!(member.recorded_now() < yesterday);
    let refused = member.patient_code(&call).await.expect_err("it would be good for a day too long").to_string();
    assert!(refused.contains("ahead of the federation's certified time"), "{refused}");
    let history = HistoryCall { id: person.reveal_command_form(), user: "d001".into() };
    member.history(&history).await.expect("a history");
    *super::locked(&member.clock) = right;
    member.history(&history).await.expect("a history");
    let call = LookupsCall { id: Some(person.reveal_command_form()) };
    let lookups = member.clone().lookups(call).await.expect("lookups").lookups;
    assert!(lookups[1].time < rfc3339(yesterday.0) && lookups[0].time > rfc3339(yesterday.0), "{lookups:?}");
    world.grants_for(B, &person, 30 * DAY_MS, Some(&code)).await;
    assert!(world.asks(A, &person).await.is_allowed(), "the code is as good as before");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_is_forgotten_when_it_is_over_by_all_evidence_and_not_by_the_wall_clock_alone() {
    let world = World::found().await;
    let member = &world.members[A];
    let (right, person, site) = (*super::locked(&member.clock), patient(1), member.config.default_site().id.clone());
    let ended = UnixMillis(now_ms() - DAY_MS);
    let terms = granting(member, "hospital-b", "treatment", ended).expect("terms");
    let old = HandedOut::new(&PatientCode::from_bytes([7; 10]), site, terms, ended);
    let mut batch = Batch::new();
    member.vault.put(&mut batch, Shelf::Codes, &person.canonical_bytes(), &vec![old]);
    member.archive.submit(batch).expect("written");
    let call = ConsentCodeCall {
        study: None,
        id: person.reveal_command_form(),
        to_site: "hospital-b".into(),
        purpose: "treatment".into(),
        days: 30,
    };
    // Nothing was certified for a year: whether that has passed, or the wall clock is wrong, nobody knows.
    let (now, a_year_ago) = (UnixMillis(now_ms()), UnixMillis(now_ms() - 366 * DAY_MS));
    let unsure = TrustedClock::new(ClockFloor::default(), Some(a_year_ago), BootId([0; 16]), now);
    for (clock, kept) in [(unsure, 2), (right, 2)] {
        *super::locked(&member.clock) = clock;
        member.patient_code(&call).await.expect("a code");
        assert_eq!(member.handed_out(&person).expect("readable").len(), kept);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn codes_are_handed_out_for_others_and_for_a_time_that_ends() {
    let world = World::found().await;
    let call = |to_site: &str, days| ConsentCodeCall {
        study: None,
        id: patient(1).reveal_command_form(),
        to_site: to_site.into(),
        purpose: "treatment".into(),
        days,
    };
    for (to_site, days, why) in [
        ("hospital-b", 0, "must last 1 to 3660 days"),
        ("hospital-b", 3_661, "must last 1 to 3660 days"),
        ("hospital-b", u32::MAX, "must last 1 to 3660 days"),
        ("hospital-a", 30, "is this hospital"),
        ("hospital-z", 30, "not a site of this federation"),
    ] {
        let refused = world.members[A].patient_code(&call(to_site, days)).await.expect_err(why).to_string();
        assert!(refused.contains(why), "{refused}");
    }
    let code = world.members[A].patient_code(&call("hospital-b", 3_660)).await.expect("a code");
    assert!(code.until.starts_with("20"), "{}", code.until);
}

/// As when a copy of its directory runs elsewhere, or somebody has its keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_signs_two_commands_under_one_number_is_named_to_everybody_by_the_ledger() {
    let world = World::found().await;
    let (a, b) = (&world.members[A], &world.members[B]);
    let federation = a.replica.federation();
    let command = |public: &[u8]| {
        let stream = Stream { node: b.node, incarnation: Incarnation(u32::MAX), lane: Lane::Bulk };
        let (sequence, public) = (Sequence(0), public.to_vec());
        let body = CommandBody { version: VERSION, kind: KIND_NOTHING, stream, sequence, public, sealed: None };
        body.sign(federation, &b.secrets.command)
    };
    let submissions = vec![Submission { command: command(b"one"), sealed: None }];
    let (previous, proposer, time) = (*federation.hash(), a.node, UnixMillis(now_ms()));
    let batch = consensus::Batch { version: VERSION, previous, time, proposer, submissions };
    for member in &world.members {
        member.replica.apply_batch(&batch, Batch::new()).expect("it applies");
    }
    let conflict = [Err(SubmitError::Conflict { applied: command(b"one").hash() })];
    let tells =
        |member: &Member| member.status().expect("a status").warnings.iter().any(|all| all.contains("proves it"));
    a.hold_against(&[command(b"one")], &conflict);
    assert_eq!(a.outbox.waiting(), 0, "the same again is none");
    a.hold_against(&[command(b"another")], &conflict);
    a.hold_against(&[command(b"a third")], &conflict);
    assert_eq!(a.outbox.waiting(), 1, "once is enough");
    world.commit().await;
    for member in &world.members {
        assert!(tells(member), "{:#?}", member.status().expect("a status").warnings);
    }
    a.hold_against(&[command(b"another")], &conflict);
    assert_eq!(a.outbox.waiting(), 0, "the ledger knows");
}
