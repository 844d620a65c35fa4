//! Measurements and key images.

use super::*;
use crate::features::consultation::wire::KeyImage;
use crate::features::consultation::{Draft, Mark, SeenImage};
use crate::features::teaching::Source;
use crate::features::teaching::wire::Audience;
use crate::tests::harness::error_code;

pub(super) fn key_image(id: &str, study: &str, frame: u32) -> Mark {
    let [study, series, instance] = [study, "1.9", "1.9.1"].map(|it| tessera_policy::Uid::parse(it).unwrap());
    let image = KeyImage { study, series, instance };
    Mark {
        id: id.into(),
        seen: SeenImage { image, frame, window: Some((1500, -600)), text: String::new(), lines: Vec::new() },
        drawing: None,
    }
}

fn lines() -> Vec<Vec<[i16; 2]>> {
    vec![vec![[-5, 200], [300, 400]], vec![[7, 8]]]
}

pub(in crate::tests) fn length(id: &str, study: &str, text: &str) -> Mark {
    let plain = key_image(id, study, 1);
    Mark {
        id: plain.id,
        seen: SeenImage { text: text.into(), lines: lines(), ..plain.seen },
        drawing: Some("{}".into()),
    }
}

fn save(alliance: &Alliance, user: &str, id: &str, mark: Mark) -> Option<&'static str> {
    let (service, caller) = alliance.user(user);
    error_code(ready(service.change_marks(&caller, id, Some(mark), None)))
}

fn texts(alliance: &Alliance, user: &str, id: &str) -> Vec<String> {
    let (service, caller) = alliance.user(user);
    service.marks(&caller, &alliance.seen_by(user, id)).unwrap().into_iter().map(|it| it.seen.text).collect()
}

/// The key images of each report, as the requester has them.
fn reported(alliance: &Alliance, id: &str) -> Vec<String> {
    let case = alliance.seen_by("doctor", id);
    let shown = |it: SeenImage| format!("{} {:?} {}", it.frame, it.window.unwrap(), it.text);
    case.state
        .reports
        .iter()
        .map(|it| Vec::from_iter(case.submitted_images(it).into_iter().map(shown)).join("|"))
        .collect()
}

/// The resident has a key image with a measurement, and has measured the prior.
fn marked_case(alliance: &Alliance) -> String {
    let mut new = new_case(CHEST, Service::Hosted);
    new.material.priors = vec![HEAD.into()];
    let id = alliance.request(new).unwrap();
    for mark in
        [length("a", CHEST, "9 mm"), length("a", CHEST, "12 mm"), length("b", HEAD, "8 mm"), key_image("k", CHEST, 1)]
    {
        assert_eq!(save(alliance, "resident", &id, mark), None);
    }
    id
}

const KEY_IMAGE: &str = "1 (1500, -600) 12 mm";

#[test]
fn an_expert_proposes_a_teaching_case_with_the_report_and_its_key_images() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    alliance.read("resident", &id);
    alliance.read("auditor", &id);
    let (teaching, expert, source) =
        (&alliance[B].exchange.teaching, alliance.user("auditor").1, Source::Consultation(id));
    let prefilled = ok(teaching.prefill(&expert, &source)).solution;
    assert!(!prefilled.diagnosis.is_empty());
    let mut content = crate::tests::teaching::exercise(Audience::Alliance);
    content.solution.key_images = prefilled.key_images;
    let key = ok(teaching.add(&expert, &source, content.clone()));
    assert_eq!(error_code(ready(teaching.add(&expert, &source, content))), Some("teaching.proposed"));
    assert_eq!(error_code(ready(teaching.open(&expert, &key))), Some("teaching.not_found"));

    let (holder, doctor) = (&alliance[CLINIC].exchange.teaching, alliance.user("doctor").1);
    let case = ok(holder.open(&doctor, &key)).case;
    let seen = case.solution.unwrap().key_images.remove(0);
    assert!(case.may_publish && seen.text == "12 mm" && seen.image.instance.as_str() != "1.9.1");
    assert_eq!(ok(holder.prefill(&doctor, &Source::Study(CHEST.into()))).solution.key_images.len(), 1);
}

