//! Streams a data set from the walker to the writer, applying the changes on the way.

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;

use super::CorrectionError;
use super::changes::Changes;
use super::scrub::Scrubber;
use super::transcode::Transcoder;
use super::writer::{UNDEFINED_LENGTH, Writer};
use crate::charset::Declaration;
use crate::source::{PIECE_BYTES, SliceSource};
use crate::syntax::Encoding;
use crate::walk::{Element, Token, Walker};

/// The longest text value that can be converted to another character set.
const TEXT_BYTES_MAX: usize = 16 << 20;
/// Longer private and UN values are copied without being examined.
const OPAQUE_BYTES_MAX: u32 = 4 << 20;
/// How deep sequences inside UN values are rewritten; each level holds its value in memory.
const OPAQUE_DEPTH_MAX: usize = 4;

/// The tag of an item in little endian, with which a sequence inside a UN value starts.
const ITEM_BYTES: [u8; 4] = [0xFE, 0xFF, 0x00, 0xE0];
const LENGTH_TO_END: Tag = Tag(0x0008, 0x0001);

type Rewritten = Result<(), CorrectionError>;

/// What is fixed for a whole object.
pub struct Context {
    /// The source's top-level Specific Character Set.
    pub declaration: Declaration,
    pub transcoder: Transcoder,
    /// Present for a move.
    pub scrubber: Option<Scrubber>,
}

impl Context {
    fn drops(&self, tag: Tag) -> bool {
        let is_stale = tag.element() == 0
            || matches!(
                tag,
                LENGTH_TO_END
                    | tags::DATA_SET_TRAILING_PADDING
                    | tags::MAC_PARAMETERS_SEQUENCE
                    | tags::DIGITAL_SIGNATURES_SEQUENCE
            );
        is_stale || self.scrubber.as_ref().is_some_and(|scrubber| scrubber.removes(tag))
    }

    /// The transcoder for an item with its own declaration. One that repeats the top level's is as wrong as that is.
    fn transcoder_for_item(&self, outer: &Transcoder, declared: &[u8]) -> Transcoder {
        let declaration = Declaration::parse(declared);
        if declaration.text() == self.declaration.text() {
            return self.transcoder.clone();
        }
        declaration.sets().map_or_else(|| outer.clone(), |sets| Transcoder::new(sets.clone()))
    }
}

pub struct Rewriter<'a> {
    context: &'a Context,
    writer: Writer<'a>,
    /// The number of UN values that enclose what is being rewritten.
    opaque_depth: usize,
    /// An element was dropped or its value changed.
    has_changed: bool,
}

impl<'a> Rewriter<'a> {
    pub fn new(context: &'a Context, writer: Writer<'a>) -> Self {
        Self { context, writer, opaque_depth: 0, has_changed: false }
    }

    pub fn data_set(&mut self, walker: &mut Walker<'_>, mut changes: Changes) -> Rewritten {
        let transcoder = &self.context.transcoder;
        while let Some(token) = walker.next()? {
            let Some(tag) = tag_of(&token) else { continue };
            changes.write_before(Some(tag), &mut self.writer)?;
            match token {
                Token::SequenceStart(_) if tag == tags::ORIGINAL_ATTRIBUTES_SEQUENCE => {
                    self.writer.sequence_start(tag)?;
                    self.items(walker, transcoder)?;
                    changes.append_item(&mut self.writer)?;
                    self.writer.sequence_end()?;
                }
                _ if tag == tags::ORIGINAL_ATTRIBUTES_SEQUENCE || changes.replaces(tag) => {
                    walker.skip_attribute(&token)?
                }
                _ => self.attribute(walker, &token, transcoder)?,
            }
        }
        changes.write_before(None, &mut self.writer)
    }

    /// Recurses no deeper than the walker lets sequences nest.
    fn attribute(&mut self, walker: &mut Walker<'_>, token: &Token, transcoder: &Transcoder) -> Rewritten {
        match token {
            _ if tag_of(token).is_some_and(|tag| self.context.drops(tag)) => {
                self.has_changed = true;
                Ok(walker.skip_attribute(token)?)
            }
            Token::Element(element) => self.element(walker, element, transcoder),
            Token::SequenceStart(element) => {
                self.writer.sequence_start(element.tag)?;
                self.items(walker, transcoder)?;
                self.writer.sequence_end()
            }
            Token::FragmentsStart(element) => self.fragments(walker, element),
            _ => Ok(()),
        }
    }

    fn items(&mut self, walker: &mut Walker<'_>, transcoder: &Transcoder) -> Rewritten {
        while let Some(Token::ItemStart) = walker.next()? {
            self.writer.item_start(UNDEFINED_LENGTH)?;
            self.item(walker, transcoder.clone())?;
            self.writer.item_end()?;
        }
        Ok(())
    }

