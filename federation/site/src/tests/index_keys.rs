//! Threshold index keys: generation, resharing, the switch of an existing federation, and what one node can learn.

use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, NextCore, NextSeat, Proposed};
use tessera_consensus::kernel::{self, KIND_KNOWS, KIND_MEMBERSHIP, Rejection};
use tessera_consensus::wire::encode;
use tessera_consensus::{FederationId, Hash, LedgerIndex, replica};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{Chain, IdentifierKey, asks, blind, open_sealed};
use tessera_federation::machine;
use tessera_federation::machine::index_keys::{self, Round, Sharing};
use tessera_federation::outbox::OUTBOX;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{BlindAnswer, BlindRefusal};
use tessera_federation::wire::v3::{KEY_CONFIRMATION, KEY_DEALING, KeyConfirmationPublic, KeyDealingPublic, VERSION};
use tessera_policy::Confirmation;
use voprf::{Ristretto255, VoprfServer};

use super::harness::{A, B, C, CLINIC, STUDY, World, error_code, image, image_of, ok, patient, ready};
use crate::catalogue::CATALOGUE;
use crate::features::break_glass::OpenCase;
use crate::patient_keys::{Caching, Priority, stored_key};
use crate::ports::Runtime;
use crate::store::VAULT;
use crate::{DAY_MS, lock};

const YEAR: u16 = 2026;
const HOSPITALS: [usize; 4] = [A, B, C, CLINIC];
const UNREACHABLE: Option<&str> = Some("keys.core_unreachable");

fn step(world: &World, nodes: &[usize]) {
    nodes.iter().for_each(|node| world[*node].base.dealer.step().unwrap());
}

/// These nodes do all that they owe.
fn share(world: &World, nodes: &[usize]) {
    for _ in 0..5 {
        step(world, nodes);
        world.commit();
    }
}

fn sharing(world: &World) -> Sharing {
    index_keys::sharing(world[A].base.ledger.state(), YEAR).unwrap().expect("a key")
}

fn open_round(world: &World) -> Option<Round> {
    index_keys::open_round(world[A].base.ledger.state(), world[A].replica().federation(), YEAR, world.now()).unwrap()
}

fn custodians(world: &World) -> Vec<usize> {
    let nodes = sharing(world).custodians().nodes;
    HOSPITALS.into_iter().filter(|node| nodes.contains(&world[*node].id())).collect()
}

fn register_at_b(world: &World) {
    world[B].store_quiet(image(STUDY, 1));
    world.register(B);
}

fn with_study_at_b() -> World {
    let world = World::without_keys();
    share(&world, &HOSPITALS);
    register_at_b(&world);
    world
}

/// The clinic forgets the patient's keys, and obtains them again from these nodes and itself.
#[track_caller]
fn assert_found_through(world: &mut World, nodes: &[usize]) {
    world.restart(CLINIC);
    world.commit();
    let others = HOSPITALS.into_iter().filter(|node| !nodes.contains(node));
    lock(&world.network.not_evaluating).extend(others.map(|node| world[node].id()));
    let keys = ok(world[CLINIC].base.keys.for_reading(&patient(1), Caching::Forget));
    assert!(keys.iter().any(|key| finds_records(world, key)));
    lock(&world.network.not_evaluating).clear();
}

fn finds_records(world: &World, key: &IdentifierKey) -> bool {
    machine::presence(world[A].base.ledger.state(), &key.tag(Chain::Presence, 0)).unwrap().is_some()
}

fn agree(world: &World, change: Change, approvers: &[usize]) {
    let public = Proposed::new(u128::from(world.now().0).to_be_bytes(), change).to_bytes();
    approvers.iter().for_each(|node| world[*node].enqueue(KIND_MEMBERSHIP, public.clone(), None));
    world.commit_times(2);
}

fn change_core(world: &World, seats: &[usize], approvers: &[usize]) {
    let seat = |node: &usize| NextSeat { node: world[*node].id(), address: format!("{}:7443", world[*node].site_id()) };
    let ends = kernel::core(world[A].base.ledger.state()).unwrap().epoch;
    agree(world, Change::Core(NextCore { ends, members: seats.iter().map(seat).collect() }), approvers);
    assert_ne!(kernel::core(world[A].base.ledger.state()).unwrap().epoch, ends);
}

