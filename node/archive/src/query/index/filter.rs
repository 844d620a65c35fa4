//! What the index keeps of a study, and the substrings that a query requires of it.
//!
//! A cell is a folded value between two `=`, so that exact, prefix and infix patterns are all substring searches, in
//! each component group of a name. A filter may accept a study that does not match, but never rejects one that does.
//! Cells are stored, so a change to their folding needs a new index.

use memchr::memmem::Finder;
use tessera_site::catalogue::StudyRecord;

use crate::query::Query;
use crate::query::attributes::{
    ACCESSION_NUMBER, MODALITIES_IN_STUDY, MODALITY, PATIENT_ID, PATIENT_NAME, STUDY_DESCRIPTION, TagNumber,
};
use crate::query::matching::{Pattern, Rule};
use crate::query::names::compact;

pub const COLUMNS: usize = 5;
const TAGS: [TagNumber; COLUMNS] = [ACCESSION_NUMBER, PATIENT_ID, PATIENT_NAME, STUDY_DESCRIPTION, MODALITIES_IN_STUDY];

/// The first columns have mostly distinct values, which are worth looking up directly.
pub const EXACT_COLUMNS: usize = 3;
/// The column of accession numbers.
const ACCESSIONS: usize = 0;
/// The column of patient names.
pub const NAMES: usize = 2;
/// Two Chinese characters, or six letters. Nearly every block has any shorter piece of pinyin.
const FRAGMENT_BYTES: usize = 6;

/// A study's values, in the order of [`TAGS`]. They have no control characters.
pub type Cells = [String; COLUMNS];

pub fn cells(study: &StudyRecord) -> Cells {
    let (it, modalities) = (&study.description, Vec::from_iter(study.modalities.iter().map(String::as_str)).join("="));
    [&it.accession, &it.patient_id, &it.patient_name, &it.study_description, &modalities].map(|value| cell(value))
}

fn cell(value: &str) -> String {
    let text = compact(value);
    if text.is_empty() { text } else { format!("={text}=") }
}

/// The parts of a name that can be looked up: each Chinese character, and a fixed length from each such character or
/// consonant, where syllables begin. A text has all the fragments of any part of it.
pub fn fragments(text: &str) -> impl Iterator<Item = &str> {
    text.split('=').flat_map(|group| {
        group.char_indices().filter(|(_, c)| c.is_alphabetic() && !"aeiou".contains(*c)).flat_map(|(start, first)| {
            let rest = &group[start..];
            let long = (FRAGMENT_BYTES..=rest.len()).find_map(|end| rest.get(..end));
            long.into_iter().chain((!first.is_ascii()).then(|| &rest[..first.len_utf8()]))
        })
    })
}

/// A cell of the column must contain one of the needles.
pub struct Term {
    pub column: usize,
    pub needles: Vec<Finder<'static>>,
}

impl Term {
    /// The fragments that a name must have, if the term requires only a part of one.
    pub fn fragments(&self) -> impl Iterator<Item = &str> {
        let is_part = self.column == NAMES && self.needles.len() == 1 && self.exact().is_none();
        self.needles.iter().filter(move |_| is_part).flat_map(|it| str::from_utf8(it.needle())).flat_map(fragments)
    }

    /// The whole value or component group that the term requires, if it can be looked up directly.
    pub fn exact(&self) -> Option<&[u8]> {
        let [needle] = self.needles.as_slice() else { return None };
        let value = needle.needle().strip_prefix(b"=")?.strip_suffix(b"=")?;
        value.split(|byte| *byte == b'=').find(|part| self.column < EXACT_COLUMNS && !part.is_empty())
    }
}

/// The terms that all hold for a matching study, the most selective first.
pub struct Filter(pub(super) Vec<Term>);

impl Filter {
    pub fn accepts(&self, cells: &Cells) -> bool {
        self.0.iter().all(|term| term.needles.iter().any(|it| it.find(cells[term.column].as_bytes()).is_some()))
    }

    /// `None` if the index keeps nothing of the text.
    pub fn of_accession(text: &str, is_suffix: bool) -> Option<Self> {
        let whole = cell(text);
        let suffix = whole.strip_prefix('=')?;
        let needle = Finder::new(if is_suffix { suffix } else { whole.as_str() }).into_owned();
        Some(Self(vec![Term { column: ACCESSIONS, needles: vec![needle] }]))
    }

    pub fn of(query: &Query) -> Self {
        let mut terms = Vec::new();
        for condition in query.conditions() {
            let tag = if condition.tag == MODALITY { MODALITIES_IN_STUDY } else { condition.tag };
            let Some(column) = TAGS.iter().position(|indexed| *indexed == tag) else { continue };
            let required: Vec<Vec<String>> = match &condition.rule {
                Rule::OneOf(values) => vec![values.iter().map(|value| cell(value)).collect()],
                Rule::Text(pattern) => literals(pattern).map(|needle| vec![needle]).collect(),
                Rule::Name(name) => name.patterns().flat_map(literals).map(|needle| vec![needle]).collect(),
                Rule::Dates(_) | Rule::Times(_) | Rule::Not(_) => Vec::new(),
            };
            for needles in required.iter().filter(|needles| needles.iter().all(|needle| !needle.is_empty())) {
                let needles = needles.iter().map(|needle| Finder::new(needle).into_owned()).collect();
                terms.push(Term { column, needles });
            }
        }
        terms.sort_by_key(|term| std::cmp::Reverse(term.needles.iter().map(|it| it.needle().len()).min()));
        Self(terms)
    }
}

/// The text between a pattern's wildcards, with a `=` where it starts or ends the pattern.
fn literals(pattern: &Pattern) -> impl Iterator<Item = String> {
    let parts: Vec<String> = pattern.text().split(['*', '?']).map(compact).collect();
    let count = parts.len();
    let anchor = |is_end: bool| if is_end { "=" } else { "" };
    let parts = parts.into_iter().enumerate().filter(|(_, part)| !part.is_empty());
    parts.map(move |(number, part)| format!("{}{part}{}", anchor(number == 0), anchor(number + 1 == count)))
}
