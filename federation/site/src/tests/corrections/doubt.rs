//! What other hospitals see of a study in doubt, and of a marked one.

use tessera_clinical::Grade;
use tessera_clinical::recognition::Obstacle;
use tessera_policy::ReleaseState;

use super::{MISFILED, PERSON, Scene, scan};
use crate::features::recognition::{CheckState, Choice};
use crate::tests::harness::{A, B, EXAMINED, identifier, object, ok};

fn obstacles(scene: &Scene) -> Vec<Vec<Obstacle>> {
    scene.check_order(B).candidates.into_iter().map(|it| it.obstacles).collect()
}

#[test]
fn studies_in_conflict_are_marked_and_not_recognisable_until_it_is_resolved() {
    let scene = Scene::linked();
    let card = scene.check_order(B).prompt.unwrap().id.to_string();
    scene.misfile();
    scene.replicate();
    assert_eq!(obstacles(&scene), [[Obstacle::IdentityInDoubt]; 2]);
    for entry in scene[B].history_of(&identifier(PERSON), "li.wei").studies {
        assert_eq!((entry.study.unwrap().state, entry.assessed), (ReleaseState::Complete, None));
    }
    // The order entry system reports an acceptance of the earlier card.
    let (decisions, doctor) = (&scene[B].recognition.decisions, scene[B].caller());
    ok(decisions.decide(&doctor, &card, Choice { is_acceptance: true, is_reported: true, ..Choice::default() }));
    scene.replicate();
    assert!(decisions.find(&doctor, &card).unwrap().may_be_of_other_person());
    scene.move_away(MISFILED);
    scene.replicate();
    assert_eq!(obstacles(&scene), [[]]);
}

#[test]
fn a_resend_under_another_patient_is_a_doubt() {
    let scene = Scene::linked();
    scene[A].base.catalogue.record_object(&object("hospital-a", scan(EXAMINED, "Z"), 2), 2).unwrap();
    scene.replicate();
    assert_eq!(obstacles(&scene), [[Obstacle::IdentityInDoubt]]);
}

#[test]
fn a_later_mark_changes_nothing_in_the_ledger_and_an_early_one_looks_unmapped() {
    let scene = Scene::linked();
    let size = scene[B].replica().size();
    scene.mark(EXAMINED);
    scene.replicate();
    assert_eq!(scene[B].replica().size(), size);
    scene.grade(EXAMINED, Grade::A);
    assert_eq!(scene.check_order(B).state(), CheckState::Recognisable, "a later assessment keeps the items");
    scene[A].store_quiet(scan("1.2.9", "X"));
    scene.mark("1.2.9");
    scene.replicate();
    assert_eq!(obstacles(&scene), [vec![], vec![Obstacle::NotMapped]]);
}
