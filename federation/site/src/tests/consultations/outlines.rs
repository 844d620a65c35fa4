//! What a hospital that routing has picked gets before and after its expert accepts.

use tessera_consensus::wire::encode;

use super::*;
use crate::features::consultation::{File, Phase};
use crate::ports::Priority;
use crate::tests::harness::error_code;

fn upgraded() -> Alliance {
    let alliance = Alliance::new();
    (3..=4).for_each(|version| alliance.activate_protocol(version));
    alliance
}

fn stored(alliance: &Alliance, node: usize, id: &str) -> Arc<Case> {
    alliance.at(node).book.get(&id.parse().unwrap()).unwrap().unwrap()
}

/// The owner's answer to a fetch that has skipped the county's own checks.
fn refusal(alliance: &Alliance, id: &str) -> Option<&'static str> {
    let (case, caller) = (stored(alliance, CLINIC, id), alliance.user("resident").1);
    let (retrieval, guard) = (&alliance[B].disclosure.retrieval, ready(alliance[B].base.catalogue.lock_study(CHEST)));
    let study = case.state.study().reference().unwrap();
    error_code(ready(retrieval.fetch_for_case(&caller, case.id(), study, Priority::Reader, Arc::new(drop), &guard)))
}

#[test]
fn a_hospital_that_declines_never_has_the_patient_and_one_that_accepts_has_everything() {
    let (alliance, mut new) = (upgraded(), new_case(CHEST, Service::Hosted));
    new.material.files.push(File { name: "化验单.pdf".into(), bytes: vec![7; 9] });
    let id = alliance.request(new).unwrap();
    alliance.act("doctor", &id, Step::Note { text: "请看右肺".into(), key_image: None }).unwrap();
    assert_eq!(refusal(&alliance, &id), Some("disclosure.refused"));
    for user in ["resident", "auditor"] {
        let steps = alliance.at(B).steps_open_to(&alliance.user(user).1, &stored(&alliance, B, &id));
        assert_eq!(steps, ["accept", "decline"]);
        alliance.act(user, &id, Step::Decline { reason: "休假".into() }).unwrap();
    }
    alliance.act("chest", &id, Step::Accept).unwrap();
    let [owner, county, province] = [CLINIC, B, C].map(|node| stored(&alliance, node, &id));
    assert!(owner.entries().eq(province.entries()));
    assert!(alliance.at(C).has_attachment(&province, &province.state.attachments[0]).unwrap());
    let (patient, bytes) = (&county.state.patient, encode(&county.record));
    assert_eq!([&patient.name, &patient.id, &patient.birth_date], ["***", "", ""]);
    for text in [CHEST, "20260528", "胸部CT平扫", "咳嗽两周", "请明确诊断", "化验单", "请看右肺"] {
        assert!(!bytes.windows(text.len()).any(|it| it == text.as_bytes()), "{text}");
    }
    alliance.fetch("chest", &id, CHEST).unwrap();
    alliance.act("chest", &id, Step::Decline { reason: "手术中".into() }).unwrap();
    assert_eq!(alliance.assignments(&id)[2], "chest declined");
}

#[test]
fn an_expert_who_has_not_accepted_is_told_to_do_so() {
    let alliance = upgraded();
    let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
    let placeholder = stored(&alliance, B, &id).state.study().uid.to_string();
    let note = Step::Note { text: "请看右肺".into(), key_image: None };
    assert_eq!(error_code(alliance.fetch("resident", &id, CHEST)), Some("consultation.not_found"));
    for answer in [alliance.fetch("resident", &id, &placeholder), alliance.act("resident", &id, note)] {
        let error = answer.unwrap_err();
        assert_eq!(error.code(), "consultation.not_allowed");
        let says = crate::text::Message::of(&error);
        assert_eq!(says.as_str(), "a routed case must be accepted before its details and images come");
        assert!(says.chinese().contains("须先接诊"), "{}", says.chinese());
    }
    alliance.act("resident", &id, Step::Accept).unwrap();
    alliance.fetch("resident", &id, CHEST).unwrap();
    let other = alliance.act("resident", &id, Step::Accept).unwrap_err();
    let says = crate::text::Message::of(&other).or_code(other.code());
    assert!(says.as_str().starts_with("you cannot accept"), "{says}");
    assert!(says.chinese().starts_with("当前无法执行此操作"), "{}", says.chinese());
}

