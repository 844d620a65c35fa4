//! The indexes give complete answers, also over the records of earlier releases, and spare reading everything.

use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::wire::v1::{self, Basis, Challenge, RetrievalId, RetrievalRequest, StudyRef};
use tessera_federation::{DisclosureId, RecordId};
use tessera_policy::{Purpose, Role, Uid};
use tessera_storage::engine::Batch;

use super::harness::{A, B, Node, World, examined, identifier, image_of, ok, patient, ready};
use crate::features::assessment::{MappingChange, MappingTarget};
use crate::features::audit::{Action, AuditFilter, Concerning};
use crate::store::{Prefix, VAULT};

/// The result, and the rows that it took.
fn counting<T>(node: &Node, work: impl FnOnce() -> T) -> (T, usize) {
    let before = node.host.disk.reads();
    (work(), node.host.disk.reads() - before)
}

fn delete(node: &Node, prefixes: &[Prefix]) {
    let mut batch = Batch::new();
    prefixes.iter().for_each(|prefix| _ = batch.delete_range(VAULT, [*prefix as u8], [*prefix as u8 + 1]));
    node.base.store.submit(batch).unwrap();
}

/// Restarts hospital A with what release 35aa1ad would have stored.
fn upgrade(world: &mut World) {
    delete(&world[A], &[Prefix::IndexProgress, Prefix::AuditIndex, Prefix::DisclosureIndex, Prefix::CrosswalkIndex]);
    world.restart(A);
}

/// Record `n` is of user `n % 3` and patient `n % 100 + 1`.
fn record_views(node: &Node, count: u32) {
    let first = node.users.audit.count().unwrap() as u32;
    for number in first..first + count {
        let about = Concerning::Identifiers(vec![patient(number % 100 + 1)]);
        let caller = node.signed_in(&format!("User{}", number % 3), Role::Physician);
        ready(node.users.audit.record_change(&caller, Action::View, about, String::new()));
    }
}

fn audit_numbers(node: &Node, patient: Option<&str>, user: Option<&str>) -> Vec<u64> {
    let (mut numbers, mut before) = (Vec::new(), Some(u64::MAX));
    while before.is_some() {
        let filter = AuditFilter { patient: patient.map(Into::into), user: user.map(Into::into), before, limit: 70 };
        let page = ok(node.users.audit.search(&node.physician(), filter));
        assert!(!page.is_incomplete);
        numbers.extend(page.records.iter().map(|it| it.number));
        before = page.next;
    }
    numbers
}

#[test]
fn the_audit_trail_is_complete_at_every_step_of_its_indexing() {
    const PATIENT: Option<&str> = Some("hospital:TRIAL/1");
    let mut world = World::new();
    let check = |node: &Node| {
        for (patient, user, step) in
            [(PATIENT, None, 100), (None, Some("user0"), 3), (PATIENT, Some("USER0"), 300), (None, None, 1)]
        {
            let expected = (0..node.users.audit.count().unwrap()).rev().filter(|number| number.is_multiple_of(step));
            assert_eq!(audit_numbers(node, patient, user), Vec::from_iter(expected), "{patient:?} {user:?}");
        }
    };
    record_views(&world[A], 400);
    check(&world[A]);
    upgrade(&mut world);
    check(&world[A]);
    while world[A].users.audit.index_page().unwrap() {
        record_views(&world[A], 25);
        world.restart(A);
        check(&world[A]);
    }
    let node = &world[A];
    let (found, reads) = counting(node, || audit_numbers(node, PATIENT, None));
    assert!(found.len() == 10 && reads < 100, "{found:?} took {reads} reads");
    node.history_of(&patient(1), "user1");
    record_views(node, 50);
    let (report, reads) = counting(node, || ok(node.lookups.log.report(&node.caller(), PATIENT)));
    assert!(report.lookups.len() == 1 && reads < 200, "{reads} reads");

    delete(node, &[Prefix::AuditIndex]);
    ok(node.lookups.log.report(&node.caller(), None));
    check(node);
}

/// Disclosure `n` is made at time `n`, to user `n % 2`, of patient `n % 50 + 1`.
pub(super) fn disclose(world: &World, number: u8) {
    let (node, mut batch, seen) = (&world[A], Batch::new(), world[A].base.ledger.seen().unwrap());
    let (study_uid, record) = (Uid::parse(&format!("1.9.{}", number % 50 + 1)).unwrap(), RecordId::from_bytes([0; 16]));
    let request = RetrievalRequest {
        version: v1::VERSION,
        id: RetrievalId::from_bytes([number; 16]),
        federation: node.replica().federation(),
        challenge: Challenge::from_bytes([number; 32]),
        requester: world[B].id(),
        requester_site: world[B].site_id(),
        holder: node.id(),
        user: world[B].signed_in(&format!("User{}", number % 2), Role::Physician).assertion().unwrap(),
        study: StudyRef { site: node.site_id(), record, revision: 1, study_uid, commitment: seen.root },
        purpose: Purpose::Treatment,
        basis: Basis::default(),
        break_glass: None,
        created: UnixMillis(number.into()),
        seen,
    };
    let signed = request.sign(&world[B].host.credentials.command);
    node.users.audit.put_disclosure(&mut batch, DisclosureId::from_bytes([number; 16]), &signed).unwrap();
    node.base.store.submit(batch).unwrap();
}

