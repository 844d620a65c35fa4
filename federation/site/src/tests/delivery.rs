//! The delivery queue: order, backoff, expiry, cost, and what earlier releases left queued.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use futures::future;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;
use tessera_consensus::wire::encode;
use tessera_federation::wire::v2::Topic;
use tessera_federation::{ConsultationId, MessageId};
use tessera_storage::engine::Batch;

use super::harness::{A, B, HOUR_MS, World, ok};
use crate::delivery::{Blocks, Outcome, Place, Policy, Queue, QueueStatus, Records};
use crate::features::commitments::{Commitment, CommitmentQueue, Unreported};
use crate::features::consultation::{Notice, NoticeKind};
use crate::store::{Prefix, Store};
use crate::{DAY_MS, Result, lock};

const POLICY: Policy = Policy {
    name: "test",
    action: "test",
    backoff_ms: (1_000, 8_000),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: false,
};

/// Destination, key and number.
type Item = (u8, u32, u64);

#[derive(Clone, Copy)]
enum Fault {
    Fails(Blocks),
    Hangs,
    Panics,
}

/// Both the records and the receiver.
#[derive(Default)]
struct Bench {
    stored: Mutex<BTreeSet<Item>>,
    reads: AtomicUsize,
    faults: Mutex<BTreeMap<u64, Fault>>,
    tried: Mutex<Vec<u64>>,
    delivered: Mutex<Vec<Item>>,
}

impl Records<Item> for Arc<Bench> {
    fn id(&self, item: &Item) -> Vec<u8> {
        encode(item)
    }

    fn all(&self, _: &Store) -> Result<Vec<Item>> {
        self.reads.fetch_add(lock(&self.stored).len(), Ordering::SeqCst);
        Ok(lock(&self.stored).iter().rev().copied().collect())
    }

    fn contains(&self, _: &Store, item: &Item) -> Result<bool> {
        self.reads.fetch_add(1, Ordering::SeqCst);
        Ok(lock(&self.stored).contains(item))
    }

    fn put(&self, _: &Store, _: &mut Batch, _: &Item) {}

    fn delete(&self, _: &Store, _: &mut Batch, item: &Item) -> Result<()> {
        lock(&self.stored).remove(item);
        Ok(())
    }
}

impl Bench {
    async fn receive(&self, item: Arc<Item>) -> Result<Outcome> {
        lock(&self.tried).push(item.2);
        let fault = lock(&self.faults).get(&item.2).copied();
        match fault {
            Some(Fault::Fails(blocks)) => return Ok(Outcome::failed(blocks, format!("no {}", item.2))),
            Some(Fault::Hangs) => future::pending().await,
            Some(Fault::Panics) => panic!("a faulty attempt"),
            None => lock(&self.delivered).push(*item),
        }
        Ok(Outcome::Done)
    }
}

struct Rig {
    world: World,
    bench: Arc<Bench>,
    queue: Arc<Queue<Item>>,
}

impl Rig {
    fn new(stored: impl IntoIterator<Item = Item>, faults: &[(u64, Fault)]) -> Self {
        let (world, bench) = (World::new(), Arc::<Bench>::default());
        lock(&bench.stored).extend(stored);
        lock(&bench.faults).extend(faults.iter().copied());
        let place = |it: &Item| Place {
            destination: vec![it.0],
            key: Some(encode(&it.1)),
            rank: (0, it.2),
            since: None,
            ..Place::default()
        };
        let queue = Queue::new(&world[A].base.deliveries, POLICY, bench.clone(), place);
        let parts = Arc::new((queue.clone(), bench.clone()));
        world[A].supervisor.spawn("test", &parts, |it| async move { it.0.run(|item| it.1.receive(item)).await });
        Self { world, bench, queue }
    }

    fn add(&self, item: Item) {
        self.queue.put(&mut Batch::new(), item);
        lock(&self.bench.stored).insert(item);
        self.queue.wake();
    }

    /// The attempts in this time.
    fn pass(&self, ms: u64) -> Vec<u64> {
        self.world.executor.advance(ms);
        std::mem::take(&mut lock(&self.bench.tried))
    }

    fn heal(&self) {
        lock(&self.bench.faults).clear();
    }
}

fn status(world: &World) -> QueueStatus {
    world[A].base.deliveries.status().unwrap().remove(0)
}

