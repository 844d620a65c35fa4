//! What an undone merge, a correction without the core and an erasure leave behind, and the data of release 0.2.

use tessera_policy::Confirmation;
use tessera_storage::engine::Batch;

use super::*;
use crate::catalogue::{CATALOGUE, annotations, copies};
use crate::features::audit::{Action, AuditFilter, Concerning};
use crate::features::break_glass::OpenCase;
use crate::features::identity::IssueDetail;
use crate::features::registration::EraseStudy;
use crate::features::reports::{Standing, standings};
use crate::ports::ReportFacts;
use crate::store::Prefix;
use crate::tests::harness::object;

const REPORT_CLASS: &str = "1.2.840.10008.5.1.4.1.1.88.11";

impl Scene {
    fn decide(&self, action: IdentityAction) {
        let decision = IdentityDecision { action, reason: "已核对".into() };
        ok(self[A].identity.review.decide(&self[A].caller(), decision, Arc::new(drop)));
    }

    fn undo_merge(&self) {
        ok(self[A].feeds.merges.undo(&self[A].caller(), "X", "two persons"));
    }

    pub(super) fn trail(&self, at: usize, patient: &str) -> Vec<Action> {
        let filter = AuditFilter { patient: Some(patient.into()), limit: 100, ..AuditFilter::default() };
        ok(self[at].users.audit.search(&self[at].caller(), filter)).records.iter().map(|it| it.event.action).collect()
    }

    fn emergency_of(&self, patient: &str) -> String {
        let request = OpenCase { patient: patient.into(), holder: self[A].site_id(), reason: "车祸昏迷".into() };
        let doctor = self[B].physician();
        ok(self[B].access.break_glass.open(&doctor, request, async { Ok(Confirmation::SecondFactor) })).id().to_string()
    }

    fn fetches_in(&self, emergency: &str) -> bool {
        let lock = ready(self[B].base.catalogue.lock_study(EXAMINED));
        ready(self[B].access.break_glass.fetch(&self[B].physician(), emergency, Arc::new(drop), &lock)).is_ok()
    }

    /// Restarts hospital B as if release 0.2 had written its data.
    fn upgrade_b(&mut self) {
        let (store, mut batch) = (&self[B].base.store, Batch::new());
        batch.delete(CATALOGUE, b"Y");
        store.delete(&mut batch, Prefix::ViewedPatients, b"");
        store.delete(&mut batch, Prefix::IndexProgress, &[Prefix::AuditIndex as u8]);
        store.submit(batch).unwrap();
        self.0.restart(B);
    }

    /// Leaves no trace of hospital B's copy in its catalogue, as release 0.2 did.
    fn evict(&self) {
        let (view, mut batch) = (self[B].base.catalogue.view(), Batch::new());
        copies::delete(view, &self.copy(B), &mut batch).unwrap();
        view.scan_prefix(CATALOGUE, b"M", 9).unwrap().into_iter().for_each(|(key, _)| _ = batch.delete(CATALOGUE, key));
        self[B].base.catalogue.submit(batch).unwrap();
    }
}

#[test]
fn a_study_that_an_undone_merge_leaves_open_is_in_doubt_until_it_is_kept_or_moved() {
    let (scene, studies) = (Scene::new(), ["1.3.1", "1.3.2", "1.3.3"]);
    let node = &scene[A];
    node.store_quiet(scan(studies[0], "Y"));
    scene.agree();
    scene.merge();
    studies[1..].iter().for_each(|uid| node.store_quiet(scan(uid, "Y")));
    scene.register(A);
    let open = || studies.map(|uid| node.decide(node.registration_of(uid).unwrap()).unwrap());
    let marked =
        || scene[B].person(&identifier(PERSON)).found.current().iter().filter(|it| it.details.is_in_doubt()).count();
    let issues = || ok(node.identity.review.issues(&node.caller(), 9)).items;
    assert_eq!(open(), [true; 3]);
    scene.undo_merge();
    assert_eq!(open(), [true, false, false]);
    scene.replicate();
    assert_eq!((marked(), issues().len()), (2, 2));
    assert!(matches!(&issues()[0].detail, IssueDetail::UndoneMerge(others) if others[0].patient_id == "X"));
    for trail in ["X", "Y"].map(|id| scene.trail(A, id)) {
        assert!(trail.contains(&Action::IdentityDecided) && trail.contains(&Action::MergeUndone), "{trail:?}");
    }

    scene.decide(IdentityAction::Keep { study: studies[1].into() });
    let (study, attributes) = (studies[2].into(), Attributes::default());
    scene.decide(IdentityAction::Move { study, patient_id: "X".into(), issuer: None, attributes });
    scene.undo_merge();
    scene.replicate();
    scene.register(A);
    assert_eq!((open(), marked(), issues().len()), ([true, true, false], 0, 0));
}

