//! Retired objects, withdrawn reports, and the reports of a study that moves.

use std::sync::Arc;

use tessera_clinical::capture::{CaptureKind, MODEL};
use tessera_storage::engine::Batch;

use super::harness::*;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, CATALOGUE, Description, Disposition, LocalPatient, ObjectRecord, Retirement};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};
use crate::features::reports::{Admission, FeedKind, FeedMessage};

const STUDY: &str = "1.2.30";

fn report(first: &Description, number: u32) -> Description {
    let (sop_class, sop) = ("1.2.840.10008.5.1.4.1.1.88.11".into(), format!("{}.8.{number}", first.study));
    Description { sop_class, modality: "SR".into(), series: sop.clone(), sop_instance: sop, ..first.clone() }
}

/// Stores an image and the reports 1 and 2.
fn store_reported(node: &Node, study: &str, name: &str) -> Description {
    let first = Description { patient_name: name.into(), sex: "M".into(), ..image(study, 1) };
    [first.clone(), report(&first, 1), report(&first, 2)].into_iter().for_each(|it| node.store_quiet(it));
    first
}

/// The numbers of a study's reports.
fn reports(node: &Node, study: &str) -> String {
    let all = node.identity.review.reports_to_move(&node.caller(), study).unwrap();
    all.iter().filter_map(|it| it.description.sop_instance.chars().last()).collect()
}

#[test]
fn only_a_trimmed_object_returns_and_not_by_a_replay() {
    let world = World::with_assessed_study();
    let (first, catalogue) = (store_reported(&world[A], STUDY, "Phantom^One"), &world[A].base.catalogue);
    let [withdrawn, trimmed, absent] = [1, 2, 3].map(|it| object("hospital-a", report(&first, it), 1));
    for (it, why) in
        [(&withdrawn, Retirement::Withdrawn), (&trimmed, Retirement::Trimmed), (&absent, Retirement::Withdrawn)]
    {
        catalogue.retire_objects(STUDY, std::slice::from_ref(&it.description.sop_instance), why, 5).unwrap();
    }
    let study = catalogue::study(catalogue.view(), STUDY).unwrap().unwrap();
    assert_eq!((study.objects, study.series, study.bytes, study.modalities.len()), (1, 1, 100, 1));
    assert!(catalogue::is_own(catalogue.view(), &withdrawn.description.sop_instance, &withdrawn.hash).unwrap());
    let resent = |it: &ObjectRecord| object("hospital-a", it.description.clone(), 9);
    for (arriving, expected) in [
        (resent(&withdrawn), Disposition::Known),
        (ObjectRecord { hash: [1; 32], ..resent(&withdrawn) }, Disposition::Variant),
        (absent, Disposition::Variant),
        (trimmed.clone(), Disposition::Known),
        (resent(&trimmed), Disposition::New),
    ] {
        assert_eq!(catalogue.record_object(&arriving, 9).unwrap().0, expected);
    }
    assert_eq!(reports(&world[A], STUDY), "2");
}

#[test]
fn a_withdrawal_is_published_even_if_nothing_remains() {
    let world = World::with_assessed_study();
    for only in [report(&examined(EXAMINED, 1, ""), 1), report(&image(STUDY, 1), 1)] {
        let has_report = || {
            world.publish(A);
            let mut studies = world[B].history_of(&patient(1), "li.wei").studies.into_iter();
            studies.any(|it| it.assessed.is_some_and(|it| it.has_report))
        };
        world[A].store_quiet(only.clone());
        assert!(has_report());
        let withdraw = |sop| ready(world[A].reports.withdraw(&world[A].caller(), &only.study, sop, "wrong side"));
        assert_eq!(withdraw("1.9").unwrap_err().code(), "report.not_found");
        assert_eq!([(); 2].map(|()| withdraw(&only.sop_instance).unwrap().len()), [1, 0]);
        assert!(!has_report());
    }
}

