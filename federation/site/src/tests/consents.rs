//! Which consent authorises what, as each holder decides it.

use std::collections::BTreeSet;

use tessera_consensus::kernel::Rejection;
use tessera_federation::confirmation::PatientCode;
use tessera_federation::machine;
use tessera_policy::{ConsentDecision, ConsentId, Identifier, Purpose};

use super::harness::{A, B, C, World, error_code, identifier, patient, ready, site_id, treatment_at_b};
use crate::features::consent::{
    Awaited, ConsentError, ConsentState, Effect, GrantConsent, GrantScope, NoDenial, Revoked, Submitted,
};
use crate::{DAY_MS, Result, SiteError};

/// Hospital A's code for a 30-day grant to hospital B.
fn issue_code(world: &World, patient: &Identifier, purpose: Purpose) -> String {
    world[A].issue_code(patient, GrantScope { purpose, ..treatment_at_b() }).expect("a code").reveal()
}

fn grant_with_code(world: &World, recorder: usize, patient: &Identifier, code: &str) -> ConsentId {
    world.grant_for(recorder, patient, 30 * DAY_MS, Some(code))
}

/// A clerk at hospital B enters a grant with a code.
fn enter_grant(world: &World, patient: &Identifier, scope: GrantScope, code: &str) -> Result<Submitted> {
    let request = GrantConsent { patient: patient.reveal_command_form(), scope, code: Some(code.to_owned()) };
    world.while_committing(world[B].consent.consents.grant(&world[B].caller(), request))
}

/// Revokes a grant at the site that recorded it.
fn revoke_own(world: &World, at: usize, grant: ConsentId) -> Submitted {
    match world.revoke(at, grant, None) {
        Ok(Revoked::Grant(revocation)) => revocation,
        other => panic!("not revoked: {other:?}"),
    }
}

/// Revokes another site's grant, and returns the denial.
fn deny(world: &World, at: usize, grant: ConsentId, patient: &Identifier) -> (Submitted, String) {
    match world.revoke(at, grant, Some(patient)) {
        Ok(Revoked::ByDenial { denial, author }) => (denial, author),
        other => panic!("not denied: {other:?}"),
    }
}

#[test]
fn another_sites_link_does_not_extend_a_consent() {
    let world = World::new();
    let (requested, consenting) = (patient(1), patient(2));
    world.grant(A, &consenting);
    assert!(world[A].allows(&consenting), "hospital A's own attestation for its patient");
    world[B].link(&requested, &consenting);
    world.commit();
    assert!(!world[A].allows(&requested), "hospital B linked its victim to a consenting patient");

    let row = ["TRIAL,1,hospital,TRIAL/2"];
    world[A].load_rows(&row);
    world[A].link(&requested, &consenting);
    world.commit();
    assert!(world[A].allows(&requested), "hospital A itself knows that they are one person");
    let report = world[A].remove_rows(&row);
    assert!(report.removed == 1 && report.refused.is_empty(), "{report:?}");
    assert!(!world[A].allows(&requested), "the removal applies before the ledger has it");
    world.commit();
    let links = world[A].person(&requested).found.links;
    let authors: BTreeSet<_> =
        links.iter().filter(|link| link.ended.is_none()).map(|link| link.details.site.as_str()).collect();
    assert_eq!(authors, BTreeSet::from(["hospital-b"]), "hospital A's link is removed");
}

#[test]
fn a_code_confirms_one_grant_with_the_agreed_terms() {
    let world = World::new();
    let (shared, longer, other_purpose) = (patient(1), patient(2), patient(3));
    let first = issue_code(&world, &shared, Purpose::Treatment);
    let consent = grant_with_code(&world, B, &shared, &first);
    assert!(world[A].allows(&shared), "confirmed by the patient");
    let second = issue_code(&world, &shared, Purpose::Treatment);
    assert!(world[A].allows(&shared), "a second code does not affect the first one's consent");
    assert!(revoke_own(&world, B, consent).is_certified);
    assert!(!world[A].allows(&shared), "revoked");
    grant_with_code(&world, B, &shared, &first);
    assert!(!world[A].allows(&shared), "a redeemed code confirms nothing more");
    grant_with_code(&world, B, &shared, &second);
    assert!(world[A].allows(&shared), "the second code is still valid");

    world.grant_for(B, &longer, 3_000 * DAY_MS, Some(&issue_code(&world, &longer, Purpose::Treatment)));
    assert!(!world[A].allows(&longer), "for longer than the patient agreed to");
    grant_with_code(&world, B, &other_purpose, &issue_code(&world, &other_purpose, Purpose::Research));
    assert!(!world[A].allows(&other_purpose), "for another purpose");
}

