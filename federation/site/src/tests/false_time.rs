//! The return from a certified false time.

use tessera_consensus::checkpoint::{Checkpoint, SigningGuard};
use tessera_consensus::kernel::{self, Outcome, Refusal};
use tessera_consensus::recovery::Recovery;
use tessera_consensus::replica::LedgerEntry;
use tessera_consensus::{Epoch, LedgerSize};
use tessera_federation::machine::contracts::contracts_of;
use tessera_federation::wire::v1::RECORDS_KEPT_MS;
use tessera_policy::{ConsentDecision, ConsentTerms, Grantee, Purpose, PurposeScope, Role, StudyScope};
use tessera_storage::engine::Batch;

use super::harness::{A, B, CLINIC, HOUR_MS, STUDY, World, ok, patient, treatment_at_b};
use crate::DAY_MS;
use crate::features::accounts::NewToken;
use crate::features::contracts::ProposeContract;
use crate::features::encounters::Visit;
use crate::store::journal::Source;
use crate::store::journal::wire::{Entry, Kind};

const YEAR_MS: u64 = 366 * DAY_MS;

fn world() -> World {
    let world = World::with_study();
    world.activate_protocol(3);
    world.activate_protocol(4);
    world
}

#[test]
fn denials_of_a_false_time_hold_and_its_grants_end() {
    for ahead_ms in [8 * HOUR_MS, YEAR_MS] {
        let mut world = World::new();
        (2..=4).for_each(|version| world.activate_protocol(version));
        let [granted, denied, falsely_granted] = [5, 6, 7].map(patient);
        world.grant(A, &granted);
        world.grant(A, &denied);
        world.commit_ahead(ahead_ms);
        let (to, studies) = (Grantee::AllTreatingSites, StudyScope::All);
        let denial = ConsentTerms::new(ConsentDecision::Deny, to, studies, PurposeScope::Any, None).unwrap();
        let denial = world[CLINIC].record_consent(&denied, denial, None);
        world[A].record_grant(&falsely_granted);
        world.commit_ahead(ahead_ms);
        assert!(world[A].allows(&falsely_granted));
        let index =
            world[A].person(&denied).found.consents.iter().find(|it| it.details.consent == denial).unwrap().place.index;
        let deadline = |world: &World| ok(world[A].consent.deadlines.times(&denial, index)).deadline.unwrap();
        assert!(deadline(&world) > world.now().plus_ms(ahead_ms));

        world.rewind();
        assert_eq!(world[A].base.clock.freshness_ms(), None, "the rewound epoch's certificate");
        world.restart(A);
        assert_eq!(world[A].base.clock.freshness_ms(), None);
        world.repair_false_time();
        assert!(world[A].base.clock.lower_bound() <= world.now());
        assert_eq!([&granted, &denied, &falsely_granted].map(|it| world[A].allows(it)), [true, false, false]);
        assert!(deadline(&world) < world.now().plus_ms(HOUR_MS));
        let first_asked_now = ok(world[B].consent.deadlines.times(&denial, index)).deadline.unwrap();
        assert!(first_asked_now < world.now().plus_ms(HOUR_MS));
        world.grant(A, &falsely_granted);
        assert!(world[A].allows(&falsely_granted));
    }
}

#[test]
fn what_a_false_time_issued_ends_and_is_listed_and_days_end_again() {
    let world = world();
    let (node, tokens) = (&world[A], &world[A].users.tokens);
    node.new_user_at("hospital-a", "li", Role::Physician);
    let create = |name: &str| {
        let new = NewToken { name: name.into(), site: None, roles: [Role::Service].into(), days: 9 };
        ok(tokens.create(&node.caller(), new)).1
    };
    let earlier = create("pacs");
    world.commit_ahead(YEAR_MS);
    let falsely_dated = create("his");
    node.issue_code(&patient(1), treatment_at_b()).unwrap();
    let (with, purposes) = (vec![world[B].site_id()], vec![Purpose::Treatment]);
    let contract = ProposeContract { with, purposes, offline_ms: DAY_MS, days: 30 };
    drop(futures::FutureExt::now_or_never(node.contracts.propose(&node.caller(), contract)));
    world.commit_ahead(YEAR_MS + DAY_MS);
    node.history_of(&patient(1), "li");
    world.commit_ahead(YEAR_MS + DAY_MS);
    let contracts = || contracts_of(node.base.ledger.state(), &node.site_id()).unwrap().len();
    assert_eq!(contracts(), 1);

    world.rewind();
    world.repair_false_time();
    assert_eq!([earlier, falsely_dated].map(|it| tokens.authenticate(&it).is_ok()), [true, false]);
    assert_eq!((contracts(), node.consent.codes.issued_to(&patient(1)).unwrap().len()), (0, 0));
    let lines = node.false_time().losses().unwrap().unwrap().lines;
    assert_eq!(
        Vec::from_iter(lines.iter().map(|(_, it)| it.chinese())),
        ["1 个时间有误的授权码已作废，请重新发放", "时间有误的令牌 his 已吊销，请重新创建"]
    );
    assert!(node.base.budget.usage().unwrap().unwrap().resets_at <= world.now().plus_ms(DAY_MS));

    let confirmed = node.lookups.log.verify(0).unwrap().days_confirmed;
    node.history_of(&patient(1), "wang");
    node.lookups.log.anchor_finished_day(world.now().plus_ms(2 * DAY_MS)).unwrap();
    world.commit();
    let check = node.lookups.log.verify(0).unwrap();
    assert_eq!((check.days_confirmed, check.days_differing, check.days_missing), (confirmed + 1, vec![], vec![]));
}

