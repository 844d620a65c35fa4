//! Waiting for the continuous copy, and restores from it.

use std::pin::pin;

use futures::FutureExt;
use tessera_clinical::recognition::Obstacle;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::{PERSON, Scene};
use crate::DAY_MS;
use crate::features::encounters::OpenEncounter;
use crate::features::registration::EraseStudy;
use crate::store::{CopyLink, LogEnd, ReplayedLog};
use crate::tests::harness::{A, B, EXAMINED, HOUR_MS, Node, SECOND_MS, STUDY, ok, ready};

async fn erase(node: &Node, study: &str) -> crate::Result<()> {
    let request = EraseStudy { study: study.into(), reason: "asked".into() };
    node.registration.erasure.erase(&node.caller(), request).await.map(drop)
}

#[test]
fn restrictions_wait_once_for_the_copy_and_hold_up_no_other_request() {
    let mut scene = Scene::new();
    let copy = scene.copy_of(A);
    copy.set_link(CopyLink::Lagging);
    {
        let (node, store) = (&scene[A], &scene[A].base.store);
        let (resume, paused) = futures::channel::oneshot::channel::<()>();
        let mut other = pin!(store.acknowledge(paused.then(|_| store.sync())));
        let mut bulk = pin!(store.acknowledge(async { erase(node, STUDY).await.and(erase(node, EXAMINED).await) }));
        assert!(other.as_mut().now_or_never().is_none() && bulk.as_mut().now_or_never().is_none());
        drop(resume);
        assert!(matches!(ready(other), (Ok(()), true)));
        copy.ship();
        assert!(matches!(ready(bulk), (Ok(()), true)));
    }
    scene.0.restore_copy(A, &copy);
    assert!([STUDY, EXAMINED].iter().all(|it| scene[A].registration.registrations.has_erasure_decision(it).unwrap()));
    assert!(scene[A].base.store.awaits_confirmation());
}

#[test]
fn a_copy_that_hangs_delays_one_request_and_warns_until_it_is_back() {
    let scene = Scene::new();
    let (node, store, copy) = (&scene[A], &scene[A].base.store, scene.copy_of(A));
    node.base.ports.runtime.spawn(Box::pin(store.clone().watch_copy().map(drop)));
    copy.set_link(CopyLink::Lagging);
    let (began, mut first) = (scene.now(), Box::pin(store.acknowledge(erase(node, STUDY))));
    assert!(first.as_mut().now_or_never().is_none());
    scene.executor.advance(3 * SECOND_MS);
    assert!(matches!(ready(first), (Ok(()), false)));
    scene.executor.advance(60 * SECOND_MS);
    assert!(matches!(ready(store.acknowledge(erase(node, EXAMINED))), (Ok(()), false)));
    node.acknowledged(store.sync());
    assert_eq!(store.uncopied_since(), Some(began));
    copy.set_link(CopyLink::Prompt);
    scene.executor.advance(5 * SECOND_MS);
    assert_eq!((store.uncopied_since(), ready(store.copied())), (None, true));
}

#[test]
fn an_encounter_stays_open_unless_the_tail_may_hide_its_discharge() {
    for (tail_ms, works_on, stays_open) in [(HOUR_MS, false, true), (HOUR_MS, true, false), (2 * DAY_MS, false, false)]
    {
        let mut scene = Scene::linked();
        scene.activate_protocol_3();
        scene.account(B, "doctor", Role::Physician, None);
        let (patient, clinician, reference) = (PERSON.into(), Some("doctor".into()), "V1".into());
        let request = OpenEncounter { patient, clinician, is_notice_given: true, hours: Some(72), reference };
        let id = ok(scene[B].access.encounters.open(&scene[B].signed_in("HIS", Role::Service), request)).id;
        let (copy, until) = (scene.copy_of(B), scene.now());
        scene.executor.advance(tail_ms);
        if works_on {
            scene.account(B, "later", Role::Physician, None);
        }
        scene.journal(B);
        scene.0.recover(B, &copy);
        scene.0.restart(B);
        assert_eq!(scene[B].base.encounters.get(&id).is_some(), stays_open, "{tail_ms} {works_on}");
        assert_eq!(scene[B].base.store.last_rollback().is_some(), works_on);
        assert_eq!(scene[B].users.audit.gaps().unwrap()[0].from, Some(until));
    }
}

#[test]
fn a_discharge_outlasts_the_disk_and_a_rollback_that_only_the_log_shows() {
    for is_rollback in [false, true] {
        let mut scene = Scene::linked();
        scene.account(B, "doctor", Role::Physician, None);
        let (patient, clinician, reference) = (PERSON.into(), Some("doctor".into()), "V1".into());
        let request = OpenEncounter { patient, clinician, is_notice_given: true, hours: Some(72), reference };
        let id = ok(scene[B].access.encounters.open(&scene[B].signed_in("HIS", Role::Service), request)).id;
        let copy = scene.copy_of(B);
        if is_rollback {
            ok(scene[B].restrictions().note_rollback(scene.now()));
        } else {
            scene[B].acknowledged(async { scene[B].base.encounters.remove(&id, false, Batch::new()) });
            scene.0.restore_copy(B, &copy);
        }
        assert!(scene[B].base.encounters.get(&id).is_none() && scene[B].base.store.awaits_confirmation());
    }
}

#[test]
fn a_later_log_does_not_hide_an_earlier_loss() {
    for is_confirmed in [true, false] {
        let mut scene = Scene::new();
        let backup = scene.backup_of(A);
        scene.0.restore_from(A, &backup);
        let first = scene[A].base.store.last_rollback();
        scene.journal(A);
        if is_confirmed {
            scene[A].confirm_restrictions();
        }
        let copy = scene.copy_of(A);
        scene.0.restore_copy(A, &copy);
        let (store, restore) = (&scene[A].base.store, scene[A].base.store.restored().unwrap());
        let expected = if is_confirmed { (Some(LogEnd::Open), first) } else { (None, Some(restore.at)) };
        assert_eq!((restore.log.map(|it| it.end), store.last_rollback()), expected);
    }
}

#[test]
fn unconfirmed_restores_keep_the_first_end_with_its_cause() {
    let scene = Scene::new();
    let (store, first) = (&scene[A].base.store, scene.now());
    for (after_ms, end, expected) in
        [(0, LogEnd::Open, LogEnd::Open), (1, LogEnd::Closed, LogEnd::Open), (2, LogEnd::Gap, LogEnd::Gap)]
    {
        store.note_replay(ReplayedLog::new(first.plus_ms(after_ms), end)).unwrap();
        assert_eq!(store.restored().unwrap().log, Some(ReplayedLog::new(first, expected)));
    }
}

#[test]
fn an_identity_conflict_outlasts_the_disk() {
    let mut scene = Scene::linked();
    let copy = scene.copy_of(A);
    scene.misfile();
    copy.ship();
    scene.0.recover(A, &copy);
    let obstacles = || {
        scene.replicate();
        Vec::from_iter(scene.check_order(B).candidates.into_iter().map(|it| it.obstacles))
    };
    assert_eq!(obstacles(), [[Obstacle::IdentityInDoubt]; 2]);
    scene.move_away(super::MISFILED);
    assert_eq!(obstacles(), [[]]);
}