#[test]
fn a_code_is_issued_only_for_another_site_and_a_limited_time() {
    let world = World::new();
    let issue =
        |site, days| world[A].issue_code(&patient(1), GrantScope { to_site: site_id(site), days, ..treatment_at_b() });
    for (site, days, code) in [
        ("hospital-b", 0, "consent.invalid_days"),
        ("hospital-b", 3_661, "consent.invalid_days"),
        ("hospital-b", u32::MAX, "consent.invalid_days"),
        ("hospital-a", 30, "consent.own_site"),
        ("hospital-z", 30, "input.unknown_site"),
    ] {
        assert_eq!(error_code(issue(site, days)), Some(code), "{site}, {days} days");
    }
    let issued = issue("hospital-b", 3_660).expect("a code");
    assert_eq!((issued.valid_days, issued.until), (7, world.now().plus_ms((7 + 3_660) * DAY_MS)));
}

#[test]
fn the_list_shows_a_grants_effect_at_each_holder() {
    let world = World::new();
    let shared = patient(1);
    let valid = issue_code(&world, &shared, Purpose::Treatment);
    let mistyped = format!("hospital-a/{}", PatientCode::from_bytes([7; 10]).reveal());
    let confirmed = grant_with_code(&world, B, &shared, &valid);
    let reused = grant_with_code(&world, B, &shared, &valid);
    let wrong = grant_with_code(&world, B, &shared, &mistyped);
    let (attested, self_attested) = (world.grant(C, &shared), world.grant(B, &shared));
    let attested_and_wrong = grant_with_code(&world, C, &shared, &mistyped);
    let (at_a, at_c) = (Effect::Authorises(site_id("hospital-a")), Effect::Authorises(site_id("hospital-c")));
    let (invalid, unverified) =
        (Effect::CodeInvalid(site_id("hospital-a")), Effect::CodeUnverified(site_id("hospital-a")));
    for (at, of_valid_code, of_invalid_code) in [(A, &at_a, &invalid), (B, &unverified, &unverified)] {
        for (consent, effects) in [
            (confirmed, vec![of_valid_code]),
            (reused, vec![of_invalid_code]),
            (wrong, vec![of_invalid_code]),
            (attested_and_wrong, vec![&at_c, of_invalid_code]),
            (attested, vec![&at_c]),
            (self_attested, vec![&Effect::SelfAttested]),
        ] {
            let expected = ConsentState::Grant(effects.into_iter().cloned().collect());
            assert_eq!(world[at].listed(&shared, consent).state, expected, "at {at}");
        }
    }
    let codes = world[A].consent.codes.issued_to(&shared).expect("a working disk");
    assert!(codes[0].spent().is_none(), "listing redeems no code");
    assert_eq!(world[A].listed(&shared, confirmed).state, ConsentState::Grant(vec![at_a]));
    assert!(world[A].allows(&shared) && world[C].allows(&shared));
}

#[test]
fn a_grant_under_a_placeholder_is_void_until_it_is_revoked() {
    let world = World::new();
    let placeholder = identifier("resident:000000000000000000");
    let grant = world.grant(A, &placeholder);
    for at in [A, C] {
        assert_eq!(world[at].listed(&placeholder, grant).state, ConsentState::Void, "at {at}");
    }
    let (denial, _) = deny(&world, C, grant, &placeholder);
    assert_eq!(world[A].listed(&placeholder, denial.consent).state, ConsentState::Denial, "a denial is never void");
    let entry = world[A].listed(&placeholder, grant);
    assert_eq!((entry.state, entry.overridden_by), (ConsentState::Void, None), "lifting the denial would not help");
    revoke_own(&world, A, grant);
    assert_eq!(world[A].listed(&placeholder, grant).state, ConsentState::Revoked);
}

#[test]
fn entering_a_code_again_returns_the_same_consent() {
    let world = World::new();
    let shared = patient(1);
    let code = issue_code(&world, &shared, Purpose::Treatment);
    let enter = || enter_grant(&world, &shared, treatment_at_b(), &code);
    let first = enter().expect("granted");
    assert!(first.is_certified);
    assert_eq!(enter().expect("granted"), first);
    assert!(revoke_own(&world, B, first.consent).is_certified);
    assert!(!world[A].allows(&shared), "no second grant was recorded");
    let refused = enter();
    let is_named = matches!(refused, Err(SiteError::Consent(ConsentError::CodeRevoked(id))) if id == first.consent);
    assert!(is_named, "{refused:?}");
}

