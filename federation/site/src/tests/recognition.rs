//! Order checks at hospital B, the decisions on them, and alerts.

mod assumptions;
mod examinations;
mod follow_ups;
mod new_year;
mod outcomes;
mod proper_care;

use futures::FutureExt;
use tessera_clinical::Grade;
use tessera_clinical::recognition::Obstacle;
use tessera_federation::DisclosureId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::Manifest;
use tessera_policy::{Purpose, VisibilityClass};

use super::harness::{A, B, C, CLINIC, EXAMINED, REGULATOR, World, error_code, examined, ok, patient, ready};
use super::previews::{after_waiting, paused, prefetch};
use crate::catalogue::{self, evidence};
use crate::features::disclosure::{Allowed, FetchScope};
use crate::features::indicators::PromptCounts;
use crate::features::policy::PolicyDocument;
use crate::features::recognition::{AlertKind, CheckGap, CheckState, Choice, OrderCheck, Prompt};
use crate::features::registration::EraseStudy;
use crate::patient_keys::Caching;
use crate::{Caller, DAY_MS, Result};

fn check(world: &World, at: usize, order: &str) -> OrderCheck {
    ok(world[at].recognition.checks.check(&world[at].caller(), &patient(1).reveal_command_form(), order))
}

fn prompt(world: &World, at: usize) -> Prompt {
    check(world, at, "CT-CHEST").prompt.expect("a prompt")
}

/// Leaves a copy of the prompt's first study, as a fetch would.
pub(super) fn fetch(world: &World, at: usize, prompt: &Prompt) {
    let (node, study, now_ms) = (&world[at], &prompt.candidates[0], world.now().0);
    let stored = world[A].registration.registrations.manifest(study.record, study.revision).unwrap().unwrap();
    node.base
        .catalogue
        .begin_copy(&study.copy(), &Manifest::from_bytes(&stored.manifest).unwrap(), now_ms, now_ms + DAY_MS)
        .unwrap();
    for object in catalogue::objects_of(world[A].base.catalogue.view(), EXAMINED, None).unwrap() {
        node.base.catalogue.add_to_copy(&study.copy(), &object).unwrap();
    }
    let scope = FetchScope {
        requester: node.site_id(),
        holder: &study.site,
        study: &study.uid,
        purpose: Purpose::Treatment,
        at: world.now(),
    };
    let (person, seen) = (node.person(&patient(1)), node.replica().certified_size().0);
    let allowed = Allowed { disclosure: DisclosureId::from_bytes([1; 16]), is_complete: true };
    ok(node.disclosure.copies.authorise(Default::default(), &study.copy(), &person, &scope, allowed, seen));
}

fn decide(world: &World, at: usize, prompt: &Prompt, reason: Option<&str>) -> Result<Prompt> {
    let choice = Choice { is_acceptance: reason.is_none(), reason: reason.map(Into::into), ..Choice::default() };
    ready(world[at].recognition.decisions.decide(&world[at].caller(), &prompt.id.to_string(), choice))
}

fn counts(world: &World, at: usize) -> Vec<(u64, u64, u64, u64)> {
    let figures = world.indicators(at).prompts.into_values();
    figures
        .map(|PromptCounts { prompted, viewed, accepted, repeated, .. }| (prompted, viewed, accepted, repeated))
        .collect()
}

#[test]
fn each_situation_has_its_state_and_candidates() {
    use CheckState::{None, Recognisable, Unknown};
    type Case = (&'static str, fn(&World), CheckState, Option<&'static str>);
    let cases: [Case; 9] = [
        ("an open study", |_| {}, Recognisable, Some("")),
        ("on its last valid day", |world| world.executor.advance(22 * DAY_MS), Recognisable, Some("")),
        ("a day later", |world| world.executor.advance(23 * DAY_MS), None, Some("expired")),
        ("graded 丁", |world| world.grade(EXAMINED, Grade::D), None, Some("grade-too-low")),
        (
            "the accreditation has lapsed",
            |world| world.enact(PolicyDocument::Accreditation, "site,items,until\nhospital-a,CT,2026-05-27"),
            None,
            Some("accreditation-lapsed"),
        ),
        ("hidden", |world| world.conceal(EXAMINED, VisibilityClass::Hidden), None, Option::None),
        ("existence-only", |world| world.conceal(EXAMINED, VisibilityClass::ExistenceOnly), Unknown, Option::None),
        ("withdrawn", erase, None, Option::None),
        (
            "revised, and not assessed yet",
            |world| {
                world[A].store_quiet(examined(EXAMINED, 2, "胸部CT平扫"));
                world.register(A);
            },
            Unknown,
            Some("not-assessed"),
        ),
    ];
    for (name, change, state, reasons) in cases {
        let world = World::with_assessed_study();
        change(&world);
        world.commit_times(2);
        let check = check(&world, B, "CT胸部(平扫)");
        let found = check.candidates.iter().find(|it| it.study.uid.as_str() == EXAMINED);
        let found = found.map(|it| Vec::from_iter(it.obstacles.iter().map(|it| it.name())).join(" "));
        assert_eq!((check.state(), found.as_deref()), (state, reasons), "{name}: {:?}", check.gaps);
        assert_eq!(check.prompt.is_some(), state == Recognisable, "{name}");
    }
}

