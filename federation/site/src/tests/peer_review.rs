//! Hospital A has its studies reviewed at hospital B, over site-to-site messages.

use tessera_clinical::{Day, Grade};
use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::Ruling;
use tessera_federation::retrieve::wire::v1::{self, Basis, Challenge, RefusalCode, RetrievalId, RetrievalRequest};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, ReviewMessage, SiteReply, SiteRequest, Topic};
use tessera_federation::{ContractId, MessageId};
use tessera_policy::{Purpose, Role, UserId, VisibilityClass};

use super::harness::{A, B, C, CLINIC, EXAMINED, REGULATOR, World, error_code, examined, ok, paged, ready};
use crate::catalogue::Description;
use crate::features::accounts::{AccountChange, NewAccount};
use crate::features::committee::Quarter;
use crate::features::contracts::ProposeContract;
use crate::features::peer_review::{Assignment, AssignmentState, Draw, DrawRequest};
use crate::{Caller, DAY_MS, Result};

const REVIEWER: &str = "q001";

fn contract(world: &World, purpose: Purpose) -> ContractId {
    contract_with(world, B, purpose)
}

fn contract_with(world: &World, at: usize, purpose: Purpose) -> ContractId {
    let request =
        ProposeContract { with: vec![world[at].site_id()], purposes: vec![purpose], offline_ms: 0, days: 365 };
    let id = world.while_committing(world[A].contracts.propose(&world[A].caller(), request)).unwrap().terms.contract;
    world.while_committing(world[at].contracts.agree(&world[at].caller(), id)).unwrap();
    id
}

fn add_reviewer(world: &World) {
    let (password, roles) = ("长城 correct horse".to_owned().into(), [Role::QualityReviewer].into());
    let account =
        NewAccount { name: REVIEWER.into(), display_name: String::new(), site: None, roles, title: None, password };
    ok(world[B].users.accounts.add(&world[B].caller(), account));
}

fn reviewer(world: &World) -> Caller {
    world[B].signed_in(REVIEWER, Role::QualityReviewer)
}

fn draw(world: &World, seed: &str, count: u32, is_dry_run: bool) -> Result<Draw> {
    draw_for(world, &[B], seed, count, is_dry_run)
}

fn draw_for(world: &World, sites: &[usize], seed: &str, count: u32, is_dry_run: bool) -> Result<Draw> {
    let (from, until) = (Day::new(2026, 5, 1).unwrap(), Day::new(2026, 5, 31).unwrap());
    let reviewers = sites.iter().map(|at| (UserId::parse(REVIEWER).unwrap(), world[*at].site_id())).collect();
    let request =
        DrawRequest { from, until, count, reviewers, modality: None, seed: Some(seed.into()), days: 30, is_dry_run };
    ready(world[A].exchange.peer_review.draw(&world[A].caller(), request))
}

fn deliver(world: &World) {
    for messages in [A, B].map(|at| &world[at].exchange.messages) {
        messages.queued().unwrap().iter().for_each(|queued| assert!(ok(messages.deliver(queued))));
    }
}

fn states(world: &World) -> [Vec<AssignmentState>; 2] {
    [A, B]
        .map(|at| &world[at].base.assignments)
        .map(|book| book.all().unwrap().iter().map(|it| book.state(it)).collect())
}

/// Whether hospital A allows the reviewer's request, after `change` to it.
fn is_allowed(world: &World, assignment: &Assignment, change: impl FnOnce(&mut RetrievalRequest)) -> bool {
    let mut request = RetrievalRequest {
        version: v1::VERSION,
        id: RetrievalId::from_bytes([1; 16]),
        federation: world[A].replica().federation(),
        challenge: Challenge::from_bytes([1; 32]),
        requester: world[B].id(),
        requester_site: world[B].site_id(),
        holder: world[A].id(),
        user: reviewer(world).assertion().unwrap(),
        study: assignment.terms.study.clone(),
        purpose: Purpose::QualityReview,
        basis: Basis { encounter: Some(format!("review:{}", assignment.terms.id)), ..Basis::default() },
        break_glass: None,
        created: UnixMillis(0),
        seen: world[A].base.ledger.seen().unwrap(),
    };
    change(&mut request);
    matches!(ok(world[A].disclosure.holder.rule(&request)), Ruling::Allow(_))
}

