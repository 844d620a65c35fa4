//! The patient's archive at hospital A: what it opens, its requests, its text messages and its expert links.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_policy::{Role, VisibilityClass};

use super::{Attributes, PERSON, REPORT, ROW, Scene, record, report, scan};
use crate::catalogue::Description;
use crate::features::audit::{Action, AuditFilter};
use crate::features::film::{
    Desk, IdentityCheck, IssueArchive, IssueFilm, Issued, LinkKind, Portal, ReadingAnswer, Text, TextGateway, Visit,
};
use crate::features::identity::{IdentityAction, IdentityDecision};
use crate::tests::films::{open, services};
use crate::tests::harness::{A, B, C, EXAMINED, STUDY, World, error_code, image, ok, ready, site_id};
use crate::{Caller, DAY_MS, Result, lock};

const PHONE: &str = "13800000000";
const LATER: &str = "1.2.9";

#[derive(Default)]
struct Telephone {
    is_off: AtomicBool,
    texts: Mutex<Vec<Text>>,
}

impl TextGateway for Telephone {
    fn send<'a>(&'a self, phone: &'a str, _: &'a str, text: Text) -> BoxFuture<'a, bool> {
        let arrives = phone == PHONE && !self.is_off.load(Ordering::SeqCst);
        lock(&self.texts).extend(arrives.then_some(text));
        Box::pin(std::future::ready(arrives))
    }
}

fn telephone(scene: &Scene, desk: &Desk) -> Arc<Telephone> {
    let telephone = Arc::new(Telephone::default());
    desk.start_texts(&scene[A].supervisor, telephone.clone());
    telephone
}

fn request(patient: &str) -> IssueArchive {
    IssueArchive { patient: patient.into(), identity_check: IdentityCheck::IdCard, note: None, phone: None }
}

pub(super) fn issue(scene: &Scene, patient: &str) -> Issued {
    ok(services(scene).0.issue_archive(&scene[A].caller(), request(patient)))
}

pub(super) fn within(portal: &Portal, issued: &Issued, study: &str) -> Result<Visit> {
    portal.within(open(portal, issued)?.0, study)
}

fn listed(portal: &Portal, issued: &Issued) -> Vec<String> {
    let studies = ok(portal.examinations(&open(portal, issued).unwrap().0));
    studies.into_iter().map(|it| it.description.study).collect()
}

#[test]
fn an_archive_gains_later_studies_but_no_strangers_and_no_sensitive_one() {
    let scene = Scene::linked();
    let ((desk, portal), lost, issued) = (services(&scene), issue(&scene, PERSON), issue(&scene, "X"));
    assert_eq!(error_code(open(&portal, &lost)), Some("portal.not_found"));
    scene[A].load_rows(&[&ROW.replace(",X,", ",W,")]);
    scene[A].store_quiet(Description { study_date: "20260521".into(), ..scan(LATER, "W") });
    assert_eq!(listed(&portal, &issued), [LATER, EXAMINED]);
    let reading = within(&portal, &issued, LATER).unwrap();
    scene.mark(LATER);
    assert_eq!(listed(&portal, &issued), [EXAMINED]);
    assert_eq!(error_code(portal.recheck(&reading)), Some("portal.no_session"));
    for study in [STUDY, LATER, "1.2.99"] {
        assert_eq!(error_code(within(&portal, &issued, study)), Some("portal.not_found"), "{study}");
    }
    let film = IssueFilm { study: EXAMINED.into(), days: None, sensitive_reason: None };
    let (visit, key) = open(&portal, &ok(desk.issue_film(&scene[A].caller(), film))).unwrap();
    assert_eq!(error_code(portal.watch_archive(&key)), Some("portal.no_session"));
    assert_eq!(error_code(ready(portal.examinations(&visit))), Some("portal.no_session"));
    assert_eq!(error_code(ready(portal.request_reading(&visit, "why?"))), Some("portal.forbidden"));
}

