//! A cached and an evicted study through corrections, restores, films and cases.

use std::sync::Arc;

use tessera_storage::engine::Batch;

use super::retrievals::{TODAY, chest, contents};
use super::{STUDY, Scene};
use crate::catalogue::{self, Description, cache, holds};
use crate::features::consultation::Step;
use crate::features::consultation::pins::Lane;
use crate::features::film::IssueFilm;
use crate::features::harvest::Change;
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::pinned_evidence::Place;
use crate::features::registration::EraseStudy;
use crate::features::retention::Target;
use crate::lock;
use crate::tests::films;
use crate::tests::harness::{A, B, object, ok, patient, ready};

impl Scene {
    /// `evicted` is 0 or all 3 images. The harvest is paused, and the cache has room again.
    fn cached(evicted: usize) -> Self {
        let scene = Self::running(contents(TODAY, if evicted == 0 { u64::MAX } else { 0 }));
        scene.pass(100);
        scene.change(Change::Pause);
        assert_eq!(scene.evicted(), evicted);
        lock(&scene.pacs).cache_bytes = Some(u64::MAX);
        scene
    }

    fn retrieve(&self) {
        self.wait(self.world[A].base.catalogue.pins().request(STUDY)).unwrap();
    }

    /// The images that a full cache evicts after a retrieval.
    fn squeeze(&self) -> usize {
        lock(&self.pacs).cache_bytes = Some(0);
        self.retrieve();
        self.pass(40);
        self.evicted()
    }

    fn rescan_and_retrieve(&self) {
        ready(self.harvests.change(&self.world[A].caller(), "PACS", Change::Rescan)).map(drop).unwrap();
        self.pass(60);
    }

    fn moves_to_patient_2(&self) -> bool {
        let (node, attributes) = (&self.world[A], Attributes::default());
        let action = IdentityAction::Move { study: STUDY.into(), patient_id: "2".into(), issuer: None, attributes };
        let decision = IdentityDecision { action, reason: "已核对".into() };
        ready(node.identity.review.decide(&node.caller(), decision, Arc::new(drop))).is_ok()
    }
}

#[test]
fn a_hold_that_a_merge_extends_keeps_the_images_until_the_undo() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let (node, operator) = (&scene.world[A], scene.world[A].caller());
        ok(node.retention.place_hold(&operator, Target::Patient(patient(2).reveal_command_form()), "医疗纠纷"));
        let survivor = PatientRecord { issuer: "TRIAL".into(), patient_id: "1".into(), ..PatientRecord::default() };
        ok(node.feeds.identity.merge(&operator, (&survivor, &[]), (Some("2"), &[])));
        scene.rescan_and_retrieve();
        assert_eq!((scene.evicted(), scene.squeeze()), (0, 0), "{evicted}");
        scene.wait(node.feeds.merges.undo(&operator, "hospital:TRIAL/2", "two persons")).map(drop).unwrap();
        scene.pass(20);
        assert_eq!((scene.squeeze(), scene.shown()), (3, Some(3)), "{evicted}");
    }
}

#[test]
fn a_move_needs_the_images_and_keeps_them_for_good() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let catalogue = &scene.world[A].base.catalogue;
        let other = Description { patient_id: "2".into(), ..chest(TODAY, 1) };
        assert!(catalogue.set_claim(STUDY, holds::UNDONE_MERGE, vec![other]).unwrap());
        if evicted > 0 {
            assert_eq!((scene.moves_to_patient_2(), scene.evicted()), (false, evicted));
            scene.retrieve();
        }
        assert!(scene.moves_to_patient_2() && cache::cached_hashes(catalogue.view(), STUDY).unwrap().is_empty());
        scene.world.grant(A, &patient(2));
        scene.pass(40);
        assert_eq!(scene.squeeze(), 0, "{evicted}");
        assert_eq!([1, 2].map(|number| scene.fetch_of(number, STUDY).ok()), [None, Some(3)], "{evicted}");
    }
}

#[test]
fn after_a_revocation_nothing_is_disclosed_or_retrieved() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let node = &scene.world[A];
        for entry in ok(node.consent.consents.list(&node.caller(), &patient(1).reveal_command_form())) {
            scene.world.revoke(A, entry.details.consent, Some(&patient(1))).map(drop).unwrap();
        }
        scene.pass(20);
        assert_eq!((scene.fetch(STUDY).ok(), scene.evicted()), (None, evicted));
    }
}

#[test]
fn an_erased_study_stays_erased_and_a_hold_gets_its_images() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let (node, operator) = (&scene.world[A], scene.world[A].caller());
        ok(node.registration.erasure.erase(&operator, EraseStudy { study: STUDY.into(), reason: "asked".into() }));
        scene.pass(20);
        assert_eq!((scene.fetch(STUDY).ok(), scene.evicted()), (None, evicted));
        let hold = ok(node.retention.place_hold(&operator, Target::Study(STUDY.into()), "医疗纠纷"));
        scene.rescan_and_retrieve();
        ok(node.retention.release_hold(&operator, &hold.id, "已结案"));
        assert_eq!((scene.evicted(), scene.squeeze(), scene.shown()), (0, 0, None), "{evicted}");
    }
}