impl World {
    /// The assignment of a study of hospital A, and its reviewer at hospital B, who has fetched it.
    pub(crate) fn assigned_review(&self, study: &str) -> (tessera_federation::AssignmentId, Caller) {
        contract(self, Purpose::QualityReview);
        add_reviewer(self);
        let drawn = draw(self, "all", 200, false).unwrap().assignments;
        let id =
            drawn.iter().find(|it| it.terms.study.study_uid.as_str() == study).expect("a study of May 2026").terms.id;
        self.settle_cases();
        let guard = ready(self[B].base.catalogue.lock_study(study));
        ok(self[B].exchange.peer_review.fetch(&reviewer(self), &id.to_string(), std::sync::Arc::new(drop), &guard));
        (id, reviewer(self))
    }
}

fn assigned() -> (World, ContractId, Assignment) {
    let world = World::with_assessed_study();
    let contract = contract(&world, Purpose::QualityReview);
    add_reviewer(&world);
    let assignment = draw(&world, "2026-Q2", 1, false).unwrap().assignments.remove(0);
    (world, contract, assignment)
}

#[test]
fn a_seed_gives_one_draw_of_the_open_studies_under_a_contract() {
    let world = World::with_assessed_study();
    (10..22).for_each(|number| world[A].store_quiet(examined(&format!("1.2.{number}"), 1, "")));
    (0..4).for_each(|_| world.register(A));
    world.conceal(EXAMINED, VisibilityClass::ExistenceOnly);
    contract(&world, Purpose::Treatment);
    assert_eq!(error_code(draw(&world, "a", 3, true)), Some("peer_review.no_contract"));
    contract(&world, Purpose::QualityReview);
    let drawn = |seed, is_dry_run| {
        let draw = draw(&world, seed, 3, is_dry_run).unwrap();
        assert_eq!(draw.population, 12);
        Vec::from_iter(draw.assignments.iter().map(|it| it.terms.study.study_uid.to_string()))
    };
    let mut ranked = Vec::from_iter((10..22).map(|number| format!("1.2.{number}")));
    ranked.sort_by_key(|uid| *blake3::hash(format!("a\0{uid}").as_bytes()).as_bytes());
    assert_eq!([drawn("a", true), drawn("a", false), drawn("a", false)], [&ranked[..3]; 3]);
    assert_ne!(drawn("b", true), ranked[..3]);
    assert_eq!(world[A].exchange.messages.queued().unwrap().len(), 3);
}

#[test]
fn only_a_partner_finds_a_reviewer_by_name() {
    let world = World::with_assessed_study();
    add_reviewer(&world);
    let (from, to) = (world[A].site_id(), world[B].site_id());
    let find = |name: &str| ready(world[A].exchange.peer_review.find_reviewers(&world[A].caller(), &to, name));
    assert_eq!(error_code(find(REVIEWER)), Some("peer_review.no_contract"));
    let id = MessageId::from_bytes([1; 16]);
    let question = Message { id, from, to: to.clone(), topic: Topic(18), body: REVIEWER.into() };
    assert!(matches!(ready(world[B].answer(world[A].id(), SiteRequest::Deliver(question))), SiteReply::Refused { .. }));
    contract(&world, Purpose::QualityReview);
    assert!(find(REVIEWER).unwrap().is_none(), "an older release may not know the question");
    (3..=4).for_each(|version| world.activate_protocol(version));
    // The user name stands in for a missing full name.
    assert_eq!([REVIEWER, "q", ""].map(|name| find(name).unwrap().unwrap().len()), [1, 0, 0]);
}

