//! The ledger's links end up as the crosswalk states them, whatever the replica shows while a row changes.

use tessera_consensus::{LedgerSize, replica};
use tessera_federation::history;
use tessera_storage::memory::MemoryEngine;

use super::harness::{A, B, CLINIC, HOUR_MS, World, identifier, image, ok};
use crate::patient_keys::Caching;

const ROW: &str = "TRIAL,1,passport,CHN/E10000001";
const PASSPORT: &str = "passport:CHN/E10000001";

/// The clinic's study is registered under its patient ID, so only a link leads to it from the passport.
fn world_with_a_study() -> World {
    let world = World::new();
    world[CLINIC].store_quiet(image("1.2.3", 1));
    world.register(CLINIC);
    world
}

fn set_row(world: &World, is_present: bool) {
    let report = if is_present { world[CLINIC].load_rows(&[ROW]) } else { world[CLINIC].remove_rows(&[ROW]) };
    assert!(report.refused.is_empty(), "{report:?}");
}

/// The clinic's links that another hospital finds in force.
fn links_in_force(world: &World) -> usize {
    let keys = ok(world[B].base.keys.for_reading(&identifier(PASSPORT), Caching::Store));
    let links = history::look_up(world[B].replica(), &keys).expect("a working disk").links;
    links.iter().filter(|it| it.ended.is_none() && it.details.site == world[CLINIC].site_id()).count()
}

fn download_until(world: &World, size: LedgerSize) {
    let from = world[CLINIC].replica().size();
    if from < size {
        let entries = world[A].replica().entries(from, size, usize::MAX).expect("a working disk");
        world[CLINIC].replica().apply_entries(from, &entries).expect("the entries apply");
    }
}

/// The row is loaded and removed in turn. The last change comes when a new download has reached only some of the others.
#[test]
fn a_row_that_changes_while_the_replica_is_downloaded_again_takes_effect() {
    let mut wrong = Vec::new();
    for (changes, downloaded) in (1..=3).flat_map(|all| (0..=all).map(move |downloaded| (all, downloaded))) {
        let mut world = world_with_a_study();
        let mut certificates = vec![world.certificate(world.now())];
        for change in 0..changes {
            set_row(&world, change % 2 == 0);
            world.commit();
            certificates.push(world.certificate(world.now()));
        }
        world.executor.advance(HOUR_MS);
        let empty = MemoryEngine::open(&replica::TABLES).expect("valid tables").auto_flush(true);
        world.restart_with(CLINIC, |host| host.ledger_disk = empty);
        download_until(&world, certificates[downloaded].checkpoint().size);
        world[CLINIC].take_certificate(certificates.swap_remove(downloaded));

        let is_present = changes % 2 == 0;
        set_row(&world, is_present);
        download_until(&world, world[A].replica().size());
        world.commit();
        world.register(CLINIC);
        let links = links_in_force(&world);
        if links != usize::from(is_present) {
            wrong.push(format!("{downloaded} of {changes} changes downloaded: {links} links"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_link_that_lost_a_conflict_is_not_retried_without_its_row() {
    let world = world_with_a_study();
    assert!(world[A].link(&identifier("hospital:TRIAL/2"), &identifier(PASSPORT)));
    set_row(&world, true);
    set_row(&world, false);
    world.commit_times(3);
    assert_eq!(links_in_force(&world), 0);
}