#[test]
fn disclosures_are_listed_without_reading_the_others() {
    let mut world = World::with_study();
    (1..=50).for_each(|it| world[A].store_quiet(image_of(&format!("1.9.{it}"), "TRIAL", &it.to_string())));
    (0..200).for_each(|number| disclose(&world, number));
    delete(&world[A], &[Prefix::DisclosedPatients]);
    upgrade(&mut world);
    assert!(world[A].users.audit.index_page().unwrap());
    world.restart(A);
    let node = &world[A];
    let list = |caller, patient: Option<&str>, user: Option<&str>, limit| {
        let (found, has_more) =
            ok(node.users.audit.newest_disclosures(&caller, patient.map(Into::into), user.map(Into::into), limit));
        (Vec::from_iter(found.iter().map(|it| it.requested.0)), has_more)
    };
    assert_eq!(list(node.caller(), None, None, 200), ((0..200).rev().collect(), false), "during the build");
    (200..250).for_each(|number| disclose(&world, number));
    for (caller, patient, user, expected) in [
        (node.caller(), Some("hospital:TRIAL/8"), None, (vec![207, 157, 107, 57, 7], false)),
        (node.caller(), Some("hospital:TRIAL/8"), Some("user0"), (vec![], false)),
        (node.caller(), None, Some("USER0"), (vec![248, 246, 244, 242, 240], true)),
        (node.physician(), None, None, (vec![249, 248, 247, 246, 245], true)),
        (world[B].physician(), Some("hospital:TRIAL/8"), None, (vec![], false)),
    ] {
        let (found, reads) = counting(node, || list(caller, patient, user, 5));
        assert_eq!(found, expected, "{patient:?} {user:?}");
        assert!(reads < 100, "{patient:?} {user:?}: {reads} reads");
    }
}

#[test]
fn a_start_reads_the_crosswalk_only_after_an_upgrade_or_a_change_of_issuers() {
    let mut world = World::new();
    world.restart(A);
    let without_rows = world[A].host.disk.reads();
    let rows = Vec::from_iter((200..300).map(|it| format!("HIS,P{it},hospital,TRIAL/Q{it}")));
    assert_eq!(world[A].load_rows(&Vec::from_iter(rows.iter().map(String::as_str))).new, 100);
    let linked = |node: &Node, issuer: &str| {
        let pairs = |it| node.identity.identities.supported_pairs(&identifier(&format!("hospital:{issuer}/P{it}")));
        (200..300).filter(|it| pairs(*it).unwrap().eq([identifier(&format!("hospital:TRIAL/Q{it}"))])).count()
    };
    upgrade(&mut world);
    world.restart(A);
    assert_eq!(world[A].host.disk.reads(), without_rows);
    assert_eq!(linked(&world[A], "HIS@HOSPITAL-A"), 100);
    world.restart_with(A, |host| host.config.shared_issuers.push("HIS".into()));
    assert_eq!(["HIS", "HIS@HOSPITAL-A"].map(|issuer| linked(&world[A], issuer)), [100, 0]);
}

#[test]
fn a_changed_mapping_revisits_only_the_studies_with_its_text() {
    let mut world = World::with_study();
    let uids = Vec::from_iter((0..40).map(|it| format!("1.8.{it}")));
    uids.iter().for_each(|uid| world[A].store_quiet(examined(uid, 1, "方案甲")));
    world.publish(A);
    // As after an upgrade, where the scan builds the index.
    delete(&world[A], &[Prefix::StudiesByText, Prefix::AssessmentScan]);
    world.publish(A);
    let map = |node: &Node, text: &str, item: Option<&str>| {
        let (target, items) =
            (MappingTarget::Text { modality: String::new(), text: text.into() }, item.map(|it| vec![it.into()]));
        ok(node.quality.review.map(&node.caller(), None, vec![MappingChange { target, items }]));
    };
    for item in [Some("CT-HEAD"), Some("CT-CHEST"), None] {
        map(&world[A], "方案 甲", item);
        world.restart(A);
        let assessor = &world[A].quality.assessor;
        assert!(assessor.is_scanning().unwrap());
        (0..2).for_each(|_| world.publish(A));
        for uid in &uids {
            assert_eq!(assessor.get(uid).unwrap().unwrap().summary().items, Vec::from_iter(item));
        }
    }
    map(&world[A], "方案乙", Some("CT-HEAD"));
    let (_, reads) = counting(&world[A], || world[A].quality.assessor.round().unwrap());
    assert!(reads < 10 && !world[A].quality.assessor.is_scanning().unwrap(), "{reads} reads");
}