    fn item(&mut self, walker: &mut Walker<'_>, mut transcoder: Transcoder) -> Rewritten {
        let scrubber = self.context.scrubber.as_ref();
        while let Some(token) = walker.next()?.filter(|token| *token != Token::ItemEnd) {
            match &token {
                Token::Element(element) if element.tag == tags::SPECIFIC_CHARACTER_SET => {
                    let declared = walker.value_head(PIECE_BYTES)?;
                    transcoder = self.context.transcoder_for_item(&transcoder, &declared);
                    self.replace(element, &transcoder.declaration())?;
                }
                Token::Element(element) if scrubber.is_some_and(|scrubber| scrubber.empties_in_items(element.tag)) => {
                    self.replace(element, &[])?;
                }
                _ => self.attribute(walker, &token, &transcoder)?,
            }
        }
        Ok(())
    }

    fn element(&mut self, walker: &mut Walker<'_>, element: &Element, transcoder: &Transcoder) -> Rewritten {
        let length = element.length.unwrap_or_default();
        let scrubber = self.context.scrubber.as_ref().filter(|scrubber| scrubber.searches(element.tag));
        let is_text = element.vr != VR::UN && transcoder.converts(element.vr);
        let is_examined = (element.vr == VR::UN || scrubber.is_some()) && length <= OPAQUE_BYTES_MAX;
        if !is_text && !is_examined {
            self.writer.element_header(element, length)?;
            return self.copy_value(walker);
        }
        let value = walker.value(TEXT_BYTES_MAX)?;
        let converted = self.opaque_sequence(element, &value, transcoder);
        let remaining = converted.as_ref().unwrap_or(&value);
        if scrubber.is_some_and(|scrubber| scrubber.is_mentioned_in(remaining, transcoder.source())) {
            return self.replace(element, &[]);
        }
        match converted.or_else(|| transcoder.convert(&value, element.vr)) {
            Some(converted) => self.replace(element, &converted),
            None => self.write(element, &value),
        }
    }

    /// Rewrites a UN value that holds a sequence, as private sequences of defined length do in implicit VR. `None` if
    /// it is not a sequence or nothing in it changes.
    fn opaque_sequence(&self, element: &Element, value: &[u8], transcoder: &Transcoder) -> Option<Vec<u8>> {
        if element.vr != VR::UN || !value.starts_with(&ITEM_BYTES) || self.opaque_depth >= OPAQUE_DEPTH_MAX {
            return None;
        }
        // The walker reads data sets, so the items are wrapped in a known sequence element.
        let mut wrapped = Vec::with_capacity(value.len() + 8);
        let length = u32::try_from(value.len()).ok()?;
        let mut wrapper = Writer::new(&mut wrapped, Encoding::IMPLICIT_LITTLE);
        wrapper.sequence_start(tags::CONTENT_SEQUENCE).and_then(|()| wrapper.bytes(value)).ok()?;
        wrapper.sequence_end().ok()?;
        let mut walker = Walker::new(Box::new(SliceSource::new(&wrapped)), Encoding::IMPLICIT_LITTLE);
        walker.next().ok()?;

        let mut items = Vec::new();
        let mut inner = Rewriter::new(self.context, Writer::new(&mut items, Encoding::IMPLICIT_LITTLE));
        inner.opaque_depth = self.opaque_depth + 1;
        inner.items(&mut walker, transcoder).ok()?;
        let is_complete = walker.position() >= u64::from(length) + 8;
        (inner.has_changed && is_complete).then_some(items)
    }

    fn fragments(&mut self, walker: &mut Walker<'_>, element: &Element) -> Rewritten {
        self.writer.header(element.tag, if element.inferred { VR::OB } else { element.vr }, UNDEFINED_LENGTH)?;
        while let Some(Token::Fragment { length, .. }) = walker.next()? {
            self.writer.item_start(length)?;
            self.copy_value(walker)?;
        }
        self.writer.sequence_end()
    }

    fn copy_value(&mut self, walker: &mut Walker<'_>) -> Rewritten {
        loop {
            let piece = walker.value_head(PIECE_BYTES)?;
            self.writer.bytes(&piece)?;
            if piece.len() < PIECE_BYTES {
                return Ok(());
            }
        }
    }

    fn replace(&mut self, element: &Element, value: &[u8]) -> Rewritten {
        self.has_changed = true;
        self.write(element, value)
    }

    fn write(&mut self, element: &Element, value: &[u8]) -> Rewritten {
        let length = u32::try_from(value.len()).map_err(|error| CorrectionError::Encode(error.to_string()))?;
        self.writer.element_header(element, length)?;
        self.writer.bytes(value)
    }
}

fn tag_of(token: &Token) -> Option<Tag> {
    match token {
        Token::Element(element) | Token::SequenceStart(element) | Token::FragmentsStart(element) => Some(element.tag),
        _ => None,
    }
}
