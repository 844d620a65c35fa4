//! What is published about a study, how it is mapped, and how it is counted.

use tessera_clinical::mapping::Mapping;
use tessera_clinical::recognition::Assessed;
use tessera_clinical::{Grade, Outcome};
use tessera_consensus::Hash;
use tessera_federation::machine;
use tessera_federation::wire::v2;
use tessera_policy::{SensitiveMark, VisibilityClass};

use super::harness::{A, B, EXAMINED, REGULATOR, World, error_code, examined, ok, paged, patient, ready};
use crate::catalogue::{Description, infants};
use crate::features::assessment::{Assessment, EXTENTS, MappingChange, MappingTarget};
use crate::features::policy::PolicyDocument;
use crate::features::sensitivity::Class;
use crate::store::Prefix;

/// What hospital B reads about a study.
fn published(world: &World, uid: &str) -> Option<Assessed> {
    let history = world[B].history_of(&patient(1), "li.wei");
    history.studies.into_iter().find(|it| it.study.as_ref().is_some_and(|it| it.study_uid.as_str() == uid))?.assessed
}

fn entries(world: &World) -> u64 {
    machine::count(world[A].base.ledger.state(), v2::ASSESSMENT).unwrap()
}

/// The studies that are counted in May, and those with each grade.
fn counted(world: &World, at: usize) -> (u64, [u64; 4]) {
    let figures = world.indicators(at).quality.into_iter().filter(|(group, _)| group.month == 202_605);
    figures.fold((0, [0; 4]), |(studies, grades), (group, it)| {
        assert_eq!(group.technologist.is_some(), at != REGULATOR);
        (studies + it.results.iter().sum::<u64>(), std::array::from_fn(|at| grades[at] + it.grades[at]))
    })
}

#[test]
fn a_study_counts_once_through_grades_reports_and_further_images() {
    let world = World::with_assessed_study();
    let state = || {
        assert_eq!(counted(&world, A), counted(&world, REGULATOR));
        let it = published(&world, EXAMINED).expect("an assessment");
        assert_eq!(it.items, ["CT-CHEST"]);
        (it.grade, it.has_report, counted(&world, A))
    };
    assert_eq!(state(), (None, false, (1, [0; 4])));
    world.grade(EXAMINED, Grade::B);
    world.grade(EXAMINED, Grade::A);
    assert_eq!(state(), (Some(Grade::A), false, (1, [1, 0, 0, 0])));

    world[A]
        .store_quiet(Description { sop_class: "1.2.840.10008.5.1.4.1.1.88.11".into(), ..examined(EXAMINED, 2, "") });
    world.publish(A);
    assert_eq!(state(), (Some(Grade::A), true, (1, [1, 0, 0, 0])), "a report leaves the grade");
    world[A].store_quiet(examined(EXAMINED, 3, "胸部CT平扫"));
    world.publish(A);
    assert_eq!(state(), (None, true, (1, [0; 4])), "nobody has graded the new image");
    world.grade(EXAMINED, Grade::D);
    world[A].store_quiet(examined(EXAMINED, 4, "胸部CT平扫"));
    world.publish(A);
    assert_eq!(state(), (Some(Grade::D), true, (1, [0, 0, 0, 1])), "a new image does not lift 丁");

    let before = entries(&world);
    world.publish(A);
    assert_eq!(entries(&world), before, "nothing is published twice");
    world.conceal(EXAMINED, VisibilityClass::ExistenceOnly);
    assert_eq!((entries(&world), counted(&world, REGULATOR).0, counted(&world, A).0), (before, 0, 1));
}

#[test]
fn a_study_that_is_certified_while_outcomes_are_reported_is_assessed() {
    let world = World::with_assessed_study();
    let node = &world[A];
    node.store_quiet(examined("1.2.99", 1, "胸部CT平扫"));
    node.register_quiet();
    world.apply_uncertified();
    node.take_certificate(world.certificate(world.now()));
    let settled = node.outbox().settle(node.replica()).unwrap();
    assert!(settled.iter().any(|it| it.kind == tessera_federation::wire::v1::STUDY));
    settled.iter().for_each(|it| node.submitter.report(it).unwrap());
    node.quality.assessor.round().unwrap();
    world.publish(A);
    assert_eq!(published(&world, "1.2.99").unwrap().items, ["CT-CHEST"]);
}

