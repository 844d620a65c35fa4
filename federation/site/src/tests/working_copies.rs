//! Hospital B's working copy of hospital A's study, and the consents that the patient revokes at hospital B.

use tessera_consensus::ids::HashAlgorithm;
use tessera_consensus::{Hash, SiteId};
use tessera_federation::wire::v1::{self, Manifest, ManifestObject, ObjectContent};
use tessera_federation::{DisclosureId, RecordId};
use tessera_policy::{ConsentId, Purpose, Uid};

use super::harness::{A, B, HOUR_MS, World, image, object, ok, patient, site_id};
use crate::DAY_MS;
use crate::catalogue::ObjectRecord;
use crate::catalogue::copies::{self, Closed, CopyId, CopyRecord};
use crate::features::consent::Revoked;
use crate::features::disclosure::{Allowed, FetchScope};
use crate::store::Prefix;

const STUDY: &str = "1.2.3";

fn uid(text: &str) -> Uid {
    Uid::parse(text).expect("a UID")
}

fn copy_id() -> CopyId {
    CopyId { holder: site_id("hospital-a"), record: RecordId::from_bytes([1; 16]), revision: 1 }
}

fn scope<'a>(world: &World, holder: &'a SiteId, study: &'a Uid) -> FetchScope<'a> {
    FetchScope { requester: world[B].site_id(), holder, study, purpose: Purpose::Treatment, at: world.now() }
}

fn manifest(world: &World, ObjectRecord { description, receipt, hash, size, .. }: &ObjectRecord) -> Manifest {
    let CopyId { holder: site, record, revision } = copy_id();
    let hash = Hash::from_parts(HashAlgorithm::Blake3, *hash);
    let objects = vec![ManifestObject {
        series_uid: uid(&description.series),
        sop_class: uid(&description.sop_class),
        sop_instance: uid(&description.sop_instance),
        content: ObjectContent::Verified { transfer_syntax: uid(&receipt.transfer_syntax), bytes: *size, hash },
    }];
    Manifest { version: v1::VERSION, site, study_uid: uid(STUDY), record, revision, created: world.now(), objects }
}

/// Leaves the copy as a fetch that the holder has allowed would.
fn fetch(world: &World) -> CopyRecord {
    let (node, id, study, now_ms) = (&world[B], copy_id(), uid(STUDY), world.now().0);
    let (person, seen) = (node.person(&patient(1)), node.replica().certified_size().0);
    let object = object("hospital-b", image(STUDY, 1), now_ms);
    node.base.catalogue.begin_copy(&id, &manifest(world, &object), now_ms, now_ms + DAY_MS).expect("a working disk");
    node.base.catalogue.add_to_copy(&id, &object).expect("a working disk");
    let allowed = Allowed { disclosure: DisclosureId::from_bytes([1; 16]), is_complete: true };
    ok(node.disclosure.copies.authorise(
        Default::default(),
        &id,
        &person,
        &scope(world, &id.holder, &study),
        allowed,
        seen,
    ))
}

fn why_closed(world: &World) -> Option<Closed> {
    let copy = copies::copy(world[B].base.catalogue.view(), &copy_id()).expect("a working disk").expect("the copy");
    world[B].disclosure.copies.why_closed(&copy, Some(Purpose::Treatment)).expect("a decision")
}

/// Whether hospital B refuses a fetch without contacting the holder.
fn is_fetch_refused(world: &World) -> bool {
    let (person, holder, study) = (world[B].person(&patient(1)), site_id("hospital-a"), uid(STUDY));
    let revoked = world[B].disclosure.copies.all_revoked_here(&person.found, &scope(world, &holder, &study));
    revoked.expect("a decision").is_some()
}

/// Without the patient's identifier, nothing reaches the ledger.
fn revoke_locally(world: &World, consent: ConsentId) {
    let revoked = world.revoke(B, consent, None);
    assert!(matches!(revoked, Ok(Revoked::OnlyHere { .. })), "{revoked:?}");
}

#[test]
fn a_local_revocation_closes_earlier_fetches_and_not_those_under_a_new_grant() {
    let mut world = World::new();
    let state = |world: &World| (why_closed(world), is_fetch_refused(world));
    let first = world.grant(A, &patient(1));
    fetch(&world);
    assert_eq!(state(&world), (None, false));

    let closed = Some(Closed::Revoked(first));
    revoke_locally(&world, first);
    assert_eq!(state(&world), (closed, true), "at once, although the holder does not know of it");
    world.grant(B, &patient(1));
    assert_eq!(state(&world), (closed, true), "the requester's own attestation does not help");
    world.restart(B);
    world.commit();
    assert_eq!(state(&world), (closed, true), "after a restart");

    let second = world.grant(A, &patient(1));
    assert_eq!(state(&world), (closed, false), "a new grant allows a new fetch, and does not reopen the old one");
    fetch(&world);
    assert_eq!(why_closed(&world), None);
    revoke_locally(&world, first);
    assert_eq!(why_closed(&world), None, "revoking the first grant again closes nothing more");
    assert!(world[B].consent.records.is_revoked_here(&first).expect("a working disk"), "and it stays revoked");
    revoke_locally(&world, second);
    assert_eq!(state(&world), (Some(Closed::Revoked(second)), true));
}

#[test]
fn an_unreadable_local_revocation_closes_what_was_fetched_before_this_start() {
    let mut world = World::new();
    let first = world.grant(A, &patient(1));
    fetch(&world);
    // An earlier format, without the ledger's size.
    world[B].base.store.write(Prefix::LocalRevocations, first.as_bytes(), &None::<u16>).expect("a working disk");
    world.restart(B);
    assert!(world[B].consent.records.is_revoked_here(&first).expect("it is no error"));
    assert_eq!((why_closed(&world), is_fetch_refused(&world)), (Some(Closed::Revoked(first)), true));
    world.grant(A, &patient(1));
    fetch(&world);
    assert_eq!(why_closed(&world), None, "fetched under a new grant");
    revoke_locally(&world, first);
    assert_eq!(why_closed(&world), None, "rewriting the revocation closes nothing more");
}

#[test]
fn a_copy_expires_with_the_first_grant_that_it_may_rest_on() {
    let world = World::new();
    // Only the holder can tell that it never issued this code.
    world.grant_for(B, &patient(1), 30 * DAY_MS, Some("hospital-a/AAAA-AAAA-AAAA-AAAA"));
    let end_ms = world.now().0 + HOUR_MS;
    world.grant_for(A, &patient(1), HOUR_MS, None);
    assert_eq!(fetch(&world).authorisations[0].expires_ms, end_ms);
}
