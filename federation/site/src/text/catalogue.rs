//! Reads the catalogue of messages, which the console shares. `tests/js/translations.mjs` checks its entries.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::checkout::read_from_checkout;

/// One of the files that `build.rs` lists.
macro_rules! catalogue_file {
    ($name:literal) => {
        LazyLock::new(|| match read_from_checkout(concat!("federation/site/messages/", $name)) {
            Some(content) => String::from_utf8(content).expect("the catalogue is UTF-8").leak(),
            None => include_str!(concat!(env!("OUT_DIR"), "/", $name)),
        })
    };
}

static MESSAGES: LazyLock<&str> = catalogue_file!("messages.txt");
static INDIRECT: LazyLock<&str> = catalogue_file!("indirect.txt");
static COMMANDS: LazyLock<&str> = catalogue_file!("commands.txt");
static ERRORS: LazyLock<&str> = catalogue_file!("errors.txt");
/// The placeholders whose parameters are messages themselves.
const MESSAGE_KINDS: [&str; 4] = ["phrase", "known", "list", "refusal"];

pub(super) struct Entry {
    pub code: &'static str,
    /// For each parameter.
    pub takes_message: Vec<bool>,
}

static ENTRIES: LazyLock<BTreeMap<String, Entry>> = LazyLock::new(|| {
    let entries = [*COMMANDS, *INDIRECT, *MESSAGES].into_iter().flat_map(rows).map(|[code, english, _]| {
        let takes_message = pieces(english).skip(1).step_by(2).map(|it| MESSAGE_KINDS.contains(&it)).collect();
        (Vec::from_iter(pieces(english).step_by(2)).join("{}"), Entry { code, takes_message })
    });
    entries.collect()
});

/// The English and the Chinese, by code. Of two files with one code, the later counts.
static CHINESE: LazyLock<BTreeMap<&str, (&str, &str)>> = LazyLock::new(|| {
    [*ERRORS, *COMMANDS, *INDIRECT, *MESSAGES]
        .into_iter()
        .flat_map(rows)
        .map(|[code, english, chinese]| (code, (english, chinese)))
        .collect()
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
    let (english, chinese) = CHINESE.get(code)?;
    let parameter = |position: &str| {
        let at = position.parse::<usize>().ok()?.checked_sub(1)?;
        let value = parameters.get(at)?;
        Some(match (pieces(english).nth(2 * at + 1), value.parse::<u64>()) {
            (Some("seconds"), Ok(seconds)) => duration(seconds),
            (Some("millis"), Ok(ms)) => duration(ms.div_ceil(1_000)),
            _ => value.clone(),
        })
    };
    let pieces = pieces(chinese.trim_end_matches('。')).enumerate();
    pieces.map(|(at, piece)| if at % 2 == 0 { Some(piece.to_owned()) } else { parameter(piece) }).collect()
}

/// In Chinese. From two minutes on, it is rounded to minutes.
fn duration(seconds: u64) -> String {
    if seconds < 120 {
        return format!("{seconds} 秒");
    }
    let minutes = seconds.saturating_add(30) / 60;
    let parts = [(minutes / 1_440, "天"), (minutes / 60 % 24, "小时"), (minutes % 60, "分钟")];
    Vec::from_iter(parts.iter().filter(|it| it.0 > 0).map(|(count, unit)| format!("{count} {unit}"))).join(" ")
}

/// The longest format string that begins with a literal and can produce `text`, and its parameters.
pub(super) fn parse(text: &str) -> Option<(&'static str, Vec<&str>)> {
    let templates = ENTRIES.keys().filter(|it| !it.starts_with("{}"));
    templates.filter_map(|it| Some((it.as_str(), parameters(it, text)?))).max_by_key(|it| it.0.len())
}

fn parameters<'a>(template: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let literals = Vec::from_iter(template.split("{}"));
    let [first, between @ .., last] = literals.as_slice() else { return None };
    let mut values = vec![text.strip_prefix(first)?.strip_suffix(last)?];
    for literal in between {
        let (value, rest) = values.pop()?.split_once(literal)?;
        values.extend([value, rest]);
    }
    Some(values)
}

/// Libraries quote the operating system's errors in their own texts, where no code can accompany them.
pub(super) fn with_chinese_os_errors(text: &str) -> String {
    let translated = |piece: &str| {
        let (before, number) = piece.strip_suffix(')')?.rsplit_once(" (os error ")?;
        rows(&INDIRECT).find_map(|[_, english, chinese]| {
            let before = before.strip_suffix(english.strip_suffix(" (os error {count})")?)?;
            Some(format!("{before}{}", chinese.replace("{1}", number)))
        })
    };
    text.split_inclusive(')').map(|piece| translated(piece).unwrap_or_else(|| piece.to_owned())).collect()
}

/// The code, the English and the Chinese of each entry.
fn rows(file: &str) -> impl Iterator<Item = [&str; 3]> {
    file.lines().filter(|it| !it.starts_with('#')).filter_map(|it| Vec::from_iter(it.split(" | ")).try_into().ok())
}

/// Literal text and the names of placeholders, alternately.
fn pieces(template: &str) -> impl Iterator<Item = &str> {
    template.split(['{', '}'])
}
