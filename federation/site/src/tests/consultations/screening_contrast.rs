//! Which requests are screened for contrast, and what their patients' kidney results say.

use tessera_clinical::internal::{CONDITIONS, ContrastUse};
use tessera_clinical::precautions::{Answers, Question, Warning};
use tessera_policy::Demographics;

use super::screening::{order, person, place};
use super::*;
use crate::features::consultation::referrals::wire::Kind as ReferralKind;
use crate::features::laboratory::{Kind, LabResult, Reported, Status};
use crate::features::orders::OrderDetails;
use crate::features::screening::Sheet;
use crate::internal::{Alert, Planned, PlannedReferral, booking_alert, booking_questions, contrast_of};
use crate::tests::harness::site_id;

const EIGHTY_DAYS_AGO: &str = "20260309080000";
const TODAY: &str = "20260528080000";

fn send(node: &Node, [name, value, unit, observed]: [&str; 4]) {
    let result = LabResult {
        kind: Kind::Kidney,
        status: Status::Final,
        name: name.into(),
        value: value.into(),
        unit: unit.into(),
        observed: observed.into(),
        issued: observed.into(),
        ..LabResult::default()
    };
    let reported = Reported { order: observed.into(), code: name.into(), result, ..Reported::default() };
    ok(node.exchange.consultations.take_results(&node.caller(), &person("B7"), vec![reported]));
}

fn shown_values(sheet: &Sheet) -> Vec<&str> {
    sheet.kidney.iter().map(|result| result.value.as_str()).collect()
}

#[test]
fn todays_unflagged_creatinine_warns_beside_an_older_good_or_typed_egfr() {
    let world = World::with_study();
    let node = &world[B];
    let nurse = node.signed_in("nurse", Role::Nurse);
    send(node, ["eGFR", "88", "", EIGHTY_DAYS_AGO]);
    let before = order(node, person("B7"), "P1");
    assert!(before.warnings.is_empty() && !before.gaps.contains(&Question::Egfr));
    ok(node.screening().answer_order(&nurse, before.id, None, Answers { egfr: Some(88), ..Answers::default() }, 0));

    send(node, ["肌酐", "640", "µmol/L", TODAY]);
    let after = ok(node.screening().of_order(&nurse, before.id));
    assert_eq!(after.warnings, [Warning::Kidney]);
    assert_eq!(shown_values(&after), ["640"]);
}

#[test]
fn a_list_begins_with_a_danger_and_quotes_its_value_to_clinicians() {
    let world = World::with_study();
    let node = &world[B];
    send(node, ["eGFR", "25", "", TODAY]);
    for (number, patient) in ["B6", "B7", "B8"].into_iter().enumerate() {
        order(node, person(patient), &format!("P{number}"));
    }
    for (role, expected) in [(Role::Technologist, Some("25")), (Role::Registrar, None)] {
        let (sheets, _) = ok(node.screening().list(&node.signed_in("user", role), "胸部"));
        let alert = Alert::of(&sheets[0]);
        assert_eq!(alert.dangers(), [Warning::Kidney]);
        assert_eq!(alert.result.as_ref().map(|result| result.value.as_str()), expected);
    }
}

#[test]
fn a_booking_form_warns_before_the_order_exists() {
    let world = World::with_study();
    let node = &world[B];
    ok(node.screening().set_enabled(&node.caller(), None, true));
    send(node, ["eGFR", "25", "", TODAY]);
    let known = order(node, person("B7"), "P1").patient;
    let table = [
        (Role::Nurse, "CT-CHEST-C", Some(&known), None, true, Some("25")),
        (Role::Registrar, "CT-CHEST-C", Some(&known), None, true, None),
        (Role::Nurse, "CT-CHEST", Some(&known), None, false, None),
        (Role::Nurse, "CT-CHEST-C", None, None, false, None),
        (Role::Nurse, "CT-CHEST-C", None, Some(30), true, None),
    ];
    for (row, (role, examination, patient, egfr, warns, value)) in table.into_iter().enumerate() {
        let planned = Planned { examination: examination.into(), patient: Demographics::default(), referral: None };
        let alert =
            ok(booking_alert(&node.screening(), &node.signed_in("user", role), planned, patient.cloned(), egfr));
        assert_eq!(alert.warnings.contains(&Warning::Kidney), warns, "row {row}");
        assert_eq!(alert.result.as_ref().map(|result| result.value.as_str()), value, "row {row}");
    }
}

