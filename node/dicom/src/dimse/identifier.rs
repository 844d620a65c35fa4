//! Converts the data sets of queries and their responses between bytes and dicom-object's tree, with text in UTF-8.
//!
//! Bytes are parsed by [`Walker`], which bounds lengths and nesting, and decoded by [`crate::charset`], which also
//! recognises undeclared GBK. dicom-object's reader does neither.

use dicom_core::header::{Header, Tag, VR};
use dicom_core::value::{DataSetSequence, PrimitiveValue, Value};
use dicom_encoding::TransferSyntaxIndex;
use dicom_object::InMemDicomObject;
use dicom_object::mem::InMemElement;
use dicom_transfer_syntax_registry::TransferSyntaxRegistry;

use super::DATA_SET_BYTES_MAX;
pub use super::text::TextEncoding;
use crate::charset::{CharacterSet, CharacterSets, CharsetPolicy, CharsetVerdict, Samples, SenderHistory, TextKind};
use crate::elements::{self, SPECIFIC_CHARACTER_SET};
use crate::identifiers::Uid;
use crate::source::SliceSource;
use crate::syntax::{EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, TransferSyntax};
use crate::walk::{Token, WalkError, Walker};

/// Elements and items in one data set.
const TOKENS_MAX: usize = 150_000;
/// The longest value whose explicit header has a 16-bit length. A longer one is written as UN (PS3.5 6.2.2).
const SHORT_VALUE_BYTES_MAX: usize = 0xFFFE;

