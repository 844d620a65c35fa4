//! The standard's words. A well-formed code string or code with any other word could hold somebody's name.

use std::collections::BTreeSet;
use std::sync::LazyLock;

static TERM_WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| listed("term "));
static CODE_WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| listed("code "));

fn listed(kind: &str) -> BTreeSet<&'static str> {
    let lines = include_str!("terms.txt").lines().filter_map(|line| line.strip_prefix(kind));
    lines.flat_map(|line| line.split(' ')).collect()
}

/// Whether each word is listed, a single letter, or up to three of `letters`.
fn has_only_words(text: &str, listed: &BTreeSet<&str>, letters: &str) -> bool {
    text.to_ascii_lowercase().split(|it: char| !it.is_ascii_alphabetic()).all(|word| {
        word.len() < 2 || listed.contains(word) || (word.len() <= 3 && word.chars().all(|it| letters.contains(it)))
    })
}

/// Patient Orientation combines the letters of the directions.
pub fn is_standard_term(text: &str) -> bool {
    has_only_words(text, &TERM_WORDS, "aprlhf")
}

/// For a code's value or meaning. Older SNOMED values have hexadecimal digits, and RadLex's have a prefix.
pub fn is_standard_code(text: &str) -> bool {
    text.is_ascii() && (has_only_words(text, &CODE_WORDS, "abcdef") || is_standard_term(text))
}
