//! Converts a data set to Explicit or Implicit VR Little Endian, or to JPEG-LS Lossless, while it is read (PS3.5 annex A).
//!
//! Memory is one piece of a value, or one decoded frame. Text keeps its bytes and the object its UID. Sequences get undefined
//! lengths. Whatever describes the old encoding is dropped: group lengths, offset tables, padding and compressed icons.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, Read};

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;

use crate::elements::{self, PIXEL_DATA};
use crate::frames::FrameTable;
use crate::identifiers::Uid;
use crate::json_values::{is_binary, is_number, swap_words, word_bytes};
use crate::pixels::{Demand, Frame, Image, Open, PixelError, can_decode, unsuitable};
use crate::source::Source;
use crate::syntax::{ByteOrder, EXPLICIT_LITTLE, IMPLICIT_LITTLE, TransferSyntax};
use crate::walk::{Element, Token, Walker};

pub type TranscodeError = PixelError;

/// A multiple of every word's size.
const PIECE_BYTES: usize = 256 << 10;
const UNDEFINED_LENGTH: u32 = u32::MAX;
const ITEM: Tag = Tag(0xFFFE, 0xE000);
const ITEM_END: Tag = Tag(0xFFFE, 0xE00D);
const SEQUENCE_END: Tag = Tag(0xFFFE, 0xE0DD);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    ExplicitLittle,
    ImplicitLittle,
}

impl Target {
    pub fn uid(self) -> &'static str {
        match self {
            Self::ExplicitLittle => EXPLICIT_LITTLE,
            Self::ImplicitLittle => IMPLICIT_LITTLE,
        }
    }

    pub fn of(uid: &str) -> Option<Self> {
        [Self::ExplicitLittle, Self::ImplicitLittle].into_iter().find(|target| target.uid() == uid)
    }
}

pub fn can_transcode(transfer_syntax: &str) -> bool {
    can_decode(transfer_syntax)
        || Uid::parse(transfer_syntax).is_ok_and(|it| !TransferSyntax::of(&it).is_encapsulated())
}

/// The converted data set, without a file header. Its length is even.
pub struct Transcoded<'a> {
    walker: Walker<'a>,
    target: Target,
    /// Set if the frames are encoded.
    jpeg_ls: Option<Demand>,
    image: Image,
    pixel_order: ByteOrder,
    frames: Option<Frames<'a>>,
    /// Top-level code strings and numbers that decoding changes and that have not been written yet.
    changes: BTreeMap<Tag, Change>,
    state: State,
    depth: usize,
    out: Vec<u8>,
    /// The frame that follows `out`.
    frame: Option<Frame>,
    /// Bytes of `out`, and then of `frame`, that have been read.
    taken: usize,
}

struct Frames<'a> {
    table: FrameTable,
    source: Box<dyn Source + 'a>,
    first: Option<Frame>,
    photometric: String,
}

struct Change {
    vr: VR,
    value: Vec<u8>,
    /// Otherwise the object's own value stays, if it has one.
    replaces: bool,
}

enum State {
    Elements,
    Value { swap_bytes: usize, padding: Option<u8> },
    Frames { next: usize },
    Ended,
    Failed,
}

impl<'a> Transcoded<'a> {
    /// Decodes the first frame, on which the attributes before the pixel data depend.
    pub fn open(open: Open<'_, 'a>, transfer_syntax: &Uid, target: Target) -> Result<Self, TranscodeError> {
        Self::open_as(open, transfer_syntax, target, None)
    }

    /// Converts to JPEG-LS Lossless, with one fragment for each frame.
    pub fn open_jpeg_ls(open: Open<'_, 'a>, transfer_syntax: &Uid, demand: Demand) -> Result<Self, TranscodeError> {
        Self::open_as(open, transfer_syntax, Target::ExplicitLittle, Some(demand))
    }

    fn open_as(
        open: Open<'_, 'a>,
        transfer_syntax: &Uid,
        target: Target,
        jpeg_ls: Option<Demand>,
    ) -> Result<Self, TranscodeError> {
        if !can_transcode(transfer_syntax.as_str()) {
            return Err(PixelError::Unsupported(format!("transfer syntax {transfer_syntax}")));
        }
        let (open, syntax) = (|| open().map_err(PixelError::Read), TransferSyntax::of(transfer_syntax));
        let image = Image::read(open()?, transfer_syntax)?;
        let (mut frames, mut changes) = (None, BTreeMap::new());
        if jpeg_ls == Some(Demand::Preferred) && !image.has_pixels() {
            return Err(unsuitable("an object without pixels"));
        }
        if image.is_encapsulated || (jpeg_ls.is_some() && image.has_pixels()) {
            let (table, mut source) = (FrameTable::locate(open()?, &syntax)?, open()?);
            if image.frame_bytes().saturating_mul(table.len() as u64) >= u64::from(UNDEFINED_LENGTH - 1) {
                return Err(PixelError::Unsupported("more than 4 GiB of pixel data into one object".into()));
            }
            if image
                .native_bytes
                .is_some_and(|it| u64::from(it) >= image.frame_bytes().max(2) * (table.len() as u64 + 1))
            {
                return Err(unsuitable("more frames than the object declares"));
            }
            if let Some(demand) = jpeg_ls {
                image.try_jpeg_ls(&table, &mut *open()?, 2..table.len() + 1, demand)?;
            }
            let first = read_frame(&image, &table, &mut *source, 1, jpeg_ls)?;
            changes = changes_of(&image, &first);
            frames = Some(Frames { table, source, photometric: first.photometric.clone(), first: Some(first) });
        }
        Ok(Self {
            walker: Walker::new(open()?, syntax.encoding()),
            target,
            jpeg_ls,
            image,
            pixel_order: syntax.pixel_order(),
            frames,
            changes,
            state: State::Elements,
            depth: 0,
            out: Vec::new(),
            frame: None,
            taken: 0,
        })
    }

