//! What other hospitals see of a study in doubt, and of a marked one.

use tessera_clinical::Grade;
use tessera_clinical::recognition::Obstacle;
use tessera_policy::{Purpose, ReleaseState};

use super::{MISFILED, PERSON, Scene, record, scan};
use crate::catalogue::copies::Closed;
use crate::features::break_glass::Answer;
use crate::features::identity::IssueDetail;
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
    // The citation stays withdrawn, and the doctor can decide again.
    assert!(decisions.find(&doctor, &card).unwrap().may_be_of_other_person());
    assert!(scene.check_order(B).prompt.unwrap().decision.is_none());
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

#[test]
fn a_second_resident_id_after_a_merge_is_a_doubt_until_it_is_replaced() {
    let [right, second] = [PERSON, "resident:000000198001010048"].map(|it| [it.to_owned()]);
    // Only X has a study.
    for (retired, survivor, updated) in [("X", "Y", "X"), ("X", "Y", "Y"), ("Y", "X", "Y")] {
        let scene = Scene::new();
        let (feed, operator, doctor) = (&scene[A].feeds.identity, scene[A].caller(), scene[B].physician());
        ok(feed.merge(&operator, (&record(survivor), &right), (Some(retired), &[])));
        scene.agree();
        scene.fetch(&doctor, PERSON).unwrap();
        ok(feed.update(&operator, &record(updated), &second));
        scene.recall();
        scene.replicate();
        assert_eq!(obstacles(&scene), [[Obstacle::IdentityInDoubt]], "{retired} {updated}");
        assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::InDoubt));
        assert!(scene.fetch(&doctor, PERSON).is_err());
        assert!(
            matches!(scene.break_glass(&doctor).answer, Answer::Offered { studies, withheld: 1 } if studies.is_empty())
        );
        let issues = || ok(scene[A].identity.review.issues(&operator, 9)).items;
        assert!(matches!(&issues()[0].detail, IssueDetail::CompetingNumbers { numbers, .. } if numbers.len() == 2));

        ok(feed.merge(&operator, (&record(survivor), &right), (None, &second)));
        scene.replicate();
        assert!(issues().is_empty() && obstacles(&scene) == [[]] && scene.fetch(&doctor, PERSON).is_ok());
    }
}

#[test]
fn a_second_passport_beside_a_resident_id_is_no_doubt() {
    let scene = Scene::linked();
    scene[A].load_rows(&["HOSPITAL-A,X,passport,CHN/E40271935", "HOSPITAL-A,X,passport,CHN/E58302746"]);
    assert_eq!(scene[A].identity.input.identities.in_rows_with(&identifier("hospital:HOSPITAL-A/X")).unwrap().len(), 3);
    scene.replicate();
    assert_eq!(obstacles(&scene), [[]]);
}

#[test]
fn a_study_from_before_an_inverse_merge_is_in_doubt_after_the_undo() {
    let scene = Scene::new();
    let (feeds, operator) = (&scene[A].feeds, scene[A].caller());
    scene.merge();
    scene[A].store_quiet(scan("1.2.9", "Y"));
    (0..2).for_each(|_| drop(ok(feeds.identity.merge(&operator, (&record("X"), &[]), (Some("Y"), &[])))));
    let undone = scene.while_committing(feeds.merges.undo(&operator, "Y", "two persons")).unwrap();
    assert_eq!(Vec::from_iter(undone.studies_to_check.iter().map(|it| it.study_uid.as_str())), ["1.2.9"]);
    assert!(crate::catalogue::holds::is_disputed(scene[A].base.catalogue.view(), "1.2.9").unwrap());
}
