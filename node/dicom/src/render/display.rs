//! The attributes that say how stored values are shown: rescale, window, tables, padding and aspect (PS3.3 C.11, C.7).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use dicom_pixeldata::{Rescale, VoiLutFunction, WindowLevel};

use super::attributes::Attributes;
use super::measures::{self, Region};
use super::overlay::Overlays;
use super::shutter::Shutter;
use super::{Window, legend};
use crate::elements;
use crate::frames::FRAMES_MAX;
use crate::json_values::swap_words;
use crate::source::Source;
use crate::syntax::{ByteOrder, TransferSyntax};
use crate::values;
use crate::walk::{Element, Token, WalkError, Walker};

/// 65,536 entries of 16 bits, also in segments.
const TABLE_BYTES_MAX: usize = 256 << 10;
/// The tables and shutters that are kept of one object, and what each value costs besides its bytes.
const HELD_BYTES_MAX: usize = 32 << 20;
const OVERHEAD_BYTES: usize = 128;
/// The values that are kept for legends, and the length of one.
const STATED_MAX: usize = 50_000;
const STATED_BYTES_MAX: usize = 256;
const REGIONS_MAX: usize = 64;
const NUMBERS: [Tag; 8] = [
    tags::RESCALE_SLOPE,
    tags::RESCALE_INTERCEPT,
    tags::WINDOW_CENTER,
    tags::WINDOW_WIDTH,
    tags::PIXEL_SPACING,
    tags::IMAGER_PIXEL_SPACING,
    tags::NOMINAL_SCANNED_PIXEL_SPACING,
    tags::PIXEL_ASPECT_RATIO,
];
/// From this index on, [`NUMBERS`] give a pixel's height and width, in order of precedence. Their ratio is kept.
const FIRST_ASPECT: usize = 4;
/// Any other ratio is taken for a device's mistake.
const ASPECTS: RangeInclusive<f64> = 0.02..=50.0;
/// XA, XRF and biplane XA. Their Modality LUT gives the beam's intensity, and is not meant for display.
const INTENSITY_CLASSES: [&str; 3] =
    ["1.2.840.10008.5.1.4.1.1.12.1", "1.2.840.10008.5.1.4.1.1.12.2", "1.2.840.10008.5.1.4.1.1.12.3"];

/// The values of [`NUMBERS`]; NaN where there is none.
type Numbers = [f32; NUMBERS.len()];
const NO_NUMBERS: Numbers = [f32::NAN; NUMBERS.len()];

/// Where an attribute stands: at the top level, in the shared functional groups, or in those of frame `scope - SHARED`.
pub type Scope = usize;
const TOP: Scope = 0;
const SHARED: Scope = 1;

/// The scopes that apply to a frame, in order of precedence.
pub fn scopes_of(frame: usize) -> impl Iterator<Item = Scope> {
    [frame.saturating_add(SHARED), SHARED, TOP].into_iter()
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    Modality,
    Voi,
    /// 1 is red, 2 green and 3 blue.
    Palette(u16),
}

pub struct Display {
    /// The numbers and the window's function in each scope.
    scopes: Vec<(Numbers, VoiLutFunction)>,
    shutters: BTreeMap<Scope, Shutter>,
    /// The values of [`legend::TAGS`] and [`measures::TAGS`].
    stated: BTreeMap<(Scope, Tag), String>,
    held_bytes: usize,
    /// The descriptor and the data of each table, in little endian order. Of several VOI tables the first counts.
    tables: BTreeMap<(Scope, Table), [Vec<u8>; 2]>,
    /// Pixel Padding Value and Pixel Padding Range Limit.
    padding: [Option<u16>; 2],
    skips_modality: bool,
    /// Presentation LUT Shape is `INVERSE`.
    pub is_inverse: bool,
    pub overlays: Overlays,
    pub regions: Vec<Region>,
    /// Frame Time Vector: the milliseconds before each frame.
    pub frame_times: Vec<f64>,
}

pub struct Lut {
    pub first: f64,
    entries: Vec<u16>,
    pub entry_max: f64,
}

impl Lut {
    /// The entries, scaled to 8 bits.
    pub fn shades(&self) -> Vec<u8> {
        self.entries.iter().map(|it| (f64::from(*it) / self.entry_max * 255.0 + 0.5) as u8).collect()
    }

    pub fn get(&self, value: f64) -> f64 {
        // The cast saturates at 0.
        self.entries[((value - self.first) as usize).min(self.entries.len() - 1)].into()
    }
}

