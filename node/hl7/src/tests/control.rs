//! The rules of the standard's chapter 2: nulls, repetitions, escapes, continuations and acknowledgements.

use super::{ADMIT, ORDER, REPORT, event, event_with, gbk, patient, report, update};
use crate::*;

/// With a null for each `∅`.
fn updated(text: &str) -> Event {
    let message = Message::parse(text.replace('∅', "\"\"").as_bytes(), None).expect("a message");
    read_update(&message, &Profile::default()).expect("an event").event
}

/// A report whose header declares the truncation character.
fn result(segments: &str) -> String {
    REPORT.split("OBX").next().expect("a header").replace(r"^~\&", r"^~\&#") + segments
}

#[test]
fn a_null_differs_from_an_empty_field() {
    for (pid, expected) in [
        ("||M1", ",,,"),
        ("||M1||∅^∅||∅|∅", "∅,∅,∅,"),
        ("||M1||Li^∅||∅|F", "Li,∅,F,"),
        ("||M1~∅^^^^NNCHN", ",,,∅"),
        ("||M1||||||||||||||||∅", ",,,∅"),
        ("||M1~1^^^^NNCHN||||||||||||||||∅", ",,,resident:1"),
    ] {
        let Event::Patient(it, _) = updated(&update("", pid)) else { panic!("{pid}") };
        assert_eq!([it.name, it.birth_date, it.sex, it.documents.concat()].join(",").replace(REMOVED, "∅"), expected);
    }
    let stated = ["内科", "V2001", "D001^测试^医生", "咳嗽两周", "CT1", "^^^20260105093000^^R", "A4001"];
    let text = stated.into_iter().fold(ORDER.to_owned(), |text, it| text.replace(it, "∅"));
    let Event::Orders(_, mut orders) = updated(&text) else { panic!("not an order") };
    let it = orders.remove(0);
    assert_eq!(
        [it.location, it.visit, it.clinician, it.reason, it.station_ae, it.scheduled, it.priority],
        [REMOVED; 7]
    );
    assert_eq!([it.accession, it.referring_physician, it.modality], ["", "", "CT"]);
    assert!(updated(&REPORT.replace("19800101", "∅")) == event(REPORT.replace("19800101", "")));
    assert_eq!(patient(update("", "||M1||||\"\"")).birth_date, "");
}

