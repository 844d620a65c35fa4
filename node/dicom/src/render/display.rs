//! The attributes that say how stored values are shown: rescale, window, lookup tables and palette (PS3.3 C.11, C.7.9).

use std::collections::BTreeMap;

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use dicom_pixeldata::{Rescale, VoiLutFunction, WindowLevel};

use super::Window;
use crate::elements;
use crate::frames::FRAMES_MAX;
use crate::json_values::swap_words;
use crate::source::Source;
use crate::syntax::{ByteOrder, TransferSyntax};
use crate::values;
use crate::walk::{Element, Token, WalkError, Walker};

/// 65,536 entries of 16 bits, also in segments.
const TABLE_BYTES_MAX: usize = 256 << 10;
const NUMBERS: [Tag; 4] = [tags::RESCALE_SLOPE, tags::RESCALE_INTERCEPT, tags::WINDOW_CENTER, tags::WINDOW_WIDTH];

/// The values of [`NUMBERS`]; NaN where there is none.
type Numbers = [f32; 4];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    Modality,
    Voi,
    /// 1 is red, 2 green and 3 blue.
    Palette(u16),
}

pub struct Display {
    shared: Numbers,
    per_frame: Vec<Numbers>,
    function: VoiLutFunction,
    /// The descriptor and the data of each table, in little endian order. Of several VOI tables the first counts.
    tables: BTreeMap<Table, [Vec<u8>; 2]>,
}

pub struct Lut {
    first: f64,
    entries: Vec<u16>,
    pub entry_max: f64,
}

impl Lut {
    pub fn get(&self, value: f64) -> f64 {
        // The cast saturates at 0.
        self.entries[((value - self.first) as usize).min(self.entries.len() - 1)].into()
    }
}

impl Display {
    pub fn read(source: Box<dyn Source + '_>, syntax: &TransferSyntax) -> Result<Self, WalkError> {
        let function = VoiLutFunction::Linear;
        let mut display = Self { shared: [f32::NAN; 4], per_frame: Vec::new(), function, tables: BTreeMap::new() };
        let (mut walker, mut path) = (Walker::new(source, syntax.encoding()), Vec::new());
        while let Some(token) = walker.next()? {
            match token {
                Token::SequenceStart(element) => path.push(element.tag),
                Token::SequenceEnd => drop(path.pop()),
                Token::ItemStart
                    if path == [tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE] && display.per_frame.len() < FRAMES_MAX =>
                {
                    display.per_frame.push([f32::NAN; 4]);
                }
                Token::Element(it) | Token::FragmentsStart(it)
                    if path.is_empty() && elements::is_pixel_data(it.tag) =>
                {
                    break;
                }
                Token::Element(element) if element.tag.group() == 0x0028 => {
                    display.set(&path, &element, walker.value_head(TABLE_BYTES_MAX)?);
                }
                _ => {}
            }
        }
        Ok(display)
    }

    fn set(&mut self, path: &[Tag], element: &Element, mut value: Vec<u8>) {
        if path.is_empty() && (0x1221..=0x1223).contains(&element.tag.element()) {
            let words: Vec<u16> = value.as_chunks().0.iter().map(|word| element.order.u16(*word)).collect();
            let entries = expand_segments(&words).unwrap_or_default();
            let table = self.tables.entry(Table::Palette(element.tag.element() & 3)).or_default();
            table[1] = entries.into_iter().flat_map(u16::to_le_bytes).collect();
            return;
        }
        let table = match (path, element.tag.element()) {
            ([], number @ (0x1101..=0x1103 | 0x1201..=0x1203)) => Some((Table::Palette(number & 3), number > 0x1200)),
            ([tags::MODALITY_LUT_SEQUENCE], number @ (0x3002 | 0x3006)) => Some((Table::Modality, number == 0x3006)),
            ([tags::VOILUT_SEQUENCE], number @ (0x3002 | 0x3006)) => Some((Table::Voi, number == 0x3006)),
            _ => None,
        };
        if let Some((table, is_data)) = table {
            swap_words(&mut value, if element.order == ByteOrder::Big { 2 } else { 1 });
            let slot = &mut self.tables.entry(table).or_default()[usize::from(is_data)];
            if slot.is_empty() {
                *slot = value;
            }
            return;
        }
        let numbers = match path {
            [] | [tags::SHARED_FUNCTIONAL_GROUPS_SEQUENCE, _] => Some(&mut self.shared),
            [tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE, _] => self.per_frame.last_mut(),
            _ => None,
        };
        let Some(numbers) = numbers else { return };
        let text = String::from_utf8_lossy(value.split(|byte| *byte == b'\\').next().unwrap_or_default());
        let text = text.trim_matches(['\0', ' ']);
        if let Some(index) = NUMBERS.iter().position(|tag| *tag == element.tag) {
            numbers[index] = values::decimal(text).map_or(f32::NAN, |number| number as f32);
        } else if element.tag == tags::VOILUT_FUNCTION {
            self.function = text.try_into().unwrap_or_default();
        }
    }

    fn number(&self, frame: usize, index: usize) -> Option<f64> {
        let own = self.per_frame.get(frame - 1).map(|numbers| numbers[index]);
        own.into_iter().chain([self.shared[index]]).find(|number| number.is_finite()).map(f64::from)
    }

    pub fn rescale(&self, frame: usize) -> Rescale {
        let slope = self.number(frame, 0).filter(|slope| *slope != 0.0);
        Rescale::new(slope.unwrap_or(1.0), self.number(frame, 1).unwrap_or(0.0))
    }

    pub fn window(&self, frame: usize) -> Option<Window> {
        let (center, width) = (self.number(frame, 2)?, self.number(frame, 3).filter(|width| *width > 0.0)?);
        Some(Window { level: WindowLevel { center, width }, function: self.function })
    }

    /// `is_signed`: the table's input can be negative.
    pub fn lut(&self, table: Table, is_signed: bool) -> Option<Lut> {
        let [descriptor, data] = self.tables.get(&table)?;
        let words = |bytes: &[u8]| bytes.as_chunks().0.iter().map(|word| u16::from_le_bytes(*word)).collect::<Vec<_>>();
        let &[count, first, bits] = words(descriptor).first_chunk()?;
        let count = if count == 0 { 1 << 16 } else { usize::from(count) };
        // Entries of 8 bits are packed, or stand in one word each.
        let is_packed = bits <= 8 && data.len() < 2 * count;
        let mut entries = if is_packed { data.iter().map(|byte| u16::from(*byte)).collect() } else { words(data) };
        entries.truncate(count);
        let declared_max = u16::MAX >> (16 - bits.clamp(1, 16));
        let entry_max = if *entries.iter().max()? > declared_max { u16::MAX } else { declared_max };
        let first = if is_signed { f64::from(first as i16) } else { f64::from(first) };
        Some(Lut { first, entries, entry_max: entry_max.into() })
    }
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