impl Display {
    pub fn read(source: Box<dyn Source + '_>, syntax: &TransferSyntax) -> Result<Self, WalkError> {
        Self::read_with(source, syntax, None)
    }

    /// Also collects `attributes`, which rendering does not need.
    pub(super) fn read_with(
        source: Box<dyn Source + '_>,
        syntax: &TransferSyntax,
        mut attributes: Option<&mut Attributes>,
    ) -> Result<Self, WalkError> {
        let mut display = Self {
            scopes: vec![(NO_NUMBERS, VoiLutFunction::Linear); SHARED + 1],
            shutters: BTreeMap::new(),
            stated: BTreeMap::new(),
            held_bytes: 0,
            tables: BTreeMap::new(),
            padding: [None; 2],
            skips_modality: false,
            is_inverse: false,
            overlays: Overlays::default(),
            regions: Vec::new(),
            frame_times: Vec::new(),
        };
        let (mut walker, mut path) = (Walker::new(source, syntax.encoding()), Vec::new());
        while let Some(token) = walker.next()? {
            match token {
                Token::SequenceStart(element) => path.push(element.tag),
                Token::SequenceEnd => drop(path.pop()),
                Token::ItemStart
                    if path == [tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE]
                        && display.scopes.len() <= SHARED + FRAMES_MAX =>
                {
                    display.scopes.push((NO_NUMBERS, VoiLutFunction::Linear));
                }
                Token::ItemStart if path == [tags::SEQUENCE_OF_ULTRASOUND_REGIONS] => {
                    display.regions.truncate(REGIONS_MAX - 1);
                    display.regions.push(Region::default());
                }
                Token::Element(element) if path == [tags::SEQUENCE_OF_ULTRASOUND_REGIONS] => {
                    if let Some(region) = display.regions.last_mut() {
                        region.set(&element, &walker.value_head(size_of::<f64>())?);
                    }
                }
                Token::Element(it) | Token::FragmentsStart(it)
                    if path.is_empty() && elements::is_pixel_data(it.tag) =>
                {
                    break;
                }
                Token::Element(element) if path.is_empty() && Overlays::has_group(element.tag.group()) => {
                    display.overlays.read(&mut walker, &element)?;
                }
                Token::Element(element) => {
                    let Some((scope, inner)) = display.locate(&path) else { continue };
                    let keyword = attributes.as_ref().and_then(|_| Attributes::keyword(inner, element.tag));
                    if keyword.is_none() && !is_wanted(element.tag) {
                        continue;
                    }
                    let value = walker.value_head(TABLE_BYTES_MAX)?;
                    if let Some((attributes, keyword)) = attributes.as_mut().zip(keyword) {
                        attributes.set(scope, keyword, &element, &value);
                    }
                    if is_wanted(element.tag) {
                        display.set(scope, inner, &element, value);
                    }
                }
                _ => {}
            }
        }
        Ok(display)
    }

