//! Messages keep their English, their codes and their users' text.

use tessera_clinical::LineError;
use tessera_consensus::clock::ClockError;
use tessera_consensus::wire::encode;
use tessera_consensus::{Hash, NodeId};
use tessera_federation::history::{AuthorFault, Cause, Unread};
use tessera_federation::retrieve::{Awaited, Failure};
use tessera_policy::{Defect, Disagreement, IdentifierError, IdentifierKind, NumberFault, UnlinkedReason};
use tessera_storage::engine::EngineError;
use tessera_storage::pixels::StoreError;

use super::{Coded, Message};
use crate::features::consultation::ConsultationError;
use crate::features::governance::DocumentError;
use crate::features::policy::PolicyDocument;
use crate::message;

#[derive(Debug, thiserror::Error)]
enum Fault {
    #[error("{}", message!("cannot read {_0}"))]
    Read(&'static str),
    #[error(transparent)]
    Wrapped(Box<Fault>),
}

#[test]
fn the_english_is_what_format_writes() {
    macro_rules! same {
        ($($format:tt)+) => { assert_eq!(message!($($format)+).as_str(), format!($($format)+)) };
    }
    let (name, width, inner) = ("a {} \"b\"", 30, message!("cannot read {}", 1));
    same!("{{no}} \u{4e2d} placeholder");
    same!("; cannot read {name:?} ");
    same!("{{{}}} \\{:.1} 文 {other} {0}", width, 1.25, other = name,);
    same!("{inner:<width$}{inner:>width$}{inner:.3}");
}

#[test]
fn parameters_are_translated_only_where_they_are_messages() {
    let (fault, typed) = (Fault::Wrapped(Box::new(Fault::Read("a"))), "retry later, {1}: cannot read a");
    for (message, chinese) in [
        (message!("failed: {fault}"), "失败：无法读取 a"),
        (message!("failed: {}", "never"), "失败：从未"),
        (message!("cannot read {}", "never"), "无法读取 never"),
        (message!("failed: {typed}"), "失败：retry later, {1}: cannot read a"),
        (message!("{}: {fault}{}", Message::verbatim("never"), ", never"), "never：无法读取 a，从未"),
        (message!("cannot {} {}", super::wording("read"), "never"), "无法读取 never"),
        (Message::join(["added", "x"], "; "), "添加；x"),
        (message!("not in the catalogue: {fault}"), "not in the catalogue: cannot read a"),
        (Message::from("cannot read a"), "cannot read a"),
        (Message::from("cannot read {}"), "cannot read {}"),
        (Message::from("a").or_code("of.a_later_release"), "a"),
        (Message::from("a").or_code("auth.required"), "请登录后重试"),
    ] {
        assert_eq!(message.chinese(), chinese, "{message:?}");
    }
}

#[test]
fn a_future_that_makes_a_message_is_send() {
    let future = async { std::future::ready(message!("cannot read {}", 1)).await };
    assert!(futures::FutureExt::now_or_never(futures::FutureExt::boxed(future)).is_some_and(|it| it.is_coded()));
}

#[test]
fn the_stored_form_is_frozen() {
    assert_eq!(encode(&message!("cannot read {}", 7)), b"\x0dcannot read 7\x01\x12health.cannot_read\x01\x017\0\0");
}

#[test]
fn errors_of_lower_crates_get_a_code_and_keep_their_english() {
    let (kind, author) = (IdentifierKind::Resident, NodeId::new(Hash::blake3(&[b"a"])));
    let errors: &[&dyn Coded] = &[
        &AuthorFault::ForeignSite("county".parse().unwrap()),
        &Cause::Author { author, fault: AuthorFault::Contradiction("site") },
        &Cause::Unread(Unread::ChainTooLong { most: Some(author) }),
        &Cause::Unread(Unread::ChainTooLong { most: None }),
        &Cause::Erased,
        &ClockError::Behind { behind_ms: 1 },
        &ClockError::FromTheFuture { ahead_ms: 2 },
        &Defect::Malformed(kind, NumberFault::Length { expected: "18", found: 17 }),
        &EngineError::DiskFull { detail: "{}".into() },
        &Failure::TimedOut(Awaited::Images),
        &Failure::Unreachable("a".into()),
        &Failure::Sink(String::new()),
        &IdentifierError::ValueTooLong { chars: 99 },
        &IdentifierError::ValueCharacter { kind },
        &IdentifierError::IssuerMissing { kind },
        &IdentifierError::IssuerNotExpected { kind },
        &IdentifierError::IssuerLength { chars: 99 },
        &IdentifierError::Number { kind, fault: NumberFault::CheckDigit },
        &LineError::new(3, "a"),
        &StoreError::DiskFull { detail: "a".into() },
        &UnlinkedReason::NoRow,
        &UnlinkedReason::UnknownPatient,
        &UnlinkedReason::Newborn,
        &UnlinkedReason::Disputed(kind),
        &UnlinkedReason::Disagreement { kind, fields: vec![Disagreement::Name, Disagreement::Sex] },
    ];
    for error in errors {
        assert_eq!(error.coded().as_str(), error.to_string());
        assert!(!error.coded().chinese().is_ascii(), "{error}");
    }
}

#[test]
fn only_the_text_that_was_carried_last_regains_its_code() {
    let why = message!("cannot read {}", "b");
    let error = ConsultationError::Invalid { field: "x", why: why.clone().carried() };
    assert_eq!(Message::of(&error).parameters[2], why);
    assert!(!Message::from("cannot read c").is_coded());

    let draft = PolicyDocument::Catalogue.validate("\n\u{7}").map_err(DocumentError::InvalidText);
    assert!(Message::of(&draft.unwrap_err()).chinese().starts_with("第 2 行"));
    assert_eq!(Message::of(&error).chinese(), "x: cannot read b");
}

#[test]
fn the_nested_causes_of_a_clinical_document_have_codes() {
    for (rows, chinese) in [
        ("A,x,CT,\nA,y,CT,", "第 3 行：code 列：编码 A 与第 2 行重复，请修改"),
        ("{},x,CT,", "第 2 行：code 列：\"{}\" 无效，请填写1 至 "),
        ("A,x,CT,B", "第 2 行：covers 列：没有编码 \"B\""),
    ] {
        let text = format!("code,name,modality,covers,validity_days\n{},30", rows.replace('\n', ",30\n"));
        let error = tessera_clinical::catalogue::Catalogue::parse(&text).map(drop).unwrap_err();
        assert_eq!(error.coded().as_str(), error.to_string());
        assert!(error.coded().chinese().starts_with(chinese), "{}", error.coded().chinese());
    }
}

#[test]
fn stored_notes_and_errors_of_the_operating_system_are_translated() {
    for (english, chinese) in [
        (r#"declared "ISO_IR 100", is GB18030"#, r#"声明为 "ISO_IR 100"，实为 GB18030"#),
        (r#"declared "", read as ISO_IR 192 by assumption"#, r#"声明为 ""，以 ISO_IR 192 读取（推测）"#),
        (r#"declared "{}", and nothing fits"#, r#"声明为 "{}"，没有匹配的字符集"#),
        ("the row contradicts its own ID number in sex and birth date", "该行的性别、出生日期与其身份证号不符"),
        (
            "the backup is incomplete: it has no good copy of damaged images (pack 1 at byte 32: the envelope is unreadable)",
            "备份不完整：损坏的影像没有完好副本（影像包 1 第 32 字节处：附加信息无法读取）",
        ),
        ("and in other ways", "及其他情况"),
        ("x (y): Connection refused (os error 111); z", "x (y): 连接被拒绝（系统错误 111）; z"),
        ("Unheard of (os error 999)", "Unheard of (os error 999)"),
    ] {
        let message = Message::from_stored(english);
        assert_eq!((message.as_str(), message.chinese().as_str()), (english, chinese));
    }
}

#[test]
fn a_duration_has_fitting_units_in_chinese() {
    for (behind_ms, shown) in
        [(90_000, "90 秒"), (28_799_000, "8 小时"), (90_000_000, "1 天 1 小时"), (31_535_999_965, "365 天")]
    {
        let chinese = ClockError::Behind { behind_ms }.coded().chinese();
        assert!(chinese.contains(&format!("慢 {shown}，")), "{chinese}");
    }
}
