//! How examinations are counted, whether or not anybody checked their orders. The tests begin at 20:00 local time.

use std::sync::Arc;

use tessera_policy::{Role, SensitiveMark};
use tessera_storage::engine::Batch;
use tessera_storage::memory::MemoryEngine;

use super::*;
use crate::catalogue::Description;
use crate::features::assessment::{MappingChange, MappingTarget};
use crate::features::audit::{Action, AuditFilter};
use crate::features::deletions::{DELETIONS, Deletion, Item};
use crate::features::examinations::CaseFilter;
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};
use crate::features::measures::Measure;
use crate::features::sensitivity::Class;
use crate::store::{OwnStudy, VAULT};
use crate::tests::harness::{HOUR_MS, paged, site_id};

pub(super) const SCAN: &str = "1.2.90";
const CHEST: &str = "胸部CT平扫";
const MAY: u32 = 202_605;
const NEVER_CHECKED: &str = "never_checked 1";
const NONE_EXISTED: &str = "none_existed 1";
const UNDETERMINED: &str = "undetermined 1";
const SAVED: &str = "avoided 1, saved_fen 20000";

pub(super) type Step = fn(&World);

/// Today's chest CT of `patient(1)`.
pub(super) fn chest(world: &World, uid: &str) -> Description {
    Description { study_date: world[B].quality.standards.today().unwrap().compact(), ..examined(uid, 1, CHEST) }
}

pub(super) fn perform(world: &World, at: usize, image: Description) {
    world.commit();
    world[at].store_at(world[at].site_id().as_str(), image, world.now().0);
    world.executor.advance(600_000);
    world.publish(at);
}

pub(super) fn scan(world: &World) {
    perform(world, B, chest(world, SCAN));
}

pub(super) fn accept(world: &World) -> Prompt {
    let raised = prompt(world, B);
    fetch(world, B, &raised);
    decide(world, B, &raised, None).unwrap()
}

pub(super) fn wait(world: &World, days: u64) {
    world.executor.advance(days * DAY_MS);
    world.commit_times(2);
}

pub(super) fn move_away(world: &World, at: usize, study: &str) {
    let (study, patient_id, attributes) = (study.into(), "Z".into(), Attributes::default());
    let action = IdentityAction::Move { study, patient_id, issuer: None, attributes };
    let decision = IdentityDecision { action, reason: "wrong patient".into() };
    ok(world[at].identity.review.decide(&world[at].caller(), decision, Arc::new(drop)));
    world.executor.advance(600_000);
    world.publish(at);
}

fn classify(world: &World, study: &str, class: Class) {
    ok(world[B].access.sensitivity.set_override(&world[B].caller(), study, Some(class), "asked"));
}

/// The counts that are not zero, month after month. Each must equal the sum over its doctors.
pub(super) fn counted(world: &World, at: usize) -> String {
    let (node, mut all) = (&world[at], Vec::new());
    node.count_examinations();
    for ((month, _), cell) in node.examinations.stated().unwrap() {
        let rows = node.examinations.figures(&node.caller(), Some(month)).unwrap().rows;
        for (measure, count) in cell.iter() {
            assert_eq!(rows.values().filter_map(|it| it.get(measure)).sum::<u64>(), count);
            all.extend((count > 0).then(|| format!("{} {count}", measure.code())));
        }
    }
    all.join(", ")
}

#[test]
fn three_acceptances_that_are_scanned_anyway_are_three_repeats_and_save_nothing() {
    let (world, patients) = (World::with_study(), [11, 12, 13]);
    let (node, doctor) = (&world[B], world[B].caller());
    for number in patients {
        world[A].store_quiet(Description {
            patient_id: number.to_string(),
            ..examined(&format!("1.3.{number}"), 1, CHEST)
        });
        world.publish(A);
        let raised = ok(node.recognition.checks.check(&doctor, &patient(number).reveal_command_form(), CHEST)).prompt;
        let choice = Choice { is_acceptance: true, is_reported: true, ..Choice::default() };
        ok(node.recognition.decisions.decide(&doctor, &raised.unwrap().id.to_string(), choice));
    }
    assert_eq!(counted(&world, B), "avoided 3, saved_fen 60000");
    for number in patients {
        perform(&world, B, Description { patient_id: number.to_string(), ..chest(&world, &format!("1.4.{number}")) });
    }
    assert_eq!(counted(&world, B), "accepted_then_repeated 3");
}

