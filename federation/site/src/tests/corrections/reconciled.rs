//! Recalls after a restore of the requester or of the holder.

use tessera_policy::{Purpose, Role};

use super::{PERSON, Scene};
use crate::catalogue;
use crate::catalogue::copies::Closed;
use crate::features::recalls::Cause;
use crate::features::reconciliation::wire::Body;
use crate::tests::harness::{A, B, EXAMINED, HOUR_MS, STUDY, ok};

#[test]
fn a_restored_requester_gets_exactly_the_recalls_that_it_lost() {
    let mut scene = Scene::linked();
    let (doctor, unfetched) = (scene.account(B, "doctor", Role::Physician, None), scene[B].host.disk.image());
    scene.fetch(&doctor, PERSON).unwrap();
    let fetched = scene[B].host.disk.image();
    scene.move_away(EXAMINED);
    scene.recall();
    let notices = &scene[B].exchange.recall_notices;
    ok(notices.acknowledge(&doctor, &ok(notices.list(&doctor))[0].id));
    let acknowledged = scene[B].host.disk.image();
    for (backup, causes) in [(acknowledged, &[][..]), (unfetched, &[Cause::Moved]), (fetched, &[Cause::Moved])] {
        scene.0.roll_back(B, &backup);
        scene.reconcile();
        assert_eq!(scene.notices(&doctor), causes);
    }
    assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::Moved));
}

#[test]
fn a_restored_holder_recalls_what_it_disclosed_after_its_backup() {
    for is_moved_first in [false, true] {
        let mut scene = Scene::linked();
        let (doctor, backup) = (scene.account(B, "doctor", Role::Physician, None), scene[A].host.disk.image());
        scene.fetch(&doctor, PERSON).unwrap();
        scene.0.roll_back(A, &backup);
        if !is_moved_first {
            scene.reconcile();
            scene.recall();
            assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), None);
        }
        scene.move_away(EXAMINED);
        scene.reconcile();
        scene.recall();
        assert_eq!(scene.notices(&doctor), [Cause::Moved]);
        let (listed, _) = ok(scene[A].users.audit.disclosures(&scene[A].caller(), Some(PERSON.into())));
        assert_eq!(Vec::from_iter(listed.iter().map(|it| it.user.user().as_str())), ["doctor"]);
        assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::Moved));
    }
}

#[test]
fn a_requester_gets_the_recalls_since_its_point() {
    let mut scene = Scene::linked();
    let doctor = scene.account(B, "doctor", Role::Physician, None);
    scene.fetch(&doctor, PERSON).unwrap();
    scene.tell_points();
    let mut backup = scene.backup_of(B);
    // Otherwise the journal's files would bring the recall back.
    backup.files = Default::default();
    scene.move_away(EXAMINED);
    scene.recall();
    scene.0.restore_with_points(B, &backup);
    assert!(scene.point_at(B, A).is_some() && scene.notices(&doctor).is_empty());
    scene.reconcile();
    assert_eq!(scene.notices(&doctor), [Cause::Moved]);
}

#[test]
fn a_holder_gets_the_disclosures_since_its_point() {
    let mut scene = Scene::linked();
    let doctor = scene.account(B, "doctor", Role::Physician, None);
    scene.tell_points();
    let backup = scene.backup_of(A);
    scene.fetch(&doctor, PERSON).unwrap();
    scene.0.restore_with_points(A, &backup);
    assert!(scene.point_at(A, B).is_some());
    scene.reconcile();
    scene.move_away(EXAMINED);
    scene.recall();
    assert_eq!(scene.notices(&doctor), [Cause::Moved]);
}

#[test]
fn a_returned_disclosure_has_its_own_time_in_a_log_that_admits_its_gap() {
    let mut scene = Scene::linked();
    let doctor = scene.account(B, "doctor", Role::Physician, None);
    let backup = scene[A].host.disk.image();
    scene.fetch(&doctor, PERSON).unwrap();
    let fetched = scene.now();
    scene.executor.advance(HOUR_MS);
    scene.0.roll_back(A, &backup);
    scene.reconcile();
    let study = catalogue::study(scene[A].base.catalogue.view(), EXAMINED).unwrap().unwrap();
    let (accesses, is_incomplete) = scene[A].users.audit.accesses(&study).unwrap();
    assert_eq!(Vec::from_iter(accesses.iter().map(|access| access.time <= fetched)), [true]);
    assert!(is_incomplete);
}

#[test]
fn a_requester_cannot_have_another_study_watched() {
    let mut scene = Scene::linked();
    let (doctor, backup) = (scene.account(B, "doctor", Role::Physician, None), scene[A].host.disk.image());
    scene.fetch(&doctor, PERSON).unwrap();
    scene.0.roll_back(A, &backup);
    scene[A].exchange.inbox.reconciliation.ask().unwrap();
    let mut received =
        scene[B].exchange.recalls.received(&scene.copy(B).authorisations[0].disclosure).unwrap().unwrap();
    received.request.study.study_uid = STUDY.parse().unwrap();
    scene.forge(B, A, &Body::Disclosure(received.into()));
    assert_eq!(scene[A].exchange.recalls.watched_studies().unwrap(), [""; 0]);
    scene.recall();
    assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::Restricted));
}

#[test]
fn an_experts_fetch_returns_to_the_restored_holders_disclosure_list() {
    let mut scene = Scene::linked();
    let backup = scene[A].host.disk.image();
    scene.assigned_case(EXAMINED, &[]);
    scene.0.roll_back(A, &backup);
    scene.reconcile();
    let (listed, _) = ok(scene[A].users.audit.disclosures(&scene[A].caller(), Some(PERSON.into())));
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it.purpose)), [Purpose::Consultation]);
}
