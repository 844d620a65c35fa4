//! Examinations that hospital B performs after a prompt, and corrections of its decisions.

use std::sync::Arc;

use futures::FutureExt;
use tessera_policy::Role;

use super::*;
use crate::catalogue::Description;
use crate::features::accounts::NewAccount;
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest, Step};
use crate::features::recognition::PROMPT_OUTCOMES;
use crate::retry::Round;
use crate::store::Prefix;

const SCAN: &str = "1.2.90";
const CHEST: &str = "胸部CT平扫";
const SAVED: &str = "200 yuan";
const UNDONE: &str = "0 yuan after-acceptance";

fn settle(world: &World) {
    world.executor.advance(600_000);
    world.publish(B);
    assert_eq!(world[B].follow_repeats(), Round::Done);
}

/// A study arrives now that is dated `days_ago`.
fn scan(world: &World, uid: &str, description: &str, days_ago: i32) {
    let study_date = world[B].quality.standards.today().unwrap().plus(-days_ago).compact();
    let image = Description { study_date, ..examined(uid, 1, description) };
    world[B].store_at(world[B].site_id().as_str(), image, world.now().0);
    settle(world);
}

fn wait(world: &World, days: u64) {
    world.executor.advance(days * DAY_MS);
    world.commit_times(2);
}

fn accepted() -> (World, Prompt) {
    let world = World::with_assessed_study();
    let raised = prompt(&world, B);
    world[B].recognition.book.note_department(&raised.id, "内科").unwrap();
    fetch(&world, B, &raised);
    decide(&world, B, &raised, None).map(drop).unwrap();
    (world, raised)
}

fn correct(world: &World, prompt: &Prompt, reason: Option<&str>) -> Result<Prompt> {
    let choice = Choice { is_acceptance: reason.is_none(), reason: reason.map(Into::into), ..Choice::default() };
    ready(world[B].recognition.decisions.correct(&world[B].caller(), &prompt.id.to_string(), choice))
}

/// The saving, and the reason of each repeat.
fn summary(all: Vec<PromptCounts>) -> String {
    assert!(all.iter().all(|it| it.accepted + it.repeated <= it.prompted), "{all:?}");
    let reasons = all.iter().flat_map(|it| &it.reasons).map(|(code, count)| format!(" {code}").repeat(*count as usize));
    let mut reasons = Vec::from_iter(reasons);
    reasons.sort();
    format!("{} yuan{}", all.iter().map(|it| it.cost_avoided_fen).sum::<u64>() / 100, reasons.concat())
}

fn figures(world: &World) -> String {
    let total = summary(world.indicators(B).prompts.into_values().collect());
    assert_eq!(
        total,
        summary(world[B].quality.counts.by_clinician(&world[B].caller()).unwrap().into_values().collect())
    );
    total
}

#[test]
fn only_the_ordered_examination_ends_a_saving() {
    for (name, description, later, days_ago, expected) in [
        ("on the same day", CHEST, 0, 0, UNDONE),
        ("a week later", CHEST, 7, 0, UNDONE),
        ("on the same day, and received late", CHEST, 40, 40, UNDONE),
        ("under another name", "CHEST W/O", 0, 0, UNDONE),
        ("a follow-up", CHEST, 8, 0, SAVED),
        ("the backlog", CHEST, 0, 1, SAVED),
        ("another region", "头颅CT平扫", 0, 0, SAVED),
        ("an unknown examination", "体检套餐三", 0, 0, SAVED),
    ] {
        let (world, _) = accepted();
        wait(&world, later);
        scan(&world, SCAN, description, days_ago);
        assert_eq!((figures(&world).as_str(), counts(&world, REGULATOR)), (expected, vec![(1, 1, 1, 0)]), "{name}");
    }
}

#[test]
fn a_slow_scanner_ends_a_saving_and_a_backlog_does_not() {
    for (hours_between_arrivals, expected) in [(2, UNDONE), (0, SAVED)] {
        let (world, _) = accepted();
        let (node, yesterday) = (&world[B], world[B].quality.standards.today().unwrap().plus(-1).compact());
        let image = |uid, time: &str| Description {
            study_date: yesterday.clone(),
            study_time: time.into(),
            ..examined(uid, 1, CHEST)
        };
        let other = Description { patient_id: "7".into(), ..image("1.2.91", "2000") };
        node.store_at(node.site_id().as_str(), other, world.now().0);
        world.executor.advance(hours_between_arrivals * 3_600_000);
        node.store_at(node.site_id().as_str(), image(SCAN, "2200"), world.now().0);
        settle(&world);
        assert_eq!(figures(&world), expected);
    }
}