#[test]
fn an_opt_out_ends_the_prompts_of_the_hospitals_that_it_names_and_leaves_the_history() {
    let world = World::with_assessed_study();
    let id = patient(1).reveal_command_form();
    let earlier = prompt(&world, B);
    let consents = &world[A].consent.consents;
    let desk = world[A].caller();
    let opted_out = world.while_committing(consents.opt_out(&desk, &id, Some(world[B].site_id()))).unwrap();
    assert!(world[B].recognition.decisions.offered(&earlier).unwrap().is_empty());

    let refused = check(&world, B, "CT-CHEST");
    assert!(refused.prompt.is_none());
    assert_eq!((refused.state(), &refused.candidates[0].obstacles[..]), (CheckState::None, &[Obstacle::NotShared][..]));
    assert!(check(&world, C, "CT-CHEST").prompt.is_some());
    let history = ok(world[B].history.of(&world[B].caller(), &id));
    let is_described = |uid: &str| {
        let mut assessed = history.studies.iter().filter(|entry| entry.assessed.is_some());
        assessed.any(|entry| entry.study.as_ref().is_some_and(|study| study.study_uid.as_str() == uid))
    };
    assert!(is_described(EXAMINED));

    world.revoke(A, opted_out.denial.consent, None).unwrap();
    assert!(check(&world, B, "CT-CHEST").prompt.is_some());
}

#[test]
fn a_restart_neither_ends_an_offer_nor_hides_an_opt_out() {
    for is_refused in [false, true] {
        let mut world = World::with_assessed_study();
        let earlier = prompt(&world, B);
        world.restart(B);
        if is_refused {
            let id = patient(1).reveal_command_form();
            world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &id, None)).unwrap();
        }
        let decisions = &world[B].recognition.decisions;
        assert!(decisions.offered(&earlier).unwrap().is_empty(), "without the keys, a refusal is unknown");
        assert_eq!(ok(crate::internal::still_offered(decisions, &earlier)).is_empty(), is_refused);
    }
}

#[test]
fn last_years_keys_do_not_show_that_the_patient_still_agrees() {
    for is_refused in [false, true] {
        let world = World::with_assessed_study();
        let earlier = prompt(&world, B);
        ok(world[B].base.keys.for_reading(&patient(1), Caching::Store));
        world.executor.advance(230 * DAY_MS);
        world.commit_times(2);
        if is_refused {
            let id = patient(1).reveal_command_form();
            world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &id, None)).unwrap();
        }
        let decisions = &world[B].recognition.decisions;
        assert!(decisions.offered(&earlier).unwrap().is_empty(), "a refusal may lie under this year's key");
        assert_eq!(ok(crate::internal::still_offered(decisions, &earlier)).is_empty(), is_refused);
    }
}

#[test]
fn an_opt_out_that_waits_for_the_core_already_prevents_a_prompt() {
    let world = World::with_assessed_study();
    let id = patient(1).reveal_command_form();
    let desk = world[B].caller();
    assert!(world[B].consent.consents.opt_out(&desk, &id, None).now_or_never().is_none());
    let refused = check(&world, B, "CT-CHEST");
    assert!(refused.prompt.is_none());
    assert_eq!(refused.candidates[0].obstacles, [Obstacle::NotShared]);
}

fn erase(world: &World) {
    let request = EraseStudy { study: EXAMINED.into(), reason: "another patient's".into() };
    ok(world[A].registration.erasure.erase(&world[A].caller(), request));
    world.commit();
}

