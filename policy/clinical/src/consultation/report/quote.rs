//! Shortens a report's text for a row. A statement keeps its subject, side and negations, and `…` marks each omission.

use std::ops::Range;

use crate::layout::BAR;

/// Further sentences are added while the quote stays within this.
const QUOTE_CHARS_MAX: usize = 60;
/// A longer statement is cut between its clauses.
const STATEMENT_CHARS_MAX: usize = 120;
const LABEL_CHARS_MAX: usize = 40;
const HEADING_CHARS_MAX: usize = 20;
const ELLIPSIS: &str = "…";
const SENTENCE_ENDS: [char; 4] = ['。', '；', ';', '\n'];
const CLAUSE_ENDS: [char; 6] = ['。', '；', ';', '\n', '，', ','];
const COLONS: [char; 2] = ['：', ':'];
const SIDES: [&str; 7] = ["左", "右", "双", "两", "left", "right", "bilateral"];
/// A sentence that begins with one of these speaks of the one before it.
const CONTINUATIONS: &str = "考虑|多考虑|首先|提示|符合|倾向|可疑|疑|警惕|不除外|不排除|不能|性质|恶性|较前|其|伴|并|\
    边缘|大小|增强|建议|bi-rads|ti-rads|lung-rads|suspicious|likely|consistent|this|these";

fn length(text: &str) -> usize {
    text.chars().count()
}

fn is_numbered(sentence: &str) -> bool {
    let bare = sentence.trim_start_matches(['(', '（']);
    let after_digits = bare.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let item = after_digits.strip_prefix(['.', '．', '、', ')', '）']);
    let is_decimal = item.is_some_and(|item| item.starts_with(|letter: char| letter.is_ascii_digit()));
    let has_number = after_digits.len() < bare.len() && item.is_some() && !is_decimal;
    has_number || bare.starts_with(|letter: char| ('①'..='⑳').contains(&letter))
}

/// Whether an English sentence ends at this byte, unlike an item's number or a decimal.
fn is_full_stop(text: &str, at: usize) -> bool {
    let Some(next) = text[at..].strip_prefix(". ") else { return false };
    text[..at].ends_with(char::is_alphabetic) && (next.starts_with(char::is_uppercase) || is_numbered(next))
}

/// Each includes the blanks that follow it. There is at least one.
fn sentences(text: &str) -> Vec<Range<usize>> {
    let mut all = Vec::new();
    let mut start = 0;
    let mut has_ended = false;
    for (at, letter) in text.char_indices() {
        if has_ended && !letter.is_whitespace() {
            all.push(start..at);
            start = at;
            has_ended = false;
        }
        has_ended |= SENTENCE_ENDS.contains(&letter) || is_full_stop(text, at);
    }
    all.push(start..text.len());
    all
}

fn has_side(text: &str) -> bool {
    let lower = text.to_lowercase();
    SIDES.iter().any(|side| lower.contains(side))
}

/// Whether a sentence may lose its subject or side without the previous one.
fn depends_on(sentence: &str, previous: &str) -> bool {
    if previous.trim_end().ends_with(COLONS) || sentence.starts_with(BAR) {
        return true;
    }
    let lower = sentence.to_lowercase();
    let continues = CONTINUATIONS.split('|').any(|word| lower.starts_with(word));
    continues || (!is_numbered(sentence) && !has_side(sentence) && has_side(previous))
}

/// As many whole clauses as fit, because half of one may say the opposite. Only a first that is too long is cut.
fn beginning(text: &str, chars_max: usize) -> &str {
    let Some((limit, _)) = text.char_indices().nth(chars_max) else { return text };
    let fitting = &text[..limit];
    match fitting.trim_end_matches(|letter| !CLAUSE_ENDS.contains(&letter)) {
        "" => fitting,
        clauses => clauses,
    }
}

/// The clauses of a long statement around the first that matches.
fn around_match(text: &str, statement: Range<usize>, matches: impl Fn(&str) -> bool) -> Range<usize> {
    let clauses = Vec::from_iter(text[statement.clone()].split_inclusive(CLAUSE_ENDS));
    let key = clauses.iter().copied().position(matches).unwrap_or(0);
    let mut first = key;
    while first > 0 && length(&clauses[first - 1..=key].concat()) <= STATEMENT_CHARS_MAX * 2 / 3 {
        first -= 1;
    }
    let start = statement.start + clauses[..first].concat().len();
    start..start + beginning(&text[start..statement.end], STATEMENT_CHARS_MAX).len()
}