#[test]
fn a_partner_and_a_site_of_the_same_node_learn_a_users_full_name_and_a_stranger_does_not() {
    let world = World::with_shared_node();
    let (township, partner) = (super::harness::site_id("township"), world[B].site_id());
    for (at, site, name) in [(A, &township, "李芳"), (B, &partner, "王强")] {
        let (password, roles) = ("长城 correct horse".to_owned().into(), [Role::Physician].into());
        let site = Some(site.clone());
        let account = NewAccount { name: "d017".into(), display_name: name.into(), site, roles, title: None, password };
        ok(world[at].users.accounts.add(&world[at].caller(), account));
    }
    let found = |at: usize, site| {
        let (names, auditor) = (world[at].staff_names(), world[at].signed_in("officer", Role::LegalOfficer));
        String::from_iter(ok(names.find(&auditor, site, vec!["D017".into(), "nobody".into()])).into_values())
    };
    contract(&world, Purpose::QualityReview);
    assert_eq!([found(A, &township), found(A, &partner)], ["李芳", ""]);
    (3..=4).for_each(|version| world.activate_protocol(version));
    let county = world[A].site_id();
    assert_eq!([found(A, &partner), found(super::harness::CLINIC, &partner), found(B, &county)], ["王强", "", ""]);
}

#[test]
fn without_a_contract_a_holder_learns_only_the_names_of_those_who_asked_it() {
    let world = World::with_assessed_study();
    (3..=4).for_each(|version| world.activate_protocol(version));
    let users = [world[B].physician().user, "colleague".into()];
    for name in users.clone() {
        let (password, roles) = ("长城 correct horse".to_owned().into(), [Role::Physician].into());
        let account = NewAccount { name, display_name: "李伟".into(), site: None, roles, title: None, password };
        ok(world[B].users.accounts.add(&world[B].caller(), account));
    }
    let known = |at: usize| {
        let found = ok(world[at].staff_names().find(&world[at].caller(), &world[B].site_id(), users.to_vec()));
        Vec::from_iter(found.into_keys())
    };
    assert!(known(A).is_empty());
    let patient = super::harness::patient(1);
    world.grant(A, &patient);
    super::routine_work::fetch(&world[B], patient.reveal_command_form(), super::harness::EXAMINED.into());
    assert_eq!([A, super::harness::CLINIC].map(known), [&users[..1], &[]]);
}

#[test]
fn only_the_assigned_study_opens_and_only_to_its_reviewer() {
    let (world, _, assignment) = assigned();
    let other_study = world[A]
        .registration
        .registrations
        .reference_to(&world[A].quality.review.own_study(&world[A].caller(), "1.2.3").unwrap())
        .unwrap();
    let as_user = |user, role| world[B].signed_in(user, role).assertion().unwrap();
    assert!(is_allowed(&world, &assignment, |_| {}));
    assert!(!is_allowed(&world, &assignment, |it| it.basis = Basis::default()), "the contract alone");
    assert!(!is_allowed(&world, &assignment, |it| it.study = other_study));
    assert!(!is_allowed(&world, &assignment, |it| it.user = as_user("q002", Role::QualityReviewer)));
    assert!(!is_allowed(&world, &assignment, |it| it.user = as_user(REVIEWER, Role::Physician)));
    assert!(!is_allowed(&world, &assignment, |it| it.purpose = Purpose::Treatment));
}

#[test]
fn access_ends_with_the_assignment_or_the_contract() {
    let endings: [fn(&World, ContractId, &str); 5] = [
        |world, _, id| _ = ok(world[A].exchange.peer_review.cancel(&world[A].caller(), id)),
        |world, _, id| _ = ok(world[B].exchange.peer_review.submit_finding(&reviewer(world), id, Grade::A, "", 30)),
        |world, _, _| world.executor.advance(31 * DAY_MS),
        |world, contract, _| _ = world.while_committing(world[B].contracts.end(&world[B].caller(), contract)).unwrap(),
        |world, _, _| world.conceal(EXAMINED, VisibilityClass::ExistenceOnly),
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let (world, contract, assignment) = assigned();
        deliver(&world);
        end(&world, contract, &assignment.terms.id.to_string());
        deliver(&world);
        world.commit();
        assert!(!is_allowed(&world, &assignment, |_| {}), "ending {number}");
    }
}

