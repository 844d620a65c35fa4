//! What hospital A carries into another federation.

use tessera_federation::policy_time;
use tessera_policy::{ConsentDecision, ConsentId, ConsentTerms, Grantee, PurposeScope, StudyScope};

use super::harness::{A, B, C, STUDY, World, image_of, ok, patient, site_id, treatment_at_b};
use crate::DAY_MS;
use crate::features::consent::ConsentState;
use crate::features::disclosure::Claim;
use crate::features::former::{FORMER_FEDERATIONS, is_namesake};
use crate::features::policy::{AccessSettings, PolicyDocument};
use crate::features::registration::EraseStudy;

/// Queues an opt-out for a year.
fn deny(world: &World, at: usize, number: u32) -> ConsentId {
    let end = Some(policy_time(world.now().plus_ms(365 * DAY_MS)));
    let terms =
        ConsentTerms::new(ConsentDecision::Deny, Grantee::AllTreatingSites, StudyScope::All, PurposeScope::Any, end);
    world[at].record_consent(&patient(number), terms.unwrap(), None)
}

/// Whether A discloses under a new grant.
fn opens(world: &World, number: u32) -> bool {
    world.grant(A, &patient(number));
    world.commit_times(3);
    world[A].decide_on("1.2.777", &patient(number)).unwrap_or(false)
}

fn warnings(world: &World) -> String {
    world[A].joining().warnings().unwrap().iter().map(ToString::to_string).collect()
}

#[test]
fn denials_in_force_are_carried_through_two_joins_and_lifted_ones_are_not() {
    let mut world = World::with_study();
    let (foreign, own, lifted) = (deny(&world, C, 1), deny(&world, A, 2), deny(&world, A, 3));
    world.commit_times(2);
    world.revoke(A, lifted, None).unwrap();
    assert!(world.revoke(A, foreign, None).is_err());
    let before = world[A].listed(&patient(2), own).details;
    deny(&world, A, 4);
    for _ in 0..2 {
        world.join_another();
        assert!(warnings(&world).starts_with("3 carried denials"), "{}", warnings(&world));
    }
    assert_eq!([1, 2, 3, 4].map(|it| opens(&world, it)), [false, false, true, false]);
    let after = world[B].listed(&patient(2), own);
    assert_eq!((after.details, after.state, warnings(&world)), (before, ConsentState::Denial, String::new()));
    world.revoke(A, own, None).unwrap();
    world.join_another();
    assert_eq!([1, 2].map(|it| opens(&world, it)), [false, true]);
}

#[test]
fn a_denial_is_carried_although_a_crash_took_it_from_the_former_replica() {
    let mut world = World::with_study();
    // Release 0.3 reported a command before its entry was durable.
    let durable = tessera_storage::memory::MemoryEngine::restore(&world[A].host.ledger_disk.image()).auto_flush(true);
    let denial = deny(&world, A, 1);
    world.commit_times(2);
    world.restart_with(A, |host| host.ledger_disk = durable);
    let [former] = world.join_another();
    assert!(tessera_federation::machine::consent(former.view(), &denial).unwrap().is_none());
    assert!(!opens(&world, 1));
}

#[test]
fn a_command_leaves_the_outbox_only_once_its_entry_is_durable() {
    let world = World::with_study();
    let disk = world[A].host.ledger_disk.clone().auto_flush(false);
    let denial = deny(&world, A, 1);
    world.apply_uncertified();
    world[A].take_certificate(world.certificate(world.now()));
    let mut reporting = Box::pin(world[A].submitter.report_outcomes());
    assert!(futures::FutureExt::now_or_never(&mut reporting).is_none());
    disk.flush_all();
    super::harness::ok(reporting);
    assert!(
        tessera_federation::machine::consent(&disk.crash(0) as &dyn tessera_storage::engine::View, &denial)
            .unwrap()
            .is_some()
    );
}

#[test]
fn a_denial_binds_at_once_and_precedes_the_study() {
    let mut world = World::with_study();
    deny(&world, A, 1);
    world.commit();
    let refusal = world.ruling(Claim::None);
    world.join_another();
    assert_eq!(world.ruling(Claim::None), refusal);
    world[A].register_quiet();
    assert!(world[A].registration_of(STUDY).is_none());
    world.commit_times(3);
    world.register(A);
    assert!(world[A].registration_of(STUDY).is_some());
}

