//! What open pages and order checks learn of corrections.

use tessera_policy::{Purpose, Role};

use super::{PERSON, REPORT, Scene};
use crate::catalogue::copies::Closed;
use crate::catalogue::{self, declared::Presence};
use crate::features::audit::{Action, AuditFilter, Concerning};
use crate::features::film::{FilmState, IssueFilm};
use crate::features::validity::OnScreen;
use crate::tests::films;
use crate::tests::harness::{A, B, EXAMINED, error_code, ok, ready};

fn withdraw_report(scene: &Scene) {
    ok(scene[A].reports.withdraw(&scene[A].caller(), EXAMINED, REPORT, "wrong"));
}

fn set_presence(scene: &Scene, presence: Presence) {
    _ = scene[A].base.catalogue.set_presence(EXAMINED, presence, scene.now().0).unwrap();
}

#[test]
fn a_stamp_is_outdated_by_each_correction_at_both_hospitals() {
    type Correction = fn(&Scene);
    let table: [(Correction, Closed); 6] = [
        (Scene::correct_report, Closed::ReportCorrected),
        (Scene::withdraw_finding, Closed::ReportWithdrawn),
        (|scene| scene.move_away(EXAMINED), Closed::Moved),
        (Scene::misfile, Closed::InDoubt),
        (withdraw_report, Closed::ReportWithdrawn),
        (|scene| set_presence(scene, Presence::Deleted), Closed::Withdrawn),
    ];
    for (correct, expected) in table {
        let scene = Scene::linked();
        scene.fetch(&scene[B].physician(), PERSON).unwrap();
        let (own, copy) = (catalogue::study(scene[A].base.catalogue.view(), EXAMINED).unwrap().unwrap(), scene.copy(B));
        let pages = [
            (A, scene[A].signed_in("nurse", Role::Nurse), OnScreen::Own(&own.patient)),
            (B, scene[B].physician(), OnScreen::Copy(&copy.id)),
        ];
        let pages = pages.map(|(at, user, given)| {
            let copies = &scene[at].disclosure.copies;
            let stamp = copies.stamp(&user, EXAMINED, given).unwrap();
            move |study: &str| copies.why_outdated(&user, study, &stamp).unwrap()
        });
        assert_eq!(pages.each_ref().map(|poll| poll(EXAMINED)), [None; 2]);
        assert_eq!(pages.each_ref().map(|poll| poll("1.2.9")), [Some(Closed::OtherUser); 2]);
        correct(&scene);
        scene.recall();
        scene.replicate();
        assert_eq!(pages.each_ref().map(|poll| poll(EXAMINED)), [Some(expected); 2]);
    }
}

#[test]
fn an_open_history_learns_of_a_move_without_a_lookup() {
    let scene = Scene::linked();
    let stamps = [A, B].map(|at| ok(scene[at].history.stamped(&scene[at].caller(), PERSON)).1);
    assert!(!crate::features::history::History::is_partly_watched(&stamps[0]));
    let poll = |at: usize, stamp: &str| {
        let changes = scene[at].history.changes_since(&scene[at].caller(), stamp).unwrap();
        changes.map(|all| all.iter().any(|it| it.1 != Closed::Revised))
    };
    assert_eq!([poll(A, &stamps[0]), poll(B, &stamps[1]), poll(B, &stamps[0])], [Some(false), Some(false), None]);
    scene.move_away(EXAMINED);
    scene.replicate();
    assert_eq!([poll(A, &stamps[0]), poll(B, &stamps[1])], [Some(true); 2]);
}

#[test]
fn an_open_history_learns_when_its_own_site_registers_a_study() {
    use crate::tests::harness::{World, examined, patient};

    let world = World::with_study();
    let patient = patient(1).reveal_command_form();
    let stamp_at = |at: usize| ok(world[at].history.stamped(&world[at].caller(), &patient)).1;
    let has_new = |at: usize, stamp: &str| {
        crate::internal::has_new_own_study(&world[at].history, &world[at].caller(), stamp).unwrap()
    };
    let before_arrival = stamp_at(A);
    let elsewhere = stamp_at(B);
    world[A].store_quiet(examined(EXAMINED, 1, "胸部CT平扫"));
    let before_registration = stamp_at(A);
    assert!(!has_new(A, &before_arrival));
    world.publish(A);
    assert!(has_new(A, &before_arrival) && has_new(A, &before_registration));
    assert!(!has_new(A, &stamp_at(A)) && !has_new(B, &elsewhere));
}