/// The last heading in a text, such as `右膝：`, if it names a side.
fn sided_heading(text: &str) -> Option<Range<usize>> {
    let heading = sentences(text).into_iter().rev().find_map(|sentence| {
        let head = text[sentence.clone()].split_inclusive(COLONS).next()?;
        let is_heading = head.ends_with(COLONS) && length(head) <= HEADING_CHARS_MAX;
        is_heading.then_some(sentence.start..sentence.start + head.len())
    })?;
    has_side(&text[heading.clone()]).then_some(heading)
}

fn on_one_line(text: &str) -> String {
    Vec::from_iter(text.replace(BAR, " ").split_whitespace()).join(" ")
}

fn with_omissions(text: &str, parts: impl Iterator<Item = Range<usize>>) -> String {
    let mut quoted = String::new();
    let mut end = 0;
    for part in parts {
        if part.start > end {
            quoted.push_str(ELLIPSIS);
        }
        end = part.end;
        quoted.push_str(text[part].trim_end());
    }
    if end < text.len() {
        quoted.push_str(ELLIPSIS);
    }
    on_one_line(&quoted)
}

/// Quotes from the first statement that matches, on one line. `None` if none does.
pub(super) fn quote(text: &str, matches: impl Fn(&str) -> bool) -> Option<String> {
    let text = text.trim();
    let all = sentences(text);
    let sentence = |index: usize| &text[all[index].clone()];
    let key = (0..all.len()).find(|index| matches(sentence(*index)))?;
    let mut first = key;
    while first > 0 && depends_on(sentence(first), sentence(first - 1)) {
        first -= 1;
    }
    let statement = all[first].start..all[key].end;
    let shown = if length(&text[statement.clone()]) > STATEMENT_CHARS_MAX {
        around_match(text, statement, matches)
    } else {
        let ends = all[key..].iter().map(|following| following.end);
        let end = ends.take_while(|end| length(&text[statement.start..*end]) <= QUOTE_CHARS_MAX).last();
        statement.start..end.unwrap_or(statement.end)
    };
    let heading = if has_side(&text[shown.start..all[key].end.min(shown.end)]) {
        None
    } else {
        sided_heading(&text[..shown.start])
    };
    Some(with_omissions(text, heading.into_iter().chain([shown])))
}

/// The sides that a text names. `左右` means "about".
fn sides_in(text: &str) -> Vec<&'static str> {
    let lower = text.to_lowercase().replace("左右", "");
    SIDES.into_iter().filter(|side| lower.contains(side)).collect()
}

/// The first clauses of a free text on one line, short enough for a tag, and each later one that adds a side.
pub fn label(text: &str) -> String {
    let line = on_one_line(text);
    let whole = line.trim_end_matches(CLAUSE_ENDS);
    let first = beginning(whole, LABEL_CHARS_MAX);
    let mut named = sides_in(first);
    let mut sided = Vec::new();
    let mut start = first.len();
    for clause in whole[first.len()..].split_inclusive(CLAUSE_ENDS) {
        let sides = sides_in(clause);
        if sides.iter().any(|side| !named.contains(side)) {
            sided.push(start..start + clause.len());
            named.extend(sides);
        }
        start += clause.len();
    }
    with_omissions(whole, std::iter::once(0..first.len()).chain(sided))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_one_short_line_of_whole_clauses() {
        let long = format!("右侧气胸，{}", "长".repeat(LABEL_CHARS_MAX));
        for (text, expected) in [("右侧气胸，\n纵隔左移。\n", "右侧气胸， 纵隔左移"), (long.as_str(), "右侧气胸，…")]
        {
            assert_eq!(label(text), expected);
        }
    }

    #[test]
    fn a_label_keeps_every_side() {
        let long = "长".repeat(LABEL_CHARS_MAX);
        for (before, after, expected) in [
            ("大量气胸", "位于右侧。", "大量气胸，…位于右侧"),
            ("纵隔左移", "右侧气胸，请处理", "纵隔左移，…右侧气胸，…"),
            ("压缩70%左右", "左侧", "压缩70%左右，…左侧"),
            ("右侧气胸", "右肺不张", "右侧气胸，…"),
            ("Pneumothorax", "on the Left", "Pneumothorax，…on the Left"),
        ] {
            assert_eq!(label(&format!("{before}，{long}，{after}")), expected);
        }
    }
}
