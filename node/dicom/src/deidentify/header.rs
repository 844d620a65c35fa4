//! The allowed attributes before the pixel data, as a tree.

use std::collections::BTreeMap;

use dicom_core::header::{Tag, VR};
use tessera_clinical::deidentification::KnownValues;

use super::DeidentifyError::{self, Unsupported};
use super::pixels::Search;
use super::private::{self, Retention};
use super::profile;
use crate::elements::{self, PIXEL_DATA};
use crate::walk::{Element, Token, Walker};

const TREE_BYTES_MAX: usize = 96 << 20;
/// About what an element and an item take besides their values.
const ELEMENT_BYTES: usize = 80;
const ITEM_BYTES: usize = 400;

pub enum Value {
    Bytes(VR, Vec<u8>),
    Items(Vec<Item>),
}

impl Value {
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Bytes(_, bytes) => bytes.is_empty(),
            Self::Items(items) => items.is_empty(),
        }
    }
}

#[derive(Default)]
pub struct Item(pub BTreeMap<Tag, Value>);

/// The dictionary's VR, unless the sender's is one that the standard also allows. `None` if the bytes mean something else.
fn checked_vr(element: &Element) -> Option<VR> {
    let is_string = |vr| elements::is_text(vr) || matches!(vr, VR::CS | VR::DS | VR::IS);
    match (elements::vr_of(element.tag), element.vr) {
        (VR::US | VR::OW, sent @ (VR::US | VR::SS | VR::OW)) => Some(sent),
        (known, sent) => (known == sent || (is_string(known) && is_string(sent))).then_some(known),
    }
}

pub fn write_header(out: &mut Vec<u8>, tag: Tag, vr: VR, length: usize) -> Result<(), DeidentifyError> {
    out.extend([tag.0.to_le_bytes(), tag.1.to_le_bytes(), vr.to_bytes()].as_flattened());
    if elements::has_long_length(vr) {
        out.extend([0, 0]);
        out.extend(u32::try_from(length).map_err(|_| Unsupported)?.to_le_bytes());
    } else {
        out.extend(u16::try_from(length).map_err(|_| Unsupported)?.to_le_bytes());
    }
    Ok(())
}

impl Item {
    /// Leaves the walker before the pixels, and also returns their length. Counts the `dropped` elements.
    pub fn read_to_pixels(
        walker: &mut Walker<'_>,
        retention: Option<&mut Retention<'_>>,
        dropped: &mut u32,
    ) -> Result<(Self, usize), DeidentifyError> {
        let mut room = TREE_BYTES_MAX;
        Self::read_within(walker, retention, &mut room, dropped)
    }

    /// The same, and subtracts the tree's memory from `room`.
    pub fn read_within(
        walker: &mut Walker<'_>,
        mut retention: Option<&mut Retention<'_>>,
        room: &mut usize,
        dropped: &mut u32,
    ) -> Result<(Self, usize), DeidentifyError> {
        let mut current = Self::default();
        let mut open: Vec<(Self, Tag, Vec<Self>)> = Vec::new();
        loop {
            let token = walker.next()?.ok_or(Unsupported)?;
            match token {
                Token::Element(it) if open.is_empty() && it.tag == PIXEL_DATA => {
                    return Ok((current, it.length.unwrap_or(0) as usize));
                }
                Token::Element(it) => {
                    if let Some(vr) = profile::action(it.tag).and_then(|_| checked_vr(&it)) {
                        let value = walker.value(*room)?;
                        *room = room.checked_sub(value.len() + ELEMENT_BYTES).ok_or(Unsupported)?;
                        current.0.insert(it.tag, Value::Bytes(vr, value));
                    } else if let Some(retention) = retention.as_deref_mut()
                        && let Some(value) = retention.read(&current, &it, walker, room, dropped)?
                    {
                        current.0.insert(it.tag, value);
                        *room = room.checked_sub(current.bytes(it.tag).len() + ELEMENT_BYTES).ok_or(Unsupported)?;
                    } else {
                        *dropped = dropped.saturating_add(1);
                    }
                }
                Token::SequenceStart(it)
                    if profile::action(it.tag).and(checked_vr(&it)).is_some()
                        || private::is_listed_sequence(&current, it.tag) =>
                {
                    *room = room.checked_sub(ELEMENT_BYTES).ok_or(Unsupported)?;
                    open.push((std::mem::take(&mut current), it.tag, Vec::new()));
                }
                Token::SequenceStart(_) | Token::FragmentsStart(_) => {
                    *dropped = dropped.saturating_add(1);
                    walker.skip_attribute(&token)?;
                }
                Token::ItemStart => *room = room.checked_sub(ITEM_BYTES).ok_or(Unsupported)?,
                Token::ItemEnd => open.last_mut().ok_or(Unsupported)?.2.push(std::mem::take(&mut current)),
                Token::SequenceEnd => {
                    let (parent, tag, items) = open.pop().ok_or(Unsupported)?;
                    current = parent;
                    current.0.insert(tag, Value::Items(items));
                }
                Token::Fragment { .. } | Token::FragmentsEnd => {}
            }
        }
    }

    pub fn bytes(&self, tag: Tag) -> &[u8] {
        match self.0.get(&tag) {
            Some(Value::Bytes(_, bytes)) => bytes,
            _ => &[],
        }
    }

    pub fn text(&self, tag: Tag) -> &str {
        std::str::from_utf8(self.bytes(tag)).unwrap_or_default().trim_matches([' ', '\0'])
    }

    pub fn short(&self, tag: Tag) -> Option<usize> {
        self.bytes(tag).first_chunk().map(|it| usize::from(u16::from_le_bytes(*it)))
    }

    pub fn set(&mut self, tag: Tag, text: &str) {
        self.0.insert(tag, Value::Bytes(elements::vr_of(tag), text.into()));
    }

    /// Whether a known value is left. Numbers, dates and new UIDs contain short ones by chance.
    pub fn reveals(&self, known: &KnownValues, search: &Search) -> bool {
        self.0.iter().any(|(tag, value)| match value {
            Value::Items(items) => items.iter().any(|it| it.reveals(known, search)),
            Value::Bytes(_, bytes) if private::is_private(*tag) => search.finds(bytes),
            Value::Bytes(vr, bytes) if elements::is_text(*vr) || *vr == VR::CS => {
                known.occur_in(&String::from_utf8_lossy(bytes))
            }
            Value::Bytes(_, bytes) => search.finds(bytes),
        })
    }

    pub fn write(&self, out: &mut Vec<u8>) -> Result<(), DeidentifyError> {
        for (tag, value) in &self.0 {
            match value {
                Value::Bytes(vr, bytes) => {
                    write_header(out, *tag, *vr, bytes.len().next_multiple_of(2))?;
                    out.extend(bytes);
                    out.extend((bytes.len() % 2 == 1).then_some(if *vr == VR::UI { 0 } else { b' ' }));
                }
                Value::Items(items) => {
                    write_header(out, *tag, VR::SQ, u32::MAX as usize)?;
                    for item in items {
                        out.extend(b"\xFE\xFF\x00\xE0\xFF\xFF\xFF\xFF");
                        item.write(out)?;
                        out.extend(b"\xFE\xFF\x0D\xE0\0\0\0\0");
                    }
                    out.extend(b"\xFE\xFF\xDD\xE0\0\0\0\0");
                }
            }
        }
        Ok(())
    }
}