#[test]
fn a_finding_survives_a_restart_and_leads_to_a_rectification() {
    let (mut world, _, assignment) = assigned();
    let id = assignment.terms.id.to_string();
    world.restart(A);
    deliver(&world);
    let find = |caller: &Caller, problem| {
        error_code(ready(world[B].exchange.peer_review.submit_finding(caller, &id, Grade::C, problem, 14)))
    };
    assert_eq!(find(&world[B].signed_in("q002", Role::QualityReviewer), "motion"), Some("peer_review.not_found"));
    assert_eq!(
        [find(&reviewer(&world), ""), find(&reviewer(&world), "motion")],
        [Some("peer_review.invalid_finding"), None]
    );
    // The holder cancels before the finding arrives.
    ok(world[A].exchange.peer_review.cancel(&world[A].caller(), &id));
    world.restart(B);
    deliver(&world);
    assert_eq!(states(&world), [[AssignmentState::Reviewed]; 2]);
    let is_open = || [A, B].map(|at| world[at].base.assignments.all().unwrap()[0].awaits_rectification());
    assert_eq!(is_open(), [true; 2]);
    ok(world[A].exchange.peer_review.rectify(&world[A].caller(), &id, "breath-hold training"));
    deliver(&world);
    assert_eq!(is_open(), [false; 2]);
}

#[test]
fn a_repeated_message_has_one_effect_and_a_third_site_cannot_interfere() {
    let world = World::with_assessed_study();
    contract(&world, Purpose::QualityReview);
    let terms = draw(&world, "a", 1, true).unwrap().assignments.remove(0).terms;
    let send = |node: usize, from: usize, id, body: &ReviewMessage| {
        let (from, to, topic) = (world[from].site_id(), world[B].site_id(), Topic::PEER_REVIEW);
        let message = Message { id: MessageId::from_bytes([id; 16]), from, to, topic, body: body.to_bytes() };
        match ready(world[B].answer(world[node].id(), SiteRequest::Deliver(message))) {
            SiteReply::Refused { code, .. } => Some(code),
            _ => None,
        }
    };
    let (assign, cancel) = (ReviewMessage::Assigned(Box::new(terms.clone())), ReviewMessage::Cancelled(terms.id));
    assert_eq!(
        [send(C, A, 1, &assign), send(C, C, 1, &assign)],
        [Some(RefusalCode::WRONG_PARTY), Some(RefusalCode::DENIED)]
    );
    assert_eq!([send(A, A, 1, &assign), send(A, A, 1, &assign)], [None; 2]);
    assert_eq!(
        world[B].exchange.messages.queued().unwrap().len(),
        1,
        "it is declined once, since there is no reviewer"
    );
    assert_eq!(send(C, C, 2, &cancel), Some(RefusalCode::DENIED));

    add_reviewer(&world);
    assert_eq!(send(A, A, 3, &assign), None);
    assert_eq!(states(&world)[1], [AssignmentState::Open]);
}

#[test]
fn a_review_ends_on_both_sides_when_its_grounds_are_gone() {
    let add_image: fn(&World) = |world| world[A].store_quiet(examined(EXAMINED, 2, ""));
    let conflict = |world: &World| {
        for (uid, sex) in [(EXAMINED, "M"), ("1.2.9", "F")] {
            world[A].store_quiet(Description { sex: sex.into(), ..examined(uid, 2, "") });
        }
        world.register(A);
        assert_eq!(error_code(draw(world, "b", 1, true)), Some("peer_review.nothing_to_draw"));
    };
    let disable = |world: &World| {
        let change = AccountChange { is_disabled: Some(true), ..AccountChange::default() };
        ok(world[B].users.accounts.change(&world[B].caller(), REVIEWER, change));
    };
    let table = [
        (add_image, AssignmentState::Open),
        (|world| world.executor.advance(DAY_MS), AssignmentState::Open),
        (conflict, AssignmentState::Cancelled),
        (|world| world.conceal(EXAMINED, VisibilityClass::Hidden), AssignmentState::Cancelled),
        (disable, AssignmentState::Declined),
    ];
    for (number, (event, expected)) in table.into_iter().enumerate() {
        let world = World::with_assessed_study();
        world.assigned_review(EXAMINED);
        event(&world);
        world.settle_cases();
        assert_eq!(states(&world), [[expected]; 2], "event {number}");
    }
}

