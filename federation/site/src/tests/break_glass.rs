//! Break-glass cases: without the core, within a budget, and reviewed.

use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::{self, Basis, Challenge, RetrievalId, RetrievalRequest};
use tessera_policy::{Confirmation, Purpose, ReasonCode, Role, VisibilityClass};

use super::harness::{A, B, CLINIC, REGULATOR, STUDY, World, error_code, image, ok, paged, patient, ready};
use crate::DAY_MS;
use crate::catalogue::Description;
use crate::features::activity::CaseCounts;
use crate::features::break_glass::{Answer, Case, OpenCase};
use crate::features::measures::Measure;
use crate::features::policy::PolicyDocument::AccessSettings;
use crate::features::sensitivity::Class;

fn open(world: &World, at: usize, number: u32) -> Case {
    let (patient, holder) = (patient(number).reveal_command_form(), world[A].site_id());
    let request = OpenCase { patient, holder, reason: "车祸昏迷".into() };
    ok(world[at].access.break_glass.open(&world[at].physician(), request, async { Ok(Confirmation::SecondFactor) }))
}

/// Whether hospital A allows the case's first study, after `change` to the request.
fn is_allowed(world: &World, case: &Case, change: impl FnOnce(&mut RetrievalRequest)) -> bool {
    let mut request = RetrievalRequest {
        version: v1::VERSION,
        id: RetrievalId::from_bytes([1; 16]),
        federation: world[A].replica().federation(),
        challenge: Challenge::from_bytes([1; 32]),
        requester: world[B].id(),
        requester_site: case.requester.clone(),
        holder: world[A].id(),
        user: case.user.clone(),
        study: case.offered()[0].study.clone(),
        purpose: Purpose::Emergency,
        basis: Basis { encounter: Some(format!("break-glass:{}", case.id())), ..Basis::default() },
        break_glass: Some(v1::BreakGlass { reason: "why".into(), confirmation: v1::Confirmation::SecondFactor }),
        created: UnixMillis(0),
        seen: world[A].base.ledger.seen().expect("a certificate"),
    };
    change(&mut request);
    matches!(ok(world[A].disclosure.holder.rule(&request)), Ruling::Allow(_))
}

#[test]
fn it_works_without_the_core_for_a_study_that_was_never_registered() {
    let world = World::with_study();
    world.network.set_down(true);
    world.executor.advance(DAY_MS);
    world[A].store_quiet(Description { patient_id: "2".into(), ..image("1.2.9", 1) });
    assert!(ready(world[CLINIC].history.of(&world[CLINIC].physician(), "hospital:TRIAL/2")).is_err());
    let case = open(&world, CLINIC, 2);
    assert!(is_allowed(&world, &case, |_| {}));
    assert_eq!(world[CLINIC].outbox().waiting(), 1, "the notice waits for the ledger");
    assert_eq!(ok(world[A].access.break_glass.queue(&world[A].caller(), false))[0].id(), case.id());

    let colleague = world[CLINIC].signed_in("wang", Role::Physician).assertion().expect("a user");
    assert!(!is_allowed(&world, &case, |request| request.user = colleague));
    assert!(!is_allowed(&world, &case, |request| request.basis = Basis::default()));
    assert!(!is_allowed(&world, &case, |request| request.break_glass = None));
    assert!(!is_allowed(&world, &case, |request| request.purpose = Purpose::Treatment));
    assert!(!is_allowed(&world, &case, |request| request.study.study_uid = STUDY.parse().expect("a UID")));
    world.executor.advance(DAY_MS);
    assert!(!is_allowed(&world, &case, |_| {}), "the case has expired");
}

#[test]
fn it_overrides_an_opt_out_and_reveals_no_hidden_study() {
    let (world, id) = (World::with_study(), patient(1).reveal_command_form());
    world.while_committing(world[A].consent.consents.opt_out(&world[A].caller(), &id, None)).expect("recorded");
    let case = open(&world, B, 1);
    assert!(is_allowed(&world, &case, |_| {}));
    let hidden = Some(Class { visibility: VisibilityClass::Hidden, ..Class::default() });
    ok(world[A].access.sensitivity.set_override(&world[A].caller(), STUDY, hidden, "asked"));
    assert!(!is_allowed(&world, &case, |_| {}));
    assert!(matches!(open(&world, B, 1).answer, Answer::Offered { studies, withheld: 0 } if studies.is_empty()));
}

