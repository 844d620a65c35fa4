//! Laboratory results at the clinic, and in its cases. Patient P4X has the study.

use super::*;
use crate::catalogue::StudyRecord;
use crate::features::consultation::{List, ReportList};
use crate::features::identity::PatientRecord;
use crate::features::laboratory::Status::{Corrected, Final, Preliminary, Withdrawn};
use crate::features::laboratory::{Kind, LabResult, Reported, Status, Verdict};
use crate::features::registration::EraseStudy;
use crate::features::retention::Target;
use crate::store::Prefix;
use crate::tests::harness::{error_code, identifier};

const TESTED: &str = "1.2.88";
const PATIENT: &str = "hospital:TRIAL/P4X";

fn person(id: &str) -> PatientRecord {
    PatientRecord { issuer: "TRIAL".into(), patient_id: id.into(), name: "Phantom^One".into(), ..Default::default() }
}

/// Issued at this hour.
fn version(code: &str, status: Status, hour: u32, value: &str) -> Reported {
    let result = LabResult {
        kind: if code == "PATH" { Kind::Pathology } else { Kind::Kidney },
        status,
        name: code.into(),
        value: value.into(),
        observed: "20260527080000".into(),
        issued: format!("20260527{hour:02}0000"),
        ..LabResult::default()
    };
    Reported { order: "L1".into(), code: code.into(), result, ..Reported::default() }
}

fn values(results: &[LabResult]) -> String {
    Vec::from_iter(results.iter().map(|it| if it.status == Withdrawn { "withdrawn" } else { it.value.as_str() }))
        .join(",")
}

impl Alliance {
    fn with_tested_patient() -> Self {
        let (this, patient_id, patient_name) = (Self::new(), "P4X".into(), "Phantom^One".into());
        this[CLINIC].store_quiet(Description { patient_id, patient_name, ..scan(TESTED, 1, "胸部CT平扫") });
        this.register(CLINIC);
        this
    }

    fn send_result(&self, patient: &PatientRecord, reported: Reported) {
        ok(self.at(CLINIC).take_results(&self[CLINIC].caller(), patient, vec![reported]));
    }

    fn tested(&self) -> StudyRecord {
        self.at(CLINIC).laboratory.own_study(&self[CLINIC].caller(), TESTED).unwrap().unwrap()
    }

    fn offered_results(&self) -> Vec<LabResult> {
        self.at(CLINIC).laboratory.recent(&self.tested()).unwrap()
    }

    fn request_with_results(&self) -> String {
        let results = self.offered_results().iter().map(LabResult::key).collect();
        self.request(NewCase { results, ..new_case(TESTED, Service::Difficult) }).unwrap()
    }

    fn experts_results(&self, id: &str) -> String {
        self.settle();
        values(&self.seen_by("chest", id).results())
    }
}

