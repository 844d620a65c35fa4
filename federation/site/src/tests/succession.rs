//! Sites that move, retire or leave.

use std::sync::Arc;

use tessera_clinical::recognition::Obstacle;
use tessera_consensus::kernel::membership::{Change, Proposed, proposals};
use tessera_consensus::kernel::{KIND_MEMBERSHIP, Rejection};
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::wire::Format;
use tessera_federation::wire::v4::{ASSIGNMENT, AssignmentPublic};
use tessera_federation::{history, machine};
use tessera_policy::{ConsentDecision, ConsentId, ConsentTerms, Grantee, Purpose, PurposeScope, StudyScope};
use tessera_storage::MemoryEngine;
use tessera_storage::engine::Batch;

use super::harness::{
    A, B, C, CLINIC, EXAMINED, REGULATOR, STUDY, World, error_code, examined, image, ok, patient, ready, site_id,
};
use super::shared_node::{county, doctor_at};
use crate::features::consent::{RevokeConsent, revocation_draft};
use crate::features::contracts::ProposeContract;
use crate::features::disclosure::FetchStudy;
use crate::features::recognition::CheckState;
use crate::patient_keys::Caching;

impl World {
    /// These nodes propose a change, or approve its open proposal.
    pub(super) fn vote_for(&self, change: &Change, nodes: &[usize]) {
        self.queue_votes(change, nodes);
        self.commit();
    }

    fn queue_votes(&self, change: &Change, nodes: &[usize]) {
        let mut open = proposals(self[A].base.ledger.state()).unwrap().into_iter().map(|it| it.proposed);
        let new = || Proposed::new(self[A].base.ports.runtime.random(), change.clone());
        let proposed = open.find(|it| it.change == *change).unwrap_or_else(new);
        nodes.iter().for_each(|node| self[*node].enqueue(KIND_MEMBERSHIP, proposed.to_bytes(), None));
    }

    /// The node gives up all entries so far that are not its own.
    pub(super) fn prune(&self, at: usize) {
        self.commit_filler(2 * BUNDLE);
        let replica = self[at].replica();
        while replica.thin_out(ReplicaRole::Full, &self[at].id(), replica.size()).unwrap() {}
    }

    pub(super) fn remove_clinic(&self) {
        self.vote_for(&Change::Remove(self[CLINIC].id()), &[A, B]);
    }
}

fn with_protocol_4(world: World) -> World {
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    world
}

fn moving(world: &World, site: &str, (from, to): (usize, usize), custodian: Option<&str>) -> Change {
    Change::MoveSite {
        site: site_id(site),
        from: world[from].id(),
        to: world[to].id(),
        custodian: custodian.map(site_id),
    }
}

fn opt_out(world: &World, at: usize) -> ConsentId {
    let terms =
        ConsentTerms::new(ConsentDecision::Deny, Grantee::AllTreatingSites, StudyScope::All, PurposeScope::Any, None);
    world[at].record_consent(&patient(1), terms.unwrap(), None)
}

fn found_at_b(world: &World) -> history::History {
    let keys = ok(world[B].consent.recorder.keys.for_reading(&patient(1), Caching::Forget));
    history::look_up(world[B].replica(), &keys).unwrap()
}

/// The code with which hospital B's fetch fails.
fn fetch(world: &World, study: &str) -> Option<&'static str> {
    let (lock, patient) = (ready(world[B].base.catalogue.lock_study(study)), patient(1).reveal_command_form());
    let request = FetchStudy { patient, study: study.into(), purpose: Purpose::Treatment, holder: None };
    error_code(ready(world[B].disclosure.retrieval.fetch(&world[B].caller(), &request, Arc::new(drop), &lock)))
}