#[test]
fn a_revocation_outdates_the_reports_that_came_ahead_of_the_images() {
    let scene = Scene::new();
    scene.merge();
    let (consent, doctor) = (scene.agree(), scene[B].physician());
    scene.fetch(&doctor, PERSON).unwrap();
    let (copies, copy) = (&scene[B].disclosure.copies, scene.copy(B));
    let given = OnScreen::Reports(&copy.id, copy.authorisations[0].disclosure, copy.authorisations[0].seen);
    let stamp = copies.stamp(&doctor, EXAMINED, given).unwrap();
    assert_eq!(copies.why_outdated(&doctor, EXAMINED, &stamp).unwrap(), None);
    scene.revoke(A, consent, None).unwrap();
    scene.replicate();
    assert!(matches!(copies.why_outdated(&doctor, EXAMINED, &stamp), Ok(Some(Closed::Revoked(_)))));
}

#[test]
fn a_film_outlasts_a_deletion_in_the_pacs_and_polling_does_not_prolong_its_session() {
    let scene = Scene::new();
    let (desk, portal) = films::services(&scene);
    let request = IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None };
    let film = ok(desk.issue_film(&scene[A].caller(), request));
    let (_, key) = films::open(&portal, &film).unwrap();
    set_presence(&scene, Presence::Deleted);
    scene.replicate();
    ok(portal.links.delete_outdated());
    assert_eq!(portal.watch(&key).unwrap(), FilmState::Suspended);
    assert_eq!(error_code(films::open(&portal, &film)), Some("portal.suspended"));
    set_presence(&scene, Presence::Present);
    ok(portal.links.delete_outdated());
    scene.replicate();
    let (_, key) = films::open(&portal, &film).unwrap();
    for expected in [FilmState::Open { edition: 0 }, FilmState::Ended] {
        scene.executor.advance(20 * 60_000);
        assert_eq!(portal.watch(&key).unwrap(), expected);
    }
}

#[test]
fn an_order_check_tells_that_a_report_was_withdrawn() {
    let scene = Scene::linked();
    let withdrawn =
        || ok(scene[B].recognition.checks.check_parts(&scene[B].caller(), PERSON, "CT-CHEST")).remove(0).withdrawn;
    assert_eq!(withdrawn(), []);
    withdraw_report(&scene);
    scene.replicate();
    assert_eq!(withdrawn(), [scene.check_order(B).candidates[0].study.record]);
}

#[test]
fn a_film_waits_for_the_ledgers_restrictions_even_after_a_confirmation() {
    let mut scene = Scene::new();
    scene.activate_protocol_3();
    let request = IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None };
    let film = ok(films::services(&scene).0.issue_film(&scene[A].caller(), request));
    let backup = scene.backup_of(A);
    scene.0.restore_from(A, &backup);
    scene[A].confirm_restrictions();
    let (_, portal) = films::services(&scene);
    assert!(films::open(&portal, &film).is_err());
    scene.journal(A);
    assert!(films::open(&portal, &film).is_ok());
}

#[test]
fn after_an_undone_merge_the_reader_and_the_auditor_learn_of_the_other_person() {
    let (scene, wronged) = (Scene::new(), "000000198001010048");
    let doctor = scene[B].physician();
    scene.merge();
    scene.agree();
    scene.fetch(&doctor, PERSON).unwrap();
    let undone = scene.while_committing(scene[A].feeds.merges.undo(&scene[A].caller(), "X", "two persons")).unwrap();
    assert_eq!(undone.ended_grants.len(), 1);
    scene.recall();
    scene[A].load_rows(&[&format!("HOSPITAL-A,X,resident,{wronged}")]);
    scene.replicate();
    assert_eq!(scene.why_closed(B, &doctor, Purpose::Treatment), Some(Closed::Unlinked));
    let filter = AuditFilter { patient: Some(wronged.into()), limit: 99, ..AuditFilter::default() };
    let found = ok(scene[B].users.audit.search(&scene[B].caller(), filter)).records;
    assert!(found.iter().any(|it| it.event.action == Action::Fetch && it.user == doctor.user));
}

#[test]
fn an_emergency_view_and_a_report_are_audited_under_the_retired_patient_too() {
    let scene = Scene::new();
    let (node, doctor) = (&scene[B], scene[B].physician());
    scene.merge();
    scene.publish(A);
    let (case, lock) = (scene.break_glass(&doctor).id().to_string(), ready(node.base.catalogue.lock_study(EXAMINED)));
    ok(node.access.break_glass.fetch(&doctor, &case, std::sync::Arc::new(drop), &lock));
    for (action, about) in [
        (Action::View, Concerning::Copy(scene.copy(B).id, EXAMINED.into())),
        (Action::ReportRead, Concerning::Reports(scene.copy(B).id, PERSON.into())),
    ] {
        ok(node.users.audit.record_access(&doctor, action, about, String::new()));
        let filter = AuditFilter { patient: Some("hospital:HOSPITAL-A/X".into()), limit: 1, ..AuditFilter::default() };
        assert_eq!(ok(node.users.audit.search(&node.caller(), filter)).records[0].event.action, action);
    }
}