#[test]
fn a_report_follows_a_move_only_if_it_is_kept_or_the_patients_own() {
    let world = World::with_assessed_study();
    let node = &world[A];
    for (study, name, keep, expected) in [
        ("1.2.31", "Phantom^One", None, ""),
        ("1.2.32", "Phantom^One", Some(vec!["1.2.32.8.2".to_owned()]), "2"),
        ("1.2.33", "UNKNOWN", None, "12"),
        ("1.2.34", "UNKNOWN", Some(Vec::new()), ""),
    ] {
        let move_to = |id: &str, name: &str, keep| {
            let attributes = Attributes { name: Some(name.into()), ..Attributes::default() };
            let action = IdentityAction::Move { study: study.into(), patient_id: id.into(), issuer: None, attributes };
            let decision = IdentityDecision { action, reason: "wrong worklist entry".into() };
            ok(node.identity.review.decide_keeping(&node.caller(), decision, keep, Arc::new(drop))).1
        };
        let first = store_reported(node, study, name);
        assert_eq!(move_to("2", "Phantom^Two", keep).left.len(), 2 - expected.len());
        assert_eq!(reports(node, study), expected);
        node.store_quiet(Description {
            patient_id: "2".into(),
            patient_name: "Phantom^Two".into(),
            ..report(&first, 3)
        });
        move_to("1", name, None);
        assert_eq!(reports(node, study), "12", "{study} is moved back");
    }
}

#[test]
fn an_upgrade_retires_only_reports_that_moved_from_another_person() {
    let world = World::with_assessed_study();
    let catalogue = &world[A].base.catalogue;
    for (study, name, (id, sex), expected) in [
        ("1.2.31", "Phantom^One", ("2", "F"), ""),
        ("1.2.32", "Phantom^One", ("2", "M"), "12"),
        ("1.2.33", "Phantom^One", ("1", "F"), "12"),
        ("1.2.34", "UNKNOWN", ("2", "F"), "12"),
    ] {
        store_reported(&world[A], study, name);
        let originals = catalogue::objects_of(catalogue.view(), study, None).unwrap();
        let moved = |it: &ObjectRecord| {
            object("hospital-a", Description { patient_id: id.into(), sex: sex.into(), ..it.description.clone() }, 2)
        };
        let (copies, why) = (Vec::from_iter(originals.iter().map(moved)), Justification::new("desk", "moved").unwrap());
        catalogue
            .keep_reports(study, &LocalPatient::of("TRIAL", id), &[1, 2].map(|it| format!("{study}.8.{it}")))
            .unwrap();
        catalogue.replace_objects(&originals, &copies, &why, 2).unwrap();
        let mut batch = Batch::new();
        batch.delete(CATALOGUE, b"Y");
        catalogue.submit(batch).unwrap();
        catalogue.upgrade(&[]).unwrap();
        assert_eq!(reports(&world[A], study), expected, "{study}");
    }
}

#[test]
fn a_withdrawal_meets_its_report_in_any_order() {
    let world = World::with_assessed_study();
    let (node, service) = (&world[A], &world[A].reports);
    // A message is its kind, order, text, and the times at which it was issued and sent. Expected: those that remain.
    let table = [
        ("Fax-1 Wa--2", ""),
        ("Wa--2 Fax-1", ""),
        ("Wa--1 Fax-1 Fax-3", ""),
        ("Wa-12 Fax13", ""),
        ("Fax-1 Wa--2 Fax-3", ""),
        ("Fax11 Wa-22 Fax33", "2"),
        ("Fax11 Wa-11 Fay11", "2"),
        ("Wa--1 Fax-2", "1"),
        ("Fax-1 Fay-3 Wa--2", "1"),
        ("Fax-1 Fby-2 Wa--3", "1"),
        ("Fax-1 Cay-2 Wa--3", ""),
        ("Cay-2 Fax-1", "0"),
        ("Fax-1 Wa--2 Cay-3", "2"),
    ];
    for (row, (messages, expected)) in table.into_iter().enumerate() {
        let first = image(&format!("1.2.4{row}"), 1);
        node.store_quiet(first.clone());
        let study = study_of(first.clone());
        for (number, text) in (0..).zip(messages.split(' ')) {
            let [kind, order, _, issued, sent] = std::array::from_fn(|at| text[at..=at].replace('-', ""));
            let kind = [FeedKind::Final, FeedKind::Correction, FeedKind::Withdrawal]["FCW".find(&kind).unwrap()];
            let (order, content) = (std::array::from_fn(|_| order.clone()), [text.as_bytes()[2]; 32]);
            let mut message =
                FeedMessage { kind, order, issued, sent, received_ms: number.into(), content, objects: Vec::new() };
            if kind == FeedKind::Withdrawal {
                ok(service.withdraw_order(&node.caller(), &study, message));
                continue;
            }
            if let Admission::Attach { .. } = service.admit(&study, &message).unwrap() {
                node.store_quiet(report(&first, number));
                message.objects.push(report(&first, number).sop_instance);
            }
            service.note(&study, message).unwrap();
        }
        assert_eq!(reports(node, &first.study), expected, "{messages}");
    }
}

