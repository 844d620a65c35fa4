//! Annotations mean the same under every protocol, and what users type is never one.

use tessera_federation::MessageId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, Topic};
use tessera_storage::engine::Batch;

use super::marks::{key_image, length};
use super::*;
use crate::features::consultation::Appraisal::{Dispute, Rating, Waiver};
use crate::features::consultation::wire::{Annotation, Body, CaseMessage, Entry, Event, Return};
use crate::features::messages::MessageHandler;
use crate::features::retention::Target;

/// A case that waits for its audit.
fn written(protocol: u8) -> (Alliance, String) {
    let alliance = Alliance::new();
    (3..=protocol).for_each(|version| alliance.activate_protocol(version));
    let id = alliance.accepted_by("resident", new_case(CHEST, Service::Hosted));
    alliance.read("resident", &id);
    (alliance, id)
}

fn wordings(case: &Case) -> Vec<String> {
    case.entries().filter_map(|it| Some(case.state.wording(it)?.0)).collect()
}

#[test]
fn what_a_user_types_is_shown_as_typed_and_is_no_annotation() {
    let same = |text| (text, text);
    let table = [
        same("【争议】漏诊"),
        (" \r\n\u{3000}【争议】漏诊", "【争议】漏诊"),
        same("\u{2060}【争议】"),
        same("\u{2060}请复查"),
        same("【评价 1星】"),
        same("【费用减免 100%】"),
        same("【报告已撤回】请勿再作为诊疗依据。报告版本：1"),
        ("【证书签名】报告的证书签名将随后送达。00\n", "【证书签名】报告的证书签名将随后送达。00"),
        ("【关键图像 第1帧】\r\n标注线坐标：1,2", "【关键图像 第1帧】\n标注线坐标：1,2"),
    ];
    for protocol in 2..=4 {
        let ((alliance, id), mut expected) = (written(protocol), Vec::new());
        for (typed, shown) in table {
            for (user, key_image) in [("doctor", None), ("auditor", Some(key_image("", CHEST, 1).seen.image))] {
                alliance.act(user, &id, Step::Note { text: typed.into(), key_image }).unwrap();
                expected.push(shown);
            }
        }
        alliance.act("auditor", &id, Step::Decline { reason: "【退回修改】没空".into() }).unwrap();
        expected.push("【退回修改】没空");
        assert_eq!(alliance.assignments(&id)[1], "auditor declined");
        for case in ["doctor", "auditor"]
            .map(|user| alliance.user(user))
            .map(|(at, user)| at.find(&user, &id).unwrap().shown_to(&user))
        {
            assert_eq!(wordings(&case), expected, "protocol {protocol}");
            for entry in case.entries() {
                assert!(entry.annotation().is_none());
                if let Event::Note { text, .. } | Event::Declined { reason: text, .. } = &entry.event {
                    assert!(!text.starts_with('【'), "an earlier release would parse {text}");
                }
            }
        }
        assert_eq!([CLINIC, B].map(|node| alliance.holds_at(node).len()), [0, 0]);
        let hold =
            ok(alliance[CLINIC].retention.place_hold(&alliance[CLINIC].caller(), Target::Case(id), "【争议】投诉"));
        assert!(!hold.is_for_dispute());
    }
}

#[test]
fn a_case_is_the_same_wherever_in_it_protocol_4_is_activated() {
    for (activation, typed) in [(0, 8), (1, 6), (2, 3), (3, 0)] {
        let (mut alliance, id) = written(3);
        let reach = |stage| (stage == activation).then(|| alliance.activate_protocol(4));
        reach(0);
        let (service, auditor) = alliance.user("auditor");
        for mark in [length("a", CHEST, "15 mm"), key_image("k", CHEST, 1)] {
            ok(service.change_marks(&auditor, &id, Some(mark), None));
        }
        alliance.act("auditor", &id, Step::Return { comment: "请重测".into() }).unwrap();
        assert_eq!(alliance.assignments(&id), ["resident done", "auditor returned", "resident offered"]);
        reach(1);
        ["resident", "auditor"].into_iter().for_each(|user| alliance.read(user, &id));
        reach(2);
        for (user, appraisal) in [("doctor", Rating(4)), ("auditor", Waiver(50)), ("auditor", Dispute)] {
            assert_eq!(alliance.appraise(user, &id, appraisal), None);
        }
        reach(3);
        alliance.world.restart(CLINIC);
        for (node, user) in [(CLINIC, "doctor"), (B, "auditor")] {
            let (case, image) = (alliance.seen_by(user, &id), "【关键图像 第1帧 窗宽1500 窗位-600】15 mm");
            assert_eq!(case.entries().filter(|it| matches!(it.event, Event::Annotated(_))).count(), typed);
            assert_eq!(
                wordings(&case),
                [
                    image,
                    "请重测\n审核测量：15 mm",
                    image,
                    image,
                    "【评价 4星】说明",
                    "【费用减免 50%】说明",
                    "【争议】说明"
                ]
            );
            assert_eq!(case.submitted_images(case.state.signed().unwrap()).len(), 1);
            assert_eq!(alliance.outcome_sums(node)[4..], [1, 4, 1]);
            assert_eq!(alliance.holds_at(node).len(), 1);
        }
    }
}

#[test]
fn the_owner_takes_only_the_annotations_that_are_an_experts_to_write() {
    let (alliance, id) = written(4);
    let case = alliance.seen_by("doctor", &id);
    let [writer, auditor] =
        ["resident", "auditor"].map(|it| case.state.assignment_of(&alliance[B].site_id(), it).unwrap());
    let returned = |assignment| {
        let (comment, edits, measurements) = Default::default();
        Annotation::Returned(Box::new(Return { assignment, comment, edits, measurements }))
    };
    let table = [
        (B, Some(auditor), Annotation::IdentityResolved, false),
        (B, None, Annotation::ReportWithdrawn(1), false),
        (B, Some(auditor), Annotation::LabResult(Box::default()), false),
        (B, Some(auditor), Annotation::Appraised(Waiver(101), String::new()), false),
        (C, Some(auditor), Annotation::Appraised(Dispute, String::new()), false),
        (B, Some(writer), returned(auditor.id), false),
        (B, Some(writer), returned(writer.id), false),
        (B, Some(auditor), returned(auditor.id), true),
    ];
    for (number, (from, by, annotation, expected)) in (1..).zip(table) {
        let (by, at) = (by.map(|it| it.offer.expert.clone()), alliance.now());
        let entry = Box::new(Entry { id: number.into(), at, logged: at, by, event: Event::Annotated(annotation) });
        let body = CaseMessage { case: case.id(), body: Body::Step(entry) }.to_bytes();
        let [from, to] = [from, CLINIC].map(|it| alliance[it].site_id());
        let message = Message { id: MessageId::from_bytes([number; 16]), from, to, topic: Topic::CONSULTATION, body };
        assert_eq!(alliance.at(CLINIC).receive(&message, Batch::new()).unwrap(), expected, "case {number}");
    }
}
