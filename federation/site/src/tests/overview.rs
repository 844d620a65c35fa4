//! The overview of a real ledger, at the regulator and at a hospital.

use super::harness::{A, B, C, CLINIC, HOUR_MS, REGULATOR, World};
use crate::features::overview::{Area, Figure, FindingKind, Missing};

#[test]
fn a_hospital_sees_its_own_row_as_the_regulator_does_and_no_other() {
    let world = World::with_assessed_study();
    let show = |at: usize, area| world[at].overviews.show(&world[at].caller(), area, None);
    let site = Some(Area::Site(world[A].site_id()));
    for (at, area, keys) in [(REGULATOR, site.clone(), Missing::NotReported), (A, None, Missing::RegulatorOnly)] {
        let it = show(at, area).unwrap();
        let values = ["registered", "key_requests"].map(|code| it.total.values[Figure::position(code).unwrap()].value);
        assert_eq!((it.month, it.total.sites, values), (202_605, 1, [Ok(1), Err(keys)]));
        assert_eq!(it.checkpoint.size, world[at].base.ledger.replica().certified_size());
    }
    assert_eq!(show(REGULATOR, None).unwrap().findings, []);
    assert_eq!(show(B, site).unwrap_err().code(), "oversight.unknown_area");
}

#[test]
fn a_node_is_silent_after_three_hours_unless_the_core_was_down() {
    let world = World::with_study();
    (3..=4).for_each(|version| world.activate_protocol(version));
    let (all, core): (&[usize], &[usize]) = (&[A, B, C, CLINIC], &[A, B, C]);
    for (why, minutes, writers, expected) in [
        ("no longer new", 72 * 60, all, ""),
        ("its sign is overdue", 150, core, ""),
        ("three hours", 30, &[], "clinic"),
        ("it is back", 1, all, ""),
        ("an outage", 600, &[], ""),
        ("the core is back", 1, &[A], ""),
        ("one has not returned", 15, core, "clinic"),
    ] {
        world.executor.advance(minutes * HOUR_MS / 60);
        world.commit();
        writers.iter().for_each(|it| world[*it].enqueue_filler(1));
        world.commit();
        let findings = world[REGULATOR].overviews.show(&world[REGULATOR].caller(), None, None).unwrap().findings;
        let silent = findings.iter().filter(|it| it.kind == FindingKind::Silent).map(|it| it.site.as_str());
        assert_eq!(String::from_iter(silent), expected, "{why}");
    }
}

#[test]
fn a_quality_reviewer_sees_only_the_own_hospital() {
    let world = World::with_assessed_study();
    let reviewer = |at: usize| world[at].signed_in("reviewer", tessera_policy::Role::QualityReviewer);
    let show = |at: usize| world[at].overviews.show(&reviewer(at), None, None);
    assert_eq!(show(A).unwrap().total.sites, 1);
    assert_eq!(show(REGULATOR).unwrap_err().code(), "oversight.not_allowed");
}
