//! Retention periods, legal holds and deletion at hospital A. Today is 2026-05-28, and patient N has study `1.5.N`.

use std::sync::Arc;

use tessera_clinical::consultation::Service;
use tessera_policy::{Role, VisibilityClass};
use tessera_storage::engine::Batch;

use super::consultations::new_case;
use super::consultations::referrals::letter;
use super::harness::{A, B, EXAMINED, Node, START, World, error_code, identifier, image_of, ok, ready};
use crate::DAY_MS;
use crate::catalogue::{self, Description, StudyRecord, quarantine};
use crate::features::accounts::NewAccount;
use crate::features::audit::{Action, AuditFilter};
use crate::features::encounters::Visit;
use crate::features::identity::{IdentityAction, IdentityDecision, PatientRecord};
use crate::features::registration::EraseStudy;
use crate::features::retention::{Item, Plan, Target};
use crate::features::sensitivity::Class;

const OLD: &str = "19950607";

impl Node {
    pub(super) fn add_approvers(&self) {
        for (name, role) in [("root", Role::Administrator), ("officer", Role::LegalOfficer)] {
            let (name, password, roles) = (name.into(), "长城 correct horse".to_owned().into(), [role].into());
            let account = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
            ok(self.users.accounts.add(&self.caller(), account));
        }
    }

    pub(super) fn preview(&self, years: u16) -> Plan {
        ok(self.retention.preview(&self.caller(), Some(years), "保存期满"))
    }

    fn approve_as(&self, user: &str, plan: &Plan) -> Option<&'static str> {
        error_code(ready(self.retention.approve(&self.signed_in(user, Role::Administrator), &plan.id)))
    }

    /// Runs the worker, and returns what a plan has deleted and spared.
    fn progress_of(&self, plan: &Plan) -> (u32, u32) {
        ok(self.retention.run_plans());
        let plans = self.retention.plans(&self.caller()).unwrap();
        plans.iter().find(|it| it.id == plan.id).map(|it| (it.deleted, it.spared)).unwrap()
    }

    pub(super) fn carry_out(&self, plan: &Plan) -> (u32, u32) {
        assert_eq!(["root", "officer"].map(|user| self.approve_as(user, plan)), [None; 2]);
        self.progress_of(plan)
    }
}

fn typed(patient: u32) -> String {
    format!("hospital:TRIAL/P4{patient}")
}

fn examine(node: &Node, study: u32, patient: u32, date: &str) {
    let image = image_of(&format!("1.5.{study}"), "TRIAL", &format!("P4{patient}"));
    node.store_at("hospital-a", Description { study_date: date.into(), ..image }, START.0 - DAY_MS);
}

fn world_with(dates: &[&str]) -> World {
    let world = World::new();
    (1..).zip(dates).for_each(|(number, date)| examine(&world[A], number, number, date));
    world[A].add_approvers();
    world.register(A);
    world
}

fn due(node: &Node, years: u16) -> Vec<u32> {
    let items = ok(node.retention.items(&node.caller(), &node.preview(years).id));
    (1..20).filter(|number| items.iter().any(|(it, _)| it.item == Item::Study(format!("1.5.{number}")))).collect()
}

fn merge(node: &Node, retired: u32, survivor: u32) {
    let (issuer, patient_id, name) = ("TRIAL".into(), format!("P4{survivor}"), "Phantom^One".into());
    let survivor = PatientRecord { issuer, patient_id, name, ..Default::default() };
    ok(node.feeds.identity.merge(&node.caller(), (&survivor, &[]), (Some(&format!("P4{retired}")), &[])));
}

fn move_study(node: &Node, study: u32, to: u32) {
    let (study, patient_id) = (format!("1.5.{study}"), format!("P4{to}"));
    let action = IdentityAction::Move { study, patient_id, issuer: None, attributes: Default::default() };
    ok(node.identity.review.decide(&node.caller(), IdentityDecision { action, reason: "选错".into() }, Arc::new(drop)));
}

#[test]
fn the_period_runs_from_the_persons_last_visit() {
    let world = world_with(&[OLD, "20110527", "20110528", "", "19700102", "20000101", OLD, OLD, OLD, OLD]);
    let node = &world[A];
    examine(node, 17, 7, "20250301");
    merge(node, 8, 7);
    for (number, is_inpatient) in [(9, false), (10, true)] {
        let (patient, reference) = (identifier(&typed(number)), String::new());
        let visit = Visit { patient, reference, clinician: None, is_inpatient, is_notice_given: false };
        ok(node.access.encounters.end_visit(&node.caller(), &visit));
    }
    assert_eq!([15, 30, 31].map(|years| due(node, years)), [vec![1, 2], vec![1], vec![]]);
    assert_eq!(
        error_code(ready(node.retention.preview(&node.caller(), Some(14), "x"))),
        Some("retention.invalid_period")
    );
    world.executor.advance(16 * 366 * DAY_MS);
    world.commit_times(2);
    assert_eq!(due(node, 15), [1, 2, 3, 4, 5, 6, 7, 8, 9, 17], "all but the inpatient's");
}

#[test]
fn a_recent_case_or_referral_keeps_all_of_its_patients_studies() {
    let world = World::with_assessed_study();
    world.assigned_case(EXAMINED, &[]);
    let node = &world[A];
    for (study, patient) in [(1, 1), (2, 1), (3, 2), (4, 3)] {
        examine(node, study, patient, OLD);
    }
    world.register(A);
    assert_eq!(due(node, 15), [1, 2, 3, 4]);
    ok(node.exchange.consultations.request(&node.caller(), new_case("1.5.2", Service::Hosted)));
    let mut referral = letter("hospital-b", &[]);
    referral.enclosure.patient = typed(2);
    ok(node.exchange.referrals.refer(&node.physician(), referral));
    assert_eq!(due(node, 15), [4]);
}

