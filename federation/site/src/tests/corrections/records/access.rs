//! Samples of the tables of identity, registration and disclosure.

use std::sync::Arc;

use tessera_federation::machine::rejections;
use tessera_federation::wire::v1;
use tessera_policy::internal::Age;
use tessera_policy::{Purpose, Role, VisibilityClass};
use tessera_storage::engine::Batch;

use super::super::{PERSON, Scene, record, scan};
use super::{Probe, Sample};
use crate::catalogue::{self, Description};
use crate::features::audit::Action;
use crate::features::encounters::{Visit, VisitEvent};
use crate::features::identity::{IdentityAction, IdentityDecision, PatientRecord};
use crate::features::patients::child_ages::StatedAge;
use crate::features::provenance::EvictedCopy;
use crate::features::registration::EraseStudy;
use crate::features::reports::{Admission, FeedKind, FeedMessage};
use crate::features::sensitivity::Class;
use crate::features::transfers::Source;
use crate::submission::CommandContext;
use crate::tests::harness::{A, B, EXAMINED, STUDY, World, error_code, identifier, ok, patient, ready};
use crate::tests::shared_node::{agree_at, can_view, doctor_at, fetch_of};

/// Two studies under the patient ID W, which contradict each other.
const LATER: [&str; 2] = ["1.3.1", "1.3.2"];

pub(super) fn samples() -> Vec<Sample> {
    vec![
        Sample { world: World::with_shared_node, ..Sample::new("access: feeds and copies", feeds_and_copies) },
        Sample { settle: resend_and_reject, ..Sample::new("access: registration", registration) },
        Sample { at: B, ..Sample::new("access: an emergency", emergency) },
        Sample { at: B, ..Sample::new("access: a look during an outage", unreported_look) },
    ]
}

fn unreported_look(scene: &mut Scene) -> Vec<Probe> {
    scene[B].exchange.inbox.leases.reports.note_first_start().unwrap();
    scene.fetch(&scene[B].physician(), PERSON).unwrap();
    scene.without_holder(|| assert!(scene.lease_opens(&scene[B].signed_in("nurse", Role::Nurse))));
    Vec::new()
}

fn decide(scene: &Scene, action: IdentityAction) -> crate::Result<()> {
    let decision = IdentityDecision { action, reason: "checked".into() };
    ready(scene[A].identity.review.decide(&scene[A].caller(), decision, Arc::new(drop))).map(drop)
}

fn reject(scene: &Scene, study: &str) {
    let tag = v1::Tag::from_parts(v1::TagAlgorithm::KeyedBlake3, [1; 32]);
    scene[A].report_outcome(v1::STUDY, &CommandContext::Study { study: study.into(), tag }, Err(rejections::NOT_YOURS));
}

fn add_image(scene: &Scene) {
    scene[A].store_quiet(Description { sop_instance: "1.2.4.1.2".into(), ..scan(EXAMINED, "X") });
}

fn feeds_and_copies(scene: &mut Scene) -> Vec<Probe> {
    let (node, documents) = (&scene[A], [patient(7).reveal_command_form()]);
    for it in [PatientRecord { sex: "M".into(), ..record("Q") }, record("Q")] {
        ok(node.feeds.identity.report_patient(&node.caller(), (&it, &documents), ""));
    }
    ok(node.feeds.identity.report_merge(&node.caller(), (&record("Q"), &[]), (Some("P"), &[]), ""));
    scene.while_committing(node.feeds.merges.undo(&node.caller(), "P", "two persons")).unwrap();
    let visit = Visit {
        patient: identifier(PERSON),
        reference: "V1".into(),
        clinician: Some(scene.account(A, "doctor", Role::Physician, None).user),
        is_inpatient: false,
        is_notice_given: true,
    };
    let program = node.signed_in("HIS", Role::Service);
    ok(node.access.encounters.report_visit(&program, visit, VisitEvent::Active, "20260528080000"));
    scene.fetch(&scene[B].caller(), PERSON).unwrap();
    vec![siblings_copy(scene), report_feed(scene), link_retry(scene)]
}

fn siblings_copy(scene: &Scene) -> Probe {
    let doctors = ["township", "village"].map(|site| doctor_at(scene, site));
    for doctor in &doctors {
        agree_at(scene, "hospital-a", doctor, PERSON.into());
        fetch_of(scene, doctor, PERSON.into()).unwrap();
    }
    let is_open = move |scene: &Scene| doctors.iter().any(|it| can_view(scene, it));
    (&["COPY_ORIGINS", "COPY_KEYS", "COPY_GROUNDS", "GROUNDS"], Box::new(is_open))
}

/// A withdrawal has overtaken its report.
fn report_feed(scene: &Scene) -> Probe {
    let study = |scene: &Scene| catalogue::study(scene[A].base.catalogue.view(), EXAMINED).unwrap().unwrap();
    let message = |kind| {
        let (order, issued, sent, received_ms, content, objects) = Default::default();
        FeedMessage { kind, order, issued, sent, received_ms, content, objects }
    };
    ok(scene[A].reports.withdraw_order(&scene[A].caller(), &study(scene), message(FeedKind::Withdrawal)));
    let admit = move |scene: &Scene| scene[A].reports.admit(&study(scene), &message(FeedKind::Final)).unwrap();
    (&["REPORT_FEED"], Box::new(move |scene| admit(scene) == Admission::Withdrawn))
}