/// The wrong grant is not confirmed, so it does not redeem the code.
#[test]
fn a_mistaken_grant_is_corrected_with_the_same_code() {
    let world = World::new();
    for (number, wrong_patient, wrong_scope) in [
        (1, 1, GrantScope { days: 3_000, ..treatment_at_b() }),
        (2, 2, GrantScope { purpose: Purpose::Research, ..treatment_at_b() }),
        (3, 3, GrantScope { to_site: site_id("hospital-c"), ..treatment_at_b() }),
        (4, 99, treatment_at_b()),
    ] {
        let code = issue_code(&world, &patient(number), Purpose::Treatment);
        let wrong = enter_grant(&world, &patient(wrong_patient), wrong_scope, &code).expect("recorded");
        assert!(!world[A].allows(&patient(number)), "{number}: not what the patient agreed to");
        let right = enter_grant(&world, &patient(number), treatment_at_b(), &code).expect("recorded");
        assert_ne!(wrong.consent, right.consent, "{number}");
        assert!(world[A].allows(&patient(number)), "{number}: corrected");
    }
}

#[test]
fn a_grant_revoked_at_another_site_is_denied_everywhere() {
    let mut world = World::new();
    let shared = patient(1);
    world.grant(C, &shared);
    let consent = grant_with_code(&world, B, &shared, &issue_code(&world, &shared, Purpose::Treatment));
    assert!(world[A].allows(&shared) && world[C].allows(&shared));

    let anonymous = world.revoke(A, consent, None);
    assert!(matches!(anonymous, Ok(Revoked::OnlyHere { why: NoDenial::PatientNotGiven, .. })), "{anonymous:?}");
    assert_eq!(world[A].outbox().waiting(), 0, "nothing goes to the ledger");
    assert!(!world[A].allows(&shared), "it takes effect at once at that site");
    world.restart(A);
    world.commit();
    assert!(!world[A].allows(&shared), "and after a restart");

    let (denial, author) = deny(&world, A, consent, &shared);
    assert!(denial.is_certified && author == "HOSPITAL-B", "{denial:?} {author}");
    assert!(denial.times.recorded.is_some() && denial.times.recorded < denial.times.deadline, "{denial:?}");
    assert_eq!(deny(&world, A, consent, &shared).0, denial, "a repeated request gets the first answer");
    // Hospital C's own grant has the same grantee and purpose, so the denial overrides it too.
    assert!(!world[C].allows(&shared));
    let entry = world[C].listed(&shared, denial.consent);
    assert_eq!((entry.details.terms.decision(), entry.details.author.as_str()), (ConsentDecision::Deny, "hospital-a"));
    assert_eq!(entry.state, ConsentState::Denial);
    assert!(entry.times.deadline.is_some());
}

#[test]
fn a_conflicted_grant_is_resubmitted_and_a_rejected_one_is_reported() {
    let world = World::new();
    let shared = patient(1);
    let consents = [A, B, C].map(|recorder| world[recorder].record_grant(&shared));
    // All three want the patient's first presence slot: two are rejected, and one of those a second time.
    world.commit_times(3);
    for consent in &consents {
        let record = machine::consent(world[A].replica().view(), consent).expect("a working disk");
        assert!(record.is_some(), "{consent} never reached the ledger");
    }

    let consent = world[B].record_grant(&shared);
    world[B].report_consent_outcome(consent, Err(Rejection::MALFORMED));
    let awaited = ready(world[B].consent.consents.await_certified(consent, Awaited::Consent));
    assert!(matches!(awaited, Err(SiteError::Consent(ConsentError::Rejected(Rejection::MALFORMED)))), "{awaited:?}");
    assert_eq!(world[B].listed(&shared, consent).state, ConsentState::Rejected(Rejection::MALFORMED));
}

#[test]
fn a_grant_revoked_while_pending_is_revoked_in_the_ledger() {
    let world = World::new();
    let consent = world[A].record_grant(&patient(1));
    let revocation = revoke_own(&world, A, consent);
    assert!(revocation.is_certified && revocation.times.deadline.is_some(), "{revocation:?}");
    assert!(!world[A].allows(&patient(1)));
    assert!(revoke_own(&world, A, consent).is_certified, "revoking again is no error");
}

#[test]
fn a_denial_needs_room_only_in_the_urgent_lane_and_says_when_there_is_none() {
    let mut world = World::new();
    let shared = patient(1);
    let consent = world.grant(C, &shared);
    world.restart_with(A, |host| host.outbox_room = (0, 0));
    let revoked = world.revoke(A, consent, Some(&shared));
    let Ok(Revoked::OnlyHere { why: NoDenial::NotRecorded(error), .. }) = revoked else { panic!("{revoked:?}") };
    assert_eq!(error.code(), "storage.outbox_full");
    world.commit();
    assert!(world[C].allows(&shared));

    world.restart_with(A, |host| host.outbox_room = (1, 0));
    assert!(deny(&world, A, consent, &shared).0.is_certified);
    assert!(!world[C].allows(&shared));
}