#[test]
fn an_emergency_follows_a_correction_without_the_ledger() {
    const OTHER: &str = "passport:DEU/C01X00T47";
    for is_withdrawn_already in [false, true] {
        let scene = Scene::linked();
        scene[A].load_rows(&["HOSPITAL-A,Z,passport,DEU/C01X00T47"]);
        let earlier = scene.emergency_of(PERSON);
        scene.move_away(EXAMINED);
        if is_withdrawn_already {
            scene[A].register_quiet();
            scene.commit();
        }
        let cases = [earlier, scene.emergency_of(PERSON), scene.emergency_of(OTHER)];
        assert_eq!(cases.map(|it| scene.fetches_in(&it)), [false, false, true]);
        scene.recall();
        assert_eq!(scene.why_closed(B, &scene[B].physician(), Purpose::Emergency), None);
    }
}

#[test]
fn an_emergency_loses_a_study_that_only_a_merge_had_offered() {
    let scene = Scene::new();
    scene.merge();
    scene.publish(A);
    let case = scene.emergency_of(PERSON);
    assert!(scene.fetches_in(&case));
    scene.undo_merge();
    assert!(!scene.fetches_in(&case));
}

#[test]
fn an_erasure_ends_the_watch_and_takes_the_name_off_open_notices() {
    for cause in [Cause::InDoubt, Cause::Moved] {
        let scene = Scene::linked();
        scene.fetch(&scene[B].physician(), PERSON).unwrap();
        if cause == Cause::Moved {
            scene.move_away(EXAMINED)
        } else {
            scene.misfile()
        }
        scene.replicate();
        let notices = || {
            scene.recall();
            let all = ok(scene[B].exchange.recall_notices.list(&scene[B].physician()));
            Vec::from_iter(all.into_iter().map(|it| (it.recall.cause, it.recall.label.patient_name)))
        };
        assert_eq!(notices(), [(cause, "Phantom^One".to_owned())]);
        ok(scene[A]
            .registration
            .erasure
            .erase(&scene[A].caller(), EraseStudy { study: EXAMINED.into(), reason: "asked".into() }));
        assert_eq!(notices(), [(cause, String::new())]);
        assert!(scene[A].exchange.recalls.watched_studies().unwrap().is_empty());
    }
}

#[test]
fn an_upgrade_turns_a_study_of_annotations_into_annotations() {
    for (was_viewed, has_image, is_repaired) in [(true, false, true), (true, true, false), (false, false, false)] {
        let mut scene = Scene::linked();
        let (doctor, now) = (scene[B].physician(), scene.now().0 + 1_000);
        scene.fetch(&doctor, PERSON).unwrap();
        if was_viewed {
            let copy = Concerning::Copy(scene.copy(B).id, EXAMINED.into());
            ok(scene[B].users.audit.record_access(&doctor, Action::View, copy, String::new()));
        }
        scene.evict();
        let saved =
            |sop: &str| Description { sop_instance: sop.into(), series: format!("{sop}.1"), ..scan(EXAMINED, "X") };
        scene[B].store_at("hospital-b", Description { sop_class: REPORT_CLASS.into(), ..saved("1.9.1") }, now);
        if has_image {
            scene[B].store_at("hospital-b", saved("1.9.2"), now);
        }
        scene.executor.advance(60_000);
        scene.register(B);
        let under = scene[B].registration_of(EXAMINED).unwrap().identifier;

        scene.upgrade_b();
        scene.register(B);
        let view = scene[B].base.catalogue.view();
        assert_eq!(catalogue::study(view, EXAMINED).unwrap().is_none(), is_repaired);
        assert_eq!(
            scene[C].person(&under).found.current().iter().all(|it| it.details.site != doctor.site),
            is_repaired
        );
        scene.fetch(&doctor, PERSON).unwrap();
        assert_eq!(annotations::of_copy(view, EXAMINED, &scene.copy(B).id).unwrap().len(), usize::from(is_repaired));
    }
}