#[test]
fn what_preceded_an_examination_decides_its_outcome() {
    let cases: [(&str, Step, &str); 11] = [
        ("nothing", |_| {}, NEVER_CHECKED),
        ("a check of another item", |it| drop(check(it, B, "CT-HEAD")), NEVER_CHECKED),
        ("a check of an unclear order", |it| drop(check(it, B, "胸部CT")), UNDETERMINED),
        ("a prompt", |it| drop(prompt(it, B)), "prompt_ignored 1"),
        ("an acceptance", |it| drop(accept(it)), "accepted_then_repeated 1"),
        ("the last valid day", |it| wait(it, 22), NEVER_CHECKED),
        ("expiry", |it| wait(it, 23), NONE_EXISTED),
        ("grade 丁", |it| it.grade(EXAMINED, Grade::D), NONE_EXISTED),
        ("hiding", |it| it.conceal(EXAMINED, VisibilityClass::Hidden), NONE_EXISTED),
        ("existence-only", |it| it.conceal(EXAMINED, VisibilityClass::ExistenceOnly), UNDETERMINED),
        ("an opt-out", opt_out, UNDETERMINED),
    ];
    for (name, step, expected) in cases {
        let world = World::with_assessed_study();
        step(&world);
        scan(&world);
        assert_eq!(counted(&world, B), expected, "{name}");
    }
}

pub(super) fn opt_out(world: &World) {
    let typed = patient(1).reveal_command_form();
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &typed, None)).unwrap();
}

#[test]
fn only_new_examinations_of_known_patients_and_items_are_determined() {
    type Case = (&'static str, fn(&mut Description), &'static str);
    let cases: [Case; 7] = [
        ("backlog", |it| it.study_date = "20260525".into(), "other_studies 1"),
        ("before the first month", |it| it.study_date = "20260430".into(), ""),
        ("uploaded", |it| it.issuer = "OUTSIDE-1".into(), "other_studies 1"),
        ("the other site's own study", |it| it.study = EXAMINED.into(), "other_studies 1"),
        ("unmapped", |it| it.study_description = "体检套餐三".into(), UNDETERMINED),
        ("unlinked", |it| it.issuer = "HOSPITAL-B".into(), UNDETERMINED),
        ("performed before the prior was registered", |it| it.study_time = "193000".into(), NONE_EXISTED),
    ];
    for (name, change, expected) in cases {
        let world = World::with_assessed_study();
        let mut image = chest(&world, SCAN);
        change(&mut image);
        perform(&world, B, image);
        assert_eq!(counted(&world, B), expected, "{name}");
    }
}

#[test]
fn an_outside_study_is_neither_a_repeat_nor_the_cause_of_one() {
    let world = World::with_assessed_study();
    let raised = prompt(&world, B);
    scan(&world);
    let repeats = || {
        world[B].follow_repeats();
        world[B].recognition.checks.book.outcome(&raised).unwrap().performed.len()
    };
    assert_eq!(repeats(), 1);
    crate::tests::origins::decide(&world, B, SCAN, true);
    assert_eq!((repeats(), counted(&world, B).as_str()), (0, "other_studies 1"));

    let world = World::with_assessed_study();
    crate::tests::origins::decide(&world, A, EXAMINED, true);
    scan(&world);
    assert_eq!(counted(&world, B), NONE_EXISTED);
}