fn pass_days(world: &World, days: u64) {
    world.executor.advance(days * DAY_MS);
    world.commit_filler(1);
}

#[test]
fn a_key_is_used_only_once_certified_and_any_two_holders_give_it() {
    let mut world = World::without_keys();
    step(&world, &[A, B]);
    world.commit();
    step(&world, &[A, B]);
    world.apply_uncertified();
    assert_eq!(custodians(&world), [A, B]);
    assert_eq!(error_code(ready(world[A].base.keys.for_writing(&patient(1)))), UNREACHABLE);
    share(&world, &[C]);
    assert_eq!(custodians(&world), [A, B, C], "a node that was offline finds its share in the ledger");
    register_at_b(&world);
    for pair in [[A, B], [A, C], [B, C]] {
        assert_found_through(&mut world, &pair);
    }
}

#[test]
fn a_crash_at_any_step_of_generation_or_resharing_loses_nothing() {
    for crash_at in 0..6 {
        let share_with_crash = |world: &mut World| {
            for moment in 0..6 {
                match moment % 3 {
                    0 => step(world, &HOSPITALS),
                    1 => world.apply_uncertified(),
                    _ => world.commit(),
                }
                if moment == crash_at {
                    HOSPITALS.into_iter().for_each(|node| world.restart(node));
                }
            }
            share(world, &HOSPITALS);
        };
        let mut world = World::without_keys();
        share_with_crash(&mut world);
        register_at_b(&world);
        change_core(&world, &HOSPITALS, &[A, B, CLINIC]);
        share_with_crash(&mut world);
        assert_eq!(custodians(&world), HOSPITALS, "crash at {crash_at}");
        assert_found_through(&mut world, &[C]);
    }
}

#[test]
fn the_keys_follow_the_core_and_a_needed_holder_cannot_be_shut_out() {
    let mut world = with_study_at_b();
    let (backup, key) = (world.backup_of(C), sharing(&world).commitment.public_key());
    change_core(&world, &[C, CLINIC], &[A, B, CLINIC]);
    assert_found_through(&mut world, &[A, B]);
    agree(&world, Change::Suspend(world[A].id()), &[C, CLINIC]);
    let removal = |world: &World, node: usize| Change::Remove(world[node].id()).obstacle(world[C].base.ledger.state());
    assert_eq!(removal(&world, B).unwrap(), Some(Rejection::KEY_HOLDER));
    share(&world, &[B, C, CLINIC]);
    assert_eq!((custodians(&world), removal(&world, B).unwrap()), (vec![C, CLINIC], None));

    change_core(&world, &[CLINIC], &[C, CLINIC]);
    assert_eq!(open_round(&world), None, "a single seat never gets the whole key");
    assert_eq!(removal(&world, C).unwrap(), Some(Rejection::KEY_HOLDER));
    assert_eq!(sharing(&world).commitment.public_key(), key);
    world.restore_from(C, &backup);
    assert_found_through(&mut world, &[C]);
}

#[test]
fn beside_a_single_seat_a_removed_holder_gets_no_further_key() {
    let mut world = with_study_at_b();
    change_core(&world, &[A], &[A, B]);
    agree(&world, Change::Remove(world[C].id()), &[A]);
    pass_days(&world, 365);
    share(&world, &[A, B]);
    let all = index_keys::sharings(world[A].base.ledger.state()).unwrap();
    let opens =
        |it: &Sharing| [A, B, C].map(|at| it.open(&world[at].id(), &world[at].host.credentials.sealing).is_some());
    assert_eq!(Vec::from_iter(all.iter().map(opens)), [[true, true, false]; 2]);
    assert_found_through(&mut world, &[A, B]);
}

