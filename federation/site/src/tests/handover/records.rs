//! What a site's users find after its move.

use tessera_storage::engine::Batch;

use super::*;
use crate::catalogue::{Description, cache};
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::referrals::{State, Step};
use crate::features::deidentified::Cause;
use crate::features::encounters::{Visit, VisitEvent};
use crate::features::film::IssueFilm;
use crate::features::identity::PatientRecord;
use crate::features::laboratory::{LabResult, Reported, Status};
use crate::store::node_tables::{HL7_RECEIPT_COUNT, HL7_RECEIPTS};
use crate::tests::consultations::referrals::letter;
use crate::tests::shared_node::{agree_at, fetch_of};
use crate::tests::{films, harness, research};

fn study(node: &Node) -> catalogue::StudyRecord {
    catalogue::study(node.base.catalogue.view(), EXAMINED).unwrap().unwrap()
}

#[test]
fn a_laboratory_result_stands_until_it_is_corrected_at_the_new_node() {
    let (mut world, lis) = (county(), Caller::operator(site_id(SITE), "lis", Role::Service));
    let person = PatientRecord { issuer: "TRIAL".into(), patient_id: "1".into(), ..Default::default() };
    let send = |node: &Node, status, value: &str| {
        let result = LabResult { status, value: value.into(), observed: "20260527080000".into(), ..Default::default() };
        let reported = Reported { order: "L1".into(), code: "CREA".into(), result, ..Default::default() };
        node.exchange.consultations.laboratory.put(&lis, &person, vec![reported]).unwrap();
    };
    let known = |node: &Node| node.exchange.consultations.laboratory.of_study(&study(node)).unwrap();
    send(&world[A], Status::Final, "80");
    let used = known(&world[A]).results.remove(0);
    move_out(&mut world);
    let moved = known(&world[CLINIC]);
    assert!(moved.results == [used.clone()] && moved.successor(&used).is_none());
    send(&world[CLINIC], Status::Corrected, "180");
    move_back(&mut world);
    let back = known(&world[A]);
    assert_eq!((back.results.len(), &*back.successor(&used).unwrap().value), (1, "180"));
}

#[test]
fn only_the_sites_own_messages_are_remembered_and_a_late_admission_stays_void() {
    let (mut world, his) = (county(), Caller::operator(site_id(SITE), "his", Role::Service));
    for (digest, site) in [([1; 32], SITE), ([2; 32], "village")] {
        HL7_RECEIPTS.write(&world[A].base.store, &digest, &()).unwrap();
        RECEIPT_SITES.write(&world[A].base.store, &digest, &(digest, site_id(site))).unwrap();
    }
    let visit = Visit {
        patient: patient(1),
        reference: "V1".into(),
        clinician: None,
        is_inpatient: true,
        is_notice_given: true,
    };
    ok(world[A].access.encounters.report_visit(&his, visit.clone(), VisitEvent::Ended, "20260527090000"));
    move_out(&mut world);
    let (new, store) = (&world[CLINIC], &world[CLINIC].base.store);
    assert_eq!([1, 2].map(|it| HL7_RECEIPTS.contains(store, &[it; 32]).unwrap()), [true, false]);
    assert_eq!(HL7_RECEIPT_COUNT.get(store, &()).unwrap(), Some(1));
    assert!(!new.access.encounters.preview_visit(&his, &visit, VisitEvent::Active, "20260527080000").unwrap());
}

#[test]
fn disclosures_accesses_figures_and_the_quarantine_are_the_same_after_moving_out_and_back() {
    let (mut world, id) = (county(), patient(1).reveal_command_form());
    let [own, other] = [SITE, "village"].map(|it| doctor_at(&world, it));
    agree_at(&world, SITE, &other, id.clone());
    fetch_of(&world, &other, id).unwrap();
    ok(world[A].users.audit.record_access(&own, Action::View, Concerning::Study(EXAMINED.into()), String::new()));
    let (mut batch, disclosure) = (Batch::new(), tessera_federation::DisclosureId::of(&world[A].id(), &[1; 16]));
    world[A].users.audit.put_deidentified(&mut batch, disclosure, disclosed(&world[A], SITE)).unwrap();
    world[A].base.store.submit(batch).unwrap();
    let stray = Description { patient_id: "2".into(), ..examined(EXAMINED, 2, "") };
    world[A].base.catalogue.record_object(&harness::object(SITE, stray, 2), 2).unwrap();
    let seen = |node: &Node| {
        let counts = [
            ok(node.users.audit.disclosures(&own, None)).0.len(),
            node.users.audit.accesses(&study(node)).unwrap().0.len(),
            catalogue::totals(node.base.catalogue.view()).unwrap().quarantined as usize,
        ];
        (counts, node.quality.counts.indicators(&own).unwrap())
    };
    let before = seen(&world[A]);
    assert!(!before.0.contains(&0) && before.1 != Default::default(), "{before:?}");
    move_out(&mut world);
    assert_eq!(seen(&world[CLINIC]), before);
    move_back(&mut world);
    assert_eq!((seen(&world[A]), objects(&world[CLINIC], EXAMINED)), (before, None));
}

