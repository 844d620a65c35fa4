//! Reports written and read back, and reports of other writers.

use super::*;
use crate::charset::CharsetPolicy;
use crate::facts::ObjectFacts;
use crate::identifiers::Uid;
use crate::syntax::{EXPLICIT_LITTLE, Encoding, TransferSyntax};
use crate::testing::DataSetBuilder;

fn syntax() -> TransferSyntax {
    TransferSyntax::of(&Uid::parse(EXPLICIT_LITTLE).expect("a UID"))
}

fn written(document: &Document) -> Result<Vec<u8>, ReportError> {
    let subject = Subject {
        study_uid: "2.25.1".into(),
        patient_id: "P1".into(),
        patient_name: "Ceshi^Huanzhe=测试^患者".into(),
        ..Subject::default()
    };
    write(&subject, "2.25.2", "2.25.3", document)
}

fn read_back(bytes: &[u8]) -> Result<Document, ReportError> {
    read(bytes, &syntax(), &CharsetPolicy::Detect)
}

fn document(content: Content) -> Document {
    Document { title: "胸部CT报告".into(), author: "测试医师".into(), time: "2026-03-04 09:05".into(), content }
}

fn text(text: &str) -> Document {
    document(Content::Text(text.into()))
}

#[test]
fn reports_round_trip() {
    let table = [
        text("所见：\n  双肺纹理清晰。\n\n印象：未见异常。𠮷\n"),
        text("C:\\reports\\1 ^ = \\"),
        text(&"长".repeat(TEXT_BYTES_MAX / 3)),
        text(&"a\n".repeat(TEXT_BYTES_MAX / 2)),
        Document { title: "题".repeat(64), author: String::new(), ..text("x") },
        document(Content::Pdf(b"%PDF-1.4\n%%EOF\n".to_vec())),
        document(Content::Pdf(b"%PDF-1.4\n%%EOF\n\0".to_vec())),
        Document { time: "2026-03-04".into(), ..document(Content::Text("结节".into())) },
        Document { time: String::new(), ..document(Content::Pdf(b"%PDF-1.4\n%%EOF".to_vec())) },
    ];
    for (row, document) in table.iter().enumerate() {
        let bytes = written(document).expect("a valid report");
        assert!(read_back(&bytes).expect("a readable report") == *document, "row {row}");
        let facts = ObjectFacts::of(&bytes, &syntax(), &CharsetPolicy::Detect).expect("a storable object");
        assert_eq!((facts.patient.name.ideographic.as_str(), facts.damage), ("测试^患者", None));
    }
}

#[test]
fn a_corrections_title_has_no_unknown_time_of_day() {
    for (stored, shown) in [("2026-03-04 00:00", "2026-03-04"), ("2026-03-04 00:01", "2026-03-04 00:01")] {
        let document =
            Document { title: format!("报告（更正 {stored}）"), time: stored.into(), ..text("结节") };
        let bytes = written(&document).expect("a valid report");
        let read = read_back(&bytes).expect("a readable report");
        assert_eq!([read.title, read.time], [format!("报告（更正 {shown}）"), shown.to_owned()]);
    }
}