#[test]
fn marks_outlast_a_restart_and_each_version_keeps_its_key_images() {
    let mut alliance = Alliance::new();
    let id = marked_case(&alliance);
    alliance.world.restart(B);
    assert_eq!(texts(&alliance, "resident", &id), ["12 mm", "8 mm", ""]);
    assert!(texts(&alliance, "doctor", &id).is_empty());
    alliance.read("resident", &id);
    assert_eq!(texts(&alliance, "auditor", &id), ["12 mm", "8 mm", ""]);
    alliance.read("auditor", &id);

    let (service, caller) = alliance.user("auditor");
    ok(service.change_marks(&caller, &id, None, Some("k")));
    let correction =
        Submission { reason: "图像有误".into(), is_confirmed: true, ..report("右肺上叶结节。") };
    alliance.submit("auditor", &id, correction).unwrap();
    assert_eq!(reported(&alliance, &id), [KEY_IMAGE, KEY_IMAGE, ""]);
}

#[test]
pub(super) fn key_images_reach_an_auditor_elsewhere_who_corrects_with_the_images_for_no_fee() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    alliance.read("resident", &id);
    alliance.act("auditor", &id, Step::Decline { reason: "不在院".into() }).unwrap();
    assert_eq!(texts(&alliance, "chest", &id), ["12 mm"]);
    alliance.read("chest", &id);
    alliance.act("chest", &id, Step::Reopen { reason: "笔误".into() }).unwrap();
    alliance.read("chest", &id);
    assert_eq!(reported(&alliance, &id), [KEY_IMAGE; 3]);
    let case = alliance.seen_by("doctor", &id);
    assert_eq!(case.submitted_images(case.state.signed().unwrap())[0].lines, lines());
    assert_eq!(case.state.signed().unwrap().author.user, "resident");
    assert_eq!(alliance.seen_by("doctor", &id).state.assignments.last().unwrap().offer.fee_fen, 0);
}

#[test]
fn after_a_return_the_auditor_starts_from_the_writers_new_marks() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    alliance.read("resident", &id);
    assert_eq!(save(&alliance, "auditor", &id, length("a", CHEST, "15 mm")), None);
    alliance.act("auditor", &id, Step::Return { comment: "请重测".into() }).unwrap();
    let seen = alliance.seen_by("resident", &id);
    let comment = seen.entries().find_map(|it| seen.state.return_comment(&it.event));
    assert_eq!(comment, Some("请重测\r\n审核测量：15 mm"));
    assert_eq!(save(&alliance, "resident", &id, length("a", CHEST, "14 mm")), None);
    alliance.read("resident", &id);
    assert_eq!(texts(&alliance, "auditor", &id), ["14 mm", "8 mm", ""]);
}

#[test]
fn marks_are_checked_and_bounded() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    let table = [
        ("doctor", key_image("x", CHEST, 2), "consultation.not_allowed"),
        ("resident", length("x", "1.2.99", ""), "consultation.invalid"),
        ("resident", key_image("x", HEAD, 1), "consultation.invalid"),
        ("resident", key_image("x", CHEST, 0), "consultation.invalid"),
        ("resident", Mark { drawing: Some("0".repeat(50_000)), ..length("x", CHEST, "") }, "consultation.invalid"),
    ];
    for (user, mark, code) in table {
        assert_eq!(save(&alliance, user, &id, mark), Some(code));
    }
    for frame in 2..=7_u32 {
        let refusal = save(&alliance, "resident", &id, key_image(&frame.to_string(), CHEST, frame));
        assert_eq!(refusal.is_some(), frame == 7);
    }
}

#[test]
fn marks_leave_with_their_prior_and_end_with_access() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    let womans = Description { sex: "F".into(), ..scan("1.2.7", 1, "胸部CT平扫") };
    alliance[CLINIC].store_at("clinic", womans, alliance.now().0);
    alliance.settle();
    assert_eq!(texts(&alliance, "resident", &id), ["12 mm", ""]);
    assert_eq!(save(&alliance, "resident", &id, length("c", CHEST, "")), Some("consultation.not_allowed"));
}

#[test]
fn marks_outlast_a_restore_and_key_images_return_to_a_restored_owner() {
    let mut alliance = Alliance::new();
    let id = marked_case(&alliance);
    let [reader, owner] = [B, CLINIC].map(|node| alliance[node].host.disk.image());
    alliance.world.roll_back(B, &reader);
    alliance.reconcile();
    alliance.settle();
    alliance.read("resident", &id);
    alliance.world.roll_back(CLINIC, &owner);
    alliance.reconcile();
    alliance.settle();
    assert_eq!(reported(&alliance, &id), [KEY_IMAGE]);
}

