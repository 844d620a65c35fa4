//! The formats of ordinary, blank and hostile reports.

use serde_json::{Value, json};
use tessera_dicom::report::{Subject, write_signed, write_signed_pdf};

use super::*;

const HOSTILE: &str = "</title></p><script>alert('1')</script><img src=\"x\">&amp;\0\u{202E}\\^=";

/// A report with this text in every field.
fn filled(text: &str) -> Issued {
    let text = || text.to_owned();
    let signer = || Signer { name: text(), title: None, site_name: text() };
    Issued {
        case: text(),
        number: text(),
        is_in_house: false,
        study_time: text(),
        signature: text(),
        critical: vec![(text(), 0)],
        version: 2,
        status: Status::Final,
        is_superseded: false,
        is_study_changed: false,
        is_moved: false,
        is_in_doubt: false,
        is_withdrawn: false,
        service: Service::Difficult,
        requester_name: text(),
        requested_by: text(),
        department: text(),
        patient_name: text(),
        patient_id: text(),
        issuer: text(),
        sex: text(),
        birth_date: text(),
        study_uid: text(),
        study_date: text(),
        study_description: text(),
        modality: text(),
        accession: text(),
        question: text(),
        history: text(),
        findings: text(),
        impression: text(),
        advice: text(),
        correction_reason: text(),
        author: signer(),
        signer: Some(signer()),
        panel: vec![signer()],
        time_ms: 1_772_586_300_000,
        utc_offset_hours: 8,
    }
}

fn ordinary() -> Issued {
    let signer =
        |name: &str, title| Signer { name: name.into(), title: Some(title), site_name: "示例省医院".into() };
    Issued {
        case: "C-1".into(),
        requester_name: "示例乡卫生院".into(),
        patient_name: "Ceshi^Huanzhe=测试^患者".into(),
        patient_id: "P1".into(),
        sex: "F".into(),
        birth_date: "19600229".into(),
        study_uid: "2.25.1".into(),
        study_date: "20260303".into(),
        findings: "右肺结节。\r\n直径 <8 mm。".into(),
        impression: "右肺结节。".into(),
        author: signer("测试甲", Title::Attending),
        signer: Some(signer("测试乙", Title::Chief)),
        panel: vec![signer("测试乙", Title::Chief)],
        ..filled("")
    }
}

#[test]
fn the_page_shows_the_report() {
    let page = ordinary().page();
    for part in [
        "测试患者",
        "1960-02-29",
        "右肺结节。\n直径 &lt;8 mm。",
        "测试乙 主任医师 示例省医院",
        "2026-03-04 09:05",
        ADVICE_NOTE,
    ] {
        assert!(page.contains(part), "{part}");
    }
    assert!(!page.contains("<h2>建议"));
}

#[test]
fn an_own_reading_is_not_titled_a_consultation() {
    for (is_in_house, title) in [(true, "影像诊断报告"), (false, TITLE)] {
        let report = Issued { is_in_house, question: "咳嗽待查".into(), panel: Vec::new(), ..ordinary() };
        let resource = report.fhir();
        let data = resource["presentedForm"][0]["data"].as_str().expect("data");
        let text = String::from_utf8(data_encoding::BASE64.decode(data.as_bytes()).expect("Base64")).expect("UTF-8");
        assert_eq!(resource["code"]["text"], title);
        for output in [report.page(), resource.to_string(), text, report.signed(None).title] {
            assert_eq!((output.contains(title), output.contains("会诊")), (true, !is_in_house), "{output}");
        }
    }
}

#[test]
fn age_and_time_are_those_of_the_examination() {
    for (born, time, expected) in [
        ("19600304", "081530.25", ["65岁", "2026-03-03 08:15"]),
        ("20250503", "23:05", ["10个月", "2026-03-03 23:05"]),
        ("20260221", "", ["10天", "2026-03-03"]),
        ("20260303", "2561", ["出生当天", "2026-03-03"]),
        ("", "不详", ["", "2026-03-03"]),
    ] {
        let report = Issued { birth_date: born.into(), study_time: time.into(), ..ordinary() };
        assert_eq!([report.age(), report.examined()], expected);
    }
}

#[test]
fn no_value_adds_markup() {
    let (hostile, harmless) = (filled(HOSTILE).page(), filled("x").page());
    for character in ['<', '>', '"', '\'', '\0', '\u{202E}'] {
        assert_eq!(hostile.matches(character).count(), harmless.matches(character).count(), "{character:?}");
    }
    assert!(hostile.contains("&amp;amp;"));
}

