//! A crosswalk row loses the only study that bore it out, and nothing but the batch of that change survives a crash.
//! Hospital B has accepted a study of hospital A, to which a row at each of them led.

use std::sync::Arc;

use strum::IntoEnumIterator;
use tessera_storage::engine::Batch;

use super::harness::{A, B, Node, World, identifier, ok};
use super::routine_work::{accepted_through_rows, image, typed, uid};
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, Description, removal};
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::features::recognition::AlertKind;

const NUMBER: &str = "resident:11010519491231002X";

/// A man's image under a woman's patient ID.
fn contradicting(patient: u32) -> Description {
    let patient_id = image(patient).patient_id;
    Description { patient_id, patient_name: "李强".into(), sex: "M".into(), ..image(patient + 1) }
}

/// Returns the changes that a follower had not handled.
pub(super) fn drain(node: &Node, follower: Follower) -> Vec<Change> {
    let mut changes = Vec::new();
    ok(node.base.catalogue.feed.catch_up(follower, &*node.base.ports.runtime, |change| {
        changes.push(change);
        std::future::ready(Ok(()))
    }));
    changes
}

/// Runs a round of the alerts, and returns whether the acceptance has lost its link.
fn is_unlinked(node: &Node) -> bool {
    ok(node.recognition.alerts.round());
    let open = ok(node.recognition.alerts.open(&node.caller()));
    open.iter().flat_map(|prompt| &prompt.alerts).any(|alert| alert.kind == AlertKind::Unlinked)
}

/// Leaves no earlier change for a restart to repeat.
fn settle(node: &Node) {
    assert!(!is_unlinked(node));
    for follower in Follower::iter() {
        drain(node, follower);
    }
}

/// Hospital B has one study that bears out its row, and one that contradicts it.
fn with_one_supporting_study() -> World {
    let world = accepted_through_rows();
    world[B].store_quiet(image(200));
    world[B].store_quiet(contradicting(200));
    settle(&world[B]);
    world
}

fn empty_study(node: &Node, uid: &str) {
    let view = node.base.catalogue.view();
    let mut batch = Batch::new();
    removal::delete(view, catalogue::study(view, uid).unwrap().unwrap(), &mut batch).unwrap();
    node.base.store.submit(batch).unwrap();
}

/// Deletes hospital B's supporting study. The disk is full as soon as it has taken that batch.
fn delete_supporting_study(world: &World) {
    let node = &world[B];
    empty_study(node, &uid(200));
    settle(node);
    let mut batch = Batch::new();
    assert!(removal::finish(node.base.catalogue.view(), &uid(200), &mut batch).unwrap());
    node.base.store.submit(batch).unwrap();
    node.host.disk.set_full(true);
}

fn crash_and_make_room(world: &mut World) {
    world.restart_with(B, |host| host.disk.set_full(false));
}

#[test]
fn deleting_the_supporting_study_alerts_the_acceptance() {
    let world = with_one_supporting_study();
    delete_supporting_study(&world);
    world[B].host.disk.set_full(false);
    assert!(is_unlinked(&world[B]));
}

#[test]
fn a_crash_on_a_full_disk_hides_a_deletion_from_no_follower() {
    let mut world = with_one_supporting_study();
    delete_supporting_study(&world);
    crash_and_make_room(&mut world);
    for follower in Follower::iter().filter(|follower| !follower.is_optional()) {
        assert!(drain(&world[B], follower).contains(&Change::Study(uid(200))), "{follower:?}");
    }
    assert!(is_unlinked(&world[B]));
}

#[test]
fn a_moved_study_leads_to_its_former_patient() {
    let mut world = World::new();
    world[A].store_quiet(image(200));
    world.register(A);
    let patient_id = image(300).patient_id;
    let action = IdentityAction::Move { study: uid(200), patient_id, issuer: None, attributes: Default::default() };
    let decision = IdentityDecision { action, reason: "选错".into() };
    ok(world[A].identity.review.decide(&world[A].caller(), decision, Arc::new(drop)));
    world.restart(A);

    let mut affected = Vec::new();
    for change in drain(&world[A], Follower::Alerts) {
        if matches!(change, Change::Left(_)) {
            affected.extend(world[A].identity.identities.affected_by(&change).unwrap());
        }
    }
    assert!(affected.contains(&identifier(&typed(200))));
}

#[test]
fn an_infants_age_in_an_object_that_is_never_filed_alerts_the_acceptance() {
    let mut world = with_one_supporting_study();
    world[B].base.catalogue.note_infant_age(&image(200), "003D").unwrap();
    world.restart(B);
    assert!(is_unlinked(&world[B]));
}

#[test]
fn the_holder_ends_a_link_whose_supporting_study_is_deleted() {
    let world = accepted_through_rows();
    let node = &world[A];
    let is_linked = || node.identity.links.is_linked(&identifier(&typed(100)), &identifier(NUMBER)).unwrap();
    node.store_quiet(contradicting(100));
    world.register(A);
    drain(node, Follower::Identity);
    assert!(is_linked());

    empty_study(node, &uid(100));
    world.register(A);
    world.register(A);
    assert!(catalogue::study(node.base.catalogue.view(), &uid(100)).unwrap().is_none());
    node.follow(Follower::Identity, |change| node.identity.reconciler.on_change(change));
    world.register(A);
    assert!(!is_linked());
}

#[test]
fn a_study_that_passes_to_another_site_leads_to_its_former_patient() {
    let world = World::with_shared_node();
    let node = &world[A];
    let key_images = Description {
        series: "1.8.1".into(),
        sop_instance: "1.8.1.1".into(),
        sop_class: "1.2.840.10008.5.1.4.1.1.88.59".into(),
        modality: "KO".into(),
        ..image(200)
    };
    node.store_at("township", key_images, 1);
    let former = catalogue::study(node.base.catalogue.view(), &uid(200)).unwrap().unwrap().patient;
    node.store_at("hospital-a", image(200), 2);
    assert!(drain(node, Follower::Identity).contains(&Change::Left(former)));
}

#[test]
fn a_study_with_an_identifier_of_its_own_still_leads_to_the_patient_id_in_its_images() {
    let world = with_one_supporting_study();
    let node = &world[B];
    let infant = Description { patient_id: image(200).patient_id, ..image(202) };
    node.store_quiet(infant.clone());
    node.base.catalogue.note_infant_age(&infant, "003D").unwrap();
    let identities = &node.identity.identities;
    let mother = identifier(&typed(200));
    assert!(!identities.affected_by(&Change::Study(uid(202))).unwrap().contains(&mother));
    assert!(identities.tested_by(&uid(202)).unwrap().contains(&mother));
}

#[test]
fn a_confirmed_identifier_enters_the_feed_in_its_own_batch() {
    let mut world = World::new();
    let rows = &world[A].identity.identities.rows;
    let fields = ["TRIAL", "P200", "resident", "000000198001010022", "", "", ""].map(String::from);
    let mut batch = Batch::new();
    rows.confirm(&mut batch, &rows.parse(fields.to_vec()).unwrap().parsed);
    world[A].base.store.submit(batch).unwrap();
    world.restart(A);
    assert!(drain(&world[A], Follower::Alerts).contains(&Change::Patient(identifier(&typed(200)))));
}
