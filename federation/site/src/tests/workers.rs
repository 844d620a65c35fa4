//! The workers act on events, and do not poll.

use std::collections::BTreeMap;

use tessera_consensus::wire::v1::Kind;
use tessera_federation::machine;
use tessera_federation::wire::v1::{CONSENT, LINK, STUDY};

use super::harness::{A, B, C, CLINIC, HOUR_MS, Node, QUIET_PERIOD_MS, REGULATOR, SECOND_MS, World, image, patient};

const CLOCK_FLOOR_MS: u128 = 10_000;
const LOOKUP_ANCHOR_MS: u128 = 60_000;

/// How many timers of each length in milliseconds the node has created since the last call.
fn timers(node: &Node) -> BTreeMap<u128, usize> {
    let mut counts = BTreeMap::new();
    for duration in node.host.runtime.take_timers() {
        *counts.entry(duration.as_millis()).or_default() += 1;
    }
    counts
}

fn in_ledger(world: &World, kind: Kind) -> u64 {
    machine::count(world[C].replica().view(), kind).expect("a working disk")
}

/// Lets time pass while an idle core certifies every five seconds.
fn idle(world: &World, ms: u64) {
    for _ in 0..ms / (5 * SECOND_MS) {
        world.executor.advance(5 * SECOND_MS);
        world.commit_instantly();
    }
}

#[test]
fn an_idle_site_has_only_the_timers_of_the_clock_floor_and_the_lookup_anchor() {
    let world = World::with_workers();
    // The workers must come to rest after work, too.
    world[A].load_rows(&["TRIAL,1,resident,110101199003070003"]);
    world[A].store_quiet(image("1.2.3", 1));
    world[A].record_grant(&patient(1));
    world[A].history_of(&patient(1), "d001");
    idle(&world, 120 * SECOND_MS);
    assert_eq!([STUDY, LINK, CONSENT].map(|kind| in_ledger(&world, kind)), [1; 3]);

    let nodes = [A, B, CLINIC, REGULATOR];
    nodes.into_iter().for_each(|at| drop(timers(&world[at])));
    idle(&world, HOUR_MS);
    for at in nodes {
        let mut expected = BTreeMap::from([(CLOCK_FLOOR_MS, 360)]);
        // Only hospital A has a lookup that awaits its anchor.
        expected.extend((at == A).then_some((LOOKUP_ANCHOR_MS, 60)));
        // A hospital sends its quality report, and forgets declined cases, daily.
        expected.extend((at != REGULATOR).then_some((u128::from(24 * HOUR_MS), 2)));
        assert_eq!(timers(&world[at]), expected, "at {at}");
    }
}

#[test]
fn nodes_have_each_others_points_seconds_after_their_start() {
    let world = World::new();
    world.attach_copies();
    let world = world.start_workers();
    idle(&world, 10 * SECOND_MS);
    assert!(world.point_at(A, CLINIC).is_some() && world.point_at(CLINIC, A).is_some());
}

#[test]
fn a_new_document_of_a_patient_who_opted_out_starts_a_scan() {
    let (world, resident) = (World::with_workers(), "TRIAL,1,resident,110101199003070003");
    world[A].load_rows(&[resident]);
    idle(&world, 10 * SECOND_MS);
    let (consents, caller) = (&world[A].consent.consents, world[A].caller());
    world.while_committing(consents.opt_out(&caller, "resident:110101199003070003", None)).expect("recorded");
    idle(&world, HOUR_MS / 5);
    let before = in_ledger(&world, CONSENT);
    world[A].load_rows(&[resident, "TRIAL,1,passport,CHN/E10000001"]);
    idle(&world, HOUR_MS / 5);
    assert_eq!(in_ledger(&world, CONSENT), before + 1);
}

#[test]
fn a_study_is_registered_at_the_moment_when_its_quiet_period_ends() {
    let world = World::with_workers();
    let node = &world[A];
    timers(node);
    // The second image restarts the quiet period.
    for number in [1, 2] {
        node.store_at("hospital-a", image("1.2.3", number), world.now().0);
        world.executor.advance(QUIET_PERIOD_MS - 1);
    }
    assert!(node.registration_of("1.2.3").is_none());
    let mut own = timers(node);
    own.retain(|ms, _| ![CLOCK_FLOOR_MS, LOOKUP_ANCHOR_MS].contains(ms));
    assert!(own.values().sum::<usize>() <= 20, "a few of each catalogue watcher for each image: {own:?}");

    world.executor.advance(1);
    assert_eq!(node.registration_of("1.2.3").map(|registration| registration.revision), Some(1));
    world.commit_instantly();
    assert_eq!(in_ledger(&world, STUDY), 1);
    assert!(!node.registration.registrations.is_awaited("1.2.3").expect("a working disk"));
}

/// Two hospitals queue a command that needs the same presence slot. The clock stands still, so no timer can help.
fn assert_conflict_is_resolved_at_once(kind: Kind, enqueue: fn(&Node)) {
    let world = World::with_workers();
    let pending = || [A, B].map(|at| world[at].pending_commands().expect("a working disk")).iter().sum::<u64>();
    enqueue(&world[A]);
    enqueue(&world[B]);
    world.commit_instantly();
    assert_eq!((in_ledger(&world, kind), pending()), (1, 1), "one of them is rejected");
    world.commit_instantly();
    assert_eq!((in_ledger(&world, kind), pending()), (2, 0));
}

#[test]
fn a_conflicted_consent_is_resubmitted_without_a_timer() {
    assert_conflict_is_resolved_at_once(CONSENT, |node| {
        node.record_grant(&patient(1));
    });
}

#[test]
fn a_conflicted_link_is_resubmitted_without_a_timer() {
    assert_conflict_is_resolved_at_once(LINK, |node| {
        node.load_rows(&["TRIAL,1,hospital,TRIAL/2"]);
        assert!(node.link(&patient(1), &patient(2)));
    });
}