#[test]
fn a_restored_study_is_recognisable_and_is_retrieved_only_if_evicted() {
    for evicted in [0, 3] {
        let mut world = Scene::cached(evicted).world;
        let backup = world.backup_of(A);
        world.restore_from(A, &backup);
        world.journal(A);
        world[A].confirm_restrictions();
        let scene = Scene::start(world, contents(TODAY, u64::MAX));
        scene.pass(40);
        assert_eq!((scene.evicted(), scene.obstacles()), (evicted, Some(Vec::new())));
        assert_eq!(scene.fetch(STUDY), Ok(3), "{evicted}");
        assert_eq!(lock(&scene.pacs).retrievals, usize::from(evicted > 0));
    }
}

#[test]
fn a_film_outlasts_a_retrieval_and_keeps_the_images_while_it_is_read() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let (node, (desk, portal)) = (&scene.world[A], films::services(&scene.world));
        let request = IssueFilm { study: STUDY.into(), days: None, sensitive_reason: None };
        let film = ok(desk.issue_film(&node.caller(), request));
        let (visit, _) =
            scene.wait(portal.sign_in(film.status.link.kind(), &film.token, &film.code, "192.0.2.1")).unwrap();
        let study = portal.study(&visit).unwrap();
        assert_eq!(node.base.catalogue.reserve_images(&study, scene.world.now().0).unwrap(), evicted > 0);
        assert_eq!((scene.squeeze(), portal.recheck(&visit).is_ok()), (0, true), "{evicted}");
    }
}

#[test]
fn a_case_keeps_the_images_while_it_is_open() {
    for evicted in [0, 3] {
        let scene = Scene::cached(evicted);
        let (cases, operator) = (&scene.world[A].exchange.consultations, scene.world[A].caller());
        let id = scene.world.requested_case(STUDY);
        scene.rescan_and_retrieve();
        assert_eq!((scene.evicted(), scene.squeeze()), (0, 0), "{evicted}");
        ok(cases.act(&operator, &id, Step::Cancel { reason: "转院".into() }));
        assert_eq!(scene.squeeze(), 3, "{evicted}");
    }
}

#[test]
fn bytes_that_a_device_sent_as_a_variant_or_into_the_quarantine_are_kept() {
    let scene = Scene::cached(3);
    let catalogue = &scene.world[A].base.catalogue;
    let [variant, released] = [1, 2].map(|number| {
        let mut sent = object("hospital-a", chest(TODAY, number), 1);
        sent.hash[0] ^= 1;
        sent
    });
    catalogue.record_object(&variant, 1).map(drop).unwrap();
    lock(&scene.pacs).edition = 1;
    scene.retrieve();
    let mut batch = Batch::new();
    cache::keep_released(catalogue.view(), &released, &mut batch).unwrap();
    catalogue.submit(batch).map(drop).unwrap();
    scene.pass(40);
    scene.squeeze();
    assert_eq!(cache::evicted(catalogue.view(), STUDY).unwrap(), [chest(TODAY, 3).sop_instance]);
}

#[test]
fn a_repaired_image_needs_no_retrieval_and_counts_once() {
    let scene = Scene::cached(0);
    let held = &scene.world[A].base.catalogue;
    held.refetch(&catalogue::objects_of(held.view(), STUDY, None).unwrap()[0]).unwrap();
    for (has_bytes, expected) in [(false, (1, 200)), (true, (0, 300))] {
        held.readmit(STUDY, |_| has_bytes).unwrap();
        assert_eq!((scene.evicted(), cache::usages(held.view()).unwrap()[0].bytes), expected);
    }
}

#[test]
fn what_the_pacs_sends_unasked_after_a_correction_is_not_cached() {
    for (numbers, name) in [(1..=3, Some("Phantom^Two")), (4..=6, None)] {
        let scene = Scene::cached(3);
        let image = |number| {
            let it = chest(TODAY, number);
            Description { patient_name: name.unwrap_or(&it.patient_name).to_owned(), ..it }
        };
        lock(&scene.pacs).images = numbers.map(image).collect();
        let held = &scene.world[A].base.catalogue;
        scene.wait(held.confirmations().request(STUDY)).unwrap();
        scene.pass(120);
        let now_ms = scene.world.now().0;
        let mut sent = object("hospital-a", image(9), now_ms);
        sent.receipt.calling_ae = "PACS".into();
        held.record_object(&sent, now_ms).map(drop).unwrap();
        assert!(!cache::is_evictable(held.view(), &sent).unwrap(), "{name:?}");
    }
}

#[test]
fn a_pin_retrieves_evicted_images_and_keeps_them_unless_the_pacs_has_rewritten_them() {
    for (edition, pinned) in [(0, vec![(Place::PinnedHere, 3)]), (1, vec![])] {
        let scene = Scene::cached(0);
        let (world, catalogue) = (&scene.world, &scene.world[A].base.catalogue);
        world.agree_to_pins();
        let (id, expert) = world.routed_case(STUDY);
        scene.wait(world[B].exchange.consultations.fetch(&expert, &id, STUDY, Arc::new(drop))).unwrap();
        world.sign_with_key_image(STUDY, (&id, &expert));
        scene.pass(40);
        let evict = || catalogue.evict(&chest(TODAY, 1), world.now().0 + crate::DAY_MS).unwrap();
        assert_eq!((evict(), scene.evicted()), (true, 3));
        lock(&scene.pacs).edition = edition;
        for _ in 0..2 {
            scene.wait(world[B].pinned_evidence().round(Lane::Routine)).unwrap();
            scene.pass(40);
        }
        assert_eq!(world.evidence_at(A, &id), pinned);
        assert_eq!((evict(), scene.evicted()), (true, 3 * usize::from(edition)));
    }
}