#[test]
fn a_failure_holds_up_only_what_it_blocks() {
    for (fault, first, later) in [
        (Fault::Fails(Blocks::Nothing), vec![1, 2, 3, 4], vec![1]),
        (Fault::Fails(Blocks::Key), vec![1, 3, 4], vec![1, 2]),
        (Fault::Fails(Blocks::Destination), vec![1, 4], vec![1, 2, 3]),
        (Fault::Hangs, vec![1, 4], vec![]),
    ] {
        let rig = Rig::new([(0, 0, 1), (0, 0, 2), (0, 1, 3), (1, 0, 4)], &[(1, fault)]);
        assert_eq!(BTreeSet::from_iter(rig.pass(999)), BTreeSet::from_iter(first));
        rig.heal();
        assert_eq!(rig.pass(1), later);
    }
}

#[test]
fn pauses_double_up_to_the_limit_and_an_idle_queue_has_no_timer() {
    for blocks in [Blocks::Nothing, Blocks::Key, Blocks::Destination] {
        let rig = Rig::new([(0, 0, 1)], &[(1, Fault::Fails(blocks))]);
        let (since, _) = (rig.world.now(), rig.pass(0));
        assert_eq!(Vec::from_iter((1..30).filter(|_| !rig.pass(1_000).is_empty())), [1, 3, 7, 15, 23]);
        let shown = status(&rig.world);
        assert_eq!(
            (shown.waiting, shown.oldest, shown.last_error.as_ref().map(|it| it.as_str())),
            (1, Some(since), Some("no 1"))
        );
        rig.heal();
        rig.world[A].host.runtime.take_timers();
        rig.queue.retry(&(0, 0, 1)).unwrap();
        assert_eq!([rig.pass(0), rig.pass(HOUR_MS)], [vec![1], vec![]]);
        let shown = status(&rig.world);
        assert_eq!((shown.waiting, shown.last_error, rig.world[A].host.runtime.take_timers()), (0, None, vec![]));
    }
}

#[test]
fn failing_keys_take_turns_and_a_new_item_goes_at_once() {
    let faults = Vec::from_iter((0..20).map(|number| (number, Fault::Fails(Blocks::Key))));
    let rig = Rig::new((0..20).map(|key| (0, key, key.into())), &faults);
    assert_eq!([rig.pass(0), rig.pass(20_000)], [(); 2].map(|()| Vec::from_iter(0..20)));
    rig.add((0, 0, 20));
    rig.add((0, 21, 21));
    assert_eq!(rig.pass(0), [21]);
    rig.queue.remove(Batch::new(), &(0, 0, 0)).unwrap();
    assert_eq!(rig.pass(0), [20]);
}

#[test]
fn only_a_stored_item_is_sent_also_after_a_panic() {
    let rig = Rig::new([(0, 0, 1), (0, 0, 2)], &[(1, Fault::Panics)]);
    rig.queue.put(&mut Batch::new(), (0, 0, 3));
    assert_eq!(rig.pass(0), [1]);
    rig.heal();
    lock(&rig.bench.stored).remove(&(0, 0, 2));
    assert_eq!(rig.pass(HOUR_MS), [1]);
    lock(&rig.bench.stored).insert((0, 0, 3));
    rig.queue.wake();
    assert_eq!(rig.pass(0), [3], "its batch was submitted late");
}

#[test]
fn every_item_arrives_once_and_in_the_order_of_its_key() {
    let (rig, mut rng) = (Rig::new([], &[]), ChaCha20Rng::seed_from_u64(1));
    for number in 0..2_000 {
        let item = (rng.random_range(0..3), rng.random_range(0..5), number);
        rig.add(item);
        match rng.random_range(0..12) {
            0 | 1 => _ = lock(&rig.bench.faults).insert(number, Fault::Fails(Blocks::Key)),
            2 => _ = lock(&rig.bench.faults).insert(number, Fault::Fails(Blocks::Destination)),
            3 => rig.queue.retry(&item).unwrap(),
            4 => rig.heal(),
            _ => _ = rig.pass(rng.random_range(0..2_000)),
        }
    }
    rig.heal();
    rig.pass(20_000);
    let mut delivered = lock(&rig.bench.delivered).clone();
    delivered.sort_by_key(|it| (it.0, it.1));
    assert!(delivered.len() == 2_000 && delivered.is_sorted_by(|one, next| one < next));
}

#[test]
fn a_backlog_of_100_000_is_read_once() {
    let backlog = (0..100_000).map(|number| (0, number / 2, number.into()));
    let rig = Rig::new(backlog, &[(0, Fault::Fails(Blocks::Destination))]);
    for number in 100_000..100_100 {
        rig.add((1, 0, number));
        assert!(rig.pass(1_000).contains(&number));
    }
    assert_eq!(status(&rig.world).waiting, 100_000);
    assert!(rig.bench.reads.load(Ordering::SeqCst) < 101_000);
}

