//! One person under several patient IDs at hospital A: their research subject, sex and age.

use super::harness::{A, B, START, World, study_of};
use super::research::{Trial, agree_on_research, slice};
use crate::DAY_MS;
use crate::catalogue::{self, Description, StudyRecord};
use crate::features::deidentified::{RESEARCH_SUBJECTS, State};
use crate::features::research::awaits_batch;

/// A generated number of a woman who was born on 1 January 1980.
const RESIDENT: &str = "000000198001010021";

fn row(patient_id: &str) -> String {
    format!("TRIAL,{patient_id},resident,{RESIDENT}")
}

fn link(world: &World) {
    world[A].load_rows(&[&row("X"), &row("Y")]);
    world.publish(A);
}

fn examine(world: &World, study: &str, patient_id: &str) {
    world[A].store_quiet(Description { patient_id: patient_id.into(), ..slice(study, 1) });
    world.publish(A);
}

/// X and Y have both consented, and X has the study 1.2.60.
fn applied() -> (World, Trial) {
    let world = World::with_study();
    agree_on_research(&world);
    examine(&world, "1.2.60", "X");
    let trial = Trial::apply(&world, B, "hospital-b", "chen");
    for patient in ["hospital:TRIAL/X", "hospital:TRIAL/Y"] {
        trial.consent(&world, patient);
    }
    (world, trial)
}

/// Delivers what is due, and returns the pseudonym under which the researcher has the study.
fn subject(world: &World, trial: &Trial, study: &str) -> String {
    (0..2).for_each(|_| trial.deliver(world));
    let (copies, mut all) = (&world[A].exchange.copies, trial.copies(world).into_iter());
    let copy = all.find(|it| it.key.uid == copies.secret(&it.holder, it.set).uid(study)).expect(study);
    assert_eq!(copy.state, State::Ready, "{study}");
    copy.study.unwrap().description.patient_id
}

#[test]
fn a_linked_id_joins_the_delivered_subject_until_either_row_is_removed() {
    for (removed, is_of_earlier_release) in [("X", false), ("Y", true)] {
        let (world, trial) = applied();
        let first = subject(&world, &trial, "1.2.60");
        if is_of_earlier_release {
            RESEARCH_SUBJECTS.remove(&world[A].base.store, &first).unwrap();
        }
        link(&world);
        examine(&world, "1.2.61", "Y");
        assert_eq!(subject(&world, &trial, "1.2.61"), first);
        world[A].remove_rows(&[&row(removed)]);
        world.publish(A);
        assert_ne!(subject(&world, &trial, "1.2.61"), first, "{removed}");
        assert_eq!(subject(&world, &trial, "1.2.60"), first, "{removed}");
        let shifts = Vec::from_iter(trial.copies(&world).into_iter().map(|it| it.study.unwrap().description.accession));
        assert!(shifts[0].starts_with('-') && shifts[0] == shifts[1], "{shifts:?}");
    }
}

#[test]
fn the_manifest_follows_later_links_and_documents_without_a_recall() {
    let (world, trial) = applied();
    world.activate_protocol(3);
    world.activate_protocol(4);
    examine(&world, "1.2.61", "Y");
    let lowest = ["1.2.60", "1.2.61"].map(|it| subject(&world, &trial, it)).into_iter().min();
    link(&world);
    world[A].store_quiet(Description { patient_id: "X".into(), rows: 0, ..slice("1.2.60", 2) });
    world.publish(A);
    let copies = &world[B].exchange.copies;
    // This makes the daily confirmation due.
    trial.copies(&world).iter().for_each(|it| copies.suspend(&it.key).unwrap());
    trial.run(&world);
    for it in trial.copies(&world) {
        assert_eq!((copies.same_person(&it.key).unwrap(), it.recall), (lowest.clone(), None));
        assert_eq!(copies.omitted(&it.key).unwrap().unwrap().documents, it.left_out);
    }
    assert_eq!(trial.copies(&world).iter().map(|it| it.left_out).sum::<u32>(), 1);
}

