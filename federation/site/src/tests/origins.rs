//! A study that was made at another institution never becomes its holder's examination.

use std::sync::Arc;

use tessera_clinical::Grade;
use tessera_clinical::internal::outside_institution;
use tessera_clinical::recognition::{Assessed, Obstacle};

use super::harness::{A, B, EXAMINED, REGULATOR, World, error_code, examined, ok, patient, ready};
use crate::catalogue::{self, Description};
use crate::features::assessment::{MappingChange, MappingTarget, is_outside};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};
use crate::internal::{OriginCorrection, correct_origin};

const CLINIC_NAME: &str = "康民诊所";
const DEVICE_NAME: &str = "Qingshan County Hospital";

fn correction(study: &str, is_outside: bool, reason: &str) -> OriginCorrection {
    OriginCorrection { study: study.into(), is_outside, institution: String::new(), reason: reason.into() }
}

pub(super) fn decide(world: &World, at: usize, study: &str, is_outside: bool) {
    let node = &world[at];
    ok(correct_origin(&node.quality.review, &node.caller(), correction(study, is_outside, "核对了光盘")));
    world.publish(at);
}

fn stating(study: &str, institution: &str) -> Description {
    Description { institution: institution.into(), ..examined(study, 1, "胸部CT平扫") }
}

/// Stores a study of each of so many patients, whose UIDs begin with `root`.
fn store_archive(world: &World, root: &str, institution: &str, patients: usize) {
    for number in 1..=patients {
        let study = format!("{root}.{number}");
        world[A].store_quiet(Description { patient_id: format!("P{study}"), ..stating(&study, institution) });
    }
    world.publish(A);
}

/// Stores a study of a patient of its own as it is made, on the day of the archive's studies or soon after.
fn store_live(world: &World, study: &str, institution: &str) {
    let image = Description {
        patient_id: format!("P{study}"),
        study_date: world[A].quality.standards.today().unwrap().compact(),
        study_time: "195500".into(),
        ..stating(study, institution)
    };
    world[A].store_at(world[A].site_id().as_str(), image, world.now().0);
    world.executor.advance(600_000);
    world.publish(A);
}

fn upload_and_move(world: &World) {
    upload_and_move_to(world, Some(examined(EXAMINED, 1, "").issuer));
}

fn upload_and_move_to(world: &World, target_issuer: Option<String>) {
    let issuer = "OUTSIDE-0123456789AB".to_owned();
    world[A].store_quiet(Description { issuer, patient_id: "D7".into(), ..stating(EXAMINED, CLINIC_NAME) });
    let own = examined(EXAMINED, 1, "");
    let action = IdentityAction::Move {
        study: EXAMINED.into(),
        patient_id: own.patient_id,
        issuer: target_issuer,
        attributes: Attributes::default(),
    };
    let decision = IdentityDecision { action, reason: "the patient's disc".into() };
    ok(world[A].identity.review.decide(&world[A].caller(), decision, Arc::new(drop)));
    world.executor.advance(600_000);
    world.publish(A);
}

/// What hospital B reads about `EXAMINED`.
fn published(world: &World) -> Assessed {
    let mut studies = world[B].history_of(&patient(1), "li.wei").studies;
    studies.retain(|entry| entry.study.as_ref().is_some_and(|shown| shown.study_uid.as_str() == EXAMINED));
    studies.remove(0).assessed.expect("an assessment")
}

fn is_offered(world: &World) -> bool {
    let patient = patient(1).reveal_command_form();
    let check = ok(world[B].recognition.checks.check(&world[B].caller(), &patient, "CT-CHEST"));
    let candidate = check.candidates.iter().find(|candidate| candidate.study.uid.as_str() == EXAMINED);
    let obstacles = &candidate.expect("the study is listed").obstacles;
    assert!(obstacles.is_empty() || *obstacles == [Obstacle::NotAccredited], "{obstacles:?}");
    obstacles.is_empty()
}

/// The results and grades in the hospital's quality figures for May, which are the regulator's too.
fn quality_count(world: &World) -> u64 {
    let [own, regulators] = [A, REGULATOR].map(|at| {
        let groups = world.indicators(at).quality.into_iter().filter(|(group, _)| group.month == 202_605);
        groups.map(|(_, counts)| counts.results.iter().chain(&counts.grades).sum::<u64>()).sum::<u64>()
    });
    assert_eq!(own, regulators);
    own
}

fn counts_as_outside(world: &World, uid: &str) -> bool {
    let study = catalogue::study(world[A].base.catalogue.view(), uid).unwrap().unwrap();
    is_outside(&world[A].base.store, &study).unwrap()
}

#[test]
fn an_uploaded_disc_stays_outside_through_a_move_a_chosen_item_and_a_grade() {
    let world = World::with_study();
    upload_and_move(&world);
    let choice = MappingChange { target: MappingTarget::Study(EXAMINED.into()), items: Some(vec!["CT-CHEST".into()]) };
    ok(world[A].quality.review.map(&world[A].caller(), None, vec![choice]));
    world.grade(EXAMINED, Grade::A);

    let assessed = published(&world);
    assert_eq!(outside_institution(&assessed), Some(CLINIC_NAME));
    assert!(!is_offered(&world));
    assert_eq!(quality_count(&world), 0);
    // Either of these keeps release 0.4 from offering it.
    let items = world[B].quality.standards.catalogue().unwrap();
    assert!(assessed.items.iter().all(|code| items.value.item(code).is_none()));
    assert_eq!(assessed.quality_obstacle(Grade::C), Some(Obstacle::QualityNotChecked));
}