#[test]
fn a_move_needs_protocol_4_the_core_and_both_nodes_and_keeps_the_history() {
    let world = county();
    let (away, back) = (moving(&world, "township", (A, CLINIC), None), moving(&world, "township", (CLINIC, A), None));
    assert_eq!(away.obstacle(world[A].base.ledger.state()).unwrap(), Some(Rejection::NOT_ACTIVE));
    let world = with_protocol_4(world);
    let steps: [(_, &[usize], _); 6] = [
        (&away, &[B, C, CLINIC], A),
        (&away, &[A], CLINIC),
        (&back, &[A, CLINIC], CLINIC),
        (&back, &[B], A),
        (&away, &[A, B], A),
        (&away, &[CLINIC], CLINIC),
    ];
    for (change, voters, node) in steps {
        world.vote_for(change, voters);
        let nodes = world[B].base.ledger.nodes_of(&site_id("township")).unwrap();
        assert_eq!(Vec::from_iter(nodes.iter().map(|it| it.join.node_id())), [world[node].id()]);
        let found = found_at_b(&world);
        assert_eq!((found.current().len(), found.problems.len()), (2, 0));
    }
    assert_eq!(error_code(world[A].base.ledger.require_own_site(&site_id("township"))), Some("input.site_moved"));
}

#[test]
fn the_new_node_gains_exactly_the_assigned_records_with_their_revisions() {
    let (world, township) = (with_protocol_4(county()), site_id("township"));
    let tag = |study| world[A].registration_of(study).unwrap().tag;
    let first = tag(EXAMINED);
    world[A].store_at("township", examined(EXAMINED, 2, "胸部CT平扫"), 1);
    world.register(A);
    let tags = [first, tag(EXAMINED), tag(STUDY)];
    assert_ne!(tags[0], tags[1]);
    let changeable = |at: usize| tags.map(|it| world[at].base.ledger.foreign(&it).unwrap().is_none());
    world.vote_for(&moving(&world, "township", (A, CLINIC), None), &[A, B, CLINIC]);
    let seizure = AssignmentPublic::new(township.clone(), world[CLINIC].id(), tags.to_vec(), Vec::new());
    world[CLINIC].enqueue(ASSIGNMENT, seizure.to_bytes(), None);
    world.commit();
    assert_eq!(changeable(CLINIC), [false; 3]);

    world.prune(A);
    let drafts = || world[A].handover().assignments(&township, [tags[1]], []).unwrap();
    world[A].base.commands.enqueue(drafts(), Batch::new()).unwrap();
    world.commit();
    assert_eq!([CLINIC, A].map(changeable), [[true, true, false], [false, false, true]]);
    assert!(drafts().is_empty() && found_at_b(&world).problems.is_empty());
}

#[test]
fn after_the_fence_only_the_old_nodes_denials_count() {
    for is_denial in [false, true] {
        let world = with_protocol_4(World::with_study());
        let change = moving(&world, "clinic", (CLINIC, C), None);
        world.vote_for(&change, &[CLINIC, C]);
        // Node A's commands come first in a batch.
        world.queue_votes(&change, &[A]);
        let consent = if is_denial { opt_out(&world, CLINIC) } else { world[CLINIC].record_grant(&patient(1)) };
        world.commit();
        let ledger = &world[CLINIC].base.ledger;
        let fence = ledger.moved_away(&site_id("clinic")).unwrap().unwrap().index;
        assert!(machine::consent(ledger.state(), &consent).unwrap().unwrap().index > fence);
        assert_eq!(world[B].person(&patient(1)).found.consents.len(), usize::from(is_denial));
    }
}

