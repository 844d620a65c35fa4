//! When tallies are sent, to whom, and what a regulator accepts of them.

use tessera_clinical::Day;
use tessera_consensus::LedgerIndex;
use tessera_storage::engine::Batch;

use super::harness::{A, B, C, CLINIC, HOUR_MS, REGULATOR, World, ok, patient, site_id};
use crate::DAY_MS;
use crate::features::measures::{Measure, Measures};
use crate::features::policy::PolicyDocument;
use crate::features::tallies::{Statement, Tally};
use crate::patient_keys::Caching;

/// The tallies of one node that the regulator can open.
fn received(world: &World, from: usize) -> Vec<Tally> {
    let (ledger, sealing) = (&world[REGULATOR].base.ledger, &world[REGULATOR].host.credentials.sealing);
    let leaves = (0..ledger.replica().size().0).map(LedgerIndex).map(|index| (index, ledger.leaf(index).unwrap()));
    let own = leaves.filter(|(_, leaf)| leaf.command.body.stream.node == world[from].id());
    own.filter_map(|(index, leaf)| Tally::open(ledger, sealing, index, &leaf).unwrap()).collect()
}

fn month(world: &World) -> u32 {
    Day::at(world.now().0, 8).month()
}

fn this_month(world: &World, site: &str) -> Measures {
    world.commit_times(2);
    let mut statement = Statement::default();
    for node in [A, B, C, CLINIC] {
        let rows = received(world, node).into_iter().flat_map(|it| it.rows);
        for row in rows.filter(|it| it.site.as_str() == site && it.month == month(world)) {
            statement.merge(world[node].id(), &row);
        }
    }
    statement.measures()
}

/// Those that the regulator counts as due and as late.
pub(super) fn findings(world: &World, site: &str) -> [u64; 2] {
    let measures = this_month(world, site);
    [Measure::CriticalDue, Measure::CriticalLate].map(|it| measures.get(it).unwrap())
}

fn start(world: &World, node: usize) {
    world[node].count_examinations();
    let worker = world[node].tallies.clone().run();
    world[node].base.ports.runtime.spawn(Box::pin(async move { worker.await.unwrap() }));
}

#[test]
fn a_tally_waits_until_the_studies_are_counted() {
    let world = World::with_study();
    start(&world, A);
    let entries_written = || {
        let before = world[A].replica().size().0;
        world.commit_times(3);
        world[A].replica().size().0 - before
    };
    entries_written();
    world.executor.advance(crate::DAY_MS);
    (2..6).for_each(|it| world[A].store_quiet(super::harness::image(&format!("1.7.{it}"), it)));
    assert_eq!(entries_written(), 0);
    world[A].count_examinations();
    assert!(entries_written() > 0);
}

#[test]
fn key_requests_count_identifiers_whatever_the_years_and_the_threshold() {
    for mut world in [World::with_study(), super::index_keys::protected()] {
        let counted = |world: &World| {
            [A, B, C].iter().for_each(|node| world[*node].tallies.send().unwrap());
            this_month(world, "clinic").get(Measure::KeyRequests)
        };
        assert_eq!(counted(&world), Some(0));
        (100..107).for_each(|it| drop(ok(world[CLINIC].base.keys.for_reading(&patient(it), Caching::Forget))));
        assert_eq!(counted(&world), Some(7));
        world.restart(A);
        world.commit();
        // These ask for one year only.
        (200..203).for_each(|it| drop(ok(world[CLINIC].base.keys.for_writing(&patient(it)))));
        assert_eq!(counted(&world), Some(10));
    }
}

#[test]
fn a_node_states_only_what_is_its_to_state_and_the_newest_examinations_win() {
    let world = World::with_study();
    let regulator = world[A].base.ledger.regulators_for(&site_id("clinic")).unwrap()[0];
    let measures = [Measure::Avoided, Measure::KeyRequests, Measure::Registered];
    for (node, count) in [(CLINIC, 9), (CLINIC, 5), (A, 3), (A, 2)] {
        let counts = Measures::from_iter(measures.map(|it| (it, count)));
        let now = month(&world);
        let cells = [(now, "clinic"), (now, "stranger"), (now + 100, "clinic"), (202_013, "clinic")];
        let cells = cells.map(|(month, site)| ((month, site_id(site)), counts.clone()));
        let (tally, base) = (Tally::of(world.now().plus_ms(DAY_MS), cells), &world[node].base);
        let drafts = tally.drafts(&world[node].id(), &regulator, &mut base.ports.runtime.rng());
        ok(base.commands.enqueue_all_durably(drafts.clone(), Batch::new()));
        ok(world[B].base.commands.enqueue_all_durably(drafts, Batch::new()));
    }
    let stated = this_month(&world, "clinic");
    assert_eq!(measures.map(|it| stated.get(it)), [Some(5), Some(3), None]);
    for tally in [received(&world, A), received(&world, CLINIC)].concat() {
        assert!(tally.rows.len() == 1 && tally.made <= world.now(), "{tally:?}");
    }
    assert!(received(&world, B).is_empty(), "a tally is bound to its author");
}

#[test]
fn tallies_do_not_pile_up_and_one_that_has_waited_shows_its_age() {
    let world = World::with_study();
    start(&world, CLINIC);
    // The node hears from the core, but submits nothing.
    for _ in 0..3 {
        world[CLINIC].take_certificate(world.certificate(world.now()));
        world.executor.run_until_stalled();
        assert_eq!(world[CLINIC].outbox().waiting(), 1);
        world.executor.advance(DAY_MS);
    }
    world.commit_times(4);
    assert_eq!(Vec::from_iter(received(&world, CLINIC).iter().map(|it| world.now().since(it.made) / DAY_MS)), [3, 0]);
}

#[test]
fn only_a_lasting_lag_is_reported_and_so_is_its_end() {
    let world = World::with_study();
    world.executor.advance(HOUR_MS);
    start(&world, CLINIC);
    world.executor.run_until_stalled();
    assert_eq!(world[CLINIC].outbox().waiting(), 0);
    world.executor.advance(HOUR_MS);
    world[CLINIC].ledger_advanced();
    world.executor.run_until_stalled();
    world.commit_times(4);
    let lags = Vec::from_iter(received(&world, CLINIC).iter().map(|it| it.made.since(it.certified_at) / HOUR_MS));
    assert_eq!(lags, [2, 0]);
}

#[test]
fn a_countys_regulator_is_sent_only_its_sites_and_a_new_one_at_once() {
    let world = World::with_study();
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    let place_clinic_in = |county: &str| {
        let head = "site,name,code,grade,telephone,city,county,alliances";
        let text = format!("{head}\nhospital-b,乙医院,,,,甲市,甲县,\nclinic,卫生院,,,,甲市,{county},\n");
        world.enact(PolicyDocument::Directory, &text);
    };
    place_clinic_in("乙县");
    let scopes = format!("node,name,city,county\n{},regulator,甲市,甲县\n", world[REGULATOR].id());
    world.enact(PolicyDocument::RegulatorScopes, &scopes);
    let before = world[A].replica().size().0;
    [A, CLINIC].into_iter().for_each(|node| start(&world, node));
    world.commit_times(3);
    assert_eq!(world[A].replica().size().0, before + 1, "only the core node writes");
    assert_eq!(Vec::from_iter(received(&world, A)[0].rows.iter().map(|it| it.site.as_str())), ["hospital-b"]);
    place_clinic_in("甲县");
    world.commit_times(8);
    assert_eq!([A, CLINIC].map(|node| received(&world, node).len()), [1, 1]);
}
