//! The requests to the core and the rows that a patient's history takes.

use super::harness::{A, CLINIC, World, image_of, patient};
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
