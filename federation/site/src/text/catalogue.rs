//! Reads the catalogue of messages, which the console shares. `tests/js/translations.mjs` checks its entries.

use std::collections::BTreeMap;
use std::sync::LazyLock;

const MESSAGES: &str = include_str!("../../messages/messages.txt");
const INDIRECT: &str = include_str!("../../messages/indirect.txt");
const COMMANDS: &str = include_str!("../../messages/commands.txt");
const ERRORS: &str = include_str!("../../messages/errors.txt");
/// The placeholders whose parameters are messages themselves.
const MESSAGE_KINDS: [&str; 4] = ["phrase", "known", "list", "refusal"];

pub(super) struct Entry {
    pub code: &'static str,
    /// For each parameter.
    pub takes_message: Vec<bool>,
}

static ENTRIES: LazyLock<BTreeMap<String, Entry>> = LazyLock::new(|| {
    let entries = [COMMANDS, INDIRECT, MESSAGES].into_iter().flat_map(rows).map(|[code, english, _]| {
        let takes_message = pieces(english).skip(1).step_by(2).map(|it| MESSAGE_KINDS.contains(&it)).collect();
        (Vec::from_iter(pieces(english).step_by(2)).join("{}"), Entry { code, takes_message })
    });
    entries.collect()
});

pub(super) fn template(code: &str) -> Option<&'static str> {
    ENTRIES.iter().find(|it| it.1.code == code).map(|it| it.0.as_str())
}

/// The entry for a format string whose placeholders are all `{}`.
pub(super) fn find(template: &str) -> Option<&'static Entry> {
    ENTRIES.get(template)
}

/// `None` if the code is unknown or a parameter is missing.
pub(super) fn chinese(code: &str, parameters: &[String]) -> Option<String> {
    let [.., chinese] = [MESSAGES, INDIRECT, COMMANDS, ERRORS].into_iter().flat_map(rows).find(|row| row[0] == code)?;
    let parameter = |position: &str| Some(parameters.get(position.parse::<usize>().ok()?.checked_sub(1)?)?.as_str());
    let pieces = pieces(chinese.trim_end_matches('。')).enumerate();
    pieces.map(|(at, piece)| if at % 2 == 0 { Some(piece) } else { parameter(piece) }).collect()
}

/// The code, the English and the Chinese of each entry.
fn rows(file: &str) -> impl Iterator<Item = [&str; 3]> {
    file.lines().filter(|it| !it.starts_with('#')).filter_map(|it| Vec::from_iter(it.split(" | ")).try_into().ok())
}

/// Literal text and the names of placeholders, alternately.
fn pieces(template: &str) -> impl Iterator<Item = &str> {
    template.split(['{', '}'])
}
