//! Critical findings without a case, and the devices' figures, through corrections.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_policy::{Role, SensitiveMark, Title, VisibilityClass};

use super::results::{His, connect, deliver};
use super::{REPORT, Scene, record, scan};
use crate::catalogue::Description;
use crate::features::consultation::findings::{DirectFinding, FindingStep, NewFinding};
use crate::features::device_figures::DeviceCounts;
use crate::features::orders::{OrderChange, OrderDetails, OrderRequest};
use crate::features::results::{Destination, ResultKind};
use crate::features::sensitivity::Class;
use crate::store::Paging;
use crate::tests::harness::{A, B, EXAMINED, ok, ready};
use crate::{Caller, DAY_MS};

const MINUTE_MS: u64 = 60_000;

impl Scene {
    pub(super) fn raise_finding(&self, by: &Caller) -> DirectFinding {
        let new = NewFinding { study: EXAMINED.into(), text: "气胸".into(), ..NewFinding::default() };
        ok(self[A].exchange.consultations.findings.raise(by, &new))
    }

    fn answers(&self, by: &Caller, seen: &DirectFinding, step: FindingStep) -> bool {
        let service = &self[A].exchange.consultations.findings;
        ready(service.act(by, &seen.id.to_string(), Some(seen.revision), step, "已处理")).is_ok()
    }

    fn alarm_of(&self, user: &Caller) -> usize {
        let service = &self[A].exchange.consultations;
        service.alarm(&service.alarm_ticket(user)).unwrap().unwrap()
    }

    /// Of the only device. Every report is positive.
    pub(super) fn device_counts(&self, date: &str) -> DeviceCounts {
        let texts = Some(vec!["诊断意见：右肺结节。".to_owned()]);
        let day = self[A].device_figures().of_day(&self[A].caller(), Day::parse(date), &|_| texts.clone());
        day.unwrap().devices.into_values().next().unwrap()
    }
}

#[test]
fn a_finding_without_a_case_rings_until_a_doctor_is_told_and_again_if_a_senior_disagrees() {
    let mut scene = Scene::new();
    let author = scene.account(A, "technologist", Role::Technologist, None);
    let doctor = scene.account(A, "doctor", Role::Physician, None);
    let senior = scene.account(A, "senior", Role::Radiologist, Some(Title::Chief));
    scene[A].exchange.consultations.writer.sms.enable();
    let it = scene[A].wakes(&doctor, "alarm", || scene.raise_finding(&author));
    assert_eq!(scene.raise_finding(&author).id, it.id);
    assert_eq!([&author, &doctor].map(|user| scene.alarm_of(user)), [0, 1]);

    scene.executor.advance(11 * MINUTE_MS);
    scene.commit();
    scene.0.restart(A);
    let service = &scene[A].exchange.consultations;
    service.writer.sms.enable();
    service.findings.escalate().unwrap();
    let texts = || service.writer.sms.all().unwrap().iter().filter_map(|it| service.summons(it).unwrap()).count();
    assert_eq!((scene.alarm_of(&author), texts(), scene[A].overdue_critical_findings(&doctor).len()), (1, 2, 1));

    let (program, stranger) = (scene[A].signed_in("RIS", Role::Service), scene[B].signed_in("other", Role::Physician));
    for (user, step, is_taken, ringing) in [
        (&author, FindingStep::Acknowledge, false, 1),
        (&program, FindingStep::Acknowledge, false, 1),
        (&stranger, FindingStep::Acknowledge, false, 1),
        (&doctor, FindingStep::Agree, false, 1),
        (&doctor, FindingStep::Acknowledge, true, 0),
        (&senior, FindingStep::Disagree, true, 1),
        // The doctor has not read the disagreement.
        (&doctor, FindingStep::Acknowledge, false, 1),
    ] {
        assert_eq!((scene.answers(user, &it, step), scene.alarm_of(&doctor)), (is_taken, ringing), "{}", user.user);
    }
    let it = service.findings.current(&it.id).unwrap().unwrap();
    assert!(scene.answers(&author, &it, FindingStep::Phoned { to: "值班医生".into(), at: scene.now() }));
    assert_eq!((scene.alarm_of(&doctor), texts()), (0, 0));
}

#[test]
fn a_finding_on_a_sensitive_study_rings_in_full_and_then_stays_with_its_parties() {
    let marked = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
    let hidden = Class { visibility: VisibilityClass::Hidden, ..Class::default() };
    for (class, for_others) in [(Class::default(), Some("气胸")), (marked, Some("")), (hidden, None)] {
        let scene = Scene::new();
        let author = scene.account(A, "technologist", Role::Technologist, None);
        let doctor = scene.account(A, "doctor", Role::Physician, None);
        let senior = scene.account(A, "senior", Role::Radiologist, Some(Title::Chief));
        let nurse = scene.account(A, "nurse", Role::Nurse, None);
        ok(scene[A].access.sensitivity.set_override(&scene[A].caller(), EXAMINED, Some(class), "the patient asked"));
        let text_for = |user: &Caller| {
            let page = scene[A].exchange.consultations.findings.page(user, true, Paging::new(None, 10)).unwrap();
            page.items.into_iter().next().map(|finding| finding.text)
        };
        let finding = scene.raise_finding(&author);
        assert_eq!((scene.alarm_of(&nurse), text_for(&nurse).as_deref()), (1, Some("气胸")));

        assert!(scene.answers(&doctor, &finding, FindingStep::Acknowledge));
        assert_eq!(text_for(&nurse).as_deref(), for_others);
        for party in [&author, &doctor, &senior] {
            assert_eq!(text_for(party).as_deref(), Some("气胸"), "{}", party.user);
        }
    }
}