/// Hospital A deals no share to the clinic.
fn cheat_clinic(world: &World) {
    let round = open_round(world).expect("a round");
    let own = sharing(world).open(&world[A].id(), &world[A].host.credentials.sealing);
    let mut bad = round.deal(&world[A].id(), own.as_ref(), &mut world[A].host.runtime.rng()).unwrap();
    bad.dealing.shares[round.holders().iter().position(|(node, _)| *node == world[CLINIC].id()).unwrap()] = None;
    world[A].enqueue(KEY_DEALING, bad.to_bytes(), None);
    world.commit();
}

/// Hospital A falsely reports the first dealings of the installed key as invalid.
fn accuse_dealers(world: &World, count: usize) {
    let mut verdicts = sharing(world).round.judge(&world[A].id(), &world[A].host.credentials.sealing);
    verdicts[..count].iter_mut().for_each(|it| it.1 = false);
    let public = KeyConfirmationPublic { version: VERSION, year: YEAR, verdicts };
    world[A].enqueue(KEY_CONFIRMATION, public.to_bytes(), None);
    world.commit();
}

#[test]
fn a_repair_that_only_a_proven_liar_asks_for_needs_every_holder() {
    let mut world = with_study_at_b();
    change_core(&world, &HOSPITALS, &[A, B, CLINIC]);
    share(&world, &[B, C, CLINIC]);
    accuse_dealers(&world, 2);
    let before = sharing(&world);
    // The repair that A has asked for gives it no chance to leave the clinic without a share.
    cheat_clinic(&world);
    share(&world, &[A, B, C]);
    assert_eq!(sharing(&world), before);
    share(&world, &HOSPITALS);
    assert_eq!((custodians(&world), open_round(&world)), (HOSPITALS.to_vec(), None));
    assert_found_through(&mut world, &[C]);
}

#[test]
fn a_cheat_that_has_accused_an_honest_dealer_cannot_block_the_repair() {
    let mut world = with_study_at_b();
    change_core(&world, &HOSPITALS, &[A, B, CLINIC]);
    share(&world, &[B]);
    share(&world, &[B, C, CLINIC]);
    accuse_dealers(&world, 1);
    cheat_clinic(&world);
    share(&world, &[A, B, C]);
    share(&world, &[CLINIC]);
    assert_eq!(custodians(&world), [A, B, C]);
    // A falls silent, and the repair needs the dealing of B, whom it has accused.
    share(&world, &[B, C, CLINIC]);
    assert_eq!((custodians(&world), open_round(&world)), (vec![B, C, CLINIC], None));
    assert_found_through(&mut world, &[C]);
}

#[test]
fn a_dealing_for_another_federation_is_rejected() {
    let world = World::without_keys();
    let (node, round) = (&world[A], open_round(&world).unwrap().id());
    for (federation, accepted) in [(FederationId::new(Hash::blake3(&[])), 0), (node.replica().federation(), 1)] {
        let theirs = index_keys::open_round(node.base.ledger.state(), federation, YEAR, world.now()).unwrap().unwrap();
        let dealt = theirs.deal(&node.id(), None, &mut node.host.runtime.rng()).unwrap();
        node.enqueue(KEY_DEALING, KeyDealingPublic { round, ..dealt }.to_bytes(), None);
        world.commit();
        assert_eq!(machine::count(node.base.ledger.state(), KEY_DEALING).unwrap(), accepted);
    }
}

#[test]
fn a_cheat_can_neither_block_the_repair_by_silence_nor_spoil_it() {
    let mut world = with_study_at_b();
    change_core(&world, &HOSPITALS, &[A, B, CLINIC]);
    cheat_clinic(&world);
    share(&world, &[A, B, C]);
    share(&world, &[CLINIC]);
    assert_eq!(custodians(&world), [A, B, C]);
    // A confirms its own dealing and B's, and then falls silent.
    cheat_clinic(&world);
    share(&world, &[A, B]);
    share(&world, &[B, C, CLINIC]);
    assert_eq!((custodians(&world), open_round(&world)), (vec![B, C, CLINIC], None));
    assert_found_through(&mut world, &[C]);
}

