//! The element walker: one pass over the bytes of a data set (PS3.5 section 7), as tokens.
//!
//! It trusts nothing: every length is checked against what encloses it, nesting is bounded, values are read only
//! on request and only up to a bound that the caller names. What is not read is skipped, so a walk costs no
//! memory. It is not a validator: order of elements, value multiplicity and contents are the caller's business.
//!
//! Deviations that real senders commit and that are walked through rather than refused: explicit headers whose
//! VR is no letter pair (as DCMTK: unknown, short length), unknown VR letters, a first element that shows the
//! other VR form than the syntax says, implicit elements among explicit ones, stray delimiters, UN where the
//! dictionary knows the VR, NUL behind the last element.
//!
//! Invariants: (1) a token never ends beyond its parent; (2) at most `DEPTH_MAX` sequences are open; (3) every
//! `SequenceStart`, `ItemStart`, `FragmentsStart` is closed by its end token, or the walk ends in an error.

use dicom_core::header::{Tag, VR};

use super::elements;
use super::source::{Source, SourceError};
use super::syntax::{ByteOrder, Encoding};

/// Open sequences at once; the deepest standard object (structured reports) rarely passes 12.
pub const DEPTH_MAX: usize = 32;

/// NUL behind the last element: what media are filled up to is less. More of it looks like a file of which a crash kept
/// the length and lost the rest. No source is asked to look further ahead than this.
const PADDING_BYTES_MAX: usize = 32 << 10;

/// Longest value that is looked past to tell an implicit header from an explicit one, in bytes.
const LOOKAHEAD_BYTES_MAX: usize = PADDING_BYTES_MAX - 8;

const UNDEFINED: u32 = 0xFFFF_FFFF;
const DELIMITER_GROUP: u16 = 0xFFFE;
const ITEM: Tag = Tag(0xFFFE, 0xE000);
const ITEM_END: Tag = Tag(0xFFFE, 0xE00D);
const SEQUENCE_END: Tag = Tag(0xFFFE, 0xE0DD);

/// A value's header: where it is and how to read it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Element {
    pub tag: Tag,
    pub vr: VR,
    /// Bytes of the value; `None` where only a delimiter ends it.
    pub length: Option<u32>,
    /// Where the value begins, in bytes from the start of the (inflated) data set.
    pub offset: u64,
    pub order: ByteOrder,
    /// The VR is the dictionary's, not the sender's.
    pub inferred: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Token {
    /// A value; read it with [`Walker::value`] before the next token, or it is skipped.
    Element(Element),
    SequenceStart(Element),
    ItemStart,
    ItemEnd,
    SequenceEnd,
    /// Encapsulated pixel data: fragments follow.
    FragmentsStart(Element),
    /// One fragment (the first is the basic offset table); readable like an element.
    Fragment {
        offset: u64,
        length: u32,
    },
    FragmentsEnd,
}

/// Why a walk can't go on. Offsets are in bytes from the start of the (inflated) data set.
#[derive(Debug, thiserror::Error)]
pub enum WalkError {
    #[error("the data set is truncated at byte {offset}")]
    Truncated { offset: u64 },
    #[error("{tag} at byte {offset} declares {length} bytes, more than its parent contains")]
    LengthBeyondParent { tag: Tag, offset: u64, length: u32 },
    #[error("sequences are nested deeper than {DEPTH_MAX} at byte {offset}")]
    TooDeep { offset: u64 },
    #[error("{tag} at byte {offset} has VR {vr:?}, which cannot have an undefined length")]
    UndefinedLength { tag: Tag, vr: VR, offset: u64 },
    #[error("expected a sequence item at byte {offset}, found {tag}")]
    NotAnItem { tag: Tag, offset: u64 },
    #[error("the value of {tag} has {length} bytes; the limit is {bytes_max}")]
    ValueTooLarge { tag: Tag, length: u64, bytes_max: usize },
    #[error("a value has more than {fragments_max} fragments")]
    TooManyFragments { fragments_max: usize },
    #[error("cannot inflate the data set")]
    Inflate(#[source] std::io::Error),
    /// The disk's fault, not the data set's.
    #[error("cannot read the data set")]
    Read(#[source] std::io::Error),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    DataSet,
    Sequence,
    Item,
    Fragments,
}

#[derive(Clone, Copy)]
struct Level {
    kind: Kind,
    end: Option<u64>,
    encoding: Encoding,
}

/// The value that the last token stands before.
#[derive(Clone, Copy)]
struct Pending {
    tag: Tag,
    length: u64,
}

pub struct Walker<'a> {
    source: Box<dyn Source + 'a>,
    levels: Vec<Level>,
    pending: Option<Pending>,
    sequences: usize,
    started: bool,
    /// Before this, not all of what follows is NUL.
    sound_to: u64,
}

impl<'a> Walker<'a> {
    pub fn new(source: Box<dyn Source + 'a>, encoding: Encoding) -> Self {
        let end = source.end();
        let levels = vec![Level { kind: Kind::DataSet, end, encoding }];
        Self { source, levels, pending: None, sequences: 0, started: false, sound_to: 0 }
    }