#[test]
fn a_later_event_has_the_same_effect_whenever_the_worker_runs() {
    let cases: [(&str, Step, &str); 8] = [
        ("the prior expires", |it| wait(it, 40), NEVER_CHECKED),
        ("the prior is graded 丁", |it| it.grade(EXAMINED, Grade::D), NEVER_CHECKED),
        ("the prior grows", |it| perform(it, A, examined(EXAMINED, 2, CHEST)), NEVER_CHECKED),
        ("the prior is moved", |it| move_away(it, A, EXAMINED), NONE_EXISTED),
        ("the prior is erased", erase, NONE_EXISTED),
        ("the study is moved", |it| move_away(it, B, SCAN), NONE_EXISTED),
        ("the study is remapped", map_to_head, NONE_EXISTED),
        ("the study is erased", erase_scan, ""),
    ];
    for ((name, step, expected), is_early) in cases.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let mut world = World::with_assessed_study();
        scan(&world);
        assert!(!is_early || counted(&world, B) == NEVER_CHECKED);
        step(&world);
        world.restart(B);
        world.publish(B);
        assert_eq!(counted(&world, B), expected, "{name}, {is_early}");
    }
}

pub(super) fn map_to_head(world: &World) {
    let change = MappingChange { target: MappingTarget::Study(SCAN.into()), items: Some(vec!["CT-HEAD".into()]) };
    ok(world[B].quality.review.map(&world[B].caller(), None, vec![change]));
}

pub(super) fn erase_scan(world: &World) {
    ok(world[B]
        .registration
        .erasure
        .erase(&world[B].caller(), EraseStudy { study: SCAN.into(), reason: "a test".into() }));
}

#[test]
fn of_two_examinations_only_the_later_can_be_a_repeat_and_an_empty_check_is_not_blamed() {
    let world = World::with_study();
    assert!(check(&world, CLINIC, CHEST).prompt.is_none());
    [B, C, CLINIC].into_iter().for_each(|at| perform(&world, at, chest(&world, &format!("1.5.{at}"))));
    assert_eq!([B, C, CLINIC].map(|at| counted(&world, at)), [NONE_EXISTED, NEVER_CHECKED, UNDETERMINED]);
}

#[test]
fn two_studies_of_one_order_and_item_are_one_repeat() {
    let world = World::with_assessed_study();
    for (uid, accession) in [(SCAN, "A1"), ("1.5.2", "A1"), ("1.5.3", "A2")] {
        perform(&world, B, Description { accession: accession.into(), ..chest(&world, uid) });
    }
    assert_eq!(counted(&world, B), "repeated_with_reason 1, never_checked 1, repeated_exempt 1, other_studies 1");
    move_away(&world, B, SCAN);
    assert_eq!(counted(&world, B), "none_existed 1, repeated_with_reason 1, never_checked 1, repeated_exempt 1");
}

#[test]
fn a_correction_revises_the_outcome_and_the_saving() {
    let world = World::with_assessed_study();
    let accepted = accept(&world);
    scan(&world);
    assert_eq!(counted(&world, B), "accepted_then_repeated 1");
    for reason in world[B].quality.standards.settings().unwrap().value.reasons.iter().rev().take(5) {
        let choice = Choice { reason: Some(reason.code.clone()), note: "新发咯血".into(), ..Choice::default() };
        ok(world[B].recognition.decisions.correct(&world[B].caller(), &accepted.id.to_string(), choice));
        let exempt = if reason.exempt { ", repeated_exempt 1" } else { "" };
        assert_eq!(counted(&world, B), format!("repeated_with_reason 1{exempt}, reason_given_late 1"));
        let cases = paged(|paging| ok(world[B].examinations.cases(&world[B].caller(), CaseFilter::default(), paging)));
        assert_eq!(cases[0].reason.as_ref(), Some(&reason.code));
    }
    for (days, expected) in [(1, ""), (366, SAVED)] {
        let world = World::with_assessed_study();
        accept(&world);
        assert_eq!(counted(&world, B), SAVED);
        wait(&world, days);
        erase(&world);
        assert_eq!(counted(&world, B), expected);
        let void: u64 = world[B].examinations.void_savings().unwrap().values().sum();
        assert_eq!(void, if expected == SAVED { 0 } else { 20_000 });
    }
}

