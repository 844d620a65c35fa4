//! Generated messages, in the spellings that vendors use.

use proptest::prelude::*;

use super::exercise::{envelope, registration};
use super::{Binding, Call, NAMESPACE, Record, Registration, exercise, read_answer};
use crate::{Oru, OruStatus};

const PATIENT: &str = include_str!("../../samples/v3/patient.xml");
const MERGE: &str = include_str!("../../samples/v3/merge.xml");
const VISIT: &str = include_str!("../../samples/v3/visit.xml");
const ORDER: &str = include_str!("../../samples/v3/order.xml");
const REPORT: &str = include_str!("../../samples/v3/report.xml");
const REGISTER: &str = "PatientInfoRegister";
const PERSON: &str = "P1|000000198001010021|测试患者|2|19800101";

/// The record's main values, or the fault.
fn summary(envelope: impl AsRef<[u8]>) -> String {
    match Call::read(envelope.as_ref(), "").and_then(|it| it.record()).map(|it| it.0) {
        Ok(Record::Patient(it)) => [it.id, it.resident_id, it.name, it.sex, it.birth_date].join("|"),
        Ok(Record::Merge(it, retired)) => format!("{}|{}", it.id, retired.concat()),
        Ok(Record::Visit(it)) => format!("{:?}|{}|{}", it.event, it.number, it.clinician),
        Ok(Record::Request(it)) => {
            let items = it.items.iter().map(|it| format!("{} {}{}", it.code, it.text, it.scheduled));
            format!("{:?}|{}|{}|", it.status, it.number, Vec::from_iter(items).join("|"))
        }
        Ok(Record::Document(it)) => format!("{}|{}|{}|{}|", it.series, it.is_replacement, it.findings, it.impression),
        Ok(Record::Ignored(why)) => why.to_owned(),
        Err(fault) => fault.to_string(),
    }
}