#[test]
fn each_part_of_an_order_is_checked() {
    use CheckState::{Recognisable, UnknownItem};
    let world = World::with_assessed_study();
    world[A].store_quiet(examined("1.2.77", 1, "头颅CT平扫"));
    world.publish(A);
    for (order, expected) in [
        ("CT胸部(平扫)", vec![(Some("CT-CHEST"), Recognisable)]),
        ("头颅+胸部CT平扫", vec![(Some("CT-HEAD"), Recognisable), (Some("CT-CHEST"), Recognisable)]),
        ("胸部CT平扫+膝关节MR平扫", vec![(Some("CT-CHEST"), Recognisable), (None, UnknownItem)]),
    ] {
        let parts =
            ok(world[B].recognition.checks.check_parts(&world[B].caller(), &patient(1).reveal_command_form(), order));
        let found = parts.iter().map(|it| (it.check.prompt.as_ref().map(|it| it.item.code.as_str()), it.check.state()));
        assert_eq!(Vec::from_iter(found), expected, "{order}");
    }
    assert_eq!(counts(&world, B), [(2, 0, 0, 0)]);
}

#[test]
fn a_reference_outlasts_the_access_that_quoting_the_report_needs() {
    let endings: [fn(&World); 2] = [erase, |world| world.conceal(EXAMINED, VisibilityClass::Hidden)];
    for end in endings {
        let mut world = World::with_assessed_study();
        let raised = prompt(&world, CLINIC);
        fetch(&world, CLINIC, &raised);
        let (decided, doctor) = (decide(&world, CLINIC, &raised, None).unwrap(), world[CLINIC].caller());
        let quotable = |caller: &Caller| world[CLINIC].recognition.decisions.quotable(caller, &decided).unwrap().len();
        assert_eq!([quotable(&doctor), quotable(&Caller { user: "other".into(), ..doctor.clone() })], [1, 0]);
        end(&world);
        assert_eq!(quotable(&doctor), 0);
        world.restart(CLINIC);
        let services = &world[CLINIC].recognition;
        let reference = services.book.citation(&raised.id).unwrap().unwrap().reference();
        for (typed, expected) in [(reference.as_str(), Some(raised.id)), (&reference[..9], None), ("互认编号", None)]
        {
            assert_eq!(services.decisions.find(&doctor, typed).ok().map(|it| it.id), expected, "{typed}");
        }
    }
}

#[test]
fn a_prompt_counts_once_for_the_doctor_who_decides_it() {
    let world = World::with_assessed_study();
    let (node, caller) = (&world[B], world[B].caller());
    let shares = || {
        let all = node.quality.counts.by_clinician(&caller).unwrap();
        Vec::from_iter(all.into_iter().map(|(who, it)| (who.user, who.department, it.prompted, it.repeated)))
    };
    node.recognition.book.note_department(&prompt(&world, B).id, "内科").unwrap();
    let id = prompt(&world, B).id.to_string();
    assert_eq!(shares(), [(caller.user.to_lowercase(), "内科".to_owned(), 1, 0)]);
    for _ in 0..2 {
        let choice = Choice { reason: Some("01".into()), ..Choice::default() };
        ok(node.recognition.decisions.decide(&Caller { user: "Zhao".into(), ..caller.clone() }, &id, choice));
        assert_eq!(shares(), [("zhao".to_owned(), String::new(), 1, 1)]);
    }
}

#[test]
fn the_holders_own_order_and_an_unknown_item_raise_no_prompt() {
    let world = World::with_assessed_study();
    let (own, unknown) = (check(&world, A, "CT-CHEST"), check(&world, B, "X-1207"));
    assert_eq!((own.state(), unknown.state()), (CheckState::None, CheckState::UnknownItem));
    let listed = world[B].quality.review.review_list(&world[B].caller()).unwrap().unmapped;
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it.text.as_str())), ["X-1207"]);
    assert!(counts(&world, A).is_empty() && counts(&world, B).is_empty());
}

