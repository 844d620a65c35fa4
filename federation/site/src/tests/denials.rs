//! What users are told about a denial and about lifting it agrees with what holders decide.

use tessera_policy::{ConsentId, Purpose, Uid};

use super::testing::{A, B, C, NOBODY, World, patient};
use crate::control::wire::{ConsentDone, ConsentRevokeCall, IdCall};

async fn try_revoke(world: &World, at: usize, consent: &str, with_id: bool) -> anyhow::Result<ConsentDone> {
    let id = with_id.then(|| patient(1).reveal_command_form());
    let call = ConsentRevokeCall { consent: consent.to_owned(), id, user: String::new() };
    world.while_committing(world.members[at].revoke(call)).await
}

/// The patient withdraws another site's grant at `at`. Returns the denial.
async fn withdraw(world: &World, at: usize, grant: ConsentId) -> String {
    try_revoke(world, at, &grant.to_string(), true).await.expect("withdrawn").denial.expect("a denial")
}

/// Revokes a denial, and returns what is said about access.
async fn lift(world: &World, at: usize, denial: &str) -> String {
    let done = try_revoke(world, at, denial, false).await.expect("lifted");
    assert!(done.denied && done.recorded_at.is_some() && done.effective_at_latest.is_none(), "{done:?}");
    done.access.expect("a sentence")
}

async fn is_allowed(world: &World) -> bool {
    world.asks(A, &patient(1)).await.is_allowed()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lifting_the_only_denial_opens_access_again() {
    let world = World::found().await;
    let grant = world.grants(A, &patient(1)).await;
    let denial = withdraw(&world, C, grant).await;
    assert!(!is_allowed(&world).await);
    for _ in 0..2 {
        assert_eq!(lift(&world, C, &denial).await, format!("access is open again under consent {grant}"));
    }
    assert!(is_allowed(&world).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lifting_one_of_two_denials_names_the_other() {
    let world = World::found().await;
    let grant = world.grants(A, &patient(1)).await;
    let (at_b, at_c) = (withdraw(&world, B, grant).await, withdraw(&world, C, grant).await);
    let said = lift(&world, C, &at_c).await;
    assert!(said.starts_with("access stays closed") && said.contains(&format!("consent revoke {at_b}")), "{said}");
    assert!(!is_allowed(&world).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lifting_a_denial_without_a_usable_grant_asks_for_a_new_consent() {
    // The grant is revoked by its author, or stays void at the requester where the patient withdrew it.
    for (at, is_revoked) in [(C, true), (B, false)] {
        let world = World::found().await;
        let grant = world.grants(A, &patient(1)).await;
        // A requester's own attestation authorises nothing.
        world.grants(B, &patient(1)).await;
        let denial = withdraw(&world, at, grant).await;
        if is_revoked {
            assert!(!try_revoke(&world, A, &grant.to_string(), false).await.expect("revoked").denied);
        }
        let said = lift(&world, at, &denial).await;
        assert!(said.contains("no usable consent remains"), "{said}");
        let new = world.grants(A, &patient(1)).await;
        assert_eq!(lift(&world, at, &denial).await, format!("access is open again under consent {new}"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_site_cannot_lift_a_denial_and_says_who_can() {
    let world = World::found().await;
    let grant = world.grants(A, &patient(1)).await;
    let denial = withdraw(&world, C, grant).await;
    for with_id in [false, true] {
        let said = try_revoke(&world, A, &denial, with_id).await.expect_err("not its denial").to_string();
        assert!(said.contains("stays in force") && said.contains("Only HOSPITAL-C"), "{said}");
    }
    let call = IdCall { id: patient(1).reveal_command_form(), user: String::new() };
    let shown = world.members[A].consents(call).await.expect("a list");
    assert_eq!(shown.iter().find(|shown| shown.consent == denial).expect("listed").state, "in force");
    assert!(!is_allowed(&world).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_denial_that_covers_the_request_is_named() {
    let world = World::found().await;
    let grant = world.grants(A, &patient(1)).await;
    let denial = withdraw(&world, C, grant).await;
    let advice = async |at: usize, purpose| {
        let person = world.members[at].person(&patient(1), NOBODY).await.expect("a person");
        world.members[at].denial_advice(&person, &Uid::parse("1.2.3").expect("a UID"), purpose).expect("advice")
    };
    let said = advice(B, Purpose::Treatment).await.concat();
    assert!(said.contains(&format!("ask HOSPITAL-C to run `tessera consent revoke {denial}`")), "{said}");
    assert!(advice(B, Purpose::Consultation).await.is_empty() && advice(C, Purpose::Treatment).await.is_empty());
    lift(&world, C, &denial).await;
    assert!(advice(B, Purpose::Treatment).await.is_empty());
}
