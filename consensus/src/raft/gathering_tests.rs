//! How long commands wait for others, on a simulated clock.

use std::time::Duration;

use futures::FutureExt;
use futures::channel::{mpsc, oneshot};
use openraft::{AsyncRuntime, Instant};
use openraft_rt_sim::{SimInstant, SimRuntime};

use super::gathering::{Gathering, WAIT_MAX};
use super::world::World;
use crate::ids::{Lane, UnixMillis};

/// With what offers so many commands in a lane.
fn gathering() -> (Gathering<SimRuntime>, impl FnMut(Lane, usize)) {
    let ((mut urgent, urgent_offers), (mut bulk, bulk_offers)) = (mpsc::channel(64), mpsc::channel(64));
    let mut command = World::new(&["core:1".into()], UnixMillis(1)).command(0, 0, b"");
    let offer = move |lane, count| {
        command.command.body.stream.lane = lane;
        let sender = if lane == Lane::Urgent { &mut urgent } else { &mut bulk };
        (0..count).for_each(|_| sender.try_send((command.clone(), oneshot::channel().0)).expect("room"));
    };
    (Gathering::new(urgent_offers, bulk_offers), offer)
}

fn at_once(gathering: &mut Gathering<SimRuntime>, on_their_way: usize) -> Option<usize> {
    Some(gathering.next(on_their_way).now_or_never()?.expect("somebody can submit").len())
}

#[test]
fn commands_wait_only_behind_many_and_never_with_an_urgent_one() {
    SimRuntime::with_seed(1).block_on(async {
        let (mut gathering, mut offer) = gathering();
        for (what, lane, count, on_their_way, taken) in [
            ("nothing", Lane::Bulk, 0, 0, None),
            ("one behind few", Lane::Bulk, 1, 7, Some(1)),
            ("few behind many", Lane::Bulk, 10, 32, None),
            ("nearly as many", Lane::Bulk, 18, 32, Some(28)),
            ("few again", Lane::Bulk, 2, 32, None),
            ("an urgent one joins them", Lane::Urgent, 1, 32, Some(3)),
            ("an urgent one alone", Lane::Urgent, 1, 32, Some(1)),
            ("few once more", Lane::Bulk, 2, 32, None),
            ("the many have arrived", Lane::Bulk, 0, 0, Some(2)),
        ] {
            offer(lane, count);
            assert_eq!(at_once(&mut gathering, on_their_way), taken, "{what}");
        }
        offer(Lane::Bulk, 1);
        drop(offer);
        assert_eq!(at_once(&mut gathering, 32), Some(1), "no other can come");
        assert!(gathering.next(32).await.is_none());
    });
}

#[test]
fn the_wait_counts_from_the_first_command_however_often_the_proposer_turns_away() {
    SimRuntime::with_seed(1).block_on(async {
        let (mut gathering, mut offer) = gathering();
        SimRuntime::sleep(Duration::from_secs(1)).await;
        let begun = SimInstant::now();
        for _ in 0..3 {
            offer(Lane::Bulk, 1);
            assert_eq!(at_once(&mut gathering, 100), None);
            SimRuntime::sleep(WAIT_MAX / 5).await;
        }
        assert_eq!(gathering.next(100).await.map(|offers| offers.len()), Some(3));
        assert_eq!(SimInstant::now(), begun + WAIT_MAX);
    });
}
