//! A hospital joins with more old studies than it can register in a day.

use std::num::NonZeroU32;

use tessera_clinical::Day;
use tessera_consensus::Lane;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::quotas::Quota;
use tessera_consensus::kernel::{self, KIND_KNOWS, StateRead};
use tessera_consensus::replica::keeping::ReplicaRole;
use tessera_consensus::state::STATE;
use tessera_consensus::wire::{encode, own};
use tessera_federation::machine::documents;
use tessera_storage::engine::Batch;

use super::harness::{
    A, B, C, CLINIC, Node, QUIET_PERIOD_MS, REGULATOR, START, World, examined, ok, patient, ready, site_id,
};
use crate::catalogue::backlog::Coverage;
use crate::catalogue::{self, Description};
use crate::features::completeness::{IncompleteSite, Missing, notice};
use crate::features::encounters::{OpenEncounter, Visit};
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::recognition::CheckState;
use crate::patient_keys::Priority;
use crate::{DAY_MS, lock};

pub(super) fn days_ago(days: i32) -> Day {
    Day::at(START.0, 0).plus(-days)
}

pub(super) fn uid(number: u32) -> String {
    format!("1.3.{number}")
}

/// The chest CT of `patient(number)`.
pub(super) fn chest_ct(number: u32, age_days: i32) -> Description {
    let (patient_id, study_date) = (number.to_string(), days_ago(age_days).compact());
    Description { patient_id, study_date, ..examined(&uid(number), 1, "胸部CT平扫") }
}

/// What hospital B is told.
pub(super) fn told(world: &World) -> Vec<Option<Day>> {
    world[B].base.completeness.incomplete_sites().unwrap().iter().map(|it| it.complete_from).collect()
}

pub(super) fn said(world: &World) -> String {
    notice(&world[B].base.completeness.incomplete_sites().unwrap()).unwrap().as_str().to_owned()
}

pub(super) fn statements(world: &World) -> u64 {
    documents::enactments(world[B].replica().view()).unwrap().map_or(0, |(count, _)| count)
}

pub(super) fn state_at_b(world: &World, number: u32) -> CheckState {
    let (node, patient) = (&world[B], patient(number).reveal_command_form());
    ok(node.recognition.checks.check_parts(&node.caller(), &patient, "CT-CHEST"))[0].state()
}

pub(super) fn admit(node: &Node, number: u32) {
    let request = OpenEncounter { patient: patient(number).reveal_command_form(), ..Default::default() };
    ok(node.access.encounters.open(&node.physician(), request));
}

fn leave_keys(node: &Node, priority: Priority, left: u64) {
    let usage = node.base.budget.usage().unwrap().unwrap();
    let pool = if priority == Priority::Live { usage.live } else { usage.backfill };
    let years = vec![node.base.keys.this_year(); (pool.remaining() - left) as usize];
    node.base.budget.charge(&years, priority).unwrap();
}

fn registered(node: &Node, numbers: std::ops::Range<u32>) -> Vec<u32> {
    numbers.filter(|it| node.registration_of(&uid(*it)).is_some()).collect()
}

#[test]
fn the_newest_go_first_and_the_rest_waits_unread() {
    let mut world = World::with_study();
    leave_keys(&world[A], Priority::Backfill, 3);
    // More than one round reads. The newest have the last UIDs.
    (2_000..3_100).for_each(|it| world[A].store_quiet(chest_ct(it, 3_500 - it.cast_signed())));
    world[A].register_quiet();
    world.commit();
    assert_eq!(told(&world), [Some(days_ago(0))], "not all dates are known yet");
    world.restart(A);
    world.publish(A);
    let (node, catalogue) = (&world[A], &world[A].base.catalogue);
    assert_eq!(registered(node, 2_000..3_100), [3_097, 3_098, 3_099]);
    assert_eq!(told(&world), [Some(days_ago(403))]);
    assert!(catalogue.quiet_studies(world.now().0, QUIET_PERIOD_MS, "").unwrap().studies.is_empty());
    let progress = node.registration.registrar.backlog().unwrap().unwrap();
    assert_eq!([progress.waiting, progress.registered, catalogue.open_studies().unwrap()], [1_097, 3, 1_097]);
    assert_eq!(Day::at(progress.expected_end.0, 0), days_ago(-1));

    [chest_ct(20, 20), chest_ct(21, 0)].into_iter().for_each(|it| node.store_quiet(it));
    world.publish(A);
    assert_eq!([20, 21].map(|it| state_at_b(&world, it)), [CheckState::Recognisable; 2]);
    assert_eq!(state_at_b(&world, 2_000), CheckState::None, "what waits is too old to be recognised");
}

