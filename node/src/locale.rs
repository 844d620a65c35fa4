//! The language of the commands' output.

use tessera_base::say;
pub use tessera_base::say::localised;
use tessera_site::text::Message;

pub fn localised_error(error: anyhow::Error) -> anyhow::Error {
    anyhow::Error::msg(localised(&say::coded(&error)))
}

/// A localised label, padded to `width` columns. A Chinese character takes two.
pub fn column(label: &str, width: usize) -> String {
    let label = localised(&label.into());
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

pub fn terms(texts: &[String]) -> Message {
    Message::join(texts.iter().map(|it| term(it)), ", ")
}