#[test]
fn overriding_a_failure_needs_a_note() {
    let world = World::with_study();
    world[A].store_quiet(Description { series_description: "blank".into(), ..examined(EXAMINED, 1, "胸部CT平扫") });
    world.publish(A);
    assert_eq!(published(&world, EXAMINED).unwrap().result, Some(Outcome::Fail));
    let grade = |note| error_code(ready(world[A].quality.review.grade(&world[A].caller(), EXAMINED, Grade::C, note)));
    assert_eq!(
        [grade(" "), grade("one empty slice"), grade("one empty slice")],
        [Some("assessment.invalid_note"), None, None]
    );
    assert_eq!(world[A].quality.assessor.get(EXAMINED).unwrap().unwrap().grades.len(), 1);
}

#[test]
fn an_uncertain_study_waits_for_a_mapping_or_a_catalogue_that_names_it() {
    let world = World::with_study();
    for (uid, description) in [("1.2.5", "方案甲"), ("1.2.6", "方案 甲"), ("1.2.7", "方案乙")] {
        world[A].store_quiet(examined(uid, 1, description));
    }
    world.publish(A);
    let (review, caller) = (&world[A].quality.review, world[A].caller());
    let listed = || {
        Vec::from_iter(
            review
                .review_list(&caller)
                .unwrap()
                .unmapped
                .into_iter()
                .filter(|it| !it.text.is_empty())
                .map(|it| it.count),
        )
    };
    let items = || ["1.2.5", "1.2.6", "1.2.7"].map(|uid| published(&world, uid).unwrap().items.join(" "));
    assert_eq!((listed(), items()), (vec![2, 1], ["", "", ""].map(String::from)));

    let target = MappingTarget::Text { modality: "ct".into(), text: "方案甲".into() };
    ok(review.map(&caller, None, vec![MappingChange { target, items: Some(vec!["CT-HEAD".into()]) }]));
    world.publish(A);
    assert_eq!((listed(), items()), (vec![1], ["CT-HEAD", "CT-HEAD", ""].map(String::from)));

    let catalogue = PolicyDocument::Catalogue.default_text().replace("CT-CHEST,胸部CT平扫,", "CT-CHEST,方案乙,");
    world.enact(PolicyDocument::Catalogue, &catalogue);
    world.publish(A);
    assert_eq!((listed(), items()), (vec![], ["CT-HEAD", "CT-HEAD", "CT-CHEST"].map(String::from)));
}

#[test]
fn an_invalid_document_is_refused_with_its_line() {
    let world = World::with_study();
    for document in PolicyDocument::all().filter(|it| !it.governs_access()) {
        let valid = document.default_text();
        assert_eq!(document.validate(&valid), Ok(()));
        let error = world.propose(B, document, &format!("{valid}a,b,c,d,e = [\"\n")).expect_err("invalid");
        assert!(error.to_string().contains(&format!("line {}", valid.lines().count() + 1)), "{document:?}: {error}");
    }
}

#[test]
fn studies_that_an_earlier_release_mapped_are_mapped_again() {
    let (world, uids) = (World::with_study(), ["1.2.5", "1.2.6"]);
    for (uid, number) in [("1.2.5", 1), ("1.2.6", 1), ("1.2.6", 2)] {
        world[A].store_quiet(Description { modality: "DX".into(), ..examined(uid, number, "胸部正侧位") });
    }
    world.publish(A);
    let store = &world[A].base.store;
    let stored = |uid: &str| store.get::<Assessment>(Prefix::Assessments, uid.as_bytes()).unwrap().unwrap();
    for uid in uids {
        let mut old = Assessment { mapping: Mapping::Items(vec!["DX-CHEST-2V".into()]), ..stored(uid) };
        old.inspection.examination.series.truncate(1);
        old.inspection.examination.series[0].description.clear();
        store.write(Prefix::Assessments, uid.as_bytes(), &old).unwrap();
    }
    let basis = Hash::blake3(&[world[A].quality.assessor.standards.catalogue().unwrap().hash.as_bytes(), b"2"]);
    store.write(Prefix::AssessmentScan, b"", &([0_u8; 8], (basis, true), None::<String>)).unwrap();
    world.publish(A);
    assert_eq!(uids.map(|uid| stored(uid).summary().items.join(" ")), ["", "DX-CHEST-2V"]);
}

