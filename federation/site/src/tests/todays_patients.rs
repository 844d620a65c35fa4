//! Which changes make a console read today's patients again, and what reading them costs.

use futures::FutureExt;
use tessera_policy::ConsentId;

use super::harness::{A, B, SECOND_MS, World, identifier, image, image_of, ok, patient};
use super::previews::prefetch;
use crate::catalogue::Description;
use crate::features::consoles::{Topic, Watch};
use crate::features::encounters::OpenEncounter;
use crate::internal::todays_patients_with_gists;

/// Longer than the pause between two announcements of access changes.
const PAUSE_MS: u64 = 26 * SECOND_MS;

fn visit(world: &World, patient: String) {
    let node = &world[B];
    ok(node.access.encounters.open(&node.physician(), OpenEncounter { patient, ..Default::default() }));
}

/// Whether each listed patient has a name.
fn list(world: &World) -> Vec<bool> {
    let (patients, _) = ok(world[B].feeds.follow_up.todays_patients(&world[B].physician()));
    patients.iter().map(|listed| listed.details.name().is_some()).collect()
}

fn watch(world: &World) -> Watch {
    let watches = world[B].consoles().watch(&world[B].physician());
    watches.into_iter().find(|watch| watch.topic == Topic::Patients).unwrap()
}

/// Whether a change wakes a console that shows the list.
fn wakes(world: &World, change: impl FnOnce()) -> bool {
    let waiting = watch(world);
    list(world);
    change();
    world.executor.advance(PAUSE_MS);
    watch(world);
    waiting.changed.now_or_never().is_some()
}

/// Hospital B's doctor sees this many patients, whom its own studies name.
fn with_named_patients(count: u32) -> World {
    let world = World::with_study();
    for number in 0..count {
        world[B].store_quiet(image_of(&format!("1.8.{number}"), "TRIAL", &format!("P{number}")));
        visit(&world, format!("hospital:TRIAL/P{number}"));
    }
    world.commit_times(2);
    world
}

#[test]
fn a_consent_or_a_revocation_costs_no_patient_whom_the_site_names_itself() {
    for count in [2, 12] {
        let world = with_named_patients(count);
        let mut consent: Option<ConsentId> = None;
        assert!(!wakes(&world, || consent = Some(world.grant(A, &patient(1)))), "a consent, {count}");
        assert!(!wakes(&world, || _ = world.revoke(A, consent.unwrap(), None).unwrap()), "{count}");
    }
}

#[test]
fn a_correction_wakes_the_list_also_after_a_consent_that_did_not() {
    let world = with_named_patients(1);
    assert!(!wakes(&world, || _ = world.grant(A, &identifier("hospital:TRIAL/P900"))));
    let correct = || {
        world[B].load_rows(&["TRIAL,P0,resident,11010519491231002X"]);
        world.commit_times(3);
    };
    assert!(wakes(&world, correct));
    assert!(!wakes(&world, || _ = world.grant(A, &identifier("hospital:TRIAL/P901"))));
}

#[test]
fn a_revocation_at_either_hospital_wakes_a_list_with_a_name_from_a_copy() {
    for revoked_at in [A, B] {
        let world = World::with_study();
        world[A].store_quiet(Description { patient_name: "Phantom^One".into(), ..image("1.2.44", 1) });
        world.register(A);
        let consent = world.grant(A, &patient(1));
        visit(&world, patient(1).reveal_command_form());
        ok(prefetch(&world, "1.2.44"));
        // An earlier wake-up must not use up the next one.
        assert!(wakes(&world, || _ = world.grant(A, &identifier("hospital:TRIAL/P900"))));
        assert_eq!(list(&world), [true]);
        assert!(wakes(&world, || _ = world.revoke(revoked_at, consent, None).unwrap()), "at {revoked_at}");
        assert_eq!(list(&world), [false]);
    }
}

#[test]
fn a_row_reads_its_patients_earlier_studies_once() {
    let [few, many] = [2, 10].map(|count: u32| {
        let world = World::with_study();
        let node = &world[B];
        for number in 0..count {
            let study = image_of(&format!("1.8.{number}"), "TRIAL", "P0");
            node.store_quiet(Description { study_date: "20010101".into(), ..study });
        }
        node.load_rows(&["TRIAL,P0,resident,11010519491231002X"]);
        visit(&world, "hospital:TRIAL/P0".into());
        world.commit_times(2);
        let caller = node.physician();
        let reads_of = |work: &dyn Fn()| {
            // The first run fills the caches and writes the audit record.
            work();
            let before = node.host.disk.reads();
            work();
            node.host.disk.reads() - before
        };
        let input = &node.identity.input;
        let aliases = input.aliases(&identifier("hospital:TRIAL/P0")).unwrap();
        let one_pass =
            reads_of(&|| assert_eq!(input.identities.studies_under(&aliases).unwrap().len(), count as usize));
        let request = reads_of(&|| assert_eq!(ok(todays_patients_with_gists(node, &caller)).0.len(), 1));
        request - one_pass
    });
    assert_eq!(few, many);
}
