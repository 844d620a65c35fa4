//! Parses a report's data set into a bounded tree of raw values.

use std::collections::BTreeMap;

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;

use super::{PDF_BYTES_MAX, ReportError, TEXT_BYTES_MAX};
use crate::charset::Samples;
use crate::dataset::kind_of;
use crate::elements;
use crate::walk::{Element, Token, Walker};

/// Items, values and value bytes that are kept. What follows is left out, and the tree is marked as cut.
const ENTRIES_MAX: usize = 200_000;
const VALUES_BYTES_MAX: usize = 4 * TEXT_BYTES_MAX;

/// A data set or a sequence item. The walker bounds its depth.
#[derive(Default)]
pub struct Item {
    values: BTreeMap<Tag, Vec<u8>>,
    sequences: BTreeMap<Tag, Vec<Item>>,
}

impl Item {
    pub fn bytes(&self, tag: Tag) -> &[u8] {
        self.values.get(&tag).map_or(&[], Vec::as_slice)
    }

    pub fn retain_items(&mut self, tag: Tag, is_kept: impl FnMut(&Item) -> bool) {
        self.sequences.entry(tag).or_default().retain(is_kept);
    }

    pub fn items(&self, tag: Tag) -> &[Item] {
        self.sequences.get(&tag).map_or(&[], Vec::as_slice)
    }
}

#[derive(Default)]
pub struct Tree {
    pub root: Item,
    pub document: Option<Vec<u8>>,
    pub samples: Samples,
    pub is_cut: bool,
    entries: usize,
    bytes: usize,
}

impl Tree {
    pub fn parse(walker: &mut Walker<'_>) -> Result<Self, ReportError> {
        let mut tree = Self::default();
        tree.root = tree.item(walker)?;
        Ok(tree)
    }

    fn item(&mut self, walker: &mut Walker<'_>) -> Result<Item, ReportError> {
        let mut item = Item::default();
        loop {
            match walker.next()? {
                None | Some(Token::ItemEnd) => return Ok(item),
                Some(Token::Element(element)) => self.element(walker, &element, &mut item)?,
                Some(Token::SequenceStart(element)) => {
                    let has_room = self.admit();
                    let items = self.sequence(walker)?;
                    if has_room {
                        item.sequences.entry(element.tag).or_insert(items);
                    }
                }
                Some(_) => {}
            }
        }
    }

    fn sequence(&mut self, walker: &mut Walker<'_>) -> Result<Vec<Item>, ReportError> {
        let mut items = Vec::new();
        while let Some(Token::ItemStart) = walker.next()? {
            let has_room = self.admit();
            let item = self.item(walker)?;
            if has_room {
                items.push(item);
            }
        }
        Ok(items)
    }

    fn element(&mut self, walker: &mut Walker<'_>, element: &Element, item: &mut Item) -> Result<(), ReportError> {
        let length = element.length.unwrap_or_default() as usize;
        if element.tag == tags::ENCAPSULATED_DOCUMENT {
            if length > PDF_BYTES_MAX {
                return Err(ReportError::TooLarge { part: "PDF file", bytes_max: PDF_BYTES_MAX });
            }
            self.document.get_or_insert(walker.value(PDF_BYTES_MAX)?);
        } else if matches!(element.tag.0, 0x0008 | 0x0010 | 0x0040 | 0x0042) && self.admit() {
            let value = walker.value_head(VALUES_BYTES_MAX - self.bytes)?;
            self.bytes += value.len();
            self.is_cut |= value.len() < length;
            if elements::is_text(element.vr) {
                self.samples.add(&value, kind_of(element.vr));
            }
            item.values.entry(element.tag).or_insert(value);
        }
        Ok(())
    }

    /// Counts one more entry; false if there is no room for it.
    fn admit(&mut self) -> bool {
        self.entries += 1;
        self.is_cut |= self.entries > ENTRIES_MAX;
        !self.is_cut
    }
}