#[test]
fn a_wrong_merge_adds_nothing_to_an_archive_and_its_undoing_ends_those_issued_meanwhile() {
    for is_issued_meanwhile in [false, true] {
        let scene = Scene::new();
        let (node, portal) = (&scene[A], services(&scene).1);
        node.store_quiet(scan(LATER, "Y"));
        ok(node.feeds.identity.update(&node.caller(), &record("Y"), &[PERSON.to_owned()]));
        let earlier = [issue(&scene, "X"), issue(&scene, "Y")];
        let lists = || earlier.each_ref().map(|it| listed(&portal, it));
        scene.merge();
        assert_eq!(lists(), [[EXAMINED], [LATER]]);
        let meanwhile = is_issued_meanwhile.then(|| issue(&scene, "Y"));
        assert!(meanwhile.iter().all(|it| listed(&portal, it).len() == 2));
        scene.while_committing(node.feeds.merges.undo(&node.caller(), "X", "two persons")).unwrap();
        match meanwhile {
            Some(issued) => assert_eq!(error_code(open(&portal, &issued)), Some("portal.not_found")),
            None => assert_eq!(lists(), [[EXAMINED], [LATER]]),
        }
    }
}

#[test]
fn another_hospital_is_only_named_and_only_for_an_open_study() {
    let scene = Scene(World::with_shared_node());
    scene[A].store_quiet(Description { birth_date: "19900101".into(), ..image(STUDY, 9) });
    scene[A].store_at("township", image("1.2.5", 1), 1);
    scene[A].store_at("village", image("1.2.6", 1), 1);
    scene.conceal("1.2.6", VisibilityClass::Hidden);
    scene[B].store_quiet(image("1.2.7", 1));
    scene[C].store_quiet(Description { patient_id: "2".into(), ..image("1.2.8", 1) });
    [A, B, C].into_iter().for_each(|at| scene.publish(at));
    let ((desk, portal), issued) = (services(&scene), issue(&scene, "hospital:TRIAL/1"));
    assert_eq!(listed(&portal, &issued), [STUDY]);
    let (names, _) = ok(portal.other_hospitals(&open(&portal, &issued).unwrap().0));
    let expected = ["township", "hospital-b"].map(|it| scene[A].base.ledger.site_name(&site_id(it)));
    assert_eq!(names, std::collections::BTreeSet::from(expected));
    scene.mark("1.2.5");
    let (names, _) = ok(portal.other_hospitals(&open(&portal, &issued).unwrap().0));
    assert_eq!(Vec::from_iter(names), [scene[A].base.ledger.site_name(&site_id("hospital-b"))]);
    ok(portal.request_reading(&within(&portal, &issued, STUDY).unwrap(), "why?"));
    let sibling = Caller { site: site_id("township"), ..scene[A].signed_in("li", Role::Physician) };
    assert!(ok(desk.reading_requests(&sibling)).is_empty());
}

#[test]
fn only_an_adult_patient_learns_of_other_hospitals() {
    for (born, identity_check, expected) in [
        ("19900101", IdentityCheck::IdCard, 1),
        ("19900101", IdentityCheck::Other, 0),
        ("20200101", IdentityCheck::Guardian, 0),
        ("20200101", IdentityCheck::IdCard, 0),
        ("", IdentityCheck::IdCard, 0),
    ] {
        let scene = Scene(World::with_shared_node());
        for (at, study) in [(A, "1.2.7"), (B, "1.2.8")] {
            scene[at].store_quiet(Description { patient_id: "7".into(), birth_date: born.into(), ..image(study, 1) });
            scene.publish(at);
        }
        let (desk, portal) = services(&scene);
        let new = IssueArchive { identity_check, note: Some("seen".into()), ..request("hospital:TRIAL/7") };
        let issued = ok(desk.issue_archive(&scene[A].caller(), new));
        let (names, _) = ok(portal.other_hospitals(&open(&portal, &issued).unwrap().0));
        assert_eq!(names.len(), expected, "{born} {identity_check:?}");
    }
}

#[test]
fn a_guardian_holds_only_a_childs_archive_and_only_until_the_birthday() {
    const FIRST_OF_2038_MS: u64 = 2_145_916_800_000;
    let scene = Scene::new();
    scene[A].store_quiet(Description { birth_date: "20200101".into(), ..scan(LATER, "CHILD") });
    let to_guardian = |patient: &str| {
        let (identity_check, note) = (IdentityCheck::Guardian, Some("mother".into()));
        let new = IssueArchive { identity_check, note, ..request(patient) };
        ready(services(&scene).0.issue_archive(&scene[A].caller(), new))
    };
    assert_eq!(error_code(to_guardian("X")), Some("portal.invalid"));
    for issued in [to_guardian("CHILD").unwrap(), issue(&scene, "CHILD")] {
        assert!((FIRST_OF_2038_MS - DAY_MS..=FIRST_OF_2038_MS).contains(&issued.status.link.expires_ms));
    }
}