#[test]
fn a_restore_from_before_the_carrying_revives_no_lifted_denial() {
    let mut world = World::with_study();
    let (lifted, _) = (deny(&world, A, 1), deny(&world, A, 2));
    world.commit();
    let former = [world.move_a("HOSPITAL-B")];
    let backup = world.backup_of(A);
    world[A].joining().carry_over(&former).unwrap();
    world.commit_times(3);
    world.revoke(A, lifted, None).unwrap();
    world.restore_from(A, &backup);
    world[A].joining().carry_over(&former).unwrap();
    world.journal(A);
    assert_eq!([1, 2].map(|it| opens(&world, it)), [true, false]);
    assert_eq!(warnings(&world), "");
}

#[test]
fn a_patient_whose_denials_cannot_be_read_waits_for_the_operator() {
    let mut world = World::with_study();
    // A has not registered this study, and so has no key for its patient.
    world[A].store_quiet(image_of("1.2.99", "TRIAL", "2"));
    deny(&world, C, 2);
    world.commit();
    world.join_another();
    assert!(warnings(&world).starts_with("1 possible denials"), "{}", warnings(&world));
    assert_eq!([1, 2, 3].map(|it| opens(&world, it)), [true, false, true]);
    ok(world[A].joining().accept(&world[A].caller(), "asked hospital C"));
    assert!(opens(&world, 2) && warnings(&world).is_empty());
}

#[test]
fn a_missing_ledger_holds_its_patients_until_it_is_back() {
    let mut world = World::with_study();
    deny(&world, A, 2);
    world.commit();
    let former = [world.move_a("HOSPITAL-B")];
    world[A].joining().carry_over(&[]).unwrap();
    assert!(warnings(&world).contains("missing or damaged"));
    assert_eq!([1, 2, 3].map(|it| opens(&world, it)), [false, false, true]);
    world[A].joining().carry_over(&former).unwrap();
    assert_eq!([1, 2].map(|it| opens(&world, it)), [true, false]);
}

#[test]
fn old_grants_and_codes_open_nothing_and_a_reused_site_id_is_noticed() {
    let mut world = World::with_study();
    world.grant(A, &patient(1));
    let code = world[A].issue_code(&patient(1), treatment_at_b()).unwrap().reveal();
    let former = [world.move_a("Another hospital")];
    world[A].joining().carry_over(&former).unwrap();
    world.grant_for(B, &patient(1), DAY_MS, Some(&code));
    assert!(!world[A].allows(&patient(1)));
    let is_blocked = |site| is_namesake(&world[A].base.store, &world[A].base.ledger, &site_id(site)).unwrap();
    assert!(is_blocked("hospital-b") && !is_blocked("hospital-c") && warnings(&world).contains("meant HOSPITAL-B"));
    ok(world[A].joining().accept(&world[A].caller(), "no open cases"));
    assert!(!is_blocked("hospital-b"));
}

#[test]
fn an_encounter_does_not_undo_a_withdrawal_in_the_former_federation() {
    for is_withdrawn in [false, true] {
        let mut world = World::with_study();
        let grant = world.grant(A, &patient(1));
        if is_withdrawn {
            world.revoke(A, grant, None).unwrap();
        }
        world.join_another();
        world.activate_protocol(2);
        let settings = AccessSettings { encounter_access: true, ..AccessSettings::default() };
        world.enact(PolicyDocument::AccessSettings, &settings.to_text());
        assert_eq!(world.ruling(Claim::Encounter).starts_with("refused"), is_withdrawn);
    }
}

#[test]
fn the_sites_rules_apply_until_it_publishes_new_ones() {
    let mut world = World::with_study();
    let neutral = PolicyDocument::SiteRules.default_text();
    let rest = "@id(\"allow-the-rest\")\npermit (principal, action, resource);\n";
    let closed = format!("{rest}@id(\"closed\")\nforbid (principal, action in Action::\"disclose\", resource);\n");
    world.propose(A, PolicyDocument::SiteRules, &closed).unwrap();
    world.join_another();
    assert!(!opens(&world, 1));
    world.activate_protocol(2);
    world.propose(A, PolicyDocument::SiteRules, &neutral).unwrap();
    assert!(opens(&world, 1));
}