#[test]
fn a_named_expert_an_emergency_and_an_offer_from_before_protocol_4_wait_for_no_acceptance() {
    for (service, is_named, protocol) in
        [(Service::Hosted, true, 4), (Service::Emergency, false, 4), (Service::Hosted, false, 3)]
    {
        let alliance = Alliance::new();
        (3..=protocol).for_each(|version| alliance.activate_protocol(version));
        let named = Vec::from_iter(is_named.then(|| (alliance[B].site_id(), "resident".to_owned())));
        let id = alliance.request(NewCase { named, ..new_case(CHEST, service) }).unwrap();
        (protocol + 1..=4).for_each(|version| alliance.activate_protocol(version));
        alliance.act("doctor", &id, Step::Note { text: "请看右肺".into(), key_image: None }).unwrap();
        assert!(stored(&alliance, CLINIC, &id).entries().eq(stored(&alliance, B, &id).entries()));
        assert_eq!(refusal(&alliance, &id), None);
    }
}

#[test]
fn an_acceptance_that_comes_too_late_discloses_nothing() {
    let alliance = upgraded();
    let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
    ok(alliance.at(CLINIC).act(&alliance.user("doctor").1, &id, Step::Cancel { reason: "转院".into() }));
    alliance.act("resident", &id, Step::Accept).unwrap();
    let case = stored(&alliance, B, &id);
    assert_eq!((case.state.request.is_outline(), case.state.phase()), (true, Phase::Cancelled));
}

#[test]
fn a_signed_report_ends_an_advisers_offer_and_the_reopened_case_can_be_offered_there() {
    let alliance = upgraded();
    let named = vec![(alliance[C].site_id(), "chest".into())];
    let id = alliance.request(NewCase { named, panel: 2, ..new_case(CHEST, Service::Hosted) }).unwrap();
    alliance.read("chest", &id);
    assert!(stored(&alliance, B, &id).state.reports.is_empty() && alliance.at(B).book.active().is_empty());
    alliance.act("doctor", &id, Step::Reopen { reason: "与临床不符".into() }).unwrap();
    for user in ["chest", "neuro"] {
        if alliance.assignments(&id).contains(&format!("{user} offered")) {
            alliance.act(user, &id, Step::Decline { reason: "休假".into() }).unwrap();
        }
    }
    let expert = stored(&alliance, B, &id).state.in_seat(0).unwrap().offer.expert.user.clone();
    alliance.act(&expert, &id, Step::Accept).unwrap();
    assert_eq!(alliance.statuses(&expert, &id), ["final"]);
}

#[test]
fn a_restored_owner_goes_on_with_an_offer_that_it_knows_and_calls_off_one_that_it_lost() {
    for (is_known, phase) in [(true, Phase::Reading), (false, Phase::Cancelled)] {
        let mut alliance = upgraded();
        let empty = alliance[CLINIC].host.disk.image();
        let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
        let backup = if is_known { alliance[CLINIC].host.disk.image() } else { empty };
        alliance.world.roll_back(CLINIC, &backup);
        ok(alliance.at(B).act(&alliance.user("resident").1, &id, Step::Accept));
        alliance.reconcile();
        alliance.settle();
        let case = stored(&alliance, B, &id);
        assert_eq!((case.state.request.is_outline(), case.state.phase()), (!is_known, phase));
        assert!(alliance[B].exchange.messages.undelivered().unwrap().is_empty());
    }
}