    /// Produces the next bytes: a piece, or up to the end of the next frame.
    fn fill(&mut self) -> Result<(), PixelError> {
        while self.out.len() < PIECE_BYTES && self.frame.is_none() {
            match self.state {
                State::Elements => self.token()?,
                State::Value { swap_bytes, padding } => {
                    let mut piece = self.walker.value_head(PIECE_BYTES)?;
                    swap_words(&mut piece, swap_bytes);
                    self.out.extend_from_slice(&piece);
                    if piece.len() < PIECE_BYTES {
                        self.out.extend(padding);
                        self.state = State::Elements;
                    }
                }
                State::Frames { next } => self.next_frame(next)?,
                State::Ended => break,
                State::Failed => return Err(PixelError::Malformed("an earlier read failed".into())),
            }
        }
        Ok(())
    }

    fn token(&mut self) -> Result<(), PixelError> {
        let Some(token) = self.walker.next()? else {
            self.state = State::Ended;
            return Ok(());
        };
        if let Token::Element(element) | Token::SequenceStart(element) | Token::FragmentsStart(element) = &token
            && ((self.depth == 0 && self.write_changes(element)) || self.drops(element.tag))
        {
            return Ok(self.walker.skip_attribute(&token)?);
        }
        match &token {
            Token::Element(element) if self.depth == 0 && element.tag == PIXEL_DATA && self.frames.is_some() => {
                self.walker.skip_attribute(&token)?;
                self.fragments(element);
            }
            Token::Element(element) => self.element(element),
            Token::SequenceStart(element) => {
                self.depth += 1;
                self.header(element.tag, VR::SQ, UNDEFINED_LENGTH);
            }
            Token::SequenceEnd => {
                self.depth -= 1;
                self.delimiter(SEQUENCE_END, 0);
            }
            Token::ItemStart => self.delimiter(ITEM, UNDEFINED_LENGTH),
            Token::ItemEnd => self.delimiter(ITEM_END, 0),
            Token::FragmentsStart(element) => {
                self.walker.skip_attribute(&token)?;
                self.fragments(element);
            }
            Token::Fragment { .. } | Token::FragmentsEnd => {}
        }
        Ok(())
    }

    fn drops(&self, tag: Tag) -> bool {
        let is_stale = matches!(tag, Tag(0x0002, _) | Tag(_, 0) | Tag(0x0008, 0x0001) | Tag(0x7FE0, 1..=3));
        is_stale
            || tag == tags::DATA_SET_TRAILING_PADDING
            || (tag == tags::ICON_IMAGE_SEQUENCE && self.image.has_encapsulated_icon)
    }

    /// Writes the changes up to this element, and returns whether it is replaced.
    fn write_changes(&mut self, element: &Element) -> bool {
        while let Some(entry) = self.changes.first_entry().filter(|entry| *entry.key() <= element.tag) {
            let (tag, change) = entry.remove_entry();
            if tag == element.tag && !change.replaces && element.length != Some(0) {
                return false;
            }
            self.header(tag, change.vr, change.value.len() as u32);
            self.out.extend_from_slice(&change.value);
            if tag == element.tag {
                return true;
            }
        }
        false
    }

    fn element(&mut self, element: &Element) {
        let length = element.length.unwrap_or(0);
        let word = if element.vr == VR::AT { 2 } else { word_bytes(element.vr) };
        let vr = match element.vr {
            _ if !element.inferred => element.vr,
            vr if is_number(vr) && !(length as usize).is_multiple_of(word) => VR::UN,
            _ if self.image.is_signed && elements::is_signed_by_pixel_representation(element.tag) => VR::SS,
            vr => vr,
        };
        let is_pixels = self.depth == 0 && element.tag == PIXEL_DATA;
        let swap_bytes = match if is_pixels { self.pixel_order } else { element.order } {
            ByteOrder::Little => 1,
            ByteOrder::Big if is_pixels && self.image.bits_allocated > 8 => usize::from(self.image.bits_allocated / 8),
            ByteOrder::Big => word,
        };
        let filler = if is_binary(vr) || is_number(vr) || matches!(vr, VR::UI | VR::AT) { 0 } else { b' ' };
        self.header(element.tag, vr, length.saturating_add(length % 2));
        self.state = State::Value { swap_bytes, padding: (length % 2 == 1).then_some(filler) };
    }