#[test]
fn a_good_result_shows_the_bad_one_of_the_same_test_before_it() {
    let world = World::with_study();
    send(&world[B], ["肌酐", "640", "µmol/L", EIGHTY_DAYS_AGO]);
    send(&world[B], ["肌酐", "70", "µmol/L", TODAY]);
    let sheet = order(&world[B], person("B7"), "P1");
    assert_eq!(sheet.warnings, [Warning::KidneyEarlier]);
    assert_eq!(shown_values(&sheet), ["70", "640"]);
}

#[test]
fn an_order_is_screened_for_contrast_unless_it_is_understood_as_plain() {
    let world = World::with_study();
    send(&world[B], ["eGFR", "18", "", TODAY]);
    let table = [
        ("", "CT尿路成像", "", ContrastUse::Implied),
        ("2103001", "特殊检查", "CT", ContrastUse::Unknown),
        ("DR001", "特殊检查", "", ContrastUse::Unknown),
        ("CT-CHEST-C", "胸部CT", "", ContrastUse::Implied),
        ("CT-CHEST", "特殊检查", "", ContrastUse::Plain),
        ("2103001", "胸部CT", "", ContrastUse::Plain),
        ("", "跟骨", "DX", ContrastUse::Plain),
    ];
    for (row, (code, text, modality, expected)) in table.into_iter().enumerate() {
        let details = OrderDetails {
            patient: person("B7"),
            placer_number: format!("P{row}"),
            procedure_code: code.into(),
            procedure_text: text.into(),
            modality: modality.into(),
            ..OrderDetails::default()
        };
        let sheet = place(&world[B], details);
        let is_screened = expected != ContrastUse::Plain;
        assert_eq!(contrast_of(&sheet), expected, "row {row}");
        assert_eq!(sheet.warnings.contains(&Warning::Kidney), is_screened, "row {row}");
        for question in CONDITIONS.iter().chain([&Question::Reaction]) {
            assert_eq!(sheet.gaps.contains(question), is_screened, "row {row}");
        }
        assert!(is_screened || !sheet.questions.contains(&Question::Implants), "row {row}");
    }
}

#[test]
fn a_booking_form_asks_what_the_examination_needs() {
    let alliance = Alliance::new();
    let node = &alliance[CLINIC];
    let asked = |examination: &str, kind: Option<ReferralKind>| {
        let planned = Planned {
            examination: examination.into(),
            patient: Demographics::read("", "M", "19600101"),
            referral: kind.map(|kind| PlannedReferral { to: site_id("hospital-b"), kind }),
        };
        let questions = booking_questions(&node.screening(), &node.caller(), &planned).unwrap();
        Vec::from_iter(questions.iter().map(ToString::to_string)).join(" ")
    };
    let with_contrast = "severity infection reaction egfr metformin hyperthyroidism asthma";
    assert_eq!(asked("CT-CHEST-C", None), "");
    ok(node.screening().set_enabled(&node.caller(), None, true));
    assert_eq!(asked("CT-CHEST-C", None), with_contrast);
    assert_eq!(asked("DX-CHEST", None), "severity infection");
    assert_eq!(asked("CT尿路成像", Some(ReferralKind::Examination)), "");
    alliance.activate_protocol(3);
    alliance.activate_protocol(4);
    assert_eq!(asked("CT尿路成像", Some(ReferralKind::Examination)), with_contrast);
    assert_eq!(asked("心内科", Some(ReferralKind::Treatment)), "severity infection");
}