#[test]
fn a_report_under_a_placeholder_is_found_only_with_its_study_and_order() {
    let world = World::new();
    let node = &world[A];
    let first = image(STUDY, 1);
    let other = image("1.2.31", 1);
    let message = |kind: FeedKind, accession: &str, placer: &str, number: u8| FeedMessage {
        kind,
        order: [accession, "", placer, ""].map(str::to_owned),
        issued: number.to_string(),
        sent: number.to_string(),
        received_ms: number.into(),
        content: [number; 32],
        objects: vec![report(&first, number.into()).sop_instance],
    };
    for description in [first.clone(), other.clone(), report(&first, 1)] {
        node.store_quiet(description);
    }
    node.reports.note(&study_of(first.clone()), message(FeedKind::Final, "A1", "无", 1)).unwrap();
    for (image, accession, placer, is_found) in
        [(&first, "A1", "", true), (&first, "A1", "R1", true), (&first, "A2", "", false), (&other, "A1", "", false)]
    {
        let study = study_of(image.clone());
        let correction = message(FeedKind::Correction, accession, placer, 2);
        let filed = crate::internal::last_under_placeholder(&node.reports, &study, &correction).unwrap();
        let Admission::Attach { replaces, .. } = node.reports.admit(&study, &correction).unwrap() else {
            panic!("refused")
        };
        assert_eq!([filed.is_some(), replaces.len() == 1], [is_found; 2], "{accession} {placer}");
    }
}

#[test]
fn a_correction_replaces_only_the_report_that_it_names() {
    let world = World::new();
    let (node, first) = (&world[A], image(STUDY, 1));
    node.store_quiet(first.clone());
    let study = study_of(first.clone());
    let message = |kind: FeedKind, procedure: &str, number: u8| FeedMessage {
        kind,
        order: ["A1", "", "", procedure].map(str::to_owned),
        issued: number.to_string(),
        sent: number.to_string(),
        received_ms: number.into(),
        content: [number; 32],
        objects: vec![report(&first, number.into()).sop_instance],
    };
    for (number, procedure) in (1_u8..).zip(["K\n左膝", "K\n右膝", "Q\n\n\nS1", "Q\n\n\nS2", "H\n左手"]) {
        node.store_quiet(report(&first, number.into()));
        node.reports.note(&study, message(FeedKind::Final, procedure, number)).unwrap();
    }
    let table = [
        ("K\n左膝", "1"),
        ("K\n右膝", "2"),
        ("K\n膝", ""),
        ("Q\n\n\nS2", "4"),
        ("Q", ""),
        ("H\n手", "5"),
        ("H\n右手", ""),
    ];
    for (procedure, expected) in table {
        let correction = message(FeedKind::Correction, procedure, 9);
        let Admission::Attach { replaces, .. } = node.reports.admit(&study, &correction).unwrap() else {
            panic!("refused")
        };
        let replaced: String = replaces.iter().filter_map(|it| it.description.sop_instance.chars().last()).collect();
        assert_eq!(replaced, expected, "{procedure}");
        assert_eq!(node.reports.is_ambiguous(&study, &correction).unwrap(), expected.is_empty(), "{procedure}");
    }
    ok(node.reports.withdraw(&node.caller(), STUDY, &report(&first, 1).sop_instance, "corrected"));
    assert!(node.reports.is_ambiguous(&study, &message(FeedKind::Correction, "K", 9)).unwrap());

    // An earlier release may have read the withdrawn report's table as another text.
    for (procedure, issued, text, expected) in [
        ("K\n左膝", 1, "左\t右", true),
        ("K\n左膝", 1, "左右", false),
        ("K\n左膝", 7, "左\t右", false),
        ("K\n右膝", 2, "左\t右", false),
    ] {
        let resent = FeedMessage { content: [0; 32], ..message(FeedKind::Final, procedure, issued) };
        assert_eq!(node.reports.may_repeat_withdrawn(&study, &resent, text).unwrap(), expected, "{procedure} {issued}");
    }
}