    /// The scope of a path, and what remains of the path inside its functional group.
    fn locate<'p>(&self, path: &'p [Tag]) -> Option<(Scope, &'p [Tag])> {
        match path {
            // Private functional groups repeat public attributes with other values.
            [_, group, ..] if !group.group().is_multiple_of(2) => None,
            [tags::SHARED_FUNCTIONAL_GROUPS_SEQUENCE, _, inner @ ..] => Some((SHARED, inner)),
            [tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE, _, inner @ ..] => Some((self.scopes.len() - 1, inner)),
            _ => Some((TOP, path)),
        }
    }

    /// Counts a value against the limit, and returns whether it may be kept.
    fn reserve(&mut self, bytes: usize) -> bool {
        self.held_bytes = self.held_bytes.saturating_add(bytes + OVERHEAD_BYTES);
        self.held_bytes <= HELD_BYTES_MAX
    }

    fn set(&mut self, scope: Scope, path: &[Tag], element: &Element, mut value: Vec<u8>) {
        if scope == TOP && path.is_empty() && (0x1221..=0x1223).contains(&element.tag.element()) {
            let words: Vec<u16> = value.as_chunks().0.iter().map(|word| element.order.u16(*word)).collect();
            let entries = expand_segments(&words).unwrap_or_default();
            let table = self.tables.entry((TOP, Table::Palette(element.tag.element() & 3))).or_default();
            table[1] = entries.into_iter().flat_map(u16::to_le_bytes).collect();
            return;
        }
        let table = match (path, element.tag.element()) {
            ([], number @ (0x1101..=0x1103 | 0x1201..=0x1203)) => Some((Table::Palette(number & 3), number > 0x1200)),
            ([tags::MODALITY_LUT_SEQUENCE], number @ (0x3002 | 0x3006)) => Some((Table::Modality, number == 0x3006)),
            ([tags::VOILUT_SEQUENCE], number @ (0x3002 | 0x3006)) => Some((Table::Voi, number == 0x3006)),
            _ => None,
        };
        if let Some((table, is_data)) = table.filter(|_| self.reserve(value.len())) {
            swap_words(&mut value, if element.order == ByteOrder::Big { 2 } else { 1 });
            let slot = &mut self.tables.entry((scope, table)).or_default()[usize::from(is_data)];
            if slot.is_empty() {
                *slot = value;
            }
        } else if path.is_empty() && Shutter::has_tag(element.tag) && self.reserve(value.len()) {
            self.shutters.entry(scope).or_default().set(element, &value);
        } else if path.is_empty() {
            self.set_value(scope, element, &value);
        }
    }

    fn set_value(&mut self, scope: Scope, element: &Element, value: &[u8]) {
        let Some((numbers, function)) = self.scopes.get_mut(scope) else { return };
        let texts = String::from_utf8_lossy(value);
        if element.tag == tags::FRAME_TIME_VECTOR {
            let times = texts.trim_end_matches('\0').split('\\').take(FRAMES_MAX);
            self.frame_times = times.map_while(values::decimal).collect();
        }
        if is_kept_as_text(element.tag) && value.len() <= STATED_BYTES_MAX && self.stated.len() < STATED_MAX {
            self.stated.insert((scope, element.tag), texts.trim_matches(['\0', ' ']).to_owned());
        }
        let mut texts = texts.split('\\').map(|text| text.trim_matches(['\0', ' ']));
        let text = texts.next().unwrap_or_default();
        if let Some(index) = NUMBERS.iter().position(|tag| *tag == element.tag) {
            let mut number = values::decimal(text);
            if index >= FIRST_ASPECT {
                let sides = number.zip(texts.next().and_then(values::decimal));
                number = sides.map(|(height, width)| height / width).filter(|ratio| ASPECTS.contains(ratio));
            }
            // Of several windows the first counts.
            if numbers[index].is_nan() {
                numbers[index] = number.map_or(f32::NAN, |number| number as f32);
            }
        }
        let word = value.first_chunk().map(|word| element.order.u16(*word));
        match element.tag {
            tags::VOILUT_FUNCTION => *function = text.try_into().unwrap_or_default(),
            tags::SOP_CLASS_UID => self.skips_modality = INTENSITY_CLASSES.contains(&text),
            tags::PRESENTATION_LUT_SHAPE => self.is_inverse = text == "INVERSE",
            tags::PIXEL_PADDING_VALUE => self.padding[0] = word,
            tags::PIXEL_PADDING_RANGE_LIMIT => self.padding[1] = word,
            _ => {}
        }
    }

    fn number(&self, frame: usize, index: usize) -> Option<f64> {
        let stated = scopes_of(frame).filter_map(|scope| self.scopes.get(scope));
        stated.map(|(numbers, _)| f64::from(numbers[index])).find(|number| number.is_finite())
    }

    pub fn stated(&self, frame: usize, tag: Tag) -> Option<&str> {
        scopes_of(frame)
            .filter_map(|scope| self.stated.get(&(scope, tag)))
            .map(String::as_str)
            .find(|it| !it.is_empty())
    }

    pub fn numbers<const N: usize>(&self, frame: usize, tag: Tag) -> Option<[f64; N]> {
        self.stated(frame, tag).and_then(legend::numbers)
    }

    /// Whether Image Type has this value.
    pub fn is_of_type(&self, value: &str) -> bool {
        self.stated(1, tags::IMAGE_TYPE).is_some_and(|all| all.split('\\').any(|it| it.trim() == value))
    }

    pub fn has_rescale(&self, frame: usize) -> bool {
        !self.skips_modality && self.number(frame, 1).is_some()
    }

    pub fn memory_bytes(&self) -> usize {
        let texts: usize = self.stated.values().map(|it| it.len() + OVERHEAD_BYTES).sum();
        let tables: usize = self.tables.values().flatten().map(Vec::len).sum();
        let lists = size_of_val(&self.scopes[..]) + size_of_val(&self.regions[..]) + size_of_val(&self.frame_times[..]);
        texts + tables + lists + self.held_bytes.min(HELD_BYTES_MAX) + self.overlays.data_bytes()
    }

    pub fn shutter(&self, frame: usize) -> Option<&Shutter> {
        scopes_of(frame).find_map(|scope| self.shutters.get(&scope))
    }

    /// A pixel's height divided by its width.
    pub fn aspect(&self, frame: usize) -> f64 {
        (FIRST_ASPECT..NUMBERS.len()).find_map(|index| self.number(frame, index)).unwrap_or(1.0)
    }

    /// The stored values that are no part of the image.
    pub fn padding(&self, is_signed: bool) -> Option<RangeInclusive<f64>> {
        let value = word_value(self.padding[0]?, is_signed);
        let limit = self.padding[1].map_or(value, |word| word_value(word, is_signed));
        Some(value.min(limit)..=value.max(limit))
    }

    pub fn rescale(&self, frame: usize) -> Rescale {
        if self.skips_modality {
            return Rescale::new(1.0, 0.0);
        }
        let slope = self.number(frame, 0).filter(|slope| *slope != 0.0);
        Rescale::new(slope.unwrap_or(1.0), self.number(frame, 1).unwrap_or(0.0))
    }

    /// `None` also if a VOI table is closer to the frame than any window.
    pub fn window(&self, frame: usize) -> Option<Window> {
        for scope in scopes_of(frame) {
            let Some(&(numbers, function)) = self.scopes.get(scope) else { continue };
            let (center, width) = (f64::from(numbers[2]), f64::from(numbers[3]));
            if center.is_finite() && width.is_finite() && width > 0.0 {
                return Some(Window { level: WindowLevel { center, width }, function });
            }
            if self.tables.contains_key(&(scope, Table::Voi)) {
                break;
            }
        }
        None
    }

    /// `is_signed`: the table's input can be negative.
    pub fn lut(&self, table: Table, frame: usize, is_signed: bool) -> Option<Lut> {
        let found = scopes_of(frame).find_map(|scope| self.tables.get(&(scope, table)));
        let [descriptor, data] = found.filter(|_| table != Table::Modality || !self.skips_modality)?;
        let words = |bytes: &[u8]| bytes.as_chunks().0.iter().map(|word| u16::from_le_bytes(*word)).collect::<Vec<_>>();
        let &[count, first, bits] = words(descriptor).first_chunk()?;
        let count = if count == 0 { 1 << 16 } else { usize::from(count) };
        // Entries of 8 bits are packed, or stand in one word each.
        let is_packed = bits <= 8 && data.len() < 2 * count;
        let mut entries = if is_packed { data.iter().map(|byte| u16::from(*byte)).collect() } else { words(data) };
        entries.truncate(count);
        let declared_max = u16::MAX >> (16 - bits.clamp(1, 16));
        let greatest: u16 = *entries.iter().max()?;
        let entry_max = match table {
            // Some devices declare the size of an entry instead of its range.
            Table::Voi if bits >= 16 || greatest > declared_max => u16::MAX >> greatest.leading_zeros().min(8),
            _ if greatest > declared_max => u16::MAX,
            _ => declared_max,
        };
        Some(Lut { first: word_value(first, is_signed), entries, entry_max: entry_max.into() })
    }
}

