//! Samples of the tables of orders, assessment, recognition, laboratory results and peer review.

use futures::FutureExt;
use tessera_clinical::Grade;
use tessera_clinical::mapping::normalise;
use tessera_clinical::precautions::Answers;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::super::citations::prompted;
use super::super::{PERSON, Scene, record, scan};
use super::{Probe, Sample};
use crate::catalogue::feed::Change;
use crate::catalogue::{self, Description, StudyRecord};
use crate::features::assessment::{EXTENTS, MappingChange, MappingTarget};
use crate::features::laboratory::{Kind, LabResult, Laboratory, Reported, Status, Verdict};
use crate::features::orders::{NewBooking, OrderChange, OrderDetails, OrderRequest, StatedPatient, Step};
use crate::features::recognition::Choice;
use crate::features::registration::EraseStudy;
use crate::internal::{NewAnswers, save_order_answers};
use crate::store::{OwnStudy, Prefix};
use crate::tests::consultations::screening::asthma;
use crate::tests::harness::{A, B, EXAMINED, REGULATOR, STUDY, World, identifier, ok};

pub(super) fn samples() -> Vec<Sample> {
    vec![
        Sample {
            early: |it| it.grade(EXAMINED, Grade::B),
            settle: assess,
            ..Sample::new("ordering: quality", quality)
        },
        Sample::new("ordering: unmapped", unmapped),
        Sample::new("ordering: origin", origin),
        Sample { early: place_order, settle: find_repeats, ..Sample::new("ordering: orders", orders) },
        Sample { at: B, ..Sample::new("ordering: acceptance", acceptance) },
        Sample { at: B, ..Sample::new("ordering: assumed meaning", assumed_meaning) },
        Sample { at: B, ..Sample::new("ordering: awaited priors", awaited_priors) },
        Sample { settle: |it| it[A].count_examinations(), ..Sample::new("ordering: examinations", examinations) },
        Sample { world: new_study, ..Sample::new("ordering: new examination", examinations) },
        Sample { at: B, ..Sample::new("ordering: saving", saving) },
        Sample { at: B, ..Sample::new("ordering: undetermined saving", undetermined_saving) },
        Sample { at: B, ..Sample::new("ordering: undelivered", undelivered) },
        Sample { settle: track, ..Sample::new("ordering: follow-ups", follow_ups) },
        Sample { at: REGULATOR, settle: count, ..Sample::new("ordering: regulator", regulator) },
    ]
}

fn laboratory(scene: &Scene) -> &Laboratory {
    &scene[A].exchange.consultations.laboratory
}

fn study(scene: &Scene) -> StudyRecord {
    catalogue::study(scene[A].base.catalogue.view(), EXAMINED).unwrap().unwrap()
}

fn assess(scene: &Scene) {
    ok(scene[A].quality.review.study(&scene[A].caller(), EXAMINED, false));
}

fn unmapped(scene: &mut Scene) -> Vec<Probe> {
    let (sop_instance, series, study_description) = ("1.2.4.0.1".into(), "1.2.4.0".into(), "方案甲".into());
    scene[A].store_quiet(Description { sop_instance, series, study_description, ..scan(EXAMINED, "X") });
    scene.publish(A);
    Vec::new()
}

fn origin(scene: &mut Scene) -> Vec<Probe> {
    crate::tests::origins::decide(scene, A, EXAMINED, true);
    Vec::new()
}