#[test]
fn a_return_that_is_too_long_is_refused_and_loses_nothing() {
    let alliance = Alliance::new();
    let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
    alliance.read("resident", &id);
    let (service, caller) = alliance.user("auditor");
    // A rare character takes four bytes.
    let [findings, impression, advice, comment] = [6_000, 2_000, 2_000, 2_000].map(|it| "𬌗".repeat(it));
    ok(service.save_draft(&caller, &id, Draft { text: Text { findings, impression, advice }, revision: 0 }));
    for number in 0..100_u32 {
        assert_eq!(save(&alliance, "auditor", &id, length(&number.to_string(), CHEST, &"长".repeat(200))), None);
    }
    let step = Step::Return { comment };
    assert_eq!(error_code(alliance.act("auditor", &id, step.clone())), Some("consultation.invalid"));
    assert!(service.draft(&caller, &alliance.seen_by("auditor", &id)).unwrap().is_some());
    assert_eq!(texts(&alliance, "auditor", &id).len(), 100);

    for number in 0..20_u32 {
        ok(service.change_marks(&caller, &id, None, Some(number.to_string().as_str())));
    }
    alliance.act("auditor", &id, step).unwrap();
    let seen = alliance.seen_by("doctor", &id);
    let comment = seen.entries().find_map(|it| seen.state.return_comment(&it.event)).unwrap();
    assert_eq!(['𬌗', '长'].map(|it| comment.matches(it).count()), [12_000, 16_000]);
}

#[test]
fn a_return_passes_the_auditors_measurement_to_the_writer_at_any_node() {
    for auditor in ["auditor", "chest"] {
        let alliance = Alliance::new();
        let id = marked_case(&alliance);
        alliance.read("resident", &id);
        if auditor == "chest" {
            alliance.act("auditor", &id, Step::Decline { reason: "不在院".into() }).unwrap();
            assert_eq!(save(&alliance, auditor, &id, key_image("key-0", CHEST, 1)), None);
        }
        assert_eq!(save(&alliance, auditor, &id, length("a", CHEST, "15 mm")), None);
        alliance.act(auditor, &id, Step::Return { comment: "已重测".into() }).unwrap();
        alliance.read("resident", &id);
        alliance.read(auditor, &id);
        assert_eq!(reported(&alliance, &id), [KEY_IMAGE, "1 (1500, -600) 15 mm", "1 (1500, -600) 15 mm"]);
    }
}

#[test]
fn one_slice_in_two_windows_stays_two_key_images_at_another_node() {
    let alliance = Alliance::new();
    let (id, mut second) = (marked_case(&alliance), key_image("m", CHEST, 1));
    second.seen.window = Some((400, 40));
    assert_eq!(save(&alliance, "resident", &id, second), None);
    alliance.read("resident", &id);
    alliance.act("auditor", &id, Step::Decline { reason: "不在院".into() }).unwrap();
    alliance.read("chest", &id);
    assert_eq!(reported(&alliance, &id), ["1 (1500, -600) 12 mm|1 (400, 40) 12 mm"; 2]);
}

#[test]
fn several_measurements_are_numbered_and_keep_their_numbers_at_another_node() {
    let alliance = Alliance::new();
    let id = marked_case(&alliance);
    assert_eq!(save(&alliance, "resident", &id, length("c", CHEST, "5 mm")), None);
    alliance.read("resident", &id);
    alliance.act("auditor", &id, Step::Decline { reason: "不在院".into() }).unwrap();
    assert_eq!(save(&alliance, "chest", &id, length("d", CHEST, "7 mm")), None);
    alliance.read("chest", &id);
    let case = alliance.seen_by("doctor", &id);
    let seen = case.submitted_images(case.state.signed().unwrap()).remove(0);
    assert_eq!(seen.text, "[1] 12 mm；[2] 5 mm；[3] 7 mm");
    assert_eq!(Vec::from_iter(seen.lines.iter().map(Vec::len)), [2, 1, 0].repeat(3));
}