#[test]
fn a_hold_follows_merges_and_moves_and_blocks_no_correction() {
    let world = world_with(&[OLD; 6]);
    let (node, caller) = (&world[A], world[A].caller());
    let holds = [Target::Patient(typed(1)), Target::Study("1.5.5".into())]
        .map(|it| ok(node.retention.place_hold(&caller, it, "纠纷")));
    merge(node, 1, 2);
    [(1, 11), (3, 2), (5, 15)].into_iter().for_each(|(study, to)| move_study(node, study, to));
    world.register(A);
    world.register(A);
    ok(node.registration.erasure.erase(&caller, EraseStudy { study: "1.5.5".into(), reason: "asked".into() }));
    let hidden = Class { visibility: VisibilityClass::Hidden, ..Class::default() };
    ok(node.access.sensitivity.set_override(&caller, "1.5.2", Some(hidden), "asked"));
    world.register(A);
    assert_eq!(due(node, 30), [4, 6]);

    holds.iter().for_each(|it| ok(node.retention.release_hold(&caller, &it.id, "结案")));
    assert_eq!(node.carry_out(&node.preview(30)), (6, 0));
    world.register(A);
    let view = node.base.catalogue.view();
    assert_eq!(catalogue::totals(view).unwrap(), Default::default());
    let freed = quarantine::discarded(view, 99).unwrap();
    assert_eq!(freed.len(), 9, "with the originals of the moved studies");
    assert!(freed.iter().all(|(_, it)| !catalogue::is_own(view, &it.description.sop_instance, &it.hash).unwrap()));
}

#[test]
fn a_plan_needs_two_people_and_deletes_only_what_is_still_as_they_saw_it() {
    let mut world = world_with(&[OLD; 4]);
    let node = &world[A];
    let [plan, cancelled, lapsed] = [30; 3].map(|years| node.preview(years));
    let claimed = crate::Caller::operator(node.site_id(), "officer", Role::LegalOfficer);
    assert_eq!(error_code(ready(node.retention.approve(&claimed, &plan.id))), Some("retention.sign_in_required"));
    let refusals = [None, Some("retention.same_person"), Some("retention.sign_in_required")];
    assert_eq!(["root", "ROOT", "token"].map(|user| node.approve_as(user, &plan)), refusals);
    assert_eq!(["root", "officer"].map(|user| node.approve_as(user, &cancelled)), [None; 2]);
    ok(node.retention.cancel(&node.caller(), &cancelled.id));
    assert_eq!([&plan, &cancelled].map(|it| node.progress_of(it)), [(0, 0); 2]);

    assert_eq!(node.approve_as("officer", &plan), None);
    ok(node.retention.place_hold(&node.caller(), Target::Patient(typed(2)), "纠纷"));
    examine(node, 13, 3, "20260527");
    move_study(node, 4, 14);
    examine(node, 5, 5, OLD);
    world.restart(A);
    let node = &world[A];
    assert_eq!(node.progress_of(&plan), (1, 3));
    world.register(A);
    let found = |patient| world[B].person(&identifier(&typed(patient))).found.current().len();
    assert_eq!([1, 2, 3, 14, 5].map(found), [0, 1, 2, 1, 1]);
    let filter = AuditFilter { patient: Some(typed(1)), limit: 9, ..AuditFilter::default() };
    let trail = ok(node.users.audit.search(&node.caller(), filter)).records;
    assert!(trail.iter().any(|it| it.event.action == Action::Deleted && it.event.detail.ends_with("root and officer")));

    node.store_at("hospital-a", image_of("1.5.1", "TRIAL", "P41"), world.now().0);
    ok(node.retention.repeat_deletions());
    world.executor.advance(8 * DAY_MS);
    world.register(A);
    assert_eq!(found(1), 1, "a study that is sent again stays");
    assert_eq!(node.approve_as("root", &lapsed), Some("retention.plan_closed"));
}

/// Changes the record of study `1.5.1`, and returns the result.
fn change_phase(node: &Node, change: impl FnOnce(&mut StudyRecord, &mut Batch)) -> StudyRecord {
    let mut study = catalogue::study(node.base.catalogue.view(), "1.5.1").unwrap().unwrap();
    let mut batch = Batch::new();
    change(&mut study, &mut batch);
    node.base.catalogue.submit(batch).unwrap();
    study
}

#[track_caller]
fn assert_nothing_is_left(world: &World) {
    assert_eq!(catalogue::totals(world[A].base.catalogue.view()).unwrap(), Default::default());
    assert!(world[B].person(&identifier(&typed(1))).found.current().is_empty());
}

#[test]
fn a_study_that_is_deleted_during_the_registrars_round_goes_completely() {
    let world = world_with(&[OLD]);
    let node = &world[A];
    let as_the_round_read_it = change_phase(node, catalogue::reopen);
    assert_eq!(node.carry_out(&node.preview(30)), (1, 0));
    // The first attempt withdraws the record. The second finds it withdrawn, as a restored node does at once.
    for _ in 0..2 {
        ok(node.registration.registrar.register(as_the_round_read_it.clone(), None));
        world.commit();
    }
    world.register(A);
    assert_nothing_is_left(&world);
}

#[test]
fn a_deleted_study_that_was_left_closed_goes_at_the_next_start() {
    let world = world_with(&[OLD]);
    assert_eq!(world[A].carry_out(&world[A].preview(30)), (1, 0));
    change_phase(&world[A], |study, batch| _ = catalogue::close(study, batch));
    let world = world.start_workers();
    world.commit_times(4);
    assert_nothing_is_left(&world);
}