#[test]
fn the_new_studies_of_one_period_are_due_on_the_same_day() {
    // In days after an application on 28 May 2026.
    let at = |day: u64| START.0 + day * DAY_MS;
    for (date, received, due) in [
        ("20200101", 5, 5),
        ("20260528", 0, 0),
        ("20260529", 1, 31),
        ("20260627", 30, 31),
        ("20260628", 31, 61),
        ("20360101", 5, 31),
        ("", 5, 31),
    ] {
        let study = study_of(Description { study_date: date.into(), ..slice("1.2.60", 1) });
        let study = StudyRecord { first_received_ms: at(received), ..study };
        assert_eq!((received..99).find(|day| !awaits_batch(&study, START.0, at(*day))), Some(due), "{date}");
    }
}

#[test]
fn a_late_link_joins_two_subjects_unless_both_were_delivered() {
    for were_delivered in [false, true] {
        let (world, trial) = applied();
        examine(&world, "1.2.61", "Y");
        trial.decide(&world, true);
        let both = || ["1.2.60", "1.2.61"].map(|it| subject(&world, &trial, it));
        let before = were_delivered.then(both);
        link(&world);
        let after = both();
        assert_eq!(after[0] != after[1], were_delivered);
        assert!(before.is_none_or(|it| it == after));
        examine(&world, "1.2.62", "Y");
        assert_eq!(subject(&world, &trial, "1.2.62"), after[1]);
    }
}

#[test]
fn a_subject_outlasts_a_restore_that_lacks_its_delivery() {
    let (mut world, trial) = applied();
    link(&world);
    let backup = world.backup_of(A);
    let first = subject(&world, &trial, "1.2.60");
    world.restore_from(A, &backup);
    world.journal(A);
    world[A].confirm_restrictions();
    world.reconcile();
    // Its copy is made first.
    examine(&world, "1.2.59", "Y");
    for study in ["1.2.59", "1.2.60"] {
        assert_eq!(subject(&world, &trial, study), first);
    }
}

#[test]
fn sex_and_age_come_from_the_best_source() {
    let (resident, passport) = (row("X"), "TRIAL,X,passport,CHN/E40271935,,M,20200101");
    // The images' name, birth date and age; a row; another study's birth date; and the result in May 2026.
    for ([name, born, age], row, other, expected) in [
        (["", "", ""], "", "", ("", None)),
        (["", "19000101", "000Y"], "", "", ("", None)),
        (["", "", "006Y"], "", "", ("", Some(6))),
        (["", "", "018M"], "", "", ("", Some(1))),
        (["", "19900101", "006Y"], "", "", ("", Some(36))),
        (["", "", ""], "", "20100601", ("", Some(15))),
        (["", "", "007Y"], passport, "", ("M", Some(6))),
        (["", "19000101", ""], resident.as_str(), "", ("F", Some(46))),
        (["", "", "006Y"], resident.as_str(), "", ("", Some(6))),
        (["测试之女", "", ""], resident.as_str(), "19800101", ("", None)),
        (["无名氏", "", ""], resident.as_str(), "", ("", None)),
    ] {
        let world = World::with_study();
        let of_x =
            |study, born: &str| Description { patient_id: "X".into(), birth_date: born.into(), ..slice(study, 1) };
        if !row.is_empty() {
            world[A].load_rows(&[row]);
        }
        world[A].store_quiet(of_x("1.2.61", other));
        let series_description = format!("aged {age}");
        world[A].store_quiet(Description { patient_name: name.into(), series_description, ..of_x("1.2.60", born) });
        world.publish(A);
        let study = catalogue::study(world[A].base.catalogue.view(), "1.2.60").unwrap().unwrap();
        let known = world[A].identity.identities.particulars(&study).unwrap();
        assert_eq!((known.sex.as_str(), known.years()), expected, "{name} {born} {age} {row} {other}");
    }
}