#[test]
fn a_link_and_its_removal_at_either_hospital_revise_the_outcome() {
    let rows = ["TRIAL,1,resident,110101199003070003", "TRIAL,2,resident,110101199003070003"];
    for (first, last) in [(A, B), (B, A)] {
        let world = World::with_assessed_study();
        world[first].load_rows(&[rows[first]]);
        world.publish(first);
        perform(&world, B, Description { patient_id: "2".into(), ..chest(&world, SCAN) });
        assert_eq!(counted(&world, B), NONE_EXISTED);
        world[last].load_rows(&[rows[last]]);
        world.publish(last);
        assert_eq!(counted(&world, B), NEVER_CHECKED, "at {last}");
        world[last].remove_rows(&[rows[last]]);
        world.publish(last);
        assert_eq!(counted(&world, B), NONE_EXISTED, "at {last}");
    }
}

#[test]
fn a_link_under_the_next_years_key_revises_the_outcome() {
    let world = World::with_assessed_study();
    world[B].load_rows(&["TRIAL,2,resident,110101199003070003"]);
    perform(&world, B, Description { patient_id: "2".into(), ..chest(&world, SCAN) });
    assert_eq!(counted(&world, B), NONE_EXISTED);
    wait(&world, 230);
    world[A].load_rows(&["TRIAL,1,resident,110101199003070003"]);
    world.publish(A);
    wait(&world, 230);
    assert_eq!(counted(&world, B), NEVER_CHECKED);
}

#[test]
fn a_lookup_waits_for_its_keys_takes_only_backfill_and_is_logged_once() {
    let world = World::with_assessed_study();
    let node = &world[CLINIC];
    world[A].load_rows(&["TRIAL,1,resident,110101199003070003"]);
    node.load_rows(&["TRIAL,2,resident,110101199003070003"]);
    world.publish(A);
    for id in ["2", "3"] {
        perform(&world, CLINIC, Description { patient_id: id.into(), ..chest(&world, &format!("1.5.{id}")) });
    }
    let usage = || node.base.keys.budget.usage().unwrap().map(|it| [it.live.used, it.reserve.used, it.backfill.used]);
    let [live, reserve, backfill] = usage().unwrap();
    world.network.set_down(true);
    assert_eq!(counted(&world, CLINIC), "none_existed 1, undetermined 1");
    world.network.set_down(false);
    world.commit_times(4);
    assert_eq!(counted(&world, CLINIC), "none_existed 1, never_checked 1");
    assert_eq!((usage(), node.outbox().waiting()), (Some([live, reserve, backfill + 1]), 0));
    let trail = ok(node.users.audit.search(&node.caller(), AuditFilter { limit: 99, ..AuditFilter::default() }));
    assert_eq!(trail.records.iter().filter(|it| it.event.action == Action::RepeatLookup).count(), 2);
    assert_eq!((node.lookups.log.verify(0).unwrap().records, counts(&world, CLINIC)), (0, vec![]));
}

