//! Writes the DICOM JSON model (PS3.18 annex F) of a data set while it is walked, for WADO-RS metadata.
//!
//! Always UTF-8: text is decoded by the object's verdict and (0008,0005) says ISO_IR 192, at every level. Pixels
//! and large binary values become `BulkDataURI`s that the caller names; small binary values stand inline, in
//! little endian order whatever the object's (F.2.7). Group lengths and trailing padding are left out.
//!
//! Memory is one value and one piece of output, whatever the object's size. The result is complete, or there is an error.

use std::io::{self, Write};

use dicom_core::header::{Tag, VR};
use serde_json::Value;

use super::bulk::BulkPath;
use super::charset::{CharacterSet, CharacterSets, CharsetVerdict, TextKind};
use super::dataset::kind_of;
use super::elements::{self, DATA_SET_TRAILING_PADDING, PIXEL_REPRESENTATION, SPECIFIC_CHARACTER_SET};
use super::json_values;
use super::source::Source;
use super::syntax::TransferSyntax;
use super::walk::{Element, Token, WalkError, Walker};

/// Binary values above this size become bulk data, in bytes.
pub const INLINE_BYTES_MAX: usize = 1 << 10;

/// Text values above this size become bulk data, in bytes.
pub const TEXT_BYTES_MAX: usize = 1 << 20;

/// Attributes of one data set or item, not counting those nested in it. Their tags are kept to recognise repetitions.
pub const ATTRIBUTES_MAX: usize = 1 << 16;

/// Output is handed on when it has reached this size.
const PIECE_BYTES: usize = 64 << 10;
const UTF8: &str = "ISO_IR 192";

/// Why a data set has no JSON form. The output written so far must be discarded.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    #[error(transparent)]
    Walk(#[from] WalkError),
    #[error("a data set or item has more than {ATTRIBUTES_MAX} attributes")]
    TooManyAttributes,
    #[error(transparent)]
    Write(#[from] io::Error),
}

/// What the JSON depends on besides the data set.
pub struct Context<'a> {
    pub syntax: &'a TransferSyntax,
    pub verdict: &'a CharsetVerdict,
    /// Gives the URI of a value that is not inlined.
    pub bulk: &'a dyn Fn(&BulkPath) -> String,
    /// Top-level attributes to add unless the data set has them, in ascending order and above (0008,0005).
    pub defaults: &'a [(Tag, VR, &'a str)],
}

/// Writes one JSON object, in the data set's order.
pub fn write(source: Box<dyn Source + '_>, context: &Context<'_>, out: &mut dyn Write) -> Result<(), JsonError> {
    let is_declared = matches!(context.verdict, CharsetVerdict::Declared { .. });
    let charset = (!is_declared).then_some((SPECIFIC_CHARACTER_SET, VR::CS, UTF8));
    let mut writer = Writer {
        context,
        defaults: charset.into_iter().chain(context.defaults.iter().copied()).rev().collect(),
        level: Level { tags: Vec::new(), sets: context.verdict.used().clone(), signed: false },
        outer: Vec::new(),
        sequences: Vec::new(),
        path: BulkPath::default(),
        has_text: false,
        buffer: b"{".to_vec(),
        out,
    };
    let mut walker = Walker::new(source, context.syntax.encoding());
    while let Some(token) = walker.next()? {
        writer.token(&mut walker, &token)?;
        writer.flush_if_full()?;
    }
    writer.finish()
}

/// An open data set or item.
struct Level {
    /// The attributes written so far, sorted.
    tags: Vec<Tag>,
    sets: CharacterSets,
    signed: bool,
}

struct Writer<'a> {
    context: &'a Context<'a>,
    /// Those still to come, in descending order.
    defaults: Vec<(Tag, VR, &'a str)>,
    level: Level,
    outer: Vec<Level>,
    /// The open sequences, each with the number of items that have begun.
    sequences: Vec<(Tag, usize)>,
    path: BulkPath,
    has_text: bool,
    buffer: Vec<u8>,
    out: &'a mut dyn Write,
}

