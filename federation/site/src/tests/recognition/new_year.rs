//! Hospital A's follow-ups get the new year's keys in order of need, with few keys left each day.

use std::cell::Cell;

use futures::future;

use super::examinations::{SCAN, chest, perform, wait};
use crate::catalogue::Description;
use crate::features::follow_ups::{self, Lack, List, Listed};
use crate::internal::pause_to_report;
use crate::patient_keys::{Need, PATIENT_KEYS};
use crate::tests::harness::{A, B, HOUR_MS, World, error_code, examined, image_of, ok, paged};

/// The part of the default backfill pool that follow-ups may use.
const FOLLOW_UP_KEYS: u64 = 7_000;
/// From the world's first day to the first days of January.
const DAYS_TO_JANUARY: u64 = 220;

fn study(months: u32) -> String {
    format!("1.8.{months}")
}

fn of_patient(months: u32, image: Description) -> Description {
    Description { patient_id: format!("P{months}"), ..image }
}

/// For each number, a patient was advised on 20 May to be examined again within so many months.
fn advised(all_months: impl IntoIterator<Item = u32>) -> World {
    let world = World::with_study();
    ok(world[A].exchange.follow_ups.configure(&world[A].caller(), true, true));
    for months in all_months {
        let image = of_patient(months, examined(&study(months), 1, "胸部CT平扫"));
        world[A].store_quiet(image.clone());
        world.report_on(A, image, &format!("右肺结节，建议{months}个月内复查。"));
    }
    rows(&world);
    world
}

fn rows(world: &World) -> Vec<Listed> {
    let follow_ups = &world[A].exchange.follow_ups;
    let doctor = world[A].caller();
    world.commit_times(2);
    ok(follow_ups.round());
    let lists = [List::Open, List::Done].into_iter();
    lists.flat_map(|list| paged(|paging| ok(follow_ups.list(&doctor, list, true, paging)))).collect()
}

/// The advising studies of the follow-ups that are not watched, by due date.
fn unchecked(world: &World) -> Vec<String> {
    let unchecked = rows(world).into_iter().filter(|row| row.lacks.contains(&Lack::Unchecked));
    unchecked.map(|row| row.follow_up.study).collect()
}

fn charge(world: &World, need: Need) -> Option<&'static str> {
    error_code(world[A].base.budget.charge(&[world[A].base.keys.this_year()], need))
}

fn leave_keys(world: &World, keys: u64) {
    for _ in keys..FOLLOW_UP_KEYS {
        assert_eq!(charge(world, Need::FollowUp), None);
    }
}

/// The first study of the new year, which brings that year's keys into use.
fn scan_at_b(world: &World, months: u32) {
    perform(world, B, of_patient(months, chest(world, SCAN)));
    world.report_on(B, of_patient(months, chest(world, SCAN)), "较前相仿。");
}

#[test]
fn follow_ups_renew_by_due_date_before_other_work_and_catch_up_also_after_a_restart() {
    let mut world = advised([11, 7, 10, 8, 9]);
    assert!(unchecked(&world).is_empty());
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 9);
    leave_keys(&world, 2);
    assert_eq!(unchecked(&world), [9, 10, 11].map(study));

    world.restart(A);
    wait(&world, 1);
    for need in [Need::Correction, Need::Survey] {
        assert_eq!(charge(&world, need), Some("keys.backfill_paused"), "{need:?}");
    }
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [10, 11].map(study));
    let caught_up = follow_ups::of_study(&world[A].base.store, &study(9)).unwrap();
    assert_eq!(caught_up[0].list(), List::Done);
    assert_eq!([Need::Live, Need::Backfill].map(|need| charge(&world, need)), [None; 2]);

    wait(&world, 1);
    assert!(unchecked(&world).is_empty());
    assert_eq!(charge(&world, Need::Survey), None);
}

#[test]
fn a_follow_up_that_waits_for_its_key_sends_no_reminder_and_is_not_overdue_for_the_referrer() {
    let world = advised([8]);
    let follow_ups = &world[A].exchange.follow_ups;
    let stored = || follow_ups::of_study(&world[A].base.store, &study(8)).unwrap().remove(0);
    let step = follow_ups::Step::Plan { due: None, item: None, phone: Some("13800000000".into()) };
    assert!(ok(follow_ups.take_step(&world[A].caller(), &study(8), &stored().id, step)));
    rows(&world);
    let due = stored().window.unwrap().due;
    let texts = || {
        let sent = Cell::new(0);
        rows(&world);
        ok(follow_ups.remind(&|_: String, _: String| {
            sent.set(sent.get() + 1);
            future::ready(true)
        }));
        sent.get()
    };
    wait(&world, DAYS_TO_JANUARY + 20);
    // Texts are sent by day.
    world.executor.advance((24 + 3 - world.now().0 / HOUR_MS % 24) * HOUR_MS);
    scan_at_b(&world, 99);
    leave_keys(&world, 0);
    assert_eq!((texts(), stored().was_watched_on(due)), (0, false));
    wait(&world, 1);
    assert_eq!((texts(), stored().was_watched_on(due)), (1, true));
}

#[test]
fn a_follow_up_renews_although_the_year_began_without_a_ledger_entry() {
    let world = advised([9]);
    wait(&world, DAYS_TO_JANUARY);
    rows(&world);
    scan_at_b(&world, 9);
    world.executor.advance(HOUR_MS);
    assert_eq!(rows(&world)[0].follow_up.list(), List::Done);
}