#[test]
fn a_check_is_unknown_while_a_valid_study_may_wait() {
    let world = World::with_study();
    assert_eq!(documents::enactments(world[A].replica().view()).unwrap(), None, "no backlog, no statement");
    leave_keys(&world[A], Priority::Backfill, 0);
    leave_keys(&world[A], Priority::Live, 100);
    let undated = Description { study_date: String::new(), ..chest_ct(22, 0) };
    [chest_ct(20, 20), chest_ct(21, 0), undated].into_iter().for_each(|it| world[A].store_quiet(it));
    world.publish(A);
    assert_eq!(registered(&world[A], 20..23), [21], "the rest of the live pool is for new studies");
    assert_eq!((state_at_b(&world, 20), told(&world)), (CheckState::Unknown, vec![Some(days_ago(19))]));
    let knows_newest = |number: u32| {
        let (node, patient) = (&world[B], patient(number).reveal_command_form());
        ok(node.recognition.checks.check_parts(&node.caller(), &patient, "CT-CHEST"))[0].newest.is_known()
    };
    assert_eq!([20, 21].map(knows_newest), [false, true]);
    admit(&world[A], 20);
    world.executor.advance(60_000);
    world.publish(A);
    assert_eq!((state_at_b(&world, 20), told(&world)), (CheckState::Recognisable, vec![None]));
    world.executor.advance(DAY_MS);
    world.publish(A);
    assert!(told(&world).is_empty() && world[A].registration.registrar.backlog().unwrap().is_none());
}

#[test]
fn a_thousand_sites_make_one_sentence() {
    let site = |it| IncompleteSite {
        site: site_id("clinic"),
        name: format!("H{it}"),
        complete_from: Some(days_ago(it)),
        missing: Missing { backlog: Coverage::From(days_ago(it)), ..Missing::NOTHING },
    };
    let said = notice(&Vec::from_iter((0..1_000).map(site))).unwrap();
    let english = "studies from before 2026-05-28 are still being registered at H0, H1, H2 and 997 other hospitals";
    assert_eq!(said.as_str(), english);
    assert!(said.chinese().contains("另外 997 家医院仍在补登 2026-05-28 之前"), "{}", said.chinese());
}

#[test]
fn an_admission_or_an_order_brings_the_patient_forward() {
    let world = World::with_study();
    let node = &world[A];
    leave_keys(node, Priority::Backfill, 0);
    (20..24).for_each(|it| node.store_quiet(chest_ct(it, 900)));
    world.register(A);
    admit(node, 20);
    let visit = Visit {
        patient: patient(21),
        reference: "V1".into(),
        clinician: None,
        is_inpatient: true,
        is_notice_given: false,
    };
    assert!(ready(node.access.encounters.continue_visit(&node.caller(), &visit)).is_err(), "it names no clinician");
    let mut details = OrderDetails {
        placer_number: "A1".into(),
        procedure_text: "CT".into(),
        modality: "CT".into(),
        ..Default::default()
    };
    (details.patient.issuer, details.patient.patient_id) = ("TRIAL".into(), "22".into());
    let (study_uid, sent) = Default::default();
    let order = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
    ok(node.orders.apply(&node.caller(), &[order]));
    world.register(A);
    assert_eq!(registered(node, 20..24), [20, 21, 22]);
}

#[test]
fn one_request_obtains_the_keys_of_a_batch() {
    let world = World::with_study();
    (200..328).for_each(|it| world[CLINIC].store_quiet(chest_ct(it, 900)));
    *lock(&world.network.evaluations) = 0;
    world.register(CLINIC);
    assert_eq!(*lock(&world.network.evaluations), 2);
    assert_eq!(world[CLINIC].base.budget.usage().unwrap().unwrap().backfill.used, 128);
    assert_found(&world, 200..328);
}

/// Each study lies under its own patient's key.
pub(super) fn assert_found(world: &World, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let found = world[B].person(&patient(number)).found.studies;
        let uids = found.iter().filter_map(|it| Some(it.details.shown.as_ref()?.study_uid.as_str().to_owned()));
        assert_eq!(Vec::from_iter(uids), [uid(number)]);
    }
}

#[test]
fn a_paused_backlog_is_idle_and_resumes_the_next_day() {
    let world = World::with_workers();
    leave_keys(&world[A], Priority::Backfill, 0);
    (200..300).for_each(|it| world[A].store_quiet(chest_ct(it, 900)));
    world.executor.advance(60_000);
    world[A].host.runtime.take_timers();
    world.executor.advance(600_000);
    let timers = world[A].host.runtime.take_timers();
    assert!(timers.iter().filter(|it| it.as_secs() < 10).count() <= 20, "one round in 30 seconds: {timers:?}");
    world.executor.advance(DAY_MS / 2);
    world.commit_times(31);
    assert_eq!(registered(&world[A], 200..300).len(), 100);
}