    pub fn position(&self) -> u64 {
        self.source.position()
    }

    /// The next token, or `None` at the end of the data set.
    #[expect(clippy::should_implement_trait, reason = "the walker is used between tokens, which a `for` loop forbids")]
    pub fn next(&mut self) -> Result<Option<Token>, WalkError> {
        self.skip_value()?;
        if !self.started {
            self.started = true;
            self.believe_the_bytes()?;
        }
        loop {
            let level = *self.level();
            if level.end.is_some_and(|end| self.position() >= end) {
                return Ok(self.close());
            }
            match level.kind {
                Kind::Sequence | Kind::Fragments => return self.item(level).map(Some),
                Kind::DataSet if self.at_end()? => return Ok(None),
                Kind::DataSet | Kind::Item => {
                    if let Some(token) = self.element(level)? {
                        return Ok(Some(token));
                    }
                }
            }
        }
    }

    /// The value that the last token announced; at most `bytes_max` bytes.
    pub fn value(&mut self, bytes_max: usize) -> Result<Vec<u8>, WalkError> {
        let Some(pending) = self.pending else { return Ok(Vec::new()) };
        match usize::try_from(pending.length) {
            Ok(length) if length <= bytes_max => {
                self.pending = None;
                let mut value = vec![0; length];
                self.read(&mut value)?;
                Ok(value)
            }
            _ => Err(WalkError::ValueTooLarge { tag: pending.tag, length: pending.length, bytes_max }),
        }
    }

    /// The first bytes of the value that the last token announced.
    pub fn value_head(&mut self, bytes_max: usize) -> Result<Vec<u8>, WalkError> {
        let Some(pending) = self.pending else { return Ok(Vec::new()) };
        let length = usize::try_from(pending.length).map_or(bytes_max, |length| length.min(bytes_max));
        let mut value = vec![0; length];
        self.read(&mut value)?;
        self.pending = Some(Pending { length: pending.length - length as u64, ..pending });
        Ok(value)
    }

    /// Skips up to `bytes` of the value that the last token announced; [`Self::value_head`] continues after them.
    pub fn skip_head(&mut self, bytes: u64) -> Result<(), WalkError> {
        let Some(pending) = self.pending else { return Ok(()) };
        let (offset, bytes) = (self.position(), bytes.min(pending.length));
        self.pending = Some(Pending { length: pending.length - bytes, ..pending });
        self.source.skip(bytes).map_err(|e| walk_error(e, offset))
    }

    /// Skips the rest of the attribute that `start`, the last token, opens.
    pub fn skip_attribute(&mut self, start: &Token) -> Result<(), WalkError> {
        let mut depth = usize::from(!matches!(start, Token::Element(_)));
        while depth > 0 {
            match self.next()? {
                Some(Token::SequenceStart(_) | Token::FragmentsStart(_)) => depth += 1,
                Some(Token::SequenceEnd | Token::FragmentsEnd) => depth -= 1,
                Some(_) => {}
                None => break,
            }
        }
        Ok(())
    }

    fn level(&self) -> &Level {
        // The data set's own level is never closed, so there is always one.
        self.levels.last().unwrap_or_else(|| unreachable!("the data set's level stays open"))
    }

    fn skip_value(&mut self) -> Result<(), WalkError> {
        match self.pending.take() {
            Some(pending) if pending.length > 0 => {
                let offset = self.position();
                self.source.skip(pending.length).map_err(|e| walk_error(e, offset))
            }
            _ => Ok(()),
        }
    }

    fn read(&mut self, out: &mut [u8]) -> Result<(), WalkError> {
        let offset = self.position();
        self.source.read(out).map_err(|e| walk_error(e, offset))
    }