#[test]
fn a_decision_is_made_without_the_core_survives_a_crash_and_counts_once() {
    let mut world = World::with_assessed_study();
    let raised = prompt(&world, CLINIC);
    assert_eq!(prompt(&world, CLINIC).id, raised.id);
    assert_eq!(error_code(decide(&world, CLINIC, &raised, None)), Some("recognition.not_viewed"));
    fetch(&world, CLINIC, &raised);

    world.network.set_down(true);
    assert_eq!(check(&world, CLINIC, "CT-CHEST").state(), CheckState::Recognisable, "the keys are in memory");
    *crate::lock(&world[CLINIC].base.keys.recent) = Default::default();
    let cut_off = check(&world, CLINIC, "CT-CHEST");
    assert_eq!((cut_off.state(), cut_off.prompt.map(|it| it.id)), (CheckState::Unknown, Some(raised.id)));
    assert_eq!(decide(&world, CLINIC, &raised, None).unwrap().decision.unwrap().evidence, Some(1));
    world.commit();
    world.restart(CLINIC);
    assert_eq!(error_code(decide(&world, CLINIC, &raised, None)), None);
    assert_eq!(error_code(decide(&world, CLINIC, &raised, Some("01"))), Some("recognition.already_decided"));
    assert_eq!((counts(&world, CLINIC), counts(&world, REGULATOR)), (vec![(1, 1, 1, 0)], vec![]));

    world.network.set_down(false);
    world.executor.advance(60_000);
    world.commit_times(3);
    assert_eq!(counts(&world, REGULATOR), [(1, 1, 1, 0)]);
    world.restart(REGULATOR);
    assert_eq!(world.indicators(REGULATOR).prompts, world.indicators(CLINIC).prompts);
    for (at, is_own) in [(CLINIC, true), (C, false)] {
        let decisions = world[at].history_of(&patient(1), "li.wei").decisions;
        let seen = Vec::from_iter(decisions.iter().map(|it| (it.id, it.is_certified, it.prompt.is_some())));
        assert_eq!(seen, [(raised.id, true, is_own)]);
    }
    assert_eq!(evidence::hashes(world[CLINIC].base.catalogue.view(), EXAMINED).unwrap().len(), 1);
}

#[test]
fn a_check_calls_the_replica_stale_after_an_outage_but_not_after_an_election() {
    let world = World::with_assessed_study();
    let is_stale = || check(&world, B, "CT-CHEST").gaps.iter().any(|it| matches!(it, CheckGap::Stale));
    world.executor.advance(60_000);
    assert!(!is_stale());
    world.executor.advance(61_000);
    assert!(is_stale());
}

#[test]
fn an_incomplete_study_is_not_accepted_but_a_reported_acceptance_is_recorded_at_once() {
    let world = World::with_assessed_study();
    world.grant(A, &patient(1));
    let (id, caller) = (prompt(&world, B).id.to_string(), world[B].caller());
    let accept = |is_reported| {
        let choice = Choice { is_acceptance: true, is_reported, ..Choice::default() };
        world[B].recognition.decisions.decide(&caller, &id, choice)
    };
    let (fetch, ending) = paused(&world, prefetch(&world, EXAMINED));
    assert_eq!(error_code(after_waiting(&world, accept(false))), Some("disclosure.copy_incomplete"));
    drop(ending);
    assert!(ready(fetch).is_err());
    assert_eq!(error_code(ready(accept(false))), Some("disclosure.copy_incomplete"), "after an interruption");
    let _resumed = paused(&world, prefetch(&world, EXAMINED));
    assert_eq!(ok(accept(true)).decision.unwrap().evidence, None);
}

#[test]
fn a_reported_acceptance_is_recorded_without_evidence_if_the_study_stays_locked() {
    let world = World::with_assessed_study();
    let (node, raised) = (&world[B], prompt(&world, B));
    fetch(&world, B, &raised);
    let _transfer = ready(node.base.catalogue.lock_study(EXAMINED));
    let choice = Choice { is_acceptance: true, is_reported: true, ..Choice::default() };
    let decided =
        after_waiting(&world, node.recognition.decisions.decide(&node.caller(), &raised.id.to_string(), choice));
    assert_eq!(decided.unwrap().decision.unwrap().evidence, None);
}

#[test]
fn a_repeat_needs_a_listed_reason_and_leaves_no_trace_of_an_erased_study_elsewhere() {
    let world = World::with_assessed_study();
    let raised = prompt(&world, B);
    for (reason, expected) in [
        ("", Some("recognition.invalid_reason")),
        ("77", Some("recognition.invalid_reason")),
        ("06", Some("recognition.invalid_note")),
        ("98", None),
    ] {
        assert_eq!(error_code(decide(&world, B, &raised, Some(reason))), expected, "{reason}");
    }
    world.commit();
    let figures = world.indicators(REGULATOR).prompts.into_values().next().unwrap();
    assert_eq!((figures.repeated, figures.exempt, figures.reasons["98"], figures.cost_avoided_fen), (1, 1, 1, 0));
    let decisions = || [B, C].map(|at| world[at].history_of(&patient(1), "li.wei").decisions.len());
    assert_eq!(decisions(), [1, 1]);
    erase(&world);
    assert_eq!(decisions(), [1, 0]);
}

#[test]
fn a_study_that_changed_after_the_prompt_cannot_be_accepted() {
    let world = World::with_assessed_study();
    let raised = prompt(&world, B);
    fetch(&world, B, &raised);
    world.grade(EXAMINED, Grade::D);
    assert_eq!(error_code(decide(&world, B, &raised, None)), Some("recognition.outdated"));
}

