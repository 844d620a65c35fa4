//! Hospital A's report on its CT of 20 May advises another, which hospital B performs on 28 May.

use std::cell::Cell;
use std::sync::Arc;

use futures::future;
use tessera_clinical::internal::Risk;
use tessera_policy::{Role, VisibilityClass};

use super::erase;
use super::examinations::{
    SCAN, Step, chest, counted, erase_scan, map_to_head, move_away, opt_out, perform, scan, wait,
};
use crate::Result;
use crate::catalogue::Description;
use crate::features::follow_ups::{self, Lack, List, Listed};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::internal::follow_up_gists;
use crate::tests::harness::{A, B, EXAMINED, HOUR_MS, World, error_code, examined, ok, paged, ready};

const ADVICE: &str = "右肺结节，建议1周后复查。";
const EXEMPT: &str = "repeated_with_reason 1, repeated_exempt 1";
const DONE: &str = "Done hospital-b";

/// Also returns the report's UID.
fn advised(text: &str, is_on: bool) -> (World, String) {
    advised_in(World::with_study(), text, is_on)
}

fn advised_in(world: World, text: &str, is_on: bool) -> (World, String) {
    let image = examined(EXAMINED, 1, "胸部CT平扫");
    ok(world[A].exchange.follow_ups.configure(&world[A].caller(), is_on, true));
    world[A].store_quiet(image.clone());
    let report = world.report_on(A, image, text);
    (world, report)
}

fn rows(world: &World) -> Vec<Listed> {
    let (exchange, doctor) = (&world[A].exchange, world[A].caller());
    world.commit_times(2);
    ok(exchange.follow_ups.round());
    exchange.messages.queued().unwrap().iter().for_each(|it| _ = ok(exchange.messages.deliver(it)));
    let lists = [List::Open, List::Undated, List::Done, List::Closed].into_iter();
    lists.flat_map(|list| paged(|paging| ok(exchange.follow_ups.list(&doctor, list, true, paging)))).collect()
}

/// Each follow-up's list, and the hospital that it names.
fn shown(world: &World) -> String {
    let site = |it: &Listed| it.performed.as_ref().map(|it| format!(" {}", it.site)).unwrap_or_default();
    Vec::from_iter(rows(world).iter().map(|it| format!("{:?}{}", it.follow_up.list(), site(it)))).join(", ")
}

fn take(world: &World, step: follow_ups::Step) -> Result<bool> {
    let id = rows(world).remove(0).follow_up.id;
    ready(world[A].exchange.follow_ups.take_step(&world[A].caller(), EXAMINED, &id, step))
}

fn plan(due: &str, phone: &str) -> follow_ups::Step {
    follow_ups::Step::Plan { due: Some(due.into()), item: None, phone: Some(phone.into()) }
}

fn scan_and_report(world: &World) -> String {
    scan(world);
    world.report_on(B, chest(world, SCAN), "较前相仿。")
}

#[test]
fn a_reported_scan_elsewhere_closes_a_follow_up_and_is_no_needless_repeat() {
    let world = World::with_study();
    world.activate_protocol(3);
    world.activate_protocol(4);
    let (world, advice) = advised_in(world, ADVICE, true);
    assert!(rows(&world)[0].is_overdue);
    scan(&world);
    assert_eq!(counted(&world, B), "never_checked 1");
    assert_eq!([shown(&world), counted(&world, B)], ["Open hospital-b", EXEMPT]);
    let report = world.report_on(B, chest(&world, SCAN), "较前相仿。");
    assert_eq!(shown(&world), DONE);
    assert!(take(&world, follow_ups::Step::Acknowledge).unwrap());
    assert_eq!(shown(&world), "Closed hospital-b");
    for (at, study, report, expected) in [(B, SCAN, report, "Open hospital-b"), (A, EXAMINED, advice, "")] {
        ok(world[at].reports.withdraw(&world[at].caller(), study, &report, "wrong"));
        world.executor.advance(600_000);
        world.publish(at);
        assert_eq!(shown(&world), expected);
    }
    assert!(!follow_ups::was_advised(&world[B].base.store, SCAN).unwrap());
}

