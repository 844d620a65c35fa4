//! A command that met a tag conflict or a full outbox is resubmitted, and holds up no other.

use tessera_consensus::Lane;
use tessera_consensus::wire::v1::Kind;
use tessera_federation::blind::Chain;
use tessera_federation::history::{self, CHAIN_MAX, HOLES_MAX};
use tessera_federation::machine::{self, ConsentRecord, rejections};
use tessera_federation::policy_time;
use tessera_federation::wire::v1::{self, Tag};
use tessera_policy::{ConsentDecision, ConsentId, ConsentTerms, Grantee, Identifier, PurposeScope, StudyScope};

use super::harness::{A, B, C, Node, QUIET_PERIOD_MS, World, image, ok, patient, ready};
use crate::features::consent::{Awaited, ConsentError, PendingState};
use crate::patient_keys::Caching;
use crate::{DAY_MS, SiteError, lock};

/// `None` for a consent that is no longer pending.
fn pending_states(node: &Node, consents: &[ConsentId]) -> Vec<Option<PendingState>> {
    let state = |consent| node.consent.records.pending(consent).expect("a working disk").map(|pending| pending.state);
    consents.iter().map(state).collect()
}

fn in_ledger(world: &World, consent: &ConsentId) -> Option<ConsentRecord> {
    machine::consent(world[C].replica().view(), consent).expect("a working disk")
}

/// Occupies every slot of the node's chain of this kind under the patient's key.
fn fill_chain(node: &Node, patient: &Identifier, kind: Kind) {
    let (key, site) = (ok(node.base.keys.for_writing(patient)), node.site_id());
    let slots: Vec<Tag> = (0..CHAIN_MAX).map(|counter| key.tag(Chain::Site { site: &site, kind }, counter)).collect();
    lock(&node.base.commands.reserved).take(Lane::Bulk, &slots);
}

/// What hospital C reads under a patient's key: the number of A's consents, of B's, and of problems.
fn read_at_c(world: &World, patient: &Identifier) -> (usize, usize, usize) {
    let keys = ok(world[C].base.keys.for_reading(patient, Caching::Store));
    let found = history::look_up(world[C].replica(), &keys).expect("a working disk");
    let by = |author: usize| found.consents.iter().filter(|it| it.details.author == world[author].site_id()).count();
    (by(A), by(B), found.problems.len())
}

#[test]
fn a_full_chain_rejects_its_consent_and_holds_up_no_other() {
    let world = World::new();
    let node = &world[B];
    let consents = [patient(1), patient(2)].map(|patient| node.record_grant(&patient));
    for consent in consents {
        node.report_consent_outcome(consent, Err(rejections::TAG_TAKEN));
    }
    fill_chain(node, &patient(1), v1::CONSENT);
    node.retry_conflicts();
    let rejected = PendingState::Rejected(rejections::NO_PLACE_LEFT.0);
    assert_eq!(pending_states(node, &consents), [Some(rejected), Some(PendingState::Queued)]);
    let awaited = ready(node.consent.consents.await_certified(consents[0], Awaited::Consent));
    let is_rejected = matches!(awaited, Err(SiteError::Consent(ConsentError::Rejected(rejections::NO_PLACE_LEFT))));
    assert!(is_rejected, "{awaited:?}");
}

#[test]
fn a_full_chain_drops_its_link_and_holds_up_no_other() {
    let world = World::new();
    let (node, full, free) = (&world[B], patient(1), patient(2));
    // The commands in the outbox, and all that are pending.
    let counts = || (node.outbox().waiting(), node.pending_commands().expect("a working disk"));
    node.load_rows(&["TRIAL,1,hospital,TRIAL/2", "TRIAL,2,hospital,TRIAL/3"]);
    fill_chain(node, &full, v1::LINK);
    node.identity.links.queue_retry(&full, &free).expect("a working disk");
    node.identity.links.queue_retry(&free, &patient(3)).expect("a working disk");
    assert_eq!(counts(), (0, 2), "queued retries count as pending");
    node.retry_conflicts();
    assert_eq!(counts(), (1, 1), "only the other link is queued");
    node.retry_conflicts();
    assert_eq!(counts(), (1, 1), "and only once");
    // Nor is it an error for a registration or a crosswalk row with such an identifier.
    assert!(!node.link(&full, &patient(4)) && !node.link(&patient(4), &full));
    assert!(node.link(&free, &patient(4)));
}

#[test]
fn a_full_chain_lists_its_study_as_rejected_and_ends_the_retries() {
    let world = World::new();
    let node = &world[A];
    fill_chain(node, &patient(1), v1::STUDY);
    node.store_quiet(image("1.2.3", 1));
    node.register_quiet();
    let rejected = node.registration.registrations.rejected().expect("a working disk");
    let rejected: Vec<_> = rejected.iter().map(|it| (it.study.as_str(), it.why.as_str())).collect();
    assert_eq!(rejected, [("1.2.3", rejections::sentence(rejections::NO_PLACE_LEFT))]);
    let quiet = node.base.catalogue.quiet_studies(world.now().0, QUIET_PERIOD_MS, "").expect("a working disk");
    assert!(quiet.studies.is_empty(), "it waits for another image");
}