#[test]
fn a_film_opens_only_at_the_new_node_unless_it_was_revoked() {
    let mut world = county();
    let (doctor, desk) = (doctor_at(&world, SITE), films::services(&world).0);
    let issue =
        || ok(desk.issue_film(&doctor, IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None }));
    let revoked = issue();
    ok(desk.revoke(&doctor, &revoked.status.link.id, None));
    let film = issue();
    fence(&mut world, SITE);
    hand_over(&mut world, SITE);
    for (node, expected) in [(&world[A], [false, false]), (&world[CLINIC], [true, false])] {
        let portal = node.portal(&node.film_desk(Some(films::SETTINGS)), Arc::new(|_| true)).unwrap();
        assert_eq!([&film, &revoked].map(|it| films::open(&portal, it).is_ok()), expected);
    }
}

#[test]
fn a_referral_between_former_siblings_goes_on() {
    let mut world = county();
    let [sender, receiver] = [SITE, "hospital-a"].map(|it| doctor_at(&world, it));
    let id = ok(world[A].exchange.referrals.refer(&sender, letter("hospital-a", &[EXAMINED]))).id().to_string();
    move_out(&mut world);
    agree_on_consultations(&world, [(CLINIC, SITE), (A, "hospital-a")]);
    let accept = Step::Accept { date: "2026-06-04".into(), time: "9:30".into(), place: "CT室".into() };
    let old = &world[A].exchange;
    ok(old.referrals.act(&receiver, &id, accept, None));
    old.messages.queued().unwrap().iter().for_each(|it| assert!(ok(old.messages.deliver(it))));
    assert_eq!(ok(world[CLINIC].exchange.referrals.read(&sender, &id)).state(), State::Accepted);
    ok(old.consultations.fetch(&receiver, &id, EXAMINED, Arc::new(drop)));
}

#[test]
fn the_old_node_stores_its_referral_totals_again_after_the_release() {
    let [few, many] = [1, 6].map(|staying| {
        let mut world = county();
        let sender = doctor_at(&world, SITE);
        let counted = |world: &World| {
            let caller = Caller { is_confined: false, ..world[A].caller() };
            let before = world[A].host.disk.reads();
            let figures = world[A].exchange.referrals.figures(&caller).unwrap();
            let waiting: u32 = figures.values().map(|counts| counts.waiting).sum();
            (waiting, world[A].host.disk.reads() - before)
        };
        for number in 0..staying {
            let mut new = letter("hospital-a", &[]);
            new.wanted = number.to_string();
            ok(world[A].exchange.referrals.refer(&sender, new));
        }
        assert_eq!(counted(&world).0, staying);
        move_out(&mut world);
        let mut rows = 0;
        for _ in 0..2 {
            ok(world[A].base.store.sync());
            world.restart(A);
            let (waiting, read) = counted(&world);
            assert_eq!(waiting, staying);
            rows = read;
        }
        rows
    });
    assert_eq!(few, many);
}

#[test]
fn an_evicted_image_moves_without_its_bytes() {
    let (mut world, mut batch) = (county(), Batch::new());
    let image = catalogue::objects_of(world[A].base.catalogue.view(), EXAMINED, None).unwrap().remove(0);
    cache::mark_evicted(&mut batch, &image);
    world[A].base.store.submit(batch).unwrap();
    fence(&mut world, SITE);
    assert_eq!(export(&world, SITE, &Disk::default()).objects, 0);
    hand_over(&mut world, SITE);
    assert_eq!(
        cache::evicted(world[CLINIC].base.catalogue.view(), EXAMINED).unwrap(),
        [image.description.sop_instance]
    );
    assert_eq!(objects(&world[CLINIC], EXAMINED), Some(1));
}

#[test]
fn a_moved_holders_research_copies_are_recalled() {
    let mut world = county();
    research::agree_on_research(&world);
    world[A].store_quiet(research::slice("1.2.50", 1));
    world.register(A);
    let trial = research::Trial::apply(&world, B, "hospital-b", "chen");
    trial.consent(&world, "hospital:TRIAL/1");
    trial.deliver(&world);
    assert_eq!(trial.readable(&world), 1);
    fence(&mut world, "hospital-a");
    assert!(world[A].exchange.copies.select(Some).unwrap().is_empty());
    hand_over(&mut world, "hospital-a");
    world.run_copies();
    assert_eq!(trial.readable(&world), 0);
    assert!(trial.copies(&world).iter().any(|it| matches!(it.recall, Some((_, Cause::Withdrawn)))));
}