#[test]
fn a_cheated_holder_gets_a_share_by_resharing() {
    let mut world = World::without_keys();
    let (round, mut rng) = (open_round(&world).unwrap(), world[A].host.runtime.rng());
    let mut bad = round.deal(&world[A].id(), None, &mut rng).unwrap();
    let victim = round.holders().iter().position(|(node, _)| *node == world[C].id()).unwrap();
    bad.dealing.shares[victim] = None;
    // The copies of the others are rejected.
    [A, B, CLINIC].into_iter().for_each(|node| world[node].enqueue(KEY_DEALING, bad.to_bytes(), None));
    world.commit();
    assert_eq!(machine::count(world[A].base.ledger.state(), KEY_DEALING).unwrap(), 1);
    share(&world, &[A, B]);
    register_at_b(&world);
    share(&world, &[C]);
    assert_eq!(custodians(&world), [A, B]);

    // A dealer that reshares another secret than its share would change the key.
    let repair = open_round(&world).expect("a repair");
    let others = sharing(&world).open(&world[B].id(), &world[B].host.credentials.sealing);
    let wrong = repair.deal(&world[A].id(), others.as_ref(), &mut rng).unwrap();
    world[A].enqueue(KEY_DEALING, wrong.to_bytes(), None);
    world.commit();
    assert_eq!(open_round(&world), Some(repair));
    share(&world, &HOSPITALS);
    assert_eq!((custodians(&world), open_round(&world)), (vec![A, B, C], None));
    assert_found_through(&mut world, &[B, C]);
}

/// The genesis, node A's tables, and every share that its sealing key opens.
fn everything_at_a(world: &World) -> Vec<Vec<u8>> {
    let (node, mut all) = (&world[A], vec![world[A].replica().genesis().to_bytes()]);
    let tables = [CATALOGUE, OUTBOX, VAULT].map(|table| node.base.catalogue.view().scan_prefix(table, &[], 100_000));
    let ledger = replica::TABLES.map(|table| node.replica().view().scan_prefix(table, &[], 100_000));
    all.extend(tables.into_iter().chain(ledger).flat_map(|rows| rows.unwrap()).flat_map(|(key, value)| [key, value]));
    let stored = all.len();
    let bodies = (0..node.replica().size().0).map(|at| node.base.ledger.leaf(LedgerIndex(at)).unwrap().command.body);
    for body in bodies.filter(|body| body.kind == KEY_DEALING) {
        let public = KeyDealingPublic::from_bytes(&body.public).unwrap();
        for context in (0..3_u8).map(|dealer| encode(&(public.round, dealer))) {
            for sealed in public.dealing.shares.iter().flatten() {
                let opened = open_sealed(&node.host.credentials.sealing, Envelope::KeyShare, &context, sealed);
                all.extend(opened.ok().map(|share| share.to_vec()));
            }
        }
    }
    assert_eq!(all.len() - stored, 3, "one share of each dealing, its own included");
    all
}

#[test]
fn one_core_nodes_disk_and_the_genesis_yield_no_tag() {
    let offline_at_a = |world: &mut World| {
        world.network.set_down(true);
        world.restart(A);
        ready(world[A].base.keys.for_writing(&patient(1))).is_ok_and(|key| finds_records(world, &key))
    };
    let mut exposed = World::new();
    register_at_b(&exposed);
    assert!(offline_at_a(&mut exposed), "with the founding's keys, the disk suffices");

    let mut world = with_study_at_b();
    assert_found_through(&mut world, &[A, C]);
    assert!(!offline_at_a(&mut world));
    assert!(!world[A].base.ledger.domain().has_keys());
    let (commitment, input) = (sharing(&world).commitment, patient(1).canonical_bytes());
    assert!((0..3).all(|position| commitment.public_share(position) != commitment.public_key()));
    for bytes in everything_at_a(&world) {
        let as_index_keys = bytes.windows(32).filter_map(|it| VoprfServer::<Ristretto255>::new_with_key(it).ok());
        let derived = as_index_keys.map(|key| key.evaluate(&input).unwrap().to_vec());
        for secret in derived.chain(bytes.windows(64).map(<[u8]>::to_vec)) {
            assert!(!finds_records(&world, &stored_key(YEAR, secret).unwrap()));
        }
    }
}