/// Every commit empties the queue, so the probe queues its own link.
fn link_retry(scene: &Scene) -> Probe {
    scene[A].identity.links.queue_retry(&patient(5), &patient(6)).unwrap();
    let is_linked = |scene: &Scene| {
        let local = scene[A].identity.input.local_patient(&scene[A].site_id(), "", "X").unwrap();
        scene[A].identity.links.queue_retry(&local, &identifier(PERSON)).unwrap();
        scene.commit_times(2);
        let person = scene[B].person(&identifier(PERSON));
        person.found.links.iter().any(|it| it.ended.is_none() && it.details.other.as_ref() == Some(&local))
    };
    (&["LINK_RETRIES"], Box::new(is_linked))
}

fn registration(scene: &mut Scene) -> Vec<Probe> {
    let node = &scene[A];
    node.store_quiet(scan(LATER[0], "W"));
    node.store_quiet(Description { sex: "M".into(), ..scan(LATER[1], "W") });
    decide(scene, IdentityAction::Accept { studies: LATER.map(String::from).into() }).unwrap();
    let (patient, identifier) = ("hospital:HOSPITAL-A/V".into(), "resident:000000198001010022".into());
    decide(scene, IdentityAction::Confirm { patient, identifier }).unwrap();
    let document = ("resident:000000197103050134", "测之子");
    ok(node.identity.review.confirm_name(&node.caller(), "hospital:HOSPITAL-A/N", document, "checked"));
    let child = PatientRecord { patient_id: "C".into(), ..PatientRecord::default() };
    let stated = StatedAge { age: Age::from_years(0), day: None, message: [0; 32] };
    ok(node.feeds.identity.report_age(&node.caller(), &child, stated));
    scene.misfile();
    scene.publish(A);
    // A concealment and a registration stay pending.
    let hidden = Class { visibility: VisibilityClass::Hidden, ..Class::default() };
    ok(node.access.sensitivity.set_override(&node.caller(), STUDY, Some(hidden), "asked"));
    node.store_quiet(scan("1.3.3", "V"));
    node.register_quiet();
    node.registration.restore.set_backfill_before(Some(1)).unwrap();
    Vec::new()
}

/// After a restore, one of the lost studies is sent again.
fn resend_and_reject(scene: &Scene) {
    if scene[A].base.store.last_rollback().is_some() {
        scene[A].store_quiet(scan(LATER[0], "W"));
        scene.publish(A);
    }
    reject(scene, EXAMINED);
}

/// An ordinary copy is recalled. The emergency's has an image that is not registered yet.
fn emergency(scene: &mut Scene) -> Vec<Probe> {
    let (node, user) = (&scene[B], scene.account(B, "li.wei", Role::Physician, None));
    scene.fetch(&user, PERSON).unwrap();
    scene.correct_report();
    scene.recall();
    add_image(scene);
    let [reviewed, case] = [(); 2].map(|()| scene.break_glass(&user).id().to_string());
    ok(node.access.break_glass.review(&node.signed_in("officer", Role::Physician), &reviewed, true, ""));
    let (queue, source) = (&node.transfer_queue, Source::Emergency { case, patient: PERSON.into() });
    let submitted = queue.submit(queue.request(user.clone(), EXAMINED.into(), source, false), None).unwrap();
    scene.while_committing(submitted.attempt).unwrap().result.unwrap();
    let is_open = move |scene: &Scene| {
        let (copies, view) = (&scene[B].disclosure.copies, scene[B].base.catalogue.view());
        copies.origins.unregistered_of(&identifier(PERSON)).unwrap().iter().any(|id| {
            let copy = catalogue::copies::copy(view, id).unwrap().unwrap();
            copies.why_closed_to(&user, &copy, Some(Purpose::Emergency)).unwrap().is_none()
        })
    };
    vec![(&["COPY_VIEWERS", "UNREGISTERED_COPIES"], Box::new(is_open))]
}

#[test]
fn an_evicted_copy_takes_the_records_of_every_site_along() {
    let sample = Sample::new("eviction", |scene| vec![siblings_copy(scene)]);
    let (mut scene, mut batch) = (Scene::of(World::with_shared_node()), Batch::new());
    drop(sample.run(&mut scene));
    let count = || sample.records(&scene).keys().filter(|(name, _)| name.starts_with("COPY_")).count();
    assert_eq!(count(), 6, "the ID, the origin, the keys, the sibling and each site's grounds");
    scene[A].base.store.delete_owned(&mut batch, &EvictedCopy(scene.copy(A).id)).unwrap();
    scene[A].base.store.submit(batch).unwrap();
    assert_eq!(count(), 0);
}

#[test]
fn every_rejected_study_is_listed_in_order() {
    let (scene, studies) = (Scene::new(), Vec::from_iter((1000..=2000).map(|it| format!("1.4.{it}"))));
    studies.iter().for_each(|it| reject(&scene, it));
    assert!(scene[A].registration.registrations.rejected().unwrap().iter().map(|it| &it.study).eq(&studies));
}

#[test]
fn a_decision_is_audited_exactly_if_it_takes_effect() {
    let scene = Scene::new();
    let count = |id, action| scene.trail(A, id).iter().filter(|it| **it == action).count();
    let keep = decide(&scene, IdentityAction::Keep { study: EXAMINED.into() });
    assert_eq!(error_code(keep), Some("identity.no_resend"));
    add_image(&scene);
    scene[A].register_quiet();
    let request = EraseStudy { study: EXAMINED.into(), reason: "asked".into() };
    let erased = ready(scene[A].registration.erasure.erase(&scene[A].caller(), request));
    assert_eq!(error_code(erased), Some("registration.still_pending"));
    assert_eq!(count("X", Action::StudyErased), 1, "the study is withheld although the request has failed");
    scene.move_away(EXAMINED);
    assert_eq!(["X", "Z"].map(|id| count(id, Action::IdentityDecided)), [1, 1]);
}