#[test]
fn the_accepting_site_is_alerted_to_each_change_also_of_a_later_revision() {
    let mut world = World::with_assessed_study();
    let raised = prompt(&world, B);
    fetch(&world, B, &raised);
    decide(&world, B, &raised, None).map(drop).unwrap();
    let alerts = |world: &World| {
        let (service, caller) = (&world[B].recognition.alerts, world[B].caller());
        (0..2).for_each(|_| _ = ok(service.round()));
        let open =
            ok(service.open(&caller)).into_iter().flat_map(|it| it.alerts).filter(|it| it.acknowledged_by.is_none());
        let kinds = Vec::from_iter(open.map(|it| it.kind));
        ok(service.acknowledge(&caller, &raised.id.to_string()));
        kinds
    };
    world.grade(EXAMINED, Grade::B);
    assert_eq!(alerts(&world), []);
    world[A].store_quiet(examined(EXAMINED, 2, "胸部CT平扫"));
    world.publish(A);
    assert_eq!(alerts(&world), [AlertKind::Revised]);
    world.grade(EXAMINED, Grade::D);
    assert_eq!((alerts(&world), alerts(&world)), (vec![AlertKind::Reassessed], vec![]));
    erase(&world);
    world.restart(B);
    assert_eq!(alerts(&world), [AlertKind::Withdrawn]);
}

#[test]
fn a_later_report_leaves_the_order_decided_and_a_hidden_study_leaves_its_prompt() {
    let world = World::with_assessed_study();
    let raised = prompt(&world, B);
    fetch(&world, B, &raised);
    decide(&world, B, &raised, None).map(drop).unwrap();
    world[A].store_quiet(examined(EXAMINED, 2, "胸部CT平扫"));
    world.publish(A);
    ok(world[B].recognition.alerts.round());
    let again = prompt(&world, B);
    assert_eq!((again.id, again.alerts.len(), counts(&world, B)), (raised.id, 1, vec![(1, 1, 1, 0)]));

    let open = prompt(&world, C);
    assert_eq!(world[C].recognition.changes.unchanged(&open).unwrap().len(), 1);
    world.conceal(EXAMINED, VisibilityClass::Hidden);
    assert_eq!(world[C].recognition.changes.unchanged(&open).unwrap().len(), 0);
}

#[test]
fn removing_a_wrong_link_stops_an_acceptance_and_alerts_to_an_earlier_one() {
    const NUMBER: &str = "11010519491231002X";
    for is_accepted_before in [true, false] {
        let world = World::with_study();
        world[A].load_rows(&[&format!("TRIAL,1,resident,{NUMBER}")]);
        world[A].store_quiet(examined(EXAMINED, 1, "胸部CT平扫"));
        (0..2).for_each(|_| world.publish(A));
        let check =
            || ok(world[B].recognition.checks.check(&world[B].caller(), "hospital:HOSPITAL-B/WRONG1", "CT-CHEST"));
        assert!(matches!(check().gaps[..], [CheckGap::Unlinked]));
        let row = format!("HOSPITAL-B,WRONG1,resident,{NUMBER}");
        world[B].load_rows(&[&row]);
        world.commit_times(2);
        let raised = check().prompt.expect("a prompt");
        fetch(&world, B, &raised);
        if is_accepted_before {
            decide(&world, B, &raised, None).map(drop).unwrap();
            ok(world[B].recognition.alerts.round());
        }
        world[B].remove_rows(&[&row]);
        if !is_accepted_before {
            assert_eq!(error_code(decide(&world, B, &raised, None)), Some("recognition.outdated"));
            continue;
        }
        world.commit_times(3);
        world[B].wakes(&world[B].caller(), "alerts", || ok(world[B].recognition.alerts.round()));
        let open = ok(world[B].recognition.alerts.open(&world[B].caller()));
        assert_eq!(Vec::from_iter(open.iter().flat_map(|it| &it.alerts).map(|it| it.kind)), [AlertKind::Unlinked]);
        for (at, expected) in [(B, 1), (A, 0)] {
            assert_eq!(ok(world[B].recognition.alerts.open(&world[at].physician())).len(), expected);
        }
        assert!(check().prompt.is_none());
    }
}

#[test]
fn a_check_lists_every_related_study_of_a_long_history() {
    let world = World::with_assessed_study();
    let before = check(&world, B, "CT-CHEST").candidates.len();
    for number in 0..52 {
        world[A].store_quiet(examined(&format!("1.3.{number}"), 1, "胸部CT平扫"));
    }
    world.publish(A);
    let checked = check(&world, B, "CT-CHEST");
    assert_eq!((checked.candidates.len(), checked.prompt.is_some()), (before + 52, true));
}