#[test]
fn the_holder_counts_every_lookup_until_it_has_reviewed_it() {
    let world = World::with_study();
    world.enact(AccessSettings, "break_glass_budget = 2");
    let (first, _found_nothing, third) = (open(&world, B, 1), open(&world, B, 404), open(&world, B, 1));
    assert!(matches!(&third.answer, Answer::Refused(codes) if *codes == [ReasonCode::BreakGlassBudget]));
    assert!(is_allowed(&world, &first, |_| {}), "an admitted case stays within the budget");
    assert_eq!(open(&world, CLINIC, 1).offered().len(), 1, "each site has its own budget");

    let (id, repeat) = (first.id().to_string(), || {
        ok(world[B].access.break_glass.repeat_lookup(&world[B].physician(), &third.id().to_string())).offered().len()
    });
    let review = |at: usize, user, is_justified, note| {
        error_code(ready(world[at].access.break_glass.review(
            &world[at].signed_in(user, Role::LegalOfficer),
            &id,
            is_justified,
            note,
        )))
    };
    assert_eq!([review(B, "LI.WEI", true, ""), review(B, "officer", true, "")], [Some("break_glass.own_case"), None]);
    assert_eq!(repeat(), 0, "the requester's own review frees nothing");
    assert_eq!(
        [review(A, "officer", false, " "), review(A, "officer", false, "no emergency")],
        [Some("break_glass.invalid_note"), None]
    );
    assert_eq!(review(A, "officer", true, ""), Some("break_glass.already_reviewed"));
    assert_eq!((repeat(), is_allowed(&world, &first, |_| {})), (1, false));

    world.commit_times(2);
    world[REGULATOR].activity.count_certified().expect("a working disk");
    let counts: Vec<CaseCounts> = world[REGULATOR].activity.totals().break_glass.into_values().collect();
    assert_eq!(
        counts,
        [CaseCounts { cases: 1, ..CaseCounts::default() }, CaseCounts { cases: 3, reviewed: 1, unjustified: 1 }]
    );
    world.executor.advance(3 * DAY_MS);
    let queue = ok(world[A].access.break_glass.queue(&world[A].caller(), false));
    assert_eq!(Vec::from_iter(queue.iter().map(|case| case.is_overdue(world.now()))), [true; 3]);
}

#[test]
fn the_holders_verdict_ends_only_an_unjustified_case_at_the_requester() {
    let world = World::with_study();
    world.enact(AccessSettings, "break_glass_budget = 2");
    let (officer, requester) = (world[A].signed_in("officer", Role::LegalOfficer), &world[B].access.break_glass);
    for (is_justified, expected) in [(false, Some("break_glass.ended")), (true, None)] {
        let (id, before) = (open(&world, B, 1).id().to_string(), world[B].base.changes.current().access);
        ok(world[A].access.break_glass.review(&officer, &id, is_justified, "已核对"));
        world.commit_times(2);
        assert_eq!(error_code(requester.active_case(&world[B].physician(), &id)), expected);
        assert!(world[B].base.changes.current().access > before, "open viewers are checked again");
    }
}

#[test]
fn a_siblings_cases_do_not_fill_the_pages_of_a_review_queue() {
    let (world, mut own) = (World::with_study(), Vec::new());
    let service = &world[A].access.break_glass;
    let township = crate::Caller { site: "township".parse().unwrap(), ..world[A].signed_in("li", Role::Physician) };
    for number in 1..=6 {
        open(&world, CLINIC, number);
        world.executor.advance(1000);
        let (patient, holder) = (patient(number).reveal_command_form(), world[B].site_id());
        let request = OpenCase { patient, holder, reason: "车祸昏迷".into() };
        own.push(ok(service.open(&township, request, async { Ok(Confirmation::SecondFactor) })).id());
    }
    let officer = crate::Caller { site: township.site, ..world[A].signed_in("officer", Role::LegalOfficer) };
    for id in &own[..3] {
        ok(service.review(&officer, &id.to_string(), true, ""));
    }
    let listed = paged(|paging| ok(service.queue_page(&officer, true, paging)));
    assert_eq!(Vec::from_iter(listed.iter().map(Case::id)), [3, 4, 5, 2, 1, 0].map(|at| own[at]));
}

#[test]
fn a_long_history_offers_its_newest_studies_and_counts_the_others() {
    let world = World::with_study();
    for year in 1900..2003 {
        let study = image(&format!("1.3.{year}"), 1);
        world[A].store_quiet(Description { patient_id: "2".into(), study_date: format!("{year}0101"), ..study });
    }
    let case = open(&world, B, 2);
    let dates = case.offered().iter().map(|it| it.study_date.clone());
    assert!(dates.eq((1903..2003).rev().map(|year| format!("{year}0101"))));
    assert!(matches!(case.answer, Answer::Offered { withheld: 3, .. }));
}

#[test]
fn a_case_and_its_review_wake_the_officers() {
    let world = World::with_study();
    let [holder, requester] = [A, B].map(|at| world[at].signed_in("privacy", Role::LegalOfficer));
    let case = world[A].wakes(&holder, "reviews", || world[B].wakes(&requester, "reviews", || open(&world, B, 1)));
    let id = case.id().to_string();
    world[A].wakes(&holder, "reviews", || ok(world[A].access.break_glass.review(&holder, &id, true, "")));
}

#[test]
fn the_requesters_review_of_a_refused_case_relieves_the_holder() {
    let world = World::with_study();
    (3..=4).for_each(|version| world.activate_protocol(version));
    world.enact(AccessSettings, "break_glass_budget = 1");
    let officer = world[B].signed_in("officer", Role::Administrator);
    for case in [open(&world, B, 1), open(&world, B, 1)] {
        ok(world[B].access.break_glass.review(&officer, &case.id().to_string(), true, ""));
    }
    world.commit_times(2);
    let cells = world[REGULATOR].overviews.snapshot([202_605]).unwrap().cells;
    let unreviewed =
        [A, B].map(|at| cells[&(202_605, world[at].site_id())].measures.get(Measure::EmergenciesUnreviewed));
    assert_eq!(unreviewed, [Some(1), Some(0)]);
}