    /// Whether the data set ends here: there is nothing more, or nothing but NUL behind at least one element, as some
    /// writers fill a file up. Any other rest is none, however short: a file that is cut off in the header of an element
    /// ends so. Two NULs can't begin a header, since no data set has a group 0000; one can (6000 begins with it, and most
    /// groups in big endian do), so one is padding only where it makes the length even.
    fn at_end(&mut self) -> Result<bool, WalkError> {
        let offset = self.position();
        let mut head = [0xFF; 8];
        let count = self.peek(&mut head)?;
        if count == 0 {
            return Ok(true);
        }
        if offset < self.sound_to.max(1) || head[..count].iter().any(|byte| *byte != 0) {
            return Ok(false);
        }
        let mut rest = Vec::new();
        // Step by step, so that runs of NUL between elements cost no more than their own lengths.
        for bytes in [64, 1024, PADDING_BYTES_MAX + 1] {
            rest.resize(bytes, 0);
            let count = self.peek(&mut rest)?;
            if let Some(next) = rest[..count].iter().position(|byte| *byte != 0) {
                self.sound_to = offset + next as u64;
                return Ok(false);
            }
            if count < bytes {
                return Ok(count > 1 || !offset.is_multiple_of(2));
            }
        }
        Err(WalkError::Truncated { offset })
    }

    fn peek(&mut self, out: &mut [u8]) -> Result<usize, WalkError> {
        let offset = self.position();
        self.source.peek(out).map_err(|e| walk_error(e, offset))
    }

    /// Some writers announce explicit VR and write implicit, or the reverse. The first element tells.
    fn believe_the_bytes(&mut self) -> Result<(), WalkError> {
        let mut head = [0; 8];
        let count = self.peek(&mut head)?;
        let encoding = self.levels[0].encoding;
        let delimiter = tag_of(ByteOrder::Little, &head).0 == DELIMITER_GROUP;
        if count == 8 && !delimiter && encoding.order == ByteOrder::Little {
            let letters = VR::from_binary([head[4], head[5]]).is_some();
            let length = u32::from_le_bytes([head[4], head[5], head[6], head[7]]);
            if letters != encoding.explicit && (letters || length < 0x1_0000) {
                // An implicit first element may be the only one.
                let second = if letters { None } else { self.header_after(8 + u64::from(length))? };
                self.levels[0].encoding.explicit = letters || second.is_some_and(|head| has_known_vr(&head));
            }
        }
        Ok(())
    }

    /// The eight bytes that lie `distance` bytes ahead; `None` if they are too far away or beyond the end.
    fn header_after(&mut self, distance: u64) -> Result<Option<[u8; 8]>, WalkError> {
        if distance > LOOKAHEAD_BYTES_MAX as u64 {
            return Ok(None);
        }
        let mut ahead = vec![0; distance as usize + 8];
        let count = self.peek(&mut ahead)?;
        Ok(ahead.last_chunk().copied().filter(|_| count == ahead.len()))
    }

    /// Whether the element `tag` can end `distance` bytes ahead: its parent ends there, or a plausible header follows.
    /// `None` if that is too far away to see.
    fn can_end_after(&mut self, tag: Tag, distance: u64) -> Result<Option<bool>, WalkError> {
        let end = self.position() + distance;
        match self.levels.iter().rev().find_map(|level| level.end) {
            Some(parent) if end >= parent => return Ok(Some(end == parent)),
            _ if distance > LOOKAHEAD_BYTES_MAX as u64 => return Ok(None),
            _ => {}
        }
        // Without a further header, only the end of a stream or its padding can follow.
        let Some(head) = self.header_after(distance)? else {
            return Ok(Some(self.peek(&mut vec![0; distance as usize])? as u64 == distance));
        };
        let next = tag_of(ByteOrder::Little, &head);
        let is_known = has_known_vr(&head) || next.0 == tag.0 || elements::vr_of(next) != VR::UN;
        Ok(Some(matches!(next, ITEM_END | SEQUENCE_END) || (next > tag && is_known)))
    }