impl Writer<'_> {
    fn token(&mut self, walker: &mut Walker<'_>, token: &Token) -> Result<(), JsonError> {
        if let Token::Element(element) | Token::SequenceStart(element) | Token::FragmentsStart(element) = token {
            let tag = element.tag;
            if self.outer.is_empty() {
                self.write_defaults(Some(tag))?;
            }
            // Of repeated elements the first counts, as in the facts.
            if tag.element() == 0 || tag == DATA_SET_TRAILING_PADDING || !self.key(tag)? {
                return Ok(walker.skip_attribute(token)?);
            }
        }
        match token {
            Token::Element(element) => self.element(walker, element)?,
            Token::FragmentsStart(element) => self.bulk(element.tag, VR::OB)?,
            Token::SequenceStart(element) => {
                self.vr(VR::SQ);
                self.sequences.push((element.tag, 0));
            }
            Token::SequenceEnd => {
                let has_items = self.sequences.pop().is_some_and(|(_, items)| items > 0);
                self.put(if has_items { "]}" } else { "}" });
            }
            Token::ItemStart => self.start_item(),
            Token::ItemEnd => {
                self.path.pop();
                if let Some(outer) = self.outer.pop() {
                    self.level = outer;
                }
                self.put("}");
            }
            Token::Fragment { .. } | Token::FragmentsEnd => {}
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), JsonError> {
        // An item's own character set shows only now that there is text to declare.
        if self.has_text {
            self.defaults.push((SPECIFIC_CHARACTER_SET, VR::CS, UTF8));
        }
        self.write_defaults(None)?;
        self.put("}");
        Ok(self.out.write_all(&self.buffer)?)
    }

    fn write_defaults(&mut self, before: Option<Tag>) -> Result<(), JsonError> {
        while let Some((tag, vr, text)) = self.defaults.pop_if(|(tag, ..)| before.is_none_or(|before| *tag < before)) {
            if self.key(tag)? {
                self.values(vr, [Value::from(text)])?;
            }
        }
        Ok(())
    }

    fn start_item(&mut self) {
        let Some((tag, items)) = self.sequences.last_mut() else { return };
        self.path.push(*tag, *items);
        *items += 1;
        let opening = if *items == 1 { ",\"Value\":[{" } else { ",{" };
        self.put(opening);
        let item = Level { tags: Vec::new(), sets: self.level.sets.clone(), signed: self.level.signed };
        self.outer.push(std::mem::replace(&mut self.level, item));
    }

    fn element(&mut self, walker: &mut Walker<'_>, element: &Element) -> Result<(), JsonError> {
        let Element { tag, length, order, inferred, .. } = *element;
        let length = length.unwrap_or(0) as usize;
        let is_pixels = self.outer.is_empty() && elements::is_pixel_data(tag) && length > 0;
        if is_pixels || length > if json_values::is_binary(element.vr) { INLINE_BYTES_MAX } else { TEXT_BYTES_MAX } {
            return self.bulk(tag, element.vr);
        }
        let value = walker.value(length)?;
        if tag == SPECIFIC_CHARACTER_SET {
            if !self.outer.is_empty() {
                self.level.sets = self.context.verdict.for_item(&self.level.sets, &value);
            }
            return self.values(VR::CS, [Value::from(UTF8)]);
        }
        if tag == PIXEL_REPRESENTATION {
            self.level.signed = value.first() == Some(&1) || value == [0, 1];
        }
        let signed = inferred && self.level.signed && elements::is_signed_by_pixel_representation(tag);
        match if signed { VR::SS } else { element.vr } {
            vr if value.is_empty() => self.values(vr, []),
            vr if json_values::is_binary(vr) => self.field(vr, "InlineBinary", &json_values::inline(vr, &value, order)),
            vr if json_values::is_number(vr) => self.values(vr, json_values::numbers(vr, &value, order)),
            VR::AT => self.values(VR::AT, json_values::tags(&value, order)),
            vr => {
                let text = self.text(vr, &value);
                self.values(vr, json_values::each_text(vr, &text))
            }
        }
    }

    fn text(&mut self, vr: VR, value: &[u8]) -> String {
        if !elements::is_text(vr) {
            return CharacterSets::one(CharacterSet::Latin1).text(value, TextKind::Lines);
        }
        self.has_text |= !value.is_ascii() || value.contains(&0x1B);
        self.level.sets.text(value, kind_of(vr))
    }

    /// Starts an attribute, unless this level already has it.
    fn key(&mut self, tag: Tag) -> Result<bool, JsonError> {
        let tags = &mut self.level.tags;
        let Err(place) = tags.binary_search(&tag) else { return Ok(false) };
        if tags.len() == ATTRIBUTES_MAX {
            return Err(JsonError::TooManyAttributes);
        }
        tags.insert(place, tag);
        let separator = if tags.len() == 1 { "" } else { "," };
        write!(self.buffer, "{separator}\"{:08X}\":", u32::from(tag.0) << 16 | u32::from(tag.1))?;
        Ok(true)
    }

    fn vr(&mut self, vr: VR) {
        ["{\"vr\":\"", vr.to_string(), "\""].into_iter().for_each(|text| self.put(text));
    }

    fn bulk(&mut self, tag: Tag, vr: VR) -> Result<(), JsonError> {
        self.field(vr, "BulkDataURI", &(self.context.bulk)(&self.path.with(tag)).into())
    }

    fn field(&mut self, vr: VR, name: &str, value: &Value) -> Result<(), JsonError> {
        self.vr(vr);
        Ok(write!(self.buffer, ",\"{name}\":{value}}}")?)
    }

    fn values(&mut self, vr: VR, values: impl IntoIterator<Item = Value>) -> Result<(), JsonError> {
        self.vr(vr);
        let mut is_empty = true;
        for value in values {
            self.put(if std::mem::take(&mut is_empty) { ",\"Value\":[" } else { "," });
            serde_json::to_writer(&mut self.buffer, &value).map_err(io::Error::from)?;
            self.flush_if_full()?;
        }
        self.put(if is_empty { "}" } else { "]}" });
        Ok(())
    }

    fn put(&mut self, text: &str) {
        self.buffer.extend_from_slice(text.as_bytes());
    }

    fn flush_if_full(&mut self) -> io::Result<()> {
        if self.buffer.len() >= PIECE_BYTES {
            self.out.write_all(&self.buffer)?;
            self.buffer.clear();
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "json_tests.rs"]
mod tests;