/// A federation with a study at A that has approved shared keys.
fn upgraded() -> World {
    let world = World::with_study();
    world.activate_protocol_3();
    agree(&world, Change::ShareKeys, &[A, B]);
    world
}

/// The same in its first protected year.
pub(super) fn protected() -> World {
    let world = upgraded();
    share(&world, &HOSPITALS);
    pass_days(&world, 365);
    assert_eq!(index_keys::protected_from(world[A].base.ledger.state()).unwrap(), Some(world[A].base.keys.this_year()));
    world
}

#[test]
fn protection_waits_for_every_hospital_to_upgrade() {
    let world = World::with_study();
    world.activate_protocol_3();
    for (protocol, obstacle) in [(2, Some(Rejection::CANNOT_SHARE)), (3, None)] {
        world[CLINIC].enqueue(KIND_KNOWS, Knows::new(protocol).to_bytes(), None);
        world.commit();
        assert_eq!(Change::ShareKeys.obstacle(world[A].base.ledger.state()).unwrap(), obstacle);
    }
}

#[test]
fn a_node_that_may_have_missed_the_switch_writes_no_new_patient() {
    for has_protocol_3 in [true, false] {
        let world = World::with_study();
        if has_protocol_3 {
            world.activate_protocol_3();
        }
        ok(world[A].base.keys.for_reading(&patient(2), Caching::Store));
        world.executor.advance(365 * DAY_MS);
        let year_of = |number| ready(world[A].base.keys.for_writing(&patient(number))).ok().map(|it| it.year());
        assert_eq!([1, 2, 3].map(year_of), [Some(YEAR), None, None], "protocol 3: {has_protocol_3}");
        world.commit();
        assert_eq!(year_of(3), Some(YEAR + 1));
    }
}

/// A working copy is closed while its keys end before the ledger's last year.
#[test]
fn a_year_counts_for_readers_writers_and_working_copies_only_once_it_has_a_key() {
    let world = with_study_at_b();
    pass_days(&world, 365);
    let keys = &world[CLINIC].base.keys;
    for year in [YEAR, YEAR + 1] {
        let read = ok(keys.for_reading(&patient(1), Caching::Store)).iter().map(IdentifierKey::year).max().unwrap();
        assert_eq!([read, ok(keys.for_writing(&patient(1))).year(), keys.last_year_in_ledger().unwrap()], [year; 3]);
        share(&world, &HOSPITALS);
    }
}

#[test]
fn an_existing_federation_switches_with_the_new_year_and_does_not_fall_back() {
    let world = upgraded();
    share(&world, &HOSPITALS);
    let year_of =
        |number, priority| ready(world[A].base.keys.for_writing_as(&patient(number), priority)).map(|it| it.year());
    assert_eq!(year_of(2, Priority::Live).ok(), Some(YEAR));
    pass_days(&world, 365);
    world.network.set_down(true);
    for (number, priority, year) in
        [(1, Priority::Live, None), (1, Priority::Urgent, Some(YEAR)), (2, Priority::Urgent, None)]
    {
        assert_eq!(year_of(number, priority).ok(), year, "patient {number}, {priority:?}");
    }
    world.network.set_down(false);
    world[B].store_quiet(image("1.2.77", 1));
    world.register(B);
    let keys = ok(world[CLINIC].base.keys.for_reading(&patient(1), Caching::Forget));
    let found: Vec<_> = keys.iter().map(|key| (key.year(), finds_records(&world, key))).collect();
    assert_eq!(found, [(YEAR, true), (YEAR + 1, true)]);

    change_core(&world, &[B, C, CLINIC], &[A, B, CLINIC]);
    share(&world, &HOSPITALS);
    let (request, _) =
        blind(asks(&patient(3), YEAR + 1, YEAR + 1).remove(0), &mut world[B].host.runtime.rng()).unwrap();
    let of_demoted_founder = ok(world[A].base.evaluator.evaluate(world[B].id(), &request));
    assert_eq!(of_demoted_founder, BlindAnswer::Refused(BlindRefusal::NoShare));
}