#[test]
fn assignments_and_results_return_to_a_restored_site_and_open_nothing_by_themselves() {
    let mut world = World::with_assessed_study();
    contract(&world, Purpose::QualityReview);
    add_reviewer(&world);
    let backups = [A, B].map(|at| world[at].host.disk.image());
    let assignment = draw(&world, "2026-Q2", 1, false).unwrap().assignments.remove(0);
    let id = assignment.terms.id;
    deliver(&world);
    world.roll_back(A, &backups[A]);
    world[A].exchange.inbox.reconciliation.ask().unwrap();
    let mut invented = world[B].base.assignments.get(&id).unwrap().unwrap();
    invented.terms.study.study_uid = "1.2.3".parse().unwrap();
    assert_ne!(
        world.forge(B, A, &crate::features::reconciliation::wire::Body::Review(invented.into())),
        SiteReply::Delivered
    );
    world.reconcile();
    assert_eq!(states(&world), [[AssignmentState::Open]; 2]);
    assert!(!is_allowed(&world, &assignment, |_| {}));
    assert_eq!(world[A].exchange.peer_review.unconfirmed_draws().unwrap(), ["2026-Q2".to_owned()].into());
    draw(&world, "2026-Q2", 1, false).unwrap();
    assert!(is_allowed(&world, &assignment, |_| {}));

    ok(world[B].exchange.peer_review.submit_finding(&reviewer(&world), &id.to_string(), Grade::C, "伪影", 30));
    deliver(&world);
    ok(world[A].exchange.peer_review.rectify(&world[A].caller(), &id.to_string(), "已培训"));
    deliver(&world);
    for at in [B, A] {
        world.roll_back(at, &backups[at]);
        world.reconcile();
        let back = world[at].base.assignments.get(&id).unwrap().unwrap();
        assert_eq!([back.finding.unwrap().problem, back.rectified.unwrap().action], ["伪影", "已培训"]);
        assert_eq!(states(&world), [[AssignmentState::Reviewed]; 2]);
    }
}

#[test]
fn a_finding_returns_to_either_side_since_its_point() {
    for (restored, other) in [(A, B), (B, A)] {
        let mut world = World::with_assessed_study();
        let (id, reviewer) = world.assigned_review(EXAMINED);
        world.tell_points();
        let backup = world.backup_of(restored);
        ok(world[B].exchange.peer_review.submit_finding(&reviewer, &id.to_string(), Grade::C, "伪影", 30));
        deliver(&world);
        world.restore_with_points(restored, &backup);
        assert!(world.point_at(restored, other).is_some());
        world.reconcile();
        assert_eq!(world[restored].base.assignments.get(&id).unwrap().unwrap().finding.unwrap().problem, "伪影");
    }
}

#[test]
fn the_named_committee_gets_findings_and_their_rectification() {
    let world = World::with_assessed_study();
    let (id, reviewer) = world.assigned_review(EXAMINED);
    let (id, committee) = (id.to_string(), &world[A].exchange.committee);
    let officer = world[A].signed_in("wang", Role::QualityReviewer);
    ok(world[B].exchange.peer_review.submit_finding(&reviewer, &id, Grade::C, "呼吸伪影", 30));
    deliver(&world);
    let received = |quarter: &str| {
        committee.send(&officer.site).unwrap();
        deliver(&world);
        let node = &world[REGULATOR];
        let reports = node.exchange.committee.reports(&node.caller(), Quarter::parse(quarter).unwrap()).unwrap();
        Vec::from_iter(reports.iter().map(|it| (it.grades, it.listed.len(), it.rectified)))
    };
    assert!(received("2026-Q2").is_empty());
    assert_eq!(
        error_code(ready(committee.report_to(&officer, Some(world[A].site_id())))),
        Some("consultation.invalid")
    );
    ok(committee.report_to(&officer, Some(world[REGULATOR].site_id())));
    assert_eq!(received("2026-Q2"), [([0, 0, 1, 0], 1, 0)]);
    ok(world[A].exchange.peer_review.rectify(&officer, &id, "已培训"));
    assert_eq!(received("2026-Q2"), [([0, 0, 1, 0], 1, 1)]);
    assert_eq!(received("2026-Q1"), [([0; 4], 0, 0)]);
}

