//! Decisions, notices and open orders follow corrections and backlogs.

use futures::FutureExt;
use tessera_federation::RecognitionId;
use tessera_federation::blind::StudyKey;
use tessera_federation::wire::v2::PromptStep;
use tessera_storage::engine::Batch;

use super::citations::prompted;
use super::*;
use crate::DAY_MS;
use crate::catalogue::backlog::{Coverage, Listed};
use crate::features::assessment::{MappingChange, MappingTarget};
use crate::features::orders::{NewBooking, StatedPatient, Step};
use crate::features::persons::{Arrivals, Awaited};
use crate::features::recognition::Choice;
use crate::tests::harness::REGULATOR;

impl Scene {
    /// Hospital A has a backlog, and hospital B an order of which only the chest CT has a prompt.
    pub(super) fn order_during_backlog(&self) -> Caller {
        let listed = Listed { device: "PACS".into(), site: self[A].site_id().to_string(), coverage: Coverage::Dated };
        self[A].base.catalogue.set_listed(&listed).unwrap();
        self.publish(A);
        prompted(self, "头颅+胸部CT平扫").0
    }

    fn merged() -> Self {
        let this = Self::new();
        this.merge();
        this.agree();
        this
    }

    fn separate(&self) {
        self.while_committing(self[A].feeds.merges.undo(&self[A].caller(), "X", "two persons")).unwrap();
    }
}

#[test]
fn after_a_correction_a_decision_is_listed_only_for_its_own_patient() {
    type Row = (fn() -> Scene, fn(&Scene));
    let corrections: [Row; 4] = [
        (Scene::merged, Scene::separate),
        (Scene::linked, |it| it.move_away(EXAMINED)),
        (Scene::linked, |it| drop(it[A].remove_rows(&[ROW]))),
        (Scene::linked, |it| drop(it[B].remove_rows(&["HOSPITAL-B,B7,resident,000000198001010021"]))),
    ];
    for (number, (start, correct)) in corrections.into_iter().enumerate() {
        for reason in [None, Some("01".to_owned())] {
            let scene = start();
            let (doctor, id) = prompted(&scene, "胸部CT平扫");
            let choice = Choice { is_acceptance: reason.is_none(), reason, ..Choice::default() };
            ok(scene[B].recognition.decisions.decide(&doctor, &id.to_string(), choice));
            let listed = || {
                (0..3).for_each(|_| scene.replicate());
                [(B, "hospital:HOSPITAL-B/B7"), (A, "hospital:HOSPITAL-A/X"), (C, PERSON)]
                    .map(|(at, patient)| scene[at].history_of(&identifier(patient), "doctor").decisions.len())
            };
            assert_eq!(listed(), [1, 1, 1], "{number}");
            let figures = scene.indicators(REGULATOR).prompts;
            correct(&scene);
            assert_eq!(listed(), [1, 0, 0], "{number}");
            assert_eq!(scene.indicators(REGULATOR).prompts, figures);
        }
    }
}