#[test]
fn a_finding_without_a_case_follows_its_study_to_another_patient() {
    let scene = Scene::new();
    let (his, doctor) = (connect(&scene, A, "HOSPITAL-A"), scene.account(A, "doctor", Role::Physician, None));
    let it = scene.raise_finding(&scene[A].signed_in("technologist", Role::Technologist));
    assert!(scene.answers(&doctor, &it, FindingStep::Acknowledge));
    assert_eq!(deliver(&scene, A, &his), "CriticalFinding X");
    scene.move_away(EXAMINED);
    scene.settle_cases();
    assert_eq!(scene.alarm_of(&doctor), 1);
    assert_eq!(deliver(&scene, A, &his), "Withdrawal X, CriticalFinding Z");
}

#[test]
fn nothing_about_a_finding_is_queued_for_a_platform_that_takes_only_reports() {
    let scene = Scene::new();
    let (queue, kinds) = (&scene[A].base.results, vec![ResultKind::Report, ResultKind::Withdrawal]);
    let (name, site, issuer) = ("platform".to_owned(), scene[A].site_id(), "HOSPITAL-A".to_owned());
    queue.configure(vec![Destination { name, site, issuer, kinds, transport: Arc::<His>::default() }]);
    let it = scene.raise_finding(&scene[A].signed_in("technologist", Role::Technologist));
    scene.move_away(EXAMINED);
    assert_eq!(scene[A].exchange.consultations.findings.current(&it.id).unwrap().unwrap().revision, 2);
    assert!(queue.waiting.select(|_| true).unwrap().is_empty());
}

#[test]
fn a_finding_from_the_ris_rings_before_its_study_and_is_not_sent_back() {
    let scene = Scene::new();
    let (his, doctor) = (connect(&scene, A, "HOSPITAL-A"), scene.account(A, "doctor", Role::Physician, None));
    let (service, ris) = (&scene[A].exchange.consultations.findings, scene[A].signed_in("RIS", Role::Service));
    let (accession, reference, text) = ("A7".into(), "A7".into(), "气胸".into());
    let new = NewFinding { patient: Some(record("X")), accession, reference, text, ..NewFinding::default() };
    let it = ok(service.raise(&ris, &new));
    assert!(scene.answers(&doctor, &it, FindingStep::Acknowledge));
    for (uid, patient) in [("1.2.70", "W"), ("1.2.71", "X")] {
        let image = Description { accession: "A7".into(), ..scan(uid, patient) };
        scene[A].store_at(ris.site.as_str(), image, scene.now().0);
    }
    scene.settle_cases();
    assert_eq!((ok(service.raise(&ris, &new)).study.as_str(), scene.alarm_of(&doctor)), ("1.2.71", 0));
    ok(service.withdraw_all(&ris, &new));
    assert_eq!((deliver(&scene, A, &his).as_str(), scene.alarm_of(&doctor)), ("", 1));
}

#[test]
fn device_figures_follow_a_moved_study_and_a_withdrawn_report() {
    let scene = Scene::new();
    let date = scene[A].quality.standards.today().unwrap().plus(1).compact();
    let (scheduled_date, scheduled_time, procedure_text) = (date.clone(), "090000".into(), "胸部CT平扫".into());
    let details = OrderDetails { scheduled_date, scheduled_time, procedure_text, ..OrderDetails::default() };
    let details = OrderDetails { patient: record("X"), placer_number: "P1".into(), ..details };
    let (study_uid, sent) = ("1.2.70".into(), String::new());
    let request = OrderRequest { change: OrderChange::New, details, study_uid, sent, prefetch_max: 0 };
    ok(scene[A].orders.apply(&scene[A].signed_in("HIS", Role::Service), &[request]));
    scene.executor.advance(2 * DAY_MS);
    for (uid, time) in [("1.2.70", "092000"), ("1.2.71", "094000"), ("1.2.72", "150000")] {
        let image = Description { study_date: date.clone(), study_time: time.into(), ..scan(uid, "X") };
        scene[A].store_at(scene[A].site_id().as_str(), image, scene.now().0 - 60 * MINUTE_MS);
    }
    scene.publish(A);
    scene[A].follow_repeats();
    let it = scene.device_counts(&date);
    assert_eq!([it.studies, it.timed, it.wait_s, it.retaken, it.concluded], [3, 1, 1_200, 1, 0]);
    scene.move_away("1.2.71");
    for (uid, time) in [("1.2.73", "100000"), ("1.2.74", "101000")] {
        let stranger = Description { study_date: date.clone(), study_time: time.into(), ..scan(uid, "0000") };
        scene[A].store_at(scene[A].site_id().as_str(), stranger, scene.now().0 - 60 * MINUTE_MS);
    }
    scene.publish(A);
    assert_eq!(scene.device_counts(&date).retaken, 0);
    scene.move_away("1.2.70");
    scene[A].follow_repeats();
    assert_eq!(scene.device_counts(&date).timed, 0);

    assert_eq!(scene.device_counts("20260520").positive, 1);
    ok(scene[A].reports.withdraw(&scene[A].caller(), EXAMINED, REPORT, "wrong conclusion"));
    assert_eq!(scene.device_counts("20260520").concluded, 0);
}