fn quality(scene: &mut Scene) -> Vec<Probe> {
    let (node, caller) = (&scene[A], scene[A].caller());
    // The harness's images have no slice positions.
    crate::features::patients::STATED_AGES.write(&node.base.store, EXAMINED, &"046Y".to_owned()).unwrap();
    EXTENTS.write(&node.base.store, EXAMINED, &Default::default()).unwrap();
    let (id, _) = scene.assigned_review(EXAMINED);
    ok(node.recognition.checks.check(&caller, PERSON, "方案乙"));
    let target = MappingTarget::Text { modality: String::new(), text: "方案丙".into() };
    ok(node.quality.review.map(&caller, None, vec![MappingChange { target, items: Some(vec!["CT-HEAD".into()]) }]));

    let (kind, status, observed) = (Kind::Pathology, Status::Final, "20260527080000".into());
    let result = LabResult { kind, status, observed, value: "腺癌".into(), ..LabResult::default() };
    let reported = Reported { order: "L1".into(), code: "PATH".into(), result, ..Reported::default() };
    laboratory(scene).put(&caller, &record("Y"), vec![reported]).unwrap();
    let key = laboratory(scene).recent(&study(scene)).unwrap()[0].key();
    assert!(ok(laboratory(scene).review(&caller, &study(scene), &key, Verdict::Agrees)));
    vec![
        (&["ASSIGNMENTS"], Box::new(move |scene| scene[A].base.assignments.is_open(&id).unwrap())),
        (&["LAB_RESULTS"], Box::new(|scene| !laboratory(scene).recent(&study(scene)).unwrap().is_empty())),
        (&["PATHOLOGY_REVIEWS"], Box::new(move |scene| !laboratory(scene).valid_reviews(&caller).unwrap().is_empty())),
    ]
}

/// `EXAMINED` fulfils the order, whose change has overtaken it.
fn place_order(scene: &mut Scene) {
    let details = OrderDetails {
        patient: record("X"),
        placer_number: "P1".into(),
        procedure_text: "胸部CT平扫".into(),
        scheduled_date: "20260520".into(),
        location: crate::REMOVED.into(),
        clinician: scene.account(A, "doctor", Role::Physician, None).user,
        ..OrderDetails::default()
    };
    for (change, sent) in [(OrderChange::Change, "20260528090000"), (OrderChange::New, "20260528080000")] {
        let (details, study_uid, sent) = (details.clone(), EXAMINED.into(), sent.into());
        ok(scene[A]
            .orders
            .apply(&scene[A].caller(), &[OrderRequest { change, details, study_uid, sent, prefetch_max: 0 }]));
    }
    let (sop_instance, series_description) = ("1.2.4.1.9".into(), "7 mGy".into());
    scene[A].store_quiet(Description { sop_instance, series_description, ..scan(EXAMINED, "X") });
}

fn find_repeats(scene: &Scene) {
    ok(scene[A].repeats().on_change(Change::Assessed(EXAMINED.into())));
}

/// The second registration has the first one's screening warning.
fn register_twice(scene: &Scene) {
    let node = &scene[A];
    let desk = node.signed_in("desk", Role::Registrar);
    let form = NewBooking {
        patient: StatedPatient {
            resident_id: "11010519491231002X".into(), name: "王芳".into(), ..Default::default()
        },
        item: "CT-HEAD".into(),
        history: "头痛".into(),
        clinician: "doctor".into(),
        ..Default::default()
    };
    let accession = ok(node.feeds.reception.register(&desk, None, form.clone())).order.details.accession.clone();
    let order = ok(node.screening().list(&desk, &accession)).0[0].id;
    let answers = Answers { reaction: Some(true), ..Answers::default() };
    let new = NewAnswers { answers, ..asthma() };
    ok(save_order_answers(&node.screening(), &node.signed_in("nurse", Role::Nurse), order, None, &new));
    ok(node.feeds.reception.cancel(&desk, &accession));
    ok(node.feeds.reception.register(&desk, None, form));
}

