//! What a correction of a study's patient data does to its cases.

use super::*;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, ObjectRecord};
use crate::features::consultation::{List, Phase};
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision};

impl Alliance {
    /// Moves one of the clinic's studies without its reports.
    pub(super) fn move_study_to(&self, study: &str, patient_id: &str) {
        let action = IdentityAction::Move {
            study: study.into(),
            patient_id: patient_id.into(),
            issuer: None,
            attributes: Attributes::default(),
        };
        let decision = IdentityDecision { action, reason: "选错".into() };
        ok(self[CLINIC].identity.review.decide(&self[CLINIC].caller(), decision, Arc::new(drop)));
        settle_correction(self);
    }
}

/// Replaces a study's objects as a correction does, and lets the registrar withdraw and renew its record.
fn correct(alliance: &Alliance, study: &str, change: fn(&mut Description)) {
    let archive = &alliance[CLINIC].base.catalogue;
    let originals = catalogue::objects_of(archive.view(), study, None).unwrap();
    let mut copies = Vec::from_iter(originals.iter().map(|it| ObjectRecord { hash: [9; 32], ..it.clone() }));
    copies.iter_mut().for_each(|it| change(&mut it.description));
    archive
        .replace_objects(&originals, &copies, &Justification::new("desk", "a typing error").unwrap(), alliance.now().0)
        .unwrap();
    settle_correction(alliance);
}

fn settle_correction(alliance: &Alliance) {
    alliance.executor.advance(MINUTE_MS);
    for _ in 0..4 {
        alliance[CLINIC].register_quiet();
        alliance.commit();
        alliance.settle();
    }
}

#[test]
fn a_corrected_study_is_read_on_by_the_same_expert() {
    let alliance = Alliance::new();
    let id = alliance.request(new_case(CHEST, Service::Difficult)).unwrap();
    correct(&alliance, CHEST, |it| it.patient_name = "Phantom^One".into());
    assert_eq!(alliance.assignments(&id), ["chest offered"]);
    assert_eq!(alliance.seen_by("chest", &id).state.patient.name, "Phantom^One");
    alliance.read("chest", &id);

    // The patient's other study now contradicts it.
    correct(&alliance, HEAD, |it| it.sex = "F".into());
    let id = alliance.request(new_case(HEAD, Service::Difficult)).unwrap();
    assert!(alliance.seen_by("doctor", &id).state.vacancies[&0].refusal.contains("identity"));
}

#[test]
fn a_hosted_study_that_moves_to_another_patient_is_requested_again() {
    let alliance = Alliance::new();
    let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
    alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
    alliance[CLINIC].store_at(alliance[CLINIC].site_id().as_str(), scan("1.2.7", 1, "胸部CT平扫"), alliance.now().0);
    alliance.pass(1);
    correct(&alliance, "1.2.7", |it| it.patient_id = "99".into());
    let cases = alliance.at(CLINIC).page(&alliance.user("doctor").1, List::Requested, true, None).unwrap().cases;
    let found = Vec::from_iter(cases.iter().map(|it| (it.state.patient.id.as_str(), it.state.phase())));
    assert_eq!(found, [("99", Phase::Offered), ("1", Phase::Cancelled)]);
    let takes_filing = |case: &Arc<Case>| alliance.at(CLINIC).study_of(case).unwrap().is_some();
    assert_eq!(Vec::from_iter(cases.iter().map(takes_filing)), [true, false]);
}

#[test]
fn an_unread_hosted_study_that_is_moved_back_is_requested_again() {
    let alliance = Alliance::new();
    let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
    alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
    alliance[CLINIC].store_at(alliance[CLINIC].site_id().as_str(), scan("1.2.7", 1, "胸部CT平扫"), alliance.now().0);
    alliance.pass(1);
    for patient_id in ["99", "1"] {
        alliance.move_study_to("1.2.7", patient_id);
        let cases = alliance.at(CLINIC).book.with_study("1.2.7").unwrap();
        let open = cases.iter().filter(|case| case.state.is_open);
        assert_eq!(Vec::from_iter(open.map(|case| case.state.patient.id.as_str())), [patient_id]);
    }
}