#[test]
fn versions_give_the_same_result_in_any_order() {
    let alliance = Alliance::new();
    let catalogue = alliance[CLINIC].quality.standards.catalogue().unwrap();
    let enhanced = &catalogue.value.items().iter().find(|it| it.name.contains("增强")).unwrap().code;
    let table = [
        ([("CR", Preliminary, 12, "1"), ("CR", Final, 9, "2"), ("CR", Corrected, 9, "3")], "3"),
        ([("CR", Final, 9, "1"), ("CR", Corrected, 10, "3"), ("CR", Corrected, 11, "2")], "2"),
        ([("CR", Final, 9, "1"), ("CR", Corrected, 10, "2"), ("CR", Withdrawn, 10, "")], ""),
        ([("CR", Final, 9, "1"), ("GFR", Final, 9, "2"), ("", Withdrawn, 10, "")], ""),
        ([("CR", Final, 9, "1"), ("", Withdrawn, 10, ""), ("CR", Final, 11, "2")], "2"),
    ];
    for (row, (versions, expected)) in table.into_iter().enumerate() {
        for order in [[0_usize, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let id = format!("P7{row}{}{}", order[0], order[1]);
            for (code, status, hour, value) in order.map(|at| versions[at]) {
                alliance.send_result(&person(&id), version(code, status, hour, value));
            }
            let patient = identifier(&format!("hospital:TRIAL/{id}"));
            let shown = ok(alliance.at(CLINIC).laboratory.kidney(&alliance[CLINIC].caller(), &patient, enhanced));
            assert_eq!(values(&shown.unwrap()), expected, "{id}");
        }
    }
}

#[test]
fn only_ticked_results_are_sent_and_a_restore_undoes_no_correction() {
    let (mut alliance, patient) = (Alliance::with_tested_patient(), person("P4X"));
    alliance.send_result(&patient, version("CR", Final, 9, "88"));
    alliance.send_result(&PatientRecord { sex: "F".into(), ..person("P4X") }, version("HCG", Final, 9, "5"));
    alliance.world.restart(CLINIC);
    alliance.commit_times(2);
    let unknown = NewCase { results: vec!["0".into()], ..new_case(TESTED, Service::Difficult) };
    assert_eq!(error_code(alliance.request(unknown)), Some("consultation.invalid"));
    let id = alliance.request_with_results();
    let backup = alliance[CLINIC].host.disk.image();
    alliance.send_result(&patient, version("GFR", Final, 9, "60"));
    let text = version("CR", Final, 9, "typed").result.to_note();
    alliance.act("doctor", &id, Step::Note { text, key_image: None }).unwrap();
    assert_eq!(alliance.experts_results(&id), "88");
    alliance.send_result(&patient, version("CR", Corrected, 10, "188\n复查"));
    assert_eq!(alliance.experts_results(&id), "188\n复查");
    assert!(alliance.at(B).book.get(&id.parse().unwrap()).unwrap().is_none());

    alliance.world.roll_back(CLINIC, &backup);
    alliance.reconcile();
    assert_eq!(alliance.experts_results(&id), "188\n复查");
    let (node, erasure) = (&alliance[CLINIC], EraseStudy { study: TESTED.into(), reason: "asked".into() });
    ok(node.registration.erasure.erase(&node.caller(), erasure));
    assert_eq!(alliance.experts_results(&id), "");
}

#[test]
fn a_changed_value_alerts_both_sides_of_a_signed_case() {
    let alliance = Alliance::with_tested_patient();
    alliance.send_result(&person("P4X"), version("CR", Preliminary, 9, "88"));
    let id = alliance.request_with_results();
    alliance.read("chest", &id);
    for (status, hour, value, expected) in [(Final, 10, "88", false), (Corrected, 11, "188", true)] {
        alliance.send_result(&person("P4X"), version("CR", status, hour, value));
        assert_eq!(alliance.experts_results(&id), value);
        for user in ["doctor", "chest"] {
            assert_eq!(alliance.alerts(user, &id).contains(&"result-corrected"), expected, "{user}");
        }
    }
}

#[test]
fn no_new_value_is_sent_after_an_opt_out() {
    for (is_signed, expected) in [(false, "88"), (true, "withdrawn")] {
        let alliance = Alliance::with_tested_patient();
        alliance.send_result(&person("P4X"), version("CR", Final, 9, "88"));
        let (id, node) = (alliance.request_with_results(), &alliance[CLINIC]);
        if is_signed {
            alliance.read("chest", &id);
        }
        alliance.while_committing(node.consent.consents.opt_out(&node.caller(), PATIENT, None)).unwrap();
        alliance.send_result(&person("P4X"), version("CR", Corrected, 10, "188"));
        assert_eq!(alliance.experts_results(&id), expected);
    }
}

#[test]
fn an_old_result_is_shown_under_a_legal_hold_but_not_sent_automatically() {
    let alliance = Alliance::with_tested_patient();
    let (node, laboratory) = (&alliance[CLINIC], &alliance.at(CLINIC).laboratory);
    alliance.send_result(&person("P4X"), version("CR", Final, 9, "88"));
    alliance.executor.advance(92 * crate::DAY_MS);
    alliance.commit_times(2);
    let operator = node.caller();
    let shown = || values(&ok(laboratory.read(&operator, &alliance.tested())).0);
    assert_eq!(shown(), "");
    alliance.while_committing(node.retention.place_hold(&operator, Target::Patient(PATIENT.into()), "纠纷")).unwrap();
    laboratory.delete_expired().unwrap();
    assert_eq!([shown(), values(&alliance.offered_results())], ["88", ""]);
}

#[test]
fn results_and_reviews_follow_a_merge_and_its_undo_and_results_expire() {
    let alliance = Alliance::with_tested_patient();
    let (node, laboratory, doctor) = (&alliance[CLINIC], &alliance.at(CLINIC).laboratory, alliance.user("doctor").1);
    alliance.send_result(&person("P4Y"), version("PATH", Final, 9, "腺癌"));
    assert_eq!(values(&alliance.offered_results()), "");
    ok(node.feeds.identity.merge(&node.caller(), (&person("P4X"), &[]), (Some("P4Y"), &[])));
    alliance.register(CLINIC);
    let (id, key) = (alliance.request_with_results(), alliance.offered_results()[0].key());
    assert!(ok(laboratory.review(&doctor, &alliance.tested(), &key, Verdict::Agrees)));
    let is_outdated = || laboratory.review_of(&alliance.tested()).unwrap().unwrap().is_outdated;
    assert_eq!((alliance.experts_results(&id).as_str(), is_outdated()), ("腺癌", false));

    ok(node.feeds.merges.undo(&node.caller(), "hospital:TRIAL/P4Y", "two persons"));
    assert_eq!(values(&alliance.offered_results()), "");
    assert!(!alliance.experts_results(&id).contains("腺癌") && is_outdated());
    let store = &node.base.store;
    for (days, held, is_kept) in [(89, "P4Z", true), (3, "P4Y", true), (1, "P4Z", false)] {
        alliance.executor.advance(days * crate::DAY_MS);
        alliance.commit_times(2);
        let (operator, target) = (node.caller(), Target::Patient(format!("hospital:TRIAL/{held}")));
        let hold = alliance.while_committing(node.retention.place_hold(&operator, target, "纠纷")).unwrap();
        laboratory.delete_expired().unwrap();
        ok(node.retention.release_hold(&operator, &hold.id, "结案"));
        let charts = store.engine().scan_prefix(crate::store::VAULT, &[Prefix::LabResults as u8], 1).unwrap();
        assert_eq!(charts.len(), usize::from(is_kept));
    }
}

#[test]
fn an_addendum_joins_its_conclusion_in_any_order_and_is_withdrawn_with_it() {
    let mut addendum = Reported { part: "TTF-1".into(), ..version("PATH", Final, 10, "TTF-1") };
    addendum.result.name.push_str("（补充）");
    let parts = [version("PATH", Final, 9, "腺癌"), addendum];
    for first in [0_usize, 1] {
        let (alliance, patient) = (Alliance::with_tested_patient(), person("P4X"));
        alliance.send_result(&patient, parts[first].clone());
        let id = alliance.request_with_results();
        alliance.send_result(&patient, parts[1 - first].clone());
        assert_eq!(alliance.experts_results(&id), "腺癌,TTF-1");
        alliance.send_result(&patient, version("PATH", Withdrawn, 11, ""));
        alliance.send_result(&patient, version("PATH", Final, 12, "炎症"));
        assert_eq!(alliance.experts_results(&id), "炎症,withdrawn");
    }
}

#[test]
fn an_unmapped_contrast_order_shows_kidney_results() {
    let (alliance, patient) = (Alliance::new(), identifier(PATIENT));
    alliance.send_result(&person("P4X"), version("CR", Final, 9, "88"));
    for (orders, expected) in
        [("腹部CT增强 腹部CT平扫+增强 下肢动脉CTA 垂体MR增强", Some("88")), ("腹部CT平扫 非增强CT rectal", None)]
    {
        for order in orders.split(' ') {
            let shown = ok(alliance.at(CLINIC).laboratory.kidney(&alliance[CLINIC].caller(), &patient, order));
            assert_eq!(shown.map(|it| values(&it)).as_deref(), expected, "{order}");
        }
    }
}

#[test]
fn agreement_with_pathology_counts_until_its_merge_is_undone() {
    let alliance = Alliance::with_tested_patient();
    let (node, service, doctor) = (&alliance[CLINIC], alliance.at(CLINIC), alliance.user("doctor").1);
    alliance.send_result(&person("P4Y"), version("PATH", Final, 9, "腺癌"));
    ok(node.feeds.identity.merge(&node.caller(), (&person("P4X"), &[]), (Some("P4Y"), &[])));
    alliance.register(CLINIC);
    alliance.read("chest", &alliance.request(new_case(TESTED, Service::Difficult)).unwrap());
    let key = alliance.offered_results()[0].key();
    let counts = || {
        let rows = service.outcomes(&doctor).unwrap().into_values();
        Vec::from_iter(rows.map(|it| [it.reports, it.pathology, it.pathology_agreed]))
    };
    for (verdict, expected) in [(Verdict::Disagrees, [1, 1, 0]), (Verdict::Agrees, [1, 1, 1])] {
        assert!(ok(service.laboratory.review(&doctor, &alliance.tested(), &key, verdict)));
        assert_eq!(counts(), [expected]);
    }
    ok(node.feeds.merges.undo(&node.caller(), "hospital:TRIAL/P4Y", "two persons"));
    assert_eq!(counts(), [[1, 0, 0]]);
}

#[test]
fn a_pathology_review_reaches_the_signer_until_its_conclusion_is_corrected() {
    let alliance = Alliance::with_tested_patient();
    alliance.activate_protocol_3();
    alliance.activate_protocol(4);
    alliance.read("chest", &alliance.accepted_by("chest", new_case(TESTED, Service::Difficult)));
    alliance.send_result(&person("P4X"), version("PATH", Final, 9, "腺癌"));
    let ((service, doctor), key) = (alliance.user("doctor"), alliance.offered_results()[0].key());
    let listed = || {
        alliance.settle();
        [ReportList::Due, ReportList::Misses].map(|it| alliance.reports_listed(it))
    };
    assert!(ok(service.report_data().review(&doctor, &alliance.tested(), &key, Verdict::Disagrees)));
    assert_eq!(listed(), [[0; 4], [0, 0, 0, 1]]);
    alliance.send_result(&person("P4X"), version("PATH", Corrected, 10, "炎症"));
    assert_eq!(listed(), [[1, 0, 0, 1], [0; 4]]);
}

#[test]
fn a_full_chart_warns_and_keeps_an_older_pathology_result() {
    let alliance = Alliance::with_tested_patient();
    alliance.send_result(&person("P4X"), version("PATH", Final, 9, "腺癌"));
    let is_told = || alliance.at(CLINIC).laboratory.may_lack_results(&alliance.tested()).unwrap();
    assert!(!is_told());
    let routine = (0..500).map(|number| {
        let mut it = version(&format!("T{number}"), Final, 11, "1");
        (it.result.kind, it.result.observed) = (Kind::Laboratory, "20260527100000".into());
        it
    });
    let warnings = ok(alliance.at(CLINIC).take_results(&alliance[CLINIC].caller(), &person("P4X"), routine.collect()));
    assert!(warnings[0].contains("over 500 results"), "{warnings:?}");
    let offered = alliance.offered_results();
    assert_eq!((offered.len(), offered[499].value.as_str()), (500, "腺癌"));
    assert!(is_told());
}

#[test]
fn a_hosted_case_says_when_it_may_lack_results() {
    for (count, expected) in [(29, (29, false)), (31, (30, true))] {
        let alliance = Alliance::new();
        let text = "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'";
        alliance.propose(CLINIC, PolicyDocument::Hosting, text).map(drop).unwrap();
        for number in 0..count {
            alliance.send_result(&person("P4X"), version(&format!("T{number}"), Final, 9, "1"));
        }
        let (patient_id, patient_name) = ("P4X".into(), "Phantom^One".into());
        let study = Description { patient_id, patient_name, ..scan(TESTED, 1, "胸部CT平扫") };
        alliance[CLINIC].store_at(alliance[CLINIC].site_id().as_str(), study, alliance.now().0);
        alliance.pass(1);
        alliance.register(CLINIC);
        alliance.pass(1);
        let cases = alliance.at(CLINIC).page(&alliance.user("doctor").1, List::Requested, true, None).unwrap().cases;
        assert_eq!((cases[0].results().len(), cases[0].may_lack_results()), expected);
    }
}