#[test]
fn invalid_reports_are_refused() {
    let table = [
        (Document { title: "题".repeat(65), ..text("x") }, "the title has more than 64 characters"),
        (Document { author: "a".repeat(65), ..text("x") }, "the author has more than 64 characters"),
        (Document { title: "a\\b".into(), ..text("x") }, "the title contains a backslash"),
        (Document { time: "2026-13-01 10:00".into(), ..text("x") }, "YYYY-MM-DD HH:MM"),
        (Document { time: "昨天".into(), ..text("x") }, "YYYY-MM-DD HH:MM"),
        (text(" \n"), "the report is empty"),
        (text("a\0b"), "control characters"),
        (text(&"a".repeat(TEXT_BYTES_MAX + 1)), "larger than 1 MiB"),
        (document(Content::Pdf(b"<html>".to_vec())), "not a PDF file"),
    ];
    for (document, expected) in table {
        let error = written(&document).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

fn content_item(out: &mut DataSetBuilder, kind: &str, concept: &str, fill: impl FnOnce(&mut DataSetBuilder)) {
    out.header(0xFFFE, 0xE000, "", u32::MAX).text(0x0040, 0xA040, "CS", kind.as_bytes());
    out.sequence(0x0040, 0xA043, |code| _ = code.text(0x0008, 0x0104, "LO", &encoding_rs::GBK.encode(concept).0));
    fill(out);
    out.header(0xFFFE, 0xE00D, "", 0);
}

fn content(out: &mut DataSetBuilder, fill: impl FnOnce(&mut DataSetBuilder)) {
    fill(out.header(0x0040, 0xA730, "SQ", u32::MAX));
    out.header(0xFFFE, 0xE0DD, "", 0);
}

fn structured(fill: impl FnOnce(&mut DataSetBuilder)) -> Vec<u8> {
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    content(out.text(0x0008, 0x0005, "CS", b"GBK").text(0x0040, 0xA040, "CS", b"CONTAINER"), fill);
    out.into_bytes()
}

#[test]
fn a_finding_that_is_coded_as_absent_is_left_out() {
    fn code(out: &mut DataSetBuilder, element: u16, value: &str) {
        out.sequence(0x0040, element, |it| _ = it.text(0x0008, 0x0100, "SH", value.as_bytes()));
    }
    for (name, value, expected) in [
        ("408729009", "410516002", false),
        ("408729009", "410515003", true),
        ("SHIFT", "2667000", true),
        ("V1", "NEG", false),
    ] {
        let bytes = structured(|out| {
            content_item(out, "CODE", "Finding", |finding| {
                code(finding, 0xA168, "BLEED");
                finding.sequence(0x0040, 0xA730, |modifier| {
                    code(modifier, 0xA043, name);
                    code(modifier, 0xA168, value);
                });
            });
        });
        let found = affirmed_values(&bytes, &syntax(), &["neg".to_owned()]).expect("a report");
        assert_eq!(found.iter().any(|it| it == "BLEED"), expected, "{name} {value}");
    }
}

#[test]
fn a_content_tree_is_rendered_with_headings() {
    let findings = |out: &mut DataSetBuilder| {
        content_item(out, "TEXT", "描述", |item| _ = item.text(0x0040, 0xA160, "UT", b"One\r\nTwo\x07"));
        content_item(out, "IMAGE", "Source", |_| ());
        content_item(out, "NUM", "Diameter", |item| {
            item.sequence(0x0040, 0xA300, |measured| {
                measured.text(0x0040, 0xA30A, "DS", b"4.5").sequence(0x0040, 0x08EA, |unit| {
                    unit.text(0x0008, 0x0100, "SH", b"mm").text(0x0008, 0x0102, "SH", b"UCUM");
                });
            });
        });
    };
    let bytes = structured(|out| {
        content_item(out, "DATE", "Date", |item| _ = item.text(0x0040, 0xA121, "DA", b"20260304"));
        content_item(out, "CONTAINER", "影像所见", |item| content(item, findings));
    });
    let Content::Text(text) = read_back(&bytes).expect("a report").content else { panic!("not text") };
    assert_eq!(text, "Date: 2026-03-04\n\n影像所见\n  描述:\n  One\n  Two\n  Diameter: 4.5 mm");
}

#[test]
fn oversized_and_malformed_reports_are_bounded() {
    let long = structured(|out| {
        (0..60_000)
            .for_each(|_| content_item(out, "TEXT", "T", |item| _ = item.text(0x0040, 0xA160, "UT", &[b'x'; 40])));
    });
    let Content::Text(cut) = read_back(&long).expect("a report").content else { panic!("not text") };
    assert!(cut.len() < TEXT_BYTES_MAX + 200 && cut.ends_with("the rest is not shown.]"));

    let mut deep = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    for _ in 0..10_000 {
        deep.header(0x0040, 0xA730, "SQ", u32::MAX).header(0xFFFE, 0xE000, "", u32::MAX);
    }
    assert!(matches!(read_back(&deep.into_bytes()), Err(ReportError::Malformed(_))));
    let whole = written(&text("x")).expect("a valid report");
    assert!(matches!(read_back(&whole[..whole.len() - 1]), Err(ReportError::Malformed(_))));
    assert!(matches!(read_back(&[]), Err(ReportError::NotAReport)));
}

#[test]
fn only_a_doctors_document_is_a_report() {
    let is_doctors = |traits: &str| {
        let (mut out, has) = (DataSetBuilder::new(Encoding::EXPLICIT_LITTLE), |it| traits.contains(it));
        let concept = |out: &mut DataSetBuilder, code: &str| {
            out.sequence(0x0040, 0xA043, |it| _ = it.text(0x0008, 0x0100, "SH", code.as_bytes()));
        };
        out.text(0x0008, 0x103E, "LO", if has("titled") { b"Lung AI" } else { b"BRAIN" });
        concept(&mut out, traits.split(' ').next().unwrap());
        if has("person") {
            out.sequence(0x0040, 0xA078, |it| _ = it.text(0x0040, 0xA084, "CS", b"PSN"));
        }
        out.text(0x0040, 0xA493, "CS", if has("verified") { b"VERIFIED" } else { b"UNVERIFIED" });
        out.sequence(0x0040, 0xA730, |item| {
            item.text(0x0040, 0xA040, "CS", if has("number") { b"NUM" } else { b"TEXT" });
            concept(item, if has("device") { "121013" } else { "121071" });
        });
        appraise(crate::source::in_memory(out.into_bytes().leak(), &syntax()), &syntax()).unwrap().is_doctors
    };
    for (traits, expected) in [
        ("18748-4", true),
        ("18748-4 device", false),
        ("18748-4 device verified", false),
        ("18748-4 device person", false),
        ("18748-4 device person verified", true),
        ("18748-4 person number", false),
        ("18748-4 titled", false),
        ("18748-4 titled person", true),
        ("126000 person verified", false),
        ("113701", false),
        ("125200", false),
        ("125200 verified", true),
    ] {
        assert_eq!(is_doctors(traits), expected, "{traits}");
    }
}

#[test]
fn a_pdf_shows_an_algorithm_in_any_title_and_character_set() {
    for (synthetic, meaning, expected) in [
        ("NO", "影像检查报告", true),
        ("NO", "CAD-RADS report", true),
        ("NO", "肺结节智能分析", false),
        ("NO", "肺结节AI报告", false),
        ("YES", "影像检查报告", false),
    ] {
        for encoding in [encoding_rs::UTF_8, encoding_rs::GBK] {
            let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
            out.text(0x0008, 0x001C, "CS", synthetic.as_bytes());
            out.sequence(0x0040, 0xA043, |it| _ = it.text(0x0008, 0x0104, "LO", &encoding.encode(meaning).0));
            let read = appraise(crate::source::in_memory(out.into_bytes().leak(), &syntax()), &syntax()).unwrap();
            assert_eq!(read.is_doctors, expected, "{meaning} in {encoding:?}");
        }
    }
}
