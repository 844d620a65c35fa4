//! A restored node asks each other node once, and is sent what the two have exchanged since its point.

use tessera_clinical::consultation::Service;
use tessera_consensus::UnixMillis;
use tessera_federation::wire::v2::{SiteReply, Topic};
use tessera_storage::engine::Batch;
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use super::referrals::letter;
use super::{Alliance, CHEST, new_case, report};
use crate::features::consultation::{NewCase, Step, Submission};
use crate::features::messages::{NODE_RESTORED, note_exchange};
use crate::features::reconciliation::wire::{Body, Cause, NodeRequest};
use crate::store::CopyLink;
use crate::tests::harness::{A, B, C, CLINIC, World, ok, site_id};
use crate::{DAY_MS, lock};

/// A case of the clinic that hospital C reads.
fn open_case(alliance: &Alliance) -> String {
    let new = NewCase { specialty: "chest".into(), ..new_case(CHEST, Service::Difficult) };
    let id = alliance.accepted_by("chest", new);
    alliance.fetch("chest", &id, CHEST).unwrap();
    id
}

fn close_cases(alliance: &Alliance, count: usize) {
    for _ in 0..count {
        let id = open_case(alliance);
        alliance.act("doctor", &id, Step::Cancel { reason: "好转".into() }).unwrap();
    }
}

fn sign(alliance: &Alliance, id: &str) {
    alliance.submit("chest", id, Submission { is_confirmed: true, ..report("未见异常。") }).unwrap();
}

fn reset(world: &mut World, node: usize, image: &MemoryImage) {
    world.commit();
    world.restart_with(node, |host| host.disk = MemoryEngine::restore(image).auto_flush(true));
    world.commit_times(2);
}

/// Notes an exchange about nothing at one node.
fn exchange(world: &World, node: usize, other: usize) {
    let store = &world[node].base.store;
    let mut batch = Batch::new();
    note_exchange(store, &mut batch, (world[node].site_id(), world[other].site_id()), [1; 16]).unwrap();
    store.submit(batch).unwrap();
}

fn queued(world: &World, node: usize, topic: Topic) -> usize {
    world[node].exchange.messages.queued().unwrap().iter().filter(|message| message.topic() == topic).count()
}

fn deliver(world: &World, node: usize) {
    let messages = &world[node].exchange.messages;
    for message in messages.queued().unwrap() {
        ok(messages.deliver(&message));
    }
}

#[track_caller]
fn finish(world: &World) {
    world.reconcile();
    for node in [A, B, C, CLINIC] {
        let messages = &world[node].exchange.messages;
        assert!(messages.undelivered().unwrap().is_empty() && messages.unanswered().unwrap().is_empty());
    }
}

#[derive(Debug)]
struct Cost {
    messages: usize,
    reads: usize,
}

/// Delivers the clinic's requests, and has hospital C queue its answer.
fn cost_of_answer(world: &World) -> Cost {
    deliver(world, CLINIC);
    let before = world[C].host.disk.reads();
    world[C].exchange.inbox.reconciliation.answer().unwrap();
    let reads = world[C].host.disk.reads() - before;
    Cost { messages: queued(world, C, Topic::RETURNED), reads }
}

#[test]
fn an_answer_costs_what_was_lost_at_any_age() {
    let [young, old] = [1, 6].map(|age| {
        let mut alliance = Alliance::new();
        alliance.tell_points();
        close_cases(&alliance, age);
        let id = open_case(&alliance);
        alliance.tell_points();
        let backup = alliance.backup_of(CLINIC);
        sign(&alliance, &id);
        alliance.world.restore_with_points(CLINIC, &backup);
        let cost = cost_of_answer(&alliance);
        finish(&alliance);
        assert_eq!(alliance.statuses("doctor", &id), ["final"]);
        cost
    });
    assert_eq!([young.messages, old.messages], [1, 1]);
    assert!(old.reads <= young.reads, "{young:?} {old:?}");
}

#[test]
fn a_restored_node_asks_each_node_once_for_all_their_sites() {
    for restored in [A, B] {
        let mut world = World::with_sites_at_a(&["hospital-a", "township-1", "township-2"]);
        let backup = world.backup_of(restored);
        world.restore_with_points(restored, &backup);
        assert_eq!([NODE_RESTORED, Topic::RESTORED].map(|topic| queued(&world, restored, topic)), [3, 0]);
        let awaited = world[restored].exchange.messages.unanswered().unwrap();
        assert_eq!(awaited.len(), if restored == A { 3 } else { 5 });
        deliver(&world, restored);
        let asked = if restored == A { B } else { A };
        world[asked].exchange.inbox.reconciliation.answer().unwrap();
        assert_eq!(queued(&world, asked, Topic::RETURNED), 1);
        finish(&world);
    }
}

