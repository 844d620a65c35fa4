//! Samples of the tables of the store and the restriction journal.

use super::{Probe, Sample, Scene};
use crate::features::registration::EraseStudy;
use crate::store::journal::UNAPPLIED;
use crate::tests::backlog::{pass_with, upgrade_all_but_c};
use crate::tests::harness::{A, STUDY, World, ok, patient};

pub(super) fn samples() -> Vec<Sample> {
    vec![
        Sample::new("upkeep: the journal", journal),
        Sample::new("upkeep: a handover", handover),
        Sample::new("upkeep: a cloud", cloud),
        Sample::new("upkeep: the profile", profile),
        Sample::new("upkeep: a false time", false_time),
        Sample::new("upkeep: liveness", liveness),
        Sample::new("upkeep: sweeps", sweeps),
        Sample { world: joined, ..Sample::new("upkeep: a join", carried_denial) },
    ]
}

fn journal(scene: &mut Scene) -> Vec<Probe> {
    scene.activate_protocol(3);
    let node = &scene[A];
    ok(node.registration.erasure.erase(&node.caller(), EraseStudy { study: STUDY.into(), reason: "asked".into() }));
    scene.journal(A);
    node.base.clock.save().unwrap();
    // Only a crash during a replay leaves such a record.
    UNAPPLIED.write(&node.base.store, b"subject", &b"subject".to_vec()).unwrap();
    Vec::new()
}

fn handover(scene: &mut Scene) -> Vec<Probe> {
    crate::tests::handover::leave_records(&scene[A]);
    Vec::new()
}

fn cloud(scene: &mut Scene) -> Vec<Probe> {
    crate::tests::pacs::cloud::leave_records(&scene.0);
    Vec::new()
}

fn profile(scene: &mut Scene) -> Vec<Probe> {
    let files = scene[A].base.store.journal_files();
    scene.0.restart_with(A, |host| host.config.is_level_3 = true);
    scene[A].restrictions().open(files, false).unwrap();
    ok(scene[A].restrictions().record_profile());
    scene.commit();
    Vec::new()
}

fn liveness(scene: &mut Scene) -> Vec<Probe> {
    upgrade_all_but_c(&scene.0);
    pass_with(&scene.0, &[A], 10);
    Vec::new()
}

/// The workers' lists hold only IDs, and are mostly empty.
fn sweeps(scene: &mut Scene) -> Vec<Probe> {
    let store = &scene[A].base.store;
    let prompt = tessera_federation::RecognitionId::from_bytes([9; 16]);
    crate::features::recognition::DUE_CHECKS.write(store, &prompt, &prompt).unwrap();
    crate::features::consultation::result_queue::DECLINED_PROMPTS.write(store, &prompt, &prompt).unwrap();
    crate::features::consent::POSSIBLE_DENIALS.write(store, &9, &9).unwrap();
    scene[A].consent.consents.opt_outs_in_ledger().unwrap();
    Vec::new()
}

/// Hospital A has come from a federation in which a patient withdrew a grant.
fn joined() -> World {
    let mut world = World::with_study();
    world.revoke(A, world.grant(A, &patient(9)), None).unwrap();
    world.join_another();
    world.activate_protocol(2);
    world.register(A);
    world
}

/// A real mark is gone after the first commits.
fn carried_denial(scene: &mut Scene) -> Vec<Probe> {
    let denial = tessera_policy::ConsentId::from_bytes([9; 16]);
    crate::features::former::CARRIED_DENIALS.write(&scene[A].base.store, &denial, &patient(9)).unwrap();
    Vec::new()
}

fn false_time(scene: &mut Scene) -> Vec<Probe> {
    scene.activate_protocol(3);
    scene.activate_protocol(4);
    scene.0.rewind();
    scene.0.repair_false_time();
    scene[A].base.clock.save().unwrap();
    Vec::new()
}