#[test]
fn an_earlier_releases_studies_are_checked_for_their_extent_and_for_an_infants_age() {
    let world = World::with_assessed_study();
    for (uid, series) in [("1.2.5", "one slice"), ("1.2.6", "aged 003D")] {
        world[A].store_quiet(Description { series_description: series.into(), ..examined(uid, 1, "胸部CT平扫") });
    }
    world.publish(A);
    let (store, stored) = (&world[A].base.store, |uid: &str| world[A].quality.assessor.get(uid).unwrap().unwrap());
    for uid in ["1.2.5", "1.2.6"] {
        let mut old = stored(uid);
        old.inspection.checked = stored(EXAMINED).inspection.checked;
        store.write(Prefix::Assessments, uid.as_bytes(), &old).unwrap();
        EXTENTS.remove(store, uid).unwrap();
    }
    let is_infants = |uid: &str| infants::is_marked(world[A].base.catalogue.view(), uid).unwrap();
    let state = || (stored("1.2.5").result() == Some(Outcome::Fail), ["1.2.5", "1.2.6"].map(is_infants));
    store.remove(Prefix::AssessmentScan, b"").unwrap();
    world.publish(A);
    assert_eq!(state(), (false, [false, true]));
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    world.publish(A);
    assert_eq!(state(), (true, [false, true]));
}

#[test]
fn an_age_that_is_out_of_reach_is_reported_and_read_when_its_storage_returns() {
    let (world, uid) = (World::with_assessed_study(), "1.2.6");
    world[A].store_quiet(Description { series_description: "aged 003D".into(), ..examined(uid, 1, "胸部CT平扫") });
    world.publish(A);
    let (store, view) = (&world[A].base.store, world[A].base.catalogue.view());
    let hash = crate::catalogue::objects_of(view, uid, None).unwrap()[0].hash;
    EXTENTS.remove(store, uid).unwrap();
    store.remove(Prefix::AssessmentScan, b"").unwrap();
    for is_away in [true, true, false] {
        *crate::lock(&world[A].host.lost_objects) = Vec::from_iter(is_away.then_some(hash));
        world.executor.advance(600_000);
        world.publish(A);
        assert_eq!(world[A].quality.assessor.unread_finding().unwrap().is_some(), is_away);
        assert_eq!(infants::is_marked(view, uid).unwrap(), !is_away);
    }
}

#[test]
fn a_lost_grade_is_recovered_from_the_ledger() {
    let world = World::with_assessed_study();
    world.grade(EXAMINED, Grade::D);
    for prefix in [Prefix::Assessments, Prefix::PublishedAssessments] {
        world[A].base.store.remove(prefix, EXAMINED.as_bytes()).unwrap();
    }
    let (_, assessment) = ok(world[A].quality.review.study(&world[A].caller(), EXAMINED, true));
    world.publish(A);
    assert_eq!([assessment.grade(), published(&world, EXAMINED).unwrap().grade], [Some(Grade::D); 2]);
}

#[test]
fn a_marked_study_publishes_no_items() {
    let world = World::with_study();
    world[A].store_quiet(examined(EXAMINED, 1, "胸部CT平扫"));
    let class = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
    ok(world[A].access.sensitivity.set_override(&world[A].caller(), EXAMINED, Some(class), "the patient asked"));
    world.publish(A);
    assert!(published(&world, EXAMINED).unwrap().items.is_empty());
}

#[test]
fn a_days_list_is_filtered_and_then_paged_with_the_newest_check_first() {
    let world = World::with_assessed_study();
    for uid in ["1.3.2", "1.3.1", "1.3.3"] {
        world.executor.advance(1_000);
        world[A].store_quiet(examined(uid, 1, "胸部CT平扫"));
        world.publish(A);
    }
    let (review, caller, day) = (&world[A].quality.review, world[A].caller(), tessera_clinical::Day::parse("20260520"));
    let listed = |is_checked: bool| {
        let all = paged(|paging| ok(review.page(&caller, day, |it| it.is_some() == is_checked, paging)));
        Vec::from_iter(all.into_iter().map(|it| it.0.description.study))
    };
    assert_eq!(listed(true), ["1.3.3", "1.3.1", "1.3.2", EXAMINED]);
    assert!(listed(false).is_empty());
}

#[test]
fn a_failure_stays_among_the_recent_checks_until_it_is_graded() {
    let world = World::with_study();
    world[A].store_quiet(Description { series_description: "blank".into(), ..examined(EXAMINED, 1, "胸部CT平扫") });
    world.publish(A);
    for uid in ["1.3.1", "1.3.2", "1.3.3", "1.3.4", "1.3.5"] {
        world.executor.advance(1_000);
        world[A].store_quiet(examined(uid, 1, "胸部CT平扫"));
        world.publish(A);
    }
    let (review, caller) = (&world[A].quality.review, world[A].caller());
    let is_listed = |uid: &str| ok(review.list(&caller, None)).iter().any(|it| it.0.description.study == uid);
    assert_eq!([EXAMINED, "1.3.1", "1.3.2"].map(is_listed), [true, false, true]);
    world.grade(EXAMINED, Grade::C);
    assert!(!is_listed(EXAMINED));
}