#[test]
fn a_follow_up_that_its_own_site_has_fulfilled_takes_no_key() {
    let world = advised([9]);
    perform(&world, A, of_patient(9, chest(&world, "1.8.90")));
    world.report_on(A, of_patient(9, chest(&world, "1.8.90")), "较前相仿。");
    assert_eq!(rows(&world)[0].follow_up.list(), List::Done);
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 99);
    assert!(unchecked(&world).is_empty());
    assert_eq!(world[A].base.budget.usage().unwrap().unwrap().backfill.used, 0);
}

#[test]
fn finding_the_next_to_renew_reads_no_more_rows_if_more_wait() {
    let [few, many] = [2, 10].map(|count| {
        let world = advised(8..8 + count);
        wait(&world, DAYS_TO_JANUARY);
        scan_at_b(&world, 99);
        leave_keys(&world, 0);
        assert_eq!(unchecked(&world).len(), count as usize);
        world.executor.advance(HOUR_MS);
        world.commit();
        let before = world[A].host.disk.reads();
        ok(world[A].exchange.follow_ups.round());
        world[A].host.disk.reads() - before
    });
    assert!(many < few + 8, "{few} rows, and then {many}");
}

#[test]
fn a_follow_up_whose_window_has_ended_renews_after_those_that_are_due_soon() {
    let world = advised([3, 8, 11]);
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 99);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [3, 11].map(study));
    wait(&world, 1);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [study(11)]);
}

#[test]
fn a_renewed_follow_up_that_needs_another_key_still_goes_by_its_due_date() {
    let world = advised([8, 11]);
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 99);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [study(11)]);

    let base = &world[A].base;
    let renewed = follow_ups::of_study(&base.store, &study(8)).unwrap().remove(0);
    PATIENT_KEYS.remove(&base.store, &(renewed.patient.clone(), base.keys.this_year())).unwrap();
    let step = follow_ups::Step::Plan { due: None, item: None, phone: Some("13800000000".into()) };
    assert!(ok(world[A].exchange.follow_ups.take_step(&world[A].caller(), &study(8), &renewed.id, step)));
    assert_eq!(unchecked(&world), [8, 11].map(study));

    wait(&world, 1);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [study(11)]);
}

#[test]
fn a_renewal_that_release_0_4_missed_is_made_after_the_upgrade() {
    let world = advised([9]);
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 9);
    let stored = follow_ups::of_study(&world[A].base.store, &study(9)).unwrap().remove(0);
    world[A].exchange.follow_ups.miss_renewal(&stored).unwrap();
    assert_eq!(rows(&world)[0].follow_up.list(), List::Done);
    assert!(unchecked(&world).is_empty());
}

#[test]
fn a_reminder_that_is_about_to_lapse_renews_before_overdue_follow_ups_and_a_distant_one_does_not() {
    let world = advised([7, 11]);
    let follow_ups = &world[A].exchange.follow_ups;
    // Its window ends in the middle of January.
    wait(&world, DAYS_TO_JANUARY - 30);
    let image = of_patient(1, chest(&world, &study(1)));
    perform(&world, A, image.clone());
    world.report_on(A, image, "右肺结节，建议4周后复查。");
    rows(&world);
    for uid in [1, 11].map(study) {
        let stored = follow_ups::of_study(&world[A].base.store, &uid).unwrap().remove(0);
        let step = follow_ups::Step::Plan { due: None, item: None, phone: Some("13800000000".into()) };
        assert!(ok(follow_ups.take_step(&world[A].caller(), &uid, &stored.id, step)));
    }
    rows(&world);

    wait(&world, 30);
    // Texts are sent by day.
    world.executor.advance((24 + 3 - world.now().0 / HOUR_MS % 24) * HOUR_MS);
    scan_at_b(&world, 99);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [7, 11].map(study));
    ok(follow_ups.remind(&|_: String, _: String| future::ready(true)));
    let reminded = follow_ups::of_study(&world[A].base.store, &study(1)).unwrap().remove(0);
    assert_eq!(reminded.reminder, follow_ups::Reminder::Sent);

    wait(&world, 1);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [study(11)]);
}

#[test]
fn a_backlog_that_yields_to_a_renewal_raises_no_warning_unless_the_renewal_stands_still() {
    let mut world = advised([8, 9]);
    let warns = |world: &World| {
        while charge(world, Need::Backfill).is_none() {}
        world.register(A);
        let registrar = &world[A].registration.registrar;
        assert!(registrar.backfill_pause().is_some());
        pause_to_report(registrar).is_some()
    };
    wait(&world, DAYS_TO_JANUARY);
    scan_at_b(&world, 99);
    leave_keys(&world, 1);
    assert_eq!(unchecked(&world), [study(9)]);
    world[A].store_quiet(image_of("1.3.1", "TRIAL", "P500"));
    assert!(!warns(&world));
    world.restart(A);
    world.commit_times(2);
    assert!(!warns(&world), "after a restart");

    // No search is made until noon of the next day.
    world.executor.advance((24 + 12 - world.now().0 / HOUR_MS % 24) * HOUR_MS);
    world.commit_times(2);
    assert!(warns(&world), "the renewal stands still");
    assert!(unchecked(&world).is_empty());
    assert!(warns(&world), "the backlog has used up the pool by itself");
}