#[test]
fn cases_are_confined_filtered_and_audited_and_omit_sensitive_studies() {
    let world = World::with_assessed_study();
    let (node, reviewer) = (&world[B], world[B].signed_in("reviewer", Role::QualityReviewer));
    for (uid, doctor) in [("1.5.1", "李伟"), ("1.5.2", "王芳"), ("1.5.3", "王芳"), ("1.5.4", "王芳")] {
        perform(&world, B, Description { referring_physician: doctor.into(), ..chest(&world, uid) });
    }
    assert_eq!(counted(&world, B), "repeated_with_reason 3, never_checked 1, repeated_exempt 3");
    classify(&world, "1.5.3", Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() });
    classify(&world, "1.5.4", Class { visibility: VisibilityClass::Hidden, ..Class::default() });
    let listed = |caller: &Caller, filter: CaseFilter| {
        let cases = paged(|paging| ok(node.examinations.cases(caller, filter.clone(), paging)));
        Vec::from_iter(cases.into_iter().map(|it| it.study.description.study)).join(" ")
    };
    assert_eq!(listed(&reviewer, CaseFilter::default()), "1.5.2 1.5.1");
    assert_eq!(listed(&reviewer, CaseFilter { user: Some("李伟".into()), ..CaseFilter::default() }), "1.5.1");
    assert_eq!(listed(&reviewer, CaseFilter { outcome: Some(Measure::PromptIgnored), ..CaseFilter::default() }), "");
    assert_eq!(listed(&reviewer.acting_for(&site_id("township")), CaseFilter::default()), "");
    let filter = AuditFilter { user: Some(reviewer.user), limit: 9, ..AuditFilter::default() };
    let trail = ok(node.users.audit.search(&node.caller(), filter)).records;
    assert!(trail.iter().any(|it| it.event.action == Action::Listed && it.patient == [patient(1)]));
    world.publish(B);
    assert_eq!(counted(&world, B), "repeated_with_reason 2, never_checked 1, repeated_exempt 2");
}

#[test]
fn a_deletion_after_the_retention_period_changes_no_count() {
    let (world, mut batch) = (World::with_assessed_study(), Batch::new());
    scan(&world);
    assert_eq!(counted(&world, B), NEVER_CHECKED);
    wait(&world, 366);
    erase(&world);
    assert_eq!(counted(&world, B), NEVER_CHECKED);
    let (store, view, item) = (&world[B].base.store, world[B].base.catalogue.view(), Item::Study(SCAN.into()));
    DELETIONS.put(
        store,
        &mut batch,
        &item,
        &Deletion { item: item.clone(), plan: "1".into(), changed_ms: world.now().0 },
    );
    store.delete_owned(&mut batch, &OwnStudy(SCAN.into())).unwrap();
    catalogue::removal::delete(view, catalogue::study(view, SCAN).unwrap().unwrap(), &mut batch).unwrap();
    store.submit(batch).unwrap();
    assert_eq!(counted(&world, B), NEVER_CHECKED);
    let stated = world[B].examinations.stated().unwrap();
    assert_eq!(Vec::from_iter(stated.values().map(|it| it.iter().count())), [12; 13]);
}

#[test]
fn the_month_of_an_upgrade_is_stated_only_with_its_earlier_studies() {
    let (mut world, mut batch) = (World::with_assessed_study(), Batch::new());
    scan(&world);
    let store = world[B].base.store.clone();
    for (key, _) in store.engine().scan_prefix(VAULT, &[], usize::MAX).unwrap() {
        if store.table_of(&key).is_some_and(|it| it.schema().name == "EXAMINATION_PROGRESS") {
            batch.delete(VAULT, key);
        }
    }
    ok(store.durable(store.submit(batch).unwrap()));
    world.restart(B);
    // An earlier release leaves no changes in the feed.
    world[B].follow(catalogue::feed::Follower::Examinations, |_| async { Ok(()) });
    assert!(world[B].examinations.stated().unwrap().is_empty());
    assert_eq!(counted(&world, B), "other_studies 1");
}

#[test]
fn a_restore_blames_no_doctor_for_a_lost_check_and_leaves_the_total_unknown() {
    let mut world = World::with_assessed_study();
    let backup = world.backup_of(B);
    check(&world, B, "胸部CT");
    world.executor.advance(HOUR_MS);
    world.restore_from(B, &backup);
    world.journal(B);
    world[B].confirm_restrictions();
    scan(&world);
    assert_eq!(counted(&world, B), UNDETERMINED);
    assert_eq!(stated_total(&world), None);
}

