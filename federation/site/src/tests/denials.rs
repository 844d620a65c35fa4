//! What users are told about a denial and about lifting it agrees with what holders decide.

use tessera_policy::{ConsentId, Purpose, Uid};

use super::harness::{A, B, C, STUDY, World, patient, site_id};
use crate::SiteError;
use crate::features::consent::{
    AccessAfterLifting, BlockingDenial, ConsentError, ConsentState, Revoked, blocking_denials,
};
use crate::internal::Refusal;

/// The patient withdraws another site's grant at `at`. Returns the denial.
fn withdraw(world: &World, at: usize, grant: ConsentId) -> ConsentId {
    match world.revoke(at, grant, Some(&patient(1))) {
        Ok(Revoked::ByDenial { denial, .. }) => denial.consent,
        other => panic!("not denied: {other:?}"),
    }
}

fn lift(world: &World, at: usize, denial: ConsentId) -> AccessAfterLifting {
    let lifted = world.revoke(at, denial, None);
    let Ok(Revoked::Denial { revocation, access }) = lifted else { panic!("not lifted: {lifted:?}") };
    assert!(revocation.times.recorded.is_some() && revocation.times.deadline.is_none(), "{revocation:?}");
    access.expect("the access is known")
}

fn open_under(grants: &[ConsentId]) -> AccessAfterLifting {
    AccessAfterLifting::Unblocked { grants: grants.to_vec(), others: Vec::new() }
}

fn in_force(denial: ConsentId, author: &str) -> BlockingDenial {
    BlockingDenial { denial, author: site_id(author), is_being_lifted: false }
}

#[test]
fn lifting_the_only_denial_restores_access() {
    let world = World::new();
    let grant = world.grant(A, &patient(1));
    let denial = withdraw(&world, C, grant);
    assert!(!world[A].allows(&patient(1)));
    for _ in 0..2 {
        assert_eq!(lift(&world, C, denial), open_under(&[grant]));
    }
    assert!(world[A].allows(&patient(1)));
}

#[test]
fn lifting_one_of_two_denials_names_the_other() {
    let world = World::new();
    let grant = world.grant(A, &patient(1));
    let (at_b, at_c) = (withdraw(&world, B, grant), withdraw(&world, C, grant));
    assert_eq!(lift(&world, C, at_c), AccessAfterLifting::Closed(in_force(at_b, "hospital-b")));
    assert!(!world[A].allows(&patient(1)));
}

#[test]
fn lifting_a_denial_names_only_usable_grants() {
    // The grant is revoked by its author, or stays void at the requester where the patient withdrew it.
    for (at, is_revoked) in [(C, true), (B, false)] {
        let world = World::new();
        let grant = world.grant(A, &patient(1));
        // A requester's own attestation authorises nothing.
        world.grant(B, &patient(1));
        let denial = withdraw(&world, at, grant);
        if is_revoked {
            assert!(matches!(world.revoke(A, grant, None), Ok(Revoked::Grant(_))));
        }
        assert_eq!(lift(&world, at, denial), open_under(&[]));
        let new = world.grant(A, &patient(1));
        assert_eq!(lift(&world, at, denial), open_under(&[new]));
    }
}

#[test]
fn another_site_cannot_lift_a_denial_and_says_who_can() {
    let world = World::new();
    let denial = withdraw(&world, C, world.grant(A, &patient(1)));
    for named in [None, Some(&patient(1))] {
        match world.revoke(A, denial, named) {
            Err(SiteError::Consent(ConsentError::ForeignDenial { denial: refused, author })) => {
                assert_eq!((refused, author.as_str()), (denial, "HOSPITAL-C"));
            }
            other => panic!("not refused: {other:?}"),
        }
    }
    assert_eq!(world[A].listed(&patient(1), denial).state, ConsentState::Denial);
    assert!(!world[A].allows(&patient(1)));
}

#[test]
fn only_a_denial_that_covers_the_request_is_named() {
    let world = World::new();
    let denial = withdraw(&world, C, world.grant(A, &patient(1)));
    let study = Uid::parse("1.2.3").expect("a UID");
    let blocking = |at: usize, purpose| {
        let (node, person) = (&world[at], world[at].person(&patient(1)));
        blocking_denials(&node.base.ledger, &person, world.now(), &node.site_id(), &study, purpose)
    };
    assert_eq!(blocking(B, Purpose::Treatment), [in_force(denial, "hospital-c")]);
    assert!(blocking(B, Purpose::Consultation).is_empty() && blocking(C, Purpose::Treatment).is_empty());
    lift(&world, C, denial);
    assert!(blocking(B, Purpose::Treatment).is_empty());
}

#[test]
fn an_export_sees_an_opt_out_from_any_hospital_until_it_is_lifted() {
    let world = World::with_study();
    let refusal = || crate::internal::export_refusals(&world[A]).of_study(STUDY).expect("the refusal is read");
    let grant = world.grant(A, &patient(1));
    assert_eq!(refusal(), Refusal::None);
    let denial = withdraw(&world, C, grant);
    assert_eq!(refusal(), Refusal::InForce);
    lift(&world, C, denial);
    assert_eq!(refusal(), Refusal::None);
}