#[test]
fn a_study_that_was_registered_after_the_fence_is_a_gap_until_the_new_node_registers_it() {
    let world = World::with_sites_at_a(&["hospital-a", "clinic"]);
    [2, 3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    let change = moving(&world, "clinic", (CLINIC, A), None);
    world.vote_for(&change, &[CLINIC, B]);
    world.queue_votes(&change, &[A]);
    for (node, expected) in [(CLINIC, (0, 1)), (A, (1, 0))] {
        if node == A {
            let reason = "the old node's disk was lost";
            world[A].handover().open_without_data(&world[A].caller(), &site_id("clinic"), reason).unwrap();
        }
        world[node].store_at("clinic", image(STUDY, 1), 1);
        world.register(node);
        let found = found_at_b(&world);
        assert_eq!((found.current().len(), found.problems.len()), expected);
    }
}

#[test]
fn each_study_of_a_site_with_two_nodes_comes_from_the_node_that_holds_it() {
    let world = World::with_sites_at_a(&["hospital-a", "clinic"]);
    for (node, study) in [(A, STUDY), (CLINIC, EXAMINED)] {
        world[node].store_at("clinic", image(study, 1), 1);
        world.register(node);
    }
    world.grant(CLINIC, &patient(1));
    assert_eq!([STUDY, EXAMINED].map(|it| fetch(&world, it)), [None; 2]);
    assert_eq!(world[B].base.ledger.node_of(&site_id("clinic")).unwrap().unwrap().join.node_id(), world[A].id());
}

#[test]
fn a_retired_site_serves_its_studies_takes_nothing_new_and_its_custodian_lifts_its_denials() {
    let (world, id) = (with_protocol_4(county()), patient(1).reveal_command_form());
    let (consents, desk) = (&world[A].consent.consents, doctor_at(&world, "township"));
    world.while_committing(consents.record_form(&desk, &id, super::harness::treatment_at_b(), "F1")).unwrap();
    let consent = world.while_committing(consents.opt_out(&desk, &id, None)).unwrap().denial.consent;
    world.vote_for(&moving(&world, "township", (A, A), Some("hospital-a")), &[A, B]);
    for (site, expected) in [("village", Some("input.foreign_caller")), ("hospital-a", None)] {
        let request = RevokeConsent { consent, patient: Some(id.clone()) };
        assert_eq!(error_code(world.while_committing(consents.revoke(&doctor_at(&world, site), request))), expected);
    }
    assert_eq!(fetch(&world, EXAMINED), None);

    world[A].store_at("township", image("1.2.99", 1), 1);
    world.register(A);
    assert!(world[A].registration_of("1.2.99").is_none());
    let terms = ProposeContract { with: vec![desk.site], purposes: vec![Purpose::Treatment], offline_ms: 0, days: 1 };
    assert_eq!(error_code(ready(world[B].contracts.propose(&world[B].caller(), terms))), Some("input.site_retired"));
}

#[test]
fn a_departed_hospitals_study_is_unavailable_and_leaves_no_order_check_unknown() {
    let world = World::with_study();
    world[CLINIC].store_quiet(examined(EXAMINED, 1, "胸部CT平扫"));
    world.publish(CLINIC);
    world.remove_clinic();
    assert_eq!(fetch(&world, EXAMINED), Some("input.site_left"));
    let id = patient(1).reveal_command_form();
    let mut check = ok(world[B].recognition.checks.check(&world[B].caller(), &id, "胸部CT平扫"));
    check.candidates.retain(|it| it.study.site == site_id("clinic"));
    assert_eq!((check.candidates[0].obstacles[0], check.state()), (Obstacle::HolderLeft, CheckState::None));
}

#[test]
fn a_departed_hospitals_opt_out_holds_until_its_custodian_has_the_patients_form() {
    let world = with_protocol_4(World::with_study());
    world.grant(A, &patient(1));
    let consent = opt_out(&world, CLINIC);
    world.commit_times(2);
    world.remove_clinic();
    let lift = |at: usize, number, form| {
        let request = RevokeConsent { consent, patient: Some(patient(number).reveal_command_form()) };
        error_code(world.while_committing(world[at].consent.consents.revoke_on_form(
            &world[at].caller(),
            request,
            form,
        )))
    };
    let custody = Change::Custodian { node: world[CLINIC].id(), custodian: world[C].site_id() };
    world.vote_for(&custody, &[A, B]);
    assert_eq!(lift(C, 1, "F1"), Some("input.no_custodian"));
    let revoking = || world[A].consent.consents.revoking_site(&consent, &world[CLINIC].site_id()).unwrap();
    assert_eq!(revoking(), None);
    world.vote_for(&custody, &[C]);
    assert_eq!(revoking(), Some(world[C].site_id()));
    assert_eq!(lift(B, 1, "F1"), Some("input.in_custody"));
    assert_eq!(lift(C, 2, "F1"), Some("consent.no_such_denial"));
    assert_eq!(lift(C, 1, " "), Some("consent.invalid_form"));
    assert_eq!(error_code(world.revoke(C, consent, Some(&patient(1)))), Some("input.form_required"));
    world[B].base.commands.enqueue(vec![revocation_draft(consent)], Batch::new()).unwrap();
    world.commit();
    assert!(!world[A].allows(&patient(1)));
    assert_eq!(lift(C, 1, "F1"), None);
    assert!(world[A].allows(&patient(1)));
}

#[test]
fn a_custodians_revocation_is_resubmitted_after_a_recovery_but_a_refused_attempt_is_not() {
    let mut world = with_protocol_4(World::with_study());
    let (consent, denial) = (world[CLINIC].record_grant(&patient(2)), opt_out(&world, CLINIC));
    world.commit_times(2);
    world.remove_clinic();
    world.vote_for(&Change::Custodian { node: world[CLINIC].id(), custodian: world[A].site_id() }, &[A, B]);
    world.backup_of(A);
    let images =
        Vec::from_iter((A..=REGULATOR).map(|at| [world[at].host.disk.image(), world[at].host.ledger_disk.image()]));
    assert_eq!(error_code(world.revoke(A, denial, Some(&patient(1)))), Some("input.form_required"));
    let request = RevokeConsent { consent, patient: Some(patient(2).reveal_command_form()) };
    world.while_committing(world[A].consent.consents.revoke_on_form(&world[A].caller(), request, "F1")).unwrap();
    (0..2).for_each(|_| world.journal(A));
    for (at, [disk, ledger]) in images.iter().enumerate() {
        world.restart_with(at, |host| {
            host.ledger_disk = MemoryEngine::restore(ledger).auto_flush(true);
            if at != A {
                host.disk = MemoryEngine::restore(disk).auto_flush(true);
            }
        });
    }
    world.commit_times(2);
    let is_revoked =
        |id: ConsentId| machine::consent(world[B].base.ledger.state(), &id).unwrap().unwrap().revoked.is_some();
    assert!(!is_revoked(consent));
    (0..2).for_each(|_| world.journal(A));
    assert_eq!([consent, denial].map(is_revoked), [true, false]);
}

#[test]
fn the_old_node_does_not_lift_a_moved_sites_denial() {
    let (world, id) = (with_protocol_4(county()), patient(1).reveal_command_form());
    let desk = doctor_at(&world, "township");
    let moved = world.while_committing(world[A].consent.consents.opt_out(&desk, &id, None)).unwrap().denial.consent;
    let own = opt_out(&world, A);
    world.vote_for(&moving(&world, "township", (A, CLINIC), None), &[A, B, CLINIC]);
    assert_eq!([moved, own].map(|it| error_code(world.revoke(A, it, None))), [Some("input.site_moved"), None]);
    assert!(!world[A].consent.recorder.records.is_revoked_here(&moved).unwrap());
}

#[test]
fn a_pruned_node_downloads_the_entries_of_a_moved_sites_patients_or_refuses() {
    let mut world = with_protocol_4(county());
    opt_out(&world, C);
    world.vote_for(&moving(&world, "township", (A, CLINIC), None), &[A, B, CLINIC]);
    world.restart(A);
    world.prune(A);
    for (is_down, expected) in [(true, Some("input.handover")), (false, None), (true, None)] {
        world.network.set_down(is_down);
        assert_eq!(error_code(ready(world[A].handover().download_pruned(&site_id("township")))), expected);
    }
}
