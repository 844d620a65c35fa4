//! A revocation has one recorded time everywhere, and a deadline that no holder outlasts.

use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_consensus::{LedgerIndex, UnixMillis};
use tessera_federation::machine;
use tessera_policy::{ConsentId, Purpose};
use tessera_storage::engine::Batch;

use super::harness::{A, B, C, FRESHNESS_LIMIT_MS, HOUR_MS, SECOND_MS, World, ok, patient, site_id};
use crate::DAY_MS;
use crate::features::consent::{RevocationTimes, revocation_draft};
use crate::features::contracts::ProposeContract;

const SKEW_MS: u64 = 10_000;
const LIMIT_MS: u64 = FRESHNESS_LIMIT_MS + SKEW_MS;

/// Hospital A's revocation of a new grant, applied everywhere and certified nowhere.
struct Revocation {
    consent: ConsentId,
    index: LedgerIndex,
    entered: UnixMillis,
}

impl Revocation {
    fn apply(world: &World) -> Self {
        let consent = world.grant(A, &patient(1));
        world[A].base.commands.enqueue(vec![revocation_draft(consent)], Batch::new()).expect("queued");
        world.executor.advance(SECOND_MS);
        world.apply_uncertified();
        let record = machine::consent(world[A].replica().view(), &consent).expect("a working disk");
        Self { consent, index: record.and_then(|record| record.revoked).expect("revoked"), entered: world.now() }
    }

    /// The recorded time and the deadline that a site states.
    fn times(&self, world: &World, at: usize) -> (Option<UnixMillis>, Option<UnixMillis>) {
        let RevocationTimes { recorded, deadline } = ok(world[at].consent.deadlines.times(&self.consent, self.index));
        (recorded, deadline)
    }
}

/// Gives one node a certificate of the whole ledger.
fn certify(world: &World, at: usize, time: UnixMillis) {
    world[at].take_certificate(world.certificate(time));
}

#[test]
fn the_times_do_not_depend_on_when_a_site_first_lists_them() {
    let world = World::new();
    let revocation = Revocation::apply(&world);
    let (certified, late) = (revocation.entered.plus_ms(SECOND_MS), revocation.entered.plus_ms(90 * DAY_MS));
    certify(&world, A, certified);
    certify(&world, C, certified);
    let expected = (Some(revocation.entered), Some(certified.plus_ms(LIMIT_MS)));
    assert_eq!(revocation.times(&world, A), expected);
    certify(&world, C, late);
    assert_eq!(revocation.times(&world, C), expected);

    // A site that was offline cannot know how early the entry was certified.
    certify(&world, B, late);
    assert_eq!(revocation.times(&world, B), (expected.0, Some(late.plus_ms(LIMIT_MS))));
}

#[test]
fn the_deadline_of_an_entry_that_is_certified_late_counts_from_its_certification() {
    let world = World::new();
    let revocation = Revocation::apply(&world);
    assert_eq!(revocation.times(&world, C), (None, None));
    let certified = revocation.entered.plus_ms(HOUR_MS);
    certify(&world, C, certified);
    assert_eq!(revocation.times(&world, C), (Some(revocation.entered), Some(certified.plus_ms(LIMIT_MS))));
}

#[test]
fn the_deadline_includes_a_contract_that_has_ended_since() {
    let world = World::new();
    let (with, purposes) = (vec![site_id("hospital-b")], vec![Purpose::Treatment]);
    let proposal = ProposeContract { with, purposes, offline_ms: 72 * HOUR_MS, days: 30 };
    let proposed = world.while_committing(world[A].contracts.propose(&world[A].caller(), proposal));
    let (contract, caller) = (proposed.expect("proposed").terms.contract, world[B].caller());
    world.while_committing(world[B].contracts.agree(&caller, contract)).expect("agreed");
    let revocation = Revocation::apply(&world);
    let certified = world.now();
    certify(&world, C, certified);
    world.while_committing(world[B].contracts.end(&caller, contract)).expect("ended");
    assert_eq!(revocation.times(&world, C).1, Some(certified.plus_ms(72 * HOUR_MS + SKEW_MS)));
}

#[test]
fn a_pruned_entry_keeps_its_deadline_and_gets_no_invented_time() {
    let world = World::new();
    let revocation = Revocation::apply(&world);
    let certified = world.now();
    certify(&world, C, certified);
    world.commit_filler(BUNDLE);
    let replica = world[C].replica();
    while replica.thin_out(ReplicaRole::Light, &world[C].id(), replica.size()).expect("a working disk") {}
    world.network.set_down(true);
    // That no peer answers is no error.
    ok(world[C].base.pruned.restore(vec![revocation.index]));
    assert_eq!(revocation.times(&world, C), (None, Some(certified.plus_ms(LIMIT_MS))));
}
