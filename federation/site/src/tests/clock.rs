//! A wrong wall clock dates no record, extends no consent and deletes no code.

use tessera_consensus::UnixMillis;
use tessera_consensus::clock::{BootId, ClockFloor, ConfirmError, TrustedClock};
use tessera_federation::confirmation::{HandedOut, PatientCode};

use super::harness::{A, B, SECOND_MS, World, error_code, ok, patient, treatment_at_b};
use crate::store::Prefix;
use crate::{DAY_MS, lock};

#[test]
fn the_lower_bound_follows_certificates_and_not_the_wall_clock() {
    let world = World::new();
    let clock = &world[A].base.clock;
    assert_eq!(Some(clock.lower_bound()), world[A].base.ledger.certified_at());
    world.executor.advance(SECOND_MS);
    assert_eq!((clock.lower_bound(), clock.ahead_ms()), (world.now(), None));
    world[A].host.runtime.set_wall_error(400 * DAY_MS as i64);
    assert_eq!((clock.lower_bound(), clock.ahead_ms()), (world.now(), Some(400 * DAY_MS)));
}

#[test]
fn a_wall_clock_that_is_ahead_dates_no_lookup_and_issues_or_ends_no_code() {
    let world = World::new();
    let (node, person, today) = (&world[A], patient(1), world.now());
    let code = node.issue_code(&person, treatment_at_b()).expect("a code").reveal();
    node.host.runtime.set_wall_error(DAY_MS as i64);
    assert_eq!(node.base.clock.now(), today);
    assert_eq!(error_code(node.issue_code(&person, treatment_at_b())), Some("consent.clock_ahead"));
    node.history_of(&person, "d001");

    node.host.runtime.set_wall_error(0);
    world.executor.advance(DAY_MS);
    node.history_of(&person, "d001");
    let report = ok(node.lookups.log.report(&node.caller(), Some(&person.reveal_command_form())));
    let times: Vec<u64> = report.lookups.iter().map(|lookup| lookup.time_ms).collect();
    assert_eq!(times, [today.0 + DAY_MS, today.0]);
    world.grant_for(B, &person, 30 * DAY_MS, Some(&code));
    assert!(node.allows(&person), "the code is still valid");
}

#[test]
fn an_expired_code_is_deleted_by_the_lower_bound_and_not_by_the_wall_clock() {
    let world = World::new();
    let (node, person, now) = (&world[A], patient(1), world.now());
    let yesterday = UnixMillis(now.0 - DAY_MS);
    let terms = treatment_at_b().terms(yesterday).expect("valid terms");
    let expired = HandedOut::new(&PatientCode::from_bytes([7; 10]), node.site_id(), terms, yesterday);
    node.base.store.write(Prefix::Codes, &person.canonical_bytes(), &vec![expired]).expect("a working disk");
    // After a year without certificates, either that year has passed or the wall clock is wrong.
    let a_year_ago = UnixMillis(now.0 - 366 * DAY_MS);
    let uncertain = TrustedClock::new(ClockFloor::default(), Some(a_year_ago), BootId([0; 16]), now);
    let confirmed = *lock(node.base.clock.state());
    for (clock, expected) in [(uncertain, "the expired code and a new one"), (confirmed, "the two new codes")] {
        *lock(node.base.clock.state()) = clock;
        node.issue_code(&person, treatment_at_b()).expect("a code");
        assert_eq!(node.consent.codes.issued_to(&person).expect("a working disk").len(), 2, "{expected}");
    }
}

#[test]
fn a_restart_with_a_clock_ahead_dates_nothing_by_it_until_the_operator_confirms() {
    let mut world = World::new();
    world[A].base.clock.save().expect("a working disk");
    ok(world[A].users.audit.sync());
    world.restart_with(A, |host| host.runtime.set_wall_error(365 * DAY_MS as i64));
    let (node, clock) = (&world[A], &world[A].base.clock);
    assert_eq!((clock.now(), clock.ahead_ms()), (world.now(), Some(365 * DAY_MS)));
    assert_eq!(ok(node.confirm_time(&node.caller(), world.now())), Err(ConfirmError::Differs));
    assert_eq!(ok(node.confirm_time(&node.caller(), clock.wall())), Ok(()));
    assert_eq!((clock.now(), clock.hold(), clock.lower_bound()), (clock.wall(), None, world.now()));
}