#[test]
fn an_archive_lasts_by_the_best_known_age_and_a_year_without_one() {
    for (born, age, row, years) in [
        ("", "006Y", Some("HOSPITAL-A,CHILD,passport,CHN/E40271935,,F,20200101"), 11..=12),
        ("", "006Y", None, 10..=11),
        ("", "040Y", None, 99..=100),
        ("", "", None, 1..=1),
        ("19000101", "", None, 1..=1),
    ] {
        let (scene, series_description) = (Scene::new(), format!("aged {age}"));
        row.into_iter().for_each(|it| drop(scene[A].load_rows(&[it])));
        scene[A].store_quiet(Description { birth_date: born.into(), series_description, ..scan(LATER, "CHILD") });
        scene.publish(A);
        let link = issue(&scene, "CHILD").status.link;
        assert!(years.contains(&((link.expires_ms - link.issued_ms) / DAY_MS / 365)), "{born} {age} {row:?}");
    }
}

#[test]
fn a_childs_archive_ends_by_the_corrected_birth_date() {
    for (stated, corrected, years, expected) in [
        ("20200101", "20000101", 0, Some("portal.not_found")),
        ("", "20200101", 0, None),
        ("", "20200101", 16, Some("portal.not_found")),
        ("19900101", "20200101", 16, Some("portal.not_found")),
        ("19900101", "19910101", 16, None),
    ] {
        let scene = Scene::new();
        scene[A].store_quiet(Description { birth_date: stated.into(), ..scan(LATER, "CHILD") });
        let issued = issue(&scene, "CHILD");
        let attributes = Attributes { birth_date: Some(corrected.into()), ..Attributes::default() };
        let action = IdentityAction::Correct { study: LATER.into(), attributes };
        let decision = IdentityDecision { action, reason: "birth certificate".into() };
        ok(scene[A].identity.review.decide(&scene[A].caller(), decision, Arc::new(drop)));
        scene.executor.advance(years * 366 * DAY_MS);
        assert_eq!(error_code(open(&services(&scene).1, &issued)), expected, "{stated} {corrected} {years}");
    }
}

#[test]
fn a_patient_is_told_once_that_a_report_has_gone_to_another_person() {
    for (is_marked, expected) in [(false, vec![Text::ReportCorrected]), (true, Vec::new())] {
        let scene = Scene::linked();
        let desk = services(&scene).0;
        let telephone = telephone(&scene, &desk);
        if is_marked {
            scene.mark(EXAMINED);
        }
        ok(desk.issue_archive(&scene[A].caller(), IssueArchive { phone: Some(PHONE.into()), ..request("X") }));
        scene.move_away(EXAMINED);
        scene.executor.advance(DAY_MS / 2);
        assert_eq!(*lock(&telephone.texts), expected);
    }
}

#[test]
fn a_request_waits_until_a_clinician_declines_it_or_opens_a_case() {
    let scene = Scene::linked();
    let ((desk, portal), doctor) = (services(&scene), scene[A].physician());
    let visit = within(&portal, &issue(&scene, "X"), EXAMINED).unwrap();
    let answer = |it: ReadingAnswer| error_code(ready(desk.answer_reading_request(&doctor, EXAMINED, it)));
    let case = scene.assigned_case(EXAMINED, &[]).0;
    for given in [ReadingAnswer::Declined("come in".into()), ReadingAnswer::Confirmed(case)] {
        ok(portal.request_reading(&visit, "has it\ngrown?"));
        assert_eq!(ok(desk.reading_requests(&doctor))[0].0.question, "has it grown?");
        assert_eq!(answer(ReadingAnswer::Confirmed("0".into())), Some("portal.invalid"));
        assert_eq!([answer(given.clone()), answer(given.clone())], [None, Some("portal.no_request")]);
        assert!(portal.reading_request(&visit).unwrap().unwrap().answer == Some(given));
    }
    let next_holder = within(&portal, &issue(&scene, "X"), EXAMINED).unwrap();
    assert!(portal.reading_request(&next_holder).unwrap().is_none());
}