#[test]
fn a_study_whose_record_was_erased_early_is_registered_again() {
    let world = world();
    world.grant(A, &patient(1));
    world.commit_ahead(RECORDS_KEPT_MS + 40 * YEAR_MS);
    world.rewind();
    world.repair_false_time();
    assert!(world[B].person(&patient(1)).found.current().is_empty());
    assert!(world[A].allows(&patient(1)), "the erased record hides no consent");
    world.register(A);
    assert_eq!(world[A].registration_of(STUDY).unwrap().revision, 2);
    assert_eq!(world[B].person(&patient(1)).found.current().len(), 1);
}

#[test]
fn a_rewind_needs_protocol_4_and_every_statement() {
    let world = World::with_study();
    world.commit_ahead(YEAR_MS);
    let (replica, decision) = (world[A].replica(), world.rewind_decision());
    let (core, federation) = (replica.core().unwrap(), replica.federation());
    assert!(
        Recovery::new(vec![world.statement(A, true), world.statement(B, false)]).verify(&core, federation).is_err()
    );
    assert!(!replica.may_rewind().unwrap() && replica.begin_epoch(&decision, |_| Batch::new()).is_err());
    let leaf = decision.recovery.leaf(federation, &decision.recovery.verify(&core, federation).unwrap());
    let applied = replica.apply_entries(replica.size(), &[LedgerEntry { leaf: leaf.to_bytes(), sealed: None }]);
    assert_eq!(applied.unwrap().outcomes[0].1, Outcome::Refused(Refusal::NoRecovery));
    assert!(kernel::rewinds::all(replica.view()).unwrap().is_empty());
}

#[test]
fn the_signing_guard_goes_back_only_before_its_first_signature_in_the_new_epoch() {
    let world = world();
    world.commit_ahead(YEAR_MS);
    let (replica, recovery, now) = (world[A].replica(), world.rewind_decision().recovery, world.now().seconds());
    let decided = recovery.verify(&replica.core().unwrap(), replica.federation()).unwrap();
    let base = *decided.base.checkpoint();
    let guard = recovery.guard_for(&decided, SigningGuard::new().may_sign(&base, now + YEAR_MS / 1_000).unwrap());
    let next = Checkpoint { epoch: Epoch(1), size: LedgerSize(base.size.0 + 1), ..base };
    assert!(guard.may_sign(&Checkpoint { epoch: Epoch(0), ..next }, now + 9).is_err());
    let signed = guard.may_sign(&next, now + 9).unwrap();
    assert_eq!(recovery.guard_for(&decided, signed.clone()), signed);
}

#[test]
fn no_wrong_clock_reopens_or_prolongs_an_encounter() {
    let world = world();
    let (node, encounters) = (&world[A], &world[A].access.encounters);
    node.new_user_at("hospital-a", "li", Role::Physician);
    let visits = [5, 6, 7].map(|number| Visit {
        patient: patient(number),
        reference: format!("V{number}"),
        clinician: Some("li".into()),
        is_inpatient: true,
        is_notice_given: true,
    });
    visits.iter().for_each(|it| ok(encounters.continue_visit(&node.caller(), it)));
    node.host.runtime.set_wall_error(YEAR_MS.cast_signed());
    ok(encounters.end_visit(&node.caller(), &visits[0]));
    world.commit_ahead(8 * HOUR_MS);
    ok(encounters.continue_visit(&node.caller(), &visits[1]));
    world.rewind();
    world.repair_false_time();
    assert_eq!(Vec::from_iter(node.base.encounters.list(None).into_iter().map(|it| it.reference)), ["V7"]);
}

#[test]
fn the_journal_keeps_the_real_order_of_falsely_dated_decisions() {
    let mut world = world();
    let decide = |world: &World, subject: &[u8]| {
        let (store, mut batch) = (&world[A].base.store, Batch::new());
        store.restrict(&mut batch, Kind::RevokedLink, subject, &1_u8);
        store.submit(batch).unwrap();
        ok(store.sync());
    };
    world[A].host.runtime.set_wall_error(YEAR_MS.cast_signed());
    decide(&world, b"before");
    world.restart_with(A, |host| host.runtime.set_wall_error(0));
    world[A].base.store.note_restore(false).unwrap();
    decide(&world, b"after");
    world.restart(A);
    let (store, at, subjects) = (&world[A].base.store, world.now().0 + YEAR_MS + HOUR_MS, ["before", "after"]);
    let lost = subjects.map(|it| Entry { at, kind: Kind::RevokedLink, subject: it.into(), value: vec![2] });
    store.merge(&lost.into(), Source::Ledger).unwrap();
    assert_eq!(
        subjects.map(|it| store.restriction::<u8>(Kind::RevokedLink, it.as_bytes()).unwrap()),
        [Some(2), Some(1)]
    );
    assert!(store.restored().unwrap().known_until < Some(world.now().plus_ms(HOUR_MS)));
}
