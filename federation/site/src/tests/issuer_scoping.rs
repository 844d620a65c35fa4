//! Studies that were registered before their device's issuer was scoped to the site, as release 8905e2b did.

use tessera_policy::Identifier;

use super::harness::{A, B, C, Node, World, identifier, image_of, ok, site_id};
use crate::DAY_MS;
use crate::catalogue::{self, RECEIVING_MAX};
use crate::features::consent::{ConsentState, Effect};
use crate::features::identity::ScanState;

const UNSCOPED: &str = "hospital:HIS/H-1";
const SCOPED: &str = "hospital:HIS@HOSPITAL-A/H-1";

/// Registers studies, given by UID and patient ID, under the unscoped issuer `HIS`. From then on the node scopes it.
fn register_unscoped(world: &mut World, at: usize, studies: &[(String, String)]) {
    world.restart_with(at, |host| host.config.shared_issuers.push("HIS".into()));
    // The scan remembers these issuers, and so starts over when they change.
    assert_eq!(scan(&world[at]), ScanState::Complete);
    for (study, patient_id) in studies {
        world[at].store_quiet(image_of(study, "HIS", patient_id));
    }
    world[at].register_quiet();
    world.restart_with(at, |host| host.config.shared_issuers.retain(|issuer| issuer != "HIS"));
}

/// Runs the identity scan until it has nothing to do today.
fn scan(node: &Node) -> ScanState {
    let mut states = std::iter::repeat_with(|| node.identity.reconciler.scan_round().expect("a working disk"));
    states.find(|state| *state != ScanState::Running).expect("the iterator never ends")
}

/// The studies that wait for the registrar.
fn reopened(node: &Node) -> Vec<String> {
    catalogue::receiving(node.base.catalogue.view(), RECEIVING_MAX).expect("a working disk")
}

#[test]
fn a_study_under_the_unscoped_issuer_is_found_until_it_is_registered_again() {
    let mut world = World::new();
    // Both hospitals' devices send the issuer HIS, for two different patients H-1.
    for (at, study) in [(A, "1.2.3"), (B, "1.2.4")] {
        register_unscoped(&mut world, at, &[(study.into(), "H-1".into())]);
        world.commit();
    }
    let (node, scoped, unscoped) = (&world[A], identifier(SCOPED), identifier(UNSCOPED));
    let registered_under = || node.registration_of("1.2.3").expect("registered").identifier;
    // The identifiers that a lookup searches, and the sites whose studies it finds.
    let look_up = |at: usize, typed: &Identifier| {
        let person = world[at].person(typed);
        let sites: Vec<String> = person.found.current().iter().map(|study| study.details.site.to_string()).collect();
        (person.identifiers.clone(), sites.join(" "))
    };
    assert_eq!(registered_under(), unscoped);
    assert_eq!(look_up(C, &unscoped).1, "hospital-a hospital-b", "both lie under the unscoped identifier");
    for typed in [&scoped, &unscoped] {
        let expected = (vec![scoped.clone(), unscoped.clone()], "hospital-a".to_owned());
        assert_eq!(look_up(A, typed), expected, "hospital B's patient is left out");
    }

    world.register(A);
    assert_eq!(registered_under(), scoped);
    assert_eq!(look_up(A, &unscoped), (vec![scoped], "hospital-a".to_owned()));
}

#[test]
fn a_grant_under_the_unscoped_issuer_is_void_at_the_site_that_scopes_it() {
    let mut world = World::new();
    register_unscoped(&mut world, A, &[("1.2.3".into(), "H-1".into())]);
    let (scoped, unscoped) = (identifier(SCOPED), identifier(UNSCOPED));
    let is_allowed = || world[A].decide(world[A].registration_of("1.2.3").expect("registered")).expect("a decision");
    let in_force = ConsentState::Grant(vec![Effect::Authorises(site_id("hospital-a"))]);
    let old = world.grant(A, &unscoped);
    assert_eq!(world[A].listed(&unscoped, old).state, ConsentState::Void);
    assert_eq!(world[C].listed(&unscoped, old).state, in_force, "only hospital A can tell");
    assert!(!is_allowed());

    let new = world.grant(A, &scoped);
    assert_eq!(world[A].listed(&unscoped, new).state, in_force);
    assert!(is_allowed());
}

#[test]
fn the_identity_scan_uses_at_most_a_thousand_keys_a_day() {
    let mut world = World::new();
    let studies: Vec<_> =
        (0..1_010).map(|number| (format!("1.2.{}", 10_000 + number), format!("H-{number}"))).collect();
    register_unscoped(&mut world, A, &studies);
    assert!(reopened(&world[A]).is_empty());
    // The registrations have used half of today's budget.
    world.executor.advance(DAY_MS);
    world.commit();

    // Each study needs one new key.
    assert_eq!((scan(&world[A]), reopened(&world[A]).len()), (ScanState::WaitsForNextDay, 1_000));
    for (_, patient_id) in &studies[..1_000] {
        // As the registrar does.
        ok(world[A].base.keys.for_writing(&identifier(&format!("hospital:HIS@HOSPITAL-A/{patient_id}"))));
    }
    world.restart(A);
    assert_eq!((scan(&world[A]), reopened(&world[A]).len()), (ScanState::WaitsForNextDay, 1_000), "after a restart");

    world.executor.advance(DAY_MS);
    assert_eq!((scan(&world[A]), reopened(&world[A]).len()), (ScanState::Complete, 1_010));
}
