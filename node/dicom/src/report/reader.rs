//! Renders a structured report's content tree as plain text, and extracts an encapsulated PDF file.

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;

use super::tree::{Item, Tree};
use super::{Content, Document, ReportError, TEXT_BYTES_MAX};
use crate::charset::{CharacterSets, CharsetPolicy, CharsetVerdict, display_name};
use crate::dataset::kind_of;
use crate::syntax::TransferSyntax;
use crate::walk::Walker;
use crate::{elements, source};

const HEADING_CHARACTERS_MAX: usize = 1024;
/// PDF readers accept the signature anywhere in this many leading bytes.
const PDF_HEAD_BYTES: usize = 1024;
const CUT_NOTICE: &str = "\n[报告过长，其余部分未显示。The report is too long; the rest is not shown.]";
/// The concept "Person Observer Name" (PS3.16 TID 1003).
const OBSERVER_NAME: &str = "121008";
/// What precedes the findings of PS3.16 TID 1500: language, observing device, procedure and image library.
const PREAMBLE: [&str; 10] =
    ["121049", "121005", "121012", "121013", "121014", "121015", "121016", "121017", "121058", "111028"];

/// Reads a report from a data set without file meta information.
pub fn read(data_set: &[u8], syntax: &TransferSyntax, policy: &CharsetPolicy) -> Result<Document, ReportError> {
    document(Tree::parse(&mut Walker::new(source::in_memory(data_set, syntax), syntax.encoding()))?, policy)
}

/// As [`read`], but an algorithm's text begins with what it has found.
pub fn read_findings(
    data_set: &[u8],
    syntax: &TransferSyntax,
    policy: &CharsetPolicy,
) -> Result<Document, ReportError> {
    let mut tree = Tree::parse(&mut Walker::new(source::in_memory(data_set, syntax), syntax.encoding()))?;
    let is_preamble = |name: &Item| {
        name.bytes(tags::CODING_SCHEME_DESIGNATOR).starts_with(b"DCM")
            && PREAMBLE.iter().any(|it| it.as_bytes() == name.bytes(tags::CODE_VALUE))
    };
    let is_finding = |it: &Item| !it.items(tags::CONCEPT_NAME_CODE_SEQUENCE).iter().any(is_preamble);
    // A lone text would be shown without its concept name.
    let mut findings = tree.root.items(tags::CONTENT_SEQUENCE).iter().filter(|&it| is_finding(it));
    if findings.next().is_some_and(|it| it.bytes(tags::VALUE_TYPE) != b"TEXT") || findings.next().is_some() {
        tree.root.retain_items(tags::CONTENT_SEQUENCE, is_finding);
    }
    document(tree, policy)
}

fn document(mut tree: Tree, policy: &CharsetPolicy) -> Result<Document, ReportError> {
    let verdict = CharsetVerdict::of(tree.root.bytes(tags::SPECIFIC_CHARACTER_SET), policy, &tree.samples);
    let root = Node { item: &tree.root, sets: verdict.used().clone(), verdict: &verdict };
    let content = match tree.document.take() {
        Some(bytes) => Content::Pdf(pdf(bytes, &root)?),
        None if root.text(tags::VALUE_TYPE) == "CONTAINER" => Content::Text(plain_text(&root, tree.is_cut)),
        None => return Err(ReportError::NotAReport),
    };
    let title = first_of([root.text(tags::DOCUMENT_TITLE), root.concept(), root.text(tags::SERIES_DESCRIPTION)]);
    let time = time(&root);
    // A correction's title repeats its time, also the zeros of an unknown one.
    let title = title.replace(&format!("（更正 {time} 00:00）"), &format!("（更正 {time}）"));
    Ok(Document { title, author: author(&root), time, content })
}

pub(super) fn is_pdf(bytes: &[u8]) -> bool {
    bytes.windows(5).take(PDF_HEAD_BYTES).any(|window| window == b"%PDF-")
}