#[test]
fn a_large_archive_is_read_in_the_background_and_stays_closed_across_an_interruption() {
    let mut world = World::with_study();
    (2..6).for_each(|it| world[A].store_quiet(image_of(&format!("1.2.9{it}"), "TRIAL", &it.to_string())));
    deny(&world, A, 2);
    world.commit();
    let former = world.move_a("HOSPITAL-B");
    world.restart(A);
    world.commit();
    ok(world[A].joining().accept(&world[A].caller(), "too early"));
    world.register(A);
    assert!(!opens(&world, 1) && world[A].registration_of("1.2.92").is_none());
    world[A].joining().start(vec![former], &world[A].supervisor).unwrap();
    assert!(warnings(&world).contains("are being carried over"));
    assert_eq!([1, 2].map(|it| opens(&world, it)), [true, false]);
    world.register(A);
    assert!(world[A].registration_of(STUDY).is_some() && warnings(&world).is_empty());
}

#[test]
fn after_an_earlier_releases_join_denials_apply_and_codes_end_but_nobody_is_held_back() {
    for has_ledger in [true, false] {
        let mut world = World::with_study();
        world[A].store_quiet(image_of("1.2.99", "TRIAL", "2"));
        deny(&world, C, 2);
        deny(&world, A, 3);
        let issue = |world: &World| world[A].issue_code(&patient(1), treatment_at_b()).unwrap().reveal();
        let (old, backup) = (issue(&world), world[A].consent.codes.issued_to(&patient(1)).unwrap());
        world.commit();
        world.commit_filler(1);
        let former = world.move_a("Another hospital");
        // Such a release kept the codes, and left no note of the join.
        FORMER_FEDERATIONS.remove(&world[A].base.store, &former.federation()).unwrap();
        crate::features::consent::CODES.write(&world[A].base.store, &patient(1), &backup).unwrap();
        world.commit();
        let new = issue(&world);
        world[A].joining().carry_over(has_ledger.then_some(former).as_slice()).unwrap();
        assert_eq!(warnings(&world), "");
        assert_eq!([2, 3].map(|it| opens(&world, it)), [true, false]);
        for (code, is_valid) in [(old, !has_ledger), (new, true)] {
            world.grant_for(B, &patient(1), DAY_MS, Some(&code));
            assert_eq!(world[A].allows(&patient(1)), is_valid);
        }
    }
}

#[test]
fn a_pruned_node_that_prepared_to_leave_carries_later_and_linked_denials_and_holds_nobody_back() {
    let mut world = World::with_study();
    (2..4).for_each(|it| world[A].store_quiet(image_of(&format!("1.2.9{it}"), "TRIAL", &it.to_string())));
    world.register(A);
    world.executor.advance(400 * DAY_MS);
    world.commit_filler(1);
    assert!(world[C].link(&patient(7), &patient(3)));
    world.commit();
    for number in [2, 7, 8] {
        deny(&world, C, number);
    }
    world.prune(A);
    assert_eq!(ok(world[A].joining().prepare_leaving(&world[A].caller())), 0);
    world.join_another();
    assert!(warnings(&world).starts_with("2 carried denials"), "{}", warnings(&world));
    assert_eq!([1, 2, 3].map(|it| opens(&world, it)), [true, false, false]);
}

#[test]
fn an_erasure_stays_in_force_even_if_only_the_former_ledger_shows_it() {
    let mut world = World::with_study();
    let before = world[A].host.disk.image();
    let request = EraseStudy { study: STUDY.into(), reason: "asked".into() };
    ok(world[A].registration.erasure.erase(&world[A].caller(), request));
    world.commit_times(2);
    world.restart_with(A, |host| host.disk = tessera_storage::memory::MemoryEngine::restore(&before).auto_flush(true));
    world.join_another();
    world.register(A);
    assert!(world[A].joining().report().unwrap()[0].as_str().contains("1 further erasures"));
    assert!(world[A].registration_of(STUDY).is_none());
}