    /// Whether a header in an explicit data set has an implicit length in place of its VR. A header with an unknown VR
    /// looks the same, so the reading that leads to the next element wins.
    fn is_stray_implicit(&mut self, tag: Tag, order: ByteOrder, last_four: [u8; 4]) -> Result<bool, WalkError> {
        let vr = VR::from_binary([last_four[0], last_four[1]]);
        // The length of pixel data can be large enough to spell a VR.
        let is_possible_vr = vr.is_some_and(|vr| !elements::is_pixel_data(tag) || elements::has_long_length(vr));
        if is_possible_vr || order == ByteOrder::Big {
            return Ok(false);
        }
        let length = u32::from_le_bytes(last_four);
        if length == UNDEFINED {
            return Ok(true);
        }
        if self.check_length(tag, self.position(), length).is_err() {
            return Ok(false);
        }
        if self.can_end_after(tag, length.into())? == Some(true) {
            return Ok(true);
        }
        let mut explicit_length = u64::from(order.u16([last_four[2], last_four[3]]));
        if has_long_header(last_four) {
            let mut long = [0; 4];
            self.peek(&mut long)?;
            explicit_length = 4 + u64::from(order.u32(long));
        }
        Ok(self.can_end_after(tag, explicit_length)? == Some(false))
    }

    fn close(&mut self) -> Option<Token> {
        if self.levels.len() == 1 {
            return None;
        }
        let level = self.levels.pop()?;
        match level.kind {
            Kind::DataSet => None,
            Kind::Sequence => {
                self.sequences -= 1;
                Some(Token::SequenceEnd)
            }
            Kind::Item => Some(Token::ItemEnd),
            Kind::Fragments => Some(Token::FragmentsEnd),
        }
    }

    /// A tag and a 32-bit length, as items and delimiters have them in every syntax.
    fn item(&mut self, level: Level) -> Result<Token, WalkError> {
        let offset = self.position();
        let order = level.encoding.order;
        let mut head = [0; 8];
        self.read(&mut head)?;
        let (tag, length) = (tag_of(order, &head), order.u32([head[4], head[5], head[6], head[7]]));
        match tag {
            SEQUENCE_END => {
                // In a sequence of defined length this delimiter is one too many, but harmless.
                Ok(self.close().unwrap_or(Token::SequenceEnd))
            }
            ITEM if level.kind == Kind::Fragments => {
                self.check_length(tag, offset, length)?;
                self.pending = Some(Pending { tag, length: length.into() });
                Ok(Token::Fragment { offset: self.position(), length })
            }
            ITEM => {
                let end = self.end_of(tag, offset, length)?;
                self.levels.push(Level { kind: Kind::Item, end, encoding: level.encoding });
                Ok(Token::ItemStart)
            }
            _ => Err(WalkError::NotAnItem { tag, offset }),
        }
    }

    /// An element, or `None` for a stray delimiter that is passed over.
    fn element(&mut self, level: Level) -> Result<Option<Token>, WalkError> {
        let offset = self.position();
        let encoding = level.encoding;
        let mut head = [0; 8];
        self.read(&mut head)?;
        let tag = tag_of(encoding.order, &head);
        let last_four = [head[4], head[5], head[6], head[7]];
        if tag.0 == DELIMITER_GROUP {
            return self.delimiter(level, tag, offset, encoding.order.u32(last_four));
        }
        let (written, length) = if encoding.explicit && !self.is_stray_implicit(tag, encoding.order, last_four)? {
            self.explicit_header(encoding.order, last_four)?
        } else {
            (None, encoding.order.u32(last_four))
        };
        let vr = match written {
            Some(vr) if vr != VR::UN => vr,
            _ => elements::vr_of(tag),
        };
        let element = Element {
            tag,
            vr,
            length: (length != UNDEFINED).then_some(length),
            offset: self.position(),
            order: encoding.order,
            inferred: written != Some(vr),
        };
        self.start_value(element, written, encoding, length).map(Some)
    }

    fn delimiter(&mut self, level: Level, tag: Tag, offset: u64, length: u32) -> Result<Option<Token>, WalkError> {
        match tag {
            ITEM_END if level.kind == Kind::Item => Ok(self.close()),
            ITEM_END | SEQUENCE_END if length == 0 => Ok(None),
            _ => Err(WalkError::NotAnItem { tag, offset }),
        }
    }

    /// VR and length of an explicit header whose first eight bytes ended in `last_four`.
    fn explicit_header(&mut self, order: ByteOrder, last_four: [u8; 4]) -> Result<(Option<VR>, u32), WalkError> {
        let [first, second, third, fourth] = last_four;
        let vr = VR::from_binary([first, second]);
        if !has_long_header(last_four) {
            return Ok((vr, order.u16([third, fourth]).into()));
        }
        let mut length = [0; 4];
        self.read(&mut length)?;
        Ok((vr, order.u32(length)))
    }