#[test]
fn retries_wait_while_the_outbox_is_full() {
    let mut world = World::new();
    let shared = patient(1);
    let consents @ [conflicted, revoked] = [(); 2].map(|()| world[B].record_grant(&shared));
    world[B].report_consent_outcome(conflicted, Err(rejections::PRESENCE_TAKEN));
    world[B].consent.recorder.revoke_pending(None, &revoked).expect("a working disk").expect("it is pending");
    world[B].load_rows(&["TRIAL,1,hospital,TRIAL/2"]);
    world[B].identity.links.queue_retry(&shared, &patient(2)).expect("a working disk");
    let waiting = world[B].outbox().waiting();

    world.restart_with(B, |host| host.outbox_room = (0, waiting));
    // That there is no room for the revocation is no error.
    world[B].report_consent_outcome(revoked, Ok(()));
    world[B].retry_conflicts();
    assert_eq!(pending_states(&world[B], &consents), [Some(PendingState::Conflicted), Some(PendingState::Queued)]);
    assert_eq!(world[B].outbox().waiting(), waiting);

    world.restart_with(B, |host| host.outbox_room = (10, 10));
    world[B].retry_conflicts();
    assert_eq!(pending_states(&world[B], &consents), [Some(PendingState::Queued); 2]);
    world.commit_times(3);
    assert_eq!(pending_states(&world[B], &consents), [None, None]);
    assert_eq!(world[B].outbox().waiting(), 0);
    assert!(in_ledger(&world, &revoked).expect("the grant").revoked.is_some(), "the revocation is not lost");
}

#[test]
fn repeated_conflicts_leave_no_hole_that_hides_a_record() {
    let world = World::new();
    let shared = patient(1);
    for _ in 0..6 {
        world[A].record_grant(&shared);
        world[B].record_grant(&shared);
    }
    // More than fits into one batch, so that B always has commands pending.
    world[B].enqueue_filler(400);
    world.commit_times(2);
    assert!(world[B].outbox().waiting() > 0);
    assert_eq!(read_at_c(&world, &shared).0, 6, "all of A's are in their first slots");
    world.commit_times(3);
    assert_eq!(read_at_c(&world, &shared), (6, 6, 0));
}

#[test]
fn a_denial_takes_the_slot_of_a_grant_that_waits_in_a_backlog() {
    let mut world = World::new();
    let shared = patient(1);
    // More than fits into one batch, so that the grants wait in the bulk lane.
    world[B].enqueue_filler(200);
    let grants: Vec<ConsentId> = (0..=HOLES_MAX).map(|_| world[B].record_grant(&shared)).collect();
    for _ in 0..2 {
        let (to, end) = (Grantee::AllTreatingSites, Some(policy_time(world.now().plus_ms(DAY_MS))));
        let terms = ConsentTerms::new(ConsentDecision::Deny, to, StudyScope::All, PurposeScope::Any, end);
        world[B].record_consent(&shared, terms.expect("valid terms"), None);
        world.restart(B);
    }
    world.commit();
    assert_eq!(read_at_c(&world, &shared), (0, 2, 0), "both denials are found, although no grant is in the ledger");
    world.commit_times(3);
    assert_eq!(pending_states(&world[B], &grants), vec![None; grants.len()], "the displaced grants took other slots");
    assert_eq!(read_at_c(&world, &shared), (0, 2 + grants.len(), 0));
}

#[test]
fn a_restart_reserves_the_slots_of_pending_commands() {
    let mut world = World::new();
    let before = world[A].record_grant(&patient(1));
    world.restart(A);
    let after = world[A].record_grant(&patient(1));
    world.commit();
    assert!(in_ledger(&world, &before).is_some() && in_ledger(&world, &after).is_some(), "both at the first attempt");
}

#[test]
fn a_grant_revoked_while_its_retry_awaits_a_key_is_not_resubmitted() {
    let world = World::new();
    let (node, recorder) = (&world[B], &world[B].consent.recorder);
    let key = ok(node.base.keys.for_writing(&patient(1)));
    let consent = node.record_grant(&patient(1));
    node.report_consent_outcome(consent, Err(rejections::TAG_TAKEN));
    recorder.revoke_pending(None, &consent).expect("a working disk").expect("it is pending");
    let waiting = node.outbox().waiting();
    recorder.requeue(&consent, &key).expect("it is left alone");
    node.retry_conflicts();
    assert_eq!(node.outbox().waiting(), waiting, "the ledger never had it, and never gets it");
    assert_eq!(pending_states(node, &[consent]), [None]);
}

#[test]
fn a_study_that_lost_a_conflict_no_longer_claims_its_slot() {
    let world = World::new();
    for (at, study) in [(A, "1.2.3"), (B, "1.2.4")] {
        world[at].store_quiet(image(study, 1));
        world[at].register_quiet();
    }
    let slot = || world[B].registration_of("1.2.4").expect("a registration").tag;
    let claimed = slot();
    world.commit();
    assert!(machine::tag(world[B].replica().view(), &claimed).expect("a working disk").is_none(), "A came first");
    assert_ne!(slot(), claimed, "the erasure of the study that takes the slot would count as this study's");
    world.register(B);
    assert!(machine::tag(world[B].replica().view(), &slot()).expect("a working disk").is_some());
}