#[test]
fn what_a_release_left_queued_keeps_its_order() {
    let mut world = World::new();
    let (store, case, at) = (&world[A].base.store, ConsultationId::from_bytes([7; 16]), world.now());
    let (here, there) = (world[A].site_id(), world[B].site_id());
    for number in 0..8_u8 {
        let (id, order, lane) =
            (MessageId::from_bytes([!number; 16]), u64::from(number), (&here, &there, Topic::PEER_REVIEW));
        store.write(Prefix::QueuedMessages, id.as_bytes(), &(id, order, lane, [number; 16], at)).unwrap();
        store.write(Prefix::MessageBodies, id.as_bytes(), &vec![number]).unwrap();
        let result = (number.to_string(), "his", &here, 0_u8, at, "1.2.3", "", (0_u8, case, order), order);
        store.write(Prefix::QueuedResults, result.0.as_bytes(), &result).unwrap();
        let kind = if number == 7 { NoticeKind::CriticalFinding } else { NoticeKind::Reported };
        let notice = (kind, at.plus_ms(order), case, order, &here, "doctor");
        store.write(Prefix::Notices, &encode(&notice), &notice).unwrap();
    }
    ok(store.sync());
    world.restart(A);
    let (exchange, posted) = (&world[A].exchange, Mutex::new(Vec::new()));
    let results = world[A].base.results.undelivered().unwrap();
    assert_eq!(String::from_iter(results.into_iter().map(|it| it.0.id)), "01234567");
    let post = |it: Arc<Notice>| {
        lock(&posted).push(it.entry);
        future::ok(Outcome::Done)
    };
    ok(exchange.consultations.writer.notices.queue.round(|_| false, post));
    assert_eq!(*lock(&posted), [7, 0, 1, 2, 3, 4, 5, 6]);
    assert!(exchange.messages.queued().unwrap().iter().map(|it| it.about[0]).eq(0..8));
    assert_eq!([&here, &there].map(|to| exchange.messages.waiting_for(to).unwrap()), [0, 8]);
    world[A].start();
    world.executor.advance(100);
    assert_eq!(exchange.messages.rejected().unwrap().len(), 8, "the other site has read each body");
}

/// The worker of a node whose devices cannot be reached.
fn start_commitments(world: &World) -> Arc<CommitmentQueue> {
    let queue = Arc::new(CommitmentQueue::new(&world[A].base));
    let unreachable = |_| future::err(Unreported::Unreachable("down".into()));
    world[A].supervisor.spawn("test", &queue, move |it| async move { it.run(unreachable).await });
    world.executor.advance(0);
    queue
}

#[test]
fn an_expiry_is_reported_also_after_a_restart() {
    let mut world = World::new();
    let (store, site, at) = (world[A].base.store.clone(), world[A].site_id(), world.now());
    // As release 0.3 stores them.
    for (name, transaction) in [(b"CT\\1", "1"), (b"CT\\2", "2")] {
        store.write(Prefix::Commitments, name, &("CT", transaction, &site, "NODE", at.0)).unwrap();
        store.write(Prefix::CommitmentObjects, name, &7_u8).unwrap();
    }
    let (queue, request) = (start_commitments(&world), Commitment::new("CT", "2", site, "NODE", at));
    let shown = [71 * HOUR_MS, 2 * HOUR_MS].map(|ms| {
        world.executor.advance(ms);
        (status(&world).waiting, status(&world).expired, queue.objects::<u8>(&request).unwrap())
    });
    assert_eq!(shown, [(2, 0, Some(7)), (0, 2, None)]);
    ok(store.sync());
    world.restart(A);
    start_commitments(&world);
    assert_eq!(status(&world).expired, 2);
    world.executor.advance(3 * DAY_MS);
    assert_eq!(status(&world).expired, 0);
}

#[test]
fn a_repeated_commitment_request_gets_its_own_report_once_its_association_ends() {
    let world = World::new();
    let queue = start_commitments(&world);
    let [first, again] = [0, 1].map(|ms| Commitment::new("CT", "1", world[A].site_id(), "", world.now().plus_ms(ms)));
    assert!(ok(queue.accept(&first, &1_u8)) && ok(queue.accept(&again, &2_u8)));
    queue.delivered(&first).unwrap();
    world.executor.advance(29_000);
    assert_eq!((queue.objects(&again).unwrap(), status(&world).last_error), (Some(2_u8), None));
    queue.release(&again).unwrap();
    world.executor.advance(0);
    assert_eq!(status(&world).last_error.as_ref().map(|it| it.as_str()), Some("down"));
}