#[derive(Debug, thiserror::Error)]
pub enum IdentifierError {
    #[error("malformed data set: {0}")]
    Malformed(#[from] WalkError),
    #[error("the data set has more than {TOKENS_MAX} elements and items")]
    TooLarge,
    #[error("query data sets must use an uncompressed transfer syntax")]
    Syntax,
    #[error("cannot write the data set: {0}")]
    Write(String),
}

/// A decoded data set, without its Specific Character Set.
pub struct Identifier {
    pub data: InMemDicomObject,
    /// The encoding in which its sender wants answers.
    pub charset: TextEncoding,
}

impl Identifier {
    pub fn text(&self, tag: Tag) -> String {
        text(&self.data, tag)
    }
}

/// An element's value without padding; empty if it is absent or a sequence.
pub fn text(data: &InMemDicomObject, tag: Tag) -> String {
    data.get(tag).and_then(|element| element.to_str().ok()).map(String::from).unwrap_or_default()
}

/// The items of a sequence; none if it is absent.
pub fn items(data: &InMemDicomObject, tag: Tag) -> &[InMemDicomObject] {
    data.get(tag).and_then(|element| element.items()).unwrap_or_default()
}

/// An element with the dictionary's VR. For US, `text` is a decimal number.
pub fn text_element(tag: Tag, text: &str) -> InMemElement {
    match elements::vr_of(tag) {
        VR::SQ => sequence(tag, Vec::new()),
        VR::US => InMemElement::new(tag, VR::US, text.parse::<u16>().map_or(PrimitiveValue::Empty, Into::into)),
        vr => InMemElement::new(tag, vr, text_value(text)),
    }
}

pub fn sequence(tag: Tag, items: Vec<InMemDicomObject>) -> InMemElement {
    InMemElement::new(tag, VR::SQ, DataSetSequence::from(items))
}

fn text_value(text: &str) -> PrimitiveValue {
    if text.is_empty() { PrimitiveValue::Empty } else { text.into() }
}

fn text_kind(vr: VR) -> Option<TextKind> {
    use VR::*;
    match vr {
        PN => Some(TextKind::Name),
        LT | ST | UT | UR => Some(TextKind::Lines),
        AE | AS | CS | DA | DS | DT | IS | LO | SH | TM | UC | UI => Some(TextKind::Values),
        _ => None,
    }
}

fn check_syntax(syntax: &Uid) -> Result<(), IdentifierError> {
    let is_plain = matches!(syntax.as_str(), IMPLICIT_LITTLE | EXPLICIT_LITTLE | EXPLICIT_BIG);
    if is_plain { Ok(()) } else { Err(IdentifierError::Syntax) }
}

/// Keeps text, US values and sequences. Other elements become empty, as no query matches on them.
pub fn decode(bytes: &[u8], syntax: &Uid) -> Result<Identifier, IdentifierError> {
    decode_as(bytes, syntax, None)
}

/// Like [`decode`], but `sets` replace a declaration that the text does not prove right.
pub fn decode_as(bytes: &[u8], syntax: &Uid, sets: Option<CharacterSets>) -> Result<Identifier, IdentifierError> {
    check_syntax(syntax)?;
    let walker = || Walker::new(Box::new(SliceSource::new(bytes)), TransferSyntax::of(syntax).encoding());
    let sets = character_sets(walker(), sets)?;
    Ok(Identifier { data: read_item(&mut walker(), &sets)?, charset: TextEncoding::answering(&sets) })
}

/// The sets that the text is in. Without a `setting`, ambiguous bytes are read as GB18030.
fn character_sets(mut walker: Walker, setting: Option<CharacterSets>) -> Result<CharacterSets, IdentifierError> {
    let (mut declared, mut samples) = (None::<Vec<u8>>, Samples::default());
    for _ in 0..=TOKENS_MAX {
        let element = match walker.next()? {
            Some(Token::Element(element)) => element,
            Some(_) => continue,
            None => {
                let site_default = CharacterSets::one(CharacterSet::Gb18030);
                let inferred = CharsetPolicy::Infer { history: SenderHistory::default(), site_default };
                let policy = setting.map_or(inferred, CharsetPolicy::Always);
                return Ok(CharsetVerdict::of(&declared.unwrap_or_default(), &policy, &samples).used().clone());
            }
        };
        if element.tag == SPECIFIC_CHARACTER_SET && declared.is_none() {
            declared = Some(walker.value(DATA_SET_BYTES_MAX)?);
        } else if let Some(kind) = text_kind(element.vr) {
            samples.add(&walker.value(DATA_SET_BYTES_MAX)?, kind);
        }
    }
    Err(IdentifierError::TooLarge)
}

/// Reads to the end of the current item or data set. The walker bounds the recursion.
fn read_item(walker: &mut Walker, sets: &CharacterSets) -> Result<InMemDicomObject, WalkError> {
    let mut data = InMemDicomObject::new_empty();
    loop {
        match walker.next()? {
            None | Some(Token::ItemEnd) => return Ok(data),
            Some(Token::SequenceStart(element)) => {
                let mut items = Vec::new();
                while walker.next()? == Some(Token::ItemStart) {
                    items.push(read_item(walker, sets)?);
                }
                put_key(&mut data, sequence(element.tag, items));
            }
            Some(Token::Element(element)) => {
                let bytes = walker.value(DATA_SET_BYTES_MAX)?;
                let value = match (text_kind(element.vr), bytes.first_chunk()) {
                    (Some(kind), _) => text_value(&sets.text(&bytes, kind)),
                    (None, Some(number)) if element.vr == VR::US => element.order.u16(*number).into(),
                    (None, _) => PrimitiveValue::Empty,
                };
                put_key(&mut data, InMemElement::new(element.tag, element.vr, value));
            }
            Some(_) => {}
        }
    }
}

/// Leaves out the character set and group lengths. Empties a value in place of a sequence, and the reverse, because an
/// implicit response that repeated it would be unreadable.
fn put_key(data: &mut InMemDicomObject, key: InMemElement) {
    let (tag, known) = (key.tag(), elements::vr_of(key.tag()));
    if tag != SPECIFIC_CHARACTER_SET && tag.1 != 0 {
        let is_mismatched = known != VR::UN && (known == VR::SQ) != (key.vr() == VR::SQ);
        data.put(if is_mismatched { text_element(tag, "") } else { key });
    }
}

/// Writes the text in `wanted` if that has all its characters, and otherwise in UTF-8. The set is declared unless all
/// text is ASCII and `data` has no Specific Character Set element.
pub fn encode(data: &InMemDicomObject, syntax: &Uid, wanted: TextEncoding) -> Result<Vec<u8>, IdentifierError> {
    check_syntax(syntax)?;
    let syntax = TransferSyntaxRegistry.get(syntax.as_str()).ok_or(IdentifierError::Syntax)?;
    let mut is_declared = data.get(SPECIFIC_CHARACTER_SET).is_some();
    let attempt = |encoding| Some((with_encoded_text(data, encoding, &mut is_declared)?, encoding));
    let encoded = [wanted, TextEncoding::Utf8].into_iter().find_map(attempt);
    let (mut data, encoding) = encoded.ok_or_else(|| IdentifierError::Write("the text has no encoding".into()))?;
    if is_declared {
        data.put(padded(SPECIFIC_CHARACTER_SET, VR::CS, encoding.declaration().into()));
    }
    let mut bytes = Vec::with_capacity(512);
    data.write_dataset_with_ts(&mut bytes, syntax).map_err(|error| IdentifierError::Write(error.to_string()))?;
    Ok(bytes)
}

/// Replaces text by its bytes, because dicom-object cannot write escape sequences or report a missing character.
fn with_encoded_text(
    data: &InMemDicomObject,
    encoding: TextEncoding,
    is_extended: &mut bool,
) -> Option<InMemDicomObject> {
    let mut out = InMemDicomObject::new_empty();
    for element in data.iter() {
        let (tag, vr) = (element.tag(), element.vr());
        out.put(match element.value() {
            Value::Sequence(items) => {
                let items = items.items().iter().map(|item| with_encoded_text(item, encoding, is_extended));
                sequence(tag, items.collect::<Option<_>>()?)
            }
            Value::Primitive(value @ (PrimitiveValue::Str(_) | PrimitiveValue::Strs(_))) => {
                let text = value.to_str();
                if matches!(vr, VR::DS | VR::IS) {
                    let is_valid = text.is_ascii() && text.len() <= SHORT_VALUE_BYTES_MAX;
                    InMemElement::new(tag, vr, text_value(if is_valid { &text } else { "" }))
                } else {
                    *is_extended |= !text.is_ascii();
                    padded(tag, vr, encoding.encode(&text)?)
                }
            }
            _ => element.clone(),
        });
    }
    Some(out)
}

fn padded(tag: Tag, vr: VR, mut bytes: Vec<u8>) -> InMemElement {
    bytes.resize(bytes.len().next_multiple_of(2), if vr == VR::UI { 0 } else { b' ' });
    let vr = if bytes.len() > SHORT_VALUE_BYTES_MAX && !elements::has_long_length(vr) { VR::UN } else { vr };
    InMemElement::new(tag, vr, PrimitiveValue::from(bytes))
}