fn pdf(mut bytes: Vec<u8>, root: &Node<'_>) -> Result<Vec<u8>, ReportError> {
    if !is_pdf(&bytes) {
        return Err(ReportError::NotAPdf);
    }
    // The stated length is believed only if it removes no more than the padding byte.
    let stated = root.item.bytes(tags::ENCAPSULATED_DOCUMENT_LENGTH).first_chunk().map(|it| u32::from_le_bytes(*it));
    match stated.map(|length| length as usize).filter(|length| (bytes.len() - 1..=bytes.len()).contains(length)) {
        Some(length) => bytes.truncate(length),
        None if bytes.ends_with(&[0]) => bytes.truncate(bytes.len() - 1),
        None => {}
    }
    Ok(bytes)
}

/// An item with the character sets that apply to it.
struct Node<'a> {
    item: &'a Item,
    sets: CharacterSets,
    verdict: &'a CharsetVerdict,
}

impl Node<'_> {
    fn text(&self, tag: Tag) -> String {
        let text = self.sets.text(self.item.bytes(tag), kind_of(elements::vr_of(tag)));
        let text = text.replace("\r\n", "\n").replace("\n\r", "\n").replace(['\r', '\x0C'], "\n");
        text.replace(|it: char| it.is_control() && !matches!(it, '\n' | '\t'), "")
    }

    fn children(&self, tag: Tag) -> impl Iterator<Item = Node<'_>> {
        self.item.items(tag).iter().map(|item| {
            let sets = match item.bytes(tags::SPECIFIC_CHARACTER_SET) {
                [] => self.sets.clone(),
                declared => self.verdict.for_item(&self.sets, declared),
            };
            Node { item, sets, verdict: self.verdict }
        })
    }

    /// A value of a sequence's first item.
    fn nested(&self, sequence: Tag, tag: Tag) -> String {
        self.children(sequence).next().map(|child| child.text(tag)).unwrap_or_default()
    }

    fn concept(&self) -> String {
        self.nested(tags::CONCEPT_NAME_CODE_SEQUENCE, tags::CODE_MEANING)
    }

    /// A content item's value; empty for containers, references and coordinates.
    fn value(&self) -> String {
        match self.text(tags::VALUE_TYPE).as_str() {
            "TEXT" => self.text(tags::TEXT_VALUE),
            "CODE" => self.nested(tags::CONCEPT_CODE_SEQUENCE, tags::CODE_MEANING),
            "NUM" => self.measurement(),
            "PNAME" => display_name(&self.text(tags::PERSON_NAME)),
            "DATE" => date_time(&self.text(tags::DATE)),
            "DATETIME" => date_time(&self.text(tags::DATE_TIME)),
            "TIME" => clock(&self.text(tags::TIME)).unwrap_or_default(),
            _ => String::new(),
        }
    }

    fn measurement(&self) -> String {
        let Some(measured) = self.children(tags::MEASURED_VALUE_SEQUENCE).next() else {
            return self.nested(tags::NUMERIC_VALUE_QUALIFIER_CODE_SEQUENCE, tags::CODE_MEANING);
        };
        let number = measured.text(tags::NUMERIC_VALUE);
        let unit = |tag| measured.nested(tags::MEASUREMENT_UNITS_CODE_SEQUENCE, tag);
        // A UCUM code is the unit's symbol, and "1" means that there is no unit.
        match (unit(tags::CODING_SCHEME_DESIGNATOR).as_str(), unit(tags::CODE_VALUE)) {
            (_, code) if code == "1" || code.is_empty() => number,
            ("UCUM", symbol) => format!("{number} {symbol}"),
            _ => format!("{number} {}", unit(tags::CODE_MEANING)),
        }
    }
}

