//! The Retain Safe Private option (PS3.15 E.3.10): the makers' measurements that `safe.txt` lists.
//!
//! A private element enters the tree only through [`Retention`], under a listed creator of its own item. It keeps its
//! block's number, because converters look for fixed tags. The profile cleans private dates and sequences.

mod checks;
mod list;
mod siemens;
#[cfg(test)]
mod tests;

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::deidentification::KnownValues;

use self::list::{Kind, Rule};
use super::DeidentifyError;
use super::header::{Item, Value};
use crate::source::SliceSource;
use crate::syntax::Encoding;
use crate::walk::{Element, Walker};

const CSA_IMAGE_HEADER: u16 = 0x10;
const CREATOR_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 4 << 20;
/// Of sequences that were sent as bytes, inside each other.
const DEPTH_MAX: usize = 2;
/// The allowed texts that converters read.
const STANDARD: [Tag; 2] = [tags::SEQUENCE_NAME, tags::SOFTWARE_VERSIONS];

pub struct Retention<'a> {
    known: &'a KnownValues,
    depth: usize,
    standard: Vec<(Tag, Value)>,
    /// A CSA image header or a sequence could not be read.
    pub has_lost_geometry: bool,
}

pub fn is_private(tag: Tag) -> bool {
    tag.0 % 2 == 1
}

/// Whether the profile leaves an element of the tree as it is.
pub fn is_checked(tag: Tag, value: &Value) -> bool {
    is_private(tag) && matches!(value, Value::Bytes(vr, _) if *vr != VR::DT)
}

fn rule_of(item: &Item, Tag(group, element): Tag) -> Option<Rule> {
    list::section(Some(group), item.text(Tag(group, element >> 8)))?.numbered(u32::from(element & 0xFF))
}

pub fn is_listed_sequence(item: &Item, tag: Tag) -> bool {
    is_private(tag) && rule_of(item, tag).is_some_and(|it| it.vr == VR::SQ)
}

fn is_number(vr: VR) -> bool {
    matches!(vr, VR::DS | VR::IS | VR::FD | VR::FL | VR::SL | VR::SS | VR::UL | VR::US)
}

/// Makers change a number's VR between releases. `None` if the bytes mean something else.
fn as_sent(rule: Rule, vr: VR) -> Option<Rule> {
    match vr {
        _ if rule.kind != Kind::Plain || vr == rule.vr => Some(rule),
        VR::UN | VR::OB => Some(rule),
        _ => (is_number(vr) && is_number(rule.vr)).then_some(Rule { vr, ..rule }),
    }
}

impl<'a> Retention<'a> {
    pub fn new(known: &'a KnownValues) -> Self {
        Self { known, depth: 0, standard: Vec::new(), has_lost_geometry: false }
    }

    /// What stays of an element that is not in the allow-list. `room` is what the tree may still take.
    pub fn read(
        &mut self,
        item: &Item,
        element: &Element,
        walker: &mut Walker<'_>,
        room: &mut usize,
        dropped: &mut u32,
    ) -> Result<Option<Value>, DeidentifyError> {
        let (tag, length) = (element.tag, element.length.unwrap_or(0) as usize);
        if tag == tags::IMAGE_COMMENTS && item.0.contains_key(&tags::SOP_CLASS_UID) && self.standard.is_empty() {
            self.keep_standard(tag, &walker.value_head(VALUE_BYTES_MAX)?);
        }
        if !is_private(tag) || length == 0 {
            return Ok(None);
        }
        if (0x10..=0xFF).contains(&tag.1) {
            let bytes = walker.value_head(CREATOR_BYTES_MAX)?;
            let creator = checks::trimmed(&bytes).filter(|it| list::section(Some(tag.0), it).is_some());
            return Ok(creator.map(|it| Value::Bytes(VR::LO, it.into())));
        }
        let Some(rule) = rule_of(item, tag) else { return Ok(None) };
        let value = match as_sent(rule, element.vr).filter(|_| length <= VALUE_BYTES_MAX) {
            Some(rule) if rule.vr == VR::SQ => self.sequence(&walker.value(length)?, room, dropped),
            Some(rule) => checks::checked(rule, &walker.value(length)?, self.known).map(|it| Value::Bytes(rule.vr, it)),
            None => None,
        };
        let has_geometry = rule.vr == VR::SQ || (rule.kind == Kind::Csa && (tag.1 & 0xFF) == CSA_IMAGE_HEADER);
        self.has_lost_geometry |= has_geometry && value.is_none();
        Ok(value)
    }

    /// A sequence whose VR was lost is in Implicit VR (PS3.5 6.2.2). It is read as the only one of an empty image.
    fn sequence(&mut self, items: &[u8], room: &mut usize, dropped: &mut u32) -> Option<Value> {
        const START: &[u8] = b"\x08\x00\x40\x11\xFF\xFF\xFF\xFF";
        const END: &[u8] = b"\xFE\xFF\xDD\xE0\0\0\0\0\xE0\x7F\x10\x00\0\0\0\0";
        if self.depth == DEPTH_MAX {
            return None;
        }
        let image = [START, items, END].concat();
        let mut walker = Walker::new(Box::new(SliceSource::new(&image)), Encoding::IMPLICIT_LITTLE);
        self.depth += 1;
        let read = Item::read_within(&mut walker, Some(&mut *self), room, dropped);
        self.depth -= 1;
        read.ok()?.0.0.remove(&tags::REFERENCED_IMAGE_SEQUENCE).filter(|it| matches!(it, Value::Items(_)))
    }

    fn keep_standard(&mut self, tag: Tag, bytes: &[u8]) -> Option<()> {
        let rule = list::section(None, "standard")?.numbered((u32::from(tag.0) << 16) | u32::from(tag.1))?;
        self.standard.push((tag, Value::Bytes(rule.vr, checks::checked(rule, bytes, self.known)?)));
        Some(())
    }

    /// Takes the standard elements that have a maker's form out of the profile's way.
    pub fn set_aside(&mut self, top: &mut Item) {
        for tag in STANDARD {
            if self.keep_standard(tag, top.text(tag).as_bytes()).is_some() {
                top.0.remove(&tag);
            }
        }
    }

    /// Puts them back, and adds the option to the recorded methods.
    pub fn finish(self, top: &mut Item) {
        top.0.extend(self.standard);
        let mut item = Item::default();
        item.set(tags::CODE_VALUE, "113111");
        item.set(tags::CODING_SCHEME_DESIGNATOR, "DCM");
        item.set(tags::CODE_MEANING, "Retain Safe Private Option");
        if let Some(Value::Items(methods)) = top.0.get_mut(&tags::DEIDENTIFICATION_METHOD_CODE_SEQUENCE) {
            methods.push(item);
        }
    }
}
