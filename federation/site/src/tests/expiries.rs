//! End dates warn in time, and renewal clears the finding.

use tessera_consensus::UnixMillis;
use tessera_policy::Purpose;

use super::harness::{A, B, HOUR_MS, World, site_id};
use crate::DAY_MS;
use crate::expiry::{Expiry, Kind};
use crate::features::contracts::{ContractState, ProposeContract};

#[test]
fn the_notice_is_sixty_days_or_the_last_part_of_a_short_life() {
    for (kind, life, day, expected) in [
        (Kind::Token, 365, 304, None),
        (Kind::Token, 365, 306, Some("token.expiring")),
        (Kind::Token, 365, 3_000, Some("token.expired")),
        (Kind::Token, 30, 19, None),
        (Kind::Token, 30, 21, Some("token.expiring")),
        (Kind::Certificate, 90, 62, None),
        (Kind::Certificate, 90, 70, Some("certificate.expiring")),
        (Kind::RevocationList, 7, 6, None),
    ] {
        let it = Expiry::new(kind, String::new(), UnixMillis(life * DAY_MS), ["a", "b", "c"].map(Into::into));
        assert_eq!(it.finding(UnixMillis(day * DAY_MS), "").map(|it| it.code), expected, "{kind:?} {life} {day}");
    }
}

#[test]
fn a_contract_is_listed_until_both_parties_have_renewed_it_or_one_ends_it() {
    let world = World::new();
    let (a, b) = (world[A].caller(), world[B].caller());
    let listed = || Vec::from_iter(world[A].expiries(&a).expect("a list").into_iter().map(|it| it.id));
    let agreed = |purposes, days| {
        let terms = ProposeContract { with: vec![site_id("hospital-b")], purposes, offline_ms: HOUR_MS, days };
        let id = world.while_committing(world[A].contracts.propose(&a, terms)).expect("proposed").terms.contract;
        world.while_committing(world[B].contracts.agree(&b, id)).map(|_| id).expect("agreed")
    };
    let old = agreed(vec![Purpose::Treatment, Purpose::Consultation], 30);
    let narrower = agreed(vec![Purpose::Treatment], 100);
    assert_eq!(listed().len(), 2, "consultations would still stop");
    world.while_committing(world[A].contracts.end(&a, narrower)).expect("ended");

    let new = world.while_committing(world[A].contracts.renew(&a, old, 365)).expect("proposed").terms.contract;
    assert_eq!(listed(), [old.to_string()]);
    let renewed = world.while_committing(world[B].contracts.renew(&b, old, 365)).expect("agreed");
    assert_eq!((renewed.terms.contract, renewed.state), (new, ContractState::InForce));
    assert_eq!(listed(), [new.to_string()]);
}