#[test]
fn a_closed_follow_up_follows_corrections_also_across_a_restart() {
    let cases: [(&str, Step, &str); 5] = [
        ("the scan is erased", erase_scan, "Open"),
        ("the scan is moved", |it| move_away(it, B, SCAN), "Open"),
        ("the scan is remapped", map_to_head, "Open"),
        ("the patient opts out", opt_out, "Done"),
        ("the advising study is erased", erase, ""),
    ];
    for (name, step, expected) in cases {
        let (mut world, _) = advised(ADVICE, true);
        scan_and_report(&world);
        assert_eq!(shown(&world), DONE);
        step(&world);
        world.restart(A);
        world.publish(B);
        assert_eq!(shown(&world), expected, "{name}");
    }
}

#[test]
fn a_list_quotes_the_new_result_only_of_the_sites_own_ordinary_study() {
    const GROWN: &str = "右肺结节较前增大。";
    type Case = (&'static str, usize, &'static str, Step, Option<(&'static str, Risk)>);
    let cases: [Case; 7] = [
        ("it has grown", A, GROWN, |_| {}, Some((GROWN, Risk::Serious))),
        ("nothing is recognised", A, "未见异常。", |_| {}, Some(("未见异常。", Risk::Unmarked))),
        ("it has no conclusion", A, "结节影。\n肺气肿。", |_| {}, None),
        ("another hospital holds it", B, GROWN, |_| {}, None),
        ("it is sensitive", A, GROWN, |world| world.conceal(SCAN, VisibilityClass::Hidden), None),
        ("the advising study is sensitive", A, GROWN, |world| world.conceal(EXAMINED, VisibilityClass::Hidden), None),
        ("it is another patient's", A, GROWN, |world| move_away(world, A, SCAN), None),
    ];
    for (name, holder, text, step, expected) in cases {
        let (world, _) = advised(ADVICE, true);
        perform(&world, holder, chest(&world, SCAN));
        world.report_on(holder, chest(&world, SCAN), text);
        assert_eq!(rows(&world)[0].follow_up.list(), List::Done, "{name}");
        step(&world);
        let row = rows(&world).remove(0);
        let gists = follow_up_gists(&world[A], &world[A].caller(), &row).unwrap();
        let result = gists.result.and_then(|gist| gist.report);
        assert_eq!(result.as_ref().map(|report| (report.quote.as_str(), report.risk)), expected, "{name}");
        let earlier = gists.earlier.and_then(|gist| gist.report).map(|report| report.quote);
        assert_eq!(earlier.as_deref(), (!row.is_sensitive).then_some(ADVICE), "{name}");
    }
}

#[test]
fn a_link_closes_a_follow_up_and_its_removal_reopens_it() {
    let ((world, _), row) = (advised(ADVICE, true), "TRIAL,2,resident,110101199003070003");
    world[A].load_rows(&["TRIAL,1,resident,110101199003070003"]);
    world.publish(A);
    let image = Description { patient_id: "2".into(), ..chest(&world, SCAN) };
    perform(&world, B, image.clone());
    world.report_on(B, image, "较前相仿。");
    assert_eq!(shown(&world), "Open");
    world[B].load_rows(&[row]);
    world.publish(B);
    assert_eq!(shown(&world), DONE);
    world[B].remove_rows(&[row]);
    world.publish(B);
    assert_eq!(shown(&world), "Open");
}

#[test]
fn only_a_scan_within_the_window_closes_a_follow_up() {
    for (text, is_on, days, expected) in [
        (ADVICE, false, 0, ""),
        (ADVICE, true, 6, DONE),
        (ADVICE, true, 7, "Open hospital-b"),
        ("建议1个月后复查。", true, 0, "Open"),
        ("建议1年内复查。", true, 240, DONE),
        ("", true, 0, "Undated"),
        ("建议观察。", true, 0, "Undated"),
        ("放疗后复查：肿块缩小。", true, 0, ""),
    ] {
        let (world, _) = advised(text, is_on);
        rows(&world);
        wait(&world, days);
        scan_and_report(&world);
        assert_eq!(shown(&world), expected, "{text}, {days}");
    }
}

#[test]
fn a_similar_scan_is_shown_for_a_doctor_to_judge_unless_the_patient_opts_out() {
    let (world, _) = advised("右肺结节，建议1周后复查低剂量CT。", true);
    let state = || (shown(&world), rows(&world)[0].lacks.contains(&Lack::OtherItem));
    scan_and_report(&world);
    assert_eq!(state(), ("Open hospital-b".to_owned(), true));
    opt_out(&world);
    world.publish(B);
    assert_eq!(state(), ("Open".to_owned(), false));
}

#[test]
fn a_planned_follow_up_survives_another_reading_of_its_sentence() {
    let (world, _) = advised("建议\n  增强CT并随访。", true);
    assert!(take(&world, plan("2026-05-30", "")).unwrap());
    let planned = rows(&world).remove(0);
    // Under its heading the sentence names an examination, and without it none.
    world[A].exchange.follow_ups.track(&planned.study, &[Some("增强CT并随访。".to_owned())]).unwrap();
    let tracked = follow_ups::of_study(&world[A].base.store, EXAMINED).unwrap();
    assert_eq!(Vec::from_iter(tracked.iter().map(|follow_up| follow_up.window)), [planned.follow_up.window]);
    assert_ne!(tracked[0].items, planned.follow_up.items);
}

#[test]
fn a_report_from_earlier_on_the_first_day_is_tracked_even_on_an_old_study() {
    let world = World::with_study();
    wait(&world, 60);
    let (world, _) = advised_in(world, "建议定期复查。", false);
    assert_eq!(shown(&world), "");
    ok(world[A].exchange.follow_ups.configure(&world[A].caller(), true, false));
    assert_eq!(shown(&world), "Undated");
}

#[test]
fn a_patient_is_reminded_once_by_day_and_not_after_the_examination() {
    let ((world, _), sent) = (advised("建议定期复查。", true), Cell::new(0));
    for (due, phone) in [("2026-05-20", ""), ("soon", ""), ("2026-05-30", "0000-111")] {
        assert_eq!(error_code(take(&world, plan(due, phone))), Some("order.invalid"));
    }
    let texts_after = |hours: u64, is_accepted: bool| {
        world.executor.advance(hours * HOUR_MS);
        rows(&world);
        ok(world[A].exchange.follow_ups.remind(&|_: String, _: String| {
            sent.set(sent.get() + 1);
            future::ready(is_accepted)
        }));
        sent.replace(0)
    };
    assert!(take(&world, plan("2026-05-30", "+86 138 0000 0000")).unwrap());
    let rounds = [(0, true), (14, false), (1, true), (24, true), (24, true)];
    assert_eq!(rounds.map(|(hours, is_accepted)| texts_after(hours, is_accepted)), [0, 1, 0, 1, 0]);
    assert!(take(&world, plan("2026-05-31", "13800000000")).unwrap());
    scan(&world);
    assert_eq!(texts_after(0, true), 0);
}

/// The HIS orders a chest CT with the accession number A7.
fn order_by(world: &World, patient_id: &str, clinician: &str) {
    world.add_physician(A, clinician);
    let details = OrderDetails {
        patient: PatientRecord { issuer: "TRIAL".into(), patient_id: patient_id.into(), ..PatientRecord::default() },
        placer_number: format!("P-{patient_id}"),
        accession: "A7".into(),
        procedure_text: "胸部CT平扫".into(),
        clinician: clinician.into(),
        ..OrderDetails::default()
    };
    let request = OrderRequest {
        change: OrderChange::New,
        details,
        study_uid: String::new(),
        sent: String::new(),
        prefetch_max: 0,
    };
    ok(world[A].orders.apply(&world[A].signed_in("HIS", Role::Service), &[request]));
}

#[test]
fn a_moved_follow_up_has_its_present_patients_doctor_also_after_the_orders_have_expired() {
    let world = World::with_study();
    let node = &world[A];
    ok(node.exchange.follow_ups.configure(&node.caller(), true, false));
    order_by(&world, "1", "wang");
    order_by(&world, "Z", "zhao");
    let image = Description { accession: "A7".into(), ..chest(&world, EXAMINED) };
    perform(&world, A, image.clone());
    let report = world.report_on(A, image, "右肺结节，建议3个月后复查。");
    let doctors = || {
        rows(&world);
        let tracked = follow_ups::of_study(&node.base.store, EXAMINED).unwrap();
        Vec::from_iter(tracked.into_iter().map(|follow_up| follow_up.doctor))
    };
    assert_eq!(doctors(), ["wang"]);
    for (patient_id, expected) in [("Z", "zhao"), ("1", "wang")] {
        let action = IdentityAction::Move {
            study: EXAMINED.into(),
            patient_id: patient_id.into(),
            issuer: None,
            attributes: Attributes::default(),
        };
        let decision = IdentityDecision { action, reason: "wrong patient".into() };
        ok(node.identity.review.decide_keeping(&node.caller(), decision, Some(vec![report.clone()]), Arc::new(drop)));
        world.executor.advance(600_000);
        world.publish(A);
        assert_eq!(doctors(), [expected]);
        wait(&world, 8);
    }
}
