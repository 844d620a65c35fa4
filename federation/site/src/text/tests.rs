//! Messages keep their English, their codes and their users' text.

use tessera_consensus::wire::encode;

use super::Message;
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
