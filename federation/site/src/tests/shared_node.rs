//! Hospital A, a township and a village on one node. The township holds the study.

use std::sync::Arc;

use tessera_clinical::{Day, Grade};
use tessera_policy::{Confirmation, ConsentId, Purpose, Role, UserId};

use super::harness::{
    A, EXAMINED, STUDY, World, error_code, examined, object, ok, patient, ready, site_id, treatment_at_b,
};
use crate::catalogue::{self, Description, annotations, copies};
use crate::features::break_glass::OpenCase;
use crate::features::consent::{GrantConsent, GrantScope, IssueCode, RevokeConsent};
use crate::features::contracts::ProposeContract;
use crate::features::disclosure::{FetchStudy, Fetched};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, IssueDetail, LoadCrosswalk};
use crate::features::peer_review::{AssignmentState, DrawRequest};
use crate::features::recognition::Choice;
use crate::{Caller, Result};

pub(super) fn county() -> World {
    let world = World::with_shared_node();
    world[A].store_at("township", examined(EXAMINED, 1, "胸部CT平扫"), 1);
    world.publish(A);
    world
}

pub(super) fn doctor_at(world: &World, site: &str) -> Caller {
    Caller { site: site_id(site), ..world[A].signed_in(site, Role::Physician) }
}

pub(super) fn can_view(world: &World, caller: &Caller) -> bool {
    let all = copies::of_study(world[A].base.catalogue.view(), EXAMINED).unwrap();
    all.iter().any(|copy| world[A].disclosure.copies.why_closed_to(caller, copy, None).unwrap().is_none())
}

fn fetch(world: &World, caller: &Caller) -> Result<Fetched> {
    fetch_of(world, caller, patient(1).reveal_command_form())
}

pub(super) fn fetch_of(world: &World, caller: &Caller, patient: String) -> Result<Fetched> {
    let lock = ready(world[A].base.catalogue.lock_study(EXAMINED));
    let request = FetchStudy { patient, study: EXAMINED.into(), purpose: Purpose::Treatment, holder: None };
    ready(world[A].disclosure.retrieval.fetch(caller, &request, Arc::new(drop), &lock))
}

fn agree(world: &World, doctor: &Caller) -> ConsentId {
    agree_at(world, "township", doctor, patient(1).reveal_command_form())
}

pub(super) fn agree_at(world: &World, holder: &str, doctor: &Caller, id: String) -> ConsentId {
    let (node, holder) = (&world[A], doctor_at(world, holder));
    let scope = GrantScope { to_site: doctor.site.clone(), ..treatment_at_b() };
    let code = ok(node.consent.codes.issue(&holder, IssueCode { patient: id.clone(), scope: scope.clone() })).reveal();
    let grant = GrantConsent { patient: id, scope, code: Some(code) };
    world.while_committing(node.consent.consents.grant(doctor, grant)).unwrap().consent
}

#[test]
fn two_siblings_each_keep_a_copy_until_their_own_consent_ends() {
    for (revoked, expected) in [(0, [false, true]), (1, [true, false])] {
        let mut world = county();
        let doctors = ["hospital-a", "village"].map(|it| doctor_at(&world, it));
        let viewing = |world: &World| doctors.each_ref().map(|it| can_view(world, it));
        let consents = doctors.each_ref().map(|it| agree(&world, it));
        for (fetcher, open) in [(0, [true, false]), (1, [true; 2]), (0, [true; 2]), (1, [true; 2])] {
            fetch(&world, &doctors[fetcher]).unwrap();
            assert_eq!(viewing(&world), open);
        }
        let request = RevokeConsent { consent: consents[revoked], patient: Some(patient(1).reveal_command_form()) };
        world.while_committing(world[A].consent.consents.revoke(&doctors[revoked], request)).unwrap();
        assert_eq!(viewing(&world), expected);
        fetch(&world, &doctors[1 - revoked]).unwrap();
        world.restart(A);
        let copy = copies::of_study(world[A].base.catalogue.view(), EXAMINED).unwrap().remove(0);
        let exports = doctors.each_ref().map(|it| world[A].disclosure.copies.may_export(&copy, &it.site).unwrap());
        assert_eq!((viewing(&world), exports, copy.authorisations.len()), (expected, expected, 2));
    }
}