fn plain_text(root: &Node<'_>, is_cut: bool) -> String {
    let mut children = root.children(tags::CONTENT_SEQUENCE);
    let mut text = match (children.next(), children.next()) {
        // A report that is one text needs no heading besides its title.
        (Some(only), None)
            if only.text(tags::VALUE_TYPE) == "TEXT" && only.item.items(tags::CONTENT_SEQUENCE).is_empty() =>
        {
            only.value()
        }
        _ => {
            let mut out = String::new();
            render(root, 0, &mut out);
            out.trim_matches('\n').to_owned()
        }
    };
    if is_cut || text.len() > TEXT_BYTES_MAX {
        let end = (0..=TEXT_BYTES_MAX.min(text.len())).rfind(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or_default());
        text.push_str(CUT_NOTICE);
    }
    text
}

fn render(parent: &Node<'_>, depth: usize, out: &mut String) {
    // A section's only item does not repeat the section's heading.
    let heading = (depth > 0 && parent.item.items(tags::CONTENT_SEQUENCE).len() == 1).then(|| parent.concept());
    for child in parent.children(tags::CONTENT_SEQUENCE) {
        let (concept, value) = (child.concept(), child.value());
        let is_container = child.text(tags::VALUE_TYPE) == "CONTAINER";
        let entry = match (concept.is_empty(), value.is_empty()) {
            (false, true) if is_container => concept,
            (_, true) => String::new(),
            (true, false) => value,
            (false, false) if heading.as_ref() == Some(&concept) => value,
            (false, false) if value.contains('\n') => format!("{concept}:\n{value}"),
            (false, false) => format!("{concept}: {value}"),
        };
        if is_container && depth == 0 && !out.ends_with("\n\n") {
            out.push('\n');
        }
        for line in entry.lines() {
            // The caller cuts the text, after it has trimmed a leading and a trailing line break.
            if out.len() > 2 * TEXT_BYTES_MAX {
                return;
            }
            out.extend(std::iter::repeat_n("  ", depth).chain([line, "\n"]));
        }
        render(&child, depth + usize::from(!entry.is_empty()), out);
    }
}

fn first_of(texts: impl IntoIterator<Item = String>) -> String {
    texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default().chars().take(HEADING_CHARACTERS_MAX).collect()
}

fn author(root: &Node<'_>) -> String {
    let observer = root
        .children(tags::CONTENT_SEQUENCE)
        .find(|child| child.nested(tags::CONCEPT_NAME_CODE_SEQUENCE, tags::CODE_VALUE) == OBSERVER_NAME);
    display_name(&first_of([
        root.nested(tags::AUTHOR_OBSERVER_SEQUENCE, tags::PERSON_NAME),
        observer.map(|child| child.text(tags::PERSON_NAME)).unwrap_or_default(),
        root.nested(tags::VERIFYING_OBSERVER_SEQUENCE, tags::VERIFYING_OBSERVER_NAME),
        root.text(tags::NAME_OF_PHYSICIANS_READING_STUDY),
    ]))
}

/// A structured report must state a time of day, so writers put zeros for an unknown one.
fn time(root: &Node<'_>) -> String {
    let Some(date) = day(&root.text(tags::CONTENT_DATE)) else { return String::new() };
    let time = root.text(tags::CONTENT_TIME);
    let is_known = time.contains(|digit: char| matches!(digit, '1'..='9'));
    match clock(&time) {
        Some(minute) if is_known => format!("{date} {minute}"),
        _ => date,
    }
}

fn digits(text: &str, count: usize) -> Option<&str> {
    text.get(..count).filter(|head| head.bytes().all(|byte| byte.is_ascii_digit()))
}

fn day(text: &str) -> Option<String> {
    digits(text, 8).map(|day| format!("{}-{}-{}", &day[..4], &day[4..6], &day[6..]))
}

fn clock(text: &str) -> Option<String> {
    digits(&text.replace(':', ""), 4).map(|clock| format!("{}:{}", &clock[..2], &clock[2..]))
}

fn date_time(text: &str) -> String {
    match (day(text), text.get(8..).and_then(clock)) {
        (Some(day), Some(clock)) => format!("{day} {clock}"),
        (Some(day), None) => day,
        (None, _) => text.to_owned(),
    }
}