fn is_kept_as_text(tag: Tag) -> bool {
    legend::TAGS.contains(&tag) || measures::TAGS.contains(&tag)
}

fn is_wanted(tag: Tag) -> bool {
    tag.group() == 0x0028
        || NUMBERS.contains(&tag)
        || is_kept_as_text(tag)
        || Shutter::has_tag(tag)
        || matches!(tag, tags::SOP_CLASS_UID | tags::PRESENTATION_LUT_SHAPE | tags::FRAME_TIME_VECTOR)
}

/// A value whose VR is US or SS.
fn word_value(word: u16, is_signed: bool) -> f64 {
    if is_signed { f64::from(word as i16) } else { f64::from(word) }
}

/// Expands a palette of discrete and linear segments (PS3.3 C.7.9.2). Indirect segments are not supported.
fn expand_segments(mut words: &[u16]) -> Option<Vec<u16>> {
    let mut entries = Vec::new();
    while let Some((&[kind, length], rest)) = words.split_first_chunk().filter(|_| entries.len() < 1 << 16) {
        let values;
        (values, words) = rest.split_at_checked(if kind == 0 { length.into() } else { 1 })?;
        match kind {
            0 => entries.extend(values),
            1 => {
                let (from, to) = (f64::from(*entries.last()?), f64::from(values[0]));
                let at = |step| (from + (to - from) * f64::from(step) / f64::from(length)).round() as u16;
                entries.extend((1..=length).map(at));
            }
            _ => return None,
        }
    }
    Some(entries)
}