fn orders(scene: &mut Scene) -> Vec<Probe> {
    let (node, caller) = (&scene[A], scene[A].caller());
    scene[B].load_rows(&["HOSPITAL-B,B7,resident,000000198001010021"]);
    scene[B].store_quiet(Description { issuer: "HOSPITAL-B".into(), ..scan("1.2.70", "B7") });
    scene.publish(B);
    assert!(node.feeds.follow_up.clone().run(Step::Check, node.transfer_queue.clone()).now_or_never().is_none());
    find_repeats(scene);
    let prompt = node.recognition.book.of_patient(&[identifier(PERSON)]).unwrap().remove(0);
    assert!(node.recognition.book.has_counted_study(&prompt.id).unwrap());
    let choice = Choice { reason: Some("01".into()), ..Choice::default() };
    ok(node.recognition.decisions.decide(&caller, &prompt.id.to_string(), choice));

    register_twice(scene);
    ok(node.orders.set_site_phone(&caller, None, "0000-111"));
    let is_listed =
        |scene: &Scene| !scene[A].history_of(&identifier("hospital:HOSPITAL-A/X"), "doctor").decisions.is_empty();
    vec![(&["PATIENT_PROMPTS"], Box::new(is_listed))]
}

fn acceptance(scene: &mut Scene) -> Vec<Probe> {
    let (doctor, id) = prompted(scene, "头颅+胸部CT平扫");
    let choice = Choice { is_acceptance: true, ..Choice::default() };
    let prompt = ok(scene[B].recognition.decisions.decide(&doctor, &id.to_string(), choice));
    let is_cited = move |scene: &Scene| scene[B].recognition.decisions.why_uncitable(&prompt).unwrap().is_none();
    vec![(&["PROMPTS", "CITATIONS"], Box::new(is_cited))]
}

fn assumed_meaning(scene: &mut Scene) -> Vec<Probe> {
    prompted(scene, "胸部CT");
    Vec::new()
}

fn examinations(scene: &mut Scene) -> Vec<Probe> {
    scene[A].count_examinations();
    Vec::new()
}

/// `EXAMINED` is today's, so it gets an outcome.
fn new_study() -> World {
    let world = World::with_study();
    let study_date = world[A].quality.standards.today().unwrap().compact();
    let image = Description { study_date, sop_instance: "1.2.4.1.9".into(), ..scan(EXAMINED, "X") };
    world[A].store_at(world[A].site_id().as_str(), image, world.now().0);
    world.executor.advance(600_000);
    world
}

fn track(scene: &Scene) {
    ok(scene[A].exchange.follow_ups.round());
}

/// `EXAMINED` follows an earlier report's advice, and its own report has more.
fn follow_ups(scene: &mut Scene) -> Vec<Probe> {
    ok(scene[A].exchange.follow_ups.configure(&scene[A].caller(), true, false));
    let earlier = Description { study_date: "20260420".into(), ..scan("1.2.60", "X") };
    scene[A].store_quiet(earlier.clone());
    for image in [earlier, scan(EXAMINED, "X")] {
        scene.report_on(A, image, "建议1个月后复查。");
    }
    track(scene);
    let store = &scene[A].base.store;
    let mut former = crate::features::follow_ups::of_study(store, EXAMINED).unwrap();
    for follow_up in &mut former {
        follow_up.id.push('0');
    }
    crate::features::follow_ups::former::FORMER_FOLLOW_UPS.write(store, EXAMINED, &former).unwrap();
    Vec::new()
}

fn saving(scene: &mut Scene) -> Vec<Probe> {
    let probes = acceptance(scene);
    scene[B].count_examinations();
    let prompt = crate::features::recognition::PROMPTS.all(&scene[B].base.store).unwrap().remove(0);
    crate::features::examinations::VOID_ACCEPTANCES.write(&scene[B].base.store, &prompt.id, &prompt.id).unwrap();
    probes
}

fn undetermined_saving(scene: &mut Scene) -> Vec<Probe> {
    let probes = acceptance(scene);
    let node = &scene[B];
    let image = Description {
        issuer: "HOSPITAL-B".into(),
        study_date: node.quality.standards.today().unwrap().compact(),
        study_description: "方案甲".into(),
        ..scan("1.2.90", "B7")
    };
    node.store_at(node.site_id().as_str(), image, scene.now().0);
    node.count_examinations();
    probes
}