#[test]
fn a_misfiled_capture_is_withdrawn_for_good_but_no_scanners_image() {
    let mut world = World::with_assessed_study();
    let captured = |kind: CaptureKind, of: Description| Description {
        device_model: MODEL.into(),
        series_description: kind.title().into(),
        series: format!("{STUDY}.7.{}", kind as u8),
        ..of
    };
    let scan = image(STUDY, 1);
    let photo = captured(CaptureKind::Photograph, image(STUDY, 2));
    let form = captured(CaptureKind::RequestForm, report(&scan, 1));
    let paper = captured(CaptureKind::Report, report(&scan, 2));
    [&scan, &photo, &form, &paper].into_iter().for_each(|it| world[A].store_quiet(it.clone()));
    let backup = world.backup_of(A);
    let desk = world[A].signed_in("desk", tessera_policy::Role::Technologist);
    let stranger = crate::Caller { site: site_id("hospital-b"), ..desk.clone() };
    for (caller, it, is_allowed) in [
        (&stranger, &photo, false),
        (&desk, &scan, false),
        (&desk, &paper, false),
        (&desk, &photo, true),
        (&desk, &photo, true),
        (&desk, &form, true),
    ] {
        assert_eq!(ok(world[A].reports.withdraw_capture(caller, STUDY, &it.sop_instance, "选错")).is_ok(), is_allowed);
    }
    world.restore_from(A, &backup);
    world[A].base.catalogue.record_object(&object("hospital-a", photo, 9), 9).unwrap();
    let left = world[A].reports.captures(STUDY).unwrap();
    assert_eq!(Vec::from_iter(left.into_iter().map(|it| it.description.sop_instance)), [paper.sop_instance]);
    let retired = catalogue::retired::of_study(world[A].base.catalogue.view(), STUDY).unwrap();
    assert_eq!(Vec::from_iter(retired.iter().map(|it| it.is_withdrawn_report())), [false; 2]);
}

#[test]
fn a_correction_that_leaves_its_study_revives_nothing() {
    for way in ["lost", "lost, replayed backwards", "written off", "trimmed"] {
        let world = World::with_assessed_study();
        let (first, catalogue) = (store_reported(&world[A], STUDY, "Phantom^One"), &world[A].base.catalogue);
        let sop = |number: u32| report(&first, number).sop_instance;
        let replay = |number: u32| {
            let it = catalogue::replaced::Replacement { study: STUDY.into(), report: sop(number), by: sop(number + 1) };
            catalogue.replay_replacement(it, 5).unwrap();
        };
        replay(if way.ends_with("backwards") { 2 } else { 1 });
        match way {
            "lost" => replay(2),
            "written off" => catalogue.write_off(Batch::new(), STUDY, &[sop(2)], 5).unwrap(),
            "trimmed" => _ = catalogue.retire_objects(STUDY, &[sop(2)], Retirement::Trimmed, 5).unwrap(),
            _ => replay(1),
        }
        assert_eq!(reports(&world[A], STUDY), "", "{way}");
        let withheld = catalogue::replaced::withheld(catalogue.view(), STUDY).unwrap();
        assert_eq!(withheld.len(), if way.starts_with("lost") { 2 } else { 0 }, "{way}");
    }
}

#[test]
fn naming_an_algorithm_queues_its_studies_of_any_age_and_no_others() {
    let world = World::with_assessed_study();
    let (node, scan) = (&world[A], Description { study_date: "20160101".into(), ..image(STUDY, 1) });
    node.store_quiet(Description { manufacturer: "Lung".into(), ..report(&scan, 1) });
    let mut batch = Batch::new();
    catalogue::clear_changed(&mut batch, STUDY);
    node.base.catalogue.submit(batch).unwrap();
    for (name, expected) in [("other", false), ("lung", true)] {
        ok(node.reports.name_algorithms(&node.caller(), &[name.to_owned()], &[]));
        assert_eq!(catalogue::is_changed(node.base.catalogue.view(), STUDY).unwrap(), expected);
    }
}
