//! Who gets patient keys from a core node, and how many.

use std::pin::pin;

use futures::FutureExt;
use tessera_federation::blind::{Evaluated, asks, blind};
use tessera_federation::wire::v1::{BlindAnswer, BlindRefusal, BlindRequest};

use super::harness::{A, B, REGULATOR, SECOND_MS, World, error_code, ok, patient, ready};
use crate::SiteError;
use crate::patient_keys::{Caching, KeyError};
use crate::ports::Runtime;
use crate::store::Prefix;

/// What each of three core nodes answers for a node without registrations.
const SHARE: usize = 10_000;

/// A request for this year's keys of these patients.
fn request(world: &World, patients: std::ops::Range<u32>) -> BlindRequest {
    let year = world[A].base.keys.this_year();
    let wanted = patients.flat_map(|number| asks(&patient(number), year, year).remove(0)).collect();
    blind(wanted, &mut world[A].host.runtime.rng()).expect("a request").0
}

#[test]
fn a_regulator_cannot_look_up_patients() {
    let world = World::new();
    let answer_to = |asking: usize| ok(world[A].base.evaluator.evaluate(world[asking].id(), &request(&world, 1..2)));
    assert_eq!(answer_to(REGULATOR), BlindAnswer::Refused(BlindRefusal::Observer));
    assert!(matches!(answer_to(B), BlindAnswer::Evaluated(_)));
    let history = ready(world[REGULATOR].history.of(&world[REGULATOR].caller(), "hospital:TRIAL/1"));
    assert_eq!(error_code(history), Some("keys.observer"));
}

#[test]
fn the_charge_to_a_budget_is_durable_before_the_answer() {
    let mut world = World::new();
    let (asking, request) = (world[B].id(), request(&world, 1..2));
    {
        let disk = world[A].host.disk.clone().auto_flush(false);
        let mut answer = pin!(world[A].base.evaluator.evaluate(asking, &request));
        assert!(answer.as_mut().now_or_never().is_none(), "answered before the charge was durable");
        disk.flush_all();
        assert!(matches!(ok(answer), BlindAnswer::Evaluated(_)));
    }
    world.restart(A);
    let stored = world[A].base.store.get(Prefix::KeysEvaluated, asking.hash().as_bytes()).expect("a working disk");
    let mut evaluated: Evaluated = stored.expect("a charge");
    let mut whole_share = request.clone();
    whole_share.years[0].elements = vec![[0; 32]; SHARE];
    let refused = evaluated.charge(world.now(), &whole_share, 0).expect_err("a crash gives nothing back");
    assert_eq!((refused.used, refused.allowed), (1, SHARE as u64));
}

#[test]
fn an_exhausted_budget_reports_the_next_attempt_and_the_core_is_not_asked_before() {
    let world = World::new();
    // Each of the other core nodes would have a budget of its own.
    world.network.set_down(true);
    let node = &world[A];
    let keys_of = |number| ready(node.base.keys.for_reading(&patient(number), Caching::Store));
    let retry_in_ms = |error: Option<SiteError>| match error {
        Some(SiteError::Keys(KeyError::BudgetExhausted { allowed: 10_000, retry_in_ms: Some(ms), .. })) => ms,
        other => panic!("the budget is not exhausted: {other:?}"),
    };
    assert!(keys_of(1).is_ok());
    // It is charged before its elements are found to be invalid.
    let mut bulk = request(&world, 100..101);
    bulk.years[0].elements = vec![[0; 32]; SHARE - 1];
    assert_eq!(ok(node.base.evaluator.evaluate(node.id(), &bulk)), BlindAnswer::Refused(BlindRefusal::Malformed));
    let first = retry_in_ms(keys_of(200).err());
    assert!(keys_of(1).is_ok(), "cached keys need no core");
    world.executor.advance(SECOND_MS);
    assert_eq!(retry_in_ms(keys_of(300).err()), first - SECOND_MS, "asking again would have restarted the cooldown");
}