#[test]
fn a_point_is_told_once_and_then_only_after_an_exchange() {
    let mut world = World::new();
    world.attach_copies();
    lock(&world.network.old_release).insert(world[B].id());
    lock(&world.network.cut_off).insert(world[C].id());
    let tell = |world: &World, node: usize| ok(world[node].exchange.inbox.reconciliation.tell_points());
    let points = |world: &World| [A, B, C].map(|node| world.point_at(node, CLINIC));
    tell(&world, CLINIC);
    let first = world.point_at(A, CLINIC);
    assert!(first.is_some());
    assert_eq!(points(&world), [first, None, None]);

    // Neither a refusal, an outage, age nor a restart repeats it.
    lock(&world.network.old_release).clear();
    lock(&world.network.cut_off).clear();
    world.executor.advance(40 * DAY_MS);
    world.restart_with(CLINIC, |_| {});
    world.attach_copies();
    world.commit_times(2);
    tell(&world, CLINIC);
    assert_eq!(points(&world), [first, None, None]);

    // The upgraded node tells its own point, and is told one in return.
    tell(&world, B);
    exchange(&world, CLINIC, C);
    tell(&world, CLINIC);
    let second = world.point_at(B, CLINIC);
    assert!(second > first);
    assert_eq!(points(&world), [first, second, second]);
}

#[test]
fn pruning_voids_only_the_points_of_the_sites_that_it_concerns() {
    let world = World::new();
    world.tell_points();
    exchange(&world, CLINIC, C);
    let messages = &world[CLINIC].exchange.messages;
    messages.prune_exchanges(UnixMillis(u64::MAX)).unwrap();
    let is_valid = |node: usize| {
        let period = world.point_at(node, CLINIC).unwrap();
        messages.exchanged_since(&world[node].site_id(), period).unwrap().is_some()
    };
    assert_eq!([B, C].map(is_valid), [true, false]);
}