#[test]
fn a_reviewer_corrects_the_origin_in_both_directions() {
    let world = World::with_study();
    upload_and_move(&world);
    let reviewer = world[A].caller();
    let unexplained = correct_origin(&world[A].quality.review, &reviewer, correction(EXAMINED, false, " "));
    assert_eq!(error_code(ready(unexplained)), Some("assessment.invalid_note"));
    for is_outside in [false, true, false] {
        decide(&world, A, EXAMINED, is_outside);
        assert_eq!(is_offered(&world), !is_outside);
        assert_eq!(quality_count(&world), u64::from(!is_outside));
    }
}

#[test]
fn a_reviewers_decision_outlasts_a_restore() {
    let mut world = World::with_assessed_study();
    let backup = world.backup_of(A);
    decide(&world, A, EXAMINED, true);
    ok(world[A].base.store.sync());
    world.restore_from(A, &backup);
    world[A].confirm_restrictions();
    world.reconcile();
    world.publish(A);
    assert!(!is_offered(&world));
    assert_eq!(quality_count(&world), 0);
}

#[test]
fn a_stored_study_gets_its_origin_from_the_scan_after_an_upgrade() {
    let world = World::with_study();
    upload_and_move(&world);
    decide(&world, A, EXAMINED, false);
    // An earlier release published the study as the hospital's, and had neither table.
    let store = &world[A].base.store;
    crate::features::assessment::forget_origin(store, EXAMINED);
    assert!(is_offered(&world));
    store.remove(crate::store::Prefix::AssessmentScan, b"").unwrap();
    world.publish(A);
    assert!(!is_offered(&world));
    assert_eq!(quality_count(&world), 0);
}

#[test]
fn a_disc_that_came_through_the_pacs_is_told_from_the_hospitals_archive() {
    let world = World::with_study();
    store_archive(&world, "1.5", DEVICE_NAME, 12);
    world[A].store_quiet(stating(EXAMINED, CLINIC_NAME));
    store_live(&world, "1.6.1", "安和医院");
    let outside = [EXAMINED, "1.5.1", "1.6.1"].map(|uid| counts_as_outside(&world, uid));
    assert_eq!(outside, [true, false, true]);
    assert_eq!(outside_institution(&published(&world)), Some(CLINIC_NAME));
}

#[test]
fn images_that_name_no_institution_are_of_unknown_origin_unless_their_device_is_in_use() {
    // The archive's name; the study's name and whether it has the archive's device; and its published origin.
    let table = [
        (DEVICE_NAME, "", true, Some("")),
        (DEVICE_NAME, "GE MEDICAL SYSTEMS", false, Some("")),
        ("", "", false, Some("")),
        ("", CLINIC_NAME, true, Some(CLINIC_NAME)),
        ("", "", true, None),
    ];
    for (row, (archive_name, stated, has_same_device, origin)) in table.into_iter().enumerate() {
        let world = World::with_study();
        store_archive(&world, "1.5", archive_name, 12);
        let mut image = stating(EXAMINED, stated);
        if !has_same_device {
            image.device_model = "Other 16".into();
        }
        world[A].store_quiet(image);
        world.publish(A);
        assert_eq!(outside_institution(&published(&world)), origin, "row {row}");
        assert_eq!(is_offered(&world), origin.is_none(), "row {row}");
    }
}

#[test]
fn a_nameless_disc_of_the_hospitals_own_model_is_told_by_its_station_or_serial_number() {
    let from = |study: &str, scanner: &str| Description {
        patient_id: format!("P{study}"),
        series_description: scanner.into(),
        ..stating(study, "")
    };
    for (own, foreign) in [("station CT1", "station CT66123"), ("serial 70001", "serial 66123"), ("serial 70001", "")] {
        let world = World::with_study();
        (1..=12).for_each(|number| world[A].store_quiet(from(&format!("1.5.{number}"), own)));
        world.publish(A);
        decide(&world, A, "1.5.1", false);
        world[A].store_quiet(from("1.6.1", own));
        world[A].store_quiet(from("1.6.2", foreign));
        world.publish(A);
        let are_outside = ["1.5.2", "1.6.1", "1.6.2"].map(|uid| counts_as_outside(&world, uid));
        assert_eq!(are_outside, [false, false, true], "{foreign} beside {own}");
    }
}

#[test]
fn a_second_name_becomes_the_hospitals_by_its_use_or_by_one_decision() {
    type Proof = fn(&World);
    let proofs: [(&str, Proof); 3] = [
        ("more of the archive arrives", |world| store_archive(world, "1.7", "青山镇卫生院", 4)),
        ("a reviewer decides on another study", |world| decide(world, A, "1.6.1", false)),
        ("the device sends two studies as they are made", |world| {
            store_live(world, "1.7.1", "青山镇卫生院");
            store_live(world, "1.7.2", "青山镇卫生院");
        }),
    ];
    for (proof, happen) in proofs {
        let world = World::with_study();
        store_archive(&world, "1.5", DEVICE_NAME, 40);
        world[A].store_quiet(stating(EXAMINED, "青山镇卫生院"));
        store_archive(&world, "1.6", "青山镇卫生院", 1);
        assert!(!is_offered(&world), "{proof}");
        happen(&world);
        world.publish(A);
        assert!(is_offered(&world), "{proof}");
    }
}

#[test]
fn a_disc_that_is_moved_to_a_bare_patient_id_joins_the_hospitals_patient() {
    let world = World::with_study();
    upload_and_move_to(&world, None);
    let moved = crate::catalogue::study(world[A].base.catalogue.view(), EXAMINED).unwrap().unwrap();
    assert_eq!(moved.patient.issuer, "HOSPITAL-A");
}