#[test]
fn an_opt_out_without_a_key_counts_at_once_and_reaches_the_ledger_later() {
    // The clinic has no key. Hospital A has the founding's, which it must not use in the new year.
    for (at, days, year) in [(CLINIC, 0, YEAR), (A, 365, YEAR + 1)] {
        let mut world = World::with_study();
        world.network.set_down(true);
        world.executor.advance(days * DAY_MS);
        let pending = |world: &World| world[at].consent.records.pending_denials(|it| *it == patient(2)).unwrap().len();
        for _ in 0..2 {
            let (caller, id) = (world[at].caller(), patient(2).reveal_command_form());
            let answer = futures::FutureExt::now_or_never(world[at].consent.consents.opt_out(&caller, &id, None));
            assert!(answer.is_none(), "it waits for the ledger: {answer:?}");
            world.restart(at);
            assert_eq!((pending(&world), world[at].consent.records.queued_retries().unwrap()), (1, 1));
        }
        world.network.set_down(false);
        world.commit_times(4);
        assert_eq!((pending(&world), world[B].person(&patient(2)).found.consents.len()), (0, 1));
        let keys = ok(world[B].base.keys.for_reading(&patient(2), Caching::Forget));
        let used = keys.iter().filter(|key| finds_records(&world, key)).map(IdentifierKey::year);
        assert_eq!(Vec::from_iter(used), [year]);
    }
}

#[test]
fn the_index_outlasts_the_32_years_of_the_founding() {
    let world = upgraded();
    pass_days(&world, 31 * 365);
    share(&world, &HOSPITALS);
    pass_days(&world, 2 * 365);
    assert_eq!(ok(world[CLINIC].base.keys.for_writing(&patient(2))).year(), YEAR + 32, "the newest key so far");
    share(&world, &HOSPITALS);
    assert_eq!(ok(world[CLINIC].base.keys.for_reading(&patient(2), Caching::Store)).len(), 34);
}

#[test]
fn an_isolated_core_hospital_serves_cached_patients_and_emergencies() {
    let world = protected();
    ok(world[A].base.keys.for_reading(&patient(1), Caching::Store));
    world.network.set_down(true);
    assert_eq!(world[A].history_of(&patient(1), "li.wei").studies.len(), 1);
    assert_eq!(error_code(ready(world[A].base.keys.for_writing(&patient(2)))), UNREACHABLE);
    world[A].store_quiet(image_of("1.2.9", "TRIAL", "2"));
    let request =
        OpenCase { patient: "hospital:TRIAL/2".into(), holder: world[A].site_id(), reason: "车祸昏迷".into() };
    let clinic = &world[CLINIC];
    let case =
        ok(clinic.access.break_glass.open(&clinic.physician(), request, async { Ok(Confirmation::SecondFactor) }));
    assert_eq!(case.offered().len(), 1);
}

#[test]
fn a_holder_grants_twice_its_share_of_the_budget_and_reports_its_backup() {
    let world = with_study_at_b();
    let (mut request, _) = blind(asks(&patient(3), YEAR, YEAR).remove(0), &mut world[B].host.runtime.rng()).unwrap();
    request.years[0].elements = vec![[0; 32]; 20_001];
    let answer = ok(world[A].base.evaluator.evaluate(world[CLINIC].id(), &request));
    assert!(matches!(answer, BlindAnswer::Refused(BlindRefusal::OverBudget { allowed: 20_000, .. })), "{answer:?}");
    for has_backup in [true, false] {
        world[A].base.dealer.report_backup(has_backup);
        share(&world, &[A]);
        assert_eq!(index_keys::has_backup(world[B].base.ledger.state(), &world[A].id()).unwrap(), has_backup);
    }
}

#[test]
fn a_batch_of_shared_keys_gives_each_patient_their_own() {
    let world = with_study_at_b();
    (20..25).for_each(|it| world[CLINIC].store_quiet(super::backlog::chest_ct(it, 900)));
    *lock(&world.network.evaluations) = 0;
    world.register(CLINIC);
    assert_eq!(*lock(&world.network.evaluations), 2, "one request to each of two holders");
    super::backlog::assert_found(&world, 20..25);
}