#[test]
fn a_restored_node_keeps_new_points_once_it_is_answered() {
    let mut world = World::new();
    world.tell_points();
    let backup = world.backup_of(CLINIC);
    exchange(&world, C, CLINIC);
    world.tell_points();
    let lost = world.point_at(CLINIC, C);
    world.restore_with_points(CLINIC, &backup);
    assert!(world.point_at(CLINIC, C) < lost);
    finish(&world);
    world.tell_points();
    assert!(world.point_at(CLINIC, C) > lost);
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum History {
    /// The point is older than all cases.
    OldBackup,
    NoPoint,
    Pruned,
    /// Hospital C is restored to a time before it told the point, and gets the case back.
    AnswererRestored,
    /// The node is told a point before it is answered, and is then restored from a backup of that time.
    RestoredTwice,
    /// The machine is reset, and takes a point before it notices.
    Snapshot,
    /// The machine is reset and never notices. It is offered a point, and is then restored from a backup of that time.
    UnnoticedSnapshot,
}

#[test]
fn a_lost_case_returns_whatever_became_of_the_point() {
    use History::{AnswererRestored, NoPoint, OldBackup, Pruned, RestoredTwice, Snapshot, UnnoticedSnapshot};
    for history in [OldBackup, NoPoint, Pruned, AnswererRestored, RestoredTwice, Snapshot, UnnoticedSnapshot] {
        let mut alliance = Alliance::new();
        let first_backup_of_c = alliance.backup_of(C);
        if history != NoPoint {
            alliance.tell_points();
        }
        let mut backup = alliance.backup_of(CLINIC);
        let image = alliance[CLINIC].host.disk.image();
        let id = open_case(&alliance);
        sign(&alliance, &id);
        match history {
            OldBackup | NoPoint => alliance.tell_points(),
            Pruned => alliance[C].exchange.messages.prune_exchanges(UnixMillis(u64::MAX)).unwrap(),
            AnswererRestored => {
                alliance.world.restore_with_points(C, &first_backup_of_c);
                finish(&alliance);
                alliance.tell_points();
            }
            RestoredTwice => {
                alliance.world.restore_with_points(CLINIC, &backup);
                alliance.tell_points();
                backup.disk = alliance[CLINIC].host.disk.image();
            }
            Snapshot => {
                reset(&mut alliance.world, CLINIC, &image);
                alliance.tell_points();
                ok(alliance[CLINIC].restrictions().note_rollback(alliance.now()));
            }
            UnnoticedSnapshot => {
                alliance.tell_points();
                reset(&mut alliance.world, CLINIC, &image);
                exchange(&alliance, C, CLINIC);
                alliance.tell_points();
                backup.disk = alliance[CLINIC].host.disk.image();
            }
        }
        if history != Snapshot {
            alliance.world.restore_with_points(CLINIC, &backup);
        }
        finish(&alliance);
        let case = alliance.at(CLINIC).book.get(&id.parse().unwrap()).unwrap();
        assert!(case.is_some_and(|case| case.state.signed().is_some()), "{history:?}");
    }
}

#[test]
fn a_case_lost_in_a_reset_that_no_copy_shows_returns_with_the_next_restore() {
    for link in [None, Some(CopyLink::Unreachable)] {
        let mut alliance = Alliance::new();
        alliance.tell_points();
        let image = alliance[CLINIC].host.disk.image();
        let id = open_case(&alliance);
        sign(&alliance, &id);
        reset(&mut alliance.world, CLINIC, &image);
        if let Some(link) = link {
            alliance.copy_of(CLINIC).set_link(link);
        }
        ok(alliance[C].exchange.inbox.reconciliation.tell_points());
        let backup = alliance.backup_of(CLINIC);
        alliance.world.restore_with_points(CLINIC, &backup);
        finish(&alliance);
        assert_eq!(alliance.statuses("doctor", &id), ["final"], "{link:?}");
    }
}

#[test]
fn a_point_that_its_node_has_forgotten_in_a_reset_is_void() {
    let mut world = World::new();
    world.tell_points();
    let first = world.point_at(CLINIC, C).unwrap();
    let image = world[C].host.disk.image();
    world.executor.advance(60_000);
    world.commit_times(2);
    exchange(&world, C, CLINIC);
    world.tell_points();
    let forgotten = world.point_at(CLINIC, C).unwrap();
    world.executor.advance(60_000);
    reset(&mut world, C, &image);
    exchange(&world, C, CLINIC);
    let messages = &world[C].exchange.messages;
    let next = messages.begin_period().unwrap();
    assert!(first < forgotten && forgotten < next);
    let exchanges = |period| messages.exchanged_since(&world[CLINIC].site_id(), period).unwrap().map(|all| all.len());
    assert_eq!([first, forgotten, next].map(exchanges), [Some(1), None, Some(0)]);
}

#[test]
fn a_referral_returns_to_either_side_since_its_point() {
    for restored in [CLINIC, B] {
        let mut alliance = Alliance::new();
        alliance.tell_points();
        let backup = alliance.backup_of(restored);
        let id = alliance.refer(letter("hospital-b", &[CHEST])).unwrap();
        alliance.world.restore_with_points(restored, &backup);
        finish(&alliance);
        assert!(alliance.at(restored).book.referral(&id.parse().unwrap()).unwrap().is_some());
    }
}

#[test]
fn a_node_of_release_0_4_is_asked_for_each_pair_without_a_warning() {
    let mut alliance = Alliance::new();
    let backup = alliance.backup_of(CLINIC);
    let id = open_case(&alliance);
    sign(&alliance, &id);
    alliance.world.restore_with_points(CLINIC, &backup);
    lock(&alliance.network.old_release).insert(alliance[C].id());
    deliver(&alliance, CLINIC);
    // That release knows the other topics.
    lock(&alliance.network.old_release).clear();
    assert_eq!([NODE_RESTORED, Topic::RESTORED].map(|topic| queued(&alliance, CLINIC, topic)), [0, 1]);
    let messages = &alliance[CLINIC].exchange.messages;
    assert!(messages.undelivered().unwrap().is_empty());
    assert!(messages.unanswered().unwrap().contains(&(alliance[C].site_id(), false)));
    finish(&alliance);
    assert_eq!(alliance.statuses("doctor", &id), ["final"]);
}

#[test]
fn a_node_of_release_0_4_is_sent_everything() {
    let alliance = Alliance::new();
    alliance.tell_points();
    close_cases(&alliance, 2);
    alliance.tell_points();
    assert_eq!(alliance.forge_on(Topic::RESTORED, CLINIC, C, &Body::Request([1; 16])), SiteReply::Delivered);
    assert!(cost_of_answer(&alliance).messages >= 2, "the log of each case");
    finish(&alliance);
}

#[test]
fn a_node_neither_asks_nor_answers_for_another_nodes_site() {
    let mut world = World::new();
    let backup = world.backup_of(CLINIC);
    for (restored, asked) in [(world[B].site_id(), world[C].site_id()), (world[CLINIC].site_id(), site_id("village"))] {
        let request = NodeRequest { id: [1; 16], cause: Cause::Restored, since: None, pairs: vec![(restored, asked)] };
        assert_ne!(world.forge_on(NODE_RESTORED, CLINIC, C, &request), SiteReply::Delivered);
    }
    world.restore_with_points(CLINIC, &backup);
    let request = world[CLINIC].exchange.messages.awaited().unwrap().unwrap().request;
    let pairs = [B, C].map(|node| (world[node].site_id(), world[CLINIC].site_id())).to_vec();
    world.forge(C, CLINIC, &Body::AllDone { request, pairs });
    let awaited = world[CLINIC].exchange.messages.unanswered().unwrap();
    assert_eq!([B, C].map(|node| awaited.contains(&(world[node].site_id(), false))), [true, false]);
}