#[test]
fn the_assessor_can_take_recent_studies_out_of_turn() {
    let world = World::with_study();
    [chest_ct(20, 900), chest_ct(21, 20)].into_iter().for_each(|it| world[A].store_quiet(it));
    world[A].quality.assessor.assess_recent(world.now().plus_ms(DAY_MS), &mut Default::default()).unwrap();
    assert_eq!(
        [20, 21].map(|it| catalogue::is_changed(world[A].base.catalogue.view(), &uid(it)).unwrap()),
        [true, false]
    );
}

#[test]
fn operators_who_state_the_same_backlog_enact_its_allowance() {
    let world = World::with_study();
    for (at, studies, allowed) in
        [(A, 1_500_000, 8_000), (B, 9, 8_000), (B, 1_500_000, 128_000), (C, 1_500_000, 128_000)]
    {
        let (node, studies) = (&world[at], NonZeroU32::new(studies).unwrap());
        world.while_committing(node.access.policies.allow_backlog(&node.caller(), "clinic", studies)).unwrap();
        assert_eq!(world[CLINIC].base.budget.usage().unwrap().unwrap().backfill.allowed, allowed);
        world.executor.advance(DAY_MS);
    }
    assert!(world[A].base.documents.proposals().unwrap().is_empty());
}

#[test]
fn a_paused_backlog_resumes_as_soon_as_it_has_an_allowance() {
    let world = World::with_study().start_workers();
    leave_keys(&world[CLINIC], Priority::Backfill, 0);
    world[CLINIC].store_quiet(chest_ct(20, 900));
    world.commit_times(5);
    for node in [&world[A], &world[B]] {
        assert!(registered(&world[CLINIC], 20..21).is_empty());
        let studies = NonZeroU32::new(20_000).unwrap();
        world.while_committing(node.access.policies.allow_backlog(&node.caller(), "clinic", studies)).unwrap();
    }
    world.commit_times(2);
    assert_eq!(registered(&world[CLINIC], 20..21), [20]);
}

#[test]
fn a_small_backlog_is_announced_if_it_lasts() {
    let world = World::with_study();
    world[CLINIC].store_quiet(chest_ct(20, 900));
    for expected in [vec![], vec![Some(days_ago(899))]] {
        world.network.set_down(true);
        assert!(ok(world[CLINIC].registration.registrar.register_quiet()).failure.is_some());
        world.network.set_down(false);
        world.commit_times(2);
        assert_eq!(told(&world), expected);
        world.executor.advance(60_000);
    }
    world.register(CLINIC);
    assert!(told(&world).is_empty());
}

#[test]
fn a_new_study_that_waits_for_tomorrows_keys_is_announced() {
    let world = World::with_study();
    leave_keys(&world[CLINIC], Priority::Live, 0);
    world[CLINIC].store_quiet(chest_ct(20, 0));
    assert!(ok(world[CLINIC].registration.registrar.register_quiet()).failure.is_some());
    world.commit_times(2);
    assert_eq!(told(&world), [Some(days_ago(-1))]);
    world.executor.advance(DAY_MS);
    world.commit_times(2);
    world.register(CLINIC);
    assert!(told(&world).is_empty());
}

/// Makes every replica count the node's bulk quota as used up for today.
fn use_up_quota(world: &World, at: usize) {
    let prefix = [&b"ks"[..], world[at].id().hash().as_bytes()].concat();
    for replica in (A..=REGULATOR).map(|it| world[it].replica()) {
        let (streams, mut batch) = (replica.view().read_prefix(&prefix, usize::MAX).unwrap(), Batch::new());
        for (key, value) in streams.into_iter().filter(|(key, _)| key.last() == Some(&u8::from(Lane::Bulk))) {
            let used = own(&encode(&(world.now().0 / DAY_MS, Quota::of(Lane::Bulk).entries, 0_u64)));
            batch.put(STATE, key, encode(&kernel::StreamRecord { used, ..own(&value) }));
        }
        replica.engine().submit(batch).unwrap();
    }
}

#[test]
fn an_exhausted_quota_is_announced_until_the_registrations_are_in() {
    let world = World::with_study();
    world[A].enqueue_filler(200);
    world[A].store_quiet(chest_ct(20, 0));
    world[A].register_quiet();
    use_up_quota(&world, A);
    world.register(A);
    assert_eq!(state_at_b(&world, 20), CheckState::Unknown);
    assert!(said(&world).contains("the daily write quota is used up"), "{}", said(&world));
    world.executor.advance(DAY_MS);
    for _ in 0..8 {
        world[A].register_quiet();
        world.commit();
        assert!(!told(&world).is_empty() || !world[B].person(&patient(20)).found.studies.is_empty());
    }
    assert!(told(&world).is_empty());
}