#[test]
fn an_upgrade_finds_the_patient_of_an_experts_old_view() {
    let mut scene = Scene::linked();
    let (_, expert) = scene.assigned_case(EXAMINED, &[]);
    scene.evict();
    ok(scene[B].users.audit.record_access(&expert, Action::View, Concerning::Study(EXAMINED.into()), String::new()));
    assert!(!scene.trail(B, PERSON).contains(&Action::View));
    scene.upgrade_b();
    assert_eq!([PERSON, "passport:DEU/C01X00T47"].map(|it| scene.trail(B, it).contains(&Action::View)), [true, false]);
}

#[test]
fn a_correction_of_release_0_2_replaces_a_report_only_if_it_was_the_only_one() {
    let table = [
        ("影像检查报告", "", "0900", Standing::Replaced),
        ("影像检查报告（更正 2026-01-31 10:00）", "", "1000", Standing::Replaced),
        ("影像检查报告（更正 2026-01-31 11:00）", "", "1100", Standing::Current),
        ("影像检查报告", "", "1200", Standing::Current),
        ("影像检查报告（更正 2026-01-31 12:30）", "", "1230", Standing::Current),
        ("远程影像会诊报告", "", "0900", Standing::Current),
        ("影像检查报告（更正 2026-01-31 13:00）", "Tessera", "1300", Standing::Current),
    ];
    let objects = Vec::from_iter(table.iter().enumerate().map(|(number, (title, model, time, _))| {
        let [series_description, device_model, series_time, manufacturer, sop_class] =
            [*title, model, time, "Tessera", REPORT_CLASS].map(str::to_owned);
        let report = Description { series_description, device_model, series_time, manufacturer, ..scan(EXAMINED, "X") };
        object("hospital-a", Description { sop_class, sop_instance: format!("1.9.{number}"), ..report }, 1)
    }));
    let facts = |issued| ReportFacts { is_doctors: true, is_final: true, predecessors: Vec::new(), issued };
    let found = standings(&objects, |it| Ok::<_, ()>(Some(facts(it.description.series_time.clone())))).unwrap();
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.1)), table.map(|it| it.3));
}

#[test]
fn a_removed_row_has_the_studies_of_every_joined_id_checked() {
    use crate::catalogue::feed::{Change, Follower};
    let (scene, passport) = (Scene::linked(), "HOSPITAL-A,W,passport,DEU/C01X00T47");
    scene[A].load_rows(&["HOSPITAL-A,W,resident,000000198001010021", passport]);
    scene.replicate();
    scene.recall();
    scene[A].remove_rows(&[passport]);
    scene[A].follow(Follower::Identity, |it| scene[A].identity.reconciler.on_change(it));
    let is_checked = std::cell::Cell::new(false);
    scene[A].follow(Follower::Recalls, |it: Change| {
        is_checked.set(is_checked.get() || it.study() == Some(EXAMINED));
        std::future::ready(Ok(()))
    });
    assert!(is_checked.get());
}

#[test]
fn a_report_that_a_move_leaves_behind_is_audited_under_both_patients() {
    let scene = Scene::linked();
    scene.move_away(EXAMINED);
    let mut records = ok(scene[A].users.audit.durable_records(0, 100));
    records.retain(|it| it.event.action == crate::features::audit::Action::ReportWithdrawn);
    assert_eq!(Vec::from_iter(records.iter().map(|it| it.patient[0].reveal())), ["X", "Z"]);
}