    fn start_value(
        &mut self,
        mut element: Element,
        written: Option<VR>,
        encoding: Encoding,
        length: u32,
    ) -> Result<Token, WalkError> {
        let Element { tag, vr, offset, .. } = element;
        // UN of known VR and unknown VR of undefined length hold implicit little endian (PS3.5 6.2.2).
        let from_unknown = encoding.explicit && written == Some(VR::UN);
        let inner = if from_unknown { Encoding::IMPLICIT_LITTLE } else { encoding };
        if from_unknown && length != UNDEFINED {
            element.order = ByteOrder::Little;
        }
        let undefined = length == UNDEFINED;
        let sequence = match vr {
            VR::SQ => !from_unknown || undefined || self.item_follows(inner.order, length)?,
            VR::UN => undefined,
            _ => false,
        };
        if sequence {
            element.vr = VR::SQ;
            return self.start_sequence(element, inner, length);
        }
        if undefined {
            return match vr {
                VR::OB | VR::OW | VR::UN => {
                    self.levels.push(Level { kind: Kind::Fragments, end: None, encoding });
                    Ok(Token::FragmentsStart(element))
                }
                _ => Err(WalkError::UndefinedLength { tag, vr, offset }),
            };
        }
        if vr == VR::SQ {
            element.vr = VR::UN;
        }
        self.check_length(tag, offset, length)?;
        self.pending = Some(Pending { tag, length: length.into() });
        Ok(Token::Element(element))
    }

    fn start_sequence(&mut self, element: Element, encoding: Encoding, length: u32) -> Result<Token, WalkError> {
        if self.sequences >= DEPTH_MAX {
            return Err(WalkError::TooDeep { offset: element.offset });
        }
        let end = self.end_of(element.tag, element.offset, length)?;
        self.sequences += 1;
        self.levels.push(Level { kind: Kind::Sequence, end, encoding });
        Ok(Token::SequenceStart(element))
    }

    /// Whether what follows reads as a sequence; UN under a sequence's tag may be anything.
    fn item_follows(&mut self, order: ByteOrder, length: u32) -> Result<bool, WalkError> {
        if length < 8 {
            return Ok(length == 0);
        }
        let mut head = [0; 4];
        let count = self.peek(&mut head)?;
        Ok(count == 4 && tag_of(order, &head) == ITEM)
    }

    fn end_of(&self, tag: Tag, offset: u64, length: u32) -> Result<Option<u64>, WalkError> {
        if length == UNDEFINED {
            return Ok(None);
        }
        self.check_length(tag, offset, length)?;
        Ok(Some(self.position() + u64::from(length)))
    }

    /// Invariant 1: nothing ends beyond the nearest enclosing level that has an end.
    fn check_length(&self, tag: Tag, offset: u64, length: u32) -> Result<(), WalkError> {
        let end = self.position() + u64::from(length);
        match self.levels.iter().rev().find_map(|level| level.end.map(|end| (level.kind, end))) {
            Some((Kind::DataSet, parent)) if end > parent => Err(WalkError::Truncated { offset: parent }),
            Some((_, parent)) if end > parent => Err(WalkError::LengthBeyondParent { tag, offset, length }),
            _ => Ok(()),
        }
    }
}

fn has_known_vr(head: &[u8; 8]) -> bool {
    VR::from_binary([head[4], head[5]]).is_some()
}

/// Whether a 32-bit length follows an explicit header whose first eight bytes end in these four.
fn has_long_header([first, second, third, fourth]: [u8; 4]) -> bool {
    // VRs to come have the long form (PS3.5 7.1.2); its reserved bytes are zero.
    let is_future_vr = first.is_ascii_uppercase() && second.is_ascii_uppercase() && [third, fourth] == [0, 0];
    VR::from_binary([first, second]).map_or(is_future_vr, elements::has_long_length)
}

fn tag_of(order: ByteOrder, head: &[u8]) -> Tag {
    Tag(order.u16([head[0], head[1]]), order.u16([head[2], head[3]]))
}

fn walk_error(error: SourceError, offset: u64) -> WalkError {
    match error {
        SourceError::End => WalkError::Truncated { offset },
        SourceError::Io(e) if e.kind() == std::io::ErrorKind::UnexpectedEof => WalkError::Truncated { offset },
        SourceError::Io(e) => WalkError::Read(e),
        SourceError::Inflate(e) => WalkError::Inflate(e),
    }
}

#[cfg(test)]
#[path = "walk_tests.rs"]
mod tests;
