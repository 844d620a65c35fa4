//! Finds listed words in Chinese and English text, in one pass, by the longest match.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use crate::mapping::narrow;

/// Words by their first character, the longest first.
pub(super) struct Lexicon<T>(BTreeMap<char, Vec<(&'static str, T)>>);

impl<T: Copy> Lexicon<T> {
    /// From meanings and their folded words, separated by `|`.
    pub fn new(entries: impl IntoIterator<Item = (T, &'static str)>) -> Self {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for (meaning, words) in entries {
            for (first, word) in words.split('|').filter_map(|word| Some((word.chars().next()?, word))) {
                index.entry(first).or_default().push((word, meaning));
            }
        }
        index.values_mut().for_each(|words| words.sort_by_key(|(word, _)| Reverse(word.len())));
        Self(index)
    }

    /// The words of a folded text, without overlaps.
    pub fn scan(&self, text: &str) -> Vec<(Range<usize>, T)> {
        let (mut found, mut end) = (Vec::new(), 0);
        for (at, c) in text.char_indices() {
            let Some(words) = self.0.get(&c).filter(|_| at >= end) else { continue };
            let is_here = |word: &str| text[at..].starts_with(word) && is_whole_word(text, at..at + word.len());
            if let Some((word, meaning)) = words.iter().find(|(word, _)| is_here(word)) {
                end = at + word.len();
                found.push((at..end, *meaning));
            }
        }
        found
    }
}

/// Lower case, ASCII punctuation and single blanks. Every end of a sentence becomes `;`, except for a line break.
pub(super) fn fold(text: &str) -> String {
    let (mut folded, mut chars) = (String::with_capacity(text.len()), text.chars().map(narrow).peekable());
    while let Some(c) = chars.next() {
        let is_decimal =
            folded.ends_with(|c: char| c.is_ascii_digit()) && chars.peek().is_some_and(char::is_ascii_digit);
        match c {
            '.' if is_decimal => folded.push(c),
            '.' | '。' | '!' | '?' => folded.push(';'),
            '\n' | '\r' => folded.push('\n'),
            _ if c.is_whitespace() => folded.extend((!folded.ends_with(' ')).then_some(' ')),
            _ => folded.push(c.to_ascii_lowercase()),
        }
    }
    folded
}

/// The sentences of a folded text, with their offsets.
pub(super) fn sentences(text: &str) -> impl Iterator<Item = (usize, &str)> {
    pieces(text, &[';', '\n'])
}

/// The pieces between ASCII separators, with their offsets.
pub(super) fn pieces<'a>(text: &'a str, separators: &'static [char]) -> impl Iterator<Item = (usize, &'a str)> {
    text.split(separators).scan(0, |next, piece| Some((std::mem::replace(next, *next + piece.len() + 1), piece)))
}

/// Whether neither end of the range cuts a Latin word.
pub(super) fn is_whole_word(text: &str, range: Range<usize>) -> bool {
    let is_letter = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_alphabetic);
    [range.start, range.end].into_iter().all(|at| at == 0 || !is_letter(at - 1) || !is_letter(at))
}

/// The first two words of a list, which name its meaning in English and in Chinese.
pub(super) fn names(words: &str) -> (&str, &str) {
    let mut words = words.split('|');
    (words.next().unwrap_or_default(), words.next().unwrap_or_default())
}
