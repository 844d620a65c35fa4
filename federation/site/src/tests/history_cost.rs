//! The requests to the core and the rows that a patient's history takes.

use super::harness::{A, CLINIC, World, error_code, image_of, patient, ready};
use crate::features::audit::Occasion;
use crate::lock;

#[test]
fn one_request_obtains_the_keys_of_all_identifiers_that_this_node_links() {
    let world = World::with_study();
    let clinic = &world[CLINIC];
    clinic.load_rows(&["TRIAL,2,resident,110101199003070003"]);
    let used = || clinic.base.budget.usage().unwrap().unwrap().live.used;
    let used_before = used();
    *lock(&world.network.evaluations) = 0;
    for _ in 0..2 {
        assert!(clinic.history_of(&patient(2), "wang").gaps.is_empty());
        assert_eq!(*lock(&world.network.evaluations), 1);
        assert_eq!(used() - used_before, 2, "one key for each identifier");
    }
}

#[test]
fn a_history_reads_no_more_rows_among_more_patients() {
    let world = World::with_study();
    let node = &world[A];
    let [few, many] = [100..102, 102..142].map(|others| {
        for number in others {
            node.store_quiet(image_of(&format!("1.3.{number}"), "TRIAL", &format!("P{number}")));
        }
        world.publish(A);
        // The first look of a day also writes its records.
        node.history_of(&patient(1), "wang");
        let before = node.host.disk.reads();
        assert_eq!(node.history_of(&patient(1), "wang").studies.len(), 1);
        node.host.disk.reads() - before
    });
    assert!(many < few + 10, "{few} rows, and then {many}");
}

#[test]
fn a_lookup_asks_an_unreachable_core_once_however_many_identifiers_are_linked() {
    let world = World::with_study();
    let clinic = &world[CLINIC];
    let caller = clinic.caller();
    let persons = &clinic.lookups.persons;
    clinic.load_rows(&["TRIAL,2,resident,110101199003070003"]);
    world.network.set_down(true);
    let requests_until = |error: Option<&str>| {
        assert_eq!(error, Some("keys.core_unreachable"));
        std::mem::take(&mut *lock(&world.network.evaluations))
    };
    *lock(&world.network.evaluations) = 0;
    let once = requests_until(error_code(ready(persons.look_up_unsynced(&caller, &patient(3)))));
    assert!(once > 0);

    let linked = patient(2);
    let order_check = error_code(ready(persons.look_up_unsynced(&caller, &linked)));
    assert_eq!(requests_until(order_check), once);
    let history = error_code(ready(persons.look_up_for_history(&caller, &linked)));
    assert_eq!(requests_until(history), once);
    let withdrawal = error_code(ready(persons.look_up(&caller, &linked, Occasion::Revocation)));
    assert_eq!(requests_until(withdrawal), once);
}
