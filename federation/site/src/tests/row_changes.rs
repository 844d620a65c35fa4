//! What another hospital finds after a crosswalk row is removed, or accepted although it contradicts the images.

use std::sync::Arc;

use tessera_policy::{Disagreement, Purpose};

use super::harness::{A, B, World, identifier, image_of, ok, ready};
use crate::catalogue::Description;
use crate::features::disclosure::FetchStudy;
use crate::features::identity::{Contradiction, IdentityAction, IdentityDecision};

const STUDY: &str = "2.25.1";
const PERSON: &str = "resident:000000198001010021";
const ROW: &str = "HOSPITAL-A,A1,resident,000000198001010021";

fn store_study(world: &World) {
    let (patient_name, sex, birth_date) = ("测试^一".into(), "F".into(), "19800101".into());
    world[A].store_quiet(Description { patient_name, sex, birth_date, ..image_of(STUDY, "HOSPITAL-A", "A1") });
    world.register(A);
}

fn studies_at_b(world: &World, patient: &str) -> Vec<String> {
    let entries = world[B].history_of(&identifier(patient), "li.wei").studies;
    entries.into_iter().map(|it| it.study.expect("an open study").study_uid.as_str().to_owned()).collect()
}

#[test]
fn a_removed_row_takes_its_studies_out_of_that_history() {
    let world = World::with_study();
    assert_eq!(world[A].load_rows(&[ROW]).usable, 1);
    store_study(&world);
    assert_eq!(studies_at_b(&world, PERSON), [STUDY]);
    assert_eq!(world[A].remove_rows(&[ROW]).removed, 1);
    world.register(A);
    assert!(studies_at_b(&world, PERSON).is_empty());
    assert_eq!(studies_at_b(&world, "hospital:HOSPITAL-A/A1"), [STUDY]);
}

/// The row is back, so only the journal can tell the restored node why the record is withdrawn.
#[test]
fn a_study_is_registered_again_wherever_a_lost_machine_stopped_replacing_its_record() {
    for rounds in 1..=3 {
        for is_last_round_sent in [true, false] {
            let mut world = World::with_study();
            world[A].load_rows(&[ROW]);
            store_study(&world);
            let backup = world.backup_of(A);
            world[A].remove_rows(&[ROW]);
            for _ in 0..rounds {
                world.commit();
                world[A].register_quiet();
            }
            if is_last_round_sent {
                world.commit();
            }
            world.restore_from(A, &backup);
            world[A].load_rows(&[ROW]);
            world.journal(A);
            world[A].confirm_restrictions();
            world.register(A);
            world.register(A);
            assert_eq!(studies_at_b(&world, PERSON), [STUDY], "{rounds} rounds, sent: {is_last_round_sent}");
        }
    }
}

#[test]
fn an_accepted_change_of_name_links_the_earlier_study_to_a_row_with_the_new_name() {
    let world = World::with_study();
    store_study(&world);
    let found = world[A].load_rows(&[&format!("{ROW},测试壹,F,19800101")]).contradicted;
    assert_eq!(found, [(1, Contradiction::Images { fields: vec![Disagreement::Name], study: STUDY.into(), more: 0 })]);
    world.register(A);
    assert!(studies_at_b(&world, PERSON).is_empty());

    let (review, operator) = (&world[A].identity.review, world[A].caller());
    let action = IdentityAction::Accept { studies: vec![STUDY.into()] };
    ok(review.decide(&operator, IdentityDecision { action, reason: "checked".into() }, Arc::new(drop)));
    world.register(A);
    assert_eq!(studies_at_b(&world, PERSON), [STUDY]);
    assert!(ok(review.issues(&operator, 9)).items.is_empty());

    world.grant(A, &identifier(PERSON));
    let request = FetchStudy { patient: PERSON.into(), study: STUDY.into(), purpose: Purpose::Treatment, holder: None };
    let lock = ready(world[B].base.catalogue.lock_study(STUDY));
    ok(world[B].disclosure.retrieval.fetch(&world[B].caller(), &request, Arc::new(drop), &lock));
}
