//! Splits a record of delimited text into fields, and detects the separator.

use std::borrow::Cow;
use std::collections::BTreeMap;

/// In order of preference.
const SEPARATORS: [char; 5] = [',', '\t', ';', '|', FULL_WIDTH_COMMA];
const FULL_WIDTH_COMMA: char = '，';

/// The fields of a record and the state of its quotes.
pub(crate) struct Fields<'a> {
    pub values: Vec<Cow<'a, str>>,
    /// The last field opens a quote and does not close it.
    pub is_open: bool,
    /// Text follows the closing quote of a field that spans lines, so that quote belongs to another row.
    pub has_stray_quote: bool,
}

pub(crate) fn split(record: &str, separator: char) -> Fields<'_> {
    let mut fields = Fields { values: Vec::new(), is_open: false, has_stray_quote: false };
    let mut rest = Some(record);
    while let Some(text) = rest {
        let unpadded = text.trim_start_matches(|c| c != separator && matches!(c, ' ' | '\t' | '\u{feff}'));
        let (quoted, text) = match unpadded.strip_prefix('"').map(unquote) {
            None => (None, text),
            Some(Some((value, after))) => (Some(value), after),
            Some(None) => {
                fields.is_open = true;
                (None, text)
            }
        };
        let (plain, next) = text.split_once(separator).map_or((text, None), |(plain, next)| (plain, Some(next)));
        fields.has_stray_quote |= quoted.as_ref().is_some_and(|value| value.contains('\n')) && !plain.trim().is_empty();
        fields.values.push(quoted.map_or(Cow::Borrowed(plain), |value| Cow::Owned(value + plain)));
        rest = next;
    }
    fields
}

/// The text up to the closing quote, and what follows that.
fn unquote(mut text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    loop {
        let (part, after) = text.split_once('"')?;
        value.push_str(part);
        let Some(after_pair) = after.strip_prefix('"') else { return Some((value, after)) };
        value.push('"');
        text = after_pair;
    }
}

/// The separator that Excel's `sep=;` line declares.
pub(crate) fn declared_separator(line: &str) -> Option<char> {
    let line = line.trim_start_matches(['\u{feff}', '"']);
    line.get(..4).filter(|start| start.eq_ignore_ascii_case("sep="))?;
    line[4..].chars().next()
}

/// How one separator divides the first lines of a file.
pub(crate) struct Division {
    pub separator: char,
    /// The most frequent number of separators in a line that has any.
    pub per_line: usize,
    lines: usize,
    score: usize,
}

impl Division {
    pub(crate) fn of(sample: &[&str], separator: char) -> Self {
        let mut frequencies = BTreeMap::<usize, usize>::new();
        for count in sample.iter().map(|line| count_separators(line, separator)).filter(|count| *count > 0) {
            *frequencies.entry(count).or_default() += 1;
        }
        let per_line = frequencies.iter().max_by_key(|(_, lines)| **lines).map_or(0, |(count, _)| *count);
        let score = frequencies.iter().map(|(count, lines)| per_line.min(*count) * lines).sum();
        Self { separator, per_line, lines: frequencies.values().sum(), score }
    }

    /// The separator that divides the most lines most evenly.
    pub(crate) fn best(sample: &[&str]) -> Self {
        let mut best = Self::of(sample, SEPARATORS[0]);
        for other in SEPARATORS[1..].iter().map(|separator| Self::of(sample, *separator)) {
            // A full-width comma is usually punctuation within a cell.
            let is_punctuation = other.separator == FULL_WIDTH_COMMA && other.lines <= best.lines;
            if other.score > best.score && !is_punctuation {
                best = other;
            }
        }
        best
    }
}

fn count_separators(line: &str, separator: char) -> usize {
    // A tab next to a comma marks a cell as text.
    let line = match separator {
        '\t' => Cow::Owned(line.replace(",\t", ",").replace("\t,", ",")),
        _ => Cow::Borrowed(line),
    };
    // Every second piece lies between quotes.
    line.split('"').step_by(2).map(|piece| piece.matches(separator).count()).sum()
}
