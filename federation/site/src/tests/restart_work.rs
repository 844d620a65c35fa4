//! After a restart, the workers read what has changed instead of the whole history, and miss nothing. Hospital A
//! examines the patients, and hospital B accepts their studies.

use strum::IntoEnumIterator;
use tessera_federation::RecognitionId;

use super::harness::{A, B, Node, World, ok};
use super::routine_work::{accept, accepted_through_rows, consent, image, row, typed, uid};
use crate::catalogue::feed::Follower;
use crate::features::recognition::{AlertKind, DUE_CHECKS, PROMPTS};
use crate::store::journal::wire::Kind;
use crate::store::{Sweep, SweepMark};

const SIZES: [u32; 2] = [2, 10];

/// One round of a worker, and the node at which it has a history.
struct Work {
    name: &'static str,
    at: usize,
    run: fn(&Node),
}

const WORK: [Work; 4] = [
    Work { name: "alerts", at: B, run: |node| assert!(ok(node.recognition.alerts.round())) },
    Work { name: "pruning", at: B, run: |node| ok(node.results().prune()) },
    Work {
        name: "opt-outs",
        at: A,
        run: |node| assert!(node.consent.consents.opt_outs_in_ledger().unwrap().is_empty()),
    },
    Work {
        name: "denials",
        at: A,
        run: |node| assert!(node.base.store.journal_entries_of(Kind::Denial).unwrap().is_empty()),
    },
];

/// Stands in for the workers that this test does not run.
fn empty_feed(node: &Node) {
    for follower in Follower::iter().filter(|follower| !follower.is_optional()) {
        ok(node.base.catalogue.feed.catch_up(follower, &*node.base.ports.runtime, |_| std::future::ready(Ok(()))));
    }
}

/// A world whose workers have done all their work.
fn with_history(patients: u32) -> World {
    let world = World::with_assessed_study();
    for number in 100..100 + patients {
        world[A].store_quiet(image(number));
    }
    world.publish(A);
    world.publish(A);
    for number in 100..100 + patients {
        consent(&world, number);
        accept(&world, typed(number), uid(number));
    }
    world.commit();
    for work in &WORK {
        (work.run)(&world[work.at]);
    }
    empty_feed(&world[B]);
    world
}

/// The rows that each kind of work reads.
fn costs(world: &World) -> [usize; 4] {
    WORK.map(|work| {
        let node = &world[work.at];
        let before = node.host.disk.reads();
        (work.run)(node);
        node.host.disk.reads() - before
    })
}

#[test]
fn neither_a_restart_nor_a_later_round_reads_the_history() {
    let [short, long] = SIZES.map(|patients| {
        let mut world = with_history(patients);
        world.restart(A);
        world.restart(B);
        // An edit before the first round is no lost one.
        world[B].load_rows(&[&row(900)]);
        [costs(&world), costs(&world)]
    });
    // A scan reads at least one row for each further patient.
    let further = (SIZES[1] - SIZES[0]) as usize;
    for (short, long) in short.iter().zip(&long) {
        for (index, work) in WORK.iter().enumerate() {
            assert!(long[index] < short[index] + further, "{}: {short:?} {long:?}", work.name);
        }
    }
}

/// Restarts hospital B, and returns the rows that the first round of its alerts reads.
fn reads_after_restart(world: &mut World) -> usize {
    world.restart(B);
    let before = world[B].host.disk.reads();
    ok(world[B].recognition.alerts.round());
    world[B].host.disk.reads() - before
}

fn round_on_full_disk(world: &World) {
    world[B].host.disk.set_full(true);
    ok(world[B].recognition.alerts.round());
    world[B].host.disk.set_full(false);
}

#[test]
fn a_due_check_stays_until_a_checkpoint_covers_it() {
    let world = with_history(1);
    let store = &world[B].base.store;
    let prompt = PROMPTS.all(store).unwrap().remove(0).id;
    DUE_CHECKS.write(store, &prompt, &prompt).unwrap();
    round_on_full_disk(&world);
    assert!(DUE_CHECKS.contains(store, &prompt).unwrap());
    ok(world[B].recognition.alerts.round());
    assert!(DUE_CHECKS.is_empty(store).unwrap());
}

#[test]
fn an_interrupted_sweep_goes_on_with_its_next_page() {
    const BEYOND_PAGE: usize = 40;
    let mut world = with_history(1);
    let routine = reads_after_restart(&mut world);
    let mut prompt = PROMPTS.all(&world[B].base.store).unwrap().remove(0);
    for number in 0..Sweep::PAGE + BEYOND_PAGE {
        prompt.id = RecognitionId::from_bytes((number as u128).to_be_bytes());
        PROMPTS.write(&world[B].base.store, &prompt.id, &prompt).unwrap();
    }
    SweepMark::void_all(&world[B].base.store).unwrap();

    let first_page = reads_after_restart(&mut world);
    let second_page = reads_after_restart(&mut world);
    assert!((routine + BEYOND_PAGE..first_page / 2).contains(&second_page), "{routine} {first_page} {second_page}");
    assert!(reads_after_restart(&mut world) < routine + BEYOND_PAGE);
}

#[test]
fn every_acceptance_is_checked_again_when_a_change_may_have_been_missed() {
    let occasions: [fn(&World); 4] = [
        round_on_full_disk,
        |world| drop(world[B].load_rows(&[&row(900)])),
        |world| world[B].base.store.note_restore(true).unwrap(),
        |world| SweepMark::void_all(&world[B].base.store).unwrap(),
    ];
    let mut world = with_history(SIZES[1]);
    let routine = reads_after_restart(&mut world);
    for (number, occasion) in occasions.into_iter().enumerate() {
        occasion(&world);
        assert!(reads_after_restart(&mut world) >= routine + 2 * SIZES[1] as usize, "occasion {number}");
        assert!(reads_after_restart(&mut world) < routine + SIZES[1] as usize, "after occasion {number}");
    }
}

#[test]
fn a_correction_just_before_a_crash_reaches_the_acceptance() {
    let corrections: [fn(&World); 3] = [
        |world| drop(world[A].remove_rows(&[&row(100)])),
        |world| drop(world[B].remove_rows(&[&row(200)])),
        |world| drop(world[B].load_rows(&["TRIAL,P200,resident,110101199003070003"])),
    ];
    for (number, correct) in corrections.into_iter().enumerate() {
        let mut world = accepted_through_rows();
        ok(world[B].recognition.alerts.round());
        correct(&world);
        world.commit_times(3);
        world.restart(B);
        ok(world[B].recognition.alerts.round());
        let open = ok(world[B].recognition.alerts.open(&world[B].caller()));
        let mut alerts = open.iter().flat_map(|prompt| &prompt.alerts);
        assert!(alerts.any(|alert| alert.kind == AlertKind::Unlinked), "correction {number}");
    }
}