#[test]
fn each_new_or_corrected_report_is_announced_once_while_the_archive_has_it() {
    let scene = Scene::linked();
    let (desk, operator) = (services(&scene).0, scene[A].caller());
    let telephone = telephone(&scene, &desk);
    let new = IssueArchive { phone: Some("+86 138 0000 0000".into()), ..request("X") };
    let issued = ok(desk.issue_archive(&operator, new));
    let received = || {
        scene.executor.advance(310_000);
        std::mem::take(&mut *lock(&telephone.texts))
    };
    let report_on = |study: &str| {
        let (sop_instance, series) = (format!("{study}.2.1"), format!("{study}.2"));
        scene[A].store_quiet(scan(study, "X"));
        scene[A].store_quiet(Description { study: study.into(), sop_instance, series, ..report() });
    };
    assert!(received().is_empty(), "{REPORT} is older than the credential");
    telephone.is_off.store(true, Ordering::SeqCst);
    report_on(LATER);
    assert!(received().is_empty());
    telephone.is_off.store(false, Ordering::SeqCst);
    assert_eq!(received(), [Text::ReportReady]);
    scene.correct_report();
    assert_eq!(received(), [Text::ReportCorrected]);
    ok(scene[A].reports.withdraw(&operator, LATER, "1.2.9.2.1", "wrong conclusion"));
    assert_eq!(received(), [Text::ReportCorrected]);
    report_on("1.2.10");
    scene.mark("1.2.10");
    assert!(received().is_empty());
    report_on("1.2.11");
    ok(desk.revoke(&operator, &issued.status.link.id, None));
    assert!(received().is_empty());
}

#[test]
fn an_expert_needs_the_texted_code_and_gets_one_study_of_the_archive() {
    let scene = Scene::linked();
    scene[A].store_quiet(scan(LATER, "X"));
    let (desk, portal) = services(&scene);
    let (telephone, visit) = (telephone(&scene, &desk), within(&portal, &issue(&scene, "X"), EXAMINED).unwrap());
    assert_eq!(error_code(ready(portal.invite_expert(&visit, Some("13900000000")))), Some("portal.text_failed"));
    for (wrong_codes, opens) in [(4, true), (5, false)] {
        let (_, token) = ok(portal.invite_expert(&visit, Some(PHONE)));
        let Some(Text::ExpertCode(code)) = lock(&telephone.texts).pop() else { panic!("no code was sent") };
        let enter = |typed: &str| ready(portal.open_invitation(&token, typed, "", "192.0.2.1"));
        assert_eq!(error_code(enter("")), Some("portal.code_required"));
        assert!((0..wrong_codes).all(|_| enter("1").is_err()));
        let opened = enter(&code);
        assert_eq!(opened.is_ok(), opens);
        let Ok((expert, key)) = opened else { continue };
        assert_eq!([EXAMINED, LATER].map(|it| expert.require_study(it).is_ok()), [true, false]);
        assert!(portal.resume(LinkKind::Archive, &key).is_err() && portal.watch_archive(&key).is_err());
        assert!(portal.reading_request(&expert).is_err() && portal.within(expert, LATER).is_err());
    }
}

#[test]
fn an_archive_is_deleted_after_its_last_study() {
    let scene = Scene::new();
    let (node, portal, issued) = (&scene[A], services(&scene).1, issue(&scene, "X"));
    scene.executor.advance(16 * 366 * DAY_MS);
    scene.commit_times(2);
    ok(portal.links.delete_outdated());
    assert_eq!(listed(&portal, &issued), [EXAMINED]);
    node.add_approvers();
    node.carry_out(&node.preview(15));
    scene.register(A);
    ok(portal.links.delete_outdated());
    assert_eq!(error_code(open(&portal, &issued)), Some("portal.not_found"));
    let holder = node.base.store.get::<()>(crate::store::Prefix::ArchiveHolders, issued.status.link.id.as_bytes());
    assert!(matches!(holder, Ok(None)));
}

#[test]
fn a_credential_its_holder_and_its_audit_record_are_one_write() {
    let mut scene = Scene::new();
    let earlier = issue(&scene, "X").status.link.id;
    let disk = scene[A].host.disk.clone().auto_flush(false);
    assert!(services(&scene).0.issue_archive(&scene[A].caller(), request("X")).now_or_never().is_none());
    disk.flush_next(1);
    scene.0.restart(A);
    let (node, store) = (&scene[A], &scene[A].base.store);
    let all = ok(services(&scene).0.archives(&node.caller(), "X"));
    let id = &all.iter().find(|it| it.link.id != earlier).unwrap().link.id;
    let holder = store.vault().key(crate::store::Prefix::ArchiveHolders, id.as_bytes());
    assert!(store.engine().get(crate::store::VAULT, &holder).unwrap().is_some());
    ok(node.users.audit.durable(Default::default()));
    let trail =
        ok(node.users.audit.search(&node.caller(), AuditFilter { limit: 99, ..AuditFilter::default() })).records;
    assert!(trail.iter().any(|it| it.event.action == Action::PortalLinkChanged && it.event.detail.contains(id)));
}