#[test]
fn a_quarterly_report_withholds_a_text_that_names_the_patient() {
    let world = World::with_study();
    world[A].store_quiet(Description { patient_name: "测试^甲".into(), ..examined(EXAMINED, 1, "胸部CT平扫") });
    world.publish(A);
    let (id, reviewer) = world.assigned_review(EXAMINED);
    let (id, officer) = (id.to_string(), world[A].signed_in("wang", Role::QualityReviewer));
    ok(world[B].exchange.peer_review.submit_finding(&reviewer, &id, Grade::C, "测试甲屏气不佳", 30));
    deliver(&world);
    ok(world[A].exchange.peer_review.rectify(&officer, &id, "已培训"));
    let reports = world[A].exchange.committee.reports(&officer, Quarter::parse("2026-Q2").unwrap()).unwrap();
    let problem = &reports[0].listed[0];
    assert_eq!(problem.text, "（含患者信息，已隐去 / withheld: it identifies the patient）");
    assert_eq!(problem.action.as_deref(), Some("已培训"));
}

#[test]
fn pages_have_each_assignment_once_and_open_work_first() {
    let (world, ..) = assigned();
    (10..16).for_each(|number| world[A].store_quiet(examined(&format!("1.2.{number}"), 1, "")));
    (0..4).for_each(|_| world.register(A));
    let service = &world[A].exchange.peer_review;
    for it in &draw(&world, "a", 7, false).unwrap().assignments[..3] {
        ok(service.cancel(&world[A].caller(), &it.terms.id.to_string()));
    }
    let listed = paged(|paging| service.page(&world[A].caller(), paging).unwrap());
    assert!(
        listed.is_sorted_by_key(|it| (
            world[A].base.assignments.state(it) != AssignmentState::Open,
            !it.terms.assigned.0
        ))
    );
    let ids = std::collections::BTreeSet::from_iter(listed.iter().map(|it| it.terms.id));
    assert_eq!([listed.len(), ids.len()], [world[A].base.assignments.all().unwrap().len(); 2]);
    assert!(paged(|paging| service.page(&reviewer(&world), paging).unwrap()).is_empty(), "they are another site's");
}

#[test]
fn a_departed_reviewers_studies_go_to_the_draws_other_reviewer_or_raise_a_warning() {
    for (sites, reassigned, warnings) in [(&[B, CLINIC][..], 2, 0), (&[CLINIC], 0, 1)] {
        let world = World::with_assessed_study();
        world[A].store_quiet(examined("1.2.10", 1, ""));
        world.register(A);
        for at in [B, CLINIC] {
            contract_with(&world, at, Purpose::QualityReview);
        }
        add_reviewer(&world);
        draw_for(&world, sites, "seed", 2, false).unwrap();
        world.remove_clinic();
        let service = &world[A].exchange.peer_review;
        ok(service.check_all());
        let open = service.assignments.unfinished().unwrap();
        assert_eq!((open.len(), service.findings().unwrap().len()), (reassigned, warnings));
        assert!(open.iter().all(|it| is_allowed(&world, it, |_| ())));
        draw(&world, "seed", 2, false).unwrap();
        assert!(service.findings().unwrap().is_empty());
    }
}

#[test]
fn a_reports_score_is_final_and_returns_after_a_restore() {
    let (mut world, _, assignment) = assigned();
    deliver(&world);
    let id = assignment.terms.id;
    let score = |world: &World, points: u8, comment: &str| {
        error_code(ready(world[B].exchange.peer_review.score_report(
            &reviewer(world),
            &id.to_string(),
            [points; 5],
            comment,
        )))
    };
    let invalid = Some("consultation.invalid");
    assert_eq!(score(&world, 20, ""), invalid);
    world.activate_protocol_3();
    world.activate_protocol(4);
    let backups = [A, B].map(|at| (at, world[at].host.disk.image()));
    for (points, comment, error) in
        [(21, "好", invalid), (18, " ", invalid), (18, "未写大小", None), (20, "", Some("peer_review.closed"))]
    {
        assert_eq!(score(&world, points, comment), error);
    }
    deliver(&world);
    for (at, backup) in backups {
        world.roll_back(at, &backup);
        world.reconcile();
        let side = world[at].base.assignments.get(&id).unwrap().unwrap();
        assert_eq!(world[at].exchange.peer_review.report_score(&side).unwrap().map(|it| it.points), Some([18; 5]));
    }
}