#[test]
fn an_observation_keeps_its_units_and_repetitions() {
    for (fields, expected) in [
        ("TX|X||4x6|mm|||||F", "4x6 mm"),
        ("TX|X||4x6|mm", "4x6 mm"),
        ("FT|X||约四|^毫米|<5|N|||F", "约四 毫米"),
        ("NM|X||3~5|cm^3", "3~5 cm^3"),
        ("SN|X||>^3~<^9|mm", ">3\n<9 mm"),
        ("CE|X||1^结节^I10~2^钙化3mm~5mm^I10", "结节\n钙化3mm~5mm"),
        ("CWE|X||1^^L^^^^^^气胸~^^^2^积液", "气胸\n积液"),
        ("TX|X||未见\rADD|出血||||||F", "未见出血"),
        ("TX|X||正常\rNTE\rOBX||ED|X||\"\"\rOBX||NM|X||\"\"|mm", "正常"),
        (r"FT|X||\XE5\\X9B\\X9B\ \.in+4\D:\.index\1\P\", r"四 D:\.index\1#"),
    ] {
        let contents = report(&result(&format!("OBX|1|{fields}"))).contents;
        assert!(contents == [ReportContent::Text(expected.into())], "{fields}");
    }
    let file = "^application^pdf^Base64^JVBERi0xLjQKJSVFT0YK";
    assert_eq!(report(&result(&format!("OBX||ED|X||{file}~{file}"))).contents.len(), 2);
    assert_eq!(report(&result("OBX||TX|X||草稿||||||P\rNTE")).status, ReportStatus::Preliminary);
}

#[test]
fn names_reasons_and_sides_are_read_from_every_repetition() {
    let it = patient(update("", "||M1||曾用^名^^^^^A~测试^患者^^^^^L||1980+0530"));
    assert_eq!([it.name, it.birth_date], ["测试^患者", ""]);
    for (sides, expected) in [("PORTABLE~R", "右膝"), ("L~R", "双膝")] {
        let more = format!("^^R||||R05^咳嗽^I10~R50^发热^I10{}{sides}", "|".repeat(15));
        let text = ORDER.replace("^^R", &more).replace("胸部CT平扫", "膝");
        let Event::Orders(_, orders) = event(text) else { panic!("{sides}") };
        assert_eq!([&orders[0].reason, &orders[0].procedure_text], ["咳嗽 发热", expected]);
    }
}

#[test]
fn a_part_is_never_taken_for_the_whole() {
    for (text, location) in [
        (format!("{REPORT}DSC|K1"), "DSC-1"),
        (REPORT.replace("2.5.1", "2.5.1||K1"), "MSH-14"),
        (result("OBX||TX|X||未见#"), "OBX-5"),
        (result("OBX||TX|X||正常").replace("M1001", "M10#"), "PID-3"),
        (result("OBX||TX|X||左||右||||||F"), "OBX-6"),
        (result("OBX||ST|X||左|中|右||||||F"), "OBX-6"),
        (result("OBX||TX|X||左|右"), "OBX-6"),
        (update("~ISO IR87", r"||M1||\M2442\;3ED\C2842\"), "MSH-18"),
    ] {
        assert_eq!(event_with(&text, &Profile::default()).err().map(|it| it.location), Some(location.into()), "{text}");
    }
    assert!(event(REPORT.replace("2.5.1", "2.5.1||AL")) == event(REPORT));
}

#[test]
fn a_header_may_be_minimal_or_only_control_the_link() {
    for marks in ["^~", r"^~\", r"^~\&#"] {
        assert!(event(ADMIT.replace(r"^~\&", marks)) == event(ADMIT), "{marks}");
    }
    let header = Header::peek(br"MSH|^~\&|HIS|^1.2.3^ISO||||||M^1", None);
    assert_eq!([header.facility, header.control_id], ["1.2.3", "M^1"]);
    for (rest, is_ignored) in [("|1|P|2.5|0", true), ("ACK|1|P|2.5\rMSA|CA|A1", true), ("ACK|1|P|2.5\rMSA|AE|1", false)]
    {
        let found = event_with(format!("MSH|^~\\&|HIS||||||{rest}"), &Profile::default());
        assert_eq!(matches!(found, Ok(Event::Ignored(_))), is_ignored, "{rest}");
    }
}

#[test]
fn an_acknowledgement_repeats_whole_fields_in_the_form_of_its_version() {
    let warnings = [Fault::warning("PID-7", "a"), Fault::warning("OBX-5", "b")];
    for (sent, count, expected) in [
        (
            r"|^~\&|HIS^1.2.156.7^ISO|東區^1.3^ISO|^1.4^ISO|A\T\B|||ADT^A08|M^1&2|P^T|2.5^CHN",
            0,
            "^1.4^ISO|A\\T\\B|HIS^1.2.156.7^ISO|東區^1.3^ISO|T||ACK^A08^ACK|A1|P^T|2.5^CHN\rMSA|AA|M^1&2",
        ),
        (r"#$~\&#H^S$1######ADT$A08#7#P#2.1#0", 0, "TESSERA||H\\S\\S^1||T||ACK|A1|P|2.1\rMSA|AA|7||-1"),
        (
            "|^~\\&|HIS||||||ORU^R01|7|P|2.3|41\rPID|\rOBX|\rOBX|",
            2,
            "TESSERA||HIS||T||ACK^R01|A1|P|2.3\rMSA|AA|7|PID-7: a|41\rERR|PID^1^7^0&a&HL70357~OBX^^5^0&b&HL70357",
        ),
    ] {
        let message = gbk(&format!("MSH{sent}"));
        let answer = Answer { faults: &warnings[..count], control_id: "1", time: "T", is_original_forced: false };
        let acks = acknowledge_message(&message, &Header::peek(&message, Some(Charset::Gb18030)), &answer);
        assert_eq!(Charset::Gb18030.decode(&acks[0]).expect("text"), format!("MSH|^~\\&|{expected}\r"));
    }
}
