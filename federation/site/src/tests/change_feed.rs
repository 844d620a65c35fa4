//! The feed of changed studies and patients at hospital A.

use futures::future;
use strum::IntoEnumIterator;

use super::harness::{A, Node, World, image_of, ok};
use crate::SiteError;
use crate::catalogue::CATALOGUE;
use crate::catalogue::feed::{Change, Follower};

/// The studies that a follower gets. It fails for those in `failing`.
fn read(node: &Node, follower: Follower, failing: &[&str]) -> Vec<String> {
    let mut seen = Vec::new();
    ok(node.base.catalogue.feed.catch_up(follower, &*node.base.ports.runtime, |change: Change| {
        seen.extend(change.study().map(str::to_owned));
        let fails = change.study().is_some_and(|it| failing.contains(&it));
        future::ready(if fails { Err(SiteError::inconsistent("the test refuses it")) } else { Ok(()) })
    }));
    seen
}

fn stored(node: &Node) -> usize {
    node.base.catalogue.view().scan_prefix(CATALOGUE, b"Q", usize::MAX).unwrap().len()
}

#[test]
fn each_follower_gets_a_change_once_and_a_restart_loses_none() {
    let mut world = World::new();
    world[A].store_quiet(image_of("1.7", "TRIAL", "P41"));
    world[A].base.catalogue.touch("1.7");
    assert_eq!(stored(&world[A]), 1);
    assert_eq!(read(&world[A], Follower::Recalls, &[]), ["1.7"]);
    assert_eq!(read(&world[A], Follower::Recalls, &[]), [""; 0]);
    world[A].base.catalogue.touch("1.7");
    assert_eq!(read(&world[A], Follower::Recalls, &[]), ["1.7"]);

    world.restart(A);
    for follower in Follower::iter().rev() {
        assert_eq!(read(&world[A], follower, &[]), ["1.7"], "{follower:?}");
    }
    assert_eq!(stored(&world[A]), 0);
}

#[test]
fn a_failing_change_is_retried_and_holds_up_neither_others_nor_their_deletion() {
    let mut world = World::new();
    world[A].base.catalogue.touch("1.7");
    for round in 0..10 {
        (0..40).for_each(|it| world[A].base.catalogue.touch(&format!("1.8.{round}.{it}")));
        for follower in Follower::iter().rev() {
            let seen = read(&world[A], follower, if follower == Follower::Recalls { &["1.7"] } else { &[] });
            assert_eq!(seen.iter().filter(|it| *it != "1.7").count(), 40);
            assert!(follower != Follower::Recalls || seen.contains(&"1.7".to_owned()));
        }
    }
    assert!(stored(&world[A]) < 130);
    world.restart(A);
    assert!(read(&world[A], Follower::Recalls, &[]).contains(&"1.7".to_owned()));
}

#[test]
fn followers_go_on_with_a_full_disk() {
    let world = World::new();
    world[A].base.catalogue.touch("1.7");
    world[A].host.disk.set_full(true);
    world[A].base.catalogue.touch("1.8");
    for follower in Follower::iter().filter(|it| !it.is_optional()) {
        assert_eq!(read(&world[A], follower, &[]), ["1.7", "1.8"]);
    }
    assert_eq!(stored(&world[A]), 0);
}