    /// Compressed data other than the image itself has no form in the target, and becomes empty.
    fn fragments(&mut self, element: &Element) {
        let is_image = self.depth == 0 && element.tag == PIXEL_DATA;
        let Some(frames) = self.frames.as_ref().filter(|_| is_image) else {
            return self.header(element.tag, VR::OB, 0);
        };
        self.state = State::Frames { next: 1 };
        if self.jpeg_ls.is_some() {
            self.header(PIXEL_DATA, VR::OB, UNDEFINED_LENGTH);
            // An empty Basic Offset Table.
            return self.delimiter(ITEM, 0);
        }
        // Checked when the object was opened.
        let length = (self.image.frame_bytes() * frames.table.len() as u64).next_multiple_of(2) as u32;
        self.header(PIXEL_DATA, if self.image.bits_allocated > 8 { VR::OW } else { VR::OB }, length);
    }

    fn next_frame(&mut self, number: usize) -> Result<(), PixelError> {
        let Some(frames) = self.frames.as_mut().filter(|frames| number <= frames.table.len()) else {
            let is_odd = self.image.frame_bytes() * (number as u64 - 1) % 2 == 1;
            match self.jpeg_ls {
                Some(_) => self.delimiter(SEQUENCE_END, 0),
                None => self.out.extend(is_odd.then_some(0)),
            }
            (self.frames, self.state) = (None, State::Elements);
            return Ok(());
        };
        let read = || read_frame(&self.image, &frames.table, &mut *frames.source, number, self.jpeg_ls);
        let frame = frames.first.take().map_or_else(read, Ok)?;
        if frame.photometric != frames.photometric {
            return Err(PixelError::Malformed("its frames have different colour spaces".into()));
        }
        if self.jpeg_ls.is_some() {
            self.delimiter(ITEM, frame.bytes.len() as u32);
        }
        (self.frame, self.state) = (Some(frame), State::Frames { next: number + 1 });
        Ok(())
    }

    fn header(&mut self, tag: Tag, vr: VR, length: u32) {
        if self.target == Target::ImplicitLittle {
            return self.delimiter(tag, length);
        }
        self.out.extend([tag.0, tag.1].map(u16::to_le_bytes).as_flattened());
        match (elements::has_long_length(vr), u16::try_from(length)) {
            (false, Ok(length)) => self.out.extend([vr.to_bytes(), length.to_le_bytes()].as_flattened()),
            // A value that does not fit a 16-bit length becomes UN (PS3.5 6.2.2).
            (is_long, _) => {
                self.out.extend([if is_long { vr } else { VR::UN }.to_bytes(), [0, 0]].as_flattened());
                self.out.extend(length.to_le_bytes());
            }
        }
    }

    fn delimiter(&mut self, tag: Tag, length: u32) {
        self.out.extend([tag.0, tag.1].map(u16::to_le_bytes).as_flattened());
        self.out.extend(length.to_le_bytes());
    }

    fn unread(&self) -> &[u8] {
        match (self.taken.checked_sub(self.out.len()), &self.frame) {
            (None, _) => &self.out[self.taken..],
            (Some(taken), Some(frame)) => &frame.bytes[taken..],
            (Some(_), None) => &[],
        }
    }
}

impl Read for Transcoded<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unread().is_empty() {
            self.out.clear();
            (self.frame, self.taken) = (None, 0);
            if let Err(error) = self.fill() {
                self.out.clear();
                self.state = State::Failed;
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
        }
        let count = self.unread().read(buffer)?;
        self.taken += count;
        Ok(count)
    }
}

fn read_frame(
    image: &Image,
    table: &FrameTable,
    source: &mut dyn Source,
    number: usize,
    jpeg_ls: Option<Demand>,
) -> Result<Frame, PixelError> {
    match jpeg_ls {
        Some(demand) => image.jpeg_ls_frame(table, source, number, demand),
        None => image.frame(table, source, number),
    }
}

/// A lossy transfer syntax was the only sign of the loss, unless the object says so itself (PS3.3 C.7.6.1.1.5).
fn changes_of(image: &Image, frame: &Frame) -> BTreeMap<Tag, Change> {
    let code = |text: &str, replaces| {
        let padding = if text.len() % 2 == 1 { " " } else { "" };
        Change { vr: VR::CS, value: [text, padding].concat().into_bytes(), replaces }
    };
    let mut changes = BTreeMap::from([(tags::PHOTOMETRIC_INTERPRETATION, code(&frame.photometric, true))]);
    if image.samples > 1 {
        changes.insert(tags::PLANAR_CONFIGURATION, Change { vr: VR::US, value: vec![0, 0], replaces: true });
    }
    if let Some(method) = frame.lossy_method {
        changes.insert(tags::LOSSY_IMAGE_COMPRESSION, code("01", true));
        changes.insert(tags::LOSSY_IMAGE_COMPRESSION_METHOD, code(method, false));
    }
    changes
}