#[test]
fn the_page_and_the_resource_carry_the_notices() {
    for (report, status, expected) in [
        (ordinary(), "final", &[][..]),
        (Issued { status: Status::Preliminary, signer: None, ..ordinary() }, "preliminary", &["初步报告"]),
        (
            Issued { status: Status::Corrected, is_superseded: true, ..ordinary() },
            "corrected",
            &["已被取代", "更正报告"],
        ),
        (Issued { is_in_doubt: true, ..ordinary() }, "final", &["身份待核实"]),
        (Issued { is_withdrawn: true, ..ordinary() }, "entered-in-error", &["报告已撤回"]),
        (Issued { is_study_changed: true, ..ordinary() }, "final", &["检查已变更"]),
        (Issued { critical: vec![(WITHDRAWN_SINCE.into(), 0)], ..ordinary() }, "final", &["危急值已撤回"]),
    ] {
        let (page, resource) = (report.page(), report.fhir());
        let data = resource["presentedForm"][0]["data"].as_str().expect("data");
        let text = String::from_utf8(data_encoding::BASE64.decode(data.as_bytes()).expect("Base64")).expect("UTF-8");
        assert_eq!(resource["status"], status);
        let conclusion = resource["conclusion"].as_str().expect("a conclusion");
        assert_eq!(conclusion.starts_with("【危急值已撤回】"), expected.contains(&"危急值已撤回"));
        assert_eq!(report.signed(None).title.contains("身份待核实"), report.is_in_doubt);
        for mark in ["身份待核实", "报告已撤回", "初步报告", "更正报告", "已被取代", "检查已变更", "危急值已撤回"]
        {
            let shown = [&page, &text, &resource["meta"].to_string()].map(|output| output.contains(mark));
            assert_eq!(shown, [expected.contains(&mark); 3], "{status}: {mark}");
        }
    }
}

#[test]
fn the_resource_names_patient_study_and_physicians() {
    let resource = ordinary().fhir();
    for (pointer, expected) in [
        ("/contained/0/name/0/text", json!("测试患者")),
        ("/contained/0/gender", json!("female")),
        ("/contained/2/name/0/text", json!("测试乙")),
        ("/resultsInterpreter", json!([{"reference": "#physician-1"}, {"reference": "#physician-2"}])),
        ("/performer", json!([{"reference": "#hospital-1"}])),
        ("/imagingStudy/0/identifier", json!({"system": "urn:dicom:uid", "value": "urn:oid:2.25.1"})),
        ("/issued", json!("2026-03-04T09:05:00+08:00")),
        ("/conclusion", json!("右肺结节。")),
    ] {
        assert_eq!(resource.pointer(pointer), Some(&expected), "{pointer}");
    }
}

#[test]
fn the_resource_has_no_empty_values() {
    fn is_filled(value: &Value) -> bool {
        match value {
            Value::String(text) => !text.trim().is_empty() && !text.contains('\0'),
            Value::Array(items) => !items.is_empty() && items.iter().all(is_filled),
            Value::Object(fields) => !fields.is_empty() && fields.values().all(is_filled),
            other => !other.is_null(),
        }
    }
    for text in ["", " \n\0", HOSTILE] {
        let resource = Issued { time_ms: u64::MAX, utc_offset_hours: i8::MIN, ..filled(text) }.fhir();
        assert!(is_filled(&resource), "{resource}");
    }
}

#[test]
fn only_days_of_the_calendar_are_dates() {
    for (text, expected) in [
        ("20240229", "2024-02-29"),
        ("2024/5/6", "2024-05-06"),
        ("20230229", ""),
        ("00000101", ""),
        ("不详", ""),
        ("", ""),
    ] {
        assert_eq!(iso_date(text), expected, "{text}");
    }
}

#[test]
fn every_signed_report_can_be_filed() {
    let subject = Subject { study_uid: "2.25.1".into(), ..Subject::default() };
    let pdf = filled(&HOSTILE.repeat(20)).pdf(Vec::new(), None).expect("a PDF");
    for report in [ordinary(), filled(""), filled(&HOSTILE.repeat(2000))] {
        let signed = report.signed(None);
        assert_eq!(signed.time, "2026-03-04 09:05");
        write_signed(&subject, "2.25.2", "2.25.3", &signed).expect("a structured report");
        write_signed_pdf(&subject, "2.25.4", "2.25.5", &signed, pdf.clone()).expect("an encapsulated PDF");
    }
}

#[test]
fn a_report_on_another_patients_study_is_void_and_claims_no_signature() {
    for is_moved in [false, true] {
        let report = Issued { is_moved, signature: "证书签名".into(), ..ordinary() };
        let shown = ["不属于此患者", "（作废）", "证书签名"].map(|it| report.page().contains(it));
        assert_eq!(shown, [is_moved, is_moved, !is_moved]);
        assert_eq!(report.fhir()["status"] == "entered-in-error", is_moved);
    }
}

#[test]
fn the_page_and_the_resource_keep_tables_and_rare_characters() {
    let report =
        Issued { impression: "\t左\t右\n径\t\t<5".into(), patient_name: "测试^𬱖".into(), ..ordinary() };
    let page = report.page();
    for part in ["<td></td><td>左</td><td>右</td>", "<td>径</td><td></td><td>&lt;5</td>", "测试𬱖", "U+2CC56; src"]
    {
        assert!(page.contains(part), "{part}");
    }
    assert_eq!(report.fhir()["conclusion"], "│    │ 左 │ 右 │\n│ 径 │    │ <5 │");
}