#[test]
fn an_undone_merge_gives_one_notice() {
    for is_acknowledged in [false, true] {
        let scene = Scene::new();
        scene.merge();
        // This one is registered under the survivor's number, so the undo also withdraws its record.
        scene[A].store_quiet(scan("1.2.9", "X"));
        scene.agree();
        let (doctor, notices) = (scene[B].physician(), &scene[B].exchange.recall_notices);
        let request =
            FetchStudy { patient: PERSON.into(), study: "1.2.9".into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(scene[B].base.catalogue.lock_study("1.2.9"));
        ok(scene[B].disclosure.retrieval.fetch(&doctor, &request, Arc::new(drop), &lock));
        drop(lock);
        scene.separate();
        scene.recall();
        let first = ok(notices.list(&doctor)).remove(0);
        if is_acknowledged {
            ok(notices.acknowledge(&doctor, &first.id));
        }
        for _ in 0..3 {
            scene.replicate();
            scene.recall();
        }
        assert_eq!(scene.notices(&doctor).len(), usize::from(!is_acknowledged));
    }
}

#[test]
fn a_history_says_when_it_omits_decisions() {
    let scene = Scene::linked();
    let mut prompt = scene.check_order(B).prompt.unwrap();
    let steps = [(PromptStep::Decided(StudyKey::new(&prompt.candidates[0].salt).subject()), None)];
    for (numbers, is_cut) in [(0..256u128, false), (256..257, true)] {
        for number in numbers {
            prompt.id = RecognitionId::from_bytes(number.to_be_bytes());
            scene[B].recognition.book.submit(&prompt, &steps, Batch::new()).map(drop).unwrap();
        }
        scene.commit_times(20);
        let history = scene[C].history_of(&identifier(PERSON), "doctor");
        assert_eq!(history.gaps.iter().any(|it| it.is_of_decisions()), is_cut);
    }
}

#[test]
fn a_full_list_of_order_texts_says_so_and_mapped_texts_make_room() {
    let scene = Scene::linked();
    let (node, caller) = (&scene[B], scene[B].caller());
    let order = |number: u32| drop(ok(node.recognition.checks.check(&caller, PERSON, &format!("X-{number}"))));
    let listed = || node.quality.review.review_list(&caller).map(|it| (it.unmapped.len(), it.is_truncated)).unwrap();
    (1000..1199).for_each(order);
    assert_eq!(listed(), (199, false));
    (1199..1201).for_each(order);
    assert_eq!(listed(), (200, true));
    let target = MappingTarget::Text { modality: String::new(), text: "X-1200".into() };
    ok(node.quality.review.map(&caller, None, vec![MappingChange { target, items: Some(vec!["CT-HEAD".into()]) }]));
    assert_eq!(listed(), (199, true));
    order(1201);
    assert_eq!(listed(), (200, true));
}

#[test]
fn only_its_own_patients_study_from_a_backlog_rechecks_an_order() {
    for is_restarted in [false, true] {
        let mut scene = Scene::linked();
        let doctor = scene.order_during_backlog();
        if is_restarted {
            ok(scene[B].base.store.sync());
            scene.0.restart(B);
        }
        let node = &scene[B];
        let mut worker = Box::pin(node.feeds.follow_up.clone().run(Step::Check, node.transfer_queue.clone()));
        let mut arrive = |study: &str, patient_id: &str| {
            scene[A].store_quiet(Description { study_description: "头颅CT平扫".into(), ..scan(study, patient_id) });
            for _ in 0..4 {
                scene.publish(A);
                assert!(worker.as_mut().now_or_never().is_none());
            }
            (ok(node.feeds.follow_up.pending_prompts(&doctor)).len(), node.orders.scheduled(&node.site_id()))
        };
        // A check would change the time of the order's next step.
        let before = arrive("1.2.90", "V");
        assert!(before.0 == 1 && arrive("1.2.91", "W") == before);
        assert_eq!(arrive("1.2.92", "X").0, 2);
    }
}

#[test]
fn an_order_is_reviewed_at_once_when_a_study_leaves_its_patient() {
    let scene = Scene::new();
    let (node, clinician) = (&scene[A], scene.account(A, "doctor", Role::Physician, None).user);
    let patient =
        StatedPatient { resident_id: "11010519491231002X".into(), name: "王芳".into(), ..Default::default() };
    let booking =
        NewBooking { patient, item: "CT-CHEST".into(), history: "咳嗽".into(), clinician, ..Default::default() };
    ok(node.feeds.reception.register(&node.caller(), None, booking));
    scene.executor.advance(600_000);
    let details = node.orders.scheduled(&node.site_id())[0].details.clone();
    for study in ["1.2.90", "1.2.91"] {
        let PatientRecord { issuer, patient_id, name: patient_name, sex, birth_date } = details.patient.clone();
        let image = Description { issuer, patient_id, patient_name, sex, birth_date, ..scan(study, "") };
        let image = Description { accession: String::new(), study_date: details.scheduled_date.clone(), ..image };
        node.store_at(node.site_id().as_str(), image, scene.now().0);
    }
    let mut worker = Box::pin(node.orders.clone().run_closing());
    let mut open = || {
        for _ in 0..3 {
            scene.commit();
            assert!(worker.as_mut().now_or_never().is_none());
        }
        node.orders.open_count()
    };
    assert_eq!(open(), 1, "either study may be the order's");
    scene.move_away("1.2.91");
    assert_eq!(open(), 0);
}

#[test]
fn a_decision_outlasts_a_corrected_name() {
    let scene = Scene::linked();
    let (doctor, id) = prompted(&scene, "胸部CT平扫");
    let choice = Choice { is_acceptance: true, ..Choice::default() };
    ok(scene[B].recognition.decisions.decide(&doctor, &id.to_string(), choice));
    let attributes = Attributes { name: Some("Phantom^Una".into()), ..Attributes::default() };
    let action = IdentityAction::Correct { study: EXAMINED.into(), attributes };
    let decision = IdentityDecision { action, reason: "misspelt".into() };
    ok(scene[A].identity.review.decide(&scene[A].caller(), decision, Arc::new(drop)));
    (0..3).for_each(|_| scene.replicate());
    assert!(scene[C].person(&identifier(PERSON)).found.studies.iter().any(|it| it.withdrawn.is_some()));
    assert_eq!(scene[C].history_of(&identifier(PERSON), "doctor").decisions.len(), 1);
}

#[test]
fn a_recheck_after_a_day_keeps_the_orders_earlier_prompt() {
    let scene = Scene::linked();
    let (doctor, node) = (scene.order_during_backlog(), &scene[B]);
    let pending = || Vec::from_iter(ok(node.feeds.follow_up.pending_prompts(&doctor)).iter().map(|it| it.id));
    let before = pending();
    scene.executor.advance(DAY_MS + 60_000);
    scene[A].store_quiet(Description { study_description: "头颅CT平扫".into(), ..scan("1.2.92", "X") });
    let mut worker = Box::pin(node.feeds.follow_up.clone().run(Step::Check, node.transfer_queue.clone()));
    for _ in 0..4 {
        scene.publish(A);
        assert!(worker.as_mut().now_or_never().is_none());
    }
    assert_eq!(pending()[1..], before[..]);
}

#[test]
fn a_new_year_renews_the_awaited_tags_once() {
    let scene = Scene::linked();
    scene.order_during_backlog();
    let (node, ledger) = (&scene[B], &scene[B].base.ledger);
    let (arrivals, backlogs) = (Arrivals::new(ledger), node.base.completeness.incomplete_sites().unwrap());
    for (days, is_due) in [(1, false), (250, true), (1, false)] {
        let mut awaited = Awaited::from_now(ledger);
        awaited.add(ledger, &node.person(&identifier(PERSON)), &node.site_id(), &backlogs).unwrap();
        arrivals.watch([1; 16], awaited.clone()).unwrap();
        scene.executor.advance(days * DAY_MS);
        scene.commit_filler(1);
        assert_eq!(arrivals.any_due(&*node.base.ports.runtime).now_or_never().is_some(), is_due);
        // As after a restart.
        arrivals.watch([2; 16], awaited).unwrap();
        assert_eq!(arrivals.take_due().len(), 2 * usize::from(is_due));
        arrivals.forget([2; 16]);
    }
}