#[test]
fn a_setback_overtakes_queued_progress_and_is_not_undone_by_it() {
    let world = World::with_study();
    let publish = |backlog| {
        let missing = Missing { backlog, ..Missing::NOTHING };
        world[A].base.completeness.publish(&world[A].site_id(), missing, days_ago(0), true).unwrap();
    };
    publish(Coverage::From(days_ago(50)));
    world.commit();
    // The second is a setback only against the queued statement.
    for days in [20, 30] {
        world[A].enqueue_filler(300);
        publish(Coverage::All);
        publish(Coverage::From(days_ago(days)));
        for _ in 0..5 {
            world.commit();
            assert_eq!(told(&world), [Some(days_ago(20))]);
        }
        assert_eq!(world[A].outbox().waiting(), 0);
    }
    publish(Coverage::All);
    world.commit();
    assert!(told(&world).is_empty());
}

/// Lets time pass while the core certifies, and only these nodes are switched on.
pub(super) fn pass_with(world: &World, running: &[usize], minutes: u64) {
    for _ in 0..minutes / 5 {
        world.executor.advance(299_000);
        world.commit();
        running.iter().for_each(|it| ok(world[*it].base.completeness.liveness.run_once()));
    }
}

/// Hospital C runs an earlier release.
pub(super) fn upgrade_all_but_c(world: &World) {
    [A, B, CLINIC].iter().for_each(|it| world[*it].enqueue(KIND_KNOWS, Knows::new(4).to_bytes(), None));
    world.commit();
}

#[test]
fn a_silent_node_is_named_even_after_its_last_entry_is_pruned() {
    let mut world = World::with_study();
    upgrade_all_but_c(&world);
    world.grant(CLINIC, &patient(1));
    world.commit_filler(256);
    let size = world[B].replica().size();
    assert!(world[B].replica().thin_out(ReplicaRole::Light, &world[B].id(), size).unwrap());
    pass_with(&world, &[A, B], 175);
    assert_eq!((state_at_b(&world, 20), world[B].replica().size().0 - size.0), (CheckState::None, 2));
    pass_with(&world, &[A, B], 10);
    assert_eq!(state_at_b(&world, 20), CheckState::Unknown);
    assert!(world[A].base.completeness.silence_warning().unwrap().unwrap().as_str().contains("clinic"));
    ok(world[B].base.store.sync());
    world.restart(B);
    assert!(told(&world).len() == 1 && said(&world).contains("switched off or cut off"));
    for (minutes, sites) in [(15, 1), (5, 0)] {
        pass_with(&world, &[A, B, CLINIC], minutes);
        assert_eq!(told(&world).len(), sites);
    }
}

#[test]
fn a_node_whose_connection_ends_is_soon_silent_unless_it_writes() {
    let world = World::with_study();
    upgrade_all_but_c(&world);
    pass_with(&world, &[A, B], 10);
    crate::lock(&world.network.cut_off).insert(world[CLINIC].id());
    for (minutes, sites) in [(10, 0), (15, 1)] {
        pass_with(&world, &[A, B], minutes);
        assert_eq!(told(&world).len(), sites);
    }
    world.grant(CLINIC, &patient(1));
    pass_with(&world, &[A, B], 30);
    assert!(told(&world).is_empty());
}

#[test]
fn a_member_learns_from_the_core_that_a_node_has_failed() {
    let world = World::with_study();
    upgrade_all_but_c(&world);
    let silent = || Vec::from_iter(world[CLINIC].base.completeness.liveness.silent().unwrap().iter().map(|it| it.0));
    pass_with(&world, &[A, B, CLINIC], 30);
    assert!(silent().is_empty());
    crate::lock(&world.network.cut_off).insert(world[B].id());
    pass_with(&world, &[A, CLINIC], 20);
    assert_eq!(silent(), [world[B].id()]);
    crate::lock(&world.network.cut_off).clear();
    pass_with(&world, &[A, B, CLINIC], 10);
    assert!(silent().is_empty());
}

#[test]
fn an_outage_of_the_core_makes_only_those_silent_that_do_not_return() {
    let world = World::with_study();
    upgrade_all_but_c(&world);
    pass_with(&world, &[A, B, CLINIC], 30);
    world.executor.advance(DAY_MS);
    for sites in [0, 0, 0, 1] {
        pass_with(&world, &[A, B], 5);
        assert_eq!(told(&world).len(), sites);
    }
}
