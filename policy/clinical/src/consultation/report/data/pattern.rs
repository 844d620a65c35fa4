//! Matches a template's sentences against a report, clause by clause and without backtracking.

use std::collections::BTreeMap;
use std::rc::Rc;

const VALUE_CHARS_MAX: usize = 32;
/// With fewer characters of its own, a sentence would match unrelated text.
const FIXED_CHARS_MIN: usize = 3;
const ENDS: [char; 2] = [',', ';'];

type Fields = Vec<(String, String)>;

enum Part {
    Words(String),
    /// Its name, and its choices if it has any. Its mentions share them, because copies would take quadratic memory.
    Field(String, Rc<Vec<String>>),
}

/// A template's sentence, as clauses.
pub(super) struct Sentence(Vec<Vec<Part>>);

/// Narrows full-width characters, and ends each sentence with `;`.
pub(super) fn punctuated(text: &str) -> String {
    let narrow = |it: char| match it {
        '。' | '\n' => ';',
        '！'..='～' => char::from_u32(u32::from(it) - 0xFEE0).unwrap_or(it),
        _ => it,
    };
    String::from_iter(text.chars().map(narrow)).replace(". ", ";").replace(".;", ";").trim_end_matches('.').to_owned()
}

/// Reads `size`, `side:left|right` or `left|right`, as the editor does.
fn field(text: &str) -> (&str, impl Iterator<Item = &str>) {
    let unnamed = (text, if text.contains('|') { text } else { "" });
    let (name, listed) = text.split_once(':').filter(|it| !it.0.contains('|')).unwrap_or(unnamed);
    (name.trim(), listed.split('|').map(str::trim).filter(|it| !it.is_empty()))
}

impl Part {
    /// The length of its fixed wording at the start of a text.
    fn length_at(&self, text: &str) -> Option<usize> {
        let wordings = match self {
            Self::Words(words) => std::slice::from_ref(words),
            Self::Field(_, choices) => choices.as_slice(),
        };
        wordings.iter().filter(|it| text.starts_with(it.as_str())).map(String::len).max()
    }
}

/// The length of a typed value, which ends with its clause or where the next part begins.
fn typed_length(text: &str, next: Option<&Part>) -> Option<usize> {
    let clause = text.split(ENDS).next()?;
    let mut ends = clause.char_indices().map(|it| it.0).chain([clause.len()]).skip(1).take(VALUE_CHARS_MAX);
    let end = ends.find(|at| next.map_or(*at == clause.len(), |next| next.length_at(&text[*at..]).is_some()))?;
    // In 左侧桡骨未见骨折, the value would swallow the denial.
    let denies = ["未", "无", "不", "除", "疑", "no ", "No ", "not "].iter().any(|it| clause[..end].contains(it));
    (next.is_none() || !denies).then_some(end)
}

/// Matches a whole clause at the start of a text. Returns its values, its number of fixed characters, and the rest.
fn read_clause<'a>(parts: &[Part], mut text: &'a str) -> Option<(Fields, usize, &'a str)> {
    let (mut fields, mut fixed) = (Fields::new(), 0);
    for (at, part) in parts.iter().enumerate() {
        text = text.trim_start();
        let is_typed = matches!(part, Part::Field(_, choices) if choices.is_empty());
        let length = if is_typed { typed_length(text, parts.get(at + 1)) } else { part.length_at(text) };
        let (value, rest) = text.split_at(length?);
        fixed += if is_typed { 0 } else { value.chars().count() };
        if let Part::Field(name, _) = part
            && !value.contains(crate::consultation::report::BLANK)
        {
            fields.push((name.clone(), value.trim().to_owned()));
        }
        text = rest;
    }
    text = text.trim_start();
    (text.is_empty() || text.starts_with(ENDS)).then_some((fields, fixed, text))
}

/// Without the `1.` or `2、` of a list.
fn unnumbered(sentence: &str) -> &str {
    let rest = sentence.trim_start().trim_start_matches(|it: char| it.is_ascii_digit());
    rest.strip_prefix(['.', '、', ')']).filter(|it| !it.starts_with(|it: char| it.is_ascii_digit())).unwrap_or(sentence)
}

impl Sentence {
    /// The sentences of each of a template's sections. A field has the choices of all its mentions.
    pub fn parse(sections: [&str; 3]) -> [Vec<Self>; 3] {
        let sections = sections.map(|it| punctuated(it) + ";");
        let mentions = sections.iter().flat_map(|it| it.split('{').skip(1)).filter_map(|it| it.split_once('}'));
        let mut choices = BTreeMap::<&str, Rc<Vec<String>>>::new();
        for (name, listed) in mentions.map(|it| field(it.0)) {
            Rc::make_mut(choices.entry(name).or_default()).extend(listed.map(String::from));
        }
        let part = |name: &str| Part::Field(name.into(), choices.get(name).cloned().unwrap_or_default());
        sections.each_ref().map(|it| Self::parse_section(it, &part))
    }

    fn parse_section(section: &str, part: &dyn Fn(&str) -> Part) -> Vec<Self> {
        let (mut rest, mut all, mut clauses, mut parts) = (unnumbered(section), Vec::new(), Vec::new(), Vec::new());
        while let Some(at) = rest.find(['{', ',', ';']) {
            let (words, mark) = (rest[..at].trim(), rest.as_bytes()[at]);
            parts.extend((!words.is_empty()).then(|| Part::Words(words.into())));
            rest = &rest[at + 1..];
            if mark == b'{' {
                let Some((inside, after)) = rest.split_once('}') else { break };
                parts.push(part(field(inside).0));
                rest = after;
            } else if !parts.is_empty() {
                clauses.push(std::mem::take(&mut parts));
            }
            if mark == b';' {
                all.push(Self(std::mem::take(&mut clauses)));
                rest = unnumbered(rest);
            }
        }
        all
    }

    /// The first clause must match, and later ones may have been deleted. Reading stops at a clause in other words,
    /// since what follows it may describe another lesion.
    fn read(&self, text: &str) -> Option<Fields> {
        let (first, others) = self.0.split_first()?;
        let (mut fields, mut fixed, mut rest) = read_clause(first, text)?;
        for clause in others {
            if let Some((more, chars, after)) = rest.strip_prefix(',').and_then(|it| read_clause(clause, it)) {
                fields.extend(more);
                (fixed, rest) = (fixed + chars, after);
            }
        }
        (fixed >= FIXED_CHARS_MIN && !fields.is_empty()).then_some(fields)
    }

    /// The values in each sentence of a [`punctuated`] section that has the wording of one of `patterns`.
    pub fn read_all(patterns: &[Self], section: &str) -> Vec<Fields> {
        let read = |text: &str| patterns.iter().filter_map(|it| it.read(unnumbered(text))).max_by_key(Vec::len);
        section.split(';').filter_map(read).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mentions_of_a_field_share_its_choices() {
        let [findings, ..] = Sentence::parse(["{左|右}".repeat(100).as_str(), "", ""]);
        let Part::Field(_, choices) = &findings[0].0[0][0] else { panic!("expected a field") };
        assert_eq!(Rc::strong_count(choices), 100);
    }
}
