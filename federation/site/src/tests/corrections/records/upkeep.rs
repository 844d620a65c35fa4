//! Samples of the tables of the store and the restriction journal.

use super::{Probe, Sample, Scene};
use crate::features::registration::EraseStudy;
use crate::store::journal::UNAPPLIED;
use crate::tests::backlog::{pass_with, upgrade_all_but_c};
use crate::tests::harness::{A, STUDY, ok};

pub(super) fn samples() -> Vec<Sample> {
    vec![
        Sample::new("upkeep: the journal", journal),
        Sample::new("upkeep: the profile", profile),
        Sample::new("upkeep: liveness", liveness),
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