#[test]
fn messages_are_read_or_refused_with_their_cause() {
    let (order, deleted) = ("CheckAppInfoAdd", r#"<controlActProcess><code value="delete"/>"#);
    for (action, sample, from, to, expected) in [
        (REGISTER, PATIENT, NAMESPACE, "https://www.chiss.org.cn", PERSON),
        (REGISTER, PATIENT, r#"root="2.16.156.10011.2.5.1.4""#, "", PERSON),
        (REGISTER, PATIENT, r#"code="01""#, r#"code="03""#, "P1||"),
        (REGISTER, PATIENT, "P1", "-", "2.5.1.4]: this value is required"),
        (REGISTER, PATIENT, "10011.1.11", "10011.2.5.1.4", "several identifiers"),
        (REGISTER, PATIENT, r#"code="P""#, r#"code="T""#, "only production"),
        (REGISTER, PATIENT, "20260105090000", "", "creationTime"),
        (REGISTER, MERGE, "", "", "registrationRequest: send this element"),
        ("PatientInfoQuery", PATIENT, "", "", "action is not supported"),
        ("PatientInfoMerge", MERGE, "", "", "P1|P2"),
        ("PatientInfoMerge", MERGE, "active", "nullified", "status is not supported"),
        ("OutPatientInfoAdd", VISIT, "V1", "", "Begun|MZMZ7-2|D001"),
        ("OutPatientInfoUpdate", VISIT, "active", "cancelled", "Ended|V1"),
        ("InPatientInfoUpdate", VISIT, "<low", "<high", "Ended"),
        ("DischargeInfoAdd", VISIT, "active", "inactive", "Ended"),
        ("DischargeInfoUpdate", VISIT, "active", "nullified", "Resumed"),
        (order, ORDER, "", "", "Active|R1|BW23ZYZZZ 胸部CT平扫|DR07 膝关节正侧位(左膝)|"),
        (order, ORDER, "<controlActProcess>", deleted, "Cancelled|R1||"),
        (order, ORDER, "active", "3", "status is not supported"),
        (order, ORDER, "胸部CT平扫", "??CT??", "wrong character set"),
        (order, ORDER, "左膝", "??", "wrong character set"),
        (REGISTER, PATIENT, "测试患者", "??", "wrong character set"),
        (REGISTER, PATIENT, "测试患者", "²âÊÔ", "wrong character set"),
        (REGISTER, PATIENT, "测试患者", "测??", "|测??|"),
        ("ExamAppInfoAdd", ORDER, "", "", "no imaging"),
    ] {
        let found = summary(envelope(action, &sample.replace(from, to)));
        assert!(found.contains(expected), "{action}, {to}: {found}");
    }
}

#[test]
fn documents_are_read_or_refused_with_their_cause() {
    for (from, to, expected) in [
        ("DE04.50.132", "DE04.50.131", "BG1|false|直径<5mm|右肺结节|"),
        (">NA<", ">随访<br/>复查<", "|右肺结节\n备注：随访\n复查|"),
        ("<id/>", r#"<id extension="DOC0"/>"#, "BG1|true"),
        ("BG1", "无", "DOC1|false"),
        ("右肺结节", "????", "wrong character set"),
        ("右肺结节", "nodule??", "|nodule??|"),
        ("C0006", "C0007", "no imaging"),
        ("5mm", "5mm<sup>2</sup>", "markup"),
        ("测试患者", "测试他人", "different patients"),
        ("测试主任", "", "legalAuthenticator"),
        (r#"code="N""#, r#"code="V""#, "confidential document"),
    ] {
        let document = REPORT.replace(from, to);
        let found = summary(envelope("DocumentRegister", &registration(&encoding_rs::GBK.encode(&document).0)));
        assert!(found.contains(expected), "{to}: {found}");
    }
}

#[test]
fn every_spelling_of_a_call_reads_alike() {
    let (plain, hollow) = (envelope(REGISTER, PATIENT), envelope(REGISTER, "HERE"));
    for text in [
        format!("\u{feff}{plain}"),
        hollow.replace("HERE", PATIENT),
        hollow.replace("HERE", &format!("\n<![CDATA[<?xml version='1.0' encoding='GBK'?>{PATIENT}]]>")),
        Binding::new(true, "urn:vendor", false).request(&[("arg1", PATIENT), ("arg0", REGISTER)]),
    ] {
        assert_eq!(summary(&text), PERSON, "{text}");
    }
    assert_eq!(summary(encoding_rs::GBK.encode(&plain).0), PERSON);
}

#[test]
fn a_wrongly_wrapped_message_is_told_the_cause() {
    for (text, expected) in [
        (envelope(REGISTER, &format!("<![CDATA[{PATIENT}]]>")), "CDATA markers"),
        (envelope(REGISTER, &PATIENT.replace('<', "&lt;")), "once too often"),
        (format!("\r\n--b\r\n\r\n{}\r\n--b--", envelope(REGISTER, PATIENT)), "multipart"),
    ] {
        assert!(summary(text).contains(expected), "{expected}");
    }
}

#[test]
fn a_sensitive_report_is_written_as_restricted() {
    let writer = Registration::new(NAMESPACE, ["TESSERA", "HIP"], ["", "测试医院"]);
    let result = Oru { name: "测试=CE^SHI", sections: vec![["sensitive", "", "受限"]], ..Oru::default() };
    for text in [writer.document(&result, None), writer.write(&result, None)] {
        assert!(text.contains(r#"<confidentialityCode code="R""#) && !text.contains("CE SHI"), "{text}");
    }
}

#[test]
fn bad_xml_is_refused_at_every_layer() {
    for (text, expected) in [
        ("<!DOCTYPE a [<!ENTITY b 'c'>]><a/>".to_owned(), "a DTD or entity"),
        ("<a>\n&b;</a>".to_owned(), ":2: a DTD or entity"),
        ("<a b='&c;'/>".to_owned(), "a DTD or entity"),
        ("<a>".repeat(65), "exceeds"),
        (format!("<a>{}</a>", "<b/>".repeat(50_000)), "exceeds"),
        ("<a><b/>".to_owned(), "malformed"),
        ("<a/><a/>".to_owned(), "malformed"),
        ("<a b='1' b='2'/>".to_owned(), "malformed"),
    ] {
        for layer in [envelope("DocumentRegister", &registration(text.as_bytes())), envelope(REGISTER, &text), text] {
            let found = summary(layer);
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }
}

#[test]
fn only_a_platforms_acceptance_of_this_message_counts() {
    let call = Call::read(envelope(REGISTER, PATIENT).as_bytes(), "").expect("a call");
    let answer = |is_accepted| call.answer(is_accepted, "无此<申请单>", "1", "20260105090000");
    for (text, id, expected) in [
        (answer(true), "M1", ""),
        (answer(true), "M2", "another message"),
        (answer(false), "M1", "AE: 无此<申请单>"),
        (call.binding().fault(false, "忙"), "M1", "SOAP: 忙"),
        (envelope("", "AA"), "M1", "not an acknowledgement"),
        ("<html/>".to_owned(), "M1", "not a SOAP envelope"),
    ] {
        let error = read_answer(text.as_bytes(), id).err().map(|it| it.to_string()).unwrap_or_default();
        assert!(error.contains(expected) && error.is_empty() == expected.is_empty(), "{expected}: {error}");
    }
}

#[test]
fn a_written_report_reads_back_and_its_echo_is_ignored() {
    let writer = Registration::new(NAMESPACE, ["TESSERA", "HIP"], ["", "测试医院"]);
    let result = Oru {
        time: "20260105090000+0800",
        patient_id: "P1",
        name: "CESHI^HUANZHE=测试^患者",
        document: ["C1", "2"],
        status: OruStatus::Corrected,
        by: "测试主任",
        sections: vec![["findings", "", "</value>]]>&"], ["impression", "", "结节"], ["warning", "提示", "图像不完整"]],
        ..Oru::default()
    };
    let foreign = registration(writer.document(&result, Some(("a1", 1))).replace("TESSERA-", "").as_bytes());
    assert_eq!(summary(envelope("DocumentRegister", &foreign)), "C1|true|</value>]]>&|结节\n提示：图像不完整|");
    assert!(summary(envelope("DocumentRegister", &writer.write(&result, None))).contains("a node's own"));
    let withdrawal = Oru { status: OruStatus::Withdrawn, by: "", ..result };
    let text = writer.document(&withdrawal, Some(("a1", 1)));
    let parent = format!(r#"<parentDocument><id root="2.16.156.10011.1.1" extension="{}a1"/>"#, "0".repeat(30));
    assert!(text.contains(&parent) && text.contains("测试医院</name></assignedPerson></assignedEntity>"), "{text}");
    assert!(writer.write(&withdrawal, None).contains(r#"<statusCode code="nullified"/>"#));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn damaged_xml_is_answered(sample in 0..5_usize, at in any::<usize>(), byte in any::<u8>()) {
        let call = envelope(REGISTER, PATIENT);
        let mut bytes = [call.as_str(), MERGE, VISIT, ORDER, REPORT][sample].as_bytes().to_vec();
        let at = at % bytes.len();
        bytes[at] = byte;
        exercise(&bytes);
    }
}