#[test]
fn a_sibling_fetches_and_recognises_only_while_the_patient_consents() {
    let (world, id) = (county(), patient(1).reveal_command_form());
    let (node, [doctor, holder, third]) =
        (&world[A], ["hospital-a", "township", "village"].map(|it| doctor_at(&world, it)));
    assert_eq!(error_code(fetch(&world, &doctor)), Some("disclosure.refused"));
    let consent = agree(&world, &doctor);
    let copy = fetch(&world, &doctor).unwrap().copy;
    assert_eq!(error_code(fetch(&world, &third)), Some("disclosure.refused"));
    assert_eq!([&doctor, &third].map(|it| can_view(&world, it)), [true, false]);

    let prompt = ok(node.recognition.checks.check(&doctor, &id, "CT-CHEST")).prompt.unwrap();
    let choice = Choice { is_acceptance: true, ..Choice::default() };
    let decided = ok(node.recognition.decisions.decide(&doctor, &prompt.id.to_string(), choice));
    assert_eq!(decided.decision.unwrap().evidence, Some(1));

    let saved = Description { sop_class: "1.2.840.10008.5.1.4.1.1.88.33".into(), ..examined(EXAMINED, 2, "") };
    node.store_at("hospital-a", saved, 2);
    let view = node.base.catalogue.view();
    assert_eq!(annotations::of_copy(view, EXAMINED, &copy).unwrap().len(), 1);
    assert_eq!(catalogue::study(view, EXAMINED).unwrap().unwrap().objects, 1);

    world
        .while_committing(node.consent.consents.revoke(&holder, RevokeConsent { consent, patient: Some(id) }))
        .unwrap();
    assert!(!can_view(&world, &doctor));
}

#[test]
fn siblings_each_keep_their_side_of_a_peer_review() {
    let world = county();
    let (service, holder) = (&world[A].exchange.peer_review, doctor_at(&world, "township"));
    let reviewer = world[A].new_user_at("hospital-a", "q001", Role::QualityReviewer);
    let (from, until) = (Day::new(2026, 5, 1).unwrap(), Day::new(2026, 5, 31).unwrap());
    let reviewers = vec![(UserId::parse("q001").unwrap(), reviewer.site.clone())];
    let request =
        DrawRequest { from, until, count: 1, reviewers, modality: None, seed: None, days: 30, is_dry_run: false };
    let id = ok(service.draw(&holder, request)).assignments[0].terms.id.to_string();
    world.settle_cases();
    ok(service.fetch(&reviewer, &id, Arc::new(drop), &ready(world[A].base.catalogue.lock_study(EXAMINED))));
    assert_eq!([&reviewer, &world[A].physician()].map(|it| can_view(&world, it)), [true, false]);
    ok(service.submit_finding(&reviewer, &id, Grade::A, "", 30));
    assert!(!can_view(&world, &reviewer));
    world.settle_cases();
    let states = [holder, reviewer, doctor_at(&world, "village")]
        .map(|caller| Vec::from_iter(service.list(&caller).unwrap().iter().map(|it| service.assignments.state(it))));
    assert_eq!(states, [vec![AssignmentState::Reviewed], vec![AssignmentState::Reviewed], vec![]]);
}

#[test]
fn siblings_each_review_an_emergency() {
    let world = county();
    let (service, callers) =
        (&world[A].access.break_glass, ["hospital-a", "township", "village"].map(|it| doctor_at(&world, it)));
    let request =
        OpenCase {
            patient: patient(1).reveal_command_form(), holder: site_id("township"), reason: "车祸昏迷".into()
        };
    let id = ok(service.open(&callers[0], request, async { Ok(Confirmation::SecondFactor) })).id().to_string();
    ok(service.fetch(&callers[0], &id, Arc::new(drop), &ready(world[A].base.catalogue.lock_study(EXAMINED))));
    assert!(can_view(&world, &callers[0]));
    let waiting = || callers.each_ref().map(|it| ok(service.queue(it, false)).len());
    assert_eq!(waiting(), [1, 1, 0]);
    ok(service.review(&callers[1], &id, true, ""));
    assert_eq!(waiting(), [1, 0, 0]);
}

#[test]
fn the_operator_sees_an_emergency_between_siblings_once_with_the_side_to_review() {
    let world = county();
    let service = &world[A].access.break_glass;
    let request =
        OpenCase {
            patient: patient(1).reveal_command_form(), holder: site_id("township"), reason: "车祸昏迷".into()
        };
    let doctor = doctor_at(&world, "hospital-a");
    let id = ok(service.open(&doctor, request, async { Ok(Confirmation::SecondFactor) })).id().to_string();
    let operator = world[A].caller();
    let waiting_sides = || Vec::from_iter(ok(service.queue(&operator, false)).iter().map(|case| case.is_incoming));
    for is_incoming in [false, true] {
        assert_eq!(waiting_sides(), [is_incoming]);
        assert_eq!(ok(service.review(&operator, &id, true, "")).is_incoming, is_incoming);
    }
    assert!(waiting_sides().is_empty());
}