fn stated_total(world: &World) -> Option<u64> {
    world[B].examinations.stated().unwrap()[&(MAY, world[B].site_id())].get(Measure::OtherStudies)
}

#[test]
fn the_first_tally_after_a_reset_to_a_snapshot_leaves_the_total_unknown() {
    let mut world = World::with_assessed_study();
    let snapshot = world[B].host.disk.image();
    scan(&world);
    world.restart_with(B, |host| host.disk = MemoryEngine::restore(&snapshot).auto_flush(true));
    world[B].tallies.send().unwrap();
    assert_eq!(stated_total(&world), None);
}

#[test]
fn the_total_is_unknown_while_the_nodes_old_entries_are_downloaded() {
    let world = World::with_assessed_study();
    for (backfill, total) in [(Some(1), None), (None, Some(0))] {
        world[B].registration.restore.set_backfill_before(backfill).unwrap();
        assert_eq!(stated_total(&world), total);
    }
}

#[test]
fn a_short_tail_leaves_the_total_unknown_until_its_studies_are_back() {
    let mut world = World::with_assessed_study();
    let total = |world: &World| {
        world.register(B);
        world[B].count_examinations();
        stated_total(world)
    };
    let copy = world.copy_of(B);
    copy.ship();
    copy.set_link(crate::store::CopyLink::Lagging);
    scan(&world);
    assert_eq!(total(&world), Some(0));
    world.restore_copy(B, &copy);
    assert_eq!(total(&world), None);
    world.journal(B);
    world[B].confirm_restrictions();
    assert_eq!(total(&world), None);
    scan(&world);
    world.register(B);
    assert_eq!(total(&world), Some(0));
}

#[test]
fn a_study_that_is_accepted_twice_for_one_item_saves_once() {
    let world = World::with_assessed_study();
    let (decisions, doctor, first) = (&world[B].recognition.decisions, world[B].caller(), accept(&world));
    wait(&world, 2);
    let second = prompt(&world, B);
    assert!(first.id != second.id);
    let choice = Choice { is_acceptance: true, is_reported: true, ..Choice::default() };
    ok(decisions.decide(&doctor, &second.id.to_string(), choice));
    for corrected in [first, second] {
        assert_eq!(counted(&world, B), SAVED);
        let choice = Choice { reason: Some("01".into()), note: "新发咯血".into(), ..Choice::default() };
        ok(decisions.correct(&doctor, &corrected.id.to_string(), choice));
    }
    assert_eq!(counted(&world, B), "");
}

#[test]
fn a_scanner_that_is_a_day_ahead_hides_no_repeat_at_either_hospital() {
    let ahead = |world: &World, uid: &str| Description {
        study_date: world[B].quality.standards.today().unwrap().plus(1).compact(),
        ..chest(world, uid)
    };
    let world = World::with_study();
    perform(&world, A, ahead(&world, EXAMINED));
    scan(&world);
    assert_eq!(counted(&world, B), NEVER_CHECKED);

    // On the earlier study's last valid day.
    let world = World::with_assessed_study();
    wait(&world, 22);
    perform(&world, B, ahead(&world, SCAN));
    assert_eq!(counted(&world, B), NEVER_CHECKED);
}

#[test]
fn a_row_that_changes_no_identifier_leaves_an_old_examination_alone() {
    let world = World::with_assessed_study();
    let row = |id: u32, document: &str| format!("TRIAL,{id},{document}");
    let (resident, card) = ("resident,110101199003070003", "passport,CHN/E10000001");
    world[B].load_rows(&[row(1, resident).as_str(), row(2, resident).as_str(), row(2, card).as_str()]);
    scan(&world);
    assert_eq!(counted(&world, B), NEVER_CHECKED);
    wait(&world, 366);
    // A new lookup would now find nothing.
    erase(&world);
    world[B].load_rows(&[row(1, card).as_str()]);
    world.publish(B);
    assert_eq!(counted(&world, B), NEVER_CHECKED);
}