fn undelivered(scene: &mut Scene) -> Vec<Probe> {
    crate::lock(&scene.network.cut_off).insert(scene[A].id());
    assert!(scene.fetch(&scene[B].physician(), PERSON).is_err());
    crate::lock(&scene.network.cut_off).clear();
    Vec::new()
}

fn awaited_priors(scene: &mut Scene) -> Vec<Probe> {
    scene.order_during_backlog();
    Vec::new()
}

fn count(scene: &Scene) {
    scene[REGULATOR].statistics.count_certified().unwrap();
}

/// The totals are saved at an erasure.
fn regulator(scene: &mut Scene) -> Vec<Probe> {
    ok(scene[A]
        .registration
        .erasure
        .erase(&scene[A].caller(), EraseStudy { study: STUDY.into(), reason: "asked".into() }));
    scene.publish(A);
    count(scene);
    Vec::new()
}

#[test]
fn a_decision_leaves_the_history_of_a_person_who_was_linked_by_mistake() {
    let scene = Scene::linked();
    let (doctor, id) = prompted(&scene, "胸部CT平扫");
    let choice = Choice { reason: Some("01".into()), note: "新发咯血".into(), ..Choice::default() };
    ok(scene[B].recognition.decisions.decide(&doctor, &id.to_string(), choice));
    let listed =
        || ["hospital:HOSPITAL-B/B7", PERSON].map(|it| scene[B].history_of(&identifier(it), "doctor").decisions.len());
    assert_eq!(listed(), [1, 1]);
    scene[B].remove_rows(&["HOSPITAL-B,B7,resident,000000198001010021"]);
    scene.publish(B);
    assert_eq!(listed(), [1, 0]);
}

#[test]
fn a_deleted_study_loses_its_assessment_and_stays_in_the_figures() {
    let (scene, mut batch) = (Scene::new(), Batch::new());
    scene.grade(EXAMINED, Grade::B);
    let (node, before) = (&scene[A], scene.indicators(A));
    node.base.store.delete_owned(&mut batch, &OwnStudy(EXAMINED.into())).unwrap();
    catalogue::removal::delete(node.base.catalogue.view(), study(&scene), &mut batch).unwrap();
    node.base.store.submit(batch).unwrap();
    node.quality.assessor.round().unwrap();
    scene.publish(A);
    assert!(node.quality.assessor.get(EXAMINED).unwrap().is_none());
    assert_eq!(scene.indicators(A), before);
}

#[test]
fn a_study_leaves_the_index_of_texts_when_its_text_changes_and_when_it_is_deleted() {
    let (scene, mut batch) = (Scene::new(), Batch::new());
    let (store, assessor) = (&scene[A].base.store, &scene[A].quality.assessor);
    let indexed = |text: &str| {
        let entries = assessor.studies_by_text().texts(&normalise(text), 0, 9).unwrap();
        Vec::from_iter(entries.into_iter().map(|(_, uid)| uid))
    };
    scene[A].store_quiet(scan("1.2.9", "W"));
    scene.publish(A);
    assert_eq!(indexed("胸部CT平扫").len(), 2);
    store.delete_owned(&mut batch, &OwnStudy(EXAMINED.into())).unwrap();
    store.submit(batch).unwrap();
    assert_eq!(indexed("胸部CT平扫"), ["1.2.9"]);

    // The study had a procedure code, which its next inspection no longer finds.
    let (mut earlier, mut batch) = (assessor.get("1.2.9").unwrap().unwrap(), Batch::new());
    earlier.inspection.examination.procedure_codes.extend(["P7".to_owned()]);
    store.write(Prefix::Assessments, b"1.2.9", &earlier).unwrap();
    assessor.studies_by_text().add_text(&mut batch, &normalise("P7"), "1.2.9").unwrap();
    store.submit(batch).unwrap();
    scene[A].store_quiet(Description { sop_instance: "1.2.9.1.2".into(), ..scan("1.2.9", "W") });
    scene.publish(A);
    assert_eq!(["P7", "胸部CT平扫"].map(|text| indexed(text).contains(&"1.2.9".to_owned())), [false, true]);
}