#[test]
fn the_saving_returns_when_every_study_is_withdrawn_or_moved() {
    let (mut world, raised) = accepted();
    // As release 0.3 left it.
    PROMPT_OUTCOMES.remove(&world[B].base.store, &raised.id).unwrap();
    world[B].base.store.remove(Prefix::PromptAttributions, raised.id.as_bytes()).unwrap();
    [SCAN, "1.2.91"].iter().for_each(|uid| scan(&world, uid, CHEST, 0));
    ok(world[B]
        .registration
        .erasure
        .erase(&world[B].caller(), EraseStudy { study: SCAN.into(), reason: "a test".into() }));
    world.restart(B);
    settle(&world);
    assert_eq!(figures(&world), UNDONE);
    let (study, patient_id, attributes) = ("1.2.91".into(), "Z".into(), Attributes::default());
    let action = IdentityAction::Move { study, patient_id, issuer: None, attributes };
    let decision = IdentityDecision { action, reason: "wrong patient".into() };
    ok(world[B].identity.review.decide(&world[B].caller(), decision, Arc::new(drop)));
    settle(&world);
    assert_eq!(figures(&world), SAVED);
}

#[test]
fn a_new_order_with_a_reason_leaves_the_earlier_acceptance() {
    let (world, _) = accepted();
    wait(&world, 2);
    let again = prompt(&world, B);
    scan(&world, SCAN, CHEST, 0);
    assert!(figures(&world).starts_with("0 yuan"));
    decide(&world, B, &again, Some("01")).map(drop).unwrap();
    settle(&world);
    assert_eq!(figures(&world), "200 yuan 01");
}

#[test]
fn one_examination_after_two_prompts_counts_once() {
    // The first prompt's decision, and the figures after one study and after a second.
    for (decision, expected) in [
        (None, ["0 yuan none", "0 yuan none none"]),
        (Some(None), [UNDONE, "0 yuan after-acceptance none"]),
        (Some(Some("01")), ["0 yuan 01", "0 yuan 01 none"]),
    ] {
        let world = World::with_assessed_study();
        let (node, first) = (&world[B], prompt(&world, B));
        fetch(&world, B, &first);
        decision.into_iter().for_each(|reason| decide(&world, B, &first, reason).map(drop).unwrap());
        wait(&world, 2);
        let second = prompt(&world, B);
        scan(&world, SCAN, CHEST, 0);
        assert_eq!(figures(&world), expected[0]);
        assert!([first, second].iter().all(|it| node.recognition.book.performed_on(&it.id).unwrap().is_some()));
        scan(&world, "1.2.91", CHEST, 1);
        assert_eq!(figures(&world), expected[1]);
        ok(node
            .registration
            .erasure
            .erase(&node.caller(), EraseStudy { study: "1.2.91".into(), reason: "a test".into() }));
        settle(&world);
        assert_eq!(figures(&world), expected[0]);
    }
}

#[test]
fn a_late_reason_for_either_of_two_prompts_replaces_the_repeat_without_one() {
    for answered in [0, 1] {
        let world = World::with_assessed_study();
        let first = prompt(&world, B);
        wait(&world, 2);
        let prompts = [first, prompt(&world, B)];
        scan(&world, SCAN, CHEST, 0);
        assert_eq!(world[B].recognition.checks.recent_prompts(&world[B].caller(), &patient(1)).unwrap().len(), 1);
        decide(&world, B, &prompts[answered], Some("01")).map(drop).unwrap();
        settle(&world);
        assert_eq!(figures(&world), "0 yuan 01");
    }
}

