//! The lookup log lists a patient's lookups in order, and detects later changes.

use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{AUDIT_ANCHOR, AuditAnchorPublic};

use super::harness::{A, Node, REGULATOR, World, ok, patient};
use crate::features::audit::Head;
use crate::features::history::{ChainCheck, Lookup, LookupError, LookupReport, Occasion};
use crate::store::Prefix;
use crate::{DAY_MS, Result, SiteError};

fn three_lookups() -> World {
    let world = World::new();
    for (number, user) in [(1, "d001"), (2, "d002"), (1, "")] {
        world[A].history_of(&patient(number), user);
    }
    world
}

fn report(node: &Node, number: u32) -> LookupReport {
    ok(node.lookups.log.report(&node.caller(), Some(&patient(number).reveal_command_form())))
}

fn users(node: &Node, number: u32) -> Vec<String> {
    report(node, number).lookups.into_iter().map(|lookup| lookup.user).collect()
}

fn verify(node: &Node) -> Result<ChainCheck> {
    node.lookups.log.verify(0)
}

fn anchor(node: &Node, now: UnixMillis) {
    node.lookups.log.anchor_finished_day(now).expect("a working disk");
}

fn set_head(node: &Node, head: &Head) {
    node.base.store.write(Prefix::LookupHead, b"head", head).expect("a working disk");
}

/// Changes a record, as somebody with the site key could.
fn tamper(node: &Node, number: u64, change: impl FnOnce(&mut Lookup)) {
    let (store, name) = (&node.base.store, number.to_be_bytes());
    let mut lookup: Lookup = store.get(Prefix::Lookups, &name).expect("a working disk").expect("a record");
    change(&mut lookup);
    store.write(Prefix::Lookups, &name, &lookup).expect("a working disk");
}

#[test]
fn only_the_patients_lookups_are_listed_newest_first() {
    let mut world = three_lookups();
    assert_eq!(users(&world[A], 1), ["", "d001"]);
    assert_eq!(users(&world[A], 2), ["d002"]);
    assert!(users(&world[A], 3).is_empty(), "nobody looked this patient up");
    world.restart(A);
    assert_eq!(users(&world[A], 1), ["", "d001"], "after a crash");
}

#[test]
fn a_finished_day_is_anchored_once_and_confirmed_by_the_ledger() {
    let world = three_lookups();
    let (node, tomorrow) = (&world[A], world.now().plus_ms(DAY_MS));
    anchor(node, world.now());
    assert_eq!(node.outbox().waiting(), 0, "the day is not over");
    anchor(node, tomorrow);
    anchor(node, tomorrow);
    assert_eq!(node.outbox().waiting(), 1);
    world.commit();
    assert_eq!(verify(node).expect("intact"), ChainCheck { records: 3, days_confirmed: 1, ..ChainCheck::default() });
}

#[test]
fn a_regulator_queues_no_anchor_and_discards_those_of_an_earlier_release() {
    let world = World::new();
    let node = &world[REGULATOR];
    node.lookups.log.submit_lookup(&node.caller(), Occasion::History, &[], 0).map(drop).expect("a working disk");
    anchor(node, world.now().plus_ms(DAY_MS));
    assert_eq!(node.outbox().waiting(), 0);
    assert_eq!(verify(node).expect("intact"), ChainCheck { records: 1, ..ChainCheck::default() });

    let draft = crate::submission::CommandContext::None.draft(Lane::Bulk, AUDIT_ANCHOR, vec![1], None);
    node.outbox().enqueue(vec![draft], Default::default()).map(drop).expect("a working disk");
    assert_eq!(node.outbox().waiting(), 1);
    node.start();
    world.executor.advance(1_000);
    assert_eq!(node.outbox().waiting(), 0);
}

#[test]
fn a_wall_clock_that_is_behind_adds_no_record_to_an_anchored_day() {
    let world = three_lookups();
    let node = &world[A];
    world.executor.advance(DAY_MS);
    node.host.runtime.set_wall_error(-(DAY_MS as i64));
    anchor(node, node.base.clock.lower_bound());
    assert_eq!(node.outbox().waiting(), 1, "by the trusted time the day is over");
    node.history_of(&patient(1), "d004");
    world.commit();
    assert_eq!(verify(node).expect("intact"), ChainCheck { records: 4, days_confirmed: 1, ..ChainCheck::default() });
}

#[test]
fn a_restored_log_answers_and_reports_what_it_lacks() {
    let world = World::new();
    let node = &world[A];
    node.history_of(&patient(1), "d001");
    let backup = node.lookups.log.head().expect("a working disk");
    node.history_of(&patient(1), "d002");
    anchor(node, backup.day().plus_ms(DAY_MS));
    world.commit();
    let days = vec![backup.day()];
    for (head, expected) in [
        (backup, ChainCheck { records: 1, days_differing: days.clone(), ..ChainCheck::default() }),
        (Head::default(), ChainCheck { days_missing: days, ..ChainCheck::default() }),
    ] {
        set_head(node, &head);
        assert_eq!(report(node, 1).chain, expected);
    }
}

#[test]
fn an_altered_or_missing_record_is_named() {
    type Change = fn(&Node);
    let table: [(Change, Option<LookupError>); 4] = [
        (|_| {}, None),
        // The next record is the first whose hash link breaks.
        (|node| tamper(node, 0, |lookup| lookup.user = "d009".into()), Some(LookupError::RecordAltered(1))),
        (|node| tamper(node, 2, |lookup| lookup.studies += 1), Some(LookupError::HeadAltered)),
        (
            |node| assert!(node.base.store.remove(Prefix::Lookups, &1u64.to_be_bytes()).is_ok()),
            Some(LookupError::RecordMissing(1)),
        ),
    ];
    for (change, expected) in table {
        let world = three_lookups();
        change(&world[A]);
        let expected = expected.map_or(Ok(3), |error| Err(SiteError::from(error)));
        // Errors have no equality.
        assert_eq!(format!("{:?}", verify(&world[A]).map(|check| check.records)), format!("{expected:?}"));
    }
}

#[test]
fn a_head_is_anchored_once_its_day_is_over() {
    let world = World::new();
    let (node, noon_ms) = (&world[A], DAY_MS / 2);
    for (name, unanchored, chain_ms, now_ms, expected) in [
        ("no record", 0, noon_ms, 3 * DAY_MS, None),
        ("the same day", 2, noon_ms, DAY_MS - 1, None),
        ("midnight", 2, noon_ms, DAY_MS, Some((0, DAY_MS))),
        ("days later", 2, DAY_MS + 1, 9 * DAY_MS, Some((DAY_MS, 2 * DAY_MS))),
    ] {
        set_head(node, &Head { unanchored, chain_ms, ..Head::default() });
        let before = node.outbox().waiting() as usize;
        anchor(node, UnixMillis(now_ms));
        let queued = node.outbox().untold(10).expect("a working disk");
        let queued = queued.get(before).map(|(.., public)| AuditAnchorPublic::from_bytes(public).expect("an anchor"));
        assert_eq!(queued.map(|anchor| (anchor.from.0, anchor.until.0)), expected, "{name}");
    }
}