#[test]
fn a_site_changes_only_its_own_patients_and_contracts() {
    let world = county();
    let (node, desk, other) = (&world[A], doctor_at(&world, "township"), Some("identity.other_site"));
    for (row, refusal) in [
        (",P7,resident,11010119500101005X", None),
        ("CT1,P8,resident,110101196203150020", None),
        ("HOSPITAL-A,P7,resident,11010119500101005X", other),
        ("CT1@VILLAGE,P7,resident,11010119500101005X", other),
        ("TRIAL,1,resident,11010119500101005X", other),
        (",P9,hospital,HOSPITAL-A/P7", other),
    ] {
        let rows = vec![(1, row.split(',').map(str::to_owned).collect())];
        let report = ok(node.identity.crosswalk.load(&desk, LoadCrosswalk { rows, ..Default::default() }));
        assert_eq!(report.refused.first().map(|(_, why)| why.code()), refusal, "{row}");
    }
    for (study, issuer, refusal) in [
        (STUDY, "TOWNSHIP", Some("identity.study_not_found")),
        (EXAMINED, "VILLAGE", other),
        (EXAMINED, "TOWNSHIP", None),
    ] {
        let (study, issuer, attributes) = (study.to_owned(), Some(issuer.to_owned()), Attributes::default());
        let action = IdentityAction::Move { study, patient_id: "P5".into(), issuer, attributes };
        let decision = IdentityDecision { action, reason: "wrong patient".into() };
        assert_eq!(error_code(ready(node.identity.review.decide(&desk, decision, Arc::new(drop)))), refusal);
    }
    let logged = [&desk, &node.physician()].map(|it| ok(node.identity.review.decisions(it, 10)).items.len());
    assert_eq!(logged, [1, 0]);

    let same_node = Some("contract.same_node");
    for (with, refusal) in [("village", same_node), ("village hospital-b", same_node), ("hospital-b", None)] {
        let (with, purposes) = (with.split(' ').map(site_id).collect(), vec![Purpose::Consultation]);
        let proposing = node.contracts.propose(&desk, ProposeContract { with, purposes, offline_ms: 0, days: 30 });
        assert_eq!(error_code(world.while_committing(proposing)), refusal);
    }
    assert_eq!([&desk, &node.physician()].map(|it| node.contracts.list(it).unwrap().len()), [1, 0]);
}

#[test]
fn a_study_belongs_to_the_site_of_its_images_whatever_a_sibling_adds() {
    let image = Description { issuer: "TOWNSHIP".into(), ..examined(EXAMINED, 1, "") };
    let key_images = Description {
        issuer: "HOSPITAL-A".into(),
        modality: "KO".into(),
        sop_class: "1.2.840.10008.5.1.4.1.1.88.59".into(),
        series: format!("{EXAMINED}.9"),
        sop_instance: format!("{EXAMINED}.9.1"),
        ..image.clone()
    };
    let acquired = object("township", image, 1);
    let document = object("hospital-a", Description { modality: "DOC".into(), ..key_images.clone() }, 1);
    let added = object("hospital-a", key_images, 1);
    for (first, is_registered, second, expected) in [
        (&acquired, false, &added, ("township", "TOWNSHIP", 2)),
        (&acquired, true, &added, ("township", "TOWNSHIP", 2)),
        (&added, false, &acquired, ("township", "TOWNSHIP", 2)),
        (&added, true, &acquired, ("township", "TOWNSHIP", 2)),
        // The image waits in the quarantine.
        (&document, true, &acquired, ("hospital-a", "HOSPITAL-A", 1)),
    ] {
        let world = World::with_shared_node();
        let held = &world[A].base.catalogue;
        held.record_object(first, 1).unwrap();
        if is_registered {
            world.register(A);
        }
        held.record_object(second, 1).unwrap();
        let study = catalogue::study(held.view(), EXAMINED).unwrap().unwrap();
        assert_eq!((study.site.as_str(), study.patient.issuer.as_str(), study.objects), expected);
    }
}

#[test]
fn a_site_neither_sees_nor_settles_what_a_sibling_sent_under_its_studys_uid() {
    for (sender, shown, refusal) in [("township", 1, None), ("village", 0, Some("identity.other_site"))] {
        let world = county();
        let (review, desk) = (&world[A].identity.review, doctor_at(&world, "township"));
        let resent = Description { patient_id: "P77".into(), ..examined(EXAMINED, 1, "") };
        world[A].base.catalogue.record_object(&object(sender, resent, 2), 2).unwrap();
        assert!(matches!(&ok(review.issues(&desk, 10)).items[0].detail, IssueDetail::Resend(it) if it.len() == shown));
        assert!(ok(review.issues(&doctor_at(&world, "village"), 10)).items.is_empty());
        if refusal.is_some() {
            let decision =
                IdentityDecision { action: IdentityAction::Keep { study: EXAMINED.into() }, reason: "checked".into() };
            assert_eq!(error_code(ready(review.decide(&desk, decision, Arc::new(drop)))), refusal);
        }
    }
}
