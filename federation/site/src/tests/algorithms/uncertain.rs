//! What a PACS sends for a study whose algorithm also sends to that PACS.

use super::*;
use crate::DAY_MS;

fn started(world: &World) -> AbortHandle {
    let trusted_sources = vec!["ris".into(), "Reporter".into()];
    start(world, vec![Algorithm { sends_to_pacs: true, trusted_sources, ..algorithm("AI") }]).1
}

fn exposed(world: World) -> World {
    started(&world);
    scan(&world, &[1]);
    world
}

fn unmarked(class: &str, title: &str) -> Description {
    Description { sop_class: format!("1.2.840.10008.5.1.4.1.1.{class}"), rows: 8, ..result(image(STUDY, 1), 1, title) }
}

/// How many objects are in the study, await a doctor for their origin, and are quarantined.
fn places(world: &World) -> [usize; 3] {
    let held = undecided(world, Task::Diagnosis).into_iter().filter(|it| it.job.is_uncertain());
    let quarantined = catalogue::totals(world[A].base.catalogue.view()).unwrap().quarantined;
    [counts(world).0, held.map(|it| it.outputs.len()).sum(), quarantined as usize]
}

fn confirm(world: &World, is_accepted: bool) -> bool {
    let decision = Decision { study: STUDY.into(), job: 2, results: 1, is_accepted };
    let outcome = ready(world[A].algorithms().decide(&world[A].caller(), Task::Diagnosis, decision));
    world.executor.advance(1000);
    outcome.is_ok()
}

#[test]
fn whatever_may_be_a_result_is_held_however_late_but_no_acquisition_is() {
    let by = |model: &str, class| Description { device_model: model.into(), ..unmarked(class, "") };
    let own = Description { manufacturer: "Tessera".into(), ..unmarked("104.1", "") };
    let table = [
        ("PACS", unmarked("7", ""), false, true),
        ("PACS", unmarked("104.1", ""), false, true),
        ("PACS", unmarked("66.4", ""), false, true),
        ("PACS", unmarked("481.3", ""), false, true),
        ("", unmarked("7", ""), false, true),
        ("PACS", unmarked("2", ""), true, true),
        ("PACS", unmarked("2", "AI"), false, true),
        ("PACS", by("Vendor", "2"), false, true),
        ("PACS", unmarked("2", ""), false, false),
        ("PACS", image(STUDY, 2), true, false),
        ("PACS", unmarked("88.67", ""), false, false),
        ("RIS", unmarked("104.1", ""), false, false),
        ("PACS", by("Reporter", "104.1"), false, false),
        ("", own, false, false),
    ];
    for (row, (sender, sent, is_secondary, is_held)) in table.into_iter().enumerate() {
        let world = exposed(World::new());
        let mut late = object("hospital-a", sent, world.now().0 + 30 * DAY_MS);
        late.receipt.calling_ae = sender.into();
        let view = world[A].base.catalogue.view();
        records::mark_receipt(view, &mut late.receipt, &late.description, is_secondary, |_| false).unwrap();
        assert_eq!([(); 2].map(|()| arrive(&world, &late)), [Disposition::New, Disposition::Known]);
        assert_eq!(places(&world), if is_held { [1, 1, 0] } else { [2, 0, 0] }, "row {row}");
    }
}

#[test]
fn a_doctor_adds_a_report_even_after_taking_it_for_a_result() {
    let world = exposed(World::new());
    answer(&world, "PACS", unmarked("104.1", "REPORT"));
    assert_eq!((confirm(&world, false), places(&world)), (true, [1, 0, 0]));
    assert_eq!((confirm(&world, true), places(&world)), (true, [2, 0, 0]));
    assert!(!confirm(&world, false));
    assert_eq!((figures(&world, "AI").jobs, figures(&world, "AI").accepted), (1, 0));
}

#[test]
fn the_algorithms_own_copy_makes_a_held_object_its_result() {
    for is_altered in [false, true] {
        let world = exposed(World::new());
        let mut forwarded = received(&world, "PACS", unmarked("88.22", "BLEED"), false, false);
        forwarded.hash[0] ^= u8::from(is_altered);
        arrive(&world, &forwarded);
        assert_eq!(answer(&world, "AI", forwarded.description), Disposition::New);
        assert_eq!((places(&world), counts(&world)), ([1, 0, usize::from(is_altered)], (1, 1)));
        assert_eq!(Vec::from_iter(undecided(&world, Task::Diagnosis).iter().map(|it| it.job.is_flagged)), [true]);
    }
}

#[test]
fn a_move_quarantines_a_held_object() {
    let world = exposed(World::with_assessed_study());
    answer(&world, "PACS", unmarked("104.1", "REPORT"));
    move_study(&world);
    confirm(&world, true);
    assert_eq!(places(&world), [1, 0, 1]);
}

#[test]
fn a_corrected_setting_covers_the_studies_that_were_sent_before() {
    let world = World::new();
    let (_, worker) = start(&world, vec![algorithm("AI")]);
    scan(&world, &[1]);
    worker.abort();
    started(&world);
    answer(&world, "PACS", unmarked("7", ""));
    assert_eq!(places(&world), [1, 1, 0]);
}

#[test]
fn a_study_that_is_sent_again_after_a_restore_brings_no_result_in() {
    for (before, after, expected) in [(&[1][..], &[][..], [1, 1, 0]), (&[], &[1], [1, 0, 1])] {
        let mut world = World::new();
        let (backup, worker) = (world.backup_of(A), started(&world));
        scan(&world, &[1]);
        ok(world[A].algorithms().remove(&world[A].caller(), &algorithm("AI").id()));
        worker.abort();
        world.restore_from(A, &backup);
        start(&world, Vec::new());
        scan(&world, before);
        answer(&world, "PACS", unmarked("7", ""));
        scan(&world, after);
        assert_eq!(places(&world), expected);
    }
}