#[test]
fn a_performed_order_leaves_the_waiting_list_and_takes_a_late_reason() {
    for (uid, description) in [(SCAN, "体检套餐三"), ("1.2.91", CHEST)] {
        let world = World::with_assessed_study();
        let (node, password) = (&world[B], "长城 correct horse".to_owned().into());
        let (name, roles) = ("doctor".into(), [Role::Physician].into());
        let account = NewAccount { name, display_name: String::new(), site: None, roles, title: None, password };
        let doctor = ok(node.users.accounts.add(&node.caller(), account)).principal.caller();
        let details = OrderDetails {
            patient: PatientRecord { issuer: "TRIAL".into(), patient_id: "1".into(), ..Default::default() },
            placer_number: "P1".into(),
            clinician: doctor.user.clone(),
            procedure_text: CHEST.into(),
            ..Default::default()
        };
        let (study_uid, sent) = (SCAN.to_owned(), String::new());
        let request = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
        node.wakes(&doctor, "patients", || ok(node.orders.apply(&node.caller(), &[request])));
        assert!(node.feeds.follow_up.clone().run(Step::Check, node.transfer_queue.clone()).now_or_never().is_none());
        let raised = ok(node.feeds.follow_up.pending_prompts(&doctor)).remove(0);
        fetch(&world, B, &raised);
        node.wakes(&doctor, "prompts", || scan(&world, uid, description, 0));
        assert!(ok(node.feeds.follow_up.pending_prompts(&doctor)).is_empty(), "{description}");
        assert_eq!(figures(&world), "0 yuan none");
        assert_eq!(error_code(decide(&world, B, &raised, None)), Some("recognition.outdated"));
        wait(&world, 5);
        assert_eq!(node.recognition.checks.recent_prompts(&doctor, &patient(1)).unwrap().len(), 1);
        // The order has expired by now.
        wait(&world, 20);
        decide(&world, B, &raised, Some("04")).map(drop).unwrap();
        settle(&world);
        assert_eq!((figures(&world).as_str(), counts(&world, REGULATOR)), ("0 yuan 04", vec![(1, 0, 0, 1)]));
        assert!(node.recognition.book.performed_on(&raised.id).unwrap().is_some());
    }
}

#[test]
fn a_correction_keeps_the_original_and_reaches_other_hospitals_without_counting_twice() {
    let (mut world, raised) = accepted();
    for (reason, expected) in [(Some("99"), "0 yuan 99"), (None, SAVED), (Some("01"), "0 yuan 01")] {
        (0..2).for_each(|_| correct(&world, &raised, reason).map(drop).unwrap());
        world.restart(B);
        world.commit_times(3);
        assert_eq!((figures(&world).as_str(), counts(&world, REGULATOR)), (expected, vec![(1, 1, 1, 0)]));
        for at in [B, C] {
            let seen = world[at].history_of(&patient(1), "li.wei").decisions;
            assert_eq!(Vec::from_iter(seen.iter().map(|it| (it.reason.as_deref(), it.is_certified))), [(reason, true)]);
        }
    }
    let (services, caller) = (&world[B].recognition, world[B].caller());
    let all = services.book.all_decisions(&raised.id).unwrap();
    assert_eq!(Vec::from_iter(all.iter().map(|it| it.reason.as_deref())), [None, Some("99"), None, Some("01")]);
    assert_eq!(ok(services.decisions.evidence(&caller, &raised.id.to_string())).len(), 1);
    erase(&world);
    ok(services.alerts.round());
    assert!(ok(services.alerts.open(&caller)).is_empty());
    assert_eq!(error_code(correct(&world, &raised, None)), Some("recognition.outdated"));
    let refusals = ["02", "03", "04", "05", "07", "08"].map(|it| error_code(correct(&world, &raised, Some(it))));
    assert_eq!(refusals[4..], [None, Some("recognition.already_decided")]);
}

#[test]
fn evidence_is_deleted_after_the_period_whether_a_decision_or_its_correction_kept_it() {
    let later = |world: &World, years: u64| {
        world.executor.advance(years * 366 * crate::DAY_MS);
        world.commit_times(2);
    };
    for first_reason in [None, Some("01")] {
        let world = World::with_assessed_study();
        let raised = prompt(&world, B);
        fetch(&world, B, &raised);
        decide(&world, B, &raised, first_reason).map(drop).unwrap();
        correct(&world, &raised, None).unwrap();
        world[B].add_approvers();
        later(&world, 14);
        assert_eq!(world[B].preview(15).items, 0, "{first_reason:?}");
        later(&world, 2);
        assert_eq!(world[B].carry_out(&world[B].preview(15)), (1, 0), "{first_reason:?}");
    }
}
