//! The language of the commands' output.

use std::fmt;

use indicatif::{DecimalBytes, HumanBytes};
use tessera_base::say;
pub use tessera_base::say::localised;
use tessera_site::text::Message;

pub fn localised_error(error: anyhow::Error) -> anyhow::Error {
    anyhow::Error::msg(localised(&say::coded(&error)))
}

/// A localised label, padded to `width` columns. A Chinese character takes two.
pub fn column(label: &str, width: usize) -> String {
    padded(&label.into(), width)
}

pub fn padded(label: &Message, width: usize) -> String {
    let label = localised(label);
    let width = width.saturating_sub(label.chars().filter(|it| !it.is_ascii()).count());
    format!("{label:<width$}")
}

/// Recovers the code of a word or phrase that a released answer has only in English.
pub fn term(text: &str) -> Message {
    match Message::from(text) {
        known if known.is_coded() => known,
        _ if text.contains(' ') => Message::from_stored(text),
        word => word.or_code(&format!("term.{}", text.replace('-', "_"))),
    }
}

/// A word whose Chinese depends on its subject, such as the title `resident`. Its entry is `SUBJECT_term.WORD`.
pub fn term_of(subject: &str, word: &str) -> Message {
    let code = format!("{subject}_term.{}", word.replace(['-', ' '], "_").to_lowercase());
    let translated = if say::is_chinese() { Message::default().or_code(&code).chinese() } else { String::new() };
    Message::verbatim(if translated.is_empty() { word } else { translated.as_str() })
}

/// A stored cause, which may begin with its place, as in `PID-3: ...`.
pub fn cause(text: &str) -> Message {
    match (term(text), text.split_once(": ")) {
        (whole, Some((place, rest))) if !whole.is_coded() => {
            Message::join([Message::verbatim(place), term(rest)], ": ")
        }
        (whole, _) => whole,
    }
}

/// A number of bytes. Chinese has decimal units, like the other figures of `status`; English keeps its released form.
pub struct Size(pub u64);

impl fmt::Display for Size {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if say::is_chinese() { write!(out, "{}", DecimalBytes(self.0)) } else { write!(out, "{}", HumanBytes(self.0)) }
    }
}

pub fn terms(texts: &[String]) -> Message {
    Message::join(texts.iter().map(|it| term(it)), ", ")
}
